#include "node/mcp/login/host.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/text/percent.h"
#include "node/llm/credentials/credential.h"
#include "raft/cluster/propose.h"
#include "raft/state/fsm_mcp.h"

#define BARRIER_MS 1500

/* --- work --- */

void mcp_work_init(struct mcp_work *w, struct mcp_host *host, struct view *view,
                   const struct view_mcp_server *server)
{
    *w = (struct mcp_work){.host = host, .view = view_ref(view), .server = server};
    arena_init(&w->arena, NULL);
    host->hold(host->arg, true);
}

void mcp_work_deinit(struct mcp_work *w)
{
    arena_deinit(&w->arena);
    view_unref(w->view);
    w->host->hold(w->host->arg, false);
}

struct mcp_login_id mcp_work_copy_id(struct mcp_work *w, const struct mcp_login_id *id)
{
    return (struct mcp_login_id){arena_slice(&w->arena, id->realm),
                                 arena_slice(&w->arena, id->user),
                                 arena_slice(&w->arena, id->server)};
}

/* --- requests --- */

struct post *mcp_work_post(struct mcp_work *w, const char *method, struct slice url,
                           void (*done)(struct post *p))
{
    const struct slice base = slice_of(url.p, slice_find(url, '?'));
    struct post *p = post_new(&w->host->poster, done, w);
    struct errmsg err;

    (void)url_parse(base, &p->url, &err); /* Without a host, the request fails. */
    /* A final slash matters to some servers, and url_parse() drops it. */
    p->rest = arena_printf(&p->arena, "%s%.*s",
                           slice_ends(base, SLICE("/")) || p->url.path[0] == 0 ? "/" : "",
                           (int)(url.n - base.n), url.p + base.n);
    p->method = method;
    p->tls = p->url.https && w->server->link.tls != NULL ? tls_ctx_ref(w->server->link.tls) : NULL;
    p->allow_private = w->server->spec.allow_private;
    p->total_ms = MCP_HOST_REQUEST_MS;
    p->keeps = true;
    headers_add_str(&p->headers, "accept", "application/json");
    return p;
}

void mcp_work_send(struct mcp_work *w, struct post *p)
{
    post_send(p, w->host->poster.back);
}

/* A configured client's secret is read at each use, so that it can be replaced. */
static struct slice work_secret(struct mcp_work *w, const struct mcp_client *client)
{
    const struct view_provider *link = &w->server->link;
    struct cred_grant grant = {.token = client->secret};

    if (!client->is_registered && link->n_passes > 0 &&
        !credential_get(link->passes[0], loop_wall_ms(w->host->loop), &w->arena, &grant)) {
        return SLICE("");
    }
    return grant.token;
}

void mcp_work_send_form(struct mcp_work *w, const struct mcp_client *client, struct slice url,
                        struct buf *form, void (*done)(struct post *p))
{
    const struct cred_source basic = {.id = client->id, .secret = work_secret(w, client)};
    struct post *p = mcp_work_post(w, "POST", url, done);

    if (basic.secret.n > 0 && !client->secret_in_form) {
        cred_oauth_add_basic(&basic, &p->arena, &p->headers);
    } else {
        percent_add_param(form, "client_id", client->id);
    }
    if (basic.secret.n > 0 && client->secret_in_form) {
        percent_add_param(form, "client_secret", basic.secret);
    }
    headers_add_str(&p->headers, "content-type", "application/x-www-form-urlencoded");
    p->body = arena_slice(&p->arena, buf_slice(form));
    mem_wipe(form->p, form->n);
    buf_deinit(form);
    mcp_work_send(w, p);
}

int mcp_work_read_tokens(struct mcp_work *w, struct post *p, struct mcp_tokens *t,
                         struct errmsg *err)
{
    int rv = Q_EREFUSED;

    if (p->status == 0) {
        errmsg_set(err, "its authorization server did not respond (%s)", p->why);
    } else {
        rv = mcp_oauth_read_tokens(p->status, buf_slice(&p->answer), loop_wall_ms(w->host->loop),
                                   &w->arena, t, err);
    }
    post_free(p);
    return rv;
}

/* --- transactions --- */

void mcp_txn_init(struct mcp_txn *t, struct mcp_host *host)
{
    *t = (struct mcp_txn){.host = host, .who = SLICE("")};
    buf_init(&t->changes, CMD_MCP_LOGIN_BYTES_MAX);
}

void mcp_txn_deinit(struct mcp_txn *t)
{
    buf_deinit(&t->changes);
}

static void txn_on_worker(struct letter *l)
{
    struct mcp_txn *t = CONTAINER_OF(l, struct mcp_txn, letter);

    t->done(t);
}

static void txn_finish(struct mcp_txn *t, int status)
{
    t->status = status;
    t->letter.deliver = txn_on_worker;
    mailbox_send(t->host->poster.back, &t->letter);
}

static void txn_on_committed(struct submit *s)
{
    struct mcp_txn *t = CONTAINER_OF(s, struct mcp_txn, submit);

    t->n_deleted = s->result.revision;
    txn_finish(t, s->result.status);
}

static void txn_run(struct mcp_txn *t, int status)
{
    struct consensus *k = t->host->consensus;
    struct cmd cmd = {.type = CMD_MCP_LOGIN, .who = t->who, .team = t->who_team};

    t->now_ms = (int64_t)consensus_now_ledger_ms(k);
    if (t->read != NULL) {
        t->sessions = fsm_mcp_sessions(consensus_fsm(k));
        t->read(t, fsm_mcp_logins(consensus_fsm(k)));
    }
    if (t->changes.n == 0) {
        txn_finish(t, status);
        return;
    }
    cmd.by = t->by;
    cmd.mcp_login = buf_slice(&t->changes);
    t->submit = (struct submit){.needs_leader = true, .cb = txn_on_committed};
    propose(k, &t->submit, &cmd, PROPOSE_NUMBERED);
}

static void txn_on_barrier(struct barrier *b, int status)
{
    txn_run(CONTAINER_OF(b, struct mcp_txn, barrier), status);
}

static void txn_on_raft(struct letter *l)
{
    struct mcp_txn *t = CONTAINER_OF(l, struct mcp_txn, letter);

    if (t->read != NULL && t->is_linearizable) {
        t->barrier = (struct barrier){.cb = txn_on_barrier, .deadline_ms = t->deadline_ms};
        consensus_barrier(t->host->consensus, &t->barrier);
    } else {
        txn_run(t, 0);
    }
}

static void txn_start(struct mcp_txn *t, void (*done)(struct mcp_txn *t))
{
    t->done = done;
    t->deadline_ms = loop_now_ms(t->host->loop) + BARRIER_MS;
    t->letter.deliver = txn_on_raft;
    mailbox_send(t->host->raft_mailbox, &t->letter);
}

void mcp_txn_read(struct mcp_txn *t, void (*read)(struct mcp_txn *t, const struct table *logins),
                  void (*done)(struct mcp_txn *t))
{
    t->read = read;
    buf_clear(&t->changes);
    txn_start(t, done);
}

static bool txn_has_changed(struct waitlist_entry *e)
{
    const struct mcp_txn *t = CONTAINER_OF(e, struct mcp_txn, wait);
    struct mcp_login now;

    return !mcp_logins_get(fsm_mcp_logins(consensus_fsm(t->host->consensus)), &t->seen->id, &now) ||
           now.version != t->seen->version || now.claim != t->seen->claim ||
           now.claim_until_ms != t->seen->claim_until_ms;
}

static void txn_on_changed(struct waitlist_entry *e, bool has_changed)
{
    (void)has_changed;
    txn_run(CONTAINER_OF(e, struct mcp_txn, wait), 0);
}

static void txn_await_on_raft(struct letter *l)
{
    struct mcp_txn *t = CONTAINER_OF(l, struct mcp_txn, letter);

    waitlist_add(t->host->waits, &t->wait, t->deadline_ms, txn_has_changed, txn_on_changed);
}

void mcp_txn_await(struct mcp_txn *t, const struct mcp_login *seen, uint64_t wait_ms,
                   void (*read)(struct mcp_txn *t, const struct table *logins),
                   void (*done)(struct mcp_txn *t))
{
    buf_clear(&t->changes);
    t->seen = seen;
    t->read = read;
    t->done = done;
    t->deadline_ms = loop_now_ms(t->host->loop) + wait_ms;
    t->letter.deliver = txn_await_on_raft;
    mailbox_send(t->host->raft_mailbox, &t->letter);
}

void mcp_txn_abandon(struct mcp_txn *t)
{
    waitlist_abandon(t->host->waits, &t->wait);
}

void mcp_txn_commit(struct mcp_txn *t, void (*done)(struct mcp_txn *t))
{
    t->read = NULL;
    txn_start(t, done);
}

void mcp_txn_change(struct mcp_txn *t, const struct mcp_login_change *c,
                    void (*done)(struct mcp_txn *t))
{
    buf_clear(&t->changes);
    mcp_logins_encode(c, &t->changes);
    mcp_txn_commit(t, done);
}
