#include "node/mcp/connect.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "base/text/split.h"
#include "node/mcp/ask.h"

#define SETTING_BYTES_MAX 1024
#define LEVEL_BYTES_MAX   16  /* No rate limit counts logging/setLevel, so it may store little. */
#define SETTING_MARK      "s" /* Its sealed value has three lines: server, method, parameters. */

struct mcp_connect {
    struct mcp_work work;
    struct mcp_link link; /* Its binding is the one that has failed. */
    enum mcp_connect_mode mode;
    void (*done)(void *owner, const struct mcp_binding *b, const struct mcp_failure *f);
    void *owner;
    struct mcp_txn txn;
    struct mcp_ask ask;
    struct mcp_binding opened; /* The new session. */

    /* The results of reading the table. */
    bool has_ended, found;
    struct mcp_binding stored;
    uint64_t generation;
    struct slice settings[MCP_SESSION_MARKS_MAX];
    size_t n_settings;
};

/* --- the table --- */

bool mcp_connect_refresh(const struct view *v, const struct table *sessions,
                         const struct mcp_session *session, const struct view_mcp_server *server,
                         struct arena *a, struct mcp_binding *b)
{
    const struct mcp_session_record rec =
        mcp_sessions_binding(sessions, &session->key, server->link.name);
    struct mcp_binding stored;

    if (rec.version <= b->generation ||
        !mcp_binding_open(view_mcp_key(v), &session->key, rec.value, a, &stored) ||
        !slice_eq(stored.server, server->link.name) || stored.url_hash != server->url_hash) {
        return false;
    }
    *b = stored;
    b->generation = rec.version;
    return true;
}

void mcp_connect_encode(const struct view *v, const struct mcp_session_key *key,
                        const struct mcp_binding *b, struct buf *changes)
{
    struct buf sealed;

    buf_init(&sealed, MCP_SESSION_VALUE_BYTES_MAX);
    mcp_binding_seal(view_mcp_key(v), key, b, &sealed);
    mcp_sessions_encode(&(struct mcp_session_change){MCP_SESSION_BIND, *key, b->server,
                                                     (struct mcp_session_record){
                                                         b->generation, buf_slice(&sealed)}},
                        changes);
    buf_deinit(&sealed);
}

bool mcp_connect_setting(const struct view *v, const struct mcp_session_key *key,
                         struct slice server, const struct mcp_message *m, struct arena *a,
                         struct mcp_session_change *ret)
{
    const bool is_level = slice_eq(m->method, SLICE("logging/setLevel"));
    const bool sets = is_level || slice_eq(m->method, SLICE("resources/subscribe"));
    yyjson_mut_val *value = mcp_get(m->params, is_level ? "level" : "uri");
    char name[1 + SHA256_BYTES] = SETTING_MARK;
    struct jsonw_object params;
    struct slice plain;
    struct buf sealed;
    struct jsonw *w;

    if ((!sets && !slice_eq(m->method, SLICE("resources/unsubscribe"))) ||
        !yyjson_mut_is_str(value) ||
        mcp_text(value).n > (is_level ? LEVEL_BYTES_MAX : SETTING_BYTES_MAX)) {
        return false;
    }
    w = jsonw_begin(&params);
    jsonw_kslice(w, is_level ? "level" : "uri", mcp_text(value));
    plain = jsonw_finish_members(&params, a);
    plain = slice_str(arena_printf(a, "%.*s\n%s\n%s", SLICE_FMT(server),
                                   is_level ? "logging/setLevel" : "resources/subscribe", plain.p));
    if (plain.n > SETTING_BYTES_MAX) {
        return false;
    }
    crypto_hmac_sha256(view_mcp_key(v), 32, is_level ? SLICE("") : plain, (uint8_t *)name + 1);
    buf_init(&sealed, MCP_SESSION_VALUE_BYTES_MAX);
    if (sets) {
        crypto_seal(view_mcp_key(v), slice_of(key->nonce, sizeof key->nonce), plain, &sealed);
    }
    *ret = (struct mcp_session_change){MCP_SESSION_MARK,
                                       *key,
                                       arena_slice(a, slice_of(name, 1 + SHA256_BYTES / 2)),
                                       {0, arena_slice(a, buf_slice(&sealed))}};
    buf_deinit(&sealed);
    return true;
}

static void connect_read_settings(struct mcp_connect *c, const struct table *sessions)
{
    const struct mcp_session_key *key = &c->link.session->key;
    struct slice name = SLICE(SETTING_MARK), text, server;
    struct mcp_session_record rec;
    struct buf plain;

    buf_init(&plain, MCP_SESSION_VALUE_BYTES_MAX);
    while (c->n_settings < ARRAY_LEN(c->settings)) {
        rec = mcp_sessions_next_mark(sessions, key, &name);
        if (rec.version == 0 || !slice_starts(name, SLICE(SETTING_MARK))) {
            break;
        }
        buf_clear(&plain);
        if (crypto_open(view_mcp_key(c->work.view), slice_of(key->nonce, sizeof key->nonce),
                        rec.value, &plain) != 0) {
            continue;
        }
        text = buf_slice(&plain);
        server = split_next(&text, '\n');
        if (server.n == 0 || slice_eq(server, c->link.binding.server)) {
            c->settings[c->n_settings++] = arena_slice(&c->work.arena, text);
        }
    }
    buf_deinit(&plain);
}

static void connect_on_raft(struct mcp_txn *t, const struct table *logins)
{
    struct mcp_connect *c = CONTAINER_OF(t, struct mcp_connect, txn);
    const struct table *sessions = t->sessions;
    const struct mcp_session *session = c->link.session;

    (void)logins;
    c->has_ended = mcp_sessions_has_ended(sessions, &session->key);
    c->generation = mcp_sessions_binding(sessions, &session->key, c->link.binding.server).version;
    c->stored = c->link.binding;
    c->found = mcp_connect_refresh(c->work.view, sessions, session, c->link.server, &c->work.arena,
                                   &c->stored);
    if (!c->found && c->mode != MCP_CONNECT_FIND && t->is_linearizable) {
        connect_read_settings(c, sessions);
    }
}

/* --- the server --- */

static struct mcp_connect *connect_of(struct mcp_ask *a)
{
    return CONTAINER_OF(a, struct mcp_connect, ask);
}

static void connect_ask(struct mcp_connect *c, const struct mcp_binding *b, struct slice message,
                        void (*done)(struct mcp_ask *a))
{
    mcp_ask_end(&c->ask);
    c->ask = (struct mcp_ask){.link = c->link, .message = message, .done = done};
    c->ask.link.binding = *b;
    c->ask.link.session = NULL; /* It must not connect in turn. */
    mcp_ask_start(&c->ask);
}

static struct slice connect_request(struct mcp_connect *c, const char *method, struct slice params)
{
    char id[24] = "quorate-";
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    base62_random(id + strlen(id), 12);
    jsonw_kstr(w, "jsonrpc", "2.0");
    jsonw_kstr(w, "id", id);
    jsonw_kstr(w, "method", method);
    if (params.n > 0) {
        jsonw_kobj(w, "params");
        if (strcmp(method, "initialize") == 0) {
            jsonw_kslice(w, "protocolVersion", c->link.session->version);
        }
        jsonw_items(w, params);
        jsonw_obj_end(w);
    }
    return jsonw_finish(&o, &c->work.arena);
}

static void connect_free(struct mcp_ask *a)
{
    struct mcp_connect *c = connect_of(a);

    mcp_ask_end(a);
    mcp_txn_deinit(&c->txn);
    mcp_work_deinit(&c->work);
    mem_free(c);
}

/* @f is NULL if c->stored is the result. */
static void connect_finish(struct mcp_connect *c, const struct mcp_failure *f)
{
    if (c->done != NULL) {
        c->done(c->owner, f == NULL ? &c->stored : NULL, f);
    }
    if (c->opened.session.n > 0 && (f != NULL || !slice_eq(c->stored.session, c->opened.session))) {
        connect_ask(c, &c->opened, SLICE(""), connect_free);
    } else {
        connect_free(&c->ask);
    }
}

/* Returns false if the table has no answer. */
static bool connect_finish_from_table(struct mcp_connect *c)
{
    if (c->has_ended) {
        connect_finish(c, &(struct mcp_failure){MCP_FAILURE_ENDED, "the session has ended"});
    } else if (c->found) {
        connect_finish(c, NULL);
    } else {
        return false;
    }
    return true;
}

static void connect_fail_without_quorum(struct mcp_connect *c)
{
    connect_finish(c, &(struct mcp_failure){
                          c->link.binding.is_absent ? MCP_FAILURE_UNREACHABLE : MCP_FAILURE_SESSION,
                          "it needs a new session, which cannot be stored without a quorum"});
}

static void connect_on_read_back(struct mcp_txn *t)
{
    struct mcp_connect *c = CONTAINER_OF(t, struct mcp_connect, txn);

    if (!connect_finish_from_table(c)) {
        connect_fail_without_quorum(c);
    }
}

static void connect_on_stored(struct mcp_txn *t)
{
    t->is_linearizable = false; /* This node has applied its own command. */
    mcp_txn_read(t, connect_on_raft, connect_on_read_back);
}

/* A server may refuse a setting, as it may have refused the client's. */
static void connect_send_settings(struct mcp_ask *a)
{
    struct mcp_connect *c = connect_of(a);

    if (c->n_settings > 0 && a->failure.kind != MCP_FAILURE_TIMEOUT) {
        struct slice params = c->settings[--c->n_settings];
        const char *method = arena_strdup(&c->work.arena, split_next(&params, '\n'));
        connect_ask(c, &c->opened, connect_request(c, method, params), connect_send_settings);
        return;
    }
    buf_clear(&c->txn.changes);
    mcp_connect_encode(c->work.view, &c->link.session->key, &c->opened, &c->txn.changes);
    mcp_txn_commit(&c->txn, connect_on_stored);
}

static void connect_on_notified(struct mcp_ask *a)
{
    struct mcp_connect *c = connect_of(a);

    if (a->failure.kind != MCP_FAILURE_NONE) {
        /* A server that loses a session this new must not end the client's. */
        a->failure.kind =
            a->failure.kind == MCP_FAILURE_SESSION ? MCP_FAILURE_BAD_RESPONSE : a->failure.kind;
        connect_finish(c, &a->failure);
    } else {
        connect_send_settings(a);
    }
}

static void connect_on_initialized(struct mcp_ask *a)
{
    struct mcp_connect *c = connect_of(a);

    c->opened = mcp_ask_binding(a);
    c->opened = mcp_binding_copy(&c->opened, &c->work.arena);
    c->opened.generation = c->generation;
    if (!mcp_version_has_sessions(c->opened.version)) {
        mcp_failure_set(&a->failure, MCP_FAILURE_BAD_RESPONSE,
                        "it speaks no known revision of MCP");
        c->opened.version = SLICE("");
        connect_finish(c, &a->failure);
    } else {
        connect_ask(c, &c->opened, SLICE(MCP_INITIALIZED), connect_on_notified);
    }
}

/* For an id from a release that did not keep the client's parameters. */
static struct slice connect_default_client(struct mcp_connect *c)
{
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    jsonw_kobj(w, "capabilities");
    if (c->link.session->opens_urls) {
        jsonw_kraw(w, "elicitation", SLICE("{\"form\":{},\"url\":{}}"));
    }
    jsonw_obj_end(w);
    jsonw_kraw(w, "clientInfo", SLICE(MCP_OWN_INFO));
    return jsonw_finish_members(&o, &c->work.arena);
}

static void connect_initialize(struct mcp_connect *c)
{
    const struct mcp_session *s = c->link.session;
    const struct slice client = s->client.n > 0 ? s->client : connect_default_client(c);

    connect_ask(c, &(struct mcp_binding){.server = c->link.binding.server, .version = s->version},
                connect_request(c, "initialize", client), connect_on_initialized);
}

static void connect_on_pinged(struct mcp_ask *a)
{
    struct mcp_connect *c = connect_of(a);

    if (a->failure.kind == MCP_FAILURE_SESSION) {
        connect_initialize(c);
    } else if (a->reply != NULL || a->error != 0) {
        connect_finish(c, &(struct mcp_failure){MCP_FAILURE_NO_STREAM, "it has no stream"});
    } else {
        connect_finish(c, &a->failure);
    }
}

static void connect_on_read(struct mcp_txn *t)
{
    struct mcp_connect *c = CONTAINER_OF(t, struct mcp_connect, txn);

    if (connect_finish_from_table(c)) {
        return;
    }
    if (c->mode == MCP_CONNECT_FIND) {
        connect_finish(c, &(struct mcp_failure){MCP_FAILURE_BAD_RESPONSE, "its session has ended"});
    } else if (t->status != 0) {
        connect_fail_without_quorum(c);
    } else if (c->mode == MCP_CONNECT_VERIFY && !c->link.binding.is_absent) {
        connect_ask(c, &c->link.binding, connect_request(c, "ping", SLICE("")), connect_on_pinged);
    } else {
        connect_initialize(c);
    }
}

struct mcp_connect *mcp_connect_start(const struct mcp_link *link, enum mcp_connect_mode mode,
                                      void (*done)(void *owner, const struct mcp_binding *b,
                                                   const struct mcp_failure *f),
                                      void *owner)
{
    struct mcp_connect *c = mem_zalloc(sizeof *c);

    mcp_work_init(&c->work, link->host, link->view, link->server);
    mcp_txn_init(&c->txn, link->host);
    c->link = mcp_link_copy(link, &c->work.arena);
    c->mode = mode;
    c->done = done;
    c->owner = owner;
    c->txn.is_linearizable = true; /* Another node may just have changed the session. */
    mcp_txn_read(&c->txn, connect_on_raft, connect_on_read);
    return c;
}

void mcp_connect_cancel(struct mcp_connect *c)
{
    if (c != NULL) {
        c->done = NULL;
    }
}
