/* Moves the authored rows of this node's record store, its own and its replicas, into the log. It
 * starts when the cluster is served, and from the beginning after a restart,
 * because importing a row twice changes nothing. The last step tells the cluster that this node is
 * done. */
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/telemetry/authored/authored_i.h"
#include "node/telemetry/store/records_follow.h"
#include "raft/state/levels/fsm_level.h"

#define MIGRATE_BYTES_MAX (256u << 20)

struct migration {
    struct authored *a;
    struct records_follower follower;
    struct buf rows;
    enum { MIGRATE_IDLE, MIGRATE_READING, MIGRATE_WRITING } phase;
    uint64_t n_rows;
    struct authored_write write;
    struct submit submit;
};

/* --- reading. Thread: records --- */

/* A command has rows of one dataset only, so they are grouped. */
static void migrate_select(struct records_follower *f, struct slice all)
{
    struct migration *m = CONTAINER_OF(f, struct migration, follower);
    const struct strmap_entry *e;
    struct strmap datasets;
    struct slice bytes;
    struct row r;

    strmap_init(&datasets);
    while (row_next(&all, &bytes) == 1) {
        struct slice name;
        struct buf *rows;

        if (row_read(bytes, &r) != 0 || !ROWDB_HOLDS(r.kind)) {
            continue;
        }
        if (!authored_row_fits(&r, bytes)) {
            metric_inc(METRIC_authored_dropped_total);
            continue;
        }
        name = ROW_IS_PERMANENT(r.kind) ? r.dataset : SLICE("");
        rows = strmap_get(&datasets, name);
        if (rows == NULL) {
            rows = mem_alloc(sizeof *rows);
            buf_init(rows, MIGRATE_BYTES_MAX);
            (void)strmap_put(&datasets, name, rows);
        }
        buf_add_slice(rows, slice_widen(bytes, 4, 0));
        m->n_rows++;
    }
    for (size_t i = 0; (e = strmap_next(&datasets, &i)) != NULL;) {
        buf_add_slice(&m->rows, buf_slice(e->value));
        buf_deinit(e->value);
        mem_free(e->value);
    }
    strmap_deinit(&datasets);
}

/* --- writing --- */

static void migrate_on_written(struct authored_write *w, int status)
{
    struct migration *m = CONTAINER_OF(w, struct migration, write);

    m->phase = MIGRATE_IDLE;
    if (status == 0) {
        buf_deinit(&m->rows);
        authored_migrate(m->a);
    }
}

static void migrate_on_read(struct records_follower *f)
{
    struct migration *m = CONTAINER_OF(f, struct migration, follower);

    m->phase = MIGRATE_IDLE;
    if (f->status == 0) { /* Otherwise the next tick tries again. */
        authored_migrate(m->a);
    }
}

static void migrate_on_reported(struct submit *s)
{
    struct migration *m = CONTAINER_OF(s, struct migration, submit);

    m->phase = MIGRATE_IDLE;
    if (s->result.status == 0 && m->n_rows > 0) {
        LOG_INFO("datasets and scores are migrated from this node's records",
                 LOG_U64("rows", m->n_rows));
        m->n_rows = 0;
    }
}

static void migrate_step(struct migration *m, const struct fsm *f, uint64_t id)
{
    struct authored *a = m->a;
    bool reported = fsm_authored_member_migrated(f, id);

    if (reported && !fsm_authored_members_migrated(f)) {
        return;
    }
    m->phase = MIGRATE_WRITING;
    if (m->rows.n > 0 && !reported) {
        m->write = (struct authored_write){.rows = buf_slice(&m->rows),
                                           .op = AUTHORED_IMPORT,
                                           .patient = true,
                                           .done = migrate_on_written};
        authored_write(a, &m->write);
    } else if (reported || m->follower.at_end || a->records == NULL) {
        m->submit = (struct submit){.cb = migrate_on_reported};
        authored_submit(a, &m->submit,
                        &(struct authored_change){.what = AUTHORED_MIGRATED, .number = id});
    } else {
        m->phase = MIGRATE_READING;
        buf_init(&m->rows, MIGRATE_BYTES_MAX);
        records_follow(a->records, &m->follower);
    }
}

void authored_migrate(struct authored *a)
{
    const struct fsm *f = consensus_fsm(a->consensus);
    uint64_t id;

    if (a->stopping || !fsm_is_served(f)) {
        return;
    }
    if (a->migration == NULL) {
        a->migration = mem_zalloc(sizeof *a->migration);
        a->migration->a = a;
        a->migration->follower = (struct records_follower){
            .on_rows = migrate_select, .reply = a->cfg.mailbox, .done = migrate_on_read};
    }
    if (fsm_authored_migrated(f) || a->migration->phase != MIGRATE_IDLE) {
        return;
    }
    id = authored_own_id(a);
    if (fsm_member_by_raft_id(f, id) != NULL && !consensus_is_gateway(a->consensus)) {
        migrate_step(a->migration, f, id);
    }
}

bool authored_migrate_is_reading(const struct authored *a)
{
    return a->migration != NULL && a->migration->phase == MIGRATE_READING;
}
