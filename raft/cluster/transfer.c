/* Leadership is handed over: by request, before this node stops, while it is unfit, to a voter
 * that reaches more nodes (LINKS.md), and to members that should lead.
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
#define TRANSFER_CALM_MS   30000 /* After so long without trouble, pauses start afresh. */
#define TRANSFER_FLAPS_MS  600000 /* The longest wait for a preferred member whose links flap. */
#define TRANSFER_LAG_MAX   1000   /* Entries that it may be behind. */

/* Whether @s is another voter that was heard within an election timeout. */
static bool transfer_can_lead(struct consensus *c, const struct raft_server *s, raft_index *match)
{
    const struct peer *p = peers_find(&c->peers, s->id);

    return s->role == RAFT_VOTER && s->id != c->id && p != NULL && p->open && !p->is_missed &&
           p->rejections == 0 && loop_now_ms(c->loop) - p->heard_ms <= c->election_ms &&
           raft_match_index(engine_raft(c->engine), s->id, match) == 0;
}

static bool transfer_lags(struct consensus *c, raft_index match)
{
    return match + TRANSFER_LAG_MAX < engine_last(c->engine);
}

enum transfer_goal { TRANSFER_ANY, TRANSFER_PREFERRED, TRANSFER_LINKS };

/* The higher the better; 0 if the voter @id does not serve @goal. What it reaches counts first,
 * then whether it should lead. Among equals, a failed link sends the lead to the same voter as last
 * time, because only that voter remembers how often the link has failed. */
static uint64_t transfer_rank(struct consensus *c, raft_id id, raft_index match,
                              enum transfer_goal goal)
{
    const struct member *m = fsm_member_by_raft_id(c->fsm, id);
    const bool prefers = m != NULL && m->prefer_leader;
    const unsigned at_risk = links_at_risk(c, c->id, id), gained = links_gained(c, id);

    if (goal != TRANSFER_ANY && transfer_lags(c, match)) {
        return 0;
    }
    if (goal == TRANSFER_PREFERRED && !prefers) {
        return 0;
    }
    if (goal == TRANSFER_LINKS &&
        (gained == 0 || at_risk > 0 || !peers_find(&c->peers, id)->may_lead || m == NULL ||
         m->wish == WISH_LEAVE || m->wish == WISH_STANDBY)) {
        return 0;
    }
    return (uint64_t)(UINT32_MAX - at_risk) << 32 | (uint64_t)gained << 2 | (uint64_t)prefers << 1 |
           (goal == TRANSFER_LINKS && id == c->reroute.to);
}

/* Of the best voters that can lead, the one that has most of the log. */
static raft_id transfer_pick(struct consensus *c, enum transfer_goal goal)
{
    const struct raft_configuration *conf = &engine_raft(c->engine)->configuration;
    raft_index best_match = 0;
    uint64_t best_rank = 0;
    raft_id best = 0;

    for (const struct raft_server *s = conf->servers; s < conf->servers + conf->n; s++) {
        raft_index match = 0;
        const uint64_t rank =
            transfer_can_lead(c, s, &match) ? transfer_rank(c, s->id, match, goal) : 0;
        if (rank > best_rank || (rank == best_rank && rank != 0 && match > best_match)) {
            best = s->id;
            best_rank = rank;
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
    return transfer_pick(c, TRANSFER_ANY);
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
    const raft_id to = transfer_pick(c, TRANSFER_ANY);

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
    transfer_to(c, to != 0 ? to : transfer_pick(c, TRANSFER_ANY));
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

/* Notes an event at @now, and doubles the pause that follows it, from @least_ms up to @most_ms. */
static void transfer_back_off(struct handover *h, uint64_t now, uint64_t least_ms, uint64_t most_ms)
{
    const uint64_t pause_ms = h->pause_ms == 0 ? least_ms : 2 * h->pause_ms;

    h->at_ms = now;
    h->pause_ms = pause_ms < most_ms ? pause_ms : most_ms;
}

/* Whether the preferred member @to has lost a node that this one reaches, or has done so lately.
 * Each further failure doubles the wait, so that the lead does not follow a link that flaps. */
static bool transfer_withholds(struct consensus *c, raft_id to, uint64_t now)
{
    struct handover *h = &c->withheld;

    if (links_lost(c, c->id, to) != 0) {
        h->pause_ms = now < h->at_ms + 2 * TRANSFER_FLAPS_MS ? h->pause_ms : 0;
        if (h->pause_ms == 0 || now >= h->at_ms + LINKS_FAILED_MS) {
            transfer_back_off(h, now, TRANSFER_CALM_MS, TRANSFER_FLAPS_MS);
        }
        h->at_ms = now;
        h->to = to;
    }
    return links_at_risk(c, c->id, to) > 0 || (to == h->to && now < h->at_ms + h->pause_ms);
}

/* A member that should lead gets to, when it is fit and we are not such a member ourselves. Seldom:
 * a node that cannot keep the lead must not get it again and again. */
static void transfer_prefer(struct consensus *c, uint64_t now)
{
    const raft_id to = c->cfg.prefer_leader ? 0 : transfer_pick(c, TRANSFER_PREFERRED);

    if (to != 0 && !transfer_withholds(c, to, now) && now >= c->transfer_at_ms &&
        now >= c->transfer_led_ms + TRANSFER_PREFER_MS) {
        c->transfer_at_ms = now + TRANSFER_TIRED_MS;
        transfer_to(c, to);
    }
}

/* The lead goes to a voter that reaches all that this node reaches, and more. That cannot go round
 * in a circle while the links stay as they are. If they keep changing, the pause grows. A leader
 * waits a moment, since an operator may have moved the lead here to stop another server. */
static bool transfer_reroute(struct consensus *c, uint64_t now)
{
    struct handover *h = &c->reroute;
    const raft_id to = c->links.suspects.n_live > 0 ? transfer_pick(c, TRANSFER_LINKS) : 0;

    if (to != 0 && now >= h->at_ms + h->pause_ms &&
        (now >= c->transfer_led_ms + TRANSFER_PREFER_MS || !links_reach_majority(c))) {
        LOG_WARN("a link has failed: the leadership goes to a voter that reaches more nodes",
                 LOG_STR("name", peers_find(&c->peers, to)->name));
        h->pause_ms = now < h->at_ms + h->pause_ms + TRANSFER_CALM_MS ? h->pause_ms : 0;
        h->to = to;
        transfer_back_off(h, now, TRANSFER_UNFIT_MS, TRANSFER_TIRED_MS);
        transfer_to(c, to);
    }
    return to != 0;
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

    if (to != 0) {
        h->to = to;
        transfer_back_off(h, now, TRANSFER_UNFIT_MS, TRANSFER_TIRED_MS);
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
    if (!c->draining && !c->unfit) {
        if (!transfer_reroute(c, now)) {
            transfer_prefer(c, now);
        }
    } else if (now >= c->transfer_at_ms && c->draining) {
        c->transfer_at_ms = transfer_to_any(c) ? now + TRANSFER_AGAIN_MS : 0;
    } else if (now >= c->transfer_at_ms) {
        transfer_unfit(c, now);
    }
}
