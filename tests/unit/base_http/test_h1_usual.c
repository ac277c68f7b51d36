/* The reader of usual heads takes what real peers send, and agrees with llhttp on everything near
 * it. The comparison is that of the fuzzer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/http/h1_usual.h"
#include "base/rng.h"

#define MESSAGE_BYTES 1024
#define SEEDED_ROUNDS 20000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static const char *const messages[] = {
    ("POST /v1/a?b=c HTTP/1.1\r\nHost: a:1\r\nX-Stainless-Runtime-Version: Ab C\r\n"
     "Connection: keep-alive\r\nContent-Length: 2\r\n\r\n{}GET"),
    "GET / HTTP/1.1\r\nhost: a\r\nconnection: Close\r\nexpect: 100-continue\r\n\r\nx",
    "HTTP/1.1 200 OK\r\nContent-Length: 03\r\nx_y: z\r\n\r\nabcd",
    "HTTP/1.1 429 \r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\ngrpc-status: 0\r\n\r\nx",
};

static void compare(const char *text, size_t n)
{
    assert_int_equal(LLVMFuzzerTestOneInput((const uint8_t *)text, n), 0);
}

static void test_takes_usual_heads(void **state)
{
    static const struct h1_limits limits = {4096, 1024, 20};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(messages); i++) {
        const struct slice text = slice_str(messages[i]);
        const size_t length = slice_search(text, SLICE("\r\n\r\n")) + 4;
        const bool is_request = !slice_starts(text, SLICE("HTTP/"));
        struct h1_head head = {.status = 0};
        struct slice target;
        struct arena arena;
        arena_init(&arena, NULL);
        headers_init(&head.headers, &arena);
        for (size_t n = 0; n < length; n++) {
            assert_int_equal(
                h1_usual_parse(slice_of(text.p, n), is_request, &limits, &head, &target), 0);
        }
        assert_int_equal(h1_usual_parse(text, is_request, &limits, &head, &target), length);
        arena_deinit(&arena);
    }
}

static void test_every_byte_at_every_offset(void **state)
{
    char text[MESSAGE_BYTES];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(messages); i++) {
        const size_t n = strlen(messages[i]);
        for (size_t at = 0; at < n; at++) {
            memcpy(text, messages[i], n);
            compare(text, at);
            for (unsigned c = 0; c < 256; c++) {
                text[at] = (char)c;
                compare(text, n);
            }
        }
    }
}

/* Half of the insertions are at the start of a line, so that whole headers are added. */
static size_t insert_piece(struct rng *rng, char *text, size_t n)
{
    static const char *const pieces[] = {"content-length: 1\r\n",
                                         "Content-Length: 0\r\n",
                                         "content-length: +1\r\n",
                                         "content-length: 99999999999999999999\r\n",
                                         "transfer-encoding: chunked\r\n",
                                         "transfer-encoding: gzip, chunked\r\n",
                                         "connection: close\r\n",
                                         "connection: upgrade\r\n",
                                         "connection: keep-alive, close\r\n",
                                         "proxy-connection: close\r\n",
                                         "upgrade: h2c\r\n",
                                         "host: b\r\n",
                                         "a:\r\n",
                                         "a: \r\n",
                                         "a:b\r\n",
                                         "a: b\r\na: b\r\na: b\r\na: b\r\na: b\r\na: b\r\n",
                                         "\r\n",
                                         "\r",
                                         "\n",
                                         " ",
                                         "\t",
                                         ":",
                                         "#",
                                         "?",
                                         "%2f",
                                         "\xc3\xbc"};
    const struct slice piece = slice_str(pieces[rng_below(rng, ARRAY_LEN(pieces))]);
    size_t at = rng_below(rng, n + 1);

    if (rng_below(rng, 2) == 0) {
        while (at > 0 && text[at - 1] != '\n') {
            at--;
        }
    }
    memmove(text + at + piece.n, text + at, n - at);
    memcpy(text + at, piece.p, piece.n);
    return n + piece.n;
}

static void test_seeded_insertions(void **state)
{
    char text[MESSAGE_BYTES];
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (size_t round = 0; round < SEEDED_ROUNDS; round++) {
        const char *message = messages[round % ARRAY_LEN(messages)];
        size_t n = strlen(message);
        memcpy(text, message, n + 1);
        for (size_t k = 1 + rng_below(&rng, 4); k > 0; k--) {
            n = insert_piece(&rng, text, n);
        }
        compare(text, n);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_takes_usual_heads),
                                       cmocka_unit_test(test_every_byte_at_every_offset),
                                       cmocka_unit_test(test_seeded_insertions)};
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);

    block_pool_release();
    return failed;
}
