/* Measures how long a request is deliberately held, and what it waits for longest. */
#include "node/pipeline/request/req.h"

enum step_result req_wait(struct req *r, enum req_wait_reason reason)
{
    static const char *const names[REQ_WAIT_N_] = {
        [REQ_WAIT_QUEUE] = "queue",          [REQ_WAIT_RATE_LIMIT] = "rate_limit",
        [REQ_WAIT_BUDGET] = "budget",        [REQ_WAIT_GUARDRAIL] = "guardrail",
        [REQ_WAIT_CACHE] = "cache",          [REQ_WAIT_RETRY] = "retry",
        [REQ_WAIT_AUTHORIZER] = "authorizer"};
    const uint64_t now_us = loop_now_us(r->worker->loop);
    struct req_waits *w = &r->log.waits;

    if (w->current != REQ_WAIT_NONE) {
        const uint64_t longest_us = w->longest != REQ_WAIT_NONE ? w->us[w->longest - 1] : 0;

        w->us[w->current - 1] += now_us - w->since_us;
        w->longest = w->us[w->current - 1] > longest_us ? w->current : w->longest;
        r->record->wait_us += now_us - w->since_us;
        r->record->wait_reason = names[w->longest];
        if (w->us[REQ_WAIT_QUEUE - 1] + w->us[REQ_WAIT_RATE_LIMIT - 1] +
                w->us[REQ_WAIT_BUDGET - 1] + w->us[REQ_WAIT_RETRY - 1] >=
            MARK_DELAY_US) {
            r->record->marks |= MARK_DELAYED;
        }
    }
    w->since_us = now_us;
    w->current = reason;
    return STEP_WAIT;
}
