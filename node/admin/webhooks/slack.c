/* Names and groups can hold users' text. The message therefore turns formatting off and escapes
 * the three control characters, so that it cannot mention a channel or disguise a link. */
#include "node/admin/webhooks/slack.h"

#include "base/check.h"
#include "base/json.h"
#include "base/spec/field.h"
#include "node/admin/webhooks/price_event.h"

#define SLACK_TEXT_BYTES_MAX 40000 /* Slack truncates a longer text. */

static void slack_escape(struct slice text, struct buf *out)
{
    for (size_t i = 0; i < text.n; i++) {
        const char c = text.p[i];
        const char *entity = c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : NULL;
        buf_add_slice(out, entity != NULL ? slice_str(entity) : slice_of(text.p + i, 1));
    }
}

/* Appends @pattern, with the event's member in place of each {name}. */
static void slack_fill(const char *pattern, yyjson_val *event, struct buf *out)
{
    struct slice rest = slice_str(pattern);

    for (size_t open; (open = slice_find(rest, '{')) < rest.n;) {
        const size_t close = slice_find(rest, '}');
        buf_add(out, rest.p, open);
        slack_escape(field_text(yyjson_obj_getn(event, rest.p + open + 1, close - open - 1)), out);
        rest = slice_of(rest.p + close + 1, rest.n - close - 1);
    }
    buf_add_slice(out, rest);
}

static void slack_alert(yyjson_val *event, bool fires, struct buf *out)
{
    yyjson_val *group = yyjson_obj_get(event, "group"), *key, *value;
    size_t i, n;

    slack_fill(fires ? "Alert {alert} is firing" : "Alert {alert} is resolved", event, out);
    yyjson_obj_foreach(group, i, n, key, value)
    {
        buf_add_str(out, i == 0 ? " for " : ", ");
        slack_escape(json_slice(key), out);
        buf_add_u8(out, '=');
        slack_escape(json_slice(value), out);
    }
    if (yyjson_equals_str(yyjson_obj_get(event, "reason"), "deleted")) {
        buf_add_str(out, ", because it was deleted.");
        return;
    }
    slack_fill(yyjson_is_str(yyjson_obj_get(event, "value")) ? ": {measure} is {value}"
                                                             : ": {measure} has no value",
               event, out);
    slack_fill(" (threshold {above}{below}, count {count}).", event, out);
    if (yyjson_is_true(yyjson_obj_get(event, "partial"))) {
        buf_add_str(out, " Some records could not be read.");
    }
    if (fires && yyjson_obj_get(event, "description") != NULL) {
        slack_fill("\n{description}", event, out);
    }
}

static void slack_breaker(yyjson_val *event, struct buf *out)
{
    const struct slice reason = json_slice(yyjson_obj_get(event, "reason"));
    const bool has_model = yyjson_obj_get(event, "model") != NULL;

    slack_fill(has_model ? "Provider {provider} (model {model})" : "Provider {provider}", event,
               out);
    if (reason.n == 0) {
        buf_add_str(out, has_model ? " is failing" : " is failing its health checks");
    } else if (slice_eq(reason, SLICE("recovered"))) {
        buf_add_str(out, " has recovered");
    } else {
        buf_add_str(out, " is no longer reported as failing");
    }
    if (yyjson_obj_get(event, "region") != NULL) {
        slack_fill(" in region {region}", event, out);
    }
    if (reason.n == 0) {
        buf_add_str(out, ". Requests fail over where possible");
    } else if (slice_eq(reason, SLICE("deleted"))) {
        buf_add_str(out, ", because it was deleted");
    } else if (slice_eq(reason, SLICE("unused"))) {
        buf_add_str(out, ", because nothing has tried it lately");
    }
    buf_add_u8(out, '.');
}

static bool slack_prices(yyjson_val *event, struct buf *out)
{
    struct buf text;
    bool is_known;

    buf_init(&text, SLACK_TEXT_BYTES_MAX);
    is_known = price_event_text(event, &text);
    slack_escape(buf_slice(&text), out);
    buf_deinit(&text);
    return is_known;
}

static void slack_text(yyjson_val *event, struct buf *out)
{
    static const char *const patterns[][2] = {
        {"budget.alert", "Budget {budget} has reached {threshold}%: {spent} of {limit} {unit}."},
        {"budget.soft_exceeded", "Budget {budget} is exceeded: {spent} of {limit} {unit}."},
        {"budget.exhausted", "Budget {budget} is refusing requests: {spent} of {limit} {unit}."},
        {"budget.overrun", "Budget {budget} was overrun by {overrun} {unit}."},
        {"budget.requested",
         "{requester} asks for {amount} {unit} more of budget {budget}: {reason}"},
        {"budget.request_decided", "The request of {requester} for more of budget {budget} was "
                                   "{status} by {decided_by}."},
        {"route.target_rejecting",
         "Route {route}: {fallback} keeps serving requests that {target} rejects ({reason})."},
        {"route.target_changed", "Route {route} now prefers {target} to {previous} ({reason})."},
        {"webhook.test", "This is a test of the webhook {webhook}."},
        {"mcp.tool_changed", "The tool {tool} of MCP server {server} is hidden until its new "
                             "definition is approved."},
    };
    const struct slice type = json_slice(yyjson_obj_get(event, "type"));

    if (slice_eq(type, SLICE("budget.overrun")) && yyjson_obj_get(event, "margin") != NULL) {
        slack_fill("A response of {provider}/{model} cost {overrun} {unit} more than was reserved "
                   "from budget {budget}. Requests for this model now reserve a margin.",
                   event, out);
        return;
    }
    if (slice_eq(type, SLICE("credit.low"))) {
        slack_fill(yyjson_obj_get(event, "customer") != NULL
                       ? "Customer {customer} has {balance} USD of credit left in budget {budget}."
                       : "Budget {budget} has {balance} USD of credit left.",
                   event, out);
        if (yyjson_obj_get(event, "refused") != NULL) {
            buf_add_str(out, " That was too little for a request.");
        }
        return;
    }
    for (size_t i = 0; i < ARRAY_LEN(patterns); i++) {
        if (slice_eq(type, slice_str(patterns[i][0]))) {
            slack_fill(patterns[i][1], event, out);
            if (yyjson_obj_get(event, "doubt") != NULL) {
                slack_fill(" That includes {doubt} {unit} of doubt.", event, out);
            }
            return;
        }
    }
    if (slice_starts(type, SLICE("alert."))) {
        slack_alert(event, slice_eq(type, SLICE("alert.firing")), out);
    } else if (slice_starts(type, SLICE("breaker."))) {
        slack_breaker(event, out);
    } else if (!slack_prices(event, out)) {
        slack_fill("Event {id}: {type}.", event, out);
    }
}

void slack_message(struct slice event, struct buf *out)
{
    yyjson_doc *doc = NULL;
    struct buf text;
    struct jsonw w;

    buf_init(&text, SLACK_TEXT_BYTES_MAX);
    (void)json_parse_raw_numbers(event, &doc, NULL);
    slack_text(yyjson_doc_get_root(doc), &text);
    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_kslice(&w, "text", buf_slice(&text));
    jsonw_key(&w, "mrkdwn");
    jsonw_bool(&w, false);
    jsonw_key(&w, "unfurl_links");
    jsonw_bool(&w, false);
    jsonw_obj_end(&w);
    yyjson_doc_free(doc);
    buf_deinit(&text);
}
