/* A call on the Raft loop: its turn there, and the commands that it submits. */
#include "base/wording/unserved.h"
#include "node/admin/api/api_i.h"

#include "base/check.h"
#include "node/admin/api/kept.h"
#include "node/admin/api/plan.h"
#include "node/admin/api/rights/misplaced.h"
#include "node/gov/quota/quota_meter.h"
#include "node/gov/quota/team_quota.h"
#include "raft/cluster/propose.h"
#include "raft/state/levels/fsm_level.h"

/* In a cluster that this version does not serve, only the changes pass that end that. A node that
 * has no state yet does not know the level. */
static bool call_needs_upgrade(const struct call *c, const struct fsm *f)
{
    const bool is_cure =
        slice_starts(c->path, SLICE("cluster/")) && !slice_eq(c->path, SLICE("cluster/hold"));
    uint8_t uuid[16], check[32];

    return !fsm_is_served(f) && fsm_cluster(f, uuid, check) && !is_cure &&
           !slice_eq(c->method, SLICE("GET"));
}

static void call_on_turn(struct team_pace *p, bool late)
{
    struct call *c = CONTAINER_OF(p, struct call, pace);
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);

    if (late) {
        call_error(c, 503, "overloaded", TEAM_PACE_BUSY);
    } else if (call_needs_upgrade(c, f)) {
        call_error(c, 503, "not_ready", UNSERVED_LEVEL);
    } else {
        c->run(c);
    }
}

static void call_take_turn(struct call *c)
{
    const struct api_cfg *cfg = &c->api->cfg;

    c->pace.run = call_on_turn;
    c->pace.meter = c->within.n > 0 ? quota_meter_of(cfg->meters, c->within) : NULL;
    team_pace_run(&c->pace, cfg->finder->confirmer->loop);
}

static void call_barrier_done(struct barrier *b, int status)
{
    struct call *c = CONTAINER_OF(b, struct call, barrier);

    if (status != 0) {
        call_error(c, 503, "no_quorum", "There is no leader with a quorum%s",
                   slice_eq(c->method, SLICE("GET")) ? "; ?stale=true reads this node's copy."
                   : plan_has_changed(c)             ? ": only a part of the change was made."
                                                     : ": nothing was changed.");
        return;
    }
    call_take_turn(c);
}

static void call_on_raft_read(struct letter *l)
{
    struct call *c = CONTAINER_OF(l, struct call, letter);

    c->barrier = (struct barrier){.cb = call_barrier_done};
    consensus_barrier(c->api->cfg.consensus, &c->barrier);
}

static void call_on_raft(struct letter *l)
{
    call_take_turn(CONTAINER_OF(l, struct call, letter));
}

void call_to_raft(struct call *c, void (*run)(struct call *c), bool linearizable)
{
    c->run = run;
    linearizable = linearizable && !(slice_eq(c->method, SLICE("GET")) && call_flag(c, "stale"));
    c->letter.deliver = linearizable ? call_on_raft_read : call_on_raft;
    mailbox_send(c->api->cfg.raft_mailbox, &c->letter);
}

static void call_on_level(struct level_wait *w)
{
    struct call *c = CONTAINER_OF(w, struct call, level);

    c->run(c);
}

bool call_awaits_level(struct call *c, void (*again)(struct call *c))
{
    c->run = again;
    return level_wait(&c->level, c->api->cfg.gov, call_on_level);
}

static enum cmd_by call_by(const struct call *c, const struct cmd *cmd)
{
    if (c->role == TOKEN_SCIM) {
        return cmd->by == CMD_BY_SCIM_LOCKOUT ? CMD_BY_SCIM_LOCKOUT : CMD_BY_SCIM;
    }
    if (c->role == TOKEN_ADMIN || c->within.n > 0) {
        return CMD_BY_ADMIN;
    }
    return c->role == TOKEN_OPERATOR ? CMD_BY_OPERATOR : CMD_BY_SELF;
}

int call_submit(struct call *c, struct cmd *cmd, void (*done)(struct submit *s))
{
    struct consensus *k = c->api->cfg.consensus;

    ASSERT(!c->input.dry_run);
    /* The oldest stored clusters can rise only after a dead member is removed. */
    if (fsm_level(consensus_fsm(k)) >= CMD_LEVEL_AUDIT) {
        cmd->who = c->who;
    }
    cmd->team = c->within;
    cmd->address = c->address;
    cmd->by = call_by(c, cmd);
    c->submit = (struct submit){.needs_leader = true, .follows_hooks = true, .cb = done};
    return propose_try(k, &c->submit, cmd, PROPOSE_NUMBERED);
}

static void call_on_committed(struct submit *done)
{
    struct call *c = CONTAINER_OF(done, struct call, submit);

    if (done->result.status != 0) {
        call_result(c, &done->result);
    } else {
        c->run(c);
    }
}

void call_commit(struct call *c, struct cmd *cmd, void (*then)(struct call *c))
{
    c->run = then;
    if (call_submit(c, cmd, call_on_committed) != 0) {
        call_too_large(c);
    }
}

static void call_confirmed(struct broadcast *k)
{
    struct call *c = CONTAINER_OF(k, struct call, confirm);

    c->run(c);
}

void call_tell_unconfirmed(const struct call *c, struct jsonw *w)
{
    if (c->confirm.n_missing == 0) {
        return;
    }
    jsonw_karr(w, "unconfirmed");
    for (size_t i = 0; i < c->confirm.n_missing; i++) {
        jsonw_slice(w, c->confirm.missing[i]);
    }
    jsonw_arr_end(w);
}

/* Who has just been given a secret uses it next, at any node. */
static bool call_gives_key(const struct call *c)
{
    return c->key_text[0] != 0;
}

static void call_change_done(struct submit *s)
{
    struct call *c = CONTAINER_OF(s, struct call, submit);

    if (s->result.status != 0 && c->change.on_applied != NULL) {
        c->change.on_applied(c);
        return;
    }
    if (s->result.status != 0) {
        call_result(c, &s->result);
        return;
    }
    c->revision = s->result.revision;
    if (confirm_is_needed(c->change.ops, c->change.n_ops) || call_gives_key(c) ||
        c->change.on_applied != NULL) {
        confirm_begin(&c->confirm, c->api->cfg.finder->confirmer, c->revision, &c->arena,
                      call_confirmed);
        return;
    }
    c->run(c);
}

void call_too_large(struct call *c)
{
    call_error(c, 413, "request_too_large",
               "A single change is limited to 1 MiB; apply the resources in smaller files.");
}

static void call_submit_change(struct call *c)
{
    struct cmd cmd = {.type = CMD_RESOURCES};

    cmd.resources.ops = c->change.ops;
    cmd.resources.n = c->change.n_ops;
    kept_begin(c);
    if (call_submit(c, &cmd, call_change_done) != 0) {
        call_too_large(c);
    }
}

void call_change(struct call *c, void (*then)(struct call *c))
{
    struct fsm_result admitted = {.status = 0};

    if (!subtree_may_change(c) || misplaced_refuse_change(c)) {
        return;
    }
    resources_warn_omitted(c);
    admitted.status =
        team_quota_admit_change(plan_fsm(c), c->change.ops, c->change.n_ops, &admitted.err);
    if (admitted.status != 0) {
        call_result(c, &admitted);
        return;
    }
    c->run = then;
    plan_then(c, call_submit_change);
}
