/* Writes take turns. Each has at most one part in flight, small writes to the same dataset share a
 * command, and little is in flight at once, so that a large upload delays neither other writes nor
 * the leases in the same log. A part ends when this node's store has applied it. */
#include "node/telemetry/authored/write.h"

#include <stdatomic.h>

#include "base/crypto.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/quota/team_quota.h"
#include "node/telemetry/authored/authored_i.h"
#include "node/telemetry/authored/pace.h"
#include "node/telemetry/formats/report.h"
#include "raft/state/quotas/fsm_quota.h"

#define WRITE_PART_BYTES       (240u << 10) /* With its command, it fits one message of the log. */
#define WRITE_PARTS_MAX        4
#define WRITE_IN_FLIGHT_BYTES  (512u << 10)
#define WRITE_ROW_BYTES_MAX    (CMD_PART_ROWS_BYTES - SEAL_OVERHEAD_BYTES)
#define WRITE_SKIPPED_MAX      64 /* Writes that are examined in vain to fill a part. */
#define WRITE_MEASURE_ROWS     256
#define WRITE_GATHER_MS        20
#define WRITE_RETRY_MS         250
#define WRITE_BACKGROUND_BYTES (16u << 20)

static const enum quota write_quotas[2] = {QUOTA_score_size, QUOTA_dataset_size};

struct write_part {
    struct submit submit;
    struct authored_job job;
    struct list writes;
    size_t bytes;
};

struct write_survey { /* What a batch contains. */
    struct slice team;
    uint64_t bytes[2];   /* As in struct rowdb_usage, without deletions. */
    uint64_t charged[2]; /* What the quotas still have to admit. */
    size_t n_authored, n_other;
    bool too_big, has_history;
};

/* --- parts --- */

static void write_finish_part(struct write_part *p, int status)
{
    struct authored *a = p->job.a;
    bool lost = status != 0 && status != Q_ENOTFOUND, retries = false;

    a->n_parts--;
    a->parts_bytes -= p->bytes;
    while (!list_empty(&p->writes)) {
        struct authored_write *w = LIST_FIRST(&p->writes, struct authored_write, link);
        size_t stored = status == 0 ? w->in_flight : 0;

        list_remove(&w->link);
        w->rows = slice_of(w->rows.p + stored, w->rows.n - stored);
        if ((status == 0 && w->rows.n > 0) || (lost && w->patient && !a->stopping)) {
            retries = lost;
            list_push_back(&a->writes, &w->link);
        } else {
            w->done(w, lost ? Q_ENOQUORUM : status);
        }
    }
    mem_free(p);
    if (retries) {
        timer_start(&a->pump_later, WRITE_RETRY_MS);
    } else {
        loop_at_turn_end(a->cfg.loop, &a->pump);
    }
}

static void write_on_applied(struct authored_job *j)
{
    write_finish_part(CONTAINER_OF(j, struct write_part, job), 0);
}

static void write_on_submitted(struct submit *s)
{
    struct write_part *p = CONTAINER_OF(s, struct write_part, submit);

    if (s->result.status != 0) {
        write_finish_part(p, s->result.status);
    } else {
        authored_run(p->job.a, &p->job);
    }
}

static struct slice write_dataset(struct slice bytes)
{
    struct row r;

    return row_read(bytes, &r) == 0 && ROW_IS_PERMANENT(r.kind) ? r.dataset : SLICE("");
}

/* Appends the next rows of @w that belong to @dataset and fit. Returns false if there are none. */
static bool write_take(struct authored_write *w, struct slice dataset, struct buf *rows)
{
    struct slice rest = w->rows, bytes;

    w->in_flight = 0;
    while (row_next(&rest, &bytes) == 1 && slice_eq(write_dataset(bytes), dataset) &&
           (rows->n + w->in_flight == 0 || rows->n + w->rows.n - rest.n <= WRITE_PART_BYTES)) {
        w->in_flight = w->rows.n - rest.n;
    }
    buf_add(rows, w->rows.p, w->in_flight);
    return w->in_flight > 0;
}

static bool write_may_go(const struct authored *a, const struct authored_write *w)
{
    return a->stopping || pace_allows(a->paid_us, loop_now_us(a->cfg.loop), w->rows.n);
}

static void write_send_part(struct authored *a, const struct authored_write *first)
{
    struct authored_change change = {.what = first->op};
    struct write_part *p = mem_zalloc(sizeof *p);
    struct slice rest = first->rows, bytes;
    struct buf rows, sealed;
    unsigned skipped = 0;

    ASSERT(row_next(&rest, &bytes) == 1);
    change.name = write_dataset(bytes);
    list_init(&p->writes);
    buf_init(&rows, WRITE_ROW_BYTES_MAX);
    LIST_EACH_SAFE (it, &a->writes) {
        struct authored_write *w = LIST_ENTRY(it, struct authored_write, link);
        if (w->op == first->op && w->patient == first->patient &&
            (w == first || write_may_go(a, w)) && write_take(w, change.name, &rows)) {
            a->paid_us = pace_charge(a->paid_us, loop_now_us(a->cfg.loop), w->rows.n, w->in_flight);
            list_remove(it);
            list_push_back(&p->writes, it);
        } else if (++skipped == WRITE_SKIPPED_MAX) {
            break;
        }
    }
    buf_init(&sealed, CMD_PART_ROWS_BYTES);
    rowdb_seal(a->db, buf_slice(&rows), &sealed);
    ASSERT(!rows.full && !sealed.full);
    change.rows = buf_slice(&sealed);
    p->bytes = sealed.n;
    p->job = (struct authored_job){.a = a, .done = write_on_applied};
    p->submit = (struct submit){.needs_leader = true, .cb = write_on_submitted};
    a->n_parts++;
    a->parts_bytes += p->bytes;
    authored_submit(a, &p->submit, &change);
    buf_deinit(&sealed);
    buf_deinit(&rows);
}

/* Moves the write whose turn it is to the front, or returns NULL. */
static struct authored_write *write_next(struct authored *a)
{
    LIST_EACH (it, &a->writes) {
        struct authored_write *w = LIST_ENTRY(it, struct authored_write, link);
        if (write_may_go(a, w)) {
            list_remove(it);
            list_push_front(&a->writes, it);
            return w;
        }
    }
    if (!list_empty(&a->writes) && !timer_is_running(&a->pump_later)) {
        timer_start(&a->pump_later, WRITE_GATHER_MS);
    }
    return NULL;
}

static void write_on_pump(struct loop_task *t)
{
    struct authored *a = CONTAINER_OF(t, struct authored, pump);
    const struct authored_write *w;

    while (a->n_parts < WRITE_PARTS_MAX && a->parts_bytes < WRITE_IN_FLIGHT_BYTES &&
           (w = write_next(a)) != NULL) {
        write_send_part(a, w);
    }
}

static void write_on_timer(struct timer *t)
{
    write_on_pump(&CONTAINER_OF(t, struct authored, pump_later)->pump);
}

void authored_writes_init(struct authored *a)
{
    list_init(&a->writes);
    loop_task_init(&a->pump, write_on_pump);
    timer_init(&a->pump_later, a->cfg.loop, write_on_timer);
}

void authored_write(struct authored *a, struct authored_write *w)
{
    list_push_back(&a->writes, &w->link);
    if (!w->patient || w->op == AUTHORED_IMPORT) {
        loop_at_turn_end(a->cfg.loop, &a->pump);
    } else if (!timer_is_running(&a->pump_later)) {
        timer_start(&a->pump_later, WRITE_GATHER_MS);
    }
}

/* --- admission --- */

static bool write_fits_disks(struct authored *a, uint64_t bytes)
{
    for (size_t i = 0; i < ARRAY_LEN(a->admitted_bytes); i++) {
        bytes += a->admitted_bytes[i];
    }
    return bytes <= authored_members_room(a);
}

/* What is still queued counts as admitted in the last tick. */
void authored_writes_tick(struct authored *a)
{
    const bool is_refusing = authored_members_room(a) < WRITE_PART_BYTES;
    uint64_t queued = 0;

    LIST_EACH (it, &a->writes) {
        queued += LIST_ENTRY(it, struct authored_write, link)->rows.n;
    }
    a->admitted_bytes[2] = a->admitted_bytes[1] > queued ? a->admitted_bytes[1] - queued : 0;
    a->admitted_bytes[1] = a->admitted_bytes[0] > queued ? a->admitted_bytes[0] : queued;
    a->admitted_bytes[0] = 0;
    metric_add(METRIC_authored_refusing, is_refusing - a->is_refusing);
    a->is_refusing = is_refusing;
}

bool authored_row_fits(const struct row *r, struct slice bytes)
{
    return bytes.n + 4 <= WRITE_ROW_BYTES_MAX && r->dataset.n <= NAME_BYTES_MAX;
}

static bool write_is_history(const struct row *r)
{
    return r->kind == ROW_DOCUMENT && slice_eq(r->model_asked, SLICE(DATA_REVISION));
}

static struct write_survey write_survey(struct slice rows)
{
    struct write_survey s = {.team = SLICE("")};
    struct slice bytes;
    struct row r;

    while (row_next(&rows, &bytes) == 1) {
        if (row_read(bytes, &r) != 0 || !ROWDB_HOLDS(r.kind)) {
            s.n_other++;
            continue;
        }
        s.n_authored++;
        s.team = r.team;
        s.too_big = s.too_big || !authored_row_fits(&r, bytes);
        s.has_history = s.has_history || write_is_history(&r);
        if (!ROW_IS_PERMANENT(r.kind) || !slice_eq(r.code, SLICE(DATA_DELETED))) {
            s.bytes[ROW_IS_PERMANENT(r.kind)] += bytes.n;
        }
    }
    memcpy(s.charged, s.bytes, sizeof s.charged);
    return s;
}

static int write_admit(struct authored *a, const struct write_survey *s, struct errmsg *err)
{
    const struct rowdb_usage used = rowdb_usage(a->db, s->team);
    int rv = 0;

    if (s->too_big) {
        errmsg_set(err, "A score or dataset row exceeds %u KiB. Send smaller values.",
                   WRITE_ROW_BYTES_MAX >> 10);
        return Q_ETOOBIG;
    }
    if (authored_is_stalled(a)) {
        errmsg_set(err, "The disk of this node does not respond. Retry on another node.");
        return Q_ENOSPC;
    }
    /* What is left of the disks is needed for model calls, and a failed write stops a node. */
    if (s->bytes[0] + s->bytes[1] > 0 && !write_fits_disks(a, s->bytes[0] + s->bytes[1])) {
        errmsg_set(err, "Datasets and scores are stored on every server, and the disk of one is "
                        "nearly full or does not respond. Retry later, or delete a dataset.");
        return Q_ENOSPC;
    }
    for (size_t i = 0; i < ARRAY_LEN(write_quotas) && rv == 0; i++) {
        if (s->charged[i] > 0) {
            rv = team_quota_admit(consensus_fsm(a->consensus), s->team, write_quotas[i],
                                  used.bytes[i], s->charged[i], err);
        }
    }
    a->admitted_bytes[0] += rv == 0 ? s->bytes[0] + s->bytes[1] : 0;
    return rv;
}

/* Whether the quotas have room even if every row is new. */
static bool write_has_room(struct authored *a, const struct write_survey *s)
{
    const struct spec_quotas limits = fsm_quota_limits(consensus_fsm(a->consensus), s->team);
    const struct rowdb_usage used = rowdb_usage(a->db, s->team);

    for (size_t i = 0; i < ARRAY_LEN(write_quotas); i++) {
        if (s->bytes[i] > 0 && used.bytes[i] + s->bytes[i] > limits.of[write_quotas[i]]) {
            return false;
        }
    }
    return true;
}

/* The record store is the queue of the archive, which keeps scores for analysis. */
static bool write_is_archived(const struct authored *a, const struct write_survey *s)
{
    return s->bytes[0] > 0 && records_archive_name(a->records) != NULL;
}

/* --- writes that a client waits for --- */

struct write_batch {
    struct letter letter;
    struct authored *a;
    struct records_ingest *k;
    struct errmsg *err;
    struct write_survey survey;
    struct authored_job measure;
    struct rowdb_growth growth;
    struct authored_write write;
    struct buf rows;            /* The authored rows of a mixed batch. */
    struct records_ingest rest; /* What goes to the record store. */
    unsigned pending;
    int status;
};

static void write_on_reply(struct letter *l)
{
    struct records_ingest *k = CONTAINER_OF(l, struct records_ingest, letter);

    k->done(k);
}

static void write_batch_free(struct write_batch *b)
{
    buf_deinit(&b->rows);
    buf_deinit(&b->rest.rows);
    mem_free(b);
}

static void write_batch_step(struct write_batch *b)
{
    struct records_ingest *k = b->k;

    if (--b->pending > 0) {
        return;
    }
    k->status = b->status != 0 ? b->status : b->rest.status;
    write_batch_free(b);
    k->letter.deliver = write_on_reply;
    mailbox_send(k->reply, &k->letter);
}

static void write_on_rest(struct records_ingest *k)
{
    write_batch_step(CONTAINER_OF(k, struct write_batch, rest));
}

static void write_on_batch_stored(struct authored_write *w, int status)
{
    struct write_batch *b = CONTAINER_OF(w, struct write_batch, write);

    b->status = status;
    if (status == Q_ENOTFOUND) {
        errmsg_set(b->err, "The dataset has been deleted.");
    } else if (status != 0) {
        errmsg_set(b->err, "Scores and datasets cannot be stored while the cluster has no quorum. "
                           "Retry later.");
    }
    write_batch_step(b);
}

static void write_batch_begin(struct write_batch *b)
{
    struct authored *a = b->a;

    for (size_t i = 0; i < ARRAY_LEN(b->survey.charged); i++) {
        bool grows = b->survey.bytes[i] > 0 && b->growth.bytes[i] > 0;
        b->survey.charged[i] = grows ? (uint64_t)b->growth.bytes[i] : 0;
    }
    b->pending = 1;
    b->status = write_admit(a, &b->survey, b->err);
    if (b->status == 0) {
        b->pending++;
        authored_write(a, &b->write);
    }
    if (b->rest.rows.n > 0 && (b->status == 0 || !write_is_archived(a, &b->survey))) {
        b->pending++;
        records_ingest(a->records, &b->rest);
    }
    write_batch_step(b);
}

/* Thread: authored. */
static int write_measure(struct authored_job *j, struct errmsg *err)
{
    struct write_batch *b = CONTAINER_OF(j, struct write_batch, measure);

    (void)err;
    return rowdb_growth_step(b->a->db, &b->growth, WRITE_MEASURE_ROWS);
}

static void write_on_measured(struct authored_job *j)
{
    struct write_batch *b = CONTAINER_OF(j, struct write_batch, measure);

    strmap_deinit(&b->growth.seen);
    write_batch_begin(b);
}

/* Near a quota, the store is asked what the rows replace, so that a team can still edit and shrink
 * what it has. */
/* Replaced items are kept only within half of the quota, so that they never block an edit. */
static void write_limit_history(struct write_batch *b)
{
    const struct slice team = b->survey.team;
    const struct spec_quotas limits = fsm_quota_limits(consensus_fsm(b->a->consensus), team);
    struct slice rest = buf_slice(&b->k->rows), bytes;
    struct buf kept;
    struct row r;

    if (write_fits_disks(b->a, b->survey.bytes[1]) &&
        rowdb_usage(b->a->db, team).bytes[1] + b->survey.bytes[1] <=
            limits.of[QUOTA_dataset_size] / 2) {
        return;
    }
    buf_init(&kept, b->k->rows.cap);
    while (row_next(&rest, &bytes) == 1 && row_read(bytes, &r) == 0) {
        if (!write_is_history(&r)) {
            row_add(&kept, &r);
        }
    }
    buf_deinit(&b->k->rows);
    b->k->rows = kept;
    b->write.rows = buf_slice(&kept); /* A batch with history has only dataset rows. */
    b->survey = write_survey(b->write.rows);
}

static void write_on_batch(struct letter *l)
{
    struct write_batch *b = CONTAINER_OF(l, struct write_batch, letter);
    struct authored *a = b->a;

    if (b->survey.has_history) {
        write_limit_history(b);
    }
    if (b->survey.too_big || authored_is_stalled(a) || write_has_room(a, &b->survey)) {
        write_batch_begin(b);
    } else {
        b->growth.rows = b->write.rows;
        strmap_init(&b->growth.seen);
        b->measure = (struct authored_job){.run = write_measure, .done = write_on_measured};
        authored_run(a, &b->measure);
    }
}

static void write_split(struct write_batch *b)
{
    bool archived = write_is_archived(b->a, &b->survey);
    struct slice rest = buf_slice(&b->k->rows), bytes;
    struct row r;

    b->write.rows = rest;
    while ((b->survey.n_other > 0 || archived) && row_next(&rest, &bytes) == 1) {
        bool authored = row_read(bytes, &r) == 0 && ROWDB_HOLDS(r.kind);
        if (authored) {
            buf_add_slice(&b->rows, slice_widen(bytes, 4, 0));
            b->write.rows = buf_slice(&b->rows);
        }
        if (!authored || (archived && r.kind == ROW_SCORE)) {
            buf_add_slice(&b->rest.rows, slice_widen(bytes, 4, 0));
        }
    }
}

void authored_ingest(struct authored *a, struct records_ingest *k, struct errmsg *err)
{
    const struct write_survey survey = write_survey(buf_slice(&k->rows));
    struct write_batch *b;

    if (survey.n_authored == 0) {
        records_ingest(a->records, k);
        return;
    }
    b = mem_alloc(sizeof *b);
    *b = (struct write_batch){.letter.deliver = write_on_batch,
                              .a = a,
                              .k = k,
                              .err = err,
                              .survey = survey,
                              .write = {.op = AUTHORED_PUT, .done = write_on_batch_stored},
                              .rest = *k};
    b->rest.reply = a->cfg.mailbox;
    b->rest.done = write_on_rest;
    b->rest.status = 0;
    buf_init(&b->rest.rows, k->rows.n);
    buf_init(&b->rows, k->rows.n);
    write_split(b);
    mailbox_send(a->cfg.mailbox, &b->letter);
}

/* --- writes that nobody waits for --- */

struct write_background {
    struct letter letter;
    struct authored *a;
    struct write_survey survey;
    struct authored_write write;
    size_t bytes;
    char rows[];
};

static void write_on_background_stored(struct authored_write *w, int status)
{
    struct write_background *b = CONTAINER_OF(w, struct write_background, write);

    if (status != 0 && status != Q_ENOTFOUND) {
        metric_add(METRIC_authored_dropped_total, (int64_t)b->survey.n_authored);
    }
    atomic_fetch_sub(&b->a->background_bytes, b->bytes);
    mem_free(b);
}

static void write_on_background(struct letter *l)
{
    struct write_background *b = CONTAINER_OF(l, struct write_background, letter);
    struct errmsg err;
    int rv = write_admit(b->a, &b->survey, &err);

    if (rv == 0 && write_is_archived(b->a, &b->survey)) {
        struct buf copy;
        buf_init(&copy, b->write.rows.n);
        buf_add_slice(&copy, b->write.rows);
        records_add(b->a->records, &copy);
        buf_deinit(&copy);
    }
    if (rv == 0) {
        authored_write(b->a, &b->write);
    } else {
        write_on_background_stored(&b->write, rv);
    }
}

void authored_add(struct authored *a, struct buf *rows)
{
    struct write_background *b = mem_alloc(sizeof *b + rows->n);
    const struct slice copy = slice_of(memcpy(b->rows, rows->p, rows->n), rows->n);

    *b = (struct write_background){.letter.deliver = write_on_background,
                                   .a = a,
                                   .survey = write_survey(copy),
                                   .write = {.rows = copy,
                                             .op = AUTHORED_PUT,
                                             .patient = true,
                                             .done = write_on_background_stored},
                                   .bytes = sizeof *b + rows->n};
    if (b->survey.n_authored == 0) {
        mem_free(b);
        records_add(a->records, rows);
        return;
    }
    buf_clear(rows);
    if (atomic_fetch_add(&a->background_bytes, b->bytes) > WRITE_BACKGROUND_BYTES) {
        write_on_background_stored(&b->write, Q_EBUSY);
    } else {
        mailbox_send(a->cfg.mailbox, &b->letter);
    }
}
