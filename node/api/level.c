#include "node/api/level.h"

int level_check_key(const struct fsm *f, struct slice id, struct slice spec, struct errmsg *err)
{
    uint32_t level = CMD_LEVEL;

    for (const struct member *m = fsm_member_next(f, NULL); m != NULL; m = fsm_member_next(f, m)) {
        level = m->level > 0 && m->level < level ? m->level : level;
    }
    level = level > fsm_level(f) ? level : fsm_level(f);
    return level < CMD_LEVEL ? spec_check_level(KIND_KEY, id, spec, (int)level, err) : 0;
}
