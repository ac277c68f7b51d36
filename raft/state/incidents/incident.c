/* Incidents in the state machine. A command that does not fit the present state changes nothing. */
#include "raft/state/incidents/incident.h"

#include "base/jsonw.h"
#include "raft/state/breaker.h"
#include "raft/state/ledger.h"
#include "raft/state/levels/fsm_compatibility.h"

#define INCIDENT_BREAKER_CAUSES (1u << INCIDENT_ERRORS | 1u << INCIDENT_CHECK | 1u << INCIDENT_CUT)

static const struct incident_symptom incident_rest = {
    .model = {"*", 1}, .credential = {"", 0}, .region = {"", 0}};

/* --- finding --- */

/* Returns @i->n_symptoms if it has no such symptom. */
static size_t incident_place(const struct incident *i, const struct incident_symptom *s)
{
    size_t at = 0;

    while (at < i->n_symptoms && !(slice_eq(i->symptoms[at].model, s->model) &&
                                   slice_eq(i->symptoms[at].credential, s->credential) &&
                                   slice_eq(i->symptoms[at].region, s->region))) {
        at++;
    }
    return at;
}

/* Whether the symptom at @at is long over, while another keeps the incident open. Its return is a
 * new outage, of which that incident would tell nobody. */
static bool incident_is_past(const struct fsm *f, const struct incident *i, size_t at)
{
    const int64_t until_ms = i->symptoms[at].until_ms;

    return until_ms != 0 && f->s.now_ms - until_ms >= INCIDENT_JOIN_MS && incident_until_ms(i) == 0;
}

bool incident_find(const struct fsm *f, struct slice provider, const struct incident_symptom *s,
                   struct incident *ret, size_t *ret_at)
{
    size_t n = 0;

    for (struct incident i = {0}; incident_next_of(f, provider, &i); n++) {
        *ret = i;
        *ret_at = incident_place(&i, s);
        if (*ret_at < i.n_symptoms && !incident_is_past(f, &i, *ret_at)) {
            return true;
        }
    }
    if (n > 0 && ret->n_symptoms == INCIDENT_SYMPTOMS_MAX) {
        *ret_at = *ret_at < ret->n_symptoms ? *ret_at : INCIDENT_SYMPTOMS_MAX - 1;
        if (!incident_is_past(f, ret, *ret_at)) {
            return true;
        }
    }
    return n > 0 &&
           (n >= INCIDENTS_OF_PROVIDER_MAX || f->s.now_ms - ret->grown_ms < INCIDENT_JOIN_MS);
}

bool incident_of_target(const struct fsm *f, struct slice provider, struct slice model,
                        struct incident *ret)
{
    bool is_found = false;

    for (struct incident i = {0}; incident_next_of(f, provider, &i);) {
        for (size_t n = 0; n < i.n_symptoms; n++) {
            const bool is_named = slice_eq(i.symptoms[n].model, model);

            if (is_named && !incident_is_past(f, &i, n)) {
                *ret = i;
                return true;
            }
            if (!is_named && (i.symptoms[n].model.n == 0 || n == INCIDENT_SYMPTOMS_MAX - 1)) {
                *ret = i;
                is_found = true;
            }
        }
    }
    return is_found;
}

int64_t incident_until_ms(const struct incident *i)
{
    int64_t until_ms = 0;

    for (const struct incident_symptom *s = i->symptoms; s < i->symptoms + i->n_symptoms; s++) {
        if (s->until_ms == 0) {
            return 0;
        }
        until_ms = s->until_ms > until_ms ? s->until_ms : until_ms;
    }
    return until_ms;
}

/* --- opening --- */

static uint32_t incident_count_repetitions(const struct fsm *f, struct slice provider)
{
    uint32_t n = 0;

    for (struct incident i = {0}; incident_next_closed(f, &i);) {
        if (slice_eq(i.provider, provider) && i.reason != INCIDENT_DELETED &&
            f->s.now_ms - i.closed_ms < INCIDENT_REPEAT_MS) {
            n = i.n_repetitions + 1;
        }
    }
    return n;
}

uint64_t incident_note(struct fsm *f, struct slice provider, const struct incident_symptom *s)
{
    struct incident_symptom *known;
    struct incident i;
    size_t at;

    if (f->s.level < INCIDENT_LEVEL || !fsm_get(f, KIND_PROVIDER, provider, NULL)) {
        return 0;
    }
    if (!incident_find(f, provider, s, &i, &at)) {
        if (incident_count_open(f) >= INCIDENTS_OPEN_MAX) {
            return 0;
        }
        i = (struct incident){.id = incident_take_id(f),
                              .provider = provider,
                              .n_repetitions = incident_count_repetitions(f, provider)};
        at = 0;
    }
    known = &i.symptoms[at];
    if (at == i.n_symptoms) {
        *known = ++i.n_symptoms < INCIDENT_SYMPTOMS_MAX ? *s : incident_rest;
        known->since_ms = s->since_ms < f->s.now_ms ? s->since_ms : f->s.now_ms;
        i.grown_ms = f->s.now_ms;
    }
    known->causes |= s->causes;
    known->is_confirmed = s->is_confirmed || (known->is_confirmed && known->until_ms == 0);
    known->until_ms = 0;
    incident_put(f, &i);
    return i.id;
}

/* --- events --- */

static void incident_emit(struct fsm *f, const struct incident *i, enum event_what what)
{
    struct jsonw_object o;

    incident_write(i, jsonw_begin(&o));
    ledger_event_condition(f, what, i->provider, jsonw_finish(&o, &f->arena));
}

/* Until CORRECTION_INCIDENT_EVENTS, some webhooks hear of such an incident only from its breakers,
 * so it must have one. A failed probe, or one node's failures, can open it without any. */
static bool incident_begins_with_errors(const struct fsm *f, const struct incident *i)
{
    bool has_errors = false;

    for (const struct breaker *b = NULL; (b = breaker_next(f, b)) != NULL;) {
        has_errors |= b->incident == i->id;
    }
    for (size_t n = 0; n < i->n_symptoms && fsm_is_corrected(f, CORRECTION_INCIDENT_EVENTS); n++) {
        has_errors |= (i->symptoms[n].causes & INCIDENT_BREAKER_CAUSES) != 0;
    }
    return has_errors;
}

static void incident_announce(struct fsm *f, struct incident *i)
{
    if (!i->is_announced) {
        i->is_announced = true;
        i->began_with_errors = incident_begins_with_errors(f, i);
        incident_emit(f, i, EVENT_INCIDENT_OPENED);
    }
}

/* --- ending --- */

static void incident_end_symptom(const struct fsm *f, struct incident_symptom *s, int64_t at_ms)
{
    if (s->until_ms == 0) {
        s->until_ms =
            at_ms >= s->since_ms && at_ms > 0 && at_ms < f->s.now_ms ? at_ms : f->s.now_ms;
    }
}

static void incident_close(struct fsm *f, struct incident *i, enum incident_reason reason)
{
    incident_announce(f, i);
    for (size_t n = 0; n < i->n_symptoms; n++) {
        incident_end_symptom(f, &i->symptoms[n], f->s.now_ms);
    }
    i->reason = reason;
    i->closed_ms = f->s.now_ms;
    incident_emit(f, i, EVENT_INCIDENT_CLOSED);
}

void incident_drop_provider(struct fsm *f, struct slice provider)
{
    for (struct incident i = {0}; incident_next_of(f, provider, &i);) {
        incident_close(f, &i, INCIDENT_DELETED);
        incident_put(f, &i);
    }
}

/* --- commands --- */

static void incident_divert(struct incident *i, const struct incident_destination *d)
{
    size_t at = 0;

    while (at < i->n_destinations && !slice_eq(i->destinations[at].target, d->target)) {
        at++;
    }
    if (at < i->n_destinations) {
        i->destinations[at].n_requests += d->n_requests;
    } else if (at < INCIDENT_DESTINATIONS_MAX) {
        i->destinations[i->n_destinations++] = *d;
    }
}

static void incident_change(struct fsm *f, struct incident *i, const struct incident_cmd *c)
{
    if (c->op == INCIDENT_OP_END) {
        const size_t at = incident_place(i, &c->symptom);

        if (at < i->n_symptoms) {
            incident_end_symptom(f, &i->symptoms[at], c->symptom.until_ms);
        }
    } else if (c->op == INCIDENT_OP_DIVERT) {
        incident_divert(i, &c->destination);
    } else if (c->op == INCIDENT_OP_ANNOUNCE) {
        incident_announce(f, i);
    } else if (incident_until_ms(i) != 0) {
        incident_close(f, i, c->reason);
    }
    incident_put(f, i);
}

void incident_apply(struct fsm *f, struct slice bytes)
{
    struct incident_cmd c;
    struct incident i;

    if (incident_cmd_read(bytes, &c) != 0) {
        return;
    }
    i.id = c.id - 1;
    if (c.op == INCIDENT_OP_SYMPTOM) {
        (void)incident_note(f, c.provider, &c.symptom);
    } else if (!incident_next_of(f, c.provider, &i) || i.id != c.id) {
        return;
    } else if (c.op == INCIDENT_OP_UNCOUNTED) {
        incident_uncounted_apply(f, &i, &c.uncounted);
    } else {
        incident_change(f, &i, &c);
    }
}
