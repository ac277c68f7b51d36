/* One pass over the matching items. With the join index, the pending traces are read first. Then
 * come the nodes' seeds, whose traces are read until a page is certain. For groups, there are seeds
 * only for the tangled rows, and the nodes finally aggregate all that has not been read. Without
 * the index, every row but a request's is tangled. An archive aggregates the items that
 * arrived before the nodes' period. */
#include "node/telemetry/model/joined.h"
#include "node/telemetry/query/run_i.h"

#define PASS_PAGE_SPANS    20000 /* With more pending, a page is found sooner without the index. */
#define PASS_GROUP_SPANS   1000000 /* The keys of more would not fit in a call. */
#define PASS_SPARE_SEEDS   4
#define PASS_PENDING_BATCH 512

static void pass_seed(struct query_run *r);
static void pass_start(struct query_run *r, struct collector *c);

static void pass_ask(struct query_run *r, enum scan_op op,
                     void (*on_data)(struct query_run *r, struct shard *s, struct slice data),
                     run_step then)
{
    const bool reads_scores = op == SCAN_AGGREGATE || (r->flags & SCAN_ONLY_TANGLED) == 0 ||
                              r->scores.has_traceless || !joined_has_statement(&r->statement, true);
    const struct scan_request request = {
        .op = op,
        .flags = r->flags | (r->sends_scores ? SCAN_SCORES : 0),
        .scores = reads_scores ? buf_slice(&r->score_column) : SLICE(""),
        .limit = r->n_seeds,
        .since_us = r->split_us,
        .tangle = op == SCAN_AGGREGATE ? buf_slice(&r->keys) : SLICE("")};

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

void pass_add(struct query_run *r, uint64_t trace)
{
    const uint64_t holder = r->has_index ? join_index_holder(&r->engine->refresh.index, trace) : 0;

    trace = holder != 0 ? holder : trace;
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

void pass_add_joined(struct query_run *r)
{
    buf_clear(&r->keys);
    keyset_write(&r->joined, &r->keys);
    keyset_clear(&r->joined);
    pass_add_written(r, buf_slice(&r->keys));
}

static void pass_on_batch(struct query_run *r)
{
    run_adapt(r, RUN_SEEDS_MIN);
    pass_add_joined(r);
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
    struct collector *c = r->assembly.collector;

    if ((c->statement->source & FROM_OWNERS) != 0 ? !owners_merge(&c->owners, data)
                                                  : !aggregate_merge(&c->aggregate, data)) {
        run_miss(r, s->name);
        run_warn(r, RUN_GAPS);
    }
}

/* Discards what has been collected, and begins again with the archive as it is now. */
static void pass_restart(struct query_run *r)
{
    struct collector *c = r->assembly.collector;
    const struct statement *s = c->statement;

    collector_deinit(c);
    collector_init(c, s, &r->scores);
    keymap_clear(&r->claims);
    r->archive = r->any_archive;
    pass_start(r, c);
}

/* Returns whether the page is full, and its oldest item is in the nodes' period. */
static bool pass_has_newest(struct query_run *r)
{
    const struct slice last = collector_last(r->assembly.collector);
    const struct seed bar = scan_call_seed(true, last, 0);

    return last.n > 0 && ~scan_call_lead(&bar) >= r->split_us;
}

static void pass_end(struct query_run *r)
{
    const bool is_split = (r->flags & SCAN_RECENT) != 0;

    r->flags &= ~(uint64_t)SCAN_RECENT;
    if (is_split && !run_is_over(r)) {
        archive_groups(r, r->after_groups, pass_restart);
    } else if (r->archive != r->any_archive && !pass_has_newest(r) && !run_is_over(r)) {
        pass_restart(r);
    } else {
        r->after_groups(r);
    }
}

static void pass_aggregate(struct query_run *r)
{
    buf_clear(&r->keys);
    keyset_write(&r->consumed, &r->keys);
    if (r->keys.n > SCAN_CALL_BYTES / 2) {
        run_warn(r, RUN_TOO_LARGE);
    }
    if (r->keys.n > SCAN_CALL_BYTES / 2 || run_is_over(r)) {
        r->after_groups(r);
        return;
    }
    round_select_all(r);
    pass_ask(r, SCAN_AGGREGATE, pass_on_groups, pass_end);
}

static void pass_read_pending(struct query_run *r)
{
    const struct slice rest =
        slice_of(r->pending.p + r->n_pending_read, r->pending.n - r->n_pending_read);
    const size_t n = rest.n < PASS_PENDING_BATCH * sizeof(uint64_t)
                         ? rest.n
                         : PASS_PENDING_BATCH * sizeof(uint64_t);

    if (n == 0 || (r->flags & SCAN_JOINED) == 0 || run_is_over(r)) {
        pass_seed(r);
        return;
    }
    pass_add_written(r, slice_of(rest.p, n));
    r->n_pending_read += n;
    batch_begin(r, pass_read_pending);
}

static void pass_rewind(struct query_run *r)
{
    r->archive_is_due = r->archive != NULL;
    archive_rewind(r);
    for (size_t i = 0; i < r->n_shards; i++) {
        r->shards[i].has_more = true;
        r->shards[i].has_after = false;
    }
}

/* One trace or record is found sooner by its rows than by what the index would have read first. */
static bool pass_uses_index(const struct query_run *r)
{
    const struct statement *s = &r->statement;
    const bool is_page = !s->has_groups && !s->wants_total && (s->source & FROM_OWNERS) == 0;

    return r->has_index && !statement_is_lookup(s) &&
           r->n_pending_spans <=
               (is_page || s->driver != NULL ? PASS_PAGE_SPANS : PASS_GROUP_SPANS);
}

bool pass_nodes_sum(const struct query_run *r)
{
    const struct statement *s = &r->statement;
    const bool has_scores = r->sends_scores || !s->needs.needs_scores;

    if (s->source == FROM_REQUESTS) {
        return has_scores && !r->has_loose; /* Several nodes may have a loose row. */
    }
    return pass_uses_index(r) &&
           ((s->source & FROM_OWNERS) != 0 ? joined_has_statement(s, r->sends_scores) : has_scores);
}

static void pass_start(struct query_run *r, struct collector *c)
{
    const uint64_t flags = r->asked_flags;
    const struct statement *s = c->statement;
    /* If the nodes apply the whole filter, hardly any seed is in vain. */
    const size_t spare = pass_uses_index(r) && joined_has_statement(s, r->sends_scores)
                             ? PASS_SPARE_SEEDS
                             : RUN_SEEDS_MIN;
    const size_t n = (flags & SCAN_RANKED) != 0 ? s->offset + s->limit + spare : 2048;
    bool sums = (s->has_groups || (s->source & FROM_OWNERS) != 0) && pass_nodes_sum(r);

    r->assembly = run_assembly(r, c);
    r->assembly.joined = &r->joined;
    r->flags = flags | (r->as_span ? SCAN_AS_SPAN : 0);
    if (pass_uses_index(r)) {
        r->flags |= SCAN_JOINED;
    } else if (s->source != FROM_REQUESTS || r->has_loose) {
        r->flags |= SCAN_ALL_TANGLED;
    }
    r->n_seeds = n < SCAN_SEEDS_MAX ? n : SCAN_SEEDS_MAX;
    r->n_pending_read = 0;
    keyset_clear(&r->visited);
    keyset_clear(&r->consumed);
    pass_rewind(r);
    sums = sums && (!archive_is_usable(r) || archive_splits(r));
    r->after_pass = sums ? pass_aggregate : pass_end;
    if (sums) {
        r->flags |= SCAN_ONLY_TANGLED;
        r->assembly.consumed = &r->consumed;
    }
    if ((r->flags & SCAN_JOINED) != 0) {
        pass_read_pending(r);
    } else {
        (sums ? pass_aggregate : pass_seed)(r);
    }
}

/* A page of the newest items is first sought on the nodes alone. */
void pass_begin(struct query_run *r, struct collector *c, uint64_t flags, run_step then)
{
    const struct statement *s = c->statement;
    const bool is_newest = (flags & SCAN_RANKED) != 0 && scan_call_ranks_by_start(s) &&
                           s->sort[0].descends && !statement_is_lookup(s);

    r->archive = is_newest && r->split_us < r->now_us ? NULL : r->any_archive;
    r->asked_flags = flags;
    r->after_groups = then;
    pass_start(r, c);
}
