/* Leaves the messages that are known to be clean out of the inspection of a request. */
#include <assert.h>

#include "base/check.h"
#include "base/http/jsondigest.h"
#include "base/http/jsonwalk.h"
#include "node/policy/guardrails/clean_cache.h"
#include "node/policy/guardrails/doc_fields.h"
#include "node/policy/guardrails/inspect.h"
#include "node/policy/guardrails/inspect_i.h"
#include "node/policy/guardrails/turns.h"

struct unseen_message {
    size_t at, end; /* In the outline. */
    size_t no;      /* In the outline's list. */
    struct sip_id id;
};

struct unseen_walk {
    struct inspect_unseen *u;
    const struct clean_cache *clean;
    const struct jsonindex *index;
    const struct jsonindex_item *items;
    struct chunk_cursor cursor;
    uint64_t rules, own;
    bool needs_turns, needs_settings;
    size_t bytes_left; /* How much may still be parsed. */
    bool exceeded;
    size_t saved; /* How much shorter than the body the outline is so far; it may wrap. */
};

static void unseen_leave_out(struct unseen_walk *w, size_t at, size_t end)
{
    jsongaps_add(&w->u->gaps, at, end);
    w->saved += end - at - jsongaps_marker_bytes(&w->u->gaps);
}

/* Returns how many of the list's messages precede the model response before the last turn. Leaving
 * those out does not move the start of that turn, and each of them is checked as an earlier one.
 * The list has the items [@first, @end), of which it parses as few as it can. */
static size_t unseen_count_earlier(struct unseen_walk *w, size_t list_end, size_t first, size_t end)
{
    size_t last = 0, from = end;

    for (size_t n = 2; last == 0 && from > first; n *= 2) {
        yyjson_doc *doc = NULL;
        struct buf tail;
        from = end - first > n ? end - n : first;
        w->exceeded = w->exceeded || list_end - w->items[from].at > w->bytes_left;
        if (w->exceeded) {
            return 0;
        }
        w->bytes_left -= list_end - w->items[from].at;
        buf_init(&tail, list_end - w->items[from].at + 1);
        buf_add_u8(&tail, '[');
        chunk_cursor_copy(&w->cursor, w->items[from].at, list_end, &tail);
        (void)json_parse_loose_raw(buf_slice(&tail), &doc);
        last = turns_last(yyjson_doc_get_root(doc));
        yyjson_doc_free(doc);
        buf_deinit(&tail);
    }
    return last > 0 ? w->items[from].no + last - 1 : 0;
}

/* A digest is a secret pseudorandom value already, so it need not be hashed again. */
static struct sip_id unseen_id(const struct unseen_walk *w, struct sip_id mask, size_t item)
{
    struct sip_id id;

    static_assert(sizeof id == JSONDIGEST_BYTES, "a digest fills an id");
    memcpy(&id, jsondigest_of(w->index, item).p, sizeof id);
    return (struct sip_id){{id.v[0] ^ mask.v[0], id.v[1] ^ mask.v[1]}};
}

/* Returns how many adjacent messages from the item @first on are clean. */
static size_t unseen_count_clean(const struct unseen_walk *w, struct sip_id mask, size_t first,
                                 size_t end)
{
    size_t n = 0;

    while (first + n < end && w->items[first + n].no == w->items[first].no + n &&
           clean_cache_has(w->clean, unseen_id(w, mask, first + n))) {
        n++;
    }
    return n;
}

static void unseen_list(struct unseen_walk *w, const struct jsonwalk *list)
{
    /* The highest bit keeps the mask apart from the ids of single texts. */
    const struct sip_id mask = clean_cache_id(w->clean, w->rules, w->own | 1ull << 63, list->name);
    const size_t n_earlier =
        w->needs_turns ? unseen_count_earlier(w, list->member->end, list->first, list->end)
                       : SIZE_MAX;
    size_t end = list->first, fewer = 0;

    for (; end < list->end && w->items[end].no < n_earlier; end++) {
        clean_cache_prefetch(w->clean, unseen_id(w, mask, end));
    }
    for (size_t i = list->first; i < end; i++) {
        const struct jsonindex_item *item = &w->items[i];
        const struct doc_gap run = {item->at - w->saved, unseen_count_clean(w, mask, i, end)};
        if (run.n > 0) {
            buf_add(&w->u->runs, &run, sizeof run);
            unseen_leave_out(w, item->at, item[run.n - 1].end);
            fewer += run.n - 1;
            i += run.n - 1;
        } else {
            const struct unseen_message m = {run.at, item->end - w->saved, item->no - fewer,
                                             unseen_id(w, mask, i)};
            buf_add(&w->u->pending, &m, sizeof m);
        }
    }
}

static void unseen_members(struct unseen_walk *w)
{
    struct jsonwalk it = jsonwalk_of(w->index, w->u->gaps.body);

    while (jsonwalk_next(&it)) {
        const struct jsonindex_member *m = it.member;
        w->items = it.items;
        if (doc_is_setting(it.name) && !w->needs_settings) {
            unseen_leave_out(w, m->at, m->end);
        } else if (turns_is_list(it.name) && it.end > it.first && it.items[it.first].at > m->at) {
            unseen_list(w, &it);
        }
    }
}

/* What the route has added is exempt from some checks, so a verdict holds only for that route. */
static uint64_t unseen_hash_own(const struct spec_transform *t)
{
    uint64_t hash = 0;

    for (size_t i = 0; t != NULL && i < t->prepend.n; i++) {
        hash = slice_hash(t->prepend.of[i].content, hash + 1);
    }
    for (size_t i = 0; t != NULL && i < t->append.n; i++) {
        hash = slice_hash(t->append.of[i].content, hash + 1);
    }
    return hash;
}

static struct unseen_walk unseen_begin(struct inspect_unseen *u, const struct guard_context *c,
                                       const struct chunkq *body, const struct jsonindex *index)
{
    jsongaps_init(&u->gaps, body, SLICE(""));
    buf_init(&u->runs, SIZE_MAX / 2);
    buf_init(&u->pending, SIZE_MAX / 2);
    return (struct unseen_walk){.u = u,
                                .clean = c->clean,
                                .index = index,
                                .cursor = chunk_cursor_of(body),
                                .own = unseen_hash_own(c->own),
                                .bytes_left = SIZE_MAX};
}

size_t inspect_unseen_init(struct inspect_unseen *u, struct guard_context *c,
                           const struct chunkq *body, const struct jsonindex *index,
                           size_t bytes_max)
{
    struct guard_text *text = guard_text_new(c, SPEC_ON_INPUT);
    struct unseen_walk w = unseen_begin(u, c, body, index);
    const bool needs_whole = inspect_needs_whole(c);

    u->has_checks = text != NULL || needs_whole;
    w.bytes_left = bytes_max;
    if (text != NULL && !needs_whole && c->clean != NULL) {
        w.rules = guard_text_rules_id(text);
        w.needs_turns = guard_text_needs_places(text);
        unseen_members(&w);
    }
    guard_text_free(text);
    return w.exceeded ? SIZE_MAX : u->has_checks ? jsongaps_outline_bytes(&u->gaps) : 0;
}

void inspect_unseen_init_external(struct inspect_unseen *u, const struct guard_context *c,
                                  const struct chunkq *body, const struct jsonindex *index,
                                  uint64_t checks)
{
    struct unseen_walk w = unseen_begin(u, c, body, index);

    w.rules = checks;
    w.needs_turns = w.needs_settings = true;
    unseen_members(&w);
}

void inspect_unseen_remember(const struct inspect_unseen *u, struct clean_cache *clean,
                             const uint32_t *n_open, size_t n)
{
    const struct unseen_message *pending =
        (const struct unseen_message *)(const void *)u->pending.p;

    for (size_t i = 0; i < u->pending.n / sizeof *pending; i++) {
        if (pending[i].no >= n || n_open[pending[i].no] == 0) {
            clean_cache_add(clean, pending[i].id);
        }
    }
}

void inspect_unseen_deinit(struct inspect_unseen *u)
{
    jsongaps_deinit(&u->gaps);
    buf_deinit(&u->runs);
    buf_deinit(&u->pending);
}

/* Both lists are in the order of the document. */
static void unseen_remember(const struct inspect_unseen *u, struct clean_cache *clean,
                            const struct buf *found_at)
{
    const struct unseen_message *pending =
        (const struct unseen_message *)(const void *)u->pending.p;
    const size_t *found = (const size_t *)(const void *)found_at->p;
    size_t k = 0, n_found = found_at->n / sizeof *found;

    for (size_t i = 0; i < u->pending.n / sizeof *pending; i++) {
        while (k < n_found && found[k] < pending[i].at) {
            k++;
        }
        if (k == n_found || found[k] >= pending[i].end) {
            clean_cache_add(clean, pending[i].id);
        }
    }
}

int inspect_unseen_run(struct inspect_unseen *u, struct guard_context *c, struct buf *out,
                       char where[64])
{
    struct inspect_trace trace = {.gaps = buf_slice(&u->runs)};
    struct buf outline;
    int rv;

    if (!u->has_checks) {
        return 0;
    }
    jsongaps_outline(&u->gaps, &outline);
    buf_init(&trace.found_at, SIZE_MAX / 2);
    rv = inspect_request_traced(c, buf_slice(&outline), out, where, &trace);
    if (trace.complete) {
        unseen_remember(u, c->clean, &trace.found_at);
    }
    buf_deinit(&trace.found_at);
    out->full = out->full || (out->n > 0 && out->n + u->gaps.body->n_bytes > out->cap + outline.n);
    buf_deinit(&outline);
    return rv == 0 && out->full ? Q_EPERM : rv;
}
