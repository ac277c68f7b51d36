#include "node/endpoints/oauth/visit.h"

#include "base/crypto.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/text/split.h"
#include "node/gov/logins.h"
#include "node/gov/view/people/view_logins.h"
#include "raft/state/login/logins.h"

#define VISIT_COOKIE      "quorate-browser"
#define VISIT_ERROR_BYTES 4096

static void visit_free(struct visit *v)
{
    struct req_worker *w = v->worker;

    view_unref(v->view);
    mem_wipe(v->body.p, v->body.n);
    buf_deinit(&v->body);
    arena_deinit(&v->arena);
    mem_free(v);
    w->n_background--;
    req_worker_check_idle(w);
}

/* --- responses --- */

/* A visit that is answered is freed when its exchange closes. */
void visit_reply(struct visit *v, int status, const char *type, struct slice body)
{
    v->is_busy = false;
    v->run = NULL;
    if (v->exchange == NULL) {
        visit_free(v);
        return;
    }
    headers_add_str(&v->headers, "cache-control", "no-store");
    headers_add_str(&v->headers, "x-content-type-options", "nosniff");
    headers_add_str(&v->headers, "referrer-policy", "same-origin");
    if (status == 503) {
        headers_add_str(&v->headers, "retry-after", "1");
    }
    exchange_reply(v->exchange, status, type, body, &v->headers);
}

void visit_reply_json(struct visit *v, int status, struct buf *json)
{
    visit_reply(v, status, "application/json", buf_slice(json));
    buf_deinit(json);
}

void visit_redirect(struct visit *v, struct slice url)
{
    if (url.n == 0 || !header_value_ok(url)) {
        visit_refuse(v, 500, "server_error", "The address of the next step is not valid.");
        return;
    }
    headers_add(&v->headers, SLICE("location"), url);
    visit_reply(v, v->is_post ? 303 : 302, NULL, SLICE(""));
}

void visit_refuse(struct visit *v, int status, const char *error, const char *description)
{
    struct jsonw w;
    struct buf out;

    buf_init(&out, VISIT_ERROR_BYTES);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "error", error);
    jsonw_kstr(&w, "error_description", description);
    jsonw_obj_end(&w);
    visit_reply_json(v, status, &out);
}

/* --- the browser --- */

static bool visit_is_https(const struct visit *v)
{
    return slice_starts(slice_str(v->worker->public_url), SLICE("https:"));
}

/* The prefix keeps other hosts of the domain from setting the cookie. */
static const char *visit_cookie_name(const struct visit *v)
{
    return visit_is_https(v) ? "__Host-" VISIT_COOKIE : VISIT_COOKIE;
}

static struct slice visit_find_cookie(struct slice rest, struct slice name)
{
    while (rest.n > 0) {
        const struct slice pair = slice_trim(split_next(&rest, ';'));
        if (pair.n > name.n && slice_starts(pair, name) && pair.p[name.n] == '=') {
            return slice_of(pair.p + name.n + 1, pair.n - name.n - 1);
        }
    }
    return SLICE("");
}

/* HTTP/2 clients may send each cookie in a header of its own. */
struct slice visit_cookie(const struct visit *v, const char *name)
{
    const struct headers *h = &exchange_request(v->exchange)->headers;
    struct slice value = SLICE("");

    for (size_t i = 0; i < h->n && value.n == 0; i++) {
        if (slice_eq(h->v[i].name, SLICE("cookie"))) {
            value = visit_find_cookie(h->v[i].value, slice_str(name));
        }
    }
    return value;
}

void visit_set_cookie(struct visit *v, const char *name, struct slice value, const char *path)
{
    headers_add_str(&v->headers, "set-cookie",
                    arena_printf(&v->arena, "%s=%.*s; Path=%s; HttpOnly; SameSite=Lax%s", name,
                                 SLICE_FMT(value), path, visit_is_https(v) ? "; Secure" : ""));
}

static void visit_read_headers(struct visit *v, const struct headers *h)
{
    const struct slice secret = visit_cookie(v, visit_cookie_name(v));

    v->browser = secret.n > 0 ? oauth_pkce_challenge(secret, &v->arena) : SLICE("");
    v->is_foreign = v->is_post && headers_has(h, "origin") &&
                    !slice_ieq(headers_get(h, "origin"), slice_str(v->worker->public_url));
}

struct slice visit_browser(struct visit *v)
{
    if (v->browser.n == 0) {
        const struct slice secret = oauth_random(&v->arena);
        v->browser = oauth_pkce_challenge(secret, &v->arena);
        visit_set_cookie(v, visit_cookie_name(v), secret, "/");
    }
    return v->browser;
}

bool visit_is_from(struct visit *v, struct slice browser)
{
    return !v->is_foreign && browser.n > 0 && browser.n == v->browser.n &&
           crypto_equal(browser.p, v->browser.p, browser.n);
}

/* --- the request --- */

void visit_write_login(struct visit *v, struct gov_login *g)
{
    if (v->exchange != NULL) {
        g->address = arena_slice(&v->arena, exchange_request(v->exchange)->client_ip);
    }
    gov_login_write(v->worker->gov, g);
}

struct slice visit_param(const struct visit *v, const char *name)
{
    return url_params_get(&v->params, slice_str(name));
}

static bool visit_read_params(struct visit *v)
{
    const struct exchange_request *q = exchange_request(v->exchange);
    const bool is_json =
        slice_starts(headers_get(&q->headers, "content-type"), SLICE("application/json"));

    v->params = url_params_read(!v->is_post ? q->query
                                : is_json   ? SLICE("")
                                            : buf_slice(&v->body),
                                &v->arena);
    for (size_t i = 0; i < v->params.n; i++) {
        if (v->params.v[i].is_repeat) {
            return false;
        }
    }
    return true;
}

static void visit_on_request_end(struct exchange *e)
{
    struct visit *v = exchange_owner(e);
    struct view *view = gov_view(v->worker->gov);

    if (v->run == NULL) {
        return;
    }
    if (view == NULL) {
        visit_refuse(v, 503, "temporarily_unavailable",
                     "This node has not joined its cluster yet.");
    } else if (!visit_read_params(v)) {
        visit_refuse(v, 400, "invalid_request", "A parameter was sent more than once.");
    } else {
        v->view = view_ref(view);
        v->sealer = view_sealer(view, loop_cluster_ms(v->worker->loop), LOGIN_FLOW_MS);
        v->is_busy = true;
        v->run(v);
    }
}

static void visit_on_too_large(struct exchange *e)
{
    struct visit *v = exchange_owner(e);

    if (v->run != NULL) {
        visit_refuse(v, 413, "invalid_request", "The request body is too large.");
    }
}

static void visit_on_body(struct exchange *e, struct block *block, const char *p, size_t n)
{
    struct visit *v = exchange_owner(e);

    (void)block;
    buf_add(&v->body, p, n);
    if (v->body.full) {
        visit_on_too_large(e);
    }
}

static void visit_on_writable(struct exchange *e)
{
    (void)e;
}

static void visit_on_close(struct exchange *e, int status)
{
    struct visit *v = exchange_owner(e);

    (void)status;
    v->exchange = NULL;
    if (!v->is_busy) {
        visit_free(v);
    }
}

void visit_start(struct exchange *e, struct req_worker *w, void (*run)(struct visit *v))
{
    static const struct exchange_ops ops = {.on_body = visit_on_body,
                                            .on_request_end = visit_on_request_end,
                                            .on_body_too_large = visit_on_too_large,
                                            .on_writable = visit_on_writable,
                                            .on_close = visit_on_close};
    const struct exchange_request *q = exchange_request(e);
    struct visit *v = mem_zalloc(sizeof *v);

    *v = (struct visit){.exchange = e,
                        .worker = w,
                        .is_post = endpoint_method(q->method) == METHOD_POST,
                        .run = run};
    arena_init(&v->arena, NULL);
    buf_init(&v->body, VISIT_BODY_BYTES);
    headers_init(&v->headers, &v->arena);
    v->path = arena_slice(&v->arena, q->path);
    visit_read_headers(v, &q->headers);
    w->n_background++;
    exchange_accept(e, &ops, v);
}
