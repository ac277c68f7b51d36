/* plan_book.h judges every bill. Once the cluster is healed, a new window must be spent to its end:
 * no request is refused that free money could pay, and little of the pool remains. */
#include "tests/sim/plans.h"

#include <string.h>

#include "node/gov/lease/reserve.h"
#include "tests/sim/check.h"
#include "tests/sim/run.h"
#include "tests/sim/sim.h"

#define PLANS_USD       ((i128)PUSD_PER_USD)
#define PLANS_STEP_US   (2 * SIM_S)
#define PLANS_STEP_MS   (480ll * 1000) /* The ledger takes no jump of over ten minutes. */
#define PLANS_LEARN_US  (8 * SIM_S)    /* By then, every node has heard that more is left. */
#define PLANS_DRAIN_US  (150 * SIM_S)
#define PLANS_LIMIT_USD 10

static struct {
    struct plan_book book;
    struct rng rng;
    struct sim_event later;
    struct plan_change first[PLAN_BUDGETS];
    uint64_t accts[PLAN_MEMBERS];
    i128 left[PLAN_MEMBERS];
    struct account_view pool;
    uint64_t rose_us; /* When a member last had more left than before, or a fault was possible. */
} plans;

static void plans_on_later(struct sim_event *e)
{
    if (!sim.healed) {
        sim.ahead_ms += PLANS_STEP_MS;
        sim_at(e, sim.now_us + PLANS_STEP_US);
    }
}

void plans_start(void)
{
    if (sim.shape.plans) {
        memset(&plans, 0, sizeof plans);
        rng_init_seed(&plans.rng, sim.seed * 8 + 7);
        plan_book_init(&plans.book, &plans.rng, PLANS_USD, false);
        plans.later.run = plans_on_later;
        sim_at(&plans.later, sim.now_us + 5 * PLANS_STEP_US);
    }
}

size_t plans_resources(struct cmd_resource_op *ops, size_t n)
{
    for (size_t i = 0; i < n && sim.shape.plans; i++) {
        if (ops[i].kind == KIND_BUDGET) {
            ops[i].spec = SLICE("{\"match\":{\"org\":\"o\"},\"unit\":\"usd\",\"limit\":1000000,"
                                "\"window\":{\"every\":\"once\"}}");
        }
    }
    for (int i = 0; i < PLAN_BUDGETS && sim.shape.plans; i++) {
        plan_book_put(&plans.book, i, PLANS_LIMIT_USD * (i == PLAN_POOL ? 2 : 1), &plans.first[i]);
        ops[n++] = plans.first[i].op;
    }
    return n;
}

bool plans_draw(const struct fsm *f, struct plan_change *ret)
{
    if (!sim.shape.plans || sim.healed || !sim_chance(&plans.rng, 150)) {
        return false;
    }
    plan_book_draw(&plans.book, f, &plans.rng, ret);
    return true;
}

/* INV-P. The bills show a breach only if requests cost nearly their bounds. */
static void plans_check_pool(const struct fsm *f)
{
    const struct account_view was = plans.pool, *is = &plans.pool;

    if (fsm_account_by_budget(f, slice_str(plan_names[PLAN_POOL]), &plans.pool) == 0 &&
        is->wid == was.wid && account_free(is) < 0 &&
        is->limit - account_free(is) > was.limit - account_free(&was)) {
        sim_fail("the pool has lent more than it has");
    }
}

void plans_applied(const struct fsm *f, struct slice entry)
{
    struct account_view v;
    struct errmsg err;
    struct arena arena;
    struct cmd c;

    if (!sim.shape.plans) {
        return;
    }
    arena_init(&arena, NULL);
    if (cmd_decode(entry, &arena, &c, &err) == 0) {
        plan_book_applied(&plans.book, f, &c);
    }
    arena_deinit(&arena);
    plans_check_pool(f);
    for (int i = 0; i < PLAN_MEMBERS; i++) {
        if (fsm_account_by_budget(f, slice_str(plan_names[i]), &v) == 0) {
            plans.rose_us =
                !sim.healed || account_left(&v) > plans.left[i] ? sim.now_us : plans.rose_us;
            plans.accts[i] = v.acct;
            plans.left[i] = account_left(&v);
        }
    }
}

void plans_billed(uint64_t acct, uint32_t wid, i128 cost)
{
    for (int i = 0; i < PLAN_MEMBERS && sim.shape.plans; i++) {
        if (acct == plans.accts[i]) {
            plan_book_bill(&plans.book, i, wid, cost);
            const char *broken = plan_book_check(&plans.book);

            if (broken != NULL) {
                sim_fail("%s", broken);
            }
        }
    }
}

void plans_refused(const struct gov_refusal *why)
{
    struct account_view v;

    if (sim.shape.plans && sim.healed && sim.now_us > plans.rose_us + PLANS_LEARN_US &&
        why->code == GOV_EXCEEDED &&
        fsm_account_by_budget(check_reference(), slice_str(why->budget), &v) == 0 &&
        why->need <= account_free(&v)) {
        sim_fail("%s refuses a request that it can pay", why->budget);
    }
}

static bool plans_are_spent(void)
{
    return plans.left[0] < PLANS_USD / 2 && plans.left[1] < PLANS_USD / 2;
}

/* Time passes as in the faults, until the next hour has begun. */
void plans_drain(void)
{
    const int64_t hour = plans.book.hour;

    if (!sim.shape.plans) {
        return;
    }
    while (plans.book.hour == hour && sim_run(sim.now_us + PLANS_STEP_US)) {
        sim.ahead_ms += PLANS_STEP_MS;
    }
    if (sim_run(sim.now_us + 2 * PLANS_LEARN_US) && !run_until(plans_are_spent, PLANS_DRAIN_US) &&
        sim.failure[0] == 0) {
        sim_fail("the teams cannot spend what they have left: %lld and %lld cents",
                 (long long)(plans.left[0] * 100 / PLANS_USD),
                 (long long)(plans.left[1] * 100 / PLANS_USD));
    }
    sim_say("the plan has needed %lld USD of the pool, %lld of carries and %lld of grants",
            (long long)(plans.book.borrowed / PLANS_USD),
            (long long)(plans.book.carried / PLANS_USD),
            (long long)(plans.book.granted / PLANS_USD));
}
