/* Cost under a soft budget that was settled while this node had no slot of its window. The manager
 * puts it into the slot that comes, and tells the journal in the name of no worker. */
#include "base/check.h"
#include "base/mem.h"
#include "node/gov/lease/manager.h"

struct stray_write {
    struct db_write write;
};

static void stray_durable(struct db_write *w)
{
    mem_free(CONTAINER_OF(w, struct stray_write, write));
}

void stray_gather(struct gov *g, struct gacct *a, struct slot *s)
{
    int64_t unsure = 0, cost = s->retired ? 0 : gacct_stray_take(a, &unsure);
    struct stray_write *w;

    if (cost == 0) {
        return;
    }
    slot_add_over(s, cost);
    slot_add_unsure(s, unsure, 0);
    s->stray += cost;
    w = mem_zalloc(sizeof *w);
    w->write.batch = batch_new();
    w->write.reply = g->mailbox;
    w->write.cb = stray_durable;
    journal_put_over(w->write.batch, s->inc, JOURNAL_NO_WORKER, s->acct, s->wid,
                     &(struct journal_over){.over = s->stray});
    db_write(g->shared.db, &w->write);
}
