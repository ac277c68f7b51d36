#include "node/admin/webhooks/event.h"

#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/json.h"
#include "base/wording/cure.h"
#include "node/admin/webhooks/condition.h"

const char *event_type(const struct event_view *e)
{
    static const char *const names[] = {[EVENT_ALERT] = "budget.alert",
                                        [EVENT_SOFT_EXCEEDED] = "budget.soft_exceeded",
                                        [EVENT_OVERRUN] = "budget.overrun",
                                        [EVENT_EXHAUSTED] = "budget.exhausted",
                                        [EVENT_RUNNING_OUT] = "budget.running_out",
                                        [EVENT_DOUBT] = "budget.doubt",
                                        [EVENT_CREDIT_LOW] = "credit.low",
                                        [EVENT_FIRING] = "alert.firing",
                                        [EVENT_RESOLVED] = "alert.resolved",
                                        [EVENT_TOOL_CHANGED] = "mcp.tool_changed",
                                        [EVENT_BUDGET_REQUESTED] = "budget.requested",
                                        [EVENT_BUDGET_DECIDED] = "budget.request_decided",
                                        [EVENT_BREAKER_OPENED] = "breaker.opened",
                                        [EVENT_BREAKER_CLOSED] = "breaker.closed",
                                        [EVENT_INCIDENT_OPENED] = "incident.opened",
                                        [EVENT_INCIDENT_CLOSED] = "incident.closed",
                                        [EVENT_TARGET_CHANGED] = "route.target_changed",
                                        [EVENT_TARGET_REJECTING] = "route.target_rejecting",
                                        [EVENT_PRICE_CHANGED] = "price.changed",
                                        [EVENT_PRICE_UNKNOWN] = "price.unknown",
                                        [EVENT_KEY_EXPIRING] = "key.expiring",
                                        [EVENT_PRICE_HELD] = "price.held",
                                        [EVENT_MODEL_RETIRING] = "model.retiring"};

    ASSERT(e->what < ARRAY_LEN(names));
    return names[e->what];
}

static void event_amount(struct jsonw *w, const char *key, i128 v, enum unit u)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, amount_text(v, unit_decimals(u), text));
}

static const char *event_subject(enum event_what what)
{
    if (what == EVENT_FIRING || what == EVENT_RESOLVED) {
        return "alert";
    }
    if (what == EVENT_BREAKER_OPENED || what == EVENT_BREAKER_CLOSED ||
        what == EVENT_INCIDENT_OPENED || what == EVENT_INCIDENT_CLOSED ||
        what == EVENT_PRICE_UNKNOWN) {
        return "provider";
    }
    if (what == EVENT_TARGET_CHANGED || what == EVENT_TARGET_REJECTING) {
        return "route";
    }
    if (what == EVENT_KEY_EXPIRING) {
        return "key";
    }
    return what == EVENT_TOOL_CHANGED ? "server" : "budget";
}

/* These texts are not stored, so that a later release can change them. */
static void event_doubt_advice(const struct event_view *e, struct jsonw *w)
{
    yyjson_doc *doc = yyjson_read(e->details.p, e->details.n, 0);
    const char *node = yyjson_get_str(yyjson_obj_get(yyjson_doc_get_root(doc), "node"));
    const struct slice all = json_slice(yyjson_obj_get(yyjson_doc_get_root(doc), "stands_for"));
    struct arena a;

    arena_init(&a, NULL);
    if (e->budget.n > 0) {
        jsonw_kstr(
            w, "effect",
            condition_has(e->details, "output_limits", SLICE("lowered"))
                ? "While doubt exceeds a sixth of what is left, output limits are lowered for ten "
                  "minutes after each lost call."
                : "Output limits do not change.");
    }
    jsonw_kstr(w, "command",
               node != NULL
                   ? arena_printf(&a, "quoratectl cluster settle %s --spent none",
                                  cure_quote(&a, slice_str(node)))
                   : arena_printf(&a, "quoratectl budget resolve --doubt %s --reason outage",
                                  cure_quote(&a, all.n > 0 ? all : e->budget)));
    yyjson_doc_free(doc);
    arena_deinit(&a);
}

void event_json(const struct event_view *e, struct jsonw *w)
{
    char text[CIVIL_TEXT_BYTES];

    jsonw_obj(w);
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)e->no);
    jsonw_kstr(w, "id", text);
    jsonw_kstr(w, "type", event_type(e));
    civil_text(e->t_ms, text);
    jsonw_kstr(w, "at", text);
    if (e->what >= EVENT_CONDITION_FIRST) {
        if (e->budget.n > 0) {
            jsonw_kslice(w, event_subject(e->what), e->budget);
        }
        condition_write_details(e->details, w);
        if (e->what == EVENT_DOUBT) {
            event_doubt_advice(e, w);
        }
        jsonw_obj_end(w);
        return;
    }
    jsonw_kslice(w, "budget", e->budget);
    jsonw_kstr(w, "unit", unit_name(e->unit));
    jsonw_kstr(w, "mode", spec_mode_name(e->mode));
    if (e->what == EVENT_ALERT) {
        jsonw_ku64(w, "threshold", e->percent);
    }
    event_amount(w, e->what == EVENT_OVERRUN ? "overrun" : "spent", e->amount, e->unit);
    event_amount(w, "limit", e->limit, e->unit);
    jsonw_key(w, "window_ends_at");
    if (e->ends_at_ms > 0 && e->ends_at_ms != INT64_MAX) {
        civil_text(e->ends_at_ms, text);
        jsonw_str(w, text);
    } else {
        jsonw_null(w);
    }
    if (e->details.n > 0) {
        condition_write_details(e->details, w);
    }
    jsonw_obj_end(w);
}
