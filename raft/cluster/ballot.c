/* Votes by way of a third voter. With five voters or more, the only one that reaches a majority may
 * lack entries. It cannot be elected, and nor can anybody else. So it passes votes between those
 * that have the entries. The winner sends it the log, and then loses the lead to it (LINKS.md).
 *
 * Only votes take this way, and only voters pass them on. That gives a voter no new power, because
 * Raft already believes any server that claims to have won a term. */
#include "raft/cluster/consensus_i.h"

static bool ballot_is_voter(struct consensus *c, raft_id id)
{
    const struct raft_server *s = members_server(&engine_raft(c->engine)->configuration, id);

    return s != NULL && s->role == RAFT_VOTER;
}

/* Of the voters that reach its recipient, the one that reaches most others. */
raft_id ballot_via(struct consensus *c, const struct raft_message *m)
{
    const struct raft_configuration *conf = &engine_raft(c->engine)->configuration;
    raft_id best = 0;

    if (links_is_reached(c, c->id, m->server_id)) {
        return 0;
    }
    for (const struct raft_server *s = conf->servers; s < conf->servers + conf->n; s++) {
        const struct peer *p = peers_find(&c->peers, s->id);
        if (s->role == RAFT_VOTER && p != NULL && !p->is_missed &&
            links_is_reached(c, s->id, m->server_id) &&
            (best == 0 || links_at_risk(c, best, s->id) < links_at_risk(c, s->id, best))) {
            best = s->id;
        }
    }
    return best;
}

/* This node reaches a majority, has been without a leader for long, and has an older log than the
 * candidate. While it fetches a snapshot, a new term would make that useless. */
static bool ballot_is_needed(struct consensus *c, const struct raft_request_vote *v)
{
    const raft_index last = engine_last(c->engine);
    const struct entry *e = engine_entry(c->engine, last);
    const raft_term term = e != NULL ? e->term : engine_snapshot(c->engine)->term;

    return leader_is_missing(c) && c->install == NULL && links_reach_majority(c) &&
           (v->last_log_term > term || (v->last_log_term == term && v->last_log_index > last));
}

bool ballot_on_frame(struct consensus *c, raft_id from, const struct wire_ballot *b,
                     struct slice *ret_body)
{
    struct raft_message m;
    struct wire_frame inner;
    struct buf out;
    size_t n;

    if (!ballot_is_voter(c, from) || !ballot_is_voter(c, b->from) || b->from == c->id ||
        wire_next(b->frame, &inner, &n) != 1 || inner.type != WIRE_RAFT ||
        wire_read_vote(inner.body, &m) != 0) {
        return false;
    }
    if (b->to == c->id) {
        *ret_body = inner.body;
        return true;
    }
    if (b->from != from || !ballot_is_voter(c, b->to)) {
        return false;
    }
    if (m.type == RAFT_REQUEST_VOTE && ballot_is_needed(c, &m.request_vote)) {
        c->links.candidate = from;
    } else if (m.type == RAFT_REQUEST_VOTE) {
        c->links.candidate = c->links.candidate == from ? 0 : c->links.candidate;
        return false;
    } else if (b->to != c->links.candidate || !leader_is_missing(c)) {
        return false;
    }
    buf_init(&out, b->frame.n + 4096);
    wire_ballot(&out, b);
    (void)consensus_send_frame(c, b->to, buf_slice(&out));
    buf_deinit(&out);
    return false;
}
