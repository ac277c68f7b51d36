/* The entry points of translation: they connect the client's format to the provider's. */
#include "node/llm/translate/translate.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/llm/profile/profile.h"
#include "node/llm/translate/anthropic/anthropic.h"
#include "node/llm/translate/bedrock/bedrock.h"
#include "node/llm/translate/core/origin.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/fit/fit.h"
#include "node/llm/translate/gemini/gemini.h"
#include "node/llm/translate/openai/openai.h"
#include "node/llm/translate/repair/repair.h"
#include "node/llm/translate/responses/responses.h"
#include "node/llm/translate/translate_i.h"

static const struct format *translate_format(enum dialect d)
{
    switch (d) {
    case DIALECT_OPENAI:
        return &format_openai;
    case DIALECT_ANTHROPIC:
        return &format_anthropic;
    case DIALECT_RESPONSES:
        return &format_responses;
    case DIALECT_GEMINI:
        return &format_gemini;
    case DIALECT_BEDROCK:
        return &format_bedrock;
    case DIALECT_N_:
        break;
    }
    UNREACHABLE();
}

/* --- requests --- */

void translate_fault(const struct conv *c, struct translate_error *err)
{
    err->param = c->param;
    err->unsupported = c->unsupported;
    err->droppable = c->droppable;
    err->text = c->error;
}

static void translate_keep_tool(struct translate *t, const struct conv_tool *tool,
                                struct translate_tool **list)
{
    struct translate_tool *copy = arena_zalloc(t->arena, sizeof *copy);

    copy->name = arena_slice(t->arena, conv_client_tool(t, tool->name));
    copy->group = arena_slice(t->arena, tool->group);
    copy->local_name = arena_slice(t->arena, tool->local_name);
    copy->next = *list;
    *list = copy;
}

struct translate *translate_new(const struct conv *c, enum dialect from, enum dialect to)
{
    struct translate *t = arena_zalloc(c->kept, sizeof *t);

    t->arena = c->kept;
    t->from = translate_format(to);
    t->to = translate_format(from);
    t->client = from;
    t->model = arena_slice(t->arena, c->model);
    t->echo = c->echo;
    t->stream = c->stream;
    t->include_usage = c->include_usage;
    t->logprobs = c->logprobs;
    t->functions = c->functions;
    t->client_searches_tools = c->client_searches_tools;
    t->built_in_tools = c->built_in_tools;
    t->schema_as_tool = c->schema_as_tool;
    t->last_part = &t->parts;
    memcpy(t->ignored, c->ignored, sizeof t->ignored);
    emit_init(t);
    return t;
}

/* Keeps what the response needs to know about the request's tools, under the client's names. */
static void translate_keep_tools(struct translate *t, const struct conv *c,
                                 const struct fit_result *fitted)
{
    t->aliases = fitted->aliases;
    t->n_aliases = fitted->n_aliases;
    t->schema_wrapped = fitted->schema_wrapped;
    for (const struct conv_tool *o = c->tools; o != NULL; o = o->next) {
        if (o->custom) {
            translate_keep_tool(t, o, &t->custom);
        }
        if (o->group.n > 0) {
            translate_keep_tool(t, o, &t->grouped);
        }
    }
}

static bool translate_must_undo(const struct conv *c, const struct fit_result *fitted)
{
    return fitted->n_aliases > 0 || fitted->schema_wrapped || fitted->stops != NULL ||
           fitted->text_call != NULL || c->schema_as_tool || origin_repairs(c, FIT_TOOL_TYPES);
}

/* Returns the repaired request, or an empty slice if c->error has been set. */
static struct slice translate_fit_own(struct conv *c, struct fit_result *fitted)
{
    const struct translate_target *to = c->origin->to;
    yyjson_val *request = (yyjson_val *)(uintptr_t)c->request;
    const struct conv read = *c;

    if (fit_request(c, to->dialect, to, fitted) != 0) {
        return SLICE("");
    }
    if (translate_must_undo(c, fitted) &&
        (c->origin->has_own_calls || yyjson_is_true(yyjson_obj_get(request, "background")) ||
         conv_count(yyjson_obj_get(request, "n")) > CONV_CHOICES_MAX ||
         yyjson_is_obj(yyjson_obj_get(request, "audio")))) {
        (void)conv_refuse_always(c, "model", "its response could not be translated back");
        return SLICE("");
    }
    return repair_write(c, &read, translate_format(to->dialect), translate_must_undo(c, fitted));
}

struct translate *translate_write(struct conv *c, enum dialect from, struct translate_target to,
                                  struct buf *out)
{
    struct model_profile builtin;
    struct slice repaired = SLICE("");
    struct fit_result fitted;
    struct translate *t;
    struct jsonw w;
    const bool wants_json = c->output_format != CONV_OUTPUT_TEXT; /* Fitting may emulate it. */

    if (to.profile == NULL) {
        profile_find(NULL, to.dialect, to.model, &builtin);
        to.profile = &builtin;
    }
    c->stream = c->stream || to.stream;
    c->model = to.model;
    jsonw_init(&w, out);
    if (c->origin != NULL) {
        repaired = translate_fit_own(c, &fitted);
        if (repaired.n == 0) {
            return NULL;
        }
        buf_add_slice(out, repaired);
    } else if (fit_request(c, from, &to, &fitted) != 0 ||
               translate_format(to.dialect)->write(c, &to, &w) != 0 || c->error.text[0] != 0) {
        return NULL;
    }
    t = translate_new(c, from, to.dialect);
    if (c->origin != NULL) {
        t->is_relayed = !translate_must_undo(c, &fitted);
        t->is_unchanged = repaired.p == c->origin->text.p;
    }
    t->convert = to.counts ? count_response : NULL;
    t->billing = fitted.billing;
    t->stops = fitted.stops;
    t->text_call = fitted.text_call;
    t->wants_json = wants_json || fitted.text_call != NULL;
    t->issuer = reasoning_issuer(t->arena, &to);
    translate_keep_tools(t, c, &fitted);
    return t;
}

int translate_parse(struct conv *c, struct slice body, yyjson_doc **ret_doc)
{
    if (json_parse_raw_numbers(body, ret_doc, &c->error) != 0) {
        errmsg_wrap(&c->error, "The request body is not valid JSON");
        return Q_EPROTO;
    }
    return 0;
}

/* The provider may accept JSON that a translation refuses. */
int translate_parse_own(struct conv *c, struct slice body, const struct translate_target *to,
                        yyjson_doc **ret_doc)
{
    ASSERT(to->profile != NULL);
    c->origin = arena_zalloc(c->arena, sizeof *c->origin);
    c->origin->to = to;
    c->origin->text = body;
    if (json_parse_loose_raw(body, ret_doc) != 0 && translate_parse(c, body, ret_doc) != 0) {
        return Q_EPROTO;
    }
    return yyjson_is_obj(yyjson_doc_get_root(*ret_doc)) ? 0 : conv_invalid(c, "an object", "body");
}

int translate_read(struct conv *c, enum dialect from, yyjson_doc *doc,
                   const struct translate_target *to)
{
    int rv;

    c->is_regional = to->is_regional && c->origin == NULL;
    c->lenient = to->lenient && c->origin == NULL; /* A repair carries what the reader refuses. */
    c->stores = to->stores;
    c->previous_response = to->previous_response;
    rv = translate_format(from)->read(c, yyjson_doc_get_root(doc));
    c->lenient = to->lenient;
    return rv;
}

const char *translate_repair(struct arena *a, struct slice body, struct body_edit *edit,
                             const struct translate_target *to, struct buf *out)
{
    struct slice repaired = SLICE("");
    const char *fields = NULL;
    struct fit_result fitted;
    yyjson_doc *doc = NULL;
    struct arena parts;
    struct conv c;

    arena_init(&parts, NULL);
    conv_init(&c, &parts);
    c.edit = edit;
    if (translate_parse_own(&c, body, to, &doc) == 0) {
        /* Of all settings, only the value of a new budget for Claude depends on the history. */
        c.origin->skips_history =
            to->repairs == FIT_SETTINGS && (out == NULL || to->dialect != DIALECT_ANTHROPIC);
        if (translate_read(&c, to->dialect, doc, to) == 0) {
            repaired = translate_fit_own(&c, &fitted);
        }
    }
    if (repaired.n > 0 && repaired.p != body.p) {
        fields = arena_strdup(a, slice_str(c.ignored));
        if (out != NULL) {
            buf_add_slice(out, repaired);
        }
    }
    yyjson_doc_free(doc);
    arena_deinit(&parts);
    return fields;
}

struct translate *translate_request(struct arena *a, enum dialect from, struct slice body,
                                    const struct translate_target *to, struct buf *out,
                                    struct translate_error *err)
{
    struct translate *t = NULL;
    yyjson_doc *doc = NULL;
    struct conv c;
    int rv;

    conv_init(&c, a);
    if (to->repairs != 0) {
        rv = translate_parse_own(&c, body, to, &doc);
    } else {
        rv = translate_parse(&c, body, &doc);
    }
    if (rv == 0 && translate_read(&c, from, doc, to) == 0) {
        t = translate_write(&c, from, *to, out);
    }
    translate_fault(&c, err);
    yyjson_doc_free(doc);
    return t;
}

struct translate_billing translate_billing(const struct translate *t)
{
    return t != NULL ? t->billing : (struct translate_billing){0};
}

bool translate_changes_request(const struct translate *t)
{
    return !t->is_unchanged;
}

bool translate_changes_response(const struct translate *t)
{
    return !t->is_relayed;
}

unsigned translate_events(const struct translate *t)
{
    return t != NULL ? t->n_events : 0;
}

void translate_free(struct translate *t)
{
    if (t != NULL) {
        emit_deinit(t);
    }
}

const char *translate_ignored(const struct translate *t)
{
    return t->ignored;
}
