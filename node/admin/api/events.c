/* GET events: what happened to budgets, in the order of the log; the same ids on every node.
 *
 *   worker                            raft loop
 *   events_get ── call ─────────────► events_run: the next EVENTS_PART_MAX after `after`
 *   events_begin ◄─ call_stream ──────┘
 *   send, client keeps up ── ball ──► some: back at once;  none: a watcher until
 *   events_take ◄── ball ────────────────────────────────── events_on_applied
 *
 * The call is a ball: one side has it at a time (`away`: the raft loop). When the client leaves
 * while it is away, a letter of its own asks for it back; it is counted as a call until it has
 * returned, so that the api does not end before. Comments keep the connection warm and find clients
 * whose machine has vanished: half a minute later. A client that comes back says the last id it has
 * (Last-Event-ID, or ?after=) to any node, and misses nothing that is still kept; what is not is
 * told as a gap. */
#include "node/admin/api/events.h"

#include "base/clock.h"
#include "base/jsonw.h"
#include "base/mem.h"
#include "node/admin/alerts/alerts.h"
#include "node/admin/alerts/audience.h"
#include "node/admin/alerts/expiry.h"
#include "node/admin/alerts/on_budget.h"
#include "node/admin/api/api_i.h"
#include "node/admin/webhooks/backlog.h"
#include "node/admin/webhooks/event.h"
#include "node/auth/oidc.h"
#include "raft/state/fsm_audit.h"

#define EVENTS_WARNINGS_MAX 10
#define EVENTS_PART_MAX     64
#define EVENTS_LIST_MAX     1000
#define EVENTS_BEAT_MS      10000
#define EVENTS_DEAD_MS      20000 /* A client that acknowledges nothing for so long is gone. */

struct follower {
    struct call *call;
    uint64_t after; /* The last event that the client has. */
    bool away;
    _Atomic bool gone; /* The client disconnected while the call was on the Raft loop. */
    struct list watch; /* Raft loop: in events.watchers. */
    struct timer beat;
};

/* --- raft loop --- */

void events_init(struct events *e)
{
    list_init(&e->watchers);
}

static void events_write_gap(struct jsonw *w, const struct event_gap *gap)
{
    char digits[SLICE_U64_BYTES];

    jsonw_obj(w);
    jsonw_kslice(w, "from", slice_u64(gap->from, digits));
    jsonw_kslice(w, "to", slice_u64(gap->to, digits));
    jsonw_kstr(w, "cause", gap->is_restore ? "restore" : "retention");
    jsonw_obj_end(w);
}

/* Up to EVENTS_PART_MAX as text/event-stream; what is gone already is said in their place. */
static bool events_gather(struct call *c, const struct fsm *f)
{
    struct follower *s = CALL_STATE(c, follower);
    struct event_view e;
    struct event_gap gap;
    struct jsonw w;

    if (auth_has_ended(c)) {
        c->status = 401; /* The stream ends. */
        return true;
    }
    for (int i = 0; i < EVENTS_PART_MAX; i++) {
        if (fsm_event_gap(f, s->after, &gap)) {
            s->after = gap.to;
            buf_printf(&c->out, "id: %llu\nevent: gap\ndata: ", (unsigned long long)gap.to);
            jsonw_init(&w, &c->out);
            events_write_gap(&w, &gap);
            buf_add_str(&c->out, "\n\n");
        }
        if (!fsm_event_next(f, s->after, &e)) {
            break;
        }
        s->after = e.no;
        buf_printf(&c->out, "id: %llu\nevent: %s\ndata: ", (unsigned long long)e.no,
                   event_type(&e));
        jsonw_init(&w, &c->out);
        event_json(&e, &w);
        buf_add_str(&c->out, "\n\n");
    }
    return c->out.n > 0;
}

static void events_take(struct letter *l);

static void events_give_back(struct call *c)
{
    c->letter.deliver = events_take;
    mailbox_send(c->api->mailbox, &c->letter);
}

static void events_ask(struct letter *l)
{
    struct call *c = CONTAINER_OF(l, struct call, letter);
    struct events *all = c->api->cfg.events;

    if (atomic_load(&CALL_STATE(c, follower)->gone) ||
        events_gather(c, consensus_fsm(c->api->cfg.consensus))) {
        events_give_back(c);
    } else {
        list_push_back(&all->watchers, &CALL_STATE(c, follower)->watch);
    }
}

void events_on_applied(struct events *e)
{
    LIST_EACH_SAFE (it, &e->watchers) {
        struct call *c = LIST_ENTRY(it, struct follower, watch)->call;
        if (events_gather(c, consensus_fsm(c->api->cfg.consensus))) {
            list_remove(it);
            events_give_back(c);
        }
    }
}

/* --- clients that leave --- */

struct events_leave {
    struct letter letter;
    struct api *api;
};

static void events_left(struct letter *l)
{
    struct events_leave *leave = CONTAINER_OF(l, struct events_leave, letter);
    struct api *a = leave->api;

    mem_free(leave);
    api_call_ended(a);
}

static void events_call_back(struct letter *l)
{
    struct events_leave *leave = CONTAINER_OF(l, struct events_leave, letter);

    LIST_EACH_SAFE (it, &leave->api->cfg.events->watchers) {
        struct call *c = LIST_ENTRY(it, struct follower, watch)->call;
        if (c->api == leave->api && atomic_load(&CALL_STATE(c, follower)->gone)) {
            list_remove(it);
            events_give_back(c);
        }
    }
    leave->letter.deliver = events_left;
    mailbox_send(leave->api->mailbox, &leave->letter);
}

/* A call that is away is freed when it returns. */
static void events_on_close(struct call *c)
{
    struct follower *s = CALL_STATE(c, follower);
    struct events_leave *leave;

    timer_stop(&s->beat);
    if (!s->away) {
        return;
    }
    c->done = false;
    leave = mem_zalloc(sizeof *leave);
    leave->api = c->api;
    leave->letter.deliver = events_call_back;
    c->api->n_calls++;
    atomic_store(&s->gone, true);
    mailbox_send(c->api->cfg.raft_mailbox, &leave->letter);
}

/* --- worker --- */

static void events_beat(struct timer *t)
{
    struct call *c = CONTAINER_OF(t, struct follower, beat)->call;

    (void)call_send_part(c, SLICE(": still here\n\n"));
    timer_start(t, EVENTS_BEAT_MS);
}

static void events_ask_more(struct call *c)
{
    CALL_STATE(c, follower)->away = true;
    c->letter.deliver = events_ask;
    mailbox_send(c->api->cfg.raft_mailbox, &c->letter);
}

/* What has come is sent; more is asked for once the client has room for it. */
static void events_pass_on(struct call *c)
{
    bool more = c->out.n == 0 || call_send_part(c, buf_slice(&c->out));

    buf_clear(&c->out);
    if (c->status == 401) {
        timer_stop(&CALL_STATE(c, follower)->beat);
        exchange_end(c->exchange, NULL);
    } else if (more) {
        events_ask_more(c);
    }
}

static void events_on_writable(struct call *c)
{
    if (!CALL_STATE(c, follower)->away && c->status != 401) {
        events_ask_more(c);
    }
}

static void events_take(struct letter *l)
{
    struct call *c = CONTAINER_OF(l, struct call, letter);

    CALL_STATE(c, follower)->away = false;
    if (c->exchange == NULL) {
        call_free(c);
    } else {
        events_pass_on(c);
    }
}

static void events_begin(struct call *c)
{
    struct follower *s = CALL_STATE(c, follower);
    struct headers h;

    call_begin_head(c, &h);
    headers_add_str(&h, "content-type", "text/event-stream");
    headers_add_str(&h, "cache-control", "no-store");
    exchange_respond(c->exchange, 200, &h, -1);
    exchange_watch(c->exchange, EVENTS_DEAD_MS);
    timer_init(&s->beat, c->api->cfg.loop, events_beat);
    timer_start(&s->beat, EVENTS_BEAT_MS);
    c->state.on_close = events_on_close;
    c->state.on_writable = events_on_writable;
    (void)call_send_part(c, SLICE(": events of this cluster\n\n"));
    events_pass_on(c);
}

static void events_run(struct call *c)
{
    struct follower *s = CALL_STATE(c, follower);
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);

    s->after = s->after == UINT64_MAX ? fsm_event_last(f) : s->after;
    (void)events_gather(c, f);
    call_stream(c, events_begin);
}

/* Writes the gaps that follow @after, and the events up to @last. */
static void events_list_gaps(const struct fsm *f, uint64_t after, uint64_t last, struct jsonw *w)
{
    struct event_view e = {.no = after};
    struct event_gap gap;
    size_t n = 0;

    do {
        if (fsm_event_gap(f, e.no, &gap)) {
            if (n++ == 0) {
                jsonw_karr(w, "gaps");
            }
            events_write_gap(w, &gap);
        }
    } while (fsm_event_next(f, e.no, &e) && e.no <= last);
    if (n > 0) {
        jsonw_arr_end(w);
    }
}

static void events_list(struct call *c)
{
    struct follower *s = CALL_STATE(c, follower);
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    const uint64_t after = s->after;
    struct event_view e;
    struct jsonw w;
    size_t limit;

    if (!page_limit(c, EVENTS_LIST_MAX, &limit)) {
        return;
    }
    jsonw_init_obj(&w, &c->out);
    jsonw_karr(&w, "items");
    for (size_t i = 0; i < limit && fsm_event_next(f, s->after, &e); i++) {
        event_json(&e, &w);
        s->after = e.no;
    }
    jsonw_arr_end(&w);
    const bool has_more = fsm_event_next(f, s->after, &e);

    events_list_gaps(f, after, s->after - has_more, &w); /* The next page has the one after this. */
    if (has_more) {
        jsonw_ku64(&w, "next", s->after);
    }
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

/* ?follow=false: a list, oldest first. Else a stream, which begins after the id that is named, or
 * with what comes next. */
void events_get(struct call *c)
{
    struct follower *s = CALL_STATE_NEW(c, follower);
    const struct headers *h = &exchange_request(c->exchange)->headers;
    bool list = slice_eq(call_param(c, "follow"), SLICE("false"));
    struct slice after = call_param(c, "after");

    s->call = c;
    after = after.n > 0 ? after : headers_get(h, "last-event-id");
    s->after = list ? 0 : UINT64_MAX;
    if (after.n > 0 && scan_u64(after, INT64_MAX, &s->after) != 0) {
        call_refuse(c, 400, "invalid_request", "after: expected the id of an event.");
        return;
    }
    if (list) {
        call_to_raft(c, events_list, true);
    } else {
        call_ignore(c, "limit");
        c->credential.expires_ms = c->credential.login_ms > 0
                                       ? oidc_until_ms(auth_token(exchange_request(c->exchange)))
                                       : 0;
        call_to_raft(c, events_run, false);
    }
}

/* --- webhooks --- */

void events_webhook(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    uint64_t told, last = fsm_event_last(f);
    struct jsonw w;

    if (!fsm_hook(f, c->wanted, &told) || !subtree_shows(c, KIND_WEBHOOK, c->wanted)) {
        call_error(c, 404, "not_found",
                   "Webhook %.*s not found. `quoratectl get webhooks` lists them.",
                   SLICE_FMT(c->wanted));
        return;
    }
    jsonw_init_obj(&w, &c->out);
    jsonw_kslice(&w, "name", c->wanted);
    jsonw_ku64(&w, "told", told);
    jsonw_ku64(&w, "newest", last);
    backlog_write_status(f, c->wanted, clock_cluster_ms(clock_system()), &w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

/* --- alerts --- */

void events_alerts(struct call *c)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct audience audience = {.f = f, .arena = &c->arena};
    size_t n_warnings = 0;
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_karr(&w, "items");
    for (struct resource r = {0}; fsm_next(f, KIND_ALERT, &r);) {
        if (subtree_lists(c, KIND_ALERT, r.name) && !on_budget_write_status(f, &r, &w)) {
            alerts_write_status(f, r.name, c->within, &w);
        }
    }
    jsonw_arr_end(&w);
    jsonw_karr(&w, "warnings");
    for (struct resource r = {0};
         n_warnings < EVENTS_WARNINGS_MAX && fsm_next(f, KIND_ALERT, &r);) {
        const char *text =
            subtree_lists(c, KIND_ALERT, r.name) ? audience_warning(&audience, r.name) : NULL;

        if (text != NULL) {
            jsonw_str(&w, text);
            n_warnings++;
        }
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

void events_expiring_keys(struct call *c)
{
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_karr(&w, "items");
    expiry_write_list(consensus_fsm(c->api->cfg.consensus), &w);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}
