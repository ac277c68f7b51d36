/* Writes whose acknowledgement must never be lost, each by whatever node is up; reads that must see
 * every write that was acknowledged before they began. */
#include "tests/sim/operator.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "raft/cluster/consensus_i.h"
#include "tests/sim/check.h"
#include "tests/sim/children/children.h"
#include "tests/sim/corrections.h"
#include "tests/sim/each.h"
#include "tests/sim/links.h"
#include "tests/sim/node.h"
#include "tests/sim/partitions.h"
#include "tests/sim/plans.h"
#include "tests/sim/users.h"

#define OPERATOR_MODELS 40
/* clang-format off */
#define OPERATOR_MAC \
    "\"mac\":\"00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff\""
#define OPERATOR_TEAM_BUDGET \
    "{\"match\":{\"team\":\"t0\"},\"unit\":\"usd\",\"limit\":%u,\"window\":{\"every\":\"once\"}}"
#define OPERATOR_AMPLE_BUDGET \
    "{\"match\":{\"org\":\"o\"},\"unit\":\"usd\",\"limit\":1000000,\"window\":{\"every\":\"once\"}}"
/* clang-format on */

struct operator_op { /* In a turn of the raft loop of a node. */
    struct sim_event event;
    struct sim_node *node;
    uint32_t life;
    struct submit submit;
    struct barrier barrier;
    struct buf cmd;
    char name[16];
    bool is_set_up, is_model, is_each, is_adjustment;
    struct sim_node *member; /* Is asked to leave, or invited back. */
    bool invites;
    uint32_t member_life;
    uint64_t seen; /* The newest acknowledged revision when it began. */
};

static struct {
    struct sim_event next;
    bool set_up, written;
    uint64_t acknowledged; /* The newest revision. */
    unsigned n;
    struct sim_node *leaving; /* Nobody else is asked until it is back. */
} operators;

/* --- writes --- */

static void operator_on_written(struct submit *s)
{
    struct operator_op *op = CONTAINER_OF(s, struct operator_op, submit);
    uint64_t revision = op->is_adjustment ? 0 : s->result.revision; /* It counts other things. */

    sim_trace((uint64_t)s->result.status);
    if (s->result.status != 0) {
        sim_say("a write fails: %s: %s", err_str(s->result.status), s->result.err.text);
    } else {
        operators.written = true;
        operators.set_up = operators.set_up || op->is_set_up;
        if (op->is_each) {
            each_made();
        }
        if (revision <= op->seen && op->is_model) {
            sim_fail("a write got revision %llu after %llu was acknowledged",
                     (unsigned long long)revision, (unsigned long long)op->seen);
        }
        if (fsm_applied(op->node->consensus->fsm) < s->index) {
            sim_fail("a write is acknowledged before this node has applied it");
        }
        if (op->is_model) {
            check_acknowledged(slice_str(op->name), revision);
        }
        operators.acknowledged = i128_max(operators.acknowledged, revision) == revision
                                     ? revision
                                     : operators.acknowledged;
    }
    buf_deinit(&op->cmd);
    mem_free(op);
}

static void operator_command(struct operator_op *op, struct cmd cmd)
{
    struct consensus *c = op->node->consensus;

    op->is_adjustment = cmd.type == CMD_ADJUST;
    consensus_origin(c, &cmd.origin, &cmd.origin_inc);
    cmd.reqno = consensus_reqno(c);
    buf_init(&op->cmd, CMD_BYTES_MAX);
    ASSERT(cmd_encode(&cmd, &op->cmd) == 0);
    op->submit = (struct submit){.cmd = buf_slice(&op->cmd),
                                 .deadline_ms = loop_now_ms(op->node->loop) + 3000,
                                 .cb = operator_on_written};
    consensus_submit(c, &op->submit);
}

static void operator_submit(struct operator_op *op, struct cmd_resource_op *ops, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        ops[i].expect_revision = -1;
    }
    operator_command(op, (struct cmd){.type = CMD_RESOURCES, .resources = {ops, n}});
}

static void operator_model(struct operator_op *op)
{
    char spec[128];
    struct cmd_resource_op model = {.kind = KIND_MODEL};

    op->is_model = true;
    (void)snprintf(op->name, sizeof op->name, "p/m%u",
                   (unsigned)rng_below(&sim.rng_load, OPERATOR_MODELS));
    (void)snprintf(spec, sizeof spec,
                   "{\"input_usd_per_mtok\":1,\"output_usd_per_mtok\":1,"
                   "\"max_input_tokens\":%u}",
                   ++operators.n); /* Never twice: each write changes something. */
    model.name = slice_str(op->name);
    model.spec = slice_str(spec);
    operator_submit(op, &model, 1);
}

/* Lower than what is spent too: then nothing more is admitted, and nothing is lost. */
static void operator_limit(struct operator_op *op)
{
    char spec[160];
    struct cmd_resource_op budget = {.kind = KIND_BUDGET, .name = SLICE("b-team")};

    sim_count(SIM_limit_change);
    (void)snprintf(spec, sizeof spec, OPERATOR_TEAM_BUDGET,
                   (unsigned)sim_between(&sim.rng_load, 20, 400));
    budget.spec = slice_str(spec);
    operator_submit(op, &budget, 1);
}

static void operator_set_up(struct operator_op *op)
{
    struct cmd_resource_op ops[] = {
        {.kind = KIND_PROVIDER, .name = SLICE("p"), .spec = SLICE("{\"dialect\":\"sim\"}")},
        {.kind = KIND_ORG, .name = SLICE("o"), .spec = SLICE("{}")},
        {.kind = KIND_TEAM, .name = SLICE("t0"), .spec = SLICE("{\"org\":\"o\"}")},
        {.kind = KIND_TEAM, .name = SLICE("t1"), .spec = SLICE("{\"org\":\"o\"}")},
        {.kind = KIND_KEY,
         .name = SLICE("k0000000001"),
         .spec = SLICE("{\"team\":\"t0\"," OPERATOR_MAC "}")},
        {.kind = KIND_KEY,
         .name = SLICE("k0000000002"),
         .spec = SLICE("{\"team\":\"t0\"," OPERATOR_MAC "}")},
        {.kind = KIND_KEY,
         .name = SLICE("k0000000003"),
         .spec = SLICE("{\"team\":\"t1\"," OPERATOR_MAC "}")},
        {.kind = KIND_BUDGET,
         .name = SLICE("b-team"),
         .spec = SLICE("{\"match\":{\"team\":\"t0\"},\"unit\":\"usd\",\"limit\":100,"
                       "\"window\":{\"every\":\"once\"}}")},
        {.kind = KIND_BUDGET,
         .name = SLICE("b-org"),
         .spec = SLICE("{\"match\":{\"org\":\"o\"},\"unit\":\"usd\",\"limit\":300,"
                       "\"window\":{\"every\":\"hour\"}}")},
        {.kind = KIND_BUDGET,
         .name = SLICE("b-key"),
         .spec = SLICE("{\"match\":{\"key\":\"k0000000001\"},\"unit\":\"requests\",\"limit\":400,"
                       "\"window\":{\"every\":\"hour\"}}")},
        {.kind = KIND_BUDGET,
         .name = SLICE("b-tokens"),
         .spec = SLICE("{\"match\":{\"team\":\"t1\"},\"unit\":\"tokens\",\"limit\":100000,"
                       "\"window\":{\"every\":\"once\"}}")},
        {.kind = KIND_LIMIT,
         .name = SLICE("l-team"),
         .spec = SLICE("{\"match\":{\"team\":\"t1\"},\"requests_per_second\":10,"
                       "\"requests_per_minute\":200,\"concurrency\":8}")},
    };
    struct cmd_resource_op all[ARRAY_LEN(ops) + CHILDREN_RESOURCES + 1 + PLAN_BUDGETS];
    char team[160];
    size_t n;

    (void)snprintf(team, sizeof team, OPERATOR_TEAM_BUDGET, sim.shape.fleet_usd);
    for (size_t i = 0; i < ARRAY_LEN(ops) && sim.shape.fleet_usd > 0; i++) {
        if (ops[i].kind == KIND_BUDGET) { /* Only the team's may run out. */
            ops[i].spec = slice_eq(ops[i].name, SLICE("b-team")) ? slice_str(team)
                                                                 : SLICE(OPERATOR_AMPLE_BUDGET);
        }
    }
    op->is_set_up = true;
    memcpy(all, ops, sizeof ops);
    n = ARRAY_LEN(ops) + children_resources(all + ARRAY_LEN(ops));
    if (sim.shape.partitions) {
        n = (sim.shape.links ? sim_links_resources : partitions_resources)(all, n);
    }
    operator_submit(op, all, plans_resources(all, n));
}

static void operator_on_settle(struct sim_event *e)
{
    struct operator_op *op = CONTAINER_OF(e, struct operator_op, event);

    operator_command(op, (struct cmd){.type = CMD_ADJUST,
                                      .adjust = {.what = CMD_ADJUST_SETTLE,
                                                 .node = slice_str(op->member->name),
                                                 .spent = CMD_SPENT_ALL}});
}

void operator_settle(struct sim_node *n)
{
    struct sim_node *leader = node_leader();

    if (leader != NULL) {
        struct operator_op *op = mem_zalloc(sizeof *op);
        op->node = leader;
        op->member = n;
        op->event =
            (struct sim_event){.run = operator_on_settle, .node = leader, .loop = leader->loop};
        sim_at(&op->event, sim.now_us);
    }
}

/* --- members --- */

static void operator_on_member(struct submit *s)
{
    struct operator_op *op = CONTAINER_OF(s, struct operator_op, submit);

    if (s->result.status != 0) {
        sim_say("%s: %s: %s", op->member->name, err_str(s->result.status), s->result.err.text);
        if (!op->invites && s->result.status != Q_EUNKNOWN) {
            operators.leaving = NULL;
        }
    } else if (op->invites && op->member->life != op->member_life) {
        sim_say("%s was let in before, and has been there meanwhile", op->member->name);
    } else if (op->invites && op->member->gone) {
        sim_count(SIM_member_add);
        sim_say("%s is let back in with an empty disk", op->member->name);
        node_renew(op->member);
        operators.leaving = NULL;
    } else if (!op->invites) {
        sim_count(SIM_member_remove);
        sim_say("%s is asked to leave", op->member->name);
    }
    buf_deinit(&op->cmd);
    mem_free(op);
}

static void operator_member(struct operator_op *op, struct sim_node *member)
{
    struct consensus *c = op->node->consensus;
    struct cmd cmd = {.type = CMD_MEMBER};

    op->member = member;
    op->member_life = member->life;
    op->invites = member->gone;
    operators.leaving = member;
    sim.asked_to_leave = true;
    cmd.member.name = slice_str(member->name);
    cmd.member.wish = op->invites ? WISH_AUTO : WISH_LEAVE;
    cmd.member.invite = op->invites;
    consensus_origin(c, &cmd.origin, &cmd.origin_inc);
    cmd.reqno = consensus_reqno(c);
    buf_init(&op->cmd, CMD_BYTES_MAX);
    ASSERT(cmd_encode(&cmd, &op->cmd) == 0);
    op->submit = (struct submit){.cmd = buf_slice(&op->cmd),
                                 .deadline_ms = loop_now_ms(op->node->loop) + 3000,
                                 .cb = operator_on_member};
    consensus_submit(c, &op->submit);
}

/* As the leader sees it: one of two voters that leaves takes the majority with it. */
static unsigned operator_voters(void)
{
    const struct sim_node *leader = node_leader();
    const struct raft_configuration *conf;
    unsigned voters = 0;

    if (leader == NULL) {
        return 0;
    }
    conf = engine_conf(leader->consensus->engine);
    for (unsigned i = 0; i < conf->n; i++) {
        voters += conf->servers[i].role == RAFT_VOTER;
    }
    return voters;
}

/* Whom to ask or to invite now; NULL: nobody. */
static struct sim_node *operator_candidate(void)
{
    struct sim_node *n = sim.nodes[sim.n_writes % sim.shape.n_nodes];

    if (!sim.shape.members || sim.healed) {
        return NULL;
    }
    if (operators.leaving != NULL) {
        return operators.leaving->gone && operators.leaving->fate == NODE_DOWN ? operators.leaving
                                                                               : NULL;
    }
    return n->fate == NODE_UP && n->consensus->engine != NULL && operator_voters() >= 2 ? n : NULL;
}

/* --- reads --- */

static void operator_on_read(struct barrier *b, int status)
{
    struct operator_op *op = CONTAINER_OF(b, struct operator_op, barrier);

    sim_trace((uint64_t)status);
    if (status == 0) {
        sim.n_reads++;
        if (fsm_revision(op->node->consensus->fsm) < op->seen) {
            sim_fail("a linearizable read on %s sees revision %llu; %llu was acknowledged before",
                     op->node->name, (unsigned long long)fsm_revision(op->node->consensus->fsm),
                     (unsigned long long)op->seen);
        }
    }
    mem_free(op);
}

/* --- one after another --- */

static void operator_on_turn(struct sim_event *e)
{
    struct operator_op *op = CONTAINER_OF(e, struct operator_op, event);
    struct cmd_resource_op eaches[USERS_RESOURCES];
    size_t n_eaches;
    struct correction correction;
    struct plan_change change;

    if (op->node->fate != NODE_UP || op->node->consensus->engine == NULL) {
        mem_free(op);
        return;
    }
    op->seen = operators.acknowledged;
    if (!operators.set_up) {
        operator_set_up(op);
    } else if ((n_eaches = each_resources(eaches)) > 0) {
        op->is_each = true;
        operator_submit(op, eaches, n_eaches);
    } else if (check_is_quiet() || sim_chance(&sim.rng_load, 300)) {
        op->barrier.cb = operator_on_read;
        consensus_barrier(op->node->consensus, &op->barrier);
    } else if (sim_chance(&sim.rng_load, sim.shape.profile == SIM_PROFILE_members ? 600 : 250) &&
               operator_candidate() != NULL) {
        operator_member(op, operator_candidate());
    } else if (sim.shape.admin && sim_chance(&sim.rng_load, 200) &&
               corrections_draw(op->node->consensus->fsm, &correction)) {
        operator_command(op, correction.cmd);
    } else if (plans_draw(op->node->consensus->fsm, &change)) {
        operator_command(op, change.cmd);
    } else if (sim_chance(&sim.rng_load, 80) && !sim.shape.admin && !sim.shape.calm &&
               !sim.shape.partitions && !sim.shape.plans) {
        operator_limit(op);
    } else {
        operator_model(op);
    }
}

static void operator_on_next(struct sim_event *e)
{
    struct sim_node *n = node_for_admin(sim.nodes[rng_below(&sim.rng_load, sim.n_nodes)]);
    const bool is_slow = sim.shape.partitions || sim.shape.children_only || sim.shape.fleet_usd > 0;
    const uint64_t mean_us = (is_slow && operators.set_up ? 600 : 120) * SIM_MS;
    struct operator_op *op;

    sim_at(e, sim.now_us + 1 + sim_around(&sim.rng_load, mean_us));
    if (!node_is_up(n) || n->loop == NULL) {
        return;
    }
    op = mem_zalloc(sizeof *op);
    op->node = n;
    op->event = (struct sim_event){.run = operator_on_turn, .node = n, .loop = n->loop};
    sim_at(&op->event, sim.now_us);
}

void operator_start(void)
{
    memset(&operators, 0, sizeof operators);
    operators.next.run = operator_on_next;
    sim_at(&operators.next, sim.now_us + 500 * SIM_MS);
}

bool operator_is_set_up(void)
{
    return operators.set_up;
}

void operator_set_up_again(void)
{
    operators.set_up = false;
}

void operator_mark(void)
{
    operators.written = false;
}

bool operator_has_written(void)
{
    return operators.written;
}

bool operator_has_asked(const struct sim_node *n)
{
    return operators.leaving == n && !n->gone;
}
