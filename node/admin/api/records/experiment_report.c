/* Reports on items and experiments, whoever ran them.
 *
 *   GET datasets/NAME/items        ?limit= &after= &id= &experiments=ID,ID adds their runs,
 *                                  and their summaries unless &summaries=false
 *   GET datasets/NAME/experiments  lists them with progress, cost and mean scores
 *   GET experiments/items          ?team= &limit= &after= &experiments=, without a dataset
 *   GET experiments                ?team= lists the experiments without a dataset */
#include "base/text/split.h"
#include "node/admin/api/records/experiment_traces.h"
#include "node/telemetry/model/statement.h"
#include "node/telemetry/query/paged_query.h"
#include "node/telemetry/query/row_list.h"
#include "node/telemetry/store/query.h"

#define SHOW_PAGE_BYTES (16u << 20)

enum show_part { SHOW_EXPERIMENTS, SHOW_RUNS, SHOW_VERDICTS, SHOW_PART_N_ };

struct show { /* In the call's arena. */
    struct letter letter;
    struct trace_query items;
    struct paged_query looks[REPORT_COLUMNS_MAX]; /* For the rows of experiments. */
    size_t n_looks, n_asked;
    struct show_query { /* Instead, only what the page shows of them. */
        struct trace_query query;
        struct show *show;
    } parts[SHOW_PART_N_];
    size_t n_parts;
    struct experiment_traces all;
    struct report_page page;
};

static void show_end_parts(struct show *s)
{
    while (s->n_parts > 0) {
        trace_query_end(&s->parts[--s->n_parts].query);
    }
}

static void show_end(struct show *s)
{
    show_end_parts(s);
    trace_query_end(&s->items);
    while (s->n_looks > 0) {
        paged_query_end(&s->looks[--s->n_looks]);
    }
}

static void show_fail(struct show *s, const char *why)
{
    struct call *c = s->all.call;

    why = arena_strdup(&c->arena, slice_str(why));
    show_end(s);
    call_refuse(c, 503, "overloaded", "%s", why);
}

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
    if (rv != 0 && x->incomplete) {
        show_fail(s, "Not all results could be read, so the experiment may exist. Retry later.");
        return;
    }
    show_end(s);
    if (rv == 0) {
        call_reply(c, 200);
        return;
    }
    buf_clear(&c->out);
    call_refuse(c, 404, "not_found", "%s",
                x->dataset.n > 0 ? "The dataset has no such experiment."
                                 : "The team has no such experiment without a dataset.");
}

static void show_price_run(const struct call *c, struct row *run)
{
    if (call_sees_cost(c)) {
        run->cost_pusd -= run->ROW_RUN_MARKUP;
    } else if (run->cost_pusd > 0) { /* A rate card may have the price that the model lacks. */
        run->flags &= ~(uint64_t)ROW_UNPRICED;
    }
}

static void show_add(struct experiment_traces *x, const struct row *r)
{
    x->rows[x->n] = *r;
    if (r->kind == ROW_RUN) {
        show_price_run(x->call, &x->rows[x->n]);
    }
    x->n += r->kind != ROW_ITEM;
}

static void show_join(struct show *s)
{
    const struct result *items = &s->items.result;
    struct experiment_traces *x = &s->all;
    size_t n = items->n_items;

    for (size_t i = 0; i < s->n_looks; i++) {
        n += s->looks[i].n;
    }
    for (size_t i = 0; i < s->n_parts; i++) {
        n += s->parts[i].query.result.n_items;
    }
    x->rows = arena_alloc(&x->call->arena, (n + 1) * sizeof *x->rows);
    for (const struct paged_query *l = s->looks; l < s->looks + s->n_looks; l++) {
        for (size_t i = 0; i < l->n; i++) {
            show_add(x, &l->rows[i]);
        }
        x->incomplete = x->incomplete || l->more;
    }
    for (const struct show_query *p = s->parts; p < s->parts + s->n_parts; p++) {
        for (size_t i = 0; i < p->query.result.n_items; i++) {
            show_add(x, &p->query.result.items[i].row);
        }
    }
    x->n = search_unique(x->rows, x->n, &x->call->arena);
    for (size_t i = 0; i < items->n_items; i++) {
        x->rows[x->n++] = items->items[i].row;
    }
    if (x->page != NULL && s->page.n_ids == 0) {
        show_reply(x);
    } else {
        experiment_traces_begin(x);
    }
}

static void show_look(struct show *s);

static void show_on_rows(struct paged_query *l)
{
    if (l->unavailable != NULL) {
        show_fail(l->arg, l->unavailable);
    } else {
        show_look(l->arg);
    }
}

/* Reads the rows of each experiment that is compared, or those of all experiments by their kind. */
static void show_look(struct show *s)
{
    static const char *const kinds[] = {"experiment", "run", "verdict"};
    const bool compares = s->all.page != NULL;
    struct call *c = s->all.call;
    struct buf query;

    while (compares && s->n_asked < s->page.n_ids &&
           (s->page.ids[s->n_asked].n == 0 || s->page.ids[s->n_asked].n > QUERY_BYTES_MAX / 4)) {
        s->n_asked++;
    }
    if (s->n_asked == (compares ? s->page.n_ids : ARRAY_LEN(kinds))) {
        show_join(s);
        return;
    }
    buf_init(&query, QUERY_BYTES_MAX);
    buf_add_str(&query, "content=1&lasting=1");
    query_add_param(&query, "team", s->all.team);
    query_add_param(&query, "dataset", s->all.dataset);
    query_add_param(&query, compares ? "trace" : "kind",
                    compares ? s->page.ids[s->n_asked] : slice_str(kinds[s->n_asked]));
    s->n_asked++;
    paged_query_begin(&s->looks[s->n_looks++], c->api->cfg.finder, buf_slice(&query), 0,
                      &c->client_left, c->api->mailbox, show_on_rows);
    s->looks[s->n_looks - 1].arg = s;
    buf_deinit(&query);
}

static void show_find(struct show *s, struct trace_query *q, const struct row_list *l,
                      void (*done)(struct trace_query *q))
{
    struct call *c = s->all.call;

    *q = (struct trace_query){.by = c->api->cfg.finder,
                              .reply = c->api->mailbox,
                              .done = done,
                              .team = s->all.team,
                              .sees_cost = true, /* show_price_run() decides. */
                              .client_left = &c->client_left};
    row_list_begin(q, l);
}

static void show_find_part(struct show *s, const struct result *parents);

/* Langfuse's experiments have no row of their own, and only all their spans show their runs. */
static void show_on_part(struct trace_query *q)
{
    struct show *s = CONTAINER_OF(q, struct show_query, query)->show;
    const bool is_first = s->n_parts == SHOW_EXPERIMENTS + 1;
    const struct result *parents = is_first ? &s->items.result : &q->result;

    if (row_list_trouble(q) != NULL || q->result.next.n > 0 ||
        (is_first && q->result.n_items < s->page.n_ids)) {
        show_end_parts(s);
        show_look(s);
    } else if (s->n_parts == SHOW_PART_N_ || parents->n_items == 0) {
        show_join(s);
    } else {
        show_find_part(s, parents);
    }
}

static void show_find_part(struct show *s, const struct result *parents)
{
    static const enum row_kind kinds[] = {ROW_EXPERIMENT, ROW_RUN, ROW_VERDICT};
    const size_t part = s->n_parts++;
    struct slice *ids = arena_alloc(&s->all.call->arena, (parents->n_items + 1) * sizeof *ids);

    for (size_t i = 0; i < parents->n_items; i++) {
        ids[i] = parents->items[i].row.id;
    }
    s->parts[part].show = s;
    show_find(s, &s->parts[part].query,
              &(struct row_list){.kind = kinds[part],
                                 .terms = {{"dataset", .value = s->all.dataset},
                                           {"trace", .values = s->page.ids, .n = s->page.n_ids},
                                           {"parent", .values = ids, .n = parents->n_items}},
                                 .limit = STATEMENT_ITEMS_MAX},
              show_on_part);
}

static void show_on_items(struct trace_query *q)
{
    struct show *s = CONTAINER_OF(q, struct show, items);
    const struct result *found = &q->result;

    if (row_list_trouble(q) != NULL) {
        show_fail(s, row_list_trouble(q));
        return;
    }
    s->page.n_before = found->n_items > 0 ? s->page.after : found->total;
    s->page.n_behind = found->next.n > 0 && found->total > s->page.n_before + found->n_items
                           ? found->total - s->page.n_before - found->n_items
                           : 0;
    s->page.after = 0;
    if (s->page.only_names && s->page.n_ids > 0) {
        show_find_part(s, &(struct result){.n_items = 0});
    } else {
        show_look(s);
    }
}

static void show_begin(struct letter *l)
{
    struct show *s = CONTAINER_OF(l, struct show, letter);
    struct call *c = s->all.call;

    if (s->all.page == NULL) {
        show_look(s);
        return;
    }
    show_find(s, &s->items,
              &(struct row_list){.kind = ROW_ITEM,
                                 .terms = {{"dataset", .value = s->all.dataset},
                                           {"id", .value = call_param(c, "id")}},
                                 .filter = ROW_LIST_KEPT,
                                 .sort = "start",
                                 .offset = s->page.after,
                                 .limit = s->page.limit,
                                 .page_bytes = SHOW_PAGE_BYTES,
                                 .total = true},
              show_on_items);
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
    page->only_names = c->wanted.n > 0 && slice_eq(call_param(c, "summaries"), SLICE("false"));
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
    s->letter.deliver = show_begin;
    mailbox_send(c->api->mailbox, &s->letter);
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
