/* A conversation by WebSocket: each line is a message of the client ("m..."), an event of an answer
 * ("e...") or the end of one (any other). What is asked and said is always good JSON. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/json.h"
#include "node/endpoints/llm/responses_websocket.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

#define TURNS 4

struct world {
    void *talk;
    void *turns[TURNS];
};

static void check_json(struct slice text)
{
    yyjson_doc *doc;

    ASSERT(json_parse_loose_raw(text, &doc) == 0 && yyjson_is_obj(yyjson_doc_get_root(doc)));
    yyjson_doc_free(doc);
}

static void message(struct world *w, struct slice text)
{
    struct buf out;
    void *turn = NULL;
    size_t free_at = 0;

    while (free_at < TURNS && w->turns[free_at] != NULL) {
        free_at++;
    }
    if (free_at == TURNS) {
        return;
    }
    buf_init(&out, 1u << 20);
    if (responses_websocket_ops.on_message(w->talk, text, &out, &turn) == TALK_ASK) {
        check_json(buf_slice(&out));
        w->turns[free_at] = turn;
    }
    buf_deinit(&out);
}

static void end(struct world *w)
{
    for (size_t i = 0; i < TURNS; i++) {
        if (w->turns[i] != NULL) {
            responses_websocket_ops.on_turn_end(w->talk, w->turns[i]);
            w->turns[i] = NULL;
            return;
        }
    }
}

static void event(struct world *w, struct slice text)
{
    struct buf out;

    for (size_t i = 0; i < TURNS && w->turns[i] != NULL; i++) {
        buf_init(&out, 1u << 20);
        responses_websocket_ops.on_event(w->talk, w->turns[i], SLICE(""), text, &out);
        buf_deinit(&out);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct req_worker worker = {.body_bytes_max = 1u << 16};
    struct world w = {0};
    struct slice rest = slice_of((const char *)data, n);

    worker.loop = loop_new(clock_system());
    rng_init_seed(&worker.rng, 1);
    w.talk = responses_websocket_new(&worker);
    while (rest.n > 0) {
        size_t line = slice_find(rest, '\n');
        struct slice text = slice_of(rest.p + 1, line > 0 ? line - 1 : 0);
        if (line > 0 && rest.p[0] == 'm') {
            message(&w, text);
        } else if (line > 0 && rest.p[0] == 'e') {
            event(&w, text);
        } else {
            end(&w);
        }
        rest = line < rest.n ? slice_of(rest.p + line + 1, rest.n - line - 1) : SLICE("");
    }
    for (size_t i = 0; i < TURNS; i++) {
        end(&w);
    }
    responses_websocket_ops.on_close(w.talk);
    loop_free(worker.loop);
    return 0;
}
