/* The deterministic simulator: several nodes of the real program in one thread, under virtual time.
 *
 * Everything that happens is an event in one queue, ordered by (time, number). What the nodes call
 * of base/net, storage and the kernel's entropy is defined here (loop.c, timer.c, mailbox.c,
 * stream.c, listener.c, db.c, wraps.c) and linked before the real libraries; all else is the
 * product's own code, unmodified. Chance comes from one seed. README.md has the drawing. */
#ifndef TESTS_SIM_SIM_H_
#define TESTS_SIM_SIM_H_

#include <setjmp.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/list.h"
#include "base/rng.h"
#include "base/slice.h"

#define SIM_NODES_MAX   64
#define SIM_WORKERS     2
#define SIM_TEXT        256
#define SIM_MS          1000ull
#define SIM_S           1000000ull
#define SIM_NODE_NAME   8
#define SIM_NAME(fault) #fault

/* Kinds of faults, for the table at the end: name, what it is. */
#define SIM_FAULTS(X)                                          \
    X(crash_process, "process killed")                         \
    X(crash_power, "power lost")                               \
    X(crash_all, "power lost on all nodes at once")            \
    X(stop_orderly, "orderly stop and start")                  \
    X(stop_all, "orderly stop of all nodes at once")           \
    X(pause, "node paused (SIGSTOP)")                          \
    X(stall, "one thread of a node stalled")                   \
    X(write_lost, "unsynced write lost by a crash")            \
    X(write_torn, "write torn by a crash")                     \
    X(write_kept, "write durable, completion lost by a crash") \
    X(bit_flip, "bit flipped on disk")                         \
    X(read_error, "EIO on read")                               \
    X(write_error, "EIO on write or sync")                     \
    X(disk_full, "disk full")                                  \
    X(disk_slow, "disk slow")                                  \
    X(disk_stall, "disk stalled")                              \
    X(disk_old, "restart with an old copy of the disk")        \
    X(cut_both, "node isolated")                               \
    X(cut_one_way, "one direction of one link cut")            \
    X(cut_halves, "cluster split")                             \
    X(clog, "link clogged: slow and late")                     \
    X(reset, "connection reset")                               \
    X(frame_lost, "frame lost")                                \
    X(frame_twice, "frame delivered twice")                    \
    X(frame_late, "frame overtaken by later ones")             \
    X(clock_step, "wall clock stepped")                        \
    X(clock_drift, "clock rate changed")                       \
    X(transfer, "leadership transferred")                      \
    X(member_add, "member added")                              \
    X(member_remove, "member removed")                         \
    X(address_change, "server started at a new address")       \
    X(gateway_depart, "gateway stopped and replaced")          \
    X(gateway_vanish, "gateway lost with its disk")            \
    X(gateway_cut, "gateway cut off until it is forgotten")    \
    X(server_absent, "server down until it is replaced")       \
    X(install, "snapshot installed")                           \
    X(limit_change, "budget limit changed under load")         \
    X(upgrade, "node replaced by a newer program")             \
    X(value_back, "value comes back to a budget of its own")   \
    X(child_ceiling, "child key created with a ceiling")       \
    X(child_set_aside, "child key created and set aside")      \
    X(child_repeat, "command about a child key repeated")      \
    X(child_request, "request admitted with a child key")      \
    X(bill_silent, "provider bills and does not say how much") \
    X(bill_free, "provider fails without billing")             \
    X(client_gone, "client leaves; the provider bills in full")

enum sim_fault {
#define X(name, text) SIM_##name,
    SIM_FAULTS(X)
#undef X
        SIM_FAULT_N_
};

struct sim_node;
struct loop;

struct sim_event {
    uint64_t at_us, no;
    size_t place; /* In the queue, from 1; 0: not in it. */
    void (*run)(struct sim_event *e);
    struct sim_node *node; /* NULL: of the world; else dropped when that life is over. */
    struct loop *loop;     /* NULL, or a turn of that loop. */
    uint32_t life;
};

struct sim_clock {
    struct clock clock;
    struct sim_node *node;
};

/* What a seed is about, by its number, so that each kind of fault has its share in every run. */
#define SIM_PROFILES(X)                                           \
    X(mixed, "of everything")                                     \
    X(disks, "crashes between and inside writes, bit flips")      \
    X(members, "members leave, come and are replaced")            \
    X(copies, "old copies of disks are put back")                 \
    X(network, "links that lose, repeat and overtake")            \
    X(leaders, "leaders change, followers fall behind")           \
    X(votes, "elections among few, right before the power fails") \
    X(lives, "lives begin while the last one still speaks")

enum sim_profile {
#define X(name, text) SIM_PROFILE_##name,
    SIM_PROFILES(X)
#undef X
        SIM_PROFILE_N_
};

/* What a seed decides once. */
struct sim_shape {
    enum sim_profile profile;
    unsigned n_nodes; /* Servers, at the beginning. They come first in sim.nodes. */
    unsigned n_gateways;
    unsigned n_voters;   /* 0: three. */
    bool has_preferred;  /* The first server prefers to lead. */
    unsigned n_regions;  /* 0: all are in one. */
    bool elastic;        /* Founded by cluster.expect; addresses change; silence is short. */
    unsigned fleet_usd;  /* The team's limit in a run of fleet.c; otherwise 0. */
    unsigned preset;     /* enum consensus_preset */
    bool datagrams;      /* Frames may be lost, doubled and reordered inside a connection. */
    unsigned watermark;  /* Of 1000 lives, so many have a journal of this mode, others strict. */
    bool members;        /* Membership changes. */
    bool counts;         /* Lease operations in the log: sim.n_lease_ops. */
    bool each;           /* Budgets and limits for every value (each.h). */
    bool prepaid;        /* That budget is prepaid (credit.h). */
    bool children;       /* Child keys (children/children.h). */
    bool children_only;  /* A short run with little other load: --children. */
    bool admin;          /* The operator corrects a budget: --admin. */
    bool plans;          /* Grants, transfers, rollover and a pool: --plans. */
    bool clocks;         /* A run of clocks.c. */
    bool partitions;     /* A run of partitions.c. */
    bool links;          /* A run of links.c, which sets `partitions` too. */
    bool users;          /* Its budgets with `each` are those of users.h. */
    bool each_first;     /* They are there before the first fault. */
    uint64_t passing_us; /* Mean time between two values that come once. */
    bool calm;           /* Only clean stops: exact accounting is checked. */
    uint64_t latency_us; /* One way, typical. */
    uint64_t fault_us;   /* Mean time between two faults. */
    uint64_t faults_us;  /* For so long. */
    uint64_t until_us;   /* Faults end. */
    unsigned frames; /* Of 1000 frames, with datagrams: lost; as many are doubled, and overtaken. */
    uint64_t late_us; /* A doubled or overtaken frame is so late, typically. */
    unsigned snapshot_entries, trailing;
    uint64_t think_us; /* Mean time between two requests on a worker. */
    unsigned crowd;    /* So many users ask once of each worker of the first lives. */
    size_t view_steps; /* Of a view in one go: so few that most take many; 0: the default. */
};

struct sim {
    uint64_t seed, now_us, end_us, n_events, event_no, trace;
    struct rng rng_net, rng_disk, rng_fault, rng_load;
    struct sim_shape shape;
    struct sim_event **queue;
    size_t n_queue, queue_alloc;
    struct sim_node *nodes[SIM_NODES_MAX];
    unsigned n_nodes;
    struct sim_node *cur; /* Whose code runs. */
    jmp_buf died;         /* Leaves the code of a node that has just died. */
    bool healed;          /* No new faults; what is broken is mended. */
    bool verbose;
    bool asked_to_leave;        /* Some member was; the answer may have been lost. */
    bool gateway_lost;          /* One was replaced before it had given its credit back. */
    char failure[SIM_TEXT * 2]; /* "" while all is well. */
    uint64_t counts[SIM_FAULT_N_];
    uint64_t n_requests, n_refused, n_bills, n_writes, n_reads, n_applied, n_lives, n_fenced;
    uint64_t n_lease_ops, log_bytes; /* These two with shape.counts. */
    uint64_t check_ns;               /* Likewise: time that the checks took. */
    unsigned n_names;                /* That gateways have had. */
    unsigned n_crowds;
    int64_t ahead_ms;                       /* Of all wall clocks: each.c. */
    void (*check_more)(struct sim_node *n); /* After each step of a node, or NULL. */
};
extern struct sim sim;

/* sim.c: queue and time */
void sim_init(uint64_t seed);
void sim_at(struct sim_event *e, uint64_t at_us); /* Moves it when it is in the queue. */
void sim_cancel(struct sim_event *e);
/* Runs what is due until @until_us; false when something has failed. */
bool sim_run(uint64_t until_us);
void sim_fail(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void sim_trace(uint64_t x);
uint64_t sim_cpu_ns(void); /* Of this process with shape.counts; otherwise 0. */
void sim_say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void sim_count(enum sim_fault f);
/* Chance. */
bool sim_chance(struct rng *r, unsigned per_mille);
uint64_t sim_between(struct rng *r, uint64_t least, uint64_t most);
uint64_t sim_around(struct rng *r, uint64_t mean); /* Exponential-like: in [0, 4 mean]. */

/* Leaves the node's code for good: it dies now. */
_Noreturn void sim_die(const char *why);

/* loop.c */
void loop_turn_begin(struct loop *l);
void loop_turn_end(struct loop *l);
struct loop *loop_new_of(struct sim_node *n);
void loop_stall(struct loop *l, uint64_t until_us);
uint64_t loop_stalled_until(const struct loop *l);
struct sim_node *loop_node(const struct loop *l);
uint64_t loop_true_us(const struct loop *l, uint64_t local_us); /* World time of a local time. */
/* timer.c */
struct timer;
void timer_wheel_run(struct loop *l);
/* stream.c */
void stream_node_died(struct sim_node *n, bool power);
void stream_reset_some(struct sim_node *a, struct sim_node *b);
/* Accepts on the listener of @fd's connection. */
struct stream_conn;

#endif /* TESTS_SIM_SIM_H_ */
