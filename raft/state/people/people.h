/* Who is who, from PERSON_LEVEL_ID on. PEOPLE.md explains the rules.
 *
 * A person has an id that never changes. Provisioned users and the issuers' subjects are bound to
 * it. Requests and credentials carry a name, which one person holds at a time; when it changes
 * hands, the same command ends all that was stored under it.
 *
 * Thread: any, on clones of the tables. Slices that are read are valid until a table changes. */
#ifndef RAFT_STATE_PEOPLE_PEOPLE_H_
#define RAFT_STATE_PEOPLE_PEOPLE_H_

#include "base/arena.h"
#include "raft/state/fsm.h"
#include "raft/table/table.h"

#define PEOPLE_HINTS_MAX  5
#define PEOPLE_OTHERS_MAX 8 /* The further names that reports count under one name. */

struct people {
    const struct table *records, *provisioned;
};
struct people people_of(const struct fsm *f);
/* False until the cluster has reached PERSON_LEVEL_ID. */
bool people_have_ids(const struct people *p);
/* Whether each person has one current name, which waits for the compatibility level. */
bool people_have_one_name(const struct people *p);
/* Renames people and merges their accounts if that level has changed. Thread: raft. */
void people_follow_compatibility(struct fsm *f);

/* --- tokens --- */

/* What a verified token says. Each text has at most NAME_BYTES_MAX bytes, and may be empty, except
 * for `name`. node/auth/person.h describes the members. */
struct people_token {
    struct slice name, address, login, subject, subject_name, account;
    struct slice hints[PEOPLE_HINTS_MAX];
    bool verified, is_bare, is_home, has_tenant, is_apart;
    int64_t issued_ms;
};
/* For cmd_person.token. */
struct slice people_token_encode(const struct people_token *t, struct arena *a);

enum [[nodiscard]] people_verdict {
    PEOPLE_ADMITTED,
    PEOPLE_LOCKED_OUT,
    PEOPLE_OUTDATED /* One of its names has changed hands since it was issued. */
};
enum people_news { /* What the state lacks, and CMD_PERSON would add. */
                   PEOPLE_NEWS_NONE,
                   PEOPLE_NEWS_MINOR,   /* The request need not wait for it. */
                   PEOPLE_NEWS_MAJOR,   /* It may move spend to the name. */
                   PEOPLE_NEWS_HANDOVER /* The name is still somebody else's. */
};
struct people_match {
    enum people_verdict verdict;
    uint64_t id;           /* 0 if the person is not recorded yet. */
    struct slice name;     /* The user of the token's requests. */
    struct slice known_as; /* Their name in the state, which CMD_PERSON may be about to change. */
    bool is_address;
    bool is_provisioned;
    int64_t ended_ms; /* The sessions that began by then have ended; 0 if none. */
    enum people_news news;
};
void people_identify(const struct people *p, const struct people_token *t, struct arena *a,
                     struct people_match *ret);

/* --- names --- */

/* Returns an address in lower case, in @room, and any other name as it is. */
struct slice people_fold_address(struct slice name, char room[NAME_BYTES_MAX]);
/* Returns the name under which @name is counted, which may be in @room. */
struct slice people_current_name(const struct people *p, struct slice name,
                                 char room[NAME_BYTES_MAX]);
/* Returns the id of the person who holds @name, or 0. */
uint64_t people_id_of(const struct people *p, struct slice name);
/* Returns the name under which reports count @name. */
struct slice people_user_of(const struct table *records, struct slice name);
/* The opposite: fills @ret with the other names that count under @name, and returns how many. */
size_t people_others_of(const struct people *p, struct slice name,
                        struct slice ret[PEOPLE_OTHERS_MAX]);
/* When @name last changed hands, or 0. What is older is not its present holder's. */
int64_t people_since_ms(const struct people *p, struct slice name);
/* As fsm_token_logout_ms(), for what offboarding has done to the holder of @name. */
int64_t people_logout_ms(const struct people *p, struct slice name);
/* Whether an issuer or the directory has given @name to its holder, who has not just chosen it. */
bool people_is_proven(const struct people *p, struct slice name);
bool people_is_locked_out(const struct people *p, struct slice name);
bool people_is_provisioned(const struct people *p, struct slice name);

/* A provisioned user whom no login has matched, or a login that `require_provisioning` refuses. */
struct people_unmatched {
    struct slice cursor; /* "" to begin. */
    struct slice name;   /* "" if the record at the cursor is neither. */
    struct slice scim_id;
    uint64_t id;
    bool has_left;
};
/* Advances by one record, so that the caller can bound its work. */
bool people_unmatched_next(const struct people *p, struct people_unmatched *at);

#endif /* RAFT_STATE_PEOPLE_PEOPLE_H_ */
