/* Requests that come while a node starts wait until it has joined: load balancers that do not look
 * at /readyz, and clients that know all nodes, send some as soon as the port is open. */
#include "base/limits.h"
#include "node/pipeline/request/req.h"

enum step_next req_join_wait(struct req *r)
{
    struct req_worker *w = r->worker;
    uint64_t now_ms = loop_now_ms(w->loop);

    if (now_ms < w->join_until_ms) {
        timer_start(&r->deadline, w->join_until_ms - now_ms);
        return STEP_WAIT;
    }
    (void)req_fail(r, 503, "overloaded", "This node has not joined its cluster yet.");
    r->error.retry_after_s = 1;
    r->error.should_retry = 1;
    return STEP_REFUSED;
}

void req_worker_joined(struct req_worker *w)
{
    LIST_EACH_SAFE (it, &w->open) {
        struct req *r = LIST_ENTRY(it, struct req, link);
        if (r->step->run == req_auth) {
            req_resume(r, STEP_AGAIN);
        }
    }
}

enum step_next req_join_body(struct req *r)
{
    for (const struct chunk *c = r->body.first; c != NULL && !r->body_bad && r->pass == NULL;
         c = c->next) {
        r->body_bad = chat_scan_feed(r->scan, c->p, c->n) != 0;
    }
    return r->body_done || r->body_bad ? STEP_AGAIN : STEP_WAIT; /* on_body, on_request_end */
}
