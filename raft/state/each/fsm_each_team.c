/* A budget or limit with `each` may cover many teams, so each team has its own room in it. In
 * FSM_T_QUOTA:
 *
 *   'o' kind, "", child          -> its states, its team
 *   'e' state, team, kind, name  -> how many values of that parent the team has; team "": all */
#include "raft/state/each/fsm_each_team.h"

#include "raft/state/fsm_i.h"
#include "raft/state/quotas/fsm_quota.h"
#include "raft/state/quotas/quota_keys.h"

/* Below QUOTA_EACH_LEVEL, a change of a parent goes over all its children in one command. Once it
 * has QUOTA_EACH_OLDER_MAX of them, each team is only sure of this many. */
#define EACH_TEAM_MIN 100
/* A budget remembers the spending of 100 times `each_values` values of a team, up to this many, and
 * of at least 10 times. */
#define EACH_TEAM_KEPT 1000000

static struct quota_key each_count_key(enum kind kind, struct slice parent, struct slice team,
                                       enum each_state state)
{
    struct quota_key k = fsm_quota_key(QUOTA_KEY_EACH_COUNT, (int)state, team);

    k.bytes[k.n++] = (char)kind;
    fsm_quota_key_add(&k, parent);
    return k;
}

uint64_t fsm_each_team_count(const struct fsm *f, enum kind kind, struct slice parent,
                             struct slice team, enum each_state state)
{
    const struct quota_key k = each_count_key(kind, parent, team, state);

    return fsm_quota_get(f, FSM_T_QUOTA, &k);
}

bool fsm_each_team_next(const struct fsm *f, struct slice team, struct each_tally *at)
{
    const struct quota_key k = each_count_key(at->kind, at->parent, team,
                                              at->kind == KIND_BUDGET ? EACH_ACCOUNT : EACH_LIVE);
    const size_t n_prefix = k.n - at->parent.n;
    const struct table_rec *rec = fsm_quota_next(f, FSM_T_QUOTA, &k, n_prefix);

    if (rec == NULL || table_key(rec).n - n_prefix > NAME_BYTES_MAX) {
        return false;
    }
    at->parent = slice_of(table_key(rec).p + n_prefix, table_key(rec).n - n_prefix);
    at->n = record_var(&(struct record_reader){table_value(rec), false});
    return true;
}

uint64_t fsm_each_used(const struct fsm *f, struct slice team)
{
    struct quota_key k = fsm_quota_key(QUOTA_KEY_EACH_COUNT, EACH_LIVE, team);
    const struct table_rec *rec;
    uint64_t most = 0;

    while ((rec = fsm_quota_next(f, FSM_T_QUOTA, &k, 3 + team.n)) != NULL &&
           table_key(rec).n <= sizeof k.bytes) {
        uint64_t n = record_var(&(struct record_reader){table_value(rec), false});
        most = n > most ? n : most;
        k.n = 0;
        fsm_quota_key_add(&k, table_key(rec));
    }
    return most;
}

/* --- owners --- */

static void each_team_add(struct fsm *f, enum kind kind, struct slice child, struct slice team,
                          unsigned states, int64_t more)
{
    const struct slice parent = slice_of(child.p, slice_find(child, '/'));

    for (enum each_state s = EACH_LIVE; s <= EACH_ACCOUNT; s++) {
        const struct quota_key own = each_count_key(kind, parent, team, s);
        const struct quota_key all = each_count_key(kind, parent, SLICE(""), s);
        if ((states & s) != 0) {
            fsm_quota_add(f, FSM_T_QUOTA, &own, more);
            fsm_quota_add(f, FSM_T_QUOTA, &all, more);
        }
    }
}

static struct quota_key each_owner_key(enum kind kind, struct slice child)
{
    struct quota_key k = fsm_quota_key(QUOTA_KEY_EACH_TEAM, (int)kind, SLICE(""));

    fsm_quota_key_add(&k, child);
    return k;
}

static void each_owner_put(struct fsm *f, const struct quota_key *k, unsigned states,
                           struct slice team)
{
    char value[1 + NAME_BYTES_MAX] = {(char)states};

    if (states == 0) {
        (void)table_remove(&f->tables[FSM_T_QUOTA], quota_key_slice(k));
        return;
    }
    memcpy(value + 1, team.p, team.n);
    table_put(&f->tables[FSM_T_QUOTA], quota_key_slice(k), slice_of(value, 1 + team.n));
}

void fsm_each_team_release(struct fsm *f, enum kind kind, struct slice child, enum each_state state)
{
    const struct quota_key k = each_owner_key(kind, child);
    const struct table_rec *rec = table_get(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
    struct record_reader value = {rec != NULL ? table_value(rec) : SLICE(""), false};
    unsigned states = record_u8(&value);
    char team[NAME_BYTES_MAX + 1];

    if ((states & state) != 0 && slice_copy_str(value.rest, team, sizeof team)) {
        each_team_add(f, kind, child, slice_str(team), state, -1);
        each_owner_put(f, &k, states & ~(unsigned)state, slice_str(team));
    }
}

void fsm_each_team_take(struct fsm *f, enum kind kind, struct slice child, struct slice team)
{
    const struct quota_key k = each_owner_key(kind, child);
    unsigned states = kind == KIND_BUDGET ? EACH_LIVE | EACH_ACCOUNT : EACH_LIVE;

    fsm_each_team_release(f, kind, child, EACH_ACCOUNT); /* The value may have been here before. */
    each_team_add(f, kind, child, team, states, 1);
    each_owner_put(f, &k, states, team);
}

/* --- room --- */

struct slice fsm_each_team_of(const struct fsm *f, struct slice team)
{
    if (team.n == 0 && f->s.level >= QUOTA_EACH_LEVEL) {
        return SLICE("(none)"); /* No team can have this name. */
    }
    return f->s.level >= QUOTA_LEVEL ? team : SLICE("");
}

/* Values are bounded even where quotas only warn, but never more tightly than by default. */
uint64_t fsm_each_team_limit(const struct fsm *f, struct slice team)
{
    const uint64_t limit = fsm_quota_limits(f, team).of[QUOTA_each_values];
    const uint64_t least =
        fsm_quota_enforced(f) ? 0 : fsm_quota_limits(f, SLICE("")).of[QUOTA_each_values];

    return limit > least ? limit : least;
}

static uint64_t each_team_kept_max(uint64_t limit)
{
    return (uint64_t)MAX(10 * (i128)limit, MIN(100 * (i128)limit, EACH_TEAM_KEPT));
}

bool fsm_each_team_keeps_most(const struct fsm *f, struct slice budget, struct slice team)
{
    return fsm_each_team_count(f, KIND_BUDGET, budget, team, EACH_ACCOUNT) >=
           each_team_kept_max(fsm_each_team_limit(f, team));
}

static bool each_team_is_full(const struct fsm *f, enum kind kind, struct slice parent,
                              struct slice team, uint64_t limit)
{
    uint64_t n = fsm_each_team_count(f, kind, parent, fsm_each_team_of(f, team), EACH_LIVE);

    return n >= limit ||
           (f->s.level < QUOTA_EACH_LEVEL && n >= EACH_TEAM_MIN &&
            fsm_each_team_count(f, kind, parent, SLICE(""), EACH_LIVE) >= QUOTA_EACH_OLDER_MAX);
}

bool fsm_quota_each_is_full(const struct fsm *f, enum kind kind, struct slice parent,
                            struct slice team)
{
    return each_team_is_full(f, kind, parent, team, fsm_each_team_limit(f, team));
}

uint64_t fsm_quota_each_room(const struct fsm *f, struct slice budget, struct slice team)
{
    const uint64_t n =
        fsm_each_team_count(f, KIND_BUDGET, budget, fsm_each_team_of(f, team), EACH_LIVE);

    return (uint64_t)MAX(0, (i128)fsm_each_team_limit(f, team) - n);
}

void fsm_each_team_check(const struct fsm *f, const struct cmd *c, bool is_new,
                         struct fsm_result *ret)
{
    const struct slice name = c->each.name;
    const uint64_t limit = fsm_each_team_limit(f, c->team);

    if (fsm_each_team_count(f, c->each.kind, name, c->team, EACH_LIVE) >= limit) {
        fsm_result_fail(ret, Q_EQUOTA,
                        "Team %.*s has %d values in use in the %s %.*s, which is its quota "
                        "each_values. Retry later, or ask an admin to raise quotas.each_values in "
                        "the team's spec.",
                        SLICE_FMT(c->team), (int)limit, kind_name(c->each.kind), SLICE_FMT(name));
    } else if (each_team_is_full(f, c->each.kind, name, c->team, limit)) {
        fsm_result_fail(ret, Q_EQUOTA,
                        "The %s %.*s has %d values in use, which is the maximum. Retry later, or "
                        "ask an admin to replace it with one for each team.",
                        kind_name(c->each.kind), SLICE_FMT(name), QUOTA_EACH_OLDER_MAX);
    } else if (c->each.kind == KIND_BUDGET && is_new &&
               fsm_each_team_count(f, KIND_BUDGET, name, c->team, EACH_ACCOUNT) >=
                   each_team_kept_max(limit)) {
        fsm_result_fail(
            ret, Q_EQUOTA,
            "The budget %.*s remembers the spending of %d values of team %.*s, which is "
            "the maximum. Ask an admin to raise quotas.each_values in the team's spec, "
            "or to shorten the window.",
            SLICE_FMT(name), (int)each_team_kept_max(limit), SLICE_FMT(c->team));
    }
}
