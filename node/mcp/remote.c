#include "node/mcp/remote.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/net/listener.h"
#include "base/net/wakeup.h"
#include "node/http/client/fetch_memory.h"
#include "node/mcp/connect.h"
#include "node/mcp/cookie.h"
#include "node/mcp/redirect.h"

#define WAITING_BYTES_MAX  (256u << 10)
#define EVENT_ID_BYTES_MAX 2048
#define TOKEN_WAIT_MS      5000
#define CONNECTS_MAX       2 /* The session that the first finds may be lost as well. */
#define REDIRECTS_MAX      5
#define REFUSAL_BYTES_MAX  1024
#define SECRET_BYTES_MIN   8 /* A shorter credential would be found in responses by chance. */

void mcp_failure_set(struct mcp_failure *f, enum mcp_failure_kind kind, const char *fmt, ...)
{
    va_list ap;

    if (f->kind != MCP_FAILURE_NONE) {
        return;
    }
    if (kind != MCP_FAILURE_LOGIN) {
        metric_inc(METRIC_mcp_server_failures_total);
    }
    f->kind = kind;
    va_start(ap, fmt);
    (void)vsnprintf(f->why, sizeof f->why, fmt, ap);
    va_end(ap);
}

struct mcp_link mcp_link_copy(const struct mcp_link *link, struct arena *a)
{
    struct mcp_link copy = *link;

    copy.binding = mcp_binding_copy(&link->binding, a);
    copy.audience = arena_slice(a, link->audience);
    if (link->caller != NULL) {
        struct headers *h = arena_alloc(a, sizeof *h);
        headers_init(h, a);
        headers_copy(h, link->caller);
        copy.caller = h;
    }
    if (link->user != NULL) {
        struct mcp_user *u = copy.user = arena_dup(a, link->user, sizeof *u);
        u->id = (struct mcp_login_id){arena_slice(a, u->id.realm), arena_slice(a, u->id.user),
                                      arena_slice(a, u->id.server)};
        u->token = arena_slice(a, u->token);
        u->arena = a;
    }
    if (link->session != NULL) {
        const struct mcp_session *s = link->session;
        const struct mcp_session own = {.version = arena_slice(a, s->version),
                                        .opens_urls = s->opens_urls,
                                        .client = arena_slice(a, s->client),
                                        .key = s->key};
        copy.session = arena_dup(a, &own, sizeof own);
    }
    return copy;
}

static void remote_on_task(struct loop_task *t)
{
    struct mcp_remote *m = CONTAINER_OF(t, struct mcp_remote, news);

    m->on_news(m);
}

/* Waiting for the end of the turn lets the end of the response arrive with its last event, which
 * keeps the connection reusable. */
static void remote_notify(struct mcp_remote *m)
{
    loop_task_cancel(&m->news);
    loop_at_turn_end(m->link.loop, &m->news);
}

static void remote_stop(struct mcp_remote *m)
{
    if (m->fetch != NULL) {
        m->sent = mcp_remote_was_sent(m);
        fetch_cancel(m->fetch);
        m->fetch = NULL;
    }
    mcp_access_cancel(m->access);
    m->access = NULL;
    mcp_connect_cancel(m->connect);
    m->connect = NULL;
    m->ended = true;
}

static void remote_fail(struct mcp_remote *m, enum mcp_failure_kind kind, const char *why)
{
    mcp_failure_set(&m->failure, kind, "%s", why);
    remote_stop(m);
    remote_notify(m);
}

/* --- events --- */

/* If @data lies in @document, the event takes that, because copying a large one would stall the
 * worker. Otherwise @document is NULL. */
static void remote_queue(struct mcp_remote *m, struct slice id, uint64_t retry_ms,
                         struct slice data, char *document)
{
    const size_t copied = document == NULL ? data.n : 0;
    struct mcp_event *e = mem_alloc(sizeof *e + id.n + copied);

    *e = (struct mcp_event){.id = slice_of(e->bytes, id.n),
                            .retry_ms = retry_ms,
                            .data = document == NULL ? slice_of(e->bytes + id.n, data.n) : data,
                            .document = document};
    memcpy(e->bytes, id.n > 0 ? id.p : "", id.n);
    memcpy(e->bytes + id.n, copied > 0 ? data.p : "", copied);
    list_push_back(&m->events, &e->link);
    m->waiting_bytes += sizeof *e + data.n;
}

static void remote_queue_document(struct mcp_remote *m)
{
    size_t n;
    char *document = buf_take(&m->document, &n);

    remote_queue(m, SLICE(""), 0, slice_of(document, n), document);
}

void mcp_event_free(struct mcp_event *e)
{
    if (e != NULL) {
        mcp_message_deinit(&e->message);
        mem_free(e->document);
        mem_free(e);
    }
}

static void remote_drop_events(struct mcp_remote *m)
{
    LIST_EACH_SAFE (it, &m->events) {
        mcp_event_free(LIST_ENTRY(it, struct mcp_event, link));
    }
    list_init(&m->events);
}

void mcp_remote_parse(const struct mcp_remote *m, struct mcp_event *e)
{
    e->leaks = m->secret.n >= SECRET_BYTES_MIN && slice_search(e->data, m->secret) < e->data.n;
    e->valid = !e->leaks && (slice_trim(e->data).n == 0 ||
                             mcp_message_parse(e->data, &e->message, &e->why) == 0);
    e->parsed = true;
}

static bool remote_accept(struct mcp_remote *m, struct mcp_event *e)
{
    if (!e->parsed) {
        mcp_remote_parse(m, e);
    }
    if (e->leaks) {
        mcp_failure_set(&m->failure, MCP_FAILURE_BAD_RESPONSE,
                        "its response contains its credential");
    } else if (!e->valid && m->status < 400) { /* An error page is explained by its status. */
        mcp_failure_set(&m->failure, MCP_FAILURE_BAD_RESPONSE, "it sent an invalid message (%s)",
                        e->why.text);
    }
    return e->valid;
}

static void remote_count_memory(struct mcp_remote *m)
{
    fetch_memory_keep(m->fetch, m->document.n + m->sse.n_held + m->waiting_bytes);
}

struct mcp_event *mcp_remote_peek(const struct mcp_remote *m)
{
    return list_empty(&m->events) ? NULL : LIST_FIRST(&m->events, struct mcp_event, link);
}

struct mcp_event *mcp_remote_next(struct mcp_remote *m)
{
    struct mcp_event *e;

    if (list_empty(&m->events)) {
        if (m->paused && m->fetch != NULL) {
            m->paused = false;
            m->message_ms = loop_now_ms(m->link.loop);
            fetch_resume(m->fetch);
        }
        return NULL;
    }
    e = LIST_FIRST(&m->events, struct mcp_event, link);
    list_remove(&e->link);
    m->waiting_bytes -= sizeof *e + e->data.n;
    remote_count_memory(m);
    if (remote_accept(m, e)) {
        return e;
    }
    mcp_event_free(e);
    remote_drop_events(m);
    remote_stop(m);
    return NULL;
}

/* --- the response --- */

static void remote_note_session(struct mcp_remote *m, const struct headers *h)
{
    struct slice session = headers_get(h, "mcp-session-id");
    char ip[64];
    uint16_t port;

    if (session.n > MCP_SERVER_SESSION_BYTES) {
        remote_fail(m, MCP_FAILURE_BAD_RESPONSE, "its session id is longer than 2048 bytes");
        return;
    }
    if (m->link.binding.session.n > 0 || !m->request.repeatable) {
        return; /* This is no handshake. */
    }
    m->cookie = mcp_cookie_read(h, &m->arena);
    if (session.n == 0) {
        return;
    }
    m->session = arena_slice(&m->arena, session);
    if (addr_split(fetch_addr(m->fetch), ip, sizeof ip, &port) == 0 &&
        port == m->link.server->link.url.port && strcmp(ip, m->link.server->link.url.host) != 0) {
        m->address = arena_slice(&m->arena, slice_str(ip));
    }
}

static void remote_send(struct mcp_remote *m);

static void remote_on_connected(void *owner, const struct mcp_binding *b,
                                const struct mcp_failure *f)
{
    struct mcp_remote *m = owner;

    m->connect = NULL;
    if (b == NULL) {
        m->failure = *f;
        remote_stop(m);
        remote_notify(m);
        return;
    }
    if (!m->link.binding.is_absent) {
        headers_remove(&m->headers, "last-event-id"); /* It is of the old session. */
    }
    m->link.binding = mcp_binding_copy(b, &m->arena);
    remote_send(m);
}

static void remote_connect(struct mcp_remote *m)
{
    /* Some servers without a stream answer a GET with 404. */
    const enum mcp_connect_mode opens =
        strcmp(m->request.method, "GET") == 0 ? MCP_CONNECT_VERIFY : MCP_CONNECT_OPEN;

    m->n_connects++;
    m->path = m->link.server->path;
    m->connect = mcp_connect_start(&m->link, m->request.opens ? opens : MCP_CONNECT_FIND,
                                   remote_on_connected, m);
}

/* The server has not acted on the request, so it can be sent again in a new session. */
static void remote_on_session_lost(struct mcp_remote *m)
{
    if (m->link.session == NULL || m->link.is_pinned || m->n_connects == CONNECTS_MAX) {
        remote_fail(m, m->link.session == NULL ? MCP_FAILURE_SESSION : MCP_FAILURE_BAD_RESPONSE,
                    "its session has ended");
        return;
    }
    if (m->fetch != NULL) {
        fetch_cancel(m->fetch);
        m->fetch = NULL;
    }
    m->status = 0;
    m->sent = false;
    buf_clear(&m->document);
    remote_connect(m);
}

/* A token can be revoked before it expires. The server has not acted on the request, so that is
 * sent again with a refreshed token. */
static void remote_on_user_rejected(struct mcp_remote *m)
{
    struct mcp_user *u = m->link.user;

    if (m->status == 403) {
        remote_fail(m, MCP_FAILURE_AUTH,
                    "the user's account or its scopes do not allow this (403)");
    } else if (m->rejected != 0) {
        remote_fail(m, MCP_FAILURE_LOGIN, "it rejects the user's login");
    } else {
        fetch_cancel(m->fetch);
        m->fetch = NULL;
        m->status = 0;
        m->rejected = u->version;
        u->token = SLICE("");
        remote_send(m);
    }
}

static void remote_on_rejected(struct mcp_remote *m)
{
    const struct view_provider *p = &m->link.server->link;

    if (m->link.user != NULL) {
        remote_on_user_rejected(m);
        return;
    }
    if (m->status == 401 && p->n_passes > 0 &&
        credential_renewal_begin(&m->renewal, p->passes[0], m->token_version,
                                 loop_now_ms(m->link.loop))) {
        fetch_cancel(m->fetch);
        m->fetch = NULL;
        m->status = 0;
        m->sent = false;
        m->awaits_renewal = true;
        wakeup_wait(&m->token_timer, WAKEUP_NOW);
        return;
    }
    if (p->n_passes > 0) {
        remote_fail(
            m, MCP_FAILURE_AUTH,
            arena_printf(&m->arena, "it rejected the gateway's credential (%d)", m->status));
    } else {
        remote_fail(m, MCP_FAILURE_AUTH,
                    m->status == 401 ? "it requires a credential (401), and none is set"
                                     : "it refused the request (403), and no credential is set");
    }
}

/* An error page may repeat the URL, in whose query some servers take their key. */
static bool remote_shows_secret(const struct mcp_remote *m, struct slice body)
{
    const struct spec_mcp_server *s = &m->link.server->spec;
    const struct slice query = slice_of(s->full_url.p + s->url.n, s->full_url.n - s->url.n);

    return (m->secret.n >= SECRET_BYTES_MIN && slice_search(body, m->secret) < body.n) ||
           (query.n > 0 && slice_search(body, slice_of(query.p, slice_find(query, '&'))) < body.n);
}

/* A 403 for one call is usually about that call, so the caller needs the server's message. As an
 * event, it is checked for the credential and by guardrails. */
static void remote_on_call_refused(struct mcp_remote *m)
{
    const struct slice body = slice_trim(buf_slice(&m->document));
    struct mcp_message parsed = {.doc = NULL};
    struct jsonw_object o;
    struct errmsg err;
    struct jsonw *w;
    bool is_error;

    if (body.n == 0 || body.n > REFUSAL_BYTES_MAX || body.p[0] == '<' ||
        remote_shows_secret(m, body)) {
        remote_on_rejected(m);
        return;
    }
    is_error = mcp_message_parse(body, &parsed, &err) == 0 && parsed.error != NULL;
    mcp_message_deinit(&parsed);
    if (is_error) {
        remote_queue_document(m);
        return;
    }
    w = jsonw_begin(&o);
    jsonw_kstr(w, "jsonrpc", "2.0");
    jsonw_kobj(w, "error");
    jsonw_ki64(w, "code", 403);
    jsonw_kstr(w, "message",
               arena_printf(&m->arena, "The MCP server %.*s refused the call (403): %.*s",
                            SLICE_FMT(m->link.server->link.name), SLICE_FMT(body)));
    jsonw_kraw(w, "data", SLICE("{\"code\":\"upstream_auth\"}"));
    jsonw_obj_end(w);
    remote_queue(m, SLICE(""), 0, jsonw_finish(&o, &m->arena), NULL);
}

/* The request has the server's credential, so it never goes to another origin. */
static void remote_on_redirect(struct mcp_remote *m, struct slice location)
{
    m->path = mcp_redirect_target(&m->link.server->link.url, m->path, location, &m->arena);
    if (m->path.n == 0) {
        remote_fail(m, MCP_FAILURE_BAD_RESPONSE,
                    "it redirects to another origin or to an invalid location; check its url, and "
                    "a final slash");
    } else if (m->n_redirects++ == REDIRECTS_MAX) {
        remote_fail(m, MCP_FAILURE_BAD_RESPONSE, "it redirects more than 5 times");
    } else {
        fetch_cancel(m->fetch);
        m->fetch = NULL;
        m->status = 0;
        remote_send(m);
    }
}

static void remote_on_head(struct fetch *f, int status, const struct headers *h)
{
    struct mcp_remote *m = fetch_owner(f);
    struct slice type = headers_get(h, "content-type");
    const struct slice stream = SLICE("text/event-stream");

    m->status = status;
    m->message_ms = loop_now_ms(m->link.loop);
    m->is_stream =
        status == 200 && type.n >= stream.n && slice_ieq(slice_of(type.p, stream.n), stream);
    if (status == 401 || (status == 403 && !m->request.is_call)) {
        remote_on_rejected(m);
    } else if ((status == 404 && m->link.binding.session.n > 0) ||
               ((status == 400 || status == 404) && m->link.binding.before_login)) {
        remote_on_session_lost(m);
    } else if (status == 307 || status == 308) {
        remote_on_redirect(m, headers_get(h, "location"));
    } else if (status >= 300 && status < 400) {
        remote_fail(m, MCP_FAILURE_BAD_RESPONSE, "it redirects; check its url, and a final slash");
    } else {
        if (status >= 400) {
            m->retry_after = arena_slice(&m->arena, headers_get(h, "retry-after"));
        }
        remote_note_session(m, h);
    }
    if (m->is_stream) {
        remote_notify(m);
    }
}

/* Servers send comments to keep a stream open, even while a tool hangs. They count as silence. */
static void remote_on_sse(void *arg, const struct sse_event *e)
{
    struct mcp_remote *m = arg;
    const uint64_t now_ms = loop_now_ms(m->link.loop);
    bool is_message = e->event.n == 0 || slice_eq(e->event, SLICE("message"));

    if (!e->is_comment && is_message) {
        m->message_ms = now_ms;
        /* An event that takes the parser's buffer also pauses the server, which bounds memory. */
        remote_queue(m, e->id.n <= EVENT_ID_BYTES_MAX ? e->id : SLICE(""), e->retry_ms, e->data,
                     sse_take_data(&m->sse, WAITING_BYTES_MAX));
    }
    m->stalled = now_ms - m->message_ms > m->request.silence_ms;
}

static void remote_on_body(struct fetch *f, struct block *block, const char *p, size_t n)
{
    struct mcp_remote *m = fetch_owner(f);

    (void)block;
    if (!m->is_stream) {
        buf_add(&m->document, p, n);
    }
    if (m->document.full || (m->is_stream && sse_feed(&m->sse, p, n, remote_on_sse, m) != 0)) {
        remote_fail(m, MCP_FAILURE_BAD_RESPONSE, "it sent a message of more than 16 MiB");
        return;
    }
    if (m->stalled) {
        remote_fail(m, MCP_FAILURE_TIMEOUT, "it sent no message within its timeout");
        return;
    }
    remote_count_memory(m);
    if (m->waiting_bytes > WAITING_BYTES_MAX && !m->paused) {
        m->paused = true;
        fetch_pause(f);
    }
    if (!list_empty(&m->events)) {
        remote_notify(m);
    }
}

/* Many servers answer an unknown session with 400, from which no client recovers. */
static bool remote_has_lost_session(const struct mcp_remote *m)
{
    struct slice body = buf_slice(&m->document);

    return m->status == 400 && m->link.binding.session.n > 0 &&
           (slice_search(body, SLICE("ession ID")) < body.n ||
            slice_search(body, SLICE("ession id")) < body.n);
}

static void remote_on_end(struct fetch *f)
{
    struct mcp_remote *m = fetch_owner(f);

    fetch_memory_take(f, &m->counted_bytes);
    m->fetch = NULL;
    m->sent = true;
    if (m->document.n > 0 && remote_has_lost_session(m)) {
        remote_on_session_lost(m);
        return;
    }
    m->ended = true;
    if (m->status == 403) {
        remote_on_call_refused(m);
    } else if (m->document.n > 0 && m->status != 202) {
        remote_queue_document(m);
    }
    remote_notify(m);
}

static void remote_on_fail(struct fetch *f, const struct fetch_failure *why)
{
    struct mcp_remote *m = fetch_owner(f);

    m->fetch = NULL;
    m->sent = why->maybe_processed;
    if (!m->sent && m->link.binding.address.n > 0) {
        /* The name may lead elsewhere by now. Another replica reports that the session is gone. */
        m->link.binding.address = SLICE("");
        remote_send(m);
        return;
    }
    remote_fail(m,
                !m->sent                     ? MCP_FAILURE_UNREACHABLE
                : why->status == Q_ETIMEDOUT ? MCP_FAILURE_TIMEOUT
                                             : MCP_FAILURE_BAD_RESPONSE,
                why->why);
}

/* --- the request --- */

static void remote_on_access(void *owner, const struct mcp_access_result *r)
{
    struct mcp_remote *m = owner;
    struct mcp_user *u = m->link.user;

    m->access = NULL;
    if (r->status == Q_EPERM) {
        remote_fail(m, MCP_FAILURE_LOGIN, "the user has not logged in to it");
    } else if (r->status != 0) {
        remote_fail(m, MCP_FAILURE_AUTH, r->why);
    } else {
        u->token = arena_slice(u->arena, r->token);
        u->version = r->version;
        remote_send(m);
    }
}

static void remote_wait_for_user(struct mcp_remote *m)
{
    const struct mcp_user *u = m->link.user;

    if (u == NULL) {
        remote_fail(m, MCP_FAILURE_AUTH,
                    "each user logs in to it, and this key has no user. Use single sign-on, or a "
                    "key with `user` or `pin.user`");
    } else {
        m->access = mcp_access_start(&(struct mcp_access_request){.host = u->host,
                                                                  .view = u->view,
                                                                  .server = m->link.server,
                                                                  .id = u->id,
                                                                  .rejected = m->rejected,
                                                                  .done = remote_on_access,
                                                                  .owner = m});
    }
}

/* Adds the credential that the server gets. Returns false if there is none yet. */
static bool remote_authorize(struct mcp_remote *m, struct headers *h)
{
    const struct view_mcp_server *s = m->link.server;
    const int64_t now_ms = loop_wall_ms(m->link.loop);
    struct credential *credential = s->link.n_passes > 0 ? s->link.passes[0] : NULL;
    struct cred_grant grant = {.expires_ms = 0};

    if (s->spec.user_oauth.enabled) { /* Its api_key is only for the authorization server. */
        m->secret = m->link.user != NULL ? m->link.user->token : SLICE("");
        if (m->secret.n > 0) {
            headers_add_str(h, "authorization", arena_join(&m->arena, SLICE("Bearer "), m->secret));
        }
        return m->secret.n > 0;
    }
    if (credential == NULL) {
        return true;
    }
    if (!credential_get(credential, now_ms, &m->arena, &grant)) {
        return false;
    }
    m->token_version = grant.version;
    m->secret = credential->kind == CREDENTIAL_AWS ? grant.aws.session : grant.token;
    if (s->spec.api_key_header.n > 0 && credential->kind != CREDENTIAL_AWS) {
        headers_add(h, s->spec.api_key_header, grant.token);
    } else {
        view_pass_show_method(&s->link, credential, &grant, now_ms, m->request.method, m->path,
                              &m->body, h);
    }
    return true;
}

static void remote_wait_for_token(struct mcp_remote *m)
{
    char why[CREDENTIAL_ERROR_BYTES];

    credential_get_error(m->link.server->link.passes[0], why);
    if (why[0] == 0 && loop_now_ms(m->link.loop) < m->token_until_ms) {
        wakeup_wait(&m->token_timer, m->token_until_ms);
    } else {
        remote_fail(m, MCP_FAILURE_AUTH,
                    why[0] != 0 ? why : "its identity service has not responded yet");
    }
}

static void remote_add_binding(struct mcp_remote *m)
{
    const struct mcp_binding *b = &m->link.binding;
    struct headers *h = &m->headers;

    if (b->session.n > 0) {
        headers_add_static(h, SLICE("mcp-session-id"), b->session);
    }
    if (b->version.n > 0 && !m->has_version) {
        headers_add_static(h, SLICE("mcp-protocol-version"), b->version);
    }
    if (b->cookie.n > 0) {
        headers_add_static(h, SLICE("cookie"),
                           m->own_cookie.n == 0 ? b->cookie
                                                : slice_str(arena_printf(&m->arena, "%.*s; %.*s",
                                                                         SLICE_FMT(m->own_cookie),
                                                                         SLICE_FMT(b->cookie))));
    } else if (m->own_cookie.n > 0) {
        headers_add_static(h, SLICE("cookie"), m->own_cookie);
    }
}

static void remote_send(struct mcp_remote *m)
{
    static const struct fetch_ops ops = {.on_head = remote_on_head,
                                         .on_body = remote_on_body,
                                         .on_end = remote_on_end,
                                         .on_fail = remote_on_fail};
    const struct view_mcp_server *s = m->link.server;
    const struct slice address = m->link.binding.address;
    const size_t n_headers = m->headers.n;
    struct chunkq body;

    if (m->link.binding.is_absent) {
        remote_on_session_lost(m);
        return;
    }
    if (!remote_authorize(m, &m->headers)) {
        (s->spec.user_oauth.enabled ? remote_wait_for_user : remote_wait_for_token)(m);
        return;
    }
    remote_add_binding(m);
    chunkq_init(&body);
    chunkq_share(&body, &m->body);
    m->fetch = fetch_start(
        m->link.upstream,
        &(struct fetch_request){
            .origin = {.https = s->link.url.https,
                       .host = s->link.url.host,
                       .port = s->link.url.port,
                       .tls = s->link.tls,
                       .allow_private = s->spec.allow_private,
                       .address = address.n > 0 ? arena_strdup(&m->arena, address) : NULL},
            .method = slice_str(m->request.method),
            .target = m->path,
            .headers = &m->headers,
            .body = chunkq_empty(&body) ? NULL : &body,
            .timeouts = {.connect_ms = s->spec.connect_timeout_ms,
                         .first_byte_ms = m->request.silence_ms,
                         .idle_ms = m->request.silence_ms},
            .at_most_once = !m->request.repeatable},
        &ops, m);
    m->headers.n = n_headers; /* A second try may have another token and session. */
    chunkq_deinit(&body);
}

static void remote_on_token_timer(struct timer *t)
{
    struct mcp_remote *m = CONTAINER_OF(t, struct mcp_remote, token_timer);
    const int rv =
        m->awaits_renewal ? credential_renewal_poll(&m->renewal, loop_now_ms(m->link.loop)) : 0;

    m->awaits_renewal = rv == Q_EAGAIN;
    if (rv == Q_EAGAIN) {
        wakeup_wait(t, m->renewal.until_ms);
    } else if (rv != 0) {
        m->status = 401;
        remote_on_rejected(m);
    } else {
        remote_send(m);
    }
}

static void remote_add_headers(struct mcp_remote *m, const struct headers *extra)
{
    const struct spec_mcp_server *spec = &m->link.server->spec;
    struct headers *h = &m->headers;

    headers_init(h, &m->arena);
    headers_add_static(h, SLICE("accept"), SLICE("application/json, text/event-stream"));
    headers_add_static(h, SLICE("content-type"), SLICE("application/json"));
    if (m->link.caller != NULL) {
        headers_copy(h, m->link.caller);
    }
    if (extra != NULL) {
        headers_copy(h, extra);
    }
    for (size_t i = 0; i < spec->n_headers; i++) { /* The operator's replace the client's. */
        struct slice name = header_name_copy(&m->arena, spec->headers[i].key);
        headers_set(h, arena_strdup(&m->arena, name), spec->headers[i].value);
        m->has_version = m->has_version || slice_eq(name, SLICE("mcp-protocol-version"));
    }
    if (h->n > 2) { /* A request has one Cookie header, which remote_add_binding() writes. */
        m->own_cookie = headers_get(h, "cookie");
        headers_remove(h, "cookie");
    }
}

struct mcp_remote *mcp_remote_start(const struct mcp_link *link, const struct mcp_request *request,
                                    void (*on_news)(struct mcp_remote *m), void *owner)
{
    const struct view_provider *p = &link->server->link;
    struct mcp_remote *m;
    struct arena arena;

    arena_init(&arena, loop_arena_pool(link->loop));
    m = arena_zalloc(&arena, sizeof *m);
    m->arena = arena;
    m->owner = owner;
    m->on_news = on_news;
    m->link = *link;
    m->request = *request;
    m->path = link->server->path;
    m->token_until_ms = loop_now_ms(link->loop) + TOKEN_WAIT_MS;
    chunkq_init(&m->body);
    if (request->shared != NULL) {
        chunkq_share(&m->body, request->shared);
    } else if (request->body.n > 0) {
        chunkq_add_copy(&m->body, request->body.p, request->body.n);
    }
    loop_task_init(&m->news, remote_on_task);
    timer_init(&m->token_timer, link->loop, remote_on_token_timer);
    sse_init(&m->sse, MCP_MESSAGE_BYTES_MAX);
    m->sse.resumable = true;
    buf_init_incoming(&m->document, MCP_MESSAGE_BYTES_MAX);
    list_init(&m->events);
    remote_add_headers(m, request->headers);
    if (p->trouble == NULL) {
        remote_send(m);
    } else {
        remote_fail(m,
                    strcmp(p->trouble_code, "upstream_auth") == 0 ? MCP_FAILURE_AUTH
                                                                  : MCP_FAILURE_UNREACHABLE,
                    p->trouble);
    }
    return m;
}

bool mcp_remote_was_sent(const struct mcp_remote *m)
{
    return m->sent || (m->fetch != NULL && fetch_sent_us(m->fetch) != 0);
}

void mcp_remote_free(struct mcp_remote *m)
{
    struct arena arena;

    if (m == NULL) {
        return;
    }
    remote_stop(m);
    remote_drop_events(m);
    loop_task_cancel(&m->news);
    timer_stop(&m->token_timer);
    (void)fetch_memory_hold(&m->counted_bytes, 0);
    sse_deinit(&m->sse);
    buf_deinit(&m->document);
    chunkq_deinit(&m->body);
    arena = m->arena;
    arena_deinit(&arena);
}
