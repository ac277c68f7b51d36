/* Translates embedding requests and responses between OpenAI and Gemini, and from both to Bedrock.
 *
 * OpenAI:
 *   {"model", "input": ["a", "b"], "dimensions": 8} -> {"data": [{"index": 0, "embedding": [...]}]}
 * Gemini (embedContent takes a single element of `requests`):
 *   {"requests": [{"content": {"parts": [{"text": "a"}]}, "outputDimensionality": 8}]}
 *     -> {"embeddings": [{"values": [...]}]}
 * Vertex AI's predict (its embedContent is like Gemini's):
 *   {"instances": [{"content": "a"}], "parameters": {"outputDimensionality": 8}}
 *     -> {"predictions": [{"embeddings": {"values": [...]}}]}
 * Bedrock's InvokeModel, for Titan and for Cohere:
 *   {"inputText": "a", "dimensions": 256} -> {"embedding": [...]}
 *   {"texts": ["a"], "input_type": "search_query"} -> {"embeddings": {"float": [[...]]}} */
#include "node/llm/translate/embed.h"

#include "base/jsonw.h"
#include "base/limits.h"
#include "node/llm/profile/profile.h"
#include "node/llm/translate/core/take.h"
#include "node/llm/translate/translate_i.h"

#define EMBED_INPUTS_MAX 2048 /* OpenAI's limit, and ours for a request that is split. */
#define EMBED_BYTES_MAX  (256u << 20)
#define EMBED_COHERE_MAX 96 /* Texts in one request to Bedrock. */

/* The methods by which Google and Bedrock serve embeddings. */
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
static const struct embed_form embed_titan = {"invoke", NULL, NULL, "/embedding", NULL};
static const struct embed_form embed_cohere = {"invoke", "texts", "embeddings", "", NULL};

struct embed_request {
    struct conv conv;
    const struct embed_form *form; /* NULL for OpenAI's API. */
    struct slice input_type;       /* What the texts are for, in Cohere's words. */
};

static struct embed_request *embed_request_of(struct conv *c)
{
    return CONTAINER_OF(c, struct embed_request, conv);
}

/* --- responses --- */

static void embed_values(struct jsonw *w, yyjson_val *values)
{
    jsonw_obj(w);
    conv_write(w, "values", values);
    jsonw_obj_end(w);
}

/* Opens the client's response, up to its first embedding. */
static void embed_open(struct translate *t, struct jsonw *w)
{
    jsonw_init_obj(w, &t->out);
    if (t->client == DIALECT_OPENAI) {
        jsonw_kstr(w, "object", "list");
        jsonw_karr(w, "data");
    } else if (t->single) {
        jsonw_key(w, "embedding");
    } else {
        jsonw_karr(w, "embeddings");
    }
}

/* Appends one embedding to the response in t->out, which stays open. */
static bool embed_add(struct translate *t, yyjson_val *values)
{
    bool ok = yyjson_arr_size(values) > 0;
    struct jsonw w;

    if (t->n_embedded++ == 0) {
        embed_open(t, &w);
    } else {
        jsonw_resume(&w, &t->out, true);
    }
    if (t->client != DIALECT_OPENAI) {
        embed_values(&w, values);
        return ok;
    }
    jsonw_obj(&w);
    jsonw_kstr(&w, "object", "embedding");
    jsonw_ku64(&w, "index", t->n_embedded - 1);
    if (t->base64) {
        ok = embed_write_base64(&w, values) && ok;
    } else {
        conv_write(&w, "embedding", values);
    }
    jsonw_obj_end(&w);
    return ok;
}

static void embed_close(struct translate *t)
{
    const uint64_t tokens = t->usage->known ? t->usage->input_tokens : t->estimate;
    struct jsonw w;

    if (t->client == DIALECT_OPENAI || !t->single) {
        jsonw_resume(&w, &t->out, true);
        jsonw_arr_end(&w);
    }
    jsonw_resume(&w, &t->out, true);
    if (t->client == DIALECT_OPENAI) {
        jsonw_kslice(&w, "model", t->model);
        jsonw_kobj(&w, "usage");
        jsonw_ku64(&w, "prompt_tokens", tokens);
        jsonw_ku64(&w, "total_tokens", tokens);
        jsonw_obj_end(&w);
    } else if (t->usage->known) {
        jsonw_kobj(&w, "usageMetadata");
        jsonw_ku64(&w, "promptTokenCount", tokens);
        jsonw_ku64(&w, "totalTokenCount", tokens);
        jsonw_obj_end(&w);
    }
    jsonw_obj_end(&w);
}

/* Appends the embeddings of one batch. Cohere may list them by their type. */
static int embed_append(struct translate *t, yyjson_val *doc)
{
    const struct embed_form *form = t->embed_form;
    yyjson_val *outputs = yyjson_obj_get(doc, form->outputs);
    yyjson_val *list = yyjson_is_obj(outputs) ? yyjson_obj_get(outputs, "float") : outputs;
    yyjson_val *one = form->outputs != NULL ? yyjson_arr_get_first(list) : doc;
    size_t left = t->n_inputs - t->n_embedded,
           n = form->outputs != NULL ? yyjson_arr_size(list) : 1;
    bool ok = n == (left < t->batch_max ? left : t->batch_max);

    for (size_t i = 0; i < n && ok; i++, one = unsafe_yyjson_get_next(one)) {
        ok = embed_add(t, yyjson_ptr_get(one, form->values));
    }
    return ok && !t->out.full ? 0 : Q_EPROTO;
}

int embed_add_batch(struct translate *t, struct slice response)
{
    yyjson_doc *doc = NULL;

    t->status = conv_parse_response(response, &doc) == 0 ? embed_append(t, yyjson_doc_get_root(doc))
                                                         : Q_EPROTO;
    yyjson_doc_free(doc);
    return t->status;
}

static int embed_convert_last_batch(struct translate *t, yyjson_val *doc)
{
    if (t->status != 0 || embed_append(t, doc) != 0 || t->n_embedded != t->n_inputs) {
        return Q_EPROTO;
    }
    embed_close(t);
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

static int embed_convert_openai(struct translate *t, yyjson_val *doc)
{
    yyjson_val **ordered = embed_in_order(t, yyjson_obj_get(doc, "data"));

    for (size_t i = 0; i < t->n_inputs; i++) {
        if (ordered == NULL || !embed_add(t, ordered[i])) {
            return Q_EPROTO;
        }
    }
    embed_close(t);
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
    if (embed_request_of(c)->form == &embed_cohere) {
        embed_request_of(c)->input_type = take_str(c, request, "input_type");
    }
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

/* Cohere takes one type for all texts, so a task that differs from the first is reported. */
static void embed_read_task(struct embed_request *q, yyjson_val *request)
{
    static const struct {
        const char *task, *type;
    } rows[] = {{"RETRIEVAL_DOCUMENT", "search_document"},
                {"RETRIEVAL_QUERY", "search_query"},
                {"CLASSIFICATION", "classification"},
                {"CLUSTERING", "clustering"}};

    for (size_t i = 0; i < ARRAY_LEN(rows) && q->form == &embed_cohere; i++) {
        if ((q->input_type.n == 0 || slice_eq(q->input_type, slice_str(rows[i].type))) &&
            take_word(&q->conv, request, "taskType", rows[i].task)) {
            q->input_type = slice_str(rows[i].type);
        }
    }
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
    embed_read_task(embed_request_of(c), request);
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
    if (embed_request_of(c)->form != NULL && yyjson_arr_size(list) > EMBED_INPUTS_MAX) {
        return conv_refuse_always(c, "requests", "it accepts at most 2048 inputs per request");
    }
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

/* Only a request in Gemini's format can have several parts in an input. */
static void embed_write_text(struct jsonw *w, const struct conv_turn *t)
{
    struct buf text;

    if (t->parts->next == NULL) {
        jsonw_slice(w, t->parts->text);
        return;
    }
    buf_init(&text, EMBED_BYTES_MAX);
    for (const struct conv_part *p = t->parts; p != NULL; p = p->next) {
        buf_add_slice(&text, p->text);
    }
    jsonw_slice(w, buf_slice(&text));
    buf_deinit(&text);
}

static void embed_write_titan(const struct conv *c, const struct conv_turn *t, struct jsonw *w)
{
    jsonw_key(w, "inputText");
    embed_write_text(w, t);
    if (c->max_output >= 0 && slice_search(c->model, SLICE("-image-")) < c->model.n) {
        jsonw_kobj(w, "embeddingConfig");
        jsonw_ki64(w, "outputEmbeddingLength", c->max_output);
        jsonw_obj_end(w);
    } else if (c->max_output >= 0) {
        jsonw_ki64(w, "dimensions", c->max_output);
    }
}

static void embed_write_input(const struct embed_request *q, const struct conv_turn *t,
                              struct jsonw *w)
{
    const struct conv *c = &q->conv;

    if (q->form == &embed_cohere) {
        embed_write_text(w, t);
        return;
    }
    jsonw_obj(w);
    if (q->form == &embed_titan) {
        embed_write_titan(c, t, w);
    } else if (q->form == &embed_predict) {
        jsonw_kslice(w, "content", t->parts->text);
    } else {
        if (q->form == &embed_batch) {
            jsonw_kstr(w, "model", arena_join(c->arena, SLICE("models/"), c->model));
        }
        jsonw_kobj(w, "content");
        jsonw_karr(w, "parts");
        jsonw_obj(w);
        jsonw_kslice(w, "text", t->parts->text);
        jsonw_obj_end(w);
        jsonw_arr_end(w);
        jsonw_obj_end(w);
        embed_write_size(c, w, q->form == &embed_content ? "embedContentConfig" : NULL);
    }
    jsonw_obj_end(w);
}

/* A method that takes one text gets a list too, which embed_write_batch() takes apart. */
static void embed_write_batches(const struct embed_request *q, struct translate *translator,
                                struct jsonw *w)
{
    const struct conv *c = &q->conv;
    struct embed_form *own = arena_dup(c->arena, q->form, sizeof *own);
    size_t *cut = arena_alloc(c->arena, (embed_batches(translator) + 1) * sizeof *cut);
    size_t i = 0;

    own->cuts = cut;
    translator->embed_form = own;
    jsonw_obj(w);
    jsonw_karr(w, own->inputs != NULL ? own->inputs : embed_batch.inputs);
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next, i++) {
        if (i % translator->batch_max == 0) {
            *cut++ = w->out->n - (i == 0);
        }
        embed_write_input(q, t, w);
    }
    *cut = w->out->n;
    jsonw_arr_end(w);
    if (q->form == &embed_predict) {
        embed_write_size(c, w, "parameters");
    } else if (q->form == &embed_cohere) {
        jsonw_kslice(w, "input_type",
                     q->input_type.n > 0 ? q->input_type : SLICE("search_document"));
        jsonw_kraw(w, "embedding_types", SLICE("[\"float\"]"));
        if (c->max_output >= 0) {
            jsonw_ki64(w, "output_dimension", c->max_output);
        }
    }
    jsonw_obj_end(w);
}

static void embed_write_openai(const struct conv *c, struct jsonw *w)
{
    jsonw_obj(w);
    jsonw_kslice(w, "model", c->model);
    jsonw_karr(w, "input");
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        embed_write_text(w, t);
    }
    jsonw_arr_end(w);
    jsonw_kstr(w, "encoding_format", "float");
    if (c->max_output >= 0) {
        jsonw_ki64(w, "dimensions", c->max_output);
    }
    jsonw_obj_end(w);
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

/* Sets the provider's method, and returns the size of its batches. */
static size_t embed_choose_form(struct embed_request *q, const struct translate_target *to)
{
    const struct model_profile *p = to->profile;
    struct model_profile builtin;

    if (p == NULL) {
        profile_find(NULL, to->dialect, to->model, &builtin);
        p = &builtin;
    }
    if (to->dialect == DIALECT_GEMINI && to->vertex) {
        q->form = p->embed_content ? &embed_content : &embed_predict;
    } else if (to->dialect == DIALECT_GEMINI) {
        q->form = &embed_batch;
    } else if (to->dialect != DIALECT_BEDROCK) {
        return EMBED_INPUTS_MAX;
    } else if (slice_search(to->model, SLICE("cohere.embed")) < to->model.n) {
        q->form = &embed_cohere;
    } else {
        q->form = &embed_titan;
        if (slice_search(to->model, SLICE("amazon.titan-e")) == to->model.n) {
            (void)conv_refuse_always(&q->conv, "model",
                                     "on Bedrock, the gateway knows only the embedding formats of "
                                     "Amazon Titan and Cohere; name one of their models");
        }
    }
    if (q->form->inputs == NULL) {
        return 1;
    }
    if (p->embed_batch_max > 0) {
        return (size_t)p->embed_batch_max;
    }
    return q->form == &embed_cohere ? EMBED_COHERE_MAX : EMBED_INPUTS_MAX;
}

struct translate *translate_embed(struct arena *a, enum dialect from, struct slice body,
                                  const struct translate_target *to, struct buf *out,
                                  struct translate_error *err)
{
    struct embed_request q = {.form = NULL};
    struct conv *c = &q.conv;
    struct translate *t = NULL;
    yyjson_doc *doc = NULL;
    size_t batch_max;
    struct jsonw w;

    conv_init(c, a);
    c->lenient = to->lenient;
    c->model = to->model;
    batch_max = embed_choose_form(&q, to);
    jsonw_init(&w, out);
    if (!c->unsupported && translate_parse(c, body, &doc) == 0 &&
        take_request(c, yyjson_doc_get_root(doc),
                     from == DIALECT_OPENAI ? embed_read_openai : embed_read_google) == 0) {
        yyjson_val *request = yyjson_doc_get_root(doc);
        t = translate_new(c, from, to->dialect);
        t->batch_max = batch_max;
        for (const struct conv_turn *turn = c->turns; turn != NULL; turn = turn->next) {
            t->n_inputs++;
        }
        if (q.form != NULL) {
            embed_write_batches(&q, t, &w);
        } else {
            embed_write_openai(c, &w);
        }
        t->convert = q.form != NULL ? embed_convert_last_batch : embed_convert_openai;
        t->single = take_peek(c, request, "requests") == NULL;
        buf_init(&t->out, EMBED_BYTES_MAX); /* It holds the responses to all batches. */
        t->base64 = yyjson_equals_str(yyjson_obj_get(request, "encoding_format"), "base64");
        t->estimate = (body.n + 3) / 4;
    }
    translate_fault(c, err);
    yyjson_doc_free(doc);
    return t;
}
