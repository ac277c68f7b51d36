#include "node/endpoints/change/change.h"

#include "base/check.h"
#include "base/limits.h"
#include "node/endpoints/change/prompts.h"

#define CHANGE_TRIES_MAX 20

void change_init(struct change *c)
{
    *c = (struct change){.status = 0};
    arena_init(&c->arena, NULL);
    buf_init(&c->cmd, CMD_BYTES_MAX);
}

void change_end(struct change *c)
{
    buf_deinit(&c->cmd);
    arena_deinit(&c->arena);
}

static void change_deliver(struct letter *l)
{
    struct change *c = CONTAINER_OF(l, struct change, letter);

    c->done(c);
}

static void change_answer(struct change *c, int status)
{
    c->status = status;
    c->letter.deliver = change_deliver;
    mailbox_send(c->reply, &c->letter);
}

/* As the admin API writes them: counted, canonical, and known to every member. */
static int change_prepare(struct change *c, const struct fsm *f)
{
    static const uint8_t no_key[32]; /* These kinds have no credentials. */
    struct cmd_resource_op *op = &c->op;
    struct resource found;
    const struct resource *old = fsm_get(f, op->kind, op->name, &found) ? &found : NULL;
    struct spec spec;
    struct buf out;
    int rv = 0;

    op->expect_revision = old != NULL ? (int64_t)old->revision : 0;
    if (op->is_delete) {
        return 0;
    }
    if (op->kind == KIND_PROMPT) {
        rv = prompts_keep(&c->arena, op, old, &c->err);
    }
    buf_init(&out, SPEC_BYTES_MAX);
    rv = rv != 0 ? rv
                 : spec_seal(op->kind, op->name, op->spec, old != NULL ? old->spec : SLICE(""),
                             no_key, &out, &c->err);
    if (rv == 0) {
        op->spec = arena_slice(&c->arena, buf_slice(&out));
        rv = spec_parse_new(op->kind, op->name, op->spec, &c->arena, &spec, &c->err);
        rv = rv != 0 ? rv
                     : spec_check_level(op->kind, op->name, op->spec, (int)fsm_level(f), &c->err);
    }
    buf_deinit(&out);
    return rv;
}

static void change_confirmed(struct confirm *k)
{
    struct change *c = CONTAINER_OF(k, struct change, confirm);

    for (size_t i = 0; i < k->n_missing; i++) {
        c->unconfirmed =
            i == 0 ? k->missing[0]
                   : slice_str(arena_printf(&c->arena, "%.*s, %.*s", SLICE_FMT(c->unconfirmed),
                                            SLICE_FMT(k->missing[i])));
    }
    change_answer(c, 0);
}

static void change_run(struct change *c);

static void change_submitted(struct submit *s)
{
    struct change *c = CONTAINER_OF(s, struct change, submit);

    if (s->result.status == Q_ECONFLICT && ++c->tries < CHANGE_TRIES_MAX) {
        change_run(c); /* Who was faster has been applied here. */
        return;
    }
    if (s->result.status != 0) {
        c->err = s->result.err;
    } else if (confirm_is_needed(consensus_fsm(c->by->consensus), &c->op, 1)) {
        confirm_begin(&c->confirm, c->by->confirmer, s->result.revision, &c->arena,
                      change_confirmed);
        return;
    }
    change_answer(c, s->result.status);
}

static void change_on_level(struct level_wait *w)
{
    change_run(CONTAINER_OF(w, struct change, level));
}

static void change_run(struct change *c)
{
    struct consensus *k = c->by->consensus;
    const struct fsm *f = consensus_fsm(k);
    struct cmd cmd = {.type = CMD_RESOURCES};
    int rv;

    c->writes = false;
    rv = c->make(c, f);
    if (rv != 0 || !c->writes) {
        change_answer(c, rv);
        return;
    }
    if (level_is_lacking(f, &c->op, 1) &&
        level_wait(&c->level, c->by->confirmer->gov, change_on_level)) {
        return;
    }
    rv = change_prepare(c, f);
    if (rv != 0) {
        change_answer(c, rv);
        return;
    }
    cmd.resources.ops = &c->op;
    cmd.resources.n = 1;
    cmd.who = fsm_level(f) >= CMD_LEVEL_AUDIT ? c->who : SLICE("");
    consensus_origin(k, &cmd.origin, &cmd.origin_inc);
    cmd.reqno = consensus_reqno(k);
    buf_clear(&c->cmd);
    if (cmd_encode(&cmd, &c->cmd) != 0) {
        errmsg_set(&c->err, "it is too large");
        change_answer(c, Q_EINVAL);
        return;
    }
    c->submit =
        (struct submit){.cmd = buf_slice(&c->cmd), .needs_leader = true, .cb = change_submitted};
    consensus_submit(k, &c->submit);
}

static void change_ready(struct barrier *b, int status)
{
    (void)status; /* A change needs the leader anyway; a read has what is here. */
    change_run(CONTAINER_OF(b, struct change, barrier));
}

static void change_on_raft(struct letter *l)
{
    struct change *c = CONTAINER_OF(l, struct change, letter);

    c->barrier = (struct barrier){.cb = change_ready};
    consensus_barrier(c->by->consensus, &c->barrier);
}

void change_begin(struct change *c, const struct finder *by, struct mailbox *reply)
{
    c->by = by;
    c->reply = reply;
    c->letter.deliver = change_on_raft;
    mailbox_send(by->raft_mailbox, &c->letter);
}
