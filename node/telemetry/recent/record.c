#include "node/telemetry/recent/record.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/text/format.h"
#include "base/text/mask.h"
#include "base/wording/cure.h"

#define RECORD_FIXED_AT    offsetof(struct record, at_ms)
#define RECORD_FIXED_BYTES (sizeof(struct record) - RECORD_FIXED_AT)
#define RECORD_SLOT_STEP   64

#define RECORD_LIST_BYTES_MAX (16u << 10)

/* A packed record: its fixed part, and then each text with its final 0. A record is mostly unused
 * room for texts, and copying that would push every request's data out of the CPU's cache. */
struct record_slot {
    char *packed;
    size_t cap;
};

/* The id comes first, for record_ring_find(). */
static const size_t record_texts[] = {
    offsetof(struct record, id),       offsetof(struct record, key),
    offsetof(struct record, team),     offsetof(struct record, model_asked),
    offsetof(struct record, provider), offsetof(struct record, model),
    offsetof(struct record, code),     offsetof(struct record, why),
    offsetof(struct record, client_ip)};

void record_ring_init(struct record_ring *r)
{
    r->v = mem_zalloc(RECORD_RING * sizeof *r->v);
    r->n = 0;
}

void record_ring_deinit(struct record_ring *r)
{
    for (size_t i = 0; r->v != NULL && i < RECORD_RING; i++) {
        mem_free(r->v[i].packed);
    }
    mem_free(r->v);
    r->v = NULL;
}

void record_ring_add(struct record_ring *r, const struct record *rec)
{
    struct record_slot *slot = &r->v[r->n++ % RECORD_RING];
    char packed[sizeof *rec], *end = packed + RECORD_FIXED_BYTES;
    size_t n;

    memcpy(packed, (const char *)rec + RECORD_FIXED_AT, RECORD_FIXED_BYTES);
    for (size_t i = 0; i < ARRAY_LEN(record_texts); i++) {
        end = stpcpy(end, (const char *)rec + record_texts[i]) + 1;
    }
    n = (size_t)(end - packed);
    if (slot->cap < n) {
        mem_free(slot->packed);
        slot->cap = (n / RECORD_SLOT_STEP + 1) * RECORD_SLOT_STEP;
        slot->packed = mem_alloc(slot->cap);
    }
    memcpy(slot->packed, packed, n);
}

static void record_unpack(const char *packed, struct record *ret)
{
    const char *text = packed + RECORD_FIXED_BYTES;

    memcpy((char *)ret + RECORD_FIXED_AT, packed, RECORD_FIXED_BYTES);
    for (size_t i = 0; i < ARRAY_LEN(record_texts); i++) {
        size_t n = strlen(text) + 1;
        memcpy((char *)ret + record_texts[i], text, n);
        text += n;
    }
}

bool record_ring_find(const struct record_ring *r, struct slice id, struct record *ret)
{
    uint64_t have = r->n < RECORD_RING ? r->n : RECORD_RING;

    for (uint64_t i = 0; i < have; i++) {
        const char *packed = r->v[(r->n - 1 - i) % RECORD_RING].packed;
        if (slice_eq(slice_str(packed + RECORD_FIXED_BYTES), id)) {
            record_unpack(packed, ret);
            return true;
        }
    }
    return false;
}

bool record_ring_get(const struct record_ring *r, uint64_t number, struct record *ret)
{
    if (number == 0 || number > r->n || r->n - number >= RECORD_RING) {
        return false;
    }
    record_unpack(r->v[(number - 1) % RECORD_RING].packed, ret);
    return true;
}

void record_ring_replace(struct record_ring *r, uint64_t number, const struct record *rec)
{
    struct record_ring then = {r->v, number - 1};

    record_ring_add(&then, rec);
}

void record_retry(struct record *r, struct arena *a, const char *code, uint64_t now_us)
{
    struct record_attempt **end = &r->earlier;

    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = arena_alloc(a, sizeof **end);
    **end = (struct record_attempt){.provider = arena_strdup(a, slice_str(r->provider)),
                                    .model = arena_strdup(a, slice_str(r->model)),
                                    .code = arena_strdup(a, slice_str(code != NULL ? code : "")),
                                    .end_us = now_us - r->started_us};
}

void record_why(struct record *r, const char *fmt, ...)
{
    size_t n = strlen(r->why);
    va_list ap;

    if (n > 0 && n + 3 < sizeof r->why) {
        if (strchr(".!?", r->why[n - 1]) == NULL) { /* A provider's message may lack the period. */
            r->why[n++] = '.';
        }
        r->why[n++] = ' ';
        r->why[n] = 0;
    }
    va_start(ap, fmt);
    if (format_text(r->why + n, sizeof r->why - n, fmt, ap) >= sizeof r->why - n) {
        memcpy(r->why + sizeof r->why - sizeof "...", "...", sizeof "...");
    }
    va_end(ap);
    mask_in_place(r->why + n);
    if (cure_is_imitated(r->why + n)) {
        (void)cure_disarm(r->why + n);
    }
}

void record_list_add(struct slice *list, struct arena *a, struct slice entry)
{
    const struct slice old = list->n > 0 ? *list : SLICE("[");
    char *text;

    if (list->n + entry.n >= RECORD_LIST_BYTES_MAX) {
        return;
    }
    text = arena_alloc(a, old.n + entry.n + 2);
    memcpy(text, old.p, old.n);
    text[old.n - 1] = list->n > 0 ? ',' : '[';
    memcpy(text + old.n, entry.p, entry.n);
    memcpy(text + old.n + entry.n, "]", 2);
    *list = slice_of(text, old.n + entry.n + 1);
}

void record_list_cut(struct slice *list, struct arena *a, size_t before, size_t after)
{
    const struct slice rest = slice_of(list->p + after, list->n - after);

    if (before > 0) {
        *list = slice_str(arena_join(a, slice_of(list->p, before - 1), slice_widen(rest, 1, 0)));
    } else if (rest.n > 0 && after > 0) {
        *list = slice_str(arena_join(a, slice_of(list->p, 1), rest));
    } else {
        *list = rest;
    }
}

void record_json(const struct record *r, struct buf *out)
{
    char at[CIVIL_TEXT_BYTES], cost[AMOUNT_TEXT_BYTES];
    struct jsonw w;

    civil_text(r->at_ms, at);
    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "id", r->id);
    jsonw_kstr(&w, "at", at);
    jsonw_kstr(&w, "key", r->key);
    jsonw_kstr(&w, "team", r->team);
    jsonw_kstr(&w, "client_ip", r->client_ip);
    jsonw_kstr(&w, "model_asked", r->model_asked);
    jsonw_kstr(&w, "provider", r->provider);
    jsonw_kstr(&w, "model", r->model);
    jsonw_ki64(&w, "status", r->status);
    jsonw_kstr(&w, "code", r->code);
    jsonw_kstr(&w, "chosen", r->chosen != NULL ? r->chosen : "");
    jsonw_kstr(&w, "why", r->why);
    if (r->finish_reason != NULL) {
        jsonw_kstr(&w, "finish_reason", r->finish_reason);
    }
    marks_write(&w, r->marks);
    jsonw_ku64(&w, "attempts", r->attempts);
    jsonw_kbool(&w, "stream", r->stream);
    jsonw_kbool(&w, "client_left", r->client_left);
    jsonw_ku64(&w, "input_tokens", r->input_tokens);
    jsonw_ku64(&w, "output_tokens", r->output_tokens);
    jsonw_kstr(&w, "cost_usd", amount_text(r->cost_pusd, 12, cost));
    jsonw_kstr(&w, "list_cost_usd", amount_text(r->cost_pusd + r->discount_pusd, 12, cost));
    jsonw_kstr(&w, "charged_usd", amount_text(record_charged(r), 12, cost));
    if (r->twice_pusd > 0) {
        jsonw_kstr(&w, "paid_twice_usd", amount_text(r->twice_pusd, 12, cost));
    }
    if (r->reserved_pusd > 0) {
        jsonw_kstr(&w, "reserved_usd", amount_text(r->reserved_pusd, 12, cost));
    }
    if (r->unpriced) {
        jsonw_kbool(&w, "unpriced", true);
    }
    jsonw_ku64(&w, "total_us", r->total_us);
    jsonw_ku64(&w, "first_byte_us", r->first_byte_us);
    jsonw_ku64(&w, "overhead_us", r->overhead_us);
    if (r->wait_us > 0) {
        jsonw_ku64(&w, "wait_us", r->wait_us);
        jsonw_kstr(&w, "wait_reason", r->wait_reason);
    }
    jsonw_obj_end(&w);
}
