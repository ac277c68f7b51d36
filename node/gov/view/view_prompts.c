/* Prompts of a view: one that is changed is seen whole, as it was or as it is. */
#include "node/gov/view/view_i.h"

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
            (void)strmap_put(&t->map, p->name, p);
        }
    }
    for (size_t i = 0, n = t->map.n_live; i < n && (e = strmap_next(&t->map, &i)) != NULL;) {
        struct view_prompt *p = e->value;
        for (size_t k = 0; k < p->spec.n_aliases; k++) {
            if (strmap_get(&t->map, p->spec.aliases[k]) == NULL) { /* Names come first. */
                (void)strmap_put(&t->map, p->spec.aliases[k], p);
            }
        }
    }
    return t;
}

const struct view_prompt *view_prompt_find(const struct view *v, struct slice name)
{
    return v->prompts->map.n_live > 0 ? strmap_get(&v->prompts->map, name) : NULL;
}

const struct view_prompt *view_prompt_next(const struct view *v, size_t *at)
{
    struct strmap_entry *e;

    while ((e = strmap_next(&v->prompts->map, at)) != NULL) {
        const struct view_prompt *p = e->value;
        if (slice_eq(slice_of(e->key, e->key_n), p->name)) { /* Not by one of its other names. */
            return p;
        }
    }
    return NULL;
}
