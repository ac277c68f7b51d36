/* Most rows are a whole record, which the node that has them can filter and count. A row is tangled
 * if it may be only a part of one: it has another version, or it is a request or a span that may
 * describe the same call as another row. For sums of usage, so is a parent with usage, which may
 * repeat that of its children. These hashes find such rows across nodes. Does no I/O. */
#ifndef NODE_TELEMETRY_MODEL_TANGLE_H_
#define NODE_TELEMETRY_MODEL_TANGLE_H_

#include "node/telemetry/model/keyset.h"
#include "node/telemetry/store/query.h"

#define TANGLE_LINKS_MAX 2
/* The two lowest bits of a tangle_identity() are zero, and tangle_family() sets them to these. */
#define TANGLE_HAS_USAGE 2u
#define TANGLE_HAS_CHILD 3u
#define TANGLE_ROLE      3u
/* What tangle_minutes() and tangle_usage() read. */
#define TANGLE_LINK_TAGS                                                          \
    (QUERY_BIT(team) | QUERY_BIT(kind) | QUERY_BIT(at_us) | QUERY_BIT(total_us) | \
     QUERY_BIT(end_us) | QUERY_BIT(input_tokens) | QUERY_BIT(output_tokens))

struct tangle {
    /* The identities that several rows have, and the minutes in which a team has both requests and
     * spans of calls. */
    struct keyset keys;
    bool all; /* Every row counts as tangled. */
};

/* Writes the keys that link @r to other rows, and returns how many. */
typedef size_t (*tangle_linker)(const struct row *r, uint64_t ret[TANGLE_LINKS_MAX]);

/* Returns the key of a team's trace. A request without a trace is one of its own. */
uint64_t tangle_key(struct slice team, struct slice trace);
uint64_t tangle_trace(const struct row *r);
/* Returns the key of a span, or of the span that is a request's parent; otherwise 0. */
uint64_t tangle_identity(const struct row *r);
/* Writes the identity of a span with usage and that of a span's parent, each with its role. A span
 * that is named in both roles is a parent with usage. */
size_t tangle_family(const struct row *r, uint64_t ret[TANGLE_LINKS_MAX]);
/* A request and a span can be partners only if each has a key that differs from one of the other's
 * in just the lowest bit. */
size_t tangle_minutes(const struct row *r, uint64_t ret[TANGLE_LINKS_MAX]);
size_t tangle_usage(const struct row *r, uint64_t ret[TANGLE_LINKS_MAX]);
/* Returns whether one of the tangle_usage() of @r is @wanted. */
bool tangle_is_partner(const struct keyset *wanted, const struct row *r);
bool tangle_has_minute(const struct tangle *t, const struct row *r);
bool tangle_has(const struct tangle *t, const struct row *r);

/* An update without a start time counts from its arrival. */
static inline uint64_t tangle_start_us(const struct row *r)
{
    return r->at_us > 0 ? r->at_us : r->seen_us;
}

static inline uint64_t tangle_end_us(const struct row *r)
{
    return r->end_us > 0 ? r->end_us : tangle_start_us(r) + r->total_us;
}

/* Returns whether a row of @kind is a request or a span. */
static inline bool tangle_is_record(uint64_t kind)
{
    return kind < ROW_TRACE;
}

#endif /* NODE_TELEMETRY_MODEL_TANGLE_H_ */
