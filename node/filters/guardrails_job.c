/* The local checks of a large request. They skip the messages that are known to be clean, and move
 * to another thread if much is left. */
#include "base/body/bulk.h"
#include "node/filters/guardrails_i.h"
#include "node/pipeline/request/offload/pure_job.h"
#include "node/policy/guardrails/placeholder.h"

struct guardrails_job {
    struct pure_job job;
    struct guardrails_state *owner; /* Only for the worker. */
    void (*done)(struct guardrails_state *g);
    struct guard_context c; /* It points only into the job, the view and the node. */
    struct hs_scratch *scratch;
    struct inspect_unseen unseen;
    struct guardrails_result result;
};

static void job_restore(struct inspect_unseen *u, struct guardrails_result *result)
{
    if (result->status == 0 && result->edited.n > 0) {
        body_edit_restore(&u->edit, buf_slice(&result->edited), &result->body);
    }
}

static void job_on_thread(struct pure_job *job)
{
    struct guardrails_job *j = (struct guardrails_job *)job;

    body_hash(job->json, j->c.key);
    (void)inspect_unseen_init(&j->unseen, &j->c, job->json, SIZE_MAX);
    j->result.status = inspect_unseen_run(&j->unseen, &j->c, &j->result.edited, j->result.where);
}

static void job_on_done(void *job)
{
    struct guardrails_job *j = job;

    j->done(j->owner);
}

static void job_deinit(struct pure_job *job)
{
    struct guardrails_job *j = (struct guardrails_job *)job;

    inspect_unseen_deinit(&j->unseen);
    guard_rules_scratch_free(j->scratch);
    buf_deinit(&j->result.edited);
}

static void job_add_placeholders(struct guard_context *c, const struct guard_placeholder *p)
{
    if (p != NULL) {
        placeholder_add(c, p->name, p->value);
        job_add_placeholders(c, p->children[0]);
        job_add_placeholders(c, p->children[1]);
    }
}

/* The findings stay in the job's arena, so they must be recorded before it is released. */
static void job_take_result(struct guardrails_state *g, struct guardrails_result *ret)
{
    struct guardrails_job *j = g->job;
    const struct guard_context before = g->c;

    g->c = j->c;
    g->c.arena = before.arena;
    g->c.scratch = before.scratch;
    g->c.own = before.own;
    g->c.placeholders = before.placeholders;
    job_add_placeholders(&g->c, j->c.placeholders);
    *ret = j->result;
    buf_init(&j->result.edited, 0);
    job_restore(&j->unseen, ret);
}

static bool job_start(struct guardrails_state *g, struct body body,
                      void (*done)(struct guardrails_state *g), size_t body_bytes_max)
{
    static const struct pure_job_ops ops = {.run = job_on_thread, .deinit = job_deinit};
    struct req *r = g->call->req;
    struct guardrails_job *j = g->job = pure_job_new(&ops, sizeof *j, r, &body);

    j->owner = g;
    j->done = done;
    j->c = g->c;
    j->c.arena = &j->job.arena;
    j->c.scratch = &j->scratch;
    j->c.placeholders = NULL;
    /* The job does not hold the earlier view that this may point into. */
    j->c.own = g->c.own != NULL ? view_transform_find(r->view, r->caller.attribution.asked) : NULL;
    buf_init(&j->result.edited, body_bytes_max);
    return pure_job_start(&j->job, r, job_on_done, j);
}

/* Returns false if there is too much to do for a worker. */
static bool job_inspect_here(struct guardrails_state *g, struct body body,
                             struct guardrails_result *ret)
{
    struct inspect_unseen u;
    bool light;

    if (body_size(body) > THRESHOLD_SCAN_BYTES) {
        return false;
    }
    body_hash(body, g->c.key);
    light = inspect_unseen_init(&u, &g->c, body, THRESHOLD_PARSE_BYTES) <= THRESHOLD_PARSE_BYTES;
    if (light) {
        ret->status = inspect_unseen_run(&u, &g->c, &ret->edited, ret->where);
        job_restore(&u, ret);
    }
    inspect_unseen_deinit(&u);
    return light;
}

bool guardrails_job_inspect(struct guardrails_state *g, void (*done)(struct guardrails_state *g),
                            struct guardrails_result *ret)
{
    struct req *r = g->call->req;
    const struct body body = req_body(r);

    if (g->job == NULL) {
        if (!body_is_bulky(body)) {
            ret->status = inspect_request(&g->c, req_body_text(r), &ret->edited, ret->where);
            chunkq_add_copy(&ret->body, ret->edited.p, ret->status == 0 ? ret->edited.n : 0);
            return true;
        }
        if (job_inspect_here(g, body, ret)) {
            return true;
        }
        if (job_start(g, body, done, ret->edited.cap)) {
            return false;
        }
    }
    job_take_result(g, ret);
    body_adopt_hashes(body, g->job->job.json); /* The cache need not hash the body again. */
    return true;
}

void guardrails_job_release(struct guardrails_state *g)
{
    if (g->job != NULL) {
        pure_job_release(&g->job->job);
        g->job = NULL;
    }
}

void guardrails_job_with(struct guard_context *c, struct arena *a, void (*run)(void *arg),
                         void *arg)
{
    struct arena *const arena = c->arena;
    struct hs_scratch **const scratch = c->scratch, *own = NULL;

    c->arena = a;
    c->scratch = a != arena ? &own : scratch;
    run(arg);
    c->arena = arena;
    c->scratch = scratch;
    if (own != NULL) {
        guard_rules_scratch_free(own);
    }
}
