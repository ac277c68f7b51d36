/* Credit that the ledger has granted and this node never heard of: the reply was lost, and before
 * another came the window ended or the budget was not asked for any more. The replicated state
 * knows it; some of our leases in it are looked at every second, in turns.
 *
 *   no slot, an old window --> a slot that was never current, retired: it goes back whole
 *   no slot, this window ----> the account is active: the next SYNC asks, its reply says G
 *   no slot, only a claim ---> like an old window: the account got a new number during a fence
 *
 * A state that lags may still show what has gone back long ago: it counts when it has applied the
 * last SYNC whose answer we know. */
#include "base/check.h"
#include "node/gov/lease/manager.h"
#include "raft/state/credit/credit.h"

#define LOST_LEASES_A_TICK 256

static void lost_reopen(struct gov *g, struct gacct *a, uint32_t wid, const struct account_node *l)
{
    struct slot *s = slot_new(a->id, wid, g->meta.registered, a->unit);

    s->policy = a->policy;
    s->harvested_ms = loop_now_ms(g->loop);
    s->used_ms = s->harvested_ms;
    s->G = l->S + l->R;
    s->S = l->S;
    s->R = l->R;
    s->wm = l->S;
    s->wm_next = l->S;
    if (g->shared.watermark) {
        (void)slot_learn(s, l->G);
    } else {
        slot_grant(s, l->G);
    }
    list_push_back(&a->slots, &s->link);
    retire_slot(g, a, s);
}

static void lost_lease(struct gov *g, uint64_t acct, uint32_t wid, const struct account_node *l)
{
    struct gacct *a = view_builder_acct(g->builder, acct);
    struct account_view v;
    struct slot *cur;

    if (l->G == l->S + l->R || l->presumed != 0 || (a != NULL && lease_find(a, wid) != NULL) ||
        fsm_account_by_id(consensus_fsm(g->consensus), acct, &v) != 0) {
        return;
    }
    /* A value can end before any view has had it, if the reply to its OPEN was lost. */
    a = view_builder_acct_ref(g->builder, &v);
    cur = atomic_load_explicit(&a->cur, memory_order_relaxed);
    if (wid < (cur != NULL ? cur->wid : v.wid)) {
        lost_reopen(g, a, wid, l);
    }
    lease_activate(g, a);
    gacct_unref(a);
}

/* Without a report, the customer's released credit would stay unproved until the next REGISTER. */
static void lost_claims(struct gov *g, struct fsm *f)
{
    struct account_node l;
    struct account_view v;
    struct slice name;

    for (unsigned i = 0; i < LOST_LEASES_A_TICK; i++) {
        if (!credit_claim_next(f, slice_str(g->name), g->meta.registered, &g->lost_claim, &name,
                               &l)) {
            g->lost_claim = 0;
            return;
        }
        if (fsm_account_by_budget(f, name, &v) == 0) {
            struct gacct *a;

            v.acct = g->lost_claim;
            a = view_builder_acct_ref(g->builder, &v);
            if (list_empty(&a->slots)) {
                lost_reopen(g, a, v.wid, &l);
                lease_activate(g, a);
            }
            gacct_unref(a);
        }
    }
}

void lost_look(struct gov *g)
{
    const struct slice name = slice_str(g->name);
    struct fsm *f = consensus_fsm(g->consensus);
    const struct member *m = fsm_member(f, name);
    bool first = g->lost_acct == 0;
    struct account_node l;

    if (m == NULL || m->inc != g->meta.registered || m->fenced || m->seq < g->told_seq) {
        return;
    }
    if (m->resumes > 0 && m->resumes == g->resumes) { /* No earlier reply can open a slot now. */
        lost_claims(g, f);
    }
    for (unsigned i = 0; i < LOST_LEASES_A_TICK; i++) {
        if (!fsm_lease_next(f, name, m->inc, &g->lost_acct, &g->lost_wid, first, &l)) {
            g->lost_acct = 0;
            g->lost_wid = 0;
            return;
        }
        first = false;
        lost_lease(g, g->lost_acct, g->lost_wid, &l);
    }
}
