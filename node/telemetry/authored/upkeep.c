/* Looks after the store's files: checks them for damage, makes do with what is left when no other
 * node can repair them, and keeps them from filling the disk. */
#include <stdatomic.h>
#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/threads/heartbeat.h"
#include "node/telemetry/authored/authored_i.h"
#include "storage/files.h"

#define UPKEEP_SCRUB_BYTES (2u << 20) /* For each tick. */
#define UPKEEP_SCRUB_MS    86400000
#define UPKEEP_QUEUE_BYTES (32u << 20)
#define UPKEEP_ASIDE_BYTES (1u << 30) /* With less room, a damaged store is not kept. */
/* The least room with which a gateway keeps its copy: what may arrive between two ticks. */
#define UPKEEP_GATEWAY_BYTES (6u << 20)
/* A row is written to the Raft log and to the store, each with a write-ahead log. */
#define UPKEEP_AMPLIFICATION 4

#define UPKEEP_LOST_TEXT                                                                           \
    "This node's datasets and scores were damaged, missing or out of date, and no other node had " \
    "them. Rows may be missing, and deleted ones may be back. Restore a backup or accept this, "   \
    "and then delete authored.lost and authored.damaged in the data directory"

static void upkeep_path(const struct authored *a, const char *name, char ret[FILES_PATH_BYTES])
{
    (void)snprintf(ret, FILES_PATH_BYTES, "%s/authored.%s", a->cfg.data_dir, name);
}

/* --- Thread: authored --- */

void authored_upkeep(struct authored *a)
{
    char path[FILES_PATH_BYTES];
    struct errmsg err = {{0}};
    bool has_lost;

    if (loop_now_ms(a->loop) >= a->scrub_ms) {
        const int rv = rowdb_scrub(a->db, UPKEEP_SCRUB_BYTES, &err);
        authored_check(a, rv < 0 ? rv : 0, &err);
        a->scrub_ms = rv == 0 ? loop_now_ms(a->loop) + UPKEEP_SCRUB_MS : 0;
    }
    if (atomic_load(&a->is_held_elsewhere) && atomic_load(a->cfg.room_bytes) < UPKEEP_ASIDE_BYTES) {
        upkeep_path(a, "damaged", path);
        files_remove(path);
    }
    upkeep_path(a, "lost", path);
    has_lost = files_exist(path);
    metric_add(METRIC_authored_lost, has_lost - a->has_lost);
    a->has_lost = has_lost;
}

int authored_accept_loss(struct authored_job *j, struct errmsg *err)
{
    const struct rowdb_status s = rowdb_status(j->a->db);
    char path[FILES_PATH_BYTES];

    upkeep_path(j->a, "lost", path);
    if (!s.incomplete || files_save(path, SLICE(UPKEEP_LOST_TEXT ".\n")) != 0) {
        return 0;
    }
    LOG_ERROR("datasets and scores are lost", LOG_U64("rows_kept", s.rows),
              LOG_STR("why", UPKEEP_LOST_TEXT));
    authored_check(j->a, rowdb_accept(j->a->db, err), err);
    return 0;
}

static int upkeep_discard(struct authored_job *j, struct errmsg *err)
{
    authored_check(j->a, rowdb_discard(j->a->db, err), err);
    return 0;
}

/* --- Thread: raft --- */

static void upkeep_on_discarded(struct authored_job *j)
{
    mem_free(j);
}

/* No write waits for a gateway's disk, and a gateway can read from the servers. It copies again
 * only if all rows fit with room to spare, so that it does not start over and over. */
void authored_fit_gateway(struct authored *a)
{
    const struct authored_job discard = {.run = upkeep_discard, .done = upkeep_on_discarded};
    const uint64_t room = authored_room(a);

    if (a->cfg.is_gateway && !a->is_given_up && room < UPKEEP_GATEWAY_BYTES &&
        rowdb_status(a->db).bytes > 0) {
        LOG_WARN("datasets and scores do not fit this gateway's disk; it reads them from servers");
        a->is_given_up = true;
        authored_run(a, mem_dup(&discard, sizeof discard));
        return;
    }
    for (size_t i = 0; a->is_given_up && i < ARRAY_LEN(a->peers); i++) {
        const struct authored_peer *p = &a->peers[i];
        a->is_given_up = p->heard_ms == 0 || p->status.state != AUTHORED_COMPLETE ||
                         room < p->status.bytes + UPKEEP_GATEWAY_BYTES;
    }
}

bool authored_is_stalled(const struct authored *a)
{
    return heartbeat_is_stalled(a->heartbeat);
}

/* The log brings changes whether or not the store takes them, so only their senders can stop. */
uint64_t authored_room(const struct authored *a)
{
    if (atomic_load(&a->queued_bytes) > UPKEEP_QUEUE_BYTES && authored_is_stalled(a)) {
        return 0;
    }
    return atomic_load(a->cfg.room_bytes) / UPKEEP_AMPLIFICATION;
}
