/* What a cluster below PERSON_LEVEL_ID has learned about the names of people who use single
 * sign-on. At that level these records become people (people.h).
 *
 * A *link* says which person has an issuer's `sub`, for tokens that carry no address. An *alias* is
 * another name under which a person was a user. Only links identify a token: an alias may come from
 * a claim that its owner can choose. Thread: raft. */
#ifndef RAFT_FSM_PERSON_H_
#define RAFT_FSM_PERSON_H_

#include "raft/command/cmd.h"
#include "raft/state/fsm.h"

#define PERSON_RECORDS_MAX 100000 /* Links and aliases together. */

struct person_record { /* Valid until the next apply. */
    struct slice key;  /* Internal. */
    bool is_link;
    struct slice name; /* The subject, or the alias. */
    struct slice person;
    bool verified;     /* The link is from a token with `email_verified: true`. */
    int64_t issued_ms; /* When that token was issued. */
};
/* for (struct person_record r = {0}; fsm_person_next(people_of(f).records, &r);) */
bool fsm_person_next(const struct table *t, struct person_record *at);
/* The records and the feature level are part of fsm_token_stamp(). */

/* Returns the name under which reports count @name, at any level. Valid until the next apply. */
struct slice fsm_person_of(const struct fsm *f, struct slice name);

/* As child_is_below(), but a person also manages what they have created under another name. */
struct child;
struct child_caller;
bool fsm_person_manages(const struct fsm *f, const struct child *c,
                        const struct child_caller *caller, bool or_self);

/* Returns the change that deletes the personal key @key. If another resource names the key, a
 * deletion would fail, so it revokes the key instead. */
struct cmd_resource_op fsm_person_key_ending(const struct fsm *f, const struct resource *key,
                                             struct arena *a);
/* Returns the change that sets the boolean field @flag of @key. */
struct cmd_resource_op fsm_person_key_flagging(const struct resource *key, const char *flag,
                                               struct arena *a);

/* Whether what @p says of its subject should replace the link @old. Pure. */
bool fsm_person_replaces(const struct cmd_person *p, const struct person_record *old);

#endif /* RAFT_FSM_PERSON_H_ */
