#include "node/gov/health/machine.h"

#include <string.h>

#include "base/check.h"
#include "base/money.h"

/* Three lost calls or five errors eject. */
#define MACHINE_LOST   5
#define MACHINE_ERROR  3
#define MACHINE_EJECTS 15

#define MACHINE_WINS       2
#define MACHINE_PROBES     2
#define MACHINE_BUSY_CALLS 16 /* With more, three strikes in a row happen by chance. */

#define MACHINE_WARY_US      (60 * HEALTH_SECOND_US)
#define MACHINE_WON_US       (20 * HEALTH_SECOND_US) /* So long without a strike is a second win. */
#define MACHINE_UNUSED_US    (600 * HEALTH_SECOND_US)
#define MACHINE_BACKOFF_US   (2 * HEALTH_SECOND_US)  /* It doubles with each relapse, */
#define MACHINE_DOUBLED_US   (16 * HEALTH_SECOND_US) /* up to this, or an eighth of the time out. */
#define MACHINE_EIGHTH_US    (40 * HEALTH_SECOND_US) /* That eighth is at most this. */
#define MACHINE_STORM_GAP_US (3 * HEALTH_SECOND_US)  /* Closer pauses belong together. */
#define MACHINE_UNHEDGED_US  (30 * HEALTH_SECOND_US) /* A trial that broke has lost its request. */
#define MACHINE_TRANSIT_US   (HEALTH_SECOND_US / 2)  /* The error in the time of what is heard. */

#define TO(state) SM_BIT(HEALTH_##state)
static const struct sm_state machine_states[] = {
    [HEALTH_WELL] = {"well", TO(SUSPECT) | TO(OUT)},
    [HEALTH_SUSPECT] = {"suspect", TO(WELL) | TO(OUT)},
    [HEALTH_OUT] = {"out", TO(OUT) | TO(TRIAL) | TO(SUSPECT) | TO(WELL)},
    [HEALTH_TRIAL] = {"trial", TO(OUT) | TO(SUSPECT) | TO(WELL)}};
#undef TO

void health_machine_init(struct health_machine *m, struct health_scope scope)
{
    *m = (struct health_machine){.scope = scope};
    sm_init(&m->sm, "health", machine_states, HEALTH_WELL);
}

static void machine_move(struct health_machine *m, enum health_state to, uint64_t now_us)
{
    sm_move(&m->sm, (int)to);
    m->moved_us = now_us;
    m->expires_us = now_us + MACHINE_UNUSED_US;
    m->is_pause = false;
    m->wants_probe = false;
    m->n_wins = 0;
}

/* --- the last eight results --- */

static void machine_note(struct health_machine *m, const struct health_event *e, uint8_t weight)
{
    const uint64_t seconds = health_age(m->counted_us, e->now_us) / HEALTH_SECOND_US;

    memmove(&m->results[1], &m->results[0], sizeof m->results - sizeof m->results[0]);
    m->results[0] = (struct health_result){e->of, e->cause, weight};
    m->results[0].of.team = e->is_nobodys ? 0 : e->of.team;
    m->lost_bits = m->lost_bits << 1 | (weight == MACHINE_LOST);
    m->n_results += m->n_results < HEALTH_RESULTS;
    m->counted_us += seconds * HEALTH_SECOND_US;
    m->n_calls = (seconds < 32 ? m->n_calls >> seconds : 0) + 1;
    m->n_strikes = (seconds < 32 ? m->n_strikes >> seconds : 0) + (weight > 0);
}

/* Returns a bit for each trait in which two calls differ. */
static unsigned machine_differences(struct health_scope a, struct health_scope b)
{
    return (unsigned)(a.class ^ b.class) | (a.credential != b.credential ? HEALTH_CLASSES : 0u);
}

struct machine_tally {
    unsigned score;
    bool has_answer;
    bool has_two_teams, has_nobodys; /* Among the strikes. */
    bool has_two_credentials;
    bool is_narrower; /* They share a trait, and a call without that has been answered. */
};

static struct machine_tally machine_tally(const struct health_machine *m)
{
    const struct health_result *first = NULL, *const end = m->results + m->n_results;
    unsigned among_strikes = 0, of_answers = 0;
    struct machine_tally t = {0};

    for (const struct health_result *r = m->results; r < end && first == NULL; r++) {
        first = r->weight > 0 ? r : NULL;
    }
    for (const struct health_result *r = m->results; r < end && first != NULL; r++) {
        if (r->weight == 0) {
            of_answers |= machine_differences(r->of, first->of);
            t.has_answer = true;
            continue;
        }
        among_strikes |= machine_differences(r->of, first->of);
        t.score += r->weight;
        t.has_two_teams |= r->of.team != first->of.team;
        t.has_nobodys |= r->of.team == 0;
    }
    t.has_two_credentials = (among_strikes & HEALTH_CLASSES) != 0;
    t.is_narrower = (of_answers & ~among_strikes) != 0;
    return t;
}

/* Whether the strikes are more than one team's affair. See the table in machine.h. */
static bool machine_has_witness(const struct health_machine *m, const struct machine_tally *t)
{
    if (m->scope.team != 0 || t->has_nobodys) {
        return true;
    }
    return t->has_two_teams && (m->scope.class != HEALTH_ANY_CLASS || m->scope.credential != 0);
}

/* Returns the cause that weighs most. Calls that all hang may only be slow. */
static enum incident_cause machine_cause(const struct health_machine *m)
{
    unsigned weights[INCIDENT_CAUSE_N_] = {0};
    enum incident_cause most = m->results[0].cause;

    for (const struct health_result *r = m->results; r < m->results + m->n_results; r++) {
        weights[r->cause] += r->weight;
        most = weights[r->cause] > weights[most] ? r->cause : most;
    }
    return most == INCIDENT_HANGING && !machine_tally(m).has_answer ? INCIDENT_SLOW : most;
}

/* --- out and back --- */

static uint64_t machine_eighth_us(const struct health_machine *m, uint64_t now_us)
{
    return MIN(health_age(m->since_us, now_us) / 8, MACHINE_EIGHTH_US);
}

static void machine_eject(struct health_machine *m, const struct health_event *e,
                          enum incident_cause cause)
{
    const bool is_relapse =
        health_is_ejected(m) || (m->back_us != 0 && e->now_us < m->back_us + MACHINE_WARY_US);
    const bool was_unhedged = m->sm.state == HEALTH_TRIAL && e->input == HEALTH_STRIKE &&
                              (e->cause == INCIDENT_STALLED || e->cause == INCIDENT_CUT);

    ASSERT(cause != INCIDENT_NONE);
    m->since_us = health_is_ejected(m) ? m->since_us : e->now_us;
    m->cause_sent_us = e->sent_us;
    m->backoff_us = MAX(was_unhedged ? MACHINE_UNHEDGED_US : MACHINE_BACKOFF_US,
                        MIN(is_relapse ? 2 * m->backoff_us : 0,
                            MAX(MACHINE_DOUBLED_US, machine_eighth_us(m, e->now_us))));
    machine_move(m, HEALTH_OUT, e->now_us);
    m->cause = cause;
    m->n_results = 0;
    m->wants_probe = e->pause_us == 0 && m->scope.team == 0; /* It knows no team's prompts. */
    m->next_us = e->now_us + (e->pause_us != 0 ? e->pause_us : m->backoff_us);
}

static void machine_restore(struct health_machine *m, uint64_t now_us)
{
    ASSERT(health_is_ejected(m));
    machine_move(m, HEALTH_SUSPECT, now_us);
    m->back_us = now_us;
    m->wary_until_us = now_us + MACHINE_WARY_US;
    m->n_results = m->n_failed_probes = m->lost_bits = 0;
}

/* --- evidence --- */

/* Hung calls are struck in bursts, which leave no answer among the last results. */
static bool machine_is_credentials_hang(const struct health_event *e, const struct machine_tally *t)
{
    return e->cause == INCIDENT_HANGING && e->is_refuted && e->of.credential != 0 &&
           !t->has_two_credentials;
}

/* Notes the strike, and returns true if there are enough to eject. */
static bool machine_count_strike(struct health_machine *m, const struct health_event *e)
{
    struct machine_tally t;
    bool is_enough;

    if (m->sm.state == HEALTH_WELL) {
        machine_move(m, HEALTH_SUSPECT, e->now_us);
    }
    machine_note(m, e, e->is_lost ? MACHINE_LOST : MACHINE_ERROR);
    t = machine_tally(m);
    is_enough = t.score >= MACHINE_EJECTS &&
                (m->n_calls <= MACHINE_BUSY_CALLS || 4 * m->n_strikes >= m->n_calls);
    m->wants_probe |= is_enough || (e->is_lost && e->cause > INCIDENT_EMPTY);
    if (!machine_has_witness(m, &t) || t.is_narrower || machine_is_credentials_hang(e, &t)) {
        return false;
    }
    m->wary_until_us = e->is_lost ? e->now_us + MACHINE_WARY_US : m->wary_until_us;
    return is_enough;
}

static void machine_on_strike(struct health_machine *m, const struct health_event *e)
{
    /* A call that is older belongs to a failure that has been dealt with. */
    if (e->sent_us < (health_is_ejected(m) ? m->moved_us : m->back_us)) {
        return;
    }
    m->failed_us = e->now_us;
    m->expires_us = e->now_us + MACHINE_UNUSED_US;
    if (m->sm.state == HEALTH_TRIAL) {
        machine_eject(m, e, health_is_quiet(e->cause) && e->cause < m->cause ? m->cause : e->cause);
    } else if (!health_is_ejected(m) && machine_count_strike(m, e)) {
        machine_eject(m, e, machine_cause(m));
    }
}

static void machine_on_failed_probe(struct health_machine *m, const struct health_event *e)
{
    struct health_event strike = *e;

    if (e->sent_us < m->back_us) {
        return;
    }
    m->n_failed_probes = e->is_refuted ? 0 : m->n_failed_probes + 1;
    /* It is silent only if nothing at all is answered. */
    strike.cause = e->cause == INCIDENT_SILENT ? INCIDENT_HANGING : e->cause;
    strike.is_lost = e->is_lost && !e->is_late;
    machine_on_strike(m, &strike);
    m->wants_probe |= m->sm.state == HEALTH_SUSPECT && m->n_failed_probes > 0;
    if (m->n_failed_probes >= MACHINE_PROBES + (unsigned)e->is_late && !health_is_ejected(m)) {
        machine_eject(m, e, e->cause == INCIDENT_SILENT ? INCIDENT_SILENT : machine_cause(m));
    }
    if (m->sm.state == HEALTH_OUT && m->wants_probe && !m->is_pause) {
        if (m->n_failed_probes >= MACHINE_PROBES &&
            (e->cause == INCIDENT_SILENT || m->cause == INCIDENT_SILENT)) {
            m->cause = e->cause;
        }
        m->next_us = e->now_us + HEALTH_SECOND_US + machine_eighth_us(m, e->now_us);
    }
}

/* The probe has passed, or has shown nothing. */
static void machine_on_other_probe(struct health_machine *m, const struct health_event *e)
{
    if (m->sm.state == HEALTH_OUT && !m->is_pause) {
        if (m->wants_probe && e->sent_us >= m->moved_us) {
            m->n_failed_probes = 0;
            machine_move(m, HEALTH_TRIAL, e->now_us);
        }
        return;
    }
    m->wants_probe = false;
    if (e->input == HEALTH_PROBE_PASSED) {
        m->n_failed_probes = 0;
    }
    /* It shows which kinds of call work. It must not outweigh the strikes of a team or a class. */
    if (e->input == HEALTH_PROBE_PASSED && m->scope.class == HEALTH_ANY_CLASS) {
        machine_note(m, e, 0);
    }
}

static void machine_end_pause(struct health_machine *m, uint64_t now_us)
{
    m->paused_until_us = MIN(m->paused_until_us, now_us);
    m->free_until_us = now_us + HEALTH_FREE_MS * 1000ull;
    m->n_results = 0;
}

static void machine_on_answer(struct health_machine *m, const struct health_event *e)
{
    if (e->was_paused && e->now_us < m->paused_until_us) {
        machine_end_pause(m, e->now_us);
    }
    if (!health_is_ejected(m)) {
        m->n_failed_probes = e->is_late ? m->n_failed_probes : 0;
        machine_note(m, e, 0);
        return;
    }
    if (e->sent_us < m->since_us || m->cause == INCIDENT_CHECK ||
        (e->is_late && health_is_quiet(m->cause))) {
        return;
    }
    if (m->sm.state == HEALTH_OUT) { /* A request that had no other way has been its trial. */
        machine_move(m, HEALTH_TRIAL, e->now_us);
    }
    m->n_failed_probes = 0;
    m->next_us = e->now_us;
    m->expires_us = e->now_us + MACHINE_WON_US;
    if (++m->n_wins >= MACHINE_WINS || e->is_last) {
        machine_restore(m, e->now_us);
    }
}

/* A 429 can concern one client's requests only, such as those that exceed a limit by themselves. */
static void machine_on_pause(struct health_machine *m, const struct health_event *e)
{
    const bool is_doubted = e->now_us < m->free_until_us && !health_is_ejected(m);

    if (is_doubted && (e->is_heard || !machine_count_strike(m, e))) {
        return;
    }
    if (e->now_us >= m->paused_until_us) {
        m->feel_us = e->now_us + HEALTH_SECOND_US;
    }
    if (m->sm.state < HEALTH_OUT) {
        if (e->now_us > m->paused_until_us + MACHINE_STORM_GAP_US) {
            m->since_us = e->now_us;
            m->n_paused = 0;
        }
        machine_move(m, HEALTH_OUT, e->now_us);
        m->is_pause = true;
        m->cause = INCIDENT_RATE_LIMITED;
    }
    m->n_paused += !e->is_heard;
    m->expires_us = e->now_us + MACHINE_UNUSED_US;
    m->paused_until_us = MAX(m->paused_until_us, e->now_us + e->pause_us);
}

/* --- what has been decided elsewhere --- */

static void machine_on_eject(struct health_machine *m, const struct health_event *e)
{
    /* The path of that node may be broken, while this one's works. */
    if (e->is_heard && (health_is_ejected(m) || e->sent_us < m->back_us + MACHINE_TRANSIT_US ||
                        (e->is_refuted && machine_tally(m).score == 0))) {
        return;
    }
    machine_eject(m, e, e->cause);
    m->n_failed_probes = e->cause == INCIDENT_SILENT ? MACHINE_PROBES : 0;
}

/* What has failed on this node takes another node's recovery as one win. */
static void machine_on_restore(struct health_machine *m, const struct health_event *e)
{
    if (e->cause == INCIDENT_RATE_LIMITED) {
        machine_end_pause(m, e->now_us);
        return;
    }
    if (!health_is_ejected(m) || (m->cause == INCIDENT_CHECK) != (e->cause == INCIDENT_CHECK) ||
        (e->is_heard && e->sent_us < m->moved_us)) {
        return;
    }
    if (!e->is_heard || m->failed_us < m->since_us) {
        machine_restore(m, e->now_us);
        return;
    }
    if (m->sm.state == HEALTH_OUT) {
        machine_move(m, HEALTH_TRIAL, e->now_us);
    }
    m->n_wins = MACHINE_WINS - 1;
    m->next_us = e->now_us;
    m->expires_us = e->now_us + MACHINE_WON_US;
}

/* --- time --- */

static void machine_on_time(struct health_machine *m, uint64_t now_us)
{
    if (m->is_pause && now_us >= m->paused_until_us) {
        machine_move(m, HEALTH_SUSPECT, now_us);
    } else if (m->sm.state == HEALTH_OUT && !m->is_pause && !m->wants_probe &&
               now_us >= m->next_us) {
        machine_move(m, HEALTH_TRIAL, now_us);
    } else if (m->n_wins > 0 && now_us >= m->expires_us) {
        machine_restore(m, now_us);
    }
    if (m->sm.state == HEALTH_WELL || now_us < m->paused_until_us + MACHINE_STORM_GAP_US) {
        return;
    }
    if (now_us >= m->expires_us || (m->sm.state == HEALTH_SUSPECT && now_us >= m->wary_until_us &&
                                    machine_tally(m).score == 0)) {
        machine_move(m, HEALTH_WELL, now_us);
        m->n_results = m->n_failed_probes = m->lost_bits = 0;
    }
}

void health_decide(struct health_machine *m, const struct health_event *e)
{
    machine_on_time(m, e->now_us);
    switch (e->input) {
    case HEALTH_ANSWER:
        machine_on_answer(m, e);
        break;
    case HEALTH_STRIKE:
        machine_on_strike(m, e);
        break;
    case HEALTH_PROBE_FAILED:
        machine_on_failed_probe(m, e);
        break;
    case HEALTH_PROBE_PASSED:
    case HEALTH_PROBE_UNCLEAR:
        machine_on_other_probe(m, e);
        break;
    case HEALTH_PAUSE:
        machine_on_pause(m, e);
        break;
    case HEALTH_EJECT:
        machine_on_eject(m, e);
        break;
    case HEALTH_RESTORE:
        machine_on_restore(m, e);
        break;
    case HEALTH_TRIAL_SENT:
    case HEALTH_TRIAL_UNSENT:
        if (e->was_paused) {
            m->feel_us = e->now_us + (e->input == HEALTH_TRIAL_SENT ? HEALTH_SECOND_US : 0);
        } else if (m->sm.state == HEALTH_TRIAL) {
            const uint64_t us = e->pause_us != 0 ? e->pause_us : m->backoff_us;

            m->next_us = e->now_us + (e->input == HEALTH_TRIAL_SENT ? us : 0);
        }
        break;
    case HEALTH_TICK:
        break;
    }
    machine_on_time(m, e->now_us);
    ASSERT(m->sm.state < HEALTH_OUT || m->cause != INCIDENT_NONE);
    ASSERT(!m->is_pause || (m->sm.state == HEALTH_OUT && e->now_us < m->paused_until_us));
    ASSERT(m->n_wins < MACHINE_WINS && (m->n_wins == 0 || m->sm.state == HEALTH_TRIAL));
    ASSERT(m->sm.state != HEALTH_WELL || (!m->wants_probe && m->n_failed_probes == 0));
}
