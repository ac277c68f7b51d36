/* A node that was fenced for its silence goes on with the same incarnation and the same counters.
 *
 *   held -- FENCE --> presumed -- the node's next SYNC --> held
 *                        '-- an admin settles it, or it goes back to a customer --> revoked
 *
 * Revoked credit is in none of the window's sums, but the node may still have it. What the node
 * reports as spent of it is posted late, what it returns frees nothing, and the rest is replaced by
 * a new grant. Until none is left, answers have SYNC_REVOKED, so no new request can use it.
 *
 * An admin settles a fenced node's lease of 10 with 4 as spent: 10 are revoked, and 4 of them
 * are excused. The node returns and reports 7 as spent. The first 4 are posted already, so 3 are
 * charged. The other 3 are granted again if the window has room.
 *
 * `cluster settle` states no amount, and posts doubt. What the node reports replaces that. */
#include "base/check.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/lost/lost.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/state/sums.h"

static void resume_lease(struct fsm *f, struct ledger_at *at, struct ledger_lease *l)
{
    ASSERT(l->presumed && !l->in_doubt);
    ledger_lease_remove(f, l); /* This takes it out of the index of presumed leases. */
    l->presumed = false;
    l->presumed_ms = 0;
    sums_resume(f, at, ledger_out(l));
    ledger_lease_put(f, l);
}

void ledger_resume(struct fsm *f, struct slice node)
{
    struct fsm_member m = *fsm_member_find(f, node);
    struct ledger_lease l;
    struct ledger_at at;
    uint64_t acct = 0;
    uint32_t wid = 0;

    ASSERT(m.pub.fenced && m.pub.may_resume && !m.removed);
    lost_gap_close(f, &m, CMD_LOST_NOTHING);
    m.pub.fenced = m.pub.may_resume = false;
    m.pub.resumes++;
    fsm_member_put(f, &m);
    for (bool first = true; ledger_lease_of(f, m.node, m.pub.inc, &acct, &wid, first, &l);
         first = false) {
        if (ledger_open(f, acct, wid, &at)) {
            resume_lease(f, &at, &l);
            ledger_save(f, &at);
        }
    }
}

bool ledger_revoke(struct fsm *f, struct ledger_at *at, const struct ledger_lease *l, i128 excused)
{
    const struct fsm_member *m = fsm_member_by_node(f, l->node);
    struct ledger_lease rest = *l;

    if (m == NULL || !m->pub.may_resume || m->pub.inc != l->inc) {
        return false;
    }
    ASSERT(l->presumed && excused >= 0 && excused <= ledger_out(l));
    sums_release(f, at, ledger_out(l));
    rest.revoked += ledger_out(l);
    rest.excused += excused;
    ledger_lease_put(f, &rest);
    return true;
}

static void resume_reduce(struct ledger_lease *l, i128 amount)
{
    ASSERT(amount >= 0 && amount <= l->revoked);
    l->revoked -= amount;
    l->excused = i128_min(l->excused, l->revoked);
}

void ledger_revoked_report(struct fsm *f, struct ledger_at *at, struct ledger_lease *l,
                           i128 settled, i128 returned)
{
    const i128 excused = i128_min(settled - l->S, l->excused);
    const i128 used = i128_max(excused, settled - l->S - ledger_out(l));
    const i128 unused = i128_min(returned - l->R, l->revoked - used);

    ASSERT(settled >= l->S && returned >= l->R && settled + returned <= l->G);
    if (at->a.prepaid) {
        credit_released_report(f, at, used, excused, unused);
    } else if (used > excused) { /* Others may have been granted that money since. */
        lost_doubt_free(f, at, l->node, used - excused);
        sums_charge(f, at, used - excused, ledger_pool_room(f, at));
    }
    l->S += used;
    l->R += unused;
    l->excused -= excused;
    resume_reduce(l, used + unused);
}

void ledger_revoked_replace(struct fsm *f, struct ledger_at *at, struct ledger_lease *l)
{
    const i128 amount = i128_min(l->revoked, i128_max(0, ledger_pool_room(f, at)));

    if (at->a.prepaid) {
        credit_released_report(f, at, 0, 0, amount);
    }
    sums_grant(f, at, amount);
    resume_reduce(l, amount);
}
