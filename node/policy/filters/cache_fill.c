/* Stores an attempt's response in the cache, in the client's dialect. Other requests can read the
 * entry while it is being filled, and the attempt carries on for them if its own client
 * disconnects. */
#include "node/llm/dialect/finish.h"
#include "node/llm/translate/response.h"
#include "node/policy/cache/content.h"
#include "node/policy/cache/key.h"
#include "node/policy/filters/cache_i.h"
#include "node/policy/filters/filters.h"

struct cache_filler {
    struct attempt *attempt;
    struct cache_entry *entry;       /* NULL once it is complete or dropped. */
    bool started;                    /* The entry has some of the response. */
    struct cache_semantic *semantic; /* The question to index, or NULL. */
    uint64_t ttl_ms;
    bool allows_tools; /* A response with tool calls may be stored. */
};

static void fill_on_output(void *state, const struct chunkq *q)
{
    struct cache_filler *f = state;
    struct attempt *a = f->attempt;

    if (f->entry == NULL || q->n_bytes == 0) {
        return;
    }
    if (!f->started) {
        struct cache_source s = {.at_ms = loop_wall_ms(a->worker->loop)};
        f->started = true;
        (void)slice_copy_str(a->candidate.provider->name, s.provider, sizeof s.provider);
        (void)slice_copy_str(a->candidate.model, s.model, sizeof s.model);
        cache_begin(a->worker->cache, f->entry, &s);
    }
    if (!cache_add(a->worker->cache, f->entry, q)) {
        cache_drop(a->worker->cache, f->entry, true);
        f->entry = NULL;
    }
}

/* A response is not stored if it failed, was filtered or is empty, if a budget shortened it, or, by
 * default, if it calls tools. */
static bool fill_may_store(struct cache_filler *f)
{
    struct attempt *a = f->attempt;
    struct chunkq q;
    struct slice response;
    char *text;

    if (a->reservation.clamps > 0) {
        return false;
    }
    chunkq_init(&q);
    cache_copy(f->entry, &q);
    text = arena_alloc(&a->arena, q.n_bytes + 1);
    response = slice_of(text, chunkq_peek(&q, 0, text, q.n_bytes));
    chunkq_deinit(&q);
    if (cache_has_failed(response) || finish_is_filtered_in(response) ||
        translate_is_uncertain(a->translation.translator)) {
        return false;
    }
    if (cache_calls_tools(response)) {
        return f->allows_tools;
    }
    return (a->api->output != CALL_OUTPUT_TEXT && a->api->output != CALL_OUTPUT_EMBEDDINGS) ||
           cache_has_content(response, a->stream);
}

static void fill_on_complete(void *state)
{
    struct cache_filler *f = state;
    struct attempt *a = f->attempt;
    struct cache_entry *fill = f->entry;
    int64_t now_ms = loop_wall_ms(a->worker->loop);

    if (fill != NULL && chat_answer_error(a->relay.parser).n == 0) {
        int64_t until_ms = fill_may_store(f) ? now_ms + (int64_t)f->ttl_ms : 0;
        struct chunkq q;
        f->entry = NULL;
        chunkq_init(&q);
        if (f->semantic != NULL && until_ms > 0) {
            cache_copy(fill, &q);
        }
        cache_set_cost(fill, attempt_reported_pusd(a));
        cache_end(a->worker->cache, fill, until_ms);
        if (q.n_bytes > 0) {
            cache_semantic_add(a, f->semantic, &q, until_ms);
        }
        chunkq_deinit(&q);
    }
}

static bool fill_on_client_gone(void *state)
{
    struct cache_filler *f = state;
    struct attempt *a = f->attempt;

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

static const struct response_filter fill_response_filter = {.on_output = fill_on_output,
                                                            .on_complete = fill_on_complete,
                                                            .on_client_gone = fill_on_client_gone,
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
    f->ttl_ms = c->spec->ttl_ms;
    f->allows_tools = c->spec->tools;
}
