/* Stores an attempt's response in the cache, in the client's dialect. Other requests can read the
 * entry while it is being filled, and the attempt carries on for them if its own client
 * disconnects. */
#include "base/mem.h"
#include "node/filters/cache_i.h"
#include "node/filters/filters.h"
#include "node/filters/guardrails.h"
#include "node/llm/dialect/finish.h"
#include "node/llm/translate/response.h"
#include "node/pipeline/request/offload/borrow.h"
#include "node/pipeline/request/record/record_policy.h"
#include "node/policy/cache/content.h"

struct cache_filler {
    struct attempt *attempt;
    struct cache_entry *entry;       /* NULL once it is complete or dropped. */
    bool started;                    /* The entry has some of the response. */
    struct cache_semantic *semantic; /* The question to index, or NULL. */
    uint64_t ttl_ms;
    bool allows_tools;         /* A response with tool calls may be stored. */
    size_t bytes;              /* What the entry has. */
    const struct chunkq *rest; /* What it still lacks while the response is judged, or NULL. */
    bool judged, may_store;
};

static void fill_on_output(void *state, const struct chunkq *q)
{
    struct cache_filler *f = state;
    struct attempt *a = f->attempt;

    if (f->entry == NULL || q->n_bytes == 0) {
        return;
    }
    /* An error is screened for this client, and the entry's readers may be allowed to see less. */
    if (chat_answer_may_have_error(a->relay.parser)) {
        cache_drop(a->worker->cache, f->entry, true);
        f->entry = NULL;
        return;
    }
    if (!f->started) {
        struct cache_source s = {.at_ms = loop_cluster_ms(a->worker->loop)};
        f->started = true;
        (void)slice_copy_str(a->candidate.provider->name, s.provider, sizeof s.provider);
        (void)slice_copy_str(a->candidate.model, s.model, sizeof s.model);
        cache_begin(a->worker->cache, f->entry, &s);
    }
    f->bytes += q->n_bytes;
    if (!cache_add(a->worker->cache, f->entry, q)) {
        cache_drop(a->worker->cache, f->entry, true);
        f->entry = NULL;
    }
}

static bool fill_has_content(struct attempt *a, struct slice response)
{
    struct body_tree *tree;
    bool has;

    if (a->stream) {
        return cache_stream_has_content(response);
    }
    if (a->relay.document.bytes != NULL) {
        return cache_document_has_content(body_document_root(&a->relay.document));
    }
    tree = body_tree_parse(response); /* It was too large to be held. */
    has = cache_document_has_content(body_tree_root(tree));
    body_tree_free(tree);
    return has;
}

/* A response is not stored if it failed, was filtered or is empty, if the gateway cut it, or, by
 * default, if it calls tools. */
static bool fill_is_worth_storing(const struct cache_filler *f, struct slice response)
{
    struct attempt *a = f->attempt;
    const struct chat_usage *usage = chat_answer_usage(a->relay.parser);
    const uint64_t added = (uint64_t)a->reservation.added_output;

    if ((added > 0 && usage->output_tokens >= added) ||
        clamp_has_cut(&a->admission, usage->known ? usage->output_tokens : UINT64_MAX)) {
        return false;
    }
    if (cache_has_failed(body_of_text(response)) || finish_is_filtered_in(response) ||
        translate_is_uncertain(a->translation.translator)) {
        return false;
    }
    if (cache_calls_tools(body_of_text(response))) {
        return f->allows_tools;
    }
    return (a->api->output != CALL_OUTPUT_TEXT && a->api->output != CALL_OUTPUT_EMBEDDINGS) ||
           fill_has_content(a, response);
}

/* Thread: any. */
static bool fill_may_store(const struct cache_filler *f)
{
    const size_t n = f->bytes + (f->rest != NULL ? f->rest->n_bytes : 0);
    char *text = mem_alloc(n + 1);
    struct chunkq q;
    bool may;

    chunkq_init(&q);
    cache_copy(f->entry, &q);
    (void)chunkq_peek(&q, 0, text, f->bytes);
    chunkq_deinit(&q);
    if (f->rest != NULL) {
        (void)chunkq_peek(f->rest, 0, text + f->bytes, f->rest->n_bytes);
    }
    may = fill_is_worth_storing(f, slice_of(text, n));
    mem_free(text);
    return may;
}

static void fill_judge(void *state, struct arena *unused)
{
    struct cache_filler *f = state;

    (void)unused;
    f->may_store = fill_may_store(f);
    f->judged = true;
}

static void fill_on_judged(void *state)
{
    attempt_review_done(((struct cache_filler *)state)->attempt);
}

/* A large JSON response is judged on another thread, unless a guardrail service may still rewrite
 * it. A stream cannot wait for that, because clients disconnect after its last event. */
static bool fill_review(void *state, struct chunkq *rest)
{
    struct cache_filler *f = state;
    const struct attempt *a = f->attempt;
    const size_t n = f->bytes + rest->n_bytes;

    if (f->entry == NULL || a->req == NULL || a->stream || a->relay.raw || a->relay.hold_stream ||
        !borrow_is_large(n) || n > CACHE_ENTRY_BYTES) {
        return false;
    }
    f->rest = rest;
    return !borrow_run(
        a->req,
        &(struct borrow){.bytes = n, .run = fill_judge, .done = fill_on_judged, .owner = f});
}

static void fill_on_complete(void *state)
{
    struct cache_filler *f = state;
    struct attempt *a = f->attempt;
    struct cache_entry *fill = f->entry;
    int64_t now_ms = loop_cluster_ms(a->worker->loop);

    if (fill != NULL && chat_answer_error(a->relay.parser).n == 0) {
        const bool may_store = !verdict_is_failure(&a->upstream.verdict) &&
                               (f->judged ? f->may_store : fill_may_store(f));
        int64_t until_ms = may_store ? now_ms + (int64_t)f->ttl_ms : 0;
        f->entry = NULL;
        cache_set_cost(fill, attempt_reported_pusd(a));
        cache_end(a->worker->cache, fill, until_ms);
        if (f->semantic != NULL && until_ms > 0) {
            cache_semantic_add(a, f->semantic, until_ms);
        }
    }
}

/* Whether the response is complete, and no other filter may still have to review it. */
static bool fill_awaits_only_verdict(const struct cache_filler *f)
{
    bool only = f->entry != NULL && f->rest != NULL;

    RESPONSE_FILTER_EACH (it, f->attempt, review) {
        only = only && (const void *)it->state == f;
    }
    return only;
}

static void fill_end(void *state);

static bool fill_on_client_gone(void *state)
{
    struct cache_filler *f = state;
    struct attempt *a = f->attempt;
    const struct chunkq *rest = f->rest;

    if (a->relay.discards) {
        fill_end(f);
    }
    if (fill_awaits_only_verdict(f)) {
        f->rest = NULL;
        fill_on_output(f, rest);
        fill_on_complete(f);
    }
    if (f->entry != NULL && !f->started) { /* A waiting request takes over. */
        cache_drop(a->worker->cache, f->entry, false);
        f->entry = NULL;
    }
    return f->entry != NULL && cache_has_readers(a->worker->cache, f->entry);
}

static void fill_end(void *state)
{
    struct cache_filler *f = state;
    struct attempt *a = f->attempt;

    if (f->entry == NULL) {
        return;
    }
    if (a->req != NULL && !f->started) {
        struct cache_state *c = filter_state(a->req, &cache_filter);
        c->fill = f->entry; /* The next attempt fills it. */
    } else {
        cache_drop(a->worker->cache, f->entry, f->started);
    }
    f->entry = NULL;
}

static const struct response_filter fill_response_filter = {.review = fill_review,
                                                            .on_output = fill_on_output,
                                                            .on_complete = fill_on_complete,
                                                            .on_client_gone = fill_on_client_gone,
                                                            .on_standby = fill_end,
                                                            .end = fill_end};

void cache_fill_begin(struct attempt *a)
{
    struct cache_state *c = filter_state(a->req, &cache_filter);
    struct cache_filler *f;

    if (c == NULL || c->fill == NULL) {
        return;
    }
    f = response_filter_add(a, &fill_response_filter, sizeof *f);
    f->attempt = a;
    f->entry = c->fill;
    c->fill = NULL;
    f->semantic = c->semantic != NULL ? cache_semantic_copy(a, c->semantic) : NULL;
    f->ttl_ms = MIN(MIN(c->spec->ttl_ms, record_policy_keep_ms(a->req)),
                    guardrails_filter_cache_ms(a->req));
    f->allows_tools = c->spec->tools;
}
