/* An answer of our own, as if a model had given it. It is written in OpenAI's form; other clients
 * get a translation. */
#include "base/json.h"
#include "node/pipeline/request/attempt.h"
#include "node/pipeline/request/req_guard.h"

#define SAY_BYTES_MAX (1u << 20)

static void say_head(const struct req *r, struct jsonw *w, const char *object)
{
    jsonw_obj(w);
    jsonw_kstr(w, "id", r->id);
    jsonw_kstr(w, "object", object);
    jsonw_ki64(w, "created", loop_wall_ms(r->worker->loop) / 1000);
    jsonw_kstr(w, "model", r->facts->model);
    jsonw_key(w, "choices");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_ki64(w, "index", 0);
}

static void say_message(struct jsonw *w, const char *key, struct slice text, const char *finish)
{
    jsonw_key(w, key);
    jsonw_obj(w);
    if (text.n > 0) {
        jsonw_kstr(w, "role", "assistant");
        jsonw_kslice(w, "content", text);
    }
    jsonw_obj_end(w);
    jsonw_key(w, "finish_reason");
    if (finish != NULL) {
        jsonw_str(w, finish);
    } else {
        jsonw_null(w);
    }
    jsonw_obj_end(w);
    jsonw_arr_end(w);
}

static void say_write(const struct req *r, struct slice text, struct buf *b)
{
    static const char usage[] = "{\"prompt_tokens\":0,\"completion_tokens\":0,\"total_tokens\":0}";
    struct jsonw w;

    jsonw_init(&w, b);
    if (!r->facts->stream) {
        say_head(r, &w, "chat.completion");
        say_message(&w, "message", text, "stop");
        jsonw_key(&w, "usage");
        jsonw_raw(&w, SLICE(usage));
        jsonw_obj_end(&w);
        return;
    }
    for (int end = 0; end < 2; end++) {
        buf_add_str(b, "data: ");
        jsonw_init(&w, b);
        say_head(r, &w, "chat.completion.chunk");
        say_message(&w, "delta", end ? SLICE("") : text, end ? "stop" : NULL);
        jsonw_obj_end(&w);
        buf_add_str(b, "\n\n");
    }
    buf_add_str(b, "data: [DONE]\n\n");
}

/* False: its request cannot be read as another dialect's. */
static bool say_translate(struct req *r, struct chunkq *q)
{
    static const struct chat_usage none;
    const struct translate_to to = {.dialect = DIALECT_OPENAI,
                                    .model = SLICE("m"),
                                    .stream = r->facts->stream,
                                    .lenient = true};
    struct translate_error err = {0};
    size_t n = r->body.n_bytes;
    char *body = arena_alloc(r->arena, n + 1);
    struct translate *t;
    struct chunkq mine;
    struct buf request;
    int rv;

    (void)chunkq_peek(&r->body, 0, body, n);
    buf_init(&request, 4 * (n + SAY_BYTES_MAX));
    t = translate_request(r->arena, r->dialect, slice_of(body, n), &to, &request, &err);
    buf_deinit(&request);
    if (t == NULL) {
        return false;
    }
    translate_answer(t, r->id, &none, loop_wall_ms(r->worker->loop) / 1000);
    chunkq_init(&mine);
    if (r->facts->stream) {
        rv = translate_feed(t, q, &mine);
        rv = rv != 0 ? rv : translate_end(t, &mine);
        chunkq_move(q, &mine);
    } else {
        rv = translate_whole(t, q);
    }
    translate_free(t);
    return rv == 0;
}

enum step_next req_say(struct req *r, struct slice text)
{
    struct headers h;
    struct chunkq q;
    struct buf b;

    buf_init(&b, SAY_BYTES_MAX);
    say_write(r, text, &b);
    chunkq_init(&q);
    chunkq_add_copy(&q, b.p, b.n);
    buf_deinit(&b);
    if (r->dialect != DIALECT_OPENAI && !say_translate(r, &q)) {
        chunkq_deinit(&q);
        return req_fail(r, 403, "guardrail_blocked", "%.*s", SLICE_FMT(text));
    }
    req_gemini_list(r, &q, true);
    headers_init(&h, r->arena);
    if (r->facts->stream) {
        headers_add_static(&h, SLICE("content-type"), req_stream_type(r));
        req_stream_headers(&h);
    } else {
        headers_add_static(&h, SLICE("content-type"), SLICE("application/json"));
    }
    (void)req_answer(r, 200, &h, &q);
    chunkq_deinit(&q);
    return STEP_ANSWERED;
}
