#include "raft/cluster/standing.h"

#include <string.h>

#include "base/log.h"
#include "raft/cluster/consensus_i.h"

#define STANDING_BEHIND_MS  10000 /* Several syncs of a busy disk fit in. */
#define STANDING_CONTACT_MS 3000
/* A refusal must last this long. A cluster that a server has founded by mistake ends sooner, and a
 * forgotten member is admitted again sooner. */
#define STANDING_GRACE_MS 3000

void standing_on_message(struct consensus *c, const struct raft_message *m)
{
    struct standing_facts *s = &c->standing;
    raft_index committed;

    if (m->type == RAFT_APPEND_ENTRIES) {
        committed = m->append_entries.leader_commit;
    } else if (m->type == RAFT_INSTALL_SNAPSHOT) {
        committed = m->install_snapshot.last_index;
    } else {
        return;
    }
    s->committed = committed > s->committed ? committed : s->committed;
    s->contact_ms = loop_now_ms(c->loop);
}

void standing_on_refusal(struct consensus *c, struct slice by, const struct wire_join_reply *r)
{
    struct standing_facts *s = &c->standing;
    const uint64_t now = loop_now_ms(c->loop);
    const bool is_other = r->uuid.n == sizeof c->uuid && memcmp(r->uuid.p, c->uuid, r->uuid.n) != 0;

    if (!c->has_uuid || s->refusal != STANDING_GOOD || !leader_is_missing(c)) {
        return;
    }
    if (s->refused_ms == 0 || now > s->last_refused_ms + 4 * STANDING_GRACE_MS) {
        s->refused_ms = now;
    }
    s->last_refused_ms = now;
    if (now < s->refused_ms + STANDING_GRACE_MS) {
        return;
    }
    s->refusal = is_other ? STANDING_SUPERSEDED : STANDING_REFUSED;
    if (!is_other) {
        LOG_ERROR("the cluster refuses this node", LOG_SLICE("server", by),
                  LOG_SLICE("why", r->err));
    } else if (!c->cfg.gateway) {
        LOG_ERROR("the cluster was restored or recovered without this node: stop it, and start it "
                  "with an empty data directory",
                  LOG_SLICE("server", by));
    }
}

/* The node stays behind when it loses the leader, because it knows that it lacks entries. */
static void standing_measure_lag(struct consensus *c, uint64_t now)
{
    struct standing_facts *s = &c->standing;
    const bool has_contact = c->install != NULL || now < s->contact_ms + STANDING_CONTACT_MS;

    if (engine_applied(c->engine) >= s->target) {
        s->is_behind = s->is_behind && now >= s->target_ms + STANDING_BEHIND_MS &&
                       engine_applied(c->engine) < s->committed;
        s->target = s->committed;
        s->target_ms = now;
    } else if (!has_contact && !s->is_behind) {
        s->target_ms = now;
    } else if (now >= s->target_ms + STANDING_BEHIND_MS) {
        s->is_behind = true;
    }
}

void standing_sweep(struct consensus *c)
{
    struct standing_facts *s = &c->standing;
    const uint64_t now = loop_now_ms(c->loop);

    standing_measure_lag(c, now);
    if (!c->returning) {
        s->member_ms = now;
    }
    if (consensus_leader_id(c) != 0) {
        s->refusal = STANDING_GOOD;
        s->refused_ms = 0;
    }
}

/* We verify a server's certificate before it sees ours. So a CA that has expired for everybody does
 * not count here, and all nodes go on serving. */
static bool standing_is_distrusted(struct consensus *c)
{
    const struct raft_configuration *conf = engine_conf(c->engine);
    unsigned voters = 0, against = 0;

    for (unsigned i = 0; i < conf->n; i++) {
        const struct peer *p = peers_find(&c->peers, conf->servers[i].id);
        voters += conf->servers[i].role == RAFT_VOTER;
        against += conf->servers[i].role == RAFT_VOTER && p != NULL && p->distrusts_us;
    }
    return against > voters / 2;
}

enum standing standing_of(struct consensus *c)
{
    const struct standing_facts *s = &c->standing;

    if (c->engine == NULL) {
        return STANDING_GOOD;
    }
    if (c->aside.text[0] != 0) {
        return STANDING_OUTDATED;
    }
    if (s->refusal != STANDING_GOOD) {
        return s->refusal;
    }
    if (c->gone || (c->returning && loop_now_ms(c->loop) >= s->member_ms + STANDING_GRACE_MS)) {
        return STANDING_REMOVED;
    }
    if (leader_is_missing(c) && standing_is_distrusted(c)) {
        return STANDING_REFUSED;
    }
    return s->is_behind ? STANDING_BEHIND : STANDING_GOOD;
}
