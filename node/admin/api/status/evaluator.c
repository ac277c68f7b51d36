/* Whether an evaluator scores. Each node judges its own samples, so the outcome of the latest one
 * is in the records: a score, or an event with the failure. */
#include "node/admin/api/records/queries.h"
#include "node/admin/api/status/status.h"
#include "node/telemetry/query/cluster_query.h"

/* What a client reports has its key, and a person's score its author. An evaluator has neither. */
#define EVALUATOR_FAILURES                                                          \
    "{\"from\":\"records\",\"filter\":\"name=\\\"evaluator failed\\\" not key=*\"," \
    "\"since\":\"24h\",\"group\":[\"metadata.evaluator\",\"code\"],"                \
    "\"measures\":[\"max(start)\"],\"limit\":10000}"
#define EVALUATOR_SCORES                                                            \
    "{\"from\":\"scores\",\"filter\":\"not key=* not author=*\",\"since\":\"24h\"," \
    "\"group\":[\"name\"],\"measures\":[\"max(start)\"],\"limit\":10000}"

struct evaluator_search {
    struct trace_query query;
    struct status_report *report;
};

struct evaluator_failure {
    struct status status;
    int64_t at_us;
};

static void evaluator_ask(struct evaluator_search *s, struct slice json,
                          void (*done)(struct trace_query *q))
{
    s->query = queries_prepare(s->report->budgets.call, done);
    s->query.reply = s->query.by->raft_mailbox;
    trace_query_begin(&s->query, json);
}

static void evaluator_on_scores(struct trace_query *q)
{
    struct status_report *r = CONTAINER_OF(q, struct evaluator_search, query)->report;

    r->lacks_records = q->status != 0;
    for (size_t i = 0; q->status == 0 && i < q->result.n_groups; i++) {
        const struct result_group *g = &q->result.groups[i];
        const struct evaluator_failure *f = strmap_get(&r->known, g->keys[0].text);

        if (f != NULL && g->measures[0].number > f->at_us) {
            (void)strmap_remove(&r->known, g->keys[0].text);
        }
    }
    trace_query_end(q);
    r->then(r->budgets.call, r);
}

static void evaluator_on_failures(struct trace_query *q)
{
    struct evaluator_search *s = CONTAINER_OF(q, struct evaluator_search, query);
    struct status_report *r = s->report;
    struct arena *a = &r->budgets.call->arena;

    r->lacks_records = q->status != 0;
    for (size_t i = 0; q->status == 0 && i < q->result.n_groups; i++) {
        const struct result_group *g = &q->result.groups[i];
        const struct slice name = g->keys[0].text, code = g->keys[1].text;
        const struct evaluator_failure *later = strmap_get(&r->known, name);
        struct evaluator_failure f = {{"failing", "its latest sample got no score"},
                                      (int64_t)g->measures[0].number};

        if (name.n == 0 || (later != NULL && later->at_us > f.at_us)) {
            continue;
        }
        if (!slice_eq(code, SLICE("error"))) {
            f.status.reason = arena_printf(a, "%s (%.*s)", f.status.reason, SLICE_FMT(code));
        }
        (void)strmap_put(&r->known, name, arena_dup(a, &f, sizeof f));
    }
    trace_query_end(q);
    if (r->known.n_live > 0) {
        evaluator_ask(s, SLICE(EVALUATOR_SCORES), evaluator_on_scores);
    } else {
        r->then(r->budgets.call, r);
    }
}

void status_find_evaluators(struct status_report *r)
{
    struct evaluator_search *s = arena_zalloc(&r->budgets.call->arena, sizeof *s);

    s->report = r;
    evaluator_ask(s, SLICE(EVALUATOR_FAILURES), evaluator_on_failures);
}

/* Returns what in the configuration keeps @e from scoring, or NULL. */
static const char *evaluator_obstacle(const struct status_report *r, const struct spec_evaluator *e,
                                      struct arena *a)
{
    const struct view_key *key = view_key_find(r->view, e->key);
    const struct slice prompt = slice_of(e->prompt.p, slice_find(e->prompt, '@'));
    struct resource stored;
    struct spec team;

    if (key != NULL && EVALUATOR_CALLS_MODEL(e->type)) {
        const char *refusal = applies_key_status(r, e->key, a).reason;

        if (refusal != NULL) {
            return arena_printf(a, "its key %.*s is refused: %s", SLICE_FMT(e->key), refusal);
        }
        if (e->type == SPEC_EVALUATOR_JUDGE && view_prompt_find(r->view, key, prompt) == NULL) {
            return arena_printf(a, "its prompt %.*s does not exist", SLICE_FMT(prompt));
        }
    }
    if (e->target == SPEC_EVALUATOR_REQUESTS &&
        fsm_get(r->budgets.fsm, KIND_TEAM, e->team, &stored) &&
        spec_parse(KIND_TEAM, e->team, stored.spec, a, &team, NULL) == 0 &&
        !team.team.record_content) {
        return arena_printf(a, "the team %.*s does not have record_content", SLICE_FMT(e->team));
    }
    return NULL;
}

struct status status_of_evaluator(const struct status_report *r, const struct resource *of,
                                  struct arena *a)
{
    const struct evaluator_failure *f = strmap_get(&r->known, of->name);
    const char *obstacle = NULL;
    struct spec s;

    if (spec_parse(KIND_EVALUATOR, of->name, of->spec, a, &s, NULL) == 0) {
        obstacle = evaluator_obstacle(r, &s.evaluator, a);
    }
    if (obstacle != NULL) {
        return (struct status){"failing", obstacle};
    }
    if (r->lacks_records) {
        return (struct status){"unknown", "its samples could not be read"};
    }
    /* A failure says nothing about the evaluator that has replaced it. */
    return f != NULL && f->at_us / 1000 >= of->changed_ms ? f->status : (struct status){"ok", NULL};
}
