/* Finds the owners that a portal or an import has given to keys (spec_key.owner).
 *
 *   address ──► user resource ──► owner's id ──► keys
 *
 * The first two steps are annotations of a user without a team, which only an admin can write. Both
 * directions use an index that is derived from the resources. Thread: raft, or a clone's reader. */
#ifndef RAFT_STATE_PEOPLE_OWNER_H_
#define RAFT_STATE_PEOPLE_OWNER_H_

#include "base/json.h"
#include "raft/state/fsm_annotation.h"

/* Who a key's spec names, for those who go over too many keys to parse them whole. */
struct owner_names {
    struct slice bound; /* The user of all its requests, or "". */
    struct slice owner; /* Its owner, if requests may name others; or "". */
    struct slice personal;
};
struct owner_names owner_names_of(yyjson_val *spec);

/* These iterate from a zeroed @at. The first sets at->name to each key that @id owns. */
bool owner_next_key(const struct fsm *f, struct slice id, struct fsm_annotation *at);
/* Sets at->text to each linked address, in lower case, that is @address. For "", that is all. */
bool owner_next_link(const struct fsm *f, struct slice address, struct fsm_annotation *at);
struct slice owner_id_of_link(const struct fsm *f, const struct fsm_annotation *link,
                              struct arena *a);
/* Returns the address that is linked to @id, or else @id. */
struct slice owner_address(const struct fsm *f, struct slice id, struct arena *a);

/* --- for the state machine --- */

/* A command has changed a setting. At level 2, this starts the pass of the next function. */
void owner_follow_compatibility(struct fsm *f);
struct transition_walk;
bool owner_write_some(struct fsm *f, struct transition_walk *w);

/* Returns whether the index has an entry for @r, which is @s. Its text may be in @room. */
bool owner_index_entry(const struct resource *r, const struct spec *s, yyjson_val *annotations,
                       char room[NAME_BYTES_MAX], struct fsm_annotation *ret);

#endif /* RAFT_STATE_PEOPLE_OWNER_H_ */
