#include "node/mcp/ask.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/log.h"

#define QUOTE_BYTES_MAX 120
#define PARSE_WAIT_MS   5

static void ask_stop(struct mcp_ask *a)
{
    mcp_remote_free(a->remote);
    a->remote = NULL;
    timer_stop(&a->deadline);
}

void mcp_note_health(const struct mcp_link *link, const struct mcp_failure *hang)
{
    const struct view_mcp_server *s = link->server;

    if (!view_mcp_breaker_set(s->health, hang != NULL, loop_now_us(link->loop))) {
        return;
    }
    if (hang != NULL) {
        LOG_WARN("an MCP server does not respond: its circuit breaker is open",
                 LOG_SLICE("server", s->link.name), LOG_STR("why", hang->why));
    } else {
        LOG_INFO("the circuit breaker of an MCP server is closed",
                 LOG_SLICE("server", s->link.name));
    }
}

/* A failure that comes quickly delays nobody, so only waiting in vain opens the breaker. */
static void ask_note_health(const struct mcp_ask *a)
{
    const enum mcp_failure_kind kind = a->failure.kind;
    const bool is_down =
        kind == MCP_FAILURE_TIMEOUT || kind == MCP_FAILURE_UNREACHABLE || a->status >= 500;

    if (is_down && loop_now_ms(a->link.loop) - a->started_ms >= mcp_patience_ms(a->link.server)) {
        mcp_note_health(&a->link, &a->failure);
    } else if (a->request.kind == MCP_REQUEST) {
        mcp_note_health(&a->link, NULL);
    }
}

static void ask_finish(struct mcp_ask *a)
{
    ask_stop(a);
    ask_note_health(a);
    a->reply = a->first != NULL && a->failure.kind == MCP_FAILURE_NONE ? &a->first->message : NULL;
    a->done(a);
}

static void ask_on_deadline(struct timer *t)
{
    struct mcp_ask *a = CONTAINER_OF(t, struct mcp_ask, deadline);

    if (a->waits) {
        timer_start(t, PARSE_WAIT_MS);
        return;
    }
    mcp_failure_set(&a->failure, MCP_FAILURE_TIMEOUT, "it did not respond within its list_timeout");
    ask_finish(a);
}

static void ask_on_news(struct mcp_remote *m);

static void ask_send(struct mcp_ask *a)
{
    const struct slice version = a->link.binding.version;
    struct headers h;
    struct buf body;

    headers_init(&h, &a->arena);
    buf_init(&body, MCP_MESSAGE_BYTES_MAX);
    if (a->message.n > 0) {
        mcp_message_write(&a->request, &body);
    }
    if (version.n > 0 && !mcp_version_has_sessions(version)) {
        mcp_headers_add(&a->request, &h);
    }
    mcp_remote_free(a->remote);
    a->remote = mcp_remote_start(
        &a->link,
        &(struct mcp_request){.method = a->message.n > 0 ? "POST" : "DELETE",
                              .body = buf_slice(&body),
                              .headers = &h,
                              .silence_ms = 2 * a->link.server->spec.list_timeout_ms,
                              .repeatable = true,
                              .opens = a->request.kind == MCP_REQUEST},
        ask_on_news, a);
    buf_deinit(&body);
}

/* --- lists --- */

/* Each page gets an id of its own, because a session must not use one twice. */
static bool ask_next_page(struct mcp_ask *a, yyjson_mut_val *cursor)
{
    struct mcp_message *q = &a->request;
    uint8_t hash[SHA256_BYTES];
    char id[24] = "quorate-";

    crypto_sha256(mcp_text(cursor), hash);
    if (strmap_put(&a->cursors, slice_of((const char *)hash, sizeof hash), a) != NULL ||
        a->cursors.n_live >= MCP_LIST_PAGES_MAX) {
        mcp_failure_set(&a->failure, MCP_FAILURE_BAD_RESPONSE,
                        "its list does not end: a cursor repeats, or there are over %d pages",
                        MCP_LIST_PAGES_MAX);
        return false;
    }
    base62_random(id + strlen(id), 12);
    mcp_set_text(q, q->id, slice_str(id));
    mcp_put(q, q->params, "cursor", yyjson_mut_val_mut_copy(q->doc, cursor));
    ask_send(a);
    return true;
}

/* Returns true if another page has been requested. */
static bool ask_take_page(struct mcp_ask *a, struct mcp_event *e)
{
    struct mcp_message *all = &a->first->message;
    yyjson_mut_val *page = mcp_get(e->message.result, a->member);
    yyjson_mut_val *items = mcp_get(all->result, a->member);
    yyjson_mut_val *cursor = mcp_get(e->message.result, "nextCursor");
    yyjson_mut_arr_iter iter = yyjson_mut_arr_iter_with(page);

    a->bytes += e->data.n;
    if (!yyjson_mut_is_arr(page)) {
        mcp_failure_set(&a->failure, MCP_FAILURE_BAD_RESPONSE, "its list lacks \"%s\"", a->member);
        return false;
    }
    for (yyjson_mut_val *item; e != a->first && (item = yyjson_mut_arr_iter_next(&iter)) != NULL;) {
        (void)yyjson_mut_arr_append(items, yyjson_mut_val_mut_copy(all->doc, item));
    }
    if (yyjson_mut_arr_size(items) > MCP_LIST_ITEMS_MAX || a->bytes > MCP_MESSAGE_BYTES_MAX) {
        mcp_failure_set(&a->failure, MCP_FAILURE_BAD_RESPONSE,
                        "its list has more than %d items or 16 MiB", MCP_LIST_ITEMS_MAX);
        return false;
    }
    return yyjson_mut_is_str(cursor) && a->request.kind == MCP_REQUEST && ask_next_page(a, cursor);
}

/* --- the response --- */

static void ask_note_error(struct mcp_ask *a, const struct mcp_message *m)
{
    struct slice text = mcp_text(mcp_get(m->error, "message"));

    a->error = mcp_message_error(m);
    text.n = !mcp_is_printable(text) ? 0 : text.n < QUOTE_BYTES_MAX ? text.n : QUOTE_BYTES_MAX;
    if (a->error == MCP_METHOD_NOT_FOUND) { /* Servers without prompts say so: it is routine. */
        a->failure = (struct mcp_failure){MCP_FAILURE_BAD_RESPONSE, "it lacks the method"};
    }
    mcp_failure_set(&a->failure, MCP_FAILURE_BAD_RESPONSE, "it returned the error %lld (%.*s)",
                    (long long)a->error, SLICE_FMT(text));
}

static void ask_on_response(struct mcp_ask *a, struct mcp_event *e)
{
    bool continues = false;

    if (a->first == NULL) {
        a->first = e;
    }
    if (e->message.error != NULL) {
        ask_note_error(a, &e->message);
    } else if (a->member != NULL) {
        continues = ask_take_page(a, e);
    }
    if (e != a->first) {
        mcp_event_free(e);
    }
    if (!continues) {
        ask_finish(a);
    }
}

static bool ask_must_wait(struct mcp_ask *a)
{
    struct mcp_event *e = mcp_remote_peek(a->remote);

    a->waits =
        a->waits || (a->defer_parse != NULL && e != NULL && !e->parsed && a->defer_parse(a, e));
    return a->waits;
}

static void ask_on_news(struct mcp_remote *m)
{
    struct mcp_ask *a = m->owner;
    struct mcp_event *e;

    a->status = m->status;
    if (m->link.binding.generation != a->link.binding.generation) {
        a->link.binding = mcp_binding_copy(&m->link.binding, &a->arena);
    }
    if (m->session.n + m->cookie.n > 0 && a->opened.session.n + a->opened.cookie.n == 0) {
        a->opened.cookie = arena_slice(&a->arena, m->cookie);
        a->opened.session = arena_slice(&a->arena, m->session);
        a->opened.address = arena_slice(&a->arena, m->address);
    }
    while (!ask_must_wait(a) && (e = mcp_remote_next(m)) != NULL) {
        if (e->message.kind == MCP_RESPONSE) {
            ask_on_response(a, e);
            return;
        }
        mcp_event_free(e);
    }
    if (a->waits || !m->ended) {
        return;
    }
    a->failure = m->failure;
    if (m->status >= 300 || a->request.kind == MCP_REQUEST) {
        mcp_failure_set(&a->failure, MCP_FAILURE_BAD_RESPONSE,
                        "it returned status %d without a JSON-RPC response", m->status);
    }
    ask_finish(a);
}

void mcp_ask_start(struct mcp_ask *a)
{
    a->started = true;
    a->started_ms = loop_now_ms(a->link.loop);
    arena_init(&a->arena, loop_arena_pool(a->link.loop));
    strmap_init(&a->cursors);
    if (a->message.n > 0) {
        struct errmsg err;
        /* A client's part of it can exceed a limit. It is then sent as it is, for one page. */
        (void)mcp_message_parse(a->message, &a->request, &err);
    }
    timer_init(&a->deadline, a->link.loop, ask_on_deadline);
    timer_start(&a->deadline, a->link.server->spec.list_timeout_ms);
    ask_send(a);
}

void mcp_ask_resume(struct mcp_ask *a)
{
    if (a->waits) {
        a->waits = false;
        ask_on_news(a->remote);
    }
}

void mcp_ask_end(struct mcp_ask *a)
{
    if (!a->started) {
        return;
    }
    ask_stop(a);
    mcp_event_free(a->first);
    mcp_message_deinit(&a->request);
    strmap_deinit(&a->cursors);
    arena_deinit(&a->arena);
    *a = (struct mcp_ask){.link = a->link, .done = a->done, .owner = a->owner};
}

struct mcp_binding mcp_ask_binding(const struct mcp_ask *a)
{
    struct mcp_binding b = a->opened;

    b.server = a->link.server->link.name;
    b.url_hash = a->link.server->url_hash;
    b.version = mcp_text(mcp_get(a->reply != NULL ? a->reply->result : NULL, "protocolVersion"));
    return b;
}

bool mcp_ask_was_misunderstood(const struct mcp_ask *a)
{
    return a->failure.kind == MCP_FAILURE_BAD_RESPONSE &&
           (a->status == 400 || (a->status < 500 && a->status != 429 && a->error != 0));
}
