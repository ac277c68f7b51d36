/* What a node says of itself in CMD_MEMBER, and the level of features that follows when all have
 * said what they know.
 *
 * When it goes well: a node that finds its entry to differ from itself (a new version, another
 * address) says so once it knows a leader; the leader opens the gate when the last member has come
 * up to a higher level, unless the operator holds it.
 *
 * When it does not: whatever was lost is said again. A member whose program
 * knows less than the state says is needed steps aside: it keeps what it has, answers questions
 * about itself, and takes no part in consensus any more, neither by votes nor by acknowledging
 * entries, until a newer program is started on its disk. For a leader that cannot apply would be of
 * no use, and an acknowledgement would count for a copy that nobody there can read. That happens
 * only after a downgrade or a forced restore. */
#include "raft/cluster/announce.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/capacity/memory_budget.h"
#include "base/log.h"
#include "raft/cluster/consensus_i.h"
#include "raft/state/levels/fsm_level.h"

#define ANNOUNCE_MS 1000 /* Between repetitions. */
/* Servers that start together have raised the level before the first warning is due. */
#define ANNOUNCE_TOO_OLD_FIRST_MS 3000
#define ANNOUNCE_TOO_OLD_MS       60000

void announce_hold(struct consensus *c, uint32_t level)
{
    c->hold_level = level;
}

/* This node was started with a hold that still matters and that the state does not have yet. */
static bool announce_hold_is_due(const struct consensus *c)
{
    uint32_t stored;

    if (c->hold_level < fsm_level(c->fsm) || c->hold_level >= cmd_level_known()) {
        return false;
    }
    stored = fsm_level_hold(c->fsm);
    return stored == 0 || stored > c->hold_level;
}

/* Until the hold is stored, no leader may see a reason to go past it. */
static uint32_t announce_level(const struct consensus *c)
{
    return announce_hold_is_due(c) ? c->hold_level : cmd_level_known();
}

static bool announce_submit_hold(struct consensus *c)
{
    struct fsm_hold_name name;
    struct cmd cmd;

    if (!announce_hold_is_due(c)) {
        return false;
    }
    LOG_INFO("holding the feature level", LOG_U64("level", c->hold_level));
    cmd = fsm_level_hold_cmd(c->hold_level, false, &name);
    submit_own(c, &cmd);
    return true;
}

/* A level is never lowered, so a hold that comes too late is reported once and forgotten. */
static void announce_late_hold(struct consensus *c)
{
    if (c->hold_level != 0 && c->hold_level < fsm_level(c->fsm)) {
        LOG_WARN("QUORATE_HOLD_LEVEL has no effect, because the cluster is past that feature level",
                 LOG_U64("hold", c->hold_level), LOG_U64("cluster_level", fsm_level(c->fsm)));
        c->hold_level = 0;
    }
}

bool announce_is_unserved(struct consensus *c)
{
    uint8_t uuid[16], check[32];

    /* A node that replays its log passes through old levels. */
    return !fsm_is_served(c->fsm) && c->engine != NULL && fsm_cluster(c->fsm, uuid, check) &&
           (leader_is_current(c) ||
            (c->standing.committed > 0 && engine_applied(c->engine) >= c->standing.committed) ||
            c->too_old_at_ms != 0);
}

/* Names the members that keep the level from rising. One of them should lead, because this node
 * sends no alerts or webhooks, and takes no backups, for a cluster that it does not serve. */
static void announce_too_old(struct consensus *c, uint64_t now)
{
    bool has_yielded = !engine_is_leader(c->engine);

    if (c->too_old_at_ms == 0) {
        c->too_old_at_ms = now + ANNOUNCE_TOO_OLD_FIRST_MS;
    }
    if (now < c->too_old_at_ms) {
        return;
    }
    c->too_old_at_ms = now + ANNOUNCE_TOO_OLD_MS;
    for (const struct member *m = NULL; (m = fsm_node_next(c->fsm, m)) != NULL;) {
        if (m->raft_id != c->id && m->level < cmd_level_known()) {
            LOG_WARN("an older member keeps the feature level from rising; if it is lost, run "
                     "`quoratectl cluster remove` with its name",
                     LOG_SLICE("member", m->name), LOG_U64("feature_level", m->level));
            has_yielded = has_yielded || (!m->gateway && consensus_can_call(c, m) &&
                                          consensus_transfer(c, m->name) == 0);
        }
    }
}

/* Gateways come and go, so what the cluster keeps does not depend on their memory. */
static uint64_t announce_memory(const struct consensus *c)
{
    const bool has_budget = !c->cfg.gateway && memory_budget_bytes() < INT64_MAX;

    return has_budget && fsm_is_served(c->fsm) ? memory_budget_bytes() : 0;
}

static bool announce_is_said(struct consensus *c, const struct member *m)
{
    return slice_eq(m->peer_addr, slice_str(c->cfg.peer_advertise)) &&
           slice_eq(m->gateway_addr, slice_str(c->cfg.gateway_advertise)) &&
           slice_eq(m->region, slice_str(c->cfg.region)) &&
           slice_eq(m->version, slice_str(c->cfg.version)) && m->level == announce_level(c) &&
           m->prefer_leader == c->cfg.prefer_leader && m->memory_bytes == announce_memory(c);
}

static bool announce_self(struct consensus *c)
{
    const struct member *m = fsm_member(c->fsm, slice_str(c->cfg.name));
    /* A leader has no entry if it is the founder, or if it was forgotten just before its election:
     * nobody would tell it to return. */
    const bool needs_entry = engine_is_leader(c->engine) &&
                             (fsm_member_next(c->fsm, NULL) == NULL ||
                              fsm_member_forgotten(c->fsm, slice_str(c->cfg.name), c->id));
    struct cmd cmd = {.type = CMD_MEMBER};

    if (m == NULL ? !needs_entry : m->raft_id != c->id || announce_is_said(c, m)) {
        return false;
    }
    cmd.member.name = slice_str(c->cfg.name);
    cmd.member.raft_id = c->id;
    cmd.member.peer_addr = slice_str(c->cfg.peer_advertise);
    cmd.member.gateway_addr = slice_str(c->cfg.gateway_advertise);
    cmd.member.region = slice_str(c->cfg.region);
    cmd.member.version = slice_str(c->cfg.version);
    cmd.member.level = announce_level(c);
    cmd.member.prefer_leader = c->cfg.prefer_leader;
    cmd.member.gateway = c->cfg.gateway;
    cmd.member.memory_bytes = announce_memory(c);
    submit_own(c, &cmd);
    return true;
}

/* Proposes @level, or as much of it as the holds allow, if that is a rise. */
static bool announce_gate(struct consensus *c, uint32_t level)
{
    struct cmd cmd = {.type = CMD_GATE};
    uint32_t hold = fsm_level_hold(c->fsm);

    level = level < announce_level(c) ? level : announce_level(c);
    cmd.gate.level = hold != 0 && hold < level ? hold : level;
    if (cmd.gate.level <= fsm_level(c->fsm)) {
        return false;
    }
    LOG_INFO("raising the feature level", LOG_U64("level", cmd.gate.level));
    submit_own(c, &cmd);
    return true;
}

void announce_founder(struct consensus *c)
{
    if (c->hold_level != 0 && c->hold_level < LEVEL_SERVED) {
        LOG_WARN("QUORATE_HOLD_LEVEL has no effect, because a new cluster would not serve at that "
                 "feature level",
                 LOG_U64("hold", c->hold_level));
        c->hold_level = 0;
    }
    (void)announce_self(c);
    (void)announce_gate(c, cmd_level_known());
    (void)announce_submit_hold(c);
}

void announce_sweep(struct consensus *c)
{
    uint64_t now = loop_now_ms(c->loop);
    uint8_t uuid[16], check[32];
    bool sent;

    if (fsm_level(c->fsm) > cmd_level_known()) {
        consensus_step_aside(c,
                             "the cluster is at feature level %u, and this program knows level %u: "
                             "upgrade this node",
                             fsm_level(c->fsm), cmd_level_known());
    }
    if (now < c->announce_at_ms || c->departing || consensus_leader_id(c) == 0 ||
        !fsm_cluster(c->fsm, uuid, check)) {
        return;
    }
    if (announce_is_unserved(c)) {
        announce_too_old(c, now);
    }
    announce_late_hold(c);
    sent = announce_submit_hold(c);
    sent |= announce_self(c);
    /* A leader that is behind may not have seen a hold yet. */
    sent |= leader_is_current(c) && announce_gate(c, fsm_level_members(c->fsm));
    if (sent) {
        c->announce_at_ms = now + ANNOUNCE_MS;
    }
}

void consensus_step_aside(struct consensus *c, const char *fmt, ...)
{
    va_list ap;

    if (c->aside.text[0] != 0) {
        return;
    }
    va_start(ap, fmt);
    (void)vsnprintf(c->aside.text, sizeof c->aside.text, fmt, ap);
    va_end(ap);
    LOG_ERROR("this node steps aside and takes no part in consensus",
              LOG_STR("why", c->aside.text));
    engine_halt(c->engine);
    timer_stop(&c->raft_timer);
    timer_stop(&c->lost_timer);
    leader_changed(c);
    submit_leader_changed(c);
    read_fail_all(c, Q_ENOQUORUM);
}
