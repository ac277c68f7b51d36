#include "node/admin/webhooks/incident_event.h"

#include <ctype.h>

#include "base/check.h"
#include "base/money.h"
#include "base/spec/field.h"
#include "node/admin/webhooks/condition.h"

#define INCIDENT_NAMED_MAX 3 /* Symptoms that the text names. */

static struct slice incident_member(yyjson_val *obj, const char *key)
{
    return json_slice(yyjson_obj_get(obj, key));
}

static void incident_words_member(yyjson_val *obj, const char *key, const char *before,
                                  struct buf *out)
{
    if (incident_member(obj, key).n > 0) {
        buf_add_str(out, before);
        buf_add_slice(out, incident_member(obj, key));
    }
}

/* Writes "2027-01-04T10:20:30.123Z" as "2027-01-04 10:20:30 UTC". */
static void incident_words_time(yyjson_val *obj, const char *key, const char *before,
                                struct buf *out)
{
    const struct slice t = incident_member(obj, key);

    if (t.n >= 19) {
        buf_printf(out, "%s%.10s %.8s UTC", before, t.p, t.p + 11);
    }
}

static void incident_words_symptom(yyjson_val *symptom, struct buf *out)
{
    static const char *const causes[][2] = {{"errors", "errors"},
                                            {"health_check", "failed health checks"},
                                            {"cut", "broken connections"},
                                            {"rate_limited", "rate limiting (429)"},
                                            {"empty", "empty responses"},
                                            {"slow", "very slow responses"},
                                            {"hanging", "requests that hang"},
                                            {"stalled", "stalled streams"},
                                            {"silent", "no response"},
                                            {"quota", "exhausted funds"},
                                            {"credential", "failed authorization"}};

    for (size_t i = 0; i < ARRAY_LEN(causes); i++) {
        if (slice_eq(incident_member(symptom, "cause"), slice_str(causes[i][0]))) {
            buf_add_str(out, causes[i][1]);
        }
    }
    if (slice_eq(incident_member(symptom, "model"), SLICE("*"))) {
        buf_add_str(out, " for further models");
    } else {
        incident_words_member(symptom, "model", " for ", out);
    }
    incident_words_member(symptom, "credential", " with credential ", out);
    incident_words_member(symptom, "region", " in region ", out);
}

static void incident_words_traffic(yyjson_val *incident, bool has_counts, struct buf *out)
{
    const bool is_over = yyjson_obj_get(incident, "until") != NULL;
    yyjson_val *diverted = yyjson_obj_get(incident, "diverted"), *item;
    size_t i, n;

    if (yyjson_arr_size(diverted) > 0) {
        buf_add_str(out, is_over ? " Traffic went to " : " Traffic goes to ");
    } else if (yyjson_obj_get(incident, "credential") != NULL) {
        buf_add_str(out, is_over ? " Traffic went" : " Traffic goes");
        buf_add_str(out, " to the provider's other credentials, if it has any");
    } else {
        buf_add_str(out, is_over ? " No traffic was" : " So far, no traffic has been");
        buf_add_str(out, " diverted to another target");
    }
    yyjson_arr_foreach(diverted, i, n, item)
    {
        const struct slice count = field_text(yyjson_obj_get(item, "requests"));

        incident_words_member(item, "target", i > 0 ? ", " : "", out);
        if (is_over || has_counts) {
            buf_printf(out, " (%.*s request%s)", SLICE_FMT(count),
                       slice_eq(count, SLICE("1")) ? "" : "s");
        }
    }
    buf_add_u8(out, '.');
}

static const char *incident_words_state(yyjson_val *incident)
{
    const struct slice reason = incident_member(incident, "reason");

    if (reason.n == 0 && yyjson_obj_get(incident, "until") == NULL) {
        return " has an incident: ";
    }
    if (reason.n == 0) {
        return slice_eq(incident_member(incident, "state"), SLICE("open"))
                   ? " has served no request since an incident: "
                   : " is recovering from an incident: ";
    }
    if (slice_eq(reason, SLICE("recovered"))) {
        return " has recovered from an incident: ";
    }
    return slice_eq(reason, SLICE("deleted")) ? " was deleted, which ends its incident: "
                                              : " is unused, which ends its incident: ";
}

static void incident_words_affected(yyjson_val *incident, struct buf *out)
{
    yyjson_val *affected = yyjson_obj_get(incident, "affected"), *item;
    size_t i, n;

    yyjson_arr_foreach(affected, i, n, item)
    {
        if (i == INCIDENT_NAMED_MAX) {
            buf_printf(out, " and %zu more", n - i);
            break;
        }
        buf_add_str(out, i > 0 ? ", " : "");
        incident_words_symptom(item, out);
    }
}

void incident_event_describe(yyjson_val *incident, struct buf *out)
{
    const size_t start = out->n;

    incident_words_affected(incident, out);
    buf_add_u8(out, '.');
    if (start < out->n) {
        out->p[start] = (char)toupper((unsigned char)out->p[start]);
    }
    incident_words_traffic(incident, true, out);
    if (slice_eq(incident_member(incident, "state"), SLICE("open")) &&
        yyjson_obj_get(incident, "until") != NULL) {
        buf_add_str(out, " No request has succeeded since.");
    }
}

void incident_event_text(yyjson_val *incident, struct buf *out)
{
    incident_words_member(incident, "provider", "Provider ", out);
    buf_add_str(out, incident_words_state(incident));
    incident_words_affected(incident, out);
    incident_words_time(incident, "since",
                        yyjson_obj_get(incident, "until") != NULL ? ", from " : ", since ", out);
    incident_words_time(incident, "until", " to ", out);
    buf_add_u8(out, '.');
    incident_words_traffic(incident, false, out);
}

bool incident_event_covers(uint32_t events, const struct event_view *e)
{
    const enum event_what other =
        e->what == EVENT_BREAKER_OPENED ? EVENT_INCIDENT_OPENED : EVENT_INCIDENT_CLOSED;

    return (e->what == EVENT_BREAKER_OPENED || e->what == EVENT_BREAKER_CLOSED) &&
           (events >> (other - 1) & 1) != 0 && !condition_has(e->details, "incident", SLICE(""));
}
