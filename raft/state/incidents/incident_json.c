#include "base/clock.h"
#include "base/jsonw.h"
#include "base/money.h"
#include "raft/state/incidents/incident.h"

static const char *const incident_causes[INCIDENT_CAUSE_N_] = {
    [INCIDENT_ERRORS] = "errors",
    [INCIDENT_CHECK] = "health_check",
    [INCIDENT_CUT] = "cut",
    [INCIDENT_RATE_LIMITED] = "rate_limited",
    [INCIDENT_EMPTY] = "empty",
    [INCIDENT_SLOW] = "slow",
    [INCIDENT_HANGING] = "hanging",
    [INCIDENT_STALLED] = "stalled",
    [INCIDENT_SILENT] = "silent",
    [INCIDENT_QUOTA] = "quota",
    [INCIDENT_CREDENTIAL] = "credential"};

static void incident_write_cause(uint32_t causes, struct jsonw *w)
{
    jsonw_kstr(w, "cause", incident_causes[31 - __builtin_clz(causes)]);
}

static void incident_write_time(const char *key, int64_t ms, struct jsonw *w)
{
    char text[CIVIL_TEXT_BYTES];

    if (ms != 0) {
        civil_text(ms, text);
        jsonw_kstr(w, key, text);
    }
}

static void incident_write_subject(const struct incident_symptom *s, struct jsonw *w)
{
    if (s->model.n > 0) {
        jsonw_kslice(w, "model", s->model);
    }
    if (s->credential.n > 0) {
        jsonw_kslice(w, "credential", s->credential);
    }
    if (s->region.n > 0) {
        jsonw_kslice(w, "region", s->region);
    }
}

static void incident_write_lists(const struct incident *i, struct jsonw *w)
{
    jsonw_karr(w, "affected");
    for (const struct incident_symptom *s = i->symptoms; s < i->symptoms + i->n_symptoms; s++) {
        jsonw_obj(w);
        incident_write_subject(s, w);
        incident_write_cause(s->causes, w);
        jsonw_kbool(w, "confirmed", s->is_confirmed);
        incident_write_time("since", s->since_ms, w);
        incident_write_time("until", s->until_ms, w);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
    jsonw_karr(w, "diverted");
    for (size_t n = 0; n < i->n_destinations; n++) {
        jsonw_obj(w);
        jsonw_kslice(w, "target", i->destinations[n].target);
        jsonw_ku64(w, "requests", i->destinations[n].n_requests);
        jsonw_obj_end(w);
    }
    jsonw_arr_end(w);
}

static void incident_write_uncounted(const struct incident *i, struct jsonw *w)
{
    char usd[AMOUNT_TEXT_BYTES];

    if (i->uncounted.n_calls > 0) {
        jsonw_kstr(w, "uncounted_usd", amount_text(i->uncounted.amount, 12, usd));
        jsonw_ki64(w, "uncounted_calls", i->uncounted.n_calls);
    }
    if (i->uncounted.n_calls > 0 || i->n_budgets > 0) { /* Otherwise no budget was lenient. */
        incident_write_time("late_usage_at", i->late_ms, w);
    }
}

void incident_write(const struct incident *i, struct jsonw *w)
{
    static const char *const reasons[] = {[INCIDENT_RECOVERED] = "recovered",
                                          [INCIDENT_UNUSED] = "unused",
                                          [INCIDENT_DELETED] = "deleted"};
    int64_t since_ms = INT64_MAX;
    char digits[SLICE_U64_BYTES];
    uint32_t causes = 0;

    for (const struct incident_symptom *s = i->symptoms; s < i->symptoms + i->n_symptoms; s++) {
        causes |= s->causes;
        since_ms = s->since_ms < since_ms ? s->since_ms : since_ms;
    }
    jsonw_kslice(w, "incident", slice_u64(i->id, digits));
    incident_write_subject(&i->symptoms[0], w);
    incident_write_cause(causes, w);
    jsonw_kbool(w, "began_with_errors", i->began_with_errors);
    incident_write_time("since", since_ms, w);
    incident_write_time("until", incident_until_ms(i), w);
    if (i->reason != INCIDENT_OPEN) {
        jsonw_kstr(w, "reason", reasons[i->reason]);
    }
    incident_write_uncounted(i, w);
    incident_write_lists(i, w);
}
