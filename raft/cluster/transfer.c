/* Leadership is handed over: by request, before this node stops, while it is unfit, and to members
 * that should lead.
 *
 * When it goes well: the best of the other voters is let catch up and told to stand for election at
 * once; commands wait for the length of that election, a few milliseconds. When it does not: the
 * library gives up after an election timeout, and we lead on and try again.
 *
 * Who should lead says so in its own file (raft.prefer_leader), which travels in CMD_MEMBER. There
 * is one level, not a number: more than a wish nobody has needed. */
#include "base/log.h"
#include "raft/cluster/consensus_i.h"

#define TRANSFER_AGAIN_MS  1000  /* While draining, */
#define TRANSFER_PREFER_MS 5000  /* We lead for so long before we give way to a preferred member, */
#define TRANSFER_TIRED_MS  60000 /* and so long pass between two such attempts. */
#define TRANSFER_UNFIT_MS  5000  /* The shortest pause between the attempts of an unfit leader. */
#define TRANSFER_LAG_MAX   1000  /* Entries that it may be behind. */

/* Whether @s is another voter that was heard within an election timeout. */
static bool transfer_can_lead(struct consensus *c, const struct raft_server *s, raft_index *match)
{
    const struct peer *p = peers_find(&c->peers, s->id);

    return s->role == RAFT_VOTER && s->id != c->id && p != NULL && p->open && p->rejections == 0 &&
           loop_now_ms(c->loop) - p->heard_ms <= c->election_ms &&
           raft_match_index(engine_raft(c->engine), s->id, match) == 0;
}

static bool transfer_lags(struct consensus *c, raft_index match)
{
    return match + TRANSFER_LAG_MAX < engine_last(c->engine);
}

/* Of the voters that can lead, the one that has most of the log. Members that should lead come
 * first, or are the only ones (@preferred). */
static raft_id transfer_pick(struct consensus *c, bool preferred)
{
    const struct raft_configuration *conf = &engine_raft(c->engine)->configuration;
    raft_index best_match = 0;
    raft_id best = 0;
    bool best_prefers = false;

    for (unsigned i = 0; i < conf->n; i++) {
        raft_id id = conf->servers[i].id;
        const struct member *m = fsm_member_by_raft_id(c->fsm, id);
        bool prefers = m != NULL && m->prefer_leader;
        raft_index match;
        if (!transfer_can_lead(c, &conf->servers[i], &match) ||
            (preferred && (!prefers || transfer_lags(c, match)))) {
            continue;
        }
        if (best == 0 || (prefers && !best_prefers) ||
            (prefers == best_prefers && match > best_match)) {
            best = id;
            best_prefers = prefers;
            best_match = match;
        }
    }
    return best;
}

/* The next voter after @last in the configuration that can lead soon, or else the best. */
static raft_id transfer_pick_after(struct consensus *c, raft_id last)
{
    const struct raft_configuration *conf = &engine_raft(c->engine)->configuration;
    unsigned at = 0;

    while (at < conf->n && conf->servers[at].id != last) {
        at++;
    }
    for (unsigned i = 1; at < conf->n && i < conf->n; i++) {
        const struct raft_server *s = &conf->servers[(at + i) % conf->n];
        raft_index match;
        if (transfer_can_lead(c, s, &match) && !transfer_lags(c, match)) {
            return s->id;
        }
    }
    return transfer_pick(c, false);
}

static void transfer_to(struct consensus *c, raft_id to)
{
    if (raft_transferee(engine_raft(c->engine)) == 0) {
        (void)engine_transfer(c->engine, to);
        consensus_rearm(c);
    }
}

bool transfer_to_any(struct consensus *c)
{
    const raft_id to = transfer_pick(c, false);

    if (to != 0) {
        transfer_to(c, to);
    }
    return to != 0;
}

static bool transfer_is_voter(struct consensus *c, raft_id id)
{
    const struct raft_configuration *conf = engine_conf(c->engine);

    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == id) {
            return conf->servers[i].role == RAFT_VOTER;
        }
    }
    return false;
}

void transfer_asked(struct consensus *c, raft_id to)
{
    if (!engine_is_leader(c->engine)) {
        return;
    }
    if (to != 0 && !members_heard(c, to)) { /* Writes would wait for it in vain. */
        LOG_WARN("leadership was not transferred: the member does not respond",
                 LOG_U64("raft_id", to));
        return;
    }
    transfer_to(c, to != 0 ? to : transfer_pick(c, false));
}

int consensus_transfer(struct consensus *c, struct slice to_name)
{
    const struct member *m = to_name.n > 0 ? fsm_member(c->fsm, to_name) : NULL;
    raft_id leader = consensus_leader_id(c), to = m != NULL ? m->raft_id : 0;
    struct buf b;
    bool sent;

    if (leader == 0) {
        return Q_ENOTLEADER;
    }
    if (to_name.n > 0 && (m == NULL || !transfer_is_voter(c, to))) {
        return Q_ENOTFOUND;
    }
    if (leader == to) {
        return 0;
    }
    if (leader == c->id) {
        transfer_asked(c, to);
        return 0;
    }
    buf_init(&b, 4096);
    wire_transfer(&b, &(struct wire_transfer){.raft_id = to});
    sent = consensus_send_frame(c, leader, buf_slice(&b));
    buf_deinit(&b);
    return sent ? 0 : Q_ENOTLEADER;
}

void consensus_drain(struct consensus *c)
{
    c->draining = true;
    c->transfer_at_ms = 0;
    transfer_sweep(c);
}

/* A member that should lead gets to, when it is fit and we are not such a member ourselves. Seldom:
 * a node that cannot keep the lead must not get it again and again. */
static void transfer_prefer(struct consensus *c, uint64_t now)
{
    raft_id to;

    if (c->cfg.prefer_leader || now < c->transfer_led_ms + TRANSFER_PREFER_MS) {
        return;
    }
    to = transfer_pick(c, true);
    if (to != 0) {
        c->transfer_at_ms = now + TRANSFER_TIRED_MS;
        transfer_to(c, to);
    }
}

void consensus_unfit(struct consensus *c, bool unfit)
{
    c->unfit = unfit;
    c->transfer_at_ms = 0;
    c->handover = (struct handover){0};
}

/* A voter that is writing entries ignores an attempt, and one that is unfit too hands the lead
 * back. So the next attempt follows soon, and goes to another voter. Writes wait during each, so
 * the pause doubles. */
static void transfer_unfit(struct consensus *c, uint64_t now)
{
    struct handover *h = &c->handover;
    const raft_id to = transfer_pick_after(c, h->to);
    const uint64_t pause_ms = h->pause_ms == 0 ? TRANSFER_UNFIT_MS : 2 * h->pause_ms;

    if (to != 0) {
        h->to = to;
        h->at_ms = now;
        h->pause_ms = pause_ms < TRANSFER_TIRED_MS ? pause_ms : TRANSFER_TIRED_MS;
        c->transfer_at_ms = now + h->pause_ms;
        transfer_to(c, to);
    }
}

void transfer_sweep(struct consensus *c)
{
    uint64_t now = loop_now_ms(c->loop);

    if (c->engine == NULL || !engine_is_leader(c->engine)) {
        c->transfer_led_ms = 0;
        return;
    }
    if (c->transfer_led_ms == 0) { /* We lead since now. */
        c->transfer_led_ms = now;
        /* A lead that came straight back keeps the pause, or unfit voters would never rest. */
        if (c->unfit && now >= c->handover.at_ms + TRANSFER_UNFIT_MS) {
            c->transfer_at_ms = 0;
            c->handover.pause_ms = 0;
        }
    }
    if (now < c->transfer_at_ms) {
        return;
    }
    if (c->draining) {
        c->transfer_at_ms = transfer_to_any(c) ? now + TRANSFER_AGAIN_MS : 0;
    } else if (c->unfit) {
        transfer_unfit(c, now);
    } else {
        transfer_prefer(c, now);
    }
}
