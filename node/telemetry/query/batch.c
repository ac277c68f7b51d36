/* Reads a batch of traces in up to three rounds: their rows, the requests and spans elsewhere that
 * may describe the same calls, and the other rows of those spans' traces. With SCAN_JOINED, every
 * span is settled or has been read, so only spans look for partners. A lookup adds a round for the
 * other requests that those spans may describe. */
#include "node/telemetry/formats/pairing.h"
#include "node/telemetry/model/joined.h"
#include "node/telemetry/query/run_i.h"

#define BATCH_SKEW_US 3600000000u /* How far from its span a request may seem to be. */

static void batch_find_rivals(struct query_run *r);

static void batch_on_rows(struct query_run *r, struct shard *s, struct slice data)
{
    (void)s;
    buf_add_slice(&r->rows, data);
    r->round.is_enough = r->rows.full;
}

static void batch_fetch(struct query_run *r, struct scan_request request, const struct keyset *keys,
                        run_step then)
{
    buf_clear(&r->keys);
    keyset_write(keys, &r->keys);
    request.keys = buf_slice(&r->keys);
    request.tags = (uint64_t)r->tags;
    round_select_all(r);
    round_begin(r, &request, batch_on_rows, then);
}

/* A client chooses the ids and times of its spans, so the period does not keep these rows out. */
static void batch_drop_earlier_team(struct query_run *r)
{
    struct slice rest = buf_slice(&r->rows), bytes;
    struct row row;

    r->rows.n = 0;
    for (const char *at = rest.p; row_next(&rest, &bytes) == 1; at = rest.p) {
        if (row_read(bytes, &row) == 0 && row.seen_us >= r->team_since_us) {
            memmove(r->rows.p + r->rows.n, at, (size_t)(rest.p - at));
            r->rows.n += (size_t)(rest.p - at);
        }
    }
}

static void batch_on_scores(struct query_run *r)
{
    if (r->rows.full) {
        run_warn(r, RUN_TOO_LARGE);
    }
    if (r->status != 0) { /* There may be no memory to assemble them. */
        buf_clear(&r->rows);
    }
    /* The archive, or a node that lags behind the log, may not have applied an erasure yet. */
    erasures_filter(authored_erasures(r->by->authored), &r->rows, 0);
    if (r->team_since_us > 0) {
        batch_drop_earlier_team(r);
    }
    r->assembly.traces = &r->batch;
    if (r->assembly.output != NULL) {
        joiner_note_rows(r);
    }
    assembly_run(&r->assembly, buf_slice(&r->rows));
    if ((r->flags & SCAN_RECENT) != 0) {
        archive_exclude(r);
    }
    r->batch_bytes = r->rows.n;
    keyset_clear(&r->batch);
    keyset_clear(&r->partners);
    keymap_clear(&r->span_sums);
    buf_clear(&r->rows);
    r->after_batch(r);
}

static void batch_assemble(struct query_run *r)
{
    if (r->collector.is_completing && r->statement.with_scores) {
        loader_scores_of_rows(r, buf_slice(&r->rows), batch_on_scores);
    } else {
        batch_on_scores(r);
    }
}

static void batch_on_partner_traces(struct query_run *r)
{
    archive_fetch(r, &r->partners,
                  statement_is_lookup(&r->statement) ? batch_find_rivals : batch_assemble);
}

static void batch_on_all_partners(struct query_run *r)
{
    struct slice rest = slice_of(r->rows.p + r->batch_bytes, r->rows.n - r->batch_bytes), bytes;
    struct row row;

    keyset_clear(&r->partners);
    while (row_next(&rest, &bytes) == 1) {
        if (row_read(bytes, &row) != 0 || keyset_has(&r->batch, tangle_trace(&row))) {
            continue;
        }
        if (pairing_is_call(&row)) {
            (void)keyset_add(&r->partners, tangle_trace(&row));
        }
        archive_note(r, &row);
    }
    if (r->partners.n == 0) {
        batch_assemble(r);
    } else {
        batch_fetch(r, (struct scan_request){.op = SCAN_FETCH}, &r->partners,
                    batch_on_partner_traces);
    }
}

static void batch_on_partners(struct query_run *r)
{
    archive_fetch(r, NULL, batch_on_all_partners);
}

static void batch_want_links(struct query_run *r, const struct row *row, tangle_linker links)
{
    uint64_t keys[TANGLE_LINKS_MAX];

    for (size_t n = links(row, keys); n-- > 0;) {
        (void)keyset_add(&r->partners, keys[n] ^ 1);
    }
}

/* Adds the keys that a partner of @row would have, and widens @request to when it has arrived. A
 * span may come any time later, and its clock may be wrong. */
static void batch_want(struct query_run *r, const struct row *row, struct scan_request *request)
{
    const bool is_span = row->kind != ROW_REQUEST;
    const uint64_t start_us = tangle_start_us(row), end_us = tangle_end_us(row);
    const uint64_t first_us = start_us < row->seen_us ? start_us : row->seen_us;
    const uint64_t last_us = end_us > row->seen_us ? end_us : row->seen_us;

    batch_want_links(r, row, tangle_usage);
    batch_want_links(r, row, tangle_minutes); /* With these, the nodes skip blocks. */
    if (row->response_key != 0) {
        (void)keyset_add(&r->partners, tangle_response(row->response_key, !is_span));
    }
    if (!is_span || row->request_id.n > 0) {
        (void)keyset_add(&r->partners, tangle_request(row));
    }
    request->since_us = first_us < request->since_us ? first_us : request->since_us;
    request->until_us = last_us > request->until_us ? last_us : request->until_us;
    request->until_us = is_span ? request->until_us : UINT64_MAX;
}

/* The versions of a span may each have only a part of what finds its request. */
static void batch_want_merged(void *arg, const struct row *row)
{
    struct query_run *r = arg;

    if (pairing_is_call(row) ||
        (row->kind == ROW_REQUEST && (r->round.request.flags & SCAN_JOINED) == 0 &&
         (row->trace.n > 0 || !archive_is_finished(r, tangle_trace(row))))) {
        batch_want(r, row, &r->round.request);
    }
}

static void batch_want_of_span(void *arg, const struct row *row)
{
    if (pairing_is_call(row)) {
        batch_want_merged(arg, row);
    }
}

static void batch_find_partners(struct query_run *r, void (*want)(void *arg, const struct row *row),
                                run_step then)
{
    struct scan_request *request = &r->round.request;

    *request = (struct scan_request){.op = SCAN_PARTNERS, .since_us = UINT64_MAX};
    if (r->archive == NULL || r->assembly.output != NULL) { /* It may have other pending traces. */
        request->flags = r->flags & SCAN_JOINED;
    }
    if (r->statement.source != FROM_REQUESTS) {
        assembly_each(buf_slice(&r->rows), want, r);
    }
    if (r->partners.n == 0) {
        batch_assemble(r);
        return;
    }
    request->since_us -= request->since_us > BATCH_SKEW_US ? BATCH_SKEW_US : request->since_us;
    request->until_us = operand_add(request->until_us, BATCH_SKEW_US);
    r->batch_bytes = r->rows.n;
    batch_fetch(r, *request, &r->partners, then);
}

static void batch_on_rivals(struct query_run *r)
{
    archive_fetch(r, NULL, batch_assemble);
}

/* Seen alone, a request would join a span that prefers another, and then be in neither trace. */
static void batch_find_rivals(struct query_run *r)
{
    keyset_clear(&r->partners);
    batch_find_partners(r, batch_want_of_span, batch_on_rivals);
}

static void batch_on_all_traces(struct query_run *r)
{
    batch_find_partners(r, batch_want_merged, batch_on_partners);
}

static void batch_on_finished(struct query_run *r)
{
    archive_fetch(r, &r->batch, batch_on_all_traces);
}

static void batch_on_traces(struct query_run *r)
{
    const bool writes = r->assembly.output != NULL;
    struct slice rest = r->archive != NULL || writes ? buf_slice(&r->rows) : SLICE(""), bytes;
    struct row row;

    while (row_next(&rest, &bytes) == 1 && row_read(bytes, &row) == 0) {
        const uint64_t trace = tangle_trace(&row);
        const uint64_t sum = keymap_get(&r->span_sums, trace) + joined_span_sum(row.seen_us);

        archive_note(r, &row);
        if (writes && tangle_is_span(row.kind) && sum != 0) {
            keymap_put(&r->span_sums, trace, sum);
        }
    }
    finished_take(r, batch_on_finished);
}

void batch_begin(struct query_run *r, run_step then)
{
    const struct predicate *driver = r->statement.driver;
    const bool by_driver = driver != NULL && driver->operand.field->how == HOW_TRACE;

    r->after_batch = then;
    if (r->batch.n == 0) {
        batch_assemble(r);
        return;
    }
    batch_fetch(r, (struct scan_request){.op = SCAN_FETCH, .flags = by_driver ? SCAN_BY_DRIVER : 0},
                &r->batch, batch_on_traces);
}

static void batch_on_requests(struct query_run *r)
{
    struct slice rest = buf_slice(&r->rows), bytes;
    struct row row;

    while (row_next(&rest, &bytes) == 1 && row_read(bytes, &row) == 0) {
        pass_add(r, tangle_trace(&row));
        archive_note(r, &row);
    }
    if (r->rows.full) {
        run_warn(r, RUN_TOO_LARGE);
    }
    buf_clear(&r->rows);
    keyset_clear(&r->partners);
    batch_begin(r, r->after_batch);
}

void batch_begin_with_requests(struct query_run *r, run_step then)
{
    r->after_batch = then;
    if (r->partners.n == 0) {
        batch_begin(r, then);
        return;
    }
    batch_fetch(r, (struct scan_request){.op = SCAN_PARTNERS, .until_us = UINT64_MAX}, &r->partners,
                batch_on_requests);
}
