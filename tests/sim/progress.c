#include "tests/sim/progress.h"

#include "node/gov/lease/manager.h"
#include "raft/cluster/consensus_i.h"
#include "raft/engine/engine_i.h"
#include "tests/sim/check.h"
#include "tests/sim/faults.h"
#include "tests/sim/node.h"
#include "tests/sim/operator.h"
#include "tests/sim/run.h"

#define PROGRESS_FAILOVER_US (15 * SIM_S)
#define PROGRESS_SETTLE_US   (60 * SIM_S)
#define PROGRESS_BUSY_US     (6 * SIM_S)
#define PROGRESS_BUSY_GAP_US (25 * SIM_MS) /* Less than any heartbeat interval. */
#define PROGRESS_SYNC_US     (2 * SIM_S)

static struct {
    struct sim_node *victim;
    uint64_t index;               /* What was committed when the fault began to count. */
    uint64_t seqs[SIM_NODES_MAX]; /* The last SYNC of each node that the ledger had then. */
    struct sim_event write;
} progress;

static bool progress_await(bool (*is_done)(void), uint64_t within_us, const char *otherwise)
{
    if (!run_until(is_done, within_us) && sim.failure[0] == 0) {
        check_say_state();
        sim_fail("%s", otherwise);
    }
    return sim.failure[0] == 0;
}

static bool progress_is_healthy(void)
{
    const struct sim_node *leader = node_leader();
    struct consensus_census n;

    for (unsigned i = 0; i < sim.n_nodes; i++) {
        const struct sim_node *node = sim.nodes[i];
        if (leader == NULL || !node_is_up(node) || node->gov->sm.state != GOV_STATE_ACTIVE ||
            consensus_leader_id(node->consensus) != leader->consensus->id) {
            return false;
        }
    }
    n = consensus_census(leader->consensus);
    return n.servers_healthy == sim.shape.n_nodes && n.voters == CONSENSUS_VOTERS_MIN &&
           !leader->consensus->change_busy;
}

static bool progress_settle(void)
{
    return progress_await(progress_is_healthy, PROGRESS_SETTLE_US, "the cluster is not healthy");
}

static struct sim_node *progress_follower(void)
{
    const unsigned i = (unsigned)sim_between(&sim.rng_fault, 1, sim.shape.n_nodes - 1);

    return sim.nodes[(node_leader()->no + i) % sim.shape.n_nodes];
}

/* --- a stalled disk --- */

static uint64_t progress_seq(const struct sim_node *n)
{
    const struct member *m = fsm_member(check_reference(), slice_str(n->name));

    return m != NULL ? m->seq : 0;
}

static bool progress_has_withdrawn(void)
{
    const struct sim_node *leader = node_leader();

    return gov_is_stalled(progress.victim->gov) && !node_is_leader(progress.victim) &&
           leader != NULL &&
           consensus_server_health(leader->consensus, progress.victim->consensus->id) !=
               CONSENSUS_HEALTHY;
}

/* A write is acknowledged, and every other node has reached the ledger, which grants credit. */
static bool progress_others_work(void)
{
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        if (sim.nodes[i] != progress.victim && progress_seq(sim.nodes[i]) <= progress.seqs[i]) {
            return false;
        }
    }
    return operator_has_written();
}

static bool progress_stall(struct sim_node *victim)
{
    const uint64_t until_us = sim.now_us + PROGRESS_FAILOVER_US;

    sim_count(SIM_disk_stall);
    sim_say("the disk of %s stalls", victim->name);
    progress.victim = victim;
    victim->disk.stalled_until_us = until_us;
    if (!progress_await(progress_has_withdrawn, PROGRESS_FAILOVER_US - SIM_S,
                        "a server with a stalled disk still leads, or counts as healthy")) {
        return false;
    }
    operator_mark();
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        progress.seqs[i] = progress_seq(sim.nodes[i]);
    }
    if (!progress_await(progress_others_work, until_us - sim.now_us,
                        "the other nodes make no progress while one disk is stalled")) {
        return false;
    }
    return sim_run(until_us) && progress_settle();
}

/* --- slow disks --- */

/* So many entries follow each other that the leader sends no heartbeat without any. */
static void progress_on_write(struct sim_event *e)
{
    submit_own(e->node->consensus, &(struct cmd){.type = CMD_NOOP});
    sim_at(e, sim.now_us + PROGRESS_BUSY_GAP_US);
}

static void progress_set_sync(const struct sim_node *only, uint64_t us)
{
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        sim.nodes[i]->disk.sync_us = only == NULL || only == sim.nodes[i] ? us : 0;
    }
}

static bool progress_has_new_leader(void)
{
    const struct sim_node *leader = node_leader();

    return leader != NULL && leader_is_current(leader->consensus);
}

static bool progress_slow(bool all)
{
    struct sim_node *leader = node_leader();
    const raft_term term = consensus_term(leader->consensus);

    sim_count(SIM_disk_slow);
    sim_say("syncs take 2 s on %s", all ? "all nodes" : leader->name);
    progress_set_sync(all ? NULL : leader, PROGRESS_SYNC_US);
    progress.write =
        (struct sim_event){.run = progress_on_write, .node = leader, .loop = leader->loop};
    sim_at(&progress.write, sim.now_us);
    if (!sim_run(sim.now_us + PROGRESS_BUSY_US)) {
        return false;
    }
    sim_cancel(&progress.write);
    if (!node_is_leader(leader) || consensus_term(leader->consensus) != term) {
        sim_fail("slow disks have caused an election");
        return false;
    }
    if (all) {
        node_crash(leader, false, "killed among slow disks");
        if (!progress_await(progress_has_new_leader, 2 * PROGRESS_SETTLE_US,
                            "no leader is elected on slow disks")) {
            return false;
        }
        node_start_in(leader, SIM_MS);
    }
    progress_set_sync(NULL, 0);
    return progress_settle();
}

/* --- an older disk under the same leader --- */

static bool progress_has_copy(void)
{
    return faults_copy_disk(progress.victim);
}

static bool progress_is_reverted(void)
{
    return faults_revert_disk(progress.victim);
}

static bool progress_has_caught_up(void)
{
    return node_is_up(progress.victim) &&
           fsm_applied(progress.victim->consensus->fsm) > progress.index;
}

static bool progress_revert(void)
{
    struct engine *leader = node_leader()->consensus->engine;
    const unsigned snapshot_entries = leader->snapshot_entries;

    progress.victim = progress_follower();
    leader->snapshot_entries = 0; /* The leader's next snapshot would hide the fault. */
    /* Under load, the moment in which a disk may be reverted does not always come. */
    if (run_until(progress_has_copy, SIM_S) && sim_run(sim.now_us + SIM_S) &&
        run_until(progress_is_reverted, 5 * SIM_S)) {
        progress.index = check_reference_index();
        (void)progress_await(progress_has_caught_up, 2 * PROGRESS_FAILOVER_US,
                             "a server with an older disk does not catch up");
    }
    leader->snapshot_entries = snapshot_entries;
    return sim.failure[0] == 0 && progress_settle();
}

bool progress_run(void)
{
    const bool is_harsh = sim.seed / 10 % 3 != 2;

    return progress_settle() && progress_revert() && progress_slow(is_harsh) &&
           progress_stall(is_harsh ? node_leader() : progress_follower());
}
