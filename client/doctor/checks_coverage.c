/* What budgets, limits and guardrails miss. That may be intended, so it is only information. */
#include "client/cli.h"
#include "client/doctor/checks_internal.h"
#include "client/doctor/unpriced.h"

#define CHECKS_IDLE_SHOWN 5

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
