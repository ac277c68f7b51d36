/* Tells the ledger that a request was refused, so that the budget's status says so and a shop gets
 * an event. Only a refusal that is news reaches the log. If the command is lost, a later refusal
 * sends another. */
#include "node/gov/lease/refused.h"

#include "base/check.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/worker.h"
#include "node/gov/lease/worker_call.h"
#include "raft/cluster/propose.h"
#include "raft/state/credit/credit.h"
#include "raft/state/ledger_refusal.h"

struct refused {
    struct worker_call call;
    struct submit submit;
    i128 need; /* 0 for the shop's event. */
    char account[NAME_BYTES_MAX + 1];
};

static void refused_return(struct submit *s)
{
    worker_call_return(&CONTAINER_OF(s, struct refused, submit)->call);
}

static void refused_deliver(struct worker_call *call)
{
    struct refused *r = CONTAINER_OF(call, struct refused, call);
    struct consensus *consensus = r->call.gov->consensus;
    struct credit_cmd refusal = {.op = r->need > 0 ? CREDIT_OP_SHORT : CREDIT_OP_REFUSED,
                                 .budget = slice_str(r->account),
                                 .need = r->need};
    const struct fsm *f = consensus_fsm(consensus);
    struct cmd c = {.type = CMD_CREDIT};

    if (r->need > 0 ? !ledger_refusal_is_news(f, refusal.budget, r->need)
                    : !credit_refusal_is_news(f, refusal.budget, &refusal.entry_no)) {
        worker_call_return(call);
        return;
    }
    c.credit = credit_cmd_write(&refusal, &call->arena);
    r->submit = (struct submit){.deadline_ms = loop_now_ms(r->call.gov->loop) + PARK_MS,
                                .needs_leader = true,
                                .cb = refused_return};
    propose(consensus, &r->submit, &c, PROPOSE_NAMED);
}

static void refused_send(struct gov_worker *w, struct slice account, i128 need)
{
    struct refused *r = worker_call_new(w, sizeof *r);

    r->need = need;
    (void)slice_copy_str(account, r->account, sizeof r->account);
    worker_call_start(&r->call, refused_deliver, NULL);
}

void gov_credit_refused(struct gov_worker *w, struct slice account)
{
    refused_send(w, account, 0);
}

void gov_budget_refused(struct gov_worker *w, const struct view_budget *b,
                        const struct gov_refusal *why)
{
    /* A flood of refusals sends one letter a second, and another when the limit changes. */
    const uint32_t id =
        (uint32_t)(clock_mono_us(w->shared->clock) / 1000000) + (uint32_t)why->limit;

    if (atomic_exchange_explicit(&view_budget_acct(b)->reported, id, memory_order_relaxed) != id) {
        refused_send(w, b->name, i128_to_i64_sat(i128_max(why->need, why->left + 1)));
    }
}
