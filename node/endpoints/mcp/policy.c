#include "node/endpoints/mcp/policy.h"

#include "base/crypto.h"
#include "node/endpoints/mcp/link.h"
#include "node/mcp/arguments.h"

#define VIOLATION_BYTES_MAX 4096
#define AUDIENCE_BYTES      16
#define AUDIENCE_TEXT_MAX   (16u << 20) /* More than any request has in headers. */

/* --- access --- */

enum mcp_access mcp_policy_access(const struct mcp_exchange *x, const struct view *v,
                                  const struct view_key *k, struct slice server, struct slice tool)
{
    const enum mcp_access granted = mcp_key_access(v, k, server, tool);
    const struct spec_toolset *set;
    enum mcp_access selected;

    if (!x->is_toolset) {
        return granted;
    }
    set = view_mcp_toolset(v, x->endpoint);
    selected = set != NULL ? mcp_patterns_access(&set->tools, server, tool) : MCP_ACCESS_NONE;
    return selected < granted ? selected : granted;
}

bool mcp_policy_needs_exact_name(const struct mcp_exchange *x, const struct view_mcp_server *s)
{
    return s->spec.n_rules > 0 || mcp_patterns_exclude(&s->spec.tools) ||
           mcp_key_excludes(x->req->view, x->req->caller.key);
}

/* --- rules on arguments --- */

static bool policy_binds(const struct spec_mcp_rule *rule, struct slice team)
{
    return !rule->teams.given || slice_is_among(team, rule->teams.of, rule->teams.n);
}

void mcp_policy_check_arguments(void *exchange, struct arena *a)
{
    struct mcp_exchange *x = exchange;
    const struct spec_mcp_server *s = &x->legs->link.server->spec;
    enum mcp_argument_fault fault = MCP_ARGUMENT_OK;
    struct buf text;

    for (size_t i = 0; i < s->n_rules && fault == MCP_ARGUMENT_OK; i++) {
        const struct spec_mcp_rule *rule = &s->rules[i];
        if (!slice_glob(rule->tool, x->subject) ||
            !policy_binds(rule, x->req->caller.key->spec.team)) {
            continue;
        }
        fault = mcp_arguments_check(rule, mcp_get(x->in.params, "arguments"));
        if (fault != MCP_ARGUMENT_OK) {
            buf_init(&text, VIOLATION_BYTES_MAX);
            mcp_arguments_explain(rule, fault, &text);
            x->violation = arena_strdup(a, buf_slice(&text));
            buf_deinit(&text);
        }
    }
}

/* --- what a server learns of its caller --- */

static void policy_add_fact(struct headers *h, const char *name, struct slice value,
                            struct arena *a)
{
    if (value.n > 0) {
        headers_add_static(h, slice_str(name), mcp_header_encode(value, a));
    }
}

/* The client's own x-quorate-user proves nothing, so it is never passed on. */
static void policy_add_identity(const struct req *r, struct headers *h)
{
    const struct view_team *team = view_team_find(r->view, r->caller.key);
    struct mcp_login_id id = {.server = SLICE("")};

    policy_add_fact(h, "x-quorate-key", r->caller.key->id, r->arena);
    policy_add_fact(h, "x-quorate-team", r->caller.key->spec.team, r->arena);
    policy_add_fact(h, "x-quorate-org", team != NULL ? team->org : SLICE(""), r->arena);
    if (mcp_link_user(r, &id)) {
        policy_add_fact(h, "x-quorate-user", id.user, r->arena);
        /* A team's admin can give a key any user, so that name counts only within the team. */
        policy_add_fact(h, "x-quorate-user-source",
                        slice_eq(id.realm, SLICE(MCP_REALM_SSO)) ? SLICE("sso") : SLICE("key"),
                        r->arena);
    }
}

static struct slice policy_digest(const struct headers *h, struct arena *a)
{
    char *hex = arena_alloc(a, 2 * AUDIENCE_BYTES + 1);
    uint8_t hash[SHA256_BYTES];
    struct buf text;

    buf_init(&text, AUDIENCE_TEXT_MAX);
    buf_add_u8(&text, '\n');
    for (size_t i = 0; i < h->n; i++) {
        buf_printf(&text, "%.*s:%.*s\n", SLICE_FMT(h->v[i].name), SLICE_FMT(h->v[i].value));
    }
    crypto_sha256(buf_slice(&text), hash);
    buf_deinit(&text);
    hex_encode(hash, AUDIENCE_BYTES, hex);
    return slice_of(hex, 2 * AUDIENCE_BYTES);
}

void mcp_policy_introduce(const struct mcp_exchange *x, struct mcp_link *link)
{
    const struct spec_mcp_server *s = &link->server->spec;
    const struct req *r = x->req;
    const struct headers *from;
    struct headers *h;

    if (!s->forward_identity && s->forward_headers.n == 0) {
        return;
    }
    from = &exchange_request(r->exchange)->headers;
    h = arena_alloc(r->arena, sizeof *h);
    headers_init(h, r->arena);
    if (s->forward_identity) {
        policy_add_identity(r, h);
    }
    for (size_t i = 0; i < from->n; i++) {
        bool chosen = false;
        for (size_t k = 0; k < s->forward_headers.n && !chosen; k++) {
            chosen = slice_ieq(from->v[i].name, s->forward_headers.of[k]);
        }
        if (chosen) {
            headers_add(h, from->v[i].name, from->v[i].value);
        }
    }
    link->caller = h;
    link->audience = policy_digest(h, r->arena);
}

/* --- refusals --- */

bool mcp_policy_wants_results(const struct mcp_exchange *x)
{
    const struct req *r = x->req;
    const struct view_mcp_server *s;

    if (x->n_legs > 0) {
        return x->legs->link.server->spec.refusals == SPEC_REFUSALS_RESULT;
    }
    /* The gateway's own tools have no definition, and share their session with the servers. */
    for (size_t at = 0; mcp_is_prefixed(x) && (s = view_mcp_next(r->view, &at)) != NULL;) {
        if (s->spec.refusals == SPEC_REFUSALS_RESULT &&
            mcp_policy_access(x, r->view, r->caller.key, s->link.name, SLICE("")) !=
                MCP_ACCESS_NONE) {
            return true;
        }
    }
    return false;
}

bool mcp_policy_softens(const struct mcp_exchange *x, int status)
{
    return (status == 403 || status == 429 || status >= 500) && mcp_takes_tool_result(x) &&
           mcp_policy_wants_results(x);
}
