/* /v1/quorate/mcp-logins: users list and end their own logins at MCP servers. */
#include "base/clock.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "node/endpoints/mcp/link.h"
#include "node/gov/view/people/view_people.h"
#include "node/mcp/login/logout.h"
#include "node/mcp/tools.h"

#define LOGINS_BYTES_MAX (16u << 20)

/* It outlives a request whose client has left. */
struct logins_call {
    struct req *req; /* NULL by then. */
    struct mcp_work work;
    struct mcp_txn txn;
    struct mcp_login_id id;
    struct strmap found; /* A server's name -> struct mcp_login. */
};

static void logins_end(struct logins_call *c, int status,
                       void (*write)(struct logins_call *c, struct jsonw *w))
{
    struct req *r = c->req;
    struct headers h;
    struct jsonw w;
    struct buf out;

    if (r != NULL && status != 0) {
        req_resume(r, req_fail(r, 503, "overloaded", "The cluster has no quorum. Retry later."));
    } else if (r != NULL) {
        buf_init(&out, LOGINS_BYTES_MAX);
        jsonw_init(&w, &out);
        jsonw_obj(&w);
        write(c, &w);
        jsonw_obj_end(&w);
        headers_init(&h, r->arena);
        headers_add_static(&h, SLICE("cache-control"), SLICE("no-store"));
        req_resume(r, req_respond_json(r, 200, &h, &out));
    }
    strmap_deinit(&c->found);
    mcp_txn_deinit(&c->txn);
    mcp_work_deinit(&c->work);
    mem_free(c);
}

/* --- GET --- */

static void logins_on_raft(struct mcp_txn *t, const struct table *logins)
{
    struct logins_call *c = CONTAINER_OF(t, struct logins_call, txn);
    const struct view_mcp_server *s;

    for (size_t i = 0; (s = view_mcp_next(c->work.view, &i)) != NULL;) {
        struct mcp_login_id id = {c->id.realm, c->id.user, s->link.name};
        struct mcp_login at, *copy;

        view_people_find_mcp_login(c->work.view, &c->work.arena, &id);
        if (!mcp_logins_get(logins, &id, &at)) {
            continue;
        }
        copy = arena_dup(&c->work.arena, &at, sizeof at);
        copy->id = mcp_work_copy_id(&c->work, &at.id);
        copy->sealed = arena_slice(&c->work.arena, at.sealed);
        (void)strmap_put(&c->found, copy->id.server, copy);
    }
}

static void logins_write_one(struct logins_call *c, const struct view_mcp_server *s,
                             struct jsonw *w)
{
    const struct req *r = c->req;
    const struct mcp_login *l = strmap_get(&c->found, s->link.name);
    const struct mcp_login_id id = {c->id.realm, l != NULL ? l->id.user : c->id.user, s->link.name};
    const bool may_use =
        s->spec.user_oauth.enabled &&
        mcp_key_access(r->view, r->caller.key, s->link.name, SLICE("")) != MCP_ACCESS_NONE;
    struct mcp_tokens t;
    const bool is_current = l != NULL &&
                            mcp_oauth_open_for(&s->spec, view_mcp_key(r->view), l, r->arena, &t) &&
                            (t.refresh.n > 0 || loop_wall_ms(r->worker->loop) < t.expires_ms);

    if (!may_use && (l == NULL || r->caller.key->child != NULL)) {
        return;
    }
    jsonw_obj(w);
    jsonw_kslice(w, "server", s->link.name);
    jsonw_kbool(w, "logged_in", is_current);
    if (is_current) {
        jsonw_kslice(w, "scope", t.scope);
        mcp_oauth_write_times(l, w);
    }
    if (may_use) {
        jsonw_kstr(w, "login_url", mcp_link_url(r, &id));
    }
    jsonw_obj_end(w);
}

static void logins_write_list(struct logins_call *c, struct jsonw *w)
{
    const struct view_mcp_server *s;

    jsonw_kstr(w, "object", "list");
    jsonw_kslice(w, "user", c->id.user);
    jsonw_key(w, "data");
    jsonw_arr(w);
    for (size_t at = 0; (s = view_mcp_next(c->work.view, &at)) != NULL;) {
        logins_write_one(c, s, w);
    }
    jsonw_arr_end(w);
}

static void logins_on_read(struct mcp_txn *t)
{
    logins_end(CONTAINER_OF(t, struct logins_call, txn), 0, logins_write_list);
}

/* --- DELETE --- */

static void logins_write_deleted(struct logins_call *c, struct jsonw *w)
{
    jsonw_kslice(w, "server", c->id.server);
    jsonw_kbool(w, "deleted", c->txn.n_deleted > 0);
}

static void logins_on_deleted(void *owner, int status, uint64_t n_deleted)
{
    struct logins_call *c = owner;

    c->txn.n_deleted = n_deleted;
    logins_end(c, status, logins_write_deleted);
}

/* --- the handler --- */

static enum step_result logins_run(struct req *r)
{
    struct mcp_login_id id = {.server = percent_decode(r->arena, r->params[0])};
    struct logins_call *c;

    if (id.server.n > 0 && view_mcp_find(r->view, id.server) == NULL) {
        return req_fail(r, 404, "not_found", "MCP server %.*s not found.", SLICE_FMT(r->params[0]));
    }
    if (!mcp_link_user(r, &id)) {
        return req_fail(r, 403, "not_allowed",
                        "This key has no user. Use single sign-on, or a key with `user` or "
                        "`pin.user`.");
    }
    if (id.server.n > 0 && r->caller.key->child != NULL) {
        return req_fail(r, 403, "not_allowed", "A child key cannot log its user out.");
    }
    c = r->ctx = mem_zalloc(sizeof *c);
    c->req = r;
    mcp_work_init(&c->work, r->worker->mcp_host, r->view, NULL);
    mcp_txn_init(&c->txn, r->worker->mcp_host);
    strmap_init(&c->found);
    c->id = mcp_work_copy_id(&c->work, &id);
    if (id.server.n > 0) {
        mcp_logout(c->work.host, r->view, &id, SLICE(""), SLICE(""), CMD_BY_SELF, logins_on_deleted,
                   c);
    } else {
        c->txn.is_linearizable = true;
        mcp_txn_read(&c->txn, logins_on_raft, logins_on_read);
    }
    return STEP_WAIT;
}

static void logins_cancel(struct req *r)
{
    ((struct logins_call *)r->ctx)->req = NULL;
}

const struct handler mcp_logins_handler = {.run = logins_run, .cancel = logins_cancel};
