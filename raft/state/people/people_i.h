/* What the files about people share: the records of FSM_T_PERSON (people_record.c), and the steps
 * that the state machine takes. */
#ifndef RAFT_STATE_PEOPLE_PEOPLE_I_H_
#define RAFT_STATE_PEOPLE_PEOPLE_I_H_

#include "raft/state/fsm_i.h"
#include "raft/state/people/fsm_scim.h"
#include "raft/state/people/people.h"

#define PEOPLE_UNPROVEN_MAX 64    /* The hints and chosen names of one person. */
#define LOGOUT_AHEAD_MS     60000 /* An issuer's clock may be ahead of ours. */
#define PEOPLE_RENAMING     "r"   /* A change of the level has not reached everyone yet. */

enum people_sort {
    PEOPLE_ONE_NAME = 'A', /* -> nothing, or PEOPLE_RENAMING; see people_have_one_name() */
    PEOPLE_COUNTER = 'B',  /* -> the last id */
    PEOPLE_HINT = 'H',     /* length, folded hint, id -> nothing */
    PEOPLE_KEY = 'K',      /* key -> struct provenance */
    PEOPLE_MEMBER = 'M',   /* id, then PEOPLE_NAME and a name, PEOPLE_HINT and an id,
                             * or PEOPLE_USER and the digest of a name with which they left */
    PEOPLE_NAME = 'N',     /* name -> struct people_name */
    PEOPLE_ACCOUNT = 'O',  /* account -> id */
    PEOPLE_PERSON = 'P',   /* id -> struct person */
    PEOPLE_SUBJECT = 'S',  /* subject -> struct people_link */
    PEOPLE_SINCE = 'T',    /* digest of a name -> when it changed hands */
    PEOPLE_USER = 'U',     /* id of a provisioned user -> id */
    PEOPLE_DELETED = 'X',  /* digest of a deleted user's externalId -> id */
    PEOPLE_TOKEN = 'Z'     /* admin token -> struct provenance */
};

struct people_key {
    size_t n;
    char bytes[SCIM_NAME_BYTES_MAX + 32];
};
/* A longer text than SCIM_NAME_BYTES_MAX is cut, and then matches no record. */
struct slice people_key(struct people_key *k, enum people_sort sort, struct slice text);
struct slice people_key_of_id(struct people_key *k, enum people_sort sort, uint64_t id);
struct slice people_key_of_member(struct people_key *k, uint64_t id, enum people_sort sort,
                                  struct slice text);
/* With the id 0, it is the prefix of all who have shown @hint. */
struct slice people_key_of_hint(struct people_key *k, struct slice hint, uint64_t id);
/* Advances @at, which is empty at first, to the next key with @prefix. The table may change in
 * between. @ret_rest is what follows the prefix. */
bool people_next(const struct people *p, struct slice prefix, struct people_key *at,
                 struct slice *ret_rest);
uint64_t people_id_in(struct slice bytes);
uint64_t people_number(const struct people *p, struct slice key); /* 0 if there is none. */

struct person {
    uint64_t id;          /* 0 for nobody. */
    uint64_t merged_into; /* The two have turned out to be one person. */
    /* Of a person who is not provisioned: the leaver whom their hints have matched, and whose
     * lockout they share. Otherwise: the leaver whose subjects they have taken over. */
    uint64_t follows;
    int64_t ended_ms;    /* The sessions that began by then have ended. */
    bool is_provisioned; /* Now or in the past. */
    bool has_left;       /* The provisioned user is inactive or deleted. */
    bool is_ended;       /* By an admin, and they have not logged in since. */
    bool has_subject;
    bool is_matched; /* A login and a provisioned user share a name, if only in a hint. */
    /* The login issuer's `sub`, or its account id, is known to identify them. */
    bool has_stable_subject, has_stable_account;
    bool has_external_id;
    uint8_t n_unproven; /* The hints and chosen names that they have shown. */
    char scim_id[SCIM_ID_CHARS];
    char external_id[SCIM_DIGEST_BYTES]; /* A digest. */
};
/* These follow merges. They return false, and an id of 0, if there is no such person. */
bool people_get(const struct people *p, uint64_t id, struct person *ret);
bool people_holder(const struct people *p, struct slice name, struct person *ret);
bool people_of_user(const struct people *p, struct slice scim_id, struct person *ret);
bool people_user_record(const struct people *p, const struct person *who, struct scim_record *ret);
/* As fsm_scim_owner(), but a shared address belongs to the user whose userName it is. */
struct scim_owner people_claimant(const struct people *p, struct slice name);
/* The person whose provisioned user alone has @name as a primary name. */
bool people_owner(const struct people *p, struct slice name, struct person *ret);
/* Whether @who has left, or shares a leaver's lockout. @ret_leaver may be NULL. */
bool people_is_out(const struct people *p, const struct person *who, struct person *ret_leaver);

struct people_name {
    uint64_t holder;
    bool is_proven;      /* An address or a subject's name, and not one that its holder chose. */
    bool is_used;        /* It has been the user of requests. */
    int64_t former_ms;   /* Since when its holder has another address, or 0. */
    struct slice user;   /* The name under which reports count it; "" for itself. */
    struct slice others; /* The opposite, as a list of texts. */
};
bool people_name_get(const struct people *p, struct slice name, struct people_name *ret);

struct people_link {
    uint64_t person;
    struct slice address; /* The newest, for tokens without one; may be "". */
    bool verified;
    int64_t issued_ms;
};
bool people_link_get(const struct people *p, struct slice subject, struct people_link *ret);

int people_bind(struct slice key, struct slice value);
int people_token_decode(struct slice bytes, struct people_token *ret);

/* Lowers the case of Latin, Greek, Cyrillic and Armenian letters. @out has room for @text. */
struct slice people_fold(struct slice text, char *out);

/* --- changes --- */

struct people_edit {
    struct people people;
    struct fsm *fsm; /* NULL to find out whether anything would change. */
    const struct cmd *cmd;
    struct arena *arena;
    bool has_changed;
};
struct people_edit people_edit_of(struct fsm *f, const struct cmd *c);
void people_put(struct people_edit *e, struct slice key, struct slice value);
void people_put_number(struct people_edit *e, struct slice key, uint64_t number);
void people_remove(struct people_edit *e, struct slice key);
void people_put_person(struct people_edit *e, struct person *who); /* A new one gets an id. */
void people_put_name(struct people_edit *e, struct slice name, const struct people_name *n);
void people_put_link(struct people_edit *e, struct slice subject, const struct people_link *l);
void people_rewind(struct fsm *f, int64_t to_ms);

/* people_identify.c */
struct people_plan {
    struct people_match match;
    struct person person;    /* As they will be. */
    uint64_t merged[2];      /* Those who turn out to be that person, or 0. */
    struct people_link link; /* As it is; empty if the subject was not theirs. */
    uint64_t rehired;        /* The leaver whose lockout they no longer share, or 0. */
    bool is_proven;          /* The name. */
    bool is_handover;
};
void people_plan(const struct people *p, const struct people_token *t, struct people_plan *ret);

/* people_rename.c */
/* Advances @at, as in people_next(), to the next name that the person @id holds. */
bool people_name_next(const struct people *p, uint64_t id, struct people_key *at,
                      struct slice *ret);
/* Returns the name that the person will have, in @a. @is_latest says that the plan's name is an
 * address which they have just proven. */
struct slice people_choose_name(const struct people *p, const struct people_plan *plan,
                                bool is_latest, struct arena *a);
void people_rename(struct people_edit *e, const struct people_plan *plan, struct slice current);
/* Does both for the person @id, who may be 0, if people have one name. */
void people_update_name(struct people_edit *e, uint64_t id);
struct transition_walk;
bool people_rename_some(struct fsm *f, struct transition_walk *w);
bool people_are_renaming(const struct people *p);

/* people_learn.c */
void people_learn(struct fsm *f, struct slice token);
/* Makes the person @id a part of @into, whom the caller stores. */
void people_merge(struct people_edit *e, uint64_t id, struct person *into);
void people_hold(struct people_edit *e, struct slice name, uint64_t id, bool is_proven);
/* Lets reports and budgets count @other under @user, if both are held. Returns true if they do so
 * from now on. */
bool people_count_under(struct people_edit *e, struct slice other, struct slice user);
/* The person @id will share the lockout of @to, whatever becomes of their names. */
void people_tie(struct people_edit *e, uint64_t id, uint64_t to);
void people_forget_name(struct people_edit *e, struct slice name);
/* Takes @name from the person @previous, who may be 0, and ends what is stored under it. */
void people_release(struct people_edit *e, struct slice name, uint64_t previous);

/* people_scim.c */
struct people_claim { /* A name that a change of a provisioned user concerns. */
    struct slice name;
    struct scim_owner before;
    bool is_locked; /* Its lockout has just begun. */
};
/* Finds or creates the person of the stored user @r. */
void people_provision(struct people_edit *e, const struct scim_record *r,
                      const struct people_claim *claims, size_t n, struct person *ret);
/* Whether @r makes a leaver's user active with another externalId. */
bool people_user_is_reused(const struct people *p, const struct scim_record *r);
/* The user @r is about to be deleted. One with the same externalId will be the same person. */
void people_remember_user(struct fsm *f, const struct scim_record *r);
/* Whether the inactive @holder keeps their userName @name, because @owner has another address. */
bool people_is_reserved(const struct people *p, struct slice name, const struct person *holder,
                        const struct person *owner);
struct offboard;
/* Follows the change of the user @r. Returns what it has ended, or NULL if nobody is locked out. */
const struct offboard *people_follow_user(struct fsm *f, const struct cmd *c,
                                          const struct scim_record *r,
                                          const struct people_claim *claims, size_t n);

/* fsm_token.c */
void fsm_token_delete(struct fsm *f, const struct cmd *c, const struct token_view *t);
/* As logins_end_all(). */
size_t fsm_token_end_logins(struct fsm *f, bool (*is_meant)(const void *arg, struct slice person),
                            const void *arg);

/* people_import.c */
void people_begin(struct fsm *f); /* The level has reached PERSON_LEVEL_ID. */
void people_import_late(struct fsm *f, const struct cmd_person *p); /* It was under way then. */

#endif /* RAFT_STATE_PEOPLE_PEOPLE_I_H_ */
