/* Commands about child keys carry no request number. They are idempotent by their own content, so
 * that a client's retry on another node is recognized too. */
#include "node/gov/child_call.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/child_json.h"
#include "node/gov/child_refusal.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/worker.h"
#include "node/gov/lease/worker_call.h"
#include "node/gov/quota/account_memory.h"
#include "node/gov/view/view_child.h"
#include "raft/cluster/propose.h"
#include "raft/state/people/fsm_person.h"

#define CALL_SUBMIT_MS 5000
#define CALL_WAIT_MS   3000 /* For recalled credit: to set it aside, or for the final bill. */
#define CALL_RETRY_MS  60
#define CALL_BYTES_MAX (16u << 20)

static_assert(CMD_CHILD_BYTES_MAX <= CMD_BYTES_MAX / 2, "any body fits into a command");

struct child_call {
    struct worker_call call;
    enum child_call_what what;
    struct buf body;
    struct child_cmd cmd; /* It points into `body`. */
    struct submit submit;
    struct barrier barrier;
    struct waitlist_entry wait; /* For credit to come back. */
    bool was_short;             /* The ledger here showed why the last try has failed. */
    uint64_t until_ms;
    struct buf json;
    struct child_call_result result;
    child_call_cb cb;
    void *owner;
};

static void call_reply(struct worker_call *call)
{
    struct child_call *c = CONTAINER_OF(call, struct child_call, call);

    c->cb(c->owner, &c->result);
}

static void call_deinit(struct worker_call *call)
{
    struct child_call *c = CONTAINER_OF(call, struct child_call, call);

    if (c->json.n > 0) {
        mem_wipe(c->json.p, c->json.n);
    }
    buf_deinit(&c->json);
    buf_deinit(&c->body);
}

static void call_answer(struct child_call *c, int status)
{
    metric_add(METRIC_team_quota_refused_total, status == Q_EQUOTA);
    c->result.status = status;
    worker_call_return(&c->call);
}

static struct child_tree call_tree(const struct child_call *c)
{
    return fsm_children(consensus_fsm(c->call.gov->consensus));
}

static void call_describe(struct child_call *c, const struct child *child)
{
    char id[CHILD_ID_BYTES], text[VIEW_CHILD_TEXT_BYTES];
    uint8_t mac[32];
    struct jsonw w;

    jsonw_init(&w, &c->json);
    jsonw_obj(&w);
    child_json_tree(&w, call_tree(c), child);
    child_refusal_write(c->call.gov->child_refusals, child_no(child), &w);
    if (c->what == CHILD_CALL_CHANGE && c->cmd.op == CHILD_CREATE) {
        c->result.is_new =
            memcmp(child->marks.nonce, c->cmd.marks.nonce, sizeof child->marks.nonce) == 0;
        metric_add(METRIC_child_keys_created_total, c->result.is_new);
        view_child_text(c->call.gov->shared.pepper, child_id(child, id), child->marks.nonce, text,
                        mac);
        jsonw_kstr(&w, "key", text);
        mem_wipe(text, sizeof text);
    }
    jsonw_obj_end(&w);
    call_answer(c, 0);
}

/* --- reading --- */

static void call_on_barrier(struct barrier *b, int status)
{
    struct child_call *c = CONTAINER_OF(b, struct child_call, barrier);
    struct child child;
    struct jsonw w;

    if (status != 0) {
        call_answer(c, status);
    } else if (c->what == CHILD_CALL_LIST) {
        jsonw_init(&w, &c->json);
        jsonw_obj(&w);
        jsonw_kstr(&w, "object", "list");
        child_json_list(&w, consensus_fsm(c->call.gov->consensus), &c->cmd.caller,
                        child_no_of_id(c->cmd.id));
        jsonw_obj_end(&w);
        call_answer(c, 0);
    } else if (child_tree_find(call_tree(c), c->cmd.id, &child) &&
               fsm_person_manages(consensus_fsm(c->call.gov->consensus), &child, &c->cmd.caller,
                                  true)) {
        call_describe(c, &child);
    } else {
        call_answer(c, Q_ENOTFOUND);
    }
}

/* --- changing --- */

static bool call_may_wait(const struct child_call *c)
{
    return loop_now_ms(c->call.gov->loop) < c->until_ms;
}

/* After a revocation, nodes report their last spending when they return their credit. */
static bool call_is_billed(struct waitlist_entry *e)
{
    const struct child_call *c = CONTAINER_OF(e, struct child_call, wait);
    struct child_node n;

    return !child_tree_node(call_tree(c), c->submit.result.revision, &n) ||
           child_tree_total(&n).used <= child_tree_total(&n).firm;
}

static void call_finish(struct child_call *c)
{
    struct child child;

    if (child_tree_get(call_tree(c), c->submit.result.revision, &child)) {
        call_describe(c, &child);
    } else {
        call_answer(c, Q_ENOTFOUND);
    }
}

static void call_on_billed(struct waitlist_entry *e, bool is_billed)
{
    (void)is_billed;
    call_finish(CONTAINER_OF(e, struct child_call, wait));
}

/* Whether the account that has refused to set the amount aside has that much free now. */
static bool call_fits(const struct child_call *c)
{
    const uint64_t acct = c->submit.result.revision;
    struct account_view v;

    if (fsm_account_by_id(consensus_fsm(c->call.gov->consensus), acct, &v) != 0) {
        return false;
    }
    return c->cmd.amount <= (account_policy_of(&v)->is_in_tree
                                 ? child_tree_funds(call_tree(c), acct).avail
                                 : account_free(&v));
}

static void call_submit(struct child_call *c);

static bool call_is_credit_back(struct waitlist_entry *e)
{
    const struct child_call *c = CONTAINER_OF(e, struct child_call, wait);

    return c->was_short && call_fits(c);
}

static void call_retry(struct waitlist_entry *e, bool is_credit_back)
{
    (void)is_credit_back;
    call_submit(CONTAINER_OF(e, struct child_call, wait));
}

static void call_on_submitted(struct submit *s)
{
    struct child_call *c = CONTAINER_OF(s, struct child_call, submit);
    struct waitlist *waits = &c->call.gov->shared.waits;

    if (s->result.status == 0 && c->cmd.op == CHILD_REVOKE && !call_is_billed(&c->wait)) {
        waitlist_add(waits, &c->wait, c->until_ms, call_is_billed, call_on_billed);
    } else if (s->result.status == 0) {
        call_finish(c);
    } else if (s->result.status == Q_EAGAIN && call_may_wait(c)) {
        /* It goes on when the recalled credit is back. Until then, each try recalls more. */
        c->was_short = !call_fits(c);
        waitlist_add(waits, &c->wait, loop_now_ms(c->call.gov->loop) + CALL_RETRY_MS,
                     call_is_credit_back, call_retry);
    } else {
        c->result.why = s->result.err.text;
        call_answer(c, s->result.status);
    }
}

static void call_submit(struct child_call *c)
{
    const struct cmd cmd = {.type = CMD_CHILD, .child = buf_slice(&c->body)};

    c->submit = (struct submit){.deadline_ms =
                                    loop_now_ms(c->call.gov->loop) +
                                    MAX(CALL_SUBMIT_MS, c->call.gov->shared.permits.leader_wait_ms),
                                .needs_leader = true,
                                .follows_hooks = true,
                                .cb = call_on_submitted};
    propose(c->call.gov->consensus, &c->submit, &cmd, PROPOSE_ANONYMOUS);
}

static void call_deliver_ask(struct worker_call *call)
{
    struct child_call *c = CONTAINER_OF(call, struct child_call, call);

    c->until_ms = loop_now_ms(c->call.gov->loop) + CALL_WAIT_MS;
    if (child_cmd_read(buf_slice(&c->body), &c->cmd) != 0) {
        call_answer(c, Q_EINVAL);
    } else if (c->what != CHILD_CALL_CHANGE) {
        c->barrier.cb = call_on_barrier;
        consensus_barrier(c->call.gov->consensus, &c->barrier);
    } else if (account_memory_admit_child(consensus_fsm(c->call.gov->consensus), &c->cmd,
                                          &c->submit.result.err) != 0) {
        c->result.why = c->submit.result.err.text;
        call_answer(c, Q_ENOMEM);
    } else {
        call_submit(c);
    }
}

struct child_call *child_call_start(struct gov_worker *w, enum child_call_what what,
                                    const struct child_cmd *cmd, child_call_cb cb, void *owner)
{
    struct child_call *c = worker_call_new(w, sizeof *c);

    c->call.deinit = call_deinit;
    c->what = what;
    c->cb = cb;
    c->owner = owner;
    c->result = (struct child_call_result){.why = "", .json = &c->json};
    buf_init(&c->body, CMD_CHILD_BYTES_MAX);
    buf_init(&c->json, CALL_BYTES_MAX);
    child_cmd_add(&c->body, cmd);
    worker_call_start(&c->call, call_deliver_ask, cb != NULL ? call_reply : NULL);
    return c;
}

void child_call_cancel(struct child_call *c)
{
    worker_call_cancel(&c->call);
}
