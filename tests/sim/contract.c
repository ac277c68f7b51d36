/* The contract of libraft's raft_step(), looked at where it is called: what the library is known to
 * misread (raft/engine/README.md) must never reach it, whoever should have kept it away. A
 * breach is a finding at once; what follows from it may show much later, or on another machine. */
#include "tests/sim/contract.h"

#include "raft/cluster/consensus_i.h"
#include "raft/engine/engine_i.h"
#include "raft/link/wire.h"
#include "tests/sim/hot.h"
#include "tests/sim/node.h"

#define CONTRACT_VOTE_BYTES_MAX 128 /* The frame of a vote, or of a request for one. */

void __real_wire_raft(struct buf *out, const struct raft_message *m, struct entry *const *entries);
void __wrap_wire_raft(struct buf *out, const struct raft_message *m, struct entry *const *entries);
int __real_raft_step(struct raft *r, struct raft_event *ev, struct raft_update *update);
int __wrap_raft_step(struct raft *r, struct raft_event *ev, struct raft_update *update);

/* The library counts a membership entry as if it were the first of its message. */
static void contract_append(const struct raft_append_entries *a)
{
    for (unsigned i = 1; i < a->n_entries; i++) {
        if (a->entries[i].type == RAFT_CHANGE) {
            sim_fail("raft_step() is given a membership entry behind others of its message");
        }
    }
}

/* A rejection of what is known to be there moves the next index below the matching one, and the
 * follower is sent nothing any more. */
static void contract_append_result(struct raft *r, const struct raft_message *m)
{
    const struct raft_append_entries_result *a = &m->append_entries_result;
    raft_index match;

    if (raft_state(r) == RAFT_LEADER && a->rejected != 0 && a->term == raft_current_term(r) &&
        raft_match_index(r, m->server_id, &match) == 0 && a->rejected <= match) {
        sim_fail("raft_step() is given a rejection of %llu when %llu is known to be there",
                 (unsigned long long)a->rejected, (unsigned long long)match);
    }
}

static void contract_receive(struct raft *r, const struct raft_message *m)
{
    const struct engine *e = CONTAINER_OF(r, struct engine, raft);

    switch (m->type) {
    case RAFT_APPEND_ENTRIES:
        contract_append(&m->append_entries);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        contract_append_result(r, m);
        break;
    case RAFT_REQUEST_VOTE_RESULT: /* Else a union is read as what it is not. */
        if (raft_state(r) != RAFT_CANDIDATE) {
            sim_fail("raft_step() is given a vote result and does not stand for election");
        }
        break;
    case RAFT_INSTALL_SNAPSHOT: /* The memory of the first would never be freed. */
        if (e->installing) {
            sim_fail("raft_step() is given a snapshot while another is being installed");
        }
        break;
    case RAFT_REQUEST_VOTE:
    case RAFT_TIMEOUT_NOW:
        break;
    }
}

int __wrap_raft_step(struct raft *r, struct raft_event *ev, struct raft_update *update)
{
    raft_term term = raft_current_term(r);
    int state = (int)raft_state(r), rv;

    if (ev->type == RAFT_RECEIVE) {
        contract_receive(r, ev->receive.message);
    }
    rv = __real_raft_step(r, ev, update);
    hot_stepped(r, state, term);
    return rv;
}

/* --- what leaves --- */

/* A leader sends entries before it has written them. If it led the same term again after a crash,
 * an index of that term could get two different entries. */
static void contract_leads(struct sim_node *n, uint64_t term)
{
    if (n->led_term == term && n->led_life != n->life) {
        sim_fail("%s leads term %llu again after a restart", n->name, (unsigned long long)term);
    }
    n->led_term = term;
    n->led_life = n->life;
}

/* Who is refused must learn the term of whoever refuses, or three servers can refuse each other for
 * ever. */
void __wrap_wire_raft(struct buf *out, const struct raft_message *m, struct entry *const *entries)
{
    const struct raft_request_vote_result *r = &m->request_vote_result;

    if (m->type == RAFT_REQUEST_VOTE_RESULT && !r->vote_granted &&
        r->term < raft_current_term(engine_raft(sim.cur->consensus->engine))) {
        sim_fail("a vote is refused and the refusal says term %llu, which is not %s's",
                 (unsigned long long)r->term, sim.cur->name);
    }
    /* Any server feeds gateways, without a term. A frame waits until the term is on disk. */
    if (m->type == RAFT_APPEND_ENTRIES && m->append_entries.term != 0 &&
        sim.cur->consensus->n_meta_writes == 0) {
        contract_leads(sim.cur, m->append_entries.term);
    }
    __real_wire_raft(out, m, entries);
}

/* Votes, ours or for another, of which somebody is told: one a term, whatever happens to the
 * node. */
static void contract_votes(struct sim_node *n, uint64_t term, unsigned no)
{
    if (n->vote_term == term && n->vote_for != no) {
        sim_fail("%s votes twice in term %llu: for %s and for %s", n->name,
                 (unsigned long long)term, sim.nodes[n->vote_for]->name, sim.nodes[no]->name);
    }
    if (term > n->vote_term) {
        n->vote_term = term;
        n->vote_for = no;
    }
}

bool contract_sent(struct sim_node *from, const struct sim_node *to, struct slice bytes)
{
    struct raft_message m;
    struct wire_frame f;
    size_t took;

    if (bytes.n > CONTRACT_VOTE_BYTES_MAX || wire_next(bytes, &f, &took) != 1 ||
        f.type != WIRE_RAFT || f.body.n < 2 ||
        (f.body.p[1] != RAFT_REQUEST_VOTE && f.body.p[1] != RAFT_REQUEST_VOTE_RESULT) ||
        wire_read_raft(f.body, NULL, &m) != 0) {
        return false;
    }
    if (m.type == RAFT_REQUEST_VOTE && !m.request_vote.pre_vote) {
        contract_votes(from, m.request_vote.term, from->no);
        return true;
    }
    if (m.type == RAFT_REQUEST_VOTE_RESULT && m.request_vote_result.vote_granted &&
        !m.request_vote_result.pre_vote) {
        contract_votes(from, m.request_vote_result.term, to->no);
    }
    return false;
}

void contract_started(const struct sim_node *n)
{
    struct raft *r;

    if (n->vote_term == 0 || n->consensus->engine == NULL) {
        return;
    }
    r = engine_raft(n->consensus->engine);
    if (raft_current_term(r) < n->vote_term ||
        (raft_current_term(r) == n->vote_term && raft_voted_for(r) == 0)) {
        sim_fail("%s forgets that it voted for %s in term %llu: it starts in term %llu", n->name,
                 sim.nodes[n->vote_for]->name, (unsigned long long)n->vote_term,
                 (unsigned long long)raft_current_term(r));
    }
}
