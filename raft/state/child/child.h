/* Child keys as the state machine stores them, and the command that changes them. Pure.
 *
 * A record's key is its root key's name, a zero, and the numbers of the children from the top of
 * the tree down to it. A subtree is therefore a range of the table, with parents first. A child's
 * number is that of its ledger account. */
#ifndef RAFT_STATE_CHILD_CHILD_H_
#define RAFT_STATE_CHILD_CHILD_H_

#include "base/levels.h"
#include "base/limits.h"
#include "raft/table/record.h"
#include "raft/table/table.h"

#define CHILD_DEPTH_MAX       8
#define CHILD_ID_PREFIX       "ck_"
#define CHILD_ID_BYTES        28 /* With the final zero. */
#define CHILD_NAME_BYTES_MAX  40
#define CHILD_LIST_BYTES_MAX  2048
#define CHILD_TOP_UPS_KEPT    16 /* So many request ids of top-ups are remembered. */
#define CHILD_AMOUNT_MAX      ((i128)1000000 * PUSD_PER_USD)
#define CHILD_LIFETIME_MS_MAX (30ll * 24 * 3600 * 1000)
/* A child of a login must not outlast the person's access by much, so it has to be renewed. */
#define CHILD_LOGIN_LIFETIME_MS_MAX (3600ll * 1000)
#define CHILD_ACCOUNT_MARK          '@'      /* Begins an account's name, and never a budget's. */
#define CHILD_LOGIN_PREFIX          "login:" /* A key's name has no colon. */

enum child_right : uint8_t {
    CHILD_CAN_READ = 1,
    CHILD_CAN_PROMPTS = 2,
    CHILD_CAN_DELETE = 4,
    CHILD_CAN_DELEGATE = 8,
    CHILD_CAN_ALL = 15
};
#define CHILD_RIGHTS 4
extern const char *const child_right_names[CHILD_RIGHTS]; /* In the order of their bits. */
enum child_status { CHILD_ACTIVE, CHILD_REVOKED, CHILD_EXPIRED };

/* What its creator has chosen. Lists are sequences of record_add_text(). */
struct child_terms {
    struct slice name;
    struct slice models, tools; /* They apply in addition to those of its ancestors. */
    bool has_tools;             /* An empty list of tools allows none. */
    enum child_right can;       /* A set. */
    uint8_t depth;              /* The levels that it may create below itself. */
    bool set_aside, clamp;
    i128 allowance;
    bool allows_all; /* As in a budget. */
};

/* What only a node can make, because it takes randomness or the master key. */
struct child_marks {
    uint8_t suffix[4];   /* Of the id, since a restored backup issues the same numbers again. */
    uint8_t nonce[16];   /* With the master key, this gives the secret. */
    uint8_t request[16]; /* A hash of the creator and its request id. */
    uint8_t body[8];     /* A hash of what that request asked for. */
    uint8_t root_mac[8]; /* The start of the MAC of the root's secret that created the tree. */
};

struct child {
    struct slice root;
    uint64_t path[CHILD_DEPTH_MAX];
    size_t n_path;

    struct child_terms terms;
    struct child_marks marks;
    struct slice team;            /* Whose quota it counts toward; "" if the root has none. */
    struct slice person, aliases; /* Of the login that created the tree; "" if a key did. */
    enum child_status status;
    int64_t created_ms;
    int64_t expires_ms;       /* 0: with its parent. */
    int64_t ended_ms, due_ms; /* When it ended, and when it is reviewed or removed next. */
    struct slice top_ups;     /* The `request` and `body` of the latest ones. */
    /* A top-level child that is set aside is charged to its root's budgets in advance. */
    i128 paid;
    struct slice payments; /* child_payment_add() for each budget. */
    /* From CMD_LEVEL_REFUNDS on, child_charges_add() for each budget. */
    struct slice charges;
    /* From CHILD_LEVEL_CREDENTIAL on: what created this top-level child, or renewed it last: a
     * personal key's name, CHILD_LOGIN_PREFIX and a login's id, or "" for anything else. */
    struct slice credential;
};

struct child_payment {
    struct slice budget;
    uint32_t wid;
    i128 amount; /* What was charged in that window. */
};

/* What one budget has paid and not got back, by window and oldest first. */
#define CHILD_CHARGES_MAX 64 /* More than a rolling window has buckets. */
struct child_charges {
    struct slice budget;
    struct child_charge {
        uint32_t wid;
        int64_t at_ms;
        i128 amount;
    } of[CHILD_CHARGES_MAX];
    size_t n;
};

static inline uint64_t child_no(const struct child *c)
{
    return c->path[c->n_path - 1];
}

static inline bool child_is_account(struct slice account_name)
{
    return account_name.n > 0 && account_name.p[0] == CHILD_ACCOUNT_MARK;
}

struct slice child_id(const struct child *c, char out[CHILD_ID_BYTES]);
uint64_t child_no_of_id(struct slice id); /* 0 if it is not a child's id. */

bool child_list_next(struct slice *list, struct slice *ret);
void child_payment_add(struct buf *payments, const struct child_payment *p);
bool child_payment_next(struct slice *payments, struct child_payment *ret);
void child_charges_add(struct buf *charges, const struct child_charges *c);
bool child_charges_next(struct slice *charges, struct child_charges *ret);
int64_t child_paid_ms(const struct child *c); /* The time of its latest charge, or 0. */

/* --- records --- */

#define CHILD_KEY_BYTES (NAME_BYTES_MAX + 1 + 8 * CHILD_DEPTH_MAX)
/* With an empty path it is the prefix of all the root's children. */
struct slice child_key(const struct child *c, char out[CHILD_KEY_BYTES]);
void child_put(struct table *records, const struct child *c);
int child_bind(void *head, struct slice key, struct slice value);
/* The slices are valid until the table is written. False if @rec is NULL or is not a child. */
bool child_of_rec(const struct table_rec *rec, struct child *ret);
/* Advances @at to the next child below @top, or of any root if @top is NULL. To begin, @at is a
 * copy of @top, or is zeroed. */
bool child_next(const struct table *records, const struct child *top, struct child *at);
/* The newest number ever given to a child. A lower one that has no record has ended. */
uint64_t child_newest(const struct table *records);
void child_set_newest(struct table *records, uint64_t no);

/* --- the body of CMD_CHILD --- */

enum child_op { CHILD_CREATE = 1, CHILD_TOP_UP = 2, CHILD_REVOKE = 3 };
struct child_caller {
    struct slice root;   /* "" for an administrator. */
    uint64_t no;         /* 0 for the root key itself. */
    struct slice person; /* "" unless the caller is a login or descends from one. */
};
struct child_cmd {
    enum child_op op;
    struct child_caller caller;
    struct slice id; /* Of the child that is topped up or revoked. */
    i128 amount;
    int64_t lifetime_ms; /* From now on; 0 keeps the expiry, or follows the parent's. */
    struct child_terms terms;
    struct child_marks marks;
    struct slice aliases;
    struct slice budgets;    /* A list: those that a top-level child is set aside from. */
    struct slice credential; /* The caller's, as in struct child. */
};
void child_cmd_add(struct buf *out, const struct child_cmd *c);
/* The slices point into @bytes. Returns Q_EPROTO if it is malformed or out of range. */
int child_cmd_read(struct slice bytes, struct child_cmd *ret);
/* Whether @c is below the caller, or with @or_self is the caller. */
bool child_is_below(const struct child *c, const struct child_caller *caller, bool or_self);

#endif /* RAFT_STATE_CHILD_CHILD_H_ */
