#include "raft/state/levels/fsm_level.h"

#include <stdio.h>

#include "base/check.h"
#include "raft/state/fsm_i.h"
#include "raft/state/levels/fsm_rise.h"

uint32_t fsm_level(const struct fsm *f)
{
    return f->s.level;
}

uint32_t fsm_level_members(const struct fsm *f)
{
    const struct member *m = fsm_node_next(f, NULL);
    uint32_t level = m != NULL ? m->level : 0;

    for (; m != NULL; m = fsm_node_next(f, m)) {
        level = m->level < level ? m->level : level;
    }
    return level;
}

bool fsm_is_served(const struct fsm *f)
{
    return f->s.level >= LEVEL_SERVED;
}

/* --- holds --- */

static struct slice fsm_level_hold_name(uint32_t level, struct fsm_hold_name *name)
{
    (void)snprintf(name->text, sizeof name->text, "hold-level-%u", level);
    return slice_str(name->text);
}

uint32_t fsm_level_hold(const struct fsm *f)
{
    struct fsm_hold_name name;

    for (uint32_t level = f->s.level; level <= cmd_level_known(); level++) {
        const struct fsm_member *m = fsm_member_find(f, fsm_level_hold_name(level, &name));
        if (m != NULL && m->removed && m->pub.wish != WISH_NONE && m->pub.wish != WISH_LEAVE) {
            return level;
        }
    }
    return 0;
}

void fsm_level_drop_unserved_holds(struct fsm *f)
{
    struct fsm_hold_name name;
    struct fsm_result result = {0};

    for (uint32_t level; !fsm_is_served(f) && (level = fsm_level_hold(f)) != 0;) {
        const struct cmd release = fsm_level_hold_cmd(level, true, &name);

        fsm_member_apply(f, &release, &result);
        ASSERT(result.status == 0);
    }
}

struct cmd fsm_level_hold_cmd(uint32_t level, bool release, struct fsm_hold_name *name)
{
    return (struct cmd){.type = CMD_MEMBER,
                        .member = {.name = fsm_level_hold_name(level, name),
                                   .wish = release ? WISH_LEAVE : WISH_AUTO,
                                   .invite = true}};
}

/* --- CMD_GATE --- */

static void fsm_gate_note(struct fsm *f, const struct cmd *c, uint32_t before)
{
    struct fsm_note n;

    if (fsm_note_begin(f, &n, c, "finalize", "cluster", SLICE("feature-level"))) {
        jsonw_key(&n.w, "before");
        jsonw_obj(&n.w);
        jsonw_ku64(&n.w, "level", before);
        jsonw_obj_end(&n.w);
        jsonw_key(&n.w, "after");
        jsonw_obj(&n.w);
        jsonw_ku64(&n.w, "level", f->s.level);
        jsonw_obj_end(&n.w);
        fsm_note_end(f, &n);
    }
}

/* A hold is not checked here: it only keeps the leader from proposing this command by itself. */
void fsm_gate_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    uint32_t before = f->s.level;

    if (c->gate.level > fsm_level_members(f)) {
        fsm_result_fail(ret, Q_EVERSION, "not every member knows feature level %u", c->gate.level);
        return;
    }
    if (c->gate.level <= before) {
        return;
    }
    fsm_rise(f, c->gate.level);
    if (f->s.level >= FSM_LEVEL_HOLDS && c->who.n > 0) {
        fsm_gate_note(f, c, before);
    }
}
