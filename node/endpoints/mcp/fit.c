/* Keeps a call that guardrails have changed within the schema that the gateway lists for its tool.
 * A node keeps no schemas, so it asks the server, which it does only for such calls. */
#include "base/metrics.h"
#include "node/endpoints/mcp/mcp_i.h"
#include "node/mcp/schema.h"

#define ARGUMENT_BYTES_MAX 200

static yyjson_mut_val *fit_find_schema(const struct mcp_exchange *x)
{
    yyjson_mut_arr_iter tools = yyjson_mut_arr_iter_with(mcp_get(mcp_leg_result(x->legs), "tools"));

    for (yyjson_mut_val *tool; (tool = yyjson_mut_arr_iter_next(&tools)) != NULL;) {
        if (slice_eq(mcp_text(mcp_get(tool, "name")), x->subject)) {
            return mcp_get(tool, "inputSchema");
        }
    }
    return NULL;
}

/* Without a list, the call is sent, and the server judges it. */
static void fit_check(void *owner, struct arena *a)
{
    struct mcp_exchange *x = owner;
    struct mcp_message sent;
    struct slice argument;
    struct errmsg err;

    mcp_query_read(x->legs->query);
    (void)mcp_message_parse(x->in.text, &sent, &err);
    if (!mcp_schema_fits(fit_find_schema(x), mcp_get(sent.params, "arguments"),
                         mcp_get(x->in.params, "arguments"), &argument)) {
        x->misfit = arena_strdup(a, argument.n <= ARGUMENT_BYTES_MAX ? argument : SLICE(""));
    }
    mcp_message_deinit(&sent);
}

static void fit_on_checked(void *owner)
{
    struct mcp_exchange *x = owner;

    mcp_query_end(x->legs);
    if (x->misfit == NULL) {
        req_resume(x->req, STEP_NEXT);
        return;
    }
    metric_inc(METRIC_guard_blocked_total);
    req_resume(x->req, req_fail(x->req, 403, "guardrail_blocked",
                                "A guardrail blocked the request: it would have to replace the "
                                "argument %s with a value that would not fit the tool's schema.",
                                x->misfit));
}

static void fit_on_listed(struct mcp_leg *leg)
{
    struct mcp_exchange *x = leg->x;
    const struct borrow w = {.bytes = leg->query->bytes + x->in.text.n,
                             .run = fit_check,
                             .done = fit_on_checked,
                             .owner = x};

    if (borrow_run(x->req, &w)) {
        fit_on_checked(x);
    }
}

enum step_result mcp_fit_call(struct mcp_exchange *x)
{
    if (x->purpose != MCP_FOR_TOOL || x->n_legs != 1 || x->logs_in ||
        !guardrails_data_has_changed(x->guard)) {
        return STEP_NEXT;
    }
    mcp_query_start(x->legs,
                    &(struct mcp_question){.message = mcp_list_request(x, SLICE("tools/list")),
                                           .member = "tools",
                                           .remembers = SLICE("tools/list"),
                                           .wait = MCP_WAIT_LONG,
                                           .done = fit_on_listed});
    return STEP_WAIT;
}
