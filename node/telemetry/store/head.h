/* A block's header: a summary that lets searches and expiry skip the block without reading it. Does
 * no I/O. */
#ifndef NODE_TELEMETRY_STORE_HEAD_H_
#define NODE_TELEMETRY_STORE_HEAD_H_

#include "node/telemetry/store/bloom.h"

#define HEAD_BYTES_MAX (64u << 20)

struct head {
    uint64_t n, bytes;             /* The row count, and the block's size on disk. */
    uint64_t oldest_us, newest_us; /* The range of arrival times. */
    uint64_t rollup_from;          /* Nonzero in the blocks of sums that earlier versions wrote. */
    bool has_teams;                /* False in headers that older versions wrote. */
    /* The block holds the positions from `from` up to `to` of this segment; 0 if it is in none. */
    uint64_t segment, from, to;
    struct slice kept; /* Once rows were removed, a bit for each position that still has one. */
    struct slice teams, bloom;
};
struct head_team { /* Summarizes a team's rows in the block, except permanent ones. */
    struct slice name;
    uint64_t bytes;                 /* Its share of the block's size on disk. */
    uint64_t oldest_us, content_us; /* Its oldest row, and the oldest with content. */
};

/* Builds the header of a block of @rows that takes @bytes on disk. */
void head_make(struct slice rows, uint64_t bytes, struct buf *out);
void head_write(const struct head *h, struct buf *out);
bool head_read(struct slice s, struct head *ret);
/* Returns the first position from @position on that has a row, or h->to. */
uint64_t head_next_position(const struct head *h, uint64_t position);
/* Consumes the next entry of head.teams. */
bool head_next_team(struct slice *teams, struct head_team *ret);
/* Returns false if no row of the block can match. */
bool head_may_match(const struct head *h, const struct query *q);

#endif /* NODE_TELEMETRY_STORE_HEAD_H_ */
