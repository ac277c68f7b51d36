/* Translates embedding requests and responses between OpenAI and Gemini.
 *
 * OpenAI:
 *   {"model", "input": ["a", "b"], "dimensions": 8} -> {"data": [{"index": 0, "embedding": [...]}]}
 * Gemini (embedContent takes a single element of `requests`):
 *   {"requests": [{"content": {"parts": [{"text": "a"}]}, "outputDimensionality": 8}]}
 *     -> {"embeddings": [{"values": [...]}]} */
#include <stdlib.h>
#include <string.h>

#include "base/crypto.h"
#include "base/limits.h"
#include "node/llm/translate/translate_i.h"

#define EMBED_GOOGLE_MAX 100 /* Gemini's limit on texts per request. */
#define EMBED_NUMBER_MAX 64

/* --- responses --- */

/* Writes base64 of little-endian 32-bit floats, which OpenAI's SDKs request by default. */
static void embed_pack(struct jsonw *w, yyjson_val *values)
{
    struct buf raw, text;
    yyjson_val *v;
    size_t i, n;

    buf_init(&raw, UPSTREAM_JSON_BYTES_MAX);
    buf_init(&text, UPSTREAM_JSON_BYTES_MAX);
    yyjson_arr_foreach(values, i, n, v)
    {
        char number[EMBED_NUMBER_MAX] = "";
        uint32_t bits;
        float f;
        if (yyjson_is_raw(v) && yyjson_get_len(v) < sizeof number) {
            memcpy(number, yyjson_get_raw(v), yyjson_get_len(v));
        }
        f = strtof(number, NULL);
        memcpy(&bits, &f, sizeof bits);
        buf_add_u32le(&raw, bits);
    }
    base64_encode(buf_slice(&raw), &text);
    jsonw_kslice(w, "embedding", buf_slice(&text));
    buf_deinit(&raw);
    buf_deinit(&text);
}

static int embed_encode_openai(struct translate *t, yyjson_val *doc)
{
    yyjson_val *list = yyjson_obj_get(doc, "embeddings"), *one;
    uint64_t tokens = t->usage->known ? t->usage->input_tokens : t->estimate;
    struct jsonw w;
    size_t i, n;

    jsonw_init(&w, &t->out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "object", "list");
    jsonw_key(&w, "data");
    jsonw_arr(&w);
    yyjson_arr_foreach(list, i, n, one)
    {
        jsonw_obj(&w);
        jsonw_kstr(&w, "object", "embedding");
        jsonw_ku64(&w, "index", i);
        if (t->base64) {
            embed_pack(&w, yyjson_obj_get(one, "values"));
        } else {
            conv_write(&w, "embedding", yyjson_obj_get(one, "values"));
        }
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    jsonw_kslice(&w, "model", t->model);
    jsonw_key(&w, "usage");
    jsonw_obj(&w);
    jsonw_ku64(&w, "prompt_tokens", tokens);
    jsonw_ku64(&w, "total_tokens", tokens);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    return yyjson_is_arr(list) ? 0 : Q_EPROTO;
}

static void embed_values(struct jsonw *w, yyjson_val *one)
{
    jsonw_obj(w);
    conv_write(w, "values", yyjson_obj_get(one, "embedding"));
    jsonw_obj_end(w);
}

static int embed_encode_google(struct translate *t, yyjson_val *doc)
{
    yyjson_val *list = yyjson_obj_get(doc, "data"), *one;
    struct jsonw w;
    size_t i, n;

    if (yyjson_arr_size(list) == 0) {
        return Q_EPROTO;
    }
    jsonw_init(&w, &t->out);
    jsonw_obj(&w);
    if (t->single) {
        jsonw_key(&w, "embedding");
        embed_values(&w, yyjson_arr_get_first(list));
    } else {
        jsonw_key(&w, "embeddings");
        jsonw_arr(&w);
        yyjson_arr_foreach(list, i, n, one)
        {
            embed_values(&w, one);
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

/* --- requests --- */

static int embed_write_google(struct conv *c, const struct translate_target *to, yyjson_val *input,
                              yyjson_val *dimensions, struct jsonw *w)
{
    size_t n = yyjson_is_arr(input) ? yyjson_arr_size(input) : 1;
    const char *model = arena_join(c->arena, SLICE("models/"), to->model);

    if (n > EMBED_GOOGLE_MAX) {
        return conv_refuse(c, "input", "it accepts at most 100 inputs per request");
    }
    jsonw_obj(w);
    jsonw_key(w, "requests");
    jsonw_arr(w);
    for (size_t i = 0; i < n; i++) {
        yyjson_val *text = yyjson_is_arr(input) ? yyjson_arr_get(input, i) : input;
        if (!yyjson_is_str(text)) {
            return conv_refuse(c, "input", "it accepts strings, not token arrays");
        }
        jsonw_obj(w);
        jsonw_kstr(w, "model", model);
        jsonw_key(w, "content");
        jsonw_obj(w);
        jsonw_key(w, "parts");
        jsonw_arr(w);
        jsonw_obj(w);
        jsonw_kslice(w, "text", json_slice(text));
        jsonw_obj_end(w);
        jsonw_arr_end(w);
        jsonw_obj_end(w);
        if (dimensions != NULL) {
            conv_write(w, "outputDimensionality", dimensions);
        }
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
    return 0;
}

static int embed_from_openai(struct conv *c, const struct translate_target *to, yyjson_val *request,
                             struct jsonw *w)
{
    yyjson_val *input = yyjson_obj_get(request, "input");

    if (!yyjson_is_str(input) && yyjson_arr_size(input) == 0) {
        return conv_invalid(c, "a string or a list of at least one item", "input");
    }
    if (yyjson_obj_get(request, "user") != NULL) {
        conv_ignore(c, "user");
    }
    return embed_write_google(c, to, input, yyjson_obj_get(request, "dimensions"), w);
}

/* Writes the concatenated text of the request's parts. */
static int embed_text(struct conv *c, yyjson_val *request, struct jsonw *w)
{
    yyjson_val *parts = yyjson_obj_get(yyjson_obj_get(request, "content"), "parts"), *part;
    size_t i, n;
    struct buf b;

    buf_init(&b, UPSTREAM_JSON_BYTES_MAX);
    yyjson_arr_foreach(parts, i, n, part)
    {
        if (!yyjson_is_str(yyjson_obj_get(part, "text"))) {
            buf_deinit(&b);
            return conv_refuse(c, "content.parts", "it can embed only text");
        }
        buf_add_slice(&b, json_slice(yyjson_obj_get(part, "text")));
    }
    jsonw_slice(w, buf_slice(&b));
    buf_deinit(&b);
    return yyjson_arr_size(parts) > 0
               ? 0
               : conv_invalid(c, "a list of at least one item", "content.parts");
}

static int embed_from_google(struct conv *c, const struct translate_target *to, yyjson_val *request,
                             struct jsonw *w)
{
    yyjson_val *list = yyjson_obj_get(request, "requests"), *one;
    yyjson_val *first = list != NULL ? yyjson_arr_get_first(list) : request;
    yyjson_val *dimensions = yyjson_obj_get(first, "outputDimensionality");
    int rv = 0;
    size_t i, n;

    jsonw_obj(w);
    jsonw_kslice(w, "model", to->model);
    jsonw_key(w, "input");
    jsonw_arr(w);
    if (list == NULL) {
        rv = embed_text(c, request, w);
    }
    yyjson_arr_foreach(list, i, n, one)
    {
        rv = rv != 0 ? rv : embed_text(c, one, w);
    }
    jsonw_arr_end(w);
    jsonw_kstr(w, "encoding_format", "float");
    if (dimensions != NULL && !yyjson_is_null(dimensions)) {
        conv_write(w, "dimensions", dimensions);
    }
    jsonw_obj_end(w);
    if (yyjson_obj_get(first, "taskType") != NULL) {
        conv_ignore(c, "taskType");
    }
    return first != NULL ? rv : conv_invalid(c, "a list of at least one item", "requests");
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
        if ((openai ? embed_from_openai : embed_from_google)(&c, to, request, &w) == 0 &&
            c.error.text[0] == 0) {
            t = translate_new(&c, from, to->dialect);
            t->convert = openai ? embed_encode_openai : embed_encode_google;
            t->single = yyjson_obj_get(request, "requests") == NULL;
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
