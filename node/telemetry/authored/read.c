/* A query to another node is four numbers (the change that the result must include, and the view,
 * more_pages and alone of struct authored_read) and the query's text. The reply is the view and the
 * result. */
#include "node/telemetry/authored/read.h"

#include "base/mem.h"
#include "node/telemetry/authored/authored_i.h"

#define READ_BARRIER_MS   2000
#define READ_FORWARD_MS   6000
#define READ_STEP_ROWS    256
#define READ_CONTENT_MS   2500 /* These two match the limits of the record store's searches. */
#define READ_LIST_MS      700
#define READ_RESULT_BYTES (8u << 20)

struct read_job { /* A search of this node's store. */
    struct authored_job job;
    struct rowdb_search *search;
    struct slice query;
    uint64_t view, until_ms;
    bool more_pages, alone;
    struct rowdb_select *select;
    struct buf *result;
};

struct read_local {
    struct read_job search;
    struct authored_read *r;
    struct barrier barrier;
    struct consensus_call call;
    struct buf request;
    uint64_t sources[MEMBERS_MAX];
    size_t n_sources, n_asked;
};

struct read_remote {
    struct read_job search;
    struct consensus_called from;
    struct buf result;
    char query[];
};

/* --- what a query needs --- */

enum authored_scope authored_scope_of(struct authored *a, const struct query *q)
{
    if (q->has_kind && !ROWDB_HOLDS(q->kind)) {
        return AUTHORED_NONE;
    }
    return (q->has_kind || q->lasting) && fsm_authored_migrated(consensus_fsm(a->consensus))
               ? AUTHORED_ALL
               : AUTHORED_SOME;
}

void authored_filter(struct authored *a, struct buf *result)
{
    const struct fsm *f = consensus_fsm(a->consensus);
    struct slice rest = buf_slice(result), bytes;
    size_t kept = 0;
    struct row r;

    while (row_next(&rest, &bytes) == 1) {
        if (row_read(bytes, &r) != 0 || !ROW_IS_PERMANENT(r.kind) ||
            fsm_authored_imports(f, r.dataset)) {
            memmove(result->p + kept, slice_widen(bytes, 4, 0).p, bytes.n + 4);
            kept += bytes.n + 4;
        }
    }
    result->n = kept;
}

/* --- searching. Thread: authored --- */

static int read_begin(struct read_job *s, uint64_t now_ms)
{
    struct rowdb_view *v = rowdb_view(s->job.a->db, s->view);
    bool content = slice_search(s->query, SLICE("content=1")) < s->query.n;

    if (v == NULL) {
        return Q_EAGAIN;
    }
    s->view = rowdb_view_seq(v);
    s->until_ms = now_ms + (content ? READ_CONTENT_MS : READ_LIST_MS);
    s->search = rowdb_search_new(v, s->query);
    if (s->search != NULL && s->alone) {
        rowdb_search_omit_tombstones(s->search);
    }
    return s->search != NULL ? 0 : Q_EINVAL;
}

static int read_step(struct authored_job *j, struct errmsg *err)
{
    struct read_job *s = CONTAINER_OF(j, struct read_job, job);
    uint64_t now_ms = clock_mono_ms(clock_system());
    int rv;

    if (s->select != NULL) {
        rv = rowdb_select_step(j->a->db, s->select, READ_STEP_ROWS, err);
        if (rv != Q_ETOOBIG) {
            return rv;
        }
        s->select = NULL; /* The caller gets the rows instead. */
    }
    rv = s->search == NULL ? read_begin(s, now_ms) : 0;
    rv = rv != 0 ? rv : rowdb_search_step(s->search, READ_STEP_ROWS, err);
    if (rv == 1 && (now_ms < s->until_ms || !rowdb_search_has_advanced(s->search))) {
        return 1;
    }
    if (rv >= 0) {
        rowdb_search_result(s->search, s->more_pages, s->result);
    }
    rowdb_search_free(s->search);
    s->search = NULL;
    return rv < 0 ? rv : 0;
}

/* --- for another node --- */

static void read_on_remote(struct authored_job *j)
{
    struct read_remote *s = CONTAINER_OF(j, struct read_remote, search.job);
    const uint64_t view = htole64(s->search.view);

    memcpy(s->result.p, &view, sizeof view);
    consensus_answer(j->a->consensus, &s->from, j->status, buf_slice(&s->result));
    buf_deinit(&s->result);
    mem_free(s);
}

void authored_read_answer(struct authored *a, const struct consensus_called *q)
{
    struct slice body = q->body;
    struct read_remote *s;
    uint64_t v[4];

    if (!row_numbers(&body, v, ARRAY_LEN(v)) || body.n > QUERY_BYTES_MAX) {
        consensus_answer(a->consensus, q, Q_EPROTO, SLICE(""));
        return;
    }
    s = mem_zalloc(sizeof *s + body.n);
    s->from = *q;
    buf_init(&s->result, READ_RESULT_BYTES);
    buf_add_u64le(&s->result, 0);
    s->search = (struct read_job){.job = {.run = read_step, .done = read_on_remote},
                                  .query = slice_of(memcpy(s->query, body.p, body.n), body.n),
                                  .view = v[1],
                                  .more_pages = v[2] != 0,
                                  .alone = v[3] != 0,
                                  .result = &s->result};
    authored_run_at(a, &s->search.job, v[0]);
}

/* --- for this node --- */

static void read_finish(struct read_local *s, bool unavailable)
{
    struct authored_read *r = s->r;

    r->unavailable = unavailable;
    r->view = unavailable ? 0 : s->search.view;
    buf_deinit(&s->request);
    mem_free(s);
    r->done(r);
}

static void read_forward(struct read_local *s);

static void read_on_forwarded(struct consensus_call *k, int status, struct slice answer)
{
    struct read_local *s = CONTAINER_OF(k, struct read_local, call);

    if (status == 0 && row_numbers(&answer, &s->search.view, 1)) {
        buf_add_slice(&s->r->result, answer);
        read_finish(s, false);
    } else if (status == Q_ECANCELED) {
        read_finish(s, true);
    } else {
        read_forward(s);
    }
}

static void read_forward(struct read_local *s)
{
    if (s->n_asked == s->n_sources) {
        read_finish(s, true);
        return;
    }
    s->call = (struct consensus_call){.to = s->sources[s->n_asked++],
                                      .what = AUTHORED_CALL_QUERY,
                                      .body = buf_slice(&s->request),
                                      .wait_ms = READ_FORWARD_MS,
                                      .cb = read_on_forwarded};
    consensus_call(s->search.job.a->consensus, &s->call);
}

static void read_on_local(struct authored_job *j)
{
    struct read_local *s = CONTAINER_OF(j, struct read_local, search.job);

    if (j->status == 0) {
        read_finish(s, false);
        return;
    }
    buf_add_u64le(&s->request, j->a->seq);
    buf_add_u64le(&s->request, s->r->view);
    buf_add_u64le(&s->request, s->r->more_pages);
    buf_add_u64le(&s->request, s->r->alone);
    buf_add_slice(&s->request, s->r->query);
    s->n_sources = authored_sources(j->a, s->sources);
    read_forward(s);
}

static void read_on_barrier(struct barrier *b, int status)
{
    struct read_local *s = CONTAINER_OF(b, struct read_local, barrier);

    s->r->stale = status != 0;
    authored_run_at(s->search.job.a, &s->search.job, 0);
}

void authored_read(struct authored *a, struct authored_read *r)
{
    struct read_local *s = mem_zalloc(sizeof *s);

    s->r = r;
    buf_init(&s->request, 2 * QUERY_BYTES_MAX);
    buf_init(&r->result, READ_RESULT_BYTES);
    s->search = (struct read_job){.job = {.a = a, .run = read_step, .done = read_on_local},
                                  .query = r->query,
                                  .view = r->view,
                                  .more_pages = r->more_pages,
                                  .alone = r->alone,
                                  .select = r->alone ? r->select : NULL,
                                  .result = &r->result};
    if (r->view > 0) { /* The first page has passed the barrier. */
        read_on_barrier(&s->barrier, 0);
        return;
    }
    s->barrier = (struct barrier){.deadline_ms = loop_now_ms(a->cfg.loop) + READ_BARRIER_MS,
                                  .cb = read_on_barrier};
    consensus_barrier(a->consensus, &s->barrier);
}
