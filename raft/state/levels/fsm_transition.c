/* In FSM_T_QUOTA:
 *
 *   't' pass, ""  -> whether another round follows, the records visited, the place */
#include "raft/state/levels/fsm_transition.h"

#include "base/levels.h"
#include "raft/state/each/ledger_merge.h"
#include "raft/state/people/owner.h"
#include "raft/state/people/people_i.h"
#include "raft/state/quotas/quota_keys.h"

/* About ten milliseconds. This is a rule of the log, as are the costs of each pass. */
#define TRANSITION_WORK 4096

static bool (*const transition_steps[TRANSITION_N_])(struct fsm *, struct transition_walk *) = {
    [TRANSITION_PEOPLE] = people_rename_some,
    [TRANSITION_ACCOUNTS] = ledger_merge_some,
    [TRANSITION_CHILDREN] = fsm_child_follow_some,
    [TRANSITION_OWNERS] = owner_write_some,
};

static struct quota_key transition_key(enum transition_pass pass)
{
    return fsm_quota_key(QUOTA_KEY_TRANSITION, (int)pass, SLICE(""));
}

/* Leaves the walk's `work` alone. Its place points into the table. */
static bool transition_get(const struct fsm *f, enum transition_pass pass,
                           struct transition_walk *ret, bool *ret_repeats)
{
    const struct quota_key k = transition_key(pass);
    const struct table_rec *rec = table_get(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
    struct record_reader r = {rec != NULL ? table_value(rec) : SLICE(""), false};

    *ret_repeats = record_u8(&r) != 0;
    ret->visited = (uint64_t)record_var(&r);
    ret->place = r.bad ? SLICE("") : r.rest;
    return rec != NULL;
}

static void transition_put(struct fsm *f, enum transition_pass pass,
                           const struct transition_walk *w, bool repeats)
{
    const struct quota_key k = transition_key(pass);

    buf_add_slice(fsm_key(f), quota_key_slice(&k));
    buf_add_u8(fsm_value(f), repeats);
    record_add_var(&f->value, w->visited);
    buf_add_slice(&f->value, w->place);
    fsm_put(f, FSM_T_QUOTA);
}

bool fsm_transition_has(const struct fsm *f, enum transition_pass pass)
{
    return transition_get(f, pass, &(struct transition_walk){.work = 0}, &(bool){false});
}

bool fsm_transition_is_pending(const struct fsm *f)
{
    const struct quota_key any = {1, {QUOTA_KEY_TRANSITION}};

    return fsm_quota_next(f, FSM_T_QUOTA, &any, any.n) != NULL;
}

bool fsm_transition_progress(const struct fsm *f, uint64_t *ret_done, uint64_t *ret_all)
{
    struct transition_walk w;
    const bool is_pending = transition_get(f, TRANSITION_ACCOUNTS, &w, &(bool){false});

    *ret_all = f->tables[FSM_T_ACCOUNT].n;
    *ret_done = w.visited < *ret_all ? w.visited : *ret_all;
    return is_pending;
}

void fsm_transition_add(struct fsm *f, enum transition_pass pass)
{
    struct transition_walk w;

    (void)transition_get(f, pass, &w, &(bool){false});
    transition_put(f, pass, &w, w.place.n > 0);
}

void fsm_transition_cancel(struct fsm *f, enum transition_pass pass)
{
    const struct quota_key k = transition_key(pass);

    (void)table_remove(&f->tables[FSM_T_QUOTA], quota_key_slice(&k));
}

void fsm_transition_run(struct fsm *f, enum transition_pass first, enum transition_pass last)
{
    struct transition_walk w = {.work = 0};
    bool repeats;

    for (enum transition_pass pass = first; pass <= last; pass++) {
        /* Child keys have a share of their own, because they pay twice until they have followed. */
        if (pass == first || pass == TRANSITION_CHILDREN) {
            w.work = f->s.level >= EACH_LEVEL_MERGE ? TRANSITION_WORK : INT64_MAX;
        }
        while (w.work > 0 && transition_get(f, pass, &w, &repeats)) {
            w.place = arena_slice(&f->arena, w.place);
            if (!transition_steps[pass](f, &w)) {
                transition_put(f, pass, &w, repeats);
            } else if (repeats) {
                transition_put(f, pass, &(struct transition_walk){.place = SLICE("")}, false);
            } else {
                fsm_transition_cancel(f, pass);
            }
        }
    }
}

void fsm_transition_preview(struct fsm *copy)
{
    while (fsm_transition_has(copy, TRANSITION_PEOPLE)) {
        fsm_transition_run(copy, TRANSITION_PEOPLE, TRANSITION_PEOPLE);
        arena_deinit(&copy->arena);
        arena_init(&copy->arena, &copy->pool);
    }
}
