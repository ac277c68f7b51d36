/* Prompts of a view: one that is changed is seen whole, as it was or as it is. Every team has names
 * of its own, and the shared prompts have theirs.
 *
 * A change parses that one prompt and makes a new set for its team, which shares the team's other
 * prompts with the old one. It costs nothing for the prompts of other teams. */
#include <stdlib.h>

#include "base/limits.h"
#include "base/mem.h"
#include "node/gov/view/view_i.h"

struct prompt_entry {
    struct view_prompt pub;
    _Atomic uint32_t refs;
    struct arena arena;
};

struct prompt_set { /* The prompts of one team, or the shared ones. */
    struct pmap_entry e;
    char key[1 + NAME_BYTES_MAX];
    struct strmap names; /* Names and aliases -> struct prompt_entry. */
    size_t n;
    struct prompt_entry *prompts[]; /* In the order of their names. */
};

static void prompt_unref(struct prompt_entry *p)
{
    if (p != NULL && atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) == 1) {
        arena_deinit(&p->arena);
        mem_free(p);
    }
}

void view_prompts_set_free(struct pmap_entry *e)
{
    struct prompt_set *set = CONTAINER_OF(e, struct prompt_set, e);

    for (size_t i = 0; i < set->n; i++) {
        prompt_unref(set->prompts[i]);
    }
    strmap_deinit(&set->names);
    mem_free(set);
}

/* The key is never empty, although the team of the shared prompts is. */
static struct slice prompt_set_key(struct slice team, char key[1 + NAME_BYTES_MAX])
{
    key[0] = '/';
    if (team.n > 0) {
        memcpy(key + 1, team.p, team.n);
    }
    return slice_of(key, 1 + team.n);
}

static const struct prompt_set *prompt_set_find(const struct pmap *sets, struct slice team)
{
    char key[1 + NAME_BYTES_MAX];

    return sets->n > 0 ? (const void *)pmap_get(sets, prompt_set_key(team, key)) : NULL;
}

/* --- building --- */

static struct prompt_entry *prompt_new(const struct resource *r)
{
    struct prompt_entry *p = mem_zalloc(sizeof *p);
    struct spec s;

    atomic_init(&p->refs, 1);
    arena_init(&p->arena, NULL);
    if (!view_parse(&p->arena, r, &s)) {
        prompt_unref(p);
        return NULL;
    }
    p->pub = (struct view_prompt){arena_slice(&p->arena, r->name), s.prompt,
                                  (uint64_t)r->changed_ms * 1000};
    return p;
}

/* Returns the next set of @team as a map from names to prompts, with a reference to each. */
static struct strmap *prompt_draft_of(struct view_follow *s, struct slice team)
{
    char key[1 + NAME_BYTES_MAX];
    struct strmap *draft = strmap_get(&s->prompt_drafts, prompt_set_key(team, key));
    const struct prompt_set *old = prompt_set_find(&s->now.prompts, team);

    if (draft != NULL) {
        return draft;
    }
    draft = mem_alloc(sizeof *draft);
    strmap_init(draft);
    for (size_t i = 0; old != NULL && i < old->n; i++) {
        atomic_fetch_add_explicit(&old->prompts[i]->refs, 1, memory_order_relaxed);
        (void)strmap_put(draft, old->prompts[i]->pub.name, old->prompts[i]);
    }
    (void)strmap_put(&s->prompt_drafts, prompt_set_key(team, key), draft);
    return draft;
}

void view_prompts_change(struct view_follow *s, const struct resource *was,
                         const struct resource *is)
{
    struct prompt_entry *p = was != NULL ? prompt_new(was) : NULL;

    if (p != NULL) {
        prompt_unref(strmap_remove(prompt_draft_of(s, p->pub.spec.team), p->pub.name));
        prompt_unref(p);
    }
    p = is != NULL ? prompt_new(is) : NULL;
    if (p != NULL) {
        prompt_unref(strmap_put(prompt_draft_of(s, p->pub.spec.team), p->pub.name, p));
    }
}

static int prompt_order(const void *a, const void *b)
{
    struct prompt_entry *const *x = a, *const *y = b;

    return slice_cmp((*x)->pub.name, (*y)->pub.name);
}

/* Takes over @draft. A name wins over an alias, and of two aliases the first prompt's. */
static struct prompt_set *prompt_set_new(struct slice key, struct strmap *draft)
{
    struct prompt_set *set = mem_zalloc(sizeof *set + draft->n_live * sizeof(void *));
    struct strmap_entry *e;

    pmap_entry_init(&set->e, slice_of(memcpy(set->key, key.p, key.n), key.n));
    set->names = *draft;
    mem_free(draft);
    for (size_t i = 0; (e = strmap_next(&set->names, &i)) != NULL;) {
        set->prompts[set->n++] = e->value;
    }
    qsort(set->prompts, set->n, sizeof(void *), prompt_order);
    for (size_t i = 0; i < set->n; i++) {
        const struct spec_prompt *spec = &set->prompts[i]->pub.spec;
        for (size_t k = 0; k < spec->n_aliases; k++) {
            if (spec->aliases[k].n > 0 && strmap_get(&set->names, spec->aliases[k]) == NULL) {
                (void)strmap_put(&set->names, spec->aliases[k], set->prompts[i]);
            }
        }
    }
    return set;
}

void view_prompts_commit(struct view_follow *s)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&s->prompt_drafts, &i)) != NULL;) {
        struct slice key = slice_of(e->key, e->key_n);
        struct prompt_set *set = prompt_set_new(key, e->value);
        bool is_empty = set->n == 0;
        pmap_put(&s->now.prompts, &set->e);
        if (is_empty) {
            (void)pmap_remove(&s->now.prompts, key);
        }
        s->changed = true;
    }
    strmap_deinit(&s->prompt_drafts);
    strmap_init(&s->prompt_drafts);
}

/* --- reading --- */

static const struct view_prompt *prompt_in(const struct prompt_set *set, struct slice name)
{
    const struct prompt_entry *p = set != NULL ? strmap_get(&set->names, name) : NULL;

    return p != NULL ? &p->pub : NULL;
}

const struct view_prompt *view_prompt_find(const struct view *v, const struct view_key *k,
                                           struct slice name)
{
    const struct pmap *sets = &v->scope.prompts;
    const struct view_prompt *own;

    if (sets->n == 0 || name.n == 0) {
        return NULL;
    }
    own = prompt_in(prompt_set_find(sets, k->spec.team), name);
    return own != NULL ? own : prompt_in(prompt_set_find(sets, SLICE("")), name);
}

static const struct view_prompt *prompt_at(const struct prompt_set *set, size_t i)
{
    return set != NULL && i < set->n ? &set->prompts[i]->pub : NULL;
}

/* Merges two sets by name. Each half of @at is the position on one of them. */
const struct view_prompt *view_prompt_next(const struct view *v, const struct view_key *k,
                                           size_t *at)
{
    const unsigned half = 4 * sizeof *at;
    const struct prompt_set *shared = prompt_set_find(&v->scope.prompts, SLICE(""));
    const struct prompt_set *own =
        k->spec.team.n > 0 ? prompt_set_find(&v->scope.prompts, k->spec.team) : NULL;

    for (;;) {
        const struct view_prompt *ours = prompt_at(own, *at & (((size_t)1 << half) - 1));
        const struct view_prompt *theirs = prompt_at(shared, *at >> half);
        if (theirs == NULL || (ours != NULL && slice_cmp(ours->name, theirs->name) < 0)) {
            *at += ours != NULL;
            return ours;
        }
        *at += (size_t)1 << half;
        if (prompt_in(own, theirs->name) == NULL) {
            return theirs;
        }
    }
}
