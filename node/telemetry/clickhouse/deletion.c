/* Deletes erased rows. A mutation rewrites whole parts, so the nodes take turns, at most one in an
 * interval, and each turn covers all erasures so far. The receipts only save work: every node
 * checks that the rows are gone, and otherwise takes a turn itself. */
#include <inttypes.h>

#include "base/check.h"
#include "node/telemetry/clickhouse/clickhouse_i.h"
#include "node/telemetry/clickhouse/sql_items.h"

#define DELETION_POLL_MS  1000
#define DELETION_TURN_MS  3000  /* At least, so that its node can start the mutations. */
#define DELETION_AGAIN_MS 60000 /* After a failure. */
#define DELETION_SKEW_US  60000000u
/* Mutations that have left rows are started again after a time between these. */
#define DELETION_RETRY_MS     30000
#define DELETION_RETRY_MS_MAX 600000

static void deletion_count(struct clickhouse *c);

static uint64_t deletion_last(const struct clickhouse *c)
{
    return erasures_last(records_erasures(c->records));
}

static void deletion_pause(struct clickhouse *c, uint64_t ms)
{
    c->deletion.due_ms = sender_now_ms() + ms;
    sender_pause(c, 1);
}

static uint64_t deletion_turn_age_ms(const struct clickhouse *c)
{
    const uint64_t now_us = clickhouse_now_us();

    return now_us > c->deletion.turn_us ? (now_us - c->deletion.turn_us) / 1000 : 0;
}

/* --- marks --- */

/* Totals leave out erased rows at once, so what remains of their traces must be pending. */
static void deletion_add_marks(struct clickhouse *c, uint64_t after, uint64_t until)
{
    struct sql_change change = {.last_us = UINT64_MAX, .is_erasure = true};
    struct buf rows;

    buf_init(&rows, CLICKHOUSE_BODY_BYTES);
    c->sender.value = sql_erased(records_erasures(c->records), after, until, false, &rows);
    change.rows = change.erased = buf_slice(&rows);
    if (c->n_tables == CLICKHOUSE_TABLES) {
        sql_items_mark(&change, sender_add(c));
        sql_items_release(&change, sender_add(c));
        sql_items_sign(SQL_RECEIPT_MARKED, c->sender.value, sender_add(c));
    }
    buf_deinit(&rows);
}

static void deletion_on_marked(struct clickhouse *c, bool ok, struct slice response)
{
    (void)response;
    c->deletion.marked = ok ? c->sender.value : c->deletion.marked;
    if (ok && c->delivery.erased < c->deletion.started && sender_now_ms() >= c->deletion.due_ms) {
        deletion_count(c); /* A stream of erasures must not put that off. */
    } else {
        c->deletion.noticed = c->sender.value; /* More may be left to mark. */
        sender_pause(c, DELETION_POLL_MS);
    }
}

/* --- a turn --- */

static void deletion_on_started(struct clickhouse *c, bool ok, struct slice response)
{
    struct deletion *d = &c->deletion;

    (void)response;
    if (ok) {
        d->started = d->marked = c->sender.value;
    }
    d->has_turn = ok && d->started < d->turn_until; /* Batches are sent between its steps. */
    if (ok) {
        deletion_pause(c, d->has_turn ? 0 : DELETION_POLL_MS);
    } else {
        deletion_pause(c, DELETION_AGAIN_MS);
    }
}

/* The traces are marked again, because a node that lagged behind may have settled them. */
static void deletion_start(struct clickhouse *c)
{
    const struct deletion *d = &c->deletion;
    struct buf rows;

    deletion_add_marks(c, d->started, d->turn_until);
    sender_announce(c);
    buf_init(&rows, CLICKHOUSE_BODY_BYTES);
    (void)sql_erased(records_erasures(c->records), d->started, c->sender.value, true, &rows);
    for (size_t i = 0; i < c->n_tables; i++) {
        buf_printf(sender_add(c), "ALTER TABLE %s DELETE WHERE %.*s", sender_table(i),
                   SLICE_FMT(buf_slice(&rows)));
    }
    buf_deinit(&rows);
    if (c->n_tables == CLICKHOUSE_TABLES) {
        sql_items_sign(SQL_RECEIPT_STARTED, c->sender.value, sender_add(c));
    }
    sender_run(c, deletion_on_started);
}

static void deletion_on_claimed(struct clickhouse *c, bool ok, struct slice response)
{
    struct deletion *d = &c->deletion;
    uint64_t turn_us;

    if (!d->is_shared || (ok && row_numbers(&response, &turn_us, 1) && turn_us == d->turn_us)) {
        d->turn_until = deletion_last(c);
        deletion_start(c);
    } else {
        deletion_pause(c, DELETION_POLL_MS);
    }
}

/* Of the nodes that claim the turn together, the one whose time is read back has it. */
static void deletion_claim(struct clickhouse *c)
{
    struct deletion *d = &c->deletion;
    const uint64_t before_us = d->turn_us;

    d->turn_us = clickhouse_now_us() + c->delivery.receipt % 1000;
    if (d->is_shared) {
        struct buf *claim = sender_add(c), *check = sender_add(c);

        sql_items_sign(SQL_RECEIPT_TURN, d->turn_us, claim);
        buf_printf(claim, " WHERE %" PRIu64 " >= ", before_us);
        sql_items_receipt(SQL_RECEIPT_TURN, claim);
        buf_add_str(check, "SELECT ");
        sql_items_receipt(SQL_RECEIPT_TURN, check);
        buf_add_str(check, " FORMAT RowBinary");
    }
    sender_run(c, deletion_on_claimed);
}

/* --- the check --- */

/* A user who may not read that table relies on the growing time between retries. */
static void deletion_on_mutations(struct clickhouse *c, bool ok, struct slice response)
{
    uint64_t n_running;

    if (ok && row_numbers(&response, &n_running, 1) && n_running > 0) {
        deletion_pause(c, DELETION_AGAIN_MS);
    } else {
        c->deletion.started = c->delivery.erased;
        deletion_claim(c);
    }
}

/* A mutation can fail or be killed after it was accepted, so only the rows' absence counts. */
static void deletion_on_counted(struct clickhouse *c, bool ok, struct slice response)
{
    struct deletion *d = &c->deletion;
    const uint64_t waited_ms = sender_now_ms() - d->erased_ms, age_ms = deletion_turn_age_ms(c);
    uint64_t n;

    if (ok && row_numbers(&response, &n, 1) && n == 0) {
        c->delivery.erased = c->sender.value;
        c->delivery.mutated = UINT64_MAX;
        d->erased_ms = c->sender.audit_ms = sender_now_ms();
        deletion_pause(c, 0);
    } else if (age_ms >= DELETION_RETRY_MS_MAX ||
               (age_ms >= DELETION_RETRY_MS && age_ms >= waited_ms / 4 * 3)) {
        buf_add_str(sender_add(c), "SELECT count() FROM system.mutations WHERE NOT is_done AND "
                                   "database = currentDatabase()"
                                   " AND table LIKE 'quorate%' FORMAT RowBinary");
        sender_run(c, deletion_on_mutations);
    } else {
        deletion_pause(c, DELETION_POLL_MS + age_ms / 2);
    }
}

static void deletion_count(struct clickhouse *c)
{
    struct buf *out = sender_add(c);

    buf_add_str(out, "SELECT count() FROM (SELECT 1 FROM merge(currentDatabase(), "
                     "'^quorate_(records|joined|items)$') WHERE ");
    c->sender.value = sql_erased(records_erasures(c->records), c->delivery.erased,
                                 c->deletion.started, false, out);
    buf_add_str(out, " LIMIT 1) FORMAT RowBinary");
    sender_run(c, deletion_on_counted);
}

/* --- the choice --- */

/* A receipt above @max is from a wrong clock, or from before the cluster was restored. */
static void deletion_adopt(uint64_t *own, uint64_t receipt, uint64_t max)
{
    *own = receipt > *own && receipt <= max ? receipt : *own;
}

static void deletion_on_receipts(struct clickhouse *c, bool ok, struct slice response)
{
    struct deletion *d = &c->deletion;
    const uint64_t last = deletion_last(c), latest_us = clickhouse_now_us() + DELETION_SKEW_US;
    uint64_t v[3] = {0}; /* The turn, and what has been started and marked. */

    d->is_shared = ok && row_numbers(&response, v, ARRAY_LEN(v)) && v[0] <= latest_us;
    d->noticed = last;
    deletion_adopt(&d->turn_us, v[0], latest_us);
    deletion_adopt(&d->started, v[1], last);
    deletion_adopt(&d->started, c->delivery.erased, last);
    deletion_adopt(&d->marked, v[2], last);
    deletion_adopt(&d->marked, d->started, last);
    if (d->started < last && deletion_turn_age_ms(c) >= c->interval_ms &&
        deletion_turn_age_ms(c) >= DELETION_TURN_MS) {
        if (sender_now_ms() > d->erased_ms + DELETION_RETRY_MS_MAX &&
            sender_now_ms() >= d->retry_ms) {
            d->retry_ms = sender_now_ms() + DELETION_RETRY_MS_MAX;
            d->started = c->delivery.erased; /* New erasures must not put off a retry. */
        }
        deletion_claim(c);
    } else if (d->marked < last) {
        deletion_add_marks(c, d->marked, last);
        sender_run(c, deletion_on_marked);
    } else if (c->delivery.erased < d->started) {
        deletion_count(c);
    } else {
        deletion_pause(c, DELETION_TURN_MS);
    }
}

bool deletion_is_due(const struct clickhouse *c)
{
    return c->delivery.erased < deletion_last(c) &&
           (sender_now_ms() >= c->deletion.due_ms || c->deletion.noticed != deletion_last(c));
}

void deletion_run(struct clickhouse *c)
{
    if (c->deletion.has_turn) {
        deletion_start(c);
        return;
    }
    if (clickhouse_is_consistent(c)) {
        buf_printf(sender_add(c),
                   "SELECT maxIf(item_version, item = %d), maxIf(item_version, item = %d),"
                   " maxIf(item_version, item = %d)" SQL_FROM_RECEIPTS " FORMAT RowBinary",
                   SQL_RECEIPT_TURN, SQL_RECEIPT_STARTED, SQL_RECEIPT_MARKED);
    }
    sender_run(c, deletion_on_receipts);
}
