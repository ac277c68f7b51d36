/* Pictures and sound: their size from the first bytes, their tokens never fewer than vendors count,
 * and prompts that hold them, or only seem to. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/crypto.h"
#include "base/mem.h"
#include "base/rng.h"
#include "node/llm/dialect/media.h"
#include "node/llm/profile/profile.h"

#define BYTES(text) {text, sizeof(text) - 1}

static const struct slice heads[] = {
    BYTES("\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\2\x80\0\0\1\xe0"),
    BYTES("GIF89a\x80\2\xe0\1"),
    BYTES("RIFF\0\0\0\0WEBPVP8X\0\0\0\0\0\0\0\0\x7f\2\0\xdf\1\0"),
    BYTES("RIFF\0\0\0\0WEBPVP8 \0\0\0\0\0\0\0\x9d\1\x2a\x80\2\xe0\1"),
    BYTES("RIFF\0\0\0\0WEBPVP8L\0\0\0\0\x2f\x7f\xc2\x77\0\0\0\0\0\0"),
    BYTES("\xff\xd8\xff\xe0\0\4ab\xff\xff\xdb\0\3x\xff\xc2\0\x11\x08\1\xe0\2\x80"),
};

static void test_sizes(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof heads / sizeof heads[0]; i++) {
        uint32_t w = 0, h = 0;
        assert_true(media_image_size(heads[i], &w, &h));
        assert_int_equal(w, 640);
        assert_int_equal(h, 480);
    }
}

/* Cut and changed heads: no read beyond them (sanitizers), no size that is none. */
static void test_damaged_heads(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int i = 0; i < 100000; i++) {
        const struct slice *s = &heads[rng_below(&rng, sizeof heads / sizeof heads[0])];
        size_t n = rng_below(&rng, s->n + 1);
        char *copy = mem_alloc(n + 1);
        uint32_t w = 1, h = 1;
        for (size_t b = 0; b < n; b++) {
            copy[b] = rng_below(&rng, 8) == 0 ? (char)rng_below(&rng, 256) : s->p[b];
        }
        (void)media_image_size(slice_of(copy, n), &w, &h);
        assert_true(w > 0 && h > 0);
        mem_free(copy);
    }
}

static enum media_images images_of(const char *model)
{
    struct model_profile profile;

    profile_find(NULL, DIALECT_OPENAI, slice_str(model), &profile);
    return profile.image_tokens;
}

static void test_tokens(void **state)
{
    struct buf text;

    (void)state;
    buf_init(&text, 256);
    base64_encode(heads[0], &text);
    assert_in_range(media_image_tokens(DIALECT_OPENAI, images_of("gpt-4o"), buf_slice(&text)), 765,
                    1500);
    assert_in_range(media_image_tokens(DIALECT_OPENAI, images_of("gpt-4o-mini"), buf_slice(&text)),
                    25501, 30000);
    assert_in_range(media_image_tokens(DIALECT_ANTHROPIC, images_of("m"), buf_slice(&text)), 410,
                    600);
    /* A picture of 640 x 480 is up to 6404 tokens for models that others serve. */
    assert_in_range(media_image_tokens(DIALECT_OPENAI, images_of("llama-vision"), buf_slice(&text)),
                    6404, 30000);
    assert_in_range(
        media_image_tokens(DIALECT_OPENAI, images_of("openai/gpt-4o"), buf_slice(&text)), 765,
        1500);
    assert_in_range(
        media_image_tokens(DIALECT_OPENAI, images_of("ft:gpt-4o:us:x:1"), buf_slice(&text)), 765,
        1500);
    buf_deinit(&text);
    assert_in_range(media_image_tokens(DIALECT_OPENAI, images_of("gpt-4o-mini"), SLICE("")), 48169,
                    60000);
    assert_in_range(media_image_tokens(DIALECT_ANTHROPIC, images_of("m"), SLICE("AAAA")), 4800,
                    6000);
}

static int64_t tokens_of(const char *model, unsigned w, unsigned h)
{
    const uint8_t gif[12] = {
        'G', 'I', 'F', '8', '9', 'a', (uint8_t)w, (uint8_t)(w >> 8), (uint8_t)h, (uint8_t)(h >> 8)};
    struct buf text;
    int64_t tokens;

    buf_init(&text, 256);
    base64_encode(slice_of((const char *)gif, sizeof gif), &text);
    tokens = media_image_tokens(DIALECT_OPENAI, images_of(model), buf_slice(&text));
    buf_deinit(&text);
    return tokens;
}

/* The figures are those of OpenAI's guide to images and vision. */
static void test_a_picture_costs_what_its_size_says(void **state)
{
    (void)state;
    assert_int_equal(tokens_of("gpt-4o", 100, 100), 255);
    assert_int_equal(tokens_of("gpt-4.1-2025-04-14", 512, 512), 255);
    assert_int_equal(tokens_of("ft:gpt-4o-mini-2024-07-18:us:x:1", 100, 100), 8500);
    assert_int_equal(tokens_of("openai/gpt-4o", 2048, 4096), 1105);
    assert_true(tokens_of("gpt-4.1-nano", 512, 512) >= 630);
    assert_true(tokens_of("gpt-5-mini", 1024, 1024) >= 1229);
    assert_true(tokens_of("llama-vision", 100, 100) >= 6404);
    assert_true(tokens_of("gpt-5.6-sol", 6400, 4800) > 36000);
    assert_true(media_image_tokens(DIALECT_RESPONSES, images_of("gpt-6-astra"), SLICE("")) > 36000);
}

/* Two seconds at 24 kHz, 16 bits: 20 tokens at OpenAI, 64 at Google. */
static void test_sound(void **state)
{
    static char wav[96000 + 44];
    static const char head[] =
        "RIFF\0\0\0\0WAVEfmt \x10\0\0\0\1\0\1\0\xc0\x5d\0\0\x80\xbb\0\0\2\0\x10";
    struct buf text;

    (void)state;
    memcpy(wav, head, sizeof head);
    buf_init(&text, 1 << 20);
    base64_encode(slice_of(wav, sizeof wav), &text);
    assert_in_range(media_audio_tokens(SLICE("wav"), buf_slice(&text)), 64, 128);
    assert_in_range(media_audio_tokens(SLICE("mp3"), buf_slice(&text)), 96 * 32, 100 * 32);
    assert_int_equal(media_audio_tokens(SLICE("flac"), buf_slice(&text)), -1);
    text.p[text.n - 1] = 0;
    text.p[28] = 'B'; /* Samples that are packed. */
    assert_int_equal(media_audio_tokens(SLICE("wav"), buf_slice(&text)), -1);
    assert_int_equal(media_audio_tokens(SLICE("wav"), SLICE("")), -1);
    buf_deinit(&text);
}

/* The bound of a prompt of @d with these messages and more fields. */
static int64_t bound_of(enum dialect d, const char *messages, const char *more)
{
    struct chat_scan *s = chat_scan_new(d);
    const struct chat_facts *facts;
    struct chunkq body;
    char text[4096];
    int64_t bound;
    int n = snprintf(text, sizeof text, "{\"model\":\"gpt-4o\",\"%s\":[%s]%s}",
                     d == DIALECT_RESPONSES ? "input" : "messages", messages, more);

    assert_true(n > 0 && (size_t)n < sizeof text);
    chunkq_init(&body);
    chunkq_add_copy(&body, text, (size_t)n);
    assert_true(d != DIALECT_BEDROCK || chat_scan_path(s, SLICE("m"), false));
    assert_int_equal(chat_scan_feed(s, text, (size_t)n), 0);
    assert_int_equal(chat_scan_end(s, &facts), 0);
    bound = facts->refers ? prompt_bound_of_media(s, &body, images_of("gpt-4o"))
                          : chat_prompt_bound(facts);
    chunkq_deinit(&body);
    chat_scan_free(s);
    return bound;
}

#define USER(part) "{\"role\":\"user\",\"content\":[" part "]}"

static void test_prompts(void **state)
{
    static const char *const endless[] = {
        USER("{\"type\":\"file\",\"file\":{\"file_id\":\"f\"}}"),
        USER("{\"type\":\"input_audio\",\"input_audio\":{\"format\":\"wav\",\"data\":\"AAAA\"}}"),
        USER("{\"type\":\"document_url\",\"document_url\":\"https://example.org/a.pdf\"}"),
        "{\"role\":\"assistant\",\"audio\":{\"id\":\"a\"}}",
    };

    (void)state;
    for (size_t i = 0; i < sizeof endless / sizeof endless[0]; i++) {
        assert_int_equal(bound_of(DIALECT_OPENAI, endless[i], ""), -1);
    }
    assert_int_equal(bound_of(DIALECT_OPENAI, "", ",\"previous_response_id\":\"r\""), -1);
    assert_int_equal(
        bound_of(DIALECT_ANTHROPIC,
                 USER("{\"type\":\"document\",\"source\":{\"type\":\"base64\",\"data\":\"AAAA\"}}"),
                 ""),
        -1);
    /* Text, whatever it is called: what SDKs send back of an answer, parameters of tools. */
    assert_in_range(
        bound_of(DIALECT_OPENAI, "{\"role\":\"assistant\",\"content\":\"x\",\"audio\":null}", ""),
        1, 300);
    assert_in_range(
        bound_of(DIALECT_OPENAI, USER("{\"type\":\"text\",\"text\":\"x\"}"),
                 ",\"tools\":[{\"type\":\"function\",\"function\":{\"name\":\"f\",\"parameters\":"
                 "{\"type\":\"object\",\"properties\":{\"image_url\":{\"type\":\"string\"}}}}}]"),
        1, 2000);
    assert_in_range(
        bound_of(
            DIALECT_ANTHROPIC,
            "{\"role\":\"assistant\",\"content\":[{\"type\":\"tool_use\",\"id\":\"t\",\"name\":"
            "\"f\",\"input\":{\"file_id\":\"7\"}}]}",
            ""),
        1, 500);
    assert_in_range(
        bound_of(DIALECT_ANTHROPIC,
                 USER("{\"type\":\"document\",\"source\":{\"type\":\"text\",\"data\":\"abc\"}}"),
                 ""),
        1, 600);
    /* A picture that is elsewhere is one of the largest. */
    assert_in_range(
        bound_of(
            DIALECT_OPENAI,
            USER("{\"type\":\"image_url\",\"image_url\":{\"url\":\"https://localhost/a.png\"}}"),
            ""),
        24600, 25000);
}

static void test_links_to_recordings(void **state)
{
    static const struct {
        enum dialect dialect;
        bool is_link;
        const char *message;
    } cases[] = {
        {DIALECT_OPENAI, true, USER("{\"type\":\"audio\",\"url\":\"https://localhost/a\"}")},
        {DIALECT_OPENAI, true, USER("{\"type\":\"audio\",\"audio_url\":\"https://localhost/a\"}")},
        {DIALECT_OPENAI, true, USER("{\"type\":\"audio\",\"data\":\"https://localhost/a\"}")},
        {DIALECT_OPENAI, true, USER("{\"type\":\"audio\",\"path\":\"a.wav\"}")},
        {DIALECT_OPENAI, true, USER("{\"type\":\"video\",\"video\":[\"https://localhost/a\"]}")},
        {DIALECT_ANTHROPIC, true,
         USER("{\"type\":\"audio\",\"source\":{\"url\":\"https://localhost/a\"}}")},
        {DIALECT_BEDROCK, true,
         USER("{\"audio\":{\"source\":{\"s3Location\":{\"uri\":\"s3://b/a\"}}}}")},
        {DIALECT_BEDROCK, true,
         USER("{\"video\":{\"source\":{\"s3Location\":{\"uri\":\"s3://b/a\"}}}}")},
        {DIALECT_OPENAI, true,
         USER("{\"type\":\"input_video\",\"video_url\":{\"url\":\"https://localhost/a\"}}")},
        {DIALECT_RESPONSES, true,
         USER("{\"type\":\"input_video\",\"video_url\":\"https://localhost/a\"}")},
        {DIALECT_RESPONSES, true, USER("{\"type\":\"input_video_reference\",\"file_id\":\"f\"}")},
        {DIALECT_RESPONSES, true, USER("{\"type\":\"input_video_reference\",\"video_id\":\"v\"}")},
        {DIALECT_RESPONSES, true, "{\"type\":\"video_read_call_output\",\"id\":\"v\"}"},
        {DIALECT_RESPONSES, true, USER("{\"type\":\"input_audio\",\"file_id\":\"f\"}")},
        {DIALECT_RESPONSES, true,
         "{\"type\":\"function_call_output\",\"output\":[{\"type\":\"input_audio\","
         "\"file_id\":\"f\"}]}"},
        {DIALECT_RESPONSES, true,
         USER("{\"type\":\"input_audio\",\"audio_url\":\"data:audio/ogg;base64,AAAA\"}")},
        {DIALECT_RESPONSES, true,
         USER("{\"type\":\"input_audio\",\"file_id\":\"f\","
              "\"input_audio\":{\"format\":\"mp3\",\"data\":\"AAAA\"}}")},
        {DIALECT_OPENAI, false,
         USER("{\"type\":\"audio\",\"url\":\"data:audio/wav;base64,AAAA\"}")},
        {DIALECT_OPENAI, false, USER("{\"type\":\"audio\",\"data\":\"AAAA\"}")},
        {DIALECT_ANTHROPIC, false,
         USER("{\"type\":\"audio\",\"source\":{\"type\":\"base64\",\"data\":\"AAAA\"}}")},
        {DIALECT_BEDROCK, false, USER("{\"audio\":{\"source\":{\"bytes\":\"AAAA\"}}}")},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        if ((bound_of(cases[i].dialect, cases[i].message, "") < 0) != cases[i].is_link) {
            fail_msg("%s", cases[i].message);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sizes),
        cmocka_unit_test(test_damaged_heads),
        cmocka_unit_test(test_tokens),
        cmocka_unit_test(test_sound),
        cmocka_unit_test(test_prompts),
        cmocka_unit_test(test_links_to_recordings),
        cmocka_unit_test(test_a_picture_costs_what_its_size_says),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
