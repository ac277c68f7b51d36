/* Lists of budgets, or of limits: each is on the list of the rarest thing that it matches. A list
 * never changes: another takes its place. */
#include <string.h>

#include "base/capacity/memory_count.h"
#include "base/check.h"
#include "base/mem.h"
#include "node/gov/view/view_i.h"
#include "raft/state/people/people.h"

/* kind a 0 b: no name holds a 0. */
struct slice view_list_name(char out[VIEW_LIST_NAME_BYTES], enum view_list_kind kind,
                            struct slice a, struct slice b)
{
    char folded[NAME_BYTES_MAX];
    size_t n = 0;

    ASSERT(a.n <= NAME_BYTES_MAX && b.n <= NAME_BYTES_MAX);
    if (kind == VIEW_LIST_USER) { /* All spellings of an address share a list. */
        a = people_fold_address(a, folded);
    }
    out[n++] = (char)kind;
    if (a.n > 0) {
        memcpy(out + n, a.p, a.n);
        n += a.n;
    }
    out[n++] = 0;
    if (b.n > 0) {
        memcpy(out + n, b.p, b.n);
        n += b.n;
    }
    return slice_of(out, n);
}

enum view_list_kind view_list_kind_of(const struct spec_match *m)
{
    return m->session.n > 0                ? VIEW_LIST_SESSION
           : m->n_tags > 0                 ? VIEW_LIST_TAG
           : m->user.n > 0                 ? VIEW_LIST_USER
           : m->key.n > 0                  ? VIEW_LIST_KEY
           : match_only(m->team).n > 0     ? VIEW_LIST_TEAM
           : m->org.n > 0                  ? VIEW_LIST_ORG
           : match_only(m->provider).n > 0 ? VIEW_LIST_PROVIDER
                                           : VIEW_LIST_MODEL;
}

struct slice view_list_of(const struct spec_match *m, char out[VIEW_LIST_NAME_BYTES])
{
    const struct slice none = SLICE("");
    enum view_list_kind kind = view_list_kind_of(m);

    switch (kind) {
    case VIEW_LIST_SESSION:
        return view_list_name(out, kind, m->session, none);
    case VIEW_LIST_TAG:
        return view_list_name(out, kind, m->tags[0].key, m->tags[0].value);
    case VIEW_LIST_USER:
        return view_list_name(out, kind, m->user, none);
    case VIEW_LIST_KEY:
        return view_list_name(out, kind, m->key, none);
    case VIEW_LIST_TEAM:
        return view_list_name(out, kind, m->team, none);
    case VIEW_LIST_ORG:
        return view_list_name(out, kind, m->org, none);
    case VIEW_LIST_PROVIDER:
        return view_list_name(out, kind, m->provider, none);
    case VIEW_LIST_MODEL:
    case VIEW_LIST_N_:
        break;
    }
    return view_list_name(out, VIEW_LIST_MODEL, none, none);
}

void view_lists_init(struct view_lists *l, void (*ref)(const struct view_budget *b),
                     void (*free)(struct pmap_entry *e))
{
    *l = (struct view_lists){.ref = ref};
    pmap_init(&l->map, free);
}

void view_list_free(struct pmap_entry *e)
{
    mem_free(memory_count_out(METRIC_memory_accounts_bytes, e));
}

static struct view_list *view_list_new(struct slice name, size_t n)
{
    struct view_list *l = memory_count_in(METRIC_memory_accounts_bytes,
                                          mem_alloc(sizeof *l + n * sizeof l->budgets[0] + name.n));
    char *copy = (char *)&l->budgets[n];

    memcpy(copy, name.p, name.n);
    pmap_entry_init(&l->e, slice_of(copy, name.n));
    l->n = 0;
    return l;
}

const struct view_list *view_list_find(const struct view_lists *l, struct slice name)
{
    return (const struct view_list *)(const void *)pmap_get(&l->map, name);
}

/* Adds what @l, which may be NULL, has to the counts, or with a @sign of -1 takes it off. */
static void view_list_count(struct view_lists *lists, const struct view_list *l, int sign)
{
    for (size_t i = 0; l != NULL && i < l->n; i++) {
        lists->n_each += (size_t)(sign * (l->budgets[i]->spec.each.n > 0));
        lists->n_values += (size_t)(sign * (l->budgets[i]->spec.of.n > 0));
    }
}

bool view_list_edit(struct view_lists *lists, struct slice name, struct slice gone,
                    const struct view_budget *added)
{
    const struct view_list *old = view_list_find(lists, name);
    size_t n = old != NULL ? old->n : 0, keep = 0;
    struct view_list *l;

    for (size_t i = 0; i < n; i++) {
        keep += !slice_eq(old->budgets[i]->name, gone);
    }
    if (keep == n && added == NULL) {
        return false;
    }
    if (keep == 0 && added == NULL) {
        view_list_drop(lists, name);
        return true;
    }
    l = view_list_new(name, keep + 1);
    for (size_t i = 0; i < n; i++) {
        if (!slice_eq(old->budgets[i]->name, gone)) {
            l->budgets[l->n++] = old->budgets[i];
        }
    }
    if (added != NULL) {
        l->budgets[l->n++] = added;
    }
    for (size_t i = 0; lists->ref != NULL && i < l->n; i++) {
        lists->ref(l->budgets[i]);
    }
    lists->n_of[(unsigned char)name.p[0] - VIEW_LIST_FIRST] += old == NULL;
    view_list_count(lists, l, 1);
    view_list_count(lists, old, -1);
    pmap_put(&lists->map, &l->e);
    return true;
}

bool view_list_drop(struct view_lists *lists, struct slice name)
{
    unsigned kind = (unsigned char)name.p[0] - VIEW_LIST_FIRST;

    view_list_count(lists, view_list_find(lists, name), -1);
    if (!pmap_remove(&lists->map, name)) {
        return false;
    }
    ASSERT(lists->n_of[kind] > 0);
    lists->n_of[kind]--;
    return true;
}

void view_list_make(struct view_lists *lists, struct slice name,
                    const struct view_budget *const *budgets, size_t n)
{
    struct view_list *l = view_list_new(name, n);
    size_t before = lists->map.n;

    for (; l->n < n; l->n++) {
        l->budgets[l->n] = budgets[l->n];
        if (lists->ref != NULL) {
            lists->ref(budgets[l->n]);
        }
    }
    pmap_put(&lists->map, &l->e);
    ASSERT(lists->map.n == before + 1);
    view_list_count(lists, l, 1);
    lists->n_of[(unsigned char)name.p[0] - VIEW_LIST_FIRST]++;
}
