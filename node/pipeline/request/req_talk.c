/* OpenAI's Responses API by WebSocket, as Codex asks: GET /v1/responses is switched over, and each
 * `response.create` is a POST to /v1/responses.
 *
 * A message may name the answer that it goes on from, and bring only what is new. The conversation
 * up to an answer is kept here as long as the connection lives, within bounds: whoever names one
 * that is gone is told `previous_response_not_found`, and sends all of it again. So any provider
 * can be behind it, and nothing is stored. */
#include <string.h>

#include "base/crypto.h"
#include "base/json.h"
#include "base/mem.h"
#include "node/pipeline/request/req.h"

#define TALK_KEPT_BYTES_MAX (4u << 20) /* Of a connection. */
#define TALK_LANE_BYTES_MAX 64

struct talk {
    struct req_worker *worker;
    struct list kept; /* Conversations, oldest first. */
    size_t kept_bytes;
    struct list turns;
};

struct talk_kept {
    struct list link;
    struct slice id;
    struct slice items; /* Without brackets. */
};

struct talk_turn {
    struct list link;
    char lane[TALK_LANE_BYTES_MAX + 1]; /* `stream_id`: requests of one follow each other. */
    bool keeps;                         /* All of the conversation is known. */
    struct buf items;
};

/* --- conversations --- */

static void talk_forget(struct talk *t, struct talk_kept *k)
{
    t->kept_bytes -= k->items.n;
    list_remove(&k->link);
    mem_free(k);
}

static void talk_keep(struct talk *t, struct slice id, struct slice items)
{
    struct talk_kept *k;

    if (items.n > TALK_KEPT_BYTES_MAX || id.n == 0) {
        return;
    }
    while (t->kept_bytes + items.n > TALK_KEPT_BYTES_MAX) {
        talk_forget(t, LIST_FIRST(&t->kept, struct talk_kept, link));
    }
    k = mem_alloc(sizeof *k + id.n + items.n);
    k->id = slice_of((char *)(k + 1), id.n);
    k->items = slice_of(k->id.p + id.n, items.n);
    memcpy(k + 1, id.p, id.n);
    memcpy((char *)(k + 1) + id.n, items.p != NULL ? items.p : "", items.n);
    t->kept_bytes += items.n;
    list_push_back(&t->kept, &k->link);
}

static const struct talk_kept *talk_find(const struct talk *t, struct slice id)
{
    LIST_EACH (it, &t->kept) {
        const struct talk_kept *k = LIST_ENTRY(it, struct talk_kept, link);
        if (slice_eq(k->id, id)) {
            return k;
        }
    }
    return NULL;
}

static void talk_value(yyjson_val *v, struct buf *out)
{
    size_t n = 0;
    char *text = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);

    buf_add(out, text != NULL ? text : "null", text != NULL ? n : 4);
    mem_free(text);
}

static void talk_member(struct jsonw *w, yyjson_val *key, yyjson_val *value)
{
    size_t n = 0;
    char *text = yyjson_val_write(value, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);

    jsonw_key_slice(w, json_slice(key));
    jsonw_raw(w, text != NULL ? slice_of(text, n) : SLICE("null"));
    mem_free(text);
}

/* One more item of a conversation. */
static struct buf *talk_comma(struct buf *items)
{
    if (items->n > 0) {
        buf_add_u8(items, ',');
    }
    return items;
}

static void talk_add_input(struct buf *items, yyjson_val *input)
{
    yyjson_val *item;
    size_t i, n;

    if (yyjson_is_str(input)) {
        buf_add_str(talk_comma(items), "{\"role\":\"user\",\"content\":");
        talk_value(input, items);
        buf_add_u8(items, '}');
    }
    yyjson_arr_foreach(input, i, n, item)
    {
        talk_value(item, talk_comma(items));
    }
}

/* An item of an answer, as a later request may hold it: names that only a provider who stores
 * answers would know are left out, and reasoning that cannot be read without them. */
static void talk_add_output(struct buf *items, yyjson_val *item)
{
    bool is_reasoning = slice_eq(json_slice(yyjson_obj_get(item, "type")), SLICE("reasoning"));
    yyjson_val *key, *value;
    struct jsonw w;
    size_t i, n;

    if (!yyjson_is_obj(item) ||
        (is_reasoning && !yyjson_is_str(yyjson_obj_get(item, "encrypted_content")))) {
        return;
    }
    jsonw_init(&w, talk_comma(items));
    jsonw_obj(&w);
    yyjson_obj_foreach(item, i, n, key, value)
    {
        struct slice name = json_slice(key);
        if (!slice_eq(name, SLICE("id")) && !slice_eq(name, SLICE("status"))) {
            talk_member(&w, key, value);
        }
    }
    jsonw_obj_end(&w);
}

/* --- messages --- */

/* What every event of @lane begins with. */
static void talk_open(struct buf *out, const char *lane)
{
    struct jsonw w;

    buf_add_u8(out, '{');
    if (lane[0] != 0) {
        buf_add_str(out, "\"stream_id\":");
        jsonw_init(&w, out);
        jsonw_str(&w, lane);
        buf_add_u8(out, ',');
    }
}

static enum talk_next talk_refuse(struct buf *out, const char *lane, const char *code,
                                  const char *param, const char *message)
{
    struct jsonw w;

    talk_open(out, lane);
    buf_add_str(out, "\"type\":\"error\",\"status\":400,\"error\":");
    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "type", "invalid_request_error");
    jsonw_kstr(&w, "code", code);
    jsonw_kstr(&w, "message", message);
    jsonw_kstr(&w, "param", param);
    jsonw_obj_end(&w);
    buf_add_str(out, "}\n");
    return TALK_SAY;
}

static void talk_nothing(struct buf *out, const char *lane, const char *event, int no,
                         const char *id, const char *status, int64_t at_s, struct slice model)
{
    struct jsonw w;

    talk_open(out, lane);
    buf_printf(out, "\"type\":\"%s\",\"sequence_number\":%d,\"response\":", event, no);
    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "id", id);
    jsonw_kstr(&w, "object", "response");
    jsonw_ki64(&w, "created_at", at_s);
    jsonw_kstr(&w, "status", status);
    jsonw_kslice(&w, "model", model);
    jsonw_key(&w, "output");
    jsonw_raw(&w, SLICE("[]"));
    jsonw_key(&w, "usage");
    jsonw_raw(&w, SLICE("{\"input_tokens\":0,\"input_tokens_details\":{\"cached_tokens\":0},"
                        "\"output_tokens\":0,\"output_tokens_details\":{\"reasoning_tokens\":0},"
                        "\"total_tokens\":0}"));
    jsonw_obj_end(&w);
    buf_add_str(out, "}\n");
}

/* `generate: false`: a beginning that later messages go on from; no model is asked. */
static enum talk_next talk_warm_up(struct talk *t, yyjson_val *root, const char *lane,
                                   const struct buf *items, struct buf *out)
{
    int64_t at_s = loop_wall_ms(t->worker->loop) / 1000;
    struct slice model = json_slice(yyjson_obj_get(root, "model"));
    char id[30] = "resp_";

    base62_rng(&t->worker->rng, id + 5, 24);
    talk_keep(t, slice_str(id), buf_slice(items));
    talk_nothing(out, lane, "response.created", 0, id, "in_progress", at_s, model);
    talk_nothing(out, lane, "response.completed", 1, id, "completed", at_s, model);
    return TALK_SAY;
}

/* The body of a POST: without what belongs to the socket. */
static void talk_body(yyjson_val *root, const struct buf *items, bool goes_on, struct buf *out)
{
    static const char *const own[] = {"type",     "stream",     "stream_id",
                                      "generate", "background", "client_metadata"};
    yyjson_val *key, *value;
    struct jsonw w;
    size_t i, n;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_kbool(&w, "stream", true);
    yyjson_obj_foreach(root, i, n, key, value)
    {
        struct slice name = json_slice(key);
        bool skip = goes_on && (slice_eq(name, SLICE("previous_response_id")) ||
                                slice_eq(name, SLICE("input")));
        for (size_t k = 0; k < ARRAY_LEN(own); k++) {
            skip = skip || slice_eq(name, slice_str(own[k]));
        }
        if (!skip) {
            talk_member(&w, key, value);
        }
    }
    if (goes_on) {
        jsonw_key(&w, "input");
        jsonw_arr(&w);
        buf_add_slice(out, buf_slice(items));
        jsonw_arr_end(&w);
    }
    jsonw_obj_end(&w);
}

static bool talk_is_busy(const struct talk *t, const char *lane)
{
    LIST_EACH (it, &t->turns) {
        if (strcmp(LIST_ENTRY(it, struct talk_turn, link)->lane, lane) == 0) {
            return true;
        }
    }
    return false;
}

static enum talk_next talk_create(struct talk *t, yyjson_val *root, const char *lane,
                                  struct buf *out, void **ret_turn)
{
    yyjson_val *before = yyjson_obj_get(root, "previous_response_id");
    bool names_one = before != NULL && !yyjson_is_null(before);
    const struct talk_kept *from = names_one ? talk_find(t, json_slice(before)) : NULL;
    struct talk_turn *turn;
    struct buf items;

    buf_init(&items, 2 * (size_t)t->worker->body_bytes_max);
    if (from != NULL) {
        buf_add_slice(&items, from->items);
    }
    talk_add_input(&items, yyjson_obj_get(root, "input"));
    if (yyjson_is_false(yyjson_obj_get(root, "generate"))) {
        enum talk_next next =
            names_one && from == NULL
                ? talk_refuse(out, lane, "previous_response_not_found", "previous_response_id",
                              "This connection does not know that response; send all of the input.")
                : talk_warm_up(t, root, lane, &items, out);
        buf_deinit(&items);
        return next;
    }
    talk_body(root, &items, from != NULL, out);
    turn = mem_zalloc(sizeof *turn);
    (void)slice_copy_str(slice_str(lane), turn->lane, sizeof turn->lane);
    turn->keeps = (!names_one || from != NULL) && yyjson_obj_get(root, "conversation") == NULL;
    turn->items = items;
    list_push_back(&t->turns, &turn->link);
    *ret_turn = turn;
    return TALK_ASK;
}

static enum talk_next talk_on_message(void *arg, struct slice text, struct buf *out,
                                      void **ret_turn)
{
    struct talk *t = arg;
    char lane[TALK_LANE_BYTES_MAX + 1] = "";
    enum talk_next next;
    yyjson_doc *doc = NULL;
    yyjson_val *root;
    struct slice id;

    (void)json_parse_loose_raw(text, &doc);
    root = yyjson_doc_get_root(doc);
    id = json_slice(yyjson_obj_get(root, "stream_id"));
    if (!slice_eq(json_slice(yyjson_obj_get(root, "type")), SLICE("response.create"))) {
        next = talk_refuse(out, lane, "invalid_request", "type",
                           "A message must be a JSON object with the type response.create.");
    } else if (id.n > TALK_LANE_BYTES_MAX) {
        next = talk_refuse(out, lane, "invalid_request", "stream_id", "It is over 64 bytes.");
    } else {
        (void)slice_copy_str(id, lane, sizeof lane);
        next = talk_is_busy(t, lane) ? TALK_LATER : talk_create(t, root, lane, out, ret_turn);
    }
    yyjson_doc_free(doc);
    return next;
}

/* --- answers --- */

/* Not every provider names its events; the type stands at the beginning of most. */
static bool talk_event_is(struct slice name, struct slice data, const char *want)
{
    struct slice head = slice_of(data.p, data.n < 200 ? data.n : 200);

    return name.n > 0 ? slice_eq(name, slice_str(want))
                      : memmem(head.p, head.n, want, strlen(want)) != NULL;
}

static void talk_learn(struct talk *t, struct talk_turn *turn, struct slice data, bool ended)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root;

    (void)json_parse_loose_raw(data, &doc);
    root = yyjson_doc_get_root(doc);
    if (ended) {
        talk_keep(t, json_slice(yyjson_obj_get(yyjson_obj_get(root, "response"), "id")),
                  buf_slice(&turn->items));
    } else {
        talk_add_output(&turn->items, yyjson_obj_get(root, "item"));
    }
    yyjson_doc_free(doc);
}

static void talk_on_event(void *arg, void *turn_, struct slice name, struct slice data,
                          struct buf *out)
{
    struct talk_turn *turn = turn_;
    bool ended = talk_event_is(name, data, "response.completed") ||
                 talk_event_is(name, data, "response.incomplete");

    if (turn->keeps && (ended || talk_event_is(name, data, "response.output_item.done"))) {
        talk_learn(arg, turn, data, ended);
    }
    if (turn->lane[0] == 0 || data.n < 2 || data.p[0] != '{') {
        buf_add_slice(out, data);
        return;
    }
    talk_open(out, turn->lane);
    buf_add_slice(out, slice_of(data.p + 1, data.n - 1));
}

static void talk_on_answer(void *arg, void *turn_, int status, struct slice body, struct buf *out)
{
    struct talk_turn *turn = turn_;

    (void)arg;
    talk_open(out, turn->lane);
    if (status < 400) {
        buf_add_str(out, "\"type\":\"response.completed\",\"response\":");
        buf_add_slice(out, body);
        buf_add_u8(out, '}');
    } else {
        buf_printf(out, "\"type\":\"error\",\"status\":%d,", status);
        buf_add_slice(out, body.n > 1 ? slice_of(body.p + 1, body.n - 1) : SLICE("\"error\":{}}"));
    }
}

static void talk_on_turn_end(void *arg, void *turn_)
{
    struct talk_turn *turn = turn_;

    (void)arg;
    list_remove(&turn->link);
    buf_deinit(&turn->items);
    mem_free(turn);
}

static void talk_on_close(void *arg)
{
    struct talk *t = arg;

    while (!list_empty(&t->kept)) {
        talk_forget(t, LIST_FIRST(&t->kept, struct talk_kept, link));
    }
    mem_free(t);
}

const struct talk_ops req_talk_ops = {.on_message = talk_on_message,
                                      .on_event = talk_on_event,
                                      .on_answer = talk_on_answer,
                                      .on_turn_end = talk_on_turn_end,
                                      .on_close = talk_on_close};

void *req_talk_new(struct req_worker *w)
{
    struct talk *t = mem_zalloc(sizeof *t);

    t->worker = w;
    list_init(&t->kept);
    list_init(&t->turns);
    return t;
}

enum step_next req_talk(struct req *r)
{
    struct headers h;

    if (!r->talks) {
        return STEP_ON;
    }
    r->answered = true;
    r->record->status = 101;
    headers_init(&h, r->arena);
    req_common_headers(r, &h);
    if (r->dialect == DIALECT_RESPONSES) {
        exchange_talk(r->exchange, &h, &req_talk_ops, req_talk_new(r->worker));
    } else {
        realtime_switch(r, &h);
    }
    return STEP_ANSWERED;
}
