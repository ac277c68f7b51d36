#include "node/pipeline/request/worker.h"

#include <string.h>

#include "base/check.h"
#include "node/pipeline/request/readiness.h"
#include "node/pipeline/request/record/origin.h"
#include "node/pipeline/request/req.h"
#include "node/policy/authorizer/authorizer.h"
#include "node/policy/guardrails/rules.h"

static void req_on_singleflight_idle(void *arg)
{
    req_worker_check_idle(arg);
}

static uint64_t req_last_erasure(void *w, struct slice team)
{
    return origin_last_erasure(w, team);
}

void req_worker_init(struct req_worker *w, const struct pipeline *pipeline, struct loop *l,
                     struct gov_worker *gov, struct upstream *u, uint64_t body_bytes_max)
{
    static const struct readiness_lease never_stale = {.until_ms = UINT64_MAX};

    memset(w, 0, sizeof *w);
    w->lease = &never_stale;
    w->pipeline = pipeline;
    w->loop = l;
    w->gov = gov;
    w->upstream = u;
    w->body_bytes_max = body_bytes_max;
    w->join_until_ms = loop_now_ms(l) + JOIN_WAIT_MS;
    rng_init_system(&w->rng);
    w->flights = (struct singleflight_worker){.loop = l,
                                              .upstream = u,
                                              .gov = gov,
                                              .on_idle = req_on_singleflight_idle,
                                              .arg = w,
                                              .last_erasure = req_last_erasure};
    w->key_memo = key_memo_new();
    record_ring_init(&w->records);
    records_out_init(&w->rows, l);
    list_init(&w->open);
    req_body_init_worker(w);
}

void req_worker_deinit(struct req_worker *w)
{
    ASSERT(w->n_open == 0);
    timer_stop(&w->trim_timer);
    for (size_t i = 0; i < DIALECT_N_; i++) {
        while (w->scans[i].n > 0) {
            chat_scan_free(req_spares_take(&w->scans[i]));
        }
        while (w->answers[i].n > 0) {
            chat_answer_free(req_spares_take(&w->answers[i]));
        }
    }
    guard_rules_scratch_free(w->scratch);
    key_memo_free(w->key_memo);
    authorizer_pool_free(w->authorizers);
    record_ring_deinit(&w->records);
    records_out_deinit(&w->rows);
}

void req_worker_check_idle(struct req_worker *w)
{
    void (*cb)(void *arg) = w->idle_cb;

    if (w->flights.n > 0) {
        return;
    }
    if (cb != NULL && w->n_open == 0 && w->n_drains == 0 && w->n_background == 0) {
        w->idle_cb = NULL;
        if (timer_is_running(&w->flights.sweep)) { /* It uses the parts that are now closed. */
            timer_stop(&w->flights.sweep);
        }
        records_out_flush(&w->rows);
        cb(w->idle_arg);
    }
}

void req_worker_drain(struct req_worker *w, void (*idle)(void *arg), void *arg)
{
    w->leaving = true;
    w->idle_cb = idle;
    w->idle_arg = arg;
    req_worker_check_idle(w);
}
