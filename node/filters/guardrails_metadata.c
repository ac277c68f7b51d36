/* Shows in the coverage what passes beside the conversation: tool definitions, and the email
 * addresses that applications often put into the fields that identify a request. */
#include "base/body/body.h"
#include "node/filters/guardrails_i.h"
#include "node/pipeline/request/record/covered.h"

#define METADATA_MEMBERS_MAX 32

static bool metadata_is_address(struct body value)
{
    char space[512];

    return slice_glob(SLICE("*?@?*.??*"), body_string_in(value, space, sizeof space));
}

static bool metadata_has_address(struct body request)
{
    bool found = metadata_is_address(body_get(request, "user")) ||
                 metadata_is_address(body_get(request, "safety_identifier"));
    struct body_iter it;

    body_iter_init(&it, body_get(request, "metadata"));
    while (!found && body_next(&it) && it.no < METADATA_MEMBERS_MAX) {
        found = metadata_is_address(it.value);
    }
    return found;
}

static bool metadata_concerns(const struct spec_guardrail *g)
{
    for (const struct spec_check *c = g->checks; c < g->checks + g->n_checks; c++) {
        if (c->type == SPEC_CHECK_PII &&
            (c->entities == 0 || (c->entities >> GUARD_EMAIL & 1) != 0)) {
            return (g->on & SPEC_ON_INPUT) != 0;
        }
    }
    return false;
}

/* For `roles` and `turns`, definitions count as the system prompt. */
static bool metadata_skips_definitions(const struct spec_guardrail *g)
{
    for (const struct spec_check *c = g->checks; c < g->checks + g->n_checks; c++) {
        if (c->type != SPEC_CHECK_TOPICS && c->type != SPEC_CHECK_CHARS &&
            c->type != SPEC_CHECK_JSON_SCHEMA && spec_check_reads(g, c, SPEC_ROLE_SYSTEM, false)) {
            return (g->on & SPEC_ON_INPUT) != 0 && !g->check_definitions;
        }
    }
    return false;
}

void guardrails_note_metadata(const struct guardrails_state *g)
{
    struct req *r = g->call->req;
    const struct call_api *api = g->call->api;

    if (api->input != CALL_INPUT_CHAT && api->input != CALL_INPUT_PROMPT &&
        api->output != CALL_OUTPUT_EMBEDDINGS) {
        return; /* The body may not be JSON. */
    }
    for (size_t i = 0; i < g->c.n_rules; i++) {
        const struct spec_guardrail *spec = guard_rules_spec(g->c.rules[i]);

        if (g->call->facts->n_tools > 0 && metadata_skips_definitions(spec)) {
            covered_note(r, KIND_GUARDRAIL, guard_rules_name(g->c.rules[i]), COVERAGE_DEFINITIONS);
        }
        if (metadata_concerns(spec) && metadata_has_address(req_body(r))) {
            covered_note(r, KIND_GUARDRAIL, guard_rules_name(g->c.rules[i]), COVERAGE_METADATA);
        }
    }
}
