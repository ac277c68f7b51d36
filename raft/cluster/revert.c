/* A server that was started from an older copy of its disk has forgotten entries that it
 * acknowledged.
 *
 * The leader still counts those entries, and libraft never lowers a match index within a term. When
 * a server keeps rejecting what it has acknowledged, the leader therefore brings about a new term,
 * in which the server catches up like any other.
 *
 * The server itself learns of its loss from the leader's status. Until it has caught up, it does
 * not stand for election, and votes as if it still had those entries. The spending journal has its
 * own protection (node/gov/lease/register.c). */
#include "base/log.h"
#include "base/plant.h"
#include "raft/cluster/consensus_i.h"

#define REVERT_REJECTIONS 5 /* Fewer may be old messages that arrive late. */

/* --- the server --- */

void revert_on_seen(struct consensus *c, const struct wire_seen *m)
{
    const struct wire_seen_member *s = consensus_seen_member(m, c->id);

    if (c->engine == NULL || m->term < consensus_term(c)) {
        return; /* A later leader may have replaced those entries. */
    }
    if (s != NULL && s->match_index > engine_last(c->engine) &&
        s->match_index > c->revert.lost_index) {
        c->revert.lost_index = s->match_index;
        c->revert.lost_term = m->term;
        LOG_WARN("the data directory is an older copy: this node catches up from the leader. "
                 "If it stays behind, start the other servers, or start it with --rejoin",
                 LOG_STR("data_dir", db_dir(c->db)), LOG_U64("last_index", engine_last(c->engine)),
                 LOG_U64("acknowledged_index", s->match_index));
    }
}

bool revert_is_catching_up(const struct consensus *c)
{
    return engine_applied(c->engine) < c->revert.lost_index;
}

static bool revert_lacks_lost_entries(const struct consensus *c, const struct raft_request_vote *v)
{
    return v->last_log_term < c->revert.lost_term ||
           (v->last_log_term == c->revert.lost_term && v->last_log_index < c->revert.lost_index);
}

/* --- the leader --- */

static void revert_on_result(struct consensus *c, struct peer *p,
                             const struct raft_append_entries_result *r)
{
    const uint64_t now = loop_now_ms(c->loop);
    raft_index match;

    if (!engine_is_leader(c->engine) || r->term != consensus_term(c) ||
        raft_match_index(engine_raft(c->engine), p->id, &match) != 0) {
        return;
    }
    if (r->rejected == 0) {
        p->rejections = 0;
        return;
    }
    if (r->rejected > match) {
        return; /* Under load, entries that were sent ahead are rejected in between. */
    }
    if (p->rejections++ == 0) {
        p->rejecting_ms = now;
    }
    if (p->rejections < REVERT_REJECTIONS || now < p->rejecting_ms + c->election_ms) {
        return;
    }
    LOG_WARN("a server has lost entries that it acknowledged: a new term lets it catch up",
             LOG_STR("name", p->name), LOG_U64("acknowledged_index", match));
    p->rejecting_ms = now + c->election_ms;
    /* A transfer interrupts writes for less time than an election, so it is tried first. */
    if (c->revert.transfer_term == r->term || !transfer_to_any(c)) {
        consensus_check(c, engine_step_down(c->engine, p->id));
    }
    c->revert.transfer_term = r->term;
}

bool revert_admits(struct consensus *c, struct peer *from, const struct raft_message *m)
{
    if (m->type == RAFT_APPEND_ENTRIES_RESULT && from != NULL && !PLANTED(revert_ignored)) {
        revert_on_result(c, from, &m->append_entries_result);
    }
    return m->type != RAFT_REQUEST_VOTE || !revert_is_catching_up(c) ||
           !revert_lacks_lost_entries(c, &m->request_vote);
}
