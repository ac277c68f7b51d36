/* A worker has met a value for which a budget or limit has none of its own: one letter to the raft
 * loop, which asks the leader for it (CMD_EACH), and back. The asker may be gone by then; its
 * worker stays until the answer has come. */
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/worker.h"

struct gov_each {
    struct letter letter;
    struct gov *gov;
    struct gov_worker *worker;
    struct submit submit;
    struct buf cmd;
    enum kind kind;
    char name[NAME_BYTES_MAX + 1], value[NAME_BYTES_MAX + 1];
    gov_each_cb cb; /* NULL: nobody waits any more. */
    void *owner;
    int status;
    struct errmsg err;
};

static void each_deliver_answer(struct letter *l)
{
    struct gov_each *e = CONTAINER_OF(l, struct gov_each, letter);
    struct gov_worker *w = e->worker;

    if (e->cb != NULL) {
        e->cb(e->owner, e->status, e->err.text);
    }
    buf_deinit(&e->cmd);
    mem_free(e);
    w->n_eaches--;
    worker_maybe_closed(w);
}

static void each_answer(struct gov_each *e, int status)
{
    e->status = status;
    e->letter.deliver = each_deliver_answer;
    mailbox_send(e->worker->mailbox, &e->letter);
}

static void each_submitted(struct submit *s)
{
    struct gov_each *e = CONTAINER_OF(s, struct gov_each, submit);

    e->err = s->result.err;
    each_answer(e, s->result.status);
}

static void each_deliver_ask(struct letter *l)
{
    struct gov_each *e = CONTAINER_OF(l, struct gov_each, letter);
    struct cmd c = {.type = CMD_EACH};

    c.each.kind = e->kind;
    c.each.name = slice_str(e->name);
    c.each.value = slice_str(e->value);
    consensus_origin(e->gov->consensus, &c.origin, &c.origin_inc);
    c.reqno = consensus_reqno(e->gov->consensus);
    if (cmd_encode(&c, &e->cmd) != 0) {
        each_answer(e, Q_ETOOBIG);
        return;
    }
    e->submit = (struct submit){.cmd = buf_slice(&e->cmd),
                                .deadline_ms = loop_now_ms(e->gov->loop) + PARK_MS,
                                .needs_leader = true,
                                .cb = each_submitted};
    consensus_submit(e->gov->consensus, &e->submit);
}

struct gov_each *gov_each(struct gov_worker *w, const struct view_each *what, gov_each_cb cb,
                          void *owner)
{
    struct gov_each *e = mem_zalloc(sizeof *e);

    e->gov = w->gov;
    e->worker = w;
    e->kind = what->kind;
    (void)slice_copy_str(what->name, e->name, sizeof e->name);
    (void)slice_copy_str(what->value, e->value, sizeof e->value);
    buf_init(&e->cmd, CMD_BYTES_MAX);
    e->cb = cb;
    e->owner = owner;
    e->letter.deliver = each_deliver_ask;
    w->n_eaches++;
    mailbox_send(w->shared->mailbox, &e->letter);
    return e;
}

void gov_each_cancel(struct gov_each *e)
{
    e->cb = NULL;
}
