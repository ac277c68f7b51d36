/* What budgets, limits and guardrails miss. That may be intended, so it is only information. */
#include "client/cli.h"
#include "client/doctor/checks_internal.h"

#define CHECKS_IDLE_SHOWN 5

void checks_coverage(struct checks *c, yyjson_val *cluster)
{
    size_t i, n, n_idle = 0;
    yyjson_val *item;
    struct buf idle;

    (void)cluster;
    buf_init(&idle, CLI_PATH_BYTES_MAX);
    yyjson_arr_foreach(yyjson_obj_get(c->facts, "coverage"), i, n, item)
    {
        const char *kind = cli_text(item, "kind", "?"), *name = cli_text(item, "name", "?");

        if (checks_is(item, "state", "unmatched") || checks_is(item, "state", "partial")) {
            checks_report(c, CHECKS_INFO, "The %s %s, since %s: %s", kind, name,
                          cli_text(item, "since", "?"), cli_text(item, "message", ""));
        } else if (checks_is(item, "state", "idle") && n_idle++ < CHECKS_IDLE_SHOWN) {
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
