/* In FSM_T_QUOTA:
 *
 *   'c' 0, budget         -> struct regroup
 *   'c' 1, budget, value  -> 1: this former account still has something open
 *   'c' 2, budget, value  -> what this value's jobs hold of former accounts
 *
 * Passes repeat, ever more rarely, until nothing is open. What former accounts count in all cannot
 * grow meanwhile, so the amount that a pass has left pending is never too low. Nobody knows whose
 * calls are in flight, so their credit is pending for every value. */
#include "raft/state/each/ledger_regroup.h"

#include "base/check.h"
#include "base/levels.h"
#include "raft/state/changes/fsm_child_aside.h"
#include "raft/state/changes/ledger_window_rule.h"
#include "raft/state/each/each_usage.h"
#include "raft/state/each/ledger_merge.h"
#include "raft/state/ledger_loss.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/state/quotas/quota_keys.h"
#include "raft/state/sums.h"

#define REGROUP_GAP_MS_MAX 60000 /* Between two passes. */
#define REGROUP_USAGE_MS   3000  /* Usage reaches the state at most so long after its cost. */
#define REGROUP_SMALL      1000  /* Accounts and rows. */

enum regroup_sort { REGROUP_STATE, REGROUP_FORMER, REGROUP_JOBS };

struct regroup {
    i128 pending; /* For every new account. */
    i128 of_none; /* The part of the shared account that is no value's. */
    i128 unknown; /* The part that usage did not explain at `unknown_ms`. */
    int64_t began_ms, passed_ms, unknown_ms;
    bool is_due;      /* The next TICK makes a pass. */
    bool is_new;      /* There has been none. */
    bool has_formers; /* The first pass finds the former values. */
};

struct regroup_job { /* One hold. */
    struct regroup_job *next;
    struct slice value;
    i128 amount;
};

struct regroup_pass {
    struct fsm *f;
    struct slice name;
    struct spec_budget budget;
    uint64_t revision, shared;
    struct regroup state;
    struct strmap jobs;    /* Lists of struct regroup_job, by the budget that holds them. */
    struct strmap payers;  /* The new budgets that pay for child keys. */
    struct strmap pending; /* Of i128, by the name of a value's budget. */
    bool is_open;
};

/* --- records --- */

static struct quota_key regroup_key(enum regroup_sort sort, struct slice budget)
{
    const size_t n = slice_find(budget, '/');
    struct quota_key k = fsm_quota_key(QUOTA_KEY_REGROUP, (int)sort, slice_of(budget.p, n));

    if (sort != REGROUP_STATE) {
        fsm_quota_key_add(&k, slice_of(budget.p + n, budget.n - n));
    }
    return k;
}

static struct regroup regroup_read(const struct table_rec *rec)
{
    struct record_reader r = {rec != NULL ? table_value(rec) : SLICE(""), false};
    struct regroup g;

    g.pending = record_var_amount(&r);
    g.of_none = record_var_amount(&r);
    g.unknown = record_var_amount(&r);
    g.began_ms = (int64_t)record_var(&r);
    g.passed_ms = (int64_t)record_var(&r);
    g.unknown_ms = (int64_t)record_var(&r);
    g.is_due = record_var(&r) != 0;
    g.is_new = record_var(&r) != 0;
    g.has_formers = record_var(&r) != 0;
    return g;
}

static void regroup_put(struct fsm *f, struct slice name, const struct regroup *g)
{
    const i128 fields[] = {g->pending,    g->of_none, g->unknown, g->began_ms,   g->passed_ms,
                           g->unknown_ms, g->is_due,  g->is_new,  g->has_formers};
    const struct quota_key k = regroup_key(REGROUP_STATE, name);
    char value[ARRAY_LEN(fields) * RECORD_VAR_BYTES], *at = value;

    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        ASSERT(fields[i] >= 0);
        at = record_put_var(at, (unsigned __int128)i128_min(fields[i], LEDGER_AMOUNT_MAX));
    }
    table_put(&f->tables[FSM_T_QUOTA], quota_key_slice(&k), slice_of(value, (size_t)(at - value)));
}

static const struct table_rec *regroup_get(const struct fsm *f, struct slice budget)
{
    const struct quota_key k = regroup_key(REGROUP_STATE, budget);

    return table_get(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
}

/* Advances @name, which is "" at first. It is valid until the next write. */
static const struct table_rec *regroup_next(const struct fsm *f, struct slice *name)
{
    const struct quota_key k = regroup_key(REGROUP_STATE, *name);
    const struct table_rec *rec = fsm_quota_next(f, FSM_T_QUOTA, &k, 2);

    if (rec != NULL) {
        *name = slice_of(table_key(rec).p + 3, table_key(rec).n - 3);
    }
    return rec;
}

static void regroup_mark(struct fsm *f, enum regroup_sort sort, struct slice budget, i128 amount)
{
    const struct quota_key k = regroup_key(sort, budget);

    fsm_quota_set(f, FSM_T_QUOTA, &k, (uint64_t)i128_to_i64_sat(amount));
}

/* Advances @budget, which is @name at first, to the next value that has such a record. */
static bool regroup_mark_next(struct fsm *f, enum regroup_sort sort, struct slice name,
                              struct slice *budget)
{
    const struct quota_key k = regroup_key(sort, *budget);
    const struct table_rec *rec = fsm_quota_next(f, FSM_T_QUOTA, &k, 3 + name.n);

    if (rec != NULL) {
        *budget = arena_slice(&f->arena, slice_of(table_key(rec).p + 3, table_key(rec).n - 3));
    }
    return rec != NULL;
}

static void regroup_clear(struct fsm *f, enum regroup_sort sort, struct slice name)
{
    for (struct slice at = name; regroup_mark_next(f, sort, name, &at);) {
        regroup_mark(f, sort, at, 0);
    }
}

static void regroup_end(struct fsm *f, struct slice name)
{
    regroup_clear(f, REGROUP_FORMER, name);
    regroup_clear(f, REGROUP_JOBS, name);
    regroup_mark(f, REGROUP_STATE, name, 0);
}

i128 ledger_regroup_pending(const struct fsm *f, struct slice budget)
{
    const struct table_rec *rec = budget.n <= NAME_BYTES_MAX ? regroup_get(f, budget) : NULL;
    struct ledger_account a;
    struct quota_key k;

    if (rec == NULL || !ledger_account(f, ledger_budget_account(f, budget), &a) ||
        a.mode != SPEC_MODE_HARD) {
        return 0;
    }
    k = regroup_key(REGROUP_JOBS, budget);
    return i128_min(regroup_read(rec).pending + fsm_quota_get(f, FSM_T_QUOTA, &k),
                    ledger_limit(f, &a));
}

/* --- accounts --- */

/* Advances @budget, which is "@name/" at first, to the next value that has an account. */
static bool regroup_value_next(struct fsm *f, struct slice name, struct slice *budget)
{
    const struct table_rec *rec = table_next(&f->tables[FSM_X_BUDGET], *budget, false);

    if (rec == NULL || !slice_starts(table_key(rec), slice_of(budget->p, name.n + 1))) {
        return false;
    }
    *budget = arena_slice(&f->arena, table_key(rec));
    return true;
}

static struct slice regroup_prefix(struct fsm *f, struct slice name)
{
    return slice_str(arena_join(&f->arena, name, SLICE("/")));
}

/* Opens an account under the budget's present rule of windows. Returns false if there is none, or
 * if it counts something else. */
static bool regroup_open(struct regroup_pass *p, struct slice budget, struct ledger_at *at)
{
    const uint64_t acct = ledger_budget_account(p->f, budget);

    if (!ledger_account(p->f, acct, &at->a) ||
        ledger_fate_of(p->f, &at->a, &p->budget) == LEDGER_FATE_REPLACED) {
        return false;
    }
    ledger_open_present(p->f, acct, at);
    if (ledger_fate_of(p->f, &at->a, &p->budget) == LEDGER_FATE_CARRIED) {
        ledger_window_rule_set(p->f, &at->a, &p->budget.window);
        ledger_account_put(p->f, &at->a);
        ledger_open_present(p->f, acct, at);
    }
    return true;
}

/* A new account is idle, so no quota can refuse it. */
static bool regroup_make(struct regroup_pass *p, struct slice budget, struct ledger_at *at)
{
    if (ledger_budget_account(p->f, budget) == 0) {
        ledger_budget_set(p->f, budget, &p->budget);
        ledger_budget_drop(p->f, budget);
    }
    return regroup_open(p, budget, at);
}

static i128 regroup_held_by_jobs(const struct regroup_pass *p, struct slice budget)
{
    i128 sum = 0;

    for (const struct regroup_job *j = strmap_get(&p->jobs, budget); j != NULL; j = j->next) {
        sum += j->amount;
    }
    return sum;
}

static i128 regroup_aside(const struct regroup_pass *p, const struct ledger_at *at)
{
    struct account_view v;

    return fsm_account_alone(p->f, at->a.id, &v) == 0 ? fsm_child_aside_of(p->f, &v) : 0;
}

/* The rest of what is posted will be taken back from this account, in part or in full. */
static i128 regroup_spent(const struct regroup_pass *p, const struct ledger_at *at)
{
    return i128_max(0, at->w.posted - regroup_held_by_jobs(p, at->a.budget) - regroup_aside(p, at));
}

/* Nothing is spent here, so neither movement is an overrun or raises an event. */
static struct ledger_bucket regroup_take(struct fsm *f, struct ledger_at *at, i128 amount)
{
    const struct ledger_window was = at->w;

    if (amount > 0) {
        sums_withdraw(f, at, amount, f->s.now_ms - at->a.rolling_ms);
        sums_settle_ceiling(&at->w);
        at->a.cur = at->w;
        ledger_account_put(f, &at->a);
    }
    return (struct ledger_bucket){.posted = was.posted - at->w.posted,
                                  .unsure = was.unsure - at->w.unsure,
                                  .doubt = was.doubt - at->w.doubt};
}

/* @from still counts @moved of what it has given, @more included. */
static void regroup_give(struct fsm *f, const struct ledger_at *from, i128 moved, uint64_t acct,
                         struct ledger_bucket more)
{
    struct ledger_at at;

    if (more.posted > 0) {
        ledger_open_present(f, acct, &at);
        more.acct = acct;
        more.no = ledger_bucket_no(&at.a, f->s.now_ms);
        sums_carry(f, &at.a, more);
        ledger_pool_move(f, from->a.id, &from->w, moved, &at.a, more.posted);
        ledger_account_put(f, &at.a);
    }
}

/* --- jobs and child keys --- */

static void regroup_on_hold(void *arg, const struct spec_job *job, const struct ledger_account *a,
                            uint32_t wid, i128 amount)
{
    struct regroup_pass *p = arg;
    const struct usage_dims d = {
        {[USAGE_KEY] = job->key, [USAGE_USER] = job->user, [USAGE_TAGS] = job->tags}};
    struct account_view v;
    struct regroup_job *j;

    if (slice_eq(slice_of(a->budget.p, slice_find(a->budget, '/')), p->name) &&
        fsm_account_alone(p->f, a->id, &v) == 0 && v.wid == wid) {
        j = arena_alloc(&p->f->arena, sizeof *j);
        *j = (struct regroup_job){strmap_get(&p->jobs, a->budget),
                                  each_usage_value(p->f, &p->budget, &d), amount};
        (void)strmap_put(&p->jobs, a->budget, j);
    }
}

static void regroup_count_jobs(struct regroup_pass *p, struct slice former)
{
    for (const struct regroup_job *j = strmap_get(&p->jobs, former); j != NULL; j = j->next) {
        if (p->budget.each.n == 0) {
            p->state.pending += j->amount;
        } else if (j->value.n > 0) {
            const struct slice budget = fsm_each_name(&p->f->arena, p->name, j->value);
            i128 *sum = strmap_get(&p->pending, budget);

            sum = sum != NULL ? sum : arena_zalloc(&p->f->arena, sizeof *sum);
            *sum += j->amount;
            (void)strmap_put(&p->pending, budget, sum);
        }
    }
}

/* Returns the budget that pays for @c from now on. Without one, each of its requests counts. */
static struct slice regroup_payer(void *arg, const struct child *c)
{
    struct regroup_pass *p = arg;
    struct usage_dims d = {{[USAGE_KEY] = c->root, [USAGE_USER] = c->person}};
    struct slice budget = p->name;
    struct ledger_at at;
    struct spec root;

    if (p->budget.each.n > 0) {
        if (c->person.n == 0 && fsm_spec_of(p->f, KIND_KEY, c->root, &root)) {
            d.at[USAGE_USER] = root.key.user.n > 0 ? root.key.user : root.key.owner;
        }
        budget = each_usage_value(p->f, &p->budget, &d);
        budget = budget.n > 0 ? fsm_each_name(&p->f->arena, p->name, budget) : budget;
    }
    if (budget.n == 0 || p->budget.mode != SPEC_MODE_HARD || !regroup_make(p, budget, &at)) {
        return SLICE("");
    }
    (void)strmap_put(&p->payers, budget, p);
    return budget;
}

/* --- a pass --- */

/* Counts what is open in the former account @budget, which it leaves opened. Returns false if
 * there is none. *@ret_is_open says whether it may get more. */
static bool regroup_look(struct regroup_pass *p, struct slice budget, struct ledger_at *at,
                         bool *ret_is_open)
{
    i128 open;

    *ret_is_open = false;
    if (!regroup_open(p, budget, at)) {
        return false;
    }
    fsm_child_hand_over(p->f, budget, regroup_payer, p);
    (void)regroup_open(p, budget, at);
    /* A lost node's credit is nobody's, and would stop every value for good. */
    open = at->w.held + regroup_aside(p, at) + (p->budget.each.n == 0 ? at->w.presumed : 0);
    p->state.pending += open;
    regroup_count_jobs(p, budget);
    *ret_is_open = open + at->w.presumed + regroup_held_by_jobs(p, budget) > 0 ||
                   (at->a.mode != SPEC_MODE_HARD && /* Its open calls cannot be seen. */
                    p->f->s.now_ms < p->state.began_ms + LEDGER_LATE_MS);
    p->is_open = p->is_open || *ret_is_open;
    return true;
}

static void regroup_gather_one(struct regroup_pass *p, struct slice budget)
{
    struct ledger_at at;
    struct resource r;
    bool is_open = false;
    const bool is_new = fsm_get(p->f, KIND_BUDGET, budget, &r) && r.revision >= p->revision;

    if (!is_new && regroup_look(p, budget, &at, &is_open)) {
        regroup_give(p->f, &at, 0, p->shared, regroup_take(p->f, &at, regroup_spent(p, &at)));
    }
    regroup_mark(p->f, REGROUP_FORMER, budget, is_open);
}

/* Moves what the former values have spent to the shared account. */
static void regroup_gather(struct regroup_pass *p)
{
    if (p->state.has_formers) {
        for (struct slice at = regroup_prefix(p->f, p->name);
             regroup_value_next(p->f, p->name, &at);) {
            regroup_mark(p->f, REGROUP_FORMER, at, 1);
        }
    }
    for (struct slice at = p->name; regroup_mark_next(p->f, REGROUP_FORMER, p->name, &at);) {
        regroup_gather_one(p, at);
    }
}

/* Raises each value to its usage, by no more than @most. Returns the sum of that, which the caller
 * takes from @shared. */
static i128 regroup_raise(struct regroup_pass *p, const struct ledger_at *shared,
                          const struct each_usage *used, i128 most)
{
    struct ledger_at at;
    size_t cursor = 0;
    i128 sum = 0;

    for (const struct strmap_entry *e; (e = strmap_next(&used->values, &cursor)) != NULL;) {
        if (regroup_make(p, fsm_each_name(&p->f->arena, p->name, slice_of(e->key, e->key_n)),
                         &at)) {
            const i128 own = i128_max(0, regroup_spent(p, &at) - at.w.doubt);
            const i128 more = i128_min(most, i128_max(0, *(const i128 *)e->value - own));

            sum += more;
            regroup_give(p->f, shared, sum, at.a.id, (struct ledger_bucket){.posted = more});
        }
    }
    return sum;
}

/* Moves what the shared account has to the values. What usage does not explain yet is pending. */
static void regroup_spread(struct regroup_pass *p)
{
    struct regroup *g = &p->state;
    struct each_usage used;
    struct ledger_at at;
    i128 rest, moved;
    bool is_open;

    if (!regroup_look(p, p->name, &at, &is_open)) {
        return;
    }
    rest = i128_max(0, regroup_spent(p, &at) - at.w.doubt);
    g->of_none = i128_min(g->of_none, rest);
    rest -= g->of_none;
    if (rest > 0) {
        each_usage_read(p->f, &p->budget, ledger_window_rule_start_ms(p->f, &at.a), rest, &used);
        moved = i128_min(rest, regroup_raise(p, &at, &used, rest));
        ledger_open_present(p->f, p->shared, &at);
        (void)regroup_take(p->f, &at, moved);
        rest -= moved;
        moved = i128_min(rest, i128_max(0, used.of_none - g->of_none));
        g->of_none += moved;
        rest -= moved;
        strmap_deinit(&used.values);
    }
    g->unknown = i128_min(g->unknown, rest);
    if (p->f->s.now_ms >= g->unknown_ms + REGROUP_USAGE_MS || p->f->s.now_ms < g->unknown_ms) {
        g->of_none += g->unknown;
        rest -= g->unknown;
        g->unknown = 0;
    }
    if (g->unknown == 0) {
        g->unknown = rest;
        g->unknown_ms = p->f->s.now_ms;
    }
    g->pending += rest;
    p->is_open = p->is_open || rest > 0;
}

/* A review recalls for good, so it must not see what is only pending. */
static void regroup_finish(struct regroup_pass *p)
{
    const struct strmap_entry *e;

    regroup_clear(p->f, REGROUP_JOBS, p->name);
    regroup_mark(p->f, REGROUP_STATE, p->name, 0);
    for (size_t cursor = 0; (e = strmap_next(&p->payers, &cursor)) != NULL;) {
        fsm_child_review_budget(p->f, slice_of(e->key, e->key_n));
    }
    for (size_t cursor = 0; (e = strmap_next(&p->pending, &cursor)) != NULL;) {
        regroup_mark(p->f, REGROUP_JOBS, slice_of(e->key, e->key_n), *(const i128 *)e->value);
    }
    p->state.passed_ms = p->f->s.now_ms;
    p->state.is_due = p->state.is_new = p->state.has_formers = false;
    if (p->is_open) {
        regroup_put(p->f, p->name, &p->state);
    }
    if (p->budget.each.n == 0) {
        buf_add(&p->f->refunded, &p->shared, sizeof p->shared);
    }
}

static void regroup_pass(struct fsm *f, struct slice name)
{
    struct regroup_pass p = {.f = f, .name = name, .state = regroup_read(regroup_get(f, name))};
    struct ledger_at at;
    struct resource r;
    struct spec s;

    if (!fsm_get(f, KIND_BUDGET, name, &r) || !fsm_spec_of(f, KIND_BUDGET, name, &s) ||
        s.budget.prepaid) {
        regroup_end(f, name);
        return;
    }
    p.budget = s.budget;
    p.revision = r.revision;
    if (!regroup_make(&p, name, &at)) {
        regroup_end(f, name);
        return;
    }
    if (at.w.end_ms == LEDGER_PENDING) { /* The leader is about to add the calendar. */
        return;
    }
    p.shared = at.a.id;
    p.state.pending = 0;
    strmap_init(&p.jobs);
    strmap_init(&p.payers);
    strmap_init(&p.pending);
    ledger_job_holds(f, regroup_on_hold, &p);
    regroup_gather(&p);
    if (p.budget.each.n > 0) {
        regroup_spread(&p);
    }
    regroup_finish(&p);
    strmap_deinit(&p.jobs);
    strmap_deinit(&p.payers);
    strmap_deinit(&p.pending);
}

/* --- when --- */

void ledger_regroup_begin(struct fsm *f, struct slice name, const struct resource *old,
                          const struct spec_budget *b)
{
    struct regroup g = {
        .pending = LEDGER_AMOUNT_MAX, .began_ms = f->s.now_ms, .is_due = true, .is_new = true};
    struct spec was;

    if (f->s.level < LEVEL_ONE_BEHAVIOR || spec_is_child(name) || b->prepaid) {
        return;
    }
    if (old->revision == 0) { /* One that is created again finds its spending too. */
        struct slice first = regroup_prefix(f, name);

        g.has_formers = b->each.n == 0;
        if (g.has_formers ? !regroup_value_next(f, name, &first)
                          : ledger_budget_account(f, name) == 0) {
            return;
        }
    } else if (spec_parse(KIND_BUDGET, name, old->spec, &f->arena, &was, NULL) == 0 &&
               !slice_eq(was.budget.each, b->each)) {
        g.has_formers = was.budget.each.n > 0;
    } else {
        return;
    }
    g.has_formers = g.has_formers || regroup_read(regroup_get(f, name)).has_formers;
    regroup_put(f, name, &g);
}

static bool regroup_is_small(const struct fsm *f)
{
    static const enum fsm_table read[] = {FSM_T_ACCOUNT, FSM_T_USAGE, FSM_T_USAGE_HOUR,
                                          FSM_T_USAGE_DAY, FSM_T_TOTAL};
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(read); i++) {
        n += f->tables[read[i]].n;
    }
    return n <= REGROUP_SMALL && f->tables[FSM_T_TOTAL_BLOCK].n == 0;
}

void ledger_regroup_hurry(struct fsm *f)
{
    const struct table_rec *rec;

    for (struct slice name = SLICE(""); (rec = regroup_next(f, &name)) != NULL;) {
        name = arena_slice(&f->arena, name);
        if (regroup_read(rec).is_new && regroup_is_small(f)) {
            regroup_pass(f, name);
        }
    }
}

bool ledger_regroup_is_large(const struct fsm *f)
{
    const struct table_rec *rec;

    for (struct slice name = SLICE(""); (rec = regroup_next(f, &name)) != NULL;) {
        if (regroup_read(rec).is_due) {
            return !regroup_is_small(f);
        }
    }
    return false;
}

/* A large pass is announced by the TICK before, so that it can run on another thread. */
void ledger_regroup_sweep(struct fsm *f)
{
    const struct table_rec *rec;
    struct regroup g;

    for (struct slice name = SLICE(""); (rec = regroup_next(f, &name)) != NULL;) {
        name = arena_slice(&f->arena, name);
        if (regroup_read(rec).is_due || regroup_is_small(f)) {
            regroup_pass(f, name);
        }
        rec = regroup_get(f, name);
        g = regroup_read(rec);
        if (rec != NULL && !g.is_due &&
            (f->s.now_ms < g.passed_ms ||
             f->s.now_ms + REGROUP_USAGE_MS - g.passed_ms >=
                 i128_min((g.passed_ms - g.began_ms) / 4, REGROUP_GAP_MS_MAX))) {
            g.is_due = true;
            regroup_put(f, name, &g);
        }
    }
}
