/* Permits between the nodes and the leader's policy: links, and our own traffic with ourselves. */
#include "raft/cluster/consensus_i.h"

static void permit_op_answer(void *arg, struct slice node, const struct permit_answer *a)
{
    struct consensus *c = arg;
    const struct member *m = fsm_member(c->fsm, node);
    struct buf b;

    if (slice_eq(node, slice_str(c->cfg.name))) {
        struct mail *mail = mail_post(c, MAIL_PERMIT_ANSWER);
        mail->permit_answer = *a;
        mail->permit_answer.grants = arena_dup(&mail->arena, a->grants, a->n * sizeof *a->grants);
        for (size_t i = 0; i < a->n; i++) {
            struct permit_grant *g = &mail->permit_answer.grants[i];
            g->pool = arena_slice(&mail->arena, g->pool);
            if (g->n_allotments > 0) {
                g->allotments =
                    arena_dup(&mail->arena, g->allotments, g->n_allotments * sizeof *g->allotments);
            }
        }
        return;
    }
    if (m == NULL) {
        return;
    }
    buf_init(&b, WIRE_FRAME_BYTES_MAX + 4096);
    wire_permit_answer(&b, a);
    (void)consensus_send_frame(c, m->raft_id, buf_slice(&b));
    buf_deinit(&b);
}

static void permit_op_submit(void *arg, struct slice cmd)
{
    submit_own_encoded(arg, cmd);
}

static void permit_op_arm(void *arg, uint64_t ms)
{
    struct consensus *c = arg;

    if (ms == 0) {
        timer_stop(&c->permit_timer);
        loop_at_next_turn(c->loop, &c->permit_task);
    } else {
        timer_start(&c->permit_timer, ms);
    }
}

static const struct permit_policy_ops permit_ops = {
    .answer = permit_op_answer, .submit = permit_op_submit, .arm = permit_op_arm};

static void permit_flush(struct consensus *c)
{
    if (c->permits != NULL) {
        permit_policy_flush(c->permits, loop_now_ms(c->loop));
    }
}

static void permit_on_timer(struct timer *t)
{
    permit_flush(CONTAINER_OF(t, struct consensus, permit_timer));
}

static void permit_on_task(struct loop_task *t)
{
    permit_flush(CONTAINER_OF(t, struct consensus, permit_task));
}

/* A new leader's log may hold a cut that it has not applied yet. */
void permit_on_ask(struct consensus *c, const struct permit_ask *a)
{
    if (c->permits != NULL && leader_is_current(c)) {
        permit_policy_ask(c->permits, a, loop_now_ms(c->loop));
    }
}

int consensus_permit(struct consensus *c, const struct permit_ask *a)
{
    raft_id leader = consensus_leader_id(c);
    struct buf b;
    bool sent;

    if (c->engine == NULL || leader == 0) {
        return Q_ENOTLEADER;
    }
    if (leader == c->id) {
        struct mail *m = mail_post(c, MAIL_PERMIT_ASK);
        m->permit_ask = *a;
        m->permit_ask.node = arena_slice(&m->arena, a->node);
        m->permit_ask.wishes = arena_dup(&m->arena, a->wishes, a->n * sizeof *a->wishes);
        for (size_t i = 0; i < a->n; i++) {
            struct permit_wish *w = &m->permit_ask.wishes[i];
            w->pool = arena_slice(&m->arena, w->pool);
            if (w->n_releases > 0) {
                w->releases =
                    arena_dup(&m->arena, w->releases, w->n_releases * sizeof *w->releases);
            }
            if (w->n_claims > 0) {
                w->claims = arena_dup(&m->arena, w->claims, w->n_claims * sizeof *w->claims);
            }
        }
        return 0;
    }
    buf_init(&b, WIRE_FRAME_BYTES_MAX + 4096);
    wire_permit(&b, a);
    sent = consensus_send_frame(c, leader, buf_slice(&b));
    buf_deinit(&b);
    return sent ? 0 : Q_ENOTLEADER;
}

void permit_leader_changed(struct consensus *c, bool leads)
{
    timer_stop(&c->permit_timer);
    loop_task_cancel(&c->permit_task);
    permit_policy_free(c->permits);
    c->permits = leads ? permit_policy_new(c->fsm, &permit_ops, c, loop_now_ms(c->loop)) : NULL;
}

void permit_leader_init(struct consensus *c)
{
    timer_init(&c->permit_timer, c->loop, permit_on_timer);
    loop_task_init(&c->permit_task, permit_on_task);
}

void permit_leader_deinit(struct consensus *c)
{
    permit_leader_changed(c, false);
}
