/* OpenAI's Responses API over HTTP. Stored responses are fetched through node/endpoints/files. */
#include "node/endpoints/jobs/tracker.h"
#include "node/endpoints/llm/llm.h"
#include "node/filters/compaction.h"

/* The provider stores the response, so its owner is recorded. A background response is also a
 * job. */
static enum step_result responses_prepare(struct attempt *a)
{
    if (a->provider != NULL && a->dialect == DIALECT_RESPONSES) {
        tracker_begin(a, a->call->facts->background ? JOB_RESPONSE : JOB_NONE, NULL);
    }
    return compaction_prepare(a);
}

static const struct call_api responses_api = {.begin = llm_read_deployment,
                                              .prepare = responses_prepare};

const struct handler responses_handler = CALL_HANDLER(DIALECT_RESPONSES, &responses_api);

/* OpenAI's endpoint takes no output limit. None is needed if the model's own has been reserved. */
static bool compact_write_body(struct attempt *a, struct chunkq *out)
{
    const struct chat_change change = {
        .model = a->candidate.model, .max_output = -1, .standard_tier = a->admission.tier_pinned};

    if (a->call->operation == NULL || a->price == NULL || a->price->max_output_tokens == 0 ||
        a->admission.facts.output < a->price->max_output_tokens) {
        return false;
    }
    chat_rewrite(a->translation.scan, &change, a->translation.body, out);
    return true;
}

static const struct call_api compact_api = {.operation = COMPACTION_OPERATION,
                                            .begin = llm_read_deployment,
                                            .prepare = compaction_prepare,
                                            .write_body = compact_write_body};

const struct handler responses_compact_handler = CALL_HANDLER(DIALECT_RESPONSES, &compact_api);

static const struct call_api responses_count_api = {.output = CALL_OUTPUT_TOKEN_COUNT,
                                                    .reserves_nothing = true,
                                                    .begin = llm_read_deployment,
                                                    .respond_locally = llm_estimate_tokens,
                                                    .on_error = llm_estimate_after_error};

const struct handler responses_count_handler =
    CALL_HANDLER(DIALECT_RESPONSES, &responses_count_api);
