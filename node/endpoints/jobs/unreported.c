#include "node/endpoints/jobs/unreported.h"

#include "base/check.h"
#include "base/money.h"
#include "node/llm/dialect/dialog.h"
#include "node/pricing/guess.h"

#define UNREPORTED_PROMPT_TOKENS 1024 /* A prompt whose bytes do not show its size. */

/* Adds the bytes of text, reasoning and arguments. What `data` holds is encoded. */
static bool unreported_count(void *bytes, yyjson_val *v)
{
    *(size_t *)bytes += json_slice(v).n + json_slice(yyjson_obj_get(v, "thinking")).n +
                        json_slice(yyjson_obj_get(v, "reasoning_content")).n +
                        json_slice(yyjson_obj_get(v, "arguments")).n +
                        json_slice(yyjson_obj_get(yyjson_obj_get(v, "function"), "arguments")).n;
    return yyjson_obj_get(v, "data") == NULL;
}

void unreported_usage(const struct spec_object *of, int64_t requests, yyjson_val *response,
                      struct chat_usage *ret)
{
    const struct spec_work *w = &of->work;
    const struct spec_bill *bound = &of->job.bound;
    size_t seen = 0;
    i128 input = (i128)requests * UNREPORTED_PROMPT_TOKENS;
    i128 output = (i128)requests * LIKELY_SHORT_TOKENS;
    uint64_t tokens[BUCKET_N_] = {0};

    ASSERT(requests > 0 && requests <= INT32_MAX);
    dialog_walk(response, unreported_count, &seen);
    if (seen > 0) {
        output = (seen + LIKELY_BYTES_PER_TOKEN - 1) / LIKELY_BYTES_PER_TOKEN;
    }
    if (w->requests > 0 && w->input_tokens + w->open_inputs > 0) {
        input = (w->input_tokens / LIKELY_BYTES_PER_TOKEN +
                 (i128)w->open_inputs * UNREPORTED_PROMPT_TOKENS) *
                requests / w->requests;
        if (w->open_outputs == 0) {
            output = i128_min(output, (i128)w->output_tokens * requests / w->requests);
        }
    }
    /* The request's limit may have been lowered, and older jobs have nothing but their bound. */
    if (bound->input_tokens > 0) {
        input = i128_min(input, bound->input_tokens);
        output = i128_min(output, bound->output_tokens);
    }
    tokens[BUCKET_INPUT] = (uint64_t)MIN(input, OBJECT_COUNT_MAX);
    tokens[BUCKET_OUTPUT] = (uint64_t)output;
    usage_supply(ret, tokens);
}
