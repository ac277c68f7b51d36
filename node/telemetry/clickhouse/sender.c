/* One statement is in flight at a time. After the tables have been prepared, each cycle audits
 * them, inserts a batch, and does one piece of upkeep. A failed audit or insert leads back to the
 * preparation, with exponential backoff. The tables deduplicate what is then sent again. */
#include <inttypes.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/log.h"
#include "base/metrics.h"
#include "node/telemetry/clickhouse/clickhouse_i.h"
#include "node/telemetry/clickhouse/rowbinary.h"
#include "node/telemetry/clickhouse/sql_items.h"
#include "node/telemetry/model/joined.h"
#include "node/telemetry/model/keyset.h"
#include "node/telemetry/store/walk.h"

#define SENDER_CYCLE_MS         1000
#define SENDER_PAUSE_MS_MAX     16000
#define SENDER_AUDIT_MS         5000
#define SENDER_RESTING_AUDIT_MS 15000
#define SENDER_AGAIN_MS         60000 /* For upkeep that has failed. */
#define SENDER_CONFLICT_MS      100
#define SENDER_CONFLICTS_MAX    50
#define SENDER_BATCH_BYTES      (8u << 20)
#define SENDER_MIGRATED_ROWS    100000    /* In one cycle. */
#define SENDER_LATE_US          2000000u  /* A row may take this long to reach a store. */
#define SENDER_NEAR_US          60000000u /* Traces that compete for a request arrive so close. */

const char *sender_table(size_t i)
{
    static const char *const names[CLICKHOUSE_TABLES] = {SQL_TABLE, SQL_JOINED_TABLE,
                                                         SQL_ITEMS_TABLE};

    return names[i];
}

/* While there is nothing to send. Queries audit the tables themselves. */
static uint64_t sender_audit_ms(const struct clickhouse *c)
{
    return c->interval_ms > SENDER_RESTING_AUDIT_MS ? SENDER_RESTING_AUDIT_MS : SENDER_AUDIT_MS;
}

/* --- scripts --- */

struct buf *sender_add(struct clickhouse *c)
{
    struct sender *s = &c->sender;

    ASSERT(s->n_statements < ARRAY_LEN(s->script));
    buf_init(&s->script[s->n_statements], CLICKHOUSE_BODY_BYTES);
    s->n_needed = s->n_statements + 1;
    return &s->script[s->n_statements++];
}

void sender_run(struct clickhouse *c, sender_step then)
{
    c->sender.then = then;
    timer_start(&c->sender.timer, 1);
}

static void sender_clear(struct sender *s)
{
    while (s->n_statements > 0) {
        buf_deinit(&s->script[--s->n_statements]);
    }
    s->n_done = s->n_needed = s->n_conflicts = 0;
}

void sender_done(struct clickhouse *c, int status, struct slice response)
{
    struct sender *s = &c->sender;
    const bool ok = status == 0 || s->n_done >= s->n_needed;

    if (status == Q_ECONFLICT && ++s->n_conflicts < SENDER_CONFLICTS_MAX) {
        timer_start(&s->timer, SENDER_CONFLICT_MS);
    } else if (status == 0 && ++s->n_done < s->n_statements) {
        timer_start(&s->timer, 1);
    } else if (status != Q_ECANCELED) {
        sender_clear(s);
        s->then(c, ok, response);
    }
}

void sender_pause(struct clickhouse *c, uint64_t ms)
{
    struct sender *s = &c->sender;

    buf_deinit(&s->rows);
    buf_init(&s->rows, CLICKHOUSE_BODY_BYTES);
    if (c->delivery.erased >= erasures_last(records_erasures(c->records))) {
        c->deletion.erased_ms = sender_now_ms();
    }
    if (records_store(c->records) != NULL) {
        walk_set_archived(records_store(c->records), &c->cursor);
    }
    c->coverage->followed_at = c->cursor.at;
    c->coverage->is_down = s->failures > 0;
    metric_set(METRIC_clickhouse_down, s->failures > 0);
    metric_set(METRIC_clickhouse_deleting_seconds,
               (int64_t)(sender_now_ms() - c->deletion.erased_ms) / 1000);
    metric_set(METRIC_clickhouse_unfinished,
               records_store(c->records) != NULL && c->coverage->us[COVERAGE_UNFINISHED] > 0);
    metric_set(
        METRIC_clickhouse_lacking,
        c->coverage->has_unsent_loss ||
            (c->coverage->us[COVERAGE_GAP_UNTIL] > 0 &&
             c->coverage->us[COVERAGE_GAP_UNTIL] / 1000 + c->keep_ms > clickhouse_now_us() / 1000));
    delivery_save(c);
    s->then = NULL;
    if (s->phase == SENDER_LAST_BATCH) {
        timer_start(&c->stop, 1);
    } else {
        timer_start(&s->timer, s->phase == SENDER_STOPPING ? 1 : ms);
    }
}

static void sender_fail(struct clickhouse *c)
{
    static const struct backoff backoff = {SENDER_CYCLE_MS, SENDER_PAUSE_MS_MAX,
                                           BACKOFF_JITTER_PERCENT};

    c->sender.probe_ms = c->sender.audit_ms = 0;
    sender_pause(c, backoff_ms(&backoff, c->sender.failures++, NULL));
}

/* A trace that cannot be settled keeps its mark, so the last two statements may fail. */
static void sender_finish(struct clickhouse *c, struct sql_change *change, bool has_spans)
{
    struct buf erased;

    buf_init(&erased, CLICKHOUSE_BODY_BYTES);
    /* The condition would slow a backlog down, so its few escapes are left to a second mutation. */
    (void)sql_erased(records_erasures(c->records), c->delivery.erased,
                     c->sender.is_behind ? 0 : UINT64_MAX, false, &erased);
    change->erased = buf_slice(&erased);
    if (has_spans) {
        sql_items_mark(change, sender_add(c));
    }
    sql_items_copy(change, sender_add(c));
    if (has_spans) {
        sql_items_release(change, sender_add(c));
        sql_items_settle(
            change, c->coverage->us[COVERAGE_GAP_UNTIL] > 0 ? coverage_horizon_us(c->coverage) : 0,
            sender_add(c));
        c->sender.n_needed -= 2;
    }
    buf_deinit(&erased);
}

/* --- upkeep --- */

static void sender_on_migrated(struct clickhouse *c, bool ok, struct slice response)
{
    (void)response;
    if (ok) {
        c->coverage->us[COVERAGE_UNFINISHED] = c->sender.value;
        c->delivery.redo_us = c->sender.value > 0 ? c->delivery.redo_us : 0;
    }
    c->sender.migrate_ms = ok ? 0 : sender_now_ms() + SENDER_AUDIT_MS;
    sender_pause(c, 1);
}

static void sender_on_chunk(struct clickhouse *c, bool ok, struct slice response)
{
    uint64_t v[3] = {0}; /* Its first and last arrival, and when the last expires. */
    struct buf rows;

    if (!ok || !row_numbers(&response, v, ARRAY_LEN(v))) {
        sender_on_migrated(c, false, response);
        return;
    }
    buf_init(&rows, CLICKHOUSE_BODY_BYTES);
    buf_printf(&rows, "seen_us BETWEEN %" PRIu64 " AND %" PRIu64, v[0], v[1]);
    c->sender.value = v[0];
    if (v[1] > 0) {
        const uint64_t first_us = v[0] > CLICKHOUSE_DAY_US ? v[0] - CLICKHOUSE_DAY_US : 0;

        sender_finish(c,
                      &(struct sql_change){buf_slice(&rows), first_us, v[1] + CLICKHOUSE_DAY_US,
                                           .is_erasure = false},
                      true);
        delivery_witness(c, v[1], v[2]);
    } else {
        sql_items_sign(SQL_RECEIPT_MIGRATED, c->delivery.migration_us, sender_add(c));
    }
    buf_deinit(&rows);
    sender_run(c, sender_on_migrated);
}

/* Finishes the rows that earlier versions have sent, newest first. */
static void sender_migrate(struct clickhouse *c)
{
    struct buf *out = sender_add(c);

    buf_printf(out,
               "SELECT min(seen_us), max(seen_us), toUInt64(argMax(expires, seen_us)) FROM (SELECT "
               "seen_us, expires FROM " SQL_TABLE " WHERE seen_us < %" PRIu64 " AND %s + %" PRIu64
               " >= ",
               (uint64_t)c->coverage->us[COVERAGE_UNFINISHED],
               c->delivery.redo_us > 0 ? "seen_us" : "0", c->delivery.redo_us);
    sql_items_receipt(SQL_RECEIPT_MIGRATED, out);
    buf_printf(out, " ORDER BY seen_us DESC LIMIT %d) FORMAT RowBinary", SENDER_MIGRATED_ROWS);
    sender_run(c, sender_on_chunk);
}

void sender_announce(struct clickhouse *c)
{
    if (c->n_tables == CLICKHOUSE_TABLES) {
        sql_items_sign(SQL_RECEIPT_MUTATED, clickhouse_now_us(), sender_add(c));
    }
}

static void sender_on_retained(struct clickhouse *c, bool ok, struct slice response)
{
    (void)response;
    if (ok && c->delivery.rules != 0) {
        buf_clear(&c->witnesses); /* They may expire sooner now. */
    }
    c->delivery.rules = ok ? c->sender.value : c->delivery.rules;
    c->sender.retain_ms = ok ? 0 : sender_now_ms() + SENDER_AGAIN_MS;
    sender_pause(c, 1);
}

static void sender_retain(struct clickhouse *c)
{
    c->sender.value = delivery_rules(c);
    if (c->delivery.rules != 0) {
        sender_announce(c);
    }
    for (size_t i = 0; i < c->n_tables; i++) {
        sql_retain(sender_table(i), records_rules(c->records), c->keep_ms, sender_add(c));
    }
    sender_run(c, sender_on_retained);
}

static void sender_keep_up(struct clickhouse *c)
{
    struct sender *s = &c->sender;
    const uint64_t now_ms = sender_now_ms(), erased = erasures_last(records_erasures(c->records));
    const bool can_finish = clickhouse_is_consistent(c) && !c->coverage->is_mixed;

    if (erased > 0 && erased < c->delivery.erased) { /* A restored cluster numbers them anew. */
        c->delivery.erased = c->deletion.started = c->deletion.marked = 0;
    }
    if (!can_finish) {
        delivery_migrate(c, CLICKHOUSE_DAY_US);
    }
    if (s->phase != SENDER_RUNNING) {
        sender_pause(c, 1);
    } else if (c->delivery.rules != delivery_rules(c) && now_ms >= s->retain_ms) {
        sender_retain(c);
    } else if (deletion_is_due(c)) {
        deletion_run(c);
    } else if (can_finish && c->coverage->us[COVERAGE_UNFINISHED] > 0 && now_ms >= s->migrate_ms) {
        sender_migrate(c);
    } else {
        sender_pause(c, s->is_behind ? 1 : SENDER_CYCLE_MS);
    }
}

/* --- batches --- */

static void sender_on_inserted(struct clickhouse *c, bool ok, struct slice response)
{
    struct sender *s = &c->sender;
    struct slice rest = buf_slice(&s->rows), bytes;
    struct row r;

    (void)response;
    if (!ok) {
        sender_fail(c);
        return;
    }
    while (row_next(&rest, &bytes) == 1) {
        if (row_read(bytes, &r) == 0 && r.kind <= ROW_TRACE) {
            const struct retention_rule *rule = retention_of(records_rules(c->records), r.team);

            delivery_witness(c, r.seen_us,
                             r.seen_us / 1000000 + sql_keep_s(rule, c->keep_ms, false));
        }
    }
    metric_add(METRIC_clickhouse_sent_total, (int64_t)s->n_rows);
    if (s->rows.n > 0) {
        s->batch_ms = s->is_behind ? 0 : sender_now_ms() + c->interval_ms - 1;
        c->coverage->sent_us = s->is_behind ? c->coverage->sent_us : s->batch_us - SENDER_LATE_US;
    }
    c->cursor = s->next;
    c->delivery.signed_us = s->value;
    s->failures = 0;
    sender_keep_up(c);
}

static size_t sender_insert(struct clickhouse *c, bool joined)
{
    struct buf *out = sender_add(c);
    size_t n;

    sql_insert(sender_table(joined), out);
    n = rowbinary_write(buf_slice(&c->sender.rows), joined, records_rules(c->records), c->keep_ms,
                        out);
    if (n == 0) {
        buf_deinit(out);
        c->sender.n_statements--;
    }
    return n;
}

static void sender_finish_batch(struct clickhouse *c)
{
    struct sender *s = &c->sender;
    struct slice rest = buf_slice(&s->rows), bytes;
    uint64_t first_us = UINT64_MAX;
    struct keyset listed = {.n = 0};
    struct buf rows;
    struct row r;

    buf_init(&rows, CLICKHOUSE_BODY_BYTES);
    /* The statements repeat this list, and a cast costs ClickHouse far less than literals. */
    buf_add_str(&rows, "seen_us IN CAST('[0");
    while (row_next(&rest, &bytes) == 1 && row_read(bytes, &r) == 0) {
        const uint64_t us = r.kind != JOINED_SUMMARY || r.request_us == COVERAGE_UNKNOWN_US
                                ? r.seen_us
                            : r.request_us > 0 ? r.request_us
                                               : r.seen_us - CLICKHOUSE_DAY_US;

        if (keyset_add(&listed,
                       slice_hash(slice_of((const char *)&r.seen_us, sizeof r.seen_us), 0))) {
            buf_printf(&rows, ",%" PRIu64, r.seen_us);
        }
        s->value = r.seen_us > s->value ? r.seen_us : s->value;
        if (r.kind != ROW_REQUEST && r.kind % ROW_JOINED <= ROW_TRACE && us < first_us) {
            first_us = us;
        }
    }
    buf_add_str(&rows, "]', 'Array(UInt64)')");
    keyset_clear(&listed);
    sql_items_sign(c->delivery.receipt, ++s->value, sender_add(c));
    sender_finish(c,
                  &(struct sql_change){buf_slice(&rows),
                                       first_us > SENDER_NEAR_US ? first_us - SENDER_NEAR_US : 0,
                                       UINT64_MAX, .is_erasure = false},
                  first_us < UINT64_MAX);
    buf_deinit(&rows);
}

static void sender_on_audited(struct clickhouse *c, bool ok, struct slice response)
{
    struct sender *s = &c->sender;
    const int rv = ok ? delivery_judge(c, response, false) : Q_EIO;

    /* A replica may only lag, so it gets until the next audit. */
    s->suspects_loss = rv == Q_ENOTFOUND && !s->suspects_loss && !clickhouse_is_consistent(c);
    if (ok && !s->suspects_loss) {
        (void)delivery_judge(c, response, true);
    }
    if (rv == Q_ENOTFOUND) { /* Other nodes must notice the loss before their witnesses are back. */
        sender_pause(c, sender_audit_ms(c) + 2 * SENDER_CYCLE_MS);
        return;
    }
    if (rv != 0) {
        sender_fail(c);
        return;
    }
    s->audit_ms = sender_now_ms() + sender_audit_ms(c);
    s->value = c->delivery.signed_us;
    erasures_filter(records_erasures(c->records), &s->rows, 0);
    s->n_rows = sender_insert(c, false);
    if (c->n_tables > 1) {
        (void)sender_insert(c, true);
    }
    if (c->n_tables == CLICKHOUSE_TABLES && (s->n_statements > 0 || s->value == 0)) {
        sender_finish_batch(c);
    }
    sender_run(c, sender_on_inserted);
}

/* A batch costs ClickHouse about the same for one row as for a thousand. Queries read the waiting
 * rows on the nodes, but their totals are quick only if ClickHouse has all up to the horizon. */
static bool sender_batch_is_due(const struct clickhouse *c)
{
    const struct sender *s = &c->sender;

    return sender_now_ms() >= s->batch_ms || s->phase != SENDER_RUNNING ||
           walk_archive_is_due(records_store(c->records)) ||
           coverage_horizon_us(c->coverage) + SENDER_LATE_US >= s->batch_us;
}

static void sender_cycle(struct clickhouse *c)
{
    struct sender *s = &c->sender;

    s->next = c->cursor;
    if (sender_batch_is_due(c)) {
        s->batch_ms = 0; /* It stays due until it has been inserted. */
        s->batch_us = clickhouse_now_us();
        store_follow(records_store(c->records), &s->next, SENDER_BATCH_BYTES, &s->rows);
    }
    s->phase = s->phase == SENDER_STOPPING ? SENDER_LAST_BATCH : s->phase;
    s->is_behind = s->rows.n >= SENDER_BATCH_BYTES;
    if (s->rows.n > 0 || sender_now_ms() >= s->audit_ms) {
        delivery_audit(c, sender_add(c));
        sender_run(c, sender_on_audited);
    } else {
        c->cursor = s->next;
        sender_keep_up(c);
    }
}

/* --- preparing the tables --- */

static void sender_on_prepared(struct clickhouse *c, bool ok, struct slice response)
{
    (void)response;
    if (ok) {
        sender_pause(c, 1);
    } else {
        sender_fail(c);
    }
}

static void sender_on_probed(struct clickhouse *c, bool ok, struct slice response)
{
    struct sender *s = &c->sender;
    const bool has_tried = s->probe_ms == 1;
    uint64_t v[SQL_PROBE_N_];

    if (!ok || !row_numbers(&response, v, SQL_PROBE_N_) ||
        v[SQL_PROBE_TABLES] > CLICKHOUSE_TABLES) {
        if (ok) {
            LOG_WARN("unexpected response from records.clickhouse; check that it is a ClickHouse "
                     "server");
        }
        sender_fail(c);
        return;
    }
    if (!c->delivery.has_probed) {
        coverage_merge(c->coverage, COVERAGE_INHERITED, v[SQL_PROBE_NEWEST]);
    }
    c->delivery.has_probed = true;
    c->n_tables = v[SQL_PROBE_TABLES];
    c->needs_quorum = v[SQL_PROBE_QUORUM] != 0;
    s->probe_ms = c->n_tables == CLICKHOUSE_TABLES ? UINT64_MAX : sender_now_ms() + SENDER_AGAIN_MS;
    for (size_t i = 0; i < c->n_tables; i++) {
        sql_extend(sender_table(i), sender_add(c));
    }
    /* Without these two, for which the user may lack the right, queries assemble the traces. */
    if (c->n_tables < CLICKHOUSE_TABLES && v[SQL_PROBE_STANDARD] != 0 && !has_tried) {
        sql_create(SQL_JOINED_TABLE, sender_add(c));
        buf_add_str(sender_add(c), SQL_CREATE_ITEMS);
        s->n_needed -= 2;
        s->probe_ms = 1;
        delivery_migrate(c, 0);
    }
    sender_run(c, sender_on_prepared);
}

static void sender_on_timer(struct timer *t)
{
    struct clickhouse *c = CONTAINER_OF(t, struct clickhouse, sender.timer);
    struct sender *s = &c->sender;

    if (s->n_statements > 0) {
        clickhouse_write(c, buf_slice(&s->script[s->n_done]));
    } else if (s->then != NULL) {
        s->then(c, true, SLICE(""));
    } else if (sender_now_ms() >= s->probe_ms) {
        sql_create(SQL_TABLE, sender_add(c));
        sql_probe(c->coverage->us[COVERAGE_INHERITED], sender_add(c));
        sender_run(c, sender_on_probed);
    } else if (records_store(c->records) == NULL || records_rules(c->records) == NULL) {
        s->failures = 0; /* A gateway only reads. */
        c->deletion.erased_ms = sender_now_ms();
        sender_pause(c, SENDER_CYCLE_MS);
    } else {
        sender_cycle(c);
    }
}

void sender_start(struct clickhouse *c, struct loop *l)
{
    buf_init(&c->witnesses, CLICKHOUSE_BODY_BYTES);
    delivery_load(c);
    c->deletion.erased_ms = sender_now_ms();
    timer_init(&c->sender.timer, l, sender_on_timer);
    sender_pause(c, 1);
}

bool sender_flush(struct clickhouse *c)
{
    struct sender *s = &c->sender;

    s->phase = SENDER_STOPPING;
    if (s->then == NULL) {
        timer_start(&s->timer, 1);
    }
    return s->failures == 0 && c->n_tables > 0 && records_store(c->records) != NULL &&
           records_rules(c->records) != NULL;
}

void sender_stop(struct clickhouse *c)
{
    timer_stop(&c->sender.timer);
    delivery_save(c);
    sender_clear(&c->sender);
    buf_deinit(&c->sender.rows);
    buf_deinit(&c->witnesses);
}
