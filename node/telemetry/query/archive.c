/* The archive's part in a query. It finds seeds and returns rows as a node does, in SQL. Its rows
 * overlap with the nodes', which does no harm, because copies merge like versions. For groups, it
 * also aggregates all the traces that the query has not read itself. */
#include <endian.h>

#include "base/check.h"
#include "node/telemetry/clickhouse/rowbinary.h"
#include "node/telemetry/clickhouse/sql_owners.h"
#include "node/telemetry/clickhouse/sql_query.h"
#include "node/telemetry/query/run_i.h"

#define ARCHIVE_SQL_BYTES (16u << 20)
#define ARCHIVE_DAY_US    (86400 * 1000000ull)
#define ARCHIVE_ERASED_US ARCHIVE_DAY_US /* It has applied the erasures that are older. */

struct archive_run {
    struct query_run *run;
    struct records_query ask;
    struct sql_scope scope;
    struct strmap ids; /* Maps a trace's key to its id. */
    struct arena arena;
    struct buf sql;
    bool has_failed;
    run_step then;
    /* Seeds. */
    struct sql_seed after;
    bool has_after, has_more;
    /* Rows. */
    struct buf traces;
    bool wants_partners;
    struct scan_request partners;
    size_t offset;
    /* Groups. */
    struct buf excluded; /* For struct sql_groups. */
    run_step otherwise;
};

void archive_init(struct query_run *r)
{
    struct archive_run *a;

    if (!r->has_segments || records_archive_name(r->by->records) == NULL) {
        return;
    }
    r->archive = a = arena_zalloc(&r->arena, sizeof *a);
    a->run = r;
    a->scope = sql_query_scope(&r->statement, r->now_us);
    a->scope.all_teams = r->all_teams;
    a->scope.team = r->team;
    a->scope.as_span = r->as_span;
    strmap_init(&a->ids);
    arena_init(&a->arena, NULL);
    buf_init(&a->sql, ARCHIVE_SQL_BYTES);
    buf_init(&a->traces, RUN_ROWS_BYTES);
    buf_init(&a->excluded, ARCHIVE_SQL_BYTES / 2);
}

void archive_free(struct query_run *r)
{
    if (r->archive != NULL) {
        strmap_deinit(&r->archive->ids);
        arena_deinit(&r->archive->arena);
        buf_deinit(&r->archive->sql);
        buf_deinit(&r->archive->traces);
        buf_deinit(&r->archive->excluded);
    }
}

static void archive_ask(struct archive_run *a, void (*done)(struct records_query *q))
{
    if (a->sql.full) {
        run_warn(a->run, RUN_TOO_LARGE);
    }
    records_query_init(&a->ask, buf_slice(&a->sql), a->run->engine->mailbox, done);
    a->ask.to_archive = a->ask.is_statement = true;
    buf_clear(&a->sql);
    records_query(a->run->by->records, &a->ask);
}

/* Frees the response. After a failure, the query goes on with the nodes alone. */
static void archive_end_ask(struct archive_run *a, bool ok)
{
    buf_deinit(&a->ask.query);
    buf_deinit(&a->ask.result);
    if (!ok) {
        a->has_failed = true;
        a->has_more = false;
        run_miss(a->run, slice_str(records_archive_name(a->run->by->records)));
        run_warn(a->run, RUN_GAPS);
    }
}

static struct slice archive_key(const uint64_t *key)
{
    return slice_of((const char *)key, sizeof *key);
}

static uint64_t archive_name(struct archive_run *a, struct slice team, struct slice trace)
{
    const uint64_t key = tangle_key(team, trace);

    if (strmap_get(&a->ids, archive_key(&key)) == NULL) {
        const struct slice copy = arena_slice(&a->arena, trace);
        (void)strmap_put(&a->ids, archive_key(&key), arena_dup(&a->arena, &copy, sizeof copy));
    }
    return key;
}

void archive_note(struct query_run *r, const struct row *row)
{
    if (r->archive != NULL) {
        (void)archive_name(r->archive, row->team, row->trace.n > 0 ? row->trace : row->id);
    }
}

/* --- seeds --- */

void archive_rewind(struct query_run *r)
{
    if (r->archive != NULL) {
        r->archive->scope.statement = r->assembly.collector->statement;
        r->archive->has_after = false;
        r->archive->has_more = !r->archive->has_failed;
    }
}

bool archive_frontier(const struct query_run *r, struct seed *ret)
{
    const struct archive_run *a = r->archive;
    uint64_t lead;

    if (a == NULL || !a->has_more) {
        return false;
    }
    lead = htobe64(a->after.lead);
    *ret = scan_call_seed(a->after.is_ranked != 0, archive_key(&lead), 0);
    return true;
}

static void archive_on_seeds(struct records_query *q)
{
    struct archive_run *a = CONTAINER_OF(q, struct archive_run, ask);
    struct slice rest = buf_slice(&q->result), team, trace;
    uint64_t rank[2];
    size_t n = 0;

    while (row_numbers(&rest, rank, 2) && row_text(&rest, &team) && row_text(&rest, &trace)) {
        buf_add_u64le(&a->run->keys, archive_name(a, team, trace));
        a->after = (struct sql_seed){rank[0], rank[1], team, trace};
        n++;
    }
    a->has_more = n == a->run->n_seeds || (n > 0 && q->result.full);
    if (n > 0) {
        a->has_after = true;
        a->after.team = arena_slice(&a->arena, a->after.team);
        a->after.trace = arena_slice(&a->arena, a->after.trace);
    }
    archive_end_ask(a, q->status == 0 && (rest.n == 0 || a->has_more));
    a->then(a->run);
}

void archive_seeds(struct query_run *r, run_step then)
{
    struct archive_run *a = r->archive;
    const struct sql_seeds q = {.is_ranked = (r->flags & SCAN_RANKED) != 0,
                                .ranks_by_start = scan_call_ranks_by_start(&r->statement),
                                .after = a->has_after ? &a->after : NULL,
                                .limit = r->n_seeds,
                                .split_us = (r->flags & SCAN_RECENT) != 0 ? r->split_us : 0};

    if (a->has_failed) {
        then(r);
        return;
    }
    a->then = then;
    sql_query_seeds(&a->scope, &q, &a->sql);
    archive_ask(a, archive_on_seeds);
}

void archive_pending(struct query_run *r, uint64_t *until_us, run_step then)
{
    struct archive_run *a = r->archive;
    struct sql_scope day = a->scope;

    day.last_us = *until_us - 1;
    day.first_us = *until_us = *until_us > ARCHIVE_DAY_US ? *until_us - ARCHIVE_DAY_US : 0;
    a->then = then;
    sql_query_pending(&day, r->n_seeds, &a->sql);
    archive_ask(a, archive_on_seeds);
}

/* --- rows --- */

static void archive_ask_rows(struct archive_run *a);

static void archive_on_rows(struct records_query *q)
{
    struct archive_run *a = CONTAINER_OF(q, struct archive_run, ask);
    struct query_run *r = a->run;
    struct slice rest = buf_slice(&q->result);
    const size_t before = a->offset;
    struct row row;
    bool more;

    for (; rowbinary_next(&rest, &row, NULL, 0); a->offset++) {
        if (!a->wants_partners || tangle_is_partner(&r->partners, &row)) {
            row_add(&r->rows, &row);
        }
    }
    more = q->result.full && a->offset > before;
    archive_end_ask(a, q->status == 0 && (more || (rest.n == 0 && !q->result.full)));
    if (more && !a->has_failed && !r->rows.full && !run_is_over(r)) {
        archive_ask_rows(a);
    } else {
        a->then(r);
    }
}

static void archive_ask_rows(struct archive_run *a)
{
    const struct query_run *r = a->run;

    if (a->wants_partners) {
        struct sql_scope period = a->scope;

        period.first_us = a->partners.since_us;
        period.last_us = a->partners.until_us;
        sql_query_partners(&period, slice_of(r->rows.p, r->batch_bytes), r->tags, a->offset,
                           &a->sql);
    } else {
        sql_query_traces(&a->scope, &a->traces, r->tags, a->offset, &a->sql);
    }
    archive_ask(a, archive_on_rows);
}

void archive_fetch(struct query_run *r, const struct keyset *traces, run_step then)
{
    struct archive_run *a = r->archive;
    uint64_t key;

    if (a == NULL || a->has_failed) {
        then(r);
        return;
    }
    a->then = then;
    a->offset = 0;
    a->wants_partners = traces == NULL;
    a->partners = r->round.request;
    buf_clear(&a->traces);
    buf_clear(&r->keys);
    if (traces != NULL) {
        keyset_write(traces, &r->keys);
    }
    for (struct slice rest = buf_slice(&r->keys); row_numbers(&rest, &key, 1);) {
        const struct slice *id = strmap_get(&a->ids, archive_key(&key));
        if (id != NULL) {
            buf_add(&a->traces, id, sizeof *id);
        }
    }
    if (traces != NULL && a->traces.n == 0) {
        then(r);
    } else {
        archive_ask_rows(a);
    }
}

/* --- groups --- */

bool archive_can_group(const struct query_run *r)
{
    return r->archive != NULL && !r->archive->has_failed &&
           (!statement_is_lookup(&r->statement) || r->statement.source == FROM_REQUESTS) &&
           (sql_groups_apply(&r->archive->scope) || sql_owners_apply(&r->archive->scope));
}

static void archive_exclude_once(struct query_run *r, struct keyset *listed, struct slice team,
                                 struct slice id)
{
    if (keyset_add(listed, tangle_key(team, id))) {
        sql_groups_name(team, id, &r->archive->excluded);
    }
}

void archive_exclude(struct query_run *r)
{
    struct slice rest = buf_slice(&r->rows), bytes;
    struct keyset listed = {.n = 0};
    struct row row;

    while (row_next(&rest, &bytes) == 1 && !r->archive->excluded.full) {
        if (row_read(bytes, &row) != 0 || row.seen_us >= r->split_us) {
            continue;
        }
        if (keyset_has(&r->batch, tangle_trace(&row))) {
            archive_exclude_once(r, &listed, row.team, row.trace.n > 0 ? row.trace : row.id);
        } else if (row.kind == ROW_REQUEST && keyset_has(&r->consumed, tangle_request(&row))) {
            archive_exclude_once(r, &listed, row.team, row.id);
        }
    }
    keyset_clear(&listed);
}

static void archive_on_groups(struct records_query *q)
{
    struct archive_run *a = CONTAINER_OF(q, struct archive_run, ask);
    struct collector *c = a->run->assembly.collector;
    const bool is_whole = q->status == 0 && !q->result.full;
    bool ok = q->status == 0;

    if (is_whole && (c->statement->source & FROM_OWNERS) != 0) {
        ok = owners_merge(&c->owners, buf_slice(&q->result));
    } else if (is_whole) {
        ok = sql_groups_read(buf_slice(&q->result), &c->aggregate);
    }
    archive_end_ask(a, ok);
    (is_whole ? a->then : a->otherwise)(a->run);
}

void archive_groups(struct query_run *r, run_step then, run_step otherwise)
{
    struct archive_run *a = r->archive;
    const struct sql_groups q = {.split_us = r->split_us,
                                 .excluded = buf_slice(&a->excluded),
                                 .erasures = authored_erasures(r->by->authored),
                                 .erased_since_us = r->now_us - ARCHIVE_ERASED_US};

    a->then = then;
    a->otherwise = otherwise;
    if (!a->has_failed && !a->excluded.full &&
        (sql_owners_apply(&a->scope)
             ? sql_owners(&a->scope, &q, &r->assembly.collector->owners, &a->sql)
             : sql_groups(&a->scope, &q, &a->sql)) &&
        !a->sql.full) {
        archive_ask(a, archive_on_groups);
    } else {
        buf_clear(&a->sql);
        otherwise(r);
    }
}
