/* Finds the keys that the erased users own, under their own names or under linked ids. A linked id
 * is not erased as a name, because another key's end user may have it too. */
#include "node/resources/erase_i.h"
#include "raft/state/people/owner.h"
#include "raft/state/people/people.h"

static void owners_add(struct erase *e, const struct fsm *f, struct slice id, bool is_linked)
{
    char room[NAME_BYTES_MAX];
    const struct slice counted = arena_slice(&e->arena, people_fold_address(id, room));

    if (id.n > 0 && strmap_put(&e->owners.names, counted, e) == NULL && is_linked) {
        buf_add(&e->owners.linked, &counted, sizeof counted);
    }
    for (struct fsm_annotation at = {0}; owner_next_key(f, id, &at);) {
        const struct slice key = arena_slice(&e->arena, at.name);

        buf_add(&e->owners.keys, &key, sizeof key);
    }
}

void erase_find_owners(struct erase *e, const struct fsm *f)
{
    for (size_t i = 0; i < e->n && e->what == ERASE_USER; i++) {
        owners_add(e, f, e->ids[i], false);
        for (struct fsm_annotation at = {0}; owner_next_link(f, e->ids[i], &at);) {
            owners_add(e, f, owner_id_of_link(f, &at, &e->arena), true);
        }
    }
}

bool erase_is_owner(const struct erase *e, struct slice name)
{
    char room[NAME_BYTES_MAX];

    return name.n > 0 && strmap_get(&e->owners.names, people_fold_address(name, room)) != NULL;
}
