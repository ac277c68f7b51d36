/* Notes the facts of a model call for its record. */
#include "node/admission/parameters.h"
#include "node/pipeline/call/call.h"

static enum facts_endpoint note_endpoint(const struct call_api *api)
{
    if (api->bound != NULL || api->input == CALL_INPUT_PASSTHROUGH) {
        return api->bound == NULL && !api->reserves_nothing ? FACTS_PASSTHROUGH : FACTS_OTHER;
    }
    if (api->output == CALL_OUTPUT_TOKEN_COUNT) {
        return FACTS_COUNT;
    }
    if (api->output == CALL_OUTPUT_EMBEDDINGS) {
        return FACTS_EMBEDDINGS;
    }
    if (api->input == CALL_INPUT_PROMPT) {
        return FACTS_COMPLETION;
    }
    if (api->input != CALL_INPUT_CHAT || api->operation != NULL) {
        return FACTS_OTHER;
    }
    return api->always_translates ? FACTS_INTERACTION : FACTS_CHAT;
}

static bool note_has_priority_header(const struct headers *h)
{
    for (size_t i = 0; i < h->n; i++) {
        if ((slice_eq(h->v[i].name, SLICE("x-vertex-ai-llm-shared-request-type")) ||
             slice_eq(h->v[i].name, SLICE("x-amzn-bedrock-service-tier"))) &&
            slice_ieq(h->v[i].value, SLICE("priority"))) {
            return true;
        }
    }
    return false;
}

void call_note_facts(struct call *call)
{
    const enum facts_endpoint endpoint = note_endpoint(call->api);
    struct req *r = call->req;
    struct facts *f = &r->log.facts;

    r->log.request_bytes = call->facts->body_bytes;
    r->log.output_limit = call->facts->max_output > 0 ? (uint64_t)call->facts->max_output : 0;
    *f = facts_of_request(r->dialect, endpoint, call->facts);
    FACT_SET(f, has_priority_header,
             note_has_priority_header(&exchange_request(r->exchange)->headers));
    FACT_SET(f, has_aliases, req_counted(r)->n_aliases > 0);
    if (endpoint < FACTS_OTHER && r->worker->rows.to != NULL) {
        FACT_SET(f, parameters, parameters_read(call->scan, &r->body.data));
    }
}
