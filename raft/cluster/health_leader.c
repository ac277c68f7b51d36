/* Health between the nodes and the leader's policy: links, and our own traffic with ourselves. */
#include "raft/cluster/consensus_i.h"

static void health_post(struct consensus *c, enum mail_kind kind, const struct health_report *r)
{
    struct mail *m = mail_post(c, kind);

    m->health = *r;
    m->health.node = arena_slice(&m->arena, r->node);
    m->health.cells = arena_dup(&m->arena, r->cells, r->n * sizeof *r->cells);
    for (size_t i = 0; i < r->n; i++) {
        m->health.cells[i].cell = arena_slice(&m->arena, r->cells[i].cell);
    }
    m->health.symptoms = arena_alloc(&m->arena, (r->n_symptoms + 1) * sizeof *r->symptoms);
    for (size_t i = 0; i < r->n_symptoms; i++) {
        struct health_symptom *s = &m->health.symptoms[i];

        *s = r->symptoms[i];
        s->cell = arena_slice(&m->arena, s->cell);
        s->credential = arena_slice(&m->arena, s->credential);
        s->to = arena_slice(&m->arena, s->to);
    }
    m->health.moves = arena_alloc(&m->arena, (r->n_moves + 1) * sizeof *r->moves);
    for (size_t i = 0; i < r->n_moves; i++) {
        m->health.moves[i] = r->moves[i];
        m->health.moves[i].cell = arena_slice(&m->arena, r->moves[i].cell);
    }
    m->health.usuals = arena_alloc(&m->arena, (r->n_usuals + 1) * sizeof *r->usuals);
    for (size_t i = 0; i < r->n_usuals; i++) {
        m->health.usuals[i] = r->usuals[i];
        m->health.usuals[i].cell = arena_slice(&m->arena, r->usuals[i].cell);
        m->health.usuals[i].asker = arena_slice(&m->arena, r->usuals[i].asker);
    }
}

static bool health_send(struct consensus *c, raft_id to, enum wire_type type,
                        const struct health_report *r)
{
    struct buf b;
    bool sent;

    buf_init(&b, WIRE_FRAME_BYTES_MAX + 4096);
    wire_health(&b, type, r);
    sent = consensus_send_frame(c, to, buf_slice(&b));
    buf_deinit(&b);
    return sent;
}

static void health_op_tell(void *arg, struct slice node, const struct health_report *r)
{
    struct consensus *c = arg;
    const struct member *m = fsm_member(c->fsm, node);

    if (slice_eq(node, slice_str(c->cfg.name))) {
        health_post(c, MAIL_HEALTH_SHARED, r);
    } else if (m != NULL) {
        (void)health_send(c, m->raft_id, WIRE_HEALTH_SHARED, r);
    }
}

static void health_op_submit(void *arg, struct slice cmd)
{
    submit_own_encoded(arg, cmd);
}

static const struct health_policy_ops health_ops = {.tell = health_op_tell,
                                                    .submit = health_op_submit};

void health_on_report(struct consensus *c, const struct health_report *r)
{
    if (c->health != NULL) {
        health_policy_hear(c->health, r, loop_now_ms(c->loop));
        incident_policy_hear(c->incidents, r, loop_now_ms(c->loop));
    }
}

int consensus_health(struct consensus *c, const struct health_report *r)
{
    raft_id leader = consensus_leader_id(c);

    if (c->engine == NULL || leader == 0) {
        return Q_ENOTLEADER;
    }
    if (leader == c->id) {
        health_post(c, MAIL_HEALTH, r);
        return 0;
    }
    return health_send(c, leader, WIRE_HEALTH, r) ? 0 : Q_ENOTLEADER;
}

void health_leader_changed(struct consensus *c, bool leads)
{
    health_policy_free(c->health);
    c->health = leads ? health_policy_new(c->fsm, &health_ops, c) : NULL;
    incident_policy_free(c->incidents);
    c->incidents = leads ? incident_policy_new(c->fsm, &health_ops, c) : NULL;
}
