/* Writes revisions of the pending traces, as the query of struct warmup. Each team has one node for
 * that, in a region that may store its rows. The others step in if it does not. */
#include "base/check.h"
#include "base/clock.h"
#include "base/crypto.h"
#include "node/telemetry/placement/placement.h"
#include "node/telemetry/query/run_i.h"
#include "node/telemetry/store/coverage.h"

/* Each revision makes JOINER_QUIET_US four times as long, so that a trace that grows for hours is
 * written a few times only. So do two attempts that fail. */
#define JOINER_BACKOFF_MAX    7
#define JOINER_STEP_IN_US     30000000u
#define JOINER_BATCH_SPANS    4000
#define JOINER_RESTING_SPANS  1000
#define JOINER_USUAL_SPANS    10
#define JOINER_ARCHIVE_TRACES 4000
#define JOINER_SEARCH_MS      30000
#define JOINER_RETRY_MS       10000
#define JOINER_TRACE_SPANS    100000 /* Larger traces are left to the queries. */
#define JOINER_RUN_MS         2000   /* Then the index is refreshed. */
#define JOINER_RANDOM_BITS    1023u  /* These tell apart the revisions that nodes write at once. */

static void joiner_next(struct query_run *r);

static struct slice joiner_regions(const struct query_run *r, const struct join_trace *t)
{
    const struct join_segment *g = join_index_segment_at(&r->engine->refresh.index, t->segment);
    const struct census *c = &r->census;
    size_t low = 0;

    for (size_t high = c->n_segments; low < high;) {
        const size_t middle = low + (high - low) / 2;

        low = c->segments[middle].entry.id < g->id ? middle + 1 : low;
        high = c->segments[middle].entry.id < g->id ? high : middle;
    }
    return low < c->n_segments ? c->segments[low].entry.text : SLICE("");
}

/* Each batch asks the archive for earlier rows, so a few spans wait as they do to be sent there. */
static uint64_t joiner_rest_us(const struct query_run *r)
{
    return archive_is_usable(r) ? records_coverage(r->by->records)->interval_ms * 1000 : 0;
}

/* Returns how much longer than the team's own node this one waits, or UINT64_MAX. */
static uint64_t joiner_delay_us(const struct query_run *r, const struct join_trace *t)
{
    const struct slice regions = joiner_regions(r, t);
    const struct shard *best = NULL;
    bool is_allowed = false;

    for (const struct shard *s = r->shards; s < r->shards + r->n_shards; s++) {
        if (placement_allows(regions, s->region)) {
            is_allowed = is_allowed || s->is_local;
            best = best == NULL || slice_hash(s->name, t->team) > slice_hash(best->name, t->team)
                       ? s
                       : best;
        }
    }
    if (!is_allowed) {
        return UINT64_MAX;
    }
    return best->is_local ? 0 : JOINER_STEP_IN_US + joiner_rest_us(r);
}

static bool joiner_is_due(const struct query_run *r, const struct join_trace *t)
{
    const uint32_t n = t->n_revisions + t->n_attempts / 2;
    const unsigned backoff = n < JOINER_BACKOFF_MAX ? n : JOINER_BACKOFF_MAX;
    const uint64_t due_us = t->changed_us + ((uint64_t)JOINER_QUIET_US << 2 * backoff);

    return due_us <= r->now_us && t->n_spans <= JOINER_TRACE_SPANS &&
           joiner_delay_us(r, t) <= r->now_us - due_us;
}

static void joiner_on_written(struct records_ingest *k)
{
    struct query_run *r = CONTAINER_OF(k, struct warmup, joiner.write)->query.run;

    buf_clear(&k->rows);
    if (k->status == 0) {
        joiner_next(r);
    } else {
        warmup_finish(r);
    }
}

/* The archive looks for a trace's earlier revisions from its first arrival on. If it could not be
 * asked, it may have rows that this revision lacks, so the trace stays pending there. */
void joiner_note_rows(struct query_run *r)
{
    struct keymap *arrivals = &r->engine->warmup.joiner.arrivals;
    const bool is_unknown = r->archive != NULL && !archive_is_usable(r);
    struct slice rest =
                     records_archive_name(r->by->records) != NULL ? buf_slice(&r->rows) : SLICE(""),
                 bytes;
    struct row row;

    keymap_clear(arrivals);
    while (row_next(&rest, &bytes) == 1 && row_read(bytes, &row) == 0) {
        const uint64_t trace = tangle_trace(&row), known_us = keymap_get(arrivals, trace);

        if (row.seen_us > 0 && (known_us == 0 || row.seen_us < known_us)) {
            keymap_put(arrivals, trace, is_unknown ? COVERAGE_UNKNOWN_US : row.seen_us);
        }
    }
}

/* A revision that was made without some rows would be wrong until the next one. */
static void joiner_on_assembled(struct query_run *r)
{
    struct records_ingest *k = &r->engine->warmup.joiner.write;

    if (r->can_improve || r->status != 0 || k->rows.full ||
        (r->engine->warmup.joiner.is_searching && !archive_is_usable(r))) {
        warmup_finish(r);
    } else if (k->rows.n == 0) {
        joiner_next(r);
    } else {
        k->is_derived = true;
        k->reply = r->engine->mailbox;
        k->done = joiner_on_written;
        records_ingest(r->by->records, k);
    }
}

static void joiner_next(struct query_run *r)
{
    struct joiner *j = &r->engine->warmup.joiner;
    uint64_t revision = r->now_us, random, n_spans = 0;

    while (n_spans < JOINER_BATCH_SPANS && j->n_taken < r->pending.n / sizeof(uint64_t) &&
           clock_mono_ms(clock_system()) < j->until_ms && !run_is_over(r)) {
        const uint64_t key = ((const uint64_t *)(const void *)r->pending.p)[j->n_taken++];
        struct join_trace *t = join_index_find(&r->engine->refresh.index, key);

        (void)keyset_add(&r->batch, key);
        n_spans += t != NULL ? 0 : JOINER_USUAL_SPANS;
        if (t != NULL) {
            n_spans += t->n_spans;
            revision = t->revision > revision ? t->revision : revision;
            t->changed_us = r->now_us; /* If this fails, the others come first. */
            t->n_attempts++;
        }
    }
    if (r->batch.n == 0) {
        r->engine->warmup.is_behind = j->n_taken < r->pending.n / sizeof(uint64_t);
        warmup_finish(r);
        return;
    }
    crypto_random(&random, sizeof random);
    j->output = (struct assembly_output){
        &j->write.rows, (revision | JOINER_RANDOM_BITS) + 1 + (random & JOINER_RANDOM_BITS),
        &r->span_sums, &j->arrivals};
    batch_begin(r, joiner_on_assembled);
}

static void joiner_on_archived(struct query_run *r)
{
    struct joiner *j = &r->engine->warmup.joiner;
    struct seed frontier;
    uint64_t key;

    j->archive_us = archive_frontier(r, &frontier) ? ~scan_call_lead(&frontier) : 0;
    j->search_ms = j->archive_us > 0 ? 0 : clock_mono_ms(clock_system()) + JOINER_SEARCH_MS;
    for (struct slice rest = buf_slice(&r->keys); row_numbers(&rest, &key, 1);) {
        const struct join_trace *t = join_index_find(&r->engine->refresh.index, key);

        if (t == NULL || t->n_spans == 0 ||
            (t->is_settled && t->n_revisions < JOINER_BACKOFF_MAX)) {
            buf_add(&r->pending, &key, sizeof key);
        }
    }
    j->until_ms = UINT64_MAX;
    joiner_next(r);
}

/* The archive may have spans that left the nodes before they were joined. One node seeks them. */
static bool joiner_searches_archive(struct query_run *r)
{
    const struct joiner *j = &r->engine->warmup.joiner;

    return archive_is_usable(r) && records_coverage(r->by->records)->us[COVERAGE_UNFINISHED] == 0 &&
           r->has_index && !r->can_improve && !j->is_searching && r->n_shards > 0 &&
           r->shards->is_local && clock_mono_ms(clock_system()) >= j->search_ms;
}

static void joiner_select(struct query_run *r)
{
    struct join_index *x = &r->engine->refresh.index;
    struct joiner *j = &r->engine->warmup.joiner;
    const uint64_t now_ms = clock_mono_ms(clock_system());
    const struct join_trace *t;
    uint64_t n_spans = 0;

    join_index_review(x);
    for (size_t i = 0; (t = join_index_pending(x, i)) != NULL; i++) {
        if (joiner_is_due(r, t)) {
            buf_add(&r->pending, &t->key, sizeof t->key);
            n_spans += t->n_spans;
        }
    }
    if (n_spans < JOINER_RESTING_SPANS && now_ms < j->rest_ms) {
        buf_clear(&r->pending);
    } else if (n_spans > 0) {
        j->rest_ms = now_ms + joiner_rest_us(r) / 1000;
    }
    x->is_writing = r->pending.n > 0;
}

void joiner_run(struct query_run *r)
{
    struct joiner *j = &r->engine->warmup.joiner;

    j->is_searching = joiner_searches_archive(r);
    if (r->has_index && !r->can_improve && !j->is_searching) {
        joiner_select(r);
    }
    j->n_taken = 0;
    j->until_ms = clock_mono_ms(clock_system()) + JOINER_RUN_MS;
    r->flags = SCAN_JOINED;
    r->tags = ~OPERAND_CONTENT;
    r->as_span = true;
    r->assembly = run_assembly(r, NULL);
    r->assembly.output = &j->output;
    if (j->is_searching) {
        r->n_seeds = JOINER_ARCHIVE_TRACES;
        buf_clear(&r->keys);
        archive_pending(r,
                        j->archive_us > 0 ? j->archive_us
                                          : r->now_us - JOINER_STEP_IN_US - 2 * joiner_rest_us(r),
                        joiner_on_archived);
    } else {
        joiner_next(r);
    }
}

void joiner_end(struct query_run *r)
{
    struct joiner *j = &r->engine->warmup.joiner;

    buf_deinit(&j->write.rows);
    keymap_clear(&j->arrivals);
    if (j->is_searching && !archive_is_usable(r)) {
        j->search_ms = clock_mono_ms(clock_system()) + JOINER_RETRY_MS;
    }
}
