/* Asks for structured output in the best way that the model has: the provider's own feature, a
 * forced call of SCHEMA_TOOL, or an instruction. Only the last is not enforced, so it is
 * reported. */
#include <strings.h>

#include "node/llm/translate/core/splice.h"
#include "node/llm/translate/fit/fit_i.h"

#define ASK_OBJECT "Answer with one JSON object and nothing else."
#define ASK_SCHEMA \
    "Answer with JSON and nothing else, not even a code fence. It must follow this JSON Schema:\n"

static void output_instruct(struct fit *f, struct slice text)
{
    struct conv *c = f->c;
    struct conv_turn *first = c->turns;

    if (first == NULL || first->role != CONV_SYSTEM) {
        first = arena_zalloc(c->arena, sizeof *first);
        first->role = CONV_SYSTEM;
        first->next = c->turns;
        c->turns = first;
    }
    (void)fit_insert_text(f, fit_end_of(&first->parts), text);
}

static bool output_is_combinable(const struct fit *f)
{
    return (f->c->tools == NULL && (f->c->search.field == NULL || f->dialect != DIALECT_GEMINI)) ||
           f->p->json_with_tools;
}

static bool output_can_force(const struct fit *f)
{
    return f->p->forced_tool_use && !f->to->one_way &&
           (f->c->search.field == NULL || f->p->web_search == PROFILE_SEARCH_WITH_TOOLS);
}

/* A forced tool works with the most models on Converse, but it rules out reasoning. */
static bool output_prefers_tool(const struct fit *f)
{
    return f->dialect == DIALECT_BEDROCK && output_can_force(f) && !fit_wants_reasoning(f->c);
}

static void output_as_tool(struct fit *f, yyjson_val *schema)
{
    struct conv *c = f->c;
    bool alone = (c->tools == NULL && c->search.field == NULL) || c->choice == CONV_CHOICE_NONE;

    f->answer = conv_add_tool(c, SLICE(SCHEMA_TOOL));
    f->answer->description = SLICE("Gives the answer, in the form that was asked for.");
    f->answer->schema = schema;
    f->answer->strict = c->output_format == CONV_OUTPUT_SCHEMA && c->schema_strict;
    c->choice = alone ? CONV_CHOICE_ONE : CONV_CHOICE_ANY;
    c->choice_name = SLICE(SCHEMA_TOOL);
    c->choice_set = c->schema_as_tool = true;
    c->output_format = CONV_OUTPUT_TEXT;
}

/* Returns a schema whose root is an object. Any other root is wrapped, and unwrapped again in the
 * response. */
static yyjson_val *output_object(struct fit *f, yyjson_val *schema)
{
    bool changed = !schema_is_object(schema);
    yyjson_val *root = changed ? NULL : schema_object_root(f->c->arena, schema, false, &changed);

    if (!changed) {
        return root;
    }
    if (f->to->one_way) {
        return schema;
    }
    f->result->schema_wrapped = true;
    return schema_wrap(f->c->arena, schema, SCHEMA_MEMBER);
}

/* --- any JSON object --- */

static bool output_mentions_json(const struct conv *c)
{
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
            struct slice text = p->kind == CONV_TEXT ? splice_whole_text(c, p->text) : SLICE("");
            for (size_t i = 0; i + 4 <= text.n; i++) {
                if ((text.p[i] | 0x20) == 'j' && strncasecmp(text.p + i, "json", 4) == 0) {
                    return true;
                }
            }
        }
    }
    return false;
}

static void output_fit_json(struct fit *f)
{
    if (f->p->json_mode && !fit_is_claude_api(f) && output_is_combinable(f)) {
        if (fit_is_openai(f) && !output_mentions_json(f->c)) {
            output_instruct(f, SLICE(ASK_OBJECT)); /* OpenAI requires the word in the prompt. */
        }
    } else if (output_prefers_tool(f)) {
        output_as_tool(f, fit_parse(f, "{\"type\":\"object\",\"properties\":{},"
                                       "\"additionalProperties\":true}"));
    } else {
        output_instruct(f, SLICE(ASK_OBJECT));
        conv_ignore(f->c, "response_format");
        f->c->output_format = CONV_OUTPUT_TEXT;
    }
}

/* --- a schema --- */

/* Returns false if the provider's own structured output cannot express @schema. */
static bool output_natively(struct fit *f, yyjson_val *schema)
{
    struct conv *c = f->c;
    bool always_strict = fit_output_is_strict(f);
    yyjson_val *strict = NULL;

    if (fit_is_openai(f) && f->p->maker == PROFILE_OPENAI) {
        bool loosened = false;
        schema = schema_plain_patterns(c->arena, output_object(f, schema), &loosened);
        if (loosened) {
            conv_ignore(c, "response_format.schema");
        }
    }
    if (always_strict || c->schema_strict) {
        strict = fit_strict_schema(f, schema, "response_format.schema");
    }
    if (strict == NULL && always_strict) {
        return false;
    }
    if (strict == NULL && c->schema_strict) {
        conv_ignore(c, "response_format.strict");
        c->schema_strict = false;
    }
    c->response_schema = strict != NULL ? strict : schema;
    return true;
}

static void output_fit_schema(struct fit *f)
{
    struct conv *c = f->c;
    yyjson_val *schema = schema_repair(c->arena, c->response_schema, f->dialect == DIALECT_GEMINI);
    bool native = f->p->structured_output && output_is_combinable(f);
    bool json_mode = f->p->json_mode && !fit_is_claude_api(f) && output_is_combinable(f);

    if (!native || !fit_is_openai(f)) { /* Only OpenAI has a field for the description. */
        schema = schema_describe(c->arena, schema, c->schema_description);
    }
    if (native && !output_prefers_tool(f) && output_natively(f, schema)) {
        return;
    }
    if (!json_mode && output_can_force(f)) {
        output_as_tool(f, output_object(f, schema));
        return;
    }
    schema = json_mode ? output_object(f, schema) : schema;
    output_instruct(f, slice_str(arena_join(c->arena, SLICE(ASK_SCHEMA), conv_json(c, schema))));
    conv_ignore(c, "response_format");
    c->output_format = json_mode ? CONV_OUTPUT_JSON : CONV_OUTPUT_TEXT;
}

int fit_output(struct fit *f)
{
    struct conv *c = f->c;
    bool native = c->output_format == CONV_OUTPUT_JSON ? f->p->json_mode : f->p->structured_output;

    /* A request that forces a tool call gets no text, so a format need not be emulated. Gemini
     * rejects the combination. */
    if (c->tools != NULL && c->choice >= CONV_CHOICE_ANY &&
        (!native || !(fit_is_openai(f) || (fit_is_repair(f) && fit_is_claude_api(f))))) {
        c->output_format = CONV_OUTPUT_TEXT;
    }
    if (c->output_format == CONV_OUTPUT_JSON) {
        output_fit_json(f);
    } else if (c->output_format == CONV_OUTPUT_SCHEMA && yyjson_is_obj(c->response_schema)) {
        output_fit_schema(f);
    }
    return 0;
}
