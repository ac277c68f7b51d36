#include "node/endpoints/mcp/link.h"

#include "base/check.h"
#include "node/gov/view/people/view_people.h"
#include "node/gov/view/people/view_personal.h"

#define LINK_PURPOSE "mcp login link"
#define LINK_MS      3600000

bool mcp_link_user_of_key(const struct view *v, const struct view_key *k, struct arena *a,
                          struct mcp_login_id *ret)
{
    ret->realm = mcp_logins_key_realm(k->spec.team, arena_alloc(a, MCP_REALM_BYTES_MAX));
    ret->user = view_personal_user(k);
    return ret->user.n > 0 && mcp_logins_id_fits(ret) &&
           view_people_key_speaks_for(v, k, ret->user);
}

bool mcp_link_user(const struct req *r, struct mcp_login_id *ret)
{
    if (r->caller.subject.n == 0 ||
        view_personal_is_unconfirmed(r->caller.key, r->caller.subject)) {
        return mcp_link_user_of_key(r->view, r->caller.key, r->arena, ret);
    }
    ret->realm = SLICE(MCP_REALM_SSO);
    ret->user = r->caller.subject;
    view_people_find_mcp_login(r->view, r->arena, ret);
    return mcp_logins_id_fits(ret);
}

const char *mcp_link_url(const struct req *r, const struct mcp_login_id *id)
{
    const struct oauth_sealer by = {.key = view_mcp_key(r->view),
                                    .now_ms = loop_cluster_ms(r->worker->loop),
                                    .clock = clock_system()};
    const struct slice fields[] = {id->realm, id->user, id->server};
    const struct slice ticket =
        oauth_seal(&by, LINK_PURPOSE, by.now_ms + LINK_MS, fields, ARRAY_LEN(fields), r->arena);

    return arena_printf(r->arena, "%s" MCP_LINK_START "?ticket=%.*s", r->worker->public_url,
                        SLICE_FMT(ticket));
}

int mcp_link_open(const struct view *v, struct slice ticket, int64_t now_ms, struct arena *a,
                  struct mcp_login_id *ret)
{
    const struct oauth_sealer by = {
        .key = view_mcp_key(v), .now_ms = now_ms, .clock = clock_system()};
    struct slice fields[3];
    const int rv = oauth_open(&by, LINK_PURPOSE, ticket, fields, ARRAY_LEN(fields), a);

    if (rv == 0) {
        *ret = (struct mcp_login_id){fields[0], fields[1], fields[2]};
    }
    return rv;
}
