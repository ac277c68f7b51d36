/* A trace with spans is assembled once, and the outcome is stored as a revision: a joined row for
 * each record, with its net usage and its owner, and one for the trace's summary. They lack
 * content, and their kind has ROW_JOINED added. A node evaluates each of them alone. Does no
 * I/O. */
#ifndef NODE_TELEMETRY_MODEL_JOINED_H_
#define NODE_TELEMETRY_MODEL_JOINED_H_

#include "base/levels.h"
#include "node/telemetry/model/statement.h"

#define JOINED_SUMMARY        (ROW_JOINED + ROW_TRACE)
#define JOINED_OF_TRACE_BYTES 8192
/* The bits of row.joined. */
#define JOINED_CALL          1u /* A span joined with `request_id`, as the span. */
#define JOINED_ORPHAN        2u
#define JOINED_OPEN          4u /* A span of a call, whose request may still arrive. */
#define JOINED_TRACE_USER    8u /* These two are inherited. Queries set them as well. */
#define JOINED_TRACE_SESSION 16u
#define JOINED_ABRIDGED      32u /* Messages were left out of its metadata. */

/* The fields that a summary can show, besides its kind, its id and its previews. */
#define JOINED_SUMMARY_TAGS                                                                        \
    (QUERY_BIT(trace) | QUERY_BIT(node) | QUERY_BIT(team) | QUERY_BIT(key) | QUERY_BIT(user) |     \
     QUERY_BIT(session) | QUERY_BIT(name) | QUERY_BIT(code) | QUERY_BIT(why) |                     \
     QUERY_BIT(environment) | QUERY_BIT(release) | QUERY_BIT(tags) | QUERY_BIT(meta) |             \
     QUERY_BIT(source) | QUERY_BIT(trace_name) | QUERY_BIT(project) | QUERY_BIT(agent) |           \
     QUERY_BIT(version) | QUERY_BIT(seen_us) | QUERY_BIT(at_us) | QUERY_BIT(total_us) |            \
     QUERY_BIT(flags) | QUERY_BIT(input_tokens) | QUERY_BIT(output_tokens) |                       \
     QUERY_BIT(cached_tokens) | QUERY_BIT(cost_pusd) | QUERY_BIT(owners) |                         \
     QUERY_BIT(discount_pusd) | QUERY_BIT(markup_pusd) | QUERY_BIT(revision) | QUERY_BIT(joined) | \
     QUERY_BIT(gateway_pusd) | QUERY_BIT(n_spans) | QUERY_BIT(n_errors))

/* What sums of usage read besides the fields that they name. */
#define JOINED_REPEATED                                                                    \
    (QUERY_BIT(repeated_input) | QUERY_BIT(repeated_output) | QUERY_BIT(repeated_cached) | \
     QUERY_BIT(repeated_pusd))

/* Returns what a span with the arrival time @seen_us adds to the `span_sum` of its trace. A
 * revision is current for as long as its sum is that of the stored spans. */
static inline uint64_t joined_span_sum(uint64_t seen_us)
{
    return seen_us * 0x9e3779b97f4a7c15u | 1;
}

static inline struct slice joined_own_user(const struct row *r)
{
    return (r->joined & JOINED_TRACE_USER) != 0 ? SLICE("") : r->user;
}

static inline struct slice joined_own_session(const struct row *r)
{
    return (r->joined & JOINED_TRACE_SESSION) != 0 ? SLICE("") : r->session;
}

/* Makes the `of_trace` for the records of the trace @summary: some of its texts, each followed by
 * the byte 0xff. Returns false if they do not fit that form, so that it can have no revision. */
bool joined_describe(const struct row *summary, struct arena *a, struct slice *ret);
size_t joined_trace_index(unsigned tag); /* Returns the place of that text there, or SIZE_MAX. */
/* @request is the one that @record is or has joined, or NULL. */
void joined_add_record(const struct entity *record, const struct row *request,
                       struct slice of_trace, uint64_t revision, struct buf *out);
/* With an archive, a summary's `request_us` is when the first row of its trace arrived. */
void joined_add_summary(const struct item *summary, uint64_t revision, uint64_t span_sum,
                        struct buf *out);
/* Completes @e from its joined row. @trace receives what trace.FIELD reads, and may be NULL. */
void joined_open(struct entity *e, struct entity *trace);

/* These return whether joined rows have all that is read. */
bool joined_has_operand(const struct operand *o);
bool joined_has_value(const struct operand *o, bool with_scores); /* As a further column. */
bool joined_has_predicate(const struct predicate *p, bool with_scores);
/* For sessions and users, this concerns only what is read of their traces. */
bool joined_has_statement(const struct statement *s, bool with_scores);
/* Returns whether @p is a term on content that an item can match only if one of its rows does. */
bool joined_is_sieve(const struct predicate *p);
/* Returns such a term that every matching item depends on, or NULL. */
const struct predicate *joined_sieve(const struct statement *s);

#endif /* NODE_TELEMETRY_MODEL_JOINED_H_ */
