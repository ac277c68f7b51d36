/* Opens the store, and keeps its position in the sequence of changes. */
#include "node/telemetry/rowdb/rowdb.h"

#include <string.h>

#include "base/limits.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/telemetry/rowdb/rowdb_i.h"

#define ROWDB_FORMAT     1
#define ROWDB_CHANGE_AAD SLICE("change")
#define ROWDB_TICK_ROWS  20000 /* After a start, so many enter the catalogs with each tick. */

struct rowdb_queued {
    struct list link;
    struct authored_change change;
    bool is_skip;
    char text[];
};

/* --- encryption --- */

void rowdb_seal(const struct rowdb *db, struct slice rows, struct buf *out)
{
    crypto_seal(db->cfg.key, ROWDB_CHANGE_AAD, rows, out);
}

void rowdb_put_sealed(struct rowdb *db, const struct rowdb_key *k, struct slice plain)
{
    buf_clear(&db->sealed);
    crypto_seal(db->cfg.key, rowdb_key_slice(k), plain, &db->sealed);
    ASSERT(!db->sealed.full);
    kv_put(db->kv, rowdb_key_slice(k), buf_slice(&db->sealed));
}

int rowdb_unseal(const struct rowdb *db, struct slice key, struct slice sealed, struct buf *out,
                 struct errmsg *err)
{
    buf_clear(out);
    if (crypto_open(db->cfg.key, key, sealed, out) != 0) {
        errmsg_set(err, "a value cannot be decrypted");
        return Q_ECORRUPT;
    }
    return 0;
}

/* --- the position --- */

static void rowdb_publish(struct rowdb *db)
{
    (void)pthread_mutex_lock(&db->lock);
    db->status = (struct rowdb_status){.seq = db->seq,
                                       .synced_seq = db->synced_seq,
                                       .incomplete = db->incomplete,
                                       .rows = db->rows,
                                       .bytes = db->bytes};
    (void)pthread_mutex_unlock(&db->lock);
}

struct rowdb_status rowdb_status(struct rowdb *db)
{
    struct rowdb_status s;

    (void)pthread_mutex_lock(&db->lock);
    s = db->status;
    (void)pthread_mutex_unlock(&db->lock);
    return s;
}

int rowdb_commit(struct rowdb *db, bool sync, struct errmsg *err)
{
    const struct rowdb_key k = rowdb_key(ROWDB_META, "", 0);
    int rv;

    rowdb_groups_stage(db);
    buf_clear(&db->value);
    buf_add_u8(&db->value, ROWDB_FORMAT);
    buf_add_u8(&db->value, db->incomplete);
    buf_add_u64le(&db->value, db->seq);
    buf_add(&db->value, db->copied.key, sizeof db->copied.key);
    buf_add(&db->value, db->uuid, sizeof db->uuid);
    rowdb_put_sealed(db, &k, buf_slice(&db->value));
    rv = kv_commit(db->kv, sync, err);
    if (rv == 0) {
        db->unsynced = !sync;
        db->synced_seq = sync ? db->seq : db->synced_seq;
        rowdb_publish(db);
    }
    return rv;
}

static int rowdb_load_meta(struct rowdb *db, struct errmsg *err)
{
    const struct rowdb_key k = rowdb_key(ROWDB_META, "", 0);
    struct slice rest;
    int rv;

    buf_clear(&db->sealed);
    rv = kv_get(db->kv, NULL, rowdb_key_slice(&k), &db->sealed, err);
    if (rv != 0) {
        return rv == Q_ENOTFOUND ? 0 : rv;
    }
    if (rowdb_unseal(db, rowdb_key_slice(&k), buf_slice(&db->sealed), &db->value, err) != 0) {
        errmsg_set(err, "master_key_file is not this cluster's master key, so this node cannot "
                        "decrypt its data. Use the same file as the other nodes");
        return Q_EPERM;
    }
    if (db->value.n != ROWDB_META_BYTES || db->value.p[0] != ROWDB_FORMAT) {
        errmsg_set(err, "it was written by a newer version: upgrade this node");
        return Q_EVERSION;
    }
    db->incomplete = db->value.p[1] != 0;
    rest = slice_of(db->value.p + 2, db->value.n - 2);
    (void)row_numbers(&rest, &db->seq, 1);
    memcpy(db->copied.key, rest.p, sizeof db->copied.key);
    memcpy(db->uuid, rest.p + sizeof db->copied.key, sizeof db->uuid);
    db->unsynced = true; /* After a crash of the process, what was read may be only in memory. */
    return rowdb_groups_load(db, err);
}

int rowdb_create(struct rowdb *db, struct errmsg *err)
{
    return db->kv == NULL ? kv_open(db->cfg.dir, &db->kv, err) : 0;
}

/* --- starting over --- */

static const char *rowdb_aside(struct rowdb *db, const char *why)
{
    return arena_printf(&db->arena, "%s.%s", db->cfg.dir, why);
}

static void rowdb_restart_copy(struct rowdb *db)
{
    db->incomplete = true;
    db->copied = (struct rowdb_cursor){{0}};
    buf_clear(&db->page.plain);
}

/* The files are kept, because they may be all that is left of the data. */
static int rowdb_move_aside(struct rowdb *db, const char *why, struct errmsg *err)
{
    rowdb_views_lose(db);
    kv_close(db->kv);
    db->kv = NULL;
    rowdb_groups_clear(db);
    db->reclaim.running.n = 0;
    db->seq = db->synced_seq = 0;
    db->unsynced = false;
    rowdb_restart_copy(db);
    db->incomplete = false;
    return kv_move(db->cfg.dir, rowdb_aside(db, why), err);
}

static int rowdb_keep_readable(struct rowdb *db, struct errmsg *err)
{
    return db->cfg.salvage != NULL ? db->cfg.salvage(db, rowdb_aside(db, "damaged"), err) : 0;
}

static void rowdb_log_damage(const struct rowdb *db, const struct errmsg *err)
{
    LOG_ERROR("the store of datasets and scores is damaged; it is moved aside and copied from "
              "another node",
              LOG_STR("directory", db->cfg.dir), LOG_STR("why", err->text));
}

int rowdb_survive(struct rowdb *db, int rv, struct errmsg *err)
{
    uint64_t seq = db->seq;

    if (rv != Q_ECORRUPT) {
        return rv;
    }
    rowdb_log_damage(db, err);
    rv = rowdb_move_aside(db, "damaged", err);
    db->seq = seq;
    rowdb_restart_copy(db);
    rv = rv != 0 ? rv : rowdb_create(db, err);
    rv = rv != 0 ? rv : rowdb_commit(db, true, err);
    rv = rv != 0 ? rv : rowdb_keep_readable(db, err);
    return rv != 0 ? Q_EIO : 0;
}

int rowdb_discard(struct rowdb *db, struct errmsg *err)
{
    const uint64_t seq = db->seq;
    int rv;

    if (db->kv == NULL) {
        return 0;
    }
    rv = rowdb_move_aside(db, "damaged", err);
    kv_destroy(rowdb_aside(db, "damaged"));
    db->seq = seq;
    rowdb_restart_copy(db);
    rv = rv != 0 ? rv : rowdb_create(db, err);
    return rv != 0 ? rv : rowdb_commit(db, true, err);
}

void rowdb_completed(struct rowdb *db)
{
    kv_destroy(rowdb_aside(db, "damaged"));
}

int rowdb_bind(struct rowdb *db, const uint8_t uuid[16], struct errmsg *err)
{
    static const uint8_t none[16];
    int rv = 0;

    if (memcmp(db->uuid, uuid, sizeof db->uuid) == 0) {
        return 0;
    }
    if (db->kv != NULL && memcmp(db->uuid, none, sizeof none) != 0) {
        LOG_WARN("the store of datasets and scores belongs to another cluster; it is moved aside",
                 LOG_STR("directory", db->cfg.dir));
        rv = rowdb_move_aside(db, "foreign", err);
        rowdb_publish(db);
    }
    memcpy(db->uuid, uuid, sizeof db->uuid);
    return db->kv != NULL ? rowdb_survive(db, rowdb_commit(db, true, err), err) : rv;
}

int rowdb_accept(struct rowdb *db, struct errmsg *err)
{
    db->incomplete = false;
    buf_clear(&db->page.plain);
    return rowdb_survive(db, rowdb_commit(db, true, err), err);
}

int rowdb_adopt(struct rowdb *db, uint64_t seq, struct errmsg *err)
{
    int rv = seq > 0 ? rowdb_create(db, err) : 0;

    if (db->kv == NULL) {
        return rv;
    }
    db->seq = seq;
    db->incomplete = false;
    memset(db->uuid, 0, sizeof db->uuid);
    return rowdb_commit(db, true, err);
}

/* --- changes --- */

static void rowdb_enqueue(struct rowdb *db, const struct authored_change *c, bool is_skip)
{
    struct rowdb_queued *q = mem_alloc(sizeof *q + c->name.n + c->rows.n);

    q->is_skip = is_skip;
    rowdb_change_copy(c, &q->change, q->text);
    list_push_back(&db->queue, &q->link);
}

void rowdb_change_copy(const struct authored_change *c, struct authored_change *ret, char *space)
{
    *ret = *c;
    ret->fsm = NULL;
    ret->name = slice_of(space, c->name.n);
    ret->rows = slice_of(space + c->name.n, c->rows.n);
    if (c->name.n > 0) {
        memcpy(space, c->name.p, c->name.n);
    }
    if (c->rows.n > 0) {
        memcpy(space + c->name.n, c->rows.p, c->rows.n);
    }
}

/* The rows stay, so that the node holds as much as possible until each has been overwritten. */
static int rowdb_skip_now(struct rowdb *db, uint64_t seq, struct errmsg *err)
{
    int rv;

    if (seq <= db->seq) {
        return 0;
    }
    db->seq = seq;
    rowdb_restart_copy(db);
    rv = rowdb_create(db, err);
    return rowdb_survive(db, rv != 0 ? rv : rowdb_commit(db, false, err), err);
}

static int rowdb_apply_now(struct rowdb *db, const struct authored_change *c, struct errmsg *err)
{
    struct authored_change plain = *c;
    struct buf rows;
    int rv = rowdb_skip_now(db, c->seq - 1, err);

    if (c->what == AUTHORED_ERASE && c->seq <= db->seq) {
        /* The log is being replayed, and rows may have been loaded before this was known. */
        rowdb_column_clear(db);
        rowdb_catalogs_clear(db);
    }
    if (rv != 0 || c->seq <= db->seq) {
        return rv;
    }
    buf_init(&rows, CMD_BYTES_MAX);
    if (c->what == AUTHORED_ERASE) {
        buf_add_slice(&rows, c->rows);
    } else if (c->rows.n > 0 && crypto_open(db->cfg.key, ROWDB_CHANGE_AAD, c->rows, &rows) != 0) {
        buf_deinit(&rows);
        errmsg_set(err, "master_key_file is not this cluster's master key, so this node cannot "
                        "decrypt the log. Use the same file as the other nodes");
        return Q_EPERM;
    }
    plain.rows = buf_slice(&rows);
    db->seq = c->seq;
    rv = rowdb_create(db, err);
    rv = rv != 0 ? rv : rowdb_change(db, &plain, err);
    rv = rv != 0 ? rv : rowdb_commit(db, false, err);
    buf_deinit(&rows);
    return rowdb_survive(db, rv != 0 ? rv : rowdb_install_due(db, err), err);
}

int rowdb_apply(struct rowdb *db, const struct authored_change *c, struct errmsg *err)
{
    if (db->fetching) {
        rowdb_enqueue(db, c, false);
        return 0;
    }
    return rowdb_apply_now(db, c, err);
}

int rowdb_skip_to(struct rowdb *db, uint64_t seq, struct errmsg *err)
{
    if (db->fetching) {
        rowdb_enqueue(db, &(struct authored_change){.seq = seq}, true);
        return 0;
    }
    return rowdb_skip_now(db, seq, err);
}

int rowdb_drain(struct rowdb *db, struct errmsg *err)
{
    int rv = 0;

    while (rv == 0 && !list_empty(&db->queue)) {
        struct rowdb_queued *q = LIST_FIRST(&db->queue, struct rowdb_queued, link);
        list_remove(&q->link);
        rv = q->is_skip ? rowdb_skip_now(db, q->change.seq, err)
                        : rowdb_apply_now(db, &q->change, err);
        mem_free(q);
    }
    return rv;
}

int rowdb_sync(struct rowdb *db, struct errmsg *err)
{
    return db->unsynced ? rowdb_survive(db, rowdb_commit(db, true, err), err) : 0;
}

int rowdb_tick(struct rowdb *db, struct errmsg *err)
{
    int rv;

    rowdb_views_tick(db);
    if (db->column.ticks > 0 && --db->column.ticks == 0) {
        rowdb_column_clear(db);
    }
    rv = db->kv != NULL ? rowdb_survive(db, rowdb_reclaim_step(db, err), err) : 0;
    if (rv == 0 && !db->incomplete) {
        rv = rowdb_survive(db, rowdb_catalogs_load(db, ROWDB_TICK_ROWS, err), err);
    }
    return rv < 0 ? rv : rowdb_sync(db, err);
}

/* --- lifecycle --- */

int rowdb_open(const struct rowdb_cfg *cfg, struct rowdb **ret, struct errmsg *err)
{
    struct rowdb *db = mem_zalloc(sizeof *db);
    int rv = 0;

    db->cfg = *cfg;
    arena_init(&db->arena, NULL);
    db->cfg.dir = arena_strdup(&db->arena, slice_str(cfg->dir));
    crypto_derive(cfg->key, "quorate authored keys v1", db->hash_key);
    (void)pthread_mutex_init(&db->lock, NULL);
    strmap_init(&db->groups);
    strmap_init(&db->staged);
    strmap_init(&db->teams);
    rowdb_column_clear(db);
    rowdb_catalogs_clear(db);
    list_init(&db->dirty);
    list_init(&db->queue);
    list_init(&db->views);
    buf_init(&db->sealed, ROWDB_VALUE_BYTES + SEAL_OVERHEAD_BYTES);
    buf_init(&db->value, ROWDB_VALUE_BYTES);
    buf_init(&db->merged, ROWDB_VALUE_BYTES);
    buf_init(&db->page.plain, ROWDB_PAGE_BYTES_MAX);
    db->reclaim.due = true;
    if (kv_exists(cfg->dir)) {
        rv = rowdb_create(db, err);
        rv = rv != 0 ? rv : rowdb_load_meta(db, err);
    }
    if (rv == Q_ECORRUPT) {
        rowdb_log_damage(db, err);
        rv = rowdb_move_aside(db, "damaged", err);
        rv = rv != 0 ? rv : rowdb_keep_readable(db, err);
    }
    if (rv != 0) {
        errmsg_wrap(err, "%s", cfg->dir);
        rowdb_close(db);
        return rv;
    }
    rowdb_publish(db);
    *ret = db;
    return 0;
}

void rowdb_close(struct rowdb *db)
{
    rowdb_views_lose(db);
    kv_close(db->kv);
    rowdb_groups_clear(db);
    LIST_EACH_SAFE (it, &db->queue) {
        mem_free(LIST_ENTRY(it, struct rowdb_queued, link));
    }
    LIST_EACH_SAFE (it, &db->views) {
        mem_free(LIST_ENTRY(it, struct rowdb_view, link));
    }
    strmap_deinit(&db->groups);
    strmap_deinit(&db->staged);
    strmap_deinit(&db->teams);
    buf_deinit(&db->sealed);
    buf_deinit(&db->value);
    buf_deinit(&db->merged);
    buf_deinit(&db->page.plain);
    arena_deinit(&db->arena);
    (void)pthread_mutex_destroy(&db->lock);
    mem_free_secret(db, sizeof *db);
}
