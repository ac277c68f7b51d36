#include "client/preview/forecast.h"

#include <string.h>

#include "base/wording/rounded.h"
#include "client/cli.h"
#include "client/output.h"
#include "client/terminal.h"

#define FORECAST_SUBJECT_COLUMNS 24
#define FORECAST_WARNED_GROUPS   5

struct forecast {
    struct buf out;
    bool is_markdown;
    const char *item; /* What starts a line of a list. */
    const char *endpoint;
};

static i128 forecast_figure(yyjson_val *obj, const char *path, int decimals)
{
    yyjson_val *v = table_at(obj, path);
    const struct slice text =
        yyjson_is_raw(v) ? slice_of(yyjson_get_raw(v), yyjson_get_len(v)) : json_slice(v);
    i128 figure;

    return text.n > 0 && amount_parse_number(text, decimals, &figure) == 0 ? figure : 0;
}

uint64_t forecast_count(yyjson_val *obj, const char *path)
{
    return (uint64_t)forecast_figure(obj, path, 0);
}

i128 forecast_pusd(yyjson_val *obj, const char *path)
{
    return forecast_figure(obj, path, 12);
}

uint64_t forecast_replayed(yyjson_val *report)
{
    return forecast_count(report, "present.served") + forecast_count(report, "present.refused");
}

static struct forecast_cost forecast_cost_at(yyjson_val *obj, const char *was, const char *low,
                                             const char *high)
{
    return (struct forecast_cost){forecast_pusd(obj, was), forecast_pusd(obj, low),
                                  forecast_pusd(obj, high)};
}

struct forecast_cost forecast_total(yyjson_val *report)
{
    return forecast_cost_at(report, "present.usd", "proposed.usd_low", "proposed.usd_high");
}

static void forecast_add_grouped(struct buf *out, const char *number)
{
    for (size_t left = strspn(number, "0123456789"); left > 0; left--) {
        buf_printf(out, "%c%s", *number++, left > 1 && left % 3 == 1 ? "," : "");
    }
    buf_add_str(out, number);
}

void forecast_add_count(struct buf *out, uint64_t n, const char *noun)
{
    char text[AMOUNT_TEXT_BYTES];

    forecast_add_grouped(out, amount_text(n, 0, text));
    buf_printf(out, " %s%s", noun, n == 1 ? "" : "s");
}

static void forecast_add_percent(struct buf *out, i128 part, i128 whole)
{
    const i128 permille = (1000 * part + whole / 2) / i128_max(whole, 1);
    char text[AMOUNT_TEXT_BYTES];

    buf_printf(out, "%s%%", permille == 0 ? "under 0.1" : amount_text(permille, 1, text));
}

void forecast_add_cost(struct buf *out, struct forecast_cost cost)
{
    const i128 change = i128_max(cost.high - cost.was, cost.was - cost.high);
    char low[AMOUNT_TEXT_BYTES], text[AMOUNT_TEXT_BYTES];
    const char *from = rounded_usd(cost.low, low), *to = rounded_usd(cost.high, text);
    const bool is_range = strcmp(from, to) != 0;

    if (is_range) {
        forecast_add_grouped(out, from);
        buf_add_str(out, " to ");
    }
    forecast_add_grouped(out, to);
    if (change == 0 && !is_range) {
        buf_add_str(out, " USD, as before");
        return;
    }
    buf_add_str(out, " USD instead of ");
    forecast_add_grouped(out, rounded_usd(cost.was, text));
    if (cost.was > 0 && 1000 * change >= cost.was) {
        buf_printf(out, " (%s%c", is_range ? "at worst " : "", cost.high > cost.was ? '+' : '-');
        forecast_add_percent(out, change, cost.was);
        buf_add_u8(out, ')');
    }
}

bool forecast_add_unknown(struct buf *out, const char *before, yyjson_val *report)
{
    yyjson_val *reason;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(report, "unknown"), i, n, reason)
    {
        buf_printf(out, "%s%s", i == 0 ? before : "; ", cli_text(reason, "message", ""));
    }
    return n > 0;
}

/* Appends at least @n backticks, and more than @text has in a row. */
static void forecast_add_fence(struct buf *out, struct slice text, size_t n)
{
    for (size_t i = 0, run = 0; i < text.n; i++) {
        run = text.p[i] == '`' ? run + 1 : 0;
        n += run >= n;
    }
    for (; n > 0; n--) {
        buf_add_u8(out, '`');
    }
}

/* Clients choose the names of models. In a code span, none becomes markup, a link or a mention. */
static void forecast_add_name(struct forecast *f, const char *before, yyjson_val *name)
{
    const struct slice text = json_slice(name);

    buf_add_str(&f->out, before);
    if (text.n == 0) {
        buf_add_str(&f->out, "(hidden)");
    } else if (f->is_markdown) {
        const char *padding = slice_find(text, '`') < text.n ? " " : "";
        forecast_add_fence(&f->out, text, 1);
        buf_add_str(&f->out, padding);
        table_add_cell(&f->out, name);
        buf_add_str(&f->out, padding);
        forecast_add_fence(&f->out, text, 1);
    } else {
        table_add_cell(&f->out, name);
    }
}

/* Appends "a, b" after @before. The list may be only the first of @total names. */
static void forecast_add_list(struct forecast *f, const char *before, yyjson_val *names,
                              uint64_t total)
{
    yyjson_val *name;
    size_t i, n;

    yyjson_arr_foreach(names, i, n, name)
    {
        forecast_add_name(f, i == 0 ? before : ", ", name);
    }
    buf_add_str(&f->out, n > 0 && total > n ? ", ..." : "");
}

static void forecast_add_names(struct forecast *f, yyjson_val *names, uint64_t total)
{
    forecast_add_list(f, " (", names, total);
    buf_add_str(&f->out, yyjson_arr_size(names) > 0 ? ")" : "");
}

static void forecast_add_time(struct buf *out, const char *before, const char *rfc3339)
{
    if (strlen(rfc3339) >= sizeof "2027-01-15T14:10") {
        buf_printf(out, "%s%.10s %.5s UTC", before, rfc3339, rfc3339 + sizeof "2027-01-15");
    }
}

static void forecast_add_subject(struct forecast *f, const char *kind, yyjson_val *name)
{
    const size_t column = f->out.n + FORECAST_SUBJECT_COLUMNS;

    buf_printf(&f->out, "%s%s", f->item, kind);
    if (name != NULL) {
        forecast_add_name(f, " ", name);
    }
    if (f->is_markdown) {
        buf_add_str(&f->out, ": ");
    } else {
        buf_printf(&f->out, "%*s  ", f->out.n < column ? (int)(column - f->out.n) : 0, "");
    }
}

static void forecast_add_unpriced(struct buf *out, uint64_t n)
{
    if (n > 0) {
        buf_add_str(out, ", without the unknown cost of ");
        forecast_add_count(out, n, "request");
    }
}

/* A difference in where requests go, or in what they cost. */
static void forecast_add_spending(struct forecast *f, yyjson_val *d, const char *about)
{
    const uint64_t n = forecast_count(d, "requests"), unpriced = forecast_count(d, "unpriced");

    forecast_add_count(&f->out, n, "request");
    if (yyjson_equals_str(yyjson_obj_get(d, "effect"), "moved")) {
        buf_add_str(&f->out, " (");
        forecast_add_percent(&f->out, n, forecast_count(d, "of"));
        forecast_add_name(f, ") would move to ", yyjson_obj_get(d, "to"));
    } else {
        buf_add_str(&f->out, " would be repriced");
    }
    if (unpriced == n) {
        buf_add_str(&f->out, "; a price is missing, so the costs cannot be compared");
        return;
    }
    buf_printf(&f->out, "; %s", about);
    forecast_add_cost(&f->out,
                      forecast_cost_at(d, "present_usd", "proposed_usd_low", "proposed_usd_high"));
    forecast_add_unpriced(&f->out, unpriced);
}

static void forecast_add_keys(struct forecast *f, yyjson_val *group)
{
    buf_add_str(&f->out, " of ");
    forecast_add_count(&f->out, forecast_count(group, "keys"), "key");
    forecast_add_names(f, yyjson_obj_get(group, "key_names"), forecast_count(group, "keys"));
}

static void forecast_add_link(struct forecast *f, yyjson_val *group)
{
    const char *scheme_end = strstr(f->endpoint, "://"), *at = strrchr(f->endpoint, '@');
    const char *authority = scheme_end != NULL ? scheme_end + 3 : f->endpoint;
    struct slice host = slice_str(at != NULL ? at + 1 : authority); /* Never print a password. */

    host.n -= slice_ends(host, SLICE("/"));
    buf_printf(&f->out, "%s%.*s%.*s/ui/#/requests?since=", scheme_end != NULL ? "" : "http://",
               (int)(authority - f->endpoint), f->endpoint, SLICE_FMT(host));
    http_add_query(&f->out, cli_text(group, "first", ""));
    buf_add_str(&f->out, "&filter=");
    http_add_query(&f->out, cli_text(group, "filter", ""));
}

/* Appends the lines below a finding: its users and, with @links, where their requests are. */
static void forecast_add_affected(struct forecast *f, yyjson_val *group, bool links)
{
    const uint64_t users = forecast_count(group, "users");

    if (users > 0) {
        buf_printf(&f->out, "  %sAffects ", f->item);
        forecast_add_count(&f->out, users, "user");
        forecast_add_names(f, yyjson_obj_get(group, "user_names"), users);
        buf_add_u8(&f->out, '\n');
    }
    if (links && *cli_text(group, "filter", "") != 0) {
        buf_add_str(&f->out, f->is_markdown ? "  * [Their requests](" : "  Their requests: ");
        forecast_add_link(f, group);
        buf_add_str(&f->out, f->is_markdown ? ")\n" : "\n");
    }
}

static void forecast_add_access(struct forecast *f, yyjson_val *d, bool is_refused)
{
    if (strcmp(cli_text(d, "kind", ""), "key") == 0) {
        forecast_add_name(f, is_refused ? "loses " : "gains ", yyjson_obj_get(d, "model"));
        buf_add_str(&f->out, ", which it requested ");
        forecast_add_count(&f->out, forecast_count(d, "requests"), "time");
    } else {
        buf_add_str(&f->out, is_refused ? "would fail " : "would no longer fail ");
        forecast_add_count(&f->out, forecast_count(d, "requests"), "request");
        forecast_add_keys(f, d);
        forecast_add_name(f, " for ", yyjson_obj_get(d, "model"));
    }
    forecast_add_name(f, ": ", yyjson_obj_get(d, "code"));
}

static void forecast_add_difference(struct forecast *f, yyjson_val *d)
{
    const char *effect = cli_text(d, "effect", "");
    const char *about = yyjson_is_true(yyjson_obj_get(d, "estimate")) ? "about " : "";
    const char *cause = cli_text(d, "cause", "");
    const bool is_refused = strcmp(effect, "refused") == 0;
    const bool is_shortened = strcmp(effect, "shortened") == 0;

    forecast_add_subject(f, cli_text(d, "kind", ""), yyjson_obj_get(d, "name"));
    if (strcmp(effect, "moved") == 0 || strcmp(effect, "repriced") == 0) {
        forecast_add_spending(f, d, about);
    } else if (strcmp(cause, "access") == 0) {
        forecast_add_access(f, d, is_refused);
    } else {
        buf_printf(&f->out, "would have %s %s",
                   strcmp(effect, "exceeded") == 0 ? "been exceeded by" : effect, about);
        forecast_add_count(&f->out, forecast_count(d, "requests"),
                           is_shortened ? "response" : "more request");
        forecast_add_keys(f, d);
        forecast_add_time(&f->out, ", first on ", cli_text(d, "first", ""));
    }
    buf_add_u8(&f->out, '\n');
    if (is_refused && strcmp(cause, "limit") == 0) {
        buf_printf(&f->out, "  %sClients that retry may be delayed instead, which saves nothing\n",
                   f->item);
    } else if (is_refused && strcmp(cause, "budget") == 0 &&
               strcmp(cli_text(d, "code", ""), "budget_exceeded") != 0) {
        buf_printf(&f->out, "  %sTheir cost has no known bound, so a higher limit does not help\n",
                   f->item);
    }
    forecast_add_affected(f, d, is_refused || is_shortened || f->is_markdown);
}

static void forecast_add_differences(struct forecast *f, yyjson_val *report)
{
    const uint64_t more = forecast_count(report, "more_differences");
    const bool has_unknown =
        forecast_add_unknown(&f->out, "The effect is partly unknown: ", report);
    yyjson_val *d;
    size_t i, n;

    buf_add_str(&f->out, has_unknown ? ".\n\n" : "");
    yyjson_arr_foreach(yyjson_obj_get(report, "running_out"), i, n, d)
    {
        forecast_add_subject(f, "budget", yyjson_obj_get(d, "name"));
        forecast_add_time(&f->out, "would run out on about ", cli_text(d, "exhausted_at", ""));
        if (forecast_count(d, "accounts") > 1) {
            buf_add_str(&f->out, ", for the first of ");
            forecast_add_count(&f->out, forecast_count(d, "accounts"), "value");
        }
        buf_add_str(&f->out, i + 1 < n ? "\n" : "\n\n");
    }
    yyjson_arr_foreach(yyjson_obj_get(report, "differences"), i, n, d)
    {
        forecast_add_difference(f, d);
    }
    if (n == 0) {
        buf_add_str(&f->out, has_unknown ? "What could be judged stays the same.\n"
                                         : "No difference for any of the replayed requests.\n");
        return;
    }
    if (more > 0) {
        buf_printf(&f->out, "%sand ", f->item);
        forecast_add_count(&f->out, more, "more difference");
        buf_add_u8(&f->out, '\n');
    }
    forecast_add_subject(f, "total", NULL);
    forecast_add_count(&f->out, forecast_count(report, "newly_refused"), "request");
    if (forecast_count(report, "proposed.unpriced") > forecast_count(report, "present.unpriced")) {
        buf_add_str(&f->out, " newly refused; the cost is unknown, because a price is missing\n");
        return;
    }
    buf_add_str(&f->out, " newly refused; about ");
    forecast_add_cost(&f->out, forecast_total(report));
    forecast_add_unpriced(&f->out, forecast_count(report, "present.unpriced"));
    buf_add_u8(&f->out, '\n');
}

static void forecast_add_coverage(struct buf *out, yyjson_val *report)
{
    buf_add_str(out, "\nReplayed ");
    forecast_add_count(out, forecast_replayed(report), "request");
    forecast_add_time(out, " from ", cli_text(report, "since", ""));
    forecast_add_time(out, " to ", cli_text(report, "until", ""));
    buf_add_str(out, ". The records cover ");
    forecast_add_percent(out, forecast_pusd(report, "coverage.share"), PUSD_PER_USD);
    buf_add_str(out, " of that period.\n"
                     "Costs compare replays with and without the change, not your past bill.\n");
}

static void forecast_add_message(struct forecast *f, yyjson_val *v)
{
    for (const char *p = cli_text(v, "message", ""); *p != 0; p++) {
        const bool is_markup = f->is_markdown && strchr("\\`*_[]<>&~$", *p) != NULL;
        buf_printf(&f->out, "%s%c", is_markup ? "\\" : "", *p == '\n' ? ' ' : *p);
    }
    buf_add_u8(&f->out, '\n');
}

static void forecast_add_caveats(struct forecast *f, yyjson_val *report)
{
    yyjson_val *v;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(report, "not_judged"), i, n, v)
    {
        buf_printf(&f->out, "%sNot judged: %s", f->item, cli_text(v, "kind", ""));
        forecast_add_name(f, " ", yyjson_obj_get(v, "name"));
        forecast_add_names(f, yyjson_obj_get(v, "fields"), 0);
        buf_add_u8(&f->out, '\n');
    }
    yyjson_arr_foreach(yyjson_obj_get(report, "unknown_requests"), i, n, v)
    {
        buf_printf(&f->out, "%sNot judged: ", f->item);
        forecast_add_count(&f->out, forecast_count(v, "requests"), "request");
        forecast_add_keys(f, v);
        buf_add_str(&f->out, ". ");
        forecast_add_message(f, v);
        forecast_add_affected(f, v, true);
    }
    yyjson_arr_foreach(yyjson_obj_get(report, "notes"), i, n, v)
    {
        buf_add_str(&f->out, i == 0 ? "\nAssumptions and limits:\n* " : "* ");
        forecast_add_message(f, v);
    }
}

/* "No difference" must not be read as a test of a route that nobody has asked for. */
static void forecast_add_new_routes(struct forecast *f, yyjson_val *resources)
{
    yyjson_val *v;
    size_t i, n;

    yyjson_arr_foreach(resources, i, n, v)
    {
        if (yyjson_equals_str(yyjson_obj_get(v, "kind"), "route") &&
            yyjson_is_null(yyjson_obj_get(v, "was"))) {
            forecast_add_name(f, "The new route ", yyjson_obj_get(v, "name"));
            buf_add_str(
                &f->out,
                " moved no request. To preview it, give it a name that clients send now.\n");
        }
    }
}

void forecast_print(yyjson_val *result, struct slice diff, bool is_markdown, const char *endpoint)
{
    struct forecast f = {
        .is_markdown = is_markdown, .item = is_markdown ? "* " : "", .endpoint = endpoint};
    yyjson_val *report = yyjson_obj_get(result, "replay"), *check;
    const char *bold = is_markdown ? "**" : "";
    size_t i, n;

    buf_init(&f.out, OUTPUT_BYTES_MAX);
    if (is_markdown) {
        buf_add_str(&f.out, "### Forecast of this change\n\n");
        forecast_add_fence(&f.out, diff, 3);
        buf_printf(&f.out, "text\n%.*s", SLICE_FMT(diff));
        forecast_add_fence(&f.out, diff, 3);
        buf_add_str(&f.out, "\n\n");
    } else {
        buf_printf(&f.out, "%.*s\n", SLICE_FMT(diff));
    }
    if (forecast_replayed(report) == 0) {
        buf_add_str(&f.out, "The effect is unknown: the period has no requests to replay.\n");
    } else {
        forecast_add_differences(&f, report);
        if (yyjson_arr_size(yyjson_obj_get(report, "differences")) == 0) {
            forecast_add_new_routes(&f, yyjson_obj_get(result, "resources"));
        }
        forecast_add_coverage(&f.out, report);
    }
    forecast_add_caveats(&f, report);
    yyjson_arr_foreach(yyjson_obj_get(result, "checks"), i, n, check)
    {
        buf_printf(&f.out, "%s%sCheck of %s %s:%s %s.\n", i == 0 || is_markdown ? "\n" : "", bold,
                   cli_text(check, "name", ""), cli_text(check, "result", ""), bold,
                   cli_text(check, "message", ""));
    }
    terminal_printf("%.*s", SLICE_FMT(buf_slice(&f.out)));
    buf_deinit(&f.out);
}

void forecast_warn(yyjson_val *report)
{
    uint64_t left = forecast_count(report, "newly_refused");
    struct forecast f = {.item = ""};
    yyjson_val *d;
    size_t i, n;

    buf_init(&f.out, OUTPUT_BYTES_MAX);
    buf_add_str(&f.out, "quoratectl: warning: this change would have refused ");
    forecast_add_count(&f.out, left, "request");
    buf_add_str(&f.out, " in a sample of ");
    forecast_add_count(&f.out, forecast_replayed(report), "request");
    forecast_add_time(&f.out, " since ", cli_text(yyjson_obj_get(report, "coverage"), "first", ""));
    buf_add_str(&f.out, ":\n");
    yyjson_arr_foreach(yyjson_obj_get(report, "differences"), i, n, d)
    {
        const uint64_t teams = forecast_count(d, "teams"), requests = forecast_count(d, "requests");

        if (i == FORECAST_WARNED_GROUPS || strcmp(cli_text(d, "effect", ""), "refused") != 0) {
            break;
        }
        forecast_add_list(&f, teams > 1 ? "  teams " : "  team ", yyjson_obj_get(d, "team_names"),
                          teams);
        buf_add_str(&f.out, ": ");
        forecast_add_count(&f.out, requests, "request");
        forecast_add_keys(&f, d);
        forecast_add_list(&f, " for ", yyjson_obj_get(d, "model_names"),
                          forecast_count(d, "models"));
        forecast_add_name(&f, ": ", yyjson_obj_get(d, "code"));
        if (strcmp(cli_text(d, "cause", ""), "access") != 0) {
            buf_printf(&f.out, ", by the %s", cli_text(d, "kind", ""));
            forecast_add_name(&f, " ", yyjson_obj_get(d, "name"));
        }
        buf_add_u8(&f.out, '\n');
        left -= MIN(left, requests);
    }
    if (left > 0) {
        buf_add_str(&f.out, "  and ");
        forecast_add_count(&f.out, left, "more request");
        buf_add_str(&f.out, "; 'quoratectl requests --errors' lists refusals as they happen\n");
    }
    terminal_eprintf("%.*s", SLICE_FMT(buf_slice(&f.out)));
    buf_deinit(&f.out);
}
