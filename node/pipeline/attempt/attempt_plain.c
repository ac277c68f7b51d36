/* Step plain: Gemini's countTokens, embedContent and batchEmbedContents. They go to a provider that
 * speaks Gemini's form as they came, but for the model's name; sim answers here. */
#include "base/check.h"
#include "base/json.h"
#include "base/mem.h"
#include "base/rng.h"
#include "node/pipeline/request/attempt.h"

#define PLAIN_BYTES_MAX    (64u << 20)
#define PLAIN_VALUES       768 /* Of an embedding, where the client does not say. */
#define PLAIN_VALUES_MAX   4096
#define PLAIN_REQUESTS_MAX 1000

static yyjson_doc *plain_parse(struct attempt *a, bool raw)
{
    size_t n = a->body->n_bytes;
    char *text = mem_alloc(n + 1);
    struct slice body = slice_of(text, chunkq_peek(a->body, 0, text, n));
    yyjson_doc *doc = NULL;

    (void)(raw ? json_parse_loose_raw(body, &doc) : json_parse(body, &doc, NULL));
    mem_free(text);
    return doc;
}

/* --- sim --- */

static void plain_text(yyjson_val *content, struct buf *out)
{
    yyjson_val *part;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(content, "parts"), i, n, part)
    {
        buf_add_slice(out, json_slice(yyjson_obj_get(part, "text")));
    }
}

/* As sim counts: four bytes of text are a token. */
static void plain_count(yyjson_val *request, struct jsonw *w)
{
    yyjson_val *inner = yyjson_obj_get(request, "generateContentRequest"), *content;
    struct buf text;
    size_t i, n;

    buf_init(&text, PLAIN_BYTES_MAX);
    inner = inner != NULL ? inner : request;
    plain_text(yyjson_obj_get(inner, "systemInstruction"), &text);
    yyjson_arr_foreach(yyjson_obj_get(inner, "contents"), i, n, content)
    {
        plain_text(content, &text);
    }
    jsonw_obj(w);
    jsonw_ku64(w, "totalTokens", (text.n + 3) / 4);
    jsonw_obj_end(w);
    buf_deinit(&text);
}

/* The same text has the same values, from -1 to 1. */
static void plain_embedding(yyjson_val *request, struct jsonw *w)
{
    uint64_t n = yyjson_get_uint(yyjson_obj_get(request, "outputDimensionality"));
    struct buf text;
    struct rng rng;

    buf_init(&text, PLAIN_BYTES_MAX);
    plain_text(yyjson_obj_get(request, "content"), &text);
    rng_init_seed(&rng, slice_hash(buf_slice(&text), 7));
    buf_deinit(&text);
    n = n == 0 ? PLAIN_VALUES : n > PLAIN_VALUES_MAX ? PLAIN_VALUES_MAX : n;
    jsonw_obj(w);
    jsonw_key(w, "values");
    jsonw_arr(w);
    for (uint64_t i = 0; i < n; i++) {
        attempt_embed_value(&rng, w);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

static void plain_embeddings(yyjson_val *requests, struct jsonw *w)
{
    yyjson_val *request;
    size_t i, n;

    jsonw_key(w, "embeddings");
    jsonw_arr(w);
    yyjson_arr_foreach(requests, i, n, request)
    {
        plain_embedding(request, w);
    }
    jsonw_arr_end(w);
}

static enum step_next plain_sim(struct attempt *a)
{
    yyjson_doc *doc = plain_parse(a, false);
    yyjson_val *root = yyjson_doc_get_root(doc), *requests = yyjson_obj_get(root, "requests");
    struct headers h;
    struct buf out;
    struct jsonw w;

    if (doc == NULL || yyjson_arr_size(requests) > PLAIN_REQUESTS_MAX) {
        yyjson_doc_free(doc);
        attempt_error(a, 400, "invalid_request", "At most %d `requests` at once, in good JSON.",
                      PLAIN_REQUESTS_MAX);
        return STEP_REFUSED;
    }
    buf_init(&out, PLAIN_BYTES_MAX);
    jsonw_init(&w, &out);
    if (!a->embeds) {
        plain_count(root, &w);
    } else {
        jsonw_obj(&w);
        if (requests != NULL) {
            plain_embeddings(requests, &w);
        } else {
            jsonw_key(&w, "embedding");
            plain_embedding(root, &w);
        }
        jsonw_obj_end(&w);
    }
    yyjson_doc_free(doc);
    headers_init(&h, a->req->arena);
    return req_answer_json(a->req, 200, &h, &out);
}

/* --- providers --- */

enum step_next attempt_plain(struct attempt *a)
{
    struct req *r = a->req;

    if (r->plain == NULL || r->native.n > 0) {
        return STEP_ON;
    }
    if (a->passes && a->dialect == DIALECT_RESPONSES) { /* Chosen for chat, by a name like *-pro. */
        a->dialect = DIALECT_OPENAI;
        a->provider = &provider_openai;
    }
    a->embeds = !slice_eq(slice_str(r->plain), SLICE("countTokens"));
    if (a->provider != NULL && r->pass == NULL && a->dialect != r->dialect &&
        (r->counts || a->provider->embed_path != NULL)) {
        return STEP_ON; /* The next step translates it. */
    }
    if (r->dialect == DIALECT_OPENAI) {
        return attempt_embed(a);
    }
    if (a->provider == NULL) {
        return plain_sim(a);
    }
    if (a->dialect != DIALECT_GEMINI) {
        attempt_error(a, 400, "unsupported_parameter",
                      "%s needs a provider with the dialect gemini or openai; %.*s has another.",
                      r->plain, SLICE_FMT(a->candidate.provider->name));
        r->last.elsewhere = true;
        return STEP_REFUSED;
    }
    return STEP_ON;
}

static void plain_name(yyjson_mut_doc *doc, yyjson_mut_val *obj, const char *name)
{
    if (yyjson_mut_obj_get(obj, "model") != NULL) {
        (void)yyjson_mut_obj_remove_key(obj, "model");
        (void)yyjson_mut_obj_add_str(doc, obj, "model", name);
    }
}

void attempt_plain_body(struct attempt *a, struct chunkq *out)
{
    const char *name = arena_join(&a->arena, SLICE("models/"), a->candidate.model);
    yyjson_doc *doc = plain_parse(a, true);
    yyjson_mut_doc *mine = yyjson_doc_mut_copy(doc, NULL);
    yyjson_mut_val *root = yyjson_mut_doc_get_root(mine), *request;
    size_t i, n, len = 0;
    char *text;

    plain_name(mine, root, name);
    plain_name(mine, yyjson_mut_obj_get(root, "generateContentRequest"), name);
    yyjson_mut_arr_foreach(yyjson_mut_obj_get(root, "requests"), i, n, request)
    {
        plain_name(mine, request, name);
    }
    text = yyjson_mut_write(mine, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &len);
    chunkq_add_copy(out, text != NULL ? text : "{}", text != NULL ? len : 2);
    mem_free(text);
    yyjson_mut_doc_free(mine);
    yyjson_doc_free(doc);
}
