#include "node/pipeline/pipeline.h"

#include <string.h>

#include "base/check.h"
#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/attempt/failover/failover.h"
#include "node/pipeline/attempt/gate.h"
#include "node/pipeline/attempt/money/first_lease.h"
#include "node/pipeline/attempt/money/rate_limit.h"
#include "node/pipeline/attempt/prepare/memory.h"
#include "node/pipeline/attempt/prepare/parameters.h"
#include "node/pipeline/attempt/relay/cutoff.h"
#include "node/pipeline/request/offload/borrow.h"

/* STEP() appends one of the pipeline's own steps to @list. PHASE() appends the step of each filter
 * that has one for that phase. */
#define STEP(list, step)                \
    do {                                \
        ASSERT(n < PIPELINE_STEPS_MAX); \
        (list)[n++] = (step);           \
    } while (0)
#define PHASE(list, phase)                            \
    for (size_t i = 0; i < p->n_filters; i++) {       \
        if (p->filters[i]->phase.run != NULL) {       \
            STEP(list, p->filters[i]->phase);         \
            (list)[n - 1].name = p->filters[i]->name; \
        }                                             \
    }

static enum step_result pipeline_yield(struct req *r)
{
    return borrow_yield(r, req_resume);
}

static const struct req_step pipeline_yield_step = {"yield", .run = pipeline_yield};

/* Every request to an endpoint that needs a key. */
static void pipeline_build_request(struct pipeline *p)
{
    size_t n = 0;

    STEP(p->request_steps, req_auth_step);
    PHASE(p->request_steps, request);
    STEP(p->request_steps, endpoint_permission_step);
    STEP(p->request_steps, req_body_step);
    STEP(p->request_steps, endpoint_handler_step);
}

/* A model call. Its handler, call_start(), continues with these steps. */
static void pipeline_build_call(struct pipeline *p)
{
    size_t n = 0;

    STEP(p->call_steps, call_parse_step);
    STEP(p->call_steps, pipeline_yield_step);
    PHASE(p->call_steps, rewrite);
    STEP(p->call_steps, pipeline_yield_step);
    STEP(p->call_steps, call_authorize_step);
    PHASE(p->call_steps, access);
    STEP(p->call_steps, first_lease_step);
    STEP(p->call_steps, call_resolve_step);
    PHASE(p->call_steps, resolve);
    STEP(p->call_steps, call_route_step);
    STEP(p->call_steps, failover_step);
}

/* One attempt at one target. The failover step runs these for each candidate that it tries. */
static void pipeline_build_attempt(struct pipeline *p)
{
    size_t n = 0;

    STEP(p->attempt_steps, attempt_gate_step);
    PHASE(p->attempt_steps, target);
    STEP(p->attempt_steps, attempt_prepare_step);
    STEP(p->attempt_steps, attempt_translate_step);
    STEP(p->attempt_steps, attempt_parameters_step);
    STEP(p->attempt_steps, attempt_restrictions_step);
    STEP(p->attempt_steps, attempt_memory_step);
    STEP(p->attempt_steps, attempt_yield_step);
    STEP(p->attempt_steps, attempt_credential_step);
    STEP(p->attempt_steps, attempt_bound_step);
    STEP(p->attempt_steps, cutoff_step);
    STEP(p->attempt_steps, attempt_write_step);
    STEP(p->attempt_steps, attempt_yield_step);
    STEP(p->attempt_steps, attempt_limits_step);
    PHASE(p->attempt_steps, permitted);
    /* From here on budget is held, so no filter may wait. */
    STEP(p->attempt_steps, attempt_reserve_step);
    STEP(p->attempt_steps, attempt_write_again_step);
    STEP(p->attempt_steps, attempt_send_step);
}

void pipeline_init(struct pipeline *p, const struct endpoint *endpoints,
                   const struct filter *const *filters)
{
    memset(p, 0, sizeof *p);
    p->endpoints = endpoints;
    p->filters = filters;
    while (filters[p->n_filters] != NULL) {
        p->n_filters++;
    }
    for (const struct endpoint *e = endpoints; e->handler != NULL; e++) {
        ASSERT(e->permission == PERMISSION_PUBLIC ? e->handler->serve != NULL
                                                  : e->handler->run != NULL);
    }
    pipeline_build_request(p);
    pipeline_build_call(p);
    pipeline_build_attempt(p);
}
