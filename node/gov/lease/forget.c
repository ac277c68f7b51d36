/* Accounts of `each` values and of child keys: when nothing of one is out, and its number is never
 * used again, what this node has of it goes, a step a second:
 *
 *   current slot --> retired (retire.c) --> no slots --> not active --> no view has it --> gone */
#include "base/check.h"
#include "node/gov/lease/manager.h"

#define FORGET_A_TICK 1024

static void forget_step(struct gov *g, struct gacct *a)
{
    struct slot *s = lease_cur(a);

    if (s != NULL) {
        atomic_store_explicit(&a->cur, NULL, memory_order_release);
        retire_slot(g, a, s);
        mark_stop(g, s);
    } else if (list_empty(&a->slots)) {
        list_remove(&a->wanted);
        list_remove(&a->active);
        a->is_active = false;
        g->n_active--;
        gacct_unref(a);
    }
}

/* Nobody is served from a frozen account: what is free of it goes back now. */
static void forget_return(struct gov *g, struct gacct *a)
{
    struct slot *s = lease_cur(a);
    struct account_view v;
    i128 free = s != NULL ? mark_free(g, s) : 0;

    if (free > 0 && fsm_account_by_id(consensus_fsm(g->consensus), a->id, &v) == 0 && !v.live) {
        lease_return(g, a, s, free);
        lease_activate(g, a);
    }
}

void forget_look(struct gov *g)
{
    const struct fsm *f = consensus_fsm(g->consensus);
    size_t n = 0;

    LIST_EACH_SAFE (it, &g->active) {
        struct gacct *a = LIST_ENTRY(it, struct gacct, active);
        if (!a->of_child_key && n++ >= FORGET_A_TICK) {
            continue; /* They take turns: lease_items(). Child keys end too quickly for that. */
        }
        if (atomic_load(&a->waiters) > 0 || atomic_load(&a->stray) > 0) {
            continue;
        }
        if (fsm_account_rests(f, a->id)) {
            forget_step(g, a);
        } else {
            forget_return(g, a);
        }
    }
    view_builder_forget(g->builder, f);
}
