/* Keeps the cluster's time on this node, and publishes it in the node's clock (base/clock.h).
 *
 * The time is the monotonic clock plus an offset, so no step of a wall clock moves it by itself.
 * The leader stamps commands with it, and steers the offset by the voters' wall clocks:
 *
 *   a majority is ahead    it steps forward to them
 *   a majority is behind   it runs a tenth slower until they have caught up; it never goes back
 *   neither                it runs on
 *
 * The other nodes take the offset from the leader. */
#include <stdlib.h>

#include "base/log.h"
#include "base/metrics.h"
#include "base/plant.h"
#include "raft/cluster/consensus_i.h"
#include "raft/command/cmd_peek.h"

#define TIME_REPORT_MS  5000  /* Servers report their clocks so often, */
#define TIME_STEP_MS    250   /* and at once after a step of this size. */
#define TIME_STALE_MS   12000 /* After so long a silence, its clock is unknown. */
#define TIME_LATENCY_MS 2000  /* Reports arrive late, so our clock stands for one this close. */
#define TIME_SETTLE_MS  3000  /* A surprise is believed when it has lasted so long. */
#define TIME_SLEW       10

struct reading { /* Now, on this node. Clocks are compared by their offsets from `mono_ms`. */
    int64_t mono_ms, own;
    unsigned n_voters;
    bool has_majority; /* The rest is valid. */
    int64_t low, high; /* A majority's clocks are at or above `low`, and at or below `high`. */
    bool agrees;       /* A majority's clocks are close to `low`. */
};

static int timekeeper_compare(const void *a, const void *b)
{
    const int64_t *x = a, *y = b;

    return (*x > *y) - (*x < *y);
}

static bool timekeeper_offset_of(struct consensus *c, raft_id id, int64_t *ret)
{
    const struct peer *p = peers_find(&c->peers, id);
    const uint64_t now_ms = loop_now_ms(c->loop);

    if (p == NULL || p->wall_at_ms == 0 || now_ms - p->wall_at_ms > TIME_STALE_MS) {
        return false;
    }
    *ret = p->wall_ahead_ms;
    return true;
}

static struct reading timekeeper_read(struct consensus *c)
{
    const struct raft_configuration *conf = c->engine != NULL ? engine_conf(c->engine) : NULL;
    struct reading r = {.mono_ms = (int64_t)clock_mono_ms(loop_clock(c->loop))};
    int64_t known[MEMBERS_MAX];
    size_t n = 0, n_close = 0, majority;

    r.own = clock_wall_ms(loop_clock(c->loop)) - r.mono_ms;
    for (unsigned i = 0; conf != NULL && i < conf->n && n < MEMBERS_MAX; i++) {
        const raft_id id = conf->servers[i].id;
        if (conf->servers[i].role == RAFT_VOTER) {
            r.n_voters++;
            known[n] = r.own;
            n += id == c->id || timekeeper_offset_of(c, id, &known[n]);
        }
    }
    majority = r.n_voters / 2 + 1;
    r.has_majority = n >= majority;
    if (!r.has_majority) {
        return r;
    }
    qsort(known, n, sizeof known[0], timekeeper_compare);
    r.low = llabs(known[n - majority] - r.own) <= TIME_LATENCY_MS ? r.own : known[n - majority];
    r.high = llabs(known[majority - 1] - r.own) <= TIME_LATENCY_MS ? r.own : known[majority - 1];
    for (size_t i = 0; i < n; i++) {
        n_close += llabs(known[i] - r.low) < CMD_JUMP_MS_MAX;
    }
    r.agrees = n_close >= majority;
    return r;
}

/* --- every node --- */

static bool timekeeper_steers(struct consensus *c)
{
    return c->engine != NULL && leader_is_current(c) && !c->time.is_setting;
}

/* Entries that are older than the leader's last report may be from a wrong future, from which the
 * cluster has been set back since. They do not move the time. */
static bool timekeeper_replays(struct consensus *c)
{
    return c->time.is_synced && !engine_is_leader(c->engine) &&
           engine_applied(c->engine) < c->time.told_index;
}

static void timekeeper_follow_ledger(struct consensus *c, const struct reading *r)
{
    struct timekeeper *k = &c->time;
    const int64_t ledger_ms = fsm_now_ms(c->fsm), rewound_ms = fsm_rewound_ms(c->fsm);
    const bool is_rewound = rewound_ms != k->rewound_ms || ledger_ms < k->ledger_ms;

    if (is_rewound) {
        k->held_ms = k->ledger_ms;
        k->held_until_ms = r->mono_ms + CONSENSUS_REWIND_HOLD_MS;
        k->has_trusted = false;
    }
    if ((is_rewound || k->ledger_ms == 0 || ledger_ms - r->mono_ms > k->offset_ms) &&
        !timekeeper_replays(c)) {
        k->offset_ms = ledger_ms - r->mono_ms;
    }
    k->ledger_ms = ledger_ms;
    k->rewound_ms = rewound_ms;
}

/* A ledger that is ahead of the clocks confirms nothing. This also covers a node that replays a
 * wrong future from which the cluster has been set back. Its own clock may be wrong as well, so
 * nothing is confirmed at a start until the node has heard from a leader or a majority. */
static void timekeeper_publish(struct consensus *c, const struct reading *r)
{
    const struct timekeeper *k = &c->time;
    const int64_t clocks = r->has_majority ? r->high : r->own;
    const int64_t latest_ms = r->mono_ms + (clocks < k->offset_ms ? clocks : k->offset_ms);
    const int64_t confirmed_ms = k->ledger_ms < latest_ms ? k->ledger_ms : latest_ms;
    const int64_t held_ms = r->mono_ms < k->held_until_ms ? k->held_ms : 0;
    const struct clock_report report = {
        .offset_ms = k->offset_ms,
        .is_synced = k->is_synced,
        .confirmed_ms = k->is_synced || r->has_majority ? confirmed_ms : 0,
        .expired_ms = held_ms > k->ledger_ms ? held_ms : k->ledger_ms,
        .rewound_ms = k->rewound_ms};

    if (k->ledger_ms != 0) {
        clock_publish(loop_clock(c->loop), &report);
    }
}

void timekeeper_applied(struct consensus *c)
{
    const struct reading r = timekeeper_read(c);

    timekeeper_follow_ledger(c, &r);
    timekeeper_publish(c, &r);
}

/* A frame that has waited in a queue makes the time seem earlier, so one such frame is ignored. */
void timekeeper_on_leader(struct consensus *c, int64_t now_ms, raft_index last_index)
{
    struct timekeeper *k = &c->time;
    const int64_t mono_ms = (int64_t)clock_mono_ms(loop_clock(c->loop));
    const bool is_earlier = k->is_synced && now_ms - mono_ms < k->offset_ms - TIME_LATENCY_MS;

    if (now_ms <= 0 || k->ledger_ms == 0 || engine_is_leader(c->engine)) {
        return;
    }
    if (is_earlier && k->earlier_since_ms == 0) {
        k->earlier_since_ms = mono_ms;
    }
    if (!is_earlier || mono_ms - k->earlier_since_ms >= TIME_SETTLE_MS) {
        k->earlier_since_ms = 0;
        k->offset_ms = now_ms - mono_ms;
        k->is_synced = true;
        k->told_index = last_index;
        timekeeper_applied(c);
    }
}

/* --- the leader --- */

/* Whether the time may step forward to r->low. At a start there is nothing to compare with, and any
 * amount of downtime may have passed. */
static bool timekeeper_believes(struct consensus *c, const struct reading *r)
{
    struct timekeeper *k = &c->time;

    if (r->n_voters == 1) {
        return r->has_majority && (!k->has_trusted || r->low <= k->trusted_ms + CMD_JUMP_MS_MAX);
    }
    if (!r->has_majority || !k->is_synced || r->low <= k->offset_ms + CMD_JUMP_MS_MAX) {
        k->jump_since_ms = 0;
        return r->has_majority;
    }
    if (!r->agrees || k->jump_since_ms == 0) {
        k->jump_since_ms = r->mono_ms;
    }
    return r->mono_ms - k->jump_since_ms >= TIME_SETTLE_MS;
}

/* An only voter has just its monotonic clock as a witness. Its trust follows the wall clock by a
 * second per second, so a jump is believed once it has lasted about as long as it is large. A clock
 * that starts behind the ledger has yet to be set, and its first step is believed. */
static void timekeeper_trust(struct timekeeper *k, const struct reading *r, int64_t passed_ms)
{
    if (r->n_voters > 1) {
        k->has_trusted = true;
        k->trusted_ms = k->offset_ms;
    } else if (!k->has_trusted) {
        k->has_trusted = r->own >= k->offset_ms - CMD_JUMP_MS_MAX;
        k->trusted_ms = r->own;
    } else if (r->own > k->trusted_ms + passed_ms) {
        k->trusted_ms += passed_ms;
    } else if (r->own >= k->offset_ms) {
        k->trusted_ms = r->own;
    }
}

static void timekeeper_steer(struct consensus *c, const struct reading *r, int64_t passed_ms)
{
    struct timekeeper *k = &c->time;
    const int64_t slewed = k->offset_ms - passed_ms / TIME_SLEW;
    const bool was_synced = k->is_synced;

    if (r->has_majority && k->offset_ms > r->high) {
        k->offset_ms = slewed > r->high ? slewed : r->high;
    }
    if (timekeeper_believes(c, r) && r->low > k->offset_ms) {
        k->offset_ms = r->low;
    }
    if (r->mono_ms + k->offset_ms > k->ledger_ms + CMD_JUMP_MS_MAX &&
        (!r->has_majority || k->offset_ms > r->low + CMD_JUMP_MS_MAX)) {
        k->offset_ms = k->ledger_ms - r->mono_ms;
    }
    timekeeper_trust(k, r, passed_ms);
    k->is_synced = true;
    if (!was_synced) {
        consensus_status_tell(c);
    }
}

/* A leader that has not applied its whole log may not know that the time was set back. It stamps
 * only what the clocks confirm, and 0 leaves the ledger's time as it is. */
static int64_t timekeeper_stamp_ms(struct consensus *c, const struct reading *r)
{
    const struct timekeeper *k = &c->time;

    if (PLANTED(stamp_local_clock)) {
        return r->mono_ms + r->own;
    }
    if (k->ledger_ms == 0) {
        return r->mono_ms + (r->has_majority ? r->low : r->own);
    }
    if (!timekeeper_steers(c)) {
        return timekeeper_believes(c, r) ? r->mono_ms + r->low : 0;
    }
    timekeeper_steer(c, r, 0);
    /* The two clocks are rounded separately. */
    return r->mono_ms + (llabs(k->offset_ms - r->own) <= 1 ? r->own : k->offset_ms);
}

void timekeeper_stamp(struct consensus *c, char *cmd, size_t n)
{
    struct timekeeper *k = &c->time;
    const struct reading r = timekeeper_read(c);
    int64_t now_ms;

    timekeeper_follow_ledger(c, &r);
    if (!cmd_has_type(slice_of(cmd, n), CMD_SET_TIME)) {
        now_ms = timekeeper_stamp_ms(c, &r);
        cmd_stamp(cmd, n, now_ms, k->ledger_ms != 0 && now_ms > k->ledger_ms + CMD_JUMP_MS_MAX);
    } else if (r.has_majority && r.agrees) {
        k->is_setting = true;
        k->trusted_ms = r.low;
        cmd_stamp(cmd, n, r.mono_ms + r.low, true);
    } else {
        cmd_stamp(cmd, n, 0, false);
    }
}

int64_t timekeeper_leader_ms(struct consensus *c)
{
    const struct timekeeper *k = &c->time;

    return k->is_synced && timekeeper_steers(c)
               ? (int64_t)clock_mono_ms(loop_clock(c->loop)) + k->offset_ms
               : 0;
}

/* --- reporting --- */

/* The report is a repeated hello. */
static void timekeeper_report(struct consensus *c, const struct reading *r)
{
    struct timekeeper *k = &c->time;
    struct buf hello;

    if (c->cfg.gateway || (r->mono_ms - k->reported_at_ms < TIME_REPORT_MS &&
                           llabs(r->own - k->reported_ms) < TIME_STEP_MS)) {
        return;
    }
    k->reported_at_ms = r->mono_ms;
    k->reported_ms = r->own;
    buf_init(&hello, 4096);
    peers_hello(&c->peers, &hello);
    LIST_EACH (it, &c->peers.all) {
        struct peer *p = LIST_ENTRY(it, struct peer, link);
        if (!p->is_gateway && p->welcomed) {
            (void)peer_send(p, buf_slice(&hello));
        }
    }
    buf_deinit(&hello);
}

/* Until a leader is in contact, the cluster's time is only known to be no earlier than the
 * ledger's. */
static int64_t timekeeper_offset(const struct timekeeper *k, const struct reading *r)
{
    return k->ledger_ms != 0 && (k->is_synced || k->offset_ms > r->own) ? k->offset_ms : r->own;
}

static void timekeeper_warn(struct timekeeper *k, const struct reading *r)
{
    const int64_t skew_s = (r->own - timekeeper_offset(k, r)) / 1000;
    const bool is_skewed = llabs(skew_s) > CLOCK_SKEW_S_MAX;

    metric_add(METRIC_clock_skew_seconds, skew_s - k->skew_s);
    if (is_skewed && llabs(k->skew_s) <= CLOCK_SKEW_S_MAX) {
        LOG_WARN("this node's clock differs from the cluster's time; see quoratectl doctor",
                 LOG_I64("skew_s", skew_s));
    } else if (!is_skewed && llabs(k->skew_s) > CLOCK_SKEW_S_MAX) {
        LOG_INFO("this node's clock agrees with the cluster's time again",
                 LOG_I64("skew_s", skew_s));
    }
    k->skew_s = skew_s;
}

void timekeeper_sweep(struct consensus *c)
{
    struct timekeeper *k = &c->time;
    const struct reading r = timekeeper_read(c);
    const int64_t passed_ms = k->swept_ms != 0 ? r.mono_ms - k->swept_ms : 0;

    k->swept_ms = r.mono_ms;
    timekeeper_report(c, &r);
    timekeeper_follow_ledger(c, &r);
    if (k->ledger_ms != 0 && timekeeper_steers(c)) {
        timekeeper_steer(c, &r, passed_ms);
    } else if (!engine_is_leader(c->engine)) {
        k->jump_since_ms = 0;
        k->has_trusted = k->is_synced;
        k->trusted_ms = k->offset_ms;
    }
    timekeeper_publish(c, &r);
    timekeeper_warn(k, &r);
}

struct consensus_time consensus_time(struct consensus *c)
{
    const struct reading r = timekeeper_read(c);
    const int64_t offset_ms = timekeeper_offset(&c->time, &r);

    return (struct consensus_time){.now_ms = r.mono_ms + offset_ms,
                                   .skew_ms = r.own - offset_ms,
                                   .has_majority = r.has_majority && r.agrees,
                                   .majority_skew_ms = r.low - offset_ms};
}

bool consensus_skew_of(struct consensus *c, uint64_t raft_id, int64_t *ret_ms)
{
    const struct reading r = timekeeper_read(c);
    int64_t offset_ms = r.own;

    if (raft_id != c->id && !timekeeper_offset_of(c, raft_id, &offset_ms)) {
        return false;
    }
    *ret_ms = offset_ms - timekeeper_offset(&c->time, &r);
    return true;
}

uint64_t consensus_now_ledger_ms(struct consensus *c)
{
    const int64_t ledger_ms = fsm_now_ms(c->fsm), now_ms = loop_cluster_ms(c->loop);

    return (uint64_t)(now_ms > ledger_ms ? now_ms : ledger_ms);
}
