/* Translates embedding requests and responses between OpenAI and Gemini.
 *
 * OpenAI:
 *   {"model", "input": ["a", "b"], "dimensions": 8} -> {"data": [{"index": 0, "embedding": [...]}]}
 * Gemini (embedContent takes a single element of `requests`):
 *   {"requests": [{"content": {"parts": [{"text": "a"}]}, "outputDimensionality": 8}]}
 *     -> {"embeddings": [{"values": [...]}]}
 * Vertex AI's predict (its embedContent is like Gemini's):
 *   {"instances": [{"content": "a"}], "parameters": {"outputDimensionality": 8}}
 *     -> {"predictions": [{"embeddings": {"values": [...]}}]} */
#include "node/llm/translate/embed.h"

#include "base/jsonw.h"
#include "base/limits.h"
#include "node/llm/profile/profile.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/translate_i.h"

#define EMBED_INPUTS_MAX 2048 /* OpenAI's limit, and ours for a request that is split. */
#define EMBED_BYTES_MAX  (256u << 20)

/* The methods by which Google serves embeddings. */
struct embed_form {
    const char *method;
    const char *inputs, *outputs; /* The lists in a request and a response; NULL for one text. */
    const char *values;           /* A JSON pointer from one output to its numbers. */
    /* In a request's own copy: where its list is cut into batches. These are the offsets of the
     * opening bracket, the commas between batches and the closing bracket. */
    const size_t *cuts;
};
static const struct embed_form embed_batch = {"batchEmbedContents", "requests", "embeddings",
                                              "/values", NULL};
static const struct embed_form embed_predict = {"predict", "instances", "predictions",
                                                "/embeddings/values", NULL};
static const struct embed_form embed_content = {"embedContent", NULL, NULL, "/embedding/values",
                                                NULL};

/* --- responses --- */

/* Appends the embeddings of one batch to the list in t->out, which stays open. */
static int embed_append(struct translate *t, yyjson_val *doc)
{
    const struct embed_form *form = t->embed_form;
    yyjson_val *list = yyjson_obj_get(doc, form->outputs);
    yyjson_val *one = form->outputs != NULL ? yyjson_arr_get_first(list) : doc;
    size_t left = t->n_inputs - t->n_embedded,
           n = form->outputs != NULL ? yyjson_arr_size(list) : 1;
    bool ok = n == (left < t->batch_max ? left : t->batch_max);

    for (size_t i = 0; i < n && ok; i++, one = unsafe_yyjson_get_next(one)) {
        yyjson_val *values = yyjson_ptr_get(one, form->values);
        struct jsonw w;
        if (t->n_embedded == 0) {
            jsonw_init_obj(&w, &t->out);
            jsonw_kstr(&w, "object", "list");
            jsonw_karr(&w, "data");
        } else {
            jsonw_resume(&w, &t->out, true);
        }
        jsonw_obj(&w);
        jsonw_kstr(&w, "object", "embedding");
        jsonw_ku64(&w, "index", t->n_embedded++);
        if (t->base64) {
            ok = embed_write_base64(&w, values) && ok;
        } else {
            conv_write(&w, "embedding", values);
        }
        jsonw_obj_end(&w);
        ok = ok && yyjson_arr_size(values) > 0;
    }
    return ok && !t->out.full ? 0 : Q_EPROTO;
}

int embed_add_batch(struct translate *t, struct slice response)
{
    yyjson_doc *doc = NULL;

    t->status = json_parse_loose_raw(response, &doc) == 0
                    ? embed_append(t, yyjson_doc_get_root(doc))
                    : Q_EPROTO;
    yyjson_doc_free(doc);
    return t->status;
}

static int embed_encode_openai(struct translate *t, yyjson_val *doc)
{
    const uint64_t tokens = t->usage->known ? t->usage->input_tokens : t->estimate;
    struct jsonw w;

    if (t->status != 0 || embed_append(t, doc) != 0 || t->n_embedded != t->n_inputs) {
        return Q_EPROTO;
    }
    jsonw_resume(&w, &t->out, true);
    jsonw_arr_end(&w);
    jsonw_resume(&w, &t->out, true);
    jsonw_kslice(&w, "model", t->model);
    jsonw_kobj(&w, "usage");
    jsonw_ku64(&w, "prompt_tokens", tokens);
    jsonw_ku64(&w, "total_tokens", tokens);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    return 0;
}

/* Returns the embeddings in the order of the inputs, or NULL unless each input has exactly one.
 * Servers that work in parallel return them in any order, and some give every one the index 0. */
static yyjson_val **embed_in_order(struct translate *t, yyjson_val *list)
{
    yyjson_val **ordered = arena_zalloc(t->arena, t->n_inputs * sizeof(yyjson_val *)), *one;
    bool numbered = false;
    size_t i, n;

    yyjson_arr_foreach(list, i, n, one)
    {
        numbered = numbered || conv_count(yyjson_obj_get(one, "index")) > 0;
    }
    yyjson_arr_foreach(list, i, n, one)
    {
        int64_t index = numbered ? conv_count(yyjson_obj_get(one, "index")) : -1;
        size_t at = index >= 0 ? (size_t)index : i;
        yyjson_val *values = yyjson_obj_get(one, "embedding");
        if (at >= t->n_inputs || ordered[at] != NULL || !yyjson_is_arr(values)) {
            return NULL;
        }
        ordered[at] = values;
    }
    return yyjson_arr_size(list) == t->n_inputs ? ordered : NULL;
}

static void embed_values(struct jsonw *w, yyjson_val *values)
{
    jsonw_obj(w);
    conv_write(w, "values", values);
    jsonw_obj_end(w);
}

static int embed_encode_google(struct translate *t, yyjson_val *doc)
{
    yyjson_val **ordered = embed_in_order(t, yyjson_obj_get(doc, "data"));
    struct jsonw w;

    if (ordered == NULL) {
        return Q_EPROTO;
    }
    jsonw_init(&w, &t->out);
    jsonw_obj(&w);
    if (t->single) {
        jsonw_key(&w, "embedding");
        embed_values(&w, ordered[0]);
    } else {
        jsonw_key(&w, "embeddings");
        jsonw_arr(&w);
        for (size_t i = 0; i < t->n_inputs; i++) {
            embed_values(&w, ordered[i]);
        }
        jsonw_arr_end(&w);
    }
    if (t->usage->known) {
        jsonw_key(&w, "usageMetadata");
        jsonw_obj(&w);
        jsonw_ku64(&w, "promptTokenCount", t->usage->input_tokens);
        jsonw_ku64(&w, "totalTokenCount", t->usage->input_tokens);
        jsonw_obj_end(&w);
    }
    jsonw_obj_end(&w);
    return 0;
}

/* --- requests: each input is a turn of text parts, and `max_output` holds the dimensions --- */

static int embed_read_input(struct conv *c, yyjson_val *v)
{
    return take_text(c, conv_add(c, conv_add_turn(c, CONV_USER, 0), CONV_TEXT), v)
               ? 0
               : conv_refuse_always(c, "input", "it accepts strings, not token arrays");
}

static int embed_read_openai(struct conv *c, yyjson_val *request)
{
    yyjson_val *input = take_peek(c, request, "input"), *one;
    yyjson_val *dimensions = take_peek(c, request, "dimensions");
    int rv = dimensions != NULL ? settings_count(c, dimensions, "dimensions", &c->max_output) : 0;
    size_t i, n;

    (void)take_any(c, request, "model");
    (void)take_word(c, request, "encoding_format", "float");
    (void)take_word(c, request, "encoding_format", "base64");
    if (yyjson_is_str(input)) {
        return rv != 0 ? rv : embed_read_input(c, input);
    }
    if (yyjson_arr_size(input) == 0) {
        return conv_invalid(c, "a string or a list of at least one item", "input");
    }
    if (yyjson_arr_size(input) > EMBED_INPUTS_MAX) {
        return conv_refuse_always(c, "input", "it accepts at most 2048 inputs per request");
    }
    yyjson_arr_foreach(input, i, n, one)
    {
        rv = rv != 0 ? rv : embed_read_input(c, one);
    }
    return rv;
}

static int embed_read_content(struct conv *c, yyjson_val *request)
{
    yyjson_val *content = take_peek(c, request, "content"), *part;
    yyjson_val *parts = take_peek(c, content, "parts");
    int64_t dimensions = take_count(c, request, "outputDimensionality");
    struct conv_turn *t = conv_add_turn(c, CONV_USER, 0);
    size_t i, n;

    (void)take_any(c, request, "model");
    (void)take_str(c, content, "role");
    if (t != c->turns && dimensions != c->max_output) {
        return conv_refuse_always(c, "outputDimensionality",
                                  "it returns embeddings of one size per request");
    }
    c->max_output = dimensions;
    yyjson_arr_foreach(parts, i, n, part)
    {
        if (!take_text(c, conv_add(c, t, CONV_TEXT), take_peek(c, part, "text"))) {
            return conv_refuse_always(c, "content.parts", "it can embed only text");
        }
    }
    return t->parts != NULL ? 0 : conv_invalid(c, "a list of at least one item", "content.parts");
}

static int embed_read_google(struct conv *c, yyjson_val *request)
{
    yyjson_val *list = take_peek(c, request, "requests"), *one;
    size_t i, n;
    int rv = 0;

    c->snake_case = true;
    if (list == NULL) {
        return embed_read_content(c, request);
    }
    (void)take_any(c, request, "model");
    yyjson_arr_foreach(list, i, n, one)
    {
        rv = rv != 0 ? rv : embed_read_content(c, one);
    }
    return c->turns != NULL ? rv : conv_invalid(c, "a list of at least one item", "requests");
}

static void embed_write_size(const struct conv *c, struct jsonw *w, const char *parent)
{
    if (c->max_output < 0) {
        return;
    }
    if (parent != NULL) {
        jsonw_key(w, parent);
        jsonw_obj(w);
    }
    jsonw_ki64(w, "outputDimensionality", c->max_output);
    if (parent != NULL) {
        jsonw_obj_end(w);
    }
}

/* A method that takes one text gets a list too, which embed_write_batch() takes apart. */
static void embed_write_google(const struct conv *c, struct translate *translator, struct jsonw *w)
{
    const char *model = arena_join(c->arena, SLICE("models/"), c->model);
    const struct embed_form *form = translator->embed_form;
    struct embed_form *own = arena_dup(c->arena, form, sizeof *form);
    size_t *cut = arena_alloc(c->arena, (embed_batches(translator) + 1) * sizeof *cut);
    size_t i = 0;

    own->cuts = cut;
    translator->embed_form = own;
    jsonw_obj(w);
    jsonw_key(w, form->inputs != NULL ? form->inputs : embed_batch.inputs);
    jsonw_arr(w);
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next, i++) {
        if (i % translator->batch_max == 0) {
            *cut++ = w->out->n - (i == 0);
        }
        jsonw_obj(w);
        if (form == &embed_predict) {
            jsonw_kslice(w, "content", t->parts->text);
            jsonw_obj_end(w);
            continue;
        }
        if (form == &embed_batch) {
            jsonw_kstr(w, "model", model);
        }
        jsonw_key(w, "content");
        jsonw_obj(w);
        jsonw_key(w, "parts");
        jsonw_arr(w);
        jsonw_obj(w);
        jsonw_kslice(w, "text", t->parts->text);
        jsonw_obj_end(w);
        jsonw_arr_end(w);
        jsonw_obj_end(w);
        embed_write_size(c, w, form == &embed_content ? "embedContentConfig" : NULL);
        jsonw_obj_end(w);
    }
    *cut = w->out->n;
    jsonw_arr_end(w);
    if (form == &embed_predict) {
        embed_write_size(c, w, "parameters");
    }
    jsonw_obj_end(w);
}

static void embed_write_openai(const struct conv *c, struct jsonw *w)
{
    struct buf text;

    buf_init(&text, EMBED_BYTES_MAX);
    jsonw_obj(w);
    jsonw_kslice(w, "model", c->model);
    jsonw_key(w, "input");
    jsonw_arr(w);
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        buf_clear(&text);
        for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
            buf_add_slice(&text, p->text);
        }
        jsonw_slice(w, buf_slice(&text));
    }
    jsonw_arr_end(w);
    jsonw_kstr(w, "encoding_format", "float");
    if (c->max_output >= 0) {
        jsonw_ki64(w, "dimensions", c->max_output);
    }
    jsonw_obj_end(w);
    buf_deinit(&text);
}

const char *embed_method(const struct translate *t)
{
    return t->embed_form != NULL ? t->embed_form->method : NULL;
}

bool embed_needs_batches(const struct translate *t)
{
    return t != NULL && t->embed_form != NULL &&
           (t->n_inputs > t->batch_max || t->embed_form->inputs == NULL);
}

size_t embed_batches(const struct translate *t)
{
    return (t->n_inputs + t->batch_max - 1) / t->batch_max;
}

void embed_write_batch(const struct translate *t, const struct chunkq *body, size_t i,
                       struct chunkq *out)
{
    const size_t *cuts = t->embed_form->cuts;
    const bool has_list = t->embed_form->inputs != NULL;

    if (has_list) {
        chunkq_share_range(out, body, 0, cuts[0] + 1);
    }
    chunkq_share_range(out, body, cuts[i] + 1, cuts[i + 1]);
    if (has_list) {
        chunkq_share_range(out, body, cuts[embed_batches(t)], body->n_bytes);
    }
}

/* Chooses Google's method and the size of its batches. */
static void embed_choose_form(struct translate *t, const struct translate_target *to)
{
    const struct model_profile *p = to->profile;
    struct model_profile builtin;

    if (p == NULL) {
        profile_find(NULL, to->dialect, to->model, &builtin);
        p = &builtin;
    }
    t->embed_form = &embed_batch;
    if (to->vertex) {
        t->embed_form = p->embed_content ? &embed_content : &embed_predict;
    }
    t->batch_max = 1;
    if (t->embed_form->inputs != NULL) {
        t->batch_max = p->embed_batch_max > 0 ? (size_t)p->embed_batch_max : EMBED_INPUTS_MAX;
    }
}

struct translate *translate_embed(struct arena *a, enum dialect from, struct slice body,
                                  const struct translate_target *to, struct buf *out,
                                  struct translate_error *err)
{
    bool openai = from == DIALECT_OPENAI;
    struct translate *t = NULL;
    yyjson_doc *doc = NULL;
    yyjson_val *request;
    struct conv c;
    struct jsonw w;

    conv_init(&c, a);
    c.lenient = to->lenient;
    c.model = to->model;
    jsonw_init(&w, out);
    if (json_parse_raw_numbers(body, &doc, &c.error) != 0) {
        errmsg_wrap(&c.error, "The request body is not valid JSON");
    } else {
        request = yyjson_doc_get_root(doc);
        if (take_request(&c, request, openai ? embed_read_openai : embed_read_google) == 0) {
            t = translate_new(&c, from, to->dialect);
            for (const struct conv_turn *turn = c.turns; turn != NULL; turn = turn->next) {
                t->n_inputs++;
            }
            if (openai) {
                embed_choose_form(t, to);
                embed_write_google(&c, t, &w);
            } else {
                embed_write_openai(&c, &w);
            }
            t->convert = openai ? embed_encode_openai : embed_encode_google;
            t->single = take_peek(&c, request, "requests") == NULL;
            buf_init(&t->out, EMBED_BYTES_MAX); /* It holds the responses to all batches. */
            t->base64 = yyjson_equals_str(yyjson_obj_get(request, "encoding_format"), "base64");
            t->estimate = (body.n + 3) / 4;
        }
    }
    err->param = c.param;
    err->unsupported = c.unsupported;
    err->text = c.error;
    yyjson_doc_free(doc);
    return t;
}
