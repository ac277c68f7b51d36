/* Where the votes are: a region that is lost should leave a majority.
 *
 * While nobody was asked to vote (`cluster promote`), the leader gives the vote of one that shares
 * its region with another voter to a member of a region without any: one more votes, then one
 * fewer. With wishes the operator decides, and is told what a region's loss would cost. */
#include <stdio.h>

#include "raft/cluster/consensus_i.h"

static bool spread_votes(const struct raft_server *s)
{
    return s->role == RAFT_VOTER;
}

/* Voters of @region; of those that prefer to lead alone, when @leaders. */
static unsigned spread_count(const struct consensus *c, struct slice region, bool leaders)
{
    const struct raft_configuration *conf = engine_conf(c->engine);
    unsigned n = 0;

    for (unsigned i = 0; i < conf->n; i++) {
        const struct member *m = fsm_member_by_raft_id(c->fsm, conf->servers[i].id);
        n += m != NULL && spread_votes(&conf->servers[i]) && slice_eq(m->region, region) &&
             (m->prefer_leader || !leaders);
    }
    return n;
}

static bool spread_is_wished(const struct consensus *c)
{
    for (const struct member *m = fsm_member_next(c->fsm, NULL); m != NULL;
         m = fsm_member_next(c->fsm, m)) {
        if (m->wish == WISH_VOTER) {
            return true;
        }
    }
    return false;
}

raft_id spread_extra(const struct consensus *c)
{
    const struct raft_configuration *conf = engine_conf(c->engine);

    if (spread_is_wished(c)) {
        return 0;
    }
    for (unsigned i = 0; i < conf->n; i++) {
        const struct member *m = fsm_member_by_raft_id(c->fsm, conf->servers[i].id);
        if (m != NULL && spread_votes(&conf->servers[i]) && m->raft_id != c->id &&
            m->region.n > 0 && spread_count(c, m->region, false) > 1 &&
            (!m->prefer_leader || spread_count(c, m->region, true) > 1)) {
            return m->raft_id;
        }
    }
    return 0;
}

bool spread_lacks(const struct consensus *c, const struct member *m)
{
    return m->region.n > 0 && spread_count(c, m->region, false) == 0;
}

bool spread_warning(const struct consensus *c, char *ret, size_t n)
{
    const struct raft_configuration *conf = engine_conf(c->engine);
    const struct member *most = NULL;
    unsigned voters = 0, there = 0;
    bool elsewhere = false;

    for (unsigned i = 0; i < conf->n; i++) {
        const struct member *m = fsm_member_by_raft_id(c->fsm, conf->servers[i].id);
        unsigned votes = m != NULL ? spread_count(c, m->region, false) : 0;
        voters += spread_votes(&conf->servers[i]);
        if (votes > there) {
            most = m;
            there = votes;
        }
    }
    for (unsigned i = 0; i < conf->n && most != NULL; i++) {
        const struct member *m = fsm_member_by_raft_id(c->fsm, conf->servers[i].id);
        elsewhere = elsewhere || (m != NULL && !slice_eq(m->region, most->region));
    }
    if (!elsewhere || there * 2 <= voters) {
        return false;
    }
    (void)snprintf(ret, n,
                   "%u of %u voters are in region \"%.*s\": losing that region loses the quorum. "
                   "Add voters elsewhere with `quoratectl cluster promote`",
                   there, voters, SLICE_FMT(most->region));
    return true;
}
