/* The archive's part in a query whose period the nodes do not hold. It finds seeds and returns rows
 * as a node does, in SQL. Its rows overlap with the nodes', but copies merge like versions. For
 * groups, it aggregates the items before r->split_us that the query has not read. */
#include <endian.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/telemetry/clickhouse/rowbinary.h"
#include "node/telemetry/clickhouse/sql_items.h"
#include "node/telemetry/clickhouse/sql_owners.h"
#include "node/telemetry/clickhouse/sql_query.h"
#include "node/telemetry/model/joined.h"
#include "node/telemetry/query/run_i.h"
#include "node/telemetry/store/coverage.h"

#define ARCHIVE_SQL_BYTES (16u << 20)
#define ARCHIVE_DAY_US    (86400 * 1000000ull)
#define ARCHIVE_ERASED_US ARCHIVE_DAY_US /* It has applied the erasures that are older. */
#define ARCHIVE_SETTLE_US 2000000u       /* A row may take this long to reach a store. */
#define ARCHIVE_MARGIN_US 300000000u     /* Eviction goes on during a query, and clocks differ. */

struct archive_trace {
    struct slice id;
    uint64_t first_us; /* As in struct sql_seed. */
    bool is_finished;  /* Its seed was a finished row, and came after those of all marks. */
};
struct archive_run {
    struct query_run *run;
    struct records_query ask;
    struct sql_scope scope;
    struct strmap ids; /* Maps a trace's key to its struct archive_trace. */
    struct arena arena;
    struct buf sql;
    struct coverage coverage;        /* Of the cluster. */
    uint64_t horizon_us, backlog_us; /* It may lack the rows that arrived since the latter. */
    bool is_audited, has_failed, has_split, lacks_loss;
    void (*done)(struct records_query *q);
    run_step then;
    /* Seeds. */
    struct sql_seed after;
    bool has_after, has_more;
    bool is_rough;      /* Most pages need only their first seeds. Further ones begin again. */
    uint64_t window_us; /* A page of the newest items first reads only those since then. */
    uint64_t listed_us; /* That time, once they have been read. */
    /* Rows. */
    struct buf traces;
    uint64_t first_us;
    bool wants_partners;
    struct scan_request partners;
    size_t offset;
    /* Groups. */
    struct buf excluded; /* For struct sql_groups. */
    run_step otherwise;
};

static bool archive_is_joining(const struct query_run *r)
{
    return r->query == &r->engine->warmup.query;
}

/* The nodes may have lost rows while those waited for their batch. The last of each shows that. */
static bool archive_suspects_losses(const struct query_run *r)
{
    return r->losses.n > 0 && slice_hash(r->losses, 0) != r->engine->archived_losses;
}

static void archive_on_coverage(struct query_run *r, struct shard *s, struct slice data)
{
    struct archive_run *a = r->any_archive;
    uint64_t v[2 + COVERAGE_N_];

    (void)s;
    if (!row_numbers(&data, v, ARRAY_LEN(v))) {
        a->coverage.is_mixed = true;
        return;
    }
    a->backlog_us = v[1] < a->backlog_us ? v[1] : a->backlog_us;
    for (enum coverage_time i = 0; i < COVERAGE_N_; i++) {
        coverage_merge(&a->coverage, i, v[2 + i]);
    }
}

/* Each node adopts the horizon, so that it outlasts the node that has moved it. */
static void archive_on_covered(struct query_run *r)
{
    struct archive_run *a = r->any_archive;
    struct coverage *own = records_coverage(r->by->records);
    const struct statement *s = &r->statement;
    uint64_t us = a->coverage.is_mixed ? r->now_us : coverage_horizon_us(&a->coverage), margin_us;

    coverage_merge(own, COVERAGE_INHERITED, a->coverage.us[COVERAGE_INHERITED]);
    coverage_merge(own, COVERAGE_EVICTED, a->coverage.us[COVERAGE_EVICTED]);
    own->is_mixed = a->coverage.is_mixed;
    us = r->lost_us > us ? r->lost_us : us;
    a->horizon_us = us = us < r->now_us ? us : r->now_us;
    margin_us = (r->now_us - us) / 4;
    r->split_us = us + 1 + (margin_us < ARCHIVE_MARGIN_US ? margin_us : ARCHIVE_MARGIN_US);
    if (us == 0 || (r->now_us - us) / 1000 > records_keep_ms(r->by->records) ||
        (us < r->now_us && (s->since_us >= r->split_us || ((s->source & FROM_CALLS) != 0 &&
                                                           s->received_since_us >= r->split_us)))) {
        archive_free(r);
    }
    a->is_audited = archive_is_joining(r) && !archive_suspects_losses(r);
    a->has_failed = archive_is_joining(r) && own->is_down;
    r->archive = r->any_archive;
    a->then(r);
}

void archive_begin(struct query_run *r, run_step then)
{
    const struct statement *s = &r->statement;
    struct scan_request request = {.op = SCAN_BACKLOG};
    struct archive_run *a;

    if (!r->has_segments || records_archive_name(r->by->records) == NULL) {
        then(r);
        return;
    }
    r->any_archive = a = arena_zalloc(&r->arena, sizeof *a);
    a->run = r;
    a->then = then;
    a->backlog_us = r->now_us;
    a->coverage.n_losses = records_coverage(r->by->records)->n_losses;
    a->coverage.us[COVERAGE_INHERITED] = a->coverage.us[COVERAGE_GAP_FROM] = UINT64_MAX;
    a->scope = sql_query_scope(s);
    a->scope.all_teams = r->all_teams;
    a->scope.team = r->team;
    a->scope.as_span = r->as_span;
    strmap_init(&a->ids);
    arena_init(&a->arena, NULL);
    buf_init(&a->sql, ARCHIVE_SQL_BYTES);
    buf_init(&a->traces, RUN_ROWS_BYTES);
    buf_init(&a->excluded, ARCHIVE_SQL_BYTES / 2);
    request.limit = s->has_groups || s->wants_total || (s->source & FROM_OWNERS) != 0;
    round_begin(r, &request, archive_on_coverage, archive_on_covered);
}

void archive_free(struct query_run *r)
{
    struct archive_run *a = r->any_archive;

    if (a != NULL) {
        strmap_deinit(&a->ids);
        arena_deinit(&a->arena);
        buf_deinit(&a->sql);
        buf_deinit(&a->traces);
        buf_deinit(&a->excluded);
    }
    r->any_archive = NULL;
}

bool archive_is_usable(const struct query_run *r)
{
    return r->archive != NULL && !r->archive->has_failed;
}

/* One trace or record that began after the horizon is taken as whole on the nodes. Only the archive
 * could tell that its id has been used before, so it is still named as missing. */
void archive_report(struct query_run *r)
{
    const struct archive_run *a = r->archive;
    const struct statement *s = &r->statement;
    const struct collector *c = &r->collector;
    bool is_held = statement_is_lookup(s) && s->driver->n_values == 1 && c->n_entries > 0;
    uint64_t gap_us;

    if (a == NULL) {
        return;
    }
    for (size_t i = 0; i < c->n_entries; i++) {
        is_held = is_held && c->entries[i].first_us > a->horizon_us;
    }
    gap_us = a->coverage.us[COVERAGE_GAP_UNTIL];
    /* Once the sender has found a loss, the audit passes, but this query's coverage is outdated. */
    if (a->has_failed || a->coverage.n_losses != records_coverage(r->by->records)->n_losses) {
        run_miss(r, slice_str(records_archive_name(r->by->records)));
        if (!is_held) {
            run_warn(r, RUN_GAPS);
        }
    } else if (!is_held && (a->lacks_loss || r->unsent.n > 0)) {
        run_lose(r, r->unsent.n > 0 ? r->unsent : slice_str(records_archive_name(r->by->records)));
        r->warning = r->warning != NULL ? r->warning
                                        : "The nodes have lost records that ClickHouse lacks too, "
                                          "so the result may be incomplete.";
    } else if (!is_held && gap_us > s->since_us && gap_us > s->received_since_us &&
               gap_us / 1000 + records_keep_ms(r->by->records) > r->now_us / 1000 &&
               a->coverage.us[COVERAGE_GAP_FROM] < operand_add(s->until_us, ARCHIVE_DAY_US)) {
        run_lose(r, slice_str(records_archive_name(r->by->records)));
        r->warning =
            r->warning != NULL
                ? r->warning
                : "ClickHouse has lost records of this period, so the result may be incomplete.";
    }
}

/* Frees the response. After a failure, the query goes on with the nodes alone. */
static void archive_end_ask(struct archive_run *a, bool ok)
{
    buf_deinit(&a->ask.query);
    buf_deinit(&a->ask.result);
    a->has_failed = a->has_failed || !ok;
    a->has_more = a->has_more && ok;
}

static void archive_on_audited(struct records_query *q);

/* The first statement is empty, which has the archive check that it has lost nothing. */
static void archive_ask(struct archive_run *a, void (*done)(struct records_query *q))
{
    if (a->sql.full) {
        run_warn(a->run, RUN_TOO_LARGE);
    }
    a->done = done;
    if (a->is_audited) {
        records_query_init(&a->ask, buf_slice(&a->sql), a->run->engine->mailbox, done);
        buf_clear(&a->sql);
    } else {
        records_query_init(&a->ask, SLICE(""), a->run->engine->mailbox, archive_on_audited);
    }
    a->ask.is_patient = a->is_audited && !archive_is_joining(a->run);
    a->ask.to_archive = a->ask.is_statement = a->is_audited = true;
    records_query(a->run->by->records, &a->ask);
}

static void archive_ask_aside(struct archive_run *a, struct slice sql,
                              void (*done)(struct records_query *q))
{
    records_query_init(&a->ask, sql, a->run->engine->mailbox, done);
    a->ask.to_archive = a->ask.is_statement = a->ask.is_patient = true;
    records_query(a->run->by->records, &a->ask);
}

static void archive_resume(struct records_query *q)
{
    struct archive_run *a = CONTAINER_OF(q, struct archive_run, ask);

    archive_end_ask(a, true);
    archive_ask(a, a->done);
}

static void archive_on_losses(struct records_query *q)
{
    struct archive_run *a = CONTAINER_OF(q, struct archive_run, ask);

    if (q->status != 0) {
        a->done(q);
    } else if (q->result.n == 0) {
        a->lacks_loss = true;
        archive_resume(q);
    } else {
        a->run->engine->archived_losses = slice_hash(a->run->losses, 0);
        archive_end_ask(a, true);
        archive_ask_aside(a, sql_items_sign_arrivals(a->run->losses, &a->arena), archive_resume);
    }
}

static void archive_on_audited(struct records_query *q)
{
    struct archive_run *a = CONTAINER_OF(q, struct archive_run, ask);

    if (q->status != 0) {
        a->done(q);
    } else if (archive_suspects_losses(a->run)) {
        archive_end_ask(a, true);
        archive_ask_aside(a, sql_items_find_arrivals(a->run->losses, &a->arena), archive_on_losses);
    } else {
        archive_resume(q);
    }
}

/* Returns whether this pass must assemble the traces, instead of reading finished rows. */
static bool archive_is_tangled(const struct archive_run *a)
{
    return a->scope.view != SQL_STORED &&
           ((a->run->flags & SCAN_JOINED) == 0 || a->coverage.is_mixed ||
            a->coverage.us[COVERAGE_UNFINISHED] > a->scope.first_us);
}

static struct slice archive_key(const uint64_t *key)
{
    return slice_of((const char *)key, sizeof *key);
}

static uint64_t archive_name(struct archive_run *a, struct slice team, struct slice trace,
                             uint64_t first_us, bool is_ranked)
{
    const uint64_t key = tangle_key(team, trace);

    if (strmap_get(&a->ids, archive_key(&key)) == NULL) {
        const struct archive_trace copy = {arena_slice(&a->arena, trace), first_us,
                                           is_ranked && first_us > 0};
        (void)strmap_put(&a->ids, archive_key(&key), arena_dup(&a->arena, &copy, sizeof copy));
    }
    return key;
}

void archive_note(struct query_run *r, const struct row *row)
{
    if (r->archive != NULL) {
        (void)archive_name(r->archive, row->team, row->trace.n > 0 ? row->trace : row->id, 0,
                           false);
    }
}

bool archive_is_finished(const struct query_run *r, uint64_t trace)
{
    const struct archive_trace *t =
        r->archive != NULL ? strmap_get(&r->archive->ids, archive_key(&trace)) : NULL;

    return t != NULL && t->is_finished;
}

/* --- seeds --- */

void archive_rewind(struct query_run *r)
{
    const struct statement *s = r->assembly.collector->statement;
    struct archive_run *a = r->archive;

    if (a != NULL) {
        const uint64_t top_us = s->until_us < a->horizon_us ? s->until_us : a->horizon_us;
        const bool has_window = (r->flags & SCAN_RANKED) != 0 && scan_call_ranks_by_start(s) &&
                                s->sort[0].descends && s->driver == NULL &&
                                top_us > s->since_us + ARCHIVE_DAY_US;

        a->scope.statement = s;
        a->is_rough =
            (r->flags & SCAN_RANKED) != 0 && s->source == FROM_TRACES && !archive_is_tangled(a);
        a->window_us = has_window ? top_us - ARCHIVE_DAY_US : 0;
        a->listed_us = 0;
        a->has_after = false;
        a->has_more = !a->has_failed;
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
    uint64_t rank[3];
    size_t n = 0;

    while (row_numbers(&rest, rank, 3) && row_text(&rest, &team) && row_text(&rest, &trace)) {
        buf_add_u64le(&a->run->keys, archive_name(a, team, trace, rank[2], rank[0] != 0));
        a->after = (struct sql_seed){rank[0], rank[1], rank[2], team, trace};
        n++;
    }
    a->has_more = n == a->run->n_seeds || (n > 0 && q->result.full);
    if (n > 0) {
        a->has_after = !a->is_rough;
        a->after.team = arena_slice(&a->arena, a->after.team);
        a->after.trace = arena_slice(&a->arena, a->after.trace);
    }
    a->is_rough = false;
    archive_end_ask(a, q->status == 0 && (rest.n == 0 || a->has_more));
    if (!a->has_more && !a->has_failed && a->window_us > 0) {
        a->after = (struct sql_seed){.is_ranked = true, .lead = ~a->window_us};
        a->listed_us = a->window_us;
        a->window_us = 0;
        a->has_after = false;
        a->has_more = true;
    }
    a->then(a->run);
}

void archive_seeds(struct query_run *r, run_step then)
{
    struct archive_run *a = r->archive;
    const struct sql_seeds q = {.is_ranked = (r->flags & SCAN_RANKED) != 0,
                                .ranks_by_start = scan_call_ranks_by_start(&r->statement),
                                .after = a->has_after ? &a->after : NULL,
                                .limit = r->n_seeds,
                                .all_tangled = archive_is_tangled(a),
                                .only_tangled = (r->flags & SCAN_RECENT) != 0,
                                .is_rough = a->is_rough,
                                .since_us = a->window_us,
                                .listed_us = a->listed_us};

    if (a->has_failed) {
        then(r);
        return;
    }
    a->then = then;
    sql_query_seeds(&a->scope, &q, &a->sql);
    archive_ask(a, archive_on_seeds);
}

void archive_pending(struct query_run *r, uint64_t until_us, run_step then)
{
    struct archive_run *a = r->archive;
    struct sql_scope before = a->scope;

    before.last_us = until_us - 1;
    a->then = then;
    sql_query_pending(&before, r->n_seeds, &a->sql);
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

    for (; rowbinary_next(&rest, ROW_TAGS_ALL, &row); a->offset++) {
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
    /* Nodes return all fields from 64 on, and pairing relies on that. */
    const row_tags tags = r->tags | (ROW_TAGS_ALL << 64 & ~OPERAND_PREVIEWS);
    struct sql_scope period = a->scope;

    if (a->wants_partners) {
        period.first_us = a->partners.since_us;
        period.last_us = a->partners.until_us;
        sql_query_partners(&period, slice_of(r->rows.p, r->batch_bytes), tags, a->offset, &a->sql);
    } else {
        period.first_us = a->first_us;
        sql_query_traces(&period, &a->traces, tags, a->offset, &a->sql);
    }
    archive_ask(a, archive_on_rows);
}

static void archive_list(struct archive_run *a, const struct keyset *traces)
{
    struct query_run *r = a->run;
    uint64_t key;

    a->first_us = UINT64_MAX;
    buf_clear(&a->traces);
    buf_clear(&r->keys);
    keyset_write(traces, &r->keys);
    for (struct slice rest = buf_slice(&r->keys); row_numbers(&rest, &key, 1);) {
        const struct archive_trace *t = strmap_get(&a->ids, archive_key(&key));
        if (t != NULL) {
            buf_add(&a->traces, &t->id, sizeof t->id);
            a->first_us = t->first_us < a->first_us ? t->first_us : a->first_us;
        }
    }
}

void archive_fetch(struct query_run *r, const struct keyset *traces, run_step then)
{
    struct archive_run *a = r->archive;

    if (a == NULL || a->has_failed) {
        then(r);
        return;
    }
    a->then = then;
    a->offset = 0;
    a->wants_partners = traces == NULL;
    a->partners = r->round.request;
    if (traces != NULL) {
        archive_list(a, traces);
    }
    if (traces != NULL ? a->traces.n == 0
                       : a->partners.since_us > a->horizon_us + ARCHIVE_MARGIN_US) {
        then(r);
    } else {
        archive_ask_rows(a);
    }
}

/* Without a whole response, the newest revision may be missing, so the traces are assembled. */
static void archive_on_summaries(struct records_query *q)
{
    struct archive_run *a = CONTAINER_OF(q, struct archive_run, ask);
    struct slice rest = q->result.full ? SLICE("") : buf_slice(&q->result);
    struct row row = {.kind = JOINED_SUMMARY};

    while (rowbinary_next(&rest, JOINED_SUMMARY_TAGS, &row) &&
           rowbinary_next(&rest, OPERAND_PREVIEWS, &row)) {
        row.id = row.trace;
        row_add(&a->run->summaries, &row);
    }
    archive_end_ask(a, (q->status == 0 || q->status == Q_EREFUSED) && rest.n == 0);
    a->then(a->run);
}

void archive_summaries(struct query_run *r, const struct keyset *traces, run_step then)
{
    struct archive_run *a = r->archive;
    struct sql_scope period = a->scope;

    archive_list(a, traces);
    if (a->has_failed || a->traces.n == 0 || archive_is_tangled(a)) {
        then(r);
        return;
    }
    a->then = then;
    period.first_us = a->first_us;
    sql_query_summaries(&period, &a->traces, &a->sql);
    archive_ask(a, archive_on_summaries);
}

/* --- groups --- */

/* A trace that the nodes have settled while the archive lags could count in both. */
static void archive_add_unsent(struct query_run *r)
{
    const struct join_index *x = &r->engine->refresh.index;
    const struct join_trace *v = (const struct join_trace *)(const void *)x->traces.p;
    const uint64_t team = tangle_key(r->team, SLICE(""));

    for (size_t i = 0; i < join_index_n_traces(x); i++) {
        if (v[i].changed_us >= r->archive->backlog_us && (r->all_teams || v[i].team == team)) {
            buf_add_u64le(&r->pending, v[i].key);
        }
    }
}

bool archive_splits(struct query_run *r)
{
    struct archive_run *a = r->archive;
    const bool lags = a->backlog_us < r->now_us - ARCHIVE_SETTLE_US;
    const uint64_t sent_us = lags ? a->backlog_us : r->now_us - ARCHIVE_SETTLE_US;

    if (a->has_split || a->coverage.is_mixed || archive_is_tangled(a) ||
        (a->backlog_us <= a->horizon_us && (lags || a->horizon_us < r->now_us)) ||
        !(sql_groups_apply(&a->scope) || sql_owners_apply(&a->scope))) {
        return false;
    }
    /* Of a statement that the nodes cannot evaluate, the archive takes as much as it has. */
    if (r->split_us > sent_us || !joined_has_statement(a->scope.statement, false)) {
        r->split_us =
            sent_us > a->horizon_us || a->horizon_us == r->now_us ? sent_us : a->horizon_us + 1;
    }
    if (lags && r->has_index) {
        archive_add_unsent(r);
    }
    r->flags |= SCAN_RECENT;
    a->has_split = true;
    return true;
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

static void archive_on_revised(struct records_query *q)
{
    struct archive_run *a = CONTAINER_OF(q, struct archive_run, ask);

    if (q->result.n > 0) {
        run_warn(a->run, "A trace changed during the query, so it may be miscounted. Retry.");
    }
    archive_end_ask(a, q->status == 0);
    a->then(a->run);
}

/* The statements share no snapshot. A span that arrived after the plan can have moved rows out of
 * the archive's period, but only once the joiner has waited for more. */
static void archive_check_revised(struct query_run *r)
{
    struct archive_run *a = r->archive;

    if (a->scope.view == SQL_STORED ||
        (uint64_t)clock_wall_ms(clock_system()) * 1000 < r->now_us + JOINER_QUIET_US / 2) {
        a->then(r);
        return;
    }
    sql_groups_revised(
        &a->scope,
        &(struct sql_groups){.split_us = r->split_us, .excluded = buf_slice(&a->excluded)},
        r->now_us, &a->sql);
    archive_ask(a, archive_on_revised);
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
    (is_whole ? archive_check_revised : a->otherwise)(a->run);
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
