#include "raft/state/people/people_alias.h"

#include <string.h>

#include "raft/state/people/people_i.h"

struct slice people_alias_of_token(const struct people *p, const struct people_token *t)
{
    struct people_plan plan;

    people_plan(p, t, &plan);
    return plan.match.name;
}

const struct slice *people_alias_complete(const struct people *p, struct slice user,
                                          const struct slice *aliases, size_t *n, struct arena *a)
{
    const size_t n_known = *n;
    size_t room = n_known;
    struct slice name, *all;
    uint64_t id;

    if (n_known < PEOPLE_OTHERS_MAX || !people_have_one_name(p)) {
        return aliases;
    }
    id = people_id_of(p, user);
    for (struct people_key at = {.n = 0}; people_name_next(p, id, &at, &name);) {
        room++;
    }
    all = arena_alloc(a, room * sizeof *all);
    memcpy(all, aliases, n_known * sizeof *all);
    for (struct people_key at = {.n = 0}; people_name_next(p, id, &at, &name);) {
        bool is_new = !slice_eq(name, user);

        for (size_t i = 0; i < n_known && is_new; i++) {
            is_new = !slice_eq(name, aliases[i]);
        }
        if (is_new) {
            all[(*n)++] = arena_slice(a, name);
        }
    }
    return all;
}
