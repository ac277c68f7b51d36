/* An attempt that starts a job: it reserves the bound as any other does, and when the provider has
 * named the job, hands that over to the cluster (gov_settle_job). If the provider may have started
 * one whose name never came, the whole bound is charged.
 *
 * An upload, or a stored response, goes the same way with JOB_NONE, and costs as ever. */
#include "base/http/form.h"
#include "base/http/sse.h"
#include "node/endpoints/jobs/batch.h"
#include "node/endpoints/jobs/bill.h"
#include "node/pipeline/request/attempt.h"

struct attempt_job {
    struct spec_object object;
    struct buf answer; /* Or, */
    struct sse events; /* until one has named it. */
    bool named;
    bool ordinary;                   /* The provider answers while the client waits, after all. */
    struct gov_kept *writing;        /* The object is on its way into the log; */
    void (*then)(struct attempt *a); /* the answer waits for that. */
};

void attempt_job_count(struct req *r, struct slice form, struct spec_object *ret)
{
    struct slice boundary =
        form_boundary(headers_get(&exchange_request(r->exchange)->headers, "content-type"));
    struct slice file = SLICE("");
    struct form_part part;
    bool for_batch = false;
    int rv = Q_EPROTO, files = 0;

    while (boundary.n > 0 && (rv = form_parse(&form, boundary, &part)) == 0) {
        if (part.is_file || slice_eq(part.name, SLICE("file"))) {
            file = part.value;
            files++;
        } else if (slice_eq(part.name, SLICE("purpose"))) {
            for_batch = slice_eq(part.value, SLICE("batch"));
        }
    }
    if (rv == Q_ENOTFOUND && for_batch && files == 1) {
        batch_read(file, r->arena, ret);
    }
}

void attempt_job_begin(struct attempt *a)
{
    const struct req *r = a->req;
    bool responds = r->dialect == DIALECT_RESPONSES && a->dialect == r->dialect;
    const struct spec_object *upload = req_files_upload(r);
    const struct spec_work *work = upload != NULL ? &upload->work : r->work;
    bool tracked = upload != NULL || responds;
    enum job_kind kind = responds && r->facts->background ? JOB_RESPONSE : r->job;
    struct spec_object *o;

    if ((kind == JOB_NONE && !tracked) || a->provider == NULL || r->counts) {
        return;
    }
    a->job = arena_zalloc(&a->arena, sizeof *a->job);
    buf_init(&a->job->answer, UPSTREAM_JSON_BYTES_MAX);
    sse_init(&a->job->events, SSE_EVENT_BYTES_MAX);
    a->framed = true;
    o = &a->job->object;
    o->team = arena_slice(&a->arena, req_owner(r));
    o->provider = a->candidate.provider->name;
    o->model = upload != NULL ? arena_slice(&a->arena, upload->model) : a->candidate.model;
    o->asked = upload != NULL ? SLICE("") : arena_slice(&a->arena, r->facts_of.asked);
    o->job.kind = kind;
    if (work != NULL) {
        o->work = *work;
        o->work.unbounded = arena_slice(&a->arena, work->unbounded);
    }
}

bool attempt_job_lasts(const struct attempt *a)
{
    return a->job->object.job.kind != JOB_NONE;
}

void attempt_job_end(struct attempt *a)
{
    if (a->job->writing != NULL) {
        gov_kept_cancel(a->job->writing);
    }
    buf_deinit(&a->job->answer);
    sse_deinit(&a->job->events);
}

/* NULL, or why it has no bound. */
static const char *attempt_job_batch(struct attempt *a)
{
    const struct spec_work *w = &a->job->object.work;
    const struct spec_model *m = a->price;
    const char *why =
        w->unbounded.n > 0 ? arena_strdup(&a->arena, w->unbounded) : batch_bound(w, m, &a->bound);

    if (why != NULL || !a->hard_bounds) {
        return why;
    }
    if (m != NULL) { /* Some models search for every answer. */
        a->bound.amount[UNIT_USD] += w->requests * (attempt_fees(a, 0) - m->request_pusd);
    }
    if ((w->open_outputs > 0 || w->output_tokens > w->requests) &&
        !a->candidate.provider->spec.reasoning_bounded && (m == NULL || !m->reasoning_bounded)) {
        return "it is not known whether limits cover hidden reasoning (reasoning_bounded)";
    }
    return NULL;
}

bool attempt_job_bound(struct attempt *a)
{
    const struct spec_object *o = &a->job->object;
    bool priced = a->price != NULL;
    const char *why = NULL;

    a->prompt_bound = a->output_bound = 0; /* Nothing for rate limits, and nothing to clamp. */
    a->outputs = 1;
    a->terms = (struct price_terms){.times = SPEC_TIMES_ONE};
    attempt_bound_set(&a->bound, 0, 0, 0);
    if (o->job.kind == JOB_VIDEO) {
        i128 usd = price_of_video(a->price, o->work.seconds, o->work.pixels);
        priced = usd >= 0;
        a->bound.amount[UNIT_USD] = i128_max(usd, 0);
    } else {
        why = attempt_job_batch(a);
    }
    if (why != NULL && a->req->path.n_hard > 0) {
        attempt_error(a, 400, "invalid_request", "This batch cannot run under a hard budget: %s.",
                      why);
        return false;
    }
    return priced || !a->req->path.hard_usd || attempt_bound_unpriced(a);
}

static void attempt_job_written(void *owner, int status, struct slice text)
{
    struct attempt *a = owner;

    (void)status; /* A failure has been logged; the job runs all the same. */
    (void)text;
    a->job->writing = NULL;
    if (a->job->then != NULL) {
        a->job->then(a);
    }
}

/* @made: the provider's object. */
static void attempt_job_named(struct attempt *a, yyjson_val *made)
{
    struct attempt_job *j = a->job;
    const struct gov_kept_ask q = {.what = GOV_KEPT_NEW,
                                   .id = json_slice(yyjson_obj_get(made, "id")),
                                   .team = j->object.team,
                                   .provider = j->object.provider,
                                   .object = &j->object};
    struct bound rate;

    j->named = true;
    j->ordinary = j->object.job.kind == JOB_NONE ||
                  (j->object.job.kind == JOB_RESPONSE && bill_is_over(made));
    if (j->ordinary && yyjson_is_false(yyjson_obj_get(made, "store"))) {
        return;
    }
    if (!spec_object_is_id(q.id) || a->own_key) { /* Nobody here could ask about it. */
        return;
    }
    j->object.account = a->pass != NULL ? slice_str(a->pass->account) : SLICE("");
    if (!attempt_job_lasts(a) && !a->keeps && !a->candidate.provider->spec.track_responses) {
        if (slice_starts(q.id, SLICE("resp"))) { /* Other names would never be forgotten. */
            (void)gov_kept(a->worker->gov, &q, NULL, NULL);
        }
        return;
    }
    if (j->ordinary) {
        j->object.job.kind = JOB_NONE;
    } else {
        attempt_bound_set(&rate, 0, a->prompt_bound > 0 ? a->prompt_bound : 0,
                          a->output_bound > 0 ? a->output_bound : 0);
        permit_hold_end(&a->permits, &rate);
        gov_settle_job(a->worker->gov, a->reservation, &a->arena, &j->object.job);
        a->reservation = NULL;
    }
    j->writing = gov_kept(a->worker->gov, &q, attempt_job_written, a);
}

static void attempt_job_event(void *arg, const struct sse_event *e)
{
    struct attempt *a = arg;
    yyjson_doc *doc = NULL;
    yyjson_val *response;

    if (a->job->named || e->is_comment || json_parse_loose(e->data, &doc) != 0) {
        return;
    }
    response = yyjson_obj_get(yyjson_doc_get_root(doc), "response");
    if (yyjson_is_true(yyjson_obj_get(response, "background")) ||
        (response != NULL && a->job->object.job.kind == JOB_NONE)) {
        attempt_job_named(a, response);
    } else if (response != NULL) {
        a->job->named = true;
    }
    yyjson_doc_free(doc);
}

void attempt_job_feed(struct attempt *a, const char *p, size_t n)
{
    if (!a->stream) {
        buf_add(&a->job->answer, p, n);
    } else if (!a->job->named) {
        (void)sse_feed(&a->job->events, p, n, attempt_job_event, a);
    }
}

bool attempt_job_settle(struct attempt *a, enum attempt_charge *charge)
{
    struct attempt_job *j = a->job;
    yyjson_doc *doc = NULL;

    if (!j->named && j->answer.n > 0 && json_parse_loose(buf_slice(&j->answer), &doc) == 0) {
        attempt_job_named(a, yyjson_doc_get_root(doc));
        yyjson_doc_free(doc);
    }
    if (*charge != CHARGE_NOTHING && j->object.job.kind != JOB_NONE &&
        !((j->ordinary || a->stream) && chat_answer_usage(a->answer)->known)) {
        *charge = CHARGE_BOUND;
    }
    return a->reservation == NULL;
}

bool attempt_job_wait(struct attempt *a, void (*then)(struct attempt *a))
{
    a->job->then = then;
    return a->job->writing != NULL;
}
