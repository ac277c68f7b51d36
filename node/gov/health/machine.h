/* The health machine: the one place that decides whether a target gets traffic.
 *
 *                a strike                          an ejection
 *     WELL -------------------> SUSPECT ---------------------------------> OUT <------.
 *       ^--- eight answers ------'   ^                                      |         |
 *                                    |                     a probe passes,  |    a strike, or a
 *                                    |                     or cannot tell   v     failed probe
 *                                    '------------ two wins ------------- TRIAL ------'
 *
 * A strike is a failed call, a lost race, a stalled stream or a failed probe. These eject, also
 * from WELL, and the cause is stored:
 *
 *   - three lost calls, or five errors, among the last eight results;
 *   - two failed probes in a row, while no later call was answered, or three where calls are often
 *     as late;
 *   - a failed active check, a rejected credential, or an ejection on another node.
 *
 * While it is OUT, routes prefer other targets. A team's machine waits for no probe, only for a
 * while. In TRIAL, it gets one hedged request at a time, and a timely answer is a win. So are
 * another node's recovery, and 20 s without a strike after a win. A 429 with a retry time is OUT
 * for that long. Its end, a passed check, and the recovery of what only other nodes saw fail, lead
 * from OUT straight to SUSPECT. Any state ends in WELL after ten minutes without evidence.
 *
 * A machine has a scope, and ejects only for strikes that nothing narrower explains:
 *
 *   scope                     it is ejected if the strikes
 *   a team's class of calls   are there at all
 *   a class of calls          come from two teams, or one is nobody's
 *   a credential              come from two teams, or one is nobody's
 *   the target                include one that is nobody's, such as a failed probe
 *
 * None is ejected if the strikes share a class or a credential, and other calls are answered.
 * Pure: there is no clock, no lock and no I/O. */
#ifndef NODE_GOV_HEALTH_MACHINE_H_
#define NODE_GOV_HEALTH_MACHINE_H_

#include "base/sm.h"
#include "node/gov/health/health.h"

#define HEALTH_RESULTS 8

enum health_state { HEALTH_WELL, HEALTH_SUSPECT, HEALTH_OUT, HEALTH_TRIAL };

enum health_input {
    HEALTH_ANSWER,
    HEALTH_STRIKE,
    HEALTH_PROBE_PASSED,
    HEALTH_PROBE_FAILED,
    HEALTH_PROBE_UNCLEAR, /* It was rejected, or could not be sent. */
    HEALTH_PAUSE,         /* A 429 with a retry time. */
    HEALTH_EJECT,
    HEALTH_RESTORE, /* It ends a pause, a failed check, or with no cause any other ejection. */
    HEALTH_TRIAL_SENT,
    HEALTH_TRIAL_UNSENT,
    HEALTH_TICK
};

struct health_event {
    enum health_input input;
    struct health_scope of;
    enum incident_cause cause;
    uint64_t now_us;
    uint64_t sent_us;  /* When the call was sent, or when another node has decided. */
    uint64_t pause_us; /* If set, how long an ejection or a trial lasts, without a probe. */
    bool is_lost;      /* The strike can cost a client its request, unlike a plain error. */
    bool is_nobodys;   /* No team can provoke the strike. */
    bool is_late;      /* An answer is unusually late, or a failed probe is only usually so. */
    bool is_last;      /* Its request had no other target. */
    bool was_paused;   /* It is about the one request a second that tests a pause. */
    bool is_heard;     /* Another node has decided. */
    bool is_exact;     /* Only the machine whose scope is @of gets it. */
    bool is_refuted;   /* A call in the machine's scope that was sent later has been answered. */
};

struct health_result {
    struct health_scope of; /* The team is 0 if the strike is nobody's. */
    enum incident_cause cause;
    uint8_t weight; /* 0 for an answer. */
};

struct health_machine {
    struct sm sm;
    struct health_scope scope;
    enum incident_cause cause; /* Of the latest ejection. */
    bool is_pause;             /* It is OUT only for a 429. */
    bool wants_probe;
    struct health_result results[HEALTH_RESULTS]; /* The newest comes first. */
    unsigned n_results, n_wins, n_failed_probes;
    uint32_t lost_bits;          /* Which of the last 32 results were lost calls. */
    unsigned n_calls, n_strikes; /* They halve every second. */
    unsigned n_paused;           /* Requests that have met its pauses since @since_us. */
    uint64_t counted_us, moved_us, failed_us; /* The latest of each. */
    uint64_t expires_us;                      /* Without further evidence, it is then WELL. */
    uint64_t since_us, back_us;               /* When it was last ejected and restored. */
    uint64_t cause_sent_us;                   /* When the call that last ejected it was sent. */
    uint64_t wary_until_us;                   /* Until then it may lose calls. */
    uint64_t next_us, backoff_us;             /* For the next probe or trial. */
    uint64_t paused_until_us, feel_us;        /* For a pause, and the next request that tests it. */
    uint64_t free_until_us; /* A pause has proved needless, so one 429 starts none. */
};

void health_machine_init(struct health_machine *m, struct health_scope scope);
void health_decide(struct health_machine *m, const struct health_event *e);

static inline bool health_is_ejected(const struct health_machine *m)
{
    return m->sm.state >= HEALTH_OUT && !m->is_pause;
}

static inline bool health_needs_probe(const struct health_machine *m, uint64_t now_us)
{
    return m->wants_probe && now_us >= m->paused_until_us &&
           (!health_is_ejected(m) || now_us >= m->next_us);
}

/* Whether calls run into @cause without an error. A route with `silence: ignore` accepts that. */
static inline bool health_is_quiet(enum incident_cause cause)
{
    return cause >= INCIDENT_EMPTY && cause <= INCIDENT_SILENT;
}

/* Whether its probes get no response that is of use, although no error comes at once. */
static inline bool health_loses_probes(const struct health_machine *m)
{
    return m->sm.state == HEALTH_OUT && m->n_failed_probes > 0 &&
           (health_is_quiet(m->cause) || m->cause == INCIDENT_CUT);
}

#endif /* NODE_GOV_HEALTH_MACHINE_H_ */
