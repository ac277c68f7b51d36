#include "node/gov/health/share.h"

#include <string.h>

#include "base/money.h"
#include "node/gov/health/blame.h"

#define SHARE_REPEAT_US   (3 * HEALTH_SECOND_US) /* A move is repeated, as a message can be lost. */
#define SHARE_STORM_US    (10 * HEALTH_SECOND_US)  /* Shorter pauses are no incident, */
#define SHARE_STORM_N     3                        /* nor are those that fewer requests meet. */
#define SHARE_DIVERTED_US (30 * HEALTH_SECOND_US)  /* Diverted requests wait for an incident. */
#define SHARE_ALONE_US    (300 * HEALTH_SECOND_US) /* A team may pause for so long. */

/* Returns @list with room for one more than its @n items. */
static void *share_grow(struct arena *a, void *list, size_t n, size_t size)
{
    void *larger = (n & (n - 1)) == 0 ? arena_alloc(a, (2 * n + 1) * size) : list;

    return larger != list && n > 0 ? memcpy(larger, list, n * size) : larger;
}

void health_add_symptom(struct health_report *report, struct arena *a, struct health_symptom s)
{
    if (report->n_symptoms < HEALTH_SYMPTOMS_MAX) {
        report->symptoms = share_grow(a, report->symptoms, report->n_symptoms, sizeof s);
        report->symptoms[report->n_symptoms++] = s;
    }
}

static uint32_t share_age_ms(uint64_t then_us, uint64_t now_us)
{
    return (uint32_t)MIN(health_age(then_us, now_us) / 1000, UINT32_MAX);
}

/* Between nodes, 4 means any class, as it does to those of feature level 13. They ignore higher
 * numbers, so the hard classes follow it. */
static const uint8_t share_classes[HEALTH_ANY_CLASS + 1] = {0, 1, 2, 3, 5, 6, 7, 8, 4};

/* Returns more than HEALTH_ANY_CLASS for a number that is unknown. */
static uint8_t share_class_of(uint8_t number)
{
    uint8_t class = 0;

    while (class <= HEALTH_ANY_CLASS && share_classes[class] != number) {
        class ++;
    }
    return class;
}

/* --- what counts as an incident --- */

/* One team's failures are the target's if nobody else could show otherwise, even while its
 * calls hung. A probe has the last word on errors, which are easy to provoke. */
static bool share_is_only_team(const struct health_record *r, const struct health_machine *m,
                               uint64_t now_us)
{
    const uint64_t other_us = atomic_load(&r->served_team) == m->scope.team
                                  ? atomic_load(&r->other_served_us)
                                  : atomic_load(&r->served_us);

    return (other_us == 0 || health_age(other_us, m->cause_sent_us) > SHARE_ALONE_US) &&
           health_age(m->since_us, now_us) >= SHARE_REPEAT_US &&
           (m->cause != INCIDENT_ERRORS || r->machines->passed_us + SHARE_REPEAT_US < m->since_us ||
            r->machines->passed_us == 0);
}

/* A 429 that rests one of several credentials is what they are there for. */
static bool share_is_symptom(const struct health_record *r, const struct health_machine *m,
                             uint64_t now_us)
{
    if (m->is_pause) {
        return m->scope.credential == 0 && health_age(m->since_us, now_us) >= SHARE_STORM_US &&
               (m->n_paused >= SHARE_STORM_N || atomic_load(&r->avoided_us) > m->since_us);
    }
    /* The leader hears of a check from the node that runs it. */
    if (!health_is_ejected(m) || m->cause == INCIDENT_CHECK) {
        return false;
    }
    if (m != &r->machines->parts[0].machine && atomic_load(&r->is_ejected)) {
        return false;
    }
    return m->scope.team == 0 || share_is_only_team(r, m, now_us);
}

static bool share_has_errors(const struct health_machine *m)
{
    return health_is_ejected(m) && m->scope.team == 0 && m->scope.credential == 0 &&
           !health_is_quiet(m->cause) && m->cause != INCIDENT_CHECK;
}

/* --- telling --- */

static void share_say_part(const struct health_record *r, const struct health_part *p,
                           uint64_t now_us, struct arena *a, struct health_report *report)
{
    const struct slice cell = slice_of(r->name, r->name_n);
    const struct health_machine *m = &p->machine;
    const struct slice account = slice_of((const char *)&m->scope.credential,
                                          m->scope.credential != 0 ? sizeof(uint64_t) : 0);

    if (share_is_symptom(r, m, now_us)) {
        health_add_symptom(report, a,
                           (struct health_symptom){.cell = cell,
                                                   .credential = arena_slice(a, account),
                                                   .to = SLICE(""),
                                                   .cause = m->cause,
                                                   .is_confirmed = health_loses_probes(m),
                                                   .age_ms = share_age_ms(m->since_us, now_us)});
    }
    if (p->told_us != 0 && health_age(p->told_us, now_us) < SHARE_REPEAT_US &&
        report->n_moves < HEALTH_SYMPTOMS_MAX && breaker_model(cell).n > 0) {
        report->moves = share_grow(a, report->moves, report->n_moves, sizeof *report->moves);
        report->moves[report->n_moves++] = (struct health_move){
            cell, m->scope.credential, share_classes[m->scope.class],
            health_is_ejected(m) ? m->cause : INCIDENT_NONE, share_age_ms(p->told_us, now_us)};
    }
}

/* A node leaves a target before the cluster agrees, and those requests belong to the incident. */
static void share_say_diverted(struct health_record *r, bool has_incident, uint64_t now_us,
                               struct arena *a, struct health_report *report)
{
    const uint64_t since_us = atomic_load(&r->diverted_us);
    const bool is_over = !has_incident && since_us != 0 &&
                         health_age(since_us, now_us) > SHARE_DIVERTED_US &&
                         health_age(atomic_load(&r->avoided_us), now_us) > SHARE_DIVERTED_US;

    if (is_over) {
        atomic_store(&r->diverted_us, 0);
    }
    for (size_t i = 0; i < INCIDENT_DESTINATIONS_MAX && (has_incident || is_over); i++) {
        const struct health_record *to = atomic_load(&r->diverted[i].to);
        const uint32_t n = to != NULL ? atomic_exchange(&r->diverted[i].n, 0) : 0;

        if (n > 0 && has_incident) {
            health_add_symptom(report, a,
                               (struct health_symptom){.cell = slice_of(r->name, r->name_n),
                                                       .credential = SLICE(""),
                                                       .to = slice_of(to->name, to->name_n),
                                                       .n_diverted = n});
        } else if (to != NULL && is_over) {
            atomic_store(&r->diverted[i].to, NULL);
        }
    }
}

static uint32_t share_take(_Atomic uint32_t *n)
{
    return MIN(atomic_load(n) != 0 ? atomic_exchange(n, 0) : 0, HEALTH_COUNTS_MAX);
}

static struct health_cell share_cell(struct health_record *r, uint64_t now_us)
{
    const uint64_t heard_us = atomic_load(&r->heard_us);
    struct health_cell c = {.cell = slice_of(r->name, r->name_n),
                            .good = share_take(&r->good),
                            .bad = share_take(&r->bad),
                            .waiting = atomic_load(&r->waiting),
                            .checks = atomic_load(&r->check.offer_us) > now_us};

    if (atomic_load(&r->ranked) && heard_us != r->shared_us) {
        r->shared_us = heard_us;
        c.first_us = atomic_load(&r->first_us);
        c.token_us = atomic_load(&r->token_us);
    }
    if (c.checks && atomic_load(&r->check.ours_us) > now_us) {
        c.verdict = (enum health_verdict)atomic_load(&r->check.verdict);
    }
    return c;
}

void health_say(struct health_record *r, bool has_incident, uint64_t now_us, struct arena *a,
                struct health_report *report)
{
    struct health_machines *ms = r->machines;
    struct health_cell c = share_cell(r, now_us);

    if (atomic_load(&r->is_uneasy)) {
        health_feed(r, (struct health_event){.input = HEALTH_TICK, .now_us = now_us});
        pthread_mutex_lock(&ms->lock);
        for (size_t i = 0; i < ms->n; i++) {
            share_say_part(r, &ms->parts[i], now_us, a, report);
            c.has_errors |= share_has_errors(&ms->parts[i].machine);
        }
        /* A pause that was only heard of is not repeated, because each echo would prolong it. */
        c.cool_ms = share_age_ms(now_us, ms->own_pause_us);
        c.cool_over = ms->has_ended_pause;
        ms->has_ended_pause = false;
        pthread_mutex_unlock(&ms->lock);
    }
    share_say_diverted(r, has_incident, now_us, a, report);
    if ((c.good | c.bad | c.waiting | c.cool_ms | c.first_us) != 0 || c.cool_over || c.has_errors ||
        c.checks) {
        report->cells[report->n++] = c;
    }
}

/* --- hearing --- */

static void share_hear_cell(struct health_record *r, const struct health_cell *c, uint64_t now_us)
{
    const struct health_event e = {.input = c->cool_over ? HEALTH_RESTORE : HEALTH_PAUSE,
                                   .of = HEALTH_WHOLE,
                                   .cause = INCIDENT_RATE_LIMITED,
                                   .now_us = now_us,
                                   .pause_us = c->cool_ms * 1000ull,
                                   .is_heard = true,
                                   .is_exact = true};

    if (c->cool_over || (c->cool_ms > 0 && now_us + e.pause_us > atomic_load(&r->cool_until_us) +
                                                                     HEALTH_JITTER_MS * 1000)) {
        health_feed(r, e);
    }
    if (c->is_news) {
        return;
    }
    atomic_store(&r->all_good, c->good);
    atomic_store(&r->all_bad, c->bad);
    atomic_store(&r->all_waiting, c->waiting);
    atomic_store(&r->all_us, now_us);
    if (c->good > 0) {
        atomic_store(&r->all_good_us, now_us);
    }
    if (c->first_us > 0) {
        health_quick_elsewhere(r, c->first_us, c->token_us, now_us);
    }
    atomic_store(&r->check.ours_us, c->checks ? now_us + HEALTH_CHECK_US : 0);
    if (c->verdict != HEALTH_UNCHECKED) { /* A new leader has none at first. */
        atomic_store(&r->check.down_us, c->verdict == HEALTH_DOWN ? now_us + HEALTH_CHECK_US : 0);
    }
}

void health_hear(struct health *h, const struct health_report *report, uint64_t now_us)
{
    struct health_record *r;

    for (size_t i = 0; i < report->n; i++) {
        if ((r = health_find_cell(h, report->cells[i].cell, health_has_room(h))) != NULL) {
            share_hear_cell(r, &report->cells[i], now_us);
        }
    }
    for (size_t i = 0; i < report->n_moves; i++) {
        const struct health_move *m = &report->moves[i];
        const uint8_t class = share_class_of(m->class);

        if (class <= HEALTH_ANY_CLASS &&
            (r = health_find_cell(h, m->cell, health_has_room(h))) != NULL) {
            health_feed(r, (struct health_event){
                               .input = m->cause != INCIDENT_NONE ? HEALTH_EJECT : HEALTH_RESTORE,
                               .of = {m->credential, 0, class},
                               .cause = m->cause,
                               .now_us = now_us,
                               .sent_us = health_age(m->age_ms * 1000ull, now_us),
                               .is_heard = true,
                               .is_exact = true});
        }
    }
}

/* --- showing --- */

static const char *share_word(const struct health_machine *m, bool has_breaker)
{
    if (m->cause == INCIDENT_CHECK) {
        return "down";
    }
    if (m->cause == INCIDENT_SILENT && m->scope.class == HEALTH_ANY_CLASS) {
        return "silent";
    }
    if (!share_has_errors(m)) {
        return "degraded";
    }
    if (m->sm.state == HEALTH_TRIAL && m->n_wins > 0) {
        return "recovering";
    }
    if (!has_breaker) {
        return "failing here";
    }
    return m->sm.state == HEALTH_TRIAL ? "probing" : "open";
}

size_t health_rows(struct health_record *r, bool has_breaker, uint64_t now_us,
                   struct health_row *ret, size_t n_max)
{
    struct health_machines *ms = r->machines;
    size_t n = 1;

    ret[0] = (struct health_row){.word = atomic_load(&r->cool_until_us) > now_us ? "paused" : NULL};
    pthread_mutex_lock(&ms->lock);
    for (size_t i = 0; i < ms->n; i++) {
        const struct health_machine *m = &ms->parts[i].machine;

        if (!health_is_ejected(m) || (i > 0 && !share_is_symptom(r, m, now_us))) {
            continue;
        }
        if (m->scope.credential == 0) {
            ret[0].word = ret[0].word != NULL ? ret[0].word : share_word(m, has_breaker);
            ret[0].is_out = true;
            ret[0].has_errors |= share_has_errors(m);
        } else if (n < n_max) {
            ret[n] = (struct health_row){.word = share_word(m, has_breaker), .is_out = true};
            memcpy(ret[n++].account, &m->scope.credential, sizeof m->scope.credential);
        }
    }
    pthread_mutex_unlock(&ms->lock);
    ret[0].word = ret[0].word != NULL ? ret[0].word : "ok";
    return n;
}
