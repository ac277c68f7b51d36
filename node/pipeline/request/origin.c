#include "node/pipeline/request/origin.h"

#include "node/pipeline/request/borrow.h"
#include "node/telemetry/query/cluster_query.h"
#include "node/telemetry/store/erasures.h"

#define TRACEPARENT_CHARS 55 /* "00-" trace "-" span "-" flags (W3C Trace Context). */
#define TRACE_BYTES_MAX   64

/* The request becomes a child of the client's current span. */
void origin_fill(const struct req *r, struct row *row)
{
    const struct slice v = r->log.traceparent;

    row->id = slice_str(r->record->id);
    row->seen_us = (uint64_t)borrow_wall_ms(r) * 1000;
    row->team = slice_str(r->record->team);
    row->user = r->caller.attribution.user;
    row->session = r->caller.attribution.session;
    if (v.n >= TRACEPARENT_CHARS && v.p[2] == '-' && v.p[35] == '-') {
        row->trace = slice_of(v.p + 3, 32);
        row->parent = slice_of(v.p + 36, 16);
    } else if (r->log.trace.n <= TRACE_BYTES_MAX) {
        row->trace = r->log.trace; /* Later feedback refers to this id. */
    }
}

void origin_write(const struct req *r, struct buf *out)
{
    struct row row = {.kind = ROW_REQUEST};

    origin_fill(r, &row);
    row_add(out, &row);
}

static struct erasures *origin_erasures(const struct req *r)
{
    const struct cluster_query_env *env = r->worker->finder;

    return env != NULL && env->authored != NULL ? authored_erasures(env->authored) : NULL;
}

struct slice origin_unless_erased(const struct req *r, struct slice stored)
{
    struct slice bytes;
    struct row row;

    return row_next(&stored, &bytes) == 1 && row_read(bytes, &row) == 0 &&
                   !erasures_cover(origin_erasures(r), &row)
               ? stored
               : SLICE("");
}

uint64_t origin_epoch(const struct req *r, bool of_any_team)
{
    return erasures_last_of(origin_erasures(r),
                            of_any_team ? SLICE(ERASURE_ALL_TEAMS) : r->caller.key->spec.team);
}
