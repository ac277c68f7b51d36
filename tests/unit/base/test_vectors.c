/* Helpers that treat several bytes at once, against simple code, for every length and position.
 * Inputs are allocated exactly, so that a sanitizer sees any access past their end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/crypto.h"
#include "base/http/headers.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/rng.h"

#define LENGTH_MAX 50

static char *random_text(struct rng *r, size_t n, unsigned letters)
{
    char *p = mem_alloc(n > 0 ? n : 1);

    for (size_t i = 0; i < n; i++) {
        p[i] = (char)(0x7e + rng_below(r, letters));
    }
    return p;
}

static void copies_have_every_byte(void **state)
{
    struct rng r;

    (void)state;
    rng_init_seed(&r, 1);
    for (size_t n = 1; n <= LENGTH_MAX; n++) {
        char *from = random_text(&r, n, 100), *to = mem_zalloc(n);
        assert_ptr_equal(slice_put(to, slice_of(from, n)), to + n);
        assert_memory_equal(to, from, n);
        assert_true(crypto_equal(to, from, n));
        for (size_t i = 0; i < n; i++) {
            to[i] ^= 1;
            assert_false(crypto_equal(to, from, n));
            to[i] ^= 1;
        }
        mem_free(from);
        mem_free(to);
    }
}

static void search_finds_the_first_match(void **state)
{
    struct rng r;

    (void)state;
    rng_init_seed(&r, 2);
    for (unsigned round = 0; round < 20000; round++) {
        const size_t n = 1 + rng_below(&r, 120) + (round % 5 < 2 ? 1000 : 0);
        const size_t m = 1 + rng_below(&r, round % 2 == 0 ? 6 : 36);
        char *text = random_text(&r, n, 3), *needle = random_text(&r, m, 3);
        const char *first;
        if (m <= n && round % 3 > 0) {
            memcpy(text + rng_below(&r, n - m + 1), needle, m);
        }
        first = memmem(text, n, needle, m);
        assert_int_equal(slice_search(slice_of(text, n), slice_of(needle, m)),
                         first != NULL ? (size_t)(first - text) : n);
        mem_free(text);
        mem_free(needle);
    }
}

/* Calls @check with every byte at every position of otherwise plain texts. */
static void each_byte_anywhere(void (*check)(struct slice text, size_t at))
{
    for (size_t n = 1; n <= LENGTH_MAX; n++) {
        char *p = mem_alloc(n);
        for (size_t i = 0; i < n * 256; i++) {
            memset(p, 'x', n);
            p[i / 256] = (char)(i % 256);
            check(slice_of(p, n), i / 256);
        }
        mem_free(p);
    }
}

static void check_header_value(struct slice text, size_t at)
{
    const unsigned char c = (unsigned char)text.p[at];
    const bool inside = at > 0 && at + 1 < text.n;

    assert_int_equal(header_value_ok(text), c == ' ' || c == '\t' ? inside : c > ' ' && c != 0x7f);
}

static void header_values_are_checked_everywhere(void **state)
{
    (void)state;
    each_byte_anywhere(check_header_value);
}

static void check_json_member(struct slice text, size_t at)
{
    const size_t length = text.n + ((unsigned char)text.p[at] >= 0x80 ? 2 : 0); /* U+FFFD */
    yyjson_val *key;
    yyjson_doc *doc;
    struct jsonw w;
    struct buf b;

    buf_init(&b, 1024);
    jsonw_init(&w, &b);
    jsonw_obj(&w);
    jsonw_key_slice(&w, text);
    jsonw_slice(&w, text);
    jsonw_kstr(&w, "next", "");
    jsonw_obj_end(&w);
    assert_int_equal(json_parse(buf_slice(&b), &doc, NULL), 0);
    key = unsafe_yyjson_get_first(yyjson_doc_get_root(doc));
    assert_int_equal(json_slice(key).n, length);
    assert_true(length != text.n || slice_eq(json_slice(key), text));
    assert_true(slice_eq(json_slice(key + 1), json_slice(key)));
    yyjson_doc_free(doc);
    buf_deinit(&b);
}

static void json_strings_are_escaped_everywhere(void **state)
{
    (void)state;
    each_byte_anywhere(check_json_member);
}

/* The writer's fast path stores whole vectors, so it must stop before the end of its buffer. */
static void json_escapes_fit_any_room(void **state)
{
    static const char alphabet[] = "\"\\\n\t\"\"aaaaaaaa";
    struct rng r;

    (void)state;
    rng_init_seed(&r, 1);
    for (unsigned round = 0; round < 20000; round++) {
        const size_t n = 1 + rng_below(&r, 80), kinds = 1 + rng_below(&r, sizeof alphabet - 1);
        char *text = mem_alloc(n);
        size_t needed = n + 2;
        yyjson_doc *doc = NULL;
        struct jsonw w;
        struct buf b;
        for (size_t i = 0; i < n; i++) {
            text[i] = alphabet[rng_below(&r, kinds)];
            needed += text[i] != 'a';
        }
        buf_init(&b, 1 + rng_below(&r, 200));
        jsonw_init(&w, &b);
        jsonw_slice(&w, slice_of(text, n));
        assert_int_equal(b.full, needed > b.cap);
        assert_true(b.full || (json_parse(buf_slice(&b), &doc, NULL) == 0 &&
                               slice_eq(json_slice(yyjson_doc_get_root(doc)), slice_of(text, n))));
        yyjson_doc_free(doc);
        buf_deinit(&b);
        mem_free(text);
    }
}

/* An optimizing compiler sends literals this way, so the test calls it directly. */
static void json_words_fit_any_room(void **state)
{
    static const char letters[] = "abcdefghijklmnop";

    (void)state;
    for (size_t n = 0; n < sizeof letters; n++) {
        const char *text = letters + n;
        const struct jsonw_word word = jsonw_word_of(text);
        char expected[128];
        const size_t needed =
            (size_t)snprintf(expected, sizeof expected, "{\"%s\":\"%s\",\"%s\":[\"%s\",\"%s\"]}",
                             text, text, text, text, text);
        for (size_t cap = 1; cap < needed + 30; cap++) {
            struct jsonw w;
            struct buf b;
            buf_init(&b, cap);
            jsonw_init(&w, &b);
            jsonw_obj(&w);
            jsonw_word_key(&w, word, strlen(text));
            jsonw_word_value(&w, word, strlen(text));
            jsonw_word_key(&w, word, strlen(text));
            jsonw_arr(&w);
            jsonw_word_value(&w, word, strlen(text));
            jsonw_word_value(&w, word, strlen(text));
            jsonw_arr_end(&w);
            jsonw_obj_end(&w);
            assert_int_equal(b.full, needed > cap);
            assert_true(b.full || slice_eq(buf_slice(&b), slice_str(expected)));
            buf_deinit(&b);
        }
    }
}

/* The check skips small containers, so the deep one follows some of those. */
static void json_depth_is_exact(void **state)
{
    (void)state;
    for (unsigned depth = JSON_DEPTH_MAX - 1; depth <= JSON_DEPTH_MAX + 1; depth++) {
        for (unsigned siblings = 0; siblings < 2; siblings++) {
            int (*const parsers[])(struct slice, yyjson_doc **) = {json_parse_loose,
                                                                   json_parse_loose_raw};
            yyjson_doc *doc = NULL;
            struct buf b;
            buf_init(&b, 4096);
            for (unsigned i = 1; i < depth; i++) {
                buf_add_str(&b, siblings > 0 ? "[[],1," : "[");
            }
            buf_add_str(&b, "{}");
            for (unsigned i = 1; i < depth; i++) {
                buf_add_u8(&b, ']');
            }
            assert_int_equal(parsers[siblings](buf_slice(&b), &doc) == 0, depth <= JSON_DEPTH_MAX);
            yyjson_doc_free(doc);
            buf_deinit(&b);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(copies_have_every_byte),
        cmocka_unit_test(search_finds_the_first_match),
        cmocka_unit_test(header_values_are_checked_everywhere),
        cmocka_unit_test(json_strings_are_escaped_everywhere),
        cmocka_unit_test(json_escapes_fit_any_room),
        cmocka_unit_test(json_words_fit_any_room),
        cmocka_unit_test(json_depth_is_exact),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
