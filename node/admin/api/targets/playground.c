/* Relays model calls to the gateway, because the dashboard may connect only to the admin listener.
 * They pass through the whole pipeline, so the key's budgets and guardrails apply.
 *
 *   POST prompts/NAME[@VERSION]/try   returns the whole response of /v1/prompts/NAME/completions
 *   POST playground                   streams that of /v1/chat/completions, or of ?prompt=
 *
 * docs/guides/prompts.md describes who may charge which key. */
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "node/admin/api/api_i.h"
#include "node/http/server/subrequest.h"

struct playground { /* In the call's arena. */
    struct call *call;
    struct slice request_id;
    bool is_stream;
};

/* Here, 401 would mean an expired login. */
static int playground_status(int status)
{
    return status == 401 ? 403 : status;
}

/* A self-service login is itself a credential that the gateway accepts. */
static struct slice playground_secret(const struct call *c)
{
    const struct exchange_request *q = exchange_request(c->exchange);
    const struct slice sent = headers_get(&q->headers, "x-api-key");

    return sent.n == 0 && c->is_self ? auth_token(q) : sent;
}

static struct slice playground_path(struct call *c)
{
    return c->wanted.n == 0 ? SLICE("/v1/chat/completions")
                            : slice_str(arena_printf(&c->arena, "/v1/prompts/%.*s/completions",
                                                     SLICE_FMT(c->wanted)));
}

/* Initializes @h. On false, the error response has been sent. */
static bool playground_begin(struct call *c, struct headers *h)
{
    const struct slice team =
        headers_get(&exchange_request(c->exchange)->headers, "x-quorate-team");

    if (c->api->cfg.is_draining(c->api->cfg.arg)) {
        call_refuse(c, 503, "draining", "This node is shutting down. Retry on another node.");
        return false;
    }
    headers_init(h, &c->arena);
    if (call_param(c, "key").n == 0) {
        headers_add(h, SLICE("x-api-key"), playground_secret(c));
    }
    if (c->is_self && team.n > 0) { /* A person's groups may lead to several teams. */
        headers_add(h, SLICE("x-quorate-team"), team);
    }
    headers_add_str(h, "content-type", "application/json");
    headers_add_str(h, "x-quorate-include-cost", "1"); /* This also bypasses the cache. */
    return true;
}

static void playground_interrupted(struct call *c)
{
    call_refuse(c, 502, "upstream_error", "The response was interrupted. Try again.");
}

/* Raft loop. A key resolves a name to its own team's prompt, which may differ from the one being
 * tried, so that case is rejected. The gateway reports all other errors. */
static bool playground_check_prompt(struct call *c)
{
    struct slice name = slice_of(c->wanted.p, slice_find(c->wanted, '@'));
    const struct view *v = gov_newest(c->api->cfg.gov);
    struct key_memo *memo = key_memo_new();
    const struct view_prompt *p = NULL;
    const struct view_key *k = NULL;
    struct resource r;

    if (v != NULL && call_param(c, "key").n > 0) {
        k = view_key_find(v, call_param(c, "key"));
    } else if (v != NULL && view_key_check(v, memo, slice_str(c->key_text),
                                           clock_expiry_ms(clock_system()), &k) != KEY_OK) {
        k = NULL;
    }
    p = k != NULL ? view_prompt_find(v, k, name) : NULL;
    key_memo_free(memo);
    if (p != NULL && !slice_eq(p->name, name) && subtree_shows(c, KIND_PROMPT, name) &&
        fsm_get(consensus_fsm(c->api->cfg.consensus), KIND_PROMPT, name, &r)) {
        call_error(c, 409, "conflict",
                   "For this key, the name %.*s refers to the prompt %.*s. Use another key.",
                   SLICE_FMT(name), SLICE_FMT(p->name));
        return false;
    }
    return true;
}

/* --- the whole response --- */

static void playground_on_response(void *owner, int status, struct slice answer)
{
    struct call *c = owner;

    c->inner = NULL;
    if (status == 0) {
        playground_interrupted(c);
        return;
    }
    buf_add_slice(&c->out, answer);
    call_reply(c, playground_status(status));
}

static void playground_send(struct call *c)
{
    struct headers h;

    if (playground_begin(c, &h)) {
        c->inner = subrequest_forward(c->api->cfg.gateway, c->exchange, playground_path(c), &h,
                                      buf_slice(&c->body), playground_on_response, c);
    }
}

static void playground_check_try(struct call *c)
{
    if (playground_check_prompt(c)) {
        call_stream(c, playground_send);
    }
}

void playground_try(struct call *c)
{
    struct slice key = playground_secret(c);

    if (key.n == 0 || c->body.n == 0 || c->wanted.n == 0 ||
        slice_find(c->wanted, '/') < c->wanted.n) {
        call_refuse(c, 400, "invalid_request",
                    "Expected a prompt's name, a key in x-api-key and {\"variables\": {...}}.");
        return;
    }
    (void)snprintf(c->key_text, sizeof c->key_text, "%.*s", SLICE_FMT(key));
    call_to_raft(c, playground_check_try, false);
}

/* --- the stream --- */

/* The provider's own headers are not passed on, so it has no say on the dashboard's origin. */
static void playground_on_head(void *owner, int status, const struct headers *from)
{
    struct playground *p = owner;
    struct call *c = p->call;
    struct headers h;

    p->request_id = arena_slice(&c->arena, headers_get(from, "x-request-id"));
    p->is_stream = slice_starts(headers_get(from, "content-type"), SLICE("text/event-stream"));
    call_begin_head(c, &h);
    headers_add_str(&h, "content-type", p->is_stream ? "text/event-stream" : "application/json");
    headers_add_str(&h, "cache-control", "no-store");
    headers_add_str(&h, "x-accel-buffering", "no");
    headers_add(&h, SLICE("x-request-id"), p->request_id);
    for (size_t i = 0; i < from->n; i++) {
        if (slice_starts(from->v[i].name, SLICE("x-quorate-")) ||
            slice_eq(from->v[i].name, SLICE("retry-after"))) {
            headers_add(&h, from->v[i].name, from->v[i].value);
        }
    }
    exchange_respond(c->exchange, playground_status(status), &h, -1);
}

static void playground_write_figures(struct call *c, yyjson_val *record)
{
    static const char *const texts[] = {"id", "key", "provider", "model", "code"};
    static const char *const numbers[] = {"attempts", "input_tokens", "output_tokens", "total_us",
                                          "first_byte_us"};
    const char *cost = call_sees_cost(c) ? "cost_usd" : "charged_usd";
    struct buf *out = &c->out;
    struct jsonw w;

    buf_add_str(out, "event: record\ndata: ");
    jsonw_init_obj(&w, out);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        jsonw_kslice(&w, texts[i], json_slice(yyjson_obj_get(record, texts[i])));
    }
    jsonw_kslice(&w, "cost_usd", json_slice(yyjson_obj_get(record, cost)));
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        jsonw_ku64(&w, numbers[i], yyjson_get_uint(yyjson_obj_get(record, numbers[i])));
    }
    /* A rate card may have the price that the model lacks. */
    if (yyjson_is_true(yyjson_obj_get(record, "unpriced")) &&
        yyjson_equals(yyjson_obj_get(record, cost), yyjson_obj_get(record, "cost_usd"))) {
        jsonw_kbool(&w, "unpriced", true);
    }
    jsonw_obj_end(&w);
    buf_add_str(out, "\n\n");
}

static void playground_on_record(void *owner, struct slice json)
{
    struct call *c = owner;
    yyjson_doc *doc = NULL;

    c->done = true;
    if (c->exchange == NULL) {
        call_free(c);
        return;
    }
    if (json.n > 0 && json_parse(json, &doc, NULL) == 0) {
        playground_write_figures(c, yyjson_doc_get_root(doc));
        yyjson_doc_free(doc);
        (void)call_send_part(c, buf_slice(&c->out));
    }
    exchange_end(c->exchange, NULL);
}

/* A failed stream has an error event and no [DONE]. It is not aborted, because a browser would
 * discard that event. */
static void playground_on_end(void *owner, int status, struct slice unused)
{
    struct playground *p = owner;
    struct call *c = p->call;

    (void)unused;
    c->inner = NULL;
    if (!exchange_responded(c->exchange)) {
        playground_interrupted(c);
    } else if (p->is_stream) {
        c->done = false; /* The call must outlive the lookup, even if the client leaves. */
        c->api->cfg.find_record(c->api->cfg.arg, p->request_id, playground_on_record, c);
    } else if (status == 0) {
        exchange_abort(c->exchange);
    } else {
        exchange_end(c->exchange, NULL);
    }
}

/* The tag names the person also where the key has a user of its own. */
static void playground_attribute(struct call *c, struct headers *h)
{
    struct jsonw w;
    struct buf tags;

    buf_init(&tags, 6 * c->who.n + 32);
    jsonw_init_obj(&w, &tags);
    jsonw_kslice(&w, "playground", c->who);
    jsonw_obj_end(&w);
    headers_add(h, SLICE("x-quorate-metadata"), buf_slice(&tags));
    if (!c->is_self) {
        headers_add(h, SLICE("x-quorate-user"), c->who);
    }
    buf_deinit(&tags);
}

static void playground_relay(struct call *c)
{
    struct playground *p = arena_zalloc(&c->arena, sizeof *p);
    struct headers h;

    if (!playground_begin(c, &h)) {
        return;
    }
    p->call = c;
    playground_attribute(c, &h);
    c->inner =
        subrequest_relay(c->exchange, &(struct subrequest_relay){.to = c->api->cfg.gateway,
                                                                 .key = call_param(c, "key"),
                                                                 .path = playground_path(c),
                                                                 .body = buf_slice(&c->body),
                                                                 .headers = &h,
                                                                 .on_head = playground_on_head,
                                                                 .on_end = playground_on_end,
                                                                 .owner = p});
}

static void playground_check(struct call *c)
{
    struct spec key;

    if ((call_param(c, "key").n == 0 || datasets_spec(c, KIND_KEY, call_param(c, "key"), &key)) &&
        (c->wanted.n == 0 || c->is_self || playground_check_prompt(c))) {
        call_stream(c, playground_relay);
    }
}

void playground_post(struct call *c)
{
    const struct slice name = call_param(c, "key"), secret = playground_secret(c);

    c->wanted = call_param(c, "prompt");
    if (secret.n == 0 && c->role != TOKEN_ADMIN && c->team.n == 0) {
        call_refuse(c, 403, "forbidden",
                    "Send the secret of an API key in x-api-key. Only an admin, or an admin or "
                    "developer of its team, may charge a key by name.");
    } else if ((name.n > 0) == (secret.n > 0) || slice_starts(name, SLICE("qk-"))) {
        call_refuse(c, 400, "invalid_request",
                    "Expected either the name of a key in ?key=, or its secret in x-api-key.");
    } else if (c->body.n == 0 || slice_find(c->wanted, '/') < c->wanted.n) {
        call_refuse(c, 400, "invalid_request",
                    "Expected a chat completion request, and in ?prompt= at most a prompt's name.");
    } else {
        if (name.n > 0) {
            c->within = c->role == TOKEN_ADMIN ? c->within : c->team;
        }
        (void)snprintf(c->key_text, sizeof c->key_text, "%.*s", SLICE_FMT(secret));
        call_to_raft(c, playground_check, false);
    }
}
