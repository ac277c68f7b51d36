/* OpenAI and every server that speaks its chat format: the base URL ends where "/chat/completions"
 * begins ("https://api.openai.com/v1"). */
#include "node/llm/provider/provider.h"
#include "node/llm/provider/provider_util.h"

static void provider_openai_headers(struct headers *out, struct slice credential,
                                    const struct headers *client, bool stream)
{
    provider_forward_headers(out, client, stream);
    if (credential.n > 0) {
        char *value = arena_join(out->arena, SLICE("Bearer "), credential);
        headers_add_static(out, SLICE("authorization"), slice_str(value));
    }
}

const struct provider provider_openai = {
    .name = "openai",
    .dialect = DIALECT_OPENAI,
    .chat_path = "/chat/completions",
    .embed_path = "/embeddings",
    .max_output_field = "max_completion_tokens",
    .headers = provider_openai_headers,
};

/* The same servers, where they have it. */
const struct provider provider_responses = {
    .name = "openai",
    .dialect = DIALECT_RESPONSES,
    .chat_path = "/responses",
    .count_path = "/responses/input_tokens",
    .max_output_field = "max_output_tokens",
    .headers = provider_openai_headers,
};
