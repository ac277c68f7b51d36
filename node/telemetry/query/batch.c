/* Reads a batch of traces in up to three rounds: their rows, the requests and spans elsewhere that
 * may describe the same calls, and the other rows of those spans' traces. */
#include "node/telemetry/formats/pairing.h"
#include "node/telemetry/query/run_i.h"
#include "node/telemetry/store/erasures.h"

#define BATCH_EARLY_US 60000000u   /* How long before its end a partner may arrive. */
#define BATCH_LATE_US  3600000000u /* And how long after. */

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

static void batch_assemble(struct query_run *r)
{
    if (r->rows.full) {
        run_warn(r, RUN_TOO_LARGE);
    }
    /* The archive, or a node that lags behind the log, may not have applied an erasure yet. */
    erasures_filter(authored_erasures(r->by->authored), &r->rows, 0);
    if ((r->flags & SCAN_RECENT) != 0) {
        archive_exclude(r);
    }
    r->assembly.traces = &r->batch;
    assembly_run(&r->assembly, buf_slice(&r->rows));
    r->batch_bytes = r->rows.n;
    keyset_clear(&r->batch);
    keyset_clear(&r->partners);
    buf_clear(&r->rows);
    r->after_batch(r);
}

static void batch_on_partner_traces(struct query_run *r)
{
    archive_fetch(r, &r->partners, batch_assemble);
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

/* Adds the keys that a partner of @row would have. Returns whether there are any. */
static bool batch_want(struct query_run *r, const struct row *row, tangle_linker links)
{
    uint64_t keys[TANGLE_LINKS_MAX];
    const size_t n = links(row, keys);

    for (size_t i = 0; i < n; i++) {
        (void)keyset_add(&r->partners, keys[i] ^ 1);
    }
    return n > 0;
}

static void batch_on_all_traces(struct query_run *r)
{
    struct scan_request request = {.op = SCAN_PARTNERS, .since_us = UINT64_MAX};
    struct slice rest = r->may_pair ? buf_slice(&r->rows) : SLICE(""), bytes;
    struct row row;

    while (row_next(&rest, &bytes) == 1) {
        if (row_read(bytes, &row) == 0 && batch_want(r, &row, tangle_usage)) {
            const uint64_t end_us = tangle_end_us(&row);

            (void)batch_want(r, &row, tangle_minutes); /* With these, the nodes skip blocks. */
            request.since_us = end_us < request.since_us ? end_us : request.since_us;
            request.until_us = end_us > request.until_us ? end_us : request.until_us;
        }
    }
    if (r->partners.n == 0) {
        batch_assemble(r);
        return;
    }
    request.since_us -= request.since_us > BATCH_EARLY_US ? BATCH_EARLY_US : request.since_us;
    request.until_us = operand_add(request.until_us, BATCH_LATE_US);
    r->batch_bytes = r->rows.n;
    batch_fetch(r, request, &r->partners, batch_on_partners);
}

static void batch_on_traces(struct query_run *r)
{
    struct slice rest = r->archive != NULL ? buf_slice(&r->rows) : SLICE(""), bytes;
    struct row row;

    while (row_next(&rest, &bytes) == 1) {
        if (row_read(bytes, &row) == 0) {
            archive_note(r, &row);
        }
    }
    archive_fetch(r, &r->batch, batch_on_all_traces);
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
