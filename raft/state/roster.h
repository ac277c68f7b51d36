/* The index of the members' records, which gives a name by number or by role. Every SYNC and every
 * frame looks one up, and a cluster that autoscales has a thousand records.
 *
 * Names are valid until the index changes, and are "" if there is no such member. */
#ifndef RAFT_STATE_ROSTER_H_
#define RAFT_STATE_ROSTER_H_

#include "raft/table/table.h"

struct roster_entry {
    struct slice name; /* At most NAME_BYTES_MAX. */
    uint32_t node;
    uint64_t raft_id, forgotten_at;
    bool gateway, removed;
};

/* Adds the keys of @e, or removes them. */
void roster_set(struct table *index, const struct roster_entry *e, bool is_there);
struct slice roster_by_node(const struct table *index, uint32_t node); /* Also a removed one. */
struct slice roster_by_raft_id(const struct table *index, uint64_t raft_id);
/* The gateways or the servers, by name. */
struct slice roster_next(const struct table *index, bool gateways, struct slice after);
/* The forgotten members, from the one that was forgotten first. The numbers are those of the one
 * before, or 0. */
struct slice roster_next_forgotten(const struct table *index, uint64_t forgotten_at, uint32_t node);

#endif /* RAFT_STATE_ROSTER_H_ */
