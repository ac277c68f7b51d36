/* Which of a provider's errors are passed on, in a body and anywhere in a stream. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/rng.h"
#include "node/pipeline/attempt/relay/error_screen.h"

#define SECRET "key/0123456789"

static const struct error_screen own = {DIALECT_OPENAI, "openai", SLICE_INIT(SECRET), false, false};
static const struct error_screen card = {DIALECT_OPENAI, "openai", SLICE_INIT(SECRET), false, true};

static bool has(struct slice text, const char *part)
{
    return slice_search(text, slice_str(part)) < text.n;
}

static bool passes(const struct error_screen *s, int status, const char *message)
{
    struct arena a;
    bool is_passed;

    arena_init(&a, NULL);
    is_passed =
        error_screen_judge(s, status, jsonw_single(&a, "error", slice_str(message))) == NULL;
    arena_deinit(&a);
    return is_passed;
}

static void test_a_customer_gets_only_errors_about_the_request(void **state)
{
    static const char *const account[] = {"Your balance is $812",
                                          "账户剩余 ¥812.23，本次需要 ¥0.29",
                                          "Only ＄812 of quota remains for max_tokens",
                                          "Guthaben für max_tokens zu niedrig: 812 €",
                                          "Saldo: 812,23 for these messages",
                                          "The user has 812 points left for this model",
                                          "残高は812円です",
                                          "812 points are left (request_id: abc)",
                                          "Failed: Your credit balance is too low; see metadata"};
    static const char *const request[] = {"budget_tokens must be at least 1024",
                                          "temperature must be between 0 and 2.0",
                                          "max_tokens is too large: 200,000",
                                          "invalid beta flag",
                                          "This model does not support videos.",
                                          "messages.12.content: Field required",
                                          "Unknown parameter: 'cost_center'",
                                          "The credit card in the image is not valid base64",
                                          "prompt is too long: 9 tokens > 8 maximum"};
    static const int statuses[] = {400, 402, 403, 404, 422, 429, 500, 503, 200};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(account); i++) {
        for (size_t k = 0; k < ARRAY_LEN(statuses); k++) {
            if (passes(&card, statuses[k], account[i])) {
                fail_msg("passed with %d: %s", statuses[k], account[i]);
            }
        }
        assert_true(passes(&own, 400, account[i]));
    }
    for (size_t i = 0; i < ARRAY_LEN(request); i++) {
        if (!passes(&card, 400, request[i])) {
            fail_msg("withheld: %s", request[i]);
        }
    }
    assert_false(passes(&card, 403, "Kein Guthaben"));
    assert_false(passes(&card, 400, "账户余额不足"));
    assert_false(passes(&card, 400, "This organization has been disabled."));
    assert_false(passes(&card, 422, "insufficient_user_quota"));
    assert_true(passes(&card, 404, "The model gpt-9 does not exist"));
    assert_non_null(error_screen_judge(
        &card, 400, SLICE("{\"error\":{\"message\":\"Over budget\",\"param\":\"None\"}}")));
}

/* Feeds @in in pieces of random sizes. */
static void screen_stream(const struct error_screen *s, struct slice in, uint64_t seed,
                          struct buf *ret)
{
    struct buf held = {0};
    struct rng r;

    rng_init_seed(&r, seed);
    buf_init(ret, INT32_MAX);
    while (in.n > 0) {
        const size_t want = 1 + rng_below(&r, seed % 2 == 0 ? 4 : 200);
        const size_t n = want < in.n ? want : in.n;
        struct chunkq q;

        chunkq_init(&q);
        chunkq_add_copy(&q, in.p, n);
        in = slice_of(in.p + n, in.n - n);
        error_screen_events(s, &held, &q, in.n == 0);
        for (const struct chunk *c = q.first; c != NULL; c = c->next) {
            buf_add(ret, c->p, c->n);
        }
        chunkq_deinit(&q);
    }
    buf_deinit(&held);
}

/* In each form, ' stands for ", and ~ for the message. */
static const char *const forms[] = {
    "data: {'error':{'message':'~'}}\n\n",
    "data: {'error':'~'}\r\n\r\n",
    "data: {'object':'error','message':'~'}\n\n",
    "data: {'error':'failed','message':'~'}\n\n",
    "event: error\ndata: {'type':'error','error':{'type':'api_error','message':'~'}}\n\n",
    "event: error\ndata: ~\n\n",
    "data: {'error':\r\ndata: {'message':'~'}}\r\n\r\n",
    "data: {'choices':[{'delta':{},'error':{'message':'~'},'finish_reason':'error'}]}\n\n",
    "data: {'type':'response.failed','response':{'error':{'code':'x','message':'~'}}}\n\n",
    "data: {'error':{'message':'no','metadata':{'raw':'~ \\ud83d'},'limit':1e999}}",
    "{\n  'error': {\n    'message': '~'\n  }\n}\n",
};

static void check_form(const struct error_screen *s, const char *form, const char *message,
                       const char *gone)
{
    static const char content[] = "data: {\"choices\":[{\"delta\":{\"error\":\"$1.00\"}}]}\n\n";
    struct buf in, out;

    buf_init(&in, INT32_MAX);
    buf_add_str(&in, content);
    for (const char *p = form; *p != 0; p++) {
        if (*p == '~') {
            buf_add_str(&in, message);
        } else {
            buf_add_u8(&in, (uint8_t)(*p == '\'' ? '"' : *p));
        }
    }
    for (uint64_t seed = 0; seed < 20; seed++) {
        screen_stream(s, buf_slice(&in), seed, &out);
        if (gone == NULL ? !slice_eq(buf_slice(&out), buf_slice(&in))
                         : has(buf_slice(&out), gone) || !has(buf_slice(&out), "withheld") ||
                               !slice_starts(buf_slice(&out), SLICE(content))) {
            fail_msg("%s became %.*s", form, SLICE_FMT(buf_slice(&out)));
        }
        buf_deinit(&out);
    }
    buf_deinit(&in);
}

static void test_an_error_in_a_stream_is_screened_in_every_form(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        check_form(&own, forms[i], "It costs 812.23", NULL);
        check_form(&card, forms[i], "It costs 812.23", "812");
        check_form(&own, forms[i], "Bad key " SECRET, "0123456789");
        if (!has(slice_str(forms[i]), "data: ~")) {
            check_form(&own, forms[i], "Bad key key\\/0123456789", "0123456789");
        }
    }
}

static void test_the_cause_and_the_rest_of_a_response_stay(void **state)
{
    struct buf out;

    (void)state;
    buf_init(&out, INT32_MAX);
    assert_true(
        error_screen_json(&card,
                          SLICE("{\"id\":\"r\",\"error\":{\"code\":429,\"message\":\"812\"},"
                                "\"usage\":{\"n\":1e999}}"),
                          &out));
    assert_true(slice_starts(buf_slice(&out), SLICE("{\"id\":\"r\",\"error\":{")));
    assert_true(slice_ends(buf_slice(&out), SLICE("},\"usage\":{\"n\":1e999}}")));
    assert_true(has(buf_slice(&out), "rate_limit_exceeded") && !has(buf_slice(&out), "812"));
    assert_false(error_screen_json(&card, SLICE("{\"error\":null,\"a\":{\"error\":\"1\"}}"), &out));
    buf_deinit(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_customer_gets_only_errors_about_the_request),
        cmocka_unit_test(test_an_error_in_a_stream_is_screened_in_every_form),
        cmocka_unit_test(test_the_cause_and_the_rest_of_a_response_stay)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
