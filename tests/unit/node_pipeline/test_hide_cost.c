/* Providers' prices are removed from a response, wherever its pieces end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/pipeline/attempt/relay/hide_cost_text.h"

/* ' stands for ", and ~ for @n_long characters of text. */
static void expand(const char *text, size_t n_long, struct buf *out)
{
    buf_init(out, SIZE_MAX / 2);
    for (; *text != 0; text++) {
        for (size_t i = 0; i < (*text == '~' ? n_long : 1); i++) {
            buf_add_u8(out, (uint8_t)(*text == '\'' ? '"' : *text));
        }
    }
}

static void check(enum hide_cost_form form, const char *given, const char *expected, size_t n_long)
{
    struct buf in, want, got;
    struct rng r;

    expand(given, n_long, &in);
    expand(expected, n_long, &want);
    rng_init_seed(&r, n_long);
    for (int round = 0; round < 12; round++) {
        struct hide_cost_text t;
        hide_cost_text_init(&t, form);
        (void)slice_copy_str(SLICE("0.5"), t.kept, sizeof t.kept);
        buf_init(&got, SIZE_MAX / 2);
        for (size_t at = 0, n; at < in.n; at += n) {
            struct chunkq q;
            n = round == 0 ? in.n : 1 + rng_below(&r, in.n - at > 200 ? in.n - at - 100 : 8);
            n = n < in.n - at ? n : in.n - at;
            chunkq_init(&q);
            chunkq_add_copy(&q, in.p + at, n);
            hide_cost_text_pass(&t, &q, at + n == in.n);
            for (const struct chunk *c = q.first; c != NULL; c = c->next) {
                buf_add(&got, c->p, c->n);
            }
            chunkq_deinit(&q);
        }
        if (!slice_eq(buf_slice(&got), buf_slice(&want))) {
            fail_msg("%s, round %d", given, round);
        }
        buf_deinit(&got);
        hide_cost_text_deinit(&t);
    }
    buf_deinit(&in);
    buf_deinit(&want);
}

static void test_prices_go_and_the_rest_stays(void **state)
{
    static const char *const cases[][2] = {
        {"{'a':'~','usage':{'cost':1,'n':2,'cost_details':{'x':1},'m':3}}",
         "{'a':'~','usage':{'n':2,'m':3}}"},
        {"{'a':'~','usage': { 'cost' : {'total_cost':1} , 'estimated_cost':2 } }",
         "{'a':'~','usage': {  } }"},
        {"{'usage':{'n':2,'cost_in_usd_ticks':1},'a':'~'}", "{'usage':{'n':2},'a':'~'}"},
        {"{'a':'~','usage':{'cost':0.5,'cost_details':{}}}", "{'a':'~','usage':{'cost':0.5}}"},
        {"{'choices':[{'message':{'a':'~','provider_metadata':{'gateway':{'id':1,'marketCost':'1'}}"
         "}}]}",
         "{'choices':[{'message':{'a':'~','provider_metadata':{'gateway':{'id':1}}}}]}"},
        {"{'a':'~','content':[{'input':{'cost':1}}],'metadata':{'cost':'1'},'b':'\\'usage\\':{\\'"
         "cost\\':1}'}",
         NULL},
    };
    char given[256], expected[256];

    (void)state;
    for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
        const char *in = cases[i / 2][0], *out = cases[i / 2][1] != NULL ? cases[i / 2][1] : in;
        const size_t n_long = i % 2 * 3 * HIDE_COST_HELD_BYTES;
        check(HIDE_COST_DOCUMENT, in, out, n_long);
        (void)snprintf(given, sizeof given, ": cost\nevent: e\r\ndata: %s\r\n\r\ndata: [DONE]\n\n",
                       in);
        (void)snprintf(expected, sizeof expected,
                       ": cost\nevent: e\r\ndata: %s\r\n\r\ndata: [DONE]\n\n", out);
        check(HIDE_COST_EVENTS, given, expected, n_long);
    }
}

static void test_only_results_are_edited_in_a_file(void **state)
{
    (void)state;
    for (size_t n_long = 0; n_long <= 3 * HIDE_COST_HELD_BYTES;
         n_long += 3 * HIDE_COST_HELD_BYTES) {
        check(HIDE_COST_FILE,
              "{'a':'~','cost':1,'usage':{'cost':1}}\n{'custom_id':'1','response':{'body':{'a':'~',"
              "'usage':{'cost':1}}}}\n",
              "{'a':'~','cost':1,'usage':{'cost':1}}\n{'custom_id':'1','response':{'body':{'a':'~',"
              "'usage':{}}}}\n",
              n_long);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_prices_go_and_the_rest_stays),
                                       cmocka_unit_test(test_only_results_are_edited_in_a_file)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
