#include "node/prices/download.h"

#include "base/check.h"
#include "base/prices/prices.h"
#include "base/thread.h"
#include "node/http/client/fetch.h"

#define DOWNLOAD_BYTES_MAX  (64u << 20)
#define DOWNLOAD_CONNECT_MS 10000
#define DOWNLOAD_TOTAL_MS   120000
#define DOWNLOAD_POLL_MS    100

struct download_transfer {
    struct download *owner;
    struct loop *loop;
    struct fetch *fetch;
    struct timer poll; /* Looks for a cancellation. */
    struct buf body;
    bool is_waiting;
};

/* --- the transfer --- */

static void download_wake(void *arg)
{
    struct download_transfer *t = arg;

    t->is_waiting = false;
    loop_stop(t->loop);
}

static void download_wait(struct download_transfer *t)
{
    while (t->is_waiting) {
        loop_run(t->loop);
    }
}

static void download_on_head(struct fetch *f, int status, const struct headers *h)
{
    struct download_transfer *t = fetch_owner(f);

    (void)h;
    if (status != 200) {
        errmsg_set(&t->owner->err, "the server responded with status %d%s", status,
                   status / 100 == 3 ? "; redirects are not followed" : "");
        fetch_cancel(f);
        download_wake(t);
    }
}

static void download_on_body(struct fetch *f, struct block *block, const char *p, size_t n)
{
    struct download_transfer *t = fetch_owner(f);

    (void)block;
    buf_add(&t->body, p, n);
    if (t->body.full) {
        errmsg_set(&t->owner->err, "the list is larger than %u MiB", DOWNLOAD_BYTES_MAX >> 20);
        fetch_cancel(f);
        download_wake(t);
    }
}

static void download_on_end(struct fetch *f)
{
    download_wake(fetch_owner(f));
}

static void download_on_fail(struct fetch *f, const struct fetch_failure *why)
{
    struct download_transfer *t = fetch_owner(f);

    errmsg_set(&t->owner->err, "%s", why->why);
    download_wake(t);
}

static const struct fetch_ops download_ops = {.on_head = download_on_head,
                                              .on_body = download_on_body,
                                              .on_end = download_on_end,
                                              .on_fail = download_on_fail};

static void download_on_poll(struct timer *timer)
{
    struct download_transfer *t = CONTAINER_OF(timer, struct download_transfer, poll);

    if (t->is_waiting && atomic_load(&t->owner->cancel)) {
        errmsg_set(&t->owner->err, "the download was cancelled");
        fetch_cancel(t->fetch);
        download_wake(t);
    } else {
        timer_start(timer, DOWNLOAD_POLL_MS);
    }
}

static void download_fetch(struct download_transfer *t, const struct url *url, struct tls_ctx *tls)
{
    struct download *d = t->owner;
    struct upstream *upstream = upstream_new(t->loop);
    struct headers h;
    const struct fetch_request q = {
        .origin = {.https = url->https,
                   .host = url->host,
                   .port = url->port,
                   .tls = tls,
                   .allow_private = d->feed.allow_private},
        .method = SLICE("GET"),
        .target = slice_str(url->path[0] != 0 ? url->path : "/"),
        .headers = &h,
        .timeouts = {.connect_ms = DOWNLOAD_CONNECT_MS, .total_ms = DOWNLOAD_TOTAL_MS}};

    headers_init(&h, d->arena);
    headers_add_str(&h, "user-agent", "quorate");
    headers_add_str(&h, "accept-encoding", "identity");
    timer_init(&t->poll, t->loop, download_on_poll);
    timer_start(&t->poll, DOWNLOAD_POLL_MS);
    t->is_waiting = true;
    t->fetch = fetch_start(upstream, &q, &download_ops, t);
    download_wait(t);
    timer_stop(&t->poll);
    t->is_waiting = true;
    upstream_close(upstream, download_wake, t);
    download_wait(t);
}

/* --- the conversion --- */

/* Writes the spec as the admin API stores it, so that an unchanged list is recognized. */
static int download_add_list(struct download *d, yyjson_val *resource)
{
    struct cmd_resource_op *op = &d->lists[d->n_lists++];
    struct spec parsed;
    struct jsonw w;
    struct buf spec;

    buf_init(&spec, 2 * SPEC_BYTES_MAX);
    jsonw_init(&w, &spec);
    spec_write(&w, yyjson_obj_get(resource, "spec"));
    *op = (struct cmd_resource_op){
        .kind = KIND_PRICELIST,
        .name = arena_slice(d->arena, json_slice(yyjson_obj_get(resource, "name"))),
        .spec = arena_slice(d->arena, buf_slice(&spec)),
        .expect_revision = -1};
    buf_deinit(&spec);
    return spec_parse_new(op->kind, op->name, op->spec, d->arena, &parsed, &d->err);
}

static void download_convert(struct download *d, struct slice json)
{
    char today[CIVIL_TEXT_BYTES];
    struct prices_count count;
    yyjson_doc *doc = NULL;
    struct buf resources;

    civil_text(clock_wall_ms(clock_system()), today);
    today[sizeof "2026-01-15" - 1] = 0;
    if (slice_starts(json, SLICE("\xef\xbb\xbf"))) {
        json = slice_of(json.p + 3, json.n - 3);
    }
    buf_init(&resources, DOWNLOAD_BYTES_MAX);
    if (prices_parse(json, today, d->level, &resources, &count, &d->err) == 0 &&
        json_parse_raw_numbers(buf_slice(&resources), &doc, &d->err) == 0) {
        yyjson_val *root = yyjson_doc_get_root(doc), *resource;
        size_t i, n;
        d->omitted = count.omitted;
        d->unknown = arena_slice(d->arena, slice_str(count.unknown));
        d->lists = arena_zalloc(d->arena, yyjson_arr_size(root) * sizeof *d->lists);
        yyjson_arr_foreach(root, i, n, resource)
        {
            if (download_add_list(d, resource) != 0) {
                break;
            }
        }
    }
    yyjson_doc_free(doc);
    buf_deinit(&resources);
}

static void download_run(void *arg)
{
    struct download *d = arg;
    struct download_transfer t = {.owner = d, .loop = loop_new(clock_system())};
    struct tls_ctx *tls = NULL;
    struct url url;

    buf_init(&t.body, DOWNLOAD_BYTES_MAX);
    if (url_parse(d->feed.url, &url, &d->err) == 0 &&
        (d->feed.ca.n == 0 || tls_ctx_trusting(d->feed.ca, &tls, &d->err) == 0)) {
        download_fetch(&t, &url, tls);
    }
    tls_ctx_unref(tls);
    loop_free(t.loop);
    if (d->err.text[0] == 0) {
        download_convert(d, t.body.n > 0 ? buf_slice(&t.body) : SLICE(""));
    }
    buf_deinit(&t.body);
    mailbox_send(d->reply, &d->done);
}

void download_start(struct download *d)
{
    const int rv = thread_start(&d->thread, "prices", download_run, d);

    ASSERT(rv == 0);
}
