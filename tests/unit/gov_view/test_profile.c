/* Tests model profiles: the built-in rules, and what price lists and resources add to them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "node/gov/view/models/view_profile.h"
#include "node/gov/view/view_i.h"
#include "node/llm/profile/same_model.h"
#include "tests/unit/raft_state/kit.h"

#define CHAT     DIALECT_OPENAI
#define MESSAGES DIALECT_ANTHROPIC
#define CONVERSE DIALECT_BEDROCK
#define ARN      "arn:aws:bedrock:us-east-1:123456789012:"
#define SONNET   "anthropic.claude-sonnet-4-5-20250929-v1:0"

/* Writes the whole profile as " name=value name=value ". */
static const char *text_of(const struct model_profile *p, struct buf *out)
{
    buf_init(out, 8192);
    for (size_t i = 0; profile_name(i) != NULL; i++) {
        buf_printf(out, " %s=", profile_name(i));
        profile_add_value(p, i, out);
    }
    buf_printf(out, " %c", 0);
    return out->p;
}

static void assert_has(const struct model_profile *p, const char *model, const char *settings)
{
    struct buf all;

    (void)text_of(p, &all);
    for (struct slice rest = slice_str(settings); rest.n > 0;) {
        struct slice word = scan_word(&rest);
        char want[200];
        (void)snprintf(want, sizeof want, " %.*s ", SLICE_FMT(word));
        if (strstr(all.p, want) == NULL) {
            fail_msg("%s lacks%s:%s", model, want, all.p);
        }
    }
    buf_deinit(&all);
}

static void rules_follow_the_vendors_documents(void **state)
{
    static const struct {
        enum dialect dialect;
        const char *model, *settings;
    } cases[] = {
        {MESSAGES, "claude-3-5-haiku-latest", "reasoning= structured_output=false"},
        {MESSAGES, "claude-opus-4-20250514", "reasoning=budget structured_output=false"},
        {MESSAGES, "claude-sonnet-4-6", "reasoning=effort,budget,adaptive prefill=false"},
        {MESSAGES, "claude-opus-4-7", "reasoning=effort,adaptive sampling=stop"},
        {MESSAGES, "claude-opus-5", "thinking=default forced_tool_use=true"},
        {MESSAGES, "claude-opus-5-6", "thinking=always min_cache_tokens=512"},
        {CHAT, "claude-sonnet-5.6", "prompt_cache=marks min_cache_tokens=512"},
        {DIALECT_GEMINI, "gemini-3.5-flash", "prefill=true user_after_tool_result=true"},
        {DIALECT_GEMINI, "gemini-3.5-flash-lite", "prefill=false user_after_tool_result=false"},
        {MESSAGES, "claude-fable-5-1", "thinking=always forced_tool_use=false"},
        {MESSAGES, "claude-haiku-5-5", "thinking=default forced_tool_use=true"},
        {MESSAGES, "glm-5", "reasoning=budget sampling=temperature,top_p,top_k,stop"},
        {CONVERSE, "us." SONNET, "prompt_cache=marks cache_one_hour=true counts_tokens=false"},
        {CONVERSE, "amazon.nova-pro-v1:0", "prompt_cache=marks cache_tools=false"},
        {CONVERSE, "us.amazon.nova-2-lite-v1:0", "reasoning=effort efforts_without_limit=high"},
        {CONVERSE, "amazon.nova-lite-v1:0", "reasoning= effort_field="},
        {CONVERSE, "openai.gpt-oss-120b-1:0", "effort_field=reasoning_effort thinking=always"},
        {CONVERSE, "global.openai.gpt-6-astra", "effort_field=reasoning.effort thinking=always"},
        {CONVERSE, "qwen.qwen3-32b-v1:0", "effort_field=reasoning_config efforts=high"},
        {CONVERSE, "qwen.qwen3-coder-next", "prompt_cache=none user_first=true"},
        {DIALECT_GEMINI, "gemini-2.0-flash-001", "reasoning= web_search=alone"},
        {DIALECT_GEMINI, "gemini-2.5-flash",
         "max_thinking_tokens=24576 search_billed_per_prompt=true"},
        {DIALECT_GEMINI, "gemini-2.5-pro", "thinking=always min_thinking_tokens=128"},
        {DIALECT_GEMINI, "gemini-3.5-flash",
         "call_signatures=required search_billed_per_prompt=false"},
        {CHAT, "gpt-35-turbo", "reasoning= structured_output=false"},
        {CHAT, "gpt-4o-2024-08-06", "reasoning= structured_output=true image_tokens=tiles"},
        {CHAT, "ft:gpt-4.1:acme:claude-pro:1", "maker=openai api=any"},
        {CHAT, "o3-pro", "api=responses thinking=always"},
        {CHAT, "gpt-5-2025-08-07", "efforts=minimal,low,medium,high effort_with_tools=true"},
        {CHAT, "gpt-5.4", "efforts=none,low,medium,high,xhigh effort_with_tools=false"},
        {CHAT, "deepseek-v4-pro", "api=any replays_reasoning=true"},
        {CHAT, "mistralai/Mistral-Large", "call_id_characters=nine"},
        {CHAT, "prod-gpt-4o", "reasoning= image_tokens=unknown"},
    };
    struct model_profile p;

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        profile_find(NULL, cases[i].dialect, slice_str(cases[i].model), &p);
        assert_has(&p, cases[i].model, cases[i].settings);
    }
}

static void every_platforms_spelling_finds_the_family(void **state)
{
    static const char *const names[] = {"claude-sonnet-4-5-20250929",
                                        "claude-sonnet-4-5@20250929",
                                        "anthropic/claude-sonnet-4.5",
                                        "databricks-claude-sonnet-4-5",
                                        "Claude_Sonnet_4_5",
                                        "us-gov." SONNET,
                                        ARN "inference-profile/apac." SONNET};
    struct model_profile p;
    struct buf want, got;

    (void)state;
    profile_find(NULL, MESSAGES, SLICE("claude-sonnet-4-5"), &p);
    assert_has(&p, "claude-sonnet-4-5", "reasoning=budget structured_output=true");
    (void)text_of(&p, &want);
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        profile_find(NULL, MESSAGES, slice_str(names[i]), &p);
        assert_string_equal(text_of(&p, &got), want.p);
        buf_deinit(&got);
    }
    buf_deinit(&want);
}

/* A rule with an invalid setting would abort the lookup. */
static void every_rule_is_valid(void **state)
{
    static const char *const settings[] = {
#define FIRST(text, ...) (text)
#define X(dialects, ...) FIRST(__VA_ARGS__, 0),
#include "node/llm/profile/rules.def"
#undef X
#define X(vendor, prices, profiles) NULL, (profiles),
#include "base/prices/catalogue.def"
#undef X
    };
    struct model_profile p = {.family = ""};
    struct errmsg err = {{0}};

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        if (settings[i] == NULL) {
            assert_int_equal(pricelist_check_profiles(slice_str(settings[++i]), &err), 0);
        } else if (!profile_apply(&p, slice_str(settings[i]))) {
            fail_msg("%s", settings[i]);
        }
    }
    /* The last release knows only the first setting. */
    assert_int_equal(pricelist_check_profiles(SLICE("m prefill=false"), &err), 0);
    assert_int_not_equal(pricelist_check_profiles(SLICE("m reads_reasoning=true"), &err), 0);
}

/* Names made of random parts must be safe to look up, and what is shown must read back equal. */
static void a_shown_profile_reads_back(void **state)
{
    static const char *const parts[] = {"claude", "gpt-", "gemini", "o3", "-",   ".",  "4",   "55",
                                        "2025",   "/",    "ft:",    ":",  "pro", "us", "arn:"};
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 28);
    for (int round = 0; round < 500; round++) {
        struct model_profile p, back = {.family = ""};
        struct buf name, want, got;
        buf_init(&name, 1024);
        for (uint64_t n = 1 + rng_below(&rng, 8); n > 0; n--) {
            buf_add_str(&name, parts[rng_below(&rng, ARRAY_LEN(parts))]);
        }
        profile_find(vendor_at(rng_below(&rng, 120)), (enum dialect)rng_below(&rng, DIALECT_N_),
                     buf_slice(&name), &p);
        for (struct slice rest = slice_trim(slice_str(text_of(&p, &want))); rest.n > 0;) {
            struct slice setting = scan_word(&rest);
            assert_true(profile_apply(&back, setting) || slice_ends(setting, SLICE("=")));
        }
        assert_string_equal(text_of(&back, &got), want.p);
        buf_deinit(&name);
        buf_deinit(&want);
        buf_deinit(&got);
    }
}

/* --- in a view --- */

struct world {
    struct kit kit;
    struct view_builder *builder;
    struct view *view;
};

static void put(struct world *w, enum kind kind, const char *name, const char *spec)
{
    assert_int_equal(kit_put(&w->kit, kind, name, spec), 0);
    if (w->view != NULL) {
        view_unref(w->view);
    }
    w->view = view_build(w->builder, w->kit.f);
}

static int world_begin(void **state)
{
    static const uint8_t key[32] = {2};
    static const struct view_secrets none;
    static struct world w;

    w = (struct world){.builder = view_builder_new(&none, key, key)};
    kit_init(&w.kit);
    put(&w, KIND_PROVIDER, "o",
        "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1\",\"prices\":\"openai\"}");
    put(&w, KIND_PROVIDER, "b",
        "{\"dialect\":\"bedrock\",\"base_url\":\"http://127.0.0.1\",\"prices\":\"bedrock\"}");
    *state = &w;
    return 0;
}

static int world_end(void **state)
{
    struct world *w = *state;

    view_unref(w->view);
    view_builder_free(w->builder);
    kit_deinit(&w->kit);
    return 0;
}

/* Returns the model's output limit. The second lookup comes from the cache. */
static int64_t check(struct world *w, const char *provider, const char *model, const char *settings)
{
    const struct view_provider *p = view_provider_find(w->view, slice_str(provider));
    struct model_profile profile;

    for (int i = 0; i < 2; i++) {
        view_profile(w->view, p, provider[0] == 'b' ? CONVERSE : CHAT, slice_str(model), &profile);
        assert_has(&profile, model, settings);
    }
    return profile.output_max;
}

/* Returns the input price per token, or -1. */
static int64_t price(struct world *w, const char *provider, const char *model)
{
    const struct spec_model *m = view_model_find(w->view, slice_str(provider), slice_str(model), 0);

    return m != NULL ? m->price.input_pusd : -1;
}

static void a_newer_model_inherits_capabilities_but_no_price_or_limit(void **state)
{
    assert_int_equal(check(*state, "b", "us.anthropic.claude-opus-9", "forced_tool_use=false"), 0);
    assert_int_equal(check(*state, "o", "gpt-9", "effort_with_tools=false retirement_date="), 0);
    assert_int_equal(price(*state, "b", "us.anthropic.claude-opus-9"), -1);
    assert_int_equal(price(*state, "o", "gpt-9"), -1);
}

static void bedrock_names_have_the_price_of_their_geography(void **state)
{
    assert_int_equal(price(*state, "b", "global." SONNET), 3000000);
    assert_int_equal(price(*state, "b", "apac." SONNET), 3300000);
    assert_int_equal(price(*state, "b", "us-gov." SONNET), 3600000);
    assert_int_equal(price(*state, "b", "apac.amazon.nova-pro-v1:0"), 840000);
    assert_int_equal(price(*state, "b", ARN "inference-profile/us-gov." SONNET), 3600000);
    assert_int_equal(price(*state, "b", ARN "foundation-model/amazon.nova-pro-v1:0"), 800000);
    assert_int_equal(price(*state, "b", ARN "custom-model/amazon.nova-pro-v1:0"), -1);
    assert_int_equal(
        check(*state, "b", ARN "inference-profile/eu." SONNET, "min_cache_tokens=1024"), 64000);
}

static void lists_and_resources_override_the_rules_in_turn(void **state)
{
    struct world *w = *state;

    assert_int_equal(check(w, "o", "gpt-4o", "retirement_date=2027-01-14 prefill=true"), 16384);
    put(w, KIND_PRICELIST, "openai",
        "{\"source\":\"new\",\"date\":\"2099-01-01\",\"prices\":\"x in=1 out=1\\n\",\"profiles\":"
        "\"gpt-4o prefill=false max_tools=7\\n\"}");
    (void)check(w, "o", "gpt-4o", "retirement_date=2027-01-14 prefill=false max_tools=7");
    put(w, KIND_MODEL, "o/gpt-4o",
        "{\"max_output_tokens\":99,\"profile\":{\"max_tools\":3,\"sampling\":[\"seed\",\"n\"],"
        "\"max_temperature\":1.5,\"efforts\":[],\"schema\":\"any\"}}");
    assert_int_equal(check(w, "o", "gpt-4o-2031-01-01",
                           "prefill=false max_tools=3 sampling=seed,n max_temperature=1.5 "
                           "schema=any"),
                     99);
    assert_int_equal(price(w, "o", "gpt-4o"), 2500000);
}

static void same_as_inherits_the_profile(void **state)
{
    static const char opaque[] = ARN "application-inference-profile/x1";
    struct world *w = *state;

    put(w, KIND_MODEL, "o/prod", "{\"same_as\":\"azure/gpt-5.4\",\"profile\":{\"max_tools\":3}}");
    assert_int_equal(check(w, "o", "prod", "effort_with_tools=false max_tools=3"), 128000);
    put(w, KIND_MODEL, "b/" ARN "application-inference-profile/x1",
        "{\"same_as\":\"bedrock/" SONNET "\"}");
    assert_int_equal(check(w, "b", opaque, "maker=anthropic counts_tokens=false"), 64000);
    put(w, KIND_MODEL, "o/own", "{\"max_output_tokens\":5,\"profile\":{\"user_first\":true}}");
    assert_int_equal(check(w, "o", "own", "user_first=true"), 5);
    assert_int_equal(price(w, "o", "own"), -1);
}

static void an_invalid_profile_is_refused_by_name(void **state)
{
    static const char *const cases[][2] = {
        {"{\"profile\":{\"efforts\":[\"huge\"]}}", "profile.efforts"},
        {"{\"profile\":{\"prefill\":3}}", "profile.prefill"},
        {"{\"profile\":{\"colour\":true}}", "colour"},
        {"{\"profile\":{\"successor\":\"a prefill=true\"}}", "profile.successor"},
        {"{\"profile\":{},\"input_usd_per_mtok\":1}", "requires both"},
        {"{\"profile\":{},\"request_usd\":1}", "request_usd"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct errmsg err = {{0}};
        struct arena arena;
        struct spec s;
        arena_init(&arena, NULL);
        assert_int_equal(
            spec_parse(KIND_MODEL, SLICE("o/m"), slice_str(cases[i][0]), &arena, &s, &err),
            Q_EINVAL);
        if (strstr(err.text, cases[i][1]) == NULL) {
            fail_msg("%s: %s", cases[i][0], err.text);
        }
        arena_deinit(&arena);
    }
}

static void hosts_of_one_model_are_told_from_other_models(void **state)
{
    /* Names are of one model if they are in one row. */
    static const char *const names[][6] = {
        {"claude-sonnet-4-5", "anthropic/claude-sonnet-4.5", "us." SONNET,
         "claude-sonnet-4-5@20250929", ARN "inference-profile/us-gov." SONNET},
        {"claude-sonnet-4", "claude-sonnet-4-20250514"},
        {"gpt-4o-2024-08-06", "openai/gpt-4o-2024-08-06"},
        {"gpt-4o-2024-05-13"},
        {"gpt-4o-mini"},
        {"gpt-4.1", "gpt-4.1-2025-04-14"},
        {"gpt-5.1"},
        {"gpt-oss-120b", "openai.gpt-oss-120b-1:0", "openai/gpt-oss-120b"},
        {"meta-llama/Llama-3.3-70B-Instruct", "llama-3.3-70b-instruct"},
        {"ft:gpt-4.1:acme::one"},
        {"ft:gpt-4.1:acme::two"},
        {"acme/"},
        {"other/"}};
    const size_t width = countof(names[0]), n = countof(names) * width;

    (void)state;
    for (size_t i = 0; i < n * n; i++) {
        const size_t x = i / n, y = i % n;
        const char *a = names[x / width][x % width], *b = names[y / width][y % width];

        if (a != NULL && b != NULL &&
            same_model_names(slice_str(a), slice_str(b)) != (x / width == y / width)) {
            fail_msg("%s and %s", a, b);
        }
    }
}

#define IN_A_VIEW(test) cmocka_unit_test_setup_teardown(test, world_begin, world_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules_follow_the_vendors_documents),
        cmocka_unit_test(every_platforms_spelling_finds_the_family),
        cmocka_unit_test(hosts_of_one_model_are_told_from_other_models),
        cmocka_unit_test(every_rule_is_valid),
        cmocka_unit_test(a_shown_profile_reads_back),
        cmocka_unit_test(an_invalid_profile_is_refused_by_name),
        IN_A_VIEW(a_newer_model_inherits_capabilities_but_no_price_or_limit),
        IN_A_VIEW(bedrock_names_have_the_price_of_their_geography),
        IN_A_VIEW(lists_and_resources_override_the_rules_in_turn),
        IN_A_VIEW(same_as_inherits_the_profile),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
