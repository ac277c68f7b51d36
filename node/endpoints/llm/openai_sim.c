/* The built-in simulator's embeddings in OpenAI's format. It supports both encodings, because the
 * SDKs ask for base64 by default. */
#include <stdio.h>

#include "base/crypto.h"
#include "base/mem.h"
#include "node/endpoints/llm/llm.h"

#define EMBED_BYTES_MAX  (64u << 20)
#define EMBED_VALUES     1536 /* The default number of dimensions. */
#define EMBED_VALUES_MAX 4096
#define EMBED_INPUTS_MAX 2048 /* OpenAI's limit. */
#define EMBED_SCALE      10000

void llm_sim_embedding_value(struct rng *rng, struct jsonw *w)
{
    unsigned v = (unsigned)rng_below(rng, 2 * EMBED_SCALE);
    char value[16];

    (void)snprintf(value, sizeof value, "%s0.%04u", v < EMBED_SCALE ? "-" : "", v % EMBED_SCALE);
    jsonw_raw(w, slice_str(value));
}

/* Writes the same values as little-endian 32-bit floats. */
static void embed_base64(struct rng *rng, uint64_t n, struct jsonw *w)
{
    struct buf raw, text;

    buf_init(&raw, EMBED_VALUES_MAX * sizeof(float));
    buf_init(&text, 2 * EMBED_VALUES_MAX * sizeof(float));
    for (uint64_t i = 0; i < n; i++) {
        int v = (int)rng_below(rng, 2 * EMBED_SCALE);
        float f = (float)(v < EMBED_SCALE ? -v : v - EMBED_SCALE) / EMBED_SCALE;
        uint32_t bits;
        memcpy(&bits, &f, sizeof bits);
        buf_add_u32le(&raw, bits);
    }
    base64_encode(buf_slice(&raw), &text);
    jsonw_kslice(w, "embedding", buf_slice(&text));
    buf_deinit(&raw);
    buf_deinit(&text);
}

/* Equal inputs get equal embeddings. */
static void embed_input(yyjson_val *request, yyjson_val *input, uint64_t at, struct jsonw *w)
{
    bool base64 = yyjson_equals_str(yyjson_obj_get(request, "encoding_format"), "base64");
    uint64_t n = yyjson_get_uint(yyjson_obj_get(request, "dimensions"));
    char *text = yyjson_val_write(input, 0, NULL);
    struct rng rng;

    rng_init_seed(&rng, slice_hash(slice_str(text != NULL ? text : ""), 7));
    mem_free(text);
    n = n == 0 ? EMBED_VALUES : n > EMBED_VALUES_MAX ? EMBED_VALUES_MAX : n;
    jsonw_obj(w);
    jsonw_kstr(w, "object", "embedding");
    jsonw_ku64(w, "index", at);
    if (base64) {
        embed_base64(&rng, n, w);
    } else {
        jsonw_key(w, "embedding");
        jsonw_arr(w);
        for (uint64_t i = 0; i < n; i++) {
            llm_sim_embedding_value(&rng, w);
        }
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
}

/* Counts four bytes of text as a token. An array is already tokens. */
static uint64_t embed_tokens(yyjson_val *input)
{
    return yyjson_is_str(input) ? (yyjson_get_len(input) + 3) / 4 : yyjson_arr_size(input);
}

/* Writes an embedding for each input, and returns their total tokens. */
static uint64_t embed_inputs(yyjson_val *request, struct jsonw *w)
{
    yyjson_val *input = yyjson_obj_get(request, "input"), *one;
    bool several = yyjson_is_arr(input) && !yyjson_is_num(yyjson_arr_get_first(input));
    uint64_t tokens = 0;
    size_t i, n;

    if (!several) {
        embed_input(request, input, 0, w);
        return embed_tokens(input);
    }
    yyjson_arr_foreach(input, i, n, one)
    {
        embed_input(request, one, i, w);
        tokens += embed_tokens(one);
    }
    return tokens;
}

enum step_result llm_sim_openai_embeddings(struct attempt *a)
{
    yyjson_doc *doc = NULL;
    yyjson_val *request;
    struct headers h;
    struct buf out;
    struct jsonw w;
    uint64_t tokens;

    (void)json_parse(body_text(attempt_body(a), BODY_WHOLE, &a->arena), &doc, NULL);
    request = yyjson_doc_get_root(doc);
    if (doc == NULL || yyjson_arr_size(yyjson_obj_get(request, "input")) > EMBED_INPUTS_MAX) {
        yyjson_doc_free(doc);
        attempt_error(a, 400, "invalid_request",
                      "`input` must be valid JSON with at most %d texts.", EMBED_INPUTS_MAX);
        return STEP_REFUSED;
    }
    buf_init(&out, EMBED_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "object", "list");
    jsonw_kslice(&w, "model", a->candidate.model);
    jsonw_key(&w, "data");
    jsonw_arr(&w);
    tokens = embed_inputs(request, &w);
    jsonw_arr_end(&w);
    jsonw_key(&w, "usage");
    jsonw_obj(&w);
    jsonw_ku64(&w, "prompt_tokens", tokens);
    jsonw_ku64(&w, "total_tokens", tokens);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    yyjson_doc_free(doc);
    headers_init(&h, a->req->arena);
    return req_respond_json(a->req, 200, &h, &out);
}
