/* The built-in simulator's responses to Gemini's countTokens, embedContent and
 * batchEmbedContents. */
#include "base/rng.h"
#include "node/endpoints/llm/llm.h"
#include "node/llm/dialect/dialog.h"

#define SIM_BYTES_MAX    (64u << 20)
#define SIM_VALUES       768 /* The default number of dimensions. */
#define SIM_VALUES_MAX   4096
#define SIM_REQUESTS_MAX 1000

/* Counts four bytes of text as a token. */
static void sim_count(yyjson_val *request, struct jsonw *w)
{
    yyjson_val *inner = yyjson_obj_get(request, "generateContentRequest"), *content;
    struct buf text;
    size_t i, n;

    buf_init(&text, SIM_BYTES_MAX);
    inner = inner != NULL ? inner : request;
    (void)dialog_add_text(yyjson_obj_get(yyjson_obj_get(inner, "systemInstruction"), "parts"),
                          &text);
    yyjson_arr_foreach(yyjson_obj_get(inner, "contents"), i, n, content)
    {
        (void)dialog_add_text(yyjson_obj_get(content, "parts"), &text);
    }
    jsonw_obj(w);
    jsonw_ku64(w, "totalTokens", (text.n + 3) / 4);
    jsonw_obj_end(w);
    buf_deinit(&text);
}

/* Equal texts get equal embeddings, with values from -1 to 1. */
static void sim_embedding(yyjson_val *request, struct jsonw *w)
{
    uint64_t n = yyjson_get_uint(yyjson_obj_get(request, "outputDimensionality"));
    struct buf text;
    struct rng rng;

    buf_init(&text, SIM_BYTES_MAX);
    (void)dialog_add_text(yyjson_obj_get(yyjson_obj_get(request, "content"), "parts"), &text);
    rng_init_seed(&rng, slice_hash(buf_slice(&text), 7));
    buf_deinit(&text);
    n = n == 0 ? SIM_VALUES : n > SIM_VALUES_MAX ? SIM_VALUES_MAX : n;
    jsonw_obj(w);
    jsonw_key(w, "values");
    jsonw_arr(w);
    for (uint64_t i = 0; i < n; i++) {
        llm_sim_embedding_value(&rng, w);
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
}

static void sim_embeddings(yyjson_val *requests, struct jsonw *w)
{
    yyjson_val *request;
    size_t i, n;

    jsonw_key(w, "embeddings");
    jsonw_arr(w);
    yyjson_arr_foreach(requests, i, n, request)
    {
        sim_embedding(request, w);
    }
    jsonw_arr_end(w);
}

enum step_result llm_sim_gemini(struct attempt *a)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root, *requests;
    struct headers h;
    struct buf out;
    struct jsonw w;

    (void)json_parse(body_text(attempt_body(a), BODY_WHOLE, &a->arena), &doc, NULL);
    root = yyjson_doc_get_root(doc);
    requests = yyjson_obj_get(root, "requests");
    if (doc == NULL || yyjson_arr_size(requests) > SIM_REQUESTS_MAX) {
        yyjson_doc_free(doc);
        attempt_error(a, 400, "invalid_request",
                      "`requests` must be valid JSON with at most %d entries.", SIM_REQUESTS_MAX);
        return STEP_REFUSED;
    }
    buf_init(&out, SIM_BYTES_MAX);
    jsonw_init(&w, &out);
    if (a->api->output == CALL_OUTPUT_TOKEN_COUNT) {
        sim_count(root, &w);
    } else {
        jsonw_obj(&w);
        if (requests != NULL) {
            sim_embeddings(requests, &w);
        } else {
            jsonw_key(&w, "embedding");
            sim_embedding(root, &w);
        }
        jsonw_obj_end(&w);
    }
    yyjson_doc_free(doc);
    headers_init(&h, a->req->arena);
    return req_respond_json(a->req, 200, &h, &out);
}
