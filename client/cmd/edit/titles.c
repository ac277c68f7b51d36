#include "client/cmd/edit/titles.h"

#include <stdio.h>
#include <string.h>

#define TITLES_LIST_BYTES 1000

static bool titles_has(yyjson_val *spec, const char *title)
{
    bool has = yyjson_equals_str(yyjson_obj_get(spec, "title"), title);
    yyjson_val *alias;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(spec, "aliases"), i, n, alias)
    {
        has = has || yyjson_equals_str(alias, title);
    }
    return has;
}

/* Any failure but 404 is left for the command's own call to report. */
static bool titles_is_unknown(struct cli *cli, const char *kind, const char *name)
{
    return cli_peek(cli, cli_path(cli, "/admin/v1/%ss/%s", kind, name), NULL) == 404;
}

int titles_resolve(struct cli *cli, const char *kind, const char **name, struct titles_name *ret)
{
    const bool is_prompt = strcmp(kind, "prompt") == 0;
    yyjson_val *all = NULL, *one;
    size_t i, n, n_found = 0;
    yyjson_val *doc = NULL;
    struct buf *names = owned_buf(cli, TITLES_LIST_BYTES);
    int rc;

    if ((!is_prompt && strcmp(kind, "dataset") != 0) || !titles_is_unknown(cli, kind, *name)) {
        return CLI_OK;
    }
    rc = cli_list(cli, is_prompt ? "/admin/v1/prompts" : "/admin/v1/datasets", &doc, &all);
    yyjson_arr_foreach(rc == CLI_OK ? all : NULL, i, n, one)
    {
        yyjson_val *spec = yyjson_obj_get(one, "spec");

        if (titles_has(spec, *name)) {
            (void)snprintf(ret->text, sizeof ret->text, "%s", cli_text(one, "name", ""));
            buf_printf(names, "%s%s (team %s)", n_found++ > 0 ? ", " : "", ret->text,
                       cli_text(spec, "team", "none"));
        }
    }
    if (n_found > 1) {
        rc = cli_fail(CLI_REFUSED, "several %ss are called %s; use one of these names: %.*s", kind,
                      *name, SLICE_FMT(buf_slice(names)));
    } else if (n_found == 1) {
        *name = ret->text;
    }
    return rc;
}
