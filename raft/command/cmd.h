/* Commands of the replicated log: encode and decode pairs (msgpack). One log entry holds one
 * command:
 *
 *   [version, type, t_ms, jump_ok, origin node, origin incarnation, request number, body, who,
 *    team, address, by]
 *
 * t_ms and jump_ok are stamped by the leader when it submits (cmd_stamp); they stand at fixed
 * places. (origin, incarnation, request number) makes a retried command answer as the first time;
 * request number 0 is not remembered. `who` is there from level 4 on, when somebody asked. Decoding
 * checks every size; trailing fields of any array are ignored. Fuzzed. Pure.
 *
 * Levels. The version of a command is the feature level that it needs: a program knows everything
 * up to its CMD_LEVEL, and what is above is Q_EVERSION. The cluster has a level too, in the state
 * (CMD_GATE raises it once every member has said in CMD_MEMBER that it knows that much), and a
 * command above it does not get into the log. So a change of the format is: raise CMD_LEVEL in
 * base/levels.h, give what is new that level in cmd_level_of(), and write the old form while
 * fsm_level() is lower. */
#ifndef RAFT_CMD_H_
#define RAFT_CMD_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/levels.h"
#include "base/money.h"
#include "base/slice.h"
#include "raft/command/ops.h"
#include "raft/command/spec.h"
#include "raft/command/sync.h"

enum authored_op : uint32_t;
enum budget_request_status : uint32_t;
enum event_what : uint32_t;

enum cmd_type {
    CMD_NOOP = 1,      /* A barrier; it also moves ledger time. */
    CMD_RESOURCES = 2, /* Atomic puts and deletes. */
    CMD_BATCH = 3,     /* Lease traffic of all nodes, ~10 ms of it: SYNC, FENCE. */
    CMD_REGISTER = 4,
    CMD_RELEASE = 5,
    CMD_RECONCILE = 6, /* Also `budget resolve` (proof operator). */
    CMD_MEMBER = 7,    /* A member's name, raft id, addresses, region, version; a wish; removal. */
    CMD_TICK = 8,      /* Moves ledger time; carries the leader's state hash every 10 s. */
    CMD_CLUSTER = 9,   /* First command of a cluster: uuid, master key check value. */
    CMD_CALENDAR = 10, /* Boundaries of the windows of one rule in one time zone. */
    CMD_ADJUST = 11,   /* What was spent is corrected, or a limit holds otherwise for a while. */
    CMD_GATE = 12,     /* Raises the cluster's feature level. */
    CMD_PERMITS = 13,  /* Shares of rate limits: what nodes give back and get. */
    CMD_NOTIFIED = 14, /* A webhook has taken the events up to a number. */
    CMD_BREAKERS = 15, /* Circuit breakers trip, are probed and close. */
    CMD_TOKEN = 16,    /* An admin token is made or deleted. */
    CMD_NOTE = 17,     /* Something was asked for that is no change of the state: a record of it. */
    CMD_EACH = 18,     /* A value is new to a budget or limit with `each`: it gets one. */
    CMD_AUTHORED = 19, /* Dataset rows or scores are stored or deleted. */
    CMD_QUOTAS = 20,   /* Turns the enforcement of quotas on or off. */
    CMD_PERSON = 21,   /* A token has told more about a person's names. */
    CMD_ITEMS = 22,    /* Teams were given items of stored responses. */
    CMD_BACKUP = 23,   /* A scheduled backup has ended. */
    CMD_MASTER_KEY = 24,     /* Another master key becomes the active one. */
    CMD_CONDITION = 25,      /* A condition of a resource has begun or ended. */
    CMD_BUDGET_REQUEST = 26, /* Someone asks for more budget, or such a request is decided. */
    CMD_MCP_LOGIN = 27,      /* Users' logins at MCP servers change. */
    CMD_CHILD = 28,          /* A child key is created, topped up or revoked. */
    CMD_LOGIN = 29,          /* A login that the gateway has granted changes. */
    CMD_SET_TIME = 30,       /* Sets the ledger's time to t_ms, even back. It needs jump_ok. */
    CMD_PRICES = 31,         /* Price changes are announced, approved or rejected. */
    CMD_MONTH = 32,          /* A month is closed, with an invoice or for good. */
    CMD_CREDIT = 33,         /* Prepaid credit is added, refunded, released or first leased. */
    CMD_SCIM = 34,           /* An identity provider stores or deletes a user. */
    CMD_OPEN = 35,           /* CMD_EACH for several values, with the first leases and permits. */
    CMD_INCIDENT = 36,       /* A provider's incident opens, changes or closes. */
    CMD_BOOK = 37            /* A node books what values of `each` have spent without a leader. */
};
#define CMD_TYPE_LAST CMD_BOOK

/* What grows with use is sent in parts of so many. Each fits with the longest texts and numbers
 * (test_cmd_largest.c). */
#define CMD_CELL_FIELDS         (USAGE_DIMS_BASIC + 8) /* Without the details. */
#define CMD_PART_CELLS          416
#define CMD_PART_SYNC_CELLS     192 /* Beside SYNC_ITEMS_MAX items. */
#define CMD_PART_FINALS         8192
#define CMD_PART_BREAKERS       64
#define CMD_PART_ROWS_BYTES     (1020u << 10)
#define CMD_PART_ITEMS          4096
#define CMD_ITEM_BYTES          20
#define CMD_MONTH_BYTES_MAX     (1000u << 10)
#define CMD_CHILD_BYTES_MAX     (32u << 10)
#define CMD_CREDIT_BYTES_MAX    (512u << 10)
#define CMD_LOGIN_BYTES_MAX     (32u << 10)
#define CMD_INCIDENT_BYTES_MAX  1024
#define CMD_BOOK_BYTES_MAX      (128u << 10)
#define CMD_SCIM_BYTES_MAX      (80u << 10)
#define CMD_PRICES_BYTES_MAX    (768u << 10)
#define CMD_MCP_LOGIN_BYTES_MAX (256u << 10)
size_t cmd_permit_bytes(const struct permit_op *op);   /* At most. */
bool cmd_permits_has_room(size_t n_ops, size_t bytes); /* For one more. */

struct cmd_resource_op {
    bool is_delete;
    enum kind kind;
    struct slice name;
    struct slice spec;       /* Canonical JSON, sealed; "" for a delete. */
    int64_t expect_revision; /* -1: any; 0: must not exist; else must equal. */
};
struct cmd_sync_item {
    uint64_t acct;
    uint32_t wid;
    i128 S, R, O;       /* As in sync_item. */
    i128 unsure, doubt; /* Likewise. */
    i128 g;             /* What the leader's policy wants to grant; the ledger clips it. */
    bool refused;       /* As in sync_item. */
    bool busy;          /* Requests reserve or await some of it. Older levels ignore this. */
};
struct cmd_sync { /* One node's SYNC as the leader's policy decided it. */
    struct slice node;
    uint32_t inc;
    uint64_t seq; /* 0: not an answer to a SYNC of the node (a waiter is served). */
    struct cmd_sync_item *items;
    size_t n_items;
    struct sync_cell *cells;
    size_t n_cells;
};
struct cmd_final { /* What a closed incarnation really used. */
    uint64_t acct;
    uint32_t wid;
    i128 spent; /* Upper bound, cumulative in the incarnation. */
    i128 over;  /* And what went beyond all credit. */
    /* How much of what its closing charges may be a bound that stands for an unknown cost. */
    i128 unsure;
    /* Cumulative, as in sync_item. The doubt includes the open requests of a strict journal. */
    i128 settled_unsure, doubt;
};
/* What the end of an incarnation has left unknown. */
enum cmd_lost {
    CMD_LOST_NOTHING,
    CMD_LOST_CALLS,  /* Those in flight. */
    CMD_LOST_MEMORY, /* All that was not on the disk yet. */
    CMD_LOST_JOURNAL
};
struct cmd_fence {
    struct slice node;
    uint32_t inc; /* Only this incarnation: a node that has registered anew is not meant. */
};
/* What a member is to be. Without a wish it becomes a voter while there are fewer than three. */
enum member_wish {
    WISH_NONE,
    WISH_AUTO, /* As without; a removed name may come back. */
    WISH_VOTER,
    WISH_STANDBY,
    WISH_LEAVE, /* Gives back what it holds and stops; the leader then removes it. */
    WISH_N_
};
enum cmd_proof { CMD_PROOF_JOURNAL = 1, CMD_PROOF_DRAINED = 2, CMD_PROOF_OPERATOR = 3 };

enum cmd_adjust {
    CMD_ADJUST_SPENT = 1,
    CMD_ADJUST_OVERRIDE = 2,
    CMD_ADJUST_RESOLVE = 3,
    CMD_ADJUST_SETTLE = 4,  /* All that is presumed of a node. It needs CMD_LEVEL_SETTLE. */
    CMD_ADJUST_DOUBT = 5,   /* Clears doubt up to the amount. It needs BUDGET_LEVEL_BREAKS. */
    CMD_ADJUST_IMPORT = 6,  /* Another gateway's totals. It needs LEDGER_LEVEL_IMPORT. */
    CMD_ADJUST_SET = 7,     /* Replaces what was spent. It needs MANAGEMENT_LEVEL. */
    CMD_ADJUST_INVOICE = 8, /* The doubt of a period in all budgets. It needs LEVEL_LOST_CALLS. */
    CMD_ADJUST_GRANT = 9,   /* This and the next one need LEVEL_GRANTS. */
    CMD_ADJUST_TRANSFER = 10
};
#define CMD_HOOK_PLACES_MAX  256
#define CMD_HOOK_PLACE_BYTES 32
#define CMD_IMPORTS_MAX      500
struct cmd_import { /* raft/state/ledger_import.h */
    struct slice budget, value;
    i128 spent;
    i128 limit;        /* A lasting override, or 0. */
    int64_t resets_ms; /* The end of the period that @spent covers, or 0. */
    bool has_carry;    /* It needs LEVEL_GRANTS. */
    i128 carry;        /* What has rolled over into that period. */
};
/* Which of a lost node's leases count as spent. Those of customers never do. */
enum cmd_spent { CMD_SPENT_ACTIVE, CMD_SPENT_NONE, CMD_SPENT_ALL };
#define CMD_REASON_BYTES_MAX 512
enum token_role {
    TOKEN_ADMIN,
    TOKEN_READ,
    TOKEN_OPERATOR, /* This and the next ones from CMD_LEVEL_ROLES on. */
    TOKEN_TEAM,
    TOKEN_LOGOUT,  /* No token: the logins of that person which would expire by then have ended. */
    TOKEN_ANALYST, /* As TOKEN_READ, without recorded content; from QUOTA_LEVEL on. */
    TOKEN_DEVELOPER, /* Of one team; from CMD_LEVEL_DEVELOPER on. */
    TOKEN_SCIM,      /* It can only provision users. */
    TOKEN_ROLE_N_
};
#define TOKEN_HAS_TEAM(role) ((role) == TOKEN_TEAM || (role) == TOKEN_DEVELOPER)

#define CMD_PERSON_ALIASES         3
#define CMD_PERSON_TOKEN_BYTES_MAX 2048
struct cmd_person { /* raft/state/people/fsm_person.h */
    struct slice name;
    struct slice subject; /* Is to be linked to @name; "" for no link. */
    bool verified;
    int64_t issued_ms;
    struct slice aliases[CMD_PERSON_ALIASES]; /* Each may be "". */
    struct slice token; /* From PERSON_LEVEL_ID on, all that counts: see people/people.h. */
};

#define CMD_BACKUP_TEXT_BYTES_MAX 512
struct cmd_backup { /* raft/state/conditions/fsm_backup.c */
    struct slice name;
    uint64_t revision; /* Of the resource. */
    int64_t started_ms;
    struct slice file; /* "" if no backup was stored. */
    uint64_t bytes;
    struct slice error; /* "" if nothing failed. */
};

struct cmd_master_key {
    uint32_t number; /* Its place in master_key_file, from 1. */
    uint8_t check[32];
};

#define CMD_CONDITION_KEY_BYTES_MAX     1024
#define CMD_CONDITION_DETAILS_BYTES_MAX 8192
struct cmd_condition { /* raft/state/conditions/fsm_condition.h */
    enum kind kind;
    struct slice name;
    uint64_t revision; /* Of the resource that was observed; 0 for any. */
    struct slice key;
    bool active;
    enum event_what event; /* To emit if this is a change; 0 for none. */
    struct slice details;  /* A JSON object, whose members become members of the event. */
};

/* As `what`: the user approves the step that raises `budget` to the limit `amount`. */
#define CMD_BUDGET_STEP 100
struct cmd_budget_request {          /* raft/state/approvals/fsm_budget_request.c */
    enum budget_request_status what; /* The status that the request is to have. */
    uint64_t id;                     /* 0 for a new request. */
    struct slice budget;             /* Of a new request. For a budget with `each`, the parent, */
    struct slice value;              /* and the value whose share is meant. */
    i128 amount;                     /* In an approval, 0 grants what was asked for. */
    struct slice reason;
};

#define CMD_ADDRESS_BYTES_MAX 64
#define CMD_ERROR_BYTES_MAX   200
/* The role that has asked for a command without a `team`. Each has a share of the audit log. */
enum cmd_by {
    CMD_BY_ADMIN,
    CMD_BY_OPERATOR,
    CMD_BY_SELF, /* Self-service, also of someone who may otherwise only read. */
    CMD_BY_SCIM,
    CMD_BY_SCIM_LOCKOUT, /* SCIM, to deactivate or delete a user. */
    CMD_BY_N_
};

#define CMD_OPEN_MAX 16
struct cmd_open_item {
    enum kind kind;
    struct slice name, value; /* The budget or limit with `each`, and the value. */
    bool is_customer;         /* The command fails unless the value has prepaid credit. */
    i128 amount;              /* The first lease, or the tokens that the request expects. */
};
struct cmd_open { /* raft/state/each/fsm_open.h */
    struct slice node;
    uint32_t inc;
    bool is_short_of_memory; /* Idle values should end sooner than usual. */
    struct cmd_open_item *items;
    size_t n;
    struct slice spelling; /* From EACH_LEVEL_MERGE on: the request's name for the user, or "". */
};

struct cmd {
    enum cmd_type type;
    int64_t t_ms; /* The cluster's time, as the leader keeps it. */
    /* A majority's clocks confirm t_ms, so it may be more than CMD_JUMP_MS_MAX ahead. */
    bool jump_ok;
    struct slice origin;
    uint32_t origin_inc;
    uint64_t reqno;
    struct slice who; /* Asked for it: the name of an admin token. "": the cluster itself. */
    /* The team whose admin or key asked for it, from QUOTA_LEVEL on; otherwise "". */
    struct slice team;
    struct slice address; /* Of the client. This and the next need AUDIT_LEVEL_ACCESS. */
    enum cmd_by by;
    union {
        struct {
            struct cmd_resource_op *ops;
            size_t n;
        } resources;
        struct {
            struct cmd_sync *syncs;
            size_t n_syncs;
            struct cmd_fence *fence;
            size_t n_fence;
        } batch;
        struct { /* REGISTER and RELEASE */
            struct slice node;
            uint32_t inc;
            bool journal_ok; /* Of RELEASE: nothing else follows. */
            uint64_t last_seq;
            struct cmd_final *finals;
            size_t n_finals;
            struct sync_cell *cells;
            size_t n_cells;
            /* The node knows the life from memory, not from its journal: its cells are told but for
             * those here, and so much of the finals is of requests in flight, which none tells. */
            bool has_open;
            i128 open;
            enum cmd_lost lost; /* Of REGISTER, from LEVEL_NODE_DOUBT on. */
        } reg;
        struct {
            struct slice node;
            uint32_t inc_old;
            enum cmd_proof proof;
            struct cmd_final *finals;
            size_t n_finals;
            bool all; /* operator: all of that node at what is presumed */
        } reconcile;
        struct {
            bool remove;
            struct slice name;
            uint64_t raft_id;
            struct slice peer_addr, gateway_addr, region, version;
            enum member_wish wish; /* raft_id 0: only the wish is meant. */
            bool invite;           /* The wish may be for a name that is no member. */
            uint32_t level;        /* That its program knows; 0: it has not said yet. */
            bool prefer_leader;    /* It should lead when it can. */
            bool gateway;          /* This and the next need CMD_LEVEL_GATEWAYS. */
            bool may_return;       /* With @remove: it is only forgotten. */
            uint64_t memory_bytes; /* Its memory budget, from EACH_LEVEL_MEMORY on; 0: not said. */
        } member;
        struct {
            enum cmd_adjust what;
            struct slice budget;
            /* SPENT: less was spent; else more. RESOLVE: amount is known. GRANT: it is positive.
             * An OVERRIDE that ends: operators' grants stay. */
            bool credit;
            /* SPENT: by how much; OVERRIDE: the limit until then; RESOLVE: what was spent of it. */
            i128 amount;
            int64_t until_ms; /* OVERRIDE; 0: none any more. GRANT; 0: with the window. */
            struct slice key; /* The same key again answers as the first time. */
            struct slice reason, who;
            union {
                struct slice node; /* RESOLVE, SETTLE: whose presumed credit. */
                struct slice to;   /* TRANSFER: the budget that gets the amount. */
            };
            enum cmd_spent spent; /* SETTLE */
            struct cmd_import *imports;
            size_t n_imports;
            /* INVOICE: the period ends at @until_ms, and each window keeps up to @amount. */
            int64_t from_ms;
            uint64_t after; /* It goes on after this account. */
        } adjust;
        struct {
            uint32_t id, first; /* bounds[i] begins window first + i. */
            int64_t *bounds;
            size_t n;
        } calendar;
        struct {
            uint64_t hash_index;
            uint64_t hash;
        } tick;
        struct {
            uint8_t uuid[16];
            uint8_t key_check[32];
        } cluster;
        struct {
            uint32_t level;
        } gate;
        struct {
            struct permit_op *ops;
            size_t n;
        } permits;
        struct {
            struct breaker_op *ops;
            size_t n;
        } breakers;
        struct {
            struct slice webhook;
            uint64_t upto;
            bool is_audit; /* @upto counts audit entries. It needs WEBHOOK_AUDIT_LEVEL. */
            /* These need AUDIT_LEVEL_ACCESS. */
            uint64_t lost;       /* How many audit entries up to @upto were not delivered. */
            struct slice error;  /* Why the latest delivery has failed, or "". */
            struct slice places; /* Of struct hook_place. They need LEVEL_USAGE_HOOK. */
        } notified;
        struct {
            bool is_delete;
            struct slice name;
            enum token_role role;
            struct slice team;  /* If TOKEN_HAS_TEAM(role). */
            uint8_t hash[32];   /* SHA-256 of the token. */
            int64_t expires_ms; /* 0: never. */
            struct slice owner; /* Whom it is for, or "". It needs PERSON_LEVEL_ID. */
        } token;
        struct {
            struct slice what, kind, name; /* "transfer", of the "member" so-and-so. */
            /* An access or a refusal has happened @count times. That needs AUDIT_LEVEL_ACCESS. */
            uint64_t count;
            int64_t since_ms;
            struct slice reason;
        } note;
        struct {
            enum kind kind;
            struct slice name, value;
        } each;
        struct {
            enum authored_op what; /* It describes the other fields. */
            struct slice name, rows;
            uint64_t number;
        } authored;
        struct {
            bool enforce;
        } quotas;
        struct cmd_open open;
        struct cmd_person person;
        struct cmd_backup backup;
        struct cmd_master_key master_key;
        struct cmd_condition condition;
        struct cmd_budget_request budget_request;
        struct slice items;     /* struct item_key in raft/state/fsm.h */
        struct slice month;     /* raft/state/months/month.h */
        struct slice child;     /* raft/state/child/child.h */
        struct slice credit;    /* raft/state/credit/credit.h */
        struct slice login;     /* raft/state/login/logins.h */
        struct slice mcp_login; /* raft/state/mcp/mcp_logins.h */
        struct slice incident;  /* raft/state/incidents/incident.h */
        struct slice book;      /* raft/state/each/ledger_book.h */
        struct slice scim;      /* raft/state/people/fsm_scim.h */
        struct slice prices;    /* raft/state/conditions/fsm_prices.h */
    };
};
#define CMD_JUMP_MS_MAX (10 * 60 * 1000)

/* Encodes everything; t_ms and jump_ok are overwritten later by cmd_stamp(). Q_ETOOBIG over
 * CMD_BYTES_MAX, and with more parts than cmd_decode() takes; then @out is as it was. */
int cmd_encode(const struct cmd *c, struct buf *out);
/* @encoded is what cmd_encode() appended. */
void cmd_stamp(char *encoded, size_t n, int64_t t_ms, bool jump_ok);
/* The level that an encoded command needs; 0: it is not well formed. */
uint32_t cmd_level_of(struct slice encoded);
/* What this program knows: CMD_LEVEL (one more where a test plants a newer program). */
uint32_t cmd_level_known(void);
/* Slices point into @bytes, arrays into @arena. */
int cmd_decode(struct slice bytes, struct arena *arena, struct cmd *ret, struct errmsg *err);

#endif /* RAFT_CMD_H_ */
