/* The leader is gone: a new one within tens of milliseconds.
 *
 * When it goes well: a killed leader's connection breaks, on all nodes at about the same time; the
 * first whose short random timer fires asks for pre-votes, the others notice that they have lost
 * the same leader and say yes. When it does not: a node that alone lost its connection gets no yes,
 * because the others still hear the leader; it asks again every now and then until the leader is
 * back. While a frame of the leader's is on its way, which on a slow line takes longer than an
 * election timeout, the leader is not silent; nor because this thread was busy for so long: what
 * came meanwhile is read first. A leader that falls silent without a broken connection (a
 * partition) is given up after the election timeout; a node that has not heard it for so long
 * agrees at once to whoever asks first, instead of waiting for a timer of its own. When votes split
 * or the first to ask lacks entries, the next try is at first some tens of milliseconds later, not
 * an election timeout. */
#include "base/rng.h"
#include "raft/cluster/consensus_i.h"

#define FAILOVER_FIRST_MS  40   /* The first try: at random within. */
#define FAILOVER_RETRY_MS  30   /* Between tries: so long, and as much again at random. */
#define FAILOVER_DOUBLINGS 5    /* The random part grows to about a second. */
#define FAILOVER_VOTE_MS   200  /* An election under way is given so long before it is disturbed. */
#define FAILOVER_SLOW_MS   3000 /* A longer write is no guide to the other disks. */
#define FAILOVER_STANDBY   3    /* Election timeouts; a voter has given up after two. */

static bool failover_hears(struct consensus *c, raft_id id)
{
    LIST_EACH (it, &c->peers.inbounds) {
        if (LIST_ENTRY(it, struct inbound, link)->id == id) {
            return true;
        }
    }
    return false;
}

/* Part of a frame of the leader's is here, and more of it came a moment ago. */
static bool failover_is_told(struct consensus *c)
{
    raft_id leader = consensus_leader_id(c);

    LIST_EACH (it, &c->peers.inbounds) {
        const struct inbound *i = LIST_ENTRY(it, struct inbound, link);
        if (i->id == leader && i->in.n > 0 && loop_now_ms(c->loop) < i->heard_ms + c->election_ms) {
            return leader != 0;
        }
    }
    return false;
}

/* Votes leave only once they are durable. On slow disks that takes longer than an election timeout,
 * and each election would be overtaken by the next. Our own write shows how long to wait. */
void failover_on_vote_stored(struct consensus *c, uint64_t took_ms)
{
    const uint64_t ms = took_ms < FAILOVER_SLOW_MS ? took_ms : FAILOVER_SLOW_MS;

    if (ms > c->heartbeat_ms) {
        c->stand_after_ms = loop_now_ms(c->loop) + 2 * ms + rng_below(&c->peers.rng, ms);
    }
}

static bool failover_may_stand(struct consensus *c)
{
    return c->n_meta_writes == 0 && loop_now_ms(c->loop) >= c->stand_after_ms &&
           !c->stall.is_stalled && !revert_is_catching_up(c);
}

bool failover_waits(struct consensus *c)
{
    const enum raft_state state = raft_state(engine_raft(c->engine));
    bool late = consensus_now(c) > engine_timeout_ms(c->engine) + c->heartbeat_ms;

    if ((state == RAFT_FOLLOWER && (c->install != NULL || failover_is_told(c))) ||
        (state != RAFT_LEADER && !failover_may_stand(c))) {
        timer_start(&c->raft_timer, c->heartbeat_ms);
        return true;
    }
    c->was_late = late && !c->was_late;
    if (c->was_late) {
        timer_start(&c->raft_timer, 1);
    }
    return c->was_late;
}

/* Votes split for as long as the candidates stand within one trip of each other, which between
 * regions is longer than the first spread. So each further term doubles the spread. */
static void failover_again(struct consensus *c)
{
    const raft_term terms = raft_current_term(engine_raft(c->engine)) - c->lost_term;
    const raft_term splits = terms > 0 ? terms - 1 : 0;
    const uint64_t spread_ms = (uint64_t)FAILOVER_RETRY_MS
                               << (splits < FAILOVER_DOUBLINGS ? splits : FAILOVER_DOUBLINGS);

    timer_start(&c->lost_timer, FAILOVER_RETRY_MS + rng_below(&c->peers.rng, spread_ms));
}

void failover_inbound_lost(struct consensus *c, raft_id id)
{
    if (c->engine == NULL || c->stopping || id != consensus_leader_id(c) || id == c->id ||
        failover_hears(c, id)) {
        return;
    }
    c->lost_leader = id;
    c->lost_term = raft_current_term(engine_raft(c->engine));
    c->lost_until_ms = consensus_now(c) + 2 * (uint64_t)c->election_ms;
    timer_start(&c->lost_timer, 1 + rng_below(&c->peers.rng, FAILOVER_FIRST_MS));
}

static void failover_on_timer(struct timer *t)
{
    struct consensus *c = CONTAINER_OF(t, struct consensus, lost_timer);
    raft_id leader = consensus_leader_id(c);

    if (c->engine == NULL || c->stopping || engine_is_leader(c->engine) ||
        (leader != 0 && leader != c->lost_leader) || failover_hears(c, c->lost_leader) ||
        consensus_now(c) >= c->lost_until_ms) {
        c->lost_leader = 0; /* Over: there is one, it is back, or the usual timers take over. */
        return;
    }
    if (failover_may_stand(c) && (raft_current_term(engine_raft(c->engine)) == c->lost_term ||
                                  engine_silent_ms(c->engine) >= FAILOVER_VOTE_MS)) {
        consensus_check(c, engine_leader_lost(c->engine));
    }
    failover_again(c);
}

/* Somebody asks for our vote. When it is the leader we knew, it leads no more: who has no vote by
 * its own configuration has no timer that would tell it so. */
void failover_on_vote_request(struct consensus *c, const struct raft_message *m)
{
    if (m->type != RAFT_REQUEST_VOTE ||
        m->request_vote.term <= raft_current_term(engine_raft(c->engine))) {
        return;
    }
    if (consensus_leader_id(c) == m->server_id ||
        (c->lost_leader != 0 && !failover_hears(c, c->lost_leader)) ||
        (engine_silent_ms(c->engine) + c->heartbeat_ms >= c->election_ms && !failover_is_told(c))) {
        engine_leader_forget(c->engine);
    }
}

/* The library lets a server without a vote believe in its leader for ever, since it never stands
 * for election. Load balancers ask whether there is one. */
void failover_sweep(struct consensus *c)
{
    raft_id leader = consensus_leader_id(c);

    if (leader != 0 && leader != c->id && c->install == NULL && !failover_is_told(c) &&
        loop_now_ms(c->loop) > c->appended_ms + FAILOVER_STANDBY * (uint64_t)c->election_ms) {
        engine_leader_forget(c->engine);
    }
}

void failover_init(struct consensus *c)
{
    timer_init(&c->lost_timer, c->loop, failover_on_timer);
}
