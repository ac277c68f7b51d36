/* POST prompts/NAME[@VERSION]/try relays to the gateway's /v1/prompts/NAME/completions, because the
 * dashboard may connect only to the admin listener. The key in x-api-key is charged, and its
 * budgets and guardrails apply. */
#include <stdio.h>

#include "base/clock.h"
#include "node/admin/api/api_i.h"
#include "node/http/server/subrequest.h"

static void playground_on_response(void *owner, int status, struct slice answer)
{
    struct call *c = owner;

    c->inner = NULL;
    if (status == 0) {
        call_refuse(c, 502, "upstream_error", "The response was interrupted. Try again.");
        return;
    }
    buf_add_slice(&c->out, answer);
    call_reply(c, status == 401 ? 403 : status); /* Here, 401 would mean an expired login. */
}

static struct slice playground_key(const struct call *c)
{
    return headers_get(&exchange_request(c->exchange)->headers, "x-api-key");
}

static void playground_send(struct call *c)
{
    const char *path =
        arena_printf(&c->arena, "/v1/prompts/%.*s/completions", SLICE_FMT(c->wanted));
    struct headers h;

    if (c->api->cfg.is_draining(c->api->cfg.arg)) {
        call_refuse(c, 503, "draining", "This node is shutting down. Retry on another node.");
        return;
    }
    headers_init(&h, &c->arena);
    headers_add(&h, SLICE("x-api-key"), playground_key(c));
    headers_add_str(&h, "content-type", "application/json");
    headers_add_str(&h, "x-quorate-include-cost", "1");
    c->inner = subrequest_forward(c->api->cfg.gateway, c->exchange, slice_str(path), &h,
                                  buf_slice(&c->body), playground_on_response, c);
}

/* Raft loop. A key resolves a name to its own team's prompt, which may differ from the one being
 * tried, so that case is rejected. The gateway reports all other errors. */
static void playground_check(struct call *c)
{
    struct slice name = slice_of(c->wanted.p, slice_find(c->wanted, '@'));
    const struct view *v = gov_newest(c->api->cfg.gov);
    struct key_memo *memo = key_memo_new();
    const struct view_prompt *p = NULL;
    const struct view_key *k;
    struct resource r;

    if (v != NULL && view_key_check(v, memo, slice_str(c->key_text), clock_wall_ms(clock_system()),
                                    &k) == KEY_OK) {
        p = view_prompt_find(v, k, name);
    }
    key_memo_free(memo);
    if (p != NULL && !slice_eq(p->name, name) && subtree_shows(c, KIND_PROMPT, name) &&
        fsm_get(consensus_fsm(c->api->cfg.consensus), KIND_PROMPT, name, &r)) {
        call_error(c, 409, "conflict",
                   "For this key, the name %.*s refers to the prompt %.*s. Use another key.",
                   SLICE_FMT(name), SLICE_FMT(p->name));
        return;
    }
    call_stream(c, playground_send);
}

void playground_try(struct call *c, struct slice name)
{
    struct slice key = playground_key(c);

    if (key.n == 0 || c->body.n == 0 || slice_find(name, '/') < name.n) {
        call_refuse(c, 400, "invalid_request",
                    "Expected a prompt's name, a key in x-api-key and {\"variables\": {...}}.");
        return;
    }
    c->wanted = arena_slice(&c->arena, name);
    (void)snprintf(c->key_text, sizeof c->key_text, "%.*s", SLICE_FMT(key));
    call_to_raft(c, playground_check, false);
}
