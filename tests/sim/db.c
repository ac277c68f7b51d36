/* storage/db.h over a fake disk: one storage thread a node, that joins all waiting writes into one
 * with one sync. What was not synced when the node dies is lost, torn (then the storage cuts it off
 * when it opens), or kept without anybody having been told. */
#include "storage/db.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "tests/sim/db.h"
#include "tests/sim/node.h"

struct db {
    struct db_cfg cfg;
    struct sim_node *node;
    struct letter *first, **last; /* Waiting. */
    struct letter *group;
    struct sim_event done;
    uint64_t n_groups;
};

static void db_write_deliver(struct letter *l)
{
    struct db_write *w = CONTAINER_OF(l, struct db_write, letter);

    w->cb(w);
}

static void db_run_deliver(struct letter *l)
{
    struct db_run *r = CONTAINER_OF(l, struct db_run, letter);

    r->done(r);
}

static uint64_t db_sync_us(struct db *db)
{
    uint64_t us = sim_between(&sim.rng_disk, 150, 900);

    if (sim_chance(&sim.rng_disk, 20)) {
        us += sim_between(&sim.rng_disk, 1000, 20000);
    }
    if (db->node->disk.slow_until_us > sim.now_us) {
        us += sim_between(&sim.rng_disk, 20000, 800000);
    }
    if (db->node->disk.stalled_until_us > sim.now_us) {
        us += db->node->disk.stalled_until_us - sim.now_us;
    }
    return us + db->node->disk.sync_us;
}

/* Takes the writes at the head, or one run. */
static void db_next(struct db *db)
{
    struct letter *l = db->first, **at = &db->first;

    ASSERT(db->group == NULL && l != NULL);
    if (l->deliver == db_run_deliver) {
        at = &l->next;
    }
    while (*at != NULL && (*at)->deliver == db_write_deliver && l->deliver == db_write_deliver) {
        at = &(*at)->next;
    }
    db->group = l;
    db->n_groups++;
    db->first = *at;
    *at = NULL;
    if (db->first == NULL) {
        db->last = &db->first;
    }
    sim_at(&db->done, sim.now_us + db_sync_us(db));
}

static void db_apply_group(struct db *db)
{
    for (struct letter *l = db->group; l != NULL; l = l->next) {
        if (l->deliver == db_write_deliver) {
            struct db_write *w = CONTAINER_OF(l, struct db_write, letter);
            disk_apply(&db->node->disk, w->batch);
        }
    }
}

static void db_on_done(struct sim_event *e)
{
    struct db *db = CONTAINER_OF(e, struct db, done);
    struct disk *disk = &db->node->disk;
    struct letter *l = db->group;

    if (l->deliver == db_write_deliver && (disk->full || disk->write_error)) {
        disk->write_error = false;
        db->cfg.on_fatal(disk->full ? "no space left on device" : "input/output error");
        ASSERT(false);
    }
    db_apply_group(db);
    while (l != NULL) {
        struct letter *next = l->next;
        if (l->deliver == db_write_deliver) {
            struct db_write *w = CONTAINER_OF(l, struct db_write, letter);
            batch_free(w->batch);
            w->batch = NULL;
            mailbox_send(w->reply, l);
        } else {
            struct db_run *r = CONTAINER_OF(l, struct db_run, letter);
            r->run(r, db);
            mailbox_send(r->reply, l);
        }
        l = next;
    }
    db->group = NULL;
    if (db->first != NULL) {
        db_next(db);
    }
}

static void db_add(struct db *db, struct letter *l)
{
    l->next = NULL;
    *db->last = l;
    db->last = &l->next;
    if (db->group == NULL) {
        db_next(db);
    }
}

void db_write(struct db *db, struct db_write *w)
{
    w->letter.deliver = db_write_deliver;
    db_add(db, &w->letter);
}

void db_run(struct db *db, struct db_run *r)
{
    r->letter.deliver = db_run_deliver;
    db_add(db, &r->letter);
}

/* --- life and death --- */

int db_open(const struct db_cfg *cfg, struct db **ret, struct errmsg *err)
{
    struct sim_node *n = node_find(slice_str(cfg->dir));
    struct db *db;

    if (n->disk.full) {
        errmsg_set(err, "%s: no space left on device", cfg->dir);
        return Q_EIO;
    }
    db = mem_zalloc(sizeof *db);
    db->cfg = *cfg;
    db->node = n;
    db->last = &db->first;
    db->done = (struct sim_event){.run = db_on_done, .node = n};
    *ret = db;
    return 0;
}

void db_close(struct db *db)
{
    while (db->group != NULL || db->first != NULL) {
        db_apply_group(db);
        db->group = db->first;
        db->first = NULL;
    }
}

bool db_is_writing(const struct db *db)
{
    return db->group != NULL && db->group->deliver == db_write_deliver;
}

void db_stall(struct db *db, uint64_t us)
{
    if (db->group != NULL) {
        sim_at(&db->done, db->done.at_us + us);
    }
}

void db_died(struct db *db)
{
    bool writes = db_is_writing(db);
    uint64_t how = rng_below(&sim.rng_disk, 3);

    if (!writes) {
        return;
    }
    if (how == 0) {
        sim_count(SIM_write_lost);
    } else if (how == 1) {
        sim_count(SIM_write_torn); /* Its checksum is wrong: cut off by the next db_open(). */
    } else {
        sim_count(SIM_write_kept);
        db_apply_group(db);
    }
}

/* --- reading --- */

static int db_read_fault(struct db *db, struct errmsg *err)
{
    unsigned chance = db->node->disk.read_error_per_mille;

    if (chance > 0 && sim_chance(&sim.rng_disk, chance)) {
        sim_count(SIM_read_error);
        errmsg_set(err, "%s: input/output error", db->cfg.dir);
        return Q_EIO;
    }
    return 0;
}

static int db_damaged(struct db *db, struct errmsg *err)
{
    errmsg_set(err, "%s: Corruption: block checksum mismatch", db->cfg.dir);
    return Q_ECORRUPT;
}

int db_get(struct db *db, enum db_cf cf, struct slice key, struct buf *out, struct errmsg *err)
{
    const struct disk_table *t = &db->node->disk.tables[cf];
    bool equal;
    size_t at = disk_find(t, key, &equal);
    int rv = db_read_fault(db, err);

    if (rv != 0 || !equal) {
        return rv != 0 ? rv : Q_ENOTFOUND;
    }
    if (t->v[at]->damaged) {
        return db_damaged(db, err);
    }
    buf_add_slice(out, disk_value(t->v[at]));
    return out->full ? Q_ETOOBIG : 0;
}

int db_scan(struct db *db, enum db_cf cf, struct slice from,
            bool (*each)(void *arg, struct slice key, struct slice value), void *arg,
            struct errmsg *err)
{
    const struct disk_table *t = &db->node->disk.tables[cf];
    bool equal, more = true;
    int rv = db_read_fault(db, err);

    for (size_t i = disk_find(t, from, &equal); rv == 0 && more && i < t->n; i++) {
        rv = t->v[i]->damaged ? db_damaged(db, err) : 0;
        more = rv == 0 && each(arg, disk_key(t->v[i]), disk_value(t->v[i]));
    }
    return rv;
}

uint64_t db_progress(const struct db *db)
{
    return db->group != NULL ? db->n_groups : 0;
}

void db_probe(struct db *db)
{
    (void)db; /* A simulated write is a single sync, so a probe would not finish any sooner. */
}

const char *db_dir(const struct db *db)
{
    return db->cfg.dir;
}

void db_note(struct db *db, uint64_t note)
{
    (void)db;
    (void)note;
}

uint64_t db_free_bytes(struct db *db)
{
    return db->node->disk.full ? 0 : 100ull << 30;
}
