/* Tries all short sequences of movements over small amounts against the table in sums.c.
 * Fixed, rolling and prepaid accounts must have the same sums after each one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "raft/state/sums.h"
#include "tests/unit/raft_state/kit.h"

#define LIMIT      3
#define AMOUNT_MAX 2
#define BUCKET_MS  1000
#define DEPTH_MAX  4

enum movement {
    GRANT,
    REPORT,
    RETURN,
    PRESUME,
    RESUME,
    PROVE,
    RELEASE,
    CHARGE,
    CHARGE_UNSURE,
    CHARGE_DOUBT,
    MARK_DOUBT,
    REFUND,
    CONFIRM,
    FREE_DOUBT,
    WITHDRAW,
    CARRY,
    MOVEMENT_N_
};

struct sums {
    int held, presumed, posted, overrun, unsure, doubt;
};

static struct fsm *f;
static uint64_t n_tried;

static int min(int a, int b)
{
    return a < b ? a : b;
}

static int free_of(const struct sums *s)
{
    return LIMIT - min(LIMIT, s->posted + s->held + s->presumed);
}

static bool is_possible(const struct sums *s, enum movement m, int x, bool is_prepaid)
{
    const int most[MOVEMENT_N_] = {[GRANT] = free_of(s),
                                   [REPORT] = s->held,
                                   [RETURN] = s->held,
                                   [PRESUME] = s->held,
                                   [RESUME] = s->presumed,
                                   [PROVE] = s->presumed,
                                   [RELEASE] = s->presumed,
                                   [CHARGE] = x,
                                   [CHARGE_UNSURE] = x,
                                   [CHARGE_DOUBT] = is_prepaid ? 0 : x,
                                   [MARK_DOUBT] = is_prepaid ? 0 : x,
                                   [REFUND] = s->posted,
                                   [CONFIRM] = s->unsure + 1,
                                   [FREE_DOUBT] = x,
                                   [WITHDRAW] = x,
                                   [CARRY] = is_prepaid ? 0 : x};

    return x <= most[m];
}

static struct sums give_back(struct sums s, int x)
{
    s.posted -= x;
    s.overrun -= min(s.overrun, x);
    s.unsure -= min(s.unsure, x);
    s.doubt -= min(s.doubt, x);
    return s;
}

static struct sums expected(struct sums s, enum movement m, int x)
{
    static const struct sums times[MOVEMENT_N_] = {
        [GRANT] = {1, 0, 0, 0, 0, 0},         [REPORT] = {-1, 0, 1, 0, 0, 0},
        [RETURN] = {-1, 0, 0, 0, 0, 0},       [PRESUME] = {-1, 1, 0, 0, 0, 0},
        [RESUME] = {1, -1, 0, 0, 0, 0},       [PROVE] = {0, -1, 1, 0, 0, 0},
        [RELEASE] = {0, -1, 0, 0, 0, 0},      [CHARGE] = {0, 0, 1, 0, 0, 0},
        [CHARGE_UNSURE] = {0, 0, 1, 0, 1, 0}, [CHARGE_DOUBT] = {0, 0, 1, 0, 1, 1},
        [MARK_DOUBT] = {0, 0, 0, 0, 1, 1},    [CARRY] = {0, 0, 1, 0, 1, 1}};
    const struct sums *t = &times[m];

    if (m == REFUND || m == FREE_DOUBT) {
        return give_back(s, m == REFUND ? x : min(x, s.doubt));
    }
    if (m == CONFIRM) {
        s = give_back(s, x - 1);
        s.unsure = s.doubt = 0;
        return s;
    }
    if (m == WITHDRAW) {
        s.posted -= min(x, s.posted);
        return (struct sums){s.held,
                             s.presumed,
                             s.posted,
                             min(s.overrun, s.posted),
                             min(s.unsure, s.posted),
                             min(s.doubt, s.posted)};
    }
    x = m == MARK_DOUBT ? min(x, s.posted - s.unsure) : x;
    s.overrun += m >= CHARGE && m <= CHARGE_DOUBT ? x - min(x, free_of(&s)) : 0;
    return (struct sums){s.held + t->held * x,     s.presumed + t->presumed * x,
                         s.posted + t->posted * x, s.overrun,
                         s.unsure + t->unsure * x, s.doubt + t->doubt * x};
}

static void move_credit(struct ledger_at *at, enum movement m, int x)
{
    static void (*const plain[])(struct fsm *, struct ledger_at *,
                                 i128) = {[GRANT] = sums_grant,
                                          [PRESUME] = sums_presume,
                                          [RESUME] = sums_resume,
                                          [RELEASE] = sums_release};

    if (m == REPORT || m == RETURN) {
        sums_report(f, at, m == REPORT ? x : 0, m == RETURN ? x : 0, 0);
    } else if (m == PROVE) {
        sums_prove(f, at, x, 0);
    } else {
        plain[m](f, at, x);
    }
}

static void move(struct ledger_at *at, enum movement m, int x)
{
    if (m < CHARGE) {
        move_credit(at, m, x);
    } else if (m <= CHARGE_DOUBT) {
        sums_charge(f, at, x, ledger_avail(&at->w));
        sums_mark(f, at, m > CHARGE ? x : 0, m == CHARGE_DOUBT ? x : 0, f->s.now_ms);
    } else if (m == MARK_DOUBT) {
        sums_mark(f, at, x, x, KIT_T0);
    } else if (m == REFUND) {
        sums_refund(f, at, x);
    } else if (m == CONFIRM) {
        sums_confirm(f, at, x - 1);
    } else if (m == FREE_DOUBT) {
        sums_free_doubt(f, at, x);
    } else if (m == WITHDRAW) {
        sums_withdraw(f, at, x, KIT_T0);
    } else {
        at->a.cur = at->w;
        sums_carry(f, &at->a,
                   (struct ledger_bucket){1, ledger_bucket_no(&at->a, f->s.now_ms), x, 0, x, x});
        at->w = at->a.cur;
    }
    sums_settle_ceiling(&at->w);
}

static struct sums sums_of(const struct ledger_window *w)
{
    return (struct sums){(int)w->held,    (int)w->presumed, (int)w->posted,
                         (int)w->overrun, (int)w->unsure,   (int)w->doubt};
}

static void check(const struct ledger_at *at, struct sums want, enum movement m)
{
    const struct sums is = sums_of(&at->w);
    const struct ledger_bucket all = ledger_bucket_total(f, at->a.id, 0, false);

    if (ledger_rolls(at)) {
        assert_true(all.posted == is.posted && all.over == is.overrun && all.unsure == is.unsure &&
                    all.doubt == is.doubt);
    }
    if (ledger_rolls(at) && m == WITHDRAW) { /* The overrun falls last in each bucket. */
        want.overrun = min(want.overrun, is.overrun);
    }
    assert_memory_equal(&is, &want, sizeof is);
    n_tried++;
}

/* Every second movement begins a new bucket. */
static void try_all(const struct ledger_at *from, int depth)
{
    const struct sums was = sums_of(&from->w);
    struct table buckets = table_clone(&f->tables[FSM_T_BUCKET]);

    for (int i = 0; i < MOVEMENT_N_ * AMOUNT_MAX; i++) {
        const enum movement m = (enum movement)(i / AMOUNT_MAX);
        const int x = 1 + i % AMOUNT_MAX;
        struct ledger_at at = *from;

        if (!is_possible(&was, m, x, at.a.prepaid)) {
            continue;
        }
        f->s.now_ms = KIT_T0 + (depth + 1) / 2 * BUCKET_MS;
        move(&at, m, x);
        check(&at, expected(was, m, x), m);
        if (depth + 1 < DEPTH_MAX) {
            try_all(&at, depth + 1);
        }
        if (ledger_rolls(&at)) {
            table_deinit(&f->tables[FSM_T_BUCKET]);
            f->tables[FSM_T_BUCKET] = table_clone(&buckets);
        }
    }
    table_deinit(&buckets);
}

static void try_account(struct ledger_account a)
{
    a.id = 1;
    a.is_repaired = true;
    a.cur = sums_empty_window(0, INT64_MAX, LIMIT);
    f = fsm_new();
    f->s.level = LEDGER_LEVEL_SUMS;
    n_tried = 0;
    try_all(&(struct ledger_at){.a = a, .w = a.cur, .is_cur = true}, 0);
    assert_true(n_tried > 20000);
    fsm_free(f);
}

static void test_a_fixed_window(void **state)
{
    (void)state;
    try_account((struct ledger_account){.every = WINDOW_ONCE});
}

static void test_a_rolling_window(void **state)
{
    (void)state;
    try_account(
        (struct ledger_account){.every = WINDOW_ROLLING, .rolling_ms = LEDGER_BUCKETS * BUCKET_MS});
}

static void test_a_prepaid_balance(void **state)
{
    (void)state;
    try_account((struct ledger_account){.every = WINDOW_ONCE, .prepaid = true});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_fixed_window),
        cmocka_unit_test(test_a_rolling_window),
        cmocka_unit_test(test_a_prepaid_balance),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
