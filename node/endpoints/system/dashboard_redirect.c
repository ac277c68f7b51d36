/* Leads a browser from a local gateway's address to the dashboard, which has another port. */
#include "node/pipeline/request/worker.h"

/* Any other admin address stays private, and a remote browser could not reach this one. */
static bool dashboard_redirect_accepts(const struct req_worker *w, const struct exchange_request *q)
{
    return slice_starts(headers_get(&q->headers, "accept"), SLICE("text/html")) &&
           headers_get(&q->headers, "x-forwarded-for").n +
                   headers_get(&q->headers, "forwarded").n ==
               0 &&
           slice_starts(slice_str(w->admin_url), SLICE("http://127.0.0.1:")) &&
           (slice_starts(q->authority, SLICE("127.0.0.1:")) ||
            slice_starts(q->authority, SLICE("localhost:")));
}

static void dashboard_redirect_serve(struct exchange *e, struct req_worker *w)
{
    struct headers h;

    headers_init(&h, exchange_arena(e));
    headers_add_str(&h, "location", w->admin_url);
    exchange_reply(e, 302, "text/plain", SLICE("The dashboard is on the admin port.\n"), &h);
}

const struct handler dashboard_redirect_handler = {
    .accepts = dashboard_redirect_accepts, .serve = dashboard_redirect_serve, .shares_path = true};
