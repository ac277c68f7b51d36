/* POST prompts/NAME[@VERSION]/try: the gateway's /v1/prompts/NAME/completions for the page, which
 * may talk to this listener alone. The key in x-api-key pays; its budgets and guardrails hold. */
#include "node/api/api_i.h"
#include "node/serve/inner.h"

static void playground_answered(void *owner, int status, struct slice answer)
{
    struct call *c = owner;

    c->inner = NULL;
    if (status == 0) {
        call_refuse(c, 502, "upstream_error", "The answer broke off.");
        return;
    }
    buf_add_slice(&c->out, answer);
    call_reply(c, status == 401 ? 403 : status); /* Here 401 means that the login is over. */
}

void playground_try(struct call *c, struct slice name)
{
    struct slice key = headers_get(&exchange_request(c->exchange)->headers, "x-api-key");
    const char *path = arena_printf(&c->arena, "/v1/prompts/%.*s/completions", SLICE_FMT(name));
    struct headers h;

    if (key.n == 0 || c->body.n == 0 || slice_find(name, '/') < name.n) {
        call_refuse(c, 400, "invalid_request",
                    "Expected a prompt's name, a key in x-api-key and {\"variables\": {...}}.");
        return;
    }
    if (c->api->cfg.is_draining(c->api->cfg.arg)) {
        call_refuse(c, 503, "draining", "This node is stopping.");
        return;
    }
    headers_init(&h, &c->arena);
    headers_add(&h, SLICE("x-api-key"), key);
    headers_add_str(&h, "content-type", "application/json");
    headers_add_str(&h, "x-quorate-include-cost", "1");
    c->inner = inner_relay(c->api->cfg.gateway, c->exchange, slice_str(path), &h,
                           buf_slice(&c->body), playground_answered, c);
}
