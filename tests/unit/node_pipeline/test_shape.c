/* Tests that events which are only compared with the shape of an earlier one have the same effect
 * as events that are parsed. A stream that arrives byte by byte is always parsed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/llm/dialect/answer.h"

#define STREAM_BYTES 16384

/* In an event, '$' stands for a text, '#' for a number and '~' for padding. */
static const struct {
    enum dialect dialect;
    const char *text, *last;
} vendors[] = {
    {DIALECT_OPENAI,
     "data: {\"id\":\"c\",\"service_tier\":\"flex\",\"choices\":[{\"index\":0,\"delta\":{"
     "\"content\":\"$\"},\"finish_reason\":null}],\"usage\":null,\"obfuscation\":\"$\"}\n\n",
     "data: {\"choices\":[{\"index\":0,\"delta\":{\"content\":\"$\"},\"finish_reason\":\"stop\"}],"
     "\"usage\":{\"prompt_tokens\":#,\"completion_tokens\":#}}\n\ndata: [DONE]\n\n"},
    {DIALECT_ANTHROPIC,
     "event: content_block_delta\ndata: {\"type\":\"content_block_delta\",\"index\":0,\"delta\":{"
     "\"type\":\"text_delta\",\"text\":\"$\"} ~}\n\n",
     "event: message_delta\ndata: {\"usage\":{\"input_tokens\":#,\"output_tokens\":#}}\n\n"
     "event: message_stop\ndata: {}\n\n"},
    {DIALECT_RESPONSES,
     "data: "
     "{\"type\":\"response.output_text.delta\",\"sequence_number\":#,\"delta\":\"$\"}\r\n\r\n",
     "data: {\"type\":\"response.output_item.done\",\"delta\":\"$\",\"item\":{\"type\":"
     "\"web_search_call\"}}\n\ndata: {\"type\":\"response.completed\",\"response\":{\"usage\":{"
     "\"input_tokens\":#,\"output_tokens\":#}}}\n\n"},
};

static const char *const plain_texts[] = {"a", "two words", "\\\"", "\\\\", "\\n", "\xe4\xb8\xad"};
/* These leave the string, the line or the event. */
static const char *const odd_texts[] = {
    "",
    "\\",
    "\n",
    "\r",
    "\\\n",
    "\n\n",
    "\ndata: ",
    "\",\"refusal\":\"no",
    "\"}}],\"error\":\"x",
    "\",\"usage\":{\"prompt_tokens\":7,\"completion_tokens\":7},\"x\":\""};

static void add_event(struct buf *b, const char *form, struct rng *rng, bool odd)
{
    for (; *form != 0; form++) {
        if (*form == '$' && odd && rng_below(rng, 6) == 0) {
            buf_add_str(b, odd_texts[rng_below(rng, ARRAY_LEN(odd_texts))]);
        } else if (*form == '$') {
            buf_add_str(b, plain_texts[rng_below(rng, ARRAY_LEN(plain_texts))]);
        } else if (*form == '#') {
            buf_printf(b, "%d", (int)rng_below(rng, 200));
        } else if (*form == '~') {
            buf_printf(b, "%*s", (int)rng_below(rng, 9), "");
        } else {
            buf_add(b, form, 1);
        }
    }
}

struct watcher {
    struct chat_observer observer;
    struct buf *log;
};

static const struct response_error *watch(struct chat_observer *o, struct chat_event *e)
{
    struct buf *log = CONTAINER_OF(o, struct watcher, observer)->log;

    buf_printf(log, "%u %llu %zu;", e->found, (unsigned long long)e->output_bytes,
               e->text_end - e->text_at);
    log->n += chunkq_peek(e->bytes, e->text_at, buf_reserve(log, e->text_end - e->text_at),
                          e->text_end - e->text_at);
    return NULL;
}

/* Writes everything that can be seen of reading @stream in pieces of @step bytes to @log. */
static void read_stream(enum dialect d, struct slice stream, size_t step, bool watched,
                        struct buf *log)
{
    struct watcher w = {{.wants = CHAT_OUTPUT | CHAT_USAGE, .on_event = watch}, log};
    struct chat_answer *a = chat_answer_new(d);
    struct block *b = block_new(stream.n);
    struct chunkq out;
    int rv = 0;

    memcpy(b->data, stream.p, stream.n);
    chunkq_init(&out);
    chat_answer_begin(a, true, false, 1);
    if (watched) {
        chat_answer_observe(a, &w.observer);
    }
    for (size_t at = 0; at < stream.n && rv == 0; at += step) {
        rv =
            chat_answer_feed(a, b, b->data + at, stream.n - at < step ? stream.n - at : step, &out);
    }
    rv = rv == 0 ? chat_answer_end(a, &out) : rv;
    buf_printf(log, "%d: %llu bytes, tokens %llu %llu, tier %d, searches %llu, error %zu\n", rv,
               (unsigned long long)a->output_bytes, (unsigned long long)a->usage.input_tokens,
               (unsigned long long)a->usage.output_tokens, (int)a->usage.tier,
               (unsigned long long)a->usage.tools.searches, a->error.n);
    assert_true(chat_answer_prose_bytes(a) <= a->output_bytes);
    buf_printf(log, "%llu of text\n", (unsigned long long)chat_answer_prose_bytes(a));
    log->n += chunkq_peek(&out, 0, buf_reserve(log, out.n_bytes), out.n_bytes);
    buf_add_u8(log, 0);
    chat_answer_over(a);
    chunkq_deinit(&out);
    block_unref(b);
    chat_answer_free(a);
}

static void comparing_and_parsing_agree(void **state)
{
    struct buf stream, parsed, compared;

    (void)state;
    buf_init(&stream, STREAM_BYTES);
    buf_init(&parsed, 2 * STREAM_BYTES);
    buf_init(&compared, 2 * STREAM_BYTES);
    for (uint64_t seed = 0; seed < 600; seed++) {
        size_t v = seed % ARRAY_LEN(vendors);
        /* A CRLF that is cut in two leaves its LF to the next event, which shifts offsets. */
        bool watched = seed % 2 == 0 && vendors[v].dialect != DIALECT_RESPONSES;
        struct rng rng;
        rng_init_seed(&rng, seed);
        buf_clear(&stream);
        buf_clear(&parsed);
        buf_clear(&compared);
        for (int i = 0; i < 12; i++) {
            add_event(&stream, vendors[v].text, &rng, true);
        }
        add_event(&stream, vendors[v].last, &rng, true);
        read_stream(vendors[v].dialect, buf_slice(&stream), 1, watched, &parsed);
        read_stream(vendors[v].dialect, buf_slice(&stream), 200 + rng_below(&rng, 2000), watched,
                    &compared);
        assert_string_equal(compared.p, parsed.p);
    }
    buf_deinit(&stream);
    buf_deinit(&parsed);
    buf_deinit(&compared);
    block_pool_release();
}

static void the_text_events_of_vendors_share_a_shape(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (size_t v = 0; v < ARRAY_LEN(vendors); v++) {
        struct chat_answer *a = chat_answer_new(vendors[v].dialect);
        struct slice text;
        struct chunkq out;
        struct block *b;
        struct buf event;
        buf_init(&event, STREAM_BYTES);
        add_event(&event, vendors[v].text, &rng, false);
        b = block_new(event.n);
        memcpy(b->data, event.p, event.n);
        chunkq_init(&out);
        chat_answer_begin(a, true, false, 1);
        assert_int_equal(chat_answer_feed(a, b, b->data, event.n, &out), 0);
        for (int i = 0; i < 20; i++) {
            buf_clear(&event);
            add_event(&event, vendors[v].text, &rng, false);
            assert_int_equal(shape_match(&a->shape, buf_slice(&event), &text, NULL), event.n);
            assert_int_equal(shape_match(&a->shape, slice_of(event.p, event.n - 1), &text, NULL),
                             0);
        }
        buf_clear(&event);
        add_event(&event, vendors[v].last, &rng, false);
        assert_int_equal(shape_match(&a->shape, buf_slice(&event), &text, NULL), 0);
        buf_deinit(&event);
        chunkq_deinit(&out);
        block_unref(b);
        chat_answer_free(a);
    }
    block_pool_release();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(comparing_and_parsing_agree),
        cmocka_unit_test(the_text_events_of_vendors_share_a_shape),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
