/* Tells the ledger that a request was refused for lack of prepaid credit, so that the shop gets an
 * event. Only the first refusal after a top-up reaches the log. If the command is lost, the next
 * refusal sends another. */
#include "base/check.h"
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/worker.h"
#include "raft/state/credit.h"

struct refused {
    struct letter letter;
    struct gov_worker *worker; /* It stays until the letter is back. */
    struct gov *gov;
    struct submit submit;
    struct buf cmd;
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
    struct credit_cmd refusal = {.op = CREDIT_OP_REFUSED, .budget = slice_str(r->account)};
    struct cmd c = {.type = CMD_CREDIT};
    struct arena arena;
    int rv;

    if (!credit_refusal_is_news(consensus_fsm(consensus), refusal.budget, &refusal.entry_no)) {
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

void gov_credit_refused(struct gov_worker *w, struct slice account)
{
    struct refused *r = mem_zalloc(sizeof *r);

    r->worker = w;
    r->gov = w->gov;
    w->n_eaches++;
    (void)slice_copy_str(account, r->account, sizeof r->account);
    buf_init(&r->cmd, CMD_BYTES_MAX);
    r->letter.deliver = refused_deliver;
    mailbox_send(w->shared->mailbox, &r->letter);
}
