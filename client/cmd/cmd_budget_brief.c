#include "client/cmd/cmd_budget_brief.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "client/cli.h"

#define BRIEF_COLUMNS 80
#define BRIEF_GAP     2

enum brief_column { BRIEF_NAME, BRIEF_SPENT, BRIEF_LIMIT, BRIEF_USED, BRIEF_STATUS, BRIEF_N_ };

struct brief_row {
    const char *cells[BRIEF_N_];
    const char *notes; /* Whole lines. */
};

static double brief_number(yyjson_val *status, const char *key)
{
    return strtod(cli_text(status, key, "0"), NULL);
}

static const char *brief_format(struct arena *a, yyjson_val *status, double v)
{
    const bool is_usd = strcmp(cli_text(status, "unit", ""), "usd") == 0;
    const char *sign = is_usd ? "$" : "", *scale = "MBT";

    if (v >= 1e6) {
        for (v /= 1e6; v >= 1000 && scale[1] != 0; scale++) {
            v /= 1000;
        }
        return arena_printf(a, "%s%.4g%c", sign, v, *scale);
    }
    if (!is_usd) {
        return arena_printf(a, "%.0f", v);
    }
    if (v > 0 && v < 0.01) { /* A first request costs less than a cent. */
        return v < 1e-6 ? "<$0.000001" : arena_printf(a, "$%.6f", v);
    }
    return arena_printf(a, "$%.2f", v);
}

static const char *brief_amount(struct arena *a, yyjson_val *status, const char *key)
{
    return yyjson_obj_get(status, key) != NULL ? brief_format(a, status, brief_number(status, key))
                                               : "-";
}

static const char *brief_limit(struct arena *a, yyjson_val *status)
{
    static const char rolling[] = "rolling ";
    const char *unit = cli_text(status, "unit", ""), *window = cli_text(status, "window", "");
    char *text =
        arena_printf(a, "%s%s%s", brief_amount(a, status, "limit"),
                     strcmp(unit, "usd") == 0 ? "" : " ", strcmp(unit, "usd") == 0 ? "" : unit);

    for (char *at = text; (at = strchr(at, '_')) != NULL;) {
        *at = ' ';
    }
    if (strncmp(window, rolling, strlen(rolling)) == 0) {
        return arena_printf(a, "%s in %s", text, window + strlen(rolling));
    }
    return strcmp(window, "once") == 0 ? arena_printf(a, "%s in all", text)
                                       : arena_printf(a, "%s/%s", text, window);
}

/* Returns how far away the time in @key is, or NULL if there is none. */
static const char *brief_wait(struct arena *a, yyjson_val *status, const char *key, int64_t now_ms)
{
    long long minutes;
    int64_t at_ms;

    if (civil_parse_any(cli_text(status, key, ""), &at_ms) != 0) {
        return NULL;
    }
    minutes = at_ms > now_ms ? (at_ms - now_ms + 59999) / 60000 : 1;
    if (minutes < 100) {
        return arena_printf(a, "%lld min", minutes);
    }
    return minutes < 48 * 60 ? arena_printf(a, "%lld hours", (minutes + 30) / 60)
                             : arena_printf(a, "%lld days", (minutes + 720) / 1440);
}

static const char *brief_status(struct arena *a, yyjson_val *status, int64_t now_ms)
{
    const char *ends = brief_wait(a, status, "exhausted_at", now_ms);
    const char *resets = brief_wait(a, status, "resets_at", now_ms);
    const bool is_hard = strcmp(cli_text(status, "mode", "hard"), "hard") == 0;
    const bool is_spent = strtod(cli_text(status, "left", "1"), NULL) <= 0;

    if (yyjson_is_true(yyjson_obj_get(status, "refusing")) ||
        (is_hard && is_spent && !yyjson_is_false(yyjson_obj_get(status, "refusing")))) {
        return "refusing requests";
    }
    if (is_hard && is_spent) {
        return "borrowing";
    }
    if (is_hard && yyjson_obj_get(status, "each") != NULL &&
        yyjson_obj_get(status, "left") == NULL) {
        return arena_printf(a, "for each %s", cli_text(status, "each", ""));
    }
    if (!is_hard) {
        return brief_number(status, "overrun") > 0 ? "over, not enforced" : "not enforced";
    }
    if (ends != NULL) {
        return arena_printf(a, "empty in ~%s", ends);
    }
    /* A rolling window frees its spending bit by bit. */
    return resets != NULL && strncmp(cli_text(status, "window", ""), "rolling", 7) != 0
               ? arena_printf(a, "resets in %s", resets)
               : "ok";
}

/* A budget that has simply been spent needs no explanation. */
static const char *brief_refusal(yyjson_val *status)
{
    static const char *const notes[][2] = {
        {"reserved", "  Requests wait or fail, because calls in flight have reserved the money.\n"},
        {"doubt", "  Doubt leaves too little for a request. 'budget resolve --doubt' frees it.\n"},
        {"presumed", "  A lost node's leases leave too little. 'cluster settle' frees them.\n"}};

    for (size_t i = 0; i < ARRAY_LEN(notes); i++) {
        if (strcmp(cli_text(status, "refusing_reason", ""), notes[i][0]) == 0) {
            return notes[i][1];
        }
    }
    return "";
}

/* Says where the limit comes from, and what a pool adds to it. */
static const char *brief_sources(struct arena *a, yyjson_val *status)
{
    const double granted = brief_number(status, "granted");
    yyjson_val *borrow = yyjson_obj_get(status, "borrow");
    const char *notes = "";

    if (brief_number(status, "carry") > 0) {
        notes = arena_printf(a, "  The limit includes %s that was carried over.\n",
                             brief_amount(a, status, "carry"));
    }
    if (granted != 0) {
        notes = arena_printf(a, "%s  Grants and transfers have %s the limit by %s.\n", notes,
                             granted > 0 ? "raised" : "lowered",
                             brief_format(a, status, granted > 0 ? granted : -granted));
    }
    if (brief_number(borrow, "borrowed") > 0) {
        notes = arena_printf(a, "%s  %s of it is borrowed from %s.\n", notes,
                             brief_format(a, status, brief_number(borrow, "borrowed")),
                             cli_text(borrow, "from", ""));
    }
    if (brief_number(borrow, "available") > 0 && brief_number(status, "used_percent") >= 80) {
        notes = arena_printf(a, "%s  It can still borrow %s.\n", notes,
                             brief_format(a, status, brief_number(borrow, "available")));
    }
    return notes;
}

static const char *brief_notes(struct arena *a, yyjson_val *status, int64_t now_ms)
{
    const char *overridden = brief_wait(a, status, "override_until", now_ms);
    const char *notes = arena_printf(a, "%s%s", brief_refusal(status), brief_sources(a, status));
    yyjson_val *forecast = yyjson_obj_get(status, "forecast");

    if (overridden != NULL) {
        notes = arena_printf(a, "%s  The limit is overridden, and returns to %s in %s.\n", notes,
                             brief_amount(a, status, "stated_limit"), overridden);
    }
    if (brief_number(status, "set_aside") > 0) {
        notes = arena_printf(a, "%s  %s of it is set aside for child keys, and not spent yet.\n",
                             notes, brief_amount(a, status, "set_aside"));
    }
    if (brief_number(status, "doubt") > 0) {
        notes = arena_printf(a, "%s  %s of it is doubt, which providers may not have billed.\n",
                             notes, brief_amount(a, status, "doubt"));
    }
    if (brief_number(status, "ignored_doubt") > 0) {
        notes = arena_printf(a, "%s  %s of doubt is not counted, under lost_calls: estimate.\n",
                             notes, brief_amount(a, status, "ignored_doubt"));
    }
    if (brief_number(status, "presumed") > 0) {
        notes = arena_printf(
            a, "%s  Another %s counts as spent, because a node that held it is gone.\n", notes,
            brief_amount(a, status, "presumed"));
    }
    if (brief_number(forecast, "rise_per_hour") > 0 && brief_number(status, "left") > 0) {
        notes = arena_printf(a, "%s  Spending has risen to about %s an hour.\n", notes,
                             brief_format(a, status, brief_number(forecast, "rise_per_hour")));
    }
    if (brief_number(forecast, "estimated_total") > 0 && brief_number(status, "left") > 0) {
        notes = arena_printf(a, "%s  It needs an estimated %s in this window.\n", notes,
                             brief_format(a, status, brief_number(forecast, "estimated_total")));
    }
    return notes;
}

static struct brief_row brief_row(struct arena *a, yyjson_val *status, int64_t now_ms)
{
    const double used = brief_number(status, "used_percent");

    return (struct brief_row){{cli_text(status, "name", ""), brief_amount(a, status, "spent"),
                               brief_limit(a, status),
                               yyjson_obj_get(status, "used_percent") == NULL ? ""
                               : used > 999 ? ">999%"
                                            : arena_printf(a, "%.0f%%", used),
                               brief_status(a, status, now_ms)},
                              brief_notes(a, status, now_ms)};
}

void cmd_budget_brief_cells(struct jsonw *w, yyjson_val *budget, struct arena *a)
{
    const bool is_soft = strcmp(cli_text(budget, "mode", "hard"), "hard") != 0;
    const char *each = cli_text(budget, "each", NULL), *status = is_soft ? "not enforced" : "";
    const char *limit = yyjson_obj_get(budget, "limit") != NULL ? brief_limit(a, budget) : "hidden";

    limit = yyjson_is_true(yyjson_obj_get(budget, "prepaid")) ? "prepaid" : limit;
    if (yyjson_obj_get(budget, "left") != NULL) {
        jsonw_kstr(w, "$spent", brief_amount(a, budget, "spent"));
        jsonw_kstr(w, "$left", brief_amount(a, budget, "left"));
        status = brief_status(a, budget, clock_wall_ms(clock_system()));
    } else if (yyjson_is_true(yyjson_obj_get(budget, "refusing"))) {
        status = "refusing requests";
    } else if (each != NULL) {
        limit = arena_printf(a, "%s per %s", limit, each);
    }
    if (yyjson_obj_get(budget, "override_until") != NULL) {
        limit = arena_printf(a, "%s until %s", limit, cli_text(budget, "override_until", ""));
    }
    jsonw_kstr(w, "$limit", arena_printf(a, "%s%s", limit, is_soft ? " (soft)" : ""));
    jsonw_kstr(w, "$status", status);
}

/* Stands for all values of a budget with `each`. The most used of them follow it. */
static struct brief_row brief_summary_row(struct arena *a, yyjson_val *summary, int64_t now_ms)
{
    const double n = brief_number(summary, "values");
    const double n_refusing = brief_number(summary, "refusing_values");
    const bool is_prepaid = yyjson_is_true(yyjson_obj_get(summary, "prepaid"));
    const char *status = n_refusing > 0 && !is_prepaid
                             ? arena_printf(a, "%.0f of %.0f refusing", n_refusing, n)
                             : arena_printf(a, "%.0f value%s", n, n == 1 ? "" : "s");

    return (struct brief_row){{arena_printf(a, "%s/*", cli_text(summary, "name", "")),
                               brief_amount(a, summary, "spent"),
                               is_prepaid ? "prepaid" : brief_limit(a, summary), "", status},
                              brief_notes(a, summary, now_ms)};
}

/* A name is never cut, because other commands need it. One that is too long gets its own lines. */
static void brief_add_row(struct buf *out, const struct brief_row *r, const int widths[BRIEF_N_])
{
    const char *name = r->cells[BRIEF_NAME];

    if (strlen(name) > (size_t)widths[BRIEF_NAME]) {
        for (; *name != 0; name += strnlen(name, BRIEF_COLUMNS)) {
            buf_printf(out, "%.*s\n", BRIEF_COLUMNS, name);
        }
    }
    buf_printf(out, "%-*s  %*s  %-*s  %*s  %s\n%s", widths[BRIEF_NAME], name, widths[BRIEF_SPENT],
               r->cells[BRIEF_SPENT], widths[BRIEF_LIMIT], r->cells[BRIEF_LIMIT],
               widths[BRIEF_USED], r->cells[BRIEF_USED], r->cells[BRIEF_STATUS], r->notes);
}

static void brief_measure(const struct brief_row *rows, size_t n, int widths[BRIEF_N_])
{
    int room = BRIEF_COLUMNS;

    for (int column = BRIEF_N_ - 1; column >= 0; column--) {
        widths[column] = 0;
        for (size_t i = 0; i < n; i++) {
            const int width = (int)strlen(rows[i].cells[column]);
            if (width > widths[column] && (column != BRIEF_NAME || width <= room)) {
                widths[column] = width;
            }
        }
        room -= widths[column] + BRIEF_GAP;
    }
}

void cmd_budget_brief(struct buf *out, yyjson_val *statuses, int64_t now_ms)
{
    int widths[BRIEF_N_];
    struct brief_row *rows;
    yyjson_val *status;
    struct arena a;
    size_t i, n, room = 1, n_rows = 0;
    bool has_more = false;

    if (yyjson_arr_size(statuses) == 0) {
        buf_add_str(out, "There are no budgets.\n");
        return;
    }
    arena_init(&a, NULL);
    yyjson_arr_foreach(statuses, i, n, status)
    {
        room += 1 + yyjson_arr_size(yyjson_obj_get(status, "items"));
    }
    rows = arena_alloc(&a, room * sizeof *rows);
    rows[n_rows++] = (struct brief_row){{"BUDGET", "SPENT", "LIMIT", "USED", "STATUS"}, ""};
    yyjson_arr_foreach(statuses, i, n, status)
    {
        yyjson_val *values = yyjson_obj_get(status, "items");

        rows[n_rows++] = (values != NULL ? brief_summary_row : brief_row)(&a, status, now_ms);
        for (size_t k = 0; k < yyjson_arr_size(values); k++) {
            rows[n_rows++] = brief_row(&a, yyjson_arr_get(values, k), now_ms);
        }
        has_more = has_more || brief_number(status, "values") > (double)yyjson_arr_size(values);
    }
    brief_measure(rows, n_rows, widths);
    for (i = 0; i < n_rows; i++) {
        brief_add_row(out, &rows[i], widths);
    }
    if (has_more) {
        buf_add_str(out,
                    "\nNAME/* sums up all values, and only some of them follow it. For others, "
                    "run\n'quoratectl budget status NAME/VALUE', or 'quoratectl budget status "
                    "--all'.\n");
    }
    arena_deinit(&a);
}
