/* The connection to ClickHouse's HTTP interface, for the sender and for queries. */
#include "node/telemetry/clickhouse/clickhouse.h"

#include "base/check.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/text/textfile.h"
#include "node/http/client/whole.h"
#include "node/telemetry/clickhouse/clickhouse_i.h"
#include "node/telemetry/clickhouse/rowbinary.h"
#include "node/telemetry/clickhouse/sql.h"

#define CLICKHOUSE_WRITE_MS        30000
#define CLICKHOUSE_QUERY_MS        8000
#define CLICKHOUSE_PATIENT_MS      25000 /* As long as a whole query may take. */
#define CLICKHOUSE_DEGRADED_MS     2000  /* The query timeout while writes are failing. */
#define CLICKHOUSE_STOP_MS         3000  /* For the last batch. */
#define CLICKHOUSE_INTERVAL_MS_MAX 300000
#define CLICKHOUSE_QUERIES_MAX     32
#define CLICKHOUSE_RESPONSE_BYTES  (14u << 20) /* A larger response ends the page early. */
#define CLICKHOUSE_PASSWORD_BYTES  1024
#define CLICKHOUSE_SYNTAX_ERROR    62
#define CLICKHOUSE_QUORUM_BUSY     286 /* UNSATISFIED_QUORUM_FOR_PREVIOUS_WRITE */
#define CLICKHOUSE_REPLICA_LAGS    289 /* REPLICA_IS_NOT_IN_QUORUM */
#define CLICKHOUSE_CONSTRAINED     452 /* SETTING_CONSTRAINT_VIOLATION */
#define CLICKHOUSE_VERSION_MIN     "22.4"
/* The README has the reasons for these. */
#define CLICKHOUSE_CONSISTENCY \
    "&async_insert=0&insert_deduplicate=0&select_sequential_consistency=1"
#define CLICKHOUSE_TUNING                                                                     \
    "&max_query_size=67108864&log_queries_cut_to_length=40&max_partitions_per_insert_block=0" \
    "&do_not_merge_across_partitions_select_final=1"
#define CLICKHOUSE_QUORUM "&insert_quorum=auto&insert_quorum_parallel=0&insert_quorum_timeout=25000"

struct clickhouse_call {
    struct clickhouse *owner;
    struct list link;
    struct whole_fetch fetch;
    struct records_query *request; /* NULL for a write. */
    struct query query;
    struct arena arena;
    struct buf response;
    enum clickhouse_settings settings;
    bool is_conflict;
};

/* --- a statement and its response --- */

/* Every call ends here. */
static void clickhouse_finish(struct clickhouse_call *k, int status)
{
    struct clickhouse *c = k->owner;
    struct records_query *a = k->request;

    if (a != NULL && status == 0 && a->is_statement && a->query.n == 0) {
        status = delivery_judge(c, buf_slice(&k->response), false);
    } else if (a != NULL && status == 0 && a->is_statement) {
        buf_add_slice(&a->result, buf_slice(&k->response));
        a->result.full = k->response.full;
    } else if (a != NULL && status == 0) {
        status = rowbinary_list(buf_slice(&k->response), k->response.full, &k->query, &a->result);
    }
    metric_add(METRIC_clickhouse_failures_total, status != 0);
    list_remove(&k->link);
    c->n_calls--;
    if (a != NULL) {
        records_query_done(a, status);
    } else {
        sender_done(c, status, buf_slice(&k->response));
    }
    buf_deinit(&k->response);
    arena_deinit(&k->arena);
    mem_free(k);
}

/* Error texts may quote recorded content, so only the code is logged. */
static bool clickhouse_on_head(struct whole_fetch *f, const struct headers *h)
{
    struct clickhouse_call *k = CONTAINER_OF(f, struct clickhouse_call, fetch);
    const int status = f->status;
    uint64_t code = 0;

    if (status != 200) {
        (void)scan_u64(headers_get(h, "x-clickhouse-exception-code"), UINT32_MAX, &code);
        if (code == CLICKHOUSE_QUORUM_BUSY || code == CLICKHOUSE_REPLICA_LAGS) {
            k->is_conflict = true;
        } else if (code == CLICKHOUSE_CONSTRAINED && k->settings < CLICKHOUSE_BASIC) {
            LOG_WARN("the ClickHouse user may not change a setting, so this node sends fewer and "
                     "totals may be slow; lift the constraint and restart");
            k->owner->settings += k->owner->settings == k->settings;
            k->is_conflict = true;
        } else if (code == 0 || code == CLICKHOUSE_SYNTAX_ERROR) { /* Old versions send no code. */
            LOG_WARN("ClickHouse rejected a statement; check that records.clickhouse is a "
                     "ClickHouse server of version " CLICKHOUSE_VERSION_MIN " or later",
                     LOG_I64("status", status));
        } else {
            LOG_WARN("ClickHouse rejected a statement", LOG_I64("status", status),
                     LOG_U64("exception_code", code));
        }
    }
    return status == 200;
}

static void clickhouse_on_done(struct whole_fetch *f)
{
    struct clickhouse_call *k = CONTAINER_OF(f, struct clickhouse_call, fetch);

    if (f->status != 0 && f->status != 200) {
        clickhouse_finish(k, k->is_conflict ? Q_ECONFLICT : Q_EREFUSED);
    } else if (f->error == 0 || k->response.full) {
        clickhouse_finish(k, 0);
    } else {
        LOG_WARN("ClickHouse did not respond", LOG_STR("why", f->why.text));
        clickhouse_finish(k, f->error);
    }
}

static struct clickhouse_call *clickhouse_call_new(struct clickhouse *c, struct records_query *a)
{
    struct clickhouse_call *k = mem_zalloc(sizeof *k);

    k->owner = c;
    k->request = a;
    arena_init(&k->arena, NULL);
    buf_init(&k->response, CLICKHOUSE_RESPONSE_BYTES);
    list_push_back(&c->calls, &k->link);
    c->n_calls++;
    return k;
}

static uint32_t clickhouse_timeout_ms(const struct clickhouse *c, const struct records_query *a)
{
    if (a == NULL) {
        return CLICKHOUSE_WRITE_MS;
    }
    if (a->is_patient) { /* A constrained user may not be allowed more time. */
        return c->settings == CLICKHOUSE_TUNED ? CLICKHOUSE_PATIENT_MS : CLICKHOUSE_QUERY_MS;
    }
    return c->coverage->is_down ? CLICKHOUSE_DEGRADED_MS : CLICKHOUSE_QUERY_MS;
}

static void clickhouse_send(struct clickhouse_call *k, struct slice statement)
{
    struct clickhouse *c = k->owner;
    struct chunkq body;
    struct fetch_request q = {/* The address comes from the node's own configuration. */
                              .origin = {.https = c->url.https,
                                         .host = c->url.host,
                                         .port = c->url.port,
                                         .allow_private = true},
                              .method = SLICE("POST"),
                              .headers = &c->headers,
                              .body = &body,
                              .timeouts.total_ms = clickhouse_timeout_ms(c, k->request)};

    k->settings = c->settings;
    /* The server's work stops soon after this side gives up. */
    q.target = slice_str(arena_printf(
        &k->arena, "%s?wait_end_of_query=1%s%s%s%s", c->url.path[0] != 0 ? c->url.path : "/",
        c->settings == CLICKHOUSE_TUNED ? CLICKHOUSE_TUNING : "&max_query_size=16777216",
        c->settings < CLICKHOUSE_BASIC ? CLICKHOUSE_CONSISTENCY : "",
        c->needs_quorum && clickhouse_is_consistent(c) ? CLICKHOUSE_QUORUM : "",
        c->settings == CLICKHOUSE_TUNED || k->request != NULL
            ? arena_printf(&k->arena, "&max_execution_time=%u",
                           (unsigned)q.timeouts.total_ms / 1000 + 1)
            : ""));
    chunkq_init(&body);
    chunkq_add_copy(&body, statement.p, statement.n);
    k->fetch = (struct whole_fetch){
        .body = &k->response, .on_head = clickhouse_on_head, .done = clickhouse_on_done};
    whole_fetch_start(&k->fetch, c->upstream, &q);
    chunkq_deinit(&body);
}

void clickhouse_write(struct clickhouse *c, struct slice statement)
{
    clickhouse_send(clickhouse_call_new(c, NULL), statement);
}

/* --- the archive interface --- */

static void clickhouse_query(struct records_archive *archive, struct records_query *a)
{
    struct clickhouse *c = CONTAINER_OF(archive, struct clickhouse, archive);
    struct clickhouse_call *k = clickhouse_call_new(c, a);
    int rv = a->is_statement ? 0 : query_read(buf_slice(&a->query), &k->arena, &k->query, &a->err);
    struct buf sql;

    if (rv != 0 || k->query.lasting) {
        clickhouse_finish(k, rv);
        return;
    }
    if (c->n_calls > CLICKHOUSE_QUERIES_MAX) {
        clickhouse_finish(k, Q_EBUSY);
        return;
    }
    if (a->is_statement && a->query.n > 0) {
        clickhouse_send(k, buf_slice(&a->query));
        return;
    }
    buf_init(&sql, CLICKHOUSE_BODY_BYTES);
    if (a->is_statement) { /* An empty one asks whether rows have been lost. */
        delivery_audit(c, &sql);
    } else {
        sql_list(&k->query, a->targets, &sql);
    }
    clickhouse_send(k, buf_slice(&sql));
    buf_deinit(&sql);
}

static void clickhouse_on_stop(struct timer *t);

static void clickhouse_start(struct records_archive *archive, struct records *r, struct loop *l)
{
    struct clickhouse *c = CONTAINER_OF(archive, struct clickhouse, archive);

    c->records = r;
    c->upstream = upstream_new(l);
    c->coverage = records_coverage(r);
    c->coverage->interval_ms = c->interval_ms;
    timer_init(&c->stop, l, clickhouse_on_stop);
    sender_start(c, l);
}

static void clickhouse_on_closed(void *arg)
{
    ((struct clickhouse *)arg)->upstream = NULL;
}

static void clickhouse_on_stop(struct timer *t)
{
    struct clickhouse *c = CONTAINER_OF(t, struct clickhouse, stop);

    while (!list_empty(&c->calls)) {
        struct clickhouse_call *k = LIST_FIRST(&c->calls, struct clickhouse_call, link);
        whole_fetch_cancel(&k->fetch, "this node is stopping");
        clickhouse_finish(k, Q_ECANCELED);
    }
    sender_stop(c);
    upstream_close(c->upstream, clickhouse_on_closed, c);
}

static void clickhouse_stop(struct records_archive *archive)
{
    struct clickhouse *c = CONTAINER_OF(archive, struct clickhouse, archive);

    timer_start(&c->stop, sender_flush(c) ? CLICKHOUSE_STOP_MS : 1);
}

/* --- lifecycle --- */

static int clickhouse_header(struct clickhouse *c, const char *name, struct slice value,
                             const char *setting, struct errmsg *err)
{
    if (!header_value_ok(value) || value.n >= CLICKHOUSE_PASSWORD_BYTES) {
        errmsg_set(
            err,
            "records.clickhouse_%s: expected one line of under %d bytes, in UTF-8 (not UTF-16)",
            setting, CLICKHOUSE_PASSWORD_BYTES);
        return Q_EINVAL;
    }
    headers_add(&c->headers, slice_str(name), value);
    return 0;
}

static int clickhouse_password(struct clickhouse *c, const char *file, struct errmsg *err)
{
    char text[2 * CLICKHOUSE_PASSWORD_BYTES];
    struct slice password;
    int rv;

    if (textfile_read(file, text, sizeof text, &password) != 0) {
        errmsg_set(err, "records.clickhouse_password_file: %s cannot be read, or is too long",
                   file);
        return Q_EIO;
    }
    rv = clickhouse_header(c, "x-clickhouse-key", password, "password_file", err);
    mem_wipe(text, sizeof text);
    return rv;
}

static int clickhouse_configure(struct clickhouse *c, const struct config *cfg, struct errmsg *err)
{
    const char *user = cfg->clickhouse_user != NULL ? cfg->clickhouse_user : "default";
    int rv;

    if (cfg->records_bytes_max == 0) {
        errmsg_set(err,
                   "records.clickhouse needs a records.size above 0: records are queued on disk");
        return Q_EINVAL;
    }
    if (url_parse(slice_str(cfg->clickhouse_url), &c->url, err) !=
        0) { /* Do not echo a password. */
        errmsg_set(err, "records.clickhouse: expected http(s)://HOST:PORT without user or query; "
                        "see clickhouse_user and clickhouse_password_file");
        return Q_EINVAL;
    }
    if (cfg->clickhouse_interval_ms > CLICKHOUSE_INTERVAL_MS_MAX) {
        errmsg_set(err, "records.clickhouse_interval: expected at most 5m");
        return Q_EINVAL;
    }
    c->interval_ms = cfg->clickhouse_interval_ms;
    c->cursor_file = arena_printf(&c->arena, "%s/records/clickhouse.cursor", cfg->data_dir);
    c->delivery.identity = slice_hash(slice_str(cfg->clickhouse_url), 0);
    c->keep_ms = cfg->records_keep_ms;
    rv = clickhouse_header(c, "x-clickhouse-user", slice_str(user), "user", err);
    if (rv == 0 && cfg->clickhouse_database != NULL) {
        c->delivery.identity =
            slice_hash(slice_str(cfg->clickhouse_database), c->delivery.identity);
        rv = clickhouse_header(c, "x-clickhouse-database", slice_str(cfg->clickhouse_database),
                               "database", err);
    }
    return rv == 0 && cfg->clickhouse_password_file != NULL
               ? clickhouse_password(c, cfg->clickhouse_password_file, err)
               : rv;
}

int clickhouse_new(const struct config *cfg, struct records_archive **ret, struct errmsg *err)
{
    struct clickhouse *c;
    int rv;

    *ret = NULL;
    if (cfg->clickhouse_url == NULL) {
        return 0;
    }
    c = mem_zalloc(sizeof *c);
    c->archive =
        (struct records_archive){"clickhouse", clickhouse_start, clickhouse_query, clickhouse_stop};
    list_init(&c->calls);
    arena_init(&c->arena, NULL);
    headers_init(&c->headers, &c->arena);
    rv = clickhouse_configure(c, cfg, err);
    if (rv != 0) {
        clickhouse_free(&c->archive);
        return rv;
    }
    *ret = &c->archive;
    return 0;
}

void clickhouse_free(struct records_archive *a)
{
    if (a != NULL) {
        struct clickhouse *c = CONTAINER_OF(a, struct clickhouse, archive);
        arena_deinit(&c->arena);
        mem_free(c);
    }
}
