/* The steps of a query:
 *
 *     plan        assign each segment to one node
 *     scores      load them, if the query reads any
 *     reconcile   find the tangled rows
 *     pass        groups: the nodes aggregate their whole records. For the rest, and for pages:
 *                 take the next seeds and read their traces, until the page is certain. With an
 *                 archive, it aggregates the traces that remain after the recent and tangled ones
 *     count       a second pass, for the total of a page of records
 *     complete    read the traces of the page again, with all fields */
#include "base/clock.h"
#include "base/mem.h"
#include "base/split.h"
#include "node/telemetry/query/run_i.h"

#define RUN_BATCH_BYTES   (6u << 20) /* The number of seeds adapts to this. */
#define RUN_SEEDS_MIN     128
#define RUN_CONTENT_BATCH 8        /* The first traces that are read together with their content. */
#define RUN_COMPLETE_MS   10000    /* The page is completed even after the time limit. */
#define RUN_SETTLE_US     2000000u /* A row may take this long to reach a store. */
#define RUN_BACKLOG_US    300000000u /* An archive that is further behind does not aggregate. */

static void pass_seed(struct query_run *r);
static void run_complete_next(struct query_run *r);

void run_warn(struct query_run *r, const char *why)
{
    r->warning = r->warning != NULL ? r->warning : why;
}

void run_miss(struct query_run *r, struct slice node)
{
    for (struct slice rest = buf_slice(&r->missing); rest.n > 0;) {
        if (slice_eq(slice_trim(split_next(&rest, ',')), node)) {
            return;
        }
    }
    buf_printf(&r->missing, "%s%.*s", r->missing.n > 0 ? ", " : "", SLICE_FMT(node));
}

void run_lose(struct query_run *r, struct slice node)
{
    run_miss(r, node);
    r->lost = slice_str(arena_printf(&r->arena, "%s%s%.*s", r->lost.n > 0 ? r->lost.p : "",
                                     r->lost.n > 0 ? ", " : "", SLICE_FMT(node)));
}

bool run_is_over(struct query_run *r)
{
    if (r->status == 0 && atomic_load(&r->is_canceled)) {
        r->status = Q_ECANCELED;
        errmsg_set(&r->err, "The query was canceled.");
    }
    if (clock_mono_ms(clock_system()) >= r->until_ms) {
        run_warn(r, "The query ran out of time, so the result is incomplete. Narrow the period or "
                    "filter.");
        return true;
    }
    return r->status != 0;
}

/* Sizes the next batch by the bytes of the last. */
static void run_adapt(struct query_run *r, size_t min)
{
    const size_t n = r->batch_bytes < RUN_BATCH_BYTES / 4
                         ? 4 * r->n_seeds
                         : r->n_seeds * RUN_BATCH_BYTES / r->batch_bytes;

    r->n_seeds = n < min ? min : n > SCAN_SEEDS_MAX ? SCAN_SEEDS_MAX : n;
}

/* --- the end --- */

static void run_finish(struct query_run *r)
{
    struct result *result = &r->query->result, counted;

    if (r->status == 0 && r->collector.page_bytes > COLLECTOR_PAGE_BYTES) {
        r->status = Q_EINVAL;
        errmsg_set(&r->err,
                   "The result is larger than %u MiB. Lower `limit`, or leave the content out.",
                   COLLECTOR_PAGE_BYTES >> 20);
    }
    collector_finish(&r->collector, result);
    if (r->has_counter) {
        collector_finish(&r->counter, &counted);
        result->total = (uint64_t)counted.groups->measures->number;
    }
    if (r->collector.is_full) {
        run_warn(r, RUN_TOO_LARGE);
    }
    result->warning = r->warning;
    result->lost = r->lost;
    result->missing = r->missing.n > 0 ? buf_slice(&r->missing) : SLICE("");
    coordinator_finish(r);
}

void run_free(struct query_run *r)
{
    if (r->has_collector) {
        collector_deinit(&r->collector);
    }
    if (r->has_counter) {
        collector_deinit(&r->counter);
        statement_end(&r->counting);
    }
    archive_free(r);
    round_free(r);
    statement_end(&r->statement);
    keyset_clear(&r->tangle.keys);
    keyset_clear(&r->visited);
    keyset_clear(&r->joined);
    keyset_clear(&r->batch);
    buf_deinit(&r->loader.query);
    buf_deinit(&r->missing);
    buf_deinit(&r->tangle_keys);
    buf_deinit(&r->score_rows);
    buf_deinit(&r->keys);
    buf_deinit(&r->rows);
    arena_deinit(&r->arena);
    mem_free(r);
}

/* --- completing the page --- */

static void run_complete_next(struct query_run *r)
{
    const struct collector *c = &r->collector;

    if (r->n_completed == c->n_entries || c->page_bytes > COLLECTOR_PAGE_BYTES || run_is_over(r)) {
        run_finish(r);
        return;
    }
    if (r->n_completed > 0) {
        run_adapt(r, 1);
    }
    while (r->n_completed < c->n_entries && r->batch.n < r->n_seeds) {
        (void)keyset_add(&r->batch, c->entries[r->n_completed++].trace);
    }
    batch_begin(r, run_complete_next);
}

static void run_complete(struct query_run *r)
{
    collector_complete(&r->collector);
    r->assembly = (struct assembly){.collector = &r->collector, .as_span = r->as_span};
    r->tags = r->statement.with_content ? ROW_TAGS_ALL : ~OPERAND_CONTENT;
    r->n_seeds = r->statement.with_content ? RUN_CONTENT_BATCH : RUN_SEEDS_MIN;
    if (r->has_segments) {
        run_complete_next(r);
    } else {
        assembly_run(&r->assembly, buf_slice(&r->rows));
        run_finish(r);
    }
}

static void run_on_collected(struct query_run *r)
{
    const struct statement *s = &r->statement;
    struct collector *c = &r->collector;
    uint64_t first_us = UINT64_MAX;

    collector_page(c);
    r->until_ms = clock_mono_ms(clock_system()) + RUN_COMPLETE_MS;
    for (size_t i = 0; i < c->n_entries; i++) {
        first_us = c->entries[i].first_us < first_us ? c->entries[i].first_us : first_us;
    }
    if (c->n_entries == 0 || (s->source & (FROM_CALLS | FROM_TRACES)) == 0 || r->status != 0) {
        run_finish(r);
    } else if (s->with_scores && !s->needs.needs_scores) {
        loader_scores(r, first_us, run_complete);
    } else {
        run_complete(r);
    }
}

/* --- a pass over the matching rows --- */

static void pass_ask(struct query_run *r, enum scan_op op,
                     void (*on_data)(struct query_run *r, struct shard *s, struct slice data),
                     run_step then)
{
    const struct scan_request request = {.op = op,
                                         .flags = r->flags | (r->tangle.all ? SCAN_ALL_TANGLED : 0),
                                         .limit = r->n_seeds,
                                         .since_us = r->split_us,
                                         .tangle = buf_slice(&r->tangle_keys)};

    round_begin(r, &request, on_data, then);
}

/* Returns whether no seed that is still to come can change the result. */
static bool pass_is_certain(struct query_run *r)
{
    const struct slice last =
        (r->flags & SCAN_RANKED) != 0 ? collector_last(r->assembly.collector) : SLICE("");
    const struct seed bar = scan_call_seed(last.n > 0 ? 1 : 0, last, 0);
    struct seed frontier;
    bool is = !archive_frontier(r, &frontier) ||
              (last.n > 0 && memcmp(frontier.rank, bar.rank, sizeof bar.rank) > 0);

    r->archive_is_due = !is;
    for (struct shard *s = r->shards; s < r->shards + r->n_shards; s++) {
        s->has_more =
            s->has_more && (last.n == 0 || memcmp(s->after.rank, bar.rank, sizeof bar.rank) <= 0);
        is = is && !s->has_more;
    }
    return is;
}

static void pass_add(struct query_run *r, uint64_t trace)
{
    if (keyset_add(&r->visited, trace)) {
        (void)keyset_add(&r->batch, trace);
    }
}

static void pass_add_written(struct query_run *r, struct slice traces)
{
    uint64_t trace;

    while (row_numbers(&traces, &trace, 1)) {
        pass_add(r, trace);
    }
}

static void pass_on_batch(struct query_run *r)
{
    run_adapt(r, RUN_SEEDS_MIN);
    buf_clear(&r->keys);
    keyset_write(&r->joined, &r->keys);
    keyset_clear(&r->joined);
    pass_add_written(r, buf_slice(&r->keys));
    if ((pass_is_certain(r) && r->batch.n == 0) || run_is_over(r)) {
        keyset_clear(&r->batch);
        r->after_pass(r);
    } else {
        pass_seed(r);
    }
}

static void pass_on_all_seeds(struct query_run *r)
{
    pass_add_written(r, buf_slice(&r->keys));
    batch_begin(r, pass_on_batch);
}

static void pass_on_seeded(struct query_run *r)
{
    for (struct shard *s = r->shards; s < r->shards + r->n_shards; s++) {
        const size_t n = scan_call_sort_seeds(&s->seeds, r->n_seeds);
        const struct seed *seeds = (const struct seed *)(const void *)s->seeds.p;

        for (size_t i = 0; i < n; i++) {
            pass_add_written(r, slice_of((const char *)seeds[i].trace, sizeof seeds[i].trace));
            s->after = seeds[i];
            s->has_after = true;
        }
        s->has_more = n == r->n_seeds;
        buf_clear(&s->seeds);
    }
    buf_clear(&r->keys);
    if (r->archive_is_due) {
        archive_seeds(r, pass_on_all_seeds);
    } else {
        pass_on_all_seeds(r);
    }
}

static void pass_on_seeds(struct query_run *r, struct shard *s, struct slice data)
{
    (void)r;
    buf_add(&s->seeds, data.p, data.n - data.n % sizeof(struct seed));
}

static void pass_seed(struct query_run *r)
{
    round_select_all(r);
    for (struct shard *s = r->shards; s < r->shards + r->n_shards; s++) {
        s->left.n = s->has_more ? s->left.n : 0;
    }
    pass_ask(r, SCAN_SEEDS, pass_on_seeds, pass_on_seeded);
}

static void pass_on_groups(struct query_run *r, struct shard *s, struct slice data)
{
    if (!aggregate_merge(&r->assembly.collector->aggregate, data)) {
        run_miss(r, s->name);
        run_warn(r, RUN_GAPS);
    }
}

static void pass_on_aggregated(struct query_run *r)
{
    r->flags |= SCAN_ONLY_TANGLED;
    r->assembly.only = &r->tangle;
    if (r->tangle.keys.n > 0) {
        pass_seed(r);
    } else {
        r->after_pass(r);
    }
}

/* Makes the seeds start again. The traces that have been visited are not read twice. */
static void pass_rewind(struct query_run *r)
{
    r->archive_is_due = r->archive != NULL;
    archive_rewind(r);
    for (size_t i = 0; i < r->n_shards; i++) {
        r->shards[i].has_more = true;
        r->shards[i].has_after = false;
    }
}

/* Goes on without the archive's groups. */
static void pass_read_rest(struct query_run *r)
{
    r->after_pass = r->after_groups;
    pass_rewind(r);
    pass_seed(r);
}

static void pass_on_remainder(struct query_run *r)
{
    r->flags &= ~(uint64_t)SCAN_RECENT;
    if (run_is_over(r)) {
        r->after_groups(r);
    } else {
        archive_groups(r, r->after_groups, pass_read_rest);
    }
}

static void pass_on_backlog(struct query_run *r, struct shard *s, struct slice data)
{
    uint64_t first_us = 0;

    (void)s;
    (void)row_numbers(&data, &first_us, 1);
    r->split_us = first_us < r->split_us ? first_us : r->split_us;
}

static void pass_on_split(struct query_run *r)
{
    if (r->round.has_gaps || r->split_us + RUN_BACKLOG_US < r->now_us) {
        pass_read_rest(r);
        return;
    }
    r->flags |= SCAN_RECENT;
    r->assembly.joined = &r->joined;
    r->assembly.names_requests = true;
    r->after_pass = pass_on_remainder;
    pass_seed(r);
}

static void pass_begin(struct query_run *r, struct collector *c, uint64_t flags, run_step then)
{
    const struct statement *s = c->statement;
    const size_t n = (flags & SCAN_RANKED) != 0 ? s->offset + s->limit + RUN_SEEDS_MIN : 2048;

    r->assembly = (struct assembly){
        .collector = c, .as_span = r->as_span, .joined = s->driver != NULL ? &r->joined : NULL};
    r->flags = flags;
    r->n_seeds = n < SCAN_SEEDS_MAX ? n : SCAN_SEEDS_MAX;
    r->after_pass = then;
    keyset_clear(&r->visited);
    pass_rewind(r);
    /* The archive has the nodes' rows too, so with it the nodes do not aggregate. */
    if (archive_can_group(r)) {
        r->after_groups = then;
        r->split_us = r->now_us - RUN_SETTLE_US;
        round_select_all(r);
        pass_ask(r, SCAN_BACKLOG, pass_on_backlog, pass_on_split);
    } else if (s->has_groups && statement_sums_rows(s) && !r->tangle.all && r->archive == NULL) {
        round_select_all(r);
        pass_ask(r, SCAN_AGGREGATE, pass_on_groups, pass_on_aggregated);
    } else {
        pass_seed(r);
    }
}

/* --- the beginning --- */

static void run_count(struct query_run *r)
{
    (void)statement_read(&r->counting, r->json, r->now_us, &r->err);
    statement_count(&r->counting);
    collector_init(&r->counter, &r->counting, &r->scores);
    r->has_counter = true;
    pass_begin(r, &r->counter, SCAN_COUNT, run_on_collected);
}

static void run_collect(struct query_run *r)
{
    const struct statement *s = &r->statement;
    const bool counts_apart =
        s->wants_total && !s->has_groups && statement_sums_rows(s) && !r->tangle.all;
    const bool is_ranked = !s->has_groups && (s->source & (FROM_CALLS | FROM_TRACES)) != 0 &&
                           (!s->wants_total || counts_apart);

    pass_begin(r, &r->collector, is_ranked ? SCAN_RANKED : 0,
               counts_apart ? run_count : run_on_collected);
}

/* Scores are all in memory. Their traces are read only for trace.FIELD. */
static void run_collect_scores(struct query_run *r)
{
    const struct score_index *x = &r->scores;

    while (r->statement.needs.needs_trace && r->has_segments && r->n_completed < x->n &&
           r->batch.n < SCAN_SEEDS_MAX / 8 && !run_is_over(r)) {
        const struct row *score = &x->rows[r->n_completed++];

        if (score->trace.n > 0 && statement_covers(&r->statement, score->at_us)) {
            pass_add(r, tangle_trace(score));
            archive_note(r, score);
        }
    }
    if (r->batch.n > 0) {
        batch_begin(r, run_collect_scores);
        return;
    }
    assembly_finish_scores(&r->assembly);
    run_on_collected(r);
}

static void run_on_loaded(struct query_run *r)
{
    assembly_run(&r->assembly, buf_slice(&r->rows));
    (r->statement.source == FROM_AUTHORED ? run_collect_scores : run_on_collected)(r);
}

static void run_on_scores(struct query_run *r)
{
    const struct statement *s = &r->statement;

    r->assembly = (struct assembly){.collector = &r->collector,
                                    .as_span = r->as_span,
                                    .scored = arena_zalloc(&r->arena, r->scores.n + 1)};
    r->may_pair = s->source != FROM_REQUESTS;
    if (run_is_over(r)) {
        run_finish(r);
    } else if (!r->has_segments && (s->source != FROM_AUTHORED || s->needs.needs_trace)) {
        loader_records(r, run_on_loaded);
    } else if (s->source == FROM_AUTHORED) {
        run_collect_scores(r);
    } else if (r->has_loose || (s->source != FROM_REQUESTS && s->driver != NULL)) {
        r->tangle.all = true; /* Several nodes may have loose rows, and a driver leaves few. */
        run_collect(r);
    } else if (s->source == FROM_REQUESTS) {
        run_collect(r);
    } else {
        reconcile_begin(r, run_collect);
    }
}

static void run_on_planned(struct query_run *r)
{
    const struct statement *s = &r->statement;

    archive_init(r);
    if (s->source == FROM_AUTHORED || s->needs.needs_scores ||
        (s->with_scores && s->source == FROM_SESSIONS)) {
        loader_scores(r, s->since_us, run_on_scores);
    } else {
        run_on_scores(r);
    }
}

void run_begin(struct query_run *r)
{
    buf_init(&r->loader.query, QUERY_BYTES_MAX);
    buf_init(&r->missing, QUERY_BYTES_MAX);
    buf_init(&r->tangle_keys, SCAN_CALL_BYTES);
    buf_init(&r->score_rows, RUN_ROWS_BYTES);
    buf_init(&r->keys, RUN_ROWS_BYTES);
    buf_init(&r->rows, RUN_ROWS_BYTES);
    collector_init(&r->collector, &r->statement, &r->scores);
    r->has_collector = true;
    r->tags = assembly_tags(&r->statement);
    if (r->query == &r->engine->warmup.query) {
        round_plan(r, warmup_run);
    } else if (r->statement.source == FROM_AUTHORED && !r->statement.needs.needs_trace) {
        run_on_planned(r);
    } else {
        round_plan(r, run_on_planned);
    }
}
