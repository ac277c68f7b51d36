/* One write statement is in flight at a time: create, extend, then repeated inserts, with a retain
 * in between when the retention rules change or something is erased. Any failure restarts at
 * create, with exponential backoff. Each step has a second statement for the joined rows. If the
 * user may not create their table, they are left out, and queries assemble the traces instead.
 *
 * The cursor advances when an insert is acknowledged, and is saved in a file. An insert with an
 * unknown outcome is sent again, and the table deduplicates the rows. */
#include "node/telemetry/clickhouse/clickhouse.h"

#include <stdio.h>
#include <string.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/list.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/textfile.h"
#include "node/http/client/whole.h"
#include "node/telemetry/clickhouse/rowbinary.h"
#include "node/telemetry/clickhouse/sql.h"
#include "node/telemetry/store/store.h"
#include "node/telemetry/store/walk.h"

#define CLICKHOUSE_BATCH_MS       1000 /* Each insert creates a part, so few large ones are best. */
#define CLICKHOUSE_PAUSE_MS_MAX   16000
#define CLICKHOUSE_ERASE_AGAIN_MS 60000
#define CLICKHOUSE_WRITE_MS       30000
#define CLICKHOUSE_QUERY_MS       8000
#define CLICKHOUSE_DEGRADED_MS    2000 /* The query timeout while writes are failing. */
#define CLICKHOUSE_QUERIES_MAX    32
#define CLICKHOUSE_BATCH_BYTES    (8u << 20)
#define CLICKHOUSE_BODY_BYTES     (1u << 30)
#define CLICKHOUSE_RESPONSE_BYTES (14u << 20) /* A larger response ends the page early. */
#define CLICKHOUSE_PASSWORD_BYTES 1024
#define CLICKHOUSE_RETAIN_VERSION 1 /* A change makes each node run sql_retain() again. */
#define CLICKHOUSE_SYNTAX_ERROR   62
#define CLICKHOUSE_ACCESS_DENIED  497
#define CLICKHOUSE_VERSION_MIN    "22.4" /* The first with SETTINGS before FORMAT. */
/* Without wait_end_of_query, an error can follow a 200 status. */
#define CLICKHOUSE_SETTINGS "?wait_end_of_query=1&max_query_size=16777216"

enum clickhouse_step { CLICKHOUSE_CREATE, CLICKHOUSE_EXTEND, CLICKHOUSE_RETAIN, CLICKHOUSE_INSERT };

struct clickhouse {
    struct records_archive archive;
    struct arena arena;
    struct url url;
    struct headers headers;
    const char *target, *cursor_file;
    uint64_t keep_ms;
    uint64_t identity; /* A hash of URL and database; a new one is sent all records. */
    struct records *records;
    struct upstream *upstream; /* NULL once stopped. */
    struct list calls;
    size_t n_calls;
    struct timer timer;
    uint64_t failures; /* Since the last insert. */
    uint64_t erase_ms; /* A deletion that has failed waits until then, so that inserts go on. */
    enum clickhouse_step step;
    struct clickhouse_progress {
        struct store_cursor cursor;
        uint64_t rules;  /* A hash of the retention rules applied to the table. */
        uint64_t erased; /* The last erasure that was applied to it. */
    } done, next;        /* The progress before and after the statement in flight. */
    size_t n_rows;       /* The rows in that statement. */
    struct buf second;   /* The statement that follows it in the same step. */
    bool is_second, lacks_joined;
    bool behind; /* More rows are waiting. */
};
struct clickhouse_call {
    struct clickhouse *owner;
    struct list link;
    struct whole_fetch fetch;
    struct records_query *request; /* NULL for a write. */
    struct query query;
    struct arena arena;
    struct buf response;
    bool is_optional;
};

/* --- the cursor file; if it is lost, everything is sent again --- */

static void clickhouse_load(struct clickhouse *c)
{
    FILE *f = fopen(c->cursor_file, "re");
    uint64_t v[4] = {0}; /* Older versions wrote three. */

    if (f == NULL) {
        return;
    }
    if (fread(v, sizeof *v, ARRAY_LEN(v), f) >= 3 && v[0] == c->identity) {
        c->done = (struct clickhouse_progress){.cursor.at = v[1], .rules = v[2], .erased = v[3]};
    }
    (void)fclose(f);
}

static void clickhouse_save(const struct clickhouse *c)
{
    const uint64_t v[4] = {c->identity, c->next.cursor.at, c->next.rules, c->next.erased};
    FILE *f = fopen(c->cursor_file, "we");

    if (f != NULL) {
        (void)fwrite(v, sizeof v, 1, f);
        (void)fclose(f);
    }
}

/* --- a statement and its response --- */

static void clickhouse_written(struct clickhouse *c, int status)
{
    static const struct backoff backoff = {CLICKHOUSE_BATCH_MS, CLICKHOUSE_PAUSE_MS_MAX,
                                           BACKOFF_JITTER_PERCENT};
    bool idle = c->step == CLICKHOUSE_INSERT && !c->behind;

    if (status == 0 && c->second.n > 0) {
        timer_start(&c->timer, 1);
        return;
    }
    if (status != 0) {
        buf_clear(&c->second);
        c->step = CLICKHOUSE_CREATE;
        timer_start(&c->timer, backoff_ms(&backoff, c->failures++, NULL));
        return;
    }
    if (c->next.cursor.at != c->done.cursor.at || c->next.rules != c->done.rules ||
        c->next.erased != c->done.erased) {
        clickhouse_save(c);
    }
    c->erase_ms = c->next.erased != c->done.erased ? 0 : c->erase_ms;
    c->done = c->next;
    if (c->step == CLICKHOUSE_INSERT) {
        metric_add(METRIC_clickhouse_sent_total, (int64_t)c->n_rows);
        c->failures = 0;
    }
    c->step = c->step == CLICKHOUSE_CREATE ? CLICKHOUSE_EXTEND : CLICKHOUSE_INSERT;
    timer_start(&c->timer, idle ? CLICKHOUSE_BATCH_MS : 1);
}

/* Every call ends here. */
static void clickhouse_finish(struct clickhouse_call *k, int status)
{
    struct clickhouse *c = k->owner;
    struct records_query *a = k->request;

    if (a != NULL && status == 0 && a->is_statement) {
        buf_add_slice(&a->result, buf_slice(&k->response));
        a->result.full = k->response.full;
    } else if (a != NULL && status == 0) {
        status = rowbinary_list(buf_slice(&k->response), k->response.full, &k->query, &a->result);
    } else if (status == 0 && k->response.n > 0) {
        LOG_WARN(
            "unexpected response from records.clickhouse; check that it is a ClickHouse server");
        status = Q_EPROTO;
    }
    metric_add(METRIC_clickhouse_failures_total, status != 0);
    list_remove(&k->link);
    c->n_calls--;
    buf_deinit(&k->response);
    arena_deinit(&k->arena);
    mem_free(k);
    if (a != NULL) {
        records_query_done(a, status);
    } else {
        clickhouse_written(c, status);
    }
}

/* Error texts may quote recorded content, so only the code is logged. */
static bool clickhouse_on_head(struct whole_fetch *f, const struct headers *h)
{
    struct clickhouse_call *k = CONTAINER_OF(f, struct clickhouse_call, fetch);
    struct clickhouse *c = k->owner;
    const int status = f->status;
    uint64_t code = 0;

    if (status != 200) {
        (void)scan_u64(headers_get(h, "x-clickhouse-exception-code"), UINT32_MAX, &code);
        if (code == CLICKHOUSE_ACCESS_DENIED && k->request == NULL && c->is_second &&
            c->step == CLICKHOUSE_CREATE) {
            LOG_WARN("the ClickHouse user may not create the table " SQL_JOINED_TABLE
                     ", so totals over traces will be slow; grant it and restart");
            c->lacks_joined = k->is_optional = true;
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
        clickhouse_finish(k, k->is_optional ? 0 : Q_EREFUSED);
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
                              .target = slice_str(c->target),
                              .headers = &c->headers,
                              .body = &body,
                              .timeouts.total_ms = CLICKHOUSE_WRITE_MS};

    if (k->request != NULL) { /* Stop the server's work soon after this side gives up. */
        q.target = slice_str(arena_printf(&k->arena, "%s&max_execution_time=%d", c->target,
                                          CLICKHOUSE_QUERY_MS / 1000 + 1));
        q.timeouts.total_ms =
            c->step >= CLICKHOUSE_RETAIN ? CLICKHOUSE_QUERY_MS : CLICKHOUSE_DEGRADED_MS;
    }
    chunkq_init(&body);
    chunkq_add_copy(&body, statement.p, statement.n);
    k->fetch = (struct whole_fetch){
        .body = &k->response, .on_head = clickhouse_on_head, .done = clickhouse_on_done};
    whole_fetch_start(&k->fetch, c->upstream, &q);
    chunkq_deinit(&body);
}

/* --- writing --- */

static size_t clickhouse_insert(struct clickhouse *c, struct slice rows, bool joined,
                                struct buf *out)
{
    size_t n;

    sql_insert(joined ? SQL_JOINED_TABLE : SQL_TABLE, out);
    n = rowbinary_write(rows, joined, records_rules(c->records), c->keep_ms, out);
    out->n = n > 0 ? out->n : 0;
    return n;
}

static void clickhouse_batch(struct clickhouse *c, struct buf *out)
{
    struct buf rows;

    buf_init(&rows, CLICKHOUSE_BODY_BYTES);
    store_follow(records_store(c->records), &c->next.cursor, CLICKHOUSE_BATCH_BYTES, &rows);
    c->n_rows = clickhouse_insert(c, buf_slice(&rows), false, out);
    (void)clickhouse_insert(c, buf_slice(&rows), true, &c->second);
    c->behind = rows.n >= CLICKHOUSE_BATCH_BYTES;
    buf_deinit(&rows);
}

static void clickhouse_send_second(struct clickhouse *c)
{
    struct buf sql = c->second;

    buf_init(&c->second, CLICKHOUSE_BODY_BYTES);
    c->is_second = true;
    clickhouse_send(clickhouse_call_new(c, NULL), buf_slice(&sql));
    buf_deinit(&sql);
}

static void clickhouse_on_timer(struct timer *t)
{
    struct clickhouse *c = CONTAINER_OF(t, struct clickhouse, timer);
    const struct retention *rules = records_rules(c->records);
    struct store *store = records_store(c->records);
    const uint64_t now_ms = clock_mono_ms(clock_system());
    uint64_t erased;
    struct buf sql;

    if (c->second.n > 0) {
        clickhouse_send_second(c);
        return;
    }
    c->is_second = false;
    if (store != NULL) {
        walk_set_archived(store, &c->done.cursor);
    }
    if (c->step == CLICKHOUSE_INSERT && (store == NULL || rules == NULL)) {
        timer_start(t, CLICKHOUSE_BATCH_MS);
        return;
    }
    erased = erasures_last(records_erasures(c->records));
    if (erased > 0 && erased < c->done.erased) { /* A restored cluster numbers them anew. */
        c->done.erased = 0;
    }
    c->next = c->done;
    buf_init(&sql, CLICKHOUSE_BODY_BYTES);
    if (c->step == CLICKHOUSE_CREATE) {
        sql_create(SQL_TABLE, &sql);
        sql_create(SQL_JOINED_TABLE, &c->second);
    } else if (c->step == CLICKHOUSE_EXTEND) {
        sql_extend(SQL_TABLE, &sql);
        sql_extend(SQL_JOINED_TABLE, &c->second);
    } else if (c->done.rules != rules->hash + c->keep_ms + CLICKHOUSE_RETAIN_VERSION) {
        c->step = CLICKHOUSE_RETAIN;
        c->next.rules = rules->hash + c->keep_ms + CLICKHOUSE_RETAIN_VERSION;
        sql_retain(SQL_TABLE, rules, c->keep_ms, &sql);
        sql_retain(SQL_JOINED_TABLE, rules, c->keep_ms, &c->second);
    } else if (c->done.erased < erased && now_ms >= c->erase_ms) {
        c->erase_ms = now_ms + CLICKHOUSE_ERASE_AGAIN_MS;
        c->step = CLICKHOUSE_RETAIN;
        c->next.erased = sql_erase(SQL_TABLE, records_erasures(c->records), c->done.erased, &sql);
        (void)sql_erase(SQL_JOINED_TABLE, records_erasures(c->records), c->done.erased, &c->second);
    } else {
        clickhouse_batch(c, &sql);
    }
    c->second.n = c->lacks_joined ? 0 : c->second.n;
    if (sql.n == 0) {
        clickhouse_written(c, 0);
    } else {
        clickhouse_send(clickhouse_call_new(c, NULL), buf_slice(&sql));
    }
    buf_deinit(&sql);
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
    if (a->is_statement) {
        clickhouse_send(k, buf_slice(&a->query));
        return;
    }
    buf_init(&sql, CLICKHOUSE_BODY_BYTES);
    sql_list(&k->query, &sql);
    clickhouse_send(k, buf_slice(&sql));
    buf_deinit(&sql);
}

static void clickhouse_start(struct records_archive *archive, struct records *r, struct loop *l)
{
    struct clickhouse *c = CONTAINER_OF(archive, struct clickhouse, archive);

    c->records = r;
    c->upstream = upstream_new(l);
    clickhouse_load(c);
    timer_init(&c->timer, l, clickhouse_on_timer);
    timer_start(&c->timer, 1);
}

static void clickhouse_on_closed(void *arg)
{
    ((struct clickhouse *)arg)->upstream = NULL;
}

static void clickhouse_stop(struct records_archive *archive)
{
    struct clickhouse *c = CONTAINER_OF(archive, struct clickhouse, archive);

    while (!list_empty(&c->calls)) {
        struct clickhouse_call *k = LIST_FIRST(&c->calls, struct clickhouse_call, link);
        whole_fetch_cancel(&k->fetch, "this node is stopping");
        clickhouse_finish(k, Q_ECANCELED);
    }
    timer_stop(&c->timer);
    upstream_close(c->upstream, clickhouse_on_closed, c);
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
    c->target =
        arena_printf(&c->arena, "%s" CLICKHOUSE_SETTINGS, c->url.path[0] != 0 ? c->url.path : "/");
    c->cursor_file = arena_printf(&c->arena, "%s/records/clickhouse.cursor", cfg->data_dir);
    c->identity = slice_hash(slice_str(cfg->clickhouse_url), 0);
    c->keep_ms = cfg->records_keep_ms;
    rv = clickhouse_header(c, "x-clickhouse-user", slice_str(user), "user", err);
    if (rv == 0 && cfg->clickhouse_database != NULL) {
        c->identity = slice_hash(slice_str(cfg->clickhouse_database), c->identity);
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
    buf_init(&c->second, CLICKHOUSE_BODY_BYTES);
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
        buf_deinit(&c->second);
        arena_deinit(&c->arena);
        mem_free(c);
    }
}
