/* What budgets, limits and guardrails miss. That may be intended, so it is only information. */
#include <stdlib.h>

#include "base/strmap.h"
#include "client/cli.h"
#include "client/doctor/checks_internal.h"
#include "client/doctor/unpriced.h"

#define CHECKS_IDLE_SHOWN  5
#define CHECKS_NAMES_BYTES 400

static void checks_gaps(struct checks *c, const char *state)
{
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(c->facts, "coverage"), i, n, item)
    {
        if (checks_is(item, "state", state)) {
            checks_report(c, CHECKS_INFO, "The %s %s, since %s: %s", cli_text(item, "kind", "?"),
                          cli_text(item, "name", "?"), cli_text(item, "since", "?"),
                          cli_text(item, "message", ""));
        }
    }
}

static void checks_unpriced(struct checks *c)
{
    struct buf note;

    buf_init(&note, UNPRICED_NOTE_BYTES);
    unpriced_describe(yyjson_obj_get(c->facts, "unpriced"), &note);
    if (note.n > 0) {
        checks_report(c, CHECKS_INFO, "%.*s", SLICE_FMT(buf_slice(&note)));
    }
    buf_deinit(&note);
}

/* The usage is sorted by cost, so the teams that spend most are named. */
void checks_spending(struct checks *c, yyjson_val *cluster)
{
    struct strmap uncapped;
    size_t i, n, n_more = 0;
    yyjson_val *item;
    struct buf names;

    (void)cluster;
    strmap_init(&uncapped);
    buf_init(&names, CLI_PATH_BYTES_MAX);
    yyjson_arr_foreach(yyjson_obj_get(c->facts, "teams"), i, n, item)
    {
        if (!checks_is(yyjson_obj_get(item, "budget"), "mode", "hard")) {
            (void)strmap_put(&uncapped, slice_str(cli_text(item, "name", "")), item);
        }
    }
    yyjson_arr_foreach(table_at(c->facts, "spending.rows"), i, n, item)
    {
        const char *team = cli_text(item, "team", "");

        if (strmap_get(&uncapped, slice_str(team)) == NULL ||
            strtod(cli_text(item, "cost_usd", "0"), NULL) <= 0) {
            continue;
        }
        if (names.n < CHECKS_NAMES_BYTES) {
            buf_printf(&names, "%s%s", names.n > 0 ? ", " : "", team);
        } else {
            n_more++;
        }
    }
    if (n_more > 0) {
        buf_printf(&names, " and %zu more", n_more);
    }
    if (names.n > 0) {
        checks_report(c, CHECKS_INFO,
                      "These teams spent in the last 7 days, and no hard budget covers all their "
                      "requests: %.*s. Set one with 'quoratectl team update NAME --budget "
                      "100usd/month'.",
                      SLICE_FMT(buf_slice(&names)));
    }
    buf_deinit(&names);
    strmap_deinit(&uncapped);
}

void checks_coverage(struct checks *c, yyjson_val *cluster)
{
    size_t i, n, n_idle = 0;
    yyjson_val *item;
    struct buf idle;

    (void)cluster;
    checks_unpriced(c);
    checks_gaps(c, "partial"); /* Many rules of absent users would crowd these out. */
    checks_gaps(c, "unmatched");
    buf_init(&idle, CLI_PATH_BYTES_MAX);
    yyjson_arr_foreach(yyjson_obj_get(c->facts, "coverage"), i, n, item)
    {
        const char *kind = cli_text(item, "kind", "?"), *name = cli_text(item, "name", "?");

        if (checks_is(item, "state", "idle") && n_idle++ < CHECKS_IDLE_SHOWN) {
            buf_printf(&idle, "%s%s %s", n_idle > 1 ? ", " : "", kind, name);
        }
    }
    if (n_idle > CHECKS_IDLE_SHOWN) {
        buf_printf(&idle, " and %zu more", n_idle - CHECKS_IDLE_SHOWN);
    }
    if (n_idle > 0) {
        checks_report(c, CHECKS_OK,
                      "No requests have been counted yet for: %.*s. 'coverage' shows since when.",
                      SLICE_FMT(buf_slice(&idle)));
    }
    buf_deinit(&idle);
}
