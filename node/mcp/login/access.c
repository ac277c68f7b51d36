#include "node/mcp/login/access.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/text/percent.h"
#include "node/llm/credentials/cred.h"

#define WAIT_MS        (2 * MCP_LOGIN_CLAIM_MS)
#define STORE_RETRY_MS 250
#define STORE_MS       30000
/* Another refresh does not help if the server rejects a token this new. */
#define FRESH_MS 2000

struct mcp_access_job {
    struct mcp_work work;
    struct mcp_access_request q;
    struct mcp_txn txn;
    struct timer timer;
    bool has_refreshed;
    uint64_t until_ms, claimed_ms;

    bool found;
    struct mcp_login login; /* Its `sealed` is in the buffer. */
    struct buf sealed;
    uint64_t opened; /* The version that `tokens` has. */
    struct mcp_tokens tokens;
    struct mcp_login_change change;
    struct errmsg err;
};

static struct mcp_access_job *job_of(struct mcp_txn *t)
{
    return CONTAINER_OF(t, struct mcp_access_job, txn);
}

static void access_tell(struct mcp_access_job *j, int status)
{
    void (*done)(void *, const struct mcp_access_result *) = j->q.done;

    j->q.done = NULL;
    if (done != NULL) {
        done(j->q.owner,
             &(struct mcp_access_result){status, j->tokens.access, j->login.version, j->err.text});
    }
}

static void access_finish(struct mcp_access_job *j, int status)
{
    access_tell(j, status);
    timer_stop(&j->timer);
    buf_deinit(&j->sealed);
    mcp_txn_deinit(&j->txn);
    mcp_work_deinit(&j->work);
    mem_free(j);
}

/* A token that is due for a refresh still works until it expires. */
static bool access_is_valid(const struct mcp_access_job *j)
{
    return j->login.version != j->q.rejected &&
           loop_wall_ms(j->work.host->loop) < j->tokens.expires_ms;
}

static void access_give_up(struct mcp_access_job *j)
{
    access_finish(j, access_is_valid(j) ? 0 : Q_EAGAIN);
}

static void access_change(struct mcp_access_job *j, enum mcp_login_op op,
                          void (*done)(struct mcp_txn *t))
{
    j->change.op = op;
    j->change.version = j->login.version;
    mcp_txn_change(&j->txn, &j->change, done);
}

static void access_read(struct mcp_access_job *j);
static void access_await(struct mcp_access_job *j, uint64_t wait_ms);

/* --- refreshing --- */

static void access_on_stored(struct mcp_txn *t)
{
    struct mcp_access_job *j = job_of(t);

    if (t->status == 0 || t->status == Q_ECONFLICT) {
        access_read(j);
        return;
    }
    access_tell(j, 0);
    if (loop_now_ms(j->work.host->loop) < j->claimed_ms + STORE_MS) {
        timer_start(&j->timer, STORE_RETRY_MS);
    } else {
        access_finish(j, 0);
    }
}

static void access_store(struct mcp_access_job *j)
{
    access_change(j, MCP_LOGIN_REFRESH, access_on_stored);
}

/* After a conflict, the user has logged in again, or a slow node has stored newer tokens. */
static void access_on_deleted(struct mcp_txn *t)
{
    if (t->status == Q_ECONFLICT) {
        access_read(job_of(t));
    } else {
        access_finish(job_of(t), Q_EPERM);
    }
}

static void access_on_released(struct mcp_txn *t)
{
    access_give_up(job_of(t));
}

static void access_on_refreshed(struct post *p)
{
    struct mcp_access_job *j = CONTAINER_OF(p->owner, struct mcp_access_job, work);
    const int rv = mcp_work_read_tokens(&j->work, p, &j->tokens, &j->err);

    metric_inc(rv == 0 ? METRIC_mcp_login_refreshes_total
                       : METRIC_mcp_login_refresh_failures_total);
    if (rv == 0) {
        j->has_refreshed = true;
        j->change.sealed =
            mcp_oauth_seal(view_mcp_key(j->work.view), &j->q.id, &j->tokens, &j->work.arena);
        access_store(j);
    } else if (rv == Q_EPERM) {
        access_change(j, MCP_LOGIN_DELETE, access_on_deleted);
    } else if (access_is_valid(j)) {
        access_finish(j, 0); /* The claim stays, and so delays the next try. */
    } else {
        access_change(j, MCP_LOGIN_RELEASE, access_on_released);
    }
}

static void access_on_claimed(struct mcp_txn *t)
{
    struct mcp_access_job *j = job_of(t);
    const struct mcp_client *client = &j->tokens.client;
    const bool is_late =
        loop_now_ms(j->work.host->loop) + MCP_HOST_REQUEST_MS >= j->claimed_ms + MCP_LOGIN_CLAIM_MS;
    struct buf form;

    if (t->status == Q_EBUSY || t->status == Q_ECONFLICT || (t->status == 0 && is_late)) {
        access_await(j, STORE_RETRY_MS); /* The login has changed, unless clocks disagree. */
        return;
    }
    if (t->status != 0) {
        errmsg_set(&j->err, "the user's token cannot be refreshed without a quorum");
        access_give_up(j);
        return;
    }
    buf_init(&form, 8 * MCP_OAUTH_TOKEN_BYTES_MAX);
    percent_add_param(&form, "grant_type", SLICE("refresh_token"));
    percent_add_param(&form, "refresh_token", j->tokens.refresh);
    if (client->resource.n > 0) {
        percent_add_param(&form, "resource", client->resource);
    }
    mcp_work_send_form(&j->work, client, client->token_url, &form, access_on_refreshed);
}

static void access_refresh(struct mcp_access_job *j)
{
    const uint64_t now_ms = loop_now_ms(j->work.host->loop);
    const bool is_claimed =
        j->login.claim != j->change.claim && j->login.claim_until_ms > j->txn.now_ms;

    if (j->q.done == NULL || now_ms >= j->until_ms || (is_claimed && access_is_valid(j))) {
        errmsg_set(&j->err, "the user's token is still being refreshed");
        access_give_up(j);
    } else if (is_claimed) {
        access_await(
            j, (uint64_t)i128_min(j->login.claim_until_ms - j->txn.now_ms, j->until_ms - now_ms));
    } else {
        j->claimed_ms = now_ms;
        access_change(j, MCP_LOGIN_CLAIM, access_on_claimed);
    }
}

/* --- reading --- */

static void access_on_raft(struct mcp_txn *t, const struct table *logins)
{
    struct mcp_access_job *j = job_of(t);

    j->found = mcp_logins_get(logins, &j->q.id, &j->login);
    buf_clear(&j->sealed);
    buf_add_slice(&j->sealed, j->found ? j->login.sealed : SLICE(""));
    j->login.id = j->q.id;
    j->login.sealed = buf_slice(&j->sealed);
}

static bool access_open(struct mcp_access_job *j)
{
    struct mcp_work *w = &j->work;

    if (j->found && j->opened != j->login.version &&
        mcp_oauth_open_for(&w->server->spec, view_mcp_key(w->view), &j->login, &w->arena,
                           &j->tokens)) {
        j->opened = j->login.version;
    }
    return j->found && j->opened == j->login.version;
}

static void access_on_read(struct mcp_txn *t)
{
    struct mcp_access_job *j = job_of(t);
    const bool exists = access_open(j), is_valid = exists && access_is_valid(j);
    const bool can_refresh =
        exists && j->tokens.refresh.n > 0 && !j->has_refreshed &&
        (j->login.version != j->q.rejected || j->login.refreshed_ms + FRESH_MS < t->now_ms);

    if (is_valid && (!can_refresh || loop_wall_ms(j->work.host->loop) < j->tokens.renew_ms)) {
        access_finish(j, 0);
    } else if (can_refresh) {
        access_refresh(j);
    } else if (!t->is_linearizable) { /* The user may just have logged in through another node. */
        t->is_linearizable = true;
        access_read(j);
    } else {
        access_finish(j, Q_EPERM);
    }
}

static void access_read(struct mcp_access_job *j)
{
    mcp_txn_read(&j->txn, access_on_raft, access_on_read);
}

static void access_await(struct mcp_access_job *j, uint64_t wait_ms)
{
    mcp_txn_await(&j->txn, &j->login, wait_ms, access_on_raft, access_on_read);
}

static void access_on_timer(struct timer *t)
{
    access_store(CONTAINER_OF(t, struct mcp_access_job, timer));
}

struct mcp_access_job *mcp_access_start(const struct mcp_access_request *q)
{
    struct mcp_access_job *j = mem_zalloc(sizeof *j);

    mcp_work_init(&j->work, q->host, q->view, q->server);
    mcp_txn_init(&j->txn, q->host);
    timer_init(&j->timer, q->host->loop, access_on_timer);
    buf_init(&j->sealed, MCP_LOGIN_SEALED_BYTES_MAX);
    j->q = *q;
    j->q.id = j->change.id = mcp_work_copy_id(&j->work, &q->id);
    j->until_ms = loop_now_ms(q->host->loop) + WAIT_MS;
    crypto_random(&j->change.claim, sizeof j->change.claim);
    access_read(j);
    return j;
}

void mcp_access_cancel(struct mcp_access_job *j)
{
    if (j != NULL) {
        j->q.done = NULL;
        mcp_txn_abandon(&j->txn);
    }
}
