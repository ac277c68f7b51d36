/* Who has created an API key or an admin token, and whom it is for. Those from before
 * PERSON_LEVEL_ID have no record. Thread: as in people.h. */
#ifndef RAFT_STATE_PEOPLE_PROVENANCE_H_
#define RAFT_STATE_PEOPLE_PROVENANCE_H_

#include "raft/state/people/people.h"

enum provenance_kind { PROVENANCE_KEY, PROVENANCE_TOKEN };

/* It means the holder of `name`, until that changes hands. From then on it means `person`. */
struct provenance_party {
    struct slice name; /* "" for nobody. */
    bool is_detached;
    uint64_t person; /* 0 if they were never recorded. */
};

struct provenance {
    struct slice created_by; /* Of its present secret, as in the audit log; "" if unknown. */
    int64_t at_ms;           /* When that, or its owner, was last set. */
    /* The person behind `created_by`. For an admin token that is its owner, or else its creator. */
    struct provenance_party creator;
    struct provenance_party owner; /* A key's spec has the name instead. */
};
/* Returns false, and an empty provenance, if there is no record. */
bool provenance_get(const struct people *p, enum provenance_kind kind, struct slice name,
                    struct provenance *ret);
/* Whether the key @key may still act for its @user in self-service and at MCP servers. */
bool provenance_speaks_for(const struct people *p, struct slice key, struct slice user);
/* Returns @user, or if that name has changed hands, one that the key's owner still holds. */
struct slice provenance_counted_user(const struct people *p, struct slice key, struct slice user);

/* --- for the state machine --- */

int provenance_read(struct slice value, struct provenance *ret);
void provenance_put(struct fsm *f, enum provenance_kind kind, struct slice name,
                    const struct provenance *o);
void provenance_drop(struct fsm *f, enum provenance_kind kind, struct slice name);
void provenance_add_token(struct fsm *f, const struct cmd *c);
/* @c has changed the key @name from @was, whose revision is 0 if it is new, to @is or NULL. */
void provenance_follow_key(struct fsm *f, const struct cmd *c, struct slice name,
                           const struct resource *was, const struct spec_key *is);

#endif /* RAFT_STATE_PEOPLE_PROVENANCE_H_ */
