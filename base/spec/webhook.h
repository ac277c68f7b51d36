#ifndef BASE_SPEC_WEBHOOK_H_
#define BASE_SPEC_WEBHOOK_H_

#include "base/spec/secret.h"

#define SPEC_EVENTS_ALL       UINT32_MAX
#define SPEC_EVENTS_ALERTS    (3u << 4) /* alert.firing and alert.resolved */
#define SPEC_EVENTS_BREAKERS  (3u << 9)
#define SPEC_EVENTS_INCIDENTS (3u << 19)
#define SPEC_EVENTS_BUDGETS   (15u | 3u << 7 | 1u << 14 | 1u << 17 | 1u << 22) /* And credit.low */
#define SPEC_EVENTS_KEYS      (1u << 21)                                       /* key.expiring */
enum webhook_format { WEBHOOK_JSON, WEBHOOK_SLACK, WEBHOOK_OTLP, WEBHOOK_TEAMS, WEBHOOK_PAGERDUTY };
struct spec_webhook {
    struct slice url;
    struct spec_secret secret; /* Sealed. */
    struct slice ca;           /* PEM file of each node; "" system store. */
    bool allow_private;
    uint32_t events; /* Bit 0: EVENT_ALERT, and so on. */
    bool audit;      /* It gets the entries of the audit log. */
    bool usage;      /* It gets the usage of each request. */
    enum webhook_format format;
    struct slice names; /* Patterns, separated by commas; "" for all. */
    struct slice team;
};

static inline bool webhook_has_secret_url(enum webhook_format format)
{
    return format == WEBHOOK_SLACK || format == WEBHOOK_TEAMS;
}

#ifdef SPEC_TABLES
#define WEBHOOK_AUDIT_PLACE 16 /* In WEBHOOK_EVENTS. */
#define WEBHOOK_USAGE_PLACE 24

static void webhook_read_events(struct field_reader *r, const struct field_at *at,
                                const struct field *f, yyjson_val *v, void *to)
{
    struct spec_webhook *w = to;
    yyjson_val *item;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) == 0) {
        field_refuse(r, at, f, v);
        return;
    }
    yyjson_arr_foreach(v, i, n, item)
    {
        int bit = 0;
        if (!yyjson_is_str(item) || !field_scalar(f->item, json_slice(item), r->arena, &bit)) {
            field_refuse(r, at, f, v);
            return;
        }
        if (yyjson_equals_str(item, "audit")) {
            w->audit = true;
        } else if (yyjson_equals_str(item, "usage")) {
            w->usage = true;
        } else { /* Those two words have no event, so those after them are ahead. */
            w->events |= 1u << (bit - (bit > WEBHOOK_AUDIT_PLACE) - (bit > WEBHOOK_USAGE_PLACE));
        }
    }
}

static void webhook_check(struct field_reader *r, const struct field_at *at, yyjson_val *obj,
                          void *to)
{
    struct field_at secret = {at, "secret", 0};
    struct spec_webhook *w = to;
    const bool is_generic = w->format == WEBHOOK_JSON || w->format == WEBHOOK_OTLP;

    if (yyjson_obj_get(obj, "events") == NULL) {
        w->audit = w->format == WEBHOOK_OTLP;
        w->events = w->audit ? 0 : SPEC_EVENTS_ALL;
        if (w->team.n > 0) {
            w->events &=
                SPEC_EVENTS_ALERTS |
                (w->format == WEBHOOK_PAGERDUTY ? 0 : SPEC_EVENTS_BUDGETS | SPEC_EVENTS_KEYS);
        } else if (w->format == WEBHOOK_PAGERDUTY) { /* Only these incidents end by themselves. */
            w->events = SPEC_EVENTS_ALERTS | SPEC_EVENTS_BREAKERS | SPEC_EVENTS_INCIDENTS;
        }
    }
    if (w->secret.from != SPEC_SECRET_SEALED &&
        (w->format != WEBHOOK_OTLP || w->secret.from != SPEC_SECRET_NONE)) {
        field_fail(r, &secret, "expected {\"value\": ...} with %s",
                   w->format == WEBHOOK_PAGERDUTY ? "the integration key"
                                                  : "the secret that signs events");
    } else if (webhook_has_secret_url(w->format) && w->url.n > 0) {
        field_fail(r, &(struct field_at){at, "url", 0},
                   "the URL of a %s webhook is a credential: give it as secret, not as url",
                   w->format == WEBHOOK_SLACK ? "Slack" : "Teams");
    } else if (is_generic && w->url.n == 0) {
        field_fail(r, &(struct field_at){at, "url", 0}, "expected the URL that receives events");
    } else if (w->usage && (w->format != WEBHOOK_JSON || w->names.n > 0)) {
        field_fail(r, &(struct field_at){at, "events", 0},
                   "usage needs the format json, and no names; `team` selects one team's");
    } else if (w->format == WEBHOOK_OTLP && w->events != 0) {
        field_fail(r, &(struct field_at){at, "events", 0}, "the format otlp carries only audit");
    } else if (w->audit && (!is_generic || w->names.n > 0)) {
        field_fail(r, &(struct field_at){at, "events", 0},
                   "audit sends the whole log, so it needs the format json or otlp, and no names");
    } else if (w->team.n > 0 &&
               (w->audit || (w->events & ~(SPEC_EVENTS_ALERTS | SPEC_EVENTS_BUDGETS |
                                           SPEC_EVENTS_KEYS)) != 0)) {
        field_fail(r, &(struct field_at){at, "events", 0},
                   "a team's webhook gets only alert.firing, alert.resolved, credit.low and the "
                   "events of budgets");
    }
}

#define WEBHOOK_EVENTS                                                                    \
    "budget.alert budget.soft_exceeded budget.overrun budget.exhausted alert.firing"      \
    " alert.resolved mcp.tool_changed budget.requested budget.request_decided"            \
    " breaker.opened breaker.closed price.changed price.held model.retiring credit.low"   \
    " route.target_changed audit route.target_rejecting budget.running_out price.unknown" \
    " incident.opened incident.closed key.expiring budget.doubt usage"

static const struct field webhook_event = {"", FIELD_WORD, .values = WEBHOOK_EVENTS};

static const struct field webhook_rows[] = {
    {"url", FIELD_URL, FIELD_REQUIRED, FIELD_AT(spec_webhook, url), .unless = "format",
     .doc = "The URL to which events are sent with POST. A Slack or Teams URL is a credential, so "
            "it is stored as secret. For pagerduty, the default is that of its US region."},
    {"secret", FIELD_OBJECT, FIELD_REQUIRED, FIELD_AT(spec_webhook, secret), .table = &secret_table,
     .unless = "format", .values = "{value: ...}, which events are signed with",
     .doc = "The secret with which events are signed, the URL of a Slack or Teams webhook, or "
            "PagerDuty's integration key. For otlp it is optional, and holds headers as "
            "`NAME=VALUE,NAME=VALUE`. It must be given as value."},
    {"format", FIELD_WORD, FIELD_AT(spec_webhook, format),
     .values = "json slack otlp teams pagerduty", .otherwise = "json",
     .doc = "The payload: the event as JSON, a Slack message, audit entries as OTLP logs, a card "
            "for Microsoft Teams, or a PagerDuty event."},
    {"team", FIELD_NAME, FIELD_AT(spec_webhook, team), .of = KIND_TEAM,
     .doc = "Gives the webhook to a team. It then gets only the events of that team's alerts, "
            "budgets, keys and usage, and the team's admins can see and test it."},
    {"names", FIELD_TEXT, FIELD_AT(spec_webhook, names), 4096,
     .doc =
         "Sends only the events of the budgets, alerts, keys, providers and servers with these "
         "names, separated by commas. `*` is a wildcard. Events about prices and retirements then "
         "omit amounts, discounts, custom prices, teams and routes."},
    {"events", FIELD_LIST, .read = webhook_read_events, .item = &webhook_event,
     .values = "a list of: " WEBHOOK_EVENTS,
     .doc = "The event types to send. By default all except audit and usage are sent; with the "
            "format otlp, only audit; with pagerduty, those of alerts and incidents."},
    {"allow_private", FIELD_BOOL, FIELD_AT(spec_webhook, allow_private), .otherwise = "false",
     .doc = "Allows a public host name to resolve to a private address, which SSRF protection "
            "otherwise rejects."},
    {"ca", FIELD_TEXT, FIELD_AT(spec_webhook, ca), .when = "url=!http://",
     .effect = "only for an https url",
     .doc = "A custom CA certificate for verifying the receiver: the path of a file on each node."},
    FIELD_NOT_YET("headers"),
    FIELD_NOT_YET("timeout"),
    MANAGED_BY_ROW,
};
static const struct field_table webhook_table = {
    .doc = "An HTTP endpoint that receives alerts, such as when a budget is nearly exhausted.",
    FIELD_ROWS(webhook_rows),
    .check = webhook_check};
#endif

#endif /* BASE_SPEC_WEBHOOK_H_ */
