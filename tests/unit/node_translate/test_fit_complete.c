/* Tests that no writer drops anything silently. Setting any member of the neutral conversation must
 * change the provider's request, be reported, or be refused, for every dialect and many models. */
#include <ctype.h>
#include <stdio.h>

#include "node/llm/profile/profile.h"
#include "node/llm/translate/anthropic/anthropic.h"
#include "node/llm/translate/bedrock/bedrock.h"
#include "node/llm/translate/fit/fit.h"
#include "node/llm/translate/gemini/gemini.h"
#include "node/llm/translate/openai/openai.h"
#include "node/llm/translate/responses/responses.h"
#include "tests/unit/node_translate/kit.h"

/* A conversation with a tool loop, and the parts of it that the rows below change. */
struct sample {
    struct conv c;
    struct conv_turn *turn;
    struct conv_part *text, *image, *file, *call, *result;
    struct conv_tool *tool;
};

static yyjson_val *list, *object, *place;

#define S(text) SLICE(text)
#define SEARCH  c->search.field = "search"
#define SCHEMA  c->output_format = CONV_OUTPUT_SCHEMA, c->response_schema = object
#define MARKED  s->text->cache_breakpoint = true

/* X(name, what the member needs in order to have a meaning, the change). */
#define CHANGES(X)                                                                               \
    X(role, 0, s->turn->role = CONV_SYSTEM)                                                      \
    X(turn_name, 0, s->turn->name = S("ada"))                                                    \
    X(text, 0, s->text->text = S("other"))                                                       \
    X(data, 0, s->image->data = S("AAAA"))                                                       \
    X(url, s->image->data = S(""), s->image->url = S("https://example.org/b.png"))               \
    X(mime, 0, s->image->mime = S("image/gif"))                                                  \
    X(detail, 0, s->image->detail = S("low"))                                                    \
    X(name, 0, s->file->name = S("lease.pdf"))                                                   \
    X(title, s->file->name = S("lease.pdf"), s->file->title = S("Lease"))                        \
    X(context, 0, s->file->context = S("A draft"))                                               \
    X(cites, 0, s->file->cites = c->cites = true)                                                \
    X(tool, 0, s->call->tool = S("g"))                                                           \
    X(args, 0, s->call->args = S("{\"a\":1}"))                                                   \
    X(failed, 0, s->result->failed = true)                                                       \
    X(custom, 0, s->tool->custom = true)                                                         \
    X(description, 0, s->tool->description = S("Looks."))                                        \
    X(schema, 0, s->tool->schema = object)                                                       \
    X(strict, s->tool->schema = object, s->tool->strict = true)                                  \
    X(cache_breakpoint, 0, MARKED)                                                               \
    X(cache_long, MARKED, s->text->cache_long = true)                                            \
    X(tool_mark, 0, s->tool->cache_breakpoint = true)                                            \
    X(tool_mark_long, s->tool->cache_breakpoint = true, s->tool->cache_long = true)              \
    X(request_mark, MARKED, c->cache_breakpoint = true)                                          \
    X(request_mark_long, c->cache_breakpoint = true, c->cache_long = true)                       \
    X(tier, c->billing.tier_field = "service_tier", c->billing.tier = S("flex"))                 \
    X(cache_key, 0, c->billing.cache_key = S("k"))                                               \
    X(cache_retention, 0, c->billing.cache_retention = S("24h"))                                 \
    X(cache_ttl, 0, c->billing.cache_ttl = S("12h"))                                             \
    X(store, 0, c->billing.store = true)                                                         \
    X(metadata, 0, c->billing.metadata = place)                                                  \
    X(field, 0, SEARCH)                                                                          \
    X(max_uses, SEARCH, c->search.max_uses = S("2"))                                             \
    X(allowed, SEARCH, c->search.allowed = list)                                                 \
    X(blocked, SEARCH, c->search.blocked = list)                                                 \
    X(user_location, SEARCH, c->search.user_location = place)                                    \
    X(context_size, SEARCH, c->search.context_size = S("low"))                                   \
    X(choice, c->choice_set = true, c->choice = CONV_CHOICE_ANY)                                 \
    X(choice_none, c->choice_set = true, c->choice = CONV_CHOICE_NONE)                           \
    X(choice_name, c->choice_set = true, (c->choice = CONV_CHOICE_ONE, c->choice_name = S("f"))) \
    X(no_parallel_calls, 0, c->no_parallel_calls = true)                                         \
    X(max_output, 0, c->max_output = 7777)                                                       \
    X(n, 0, c->n = 2)                                                                            \
    X(temperature, 0, c->temperature = S("0.5"))                                                 \
    X(top_p, c->temperature = S("0.5"), c->top_p = S("0.5"))                                     \
    X(top_k, 0, c->top_k = S("5"))                                                               \
    X(frequency_penalty, 0, c->frequency_penalty = S("1"))                                       \
    X(presence_penalty, 0, c->presence_penalty = S("1"))                                         \
    X(seed, 0, c->seed = S("1"))                                                                 \
    X(stops, 0, (c->stops = &s->text->text, c->n_stops = 1))                                     \
    X(effort, 0, c->effort = CONV_EFFORT_HIGH)                                                   \
    X(thinking, 0, c->thinking = 3000)                                                           \
    X(thinking_auto, 0, c->thinking_auto = true)                                                 \
    X(verbosity, 0, c->verbosity = S("low"))                                                     \
    X(output_format, 0, c->output_format = CONV_OUTPUT_JSON)                                     \
    X(response_schema, c->output_format = CONV_OUTPUT_JSON, (SCHEMA))                            \
    X(schema_description, (SCHEMA), c->schema_description = S("A place."))                       \
    X(modalities, c->modalities_field = "modalities", c->modalities = CONV_MODALITIES_BOTH)      \
    X(aspect_ratio, 0, c->aspect_ratio = S("16:9"))                                              \
    X(image_size, 0, c->image_size = S("2K"))                                                    \
    X(resolution, 0, s->image->resolution = CONV_RESOLUTION_LOW)                                 \
    X(user, 0, c->user = S("u1"))                                                                \
    X(safety_settings, 0, c->safety_settings = list)                                             \
    X(guardrail_config, 0, c->guardrail_config = place)                                          \
    X(moderation, 0, c->moderation = place)                                                      \
    X(thinking_between_tools, 0, c->thinking_between_tools = true)                               \
    X(logprobs, 0, c->logprobs = true)                                                           \
    X(top_logprobs, c->logprobs = true, c->top_logprobs = 3)

/* The members that have no row. */
static const char *const others[] = {
    /* They hold the conversation together, or the state of a translation. */
    " next last kind parts turns tools last_tool search at turn_at pair next_same_id called arena ",
    " n_stops choice_set schema_as_tool is_regional lenient ignored error param unsupported ",
    " turns_name parts_name request marks n_marks origin carried snake_case edit kept droppable ",
    /* They are in the provider's URL, or concern only the client's response. */
    " model stream include_usage functions echo group local_name stores previous_response ",
    /* Readers use them to choose the tools; see test_tool_search.c. */
    " deferred client_searches_tools provider_searches_tools found withheld ",
    /* Readers apply them; see test_lenient.c. */
    " tool_changes removed summary n_client_tools built_in_tools late_effort late_format ",
    /* It only names a part in a refusal. */
    " video ",
    /* They identify something without instructing the model. */
    " id schema_name ",
    /* Gemini and Claude always enforce a schema; test_fit.c has the other providers. */
    " schema_strict ",
    /* They say how to read other members; prompt-caching.test.mjs checks the bill. */
    " modalities_field billing tier_field breakpoints cache_mode no_cache_writes ",
    /* Signed reasoning has tests of its own. */
    " signature vendor redacted issuer phase "};

#define X(name, needs, change)                           \
    static void change_##name(struct sample *s, bool on) \
    {                                                    \
        struct conv *c = &s->c;                          \
        (void)c;                                         \
        (void)(needs);                                   \
        if (on) {                                        \
            change;                                      \
        }                                                \
    }
CHANGES(X)
#undef X

static const struct change {
    const char *name;
    void (*apply)(struct sample *s, bool on);
} changes[] = {
#define X(name, needs, change) {#name, change_##name},
    CHANGES(X)
#undef X
};

static const struct model {
    enum dialect dialect;
    const struct format *format;
    const char *names;
} models[] = {
    {DIALECT_OPENAI, &format_openai, "local gpt-4o gpt-5.4 o3 mistral-large sonar gemini-2.5-pro"},
    {DIALECT_RESPONSES, &format_responses, "local gpt-4o gpt-5-codex"},
    {DIALECT_ANTHROPIC, &format_anthropic, "local claude-3-haiku claude-haiku-4-5 claude-opus-5-5"},
    {DIALECT_GEMINI, &format_gemini, "gemini-2.0-flash gemini-2.5-flash gemini-3.1-pro"},
    {DIALECT_BEDROCK, &format_bedrock, "qwen3 amazon.nova-pro claude-sonnet-4-6 claude-opus-5-5"}};

static void sample_init(struct sample *s, struct arena *a)
{
    struct conv *c = &s->c;
    struct conv_turn *t;

    conv_init(c, a);
    s->tool = conv_add_tool(c, S("f"));
    s->turn = conv_add_turn(c, CONV_USER, 0);
    s->text = conv_add(c, s->turn, CONV_TEXT);
    s->text->text = S("hi");
    t = conv_add_turn(c, CONV_USER, 1);
    s->image = conv_add(c, t, CONV_IMAGE);
    s->image->mime = S("image/png");
    s->image->data = S(PNG);
    s->image->url = S("https://example.org/a.png");
    s->file = conv_add(c, t, CONV_FILE);
    s->file->mime = S("application/pdf");
    s->file->data = S("JVBERg==");
    s->call = conv_add(c, conv_add_turn(c, CONV_ASSISTANT, 2), CONV_CALL);
    s->call->tool = S("f");
    s->call->args = S("{}");
    s->result = conv_add(c, conv_add_turn(c, CONV_USER, 3), CONV_RESULT);
    s->call->id = s->result->id = S("abcdefghi");
    conv_add_within(c, s->result, CONV_TEXT)->text = S("sun");
}

/* Returns the provider's request followed by the report, or NULL if the request is refused. */
static const char *outcome(struct arena *a, const struct model *m, struct slice name,
                           const struct change *change, bool on)
{
    struct model_profile profile;
    const struct translate_target to = {.dialect = m->dialect, .model = name, .profile = &profile};
    const char *text = NULL;
    struct fit_result fitted;
    struct sample s;
    struct jsonw w;
    struct buf out;

    profile_find(NULL, m->dialect, name, &profile);
    sample_init(&s, a);
    s.c.model = name;
    change->apply(&s, on);
    buf_init(&out, 1u << 20);
    jsonw_init(&w, &out);
    if (fit_request(&s.c, DIALECT_OPENAI, &to, &fitted) == 0 &&
        m->format->write(&s.c, &to, &w) == 0) {
        text = arena_printf(a, "%.*s\n%s", SLICE_FMT(buf_slice(&out)), s.c.ignored);
    }
    assert_int_equal(text == NULL, s.c.error.text[0] != 0);
    buf_deinit(&out);
    return text;
}

static void test_every_member_has_an_effect(void **state)
{
    struct arena a;

    (void)state;
    for (const struct model *m = models; m < models + ARRAY_LEN(models); m++) {
        for (struct slice rest = slice_str(m->names); rest.n > 0;) {
            struct slice name = scan_word(&rest);
            arena_init(&a, NULL);
            for (const struct change *c = changes; c < changes + ARRAY_LEN(changes); c++) {
                const char *before = outcome(&a, m, name, c, false);
                const char *after = outcome(&a, m, name, c, true);
                /* A report that all cache marks are dropped covers each further one. */
                if (before != NULL && after != NULL && strcmp(before, after) == 0 &&
                    !slice_ends(slice_str(after), S("\ncache_control"))) {
                    fail_msg("%s is lost for %.*s: %s", c->name, SLICE_FMT(name), after);
                }
            }
            arena_deinit(&a);
        }
    }
}

static void assert_listed(const char *name)
{
    char word[80];

    (void)snprintf(word, sizeof word, " %s ", name);
    for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
        if (strcmp(changes[i].name, name) == 0) {
            return;
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        if (strstr(others[i], word) != NULL) {
            return;
        }
    }
    fail_msg("The member %s of conv.h needs a row in CHANGES, or a place in `others`.", name);
}

/* A member is a word in a struct, outside comments, before a comma, semicolon or bracket. */
static void test_every_member_is_listed(void **state)
{
    FILE *f = fopen("node/llm/translate/core/conv.h", "r");
    bool in_struct = false, in_comment = false;
    char line[200], word[64];
    size_t n = 0, found = 0;

    (void)state;
    assert_non_null(f);
    while (fgets(line, sizeof line, f) != NULL) {
        in_struct = line[0] != '}' &&
                    (in_struct || (strncmp(line, "struct ", 7) == 0 && strchr(line, '{') != NULL));
        for (const char *p = line; in_struct && *p != 0; p++) {
            in_comment = in_comment ? strncmp(p, "*/", 2) != 0 : strncmp(p, "/*", 2) == 0;
            if (!in_comment && (isalnum((unsigned char)*p) || *p == '_') && n + 1 < sizeof word) {
                word[n++] = *p;
                continue;
            }
            word[n] = 0;
            if (n > 0 && strchr(",;[", *p) != NULL) {
                assert_listed(word);
                found++;
            }
            n = 0;
        }
    }
    assert_int_equal(fclose(f), 0);
    assert_true(found > ARRAY_LEN(changes));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_every_member_has_an_effect),
                                       cmocka_unit_test(test_every_member_is_listed)};
    yyjson_doc *doc;
    int failed;

    ASSERT(json_parse_raw_numbers(
               S("[[\"example.org\"],{\"city\":\"Bern\"},{\"type\":\"object\",\"required\":[\"a\"],"
                 "\"properties\":{\"a\":{\"type\":\"string\"}}}]"),
               &doc, NULL) == 0);
    list = yyjson_arr_get(yyjson_doc_get_root(doc), 0);
    place = yyjson_arr_get(yyjson_doc_get_root(doc), 1);
    object = yyjson_arr_get(yyjson_doc_get_root(doc), 2);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    yyjson_doc_free(doc);
    return failed;
}
