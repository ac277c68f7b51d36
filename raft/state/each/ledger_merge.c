/* In FSM_T_QUOTA:
 *
 *   'g' 0, former budget, successor  -> until when they stay linked
 *   'g' 0, successor, former budget  -> MERGE_BACKWARD
 *   'G' 0, budget with `each`        -> when the compatibility level was lowered
 *   'G' 0, budget named by a hash    -> its user, if raising that level would rename them
 *
 * A successor never has a successor itself. */
#include "raft/state/each/ledger_merge.h"

#include "base/check.h"
#include "base/levels.h"
#include "raft/state/each/ledger_regroup.h"
#include "raft/state/ledger.h"
#include "raft/state/levels/fsm_transition.h"
#include "raft/state/people/people.h"
#include "raft/state/plan/ledger_plan.h"
#include "raft/state/quotas/quota_keys.h"

#define MERGE_BACKWARD      1
#define MERGE_SPELLINGS_MAX 8 /* That one request merges. Slices do the rest. */

/* --- links --- */

static struct quota_key merge_key(struct slice budget, struct slice other)
{
    struct quota_key k = fsm_quota_key(QUOTA_KEY_MERGE_LINK, 0, budget);

    fsm_quota_key_add(&k, other);
    return k;
}

static struct quota_key merge_note_key(struct slice budget)
{
    return fsm_quota_key(QUOTA_KEY_MERGE_NOTE, 0, budget);
}

/* Advances @at to the next link of @budget, and returns its value, or 0. */
static uint64_t merge_link_next(const struct fsm *f, struct slice budget, struct slice *at)
{
    const struct quota_key k = merge_key(budget, *at);
    const size_t n = k.n - at->n;
    const struct table_rec *rec = fsm_quota_next(f, FSM_T_QUOTA, &k, n);

    if (rec == NULL) {
        return 0;
    }
    *at = slice_of(table_key(rec).p + n, table_key(rec).n - n);
    return record_var(&(struct record_reader){table_value(rec), false});
}

/* An @until_ms of 0 removes the link. */
static void merge_link_put(struct fsm *f, struct slice from, struct slice to, int64_t until_ms)
{
    const struct quota_key forward = merge_key(from, to), backward = merge_key(to, from);

    ASSERT(!slice_eq(from, to));
    fsm_quota_set(f, FSM_T_QUOTA, &forward, (uint64_t)until_ms);
    fsm_quota_set(f, FSM_T_QUOTA, &backward, until_ms > 0 ? MERGE_BACKWARD : 0);
}

static bool merge_is_value(struct slice budget)
{
    return budget.n <= NAME_BYTES_MAX && spec_is_child(budget);
}

static struct slice merge_successor(const struct fsm *f, struct slice budget)
{
    struct slice to = SLICE("");

    return merge_is_value(budget) && merge_link_next(f, budget, &to) > MERGE_BACKWARD ? to
                                                                                      : SLICE("");
}

/* Whether links only count. */
static bool merge_is_lowered(const struct fsm *f)
{
    const struct people people = people_of(f);

    return f->s.level >= EACH_LEVEL_MERGE && !people_have_one_name(&people);
}

struct slice ledger_merge_successor(const struct fsm *f, struct slice budget)
{
    const struct slice to = merge_successor(f, budget);

    return to.n > 0 && merge_is_lowered(f) ? SLICE("") : to;
}

/* Whether the window of @budget may hold spend from before the level was lowered. */
static bool merge_is_shared(const struct fsm *f, struct slice budget)
{
    const struct quota_key k = merge_note_key(slice_of(budget.p, slice_find(budget, '/')));
    const int64_t lowered_ms = (int64_t)fsm_quota_get(f, FSM_T_QUOTA, &k);
    const struct ledger_calendar *cal;
    struct ledger_account a;
    int64_t end_ms;
    uint32_t wid;

    if (lowered_ms == 0 || !ledger_account(f, ledger_budget_account(f, budget), &a)) {
        return false;
    }
    if (a.every == WINDOW_ROLLING) {
        return f->s.now_ms - a.rolling_ms - LEDGER_BUCKET_MS(a.rolling_ms) < lowered_ms;
    }
    cal = a.cal != 0 ? ledger_calendar(f, a.cal) : NULL; /* A renewed one lacks past windows. */
    return (cal == NULL || (cal->n > 0 && lowered_ms >= ledger_calendar_bound(cal, 0))) &&
           ledger_window_at(f, &a, lowered_ms, &wid, &end_ms) && end_ms > f->s.now_ms;
}

/* A job names its window by number, so the two accounts must number theirs alike. */
uint64_t ledger_merge_account(const struct fsm *f, struct slice budget)
{
    const struct slice to = ledger_merge_successor(f, budget);
    const uint64_t own = ledger_budget_account(f, budget);
    struct account_view was, is;

    return to.n > 0 && fsm_account_alone(f, own, &was) == 0 &&
                   fsm_account_alone(f, ledger_budget_account(f, to), &is) == 0 && was.wid == is.wid
               ? is.acct
               : own;
}

bool ledger_merge_next(const struct fsm *f, struct slice budget, struct slice *at)
{
    struct slice to = SLICE("");
    const uint64_t link = merge_is_value(budget) ? merge_link_next(f, budget, &to) : 0;

    if (link <= MERGE_BACKWARD) {
        return link != 0 && merge_link_next(f, budget, at) != 0;
    }
    /* Among the successor's links, the successor takes the place of @budget. */
    *at = slice_eq(*at, to) ? budget : *at;
    if (merge_link_next(f, to, at) == 0) {
        return false;
    }
    *at = slice_eq(*at, budget) ? to : *at;
    return true;
}

void ledger_merge_add_linked(const struct fsm *f, struct account_view *v)
{
    struct account_view other;

    v->held += v->live ? ledger_regroup_pending(f, v->budget) : 0;
    for (struct slice at = SLICE(""); ledger_merge_next(f, v->budget, &at);) {
        /* Reports must not show the spend twice, and a frozen account admits nothing anyway. */
        if ((v->live || merge_successor(f, v->budget).n == 0) &&
            fsm_account_alone(f, ledger_budget_account(f, at), &other) == 0) {
            v->posted += other.posted;
            v->held += other.held;
            v->presumed += other.presumed;
        }
    }
}

/* --- moving --- */

/* Reads the parent of @budget. Returns false unless its accounts follow their users. */
static bool merge_read_parent(struct fsm *f, struct slice budget, struct spec *ret)
{
    const struct slice name = slice_of(budget.p, slice_find(budget, '/'));
    struct resource r;

    return fsm_get(f, KIND_BUDGET, name, &r) &&
           spec_parse(KIND_BUDGET, name, r.spec, &f->arena, ret, NULL) == 0 &&
           slice_eq(ret->budget.each, SLICE("user")) && !ret->budget.prepaid;
}

/* Reads an account with only its own override, because a raise of all values must not move. */
static int merge_account(const struct fsm *f, struct slice budget, struct account_view *ret)
{
    const int rv = fsm_account_alone(f, ledger_budget_account(f, budget), ret);
    struct ledger_account a;

    if (rv == 0 && ret->override_until_ms > 0 && ledger_account(f, ret->acct, &a)) {
        ret->override_until_ms = a.ovr_until_ms > f->s.now_ms ? a.ovr_until_ms : 0;
        ret->limit = ret->override_until_ms > 0 ? a.ovr_limit : a.base;
    }
    return rv;
}

/* A new account is idle, so no quota can refuse it. An idle one catches up with its parent. */
static void merge_open(struct fsm *f, const struct spec_budget *parent, struct slice budget,
                       struct account_view *ret)
{
    int rv;

    if (!fsm_get(f, KIND_BUDGET, budget, NULL)) {
        ledger_budget_set(f, budget, parent);
        ledger_budget_drop(f, budget);
    }
    rv = merge_account(f, budget, ret);
    ASSERT(rv == 0);
}

/* Moves what is posted, and links the two. */
static void merge_forward(struct fsm *f, const struct spec_budget *parent, struct slice from,
                          struct slice to)
{
    int64_t end_ms = FSM_TIME_MS_MAX;
    struct account_view v;

    merge_open(f, parent, to, &v);
    if (!merge_is_lowered(f)) {
        ledger_move_spent(f, ledger_budget_account(f, from), v.acct);
    }
    if (v.every != WINDOW_ONCE) {
        end_ms = MAX(v.ends_at_ms, f->s.now_ms + v.rolling_ms);
    }
    merge_link_put(f, from, to, end_ms + LEDGER_LATE_MS);
}

static void merge_unlink(struct fsm *f, struct slice from, struct slice to)
{
    struct spec s;

    if (merge_read_parent(f, from, &s)) {
        merge_forward(f, &s.budget, from, to);
    }
    merge_link_put(f, from, to, 0);
}

/* Links @from, and what has been merged into it, to @to. */
static void merge_link(struct fsm *f, const struct spec_budget *parent, struct slice from,
                       struct slice to)
{
    const struct slice later = merge_successor(f, to);

    if (later.n > 0) { /* The user has returned to a former name. */
        merge_link_put(f, to, later, 0);
    }
    for (struct slice at = SLICE(""); merge_link_next(f, from, &at) != 0;) {
        const bool is_former = merge_successor(f, from).n == 0;

        at = arena_slice(&f->arena, at);
        merge_link_put(f, from, at, 0);
        if (is_former) {
            merge_forward(f, parent, at, to);
        }
    }
    merge_forward(f, parent, from, to);
}

static void merge_set_override(struct fsm *f, const struct account_view *v, i128 limit,
                               int64_t until_ms)
{
    struct ledger_at at;

    if (ledger_open(f, v->acct, v->wid, &at)) {
        ledger_override_set(f, &at, limit, until_ms);
        ledger_save(f, &at);
    }
}

/* Ending a value's budget makes the nodes return its leases. The next request opens it again. */
static void merge_freeze(struct fsm *f, struct slice budget)
{
    struct cmd_resource_op op = {true, KIND_BUDGET, budget, SLICE(""), -1};

    if (fsm_get(f, KIND_BUDGET, budget, NULL)) {
        fsm_resource_apply(f, &(struct cmd){.type = CMD_RESOURCES, .resources = {&op, 1}},
                           &(struct fsm_result){.status = 0});
    }
}

static void merge_accounts(struct fsm *f, const struct spec_budget *parent, struct slice from,
                           struct slice to)
{
    struct account_view was = {.acct = 0}, is;

    (void)merge_account(f, from, &was);
    merge_freeze(f, from);
    /* A soft account has no credit to return, and under a new number it would miss late reports. */
    if (parent->mode == SPEC_MODE_HARD && was.posted + was.held + was.presumed > 0) {
        merge_freeze(f, to);
    }
    merge_open(f, parent, to, &is);
    if (was.override_until_ms > 0 && is.override_until_ms == 0) {
        merge_set_override(f, &is, was.limit, was.override_until_ms);
    }
    ledger_plan_merge(f, was.acct, is.acct);
    merge_link(f, parent, from, to);
    if (was.override_until_ms > 0) {
        merge_set_override(f, &was, 0, 0);
    }
}

/* --- users --- */

static bool merge_parent_next(struct fsm *f, struct slice *at)
{
    const struct table_rec *rec = table_next(&f->tables[FSM_X_EACH], *at, false);

    if (rec != NULL) {
        *at = arena_slice(&f->arena, table_key(rec));
    }
    return rec != NULL;
}

bool ledger_merge_user(struct fsm *f, struct slice from, struct slice to)
{
    bool has_merged = false;
    struct spec s;

    for (struct slice parent = SLICE(""); merge_parent_next(f, &parent);) {
        const struct slice budget = fsm_each_name(&f->arena, parent, from);
        const struct slice successor = fsm_each_name(&f->arena, parent, to);

        if (ledger_budget_account(f, budget) != 0 &&
            !slice_eq(merge_successor(f, budget), successor) && merge_read_parent(f, parent, &s)) {
            merge_accounts(f, &s.budget, budget, successor);
            has_merged = true;
        }
    }
    return has_merged;
}

/* A value that does not fit into a name is known from a note, or while its budget exists. */
static struct slice merge_user_of(struct fsm *f, struct slice budget, size_t n_prefix)
{
    const struct quota_key k = merge_note_key(budget);
    const bool is_hashed = budget.p[n_prefix] == '~';
    const struct table_rec *note;
    struct resource r;
    struct spec s;

    if (is_hashed && (note = table_get(&f->tables[FSM_T_QUOTA], quota_key_slice(&k))) != NULL) {
        return arena_slice(&f->arena, table_value(note));
    }
    if (is_hashed && fsm_get(f, KIND_BUDGET, budget, &r) &&
        spec_parse(KIND_BUDGET, budget, r.spec, &f->arena, &s, NULL) == 0) {
        return s.budget.match.user;
    }
    return slice_of(budget.p + n_prefix, budget.n - n_prefix);
}

/* Whether the account of @from has something that @to would miss. */
static bool merge_is_due(const struct fsm *f, struct slice from, struct slice to)
{
    struct account_view v;

    return merge_account(f, from, &v) == 0 &&
           (v.live || v.posted > 0 || v.override_until_ms > 0 ||
            (v.held + v.presumed > 0 && !slice_eq(merge_successor(f, from), to)));
}

/* Returns whether the walk has passed the last account of @parent. */
static bool merge_values(struct fsm *f, const struct table *names, struct slice parent,
                         struct transition_walk *w)
{
    const struct slice prefix = slice_str(arena_join(&f->arena, parent, SLICE("/")));
    const struct people people = people_of(f);
    char room[NAME_BYTES_MAX];
    struct spec s;

    w->place = slice_starts(w->place, prefix) ? w->place : prefix;
    if (w->work <= 0) {
        return false;
    }
    w->work -= MERGE_WORK;
    for (bool has_users = merge_read_parent(f, parent, &s); has_users; w->work--, w->visited++) {
        const struct table_rec *rec = table_next(names, w->place, false);
        struct slice user, name;

        if (rec == NULL || !slice_starts(table_key(rec), prefix)) {
            break;
        }
        if (w->work <= 0) {
            w->place = arena_slice(&f->arena, w->place);
            return false;
        }
        w->place = table_key(rec);
        w->work -= w->place.p[prefix.n] == '~' ? MERGE_WORK / 4 : 0;
        user = merge_user_of(f, w->place, prefix.n);
        name = people_current_name(&people, user, room);
        if (slice_eq(name, user)) {
            continue;
        }
        name = fsm_each_name(&f->arena, parent, name);
        if (f->s.level < EACH_LEVEL_MERGE || merge_is_due(f, w->place, name)) {
            merge_accounts(f, &s.budget, w->place, name);
            w->work -= MERGE_WORK;
        }
    }
    return true;
}

bool ledger_merge_some(struct fsm *f, struct transition_walk *w)
{
    struct table names = table_clone(&f->tables[FSM_X_BUDGET]);
    struct slice parent = slice_of(w->place.p, slice_find(w->place, '/'));
    bool is_done = parent.n == 0 || merge_values(f, &names, parent, w);

    while (is_done && merge_parent_next(f, &parent)) {
        is_done = merge_values(f, &names, parent, w);
    }
    table_deinit(&names);
    fsm_transition_add(f, TRANSITION_CHILDREN);
    return is_done;
}

/* Searches the names of accounts like a trie, for those that differ from @name only in the case of
 * letters from @at on. Changes @name to the first that is due for @to, if there is one. */
static bool merge_find_spelling(const struct fsm *f, char *name, size_t at, struct slice to)
{
    const struct table_rec *rec = table_next(&f->tables[FSM_X_BUDGET], slice_of(name, at), true);
    const struct people people = people_of(f);
    const size_t n_prefix = slice_find(to, '/') + 1;
    char room[NAME_BYTES_MAX];

    if (rec == NULL || !slice_starts(table_key(rec), slice_of(name, at))) {
        return false;
    }
    while (at < to.n && ((to.p[at] | 0x20) < 'a' || (to.p[at] | 0x20) > 'z')) {
        at++;
    }
    if (at == to.n) {
        return !slice_eq(slice_of(name, to.n), to) && merge_is_due(f, slice_of(name, to.n), to) &&
               slice_eq(
                   people_current_name(&people, slice_of(name + n_prefix, to.n - n_prefix), room),
                   slice_of(to.p + n_prefix, to.n - n_prefix));
    }
    name[at] = (char)(to.p[at] & ~0x20);
    if (merge_find_spelling(f, name, at + 1, to)) {
        return true;
    }
    name[at] = (char)(to.p[at] | 0x20);
    return merge_find_spelling(f, name, at + 1, to);
}

struct slice ledger_merge_pending(const struct fsm *f, struct slice parent, struct slice user,
                                  struct slice spelling, struct arena *a)
{
    const bool is_changing = fsm_transition_has(f, TRANSITION_ACCOUNTS);
    const struct people people = people_of(f);
    char room[NAME_BYTES_MAX];
    struct slice from, to;

    if ((!is_changing && spelling.n == 0) || f->s.level < EACH_LEVEL_MERGE ||
        !people_have_one_name(&people)) {
        return SLICE("");
    }
    to = fsm_each_name(a, parent, user);
    if (spelling.n > 0 && !slice_eq(spelling, user) &&
        slice_eq(people_current_name(&people, spelling, room), user)) {
        from = fsm_each_name(a, parent, spelling);
        if (merge_is_due(f, from, to)) {
            return from;
        }
    }
    if (is_changing && to.n <= sizeof room && slice_find(user, '@') < user.n) {
        memcpy(room, to.p, to.n);
        if (merge_find_spelling(f, room, parent.n + 1, to)) {
            return arena_slice(a, slice_of(room, to.n));
        }
    }
    return SLICE("");
}

void ledger_merge_on_demand(struct fsm *f, struct slice parent, struct slice user,
                            struct slice spelling)
{
    struct spec s;

    for (size_t i = 0; i < MERGE_SPELLINGS_MAX; i++, spelling = SLICE("")) {
        const struct slice from = ledger_merge_pending(f, parent, user, spelling, &f->arena);

        if (from.n == 0 || !merge_read_parent(f, parent, &s)) {
            return;
        }
        merge_accounts(f, &s.budget, from, fsm_each_name(&f->arena, parent, user));
        fsm_transition_add(f, TRANSITION_CHILDREN);
    }
}

void ledger_merge_opened(struct fsm *f, struct slice parent, struct slice value)
{
    const struct people people = people_of(f);
    char room[NAME_BYTES_MAX];
    struct slice name = people_current_name(&people, value, room), from, to;
    struct account_view was, is;
    struct spec s;

    if (slice_eq(name, value)) {
        return;
    }
    /* Otherwise the case of a name that nobody holds may matter: see view_user_of_caller(). */
    if (!merge_is_lowered(f) && !fsm_transition_has(f, TRANSITION_ACCOUNTS)) {
        name = people_user_of(people.records, value);
    }
    from = fsm_each_name(&f->arena, parent, value);
    to = fsm_each_name(&f->arena, parent, name);
    if (merge_is_lowered(f) && from.p[parent.n + 1] == '~') {
        const struct quota_key k = merge_note_key(from);

        table_put(&f->tables[FSM_T_QUOTA], quota_key_slice(&k), value);
    }
    if (slice_eq(from, to) || !(people_have_one_name(&people) || merge_is_shared(f, from)) ||
        !merge_read_parent(f, parent, &s)) {
        return;
    }
    merge_link(f, &s.budget, from, to);
    if (merge_is_lowered(f) && merge_account(f, from, &was) == 0 &&
        merge_account(f, to, &is) == 0 && was.override_until_ms == 0 && is.override_until_ms > 0) {
        merge_set_override(f, &was, is.limit, is.override_until_ms);
    }
}

static void merge_unlink_all(struct fsm *f, struct slice budget)
{
    uint64_t link;

    for (struct slice at = SLICE(""); (link = merge_link_next(f, budget, &at)) != 0;) {
        at = arena_slice(&f->arena, at);
        merge_unlink(f, link == MERGE_BACKWARD ? at : budget, link == MERGE_BACKWARD ? budget : at);
    }
}

/* What nodes have yet to report under a former name is its last holder's. So an account that has
 * leases out keeps its link, under a name that no value can have. */
static void merge_vacate(struct fsm *f, struct slice parent, struct slice from)
{
    const struct slice to = arena_slice(&f->arena, merge_successor(f, from));
    struct account_view v;
    struct slice vacated;
    struct spec s;

    if (to.n == 0 || fsm_account_alone(f, ledger_budget_account(f, from), &v) != 0 ||
        v.held + v.presumed == 0 || !merge_read_parent(f, from, &s)) {
        return;
    }
    vacated = slice_str(
        arena_printf(&f->arena, "%.*s/~%llu", SLICE_FMT(parent), (unsigned long long)v.acct));
    merge_freeze(f, from);
    merge_link_put(f, from, to, 0);
    ledger_account_rename(f, v.acct, vacated);
    merge_forward(f, &s.budget, vacated, to);
}

void ledger_merge_end(struct fsm *f, struct slice user)
{
    for (struct slice parent = SLICE(""); merge_parent_next(f, &parent);) {
        const struct slice budget = fsm_each_name(&f->arena, parent, user);

        if (f->s.level >= LEVEL_ONE_BEHAVIOR) {
            merge_vacate(f, parent, budget);
        }
        merge_unlink_all(f, budget);
    }
}

void ledger_merge_lower(struct fsm *f)
{
    const struct quota_key first = merge_key(SLICE(""), SLICE(""));
    const struct table_rec *rec;

    for (struct slice parent = SLICE(""); merge_is_lowered(f) && merge_parent_next(f, &parent);) {
        const struct quota_key k = merge_note_key(parent);

        fsm_quota_set(f, FSM_T_QUOTA, &k, (uint64_t)f->s.now_ms);
    }
    /* Older logs end all links at once. */
    while (!merge_is_lowered(f) && (rec = fsm_quota_next(f, FSM_T_QUOTA, &first, 1)) != NULL) {
        const char *budget = table_key(rec).p + first.n; /* Its length precedes it. */

        merge_unlink_all(f, arena_slice(&f->arena, slice_of(budget, (uint8_t)budget[-1])));
    }
}

void ledger_merge_forget(struct fsm *f, struct slice budget)
{
    const struct quota_key k = merge_note_key(budget);

    fsm_quota_set(f, FSM_T_QUOTA, &k, 0);
}

bool ledger_merge_sweep(struct fsm *f, struct slice budget)
{
    struct slice to = SLICE("");
    const uint64_t until_ms = merge_is_value(budget) ? merge_link_next(f, budget, &to) : 0;
    struct account_view v;
    struct spec s;

    if (until_ms <= MERGE_BACKWARD ||
        fsm_account_alone(f, ledger_budget_account(f, budget), &v) != 0) {
        return false;
    }
    if (merge_is_lowered(f)) {
        if (!merge_is_shared(f, budget)) {
            merge_link_put(f, budget, to, 0);
        }
    } else if (f->s.level >= EACH_LEVEL_MERGE && v.posted == 0 &&
               (uint64_t)f->s.now_ms <= until_ms && fsm_budget_rests(f, budget)) {
        return true; /* Most links are like this, and reading the parent is slow. */
    } else if (!merge_read_parent(f, budget, &s) ||
               (!v.live && v.posted + v.held + v.presumed == 0 &&
                (uint64_t)f->s.now_ms > until_ms)) {
        merge_link_put(f, budget, to, 0);
    } else if (v.posted > 0) {
        merge_forward(f, &s.budget, arena_slice(&f->arena, budget), arena_slice(&f->arena, to));
    }
    return true;
}
