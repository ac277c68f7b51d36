/* Endpoints that need no key: health checks and OPTIONS. */
#include "node/pipeline/request/readiness.h"
#include "node/pipeline/request/worker.h"

/* Replies with 405 and returns false unless the method is GET or HEAD. */
static bool health_check_method(struct exchange *e)
{
    struct headers h;

    if ((endpoint_method(exchange_request(e)->method) & (METHOD_GET | METHOD_HEAD)) != 0) {
        return true;
    }
    headers_init(&h, exchange_arena(e));
    headers_add_static(&h, SLICE("allow"), SLICE("GET, HEAD, OPTIONS"));
    exchange_reply(e, 405, "application/json", SLICE("{\"status\":\"use GET\"}\n"), &h);
    return false;
}

static void health_live(struct exchange *e, struct req_worker *w)
{
    (void)w;
    if (health_check_method(e)) {
        exchange_reply(e, 200, "application/json", SLICE("{\"status\":\"ok\"}\n"), NULL);
    }
}

const struct handler healthz_handler = {.serve = health_live};

/* With `?quorum=1` a node without a leader is not ready. Such a node still serves, but under a
 * budget only as far as its credit goes. */
static void health_ready(struct exchange *e, struct req_worker *w)
{
    const enum readiness r = readiness_of(w, exchange_request(e)->query);
    struct buf body;

    if (!health_check_method(e)) {
        return;
    }
    buf_init(&body, 1024);
    readiness_write(&body, readiness_status(r), r);
    exchange_reply(e, r == READINESS_READY ? 200 : 503, "application/json", buf_slice(&body), NULL);
    buf_deinit(&body);
}

const struct handler readyz_handler = {.serve = health_ready};

/* LiteLLM's clients compare these bodies. */
static void health_litellm(struct exchange *e, struct req_worker *w)
{
    const struct exchange_request *q = exchange_request(e);

    if (!slice_ends(q->path, SLICE("/readiness"))) {
        exchange_reply(e, 200, "application/json", SLICE("\"I'm alive!\""), NULL);
    } else if (readiness_of(w, q->query) == READINESS_READY) {
        exchange_reply(e, 200, "application/json",
                       SLICE("{\"status\":\"healthy\",\"db\":\"connected\"}"), NULL);
    } else {
        health_ready(e, w);
    }
}

const struct handler litellm_health_handler = {.serve = health_litellm};

static void health_probe(struct exchange *e, struct req_worker *w)
{
    (void)w;
    exchange_reply(e, 200, NULL, SLICE(""), NULL);
}

const struct handler probe_handler = {.serve = health_probe, .shares_path = true};

/* Every path gets a 204, because this is HAProxy's default health check. Allow names POST for the
 * model APIs, which are the rows with a dialect of their own. */
static void health_options(struct exchange *e, struct req_worker *w)
{
    struct endpoint_match m;
    struct headers h;
    bool post;

    endpoint_find(w, exchange_request(e), METHOD_POST, &m);
    post =
        m.endpoint != NULL && m.endpoint->handler->has_dialect && !m.endpoint->handler->shares_path;
    headers_init(&h, exchange_arena(e));
    headers_add_static(&h, SLICE("allow"),
                       post ? SLICE("POST, OPTIONS") : SLICE("GET, HEAD, OPTIONS"));
    exchange_reply(e, 204, NULL, SLICE(""), &h);
}

const struct handler options_handler = {.serve = health_options, .shares_path = true};
