#include "node/pipeline/request/record/miss_watch.h"

#include "base/capacity/memory_budget.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/pipeline/request/agent.h"
#include "node/pipeline/request/offload/pure_job.h"
#include "node/policy/guardrails/rules.h"

#define WATCH_BYTES_MAX memory_scaled(32u << 20)
/* A job counts as at least so much, which leaves room in the team's queue for its traces. */
#define WATCH_JOB_BYTES_MIN (256u << 10)
#define WATCH_GUARDS_MAX    32

uint64_t miss_watch_hash(const struct miss_watch *w, struct slice text, uint64_t before)
{
    return crypto_sip_id(w->request.key + SIP_KEY_BYTES, (uint64_t[2]){w->request.team, before},
                         text)
        .v[0];
}

/* A verdict needs a shortfall of more than a tenth. */
static bool watch_may_have_missed(const struct miss_watch *w)
{
    return w->is_settled && w->facts.read_tokens * 11 < w->facts.input_tokens * 10;
}

static void watch_release(struct miss_watch *w)
{
    struct misses_request *k = &w->known;

    if (--w->holds > 0) {
        return;
    }
    if (k->turn != NULL && w->is_settled) {
        k->turn->facts = w->facts;
    } else {
        mem_free(k->turn);
        k->turn = NULL;
    }
    if (w->is_late) { /* The next turn may come before the row. */
        if (k->turn != NULL) {
            misses_ask(w->worker->misses, &(struct misses_request){.turn = k->turn},
                       &w->worker->rows);
        }
        k->turn = NULL;
        return;
    }
    if (w->is_settled || k->bill != NULL || k->row.n > 0) {
        k->awaits_verdict = watch_may_have_missed(w);
        misses_ask(w->worker->misses, k, &w->worker->rows);
    } else {
        outline_deinit(&k->outline);
    }
    mem_free(w);
}

/* --- the fingerprint of a large body --- */

struct watch_job {
    struct pure_job job;
    struct fingerprint_request request;
    struct turn *turn;
    struct outline outline;
    struct miss_watch *watch; /* Only for the worker. */
    size_t bytes;
};

static void watch_job_run(struct pure_job *job)
{
    struct watch_job *j = (struct watch_job *)job;

    j->turn = fingerprint_make(&j->request, job->json, &j->outline);
}

static void watch_job_done(void *owner)
{
    struct watch_job *j = owner;

    j->watch->known.turn = j->turn;
    j->watch->known.outline = j->outline;
    j->job.worker->watch_bytes -= j->bytes;
    watch_release(j->watch);
    pure_job_release(&j->job);
}

static void watch_job_prepare(struct miss_watch *w, struct req *r, struct body body)
{
    static const struct pure_job_ops ops = {.run = watch_job_run, .is_telemetry = true};
    struct watch_job *j = pure_job_new(&ops, sizeof *j, r, &body);

    j->watch = w;
    j->bytes = body_size(body) > WATCH_JOB_BYTES_MIN ? body_size(body) : WATCH_JOB_BYTES_MIN;
    r->worker->watch_bytes += j->bytes;
    w->holds++;
    w->unstarted = j;
}

static void watch_job_start(struct miss_watch *w, struct req *r)
{
    struct watch_job *j = w->unstarted;

    w->unstarted = NULL;
    if (j == NULL) {
        return;
    }
    j->request = w->request;
    /* The memo usually knows all but a turn's last messages. Reading those costs less than waking
     * another thread. */
    if (body_size(j->job.json) < THRESHOLD_SCAN_BYTES &&
        fingerprint_try(&j->request, j->job.json, THRESHOLD_PARSE_BYTES, &j->turn, &j->outline)) {
        watch_job_done(j);
    } else if (!pure_job_start(&j->job, r, watch_job_done, j)) {
        metric_add(METRIC_prompt_cache_unchecked_total, !w->request.only_outline);
        watch_job_done(j);
    }
}

/* --- the request --- */

/* Identifies the stored prompt and the guardrails, which edit the body before it is hashed. */
static uint64_t watch_rules(const struct miss_watch *w, const struct req *r)
{
    struct guard_rules *guards[WATCH_GUARDS_MAX];
    uint64_t hash =
        r->log.prompt.n > 0 ? miss_watch_hash(w, r->log.prompt, r->log.prompt_version) : 0;
    size_t n = 0;

    if (view_has_guards(r->view) && view_guards_find(r->view, r->caller.key, &r->caller.attribution,
                                                     guards, ARRAY_LEN(guards), &n)) {
        for (size_t i = 0; i < n; i++) {
            hash += turn_mix(0, guard_rules_revision(guards[i]));
        }
    }
    return hash;
}

static void watch_read_caller(struct miss_watch *w, const struct req *r)
{
    struct turn_facts *f = &w->facts;

    static_assert(sizeof f->id == sizeof r->id, "a turn has the request's id");
    (void)slice_copy_str(slice_str(r->id), f->id, sizeof f->id);
    f->team = w->request.team;
    f->caller = miss_watch_hash(w, r->caller.key->id, 0);
    if (r->caller.attribution.session.n > 0) {
        f->caller = miss_watch_hash(w, r->caller.attribution.session, f->caller);
    }
    if (r->caller.agent != NULL) {
        f->caller = miss_watch_hash(w, r->caller.agent->subagent, f->caller);
    }
    f->rules += watch_rules(w, r);
    f->flags |= r->body.version > 0 ? TURN_EDITED : 0;
}

void miss_watch_start(struct req *r, bool ends_soon)
{
    const struct body body = req_body(r);
    const bool is_large = body_size(body) >= THRESHOLD_INDEX_BYTES;
    struct miss_watch *w;

    if (is_large && r->worker->watch_bytes >= WATCH_BYTES_MAX) {
        return;
    }
    w = r->log.watch = mem_zalloc(sizeof *w);
    w->worker = r->worker;
    w->holds = 1;
    w->is_hashed_late = !is_large;
    w->request.dialect = r->dialect;
    w->request.memo = misses_memo(r->worker->misses);
    view_mark_key(r->view, r->caller.key, w->request.key);
    w->request.team = miss_watch_hash(w, req_owner(r), 1);
    if (is_large) {
        watch_job_prepare(w, r, body);
    }
    if (!ends_soon) {
        watch_job_start(w, r);
    }
}

bool miss_watch_wants_row(const struct miss_watch *w)
{
    return w != NULL && (w->known.bill != NULL || watch_may_have_missed(w));
}

bool miss_watch_defer(struct miss_watch *w)
{
    if (w == NULL || w->is_late || w->is_settled || w->known.bill != NULL) {
        return false;
    }
    w->is_late = true;
    return true;
}

void miss_watch_expect_row(struct miss_watch *w)
{
    w->is_late = false;
    w->holds++;
}

void miss_watch_add_row(struct miss_watch *w, struct buf *row)
{
    w->known.row = *row;
    buf_init(row, 0);
    watch_release(w);
}

void miss_watch_end(struct req *r)
{
    struct miss_watch *w = r->log.watch;
    const bool is_wanted = w->is_settled || w->is_late || w->known.bill != NULL;

    w->request.only_outline = !w->is_settled;
    if (is_wanted) {
        watch_job_start(w, r);
    } else if (w->unstarted != NULL) {
        watch_job_done(w->unstarted);
    }
    if (w->is_settled) {
        watch_read_caller(w, r);
    }
    /* That costs less than a job would. */
    if (is_wanted && w->is_hashed_late) {
        w->known.turn = fingerprint_make(&w->request, req_body(r), &w->known.outline);
    }
    r->log.watch = NULL;
    watch_release(w);
}
