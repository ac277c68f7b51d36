/* How the leader lends one pool of permits to the nodes that use it. raft/LIMITS.md gives the
 * reasons. Thread: raft. */
#ifndef RAFT_PERMIT_SPLIT_H_
#define RAFT_PERMIT_SPLIT_H_

#include "base/limits.h"
#include "base/list.h"
#include "raft/state/fsm.h"
#include "raft/state/permit.h"

#define PERMIT_NODES_MAX (MEMBERS_MAX + GATEWAYS_MAX)

struct permit_demand { /* What one node has and wants of one pool. */
    struct list link;
    struct slice node;
    uint32_t inc;
    /* Its last report; see struct permit_wish. */
    uint64_t epoch, wished_ms;
    int64_t R, want, used, need, size;
    enum permit_pressure pressure;
    struct permit_release *releases;
    size_t n_releases;
    /* Times; 0: it is not so. */
    uint64_t since_ms;  /* It has been short since then, which is its place in the line. */
    uint64_t asked_ms;  /* Its requests have waited for a decision since then. */
    uint64_t polled_ms; /* It was asked then what it uses, and has not answered. */
    uint64_t told_ms;
    /* A decision. */
    int64_t has, grant; /* What it keeps of its share, and what is added. */
    int64_t fair;       /* What it would have if use could be recalled. */
    int64_t served;     /* Its use, and those of its waiting requests that fit. */
    int64_t target;     /* What it should hold once all returns and grants have happened. */
    int64_t cap;        /* It is to return what is free above this; -1: nothing. */
    int64_t due;        /* The most that it can have now. It refuses requests beyond that. */
    bool is_changed;    /* It should hear of the decision at once. */
    /* Only for a pool with classes (permit_allot.h). */
    struct permit_claim *claims; /* Both have room for PERMIT_CLASSES_MAX, or are NULL. */
    struct permit_allotment *allotments;
    size_t n_claims, n_allotments;
    int64_t unclassed;
    /* Its wish's, and its next grant's. Both have room for PERMIT_TEAMS_MAX, or are NULL. */
    struct permit_team *teams, *others;
    size_t n_teams, n_others;
};

struct permit_supply {
    int64_t usable; /* What the nodes of this decision hold, and what nobody holds. */
    int64_t avail;  /* What nobody holds, including what is being returned. */
    int64_t floor, window_ms;
};

/* Decides for each demand from its wish and `has`. */
void permit_split(struct permit_demand **all, size_t n, const struct permit_supply *supply);

#endif /* RAFT_PERMIT_SPLIT_H_ */
