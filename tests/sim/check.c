/* Consensus: one leader a term, one entry an index, equal states at equal indexes, acknowledged
 * writes that stay. The reference is one more state machine that applies each entry when the first
 * node does. */
#include "tests/sim/check.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "raft/cluster/consensus_i.h"
#include "raft/state/ledger.h"
#include "tests/sim/children/children.h"
#include "tests/sim/corrections.h"
#include "tests/sim/money.h"
#include "tests/sim/node.h"
#include "tests/sim/plans.h"
#include "tests/sim/rates.h"
#include "tests/sim/wraps.h"

struct check_entry {
    uint64_t entry_hash, state_hash;
};
struct check_write {
    char name[16];
    uint64_t revision;
};

#define CHECK_WRITES 64

static struct {
    struct fsm *reference;
    uint64_t last; /* Applied by the reference. */
    struct check_entry *entries;
    size_t entries_alloc;
    unsigned *leaders; /* By term: node + 1. */
    size_t leaders_alloc;
    struct check_write writes[CHECK_WRITES];
    size_t n_writes;
    bool quiet;
    struct disk clean; /* Before the flip. */
    struct sim_node *flipped;
    bool must_refuse;
} check;

void check_init(void)
{
    memset(&check, 0, sizeof check);
    money_init();
    corrections_init();
    rates_init();
    check.reference = fsm_new();
}

const struct fsm *check_reference(void)
{
    return check.reference;
}

uint64_t check_reference_index(void)
{
    return check.last;
}

/* --- leaders --- */

static void check_leader(const struct sim_node *n)
{
    raft_term term = raft_current_term(engine_raft(n->consensus->engine));

    if (term >= check.leaders_alloc) {
        size_t alloc = (size_t)term * 2 + 64;
        check.leaders = mem_realloc(check.leaders, alloc * sizeof *check.leaders);
        memset(check.leaders + check.leaders_alloc, 0,
               (alloc - check.leaders_alloc) * sizeof *check.leaders);
        check.leaders_alloc = alloc;
    }
    if (check.leaders[term] == 0) {
        check.leaders[term] = n->no + 1;
        sim_say("leads term %llu", (unsigned long long)term);
    } else if (check.leaders[term] != n->no + 1) {
        sim_fail("two leaders in term %llu: %s and %s", (unsigned long long)term,
                 sim.nodes[check.leaders[term] - 1]->name, n->name);
    }
}

void check_node(struct sim_node *n)
{
    if (n->consensus == NULL || n->consensus->engine == NULL) {
        return;
    }
    if (n->state != n->consensus->fsm) {
        if (n->state != NULL) {
            sim_count(SIM_install);
        }
        n->state = n->consensus->fsm;
    }
    if (n->is_gateway && members_server(engine_conf(n->consensus->engine), n->consensus->id)) {
        sim_fail("the gateway %s is in Raft's configuration", n->name);
    }
    if (engine_is_leader(n->consensus->engine)) {
        check_leader(n);
    }
    if (sim.check_more != NULL) {
        sim.check_more(n);
    }
}

/* --- entries --- */

static struct check_entry *check_at(uint64_t index)
{
    if (index >= check.entries_alloc) {
        size_t alloc = (size_t)index * 2 + 1024;
        check.entries = mem_realloc(check.entries, alloc * sizeof *check.entries);
        memset(check.entries + check.entries_alloc, 0,
               (alloc - check.entries_alloc) * sizeof *check.entries);
        check.entries_alloc = alloc;
    }
    return &check.entries[index];
}

/* The ledger never knows more of a lease's returns and settlements, or less of its grants, than
 * the node that holds it. */
static void check_slot(const struct sim_node *n, const struct slot *s)
{
    struct account_node l;

    if (s->inc == n->gov->meta.registered &&
        fsm_lease(check.reference, s->acct, s->wid, slice_str(n->name), s->inc, &l) &&
        (l.R > s->R || l.S > s->S || l.G < s->G)) {
        sim_fail("account %llu window %u: the ledger has G %lld S %lld R %lld of %s, which has "
                 "G %lld S %lld R %lld",
                 (unsigned long long)s->acct, s->wid, (long long)l.G, (long long)l.S,
                 (long long)l.R, n->name, (long long)s->G, (long long)s->S, (long long)s->R);
    }
}

static void check_slots(void)
{
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        const struct sim_node *n = sim.nodes[i];
        if (n->fate == NODE_DOWN || n->gov == NULL || n->gov->sm.state != GOV_STATE_ACTIVE) {
            continue;
        }
        LIST_EACH (it, &n->gov->active) {
            LIST_EACH (l, &LIST_ENTRY(it, struct gacct, active)->slots) {
                check_slot(n, LIST_ENTRY(l, struct slot, link));
            }
        }
    }
}

static void check_count(struct slice entry)
{
    struct arena a;
    struct cmd c;

    arena_init(&a, NULL);
    if (cmd_decode(entry, &a, &c, NULL) == 0 && c.type == CMD_BATCH) {
        for (size_t i = 0; i < c.batch.n_syncs; i++) {
            sim.n_lease_ops += c.batch.syncs[i].n_items;
        }
    }
    arena_deinit(&a);
}

static void check_first(const struct fsm *f, uint64_t index, struct slice entry)
{
    struct check_entry *e = check_at(index);
    struct fsm_result r = {0};
    struct errmsg err = {{0}};

    wraps_fsm_apply(check.reference, index, entry, &r);
    check.last = index;
    e->entry_hash = slice_hash(entry, 3);
    e->state_hash = fsm_hash(check.reference);
    sim.n_applied++;
    if (sim.shape.counts) {
        check_count(entry);
        sim.log_bytes += entry.n;
    }
    sim_trace(index);
    sim_trace(e->state_hash);
    if (e->state_hash != fsm_hash(f)) {
        sim_fail("the state after entry %llu differs from the reference",
                 (unsigned long long)index);
    }
    corrections_applied(check.reference, entry.n > 2 ? (enum cmd_type)entry.p[2] : CMD_TICK);
    plans_applied(check.reference, entry);
    money_applied(check.reference, entry.n > 2 && entry.p[2] == CMD_RESOURCES);
    children_applied(check.reference,
                     entry.n <= 2 || (entry.p[2] != CMD_CHILD && entry.p[2] != CMD_TICK));
    if (index % (check.reference->tables[FSM_T_ACCOUNT].n / 64 + 1 + sim.n_nodes / 16) != 0) {
        return; /* There are thousands of accounts, or dozens of nodes: not after every entry. */
    }
    if (ledger_check(check.reference, &err) != 0) {
        sim_fail("after entry %llu: %s", (unsigned long long)index, err.text);
    }
    rates_applied(check.reference);
    check_slots();
}

void check_applied(const struct fsm *f, uint64_t index, struct slice entry)
{
    const struct check_entry *e;

    if (index > check.last) {
        check_first(f, index, entry);
        return;
    }
    e = check_at(index);
    if (e->entry_hash != slice_hash(entry, 3)) {
        sim_fail("entry %llu was applied as another one before", (unsigned long long)index);
    } else if (e->state_hash != fsm_hash(f)) {
        sim_fail("the state after entry %llu is not what it was on the first node",
                 (unsigned long long)index);
    }
}

/* --- acknowledged writes --- */

void check_acknowledged(struct slice name, uint64_t revision)
{
    struct resource r;
    struct check_write *w = NULL;

    sim.n_writes++;
    if (!fsm_get(check.reference, KIND_MODEL, name, &r) || r.revision < revision) {
        sim_fail("write of %.*s at revision %llu is acknowledged and not committed",
                 SLICE_FMT(name), (unsigned long long)revision);
        return;
    }
    for (size_t i = 0; i < check.n_writes; i++) {
        w = slice_eq(name, slice_str(check.writes[i].name)) ? &check.writes[i] : w;
    }
    if (w == NULL) {
        ASSERT(check.n_writes < CHECK_WRITES);
        w = &check.writes[check.n_writes++];
        (void)slice_copy_str(name, w->name, sizeof w->name);
    }
    w->revision = revision > w->revision ? revision : w->revision;
}

static bool check_has_writes(const struct fsm *f)
{
    for (size_t i = 0; i < check.n_writes; i++) {
        struct resource r;
        if (!fsm_get(f, KIND_MODEL, slice_str(check.writes[i].name), &r) ||
            r.revision < check.writes[i].revision) {
            return false;
        }
    }
    return true;
}

/* --- lives --- */

void check_flip(struct sim_node *n)
{
    static const enum db_cf where[] = {DB_CF_LOG, DB_CF_LOG, DB_CF_META, DB_CF_SNAPSHOT,
                                       DB_CF_JOURNAL};
    enum db_cf cf = where[rng_below(&sim.rng_disk, ARRAY_LEN(where))];
    /* The log's chain must find what the storage's checksums let pass. */
    bool silent = cf == DB_CF_LOG && sim_chance(&sim.rng_disk, 700);

    if (check.flipped != NULL || n->fate != NODE_DOWN) {
        return;
    }
    disk_clear(&check.clean);
    disk_copy(&n->disk, &check.clean);
    if (disk_flip(&n->disk, cf, rng_u64(&sim.rng_disk), rng_u64(&sim.rng_disk), silent) != NULL) {
        sim_count(SIM_bit_flip);
        sim_say("a bit of %s flips in family %d%s", n->name, (int)cf, silent ? ", silently" : "");
        check.flipped = n;
        check.must_refuse = cf != DB_CF_SNAPSHOT; /* There are chunks that nobody reads. */
    }
}

void check_starting(struct sim_node *n)
{
    if (!sim.healed && sim_chance(&sim.rng_disk, 100)) {
        n->disk.read_error_per_mille = 300;
    }
}

static void check_mend(struct sim_node *n)
{
    n->disk.read_error_per_mille = 0;
    if (check.flipped == n) {
        disk_clear(&n->disk);
        disk_copy(&check.clean, &n->disk);
        check.flipped = NULL;
    }
}

void check_started(struct sim_node *n)
{
    if (check.flipped == n && check.must_refuse) {
        sim_fail("%s starts from a damaged disk and says nothing", n->name);
    }
    check_mend(n);
}

void check_refused(struct sim_node *n, int rv)
{
    bool broken = check.flipped == n || n->disk.full || n->disk.read_error_per_mille > 0;

    if (!broken) {
        sim_fail("%s does not start from a sound disk: %s", n->name, n->refused);
    } else if (rv == 0 || n->refused[0] == 0) {
        sim_fail("%s does not say why it does not start", n->name);
    }
    check_mend(n);
}

/* --- the end --- */

void check_quiet(void)
{
    check.quiet = true;
}

bool check_is_quiet(void)
{
    return check.quiet;
}

static void check_say_raft(const struct sim_node *n)
{
    struct engine *e = n->consensus->engine;
    const struct raft_configuration *conf = &engine_raft(e)->configuration;

    sim_say("%s: state %d, term %llu, vote %llu, stored %llu of %llu, commits %llu", n->name,
            (int)raft_state(engine_raft(e)), (unsigned long long)raft_current_term(engine_raft(e)),
            (unsigned long long)raft_voted_for(engine_raft(e)),
            (unsigned long long)engine_raft(e)->last_stored, (unsigned long long)engine_last(e),
            (unsigned long long)raft_commit_index(engine_raft(e)));
    for (unsigned i = 0; i < conf->n; i++) {
        sim_say("    server %llu %s role %d", (unsigned long long)conf->servers[i].id,
                conf->servers[i].address, conf->servers[i].role);
    }
}

static void check_say_members(const struct fsm *f)
{
    const struct member *m = NULL;

    while ((m = fsm_node_next(f, m)) != NULL) {
        sim_say("member %.*s: raft id %llu, wish %d, incarnation %u%s", SLICE_FMT(m->name),
                (unsigned long long)m->raft_id, (int)m->wish, m->inc, m->fenced ? ", fenced" : "");
    }
}

/* What the manager of @n has, for whoever looks for credit that does not come back. */
static void check_say_slots(const struct sim_node *n)
{
    LIST_EACH (it, &n->gov->active) {
        struct gacct *a = LIST_ENTRY(it, struct gacct, active);
        LIST_EACH (l, &a->slots) {
            const struct slot *s = LIST_ENTRY(l, struct slot, link);
            sim_say("    account %llu window %u: G %lld, S %lld, R %lld, avail %lld, in flight %u, "
                    "waiters %u, mark %lld of %lld%s%s",
                    (unsigned long long)a->id, s->wid, (long long)s->G, (long long)s->S,
                    (long long)s->R, (long long)atomic_load(&s->avail), slot_inflight(s),
                    atomic_load(&a->waiters), (long long)s->wm, (long long)s->wm_next,
                    s->wm_busy ? ", busy" : "", s->retired ? ", retired" : "");
        }
    }
}

void check_say_state(void)
{
    check_say_members(check.reference);
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        const struct sim_node *n = sim.nodes[i];
        bool runs = n->fate != NODE_DOWN && n->consensus != NULL;
        sim_say("%s: %s, applied %llu of %llu, raft id %llu", n->name,
                n->gone ? "gone"
                : runs  ? "runs"
                        : "down",
                runs ? (unsigned long long)fsm_applied(n->consensus->fsm) : 0,
                (unsigned long long)check.last, runs ? (unsigned long long)n->consensus->id : 0);
        if (runs && n->consensus->engine != NULL) {
            check_say_raft(n);
            check_say_slots(n);
        }
    }
}

/* The members are the nodes that run, and as many vote as should. */
static bool check_is_healed(char *why, size_t cap)
{
    const struct sim_node *leader = node_leader();
    struct consensus_census n = {0};
    unsigned servers = 0, voters;

    if (leader != NULL) {
        n = consensus_census(leader->consensus);
    }
    for (unsigned i = 0; i < sim.shape.n_nodes; i++) {
        servers += !sim.nodes[i]->gone;
    }
    voters = sim.shape.fleet_usd > 0 || servers < 3 ? servers : 3;
    voters = sim.shape.n_voters != 0 ? sim.shape.n_voters : voters;
    (void)snprintf(why, cap, "%u of %u servers, %u of %u voters, %u of %u gateways are healthy",
                   n.servers_healthy, n.servers, n.voters_healthy, n.voters, n.gateways_healthy,
                   n.gateways);
    return n.servers_healthy == servers && n.voters == voters && n.voters_healthy == voters &&
           n.gateways == sim.shape.n_gateways && n.gateways_healthy == n.gateways;
}

bool check_converged(char *why, size_t cap)
{
    /* Every node reports once a second, so with gateways an entry is nearly always on its way.
     * The reports of five servers can be spread so evenly that one always is. */
    const uint64_t under_way = sim.shape.n_gateways > 0 ? sim.n_nodes : sim.n_nodes >= 5;
    uint64_t applied;

    why[0] = 0;
    for (unsigned i = 0; i < sim.n_nodes; i++) {
        const struct sim_node *n = sim.nodes[i];
        if (n->gone) {
            continue;
        }
        if (!node_is_up(n) || n->consensus->engine == NULL) {
            (void)snprintf(why, cap, "%s is not up: %s", n->name, n->refused);
            return false;
        }
        applied = fsm_applied(n->consensus->fsm);
        if (applied + under_way < check.last) {
            (void)snprintf(why, cap, "%s has applied %llu, others %llu", n->name,
                           (unsigned long long)applied, (unsigned long long)check.last);
            return false;
        }
        if (fsm_hash(n->consensus->fsm) != check_at(applied)->state_hash) {
            (void)snprintf(why, cap, "%s has another state than the reference", n->name);
            return false;
        }
        if (!check_has_writes(n->consensus->fsm)) {
            (void)snprintf(why, cap, "an acknowledged write is missing on %s", n->name);
            return false;
        }
    }
    return (sim.shape.n_gateways == 0 || check_is_healed(why, cap)) &&
           money_is_back(check.reference, why, cap);
}
