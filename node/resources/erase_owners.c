/* Finds the keys that the erased users own, under their own names or under linked ids. A linked id
 * is not erased as a name, because another key's end user may have it too. */
#include <stdio.h>

#include "base/body/body.h"
#include "node/resources/erase_i.h"
#include "raft/state/people/owner.h"
#include "raft/state/people/people.h"

#define OWNERS_PAIR_BYTES (2 * NAME_BYTES_MAX + 2)

/* Stands in e->owners.names for an @owner who is erased only as that of @key. */
static struct slice owners_pair(struct slice key, struct slice owner, char pair[OWNERS_PAIR_BYTES])
{
    char room[NAME_BYTES_MAX];
    const struct slice counted = people_fold_address(owner, room);

    (void)snprintf(pair, OWNERS_PAIR_BYTES, "%.*s\n%.*s", SLICE_FMT(key), SLICE_FMT(counted));
    return slice_str(pair);
}

/* Adds the keys whose @annotation is @text. The index has only the beginning of a long text. */
static void owners_add_noted(struct erase *e, const struct fsm *f, const char *annotation,
                             struct slice text)
{
    struct fsm_annotation at = {KIND_KEY, slice_str(annotation), text, SLICE("")};
    char pair[OWNERS_PAIR_BYTES];
    struct resource r;

    while (fsm_annotation_next(f, &at, true) && fsm_get(f, KIND_KEY, at.name, &r)) {
        const struct body notes = body_get(body_of_text(r.spec), ANNOTATIONS);
        const struct slice key = arena_slice(&e->arena, at.name),
                           owner = body_string(body_get(notes, ANNOTATION_USER), &e->arena);

        if (body_is(body_get(notes, annotation), text)) {
            buf_add(&e->owners.keys, &key, sizeof key);
            (void)strmap_put(&e->owners.names,
                             arena_slice(&e->arena, owners_pair(key, owner, pair)), e);
        }
    }
}

static void owners_add(struct erase *e, const struct fsm *f, struct slice id, bool is_linked)
{
    char room[NAME_BYTES_MAX];
    const struct slice counted = arena_slice(&e->arena, people_fold_address(id, room));
    const bool is_new = id.n > 0 && strmap_put(&e->owners.names, counted, e) == NULL;

    if (id.n > NAME_BYTES_MAX) { /* No record names it, and it has stayed an annotation. */
        owners_add_noted(e, f, ANNOTATION_USER, id);
    } else if (is_new && is_linked) {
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
        char room[NAME_BYTES_MAX];

        owners_add(e, f, e->ids[i], false);
        /* The keys of a deleted user have their address, because the id may be given out again. */
        owners_add_noted(e, f, ANNOTATION_EMAIL, people_fold_address(e->ids[i], room));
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

bool erase_is_owner_of(const struct erase *e, struct slice key, struct slice name)
{
    char pair[OWNERS_PAIR_BYTES];

    return erase_is_owner(e, name) ||
           strmap_get(&e->owners.names, owners_pair(key, name, pair)) != NULL;
}
