/* Counts an attempt's copies of a large body. They have their own hold, because an attempt can
 * outlive its request. */
#include "node/pipeline/attempt/prepare/memory.h"

#include "node/pipeline/attempt/attempt.h"
#include "node/pipeline/request/body_memory.h"

struct attempt_memory {
    struct body_hold hold;
    struct req_worker *worker;
};

static void attempt_memory_end(void *state)
{
    struct attempt_memory *m = state;

    body_hold_release(&m->hold, m->worker);
}

static const struct response_filter attempt_memory_filter = {.end = attempt_memory_end};

static enum step_result attempt_memory(struct attempt *a)
{
    struct attempt_memory *m;
    struct errmsg err;
    uint64_t bytes;
    int rv;

    if (a->req->body.counted == 0) {
        return STEP_NEXT;
    }
    bytes = a->arena.used_bytes + attempt_translation_bytes(a) + a->translation.own_body.n_bytes;
    if (a->provider == NULL || a->candidate.provider->form != VIEW_FORM_OWN ||
        a->api->writes_early) {
        bytes += a->translation.body->n_bytes; /* Sending copies it once more. */
    }
    if (bytes <= BODY_SMALL_BYTES) {
        return STEP_NEXT;
    }
    m = response_filter_add(a, &attempt_memory_filter, sizeof *m);
    m->worker = a->worker;
    body_hold_init(&m->hold, a->req);
    rv = body_hold_grow(&m->hold, bytes, &err);
    if (rv != 0) {
        a->call->last_error = body_hold_error(rv, arena_strdup(a->req->arena, slice_str(err.text)));
    }
    return rv == 0 ? STEP_NEXT : STEP_REFUSED;
}

const struct attempt_step attempt_memory_step = {"memory", .run = attempt_memory};

void attempt_memory_forget(struct attempt *a)
{
    struct attempt_memory *m = response_filter_state(a, &attempt_memory_filter);

    if (m != NULL) {
        body_hold_release(&m->hold, m->worker);
        body_hold_set(&m->hold, a->arena.used_bytes + attempt_translation_bytes(a));
    }
}
