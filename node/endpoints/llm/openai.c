/* OpenAI's chat completions, legacy completions and embeddings. */
#include "node/endpoints/llm/llm.h"

#include "base/crypto.h"

bool llm_read_deployment(struct call *call)
{
    struct req *r = call->req;

    return r->params[0].n == 0 ||
           chat_scan_named(call->scan, percent_decode(r->arena, r->params[0])) ||
           call_refuse_model_name(call);
}

/* --- chat completions --- */

static const struct call_api chat_api = {.begin = llm_read_deployment};

const struct handler chat_completions_handler = CALL_HANDLER(DIALECT_OPENAI, &chat_api);

/* --- legacy completions --- */

static bool completions_begin(struct call *call)
{
    chat_scan_legacy(call->scan);
    return llm_read_deployment(call);
}

static enum step_result completions_prepare(struct attempt *a)
{
    const struct fitness_target target = attempt_fitness_target(a);

    if (fitness_serves_completions(&target)) {
        return STEP_NEXT;
    }
    attempt_error(a, 400, "unsupported_parameter",
                  "/v1/completions requires a provider with the dialect openai, but "
                  "%.*s has a different dialect.",
                  SLICE_FMT(a->candidate.provider->name));
    a->call->last_error.try_next = true;
    return STEP_REFUSED;
}

static const struct call_api completions_api = {.input = CALL_INPUT_PROMPT,
                                                .operation = "completions",
                                                .begin = completions_begin,
                                                .prepare = completions_prepare};

const struct handler completions_handler = CALL_HANDLER(DIALECT_OPENAI, &completions_api);

/* --- embeddings --- */

static bool embeddings_begin(struct call *call)
{
    chat_scan_plain(call->scan);
    return llm_read_deployment(call);
}

static enum step_result embeddings_prepare(struct attempt *a)
{
    const struct fitness_target target = attempt_fitness_target(a);

    if (a->provider != NULL && a->dialect == DIALECT_OPENAI) {
        llm_embeddings_keep_encoding(a);
    }
    if (fitness_serves_embeddings(&target, DIALECT_OPENAI)) {
        return STEP_NEXT;
    }
    attempt_error(a, 400, "unsupported_parameter",
                  "/v1/embeddings requires a provider with the dialect openai, gemini "
                  "or bedrock, but %.*s has a different dialect.",
                  SLICE_FMT(a->candidate.provider->name));
    a->call->last_error.try_next = true;
    return STEP_REFUSED;
}

static enum step_result embeddings_respond_locally(struct attempt *a)
{
    return a->provider == NULL ? llm_sim_openai_embeddings(a) : STEP_NEXT;
}

static const struct call_api embeddings_api = {.input = CALL_INPUT_JSON,
                                               .output = CALL_OUTPUT_EMBEDDINGS,
                                               .billing = BILLING_ESTIMATE,
                                               .operation = "embeddings",
                                               .begin = embeddings_begin,
                                               .prepare = embeddings_prepare,
                                               .respond_locally = embeddings_respond_locally,
                                               .write_body = llm_embeddings_write_body,
                                               .next_page = llm_embeddings_next_page};

const struct handler embeddings_handler = CALL_HANDLER(DIALECT_OPENAI, &embeddings_api);
