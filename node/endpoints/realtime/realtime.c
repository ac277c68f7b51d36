/* A realtime session between a client's WebSocket and a provider's (README.md). Opening it and each
 * response are requests of the pipeline, called turns, whose attempts are answered from here.
 *
 *   connecting -> setting up -> open -> over      freed when the client and all turns have gone */
#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "node/endpoints/realtime/voice.h"
#include "node/http/client/websocket.h"
#include "node/llm/provider/pass.h"
#include "node/pipeline/request/attempt.h"

#define REALTIME_WAIT_MS     30000 /* For the provider to open, or to take a response.create. */
#define REALTIME_QUEUE_BYTES (1u << 20) /* Unsent either way; then the other side is not read. */
#define REALTIME_TURNS_MAX   32
#define REALTIME_OWN_TOKENS  2048 /* The provider's default instructions and framing. */

enum realtime_phase { REALTIME_CONNECTING, REALTIME_SETTING_UP, REALTIME_OPEN, REALTIME_OVER };

struct realtime {
    enum realtime_phase phase;
    struct req_worker *worker;
    struct ws_session *client; /* NULL before the switch, and when it has left. */
    struct websocket *provider;
    struct arena arena;
    struct slice body; /* Of every turn: {"model": ...} */
    struct slice provider_name, model;
    bool own_key;
    int64_t context;
    struct voice voice;
    bool spoke;                     /* The provider has heard a turn end. */
    struct list events;             /* Of the client, in order. They wait for */
    struct realtime_turn *starting; /* the turn that the provider has not taken yet. */
    size_t event_bytes, n_turns;
    struct list turns;
    struct loop_task pump;
    struct timer timer;
};

struct realtime_event {
    struct list link;
    size_t n;
    char text[];
};

struct realtime_turn {
    struct list link;
    struct realtime *session;
    bool opens;
    bool asked;              /* Its request is there; */
    struct attempt *attempt; /* this one was sent, and may outlive it. */
    struct voice_event event;
    struct buf create;
    char id[NAME_BYTES_MAX +
            1]; /* Ours of the event, which no client can guess; then the response's. */
};

static void realtime_wake(struct realtime *s)
{
    loop_at_turn_end(s->worker->loop, &s->pump);
}

static void realtime_say(struct realtime *s, struct slice text)
{
    if (s->client != NULL && talk_say(s->client, text) > REALTIME_QUEUE_BYTES &&
        s->provider != NULL) {
        websocket_pause(s->provider, true);
    }
}

/* @answer: {"error": {...}} */
static void realtime_error(struct slice answer, const char *id, struct buf *out)
{
    yyjson_doc *doc = NULL;

    (void)json_parse_loose(answer, &doc);
    voice_error(yyjson_obj_get(yyjson_doc_get_root(doc), "error"), id, out);
    yyjson_doc_free(doc);
}

static void realtime_refuse(struct realtime *s, const char *id, const struct dialect_error *e)
{
    struct buf body, out;

    buf_init(&body, INT32_MAX);
    buf_init(&out, INT32_MAX);
    dialect_error_body(DIALECT_OPENAI, e, &body);
    realtime_error(buf_slice(&body), id, &out);
    realtime_say(s, buf_slice(&out));
    buf_deinit(&body);
    buf_deinit(&out);
}

static void realtime_hang_up(struct realtime *s)
{
    if (s->provider != NULL) {
        websocket_close(s->provider);
        s->provider = NULL;
    }
    timer_stop(&s->timer);
}

/* --- turns --- */

static struct realtime_turn *realtime_turn_new(struct realtime *s)
{
    struct realtime_turn *t = mem_zalloc(sizeof *t);

    t->session = s;
    t->asked = true;
    list_push_back(&s->turns, &t->link);
    s->n_turns++;
    s->starting = t;
    return t;
}

static void realtime_turn_free(struct realtime_turn *t)
{
    struct realtime *s = t->session;

    if (t->opens && s->phase == REALTIME_CONNECTING) {
        s->phase = REALTIME_OVER;
    }
    if (s->starting == t) {
        s->starting = NULL;
    }
    s->n_turns--;
    list_remove(&t->link);
    buf_deinit(&t->create);
    mem_free(t);
}

/* As if the provider had answered by HTTP. The attempt may end at each step. */
static void realtime_answer(struct realtime_turn *t, int status, struct slice json)
{
    struct block *block = block_new(json.n);
    struct headers h;

    memcpy(block->data, json.p, json.n);
    headers_init(&h, &t->attempt->arena);
    headers_add_str(&h, "content-type", "application/json");
    attempt_on_head(t->attempt, status, &h);
    attempt_on_body(t->attempt, block, block->data, json.n);
    block_unref(block);
    if (t->attempt != NULL) {
        attempt_on_end(t->attempt);
    }
}

static void realtime_cancel(const struct realtime_turn *t)
{
    if (t->attempt != NULL && t != t->session->starting && t->session->provider != NULL) {
        websocket_send(t->session->provider,
                       slice_str(arena_printf(
                           &t->attempt->arena,
                           "{\"type\":\"response.cancel\",\"response_id\":\"%s\"}", t->id)));
    }
}

/* --- the provider --- */

/* While it connects, the pipeline may go on with another target. */
static void realtime_fail(struct realtime *s, int status, const char *why)
{
    bool open = s->phase != REALTIME_CONNECTING;
    const struct fetch_failure failure = {status, open ? FETCH_STREAMING : FETCH_CONNECTING,
                                          open && s->phase != REALTIME_OVER, why};

    realtime_hang_up(s);
    s->phase = open ? REALTIME_OVER : s->phase;
    LIST_EACH (it, &s->turns) {
        struct attempt *a = LIST_ENTRY(it, struct realtime_turn, link)->attempt;
        if (a != NULL) {
            attempt_on_fail(a, &failure);
        }
    }
    realtime_wake(s);
}

static void realtime_on_timer(struct timer *t)
{
    realtime_fail(CONTAINER_OF(t, struct realtime, timer), Q_ETIMEDOUT, "it does not answer");
}

static void realtime_on_lost(void *owner, int status, const char *why)
{
    ((struct realtime *)owner)->provider = NULL;
    realtime_fail(owner, status, why);
}

static void realtime_on_head(void *owner, int status, const struct headers *h)
{
    struct realtime *s = owner;
    struct attempt *a = s->starting->attempt;

    if (status != 101) {
        realtime_hang_up(s);
        attempt_on_head(a, status >= 300 ? status : 502, h);
        attempt_on_end(a);
        return;
    }
    s->phase = REALTIME_SETTING_UP;
    s->provider_name = arena_slice(&s->arena, a->candidate.provider->name);
    s->model = arena_slice(&s->arena, a->candidate.model);
    s->own_key = a->own_key;
    s->context = a->price != NULL ? a->price->max_input_tokens : 0;
    websocket_send(s->provider, SLICE(VOICE_SETUP));
    realtime_answer(s->starting, 200, SLICE("{\"object\":\"realtime.session\"}"));
}

static void realtime_queue(struct realtime *s, struct slice text)
{
    struct realtime_event *e = mem_alloc(sizeof *e + text.n);

    e->n = text.n;
    memcpy(e->text, text.n > 0 ? text.p : "", text.n);
    s->event_bytes += sizeof *e + e->n;
    list_push_back(&s->events, &e->link);
    realtime_wake(s);
}

static struct realtime_turn *realtime_find(struct realtime *s, yyjson_val *id)
{
    LIST_EACH (it, &s->turns) {
        struct realtime_turn *t = LIST_ENTRY(it, struct realtime_turn, link);
        if (t->attempt != NULL && yyjson_equals_str(id, t->id)) {
            return t;
        }
    }
    return NULL;
}

static void realtime_created(struct realtime *s, struct slice id)
{
    static const struct dialect_error unasked = {
        .http = 502,
        .code = "upstream_bad_response",
        .message = "The provider began a response that was not admitted; the session ends.",
        .request_id = ""};
    struct realtime_turn *t = s->starting;

    if (t == NULL || t->attempt == NULL || !spec_object_is_id(id)) {
        realtime_refuse(s, "", &unasked);
        realtime_fail(s, Q_EPROTO, "it began a response by itself");
        return;
    }
    (void)slice_copy_str(id, t->id, sizeof t->id);
    s->starting = NULL;
    timer_stop(&s->timer);
    if (!t->asked) {
        realtime_cancel(t);
    }
    realtime_wake(s);
}

static void realtime_done(struct realtime *s, yyjson_val *response)
{
    struct realtime_turn *t = realtime_find(s, yyjson_obj_get(response, "id"));
    const struct spec_model *m = t != NULL ? t->attempt->price : NULL;
    struct buf usage;
    uint64_t cached_sound;

    buf_init(&usage, INT32_MAX);
    cached_sound = voice_usage(&s->voice, response, &usage);
    if (m != NULL && m->price.cache_read_pusd >= 0 &&
        m->price.cache_read_audio_pusd > m->price.cache_read_pusd) {
        /* No other API tells these tokens apart: what they cost more is a fee of this response. */
        struct spec_model *own = arena_dup(&t->attempt->arena, m, sizeof *m);
        own->request_pusd =
            i128_to_i64_sat(m->request_pusd + (i128)cached_sound * (m->price.cache_read_audio_pusd -
                                                                    m->price.cache_read_pusd));
        t->attempt->price = own;
    }
    if (t != NULL) {
        realtime_answer(t, 200, buf_slice(&usage));
    }
    buf_deinit(&usage);
}

/* False: the client does not get @text. */
static bool realtime_hear(struct realtime *s, yyjson_doc *doc, struct slice text,
                          struct buf *instead)
{
    yyjson_val *root = yyjson_doc_get_root(doc), *type = yyjson_obj_get(root, "type");
    yyjson_val *response = yyjson_obj_get(root, "response");

    if (yyjson_equals_str(type, "session.updated")) {
        if (s->phase == REALTIME_SETTING_UP) {
            s->phase = REALTIME_OPEN;
            timer_stop(&s->timer);
            realtime_wake(s);
        } else {
            voice_updated(&s->voice, doc, instead);
        }
        return false;
    }
    if (yyjson_equals_str(type, "error")) {
        struct realtime_turn *t =
            realtime_find(s, yyjson_obj_get(yyjson_obj_get(root, "error"), "event_id"));
        if (s->phase == REALTIME_SETTING_UP) { /* Its words may show our credential. */
            realtime_refuse(
                s, "",
                &(struct dialect_error){
                    .http = 502,
                    .code = "upstream_bad_response",
                    .message = "The provider refused the session; try quoratectl provider test.",
                    .request_id = ""});
            realtime_fail(s, Q_EPROTO, "it refused the session");
            return false;
        }
        if (t != NULL && t == s->starting) {
            timer_stop(&s->timer);
            realtime_answer(t, 400, text);
            return false;
        }
    } else if (yyjson_equals_str(type, "response.created")) {
        realtime_created(s, json_slice(yyjson_obj_get(response, "id")));
    } else if (yyjson_equals_str(type, "response.done")) {
        realtime_done(s, response);
    } else if (yyjson_equals_str(type, "input_audio_buffer.speech_stopped")) {
        s->spoke = !s->voice.manual;
    } else if (yyjson_equals_str(type, "input_audio_buffer.committed") && s->spoke) {
        s->spoke = false;
        realtime_queue(s, SLICE("{\"type\":\"response.create\"}"));
    }
    return s->phase != REALTIME_OVER;
}

static void realtime_on_event(void *owner, struct slice text)
{
    yyjson_doc *doc = NULL;
    struct buf instead;
    bool passes;

    buf_init(&instead, INT32_MAX);
    (void)json_parse_loose(text, &doc);
    passes = realtime_hear(owner, doc, text, &instead);
    realtime_say(owner, passes ? text : buf_slice(&instead));
    buf_deinit(&instead);
    yyjson_doc_free(doc);
}

static void realtime_on_sent(void *owner)
{
    realtime_wake(owner);
}

/* --- the client --- */

static void realtime_pass(struct realtime *s, struct slice text)
{
    struct voice_event e;
    struct buf out;

    buf_init(&out, INT32_MAX);
    voice_read(&s->voice, text, &e, &out);
    if (e.creates && s->n_turns >= REALTIME_TURNS_MAX) {
        e.refused = "Too many responses are under way in this session.";
    }
    if (e.refused != NULL) {
        realtime_refuse(
            s, e.id,
            &(struct dialect_error){
                .http = 400, .code = "invalid_request", .message = e.refused, .request_id = ""});
    } else if (e.creates) {
        struct realtime_turn *t = realtime_turn_new(s);
        t->event = e;
        t->create = out;
        talk_ask(s->client, s->body, t);
        return;
    } else {
        websocket_send(s->provider, buf_slice(&out));
    }
    buf_deinit(&out);
}

static void realtime_free(struct realtime *s)
{
    struct req_worker *w = s->worker;

    realtime_hang_up(s);
    LIST_EACH_SAFE (it, &s->events) {
        mem_free(LIST_ENTRY(it, struct realtime_event, link));
    }
    arena_deinit(&s->arena);
    mem_free(s);
    w->n_away--;
    req_maybe_idle(w);
}

/* Turns begin and are freed here alone, never inside a callback of either side. */
static void realtime_pump(struct loop_task *task)
{
    struct realtime *s = CONTAINER_OF(task, struct realtime, pump);

    LIST_EACH_SAFE (it, &s->turns) {
        struct realtime_turn *t = LIST_ENTRY(it, struct realtime_turn, link);
        if (!t->asked && t->attempt == NULL) {
            realtime_turn_free(t);
        }
    }
    if (s->client == NULL) {
        if (s->n_turns == 0) {
            realtime_free(s);
        }
        return;
    }
    while (s->phase == REALTIME_OPEN && s->starting == NULL && !list_empty(&s->events) &&
           websocket_unsent(s->provider) < REALTIME_QUEUE_BYTES &&
           talk_say(s->client, SLICE("")) <= REALTIME_QUEUE_BYTES) {
        struct realtime_event *e = LIST_FIRST(&s->events, struct realtime_event, link);
        list_remove(&e->link);
        s->event_bytes -= sizeof *e + e->n;
        realtime_pass(s, slice_of(e->text, e->n));
        mem_free(e);
    }
    talk_pause(s->client, s->event_bytes > REALTIME_QUEUE_BYTES);
    if (s->phase == REALTIME_OVER && s->n_turns == 0) {
        talk_end(s->client);
    }
}

static void realtime_on_open(void *talk, struct ws_session *client)
{
    struct realtime *s = talk;
    struct realtime_turn *t = realtime_turn_new(s);

    s->client = client;
    t->opens = true;
    talk_ask(client, s->body, t);
}

static enum talk_next realtime_on_message(void *talk, struct slice text, struct buf *out,
                                          void **ret_turn)
{
    (void)out;
    (void)ret_turn;
    realtime_queue(talk, text);
    return TALK_SAY;
}

static void realtime_on_answer(void *talk, void *turn, int status, struct slice body,
                               struct buf *out)
{
    struct realtime *s = talk;

    if (status >= 400) {
        realtime_error(body, ((struct realtime_turn *)turn)->event.id, out);
    }
    if (status == 401 || status == 403) { /* Its key has ended, or may do less now. */
        timer_start(&s->timer, 1);
    }
}

/* Who hangs up in mid-sentence pays what was made by then, not the bound. */
static void realtime_on_turn_end(void *talk, void *turn)
{
    ((struct realtime_turn *)turn)->asked = false;
    realtime_cancel(turn);
    realtime_wake(talk);
}

static void realtime_on_drain(void *talk)
{
    struct realtime *s = talk;

    if (s->provider != NULL && s->phase != REALTIME_CONNECTING) {
        websocket_pause(s->provider, false);
    }
    realtime_wake(s);
}

static void realtime_on_close(void *talk)
{
    ((struct realtime *)talk)->client = NULL;
    realtime_on_drain(talk);
}

/* --- in the pipeline --- */

void realtime_switch(struct req *r, const struct headers *h)
{
    static const struct talk_ops ops = {.on_open = realtime_on_open,
                                        .on_message = realtime_on_message,
                                        .on_answer = realtime_on_answer,
                                        .on_turn_end = realtime_on_turn_end,
                                        .on_drain = realtime_on_drain,
                                        .on_close = realtime_on_close};
    struct slice query =
        slice_str(arena_join(r->arena, exchange_request(r->exchange)->query, SLICE("&")));
    struct realtime *s = mem_zalloc(sizeof *s);
    struct slice pair, name;
    struct buf body;
    struct jsonw w;

    s->worker = r->worker;
    s->worker->n_away++;
    s->voice.tokens = REALTIME_OWN_TOKENS;
    arena_init(&s->arena, NULL);
    list_init(&s->events);
    list_init(&s->turns);
    loop_task_init(&s->pump, realtime_pump);
    timer_init(&s->timer, r->worker->loop, realtime_on_timer);
    buf_init(&body, INT32_MAX);
    jsonw_init(&w, &body);
    jsonw_obj(&w);
    while (query.n > 0 && scan_token(&query, '&', query.n, &pair) == 0) {
        if (scan_token(&pair, '=', pair.n, &name) == 0 &&
            (slice_eq(name, SLICE("model")) || slice_eq(name, SLICE("deployment")))) {
            jsonw_kslice(&w, "model", req_unescape(r->arena, pair));
        }
    }
    jsonw_obj_end(&w);
    s->body = arena_slice(&s->arena, buf_slice(&body));
    buf_deinit(&body);
    exchange_talk(r->exchange, h, &ops, s);
}

enum step_next realtime_facts(struct req *r, struct chat_facts *f)
{
    struct realtime_turn *t = r->turn = exchange_turn(r->exchange);
    const struct realtime *s;
    struct candidate *c;

    if (t == NULL) {
        return req_fail(r, 400, "invalid_request", "The Realtime API needs a WebSocket.");
    }
    s = t->session;
    f->max_output = t->opens ? 1 : t->event.max_output > 0 ? (int64_t)t->event.max_output : -1;
    if (t->opens) {
        return STEP_ON;
    }
    f->media = true;
    f->hosted_tools = s->voice.extras;
    f->body_bytes = s->voice.tokens;
    f->refers = s->voice.refers ||
                (s->context > 0 && (s->n_turns > 1 || s->voice.tokens > (uint64_t)s->context));
    c = arena_alloc(r->arena, sizeof *c);
    *c = (struct candidate){.provider = view_provider_find(r->view, s->provider_name),
                            .model = s->model};
    r->plan = (struct route_plan){.candidates = c, .n = 1, .n_all = 1};
    r->own_key = s->own_key;
    return c->provider != NULL
               ? STEP_ON
               : req_fail(r, 403, "model_not_allowed", "The provider of this session was removed.");
}

void realtime_send(struct attempt *a, struct fetch_request *q, struct headers *h)
{
    static const struct websocket_ops ops = {realtime_on_head, realtime_on_event, realtime_on_sent,
                                             realtime_on_lost};
    const struct view_provider *p = a->candidate.provider;
    struct realtime_turn *t = a->turn = a->req->turn;
    struct realtime *s = t->session;

    t->attempt = a;
    s->voice.hard = a->hard_bounds;
    a->keeps = t->opens;
    a->searches = false;
    a->pass_output = a->output_bound > 0 ? (uint64_t)a->output_bound : 0;
    a->out = true;
    a->sent_us = loop_now_us(a->worker->loop);
    permit_hold_sent(&a->permits);
    if (t->opens) {
        headers_remove(h, "openai-beta");
        q->target =
            slice_str(arena_printf(&a->arena, "%s%s/realtime?model=%.*s", p->url.path,
                                   p->form == VIEW_FORM_DEPLOYMENT ? "/v1" : "",
                                   SLICE_FMT(provider_escape(&a->arena, a->candidate.model, ""))));
        s->provider = websocket_open(a->worker->upstream, q, &ops, s);
    } else if (s->provider != NULL) {
        bool all = a->price != NULL && a->output_bound == a->price->max_output_tokens &&
                   a->price->source.n > 0;
        struct buf out;
        buf_init(&out, INT32_MAX);
        base62_random(t->id, 24);
        voice_create(buf_slice(&t->create), t->id, all ? 0 : a->output_bound, &out);
        websocket_send(s->provider, buf_slice(&out));
        buf_deinit(&out);
    }
    timer_start(&s->timer, s->provider != NULL ? REALTIME_WAIT_MS : 1);
}

void realtime_attempt_end(struct attempt *a)
{
    struct realtime *s = a->turn->session;

    a->turn->attempt = NULL;
    if (s->phase == REALTIME_CONNECTING) {
        realtime_hang_up(s);
    }
    realtime_wake(s);
}
