/* Fits tool definitions: their number, the choice among them, and their schemas. */
#include "base/jsonw.h"
#include "base/strmap.h"
#include "node/llm/translate/fit/fit_i.h"

#define CLAUDE_STRICT_TOOLS_MAX 20
#define TOOLS_FEW               128

/* Names with different hashes are different, which is quicker to see than filling a map. */
static bool tools_may_repeat(const struct conv *c)
{
    uint64_t hashes[TOOLS_FEW];
    size_t n = 0;

    for (const struct conv_tool *t = c->tools; t != NULL; t = t->next, n++) {
        if (n == TOOLS_FEW) {
            return true;
        }
        hashes[n] = slice_hash(t->name, 0);
        for (size_t i = 0; i < n; i++) {
            if (hashes[i] == hashes[n]) {
                return true;
            }
        }
    }
    return false;
}

static int tools_check_unique(struct conv *c)
{
    struct strmap seen;
    size_t i = 0;
    int rv = 0;

    strmap_init(&seen);
    for (struct conv_tool *t = c->tools; t != NULL && rv == 0; t = t->next, i++) {
        if (!t->carried && strmap_put(&seen, t->name, t) != NULL) {
            rv = conv_invalid(c, "a tool with a unique name", "tools[%zu]", i);
        }
    }
    strmap_deinit(&seen);
    return rv;
}

/* Removes what has no effect without tools, because providers reject it. */
static void tools_none(struct fit *f)
{
    struct conv *c = f->c;

    if (c->search.field != NULL &&
        (f->dialect == DIALECT_ANTHROPIC || f->dialect == DIALECT_RESPONSES)) {
        return; /* Here the search is a tool. */
    }
    if (c->choice == CONV_CHOICE_ANY) {
        conv_ignore(c, "tool_choice");
    }
    c->choice = CONV_CHOICE_AUTO;
    c->choice_set = c->no_parallel_calls = false;
}

int fit_tool_choice(struct fit *f)
{
    struct conv *c = f->c;
    int64_t n = 0;

    for (const struct conv_tool *t = c->tools; t != NULL; t = t->next, n++) {
        if (c->choice == CONV_CHOICE_ONE && f->named == NULL &&
            (slice_eq(t->name, c->choice_name) || slice_eq(t->local_name, c->choice_name))) {
            c->choice_name = t->name;
            f->named = t;
        }
    }
    /* In a repair, a carried namespace may have it. */
    if (c->choice == CONV_CHOICE_ONE && f->named == NULL && !fit_is_repair(f)) {
        return conv_invalid(c, "the name of one of the tools", "tool_choice");
    }
    if (f->p->tools_max > 0 && n > f->p->tools_max &&
        !fit_is_repair(f)) { /* No tool can safely be dropped. */
        return conv_refuse_always(
            c, "tools",
            arena_printf(c->arena, "it accepts at most %lld tools", (long long)f->p->tools_max));
    }
    if (n == 0 && !(fit_is_repair(f) && c->origin->has_own_calls)) {
        tools_none(f);
    }
    if (c->choice >= CONV_CHOICE_ANY && !f->p->forced_tool_use && fit_forced_choice(f) != 0) {
        return Q_EINVAL;
    }
    if (c->no_parallel_calls && (f->dialect == DIALECT_GEMINI || f->dialect == DIALECT_BEDROCK)) {
        conv_ignore(c, "parallel_tool_calls");
        c->no_parallel_calls = false;
    }
    return tools_may_repeat(c) ? tools_check_unique(c) : 0;
}

/* --- schemas --- */

yyjson_val *fit_strict_schema(struct fit *f, yyjson_val *schema, const char *field)
{
    bool loosened = false;

    if (f->p->schema != PROFILE_SCHEMA_OPENAI && f->p->schema != PROFILE_SCHEMA_ANTHROPIC) {
        return schema;
    }
    schema = schema_strict(f->c->arena, schema,
                           f->p->schema == PROFILE_SCHEMA_OPENAI ? SCHEMA_SUBSET_OPENAI
                                                                 : SCHEMA_SUBSET_CLAUDE,
                           &f->totals, &loosened);
    if (loosened) {
        conv_ignore(f->c, field);
    }
    return schema;
}

/* Keeps `strict` only if the provider can enforce the tool's schema. */
static void tools_fit_strict(struct fit *f, struct conv_tool *t, unsigned *n_strict)
{
    bool full = f->p->schema == PROFILE_SCHEMA_ANTHROPIC && *n_strict == CLAUDE_STRICT_TOOLS_MAX;
    yyjson_val *strict = NULL;

    if (f->p->strict_tools && f->dialect != DIALECT_GEMINI && !full) {
        strict =
            schema_is_empty(t->schema)
                ? fit_parse(f, FIT_EMPTY_SCHEMA)
                : fit_strict_schema(f, t->schema,
                                    t == f->answer ? "response_format.schema" : "tools.parameters");
    }
    if (strict == NULL) {
        conv_ignore(f->c, t == f->answer ? "response_format.strict" : "tools.strict");
        t->strict = false;
        return;
    }
    t->schema = strict;
    (*n_strict)++;
}

/* The other dialects' writers always send a custom tool as a function. */
static void tools_custom_as_functions(struct fit *f)
{
    struct conv *c = f->c;

    for (struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        if (t->custom) {
            t->schema = fit_parse(f, CONV_TEXT_SCHEMA);
            t->strict = false;
        }
    }
    for (struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
            if (p->kind == CONV_CALL && p->custom) {
                struct jsonw_object o;
                jsonw_kslice(jsonw_begin(&o), "input", p->args);
                p->args = jsonw_finish(&o, c->arena);
                p->custom = false;
            }
        }
    }
}

int fit_tool_schemas(struct fit *f)
{
    bool gemini = f->dialect == DIALECT_GEMINI, loosened = false;
    struct arena *a = f->c->arena;
    unsigned n_strict = 0;

    if (f->dialect == DIALECT_RESPONSES && !(f->p->tool_types & PROFILE_TOOL_CUSTOM) &&
        (fit_is_repair(f) ? (f->to->repairs & FIT_TOOL_TYPES) != 0 : f->p->family[0] != 0)) {
        tools_custom_as_functions(f);
    }
    for (struct conv_tool *t = f->c->tools; t != NULL; t = t->next) {
        if (t->custom || t->carried ||
            (fit_is_repair(f) && !(f->to->repairs & (FIT_TOOLS | FIT_TOOL_TYPES)) &&
             t != f->answer)) {
            continue;
        }
        if (gemini && schema_is_empty(t->schema)) {
            t->schema = NULL; /* Gemini rejects an object that cannot have properties. */
        } else if (yyjson_is_obj(t->schema)) {
            t->schema =
                schema_object_root(a, schema_repair(a, t->schema, gemini), gemini, &loosened);
        }
        if (fit_is_openai(f)) { /* OpenAI and others cannot compile Unicode classes. */
            t->schema = schema_plain_patterns(a, t->schema, &loosened);
        }
        if (t->strict) {
            tools_fit_strict(f, t, &n_strict);
        }
    }
    if (loosened) {
        conv_ignore(f->c, "tools.parameters");
    }
    return 0;
}
