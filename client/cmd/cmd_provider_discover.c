/* The provider discover command, which script/server runs at each start. */
#include <stdio.h>
#include <stdlib.h>

#include "base/spec/convert/discover.h"
#include "client/cmd/cmd.h"
#include "client/terminal.h"

#define BODY_BYTES_MAX (4u << 20)

static int discover_create(struct cli *cli, const struct discover_finding *f)
{
    struct buf *body = owned_buf(cli, BODY_BYTES_MAX);
    struct jsonw w;

    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_key(&w, "resources");
    jsonw_arr(&w);
    jsonw_obj(&w);
    jsonw_kstr(&w, "kind", "provider");
    jsonw_kstr(&w, "name", f->name);
    jsonw_key(&w, "spec");
    discover_write_spec(f, &w);
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    return cli_call(cli, "POST", "/admin/v1/apply", body, NULL);
}

static bool provider_is_listed(yyjson_val *providers, const char *name)
{
    yyjson_val *provider;
    size_t i, n;

    yyjson_arr_foreach(providers, i, n, provider)
    {
        if (strcmp(cli_text(provider, "name", ""), name) == 0) {
            return true;
        }
    }
    return false;
}

static int provider_add_all(struct cli *cli, yyjson_val *existing, struct arena *a)
{
    const char *gateways = getenv("QUORATE_GATEWAYS");
    struct discover_finding f;
    bool has_found = false;
    int rc = CLI_OK;

    for (size_t at = 0; discover_next(&at, gateways != NULL ? gateways : "", a, &f);) {
        if (provider_is_listed(existing, f.name)) {
            discover_skip_existing(&f, a);
        } else if (f.skipped == NULL && discover_create(cli, &f) != CLI_OK) {
            f.skipped = "the cluster did not accept the provider";
            rc = CLI_REFUSED;
        }
        terminal_printf("%s\n", discover_report(&f, a));
        has_found = true;
    }
    if (!has_found) {
        terminal_printf(
            "No provider credential, such as OPENAI_API_KEY, is set; no provider was added.\n");
    }
    return rc;
}

int cmd_provider_discover(struct cli *cli)
{
    yyjson_val *doc = NULL, *existing;
    struct arena *arena = owned_arena(cli);
    int rc = cli_list(cli, "/admin/v1/providers", &doc, &existing);

    return rc ? rc : provider_add_all(cli, existing, arena);
}
