#include "tests/unit/raft_state/plan_book.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "raft/state/fsm_i.h"

#define PLAN_HOUR_MS 3600000ll

const char *const plan_names[PLAN_BUDGETS] = {"b0", "b1", "pool"};

void plan_book_init(struct plan_book *b, struct rng *rng, i128 usd, bool has_days)
{
    const uint64_t daily = has_days ? rng_below(rng, 4) : 0;

    memset(b, 0, sizeof *b);
    b->usd = usd;
    for (int i = 0; i < PLAN_BUDGETS; i++) {
        b->of[i].hours = daily == (i == PLAN_POOL ? 2 : 3) ? 24 : 1;
        b->of[i].rollover = rng_below(rng, 2) == 0 ? 0 : 5 + rng_below(rng, 30);
        b->of[i].cap = i == PLAN_POOL ? 0 : 10 + rng_below(rng, 50);
    }
}

/* --- the operator --- */

void plan_book_put(const struct plan_book *b, int budget, unsigned limit, struct plan_change *ret)
{
    const struct plan_budget *p = &b->of[budget];
    char role[96] = "\"pool\":true", rollover[48] = "";

    if (budget != PLAN_POOL) {
        (void)snprintf(role, sizeof role,
                       "\"match\":{\"team\":\"t%d\"},\"borrow\":{\"from\":\"pool\",\"max\":%d}",
                       budget, (int)p->cap);
    }
    if (p->rollover > 0) {
        (void)snprintf(rollover, sizeof rollover, "\"rollover\":{\"max\":%d},", (int)p->rollover);
    }
    (void)snprintf(ret->spec, sizeof ret->spec,
                   "{%s,%s\"unit\":\"%s\",\"limit\":%u,\"window\":{\"every\":\"%s\"}}", role,
                   rollover, b->usd > 1 ? "usd" : "tokens", limit, p->hours > 1 ? "day" : "hour");
    ret->op = (struct cmd_resource_op){false, KIND_BUDGET, slice_str(plan_names[budget]),
                                       slice_str(ret->spec), -1};
    ret->cmd = (struct cmd){.type = CMD_RESOURCES, .resources = {&ret->op, 1}};
}

void plan_book_draw(const struct plan_book *b, const struct fsm *f, struct rng *rng,
                    struct plan_change *ret)
{
    const int budget = (int)rng_below(rng, PLAN_BUDGETS);
    const int other = (budget + 1 + (int)rng_below(rng, PLAN_BUDGETS - 1)) % PLAN_BUDGETS;
    const uint64_t what = rng_below(rng, 10);
    const int64_t until_ms = fsm_now_ms(f) + 1 + (int64_t)rng_below(rng, 3 * PLAN_HOUR_MS);
    const i128 amount = (1 + rng_below(rng, 20)) * b->usd;

    if (what == 0) {
        plan_book_put(b, budget, (unsigned)rng_below(rng, 30), ret);
        return;
    }
    ret->cmd = (struct cmd){.type = CMD_ADJUST,
                            .adjust = {.what = CMD_ADJUST_GRANT,
                                       .budget = slice_str(plan_names[budget]),
                                       .amount = amount,
                                       .reason = SLICE("the plan")}};
    if (what == 1) {
        ret->cmd.adjust.what = CMD_ADJUST_OVERRIDE;
        ret->cmd.adjust.amount = rng_below(rng, 3) == 0 ? 0 : 2 * amount;
        ret->cmd.adjust.until_ms = fsm_now_ms(f) + (until_ms - fsm_now_ms(f)) / 4 + 1;
    } else if (what < 6) {
        ret->cmd.adjust.credit = what > 2;
        ret->cmd.adjust.until_ms = what == 5 ? 0 : until_ms;
    } else {
        ret->cmd.adjust.what = CMD_ADJUST_TRANSFER;
        ret->cmd.adjust.amount = amount / 2 + 1;
        ret->cmd.adjust.to = slice_str(plan_names[other]);
    }
}

/* --- the book --- */

static int plan_index(struct slice name)
{
    for (int i = 0; i < PLAN_BUDGETS; i++) {
        if (slice_eq(name, slice_str(plan_names[i]))) {
            return i;
        }
    }
    return -1;
}

static size_t plan_slot(const struct plan_book *b, int budget, int64_t hour)
{
    const int64_t i = hour - hour % b->of[budget].hours - b->first_hour;

    ASSERT(i >= 0 && i < PLAN_HOURS);
    return (size_t)i;
}

static void plan_allow(struct plan_book *b, int budget, int64_t hour, i128 limit)
{
    i128 *most = &b->of[budget].limit[plan_slot(b, budget, hour)];

    *most = i128_max(*most, limit);
}

static void plan_adjusted(struct plan_book *b, const struct cmd *c, int64_t now_ms)
{
    const int from = plan_index(c->adjust.budget);
    const int64_t window_ms = b->of[from].hours * PLAN_HOUR_MS;
    struct plan_grant g = {from, now_ms, c->adjust.until_ms, c->adjust.amount};

    g.until_ms = g.until_ms > 0 ? g.until_ms : (now_ms / window_ms + 1) * window_ms;
    if (c->adjust.what == CMD_ADJUST_TRANSFER) {
        b->of[from].billed[plan_slot(b, from, b->hour)] += g.amount;
        g.to = plan_index(c->adjust.to);
        b->n_transfers++;
    } else if (c->adjust.what != CMD_ADJUST_GRANT || !c->adjust.credit) {
        return;
    }
    ASSERT(b->n_grants < PLAN_GRANTS);
    b->grants[b->n_grants++] = g;
}

void plan_book_applied(struct plan_book *b, const struct fsm *f, const struct cmd *c)
{
    const int64_t hour = fsm_now_ms(f) / PLAN_HOUR_MS;
    struct account_view v;

    for (int i = 0; i < PLAN_BUDGETS; i++) {
        struct plan_budget *p = &b->of[i];

        if (fsm_account_by_budget(f, slice_str(plan_names[i]), &v) != 0) {
            continue;
        }
        if (b->first_hour == 0) {
            b->first_hour = hour - hour % 24;
            b->hour = hour;
        }
        for (int64_t h = b->hour; h <= hour; h++) {
            plan_allow(b, i, h, h > b->hour ? i128_max(p->stated, p->base) : 0);
        }
        plan_allow(b, i, hour, i128_max(v.stated, v.base));
        p->stated = v.stated;
        p->base = v.base;
    }
    b->hour = hour;
    if (c->type == CMD_ADJUST && f->s.audit_next > b->audit && plan_index(c->adjust.budget) >= 0) {
        plan_adjusted(b, c, fsm_now_ms(f));
    }
    b->audit = f->s.audit_next;
}

void plan_book_bill(struct plan_book *b, int member, uint32_t wid, i128 amount)
{
    i128 *billed = &b->of[member].billed[plan_slot(b, member, (int64_t)wid * b->of[member].hours)];

    *billed += amount;
}

/* Pays @due from the grants of a period, those that end first before the others. */
static i128 plan_pay(struct plan_book *b, i128 *left, int budget, size_t slot, int hours, i128 due)
{
    const int64_t from_ms = (b->first_hour + (int64_t)slot) * PLAN_HOUR_MS;

    while (due > 0) {
        size_t first = b->n_grants;

        for (size_t i = 0; i < b->n_grants; i++) {
            const struct plan_grant *g = &b->grants[i];

            if (g->to == budget && left[i] > 0 && g->from_ms < from_ms + hours * PLAN_HOUR_MS &&
                g->until_ms > from_ms &&
                (first == b->n_grants || g->until_ms < b->grants[first].until_ms)) {
                first = i;
            }
        }
        if (first == b->n_grants) {
            break;
        }
        const i128 part = i128_min(due, left[first]);

        left[first] -= part;
        b->granted += part;
        due -= part;
    }
    return due;
}

/* A pool with shorter windows than its members' is judged by their sum. @lent is by such period. */
static const char *plan_check_budget(struct plan_book *b, i128 *left, int budget, i128 *lent)
{
    const struct plan_budget *p = &b->of[budget];
    const int period = (int)i128_max(b->of[0].hours, b->of[PLAN_POOL].hours);
    const int hours = budget == PLAN_POOL ? period : p->hours;
    i128 carry = 0;

    for (size_t slot = 0; (int64_t)slot <= b->hour - b->first_hour; slot += (size_t)hours) {
        i128 due = budget == PLAN_POOL ? lent[slot] : 0;

        for (size_t i = slot; i < slot + (size_t)hours && i < PLAN_HOURS; i++) {
            due += p->billed[i] - p->limit[i];
        }
        b->carried += i128_max(0, i128_min(due, carry));
        due -= carry;
        carry = i128_max(0, i128_min(-due, p->rollover * b->usd));
        due = i128_max(0, plan_pay(b, left, budget, slot, hours, due));
        if (due > p->cap * b->usd) {
            return budget == PLAN_POOL ? "the group is billed more than its limits and grants"
                                       : "a member is billed more than its amount and its cap";
        }
        lent[slot - slot % (size_t)period] += due;
        b->borrowed += due;
    }
    return NULL;
}

const char *plan_book_check(struct plan_book *b)
{
    static i128 left[PLAN_GRANTS], lent[PLAN_HOURS];
    const char *broken = NULL;

    memset(lent, 0, (size_t)(b->first_hour > 0 ? b->hour - b->first_hour + 1 : 0) * sizeof *lent);
    b->borrowed = b->carried = b->granted = 0;
    for (size_t i = 0; i < b->n_grants; i++) {
        left[i] = b->grants[i].amount;
    }
    for (int i = 0; i < PLAN_BUDGETS && broken == NULL && b->first_hour > 0; i++) {
        broken = plan_check_budget(b, left, i, lent);
    }
    return broken;
}
