/* Prompts of a view: one that is changed is seen whole, as it was or as it is. Every team has names
 * of its own, and the shared prompts have theirs. */
#include "base/limits.h"
#include "node/gov/view/view_i.h"

#define PROMPT_KEY_BYTES (2 * NAME_BYTES_MAX + 1)

/* The team's length comes first, so that no name can pass for another team's. "": too long. */
static struct slice prompt_key(struct slice team, struct slice name, char key[PROMPT_KEY_BYTES])
{
    if (team.n > NAME_BYTES_MAX || name.n > NAME_BYTES_MAX || name.n == 0) {
        return SLICE("");
    }
    key[0] = (char)team.n;
    if (team.n > 0) {
        memcpy(key + 1, team.p, team.n);
    }
    memcpy(key + 1 + team.n, name.p, name.n);
    return slice_of(key, 1 + team.n + name.n);
}

static void prompt_enter(struct view_table *t, struct view_prompt *p, struct slice name)
{
    char space[PROMPT_KEY_BYTES];
    struct slice key = prompt_key(p->spec.team, name, space);

    if (key.n > 0 && strmap_get(&t->map, key) == NULL) {
        (void)strmap_put(&t->map, key, p);
    }
}

struct view_table *view_build_prompts(const struct fsm *f, uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);
    struct strmap_entry *e;
    struct spec s;

    for (struct resource r = {0}; fsm_next(f, KIND_PROMPT, &r);) {
        if (view_parse(&t->arena, &r, &s)) {
            struct view_prompt *p = arena_zalloc(&t->arena, sizeof *p);
            p->name = arena_slice(&t->arena, r.name);
            p->spec = s.prompt;
            p->changed_us = (uint64_t)r.changed_ms * 1000;
            prompt_enter(t, p, p->name);
        }
    }
    for (size_t i = 0, n = t->map.n_live; i < n && (e = strmap_next(&t->map, &i)) != NULL;) {
        struct view_prompt *p = e->value;
        for (size_t k = 0; k < p->spec.n_aliases; k++) { /* Names come first. */
            prompt_enter(t, p, p->spec.aliases[k]);
        }
    }
    return t;
}

const struct view_prompt *view_prompt_find(const struct view *v, const struct view_key *k,
                                           struct slice name)
{
    const struct strmap *all = &v->prompts->map;
    const struct view_prompt *own;
    char space[PROMPT_KEY_BYTES];

    if (all->n_live == 0) {
        return NULL;
    }
    own = strmap_get(all, prompt_key(k->spec.team, name, space));
    return own != NULL ? own : strmap_get(all, prompt_key(SLICE(""), name, space));
}

const struct view_prompt *view_prompt_next(const struct view *v, const struct view_key *k,
                                           size_t *at)
{
    struct strmap_entry *e;

    while ((e = strmap_next(&v->prompts->map, at)) != NULL) {
        const struct view_prompt *p = e->value;
        char space[PROMPT_KEY_BYTES];
        bool is_alias =
            !slice_eq(slice_of(e->key, e->key_n), prompt_key(p->spec.team, p->name, space));
        if (!is_alias && view_prompt_find(v, k, p->name) == p) {
            return p;
        }
    }
    return NULL;
}
