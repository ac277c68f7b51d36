/* Requests and answers on their way between dialects: what comes out is JSON that the other side's
 * scanner takes, whatever goes in. translate_whole() feeds json_parse_loose_raw(). */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "base/json.h"
#include "node/llm/translate/translate.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static struct translate *fuzz_request(struct arena *a, enum dialect from, enum dialect provider,
                                      bool stream, struct slice body)
{
    const struct translate_to to = {.dialect = provider,
                                    .model = SLICE("claude-opus-4-5"),
                                    .max_output = 9,
                                    .stream = stream,
                                    .lenient = (body.n & 1) != 0};
    struct translate_error err = {0};
    struct translate *t;
    struct buf out;

    buf_init(&out, 64u << 20);
    t = translate_request(a, from, body, &to, &out, &err);
    if (t != NULL) {
        struct chat_scan *s = chat_scan_new(to.dialect);
        ASSERT(chat_scan_feed(s, out.p, out.n) == 0);
        chat_scan_free(s);
    } else {
        ASSERT(err.text.text[0] != 0);
    }
    buf_deinit(&out);
    return t;
}

static struct slice fuzz_ask(enum dialect client, bool stream)
{
    static const char *const asks[] = {
        "{\"contents\":[{\"parts\":[{\"text\":\"hi\"}]}]}",
        "{\"model\":\"x\",\"max_tokens\":9,\"stream\":true,\"messages\":"
        "[{\"role\":\"user\",\"content\":\"hi\"}],\"input\":\"hi\"}",
        "{\"model\":\"x\",\"max_tokens\":9,\"messages\":"
        "[{\"role\":\"user\",\"content\":\"hi\"}],\"input\":\"hi\"}"};

    return slice_str(asks[client == DIALECT_GEMINI ? 0 : stream ? 1 : 2]);
}

static void fuzz_answer(enum dialect client, enum dialect provider, bool stream,
                        const uint8_t *data, size_t n)
{
    const struct chat_usage usage = {.known = true};
    struct chunkq in, out;
    struct translate *t;
    struct arena a;

    arena_init(&a, NULL);
    chunkq_init(&in);
    chunkq_init(&out);
    t = fuzz_request(&a, client, provider, stream, fuzz_ask(client, stream));
    ASSERT(t != NULL);
    translate_answer(t, "req_1", &usage, 1);
    chunkq_add_copy(&in, data, n);
    if (stream) {
        if (translate_feed(t, &in, &out) == 0) {
            (void)translate_end(t, &out);
        }
    } else if (translate_whole(t, &in) == 0) {
        yyjson_doc *doc;
        char *text = arena_alloc(&a, in.n_bytes + 1);
        ASSERT(json_parse_loose(slice_of(text, chunkq_peek(&in, 0, text, in.n_bytes)), &doc) == 0);
        yyjson_doc_free(doc);
    }
    translate_free(t);
    chunkq_deinit(&in);
    chunkq_deinit(&out);
    arena_deinit(&a);
}

/* Texts that become vectors: @body as the request, then as the answer to one that is good. */
static void fuzz_embed(enum dialect client, enum dialect provider, struct slice body)
{
    const struct translate_to to = {.dialect = provider, .model = SLICE("m")};
    const struct chat_usage usage = {.known = true};
    struct slice good = client == DIALECT_OPENAI
                            ? SLICE("{\"input\":\"a\",\"encoding_format\":\"base64\"}")
                            : SLICE("{\"content\":{\"parts\":[{\"text\":\"a\"}]}}");

    for (int round = 0; round < 2; round++) {
        struct translate_error err = {0};
        struct translate *t;
        struct chunkq doc;
        struct arena a;
        struct buf out;
        arena_init(&a, NULL);
        buf_init(&out, 64u << 20);
        t = translate_embed(&a, client, round == 0 ? body : good, &to, &out, &err);
        ASSERT((t != NULL) != (err.text.text[0] != 0));
        if (round == 1) {
            chunkq_init(&doc);
            chunkq_add_copy(&doc, body.p, body.n);
            translate_answer(t, "req_1", &usage, 1);
            (void)translate_whole(t, &doc);
            chunkq_deinit(&doc);
        }
        translate_free(t);
        buf_deinit(&out);
        arena_deinit(&a);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice body = slice_of((const char *)data, n);
    struct arena a;
    struct buf own;

    buf_init(&own, 64u << 20);
    fuzz_embed(DIALECT_OPENAI, DIALECT_GEMINI, body);
    fuzz_embed(DIALECT_GEMINI, DIALECT_OPENAI, body);
    for (int pair = 0; pair < DIALECT_BEDROCK * DIALECT_N_; pair++) {
        enum dialect from = (enum dialect)(pair / DIALECT_N_),
                     to = (enum dialect)(pair % DIALECT_N_);
        if (from == to) {
            buf_clear(&own);
            (void)translate_strip(from, body, n % 2 == 0, &own);
            continue;
        }
        arena_init(&a, NULL);
        translate_free(fuzz_request(&a, from, to, false, body));
        arena_deinit(&a);
        fuzz_answer(from, to, true, data, n);
        fuzz_answer(from, to, false, data, n);
    }
    buf_deinit(&own);
    return 0;
}
