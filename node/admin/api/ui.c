#include "node/admin/api/ui.h"

#include "base/slice.h"
#include "node/http/server/exchange.h"

/* Forbids other origins, inline code and framing. */
#define UI_POLICY                                                                                \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "            \
    "font-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors " \
    "'none'"

static const struct ui_file *ui_find(struct slice path)
{
    for (size_t i = 0; i < ui_files_n; i++) {
        if (slice_eq(path, slice_str(ui_files[i].path))) {
            return &ui_files[i];
        }
    }
    return NULL;
}

/* Returns whether If-None-Match lists the file's ETag. */
static bool ui_etag_matches(const struct exchange_request *q, const struct ui_file *f)
{
    struct slice known = headers_get(&q->headers, "if-none-match"), etag = slice_str(f->etag);

    for (; known.n >= etag.n; known = slice_of(known.p + 1, known.n - 1)) {
        if (slice_starts(known, etag)) {
            return true;
        }
    }
    return false;
}

static void ui_send(struct exchange *e, const struct ui_file *f)
{
    struct headers h;

    headers_init(&h, exchange_arena(e));
    headers_add_str(&h, "etag", f->etag);
    headers_add_str(&h, "cache-control", "no-cache"); /* Cached, but revalidated. */
    headers_add_str(&h, "content-security-policy", UI_POLICY);
    headers_add_str(&h, "x-content-type-options", "nosniff");
    headers_add_str(&h, "referrer-policy", "no-referrer");
    if (ui_etag_matches(exchange_request(e), f)) {
        exchange_reply(e, 304, NULL, SLICE(""), &h);
        return;
    }
    headers_add_str(&h, "content-encoding", "gzip");
    exchange_reply(e, 200, f->type, slice_of((const char *)f->p, f->n), &h);
}

bool ui_serve(struct exchange *e)
{
    const struct exchange_request *q = exchange_request(e);
    const struct ui_file *f = ui_find(q->path);
    struct headers h;

    if (f == NULL && (slice_eq(q->path, SLICE("/")) || slice_eq(q->path, SLICE("/ui"))) &&
        (slice_eq(q->method, SLICE("GET")) || slice_eq(q->method, SLICE("HEAD")))) {
        headers_init(&h, exchange_arena(e));
        headers_add_str(&h, "location", "/ui/");
        exchange_reply(e, 302, "text/plain", SLICE("The dashboard is at /ui/.\n"), &h);
        return true;
    }
    if (f != NULL) {
        ui_send(e, f);
    }
    return f != NULL;
}
