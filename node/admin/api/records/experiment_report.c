/* Reports on items and experiments, whoever ran them.
 *
 *   GET datasets/NAME/items        ?limit= &after= &id= &experiments=ID,ID adds their runs
 *   GET datasets/NAME/experiments  lists them with progress, cost and mean scores
 *   GET experiments/items          ?team= &limit= &after= &experiments=, without a dataset
 *   GET experiments                ?team= lists the experiments without a dataset */
#include "base/text/split.h"
#include "node/admin/api/records/experiment_traces.h"
#include "node/telemetry/query/paged_query.h"
#include "node/telemetry/store/query.h"

struct show { /* In the call's arena. */
    struct paged_query look;
    struct experiment_traces all;
    struct report_page page;
};

static void show_reply(struct experiment_traces *x)
{
    struct show *s = CONTAINER_OF(x, struct show, all);
    struct call *c = x->call;
    uint64_t now_us = (uint64_t)loop_cluster_ms(c->api->cfg.loop) * 1000;
    struct jsonw w;
    int rv = 0;

    jsonw_init_obj(&w, &c->out);
    if (x->page != NULL) {
        rv = report_table(&w, x->rows, x->n, x->page, now_us);
    } else {
        report_experiments(&w, x->rows, x->n, now_us);
    }
    jsonw_kbool(&w, "incomplete", x->incomplete);
    jsonw_obj_end(&w);
    if (x->dataset.n > 0) {
        paged_query_end(&s->look);
    }
    if (rv == 0) {
        call_reply(c, 200);
        return;
    }
    buf_clear(&c->out);
    call_refuse(c, 404, "not_found", "%s%s",
                x->dataset.n > 0 ? "The dataset has no such experiment."
                                 : "The team has no such experiment without a dataset.",
                x->incomplete ? " Not all results could be read." : "");
}

static void show_price_run(const struct call *c, struct row *run)
{
    if (call_sees_cost(c)) {
        run->cost_pusd -= run->ROW_RUN_MARKUP;
    } else if (run->cost_pusd > 0) { /* A rate card may have the price that the model lacks. */
        run->flags &= ~(uint64_t)ROW_UNPRICED;
    }
}

static void show_found(struct paged_query *l)
{
    struct show *s = CONTAINER_OF(l, struct show, look);
    const struct slice id = call_param(s->all.call, "id");

    if (l->unavailable != NULL) {
        paged_query_end(l);
        call_refuse(s->all.call, 503, "overloaded", "%s", l->unavailable);
        return;
    }
    s->all.rows = l->rows;
    for (size_t i = 0; i < l->n; i++) {
        if (l->rows[i].kind == ROW_RUN) {
            show_price_run(s->all.call, &l->rows[i]);
        }
        if (id.n == 0 || l->rows[i].kind != ROW_ITEM || slice_eq(l->rows[i].id, id)) {
            l->rows[s->all.n++] = l->rows[i];
        }
    }
    s->all.incomplete = l->more;
    if (s->all.page != NULL && s->page.n_ids == 0) {
        show_reply(&s->all);
    } else {
        experiment_traces_begin(&s->all);
    }
}

static bool show_page(struct call *c, struct report_page *page)
{
    struct slice ids = call_param(c, "experiments"), after = call_param(c, "after");
    uint64_t at = 0;

    while (ids.n > 0 && page->n_ids < REPORT_COLUMNS_MAX) {
        page->ids[page->n_ids++] = split_next(&ids, ',');
    }
    if (ids.n > 0) {
        call_error(c, 400, "invalid_request", "experiments: at most %d can be compared at a time.",
                   REPORT_COLUMNS_MAX);
        return false;
    }
    if (after.n > 0 && scan_u64(after, UINT32_MAX, &at) != 0) {
        call_error(c, 400, "invalid_request",
                   "after: expected the value of `next` from the previous page.");
        return false;
    }
    page->after = at;
    return page_limit(c, QUERY_LIMIT, &page->limit);
}

/* Returns NULL after responding. */
static struct show *show_new(struct call *c, struct slice team)
{
    struct show *s = arena_zalloc(&c->arena, sizeof *s);

    s->all =
        (struct experiment_traces){.call = c,
                                   .team = arena_slice(&c->arena, team),
                                   .page = slice_ends(c->path, SLICE("/items")) ? &s->page : NULL,
                                   .done = show_reply};
    return show_page(c, &s->page) ? s : NULL;
}

void experiment_report_dataset(struct call *c)
{
    struct resource stored;
    const char *query;
    struct spec spec;
    struct show *s;

    if (!datasets_find(c, &spec) || (s = show_new(c, spec.dataset.team)) == NULL) {
        return;
    }
    /* A client's clock may have set `created`, and the cluster's bounds it. */
    (void)fsm_get(consensus_fsm(c->api->cfg.consensus), KIND_DATASET, c->wanted, &stored);
    if (spec.dataset.created_ms > 0) {
        s->all.since_ms =
            (uint64_t)(spec.dataset.created_ms < stored.changed_ms ? spec.dataset.created_ms
                                                                   : stored.changed_ms);
    }
    s->all.dataset = c->wanted;
    query = arena_printf(&c->arena, "content=1&%s&dataset=%.*s&team=%.*s",
                         s->all.page != NULL && s->page.n_ids == 0 ? "kind=item" : "lasting=1",
                         SLICE_FMT(c->wanted), SLICE_FMT(spec.dataset.team));
    paged_query_begin(&s->look, c->api->cfg.finder, slice_str(query), 0, &c->client_left,
                      c->api->mailbox, show_found);
}

void experiment_report_team(struct call *c)
{
    const struct slice asked = call_param(c, "team"), team = asked.n > 0 ? asked : c->within;
    struct spec spec;
    struct show *s;

    if (team.n == 0) {
        call_error(c, 400, "invalid_request",
                   "Name the team with --team, or in the API with the parameter `team`.");
        return;
    }
    if (!datasets_spec(c, KIND_TEAM, team, &spec) || (s = show_new(c, team)) == NULL) {
        return;
    }
    if (s->all.page != NULL && s->page.n_ids == 0) {
        call_error(c, 400, "invalid_request", "Name the experiments with ?experiments=ID,ID.");
        return;
    }
    experiment_traces_begin(&s->all);
}
