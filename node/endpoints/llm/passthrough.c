#include "node/endpoints/llm/passthrough.h"

enum step_result passthrough_prepare(struct attempt *a)
{
    /* Routing chooses the Responses API for some model names, but that concerns chat only. */
    if (a->dialect == DIALECT_RESPONSES) {
        a->dialect = DIALECT_OPENAI;
        a->provider = &provider_openai;
    }
    if (a->provider != NULL && a->dialect == DIALECT_OPENAI) {
        return STEP_NEXT;
    }
    attempt_error(a, 400, "unsupported_parameter",
                  "/v1/%s requires a provider with the dialect openai, but %.*s has a "
                  "different dialect.",
                  a->call->operation, SLICE_FMT(a->candidate.provider->name));
    a->call->last_error.try_next = true;
    return STEP_REFUSED;
}

bool passthrough_write_body(struct attempt *a, struct chunkq *out)
{
    chunkq_share(out, &a->req->body.data);
    return true;
}

void passthrough_set_facts(struct call *call, const char *name)
{
    struct chat_facts *f = arena_alloc(call->req->arena, sizeof *f);

    *f = (struct chat_facts){.n = 1, .n_messages = 1, .max_output = 1};
    (void)slice_copy_str(slice_str(name), f->model, sizeof f->model);
    call->facts = f;
}

enum step_result passthrough_refuse_guardrail(struct call *call, struct slice name,
                                              const char *what)
{
    return req_fail(call->req, 403, "guardrail_blocked",
                    "The guardrail %.*s applies to this request but cannot inspect %s, "
                    "so the request is blocked.",
                    SLICE_FMT(name), what);
}
