/* The end of a call: its response or error, and its memory. */
#include "node/admin/api/api_i.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/capacity/memory_budget.h"
#include "base/capacity/working_copies.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/text/mask.h"
#include "node/admin/api/adapter/adapter.h"
#include "node/admin/api/kept.h"
#include "node/admin/api/people/scim.h"
#include "node/admin/api/rights/access.h"
#include "node/admin/scim/schema.h"
#include "raft/command/reason.h"

/* A stream has no status here. */
static void call_note_read(struct call *c)
{
    if (c->reads_records && c->status < 300) {
        access_note(c, ACCESS_RECORDS, "");
    }
    c->reads_records = false;
}

bool call_only_reads(const struct call *c)
{
    const struct api_row *row = c->input.row;

    return row != NULL && (strcmp(row->method, "GET") == 0 || (row->flags & API_READS) != 0);
}

/* Sending copies a response, and the management adapter copies it once more. Those second copies
 * are made one at a time, so only the first is announced. */
static bool call_has_room(struct call *c)
{
    if (c->out.n <= WORKING_SMALL_BYTES || !call_only_reads(c) ||
        (c->input.row->flags & API_MONITORS) != 0) {
        return true;
    }
    working_copies_announce(&c->announced_bytes, c->out.n);
    return memory_has_room(c->adapter != NULL ? 2 * c->out.n : c->out.n);
}

const char *call_must_stop(struct call *c)
{
    if (atomic_load(&c->client_left)) {
        metric_inc(METRIC_queries_canceled_total);
        return "The client has left.";
    }
    return call_has_room(c) ? NULL : WORKING_NO_ROOM;
}

/* Takes the response out of the call, which lasts for as long as a slow client reads. */
static struct buf call_take_out(struct call *c)
{
    const struct buf out = c->out;

    buf_init(&c->out, out.cap);
    working_copies_announce(&c->announced_bytes, 0);
    return out;
}

void call_free(struct call *c)
{
    struct api *a = c->api;
    struct arena arena = c->arena;

    call_note_read(c);
    buf_deinit(&c->body);
    buf_deinit(&c->out);
    working_copies_announce(&c->announced_bytes, 0);
    if (c->state.deinit != NULL) {
        c->state.deinit(c);
    }
    input_deinit(&c->input);
    fsm_free(c->change.kept);
    if (c->change.team_set != NULL) {
        strmap_deinit(c->change.team_set);
    }
    mem_wipe(c->key_text, sizeof c->key_text);
    declare_wipe_secrets(c);
    arena_deinit(&arena);
    api_call_ended(a);
}

void call_begin_head(const struct call *c, struct headers *ret)
{
    headers_init(ret, exchange_arena(c->exchange));
    for (size_t i = 0; i < c->headers.n; i++) {
        headers_add(ret, c->headers.v[i].name, c->headers.v[i].value);
    }
    if (c->input.ignored.n > 0) {
        headers_add(ret, SLICE("x-quorate-ignored"),
                    mask_copy(c->input.ignored, exchange_arena(c->exchange)));
    }
}

bool call_send_part(struct call *c, struct slice bytes)
{
    struct chunkq q;
    bool has_room;

    chunkq_init(&q);
    chunkq_add_copy(&q, bytes.p, bytes.n);
    has_room = exchange_send(c->exchange, &q);
    chunkq_deinit(&q);
    return has_room;
}

static void call_write_error(struct call *c, int status, const char *code, const char *message);

static void call_send(struct call *c)
{
    struct headers h;
    struct buf out;
    char etag[32];

    c->done = true;
    if (c->exchange == NULL) {
        call_free(c);
        return;
    }
    if (!call_has_room(c)) {
        c->content_type = NULL;
        call_write_error(c, 503, "overloaded", WORKING_NO_ROOM);
    }
    call_note_read(c);
    call_begin_head(c, &h);
    if (c->change.id.n > 0) {
        kept_finish(c, &h);
    }
    if (c->status == 401) {
        headers_add_str(&h, "www-authenticate", API_CHALLENGE);
    }
    if (c->revision > 0) {
        (void)snprintf(etag, sizeof etag, "\"%llu\"", (unsigned long long)c->revision);
        headers_add_str(&h, "etag", etag);
    }
    if (c->status == 503) {
        headers_add_str(&h, "retry-after", "1");
    }
    out = call_take_out(c);
    exchange_reply(c->exchange, c->status,
                   c->content_type != NULL ? c->content_type : "application/json", buf_slice(&out),
                   &h);
    buf_deinit(&out);
}

static void call_deliver(struct letter *l)
{
    call_send(CONTAINER_OF(l, struct call, letter));
}

void call_reply(struct call *c, int status)
{
    c->status = status;
    call_send(c);
}

void call_answer(struct call *c, int status)
{
    c->status = status;
    if (c->plan == NULL) { /* Otherwise the answer is sent if the plan is accepted. */
        c->letter.deliver = call_deliver;
        mailbox_send(c->api->mailbox, &c->letter);
    }
}

static void call_deliver_stream(struct letter *l)
{
    struct call *c = CONTAINER_OF(l, struct call, letter);

    c->done = true;
    if (c->exchange == NULL) {
        call_free(c);
    } else {
        c->run(c);
    }
}

void call_stream(struct call *c, void (*begin)(struct call *c))
{
    c->run = begin;
    c->letter.deliver = call_deliver_stream;
    mailbox_send(c->api->mailbox, &c->letter);
}

static void call_write_faults(struct call *c, struct jsonw *w, const char *message)
{
    size_t n = 0;

    for (size_t i = 0; i < c->change.n_faults; i++) {
        const struct slice fault = mask_copy(slice_str(c->change.faults[i]), &c->arena);

        if (!slice_starts(slice_str(message), fault)) {
            if (n++ == 0) {
                jsonw_karr(w, "others");
            }
            jsonw_slice(w, fault);
        }
    }
    if (n > 0) {
        jsonw_arr_end(w);
    }
}

static void call_write_error(struct call *c, int status, const char *code, const char *message)
{
    struct jsonw w;

    message = mask_copy(slice_str(message), &c->arena).p;
    access_note_error(c, status, code);
    c->status = status;
    buf_clear(&c->out);
    jsonw_init(&w, &c->out);
    if (slice_starts(c->path, SLICE(SCIM_PATH))) {
        scim_write_error(&w, status, code, message);
        return;
    }
    if (slice_starts(c->path, SLICE(ADAPTER_PATH))) {
        adapter_write_error(&c->out, c->path, status, code, message);
        return;
    }
    jsonw_obj(&w);
    jsonw_kobj(&w, "error");
    jsonw_kstr(&w, "code", code);
    jsonw_kstr(&w, "message", message);
    if (status == 400 && reason_field(message).n > 0) {
        jsonw_kslice(&w, "field", reason_field(message));
    }
    call_write_faults(c, &w, message);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
}

void call_error(struct call *c, int status, const char *code, const char *fmt, ...)
{
    char text[1024];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    call_write_error(c, status, code, text);
    call_answer(c, status);
}

void call_refuse(struct call *c, int status, const char *code, const char *fmt, ...)
{
    char text[1024];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    call_write_error(c, status, code, text);
    call_send(c);
}

void call_result(struct call *c, const struct fsm_result *r)
{
    struct errmsg clear = {{0}};
    const char *why = clear.text;

    reason_reword(r->err.text[0] != 0 ? r->err.text : err_str(r->status), &clear);
    if (r->status == Q_EINVAL && reason_of(r->err.text).code == REASON_STILL_REFERRED_TO) {
        struct buf text;

        buf_init(&text, API_BODY_BYTES_MAX);
        buf_add_str(&text, why);
        dependents_describe(c, &text);
        call_write_error(c, 400, "invalid_request", arena_strdup(&c->arena, buf_slice(&text)));
        buf_deinit(&text);
        call_answer(c, 400);
        return;
    }
    switch (r->status) {
    case Q_EINVAL:
    case Q_EPROTO:
        call_error(c, 400, "invalid_request", "%s", why);
        break;
    case Q_ENOTFOUND:
        call_error(c, 404, "not_found", "%s", why);
        break;
    case Q_ECONFLICT:
    case Q_EEXIST:
        call_error(c, 409, "conflict", "%s", why);
        break;
    case Q_ETOOBIG:
        call_error(c, 413, "request_too_large", "%s", why);
        break;
    case Q_EQUOTA:
        call_error(c, 403, "quota_exceeded", "%s", why);
        break;
    case Q_EUNKNOWN: /* Not 503: who reads that sends it again, elsewhere. */
        call_error(c, 504, "outcome_unknown", "%s", why);
        break;
    case Q_EBUSY:
        call_error(c, 503, "overloaded", "%s", why);
        break;
    case Q_ECANCELED:
        call_error(c, 503, "draining", "This node is shutting down. Retry on another node.");
        break;
    default:
        call_error(c, 503, "no_quorum", "%s", why);
        break;
    }
}
