/* A worker may draw on a slot up to its ceiling, which the manager computes from its copy of the
 * ledger:
 *
 *   ceiling = booked + max(0, min(overdraft_per_node - unbooked, left - unreported))
 *
 * `booked` is what the ledger has of this slot's draws, and `unbooked` what it lacks of other
 * windows' draws. `left` is the limit less what is posted, or presumed of other nodes, and
 * `unreported` is the use of this node's lease that the ledger lacks.
 *
 * With an overdraft of 5 USD, of which yesterday's window has 1 unbooked, the node may draw 4.
 * If 96 of the limit of 100 are posted, and it has used 2 more of its lease, it may draw only 2. */
#include "node/gov/lease/overdraft.h"

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/lease/each/unbooked.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/survey/survey.h"
#include "node/gov/lease/worker.h"
#include "raft/state/ledger.h"

/* An overdraft opens after this part of the wait for a leader. Most elections are over by then, and
 * a request that arrived when the leader fell silent is still waiting. */
#define OVERDRAFT_LEADERLESS_PERCENT 25
/* The same if a leader is known and does not answer. It may only be slow. */
#define OVERDRAFT_UNANSWERED_PERCENT 75
#define OVERDRAFT_SLACK_MS           20

struct overdraft_draws {
    size_t n;
    struct overdraft_draw {
        const struct view_budget *budget;
        struct slot *slot;     /* It is drawn on this, */
        struct charge *charge; /* or for a value of `each` on this. */
        bool is_journaled;
        int64_t amount;    /* The part of the reservation that is drawn. */
        int64_t journaled; /* The part of that which the worker's totals have. */
    } of[PATH_BUDGETS_MAX];
};

struct overdraft_request { /* From a worker to the manager. */
    struct letter letter;
    struct gov *gov;
    struct gacct *acct; /* A reference. */
    i128 amount;        /* The budget's `overdraft_per_node`. */
};

bool overdraft_is_due(const struct gov_shared *shared)
{
    const uint64_t at_us = atomic_load(&shared->overdraft_us);

    return at_us != 0 && clock_mono_us(shared->clock) >= at_us;
}

bool gov_is_cut_off(const struct gov_worker *w)
{
    return overdraft_is_due(w->shared);
}

/* Whether @s has had a ceiling in this outage. */
static bool overdraft_was_opened(const struct gov_shared *shared, const struct slot *s)
{
    return atomic_load(&s->overdraft.until_us) >= atomic_load(&shared->overdraft_us);
}

/* --- the manager --- */

/* The account's present window, which the ledger cannot begin without a quorum. */
struct overdraft_window {
    uint32_t wid;
    int64_t ends_in_ms; /* INT64_MAX: never. */
    i128 left;          /* Of the limit, as far as this node's copy of the ledger knows. */
};

static bool overdraft_window(const struct gov *g, const struct account_view *v,
                             struct overdraft_window *ret)
{
    const struct fsm *f = consensus_fsm(g->consensus);
    const int64_t now_ms = (int64_t)consensus_now_ledger_ms(g->consensus);
    int64_t end_ms = v->ends_at_ms;
    struct ledger_account a;

    ret->wid = v->wid;
    if (end_ms != 0 && now_ms >= end_ms &&
        (!ledger_account(f, v->acct, &a) || !ledger_window_at(f, &a, now_ms, &ret->wid, &end_ms))) {
        return false;
    }
    ret->ends_in_ms = end_ms != 0 ? end_ms - now_ms : INT64_MAX;
    ret->left = now_ms < v->override_until_ms ? v->stated : v->base;
    if (ret->wid == v->wid) { /* Only the ledger knows what carries, or outlasts a grant's end. */
        const bool is_stale = v->changes_at_ms > 0 && now_ms >= v->changes_at_ms;
        const struct ledger_terms terms = {v->terms.carry, is_stale ? -v->cuts : v->terms.grants};

        ret->left = ledger_amount(ret->left, &terms) - v->posted - v->presumed;
    }
    return ret->ends_in_ms > 0;
}

/* Returns the slot of @window, which is opened if no grant has done that, or NULL. */
static struct slot *overdraft_slot(struct gov *g, struct gacct *a,
                                   const struct overdraft_window *window)
{
    struct slot *s = lease_cur(a);

    if (s != NULL && s->wid == window->wid) {
        return s;
    }
    if ((s != NULL && s->wid > window->wid) || lease_find(a, window->wid) != NULL) {
        return NULL;
    }
    s = lease_open(g, a, window->wid);
    if (window->ends_in_ms != INT64_MAX) {
        atomic_store(&s->deadline_us, loop_now_us(g->loop) + (uint64_t)window->ends_in_ms * 1000);
    }
    return s;
}

static struct account_node overdraft_lease(const struct gov *g, const struct slot *s)
{
    struct account_node lease;

    return fsm_lease(consensus_fsm(g->consensus), s->acct, s->wid, slice_str(g->name), s->inc,
                     &lease)
               ? lease
               : (struct account_node){.inc = s->inc};
}

/* Returns how much of the slot's overdraft the ledger has. A settlement adds to the overrun first,
 * so reading in the other order can only understate that. */
static i128 overdraft_booked(const struct gov *g, const struct slot *s)
{
    const i128 spent = atomic_load(&s->overdraft.spent);

    return i128_max(0, spent - i128_max(0, slot_over(s) - overdraft_lease(g, s).O));
}

/* Returns what earlier windows have drawn and not booked. They can draw no more afterwards. */
static i128 overdraft_close_others(const struct gov *g, struct gacct *a, const struct slot *s)
{
    i128 unbooked = 0;

    LIST_EACH (it, &a->slots) {
        struct slot *other = LIST_ENTRY(it, struct slot, link);
        if (other != s) {
            const i128 booked = overdraft_booked(g, other);
            atomic_store(&other->overdraft.ceiling, 0);
            unbooked += i128_max(0, atomic_load(&other->overdraft.used) - booked);
        }
    }
    return unbooked;
}

static bool overdraft_lease_is_usable(const struct gov_shared *shared, const struct slot *s)
{
    return clock_mono_us(shared->clock) < atomic_load(&shared->fresh_until_us) &&
           !atomic_load(&s->is_blocked);
}

/* This node knows better than its fence. */
i128 overdraft_lease_use(const struct gov *g, const struct slot *s, bool may_use)
{
    const struct account_node lease = overdraft_lease(g, s);
    const i128 unused = may_use && overdraft_lease_is_usable(&g->shared, s) ? 0 : mark_free(g, s);

    return i128_max(0, s->G - s->R - unused - lease.S) - lease.presumed;
}

/* A budget that is known to be spent stays spent, so the ceiling is also within what is left. */
static bool overdraft_open(struct gov *g, struct gacct *a, i128 amount)
{
    struct overdraft_window window;
    struct account_view v;
    i128 room;
    struct slot *s;

    if (g->sm.state != GOV_STATE_ACTIVE ||
        fsm_account_by_id(consensus_fsm(g->consensus), a->id, &v) != 0 || !v.live || v.pending ||
        !overdraft_window(g, &v, &window)) {
        return false;
    }
    ASSERT(!a->policy->is_prepaid && !a->policy->is_in_tree);
    lease_activate(g, a);
    s = overdraft_slot(g, a, &window);
    if (s == NULL) {
        return false;
    }
    if (!overdraft_was_opened(&g->shared, s)) {
        LOG_WARN("no quorum: requests may use the budget's overdraft",
                 LOG_SLICE("budget", v.budget));
    }
    room = i128_min(amount - overdraft_close_others(g, a, s),
                    window.left - overdraft_lease_use(g, s, false));
    atomic_store(&s->overdraft.ceiling,
                 (int64_t)MIN(overdraft_booked(g, s) + i128_max(0, room), SLOT_OUT_MAX));
    atomic_store(&s->overdraft.until_us,
                 loop_now_us(g->loop) +
                     (uint64_t)MIN(OVERDRAFT_CEILING_MS, window.ends_in_ms) * 1000);
    return true;
}

/* Returns whether the account's current slot has a ceiling that is up to date. The first of a burst
 * of requests wakes the workers for all of them. */
static bool overdraft_refresh(struct gov *g, struct gacct *a, i128 amount)
{
    const struct slot *s = lease_cur(a);

    if (!overdraft_is_due(&g->shared)) {
        return false;
    }
    if (s == NULL || loop_now_us(g->loop) >= atomic_load(&s->overdraft.until_us)) {
        if (!overdraft_open(g, a, amount)) {
            return false;
        }
        gov_ping_workers(g, gov_deliver_retry);
    }
    return true;
}

static void overdraft_deliver_request(struct letter *l)
{
    struct overdraft_request *q = CONTAINER_OF(l, struct overdraft_request, letter);

    (void)overdraft_refresh(q->gov, q->acct, q->amount);
    gacct_unref(q->acct);
    mem_free(q);
}

static void overdraft_on_due(struct timer *t)
{
    gov_ping_workers(CONTAINER_OF(t, struct gov, overdraft_due), gov_deliver_retry);
}

void overdraft_init(struct gov *g)
{
    timer_init(&g->overdraft_due, g->loop, overdraft_on_due);
}

/* Only an answer cancels this, so a link that flaps or works one way keeps no overdraft closed. */
static void overdraft_open_after(struct gov *g, uint64_t percent)
{
    const uint64_t ms = g->shared.permits.leader_wait_ms * percent / 100;
    const uint64_t at_us = clock_mono_us(g->shared.clock) + ms * 1000;
    const uint64_t was_us = atomic_load(&g->shared.overdraft_us);

    if (was_us == 0 || at_us < was_us) {
        atomic_store(&g->shared.overdraft_us, at_us);
        /* The loop's time is that of the turn's start, so the timer may be a little early. */
        timer_start(&g->overdraft_due, ms + OVERDRAFT_SLACK_MS);
    }
}

void overdraft_on_leader(struct gov *g, bool known)
{
    if (!known) {
        overdraft_open_after(g, OVERDRAFT_LEADERLESS_PERCENT);
    }
}

void overdraft_on_sync(struct gov *g)
{
    overdraft_open_after(g, OVERDRAFT_UNANSWERED_PERCENT);
}

void overdraft_on_answer(struct gov *g)
{
    if (atomic_load(&g->shared.leaderless_us) == 0) {
        atomic_store(&g->shared.overdraft_us, 0);
        timer_stop(&g->overdraft_due);
        if (g->sync.unanswered != 0) {
            overdraft_on_sync(g);
        }
    }
}

/* --- sizing --- */

static struct overdraft_state overdraft_state(const struct gov_shared *shared,
                                              const struct view_budget *b)
{
    const struct slot *s = atomic_load(&view_budget_acct(b)->cur);
    i128 ceiling;

    if (b->spec.of.n > 0) {
        return unbooked_state(shared, b);
    }
    if (s == NULL) {
        return (struct overdraft_state){.unspent = b->spec.overdraft};
    }
    ceiling = atomic_load(&s->overdraft.ceiling);
    return (struct overdraft_state){
        .is_open = overdraft_was_opened(shared, s),
        .is_current = clock_mono_us(shared->clock) < atomic_load(&s->overdraft.until_us),
        .unspent = overdraft_was_opened(shared, s) ? ceiling - atomic_load(&s->overdraft.spent)
                                                   : b->spec.overdraft,
        .unused = ceiling - atomic_load(&s->overdraft.used)};
}

/* A request takes all of its bound from the lease, or all from the overdraft. */
static i128 overdraft_or_lease(const struct gov_shared *shared, const struct view_budget *b,
                               i128 amount)
{
    const struct slot *s = atomic_load(&view_budget_acct(b)->cur);

    return i128_max(amount, s != NULL && overdraft_lease_is_usable(shared, s) ? slot_soon(s) : 0);
}

i128 overdraft_room(const struct gov_worker *w, const struct view_budget *b, i128 left)
{
    if (b->spec.overdraft == 0 || !overdraft_is_due(w->shared)) {
        return left;
    }
    return i128_min(left, overdraft_or_lease(w->shared, b, overdraft_state(w->shared, b).unspent));
}

bool overdraft_survey(struct gov *g, const struct view_budget *b, struct survey_result *ret)
{
    struct overdraft_state state;

    if (b->spec.of.n > 0 && overdraft_is_due(&g->shared) && g->sm.state == GOV_STATE_ACTIVE) {
        unbooked_refresh(g, b);
    } else if (b->spec.of.n > 0 || !overdraft_refresh(g, view_budget_acct(b), b->spec.overdraft)) {
        return false;
    }
    state = overdraft_state(&g->shared, b);
    ret->left = overdraft_or_lease(&g->shared, b, state.unspent);
    ret->busy = i128_max(0, ret->left - overdraft_or_lease(&g->shared, b, state.unused));
    return true;
}

/* --- drawing --- */

bool overdraft_applies(const struct reservation *r, const struct view_budget *b)
{
    const struct gov_worker *w = r->worker;

    return b->spec.overdraft > 0 && r->key->child == NULL && overdraft_is_due(w->shared) &&
           atomic_load(&w->shared->inc) != GOV_NO_INC && !gov_disk_stalled(w);
}

/* Asks the manager for a ceiling, unless there is one. */
static void overdraft_ask(const struct reservation *r, const struct view_budget *b)
{
    struct overdraft_request *q;

    if (b->spec.of.n > 0) {
        unbooked_ask(r->worker, b);
    } else if (!overdraft_state(r->worker->shared, b).is_current) {
        q = mem_alloc(sizeof *q);
        q->gov = r->worker->gov;
        q->acct = gacct_ref(view_budget_acct(b));
        q->amount = b->spec.overdraft;
        q->letter.deliver = overdraft_deliver_request;
        mailbox_send(r->worker->shared->mailbox, &q->letter);
    }
}

static struct overdraft_draw *overdraft_find(const struct reservation *r, size_t i)
{
    for (size_t k = 0; r->draws != NULL && k < r->draws->n; k++) {
        if (r->draws->of[k].budget == r->path.budgets[i]) {
            return &r->draws->of[k];
        }
    }
    return NULL;
}

static bool overdraft_fits(const struct slot *s, int64_t used, i128 amount)
{
    return used + amount <= atomic_load(&s->overdraft.ceiling);
}

/* The manager lowers a ceiling before it reads what is used. So the ceiling is read again after the
 * draw, and one of the two sees the other. */
static bool overdraft_draw_slot(struct slot *s, int64_t amount)
{
    int64_t used = atomic_load(&s->overdraft.used);

    do {
        if (!overdraft_fits(s, used, amount)) {
            return false;
        }
    } while (!atomic_compare_exchange_weak(&s->overdraft.used, &used, used + amount));
    if (!overdraft_fits(s, used, amount)) {
        atomic_fetch_sub(&s->overdraft.used, amount);
        return false;
    }
    return true;
}

/* A value draws even nothing, because it has no slot for a cost beyond that. */
static bool overdraft_draw(struct reservation *r, size_t i, struct slot *s, int64_t amount)
{
    const struct view_budget *b = r->path.budgets[i];
    struct overdraft_draw *d = overdraft_find(r, i);
    struct charge *charge = d != NULL ? d->charge : NULL;

    if (b->spec.of.n > 0 ? !unbooked_draw(r, b, amount, &charge)
                         : !overdraft_draw_slot(s, amount)) {
        return false;
    }
    if (d == NULL && (amount > 0 || charge != NULL)) {
        r->draws = r->draws != NULL ? r->draws : mem_zalloc(sizeof *r->draws);
        ASSERT(r->draws->n < ARRAY_LEN(r->draws->of));
        r->draws->of[r->draws->n++] =
            (struct overdraft_draw){.budget = b, .slot = s, .charge = charge, .amount = amount};
    } else if (d != NULL) {
        d->amount += amount;
    }
    return true;
}

bool overdraft_take(struct reservation *r, size_t i, uint32_t inc, int64_t amount)
{
    const struct view_budget *b = r->path.budgets[i];
    struct slot *s = atomic_load_explicit(&view_budget_acct(b)->cur, memory_order_acquire);

    if (!overdraft_applies(r, b)) {
        return false;
    }
    if (b->spec.of.n > 0) {
        return overdraft_draw(r, i, NULL, amount);
    }
    if (s == NULL || s->inc != inc ||
        clock_mono_us(r->worker->shared->clock) >= atomic_load(&s->overdraft.until_us) ||
        !overdraft_draw(r, i, s, amount)) {
        return false;
    }
    slot_enter(s);
    r->slots[i] = s;
    return true;
}

/* A stream cannot wait, so it goes by the last ceiling while the next is computed. One without a
 * slot keeps to the overdraft when the leader is back. */
bool overdraft_take_more(struct reservation *r, size_t i, int64_t more)
{
    const struct view_budget *b = r->path.budgets[i];

    if (r->slots[i] != NULL && !overdraft_applies(r, b)) {
        return false;
    }
    overdraft_ask(r, b);
    return r->inc == atomic_load(&r->worker->shared->inc) &&
           overdraft_draw(r, i, r->slots[i], more);
}

static void overdraft_remove(struct reservation *r, struct overdraft_draw *d)
{
    *d = r->draws->of[--r->draws->n];
    if (r->draws->n == 0) {
        mem_free(r->draws);
        r->draws = NULL;
    }
}

int64_t overdraft_undo(struct reservation *r, size_t i, int64_t most)
{
    struct overdraft_draw *d = overdraft_find(r, i);
    int64_t back;
    bool is_all;

    if (d == NULL) {
        return 0;
    }
    back = MIN(most, d->amount - d->journaled);
    d->amount -= back;
    is_all = d->amount == 0 && !d->is_journaled;
    if (d->charge != NULL) {
        unbooked_undo(d->charge, back, is_all);
    } else {
        atomic_fetch_sub(&d->slot->overdraft.used, back);
    }
    if (is_all) {
        overdraft_remove(r, d);
    }
    return back;
}

int64_t overdraft_drawn(const struct reservation *r, size_t i)
{
    const struct overdraft_draw *d = overdraft_find(r, i);

    return d != NULL ? d->amount : 0;
}

uint32_t overdraft_wid(const struct reservation *r, size_t i)
{
    return overdraft_find(r, i) != NULL ? overdraft_state(r->worker->shared, r->path.budgets[i]).wid
                                        : 0;
}

/* Open requests of a value are on no slot, so only this knows that they may give some back. */
bool overdraft_await(struct reservation *r)
{
    struct overdraft_state state;

    if (!overdraft_applies(r, r->short_of)) {
        return false;
    }
    state = overdraft_state(r->worker->shared, r->short_of);
    for (size_t i = 0; i < r->path.n; i++) {
        if (overdraft_applies(r, r->path.budgets[i])) {
            overdraft_ask(r, r->path.budgets[i]);
        }
    }
    return !state.is_current ||
           r->short_by <= (r->short_of->spec.of.n > 0 ? state.unspent : state.unused);
}

void overdraft_explain(const struct reservation *r, struct gov_refusal *why)
{
    struct overdraft_state state;

    if (!overdraft_applies(r, r->short_of)) {
        return;
    }
    state = overdraft_state(r->worker->shared, r->short_of);
    if (state.is_open && why->need > state.unused) {
        why->overdraft = "its overdraft is used up or too small for this request";
        if (r->short_of->spec.of.n > 0) {
            unbooked_explain(r->worker->shared, r->short_of, why);
        }
    }
}

/* --- the journal and the ledger --- */

void overdraft_journal(struct reservation *r, struct batch *b)
{
    bool is_first = true;

    for (struct overdraft_draw *d = r->draws->of; d < r->draws->of + r->draws->n; d++) {
        if (d->charge != NULL) {
            unbooked_journal(d->charge, b);
        } else {
            struct slot_totals *t = slot_totals(d->slot, r->worker->no);
            t->drawn += d->amount - d->journaled;
            worker_journal_over(b, d->slot, t);
        }
        is_first = is_first && !d->is_journaled;
        d->is_journaled = true;
        d->journaled = d->amount;
    }
    if (is_first) {
        metric_inc(METRIC_budget_overdraft_total);
    }
}

/* The journal covers the draw until the write that has the usage, so the ledger may hear of the
 * cost at once. In a closed incarnation the cost stays open, which is how REGISTER books it. */
void overdraft_settle(struct reservation *r, size_t i, int64_t cost)
{
    struct overdraft_draw *d = overdraft_find(r, i);
    struct slot *s = r->slots[i];
    struct slot_totals *t = slot_totals(s, r->worker->no);

    ASSERT(d != NULL && d->journaled == d->amount && t->drawn >= d->amount && cost >= 0);
    t->drawn -= d->amount;
    if (cost > d->amount) {
        gacct_add_sat(&s->overdraft.used, cost - d->amount);
    } else {
        atomic_fetch_sub(&s->overdraft.used, d->amount - cost);
    }
    if (s->inc > r->worker->closed_inc) {
        slot_add_over(s, cost);
        gacct_add_sat(&s->overdraft.spent, cost);
    }
    overdraft_remove(r, d);
}

void overdraft_settle_value(struct reservation *r, size_t i, const struct journal_over *cost)
{
    struct overdraft_draw *d = overdraft_find(r, i);

    ASSERT(d != NULL && d->charge != NULL && d->journaled == d->amount);
    unbooked_settle(r->worker, d->charge, cost);
    overdraft_remove(r, d);
}
