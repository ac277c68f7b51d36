#include "node/gov/view/view_logouts.h"

#include "node/gov/view/view_i.h"

struct view_table *view_build_logouts(const struct fsm *f, uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);

    for (struct token_view at = {.role = TOKEN_LOGOUT}; fsm_token_logout_next(f, &at);) {
        int64_t *ms = arena_alloc(&t->arena, sizeof *ms);
        *ms = at.expires_ms;
        (void)strmap_put(&t->map, at.name, ms);
    }
    return t;
}

int64_t view_logout_ms(const struct view *v, struct slice person)
{
    const int64_t *ms = strmap_get(&v->logouts->map, person);

    return ms != NULL ? *ms : 0;
}
