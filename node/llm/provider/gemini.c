/* The provider for Gemini. The base URL is the host (https://generativelanguage.googleapis.com) or
 * any prefix of /models, which also covers Vertex AI. */
#include "base/text/percent.h"
#include "node/llm/provider/provider.h"
#include "node/llm/provider/provider_util.h"

static void provider_gemini_headers(struct headers *out, struct slice credential,
                                    const struct headers *client, bool stream)
{
    provider_forward_headers(out, client, stream);
    if (credential.n > 0) {
        headers_add_static(out, SLICE("x-goog-api-key"), arena_slice(out->arena, credential));
    }
}

/* A version in the base URL is kept. A trailing "/openai" names the compatible API and is
 * removed. */
static char *provider_gemini_target(struct arena *a, struct slice base, struct slice model,
                                    bool stream, const char *method)
{
    bool versioned = slice_search(base, SLICE("/v1")) < base.n;

    if (method == NULL) {
        method = stream ? "streamGenerateContent?alt=sse" : "generateContent";
    }
    if (slice_ends(base, SLICE("/openai"))) {
        base.n -= 7;
    }
    return arena_printf(a, "%.*s%s/models/%.*s:%s", SLICE_FMT(base), versioned ? "" : "/v1beta",
                        SLICE_FMT(percent_encode_copy(a, model, PERCENT_UNRESERVED "/@")), method);
}

const struct provider provider_gemini = {
    .name = "gemini",
    .dialect = DIALECT_GEMINI,
    .target = provider_gemini_target,
    .count_path = "countTokens",
    .embed_path = "batchEmbedContents",
    .max_output_field = "maxOutputTokens",
    .headers = provider_gemini_headers,
};
