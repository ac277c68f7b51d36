/* Erases traces, scores, or all that is recorded about a user, through the Raft log. When it is
 * done, a majority has the erasure; every node then hides the rows and removes them from its disk
 * (node/telemetry/store/erasures.h). Thread: the caller's. */
#ifndef NODE_RESOURCES_ERASE_H_
#define NODE_RESOURCES_ERASE_H_

#include "base/strmap.h"
#include "node/gov/quota/team_pace.h"
#include "node/telemetry/model/keyset.h"
#include "node/telemetry/query/cluster_query.h"
#include "node/telemetry/query/trace_query.h"
#include "node/telemetry/store/erasures.h"

#define ERASE_IDS_MAX 1000

#define ERASE_LISTED_MAX 100

struct erase_dataset { /* What stays in a dataset, although it was made from erased records. */
    struct slice name;
    uint64_t n_items, n_outputs;
    struct slice items[ERASE_LISTED_MAX]; /* The ids of the first ones. */
};

struct erase_tries {            /* The state of erase_tries.c. */
    struct buf calls;           /* The erased spans of model calls. */
    struct buf skewed;          /* The same calls, timed by the arrival of their spans. */
    struct buf requests, spans; /* What was recorded around them. */
    struct strmap ids;          /* Of those requests. */
    unsigned pass;
    size_t from, to; /* The calls that the current query is about. */
    uint64_t gap_us, n_read, n_steps;
    bool is_incomplete;
};

struct erase_owners {        /* What erase_owners.c has found. */
    struct strmap names;     /* The erased users and their linked ids, as records spell them. */
    struct buf linked, keys; /* Arrays of slices. */
};

struct erase {
    /* The caller sets these. What they point to is in the arena. */
    enum erase_what what;
    const struct slice *ids;
    size_t n;
    struct slice team;          /* Whose data it is, or ERASURE_ALL_TEAMS. */
    struct slice who, who_team; /* For the audit log. */
    struct slice address;       /* Likewise. */
    struct slice key;           /* The key that needs `can: [delete]`, or "" for an admin. */
    struct team_pace pace;      /* The caller may set its meter. */
    void (*done)(struct erase *e);
    struct arena arena;
    /* 0; Q_EINVAL; Q_EPERM; Q_EVERSION before an upgrade is finalized; or a reason to retry. */
    int status;
    struct errmsg err;
    struct slice *audit_names; /* How the audit log names each id. */
    /* What was found. Records are requests and spans. */
    uint64_t n_records, n_traces, n_sessions, n_logins;
    struct slice kept; /* A JSON array of what stays, with a `message` each. */
    /* The remaining fields are private. */
    const struct cluster_query_env *by;
    struct mailbox *reply;
    struct letter letter;
    struct trace_query find;
    struct submit submit;
    struct buf things, later; /* What the search has found, in this order. */
    struct keyset added;
    struct keyset found; /* See erase_note(). */
    struct buf datasets; /* An array of pointers to struct erase_dataset. */
    struct buf unsure;   /* An array of struct erase_unsure. */
    struct erase_tries tries;
    struct erase_owners owners;
    bool has_unchecked; /* A search for copies has failed. */
    size_t n_searched, n_asked, n_listed, n_sent;
    uint64_t until_us;
};
void erase_init(struct erase *e);
void erase_begin(struct erase *e, const struct cluster_query_env *by, struct mailbox *reply);
void erase_end(struct erase *e);

#endif /* NODE_RESOURCES_ERASE_H_ */
