/* The cost in an answer's usage: spliced where it belongs, whatever pieces the answer comes in. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <string.h>

#include "node/llm/dialect/dialect.h"

#define COST "0.000125"

struct answer_case {
    enum dialect dialect;
    bool stream;
    const char *in, *out;
};

static struct slice cost_of(void *arg, const struct chat_usage *u, char space[CHAT_COST_BYTES])
{
    (void)arg;
    if (!u->known || u->odd) {
        return SLICE("");
    }
    (void)slice_copy_str(SLICE(COST), space, CHAT_COST_BYTES);
    return slice_str(space);
}

/* Bytes [from, to) of @c, in a block of their own. */
static void feed(struct chat_answer *a, const struct answer_case *c, size_t from, size_t to,
                 struct chunkq *out)
{
    struct block *b = block_new(to - from + 1);

    memcpy(b->data, c->in + from, to - from);
    assert_int_equal(chat_answer_feed(a, b, b->data, to - from, out), 0);
    block_unref(b);
}

static void check_out(struct chunkq *out, const char *want)
{
    char got[2048];
    size_t n = chunkq_peek(out, 0, got, sizeof got - 1);

    got[n] = 0;
    assert_string_equal(got, want);
    assert_int_equal(n, out->n_bytes);
}

/* In pieces of @step bytes after a first one of @cut. */
static void check_pieces(const struct answer_case *c, bool asks, size_t cut, size_t step)
{
    struct chat_answer *a = chat_answer_new(c->dialect);
    size_t n = strlen(c->in);
    struct chunkq out;

    chunkq_init(&out);
    chat_answer_begin(a, c->stream, false, 1);
    if (asks) {
        chat_answer_want_cost(a, cost_of, NULL);
    }
    feed(a, c, 0, cut, &out);
    for (size_t at = cut; at < n; at += step) {
        feed(a, c, at, at + step < n ? at + step : n, &out);
    }
    assert_int_equal(chat_answer_end(a, &out), 0);
    if (asks && !c->stream) {
        chat_answer_add_cost(a, SLICE(COST), &out);
    }
    check_out(&out, asks ? c->out : c->in);
    chunkq_deinit(&out);
    chat_answer_free(a);
}

static void check(const struct answer_case *c)
{
    size_t n = strlen(c->in);

    for (size_t cut = 0; cut <= n; cut++) {
        check_pieces(c, true, cut, n);
        check_pieces(c, false, cut, n);
    }
    check_pieces(c, true, 0, 1);
    check_pieces(c, true, 0, 3);
}

#define CHUNK(usage)                                                        \
    "data: {\"choices\":[{\"delta\":{\"content\":\"a \\\"usage\\\":{}\"}}]" \
    ",\"usage\":null}\n\ndata: "                                            \
    "{\"choices\":[{\"delta\":{},\"finish_reason\":\"stop\"}]}\n\n" usage
#define DONE "data: [DONE]\n\n"

static void test_openai(void **state)
{
    static const struct answer_case cases[] = {
        {DIALECT_OPENAI, true,
         CHUNK("data: {\"choices\":[],\"usage\":{\"prompt_tokens\":3,\"completion_tokens\":4}}\n\n")
             DONE,
         CHUNK("data: {\"choices\":[],\"usage\":{\"prompt_tokens\":3,\"completion_tokens\":4,"
               "\"cost\":" COST "}}\n\n") DONE},
        /* Other line ends, spaces, members behind it. */
        {DIALECT_OPENAI, true,
         CHUNK("data:{ \"usage\" : { \"prompt_tokens\" : 3 } , \"choices\" : [ ] }\r\n\r\n") DONE,
         CHUNK("data:{ \"usage\" : { \"prompt_tokens\" : 3 ,\"cost\":" COST
               "} , \"choices\" : [ ] }\r\n\r\n") DONE},
        /* The provider's own is replaced, one of an inner object is not. */
        {DIALECT_OPENAI, true,
         CHUNK("data: {\"choices\":[],\"usage\":{\"cost\":null,\"prompt_tokens\":3,"
               "\"cost_details\":{\"cost\":1}}}\n\n") DONE,
         CHUNK("data: {\"choices\":[],\"usage\":{\"cost\":" COST ",\"prompt_tokens\":3,"
               "\"cost_details\":{\"cost\":1}}}\n\n") DONE},
        /* Usage with every chunk: from the finish reason on. */
        {DIALECT_OPENAI, true,
         "data: {\"choices\":[{\"delta\":{\"content\":\"a\"}}],\"usage\":{\"prompt_tokens\":1}}\n\n"
         "data: "
         "{\"choices\":[{\"finish_reason\":\"stop\"}],\"usage\":{\"prompt_tokens\":1}}\n\n" DONE,
         "data: {\"choices\":[{\"delta\":{\"content\":\"a\"}}],\"usage\":{\"prompt_tokens\":1}}\n\n"
         "data: {\"choices\":[{\"finish_reason\":\"stop\"}],\"usage\":{\"prompt_tokens\":1,"
         "\"cost\":" COST "}}\n\n" DONE},
        /* Nothing to go by: as it came. */
        {DIALECT_OPENAI, true, CHUNK("data: {\"choices\":[],\"usage\":{}}\n\n") DONE,
         CHUNK("data: {\"choices\":[],\"usage\":{}}\n\n") DONE},
        {DIALECT_OPENAI, true,
         CHUNK("data: {\"choices\":[],\"usage\":{\"prompt_tokens\":-3}}\n\n") DONE,
         CHUNK("data: {\"choices\":[],\"usage\":{\"prompt_tokens\":-3}}\n\n") DONE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        check(&cases[i]);
    }
}

#define START                                                                                   \
    "event: message_start\ndata: {\"type\":\"message_start\",\"message\":{\"usage\":{"          \
    "\"input_tokens\":9,\"output_tokens\":1}}}\n\nevent: content_block_delta\ndata: {\"type\":" \
    "\"content_block_delta\",\"delta\":{\"text\":\"x\"}}\n\n"
#define STOP "event: message_stop\ndata: {\"type\":\"message_stop\"}\n\n"

static void test_anthropic(void **state)
{
    static const struct answer_case cases[] = {
        {DIALECT_ANTHROPIC, true,
         START "event: message_delta\ndata: {\"type\":\"message_delta\",\"delta\":{\"stop_reason\":"
               "\"end_turn\"},\"usage\":{\"output_tokens\":4}}\n\n" STOP,
         START "event: message_delta\ndata: {\"type\":\"message_delta\",\"delta\":{\"stop_reason\":"
               "\"end_turn\"},\"usage\":{\"output_tokens\":4,\"cost\":" COST "}}\n\n" STOP},
        {DIALECT_ANTHROPIC, true, /* What message_start said holds. */
         START "data: {\"type\":\"message_delta\",\"usage\":{}}\n\n" STOP,
         START "data: {\"type\":\"message_delta\",\"usage\":{\"cost\":" COST "}}\n\n" STOP},
        {DIALECT_ANTHROPIC, true, START "data: {\"type\":\"message_delta\"}\n\n" STOP,
         START "data: {\"type\":\"message_delta\"}\n\n" STOP},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        check(&cases[i]);
    }
}

#define LIFE(usage)                                                                               \
    "event: response.created\ndata: {\"type\":\"response.created\",\"response\":{\"usage\":"      \
    "null}}\n\nevent: response.output_text.delta\ndata: {\"type\":\"response.output_text.delta"   \
    "\",\"delta\":\"\\\"usage\\\":{}\"}\n\ndata: {\"type\":\"response.completed\",\"response\":{" \
    "\"output\":[{\"usage\":{}}],\"usage\":" usage "}}\n\n"

static void test_responses(void **state)
{
    static const struct answer_case cases[] = {
        {DIALECT_RESPONSES, true, LIFE("{\"input_tokens\":3,\"output_tokens\":4}"),
         LIFE("{\"input_tokens\":3,\"output_tokens\":4,\"cost\":" COST "}")},
        {DIALECT_RESPONSES, true, LIFE("null") "data: [DONE]\n\n", LIFE("null") "data: [DONE]\n\n"},
        {DIALECT_RESPONSES, false, "{\"object\":\"response\",\"usage\":{\"input_tokens\":3}}",
         "{\"object\":\"response\",\"usage\":{\"input_tokens\":3,\"cost\":" COST "}}"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        check(&cases[i]);
    }
}

static void test_documents(void **state)
{
    static const struct answer_case cases[] = {
        {DIALECT_OPENAI, false, "{\"usage\":{\"prompt_tokens\":1},\"choices\":[]}\n",
         "{\"usage\":{\"prompt_tokens\":1,\"cost\":" COST "},\"choices\":[]}\n"},
        {DIALECT_OPENAI, false, "\xef\xbb\xbf{\"usage\":{\"prompt_tokens\":1},\"choices\":[]}",
         "\xef\xbb\xbf{\"usage\":{\"prompt_tokens\":1,\"cost\":" COST "},\"choices\":[]}"},
        {DIALECT_ANTHROPIC, false, " {\"content\":[{\"usage\":{}}],\"usage\":{}}",
         " {\"content\":[{\"usage\":{}}],\"usage\":{\"cost\":" COST "}}"},
        {DIALECT_OPENAI, false, "{\"usage\":{\"c\\u006fst\":\"dear\"}}",
         "{\"usage\":{\"c\\u006fst\":" COST "}}"},
        {DIALECT_OPENAI, false, "{\"usage\":null}", "{\"usage\":null}"},
        {DIALECT_OPENAI, false, "{}", "{}"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        check(&cases[i]);
    }
}

/* JSON where a stream was asked for: nothing of it is for the client, and it says what it cost. */
static void test_a_document_is_no_stream(void **state)
{
    static const struct {
        enum dialect dialect;
        const char *in;
        bool empty;
        uint64_t output;
    } cases[] = {
        {DIALECT_OPENAI, "{\"error\":{\"message\":\"No capacity\",\"code\":503}}", true, 0},
        {DIALECT_ANTHROPIC,
         "{\"type\":\"error\",\"error\":{\"type\":\"overloaded_error\",\"message\":\"x\"}}", true,
         0},
        {DIALECT_OPENAI,
         "\n{\"choices\":[{\"message\":{\"content\":\"Hi\"}}],\"usage\":{\"prompt_tokens\":9,"
         "\"completion_tokens\":5}}",
         false, 5},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct answer_case c = {.in = cases[i].in};
        for (size_t cut = 0; cut <= strlen(c.in); cut++) {
            struct chat_answer *a = chat_answer_new(cases[i].dialect);
            struct chunkq out;
            chunkq_init(&out);
            chat_answer_begin(a, true, false, 1);
            feed(a, &c, 0, cut, &out);
            feed(a, &c, cut, strlen(c.in), &out);
            assert_int_equal(chat_answer_end(a, &out), Q_EPROTO);
            assert_true(out.n_bytes <= 1);
            assert_int_equal(chat_answer_is_empty(a), cases[i].empty);
            assert_int_equal(chat_answer_error(a).n > 0, cases[i].empty);
            assert_int_equal(chat_answer_usage(a)->output_tokens, cases[i].output);
            chunkq_deinit(&out);
            chat_answer_free(a);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_openai),
        cmocka_unit_test(test_anthropic),
        cmocka_unit_test(test_responses),
        cmocka_unit_test(test_documents),
        cmocka_unit_test(test_a_document_is_no_stream),
    };
    int rv = cmocka_run_group_tests(tests, NULL, NULL);

    block_pool_release();
    return rv;
}
