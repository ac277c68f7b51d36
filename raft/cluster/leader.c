/* What only the leader does, and SYNC traffic of every node.
 *
 * Duties, looked at in every sweep: the cluster's first command, our own member entry, a TICK a
 * second (it moves ledger time and carries the state hash every ten seconds), the lease policy. All
 * of it is soft: a new leader finds what is missing. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/log.h"
#include "base/mem.h"
#include "raft/cluster/consensus_i.h"
#include "raft/state/levels/fsm_transition.h"

#define LEADER_TICK_MS  1000
#define LEADER_HASH_MS  10000
#define LEADER_SLACK_MS (LOOP_BEAT_MS / 2) /* A late sweep must not make a duty miss a later one. */
#define LEADER_MISSING  3 /* Election timeouts without one: waiting is of no use. */

/* --- members --- */

bool leader_is_current(struct consensus *c)
{
    return engine_is_leader(c->engine) && engine_applied(c->engine) >= c->read_floor;
}

/* The first commands are proposed together, so nothing is ever applied at a lower level. */
static void leader_cluster(struct consensus *c)
{
    struct cmd cmd = {.type = CMD_CLUSTER};
    uint8_t uuid[16], check[32];

    if (fsm_cluster(c->fsm, uuid, check) || !leader_is_current(c)) {
        return;
    }
    announce_founder(c);
    crypto_random(cmd.cluster.uuid, sizeof cmd.cluster.uuid);
    memcpy(cmd.cluster.key_check, c->cfg.key_check, sizeof cmd.cluster.key_check);
    submit_own(c, &cmd);
}

/* --- ticks --- */

static void leader_tick(struct consensus *c, uint64_t now)
{
    struct cmd cmd = {.type = CMD_TICK};
    static const uint64_t every = LEADER_HASH_MS / LEADER_TICK_MS;

    c->next_tick_ms = now + LEADER_TICK_MS - LEADER_SLACK_MS;
    if (now / LEADER_TICK_MS % every == 0) {
        fsm_tick_hash(c->fsm, &cmd.tick.hash_index, &cmd.tick.hash);
    }
    submit_own(c, &cmd);
    policy_tick(c->policy, now);
    permit_policy_tick(c->permits, now);
    health_policy_tick(c->health, now);
    incident_policy_tick(c->incidents, now);
    consensus_status_tell(c);
}

/* Slices do not pile up while nothing is applied. */
static void leader_slice(struct consensus *c, uint64_t now)
{
    c->next_slice_ms = now + LOOP_BEAT_MS - LEADER_SLACK_MS;
    if (c->slice_index != fsm_applied(c->fsm) && fsm_transition_is_pending(c->fsm)) {
        c->slice_index = fsm_applied(c->fsm);
        submit_own(c, &(struct cmd){.type = CMD_NOOP});
    }
}

void leader_sweep(struct consensus *c)
{
    uint64_t now = loop_now_ms(c->loop);

    leader_tell(c);
    if (!engine_is_leader(c->engine) || c->policy == NULL) {
        return;
    }
    if (now >= c->next_duty_ms) {
        c->next_duty_ms = now + 500 - LEADER_SLACK_MS;
        leader_cluster(c);
        members_duty(c);
        autopilot_duty(c);
    }
    if (now >= c->next_tick_ms) {
        leader_tick(c, now);
    }
    if (now >= c->next_slice_ms) {
        leader_slice(c, now);
    }
}

/* --- who leads --- */

bool leader_is_missing(const struct consensus *c)
{
    return c->told_leader == 0 &&
           loop_now_ms(c->loop) >= c->leaderless_ms + (uint64_t)LEADER_MISSING * c->election_ms;
}

void leader_tell(struct consensus *c)
{
    raft_id id = consensus_leader_id(c);
    const struct member *m = id != 0 ? fsm_member_by_raft_id(c->fsm, id) : NULL;

    if (m == NULL) {
        id = 0;
    }
    if (id == c->told_leader) {
        return;
    }
    c->told_leader = id;
    c->leaderless_ms = loop_now_ms(c->loop);
    if (m != NULL) {
        LOG_INFO("leader", LOG_SLICE("name", m->name), LOG_U64("term", consensus_term(c)));
    }
    submit_leader_changed(c);
    c->cfg.hooks->leader(c->cfg.hooks_arg, m, m != NULL && id == c->id);
}

/* --- the policy --- */

static void leader_op_reply(void *arg, struct slice node, const struct sync_reply *r)
{
    struct consensus *c = arg;
    const struct member *m = fsm_member(c->fsm, node);
    struct buf b;

    if (slice_eq(node, slice_str(c->cfg.name))) {
        struct mail *mail = mail_post(c, MAIL_REPLY);
        mail->reply = *r;
        mail->reply.grants = arena_dup(&mail->arena, r->grants, r->n_grants * sizeof *r->grants);
        return;
    }
    if (m == NULL) {
        return;
    }
    buf_init(&b, WIRE_FRAME_BYTES_MAX + 4096);
    wire_sync_reply(&b, r);
    (void)consensus_send_frame(c, m->raft_id, buf_slice(&b));
    buf_deinit(&b);
}

static void leader_op_recall(void *arg, struct slice node, const struct sync_recall *r)
{
    struct consensus *c = arg;
    const struct member *m = fsm_member(c->fsm, node);
    struct buf b;

    if (slice_eq(node, slice_str(c->cfg.name))) {
        struct mail *mail = mail_post(c, MAIL_RECALL);
        mail->recall = *r;
        return;
    }
    if (m == NULL) {
        return;
    }
    buf_init(&b, 4096);
    wire_recall(&b, r);
    (void)consensus_send_frame(c, m->raft_id, buf_slice(&b));
    buf_deinit(&b);
}

static int leader_op_submit(void *arg, struct slice cmd)
{
    submit_own_encoded(arg, cmd);
    return 0;
}

static void leader_op_arm(void *arg, uint64_t ms)
{
    struct consensus *c = arg;

    if (ms > 0) {
        timer_start(&c->policy_timer, ms);
    } else if (pace_is_flooded(c)) { /* The batch joins their next round. */
        timer_start(&c->policy_timer, POLICY_BATCH_MS);
    } else {
        timer_stop(&c->policy_timer);
        loop_at_turn_end(c->loop, &c->policy_task);
    }
}

static int leader_op_zone(void *arg, struct slice name, struct arena *arena, struct tz *ret,
                          struct errmsg *err)
{
    (void)arg;
    return tz_load(name, arena, ret, err);
}

static const struct policy_ops leader_policy_ops = {.reply = leader_op_reply,
                                                    .zone = leader_op_zone,
                                                    .recall = leader_op_recall,
                                                    .submit = leader_op_submit,
                                                    .arm = leader_op_arm};

static void leader_flush_policy(struct consensus *c)
{
    if (c->policy != NULL) {
        policy_flush(c->policy, loop_now_ms(c->loop));
    }
}

static void leader_on_policy_timer(struct timer *t)
{
    leader_flush_policy(CONTAINER_OF(t, struct consensus, policy_timer));
}

static void leader_on_policy_task(struct loop_task *t)
{
    leader_flush_policy(CONTAINER_OF(t, struct consensus, policy_task));
}

void leader_applied(struct consensus *c, raft_index index, const struct cmd *cmd,
                    const struct fsm_result *result)
{
    if (cmd->type == CMD_SET_TIME) {
        c->time.is_setting = false;
        c->tells_all = true;
    }
    if (cmd->type == CMD_CHILD) {
        policy_child_applied(c->policy, cmd, result, loop_now_ms(c->loop));
        c->tells_all = true; /* A new key must work on every node before the next heartbeat. */
    }
    if (cmd->type == CMD_CREDIT || cmd->type == CMD_ADJUST) {
        policy_credit_applied(c->policy, cmd, result, loop_now_ms(c->loop));
    }
    policy_applied(c->policy, index, cmd, loop_now_ms(c->loop));
    permit_policy_applied(c->permits, cmd, loop_now_ms(c->loop));
}

void leader_on_sync(struct consensus *c, const struct sync_req *r)
{
    if (c->policy != NULL && policy_sync(c->policy, r, loop_now_ms(c->loop))) {
        pace_on_sync(c);
    }
}

int consensus_sync(struct consensus *c, const struct sync_req *r)
{
    raft_id leader = consensus_leader_id(c);
    struct buf b;
    bool sent;

    if (c->engine == NULL || leader == 0) {
        return Q_ENOTLEADER;
    }
    if (leader == c->id) {
        struct mail *m = mail_post(c, MAIL_SYNC);
        m->sync = *r;
        m->sync.node = arena_slice(&m->arena, r->node);
        m->sync.items = arena_dup(&m->arena, r->items, r->n_items * sizeof *r->items);
        m->sync.tickets = arena_dup(&m->arena, r->tickets, r->n_tickets * sizeof *r->tickets);
        m->sync.cells = arena_dup(&m->arena, r->cells, r->n_cells * sizeof *r->cells);
        for (size_t i = 0; i < r->n_cells; i++) {
            usage_dims_keep(&m->sync.cells[i].dims, &m->arena);
        }
        return 0;
    }
    buf_init(&b, WIRE_FRAME_BYTES_MAX + 4096);
    wire_sync(&b, r);
    sent = consensus_send_frame(c, leader, buf_slice(&b));
    buf_deinit(&b);
    return sent ? 0 : Q_ENOTLEADER;
}

void leader_changed(struct consensus *c)
{
    bool leads = engine_is_leader(c->engine);

    if (leads == c->was_leader) {
        leader_tell(c);
        return;
    }
    c->was_leader = leads;
    c->change_busy = false;
    c->time.is_setting = false;
    permit_leader_changed(c, leads);
    health_leader_changed(c, leads);
    if (leads) {
        c->led_ms = loop_now_ms(c->loop);
        c->next_tick_ms = 0;
        c->next_duty_ms = 0;
        c->policy = policy_new(c->fsm, &leader_policy_ops, c);
        policy_tick(c->policy, loop_now_ms(c->loop));
        submit_pump_soon(c);
    } else {
        timer_stop(&c->policy_timer);
        policy_free(c->policy);
        c->policy = NULL;
        c->pace.n_syncs = 0;
        submit_lost_leadership(c);
    }
    /* Not left to leader_tell(): a state machine that is behind does not know the members yet, and
     * questions put to another leader must not be taken for rounds of ours. */
    submit_leader_changed(c);
    leader_tell(c);
}

void leader_init(struct consensus *c)
{
    c->leaderless_ms = loop_now_ms(c->loop);
    permit_leader_init(c);
    mail_init(c);
    pace_init(c);
    timer_init(&c->policy_timer, c->loop, leader_on_policy_timer);
    loop_task_init(&c->policy_task, leader_on_policy_task);
}

void leader_deinit(struct consensus *c)
{
    timer_stop(&c->pace.timer);
    loop_task_cancel(&c->policy_task);
    timer_stop(&c->policy_timer);
    policy_free(c->policy);
    c->policy = NULL;
    permit_leader_deinit(c);
    health_leader_changed(c, false);
}
