/* Gets a tool call from a model that cannot be forced to make one. Structured output leaves it no
 * text to write but a call, which core/text_call.c then gives to the client as one. The tools and
 * the system prompt stay as they are, because Claude's reasoning signatures cover them. */
#include "base/check.h"
#include "base/jsonw.h"
#include "node/llm/translate/core/splice.h"
#include "node/llm/translate/fit/fit_i.h"

static bool forced_allows(const struct fit *f, const struct conv_tool *t)
{
    return f->named != NULL ? t == f->named : !t->removed;
}

/* Returns how many tools the client would accept a call of, or 0 if text cannot stand for one. */
static size_t forced_count_tools(const struct fit *f)
{
    size_t n = 0;

    for (const struct conv_tool *t = f->c->tools; t != NULL; t = t->next) {
        if (forced_allows(f, t) && t->carried) {
            return 0;
        }
        n += forced_allows(f, t);
    }
    return n;
}

static bool forced_is_possible(const struct fit *f)
{
    const struct conv *c = f->c;

    /* Only Claude is known to take a format beside tools, so for others dropping is safer. */
    if (c->lenient && f->p->schema != PROFILE_SCHEMA_ANTHROPIC) {
        return false;
    }
    /* Citations, which a search has too, rule out structured output. */
    return f->p->structured_output && f->p->json_with_tools && !f->to->one_way && !c->cites &&
           c->search.field == NULL && (c->choice == CONV_CHOICE_ANY || f->named != NULL) &&
           forced_count_tools(f) > 0;
}

int fit_forced_choice(struct fit *f)
{
    struct conv *c = f->c;

    f->forces_by_output = forced_is_possible(f);
    c->choice = CONV_CHOICE_AUTO;
    if (!f->forces_by_output) {
        return conv_refuse(c, "tool_choice", "it cannot be forced to call a tool");
    }
    conv_ignore(c, "tool_choice.as_structured_output");
    c->output_format = CONV_OUTPUT_TEXT; /* The client's own format is for text, not for a call. */
    if (c->n_stops > 0) {
        conv_ignore(c, "stop"); /* It would cut the arguments. */
        c->n_stops = 0;
    }
    return 0;
}

static yyjson_val *forced_parameters(struct fit *f, const struct conv_tool *t)
{
    const bool gemini = f->dialect == DIALECT_GEMINI;
    struct arena *a = f->c->arena;
    bool loosened = false;
    yyjson_val *schema;

    if (t->custom || !yyjson_is_obj(t->schema)) {
        return fit_parse(f, t->custom ? CONV_TEXT_SCHEMA : FIT_EMPTY_SCHEMA);
    }
    schema = schema_object_root(a, schema_repair(a, t->schema, gemini), gemini, &loosened);
    if (loosened) {
        conv_ignore(f->c, "tools.parameters");
    }
    return schema;
}

/* Returns NULL if structured output cannot express the parameters of @t. */
static yyjson_val *forced_arguments(struct fit *f, const struct conv_tool *t)
{
    bool unused = false;

    f->c->schema_strict = t->strict || fit_output_is_strict(f);
    if (!f->c->schema_strict) {
        return forced_parameters(f, t);
    }
    /* The format shares its limits with the strict tools, which a repair may not have counted. */
    f->totals = (struct schema_totals){0};
    for (const struct conv_tool *o = f->c->tools; o != NULL; o = o->next) {
        if (o->strict) {
            (void)schema_strict(f->c->arena, o->schema, SCHEMA_SUBSET_CLAUDE, &f->totals, &unused);
        }
    }
    return fit_strict_schema(f, forced_parameters(f, t), "tools.parameters");
}

static void forced_open_string(struct jsonw *w, const char *name)
{
    jsonw_key(w, name);
    jsonw_obj(w);
    jsonw_kstr(w, "type", "string");
}

/* A string can hold any arguments. It must follow @parameters, unless that is NULL. */
static yyjson_val *forced_envelope(struct fit *f, const struct text_call *call,
                                   yyjson_val *parameters)
{
    struct conv *c = f->c;
    struct jsonw_object o;
    struct jsonw *w = jsonw_begin(&o);

    jsonw_kstr(w, "type", "object");
    jsonw_key(w, "properties");
    jsonw_obj(w);
    forced_open_string(w, TEXT_CALL_TOOL);
    jsonw_key(w, "enum");
    jsonw_arr(w);
    for (size_t i = 0; i < call->n_tools; i++) {
        jsonw_slice(w, call->tools[i]);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
    forced_open_string(w, TEXT_CALL_ARGUMENTS);
    jsonw_kstr(w, "description",
               arena_join(c->arena, SLICE("A JSON object that follows the tool's schema. "),
                          parameters != NULL ? conv_json(c, parameters) : SLICE("")));
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    jsonw_kraw(w, "required", SLICE("[\"" TEXT_CALL_TOOL "\",\"" TEXT_CALL_ARGUMENTS "\"]"));
    jsonw_kbool(w, "additionalProperties", false);
    c->schema_strict = true;
    return conv_parse(c, jsonw_finish(&o, c->arena));
}

/* Some hosts hide the tools that the model may not call, so the format describes @t again. */
static struct slice forced_description(const struct conv *c, const struct conv_tool *t)
{
    const struct slice own = splice_whole_text(c, t->description);
    const char *head = arena_printf(c->arena, "Your call of the tool %.*s. ", SLICE_FMT(t->name));

    return slice_str(arena_join(c->arena, slice_str(head), own));
}

int fit_forced_output(struct fit *f)
{
    struct slice description = SLICE("You must call a tool. Do so directly, or else in this form.");
    const struct conv_tool *last = NULL;
    struct conv *c = f->c;
    struct text_call *call;
    bool has_strict = false;
    yyjson_val *schema;

    if (!f->forces_by_output) {
        return 0;
    }
    call = f->result->text_call = text_call_new(c->kept, forced_count_tools(f));
    for (const struct conv_tool *t = c->tools; t != NULL; t = t->next) {
        if (forced_allows(f, t)) {
            call->tools[call->n_tools++] = arena_slice(c->kept, t->name);
            has_strict = has_strict || t->strict;
            last = t;
        }
    }
    ASSERT(last != NULL);
    schema = call->n_tools == 1 ? forced_arguments(f, last) : NULL;
    call->has_envelope = schema == NULL;
    /* Only real calls can be parallel, and a model writes them better than JSON in a string. */
    call->may_call = f->named == NULL && (call->has_envelope || !c->no_parallel_calls);
    if (f->named != NULL && call->has_envelope && c->tools->next == NULL &&
        f->dialect == DIALECT_ANTHROPIC) {
        call->may_call = c->no_parallel_calls = true;
    }
    if (call->has_envelope) {
        schema = forced_envelope(f, call, call->may_call ? NULL : forced_parameters(f, last));
    }
    if (call->has_envelope && has_strict) {
        conv_ignore(c, "tools.strict");
    }
    if (!call->may_call) {
        c->choice = CONV_CHOICE_NONE;
        description = forced_description(c, last);
    }
    c->output_format = CONV_OUTPUT_SCHEMA;
    c->response_schema = schema_describe(c->arena, schema, description);
    c->schema_name = SLICE("tool_call");
    c->schema_description = SLICE("");
    return 0;
}
