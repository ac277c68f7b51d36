/* Many scores that are filtered by a field of their trace are found from the other side. The query
 * ends, another finds the matching traces, and the first is repeated for only their scores. If
 * there are many such traces too, the repeat reads all scores. */
#include "base/jsonw.h"
#include "node/telemetry/query/run_i.h"

#define RATED_TRACES_MAX 2000
#define RATED_PREFIX     "trace."

/* Returns whether @p tests only a score's trace, and fails for a score without one. */
static bool rated_takes(const struct predicate *p)
{
    return p->op > PREDICATE_ANY && p->operand.of_trace &&
           p->operand.field->tag != QUERY_TAG_model &&
           !predicate_matches(p, &(struct entity){.trace = NULL});
}

bool rated_may_help(const struct query_run *r)
{
    const struct statement *s = &r->statement;

    for (size_t i = s->n_local; i < s->n_terms && !r->loader.is_rated; i++) {
        if (s->source == FROM_AUTHORED && s->kind == ROW_SCORE && rated_takes(s->terms[i])) {
            return true;
        }
    }
    return false;
}

static void rated_on_traces(struct trace_query *q)
{
    struct query_run *r = CONTAINER_OF(q, struct query_run, loader.traces);
    const struct result *found = &q->result;

    if (q->status == 0 && found->warning == NULL && found->next.n == 0) {
        rowdb_add_target(&r->loader.targets, 0, r->team, SLICE("")); /* None would mean all. */
        for (const struct item *t = found->items; t < found->items + found->n_items; t++) {
            loader_add_targets(r, &t->row);
            for (size_t i = 0; i < t->n_listed; i++) {
                loader_add_targets(r, &t->spans[i]);
            }
        }
    }
    trace_query_end(q);
    r->loader.is_rated = true;
    trace_query_repeat(r);
}

void rated_begin(struct query_run *r)
{
    const struct statement *s = &r->statement;
    struct jsonw_object json;
    struct jsonw *w = jsonw_begin(&json);

    jsonw_kstr(w, "from", "traces");
    jsonw_ku64(w, "limit", RATED_TRACES_MAX);
    jsonw_kraw(w, "with", SLICE("[\"spans\"]"));
    jsonw_karr(w, "filter");
    for (size_t i = s->n_local; i < s->n_terms; i++) {
        struct predicate own = *s->terms[i];

        if (rated_takes(&own)) {
            own.operand.name = slice_of(own.operand.name.p + strlen(RATED_PREFIX),
                                        own.operand.name.n - strlen(RATED_PREFIX));
            predicate_write(&own, w);
        }
    }
    jsonw_arr_end(w);
    r->loader.traces = *r->query;
    r->loader.traces.team = r->team;
    r->loader.traces.each = NULL;
    r->loader.traces.done = rated_on_traces;
    trace_query_begin(&r->loader.traces, jsonw_finish(&json, &r->arena));
}
