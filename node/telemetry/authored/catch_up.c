/* Copies the store from other nodes while this node's copy is incomplete, and serves such
 * copies. */
#include <stdatomic.h>

#include "base/log.h"
#include "base/mem.h"
#include "node/telemetry/authored/authored_i.h"

#define CATCH_UP_WARN_MS 30000

struct catch_up { /* It exists while pages are being copied. */
    struct authored_job job;
    struct consensus_call call;
    struct timer pause;
    struct rowdb_cursor at;
    uint64_t seq;
    struct buf request, page;
    size_t failures; /* Selects the source, so that a failed one is replaced by the next. */
    uint64_t began_ms, page_ms, warn_ms;
};

struct catch_up_answer {
    struct authored_job job;
    struct consensus_called from;
    struct rowdb_cursor at;
    struct buf page;
};

/* --- the source --- */

static int catch_up_read(struct authored_job *j, struct errmsg *err)
{
    struct catch_up_answer *s = CONTAINER_OF(j, struct catch_up_answer, job);
    struct rowdb_view *v = rowdb_view(j->a->db, 0);
    struct rowdb_page_info info;
    int rv = v != NULL ? rowdb_page(v, &s->at, &s->page, &info, err) : Q_EAGAIN;

    rowdb_view_release(v);
    return rv;
}

static void catch_up_on_read(struct authored_job *j)
{
    struct catch_up_answer *s = CONTAINER_OF(j, struct catch_up_answer, job);

    consensus_answer(j->a->consensus, &s->from, j->status,
                     j->status == 0 ? buf_slice(&s->page) : SLICE(""));
    buf_deinit(&s->page);
    mem_free(s);
}

void authored_catch_up_answer(struct authored *a, const struct consensus_called *q)
{
    struct slice body = q->body;
    struct catch_up_answer *s;
    uint64_t seq;

    if (!row_numbers(&body, &seq, 1) || body.n < sizeof s->at.key) {
        consensus_answer(a->consensus, q, Q_EPROTO, SLICE(""));
        return;
    }
    s = mem_zalloc(sizeof *s);
    s->from = *q;
    memcpy(s->at.key, body.p, sizeof s->at.key);
    buf_init(&s->page, ROWDB_PAGE_BYTES_MAX);
    s->job = (struct authored_job){.run = catch_up_read, .done = catch_up_on_read};
    authored_run_at(a, &s->job, seq);
}

/* --- the receiver --- */

static void catch_up_end(struct catch_up *c)
{
    struct authored *a = c->job.a;
    const struct rowdb_status s = rowdb_status(a->db);

    if (!s.incomplete && !authored_is_alone(a)) {
        LOG_INFO("datasets and scores are copied", LOG_U64("rows", s.rows),
                 LOG_U64("ms", loop_now_ms(a->cfg.loop) - c->began_ms));
    }
    a->catch_up = NULL;
    buf_deinit(&c->request);
    buf_deinit(&c->page);
    mem_free(c);
}

static int catch_up_install(struct authored_job *j, struct errmsg *err)
{
    struct catch_up *c = CONTAINER_OF(j, struct catch_up, job);
    int rv = rowdb_copy_end(j->a->db, buf_slice(&c->page), err);

    authored_check(j->a, rv == Q_EPROTO ? 0 : rv, err);
    return rv;
}

static void catch_up_on_installed(struct authored_job *j)
{
    struct catch_up *c = CONTAINER_OF(j, struct catch_up, job);
    uint64_t now_ms = loop_now_ms(j->a->cfg.loop);
    uint64_t due_ms = c->page_ms + c->page.n * 1000 / j->a->cfg.copy_bytes_per_s;

    if (j->status == 0 && c->page.n > 0) {
        c->warn_ms = now_ms + CATCH_UP_WARN_MS;
        timer_start(&c->pause, due_ms > now_ms ? due_ms - now_ms : 1);
        return;
    }
    if (now_ms >= c->warn_ms) {
        c->warn_ms = now_ms + CATCH_UP_WARN_MS;
        LOG_ERROR(
            "no reachable node has all datasets and scores; start the nodes that are down, or "
            "restore a backup");
    }
    c->failures++;
    timer_start(&c->pause, AUTHORED_TICK_MS / 4);
}

static void catch_up_on_page(struct consensus_call *k, int status, struct slice page)
{
    struct catch_up *c = CONTAINER_OF(k, struct catch_up, call);

    buf_clear(&c->page);
    if (status == 0) {
        buf_add_slice(&c->page, page);
    }
    c->job.run = catch_up_install;
    c->job.done = catch_up_on_installed;
    authored_run(c->job.a, &c->job);
}

static int catch_up_begin(struct authored_job *j, struct errmsg *err)
{
    struct catch_up *c = CONTAINER_OF(j, struct catch_up, job);

    (void)err;
    return rowdb_copy_begin(j->a->db, &c->at, &c->seq) ? 0 : Q_EAGAIN;
}

static void catch_up_on_begun(struct authored_job *j)
{
    struct catch_up *c = CONTAINER_OF(j, struct catch_up, job);
    uint64_t sources[MEMBERS_MAX];
    size_t n = authored_sources(j->a, sources);

    if (j->status != 0) { /* The last page waits for the change that it was read at. */
        timer_start(&c->pause, 1);
        return;
    }
    if (n == 0) {
        catch_up_on_page(&c->call, Q_EREFUSED, SLICE(""));
        return;
    }
    buf_clear(&c->request);
    buf_add_u64le(&c->request, c->seq);
    buf_add(&c->request, c->at.key, sizeof c->at.key);
    c->page_ms = loop_now_ms(j->a->cfg.loop);
    c->call = (struct consensus_call){.to = sources[c->failures % n],
                                      .what = AUTHORED_CALL_PAGE,
                                      .body = buf_slice(&c->request),
                                      .wait_ms = 10000,
                                      .cb = catch_up_on_page};
    consensus_call(j->a->consensus, &c->call);
}

static void catch_up_on_accepted(struct authored_job *j)
{
    timer_start(&CONTAINER_OF(j, struct catch_up, job)->pause, AUTHORED_TICK_MS / 4);
}

static void catch_up_next(struct timer *t)
{
    struct catch_up *c = CONTAINER_OF(t, struct catch_up, pause);

    if (c->job.a->stopping || !rowdb_status(c->job.a->db).incomplete) {
        catch_up_end(c);
        return;
    }
    if (authored_is_alone(c->job.a)) {
        c->job.run = authored_accept_loss;
        c->job.done = catch_up_on_accepted;
    } else if (c->job.a->is_given_up || atomic_load(c->job.a->cfg.disk_tight)) {
        timer_start(t, AUTHORED_TICK_MS);
        return;
    } else {
        c->job.run = catch_up_begin;
        c->job.done = catch_up_on_begun;
    }
    authored_run(c->job.a, &c->job);
}

void authored_catch_up(struct authored *a)
{
    struct catch_up *c;

    if (a->catch_up != NULL || a->stopping || !rowdb_status(a->db).incomplete) {
        return;
    }
    LOG_INFO("copying datasets and scores from another node");
    c = a->catch_up = mem_zalloc(sizeof *c);
    c->job.a = a;
    c->began_ms = loop_now_ms(a->cfg.loop);
    c->warn_ms = c->began_ms + CATCH_UP_WARN_MS;
    buf_init(&c->request, sizeof c->seq + sizeof c->at);
    buf_init(&c->page, ROWDB_PAGE_BYTES_MAX);
    timer_init(&c->pause, a->cfg.loop, catch_up_next);
    catch_up_next(&c->pause);
}
