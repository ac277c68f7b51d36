#include "node/gov/view/people/view_logins.h"

#include <stdlib.h>

#include "node/gov/view/view_i.h"
#include "raft/state/login/logins.h"

/* The map has the ids of ended logins and the user codes, which differ in length. */
#define LOGINS_ROTATED SLICE("-")

struct view_table *view_build_logins(const struct fsm *f, uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);
    const int64_t rotated_ms = logins_rotated_ms(fsm_logins(f));

    for (struct login_notice n = {0}; logins_notice_next(fsm_logins(f), &n);) {
        const struct view_login login = {arena_slice(&t->arena, n.person),
                                         arena_slice(&t->arena, n.id)};
        (void)strmap_put(&t->map, n.code.n > 0 ? n.code : n.id,
                         arena_dup(&t->arena, &login, sizeof login));
    }
    (void)strmap_put(&t->map, LOGINS_ROTATED, arena_dup(&t->arena, &rotated_ms, sizeof rotated_ms));
    return t;
}

bool view_login_has_ended(const struct view *v, struct slice id)
{
    return strmap_get(&v->logins->map, id) != NULL;
}

const struct view_login *view_login_of_code(const struct view *v, struct slice code)
{
    return slice_eq(code, LOGINS_ROTATED) ? NULL : strmap_get(&v->logins->map, code);
}

/* A node switches keys just before it has the view with the rotation's time, so for that moment
 * it refuses older texts. Clients then refresh. */
struct oauth_sealer view_sealer(const struct view *v, int64_t now_ms, uint64_t overlap_ms)
{
    const int64_t *rotated_ms = strmap_get(&v->logins->map, LOGINS_ROTATED);

    return (struct oauth_sealer){v->login_key, now_ms, now_ms < *rotated_ms + (int64_t)overlap_ms,
                                 clock_system()};
}

struct logins_search {
    const struct view *view;
    const struct view_groups *groups;
    int64_t now_ms;
    const struct view_key **keys;
    size_t n;
};

static bool logins_prefer(const struct logins_search *s, const struct view_key *k,
                          const struct view_key *other)
{
    const struct view_key *ignored;
    const bool is_valid = view_key_of_id(s->view, k->id, s->now_ms, &ignored) == KEY_OK;

    return is_valid != (view_key_of_id(s->view, other->id, s->now_ms, &ignored) == KEY_OK)
               ? is_valid
               : slice_cmp(k->id, other->id) < 0;
}

static bool logins_try_key(void *arg, struct pmap_entry *e)
{
    const struct view_key *k = &((const struct view_key_entry *)(void *)e)->pub;
    struct logins_search *s = arg;
    size_t at = 0;

    if (!view_groups_have(s->groups, k)) {
        return true;
    }
    while (at < s->n && !slice_eq(s->keys[at]->spec.team, k->spec.team)) {
        at++;
    }
    s->keys[at] = at == s->n || logins_prefer(s, k, s->keys[at]) ? k : s->keys[at];
    s->n += at == s->n;
    return true;
}

static int logins_by_team(const void *a, const void *b)
{
    return slice_cmp((*(const struct view_key *const *)a)->spec.team,
                     (*(const struct view_key *const *)b)->spec.team);
}

size_t view_login_keys(const struct view *v, const struct view_groups *groups, int64_t now_ms,
                       struct arena *a, const struct view_key ***ret)
{
    struct logins_search s = {.view = v, .groups = groups, .now_ms = now_ms};

    *ret = s.keys = arena_alloc(a, (v->scope.grouped.n + 1) * sizeof(const struct view_key *));
    pmap_each(&v->scope.grouped, logins_try_key, &s);
    qsort(s.keys, s.n, sizeof(const struct view_key *), logins_by_team);
    return s.n;
}
