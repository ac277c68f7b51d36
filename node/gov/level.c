#include "node/gov/level.h"

#include "base/check.h"
#include "node/gov/lease/manager.h"
#include "raft/state/levels/fsm_level.h"

#define LEVEL_WAIT_MS 8000 /* Members repeat their announcements every second. */

/* A member that has not spoken yet counts as one of this version. */
static uint32_t level_expected(const struct fsm *f)
{
    uint32_t hold = fsm_level_hold(f), level = hold != 0 ? hold : CMD_LEVEL;

    for (const struct member *m = fsm_node_next(f, NULL); m != NULL; m = fsm_node_next(f, m)) {
        level = m->level > 0 && m->level < level ? m->level : level;
    }
    return level > fsm_level(f) ? level : fsm_level(f);
}

int level_check_key(const struct fsm *f, struct slice id, struct slice spec, struct errmsg *err)
{
    uint32_t level = level_expected(f);

    return level < CMD_LEVEL ? spec_check_level(KIND_KEY, id, spec, (int)level, err) : 0;
}

/* It is lower than this program's, and neither a member nor the operator holds it back. */
static bool level_is_rising(const struct fsm *f)
{
    return fsm_level(f) < CMD_LEVEL && level_expected(f) >= CMD_LEVEL;
}

bool level_is_lacking(const struct fsm *f, const struct cmd_resource_op *ops, size_t n)
{
    struct errmsg ignored;

    for (size_t i = 0; i < n && fsm_level(f) < CMD_LEVEL; i++) {
        if (!ops[i].is_delete && spec_check_level(ops[i].kind, ops[i].name, ops[i].spec,
                                                  (int)fsm_level(f), &ignored) != 0) {
            return true;
        }
    }
    return false;
}

static bool level_is_stable(struct waitlist_entry *e)
{
    const struct level_wait *w = CONTAINER_OF(e, struct level_wait, entry);

    return !level_is_rising(consensus_fsm(w->gov->consensus));
}

static void level_on_stable(struct waitlist_entry *e, bool is_stable)
{
    struct level_wait *w = CONTAINER_OF(e, struct level_wait, entry);

    (void)is_stable;
    w->then(w);
}

bool level_wait(struct level_wait *w, struct gov *g, void (*then)(struct level_wait *w))
{
    if (w->then != NULL || !level_is_rising(consensus_fsm(g->consensus))) {
        return false;
    }
    *w = (struct level_wait){.gov = g, .then = then};
    waitlist_add(&g->shared.waits, &w->entry, loop_now_ms(g->loop) + LEVEL_WAIT_MS, level_is_stable,
                 level_on_stable);
    return true;
}
