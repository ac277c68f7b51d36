/* The queries run in this order: the spans that are runs, the traces of all runs with their costs,
 * the scores of whole experiments, and the content of the runs on the requested page. */
#include "node/admin/api/records/experiment_traces.h"

#include <stdlib.h>

#include "base/jsonw.h"
#include "base/strmap.h"
#include "node/telemetry/formats/item.h"
#include "node/telemetry/model/operand.h"
#include "node/telemetry/model/statement.h"
#include "node/telemetry/query/trace_query.h"

#define TRACED_RUNS_MAX   20000
#define TRACED_ROWS_MAX   80000 /* Runs, scores and items together. */
#define TRACED_BATCH      1000  /* Spans or traces in one query. */
#define TRACED_PAGE_ITEMS 100   /* A span's content can be much larger than a stored run. */
#define TRACED_DEPTH_MAX  256   /* Parents may form a cycle. */
#define TRACED_DECIMALS   12
#define TRACED_ATTRIBUTE  "langfuse.experiment."

enum run_origin { RUN_SPAN, RUN_LINK, RUN_STORED };

struct traced_run {
    enum run_origin origin;
    struct row *row;
    struct slice item;
    struct slice span; /* The task's span, or "" if the whole trace is the task. */
    struct traced_run *same_span, *same_trace;
};

struct traced { /* In the call's arena. */
    struct experiment_traces *x;
    struct arena *arena;
    struct trace_query query, costs;
    struct buf json, key;
    struct jsonw w;
    struct row **added;
    size_t n_added, n_runs;
    struct strmap by_span, by_trace; /* Lists of runs. */
    struct strmap experiments;       /* Those that have such runs. */
    struct strmap own_items;         /* Without a dataset: the items that the spans describe. */
    struct strmap shown;             /* The items on the page. */
    size_t next_trace;
};

static void traced_find_traces(struct traced *t);

/* --- queries --- */

static void traced_open(struct traced *t, const char *from, size_t limit)
{
    buf_clear(&t->json);
    jsonw_init_obj(&t->w, &t->json);
    jsonw_kstr(&t->w, "from", from);
    jsonw_ku64(&t->w, "limit", limit);
    jsonw_karr(&t->w, "filter");
}

/* The caller writes the values and then calls traced_close_in(). */
static void traced_open_in(struct traced *t, const char *field)
{
    jsonw_obj(&t->w);
    jsonw_kstr(&t->w, "field", field);
    jsonw_kstr(&t->w, "op", "in");
    jsonw_karr(&t->w, "value");
}

static void traced_close_in(struct traced *t)
{
    jsonw_arr_end(&t->w);
    jsonw_obj_end(&t->w);
}

static void traced_in(struct traced *t, const char *field, const struct slice *values, size_t n)
{
    traced_open_in(t, field);
    for (size_t i = 0; i < n; i++) {
        jsonw_slice(&t->w, values[i]);
    }
    traced_close_in(t);
}

/* Ends the open list, such as the filter, and writes one of up to two names. */
static void traced_list(struct traced *t, const char *key, const char *first, const char *second)
{
    jsonw_arr_end(&t->w);
    jsonw_karr(&t->w, key);
    jsonw_str(&t->w, first);
    if (second != NULL) {
        jsonw_str(&t->w, second);
    }
}

/* Ends the open list and runs the query. */
static void traced_ask(struct traced *t, struct trace_query *q, struct slice cursor,
                       void (*done)(struct trace_query *q))
{
    const struct api *api = t->x->call->api;

    jsonw_arr_end(&t->w);
    if (cursor.n > 0) {
        jsonw_kslice(&t->w, "cursor", cursor);
    }
    jsonw_obj_end(&t->w);
    *q = (struct trace_query){.by = api->cfg.finder,
                              .reply = api->mailbox,
                              .done = done,
                              .team = t->x->team,
                              .client_left = &t->x->call->client_left,
                              .sees_cost = call_sees_cost(t->x->call),
                              .as_span = true};
    trace_query_begin(q, buf_slice(&t->json));
}

/* A failed query leaves the report incomplete, because the stored rows are still worth showing. */
static struct result traced_result(struct traced *t, const struct trace_query *q)
{
    t->x->incomplete = t->x->incomplete || q->status != 0 || q->result.warning != NULL;
    return q->status == 0 ? q->result : (struct result){.n_items = 0};
}

/* --- runs --- */

/* The result is valid until the next call. */
static struct slice traced_key(struct traced *t, struct slice trace, struct slice span)
{
    buf_clear(&t->key);
    buf_add_slice(&t->key, trace);
    buf_add_u8(&t->key, 0);
    buf_add_slice(&t->key, span);
    return buf_slice(&t->key);
}

static struct traced_run *traced_runs_of(struct traced *t, struct slice trace, struct slice span)
{
    return strmap_get(&t->by_span, traced_key(t, trace, span));
}

/* Returns NULL if the report is full. */
static struct row *traced_add(struct traced *t, struct row r)
{
    if (t->n_added == TRACED_ROWS_MAX) {
        t->x->incomplete = true;
        return NULL;
    }
    return t->added[t->n_added++] = arena_dup(t->arena, &r, sizeof r);
}

static void traced_add_run(struct traced *t, struct traced_run run)
{
    struct traced_run *r;

    if (t->n_runs == TRACED_RUNS_MAX) {
        t->x->incomplete = true;
        return;
    }
    t->n_runs++;
    r = arena_dup(t->arena, &run, sizeof run);
    r->same_span = strmap_put(&t->by_span, traced_key(t, r->row->ran, r->span), r);
    r->same_trace = strmap_put(&t->by_trace, r->row->ran, r);
    (void)strmap_put(&t->experiments, r->row->trace, r);
}

static void traced_set_outcome(struct traced *t, struct row *run, const struct row *span)
{
    run->end_us = run->at_us + span->total_us;
    if (operand_is_error(span)) {
        run->code = SLICE("error");
        run->why = span->why.n > 0 ? arena_slice(t->arena, span->why) : SLICE("The task failed.");
    }
}

/* --- the result --- */

static void traced_finish(struct traced *t)
{
    struct experiment_traces *x = t->x;
    struct row *all = arena_alloc(t->arena, (x->n + t->n_added + 1) * sizeof *all);

    for (size_t i = 0; i < x->n; i++) {
        all[i] = x->rows[i];
    }
    for (size_t i = 0; i < t->n_added; i++) {
        all[x->n++] = *t->added[i];
    }
    x->rows = all;
    buf_deinit(&t->json);
    buf_deinit(&t->key);
    strmap_deinit(&t->by_span);
    strmap_deinit(&t->by_trace);
    strmap_deinit(&t->experiments);
    strmap_deinit(&t->own_items);
    strmap_deinit(&t->shown);
    x->done(x);
}

/* --- the content of the runs on the page --- */

static struct slice traced_content(struct traced *t, struct slice text)
{
    return arena_slice(t->arena, row_cut(text, ITEM_PART_BYTES_MAX, t->arena));
}

static bool traced_is_shown(const struct traced *t, const struct traced_run *run)
{
    return run->origin != RUN_STORED && strmap_get(&t->shown, run->item) != NULL;
}

static void traced_take_content(struct traced *t, struct traced_run *run, const struct row *from)
{
    for (; run != NULL; run = run->same_span) {
        struct row *item = strmap_get(&t->own_items, run->item);

        if (traced_is_shown(t, run)) {
            run->row->output = traced_content(t, from->output);
        }
        if (item != NULL && item->input.n == 0) {
            item->input = traced_content(t, from->input);
        }
    }
}

/* Writes a condition for the shown runs that are spans, or whole traces. Returns their number. */
static size_t traced_in_shown(struct traced *t, const char *field, bool are_spans)
{
    const struct strmap_entry *e;
    size_t n = 0;

    traced_open_in(t, field);
    for (size_t at = 0; (e = strmap_next(&t->by_span, &at)) != NULL;) {
        for (const struct traced_run *run = e->value; run != NULL; run = run->same_span) {
            if (traced_is_shown(t, run) && (run->span.n > 0) == are_spans) {
                jsonw_slice(&t->w, strcmp(field, "id") == 0 ? run->span : run->row->ran);
                n++;
            }
        }
    }
    traced_close_in(t);
    return n;
}

static void traced_on_trace_content(struct trace_query *q)
{
    struct traced *t = CONTAINER_OF(q, struct traced, query);
    const struct result found = traced_result(t, q);

    for (size_t i = 0; i < found.n_items; i++) {
        const struct row *trace = &found.items[i].row;
        traced_take_content(t, traced_runs_of(t, trace->id, SLICE("")), trace);
    }
    trace_query_end(q);
    traced_finish(t);
}

static void traced_find_trace_content(struct traced *t)
{
    traced_open(t, "traces", STATEMENT_ITEMS_MAX);
    if (traced_in_shown(t, "trace", false) == 0) {
        traced_finish(t);
        return;
    }
    traced_list(t, "with", "content", NULL);
    traced_ask(t, &t->query, SLICE(""), traced_on_trace_content);
}

static void traced_on_span_content(struct trace_query *q)
{
    struct traced *t = CONTAINER_OF(q, struct traced, query);
    const struct result found = traced_result(t, q);

    for (size_t i = 0; i < found.n_items; i++) {
        const struct row *span = &found.items[i].row;
        traced_take_content(t, traced_runs_of(t, span->trace, span->id), span);
    }
    trace_query_end(q);
    traced_find_trace_content(t);
}

static void traced_choose_page(struct traced *t)
{
    const struct experiment_traces *x = t->x;
    struct row *items = arena_alloc(t->arena, (x->n + t->own_items.n_live + 1) * sizeof *items);
    const struct strmap_entry *e;
    size_t n = 0;

    for (; n < x->n; n++) {
        items[n] = x->rows[n];
    }
    for (size_t at = 0; (e = strmap_next(&t->own_items, &at)) != NULL;) {
        items[n++] = *(const struct row *)e->value;
    }
    n = report_items(items, n);
    x->page->limit = x->page->limit < TRACED_PAGE_ITEMS ? x->page->limit : TRACED_PAGE_ITEMS;
    for (size_t i = x->page->after; i < n && i - x->page->after < x->page->limit; i++) {
        (void)strmap_put(&t->shown, items[i].id, t);
    }
}

static void traced_find_content(struct traced *t)
{
    if (t->x->page != NULL) {
        traced_choose_page(t);
    }
    traced_open(t, "records", STATEMENT_ITEMS_MAX);
    if (traced_in_shown(t, "trace", true) == 0) {
        traced_find_trace_content(t);
        return;
    }
    (void)traced_in_shown(t, "id", true);
    traced_list(t, "with", "content", NULL);
    traced_ask(t, &t->query, SLICE(""), traced_on_span_content);
}

/* --- scores --- */

/* Phoenix's notes are scores without a value, which rate nothing. */
static void traced_add_score(struct traced *t, const struct row *score, struct row place)
{
    if (score->output.n + score->code.n > 0) {
        place.name = arena_slice(t->arena, score->name);
        place.output = arena_slice(t->arena, score->output);
        place.code = arena_slice(t->arena, score->code);
        place.why = t->x->page != NULL ? arena_slice(t->arena, score->why) : SLICE("");
        (void)traced_add(t, place);
    }
}

static void traced_score_run(struct traced *t, const struct row *score, const struct row *run)
{
    traced_add_score(t, score,
                     (struct row){.kind = ROW_VERDICT, .trace = run->trace, .parent = run->id});
}

static void traced_on_scores(struct trace_query *q)
{
    struct traced *t = CONTAINER_OF(q, struct traced, query);
    const struct result found = traced_result(t, q);

    t->x->incomplete = t->x->incomplete || found.next.n > 0;
    for (size_t i = 0; i < found.n_items; i++) {
        const struct row *score = &found.items[i].row;
        traced_add_score(
            t, score, (struct row){.kind = ROW_SCORE, .trace = arena_slice(t->arena, score->ran)});
    }
    trace_query_end(q);
    traced_find_content(t);
}

static void traced_find_scores(struct traced *t)
{
    const struct strmap_entry *e;

    traced_open(t, "scores", STATEMENT_ITEMS_MAX);
    traced_open_in(t, "experiment");
    for (size_t at = 0; (e = strmap_next(&t->experiments, &at)) != NULL;) {
        jsonw_slice(&t->w, slice_of(e->key, e->key_n));
    }
    traced_close_in(t);
    traced_ask(t, &t->query, SLICE(""), traced_on_scores);
}

/* --- the traces of the runs --- */

static uint64_t traced_pusd(const struct value *usd)
{
    i128 v = usd->number;

    for (int i = usd->decimals; i < TRACED_DECIMALS; i++) {
        v *= 10;
    }
    for (int i = usd->decimals; i > TRACED_DECIMALS; i--) {
        v /= 10;
    }
    return (uint64_t)v;
}

static void traced_charge(struct traced *t, struct traced_run *run, const struct row *span,
                          const struct value *cost)
{
    struct slice prompt = span->prompt;

    if (run != NULL && prompt.n > 0 && span->prompt_version > 0) {
        prompt = slice_str(arena_printf(t->arena, "%.*s@%llu", SLICE_FMT(prompt),
                                        (unsigned long long)span->prompt_version));
    }
    for (; run != NULL; run = run->same_span) {
        run->row->cost_pusd += cost != NULL ? traced_pusd(cost) : 0;
        run->row->flags |= span->flags & ROW_UNPRICED;
        report_note(&run->row->prompt, arena_slice(t->arena, prompt));
        if (span->kind == ROW_GENERATION || span->kind == ROW_REQUEST) {
            report_note(
                &run->row->model_asked,
                arena_slice(t->arena, span->model_asked.n > 0 ? span->model_asked : span->model));
        }
    }
}

/* A run costs what its task does. Langfuse's evaluators are in the same trace, but outside it. */
static void traced_read_span(struct traced *t, const struct row *trace, const struct strmap *spans,
                             const struct row *span, const struct value *cost)
{
    const struct row *above = span;

    for (struct traced_run *run = traced_runs_of(t, trace->id, span->id); run != NULL;
         run = run->same_span) {
        if (run->origin == RUN_LINK) {
            traced_set_outcome(t, run->row, span);
        }
    }
    for (size_t depth = 0; above != NULL && depth < TRACED_DEPTH_MAX; depth++) {
        traced_charge(t, traced_runs_of(t, trace->id, above->id), span, cost);
        above = strmap_get(spans, above->parent);
    }
    for (struct traced_run *run = traced_runs_of(t, trace->id, SLICE("")); run != NULL;
         run = run->same_span) {
        if (run->origin == RUN_LINK && span->parent.n == 0) {
            traced_set_outcome(t, run->row, span);
        }
    }
    traced_charge(t, traced_runs_of(t, trace->id, SLICE("")), span, cost);
}

/* A run has the scores of its task's span and of its trace. */
static void traced_read_score(struct traced *t, const struct row *trace, const struct strmap *spans,
                              const struct row *score)
{
    const struct row *span = strmap_get(spans, score->parent);
    const bool is_on_root = span != NULL && span->parent.n == 0;

    for (const struct traced_run *run = strmap_get(&t->by_trace, trace->id); run != NULL;
         run = run->same_trace) {
        if (score->parent.n == 0 || slice_eq(score->parent, run->span) ||
            (run->span.n == 0 && is_on_root)) {
            traced_score_run(t, score, run->row);
        }
    }
}

static void traced_read_trace(struct traced *t, const struct item *trace,
                              const struct strmap *costs)
{
    struct strmap spans;

    for (struct traced_run *run = traced_runs_of(t, trace->row.id, SLICE("")); run != NULL;
         run = run->same_span) {
        if (run->origin == RUN_LINK) { /* It applies if the trace has no root span. */
            run->row->end_us = run->row->at_us + trace->row.total_us;
        }
    }
    strmap_init(&spans);
    for (size_t i = 0; i < trace->n_listed; i++) {
        (void)strmap_put(&spans, trace->spans[i].id, (void *)&trace->spans[i]);
    }
    for (size_t i = 0; i < trace->n_listed; i++) {
        const struct row *span = &trace->spans[i];
        const struct value *cost = strmap_get(costs, traced_key(t, trace->row.id, span->id));

        traced_read_span(t, &trace->row, &spans, span, cost);
    }
    for (size_t i = 0; i < trace->n_scores; i++) {
        traced_read_score(t, &trace->row, &spans, &trace->scores[i]);
    }
    strmap_deinit(&spans);
}

static void traced_read_traces(struct traced *t, struct result sums)
{
    const struct result found = traced_result(t, &t->query);
    struct strmap costs;

    strmap_init(&costs);
    for (size_t i = 0; i < sums.n_groups; i++) {
        const struct result_group *g = &sums.groups[i];
        (void)strmap_put(&costs, traced_key(t, g->keys[0].text, g->keys[1].text),
                         (void *)&g->measures[0]);
    }
    for (size_t i = 0; i < found.n_items; i++) {
        traced_read_trace(t, &found.items[i], &costs);
    }
    strmap_deinit(&costs);
    trace_query_end(&t->query);
}

static void traced_on_costs(struct trace_query *q)
{
    struct traced *t = CONTAINER_OF(q, struct traced, costs);
    const struct result sums = traced_result(t, q);

    t->x->incomplete = t->x->incomplete || sums.total > sums.n_groups;
    traced_read_traces(t, sums);
    trace_query_end(q);
    traced_find_traces(t);
}

/* A span may repeat the cost of its descendants. sum() counts only what each one adds. */
static void traced_on_traces(struct trace_query *q)
{
    struct traced *t = CONTAINER_OF(q, struct traced, query);
    const struct result found = traced_result(t, q);
    size_t n = 0;

    traced_open(t, "records", STATEMENT_GROUPS_MAX);
    traced_open_in(t, "trace");
    for (size_t i = 0; i < found.n_items; i++) {
        if (row_cost(&found.items[i].row) > 0) {
            jsonw_slice(&t->w, found.items[i].row.id);
            n++;
        }
    }
    traced_close_in(t);
    jsonw_str(&t->w, "cost>0");
    if (n > 0) {
        traced_list(t, "group", "trace", "id");
        traced_list(t, "measures", "sum(cost)", NULL);
        traced_ask(t, &t->costs, SLICE(""), traced_on_costs);
        return;
    }
    traced_read_traces(t, (struct result){.n_groups = 0});
    traced_find_traces(t);
}

static void traced_find_traces(struct traced *t)
{
    const struct strmap_entry *e;
    size_t n = 0;

    if (t->n_runs == 0) {
        traced_finish(t);
        return;
    }
    traced_open(t, "traces", TRACED_BATCH);
    traced_open_in(t, "id");
    for (; n < TRACED_BATCH && (e = strmap_next(&t->by_trace, &t->next_trace)) != NULL; n++) {
        jsonw_slice(&t->w, slice_of(e->key, e->key_n));
    }
    traced_close_in(t);
    if (n == 0) {
        traced_find_scores(t);
        return;
    }
    traced_list(t, "with", "spans", "scores");
    traced_ask(t, &t->query, SLICE(""), traced_on_traces);
}

/* --- the spans that are runs --- */

/* Returns a text as it is, and any other value as JSON. */
static struct slice traced_attribute(struct traced *t, yyjson_doc *meta, const char *key)
{
    yyjson_val *v = yyjson_obj_get(yyjson_doc_get_root(meta), key);
    struct slice value;
    size_t n = 0;
    char *json;

    if (v == NULL || yyjson_is_str(v)) {
        return arena_slice(t->arena, json_slice(v));
    }
    json = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
    value = json != NULL ? arena_slice(t->arena, slice_of(json, n)) : SLICE("");
    free(json);
    return value;
}

static void traced_add_own_item(struct traced *t, const struct row *run, yyjson_doc *meta)
{
    struct row *item = strmap_get(&t->own_items, run->parent);

    if (item == NULL) {
        item = traced_add(
            t, (struct row){.kind = ROW_ITEM,
                            .id = run->parent,
                            .output =
                                traced_attribute(t, meta, TRACED_ATTRIBUTE "item.expected_output"),
                            .meta = traced_attribute(t, meta, TRACED_ATTRIBUTE "item.metadata")});
    }
    if (item != NULL) {
        item->at_us = run->at_us; /* The earliest run comes last. */
        (void)strmap_put(&t->own_items, item->id, item);
    }
}

/* Some versions of the SDKs report a run both as a span and as a run item. */
static bool traced_is_linked(const struct traced *t, const struct row *span, struct slice item)
{
    for (const struct traced_run *run = strmap_get(&t->by_trace, span->trace); run != NULL;
         run = run->same_trace) {
        if (run->origin == RUN_LINK && slice_eq(run->row->trace, span->ran) &&
            slice_eq(run->item, item)) {
            return true;
        }
    }
    return false;
}

static void traced_read_root(struct traced *t, const struct row *span)
{
    const struct slice id = arena_slice(t->arena, span->id);
    yyjson_doc *meta = NULL;
    struct row *run = NULL;
    struct slice item;

    (void)json_parse_raw_numbers(span->meta, &meta, NULL);
    item = traced_attribute(t, meta, TRACED_ATTRIBUTE "item.id");
    item = item.n > 0 ? item : id;
    if (!traced_is_linked(t, span, item)) {
        run =
            traced_add(t, (struct row){.kind = ROW_RUN,
                                       .id = arena_slice(t->arena, traced_key(t, span->trace, id)),
                                       .trace = arena_slice(t->arena, span->ran),
                                       .parent = item,
                                       .name = traced_attribute(t, meta, TRACED_ATTRIBUTE "name"),
                                       .ran = arena_slice(t->arena, span->trace),
                                       .attempts = 1,
                                       .at_us = span->at_us});
    }
    if (run != NULL) {
        traced_set_outcome(t, run, span);
        traced_add_run(
            t, (struct traced_run){.origin = RUN_SPAN, .row = run, .item = item, .span = id});
    }
    if (run != NULL && t->x->dataset.n == 0 && t->x->page != NULL) {
        traced_add_own_item(t, run, meta);
    }
    yyjson_doc_free(meta);
}

static void traced_find_roots(struct traced *t, struct slice cursor);

static void traced_on_roots(struct trace_query *q)
{
    struct traced *t = CONTAINER_OF(q, struct traced, query);
    const struct result found = traced_result(t, q);
    const struct slice next = arena_slice(t->arena, found.next);
    size_t i = 0;

    for (; i < found.n_items && t->n_runs < TRACED_RUNS_MAX; i++) {
        traced_read_root(t, &found.items[i].row);
    }
    trace_query_end(q);
    if (next.n > 0 && t->n_runs < TRACED_RUNS_MAX) {
        traced_find_roots(t, next);
        return;
    }
    t->x->incomplete = t->x->incomplete || next.n > 0 || i < found.n_items;
    traced_find_traces(t);
}

static void traced_find_roots(struct traced *t, struct slice cursor)
{
    const struct experiment_traces *x = t->x;

    traced_open(t, "records", TRACED_BATCH);
    if (x->page != NULL) {
        traced_in(t, "experiment", x->page->ids, x->page->n_ids);
    } else {
        jsonw_str(&t->w, "experiment=*");
    }
    if (x->dataset.n > 0) {
        traced_in(t, "dataset", &x->dataset, 1);
    } else {
        jsonw_str(&t->w, "not dataset=*");
    }
    if (x->since_ms > 0) {
        jsonw_str(&t->w, arena_printf(t->arena, "received>=%llu", (unsigned long long)x->since_ms));
    }
    traced_ask(t, &t->query, cursor, traced_on_roots);
}

/* --- the stored runs --- */

static bool traced_is_asked(const struct experiment_traces *x, struct slice experiment)
{
    for (size_t i = 0; x->page != NULL && i < x->page->n_ids; i++) {
        if (slice_eq(x->page->ids[i], experiment)) {
            return true;
        }
    }
    return x->page == NULL;
}

/* Returns how many of the wanted experiments have a row of their own, and so no spans as runs. */
static size_t traced_read_stored(struct traced *t)
{
    const struct experiment_traces *x = t->x;
    struct strmap by_cluster; /* Their runs are complete. */
    size_t n = 0;

    strmap_init(&by_cluster);
    for (struct row *r = x->rows; r != NULL && r < x->rows + x->n; r++) {
        n += r->kind == ROW_EXPERIMENT && traced_is_asked(x, r->id);
        if (r->kind == ROW_EXPERIMENT && r->prompt.n + r->model_asked.n > 0) {
            (void)strmap_put(&by_cluster, r->id, r);
        }
    }
    for (struct row *r = x->rows; r != NULL && r < x->rows + x->n; r++) {
        if (r->kind != ROW_RUN || r->ran.n == 0 || !traced_is_asked(x, r->trace) ||
            strmap_get(&by_cluster, r->trace) != NULL) {
            continue;
        }
        traced_add_run(t, r->attempts == 0 ? (struct traced_run){.origin = RUN_LINK,
                                                                 .row = r,
                                                                 .item = r->id,
                                                                 .span = r->parent}
                                           : (struct traced_run){.origin = RUN_STORED,
                                                                 .row = r,
                                                                 .item = r->parent,
                                                                 .span = SLICE("")});
    }
    strmap_deinit(&by_cluster);
    return n;
}

void experiment_traces_begin(struct experiment_traces *x)
{
    struct traced *t = arena_zalloc(&x->call->arena, sizeof *t);
    size_t n_stored;

    t->x = x;
    t->arena = &x->call->arena;
    t->added = arena_alloc(t->arena, TRACED_ROWS_MAX * sizeof *t->added);
    buf_init(&t->json, STATEMENT_BYTES_MAX);
    buf_init(&t->key, ROW_BYTES_MAX);
    strmap_init(&t->by_span);
    strmap_init(&t->by_trace);
    strmap_init(&t->experiments);
    strmap_init(&t->own_items);
    strmap_init(&t->shown);
    n_stored = traced_read_stored(t);
    if (x->page != NULL && n_stored == x->page->n_ids) {
        traced_find_traces(t);
    } else {
        traced_find_roots(t, SLICE(""));
    }
}
