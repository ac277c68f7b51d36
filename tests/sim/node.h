/* A node of the simulation: its disk and clock, which outlive it, and what lives at present. */
#ifndef TESTS_SIM_NODE_H_
#define TESTS_SIM_NODE_H_

#include "node/gov/gov.h"
#include "node/gov/lease/journal.h"
#include "raft/cluster/consensus.h"
#include "tests/sim/disk.h"
#include "tests/sim/sim.h"

enum node_fate { NODE_DOWN, NODE_UP, NODE_LEAVING };

struct node_client;

struct sim_node {
    unsigned no;
    char name[SIM_NODE_NAME], addr[32];
    char region[8];
    bool is_gateway;
    bool departs; /* When it has stopped, a gateway with another name takes its place. */
    bool was_active, has_released; /* It had an incarnation when it stopped, and has closed it. */
    bool is_timed;                 /* What its raft loop takes is added to cpu_ns. */
    uint64_t cpu_ns;
    uint64_t bytes_to_servers, bytes_to_gateways;
    struct disk disk;
    struct disk old;              /* A copy of it, made some time ago; empty: none. */
    uint64_t old_conf;            /* Index of the membership then. */
    struct journal_meta old_meta; /* What its journal says of its life at most. */
    /* Clock: local = mono_base + (now - true_base) * (1e6 + drift_ppm) / 1e6. */
    struct sim_clock clock;
    uint64_t mono_base_us, true_base_us;
    int64_t drift_ppm, wall_offset_ms;
    uint64_t paused_until_us;
    enum node_fate fate;
    bool leaves; /* The cluster has told it to go. */
    bool gone;   /* It has gone, and does not start before it is added again. */
    uint32_t life;
    uint64_t vote_term; /* The last term in which it said to somebody that he has its vote, */
    unsigned vote_for;  /* and to whom. */
    uint64_t led_term;  /* The last term in which it sent entries, and its life then. */
    uint32_t led_life;
    i128 late_pusd; /* Of money_ended_late(), since clocks.c last killed it. */
    struct rng entropy;
    struct list listeners, streams;
    struct list loops;
    struct sim_event start, stopped;
    char refused[ERRMSG_BYTES_MAX]; /* Why the last start failed. */
    /* This life's. */
    struct db *db;
    struct loop *loop;
    struct loop *worker_loops[SIM_WORKERS];
    struct gov *gov;
    struct consensus *consensus;
    struct gov_worker *workers[SIM_WORKERS];
    struct node_client *clients[SIM_WORKERS];
    unsigned workers_left;
    bool bootstrap;
    uint32_t level;               /* Of features, that this life's program knows. */
    struct permit_store *permits; /* Outlives the process, not the machine. */
    struct live *live;            /* The same. */
    struct crash_record *crash;   /* What it had when it last died (crashes.c). */
    const void *state;            /* Its state machine, to notice when a snapshot replaces it. */
};

struct sim_node *node_new(bool bootstrap);
struct sim_node *node_new_gateway(void);
/* Returns @n, or the server to which that gateway forwards an admin's change. */
struct sim_node *node_for_admin(struct sim_node *n);
/* A gateway that is down gets a new name and an empty disk, and starts soon. */
void node_replace(struct sim_node *n);
void node_start_in(struct sim_node *n, uint64_t us);
/* What was in memory is gone. @power: the others are not told. */
void node_crash(struct sim_node *n, bool power, const char *why);
void node_stop(struct sim_node *n); /* Orderly. */
/* Nobody dials a removed node. If every server has moved since it last heard of them, it cannot
 * learn that it may stop, so the operator ends it. */
void node_end_if_stranded(struct sim_node *n);
void node_forget_permits(
    struct sim_node *n); /* What it has used of rate limits, while it is down. */
/* An empty disk in a node that has gone; it joins like a new one. */
void node_renew(struct sim_node *n);
bool node_is_up(const struct sim_node *n);
bool node_is_leader(const struct sim_node *n);
struct sim_node *node_leader(void); /* The one with the highest term; NULL. */
struct sim_node *node_find(struct slice name);
uint64_t node_local_us(const struct sim_node *n);
void node_set_drift(struct sim_node *n, int64_t ppm);

#endif /* TESTS_SIM_NODE_H_ */
