/* The entry points of translation: they connect the client's format to the provider's. */
#include "node/llm/translate/translate.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/llm/translate/anthropic/anthropic.h"
#include "node/llm/translate/bedrock/bedrock.h"
#include "node/llm/translate/gemini/gemini.h"
#include "node/llm/translate/openai/openai.h"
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

static void translate_fault(const struct conv *c, struct translate_error *err)
{
    err->param = c->param;
    err->unsupported = c->unsupported;
    err->text = c->error;
}

static void translate_keep_tool(struct translate *t, const struct conv_tool *tool,
                                struct translate_tool **list)
{
    struct translate_tool *copy = arena_zalloc(t->arena, sizeof *copy);

    copy->name = arena_slice(t->arena, tool->name);
    copy->group = arena_slice(t->arena, tool->group);
    copy->local_name = arena_slice(t->arena, tool->local_name);
    copy->next = *list;
    *list = copy;
}

struct translate *translate_new(const struct conv *c, enum dialect from, enum dialect to)
{
    struct translate *t = arena_zalloc(c->arena, sizeof *t);

    t->arena = c->arena;
    t->from = translate_format(to);
    t->to = translate_format(from);
    t->client = from;
    t->model = arena_slice(t->arena, c->model);
    t->echo = c->echo;
    t->stream = c->stream;
    t->include_usage = c->include_usage;
    t->logprobs = c->logprobs;
    t->functions = c->functions;
    t->schema_as_tool = c->schema_as_tool;
    t->last_part = &t->parts;
    memcpy(t->ignored, c->ignored, sizeof t->ignored);
    for (const struct conv_tool *o = c->tools; o != NULL; o = o->next) {
        if (o->custom) {
            translate_keep_tool(t, o, &t->custom);
        }
        if (o->group.n > 0) {
            translate_keep_tool(t, o, &t->grouped);
        }
    }
    buf_init(&t->out, UPSTREAM_JSON_BYTES_MAX);
    sse_init(&t->sse, UPSTREAM_JSON_BYTES_MAX);
    for (size_t i = 0; i < CONV_CHOICES_MAX; i++) {
        buf_init(&t->choices[i].text, UPSTREAM_JSON_BYTES_MAX);
        buf_init(&t->choices[i].signature, UPSTREAM_JSON_BYTES_MAX);
        buf_init(&t->choices[i].token_logprobs, UPSTREAM_JSON_BYTES_MAX);
        buf_init(&t->choices[i].all_text, UPSTREAM_JSON_BYTES_MAX);
        t->choices[i].last_waiting = &t->choices[i].waiting;
    }
    return t;
}

struct translate *translate_request(struct arena *a, enum dialect from, struct slice body,
                                    const struct translate_target *to, struct buf *out,
                                    struct translate_error *err)
{
    struct translate *t = NULL;
    yyjson_doc *doc = NULL;
    struct conv c;
    struct jsonw w;

    conv_init(&c, a);
    c.lenient = to->lenient;
    if (json_parse_raw_numbers(body, &doc, &c.error) != 0) {
        errmsg_wrap(&c.error, "The request body is not valid JSON");
        translate_fault(&c, err);
        return NULL;
    }
    jsonw_init(&w, out);
    if (translate_format(from)->read(&c, yyjson_doc_get_root(doc)) == 0 &&
        conv_check_tools(&c, to) == 0) {
        c.stream = c.stream || to->stream;
        c.model = to->model;
        conv_pair_calls(&c, to);
        if (c.cites && !translate_format(to->dialect)->cites) {
            conv_ignore(&c, "citations");
        }
        if (translate_format(to->dialect)->write(&c, to, &w) == 0 && c.error.text[0] == 0) {
            t = translate_new(&c, from, to->dialect);
            t->convert = to->counts ? count_response : NULL;
        }
    }
    translate_fault(&c, err);
    yyjson_doc_free(doc);
    return t;
}

unsigned translate_events(const struct translate *t)
{
    return t != NULL ? t->n_events : 0;
}

void translate_free(struct translate *t)
{
    if (t == NULL) {
        return;
    }
    for (struct output_part *s = t->parts; s != NULL; s = s->next) {
        buf_deinit(&s->text);
        buf_deinit(&s->token_logprobs);
    }
    for (size_t i = 0; i < CONV_CHOICES_MAX; i++) {
        buf_deinit(&t->choices[i].text);
        buf_deinit(&t->choices[i].signature);
        buf_deinit(&t->choices[i].token_logprobs);
        buf_deinit(&t->choices[i].all_text);
    }
    buf_deinit(&t->out);
    sse_deinit(&t->sse);
}

const char *translate_ignored(const struct translate *t)
{
    return t->ignored;
}

/* --- responses --- */

void translate_begin_response(struct translate *t, const char *id, const struct chat_usage *usage,
                              int64_t now_s)
{
    t->id = id;
    t->usage = usage;
    t->now_s = now_s;
    t->keep = !t->stream || t->to->needs_whole_parts;
}

static void translate_event(void *arg, const struct sse_event *ev)
{
    struct translate *t = arg;
    yyjson_doc *doc;

    if (ev->is_comment || t->status != 0 || t->ended || t->failed) {
        return;
    }
    if (slice_eq(slice_trim(ev->data), SLICE("[DONE]"))) {
        emit_end(t);
        return;
    }
    if (slice_trim(ev->data).n == 0) {
        return;
    }
    if (json_parse_loose_raw(ev->data, &doc) != 0) {
        t->status = Q_EPROTO;
        return;
    }
    t->status = t->from->decode(t, ev->event, yyjson_doc_get_root(doc));
    yyjson_doc_free(doc);
}

static int translate_out(struct translate *t, struct chunkq *out)
{
    if (t->out.full) {
        return Q_EPROTO;
    }
    if (t->out.n > 0) {
        chunkq_add_copy(out, t->out.p, t->out.n);
        buf_clear(&t->out);
    }
    return t->status;
}

int translate_feed(struct translate *t, struct chunkq *in, struct chunkq *out)
{
    for (const struct chunk *c = in->first; c != NULL && t->status == 0; c = c->next) {
        if (sse_feed(&t->sse, c->p, c->n, translate_event, t) != 0) {
            t->status = Q_EPROTO;
        }
    }
    chunkq_consume(in, in->n_bytes);
    return translate_out(t, out);
}

int translate_end(struct translate *t, struct chunkq *out)
{
    emit_end(t);
    return translate_out(t, out);
}

int translate_document(struct translate *t, struct chunkq *doc)
{
    size_t n = doc->n_bytes;
    char *text = mem_alloc(n + 1);
    yyjson_doc *parsed = NULL;
    struct jsonw w;

    (void)chunkq_peek(doc, 0, text, n);
    if (json_parse_loose_raw(slice_of(text, n), &parsed) != 0) {
        t->status = Q_EPROTO;
    } else if (t->convert != NULL) {
        t->status = t->convert(t, yyjson_doc_get_root(parsed));
    } else {
        t->status = t->from->decode_document(t, yyjson_doc_get_root(parsed));
    }
    if (t->status == 0 && t->convert != NULL) {
        chunkq_consume(doc, n);
    } else if (t->status == 0 && !t->failed) {
        emit_end(t);
        jsonw_init(&w, &t->out);
        t->to->encode_document(t, &w);
        chunkq_consume(doc, n);
    } else {
        t->status = Q_EPROTO;
    }
    yyjson_doc_free(parsed);
    mem_free(text);
    return translate_out(t, doc);
}

/* Accepts {"error": {"message": "..."}}, {"error": "..."}, {"message": "..."} and {"detail":
 * "..."}. */
struct slice translate_error_text(struct arena *a, struct slice body)
{
    static const char *const names[] = {"message", "detail", "error"};
    struct slice text = SLICE("");
    yyjson_val *root, *error;
    yyjson_doc *doc;

    if (json_parse_loose(body, &doc) != 0) {
        return text;
    }
    root = yyjson_doc_get_root(doc);
    root = yyjson_is_arr(root) ? yyjson_arr_get_first(root) : root;
    error = yyjson_obj_get(root, "error");
    for (size_t i = 0; i < sizeof names / sizeof names[0] && text.n == 0; i++) {
        text = json_slice(yyjson_obj_get(yyjson_is_obj(error) ? error : root, names[i]));
    }
    text = arena_slice(a, text);
    yyjson_doc_free(doc);
    return text;
}
