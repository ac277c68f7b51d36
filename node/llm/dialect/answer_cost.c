/* The cost as a member of an answer's `usage`, for who asks: spliced between slices of the blocks
 * that came. A `cost` that the provider has put there is replaced: a member is there once. */
#include "base/body/jsonscan.h"
#include "base/check.h"
#include "base/jsonw.h"
#include "node/llm/dialect/answer.h"

/* Where the member @name of the object @json is; false: not an object. */
static bool cost_find(struct slice json, const char *name, struct jsonscan_value *ret)
{
    struct jsonscan *s = jsonscan_new(&name, 1, NULL, 0, NULL, 0);
    bool ok = jsonscan_feed(s, json.p, json.n) == 0 && jsonscan_end(s) == 0;

    if (ok) {
        *ret = *jsonscan_get(s, 0);
    }
    jsonscan_free(s);
    return ok;
}

void answer_replace(struct chunkq *q, size_t at, size_t end, struct slice text)
{
    struct chunkq rest;

    chunkq_init(&rest);
    chunkq_move(&rest, q);
    chunkq_move_n(q, &rest, at);
    chunkq_consume(&rest, end - at);
    chunkq_add_copy(q, text.p, text.n);
    chunkq_move(q, &rest);
    chunkq_deinit(&rest);
}

/* The usage stands in [at, end) of @q. */
static void cost_splice(const struct buf *usage, size_t at, size_t end, struct slice cost,
                        struct chunkq *q)
{
    struct jsonscan_value old;
    struct slice members;
    struct buf text;
    struct jsonw w;

    if (usage->n == 0 || usage->full || end == 0 || !cost_find(buf_slice(usage), "cost", &old)) {
        return; /* `cost` is there twice already. */
    }
    if (old.kind != JSONSCAN_ABSENT) {
        answer_replace(q, at + old.at, at + old.end, cost);
        return;
    }
    members = slice_trim(slice_of(usage->p + 1, usage->n - 2));
    buf_init(&text, 256);
    jsonw_resume(&w, &text, members.n > 0);
    jsonw_kraw(&w, "cost", cost);
    answer_replace(q, end - 1, end - 1, buf_slice(&text)); /* Before the last brace. */
    buf_deinit(&text);
}

const struct response_error *answer_cost_event(struct chat_observer *o, struct chat_event *e)
{
    struct chat_answer *a = CONTAINER_OF(o, struct chat_answer, cost);
    char space[CHAT_COST_BYTES];
    struct slice cost = a->cost_cb(a->cost_arg, &a->usage, space);

    if (cost.n > 0 && e->usage_end > 0) {
        size_t was = e->bytes->n_bytes;
        cost_splice(&a->skim.usage.text, e->usage_at, e->usage_end, cost, e->bytes);
        chat_event_shift(e, e->usage_end, was, e->bytes->n_bytes);
    }
    return NULL;
}

void answer_cost_doc(const struct chat_answer *a, struct slice cost, struct chunkq *doc)
{
    const struct skim_value *usage = &a->skim.usage;

    cost_splice(&usage->text, usage->at, usage->end, cost, doc);
}

void answer_cost_told(struct chat_answer *a, const char *member, int decimals)
{
    a->cost_member = member;
    a->cost_decimals = decimals;
}

struct chat_usage *answer_amend_usage(struct chat_answer *a)
{
    return &a->usage;
}

void answer_usage_told(struct chat_answer *a, struct slice usage)
{
    yyjson_doc *doc = NULL;

    if (json_parse_loose(usage, &doc) == 0) {
        usage_read_openai(&a->usage, yyjson_doc_get_root(doc));
        usage_find_counters(&a->usage, yyjson_doc_get_root(doc), a->usage.n_read);
        if (a->cost_member != NULL) {
            usage_read_cost(&a->usage, usage, a->cost_member, a->cost_decimals);
        }
        a->answered = a->answered || a->usage.known;
    }
    yyjson_doc_free(doc);
}

const struct chat_usage *answer_partial_usage(const struct chat_answer *a)
{
    const struct chat_usage *u = &a->usage;
    bool unfinished = a->start_only || !(a->finish_seen || a->terminal_seen);

    /* Some proxies begin with a count of 0, which is a placeholder. */
    return a->stream && unfinished && u->known && !u->odd && !u->total_only && u->input_tokens > 0
               ? u
               : NULL;
}
