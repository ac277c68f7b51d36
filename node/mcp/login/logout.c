#include "node/mcp/login/logout.h"

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/text/percent.h"
#include "node/llm/credentials/cred.h"

#define LOGOUT_PARALLEL_MAX 16

struct logout_queued {
    struct logout_queued *next;
    struct mcp_login login;
};

struct logout {
    struct mcp_work work;
    struct mcp_txn txn;
    struct mcp_login_id filter;
    struct mcp_login logins[MCP_LOGOUT_REVOKED_MAX];
    size_t n_logins, n_pending;
    struct logout_queued *queue; /* Deleted logins that wait for their turn. */
    void (*done)(void *owner, int status, uint64_t n_deleted);
    void *owner;
};

static void logout_release(struct logout *l)
{
    if (--l->n_pending == 0) {
        mcp_txn_deinit(&l->txn);
        mcp_work_deinit(&l->work);
        mem_free(l);
    }
}

static void logout_go_on(struct logout *l);

static void logout_on_revoked(struct post *p)
{
    struct logout *l = CONTAINER_OF(p->owner, struct logout, work);

    if (p->status < 200 || p->status >= 300) {
        LOG_WARN("an MCP login has ended, but its issuer did not revoke the token, which may stay "
                 "valid there",
                 LOG_STR("host", p->url.host), LOG_I64("status", p->status),
                 LOG_STR("why", p->why));
    }
    post_free(p);
    logout_go_on(l);
}

static void logout_revoke(struct logout *l, const struct mcp_login *login)
{
    struct mcp_work *w = &l->work;
    struct mcp_tokens t;
    struct buf form;

    w->server = view_mcp_find(w->view, login->id.server);
    /* Under other settings, the server's api_key may be the secret of another issuer. */
    if (w->server == NULL || !mcp_oauth_open(view_mcp_key(w->view), login, &w->arena, &t) ||
        t.client.revoke_url.n == 0 ||
        (!t.client.is_registered &&
         !slice_eq(t.client.setup, mcp_oauth_setup(&w->server->spec, &w->arena)))) {
        return;
    }
    buf_init(&form, 8 * MCP_OAUTH_TOKEN_BYTES_MAX);
    percent_add_param(&form, "token", t.refresh.n > 0 ? t.refresh : t.access);
    percent_add_param(&form, "token_type_hint",
                      t.refresh.n > 0 ? SLICE("refresh_token") : SLICE("access_token"));
    l->n_pending++;
    mcp_work_send_form(w, &t.client, t.client.revoke_url, &form, logout_on_revoked);
}

/* The caller is one of those that are pending, and ends here. */
static void logout_go_on(struct logout *l)
{
    for (; l->queue != NULL && l->n_pending <= LOGOUT_PARALLEL_MAX; l->queue = l->queue->next) {
        logout_revoke(l, &l->queue->login);
    }
    logout_release(l);
}

static void logout_on_raft(struct mcp_txn *t, const struct table *logins)
{
    struct logout *l = CONTAINER_OF(t, struct logout, txn);

    for (struct mcp_login at = {0};
         l->n_logins < MCP_LOGOUT_REVOKED_MAX && mcp_logins_next(logins, &l->filter, &at);) {
        l->logins[l->n_logins++] =
            (struct mcp_login){.id = mcp_work_copy_id(&l->work, &at.id),
                               .sealed = arena_slice(&l->work.arena, at.sealed)};
    }
    if (l->n_logins > 0) {
        mcp_logins_encode(&(struct mcp_login_change){.op = MCP_LOGIN_DELETE_ALL, .id = l->filter},
                          &t->changes);
    }
}

static void logout_on_deleted(struct mcp_txn *t)
{
    struct logout *l = CONTAINER_OF(t, struct logout, txn);

    for (size_t i = 0; t->status == 0 && i < l->n_logins; i++) {
        logout_revoke(l, &l->logins[i]);
    }
    l->done(l->owner, t->status, t->n_deleted);
    logout_release(l);
}

static struct logout *logout_new(struct mcp_host *host, struct view *view)
{
    struct logout *l = mem_zalloc(sizeof *l);

    mcp_work_init(&l->work, host, view, NULL);
    mcp_txn_init(&l->txn, host);
    l->n_pending = 1;
    return l;
}

static void logout_on_difference(void *arg, const struct table_rec *was, const struct table_rec *is)
{
    struct logout *l = arg;
    struct mcp_login login;

    if (is == NULL && mcp_logins_read(was, &login)) {
        const struct logout_queued queued = {l->queue,
                                             {.id = mcp_work_copy_id(&l->work, &login.id),
                                              .sealed = arena_slice(&l->work.arena, login.sealed)}};
        l->queue = arena_dup(&l->work.arena, &queued, sizeof queued);
    }
}

void mcp_logout_deleted(struct mcp_host *host, struct view *view, const struct table *was,
                        const struct table *is)
{
    struct logout *l = logout_new(host, view);
    struct table_diff *diff = table_diff_new(was, is);
    size_t steps = SIZE_MAX;

    (void)table_diff_some(diff, &steps, logout_on_difference, l);
    table_diff_free(diff);
    logout_go_on(l);
}

void mcp_logout(struct mcp_host *host, struct view *view, const struct mcp_login_id *filter,
                struct slice who, struct slice who_team, enum cmd_by by,
                void (*done)(void *owner, int status, uint64_t n_deleted), void *owner)
{
    struct logout *l = logout_new(host, view);

    l->filter = mcp_work_copy_id(&l->work, filter);
    l->done = done;
    l->owner = owner;
    l->txn.who = arena_slice(&l->work.arena, who);
    l->txn.who_team = arena_slice(&l->work.arena, who_team);
    l->txn.by = by;
    l->txn.is_linearizable = true;
    mcp_txn_read(&l->txn, logout_on_raft, logout_on_deleted);
}
