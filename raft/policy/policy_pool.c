/* Credit that a shared pool covers (state/pool/ledger_pool.h).
 *
 * What one member holds idle is missing for all others. So a node borrows what its waiting requests
 * need, and more only while it is in use and little of the pool is in leases. When a member lacks
 * what others hold, their idle credit is recalled. The leader does not count the grants that are on
 * their way: the ledger clips them, and whoever came too late waits again. */
#include "raft/policy/policy_i.h"
#include "raft/state/pool/ledger_pool.h"

#define POOL_LEASED_PART 10 /* Of what the pool has left. */
#define POOL_SPARE_PART  8  /* One grant's part of the rest of that. */
#define POOL_PRESSED_MS  (2 * POLICY_RECALL_MS)

static i128 policy_pool_spare(struct policy *p, uint64_t acct, uint64_t now_ms)
{
    struct account_view pool;

    if (now_ms < policy_acct(p, acct)->pressed_until_ms ||
        fsm_account_by_id(p->f, acct, &pool) != 0) {
        return 0;
    }
    return i128_max(0, account_left(&pool) / POOL_LEASED_PART - pool.held) / POOL_SPARE_PART;
}

i128 policy_pool_trim(struct policy *p, const struct account_view *v, const struct policy_demand *d,
                      i128 g, i128 avail, uint64_t now_ms)
{
    const i128 own = i128_max(0, avail - v->loan.reach_now);
    const i128 ask = i128_max(d->ask, d->need_left);
    i128 spare = 0;

    if (g > own && (d->gross > 0 || d->need_left > 0)) {
        spare = policy_pool_spare(p, v->loan.pool, now_ms);
    }
    return i128_min(g, i128_max(own, i128_min(ask, i128_max(own, d->need_left) + spare)));
}

void policy_pool_press(struct policy *p, uint64_t acct, uint64_t except, uint64_t now_ms)
{
    struct policy_acct *pool = policy_acct(p, acct);

    pool->pressed_until_ms = now_ms + POOL_PRESSED_MS;
    if (now_ms - pool->recall_ms < POLICY_RECALL_MS) {
        return;
    }
    pool->recall_ms = now_ms;
    for (struct pool_holder h = {0}; ledger_pool_holder_next(p->f, pool->id, &h);) {
        if (h.acct != except) {
            policy_acct(p, h.acct)->pressed_until_ms = pool->pressed_until_ms;
            policy_recall_holders(p, h.acct, slice_of(NULL, 0), now_ms);
        }
    }
}

void policy_pool_recall(struct policy *p, uint64_t member, i128 lacks, uint64_t now_ms)
{
    struct account_view v;

    if (fsm_account_by_id(p->f, member, &v) == 0 && v.loan.reach > v.loan.reach_now &&
        account_free(&v) < lacks && account_left(&v) > 0) {
        policy_pool_press(p, v.loan.pool, member, now_ms);
    }
}

/* What returns to a pool changes nothing for a member that could borrow up to its cap already. */
static bool policy_pool_is_short(const struct policy *p, const struct account_view *v)
{
    return v->loan.pool != 0 && v->loan.reach_now < ledger_pool_terms(p->f, v->budget).max;
}

static void policy_pool_add(struct policy *p, struct policy_acct *a)
{
    if (a != NULL && list_empty(&a->short_link)) {
        list_push_back(&p->borrowers, &a->short_link);
    }
}

void policy_pool_note(struct policy *p, const struct account_view *v)
{
    if (policy_pool_is_short(p, v)) {
        policy_pool_add(p, strmap_get(&p->accts, slice_of((const char *)&v->acct, sizeof v->acct)));
    }
}

void policy_pool_note_all(struct policy *p, uint64_t pool)
{
    struct account_view v;
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&p->accts, &i)) != NULL;) {
        struct policy_acct *a = e->value;

        if (fsm_account_by_id(p->f, a->id, &v) == 0 && v.loan.pool == pool) {
            policy_pool_add(p, a);
        }
    }
}

void policy_pool_tell(struct policy *p, uint64_t pool)
{
    LIST_EACH_SAFE (it, &p->borrowers) {
        const struct policy_acct *a = LIST_ENTRY(it, struct policy_acct, short_link);
        struct account_view v;

        if (fsm_account_by_id(p->f, a->id, &v) != 0 || v.loan.pool == 0) {
            list_remove(it);
        } else if (v.loan.pool == pool) {
            policy_tell_account(p, a->id);
            if (!policy_pool_is_short(p, &v)) {
                list_remove(it);
            }
        }
    }
}
