/* What clickhouse.c, sender.c, deletion.c and delivery.c share. Thread: records. */
#ifndef NODE_TELEMETRY_CLICKHOUSE_CLICKHOUSE_I_H_
#define NODE_TELEMETRY_CLICKHOUSE_CLICKHOUSE_I_H_

#include "base/list.h"
#include "node/http/client/whole.h"
#include "node/telemetry/clickhouse/clickhouse.h"
#include "node/telemetry/store/coverage.h"
#include "node/telemetry/store/store.h"

#define CLICKHOUSE_BODY_BYTES (1u << 30)
#define CLICKHOUSE_DAY_US     UINT64_C(86400000000)
#define CLICKHOUSE_TABLES     3

/* The settings of a statement. Each refusal by the user's profile leads to the
 * next, smaller set. */
enum clickhouse_settings { CLICKHOUSE_TUNED, CLICKHOUSE_CONSISTENT, CLICKHOUSE_BASIC };

struct clickhouse;
typedef void (*sender_step)(struct clickhouse *c, bool ok, struct slice response);

struct delivery {      /* The cursor file begins with this. Earlier versions know the first four. */
    uint64_t identity; /* A hash of URL and database; a new one is sent all records. */
    uint64_t at;       /* Of the cursor. */
    uint64_t rules;    /* A hash of the retention rules applied to the tables. */
    uint64_t erased;   /* The last erasure whose rows are known to be gone. */
    uint64_t receipt, signed_us; /* This node's receipt, and its value. */
    uint64_t mutated;            /* SQL_RECEIPT_MUTATED at the last audit. */
    uint64_t has_probed;
    /* When the migration began, and how far it goes back before an earlier one. */
    uint64_t migration_us, redo_us;
    uint64_t coverage[COVERAGE_N_];
};

struct sender {
    struct timer timer;
    struct buf script[8]; /* Statements that run in turn, until one fails. */
    size_t n_statements, n_done, n_needed;
    sender_step then;
    unsigned n_conflicts;
    uint64_t failures; /* Since the last insert. */
    struct buf rows;   /* The batch in flight. */
    size_t n_rows;
    struct store_cursor next;
    uint64_t value; /* What is saved if the script succeeds. */
    uint64_t probe_ms, audit_ms, batch_ms, retain_ms, migrate_ms; /* When these are due. */
    uint64_t batch_us; /* When the last batch was read. */
    bool is_behind, suspects_loss;
    enum { SENDER_RUNNING, SENDER_STOPPING, SENDER_LAST_BATCH } phase;
};

struct deletion {
    /* The last erasure that this node has looked at, whose traces are marked, and whose mutations
     * some node has started. */
    uint64_t noticed, marked, started;
    uint64_t turn_us;    /* When some node last took its turn. */
    uint64_t turn_until; /* With `has_turn`, the last erasure that this node is to start. */
    uint64_t due_ms, retry_ms;
    uint64_t erased_ms; /* When the oldest outstanding erasure began to wait. */
    bool has_turn;
    bool is_shared; /* The receipts can be used. */
};

struct clickhouse {
    struct records_archive archive;
    struct arena arena;
    struct url url;
    struct headers headers;
    const char *cursor_file;
    uint64_t keep_ms, interval_ms;
    struct records *records;
    struct coverage *coverage;
    struct upstream *upstream; /* NULL once stopped. */
    struct list calls;
    size_t n_calls;
    size_t n_tables; /* The first so many of the records, the joined rows and the items exist. */
    bool needs_quorum;
    enum clickhouse_settings settings;
    struct sender sender;
    struct deletion deletion;
    struct timer stop; /* Ends the wait for the last batch. */
    struct store_cursor cursor;
    struct delivery delivery, saved;
    struct buf witnesses;
};

void clickhouse_write(struct clickhouse *c, struct slice statement); /* Leads to sender_done(). */

void sender_start(struct clickhouse *c, struct loop *l);
bool sender_flush(struct clickhouse *c); /* If true, it starts c->stop after a last batch. */
void sender_stop(struct clickhouse *c);
void sender_done(struct clickhouse *c, int status, struct slice response);
struct buf *sender_add(struct clickhouse *c); /* Adds a statement to the script. */
void sender_run(struct clickhouse *c, sender_step then);
void sender_pause(struct clickhouse *c, uint64_t ms); /* Ends a cycle. */
/* Tells the other nodes' audits that witnesses may disappear. */
void sender_announce(struct clickhouse *c);
const char *sender_table(size_t i);

bool deletion_is_due(const struct clickhouse *c);
void deletion_run(struct clickhouse *c); /* Leads to sender_pause(). */

void delivery_load(struct clickhouse *c);
void delivery_save(struct clickhouse *c);
void delivery_migrate(struct clickhouse *c, uint64_t redo_us); /* Has rows finished again. */
uint64_t delivery_rules(const struct clickhouse *c); /* What delivery.rules should be, or 0. */
void delivery_witness(struct clickhouse *c, uint64_t seen_us, uint64_t expires_s);
void delivery_audit(const struct clickhouse *c, struct buf *out);
/* Returns Q_ENOTFOUND if the @response to that shows a loss. @mends has rows sent again. */
int delivery_judge(struct clickhouse *c, struct slice response, bool mends);

/* Finished rows need reads that see all earlier inserts. A quorum costs availability, so replicated
 * tables get it only once their owner has created the third. */
static inline bool clickhouse_is_consistent(const struct clickhouse *c)
{
    return c->n_tables == CLICKHOUSE_TABLES && c->settings < CLICKHOUSE_BASIC;
}

static inline uint64_t sender_now_ms(void)
{
    return clock_mono_ms(clock_system());
}

static inline uint64_t clickhouse_now_us(void)
{
    return (uint64_t)clock_cluster_ms(clock_system()) * 1000;
}

#endif /* NODE_TELEMETRY_CLICKHOUSE_CLICKHOUSE_I_H_ */
