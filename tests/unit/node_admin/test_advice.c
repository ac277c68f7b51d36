/* What apply and diff warn of: named by cause, with all that is missing at once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "node/admin/advice/advice.h"
#include "node/gov/view/view_builder.h"
#include "tests/unit/raft_state/kit.h"

#define OPENAI "{\"dialect\":\"openai\",\"base_url\":\"https://api.openai.com/v1\""

/* Stores @spec, unless it is NULL, and expects @text among the warnings; "": none. */
static void changes(struct kit *k, enum kind kind, const char *name, const char *spec,
                    const char *text)
{
    const struct cmd_resource_op op = {
        .kind = kind, .name = slice_str(name), .spec = slice_str(spec != NULL ? spec : "{}")};
    const struct view_secrets secrets = {0};
    struct advice_change change = {.ops = &op, .n = 1, .secrets = &secrets};
    struct arena arena;
    struct jsonw w;
    struct buf out;

    arena_init(&arena, NULL);
    advice_prepare(k->f, &change, &arena);
    if (spec != NULL) {
        assert_int_equal(kit_put(k, kind, name, spec), 0);
    }
    buf_init(&out, 65536);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    advice_write(k->f, &change, SLICE(""), &w);
    jsonw_obj_end(&w);
    if (text[0] == 0 ? !slice_eq(buf_slice(&out), SLICE("{\"warnings\":[]}"))
                     : slice_search(buf_slice(&out), slice_str(text)) == out.n) {
        fail_msg("%.*s, not %s", SLICE_FMT(buf_slice(&out)), text);
    }
    buf_deinit(&out);
    arena_deinit(&arena);
}

static void advises(struct kit *k, enum kind kind, const char *name, const char *text)
{
    changes(k, kind, name, NULL, text);
}

static void put(struct kit *k, enum kind kind, const char *name, const char *spec)
{
    assert_int_equal(kit_put(k, kind, name, spec), 0);
}

static void test_a_target_that_cannot_be_asked(void **state)
{
    struct kit k;

    (void)state;
    kit_start(&k);
    put(&k, KIND_PROVIDER, "o", OPENAI ",\"api_key\":{\"env\":\"HF_TOKEN\"}}");
    advises(&k, KIND_PROVIDER, "o",
            "\"the provider o cannot be used: its api_key.env is outside what this node allows: "
            "names that end in _API_KEY");
    put(&k, KIND_PROVIDER, "o", OPENAI "}");
    put(&k, KIND_ROUTE, "r", "{\"targets\":[{\"provider\":\"o\",\"model\":\"gpt-4o-mni\"}]}");
    advises(&k, KIND_ROUTE, "r", "route r: the provider o cannot be used: it has no api_key");
    put(&k, KIND_PROVIDER, "o", OPENAI ",\"api_key\":{\"env\":\"HOME\"}}");
    advises(&k, KIND_PROVIDER, "o", "its api_key.env is outside what this node allows");
    assert_int_equal(setenv("QUORATE_SECRET_HERE", "x", 1), 0);
    put(&k, KIND_PROVIDER, "o", OPENAI ",\"api_key\":{\"env\":\"QUORATE_SECRET_HERE\"}}");
    advises(&k, KIND_ROUTE, "r", "o/gpt-4o-mni has no price and counts as 0 USD");
    advises(&k, KIND_ROUTE, "r", "Did you mean gpt-4o-mini?");
    put(&k, KIND_ROUTE, "r",
        "{\"targets\":[{\"provider\":\"o\",\"model\":\"gpt-4o-mini\"},"
        "{\"provider\":\"sim\",\"model\":\"echo\"}]}");
    advises(&k, KIND_ROUTE, "r", "");
    kit_finish(&k);
}

static void test_all_that_a_model_lacks_at_once(void **state)
{
    struct kit k;

    (void)state;
    kit_start(&k);
    put(&k, KIND_BUDGET, "month",
        "{\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"limit\":5,\"window\":{\"every\":\"month\"}"
        "}");
    put(&k, KIND_PROVIDER, "own",
        "{\"dialect\":\"openai\",\"base_url\":\"https://api.x.ai:444/v1\","
        "\"headers\":{\"authorization\":\"x\"}}");
    put(&k, KIND_MODEL, "own/llama", "{\"input_usd_per_mtok\":0,\"output_usd_per_mtok\":0}");
    advises(&k, KIND_MODEL, "own/llama",
            "own/llama cannot be used under the hard budget month: set max_input_tokens "
            "in a resource of kind model, name own/llama");
    put(&k, KIND_MODEL, "own/llama",
        "{\"input_usd_per_mtok\":0,\"output_usd_per_mtok\":0,\"max_input_tokens\":9}");
    advises(&k, KIND_MODEL, "own/llama", "");
    put(&k, KIND_MODEL, "own/llama",
        "{\"input_usd_per_mtok\":0,\"output_usd_per_mtok\":0,\"max_output_tokens\":9,"
        "\"reasoning_bounded\":true}");
    advises(&k, KIND_MODEL, "own/llama",
            "[\"the model own/llama has reasoning_bounded, but the output limit of xai does not "
            "cover its reasoning, so spending can exceed a hard budget; remove the setting\"]");
    /* A server of one's own, of which nothing is said yet. */
    put(&k, KIND_PROVIDER, "near",
        "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:1/v1\"}");
    advises(&k, KIND_PROVIDER, "near",
            "near/MODEL cannot be used under the hard budget month: set input_usd_per_mtok, "
            "output_usd_per_mtok on the provider near, as 'provider add --price' does, or in a "
            "resource of kind model, name near/MODEL");
    kit_finish(&k);
}

static void test_models_that_checks_and_caches_ask(void **state)
{
    struct kit k;

    (void)state;
    kit_start(&k);
    put(&k, KIND_ROUTE, "r",
        "{\"targets\":[{\"provider\":\"sim\",\"model\":\"echo\"}],\"cache\":{\"similar\":"
        "{\"embeddings\":\"gone/e\",\"min_similarity\":0.9,\"verify\":\"lost\"}}}");
    advises(&k, KIND_ROUTE, "r", "route r: model gone/e not found");
    advises(&k, KIND_ROUTE, "r", "route r: model lost not found");
    put(&k, KIND_GUARDRAIL, "g",
        "{\"checks\":[{\"type\":\"webhook\",\"format\":\"openai\",\"provider\":\"sim\","
        "\"model\":\"omni-moderation-latest\"}]}");
    advises(&k, KIND_GUARDRAIL, "g", "");
    kit_finish(&k);
}

static void test_a_retired_vendor(void **state)
{
    struct kit k;

    (void)state;
    kit_start(&k);
    put(&k, KIND_PROVIDER, "g",
        "{\"dialect\":\"openai\",\"base_url\":\"https://models.github.ai/inference\"}");
    advises(&k, KIND_PROVIDER, "g", "the service github was retired on 2026-07-30");
    kit_finish(&k);
}

static void test_a_budget_that_no_default_request_fits(void **state)
{
#define BUDGET(match, more) "{\"match\":{" match "},\"window\":{\"every\":\"day\"}," more "}"
#define USD(limit)          "\"clamp\":false,\"unit\":\"usd\",\"limit\":" limit
    static const char *const cases[][2] = {
        {BUDGET("\"model\":\"gpt-4o\"", USD("0.2")), ""},
        {BUDGET("\"model\":\"gpt-4o\"", USD("0.1")),
         "the budget b rejects a request to o/gpt-4o without max_tokens even while it is unused, "
         "because that reserves at least 0.16 USD"},
        {BUDGET("\"model\":\"gpt-4o\"", "\"clamp\":false,\"unit\":\"tokens\",\"limit\":9000"),
         "16384 tokens"},
        {BUDGET("\"team\":\"rich\"", USD("500")), ""},
        {BUDGET("\"team\":\"t\"", USD("5")), "USD; remove its clamp: false"},
        {BUDGET("\"team\":\"t\"", "\"unit\":\"usd\",\"limit\":5"), ""},
        {BUDGET("\"team\":\"t\"", USD("5") ",\"mode\":\"soft\""), ""},
        {BUDGET("\"team\":\"short\"", USD("5")), ""},
        {BUDGET("\"team\":\"cheap\"", USD("5")), ""},
        {BUDGET("\"provider\":\"sim\"", USD("5")), ""}};
    struct kit k;

    (void)state;
    kit_start(&k);
    put(&k, KIND_PROVIDER, "o", OPENAI "}");
    put(&k, KIND_TEAM, "t", "{}");
    put(&k, KIND_TEAM, "rich", "{}");
    put(&k, KIND_TEAM, "short", "{\"max_output_tokens\":1000}");
    put(&k, KIND_TEAM, "cheap", "{\"models\":[\"o/gpt-4o*\"]}");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char name[2] = {(char)('a' + i), 0};
        put(&k, KIND_BUDGET, name, cases[i][0]);
        advises(&k, KIND_BUDGET, name, cases[i][1]);
    }
    kit_finish(&k);
}

static void test_other_resources_are_named_only_for_what_is_new(void **state)
{
#define OWN "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:1/v1\""
    struct kit k;

    (void)state;
    kit_start(&k);
    put(&k, KIND_PROVIDER, "own", OWN "}");
    changes(&k, KIND_ROUTE, "r", "{\"targets\":[{\"provider\":\"own\",\"model\":\"m\"}]}",
            "route r: own/m has no price");
    changes(&k, KIND_PROVIDER, "own", OWN ",\"region\":\"eu\"}", "");
    changes(&k, KIND_MODEL, "own/other", "{\"input_usd_per_mtok\":0,\"output_usd_per_mtok\":0}",
            "");
    changes(&k, KIND_BUDGET, "a", BUDGET("\"team\":\"t\"", USD("5") ",\"mode\":\"soft\""), "");
    changes(&k, KIND_BUDGET, "b", BUDGET("\"team\":\"t\"", USD("5")),
            "route r: own/m cannot be used under the hard budget b");
    changes(&k, KIND_BUDGET, "b", BUDGET("\"team\":\"t\"", USD("6")), "");
    changes(&k, KIND_BUDGET, "c", BUDGET("\"user\":\"u\"", USD("5")), "under the hard budget c");
    changes(&k, KIND_BUDGET, "c", BUDGET("\"user\":\"u\"", USD("0")),
            "requests of the user u will be rejected");
    advises(&k, KIND_BUDGET, "c", "");
    kit_finish(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_target_that_cannot_be_asked),
        cmocka_unit_test(test_a_retired_vendor),
        cmocka_unit_test(test_other_resources_are_named_only_for_what_is_new),
        cmocka_unit_test(test_a_budget_that_no_default_request_fits),
        cmocka_unit_test(test_all_that_a_model_lacks_at_once),
        cmocka_unit_test(test_models_that_checks_and_caches_ask),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
