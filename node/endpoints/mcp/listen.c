/* What keeps a listening client's stream right for days. It follows the caller's rights and the
 * servers' definitions, and announces what they change. At /mcp each server has a stream of its
 * own behind the client's, which is opened, closed and opened again without the others. */
#include "base/jsonw.h"
#include "base/mem.h"
#include "node/endpoints/mcp/mcp_i.h"
#include "node/gov/view/people/view_people.h"
#include "node/mcp/connect.h"
#include "node/pipeline/request/readiness.h"
#include "node/pipeline/request/validity.h"

#define PAUSE_MS_MIN   1000 /* A stream that has lasted as long is opened again at once. */
#define PAUSE_MS_MAX   8000
#define REFUSED_MS     60000 /* The pause after a refusal, which a retry rarely changes. */
#define TOKEN_GRACE_MS 30000 /* For a ping, its 401, a refresh and a commit, on busy machines. */
#define VIEWS_MAX      1000  /* The request keeps every view that it has used. */

struct mcp_listen {
    uint64_t epoch; /* Of the last view that was looked at. */
    size_t n_views;
    uint32_t tools_stamp;
    uint64_t guards_stamp, late_lists;
    bool has_news; /* The client has yet to be told that its lists have changed. */
    int64_t token_until_ms, pinged_ms;
    bool awaits_token;
};

/* The stream of one server. */
struct mcp_watch {
    uint64_t opened_ms, due_ms, pause_ms, retry_ms;
    bool has_none; /* The server offers no stream. */
    bool was_down, pings;
    char *last_event;
};

static uint64_t listen_now_ms(const struct mcp_exchange *x)
{
    return loop_now_ms(x->req->worker->loop);
}

/* --- one server --- */

static void watch_init(struct mcp_leg *leg)
{
    leg->watch = arena_zalloc(leg->x->req->arena, sizeof *leg->watch);
    leg->watch->opened_ms = listen_now_ms(leg->x);
}

static void watch_forget_event(struct mcp_leg *leg)
{
    mem_free(leg->watch->last_event);
    leg->watch->last_event = NULL;
    leg->last_event = SLICE("");
}

static void watch_close(struct mcp_leg *leg)
{
    struct mcp_exchange *x = leg->x;

    if (x->event != NULL && x->from == leg) {
        guardrails_data_cancel(x->guard);
        mcp_event_free(x->event);
        x->event = NULL;
    }
    mcp_remote_free(leg->remote);
    leg->remote = NULL;
}

/* The stream belongs to another session or URL than the one that the server has now. */
static void watch_reset(struct mcp_leg *leg)
{
    watch_close(leg);
    watch_forget_event(leg);
    *leg->watch = (struct mcp_watch){.due_ms = 0};
}

/* Takes note of what the stream's request has found out about its server. */
static void watch_follow_remote(struct mcp_leg *leg)
{
    const struct mcp_remote *m = leg->remote;
    struct mcp_listen *l = leg->x->listen;

    if (m->link.binding.generation > leg->link.binding.generation) {
        leg->link.binding = mcp_binding_copy(&m->link.binding, leg->x->req->arena);
        watch_forget_event(leg);
        l->has_news = true;
    }
    if (leg->watch->was_down && (m->is_stream || m->status == 405)) {
        leg->watch->was_down = false;
        l->has_news = true;
    }
}

void mcp_listen_on_closed(struct mcp_leg *leg)
{
    const struct mcp_remote *m = leg->remote;
    const uint64_t now_ms = listen_now_ms(leg->x);
    const bool is_refused = m->status >= 400 && m->status < 500 && m->status != 409 &&
                            m->status != 429 && leg->last_event.n == 0;
    struct mcp_watch *w = leg->watch;

    watch_follow_remote(leg);
    w->has_none = m->status == 405 || m->failure.kind == MCP_FAILURE_NO_STREAM ||
                  (m->status == 200 && !m->is_stream);
    w->was_down = w->was_down || m->failure.kind != MCP_FAILURE_NONE || m->status >= 500;
    if (m->is_stream && now_ms - w->opened_ms >= PAUSE_MS_MIN) {
        w->pause_ms = 0;
    } else if (is_refused) {
        w->pause_ms = REFUSED_MS;
    } else {
        w->pause_ms = w->pause_ms == 0 ? PAUSE_MS_MIN / 2 : 2 * w->pause_ms;
        w->pause_ms = w->pause_ms < PAUSE_MS_MAX ? w->pause_ms : PAUSE_MS_MAX;
    }
    if (m->status >= 400) { /* It may not know the event any more. */
        watch_forget_event(leg);
    }
    w->due_ms = now_ms + (w->retry_ms > w->pause_ms ? w->retry_ms : w->pause_ms);
    watch_close(leg);
    if (w->due_ms == now_ms) {
        timer_start(&leg->x->tick, 0);
    }
}

static bool listen_is_ping(const struct mcp_event *e)
{
    return e->message.kind == MCP_REQUEST && slice_eq(e->message.method, SLICE("ping"));
}

bool mcp_listen_accept(struct mcp_leg *leg, const struct mcp_event *e)
{
    struct mcp_exchange *x = leg->x;
    struct mcp_watch *w = leg->watch;

    if (listen_is_ping(e)) {
        w->pings = true;
        x->listen->pinged_ms = loop_expiry_ms(x->req->worker->loop);
    }
    if (!mcp_is_merged(x)) {
        return true;
    }
    watch_follow_remote(leg);
    if (e->id.n > 0 && header_value_ok(e->id)) {
        watch_forget_event(leg);
        w->last_event = mem_strndup(e->id.p, e->id.n);
        leg->last_event = slice_of(w->last_event, e->id.n);
    }
    if (e->retry_ms > 0) {
        w->retry_ms = e->retry_ms < REFUSED_MS ? e->retry_ms : REFUSED_MS;
    }
    /* The end of one server's subscription is not the end of the client's. */
    return mcp_is_get(x) || (e->message.kind != MCP_RESPONSE &&
                             !slice_eq(e->message.method, SLICE("notifications/cancelled")));
}

bool mcp_listen_holds(struct mcp_leg *leg)
{
    struct mcp_event *e = leg->x->listen->awaits_token ? mcp_remote_peek(leg->remote) : NULL;

    if (e != NULL && !e->parsed && !borrow_is_large(e->data.n)) {
        mcp_remote_parse(leg->remote, e);
    }
    return e != NULL && (!listen_is_ping(e) || e->message.params != NULL);
}

/* --- rights --- */

/* A token expires under its stream, and the gap until the client's next stream loses messages. So
 * the stream goes on if the session has been used with a newer token. Clients renew one after a
 * 401, so pings, which have no content and need a response, still pass for a while. */
static bool listen_has_token(struct mcp_exchange *x, const struct view *now,
                             enum validity_state state)
{
    struct mcp_listen *l = x->listen;
    const int64_t now_ms = loop_expiry_ms(x->req->worker->loop);
    int64_t until_ms;

    l->awaits_token = false;
    if (state != VALIDITY_EXPIRED) {
        return state == VALIDITY_OK;
    }
    if (!mcp_has_session(x) || l->token_until_ms == 0 || now_ms < l->token_until_ms) {
        return false;
    }
    until_ms = mcp_session_renewed_until_ms(x, now);
    until_ms = until_ms > l->token_until_ms ? until_ms : l->token_until_ms;
    l->awaits_token = now_ms >= until_ms;
    for (struct mcp_leg *leg = x->legs; leg < x->legs + x->n_legs; leg++) {
        if (leg->remote != NULL && leg->watch->pings && mcp_listen_holds(leg)) {
            return false; /* Its next ping would wait too. */
        }
    }
    return !l->awaits_token ||
           (l->pinged_ms > until_ms - TOKEN_GRACE_MS && now_ms < until_ms + TOKEN_GRACE_MS);
}

/* A key that was issued to a leaver stays valid, but their accounts at servers end. */
static bool listen_has_user(const struct mcp_exchange *x, const struct view *now)
{
    for (const struct mcp_leg *leg = x->legs; leg < x->legs + x->n_legs; leg++) {
        if (leg->link.user != NULL) {
            return view_people_key_speaks_for(now, x->req->caller.key, leg->link.user->id.user);
        }
    }
    return true;
}

/* --- all servers --- */

static struct mcp_leg *listen_find(const struct mcp_exchange *x, struct slice server)
{
    for (struct mcp_leg *leg = x->legs; leg < x->legs + x->n_legs; leg++) {
        if (slice_eq(mcp_leg_name(leg), server)) {
            return leg;
        }
    }
    return NULL;
}

/* Returns a leg without access, as those are whose server has been taken away. */
static struct mcp_leg *listen_free_leg(struct mcp_exchange *x)
{
    struct mcp_leg *legs;

    for (size_t i = 0; i < x->n_legs; i++) {
        if (x->legs[i].access == MCP_ACCESS_NONE) {
            return &x->legs[i];
        }
    }
    if (x->n_legs == MCP_SERVERS_MAX) {
        return NULL;
    }
    legs = arena_zalloc(x->req->arena, (x->n_legs + 1) * sizeof *legs);
    for (size_t i = 0; i < x->n_legs; i++) {
        legs[i] = x->legs[i];
        x->from = x->from == &x->legs[i] ? &legs[i] : x->from;
        if (legs[i].remote != NULL) {
            legs[i].remote->owner = &legs[i];
        }
    }
    x->legs = legs;
    legs[x->n_legs].x = x;
    watch_init(&legs[x->n_legs]);
    return &legs[x->n_legs++];
}

/* Makes @leg, which has no stream, one of the request's present view. */
static bool listen_renew_leg(struct mcp_leg *leg, const struct mcp_leg *fresh)
{
    if (fresh->link.binding.generation != leg->link.binding.generation) {
        watch_forget_event(leg);
    }
    leg->link = fresh->link;
    leg->access = fresh->access;
    return mcp_guard_leg(leg);
}

/* Returns false if the client's stream has to end. */
static bool listen_follow_leg(struct mcp_leg *leg, bool *needs_view)
{
    struct mcp_exchange *x = leg->x;
    const struct view *now = x->req->view;
    const struct view_mcp_server *s = view_mcp_find(now, mcp_leg_name(leg));
    const enum mcp_access access = s != NULL ? mcp_route_access(x, s->link.name) : MCP_ACCESS_NONE;
    const bool has_moved = s == NULL || s->url_hash != leg->link.server->url_hash;

    if (!mcp_is_merged(x)) {
        return !has_moved && access >= leg->access;
    }
    if (has_moved && s != NULL && mcp_has_session(x) && leg->link.session == NULL) {
        return false; /* The session has ended with it. */
    }
    /* A subscription has asked the server only for what the access allowed. */
    if (has_moved || access == MCP_ACCESS_NONE || (x->stateless && access != leg->access)) {
        watch_reset(leg);
        leg->access = MCP_ACCESS_NONE;
        *needs_view = *needs_view || access != MCP_ACCESS_NONE;
        return true;
    }
    leg->access = access;
    if (leg->link.session != NULL && mcp_connect_refresh(now, view_mcp_sessions(now), &x->session,
                                                         s, x->req->arena, &leg->link.binding)) {
        watch_reset(leg);
        x->listen->has_news = true;
    }
    return true;
}

static bool listen_lacks(const struct mcp_exchange *x, const struct view_mcp_server *s)
{
    const struct mcp_leg *leg = listen_find(x, s->link.name);

    return (leg == NULL || leg->access == MCP_ACCESS_NONE) &&
           mcp_route_access(x, s->link.name) != MCP_ACCESS_NONE;
}

/* Compares the legs with r->view, which is only borrowed: nothing may keep pointers into it. */
static bool listen_compare(struct mcp_exchange *x, bool *needs_view)
{
    const bool may_join = mcp_is_merged(x) && (x->stateless || mcp_session_can_reconnect(x));
    const uint32_t stamp = mcp_tools_stamp(x);
    const struct view_mcp_server *s;
    bool ok = true;

    x->listen->has_news = x->listen->has_news || stamp != x->listen->tools_stamp;
    x->listen->tools_stamp = stamp;
    for (size_t i = 0; i < x->n_legs && ok; i++) {
        ok = x->legs[i].access == MCP_ACCESS_NONE || listen_follow_leg(&x->legs[i], needs_view);
    }
    for (size_t at = 0; may_join && (s = view_mcp_next(x->req->view, &at)) != NULL;) {
        *needs_view = *needs_view || listen_lacks(x, s);
    }
    return ok;
}

static bool listen_use_view(struct mcp_exchange *x, struct view *now, const struct view_key *key)
{
    if (x->req->view != now) {
        req_switch_view(x->req, now);
        x->req->caller.key = key;
        x->listen->n_views++;
    }
    return x->listen->n_views < VIEWS_MAX;
}

static bool listen_join(struct mcp_exchange *x)
{
    const struct view_mcp_server *s;
    struct mcp_leg fresh, *leg;
    bool ok = true;

    for (size_t at = 0; ok && (s = view_mcp_next(x->req->view, &at)) != NULL;) {
        if (listen_lacks(x, s) && mcp_route_leg(x, s->link.name, &fresh)) {
            leg = listen_find(x, s->link.name);
            leg = leg != NULL ? leg : listen_free_leg(x);
            ok = leg != NULL && listen_renew_leg(leg, &fresh);
        }
    }
    return ok;
}

static bool listen_guard(struct mcp_exchange *x)
{
    bool ok = true;

    x->listen->guards_stamp = guardrails_data_stamp(x->req);
    for (size_t i = 0; i < x->n_legs && ok; i++) {
        ok = mcp_guard_leg(&x->legs[i]);
    }
    return ok;
}

static bool listen_follow(struct mcp_exchange *x, struct view *now, const struct view_key *key)
{
    struct req *r = x->req;
    const struct view_key *own_key = r->caller.key;
    struct view *own = r->view;
    bool needs_view = false, needs_guards, ok;

    if (view_epoch(now) == x->listen->epoch) {
        return true;
    }
    x->listen->epoch = view_epoch(now);
    r->view = now;
    r->caller.key = key;
    ok = listen_compare(x, &needs_view);
    needs_guards = mcp_is_standing(x) && guardrails_data_stamp(r) != x->listen->guards_stamp;
    r->view = own;
    r->caller.key = own_key;
    ok = ok && (!needs_guards || (listen_use_view(x, now, key) && listen_guard(x)));
    return ok && (!needs_view || (listen_use_view(x, now, key) && listen_join(x)));
}

/* A stream is opened with the server's present credential and headers. */
static bool listen_reopen(struct mcp_leg *leg, struct view *now, const struct view_key *key)
{
    struct mcp_exchange *x = leg->x;
    struct mcp_leg fresh;

    if (view_mcp_find(now, mcp_leg_name(leg)) != leg->link.server &&
        !(listen_use_view(x, now, key) && mcp_route_leg(x, mcp_leg_name(leg), &fresh) &&
          listen_renew_leg(leg, &fresh))) {
        return false;
    }
    leg->watch->opened_ms = listen_now_ms(x);
    mcp_relay_open(leg);
    return true;
}

/* --- the gateway's own messages --- */

static void listen_write_subscription(const struct mcp_exchange *x, struct jsonw *w)
{
    jsonw_kobj(w, "_meta");
    jsonw_kraw(w, MCP_META_SUBSCRIPTION, x->id);
    jsonw_obj_end(w);
}

static void listen_notify(struct mcp_exchange *x, const char *method)
{
    struct jsonw w;
    struct buf out;

    buf_init(&out, MCP_MESSAGE_BYTES_MAX);
    buf_add_str(&out, "event: message\ndata: ");
    jsonw_init_obj(&w, &out);
    jsonw_kstr(&w, "jsonrpc", "2.0");
    jsonw_kstr(&w, "method", method);
    if (x->stateless) {
        jsonw_kobj(&w, "params");
        listen_write_subscription(x, &w);
        jsonw_obj_end(&w);
    }
    jsonw_obj_end(&w);
    buf_add_str(&out, "\n\n");
    mcp_stream_send(x, buf_slice(&out));
    buf_deinit(&out);
}

static const struct {
    const char *method, *filter;
    unsigned list; /* What a session must have been offered. */
} listen_lists[] = {
    {"notifications/tools/list_changed", "toolsListChanged", 0},
    {"notifications/prompts/list_changed", "promptsListChanged", MCP_LISTS_PROMPTS},
    {"notifications/resources/list_changed", "resourcesListChanged", MCP_LISTS_RESOURCES},
};

static bool listen_wants(const struct mcp_exchange *x, size_t i)
{
    if (!x->stateless) {
        return (x->session.lists & listen_lists[i].list) == listen_lists[i].list;
    }
    return (i == 0 || !mcp_is_proxied(x)) &&
           yyjson_mut_is_true(
               mcp_get(mcp_get(x->in.params, "notifications"), listen_lists[i].filter));
}

void mcp_listen_acknowledge(struct mcp_exchange *x)
{
    for (size_t i = 0; i < ARRAY_LEN(listen_lists); i++) {
        if (listen_wants(x, i)) {
            mcp_put(&x->ack, mcp_get(x->ack.params, "notifications"), listen_lists[i].filter,
                    yyjson_mut_true(x->ack.doc));
        }
    }
}

static void listen_announce(struct mcp_exchange *x)
{
    const bool is_acknowledged =
        mcp_is_get(x) || (mcp_is_merged(x) ? x->ack.doc == NULL : x->legs->acknowledged);

    if (!x->listen->has_news || x->subject.n > 0 || !is_acknowledged || x->blocked ||
        x->listen->awaits_token) {
        return;
    }
    x->listen->has_news = false;
    for (size_t i = 0; i < ARRAY_LEN(listen_lists); i++) {
        if (listen_wants(x, i)) {
            listen_notify(x, listen_lists[i].method);
        }
    }
}

static uint64_t listen_late_lists(const struct mcp_exchange *x)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < x->n_legs; i++) {
        sum += view_mcp_late_lists(x->legs[i].link.server->health);
    }
    return sum;
}

/* --- the stream --- */

void mcp_listen_start(struct mcp_exchange *x)
{
    struct mcp_listen *l = x->listen = arena_zalloc(x->req->arena, sizeof *l);

    l->epoch = view_epoch(x->req->view);
    l->tools_stamp = mcp_tools_stamp(x);
    l->guards_stamp = guardrails_data_stamp(x->req);
    l->late_lists = listen_late_lists(x);
    l->token_until_ms = mcp_token_until_ms(x->req);
    /* The client may have had no stream when its tools changed. */
    l->has_news = x->session.tools_stamp != 0 && x->session.tools_stamp != l->tools_stamp;
    for (size_t i = 0; i < x->n_legs; i++) {
        watch_init(&x->legs[i]);
    }
}

bool mcp_listen_tick(struct mcp_exchange *x)
{
    const struct req *r = x->req;
    struct view *now = gov_view(r->worker->gov);
    const uint64_t late_lists = listen_late_lists(x);
    const struct validity validity = validity_of(r, now);
    const struct view_key *key = validity.key;
    bool ok = !r->worker->leaving && r->worker->idle_cb == NULL && !readiness_is_stale(r->worker) &&
              !mcp_session_has_ended(x, now) && listen_has_token(x, now, validity.state) &&
              listen_has_user(x, now);

    for (size_t i = 0; ok && mcp_is_merged(x) && i < x->n_legs; i++) {
        if (x->legs[i].remote != NULL) {
            watch_follow_remote(&x->legs[i]);
        }
    }
    ok = ok && listen_follow(x, now, key);
    for (size_t i = 0; ok && mcp_is_merged(x) && i < x->n_legs; i++) {
        struct mcp_leg *leg = &x->legs[i];
        if (leg->remote == NULL && leg->access != MCP_ACCESS_NONE && !leg->watch->has_none &&
            leg->watch->due_ms <= listen_now_ms(x)) {
            ok = listen_reopen(leg, now, key);
        }
    }
    x->listen->has_news = x->listen->has_news || late_lists > x->listen->late_lists;
    x->listen->late_lists = listen_late_lists(x);
    if (ok) {
        listen_announce(x);
    }
    return ok;
}

/* A subscription that ends without a result would look like a broken connection. */
enum step_result mcp_listen_end(struct mcp_exchange *x)
{
    struct jsonw w;
    struct buf out;

    guardrails_data_cancel(x->guard);
    mcp_relay_stop(x);
    if (mcp_is_get(x)) {
        return mcp_respond(x, 200, SLICE(""));
    }
    mcp_result_begin(x, &w, &out);
    listen_write_subscription(x, &w);
    return mcp_result_send(x, &w);
}

void mcp_listen_stop(struct mcp_exchange *x)
{
    for (size_t i = 0; x->listen != NULL && i < x->n_legs; i++) {
        watch_forget_event(&x->legs[i]);
    }
}
