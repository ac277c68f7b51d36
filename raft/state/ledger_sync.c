/* SYNC at apply: reports and returns are merged by max(), grants are clipped. */
#include "base/check.h"
#include "base/levels.h"
#include "base/plant.h"
#include "raft/state/child/child.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/state/sums.h"
#include "raft/state/usage.h"

/* Cost beyond credit of who never had any. It is what was spent while the budget was a soft one:
 * replicas of before refused it, and the node was never granted anything again. */
static bool ledger_sync_is_odd(const struct fsm *f, const struct ledger_at *at,
                               const struct ledger_lease *l, i128 over)
{
    return over > 0 && l->G == 0 && at->a.mode == SPEC_MODE_HARD && fsm_level(f) < CMD_LEVEL_MODE;
}

/* A node counts what is unconfirmed before it reports the amount, so that count may run ahead. From
 * LEDGER_LEVEL_SUMS on, a report therefore marks no more than it has @posted. The lease takes over
 * as much as its spending has @risen, and leaves the rest to the next report. If a node reports 8
 * as doubt while S rises by 3, then 3 are marked now, and 5 when they arrive in S.
 *
 * Doubt that was reported below its level stays unconfirmed, since it may have been resolved. */
static void ledger_sync_unsure(struct fsm *f, struct ledger_at *at, struct ledger_lease *l,
                               const struct cmd_sync_item *it, i128 risen, i128 posted)
{
    const bool counts_doubt = !at->a.prepaid && fsm_level(f) >= LEDGER_LEVEL_DOUBT;
    const i128 told = i128_max(0, it->unsure - l->unsure);
    const i128 told_doubt = counts_doubt ? i128_max(0, it->doubt - l->doubt) : 0;
    const bool is_limited = fsm_level(f) >= LEDGER_LEVEL_SUMS;
    const i128 taken = is_limited ? i128_min(told, risen) : told;
    const i128 marked = is_limited ? i128_min(taken, i128_max(0, posted)) : told;
    const i128 doubt = i128_min(told_doubt, taken);

    sums_mark(f, at, marked, i128_min(doubt, marked), f->s.now_ms);
    l->unsure += taken;
    l->doubt += doubt + i128_max(0, told_doubt - told);
}

/* Takes over what the node reports of one lease. False when it claims more than it was granted:
 * then nothing of the item counts. */
static bool ledger_sync_report(struct fsm *f, struct ledger_at *at, struct ledger_lease *l,
                               const struct cmd_sync_item *it)
{
    i128 settled = i128_max(l->S, it->S), returned = i128_max(l->R, it->R);
    i128 over = i128_max(l->O, it->O);
    const i128 risen = settled - l->S + over - l->O;
    const i128 cost = at->w.posted - at->w.doubt; /* The report may replace a settlement's doubt. */

    if (PLANTED(returns_as_deltas)) {
        returned = i128_min(l->R + it->R, l->G - settled);
    }
    if (settled + returned > l->G || ledger_sync_is_odd(f, at, l, over)) {
        f->n_faulty++;
        return false;
    }
    if (l->revoked > 0) {
        ledger_revoked_report(f, at, l, settled, returned);
    }
    sums_report(f, at, settled - l->S, returned - l->R, over - l->O);
    if (settled > l->S || over > l->O) {
        ledger_burn_add(f, &at->a, settled - l->S + over - l->O);
        ledger_forecast_warn(f, at);
    }
    l->S = settled;
    l->R = returned;
    l->O = over;
    if (it->unsure > 0 && fsm_level(f) >= CMD_LEVEL_UNSURE) {
        ledger_sync_unsure(f, at, l, it, risen, at->w.posted - at->w.doubt - cost);
    }
    return true;
}

/* Less than the time after which a node reports that a lease has fallen idle. */
#define LEASE_ACTIVE_MS 10000

/* If the node is lost, this tells a lease that requests were using from one that only stood ready.
 * Only a report ends the activity, because a node that is cut off goes on spending. */
static void ledger_sync_activity(const struct fsm *f, struct ledger_lease *l, bool is_used)
{
    if (is_used) {
        l->active_ms = f->s.now_ms;
    } else if (f->s.now_ms - l->active_ms > LEASE_ACTIVE_MS || l->active_ms > f->s.now_ms) {
        l->active_ms = 0;
    }
}

/* @account, @lease: where they are, as far as is known. */
static void ledger_sync_item(struct fsm *f, const struct fsm_member *m,
                             const struct cmd_sync_item *it, bool may_grant,
                             const struct table_place *account, struct table_place *lease)
{
    struct ledger_lease l, old;
    struct ledger_at at;
    bool found, moved, told;
    i128 g;

    ledger_pool_catch_up(f, it->acct, it->wid);
    at.place = *account;
    if (!ledger_open_at(f, it->acct, it->wid, &at)) {
        /* No such account, or a window that is closed: too late, except for a customer. */
        if (m->pub.resumes > 0) {
            credit_claim_report(f, m->node, m->pub.inc, it);
        }
        return;
    }
    l.acct = it->acct;
    l.wid = it->wid;
    l.node = m->node;
    l.inc = m->pub.inc;
    found = ledger_lease_find(f, &l, lease);
    ASSERT(!l.presumed); /* A presumed one means fenced, and fenced was refused. */
    old = l;
    if (!ledger_sync_report(f, &at, &l, it)) {
        return;
    }
    may_grant = may_grant && at.is_cur && at.a.live && at.a.mode == SPEC_MODE_HARD &&
                at.w.end_ms != LEDGER_PENDING;
    if (may_grant && l.revoked > 0) {
        ledger_revoked_replace(f, &at, &l);
    }
    if (may_grant && it->g > 0) {
        g = i128_min(it->g, i128_min(PLANTED(avail_unclipped) ? it->g : ledger_pool_room(f, &at),
                                     LEDGER_G_MAX - l.G));
        l.G += i128_max(0, g);
        sums_grant(f, &at, i128_max(0, g));
        if (g > 0 && spec_is_child(at.a.budget)) {
            ledger_burn_add(f, &at.a, 0); /* A long stream takes more: its value is not idle. */
        }
    }
    if (at.a.mode == SPEC_MODE_HARD && !at.a.prepaid && fsm_level(f) >= CMD_LEVEL_SETTLE) {
        ledger_sync_activity(f, &l, it->busy || l.S > old.S);
    }
    told = it->refused && at.is_cur && !child_is_account(at.a.budget) &&
           ledger_event_refused(f, &at.a, &at.w);
    moved = found ? l.G != old.G || l.S != old.S || l.R != old.R || l.O != old.O ||
                        l.unsure != old.unsure || l.doubt != old.doubt ||
                        l.active_ms != old.active_ms || l.revoked != old.revoked
                  : l.G > 0 || l.O > 0;
    if (moved) {
        ledger_lease_put_at(f, &l, found, lease);
    }
    if (moved || told) {
        ledger_save(f, &at);
    }
}

/* D4: nothing of another incarnation counts. D3: reports and returns count whenever they come. A
 * grant counts once, by the number of the SYNC; number 0 is the leader serving a waiter. */
void ledger_sync(struct fsm *f, const struct cmd_sync *s)
{
    const struct fsm_member *found = fsm_member_find(f, s->node);
    struct ledger_ahead ahead;
    struct fsm_member m;
    bool may_grant;

    if (found == NULL || found->removed || found->pub.inc == 0 ||
        (s->inc != found->pub.inc && !PLANTED(no_incarnation))) {
        return;
    }
    if (found->pub.fenced) {
        if (!found->pub.may_resume || (s->seq == 0 && s->n_cells == 0)) {
            return; /* The leader's own grant is no sign of life. */
        }
        ledger_resume(f, s->node);
        found = fsm_member_find(f, s->node);
    }
    may_grant = s->seq == 0 || s->seq > found->pub.seq;
    if (s->seq > found->pub.seq) {
        m = *found;
        m.pub.seq = s->seq;
        m.pub.heard_ms = fsm_level(f) >= LEDGER_LEVEL_RESUME ? f->s.now_ms : 0;
        fsm_member_put(f, &m);
        found = fsm_member_find(f, s->node);
    }
    for (size_t i = 0; i < s->n_items; i++) {
        size_t at = i % TABLE_FIND_MAX, left = s->n_items - i;
        if (at == 0) {
            ledger_look_ahead(f, found->node, found->pub.inc, s->items + i,
                              left < TABLE_FIND_MAX ? left : TABLE_FIND_MAX, &ahead);
        }
        ledger_sync_item(f, found, &s->items[i], may_grant, &ahead.accounts[at], &ahead.leases[at]);
    }
    (void)usage_merge(f, found->node, s->inc, s->cells, s->n_cells);
}
