#include "tests/unit/node_translate/kit.h"

static void holds(struct slice all, const char *const *parts, size_t n, const char *never)
{
    struct slice rest = all;

    for (size_t i = 0; i < n && parts[i] != NULL; i++) {
        size_t at = slice_search(rest, slice_str(parts[i]));
        if (at == rest.n) {
            fail_msg("%s is not in %.*s", parts[i], SLICE_FMT(all));
        }
        rest = slice_of(rest.p + at, rest.n - at);
    }
    if (never != NULL && slice_search(all, slice_str(never)) < all.n) {
        fail_msg("%s is in %.*s", never, SLICE_FMT(all));
    }
}

void ask_check(const struct ask *c)
{
    const struct translate_to to = {
        .dialect = c->to, .model = slice_str(c->model), .max_output = 1000};
    struct translate_error err = {0};
    struct translate *t;
    struct arena a;
    struct buf out;

    arena_init(&a, NULL);
    buf_init(&out, 1u << 20);
    t = translate_request(&a, c->from, slice_str(c->body), &to, &out, &err);
    if (t == NULL) {
        fail_msg("%s: %s", c->body, err.text.text);
    }
    holds(buf_slice(&out), c->parts, ARRAY_LEN(c->parts), c->never);
    translate_free(t);
    buf_deinit(&out);
    arena_deinit(&a);
}

static struct translate *ask_for(struct arena *a, const struct answer *c, struct buf *request)
{
    const struct translate_to to = {
        .dialect = c->provider, .model = SLICE("m"), .stream = c->stream};
    struct translate_error err = {0};
    bool odds = strstr(c->said, "logprob") != NULL;
    const char *body = c->client == DIALECT_GEMINI && odds
                           ? GF("\"generationConfig\":{\"responseLogprobs\":true}")
                       : c->client == DIALECT_GEMINI ? GF("\"tools\":[]")
                       : odds      ? O(HI ",\"max_tokens\":9,\"logprobs\":true,\"stream\":true")
                       : c->stream ? O(HI ",\"max_tokens\":9,\"stream\":true")
                                   : O(HI ",\"max_tokens\":9");

    return translate_request(a, c->client, slice_str(body), &to, request, &err);
}

/* @piece bytes at a time. */
static int hear(const struct answer *c, size_t piece, struct buf *out)
{
    struct slice rest = slice_str(c->said);
    struct chat_answer *answer = chat_answer_new(c->provider);
    struct chunkq in, told;
    struct translate *t;
    struct arena a;
    struct buf request;
    int rv = 0;

    arena_init(&a, NULL);
    buf_init(&request, 1u << 20);
    t = ask_for(&a, c, &request);
    assert_non_null(t);
    chat_answer_begin(answer, c->stream, false, 1);
    translate_answer(t, "req_1", chat_answer_usage(answer), 1700000000);
    chunkq_init(&in);
    chunkq_init(&told);
    while (rest.n > 0 && rv == 0) {
        size_t n = rest.n < piece ? rest.n : piece;
        struct block *b = block_new(n);
        memcpy(b->data, rest.p, n);
        rest = slice_of(rest.p + n, rest.n - n);
        rv = chat_answer_feed(answer, b, b->data, n, &in);
        rv = rv == 0 && c->stream ? translate_feed(t, &in, &told) : rv;
        block_unref(b);
    }
    rv = rv == 0 ? chat_answer_end(answer, &in) : rv;
    if (rv == 0 && c->stream) {
        rv = translate_feed(t, &in, &told);
        rv = rv == 0 ? translate_end(t, &told) : rv;
    } else if (rv == 0) {
        rv = translate_whole(t, &in);
        chunkq_move(&told, &in);
    }
    for (const struct chunk *k = told.first; k != NULL; k = k->next) {
        buf_add(out, k->p, k->n);
    }
    chunkq_deinit(&in);
    chunkq_deinit(&told);
    translate_free(t);
    chat_answer_free(answer);
    buf_deinit(&request);
    arena_deinit(&a);
    return rv;
}

void answer_check(const struct answer *c)
{
    struct buf whole, cut;

    buf_init(&whole, 1u << 20);
    buf_init(&cut, 1u << 20);
    assert_int_equal(hear(c, strlen(c->said), &whole), c->rv);
    holds(buf_slice(&whole), c->told, ARRAY_LEN(c->told), c->never);
    for (size_t piece = 1; piece < strlen(c->said); piece++) {
        buf_clear(&cut);
        assert_int_equal(hear(c, piece, &cut), c->rv);
        assert_true(slice_eq(buf_slice(&cut), buf_slice(&whole)));
    }
    buf_deinit(&whole);
    buf_deinit(&cut);
}
