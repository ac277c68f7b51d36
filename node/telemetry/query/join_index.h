/* What a node knows about the cluster's traces with spans: which revision of each is current, and
 * which traces are pending because they have none. It is built from the notes of scan_call.h, which
 * may come in any order, and holds only hashes and positions. Does no I/O. */
#ifndef NODE_TELEMETRY_QUERY_JOIN_INDEX_H_
#define NODE_TELEMETRY_QUERY_JOIN_INDEX_H_

#include "base/capacity/memory_budget.h"
#include "node/telemetry/model/keymap.h"
#include "node/telemetry/model/keyset.h"
#include "node/telemetry/scan/marks.h"
#include "node/telemetry/scan/scan_call.h"

#define JOIN_INDEX_TRACES_MAX memory_scaled(4000000)

struct join_trace {
    uint64_t key, team; /* The team is a tangle_key() with an empty trace. */
    uint64_t span_sum;  /* Of the stored spans. */
    uint64_t changed_us;
    uint64_t revision, revision_sum; /* The newest revision, and the span sum that it covers. */
    uint32_t n_spans, n_revisions;
    uint32_t n_attempts; /* The caller's, to write a revision. A new one resets it. */
    uint32_t segment;    /* The index of one that has its spans. */
    /* Internal. */
    uint32_t first_mark; /* Indexes of marks count from 1. */
    uint32_t n_missing;  /* The rows of the revision, less those that were seen. It may wrap. */
    uint32_t n_unplaced; /* Its requests that were not found. */
    uint32_t round;      /* In which the revision was first seen. */
    bool has_summary, is_outdated, is_settled, is_listed;
};
struct join_segment {
    uint64_t id;
    uint64_t end, holes; /* The caller's: how far it has read, and how many rows were gone then. */
    struct marks marks;
    struct buf written; /* marks_write() of the marks, if not `has_changed`. */
    bool has_changed;
};

struct join_index {
    struct buf traces, segments; /* Arrays of these structs. */
    struct buf pending;          /* The indexes of the pending traces, as uint32_t. */
    /* The requests that new revisions have claimed, whose places are needed; and their arrivals. */
    struct keyset unplaced;
    uint64_t unplaced_since_us, unplaced_until_us;
    bool trusts_claims; /* Requests may be in an archive, so a revision counts without them. */
    bool is_writing; /* This node makes revisions of the rows that the index had when it was set. */
    /* Internal. */
    struct buf marks, watches, requests;
    struct buf missed; /* The notes on requests while `is_writing`. */
    struct keymap by_trace, by_segment, by_request, by_start;
    uint32_t free_mark, round;
};

void join_index_init(struct join_index *x);
void join_index_deinit(struct join_index *x);
struct join_segment *join_index_segment(struct join_index *x,
                                        uint64_t id); /* Adds it if it is new. */
struct join_trace *join_index_find(const struct join_index *x, uint64_t key); /* Or NULL. */
void join_index_add(struct join_index *x, struct slice notes);
/* Discards each revision with a row or request that no NOTE_PRESENT among @notes has. The pending
 * traces may have lost spans too, so their keys are appended to @keys, and all their NOTE_SPANS
 * must be added again. */
void join_index_prune(struct join_index *x, struct slice notes, struct buf *keys);
/* Updates the marks and `pending`, after all notes up to some point have been added. */
void join_index_settle(struct join_index *x);
/* Ends `is_writing` once the index has those revisions, and outdates any that missed a request. */
void join_index_review(struct join_index *x);
/* Appends what scan_request.keys needs for the segment @id. */
void join_index_write_marks(struct join_index *x, uint64_t id, struct buf *out);
/* Returns the settled trace that has the request with the tangle_request() @request, or 0. @index
 * is a struct join_index. */
uint64_t join_index_holder(const void *index, uint64_t request);

static inline size_t join_index_n_traces(const struct join_index *x)
{
    return x->traces.n / sizeof(struct join_trace);
}

/* Returns the pending trace @i, or NULL after the last. */
static inline struct join_trace *join_index_pending(const struct join_index *x, size_t i)
{
    const uint32_t *v = (const uint32_t *)(const void *)x->pending.p;

    return i < x->pending.n / sizeof *v ? (struct join_trace *)(void *)x->traces.p + v[i] : NULL;
}

/* Returns the segment with the index @i, or NULL after the last. */
static inline struct join_segment *join_index_segment_at(const struct join_index *x, size_t i)
{
    struct join_segment *v = (struct join_segment *)(void *)x->segments.p;

    return i < x->segments.n / sizeof *v ? v + i : NULL;
}

#endif /* NODE_TELEMETRY_QUERY_JOIN_INDEX_H_ */
