/* A cluster of real stores and keepers on simulated disks, links and time. */
#ifndef TESTS_UNIT_NODE_PLACEMENT_WORLD_H_
#define TESTS_UNIT_NODE_PLACEMENT_WORLD_H_

#include "base/list.h"
#include "node/telemetry/placement/keeper.h"
#include "tests/unit/node_placement/memory_shelf.h"

#define WORLD_STEP_MS  100
#define WORLD_DELAY_MS 3000 /* records.repair_delay */
#define WORLD_ROWS     8192

struct world_node {
    struct keeper_member member; /* Its id is 0 unless it is a member. */
    char disk[8];
    struct store *store; /* NULL while it is down. */
    struct keeper *keeper;
    struct keeper_status status;
    uint64_t status_ms, tick_ms;
    bool is_cut_off, is_full;
};

struct world_row { /* Its index is its id. */
    char team;
    bool is_request, is_acknowledged;
    uint64_t written_ms;
    unsigned holders; /* A bit for each node, from world_scan(). */
};

struct world {
    struct rng rng;
    uint64_t now_ms, next_id;
    struct world_node nodes[MEMORY_DISKS];
    struct list messages;
    unsigned loss_percent;   /* Of calls and of responses. */
    struct retention *rules; /* The same on all nodes. */
    struct world_row rows[WORLD_ROWS];
    size_t n_rows;
};
extern struct world world;

void world_begin(uint64_t seed);
void world_end(void);
/* Adds a member with an empty disk in the region "r" + @region, and starts it. Team "e" has the
 * residency "r0". */
struct world_node *world_add(unsigned region);
void world_start(struct world_node *n);
void world_crash(struct world_node *n);
void world_remove(struct world_node *n); /* Also erases its disk. */
void world_tell_members(void);           /* Call it after changing a node's member or is_cut_off. */
void world_step(void);
int64_t world_wall_ms(void);

/* Appends a new row that @n has served. */
void world_make_row(const struct world_node *n, char team, bool is_request, struct buf *out);
/* Writes @count requests, or as many spans whose acknowledgement is noted. */
void world_write(struct world_node *n, char team, bool is_request, unsigned count);
void world_write_derived(struct world_node *n, char team, unsigned count);
void world_sweep(struct world_node *n);
void world_scan(void);      /* Sets each row's holders among the running nodes. */
uint64_t world_count(void); /* Counts the requests as a query does, on one copy of each segment. */

#endif /* TESTS_UNIT_NODE_PLACEMENT_WORLD_H_ */
