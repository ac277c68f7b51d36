/* Rate limits as permits that circulate. A limit of L per window W is a pool of L
 * permits; nodes hold shares of it:
 *
 *      T = G - R of every share,   sum of T <= L,   floor <= T
 *
 * A permit that was used at time t is usable again, at the same node, when t + W has passed; only
 * free ones are given back (R) or cut off. So in every interval of length W each permit is used at
 * most once; the node's next life counts on from what this one has used (PERMIT_MOVE). What a node
 * holds above its floor it may use only while it hears from a leader (or a little longer,
 * PERMIT_TTL_MS): a leader that has not heard from it for that long and a window more cuts the
 * share down to its floor, under a new epoch. Slots of a concurrency limit are cut when the node
 * is fenced. The floor never ends by time.
 *
 * Pools and shares are state of the log (struct permit_pool, permit_share); who gets how much is
 * the leader's soft policy (permit_policy.h). */
#ifndef RAFT_PERMIT_H_
#define RAFT_PERMIT_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/slice.h"
#include "raft/command/ops.h"
#include "raft/command/spec.h"

#define PERMIT_TTL_MS        5000  /* A share above its floor may be used for so long unheard. */
#define PERMIT_SLACK_MS      12000 /* On top: elections, pauses, connecting. */
#define PERMIT_REGISTER_MS   10000 /* Requests of a closed life end within it. */
#define PERMIT_DRIFT_PPM     200   /* Clocks go by so much too fast or too slow at most. */
#define PERMIT_FLOOR_PERCENT 30    /* Of a limit, over all nodes. */

struct permit_pool {
    /* KIND_LIMIT; KIND_PROVIDER: what that provider takes; KIND_MODEL, "provider/model": what its
     * answers say that it takes of that model. */
    enum kind owner;
    enum meter meter;
    struct slice name;
    struct slice key;
    int64_t limit;
    bool live; /* Its limit exists; else it is kept until the last share is gone. */
};
struct permit_share {
    struct slice pool; /* Key. */
    uint32_t node, inc;
    uint64_t epoch; /* Index of the entry that began or cut it: what was said before is void. */
    uint64_t ver;   /* Index of the entry that last changed it. */
    int64_t G, R, floor;
};

static inline int64_t permit_size(const struct permit_share *s)
{
    return s != NULL ? s->G - s->R : 0;
}

/* "kind meter name 0"; @out holds PERMIT_KEY_BYTES. */
struct slice permit_key(char *out, enum kind owner, enum meter meter, struct slice name);
/* The parts of a key; Q_EPROTO. */
int permit_key_parts(struct slice key, enum kind *ret_owner, enum meter *ret_meter,
                     struct slice *ret_name);
bool permit_key_is_instance(struct slice key); /* It is of one value of a limit with `each`. */
int64_t permit_window_ms(enum meter m);        /* 0: concurrency. */
const char *permit_meter_name(enum meter m);   /* "requests_per_minute" */
/* The amounts of a budget's unit that it counts; UNIT_REQUESTS for concurrency. */
enum unit permit_unit(enum meter m);

/* --- reading the state --- */
struct fsm;
const struct permit_pool *permit_pool_get(const struct fsm *f, struct slice key);
const struct permit_pool *permit_pool_next(const struct fsm *f, const struct permit_pool *after);
/* The same for only those of KIND_MODEL. */
const struct permit_pool *permit_learned_next(const struct fsm *f, const struct permit_pool *after);
const struct permit_share *permit_share_get(const struct fsm *f, struct slice pool,
                                            struct slice node, uint32_t inc);
/* Of one pool. */
const struct permit_share *permit_share_next(const struct fsm *f, struct slice pool,
                                             const struct permit_share *after);
/* The node's name, and whether the life that holds it is the present one. */
struct slice permit_share_owner(const struct fsm *f, const struct permit_share *s, bool *ret_lives);
int64_t permit_held(const struct fsm *f, struct slice pool);
int64_t permit_floor(const struct fsm *f, int64_t limit); /* Of each node that uses it. */

/* Walks over the shares by node, incarnation and group, and stays valid when the state changes.
 * The shares of a group have the same window, and are all above their floors or all at them, so
 * they end at the same time. A zeroed cursor stands before the first share. */
#define PERMIT_GROUP_BYTES 9
struct permit_cursor {
    char key[PERMIT_GROUP_BYTES + PERMIT_KEY_BYTES];
    size_t n;
};
/* Returns a cursor before the shares of incarnation @inc of @node, which must be a member. */
struct permit_cursor permit_cursor_at(const struct fsm *f, struct slice node, uint32_t inc);
/* Returns NULL after the last share of the last node. */
const struct permit_share *permit_cursor_next(const struct fsm *f, struct permit_cursor *c);
/* Passes over the rest of the group of the share that was returned last. */
void permit_cursor_skip_group(struct permit_cursor *c);

/* Grants incarnation @inc of @node a first share of each rate of @limit, out of what is free, for a
 * request that expects to take @tokens (0: unknown). A node that has a share gets nothing. Only for
 * the state machine, while it applies the command that opens an instance of a limit. */
void permit_open(struct fsm *f, struct slice limit, struct slice node, uint32_t inc,
                 int64_t tokens);

#define PERMIT_LEARNED_MAX 1024 /* Pools that answers have told of; more are not learned. */
#define PERMIT_WISHES_MAX  1024 /* In one message: so much fits into a frame. */

/* --- what nodes and the leader say to each other; lost and repeated ones are harmless --- */
#define PERMIT_CLASSES_MAX 32 /* Of one pool. */

/* A class is one of a provider's `shares`. The state does not know of classes (raft/LIMITS.md). */
struct permit_claim { /* What one class wants on one node. */
    uint64_t id;
    int64_t priority, guaranteed, unlent; /* Its terms. @unlent is in percent of the guarantee. */
    int64_t used;
    int64_t need;    /* What its requests wait for, or were refused lately. */
    int64_t ahead;   /* What it expects to use beyond both. */
    int64_t largest; /* Its largest request. */
};
/* Of a class in the whole cluster. */
enum permit_standing {
    PERMIT_ENTITLED,  /* It wants less than its guarantee. */
    PERMIT_BORROWING, /* It has all that it wants. */
    PERMIT_DEFERRED,  /* It is held to its allotment until permits have come back. */
    PERMIT_DENIED     /* It is held to its allotment, and wants more than it will get. */
};
struct permit_allotment { /* What one class may use on one node. */
    uint64_t id;
    int64_t assured; /* The part of @allotted that is within the guarantee. */
    int64_t allotted;
    enum permit_standing standing;
};

#define PERMIT_TEAMS_MAX  128  /* Of one pool on one node. */
#define PERMIT_TEAM_SCALE 1024 /* `served` counts in such parts of a permit. */
#define PERMIT_TEAM_BURST 12
#define PERMIT_TEAM_MOST  (INT64_MAX / 4)
struct permit_team { /* What a team gets of the class @id. */
    uint64_t id, team;
    int64_t served; /* Lately. A wish has the node's own, and a grant that of all other nodes. */
    int64_t need;   /* In a wish: what its lines wait for, */
    int64_t burst;  /* and `served` over one part in PERMIT_TEAM_BURST of a rate's window. */
    bool is_held;   /* In a grant: its line must not take what is allotted for other teams. */
};

enum permit_pressure {
    PERMIT_UNREPORTED, /* No node sends it. */
    PERMIT_CALM,
    PERMIT_REFUSING, /* It has been refusing requests for a while. */
    PERMIT_QUEUEING  /* Requests wait in a queue. */
};
#define PERMIT_RELEASES_MAX 64
struct permit_release { /* So many used permits are free again after that time. */
    uint64_t after_ms;
    int64_t n;
};
struct permit_wish { /* node -> leader */
    struct slice pool;
    uint64_t epoch;
    int64_t R;    /* Given back, cumulative in the epoch. */
    int64_t want; /* Wanted in all; 0: nothing. */
    const struct permit_claim *claims;
    size_t n_claims;
    int64_t unclassed; /* With claims: what is in use by no class, as after a restart. */
    int64_t used;      /* It may be more than the node holds. */
    int64_t need;      /* What its requests wait for. */
    int64_t size;      /* The smallest of those or, if none waits, a large recent request. */
    enum permit_pressure pressure;
    const struct permit_release *releases; /* The earliest first. */
    size_t n_releases;
    const struct permit_team *teams;
    size_t n_teams;
};
struct permit_ask {
    struct slice node;
    uint32_t inc;
    uint64_t seq;
    struct permit_wish *wishes;
    size_t n;
};
#define PERMIT_UNDECIDED (-1)
#define PERMIT_POLL      (-2) /* Undecided, and the node is to send its wish at once. */
struct permit_grant {         /* leader -> node */
    struct slice pool;
    uint64_t epoch, ver;
    int64_t G, floor;
    int64_t cap;       /* Give back what is free of more than that; -1: no need. */
    int64_t due;       /* The most that it can have now, or one of the two above. */
    int64_t elsewhere; /* What nobody holds, and what other nodes hold but do not use. */
    const struct permit_allotment *allotments;
    size_t n_allotments;
    /* When the cluster has room for the wish's `size` again. Zero if it has now, or nobody
     * knows. */
    struct permit_release next;
    const struct permit_team *teams;
    size_t n_teams;
};
struct permit_answer {
    uint32_t inc;
    uint64_t seq; /* 0: sent unasked. */
    struct permit_grant *grants;
    size_t n;
    /* In a reply: the leader's applied index, which every cut of the node's shares is at or below.
     * 0 from an older program. */
    uint64_t applied;
};

#endif /* RAFT_PERMIT_H_ */
