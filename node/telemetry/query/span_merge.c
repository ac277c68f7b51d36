#include "node/telemetry/query/span_merge.h"

#include "base/check.h"
#include "base/split.h"
#include "base/strmap.h"

#define MERGE_BATCH_US  30000000u   /* How long an SDK may buffer a span. */
#define MERGE_JUDGE_US  200000000u  /* How long a judge may take. */
#define MERGE_WINDOW_US 3600000000u /* Bounds the lookup for a page that spans days. */

static void merge_advance(struct span_merge *j);

static bool merge_filters_by(const struct span_merge *j, const char *name)
{
    for (size_t i = 0; i < QUERY_NAMES; i++) {
        for (size_t k = 0; k < j->query.n_terms; k++) {
            if (query_names[i].tag == j->query.terms[k].tag &&
                strcmp(query_names[i].name, name) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Returns whether this step's lookup concerns row @i of the page. */
static bool merge_needs(const struct span_merge *j, size_t i)
{
    const struct row *r = &j->pairing.rows[i], *other = j->pairing.other[i];

    if (j->step == SPAN_MERGE_REQUESTS) {
        return pairing_is_call(r) && other == NULL;
    }
    if (j->step == SPAN_MERGE_COUNTS) {
        /* A busy team has more requests than one lookup returns. */
        return j->lookups[SPAN_MERGE_REQUESTS].query.more && pairing_is_call(r) && other == NULL &&
               r->input_tokens > 0 && r->input_tokens <= UINT32_MAX;
    }
    if (j->step == SPAN_MERGE_SPANS) {
        return r->kind == ROW_REQUEST && other == NULL && j->query.before_us > 0 &&
               r->seen_us + MERGE_BATCH_US > j->query.before_us;
    }
    return pairing_is_call(r) && other != NULL && !slice_eq(other->trace, r->trace) &&
           merge_filters_by(j, "trace");
}

/* Builds a query with the same filter for the pages before this one. */
static void merge_query_spans(const struct span_merge *j, uint64_t until_us, struct buf *out)
{
    for (struct slice rest = j->text; rest.n > 0;) {
        const struct slice pair = split_next(&rest, '&');

        if (!slice_starts(pair, SLICE("after=")) && !slice_starts(pair, SLICE("limit="))) {
            buf_printf(out, "%.*s&", SLICE_FMT(pair));
        }
    }
    until_us = j->query.until_us > 0 && j->query.until_us < until_us ? j->query.until_us : until_us;
    buf_printf(out, "kind=generation&content=0&since=%llu&until=%llu",
               (unsigned long long)(j->query.before_us / 1000),
               (unsigned long long)(until_us / 1000));
}

/* Builds this step's query. Returns false if there is nothing to look up. */
static bool merge_query(const struct span_merge *j, struct buf *out)
{
    uint64_t from_us = UINT64_MAX, to_us = 0;
    struct slice team = SLICE("");

    for (size_t i = 0; i < j->n; i++) {
        const struct row *r = &j->pairing.rows[i];
        uint64_t end_us = r->at_us + r->total_us;

        if (merge_needs(j, i) && end_us > MERGE_WINDOW_US + PAIRING_SKEW_US &&
            end_us < r->seen_us + PAIRING_SKEW_US) {
            team = to_us == 0 || slice_eq(team, r->team) ? r->team : SLICE("");
            from_us = end_us < from_us ? end_us : from_us;
            to_us = end_us > to_us ? end_us : to_us;
        }
    }
    if (to_us == 0) {
        return false;
    }
    if (j->step == SPAN_MERGE_SPANS) {
        merge_query_spans(j, to_us + MERGE_BATCH_US, out);
        return !out->full;
    }
    from_us =
        (to_us - from_us > MERGE_WINDOW_US ? to_us - MERGE_WINDOW_US : from_us) - PAIRING_SKEW_US;
    to_us += j->step == SPAN_MERGE_SCORES ? MERGE_JUDGE_US : PAIRING_SKEW_US;
    buf_printf(out, "%s&since=%llu&until=%llu",
               j->step == SPAN_MERGE_SCORES ? "kind=score&source=LLM&content=1" : "kind=request",
               (unsigned long long)(from_us / 1000), (unsigned long long)(to_us / 1000));
    if (team.n > 0) {
        buf_printf(out, "&team=%.*s", SLICE_FMT(team));
    }
    for (size_t i = 0, n = 0; j->step == SPAN_MERGE_COUNTS && i < j->n && n < QUERY_COUNTS_MAX;
         i++) {
        if (merge_needs(j, i)) {
            buf_printf(out, "%s%llu", n++ == 0 ? "&input_tokens=" : ",",
                       (unsigned long long)j->pairing.rows[i].input_tokens);
        }
    }
    return true;
}

static void merge_on_lookup(struct paged_query *l)
{
    struct span_merge *j = CONTAINER_OF(l, struct merge_lookup, query)->merge;
    size_t n = j->pairing.n;
    struct row *all = arena_alloc(&j->arena, (n + l->n) * sizeof *all);
    struct strmap known;

    strmap_init(&known);
    for (size_t i = 0; i < n; i++) {
        all[i] = j->pairing.rows[i];
        (void)strmap_put(&known, all[i].id, j);
    }
    for (size_t i = 0; i < l->n; i++) {
        if (strmap_get(&known, l->rows[i].id) == NULL) {
            all[n++] = l->rows[i];
        }
    }
    strmap_deinit(&known);
    pairing_find(&j->pairing, all, n, &j->arena);
    j->step++;
    merge_advance(j);
}

/* Points a child of either partner at the merged row. */
static bool merge_reparent(const struct strmap *joined, struct row *r)
{
    const struct row *parent = r->parent.n > 0 ? strmap_get(joined, r->parent) : NULL;

    if (parent == NULL || !slice_eq(parent->team, r->team)) {
        return false;
    }
    r->parent = parent->id;
    r->trace = parent->trace;
    return true;
}

static void merge_finish(struct span_merge *j)
{
    const struct pairing *t = &j->pairing;
    struct row *shown = arena_alloc(&j->arena, (t->n + 1) * sizeof *shown);
    struct strmap joined;
    size_t n = 0;

    strmap_init(&joined);
    for (size_t i = 0; i < j->n; i++) {
        if (t->other[i] == NULL) {
            shown[n++] = t->rows[i];
        } else if (t->rows[i].kind != ROW_REQUEST) {
            shown[n] = pairing_join(t->other[i], &t->rows[i], j->as_span);
            (void)strmap_put(&joined, t->other[i]->id, &shown[n]);
            (void)strmap_put(&joined, t->rows[i].id, &shown[n++]);
        }
    }
    for (size_t i = 0; i < n; i++) {
        (void)merge_reparent(&joined, &shown[i]);
    }
    for (size_t i = j->n; i < t->n; i++) {
        if (t->rows[i].kind == ROW_SCORE && merge_reparent(&joined, &t->rows[i])) {
            shown[n++] = t->rows[i];
        }
    }
    strmap_deinit(&joined);
    j->rows = shown;
    j->n = n;
}

static void merge_advance(struct span_merge *j)
{
    for (; j->step < SPAN_MERGE_STEP_N_; j->step++) {
        struct buf query;

        buf_init(&query, QUERY_BYTES_MAX - 32);
        if (merge_query(j, &query)) {
            j->lookups[j->step].merge = j;
            paged_query_begin(&j->lookups[j->step].query, j->by, buf_slice(&query), QUERY_LIMIT_MAX,
                              j->reply, merge_on_lookup);
            buf_deinit(&query);
            return;
        }
        buf_deinit(&query);
    }
    merge_finish(j);
    j->done(j);
}

void span_merge_begin(struct span_merge *j, struct slice query)
{
    struct errmsg err;

    arena_init(&j->arena, NULL);
    j->text = query;
    /* A query for one kind or one id gets the rows as they were recorded. */
    if (query_read(query, &j->arena, &j->query, &err) != 0 || j->query.has_kind ||
        j->query.lasting || merge_filters_by(j, "id")) {
        j->done(j);
        return;
    }
    pairing_find(&j->pairing, j->rows, j->n, &j->arena);
    merge_advance(j);
}

void span_merge_end(struct span_merge *j)
{
    for (size_t i = 0; i < SPAN_MERGE_STEP_N_; i++) {
        if (j->lookups[i].merge != NULL) {
            paged_query_end(&j->lookups[i].query);
        }
    }
    arena_deinit(&j->arena);
}
