/* The Responses API over WebSocket. Every request that a message turns into must be a JSON object.
 *
 * Input: one step on each line. "m..." is a message from the client, "e..." an event of a streamed
 * response, "r..." a complete response, and any other line ends the oldest request. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/json.h"
#include "node/endpoints/llm/responses_websocket.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

#define TURNS 4

struct connection {
    void *talk;
    void *turns[TURNS];
};

static void check_json(struct slice text)
{
    yyjson_doc *doc;

    ASSERT(json_parse_loose_raw(text, &doc) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc)));
    yyjson_doc_free(doc);
}

static void send_message(struct connection *c, struct slice text)
{
    struct buf out;
    void *turn = NULL;
    size_t free_at = 0;

    while (free_at < TURNS && c->turns[free_at] != NULL) {
        free_at++;
    }
    if (free_at == TURNS) {
        return;
    }
    buf_init(&out, 1u << 20);
    if (responses_websocket_ops.on_message(c->talk, text, &out, &turn) == WS_ACTION_REQUEST) {
        check_json(buf_slice(&out));
        c->turns[free_at] = turn;
    }
    buf_deinit(&out);
}

static void end_turn(struct connection *c)
{
    for (size_t i = 0; i < TURNS; i++) {
        if (c->turns[i] != NULL) {
            responses_websocket_ops.on_turn_end(c->talk, c->turns[i]);
            c->turns[i] = NULL;
            return;
        }
    }
}

static void send_response(struct connection *c, bool is_stream, struct slice text)
{
    struct buf out;

    for (size_t i = 0; i < TURNS && c->turns[i] != NULL; i++) {
        buf_init(&out, 1u << 20);
        if (is_stream) {
            responses_websocket_ops.on_event(c->talk, c->turns[i], SLICE(""), text, &out);
        } else {
            responses_websocket_ops.on_answer(c->talk, c->turns[i], text.n % 2 == 0 ? 200 : 400,
                                              text, &out);
        }
        buf_deinit(&out);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct req_worker worker = {.body_bytes_max = 1u << 16};
    struct connection c = {0};
    struct slice rest = slice_of((const char *)data, n);

    worker.loop = loop_new(clock_system());
    rng_init_seed(&worker.rng, 1);
    c.talk = responses_websocket_new(&worker);
    while (rest.n > 0) {
        size_t line = slice_find(rest, '\n');
        struct slice text = slice_of(rest.p + 1, line > 0 ? line - 1 : 0);
        if (line > 0 && rest.p[0] == 'm') {
            send_message(&c, text);
        } else if (line > 0 && (rest.p[0] == 'e' || rest.p[0] == 'r')) {
            send_response(&c, rest.p[0] == 'e', text);
        } else {
            end_turn(&c);
        }
        rest = line < rest.n ? slice_of(rest.p + line + 1, rest.n - line - 1) : SLICE("");
    }
    for (size_t i = 0; i < TURNS; i++) {
        end_turn(&c);
    }
    responses_websocket_ops.on_close(c.talk);
    loop_free(worker.loop);
    return 0;
}
