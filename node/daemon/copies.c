#include "node/daemon/copies.h"

#include "node/daemon/node.h"
#include "node/telemetry/authored/authored.h"
#include "node/telemetry/query/coordinator.h"

#define COPIES_LOOK_MS  500
#define COPIES_START_MS 20 /* Readiness waits for the first answer. */

/* Only a server with a new disk waits for records. Otherwise a long repair could leave no server
 * ready after a restart of all. */
static void copies_on_timer(struct timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, copies.timer);
    struct copies *c = &n->copies;
    bool is_copying = false;

    if (n->cfg.role != CONFIG_ROLE_GATEWAY) {
        c->has_records = c->has_records || n->records == NULL || !records_began_empty(n->records) ||
                         replication_is_repaired(&n->replication);
        is_copying = authored_is_copying(n->authored) || !c->has_records;
    }
    atomic_store(&n->copying, is_copying);
    coordinator_watch(n->finder.engine);
    if (is_copying) {
        timer_start(t, COPIES_START_MS);
    } else {
        timer_start_on_beat(t, COPIES_LOOK_MS);
    }
}

void copies_start(struct node *n)
{
    timer_init(&n->copies.timer, n->loop, copies_on_timer);
    copies_on_timer(&n->copies.timer);
}

void copies_stop(struct node *n)
{
    timer_stop(&n->copies.timer);
}
