/* Makes a page of traces from the archive's summaries, so that their spans are not read and paired
 * again. A trace whose summary may be outdated, or lacks what the page shows, is assembled. */
#include "node/telemetry/model/joined.h"
#include "node/telemetry/query/run_i.h"

#define FINISHED_BYTES (16u << 20) /* Beyond this, further traces are assembled. */

static bool finished_suffices(const struct query_run *r)
{
    const struct statement *s = &r->statement;
    bool does = r->archive != NULL && s->source == FROM_TRACES && joined_has_statement(s, false);

    if (r->collector.is_completing) {
        return does && !s->with_content && !s->with_spans;
    }
    does = does && (r->flags & SCAN_RANKED) != 0;
    for (size_t i = 0; i < s->n_sort && does; i++) {
        does = joined_has_operand(&s->sort[i].operand);
    }
    return does;
}

static bool finished_find(const struct query_run *r, uint64_t trace, struct row *ret)
{
    const size_t at = keymap_get(&r->summary_at, trace);
    struct slice rest = at > 0 ? slice_of(r->summaries.p + at - 1, r->summaries.n - at + 1)
                               : SLICE(""),
                 bytes;

    return row_next(&rest, &bytes) == 1 && row_read(bytes, ret) == 0;
}

static void finished_note_newest(struct query_run *r)
{
    struct row summary, known;
    struct slice bytes;

    while (r->summaries_read < r->summaries.n) {
        const size_t at = r->summaries_read;
        struct slice rest = slice_of(r->summaries.p + at, r->summaries.n - at);

        if (row_next(&rest, &bytes) != 1 || row_read(bytes, &summary) != 0) {
            return;
        }
        r->summaries_read = r->summaries.n - rest.n;
        if (!finished_find(r, tangle_trace(&summary), &known) ||
            known.revision < summary.revision) {
            keymap_put(&r->summary_at, tangle_trace(&summary), at + 1);
        }
    }
}

/* The nodes may have rows or a revision that wait for their batch. */
static bool finished_is_current(const struct query_run *r, const struct row *summary,
                                bool is_on_nodes)
{
    const struct join_trace *t = join_index_find(&r->engine->refresh.index, tangle_trace(summary));

    return (!is_on_nodes || (t != NULL && t->is_settled && t->revision == summary->revision)) &&
           !erasures_cover(authored_erasures(r->by->authored), summary);
}

static void finished_drop_rows(struct query_run *r)
{
    struct slice rest = buf_slice(&r->rows), bytes;
    struct row row;

    r->rows.n = 0;
    for (const char *at = rest.p; row_next(&rest, &bytes) == 1; at = rest.p) {
        if (row_read(bytes, &row) == 0 && keyset_has(&r->batch, tangle_trace(&row))) {
            memmove(r->rows.p + r->rows.n, at, (size_t)(rest.p - at));
            r->rows.n += (size_t)(rest.p - at);
        }
    }
}

static void finished_collect(struct query_run *r)
{
    struct keyset on_nodes = {.n = 0};
    struct slice bytes;
    struct row row;
    uint64_t trace;

    finished_note_newest(r);
    for (struct slice rest = buf_slice(&r->rows);
         row_next(&rest, &bytes) == 1 && row_read(bytes, &row) == 0;) {
        (void)keyset_add(&on_nodes, tangle_trace(&row));
    }
    buf_clear(&r->keys);
    keyset_write(&r->batch, &r->keys);
    keyset_clear(&r->batch);
    for (struct slice rest = buf_slice(&r->keys); row_numbers(&rest, &trace, 1);) {
        if (finished_find(r, trace, &row) &&
            finished_is_current(r, &row, keyset_has(&on_nodes, trace)) &&
            (!r->collector.is_completing || (row.joined & JOINED_ABRIDGED) == 0)) {
            struct entity e = {.item.row = row};

            joined_open(&e, NULL);
            e.item.row.kind = ROW_TRACE;
            buf_clear(&r->scores.found);
            score_index_of_trace(&r->scores, trace);
            (void)score_index_attach(&r->scores, &r->arena, &e.item);
            collector_add(&r->collector, &e);
        } else {
            (void)keyset_add(&r->batch, trace);
        }
    }
    keyset_clear(&on_nodes);
    finished_drop_rows(r);
    r->after_summaries(r);
}

/* A summary does not know the ids of its spans and requests, by which a score may name it. */
static void finished_on_scores(struct query_run *r)
{
    if (!r->loader.select.has_indirect) {
        finished_collect(r);
    } else {
        r->after_summaries(r);
    }
}

static void finished_complete(struct query_run *r)
{
    struct buf summaries;
    struct row row;
    uint64_t trace;

    finished_note_newest(r);
    buf_init(&summaries, RUN_ROWS_BYTES);
    buf_clear(&r->keys);
    keyset_write(&r->batch, &r->keys);
    for (struct slice rest = buf_slice(&r->keys); row_numbers(&rest, &trace, 1);) {
        if (finished_find(r, trace, &row)) {
            row_add(&summaries, &(struct row){.kind = JOINED_SUMMARY,
                                              .id = row.id,
                                              .trace = row.trace,
                                              .team = row.team});
        }
    }
    loader_scores_of_rows(r, buf_slice(&summaries), finished_on_scores);
    buf_deinit(&summaries);
}

void finished_take(struct query_run *r, run_step then)
{
    struct keyset wanted = {.n = 0};
    uint64_t trace;

    if (!finished_suffices(r)) {
        then(r);
        return;
    }
    r->after_summaries = then;
    if (r->collector.is_completing && r->statement.with_scores) {
        finished_complete(r);
        return;
    }
    buf_clear(&r->keys);
    if (!r->collector.is_completing && r->summaries.n < FINISHED_BYTES) {
        keyset_write(&r->batch, &r->keys);
    }
    for (struct slice rest = buf_slice(&r->keys); row_numbers(&rest, &trace, 1);) {
        const struct join_trace *t = join_index_find(&r->engine->refresh.index, trace);

        if (t == NULL || t->n_spans == 0 || t->is_settled) {
            (void)keyset_add(&wanted, trace);
        }
    }
    archive_summaries(r, &wanted, finished_collect);
    keyset_clear(&wanted);
}
