/* Langfuse's experiments. Its SDKs report them only as spans with `langfuse.experiment.*`
 * attributes, and as scores. The root span of each item has the experiment's id in `ran`, so an
 * experiment is a group of such spans, and of the items of linked.h. */
#include <stdlib.h>

#include "base/check.h"
#include "node/endpoints/observability/langfuse/linked.h"
#include "node/telemetry/model/statement.h"

#define EXPERIMENTS_SCORES_MAX 50 /* For each experiment or item. */
#define EXPERIMENTS_FOUND_MAX  10000
#define EXPERIMENTS_BATCH      25        /* Experiments whose first items one query finds. */
#define EXPERIMENTS_LINKED     "linked." /* A cursor among the linked items, before their offset. */

enum { EXPERIMENT_START, EXPERIMENT_END, EXPERIMENT_COUNT };

struct experiments_entry {
    struct slice id;
    uint64_t start_us, end_us, count;
    const struct linked_item *first; /* NULL if a span is earlier. */
};
struct experiments {
    struct linked linked;
    struct experiments_entry *entries; /* From the page's first on. */
    struct item *items; /* Those of the page, or the first item of each experiment on it. */
    struct result page;
    size_t n_asked;
    uint64_t offset;
};

static enum step_result experiments_begin(struct sdk_request *t, const struct list_style *style,
                                          sdk_fn then)
{
    struct list_state *l = list_begin(t, style);

    if (l == NULL) {
        return STEP_REFUSED;
    }
    l->more = arena_zalloc(t->req->arena, sizeof(struct experiments));
    return linked_find(t, then);
}

/* Begins the list's query again, for the spans. */
static struct list_state *experiments_resume(struct sdk_request *t)
{
    const struct list_state *before = t->ctx;
    struct list_state *l = list_begin(t, before->style);

    ASSERT(l != NULL);
    l->more = before->more;
    return l;
}

/* --- scores --- */

static bool experiments_is_scored(const struct row *score, const struct row *r, bool is_item)
{
    return is_item ? slice_eq(score->trace, r->trace) &&
                         (score->parent.n == 0 || slice_eq(score->parent, r->id))
                   : slice_eq(score->ran, r->ran);
}

/* The scores of the whole page are in t->found. */
static void experiments_write_scores(struct sdk_request *t, struct jsonw *w, const struct row *r)
{
    uint64_t left = sdk_param_u64(t, "scoreLimit", EXPERIMENTS_SCORES_MAX, EXPERIMENTS_SCORES_MAX);
    const struct list_state *l = t->ctx;

    if (!LANGFUSE_HAS(l->fields, SCORES)) {
        return;
    }
    jsonw_key(w, "scores");
    jsonw_arr(w);
    for (size_t i = 0; i < t->found->n_items && left > 0; i++) {
        const struct row *score = &t->found->items[i].row;
        if (experiments_is_scored(score, r, l->style->view == LANGFUSE_ITEMS)) {
            jsonw_obj(w);
            langfuse_write_score(w, score, true, LANGFUSE_ALL);
            jsonw_obj_end(w);
            left--;
        }
    }
    jsonw_arr_end(w);
}

static enum step_result experiments_run(struct sdk_request *t, struct langfuse_query *q,
                                        sdk_fn then)
{
    langfuse_query_members(q);
    jsonw_ku64(&q->w, "limit", EXPERIMENTS_FOUND_MAX);
    return list_run(t, q, then);
}

/* --- items --- */

static void item_write(struct sdk_request *t, struct jsonw *w, const struct item *item)
{
    const struct list_state *l = t->ctx;

    langfuse_write_experiment_item(w, &item->row, l->fields);
    experiments_write_scores(t, w, &item->row);
}

static enum step_result items_respond(struct sdk_request *t)
{
    const struct list_state *l = t->ctx;

    return list_respond(t, l->found, item_write);
}

static enum step_result items_find_scores(struct sdk_request *t)
{
    const struct list_state *l = t->ctx;
    struct langfuse_query q;

    if (!LANGFUSE_HAS(l->fields, SCORES) || l->found->n_items == 0) {
        return items_respond(t);
    }
    langfuse_query_begin(&q, LANGFUSE_SCORES, t->req->arena);
    list_traces_of(&q, "trace", l->found);
    return experiments_run(t, &q, items_respond);
}

/* A linked item shows its span, or else its whole trace. */
static enum step_result items_on_traces(struct sdk_request *t)
{
    const struct experiments *e = ((const struct list_state *)t->ctx)->more;

    for (struct item *item = e->items + e->n_asked; item < e->items + e->page.n_items; item++) {
        for (size_t i = 0; i < t->found->n_items; i++) {
            const struct item *trace = &t->found->items[i];
            const struct row *shown = &trace->row;

            if (!slice_eq(shown->trace, item->row.trace)) {
                continue;
            }
            for (size_t k = 0; k < trace->n_listed; k++) {
                shown = slice_eq(trace->spans[k].id, item->row.id) ? &trace->spans[k] : shown;
            }
            item->row.at_us = shown->at_us;
            row_merge(&item->row, shown, t->req->arena);
        }
    }
    return items_find_scores(t);
}

/* The linked items follow the last of the @spans. */
static enum step_result items_add_linked(struct sdk_request *t, const struct result *spans)
{
    struct list_state *l = t->ctx;
    struct experiments *e = l->more;
    struct langfuse_query q;

    e->page = *spans;
    e->page.items = e->items = arena_zalloc(t->req->arena, l->limit * sizeof *e->items);
    l->found = &e->page;
    for (; e->n_asked < spans->n_items; e->n_asked++) {
        e->items[e->n_asked] = spans->items[e->n_asked];
    }
    while (e->page.next.n == 0 && e->offset < e->linked.n) {
        if (e->page.n_items == l->limit) {
            e->page.next =
                slice_str(arena_printf(t->req->arena, EXPERIMENTS_LINKED "%zu", (size_t)e->offset));
        } else {
            e->items[e->page.n_items++].row = linked_row(&e->linked.v[e->offset++]);
        }
    }
    if (e->page.n_items == spans->n_items) {
        return items_find_scores(t);
    }
    langfuse_query_begin(&q, LANGFUSE_TRACES, t->req->arena);
    list_traces_of(
        &q, "id",
        &(struct result){.items = e->items + e->n_asked, .n_items = e->page.n_items - e->n_asked});
    langfuse_query_members(&q);
    langfuse_query_words(&q, "with", LANGFUSE_HAS(l->fields, IO) ? "spans content" : "spans");
    jsonw_ku64(&q.w, "limit", l->limit);
    return list_run(t, &q, items_on_traces);
}

static enum step_result items_found(struct sdk_request *t)
{
    const struct list_state *l = t->ctx;
    struct experiments *e = l->more;
    const uint64_t skipped = (l->page - 1) * l->limit;

    e->offset =
        skipped > t->found->total && sdk_param(t, "cursor").n == 0 ? skipped - t->found->total : 0;
    return items_add_linked(t, t->found);
}

static enum step_result items_find(struct sdk_request *t)
{
    const struct slice cursor = sdk_param(t, "cursor"), prefix = SLICE(EXPERIMENTS_LINKED);
    struct experiments *e = ((const struct list_state *)t->ctx)->more;

    if (e->linked.filter.n > 0 && slice_starts(cursor, prefix) &&
        scan_u64(slice_of(cursor.p + prefix.n, cursor.n - prefix.n), UINT32_MAX, &e->offset) == 0) {
        return items_add_linked(t, &(struct result){.n_items = 0});
    }
    (void)experiments_resume(t);
    return list_find(t, "-start", items_found);
}

static enum step_result langfuse_experiment_items(struct sdk_request *t)
{
    static const struct list_style style = {
        .view = LANGFUSE_ITEMS,
        .others = "scoreLimit",
        .commas = true,
        .limit = 50,
        .limit_max = 100,
        .groups = LANGFUSE_BIT(DATASET) | LANGFUSE_BIT(IO) | LANGFUSE_BIT(METADATA) |
                  LANGFUSE_BIT(ITEM_METADATA) | LANGFUSE_BIT(RUN_METADATA) | LANGFUSE_BIT(SCORES),
        .by_default = LANGFUSE_BIT(DATASET)};

    return experiments_begin(t, &style, items_find);
}

/* --- experiments --- */

static uint64_t experiment_measure(const struct result_group *g, size_t which)
{
    i128 v = g->measures[which].number;

    for (int i = 0; i < g->measures[which].decimals; i++) {
        v /= 10;
    }
    return (uint64_t)v;
}

static void experiment_write(struct sdk_request *t, struct jsonw *w, const struct item *item)
{
    const struct list_state *l = t->ctx;
    const struct experiments *e = l->more;
    const struct experiments_entry *g = &e->entries[item - e->items];

    langfuse_write_experiment(w, &item->row, l->fields);
    row_json_time(w, "startTime", g->start_us);
    row_json_time(w, "endTime", g->end_us);
    jsonw_ku64(w, "itemCount", g->count);
    experiments_write_scores(t, w, &item->row);
}

static enum step_result experiments_respond(struct sdk_request *t)
{
    const struct list_state *l = t->ctx;
    const struct experiments *e = l->more;

    return list_respond(t, &e->page, experiment_write);
}

static enum step_result experiments_find_scores(struct sdk_request *t)
{
    const struct list_state *l = t->ctx;
    const struct experiments *e = l->more;
    const size_t n = e->page.n_items;
    struct slice *ids = arena_alloc(t->req->arena, (n + 1) * sizeof *ids);
    struct langfuse_query q;

    if (!LANGFUSE_HAS(l->fields, SCORES) || n == 0) {
        return experiments_respond(t);
    }
    for (size_t i = 0; i < n; i++) {
        ids[i] = e->entries[i].id;
    }
    langfuse_query_begin(&q, LANGFUSE_SCORES, t->req->arena);
    langfuse_query_in(&q, "experiment", ids, n);
    return experiments_run(t, &q, experiments_respond);
}

/* Matches the items that started in the experiment's first millisecond. */
static void experiment_add_first(struct langfuse_query *q, const struct experiments_entry *g)
{
    const unsigned long long start_ms = g->start_us / 1000;

    jsonw_arr(&q->w);
    langfuse_query_is(q, "experiment", g->id);
    langfuse_query_text(q,
                        arena_printf(q->arena, "start>=%llu start<%llu", start_ms, start_ms + 1));
    jsonw_arr_end(&q->w);
}

/* An experiment's name, description and metadata are those of its first item. */
static enum step_result experiments_describe(struct sdk_request *t)
{
    const struct list_state *l = t->ctx;
    struct experiments *e = l->more;
    struct langfuse_query q;

    for (size_t i = 0; i < t->found->n_items; i++) {
        for (size_t k = 0; k < e->n_asked; k++) {
            if (slice_eq(e->items[k].row.ran, t->found->items[i].row.ran)) {
                e->items[k] = t->found->items[i];
            }
        }
    }
    if (e->n_asked == e->page.n_items) {
        return experiments_find_scores(t);
    }
    langfuse_query_begin(&q, LANGFUSE_ITEMS, t->req->arena);
    q.since = l->q.since;
    q.until = l->q.until;
    jsonw_obj(&q.w);
    jsonw_key(&q.w, "or");
    jsonw_arr(&q.w);
    for (size_t i = 0; i < EXPERIMENTS_BATCH && e->n_asked < e->page.n_items; i++) {
        const struct experiments_entry *g = &e->entries[e->n_asked];
        e->items[e->n_asked++].row =
            g->first != NULL ? linked_row(g->first) : (struct row){.ran = g->id};
        experiment_add_first(&q, g);
    }
    jsonw_arr_end(&q.w);
    jsonw_obj_end(&q.w);
    return experiments_run(t, &q, experiments_describe);
}

static int experiments_order(const void *a, const void *b)
{
    const struct experiments_entry *x = a, *y = b;

    return x->end_us != y->end_us ? (x->end_us < y->end_us) - (x->end_us > y->end_us)
                                  : slice_cmp(x->id, y->id);
}

/* Adds the linked items to the @n entries, and returns how many there are then. */
static size_t experiments_add_linked(struct experiments *e, size_t n)
{
    struct strmap ids;

    strmap_init(&ids);
    for (size_t i = 0; i < n; i++) {
        (void)strmap_put(&ids, e->entries[i].id, &e->entries[i]);
    }
    for (size_t i = 0; i < e->linked.n; i++) {
        const struct linked_item *item = &e->linked.v[i];
        struct experiments_entry *g = strmap_get(&ids, item->run);

        if (g == NULL) {
            g = &e->entries[n++];
            *g = (struct experiments_entry){item->run, .start_us = UINT64_MAX};
            (void)strmap_put(&ids, item->run, g);
        }
        if (item->at_us < g->start_us) {
            g->start_us = item->at_us;
            g->first = item;
        }
        g->end_us = item->at_us > g->end_us ? item->at_us : g->end_us;
        g->count++;
    }
    strmap_deinit(&ids);
    return n;
}

static enum step_result experiments_found(struct sdk_request *t)
{
    const struct list_state *l = t->ctx;
    struct experiments *e = l->more;
    size_t n = t->found->n_groups;

    e->entries = arena_alloc(t->req->arena, (n + e->linked.n + 1) * sizeof *e->entries);
    for (size_t i = 0; i < n; i++) {
        const struct result_group *g = &t->found->groups[i];

        e->entries[i] = (struct experiments_entry){
            g->keys[0].text, experiment_measure(g, EXPERIMENT_START),
            experiment_measure(g, EXPERIMENT_END), experiment_measure(g, EXPERIMENT_COUNT), NULL};
    }
    n = experiments_add_linked(e, n);
    qsort(e->entries, n, sizeof *e->entries, experiments_order);
    e->offset = e->offset < n ? e->offset : n;
    e->entries += e->offset;
    e->page.n_items = n - e->offset < l->limit ? n - e->offset : l->limit;
    e->page.items = e->items = arena_zalloc(t->req->arena, l->limit * sizeof *e->items);
    if (e->offset + l->limit < n) {
        e->page.next = slice_str(arena_u64(t->req->arena, e->offset + l->limit));
    }
    return experiments_describe(t);
}

static enum step_result experiments_find(struct sdk_request *t)
{
    const struct slice cursor = sdk_param(t, "cursor");
    struct list_state *l = experiments_resume(t);
    struct experiments *e = l->more;

    e->offset = (l->page - 1) * l->limit;
    if (cursor.n > 0 && scan_u64(cursor, UINT32_MAX, &e->offset) != 0) {
        langfuse_query_fail(&l->q, "cursor: expected the value from the previous page.");
    }
    langfuse_query_members(&l->q);
    langfuse_query_words(&l->q, "group", "experiment");
    langfuse_query_words(&l->q, "measures", "min(start) max(end) count");
    langfuse_query_words(&l->q, "sort", "-max(end) experiment");
    jsonw_ku64(&l->q.w, "limit", STATEMENT_GROUPS_MAX);
    return list_run(t, &l->q, experiments_found);
}

static enum step_result langfuse_experiments(struct sdk_request *t)
{
    static const struct list_style style = {.view = LANGFUSE_EXPERIMENTS,
                                            .others = "scoreLimit",
                                            .commas = true,
                                            .limit = 50,
                                            .limit_max = 100,
                                            .groups = LANGFUSE_BIT(METADATA) | LANGFUSE_BIT(SCORES),
                                            .by_default = LANGFUSE_BIT(CORE)};

    return experiments_begin(t, &style, experiments_find);
}

SDK_HANDLER(langfuse_experiments, SDK_NEEDS_STORE);
SDK_HANDLER(langfuse_experiment_items, SDK_NEEDS_STORE);
