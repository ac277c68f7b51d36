/* Clients of Langfuse and Phoenix build links to a web interface from their base URL, which is the
 * gateway's. The links are redirected to the dashboard, which authenticates the reader. */
#include "base/crypto.h"
#include "base/http/url.h"
#include "base/text/percent.h"
#include "base/text/split.h"
#include "node/pipeline/request/worker.h"
#include "node/telemetry/formats/phoenix/phoenix.h"
#include "node/telemetry/formats/url_params.h"

#define LINK_BYTES_MAX 8192

static struct slice link_segment(struct slice *path)
{
    struct slice segment = *path;

    if (scan_token(path, '/', path->n, &segment) != 0) {
        segment = *path;
        *path = SLICE("");
    }
    return segment;
}

static void link_redirect(struct exchange *e, struct buf *url)
{
    struct arena *a = exchange_arena(e);
    struct headers h;

    headers_init(&h, a);
    headers_add_static(&h, SLICE("location"), arena_slice(a, buf_slice(url)));
    buf_deinit(url);
    exchange_reply(e, 302, NULL, SLICE(""), &h);
}

static void link_serve(struct exchange *e, struct req_worker *w)
{
    const struct exchange_request *q = exchange_request(e);
    struct slice path = slice_of(q->path.p + strlen("/project/"), q->path.n - strlen("/project/"));
    const struct slice team = link_segment(&path);
    const struct slice screen = link_segment(&path);
    const struct slice id = link_segment(&path);
    const struct slice part = link_segment(&path);
    struct arena *a = exchange_arena(e);
    const struct url_params params = url_params_read(q->query, a);
    struct buf url;

    buf_init(&url, LINK_BYTES_MAX);
    buf_add_str(&url, url_reachable(w->admin_url, q->authority, exchange_arena(e)));
    if (slice_eq(screen, SLICE("experiments"))) {
        buf_add_str(&url, "/ui/#/experiments/");
        percent_encode(&url, url_params_get(&params, SLICE("baseline")), "-._");
    } else {
        buf_printf(&url, "/ui/#/%.*s/", SLICE_FMT(screen));
        percent_encode(&url, percent_decode(a, id), "-._");
    }
    buf_add_str(&url, "?team=");
    percent_encode(&url, percent_decode(a, team), "-._");
    if (slice_eq(screen, SLICE("datasets")) && path.n > 0 &&
        (slice_eq(part, SLICE("runs")) || slice_eq(part, SLICE("items")))) {
        buf_add_str(&url, slice_eq(part, SLICE("runs")) ? "&compare=" : "&item=");
        percent_encode(&url, percent_decode(a, path), "-._");
    }
    if (slice_eq(screen, SLICE("traces")) && url_params_get(&params, SLICE("observation")).n > 0) {
        buf_add_str(&url, "&span=");
        percent_encode(&url, url_params_get(&params, SLICE("observation")), "-._");
    }
    link_redirect(e, &url);
}

static void link_serve_phoenix(struct exchange *e, struct req_worker *w)
{
    const struct exchange_request *q = exchange_request(e);
    const size_t prefix = strlen("/redirects/");
    struct slice path = slice_of(q->path.p + prefix, q->path.n - prefix);
    const struct slice kind = link_segment(&path);
    const struct slice screen = slice_eq(kind, SLICE("spans")) ? SLICE("requests") : kind;
    struct buf url;

    buf_init(&url, LINK_BYTES_MAX);
    buf_add_str(&url, url_reachable(w->admin_url, q->authority, exchange_arena(e)));
    buf_printf(&url, "/ui/#/%.*s/", SLICE_FMT(screen));
    percent_encode(&url, percent_decode(exchange_arena(e), link_segment(&path)), "-._");
    link_redirect(e, &url);
}

/* Serves datasets/ID/examples, datasets/ID/experiments and datasets/ID/compare?experimentId=ID. */
static void link_serve_phoenix_dataset(struct exchange *e, struct req_worker *w)
{
    const struct exchange_request *q = exchange_request(e);
    const size_t prefix = strlen("/datasets/");
    struct slice path = slice_of(q->path.p + prefix, q->path.n - prefix), query = q->query;
    const struct slice id = link_segment(&path);
    const char *joint = "?compare=";
    struct arena *a = exchange_arena(e);
    struct buf url;

    buf_init(&url, LINK_BYTES_MAX);
    buf_add_str(&url, url_reachable(w->admin_url, q->authority, exchange_arena(e)));
    buf_add_str(&url, "/ui/#/datasets/");
    percent_encode(&url, phoenix_read_id(percent_decode(a, id), "Dataset", a), "-._");
    while (query.n > 0) {
        struct slice value = split_next(&query, '&');

        if (slice_eq(split_next(&value, '='), SLICE("experimentId"))) {
            buf_add_str(&url, joint);
            percent_encode(&url, phoenix_read_id(percent_decode(a, value), "Experiment", a), "-._");
            joint = ",";
        }
    }
    if (slice_eq(path, SLICE("examples")) && joint[0] == '?') {
        buf_add_str(&url, "?compare=none");
    }
    link_redirect(e, &url);
}

const struct handler phoenix_dataset_link_handler = {.serve = link_serve_phoenix_dataset,
                                                     .shares_path = true};
const struct handler langfuse_link_handler = {.serve = link_serve, .shares_path = true};
const struct handler phoenix_link_handler = {.serve = link_serve_phoenix, .shares_path = true};
