/* Tells the ledger that a request was refused, so that the budget's status says so and a shop gets
 * an event. Only a refusal that is news reaches the log. If the command is lost, a later refusal
 * sends another. */
#include "node/gov/lease/refused.h"

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/worker.h"
#include "raft/state/credit.h"
#include "raft/state/ledger_refusal.h"

struct refused {
    struct letter letter;
    struct gov_worker *worker; /* It stays until the letter is back. */
    struct gov *gov;
    struct submit submit;
    struct buf cmd;
    i128 need; /* 0 for the shop's event. */
    char account[NAME_BYTES_MAX + 1];
};

static void refused_free(struct letter *l)
{
    struct refused *r = CONTAINER_OF(l, struct refused, letter);
    struct gov_worker *w = r->worker;

    buf_deinit(&r->cmd);
    mem_free(r);
    w->n_eaches--;
    worker_maybe_closed(w);
}

static void refused_return(struct submit *s)
{
    struct refused *r = CONTAINER_OF(s, struct refused, submit);

    r->letter.deliver = refused_free;
    mailbox_send(r->worker->mailbox, &r->letter);
}

static void refused_deliver(struct letter *l)
{
    struct refused *r = CONTAINER_OF(l, struct refused, letter);
    struct consensus *consensus = r->gov->consensus;
    struct credit_cmd refusal = {.op = r->need > 0 ? CREDIT_OP_SHORT : CREDIT_OP_REFUSED,
                                 .budget = slice_str(r->account),
                                 .need = r->need};
    const struct fsm *f = consensus_fsm(consensus);
    struct cmd c = {.type = CMD_CREDIT};
    struct arena arena;
    int rv;

    if (r->need > 0 ? !ledger_refusal_is_news(f, refusal.budget, r->need)
                    : !credit_refusal_is_news(f, refusal.budget, &refusal.entry_no)) {
        refused_return(&r->submit);
        return;
    }
    arena_init(&arena, NULL);
    c.credit = credit_cmd_write(&refusal, &arena);
    consensus_origin(consensus, &c.origin, &c.origin_inc);
    rv = cmd_encode(&c, &r->cmd);
    ASSERT(rv == 0);
    arena_deinit(&arena);
    r->submit = (struct submit){.cmd = buf_slice(&r->cmd),
                                .deadline_ms = loop_now_ms(r->gov->loop) + PARK_MS,
                                .needs_leader = true,
                                .cb = refused_return};
    consensus_submit(consensus, &r->submit);
}

static void refused_send(struct gov_worker *w, struct slice account, i128 need)
{
    struct refused *r = mem_zalloc(sizeof *r);

    r->need = need;
    r->worker = w;
    r->gov = w->gov;
    w->n_eaches++;
    (void)slice_copy_str(account, r->account, sizeof r->account);
    buf_init(&r->cmd, CMD_BYTES_MAX);
    r->letter.deliver = refused_deliver;
    mailbox_send(w->shared->mailbox, &r->letter);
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
