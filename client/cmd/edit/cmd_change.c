/* Commands that patch a single field of a resource.
 *
 * cache purge sets a route's `cache.purged` to the current time, which invalidates the cached
 * responses on every node. prompt label maps a prompt's labels to its versions. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/jsonw.h"
#include "client/cmd/cmd.h"
#include "client/cmd/edit/titles.h"
#include "client/terminal.h"

#define CHANGE_BYTES_MAX 4096

static int change_purge(struct cli *cli, const char *route)
{
    const size_t mark = owned_mark(cli);
    yyjson_val *doc = NULL;
    const char *path = cli_path(cli, "/admin/v1/routes/%s", route);
    struct buf *body = owned_buf(cli, CHANGE_BYTES_MAX);
    struct jsonw w;
    int rc;

    jsonw_init_obj(&w, body);
    jsonw_kobj(&w, "cache");
    jsonw_ki64(&w, "purged", clock_wall_ms(clock_system()));
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    rc = cli_call(cli, "PATCH", path, body, &doc);
    if (rc == CLI_OK) {
        terminal_printf("route %s: purged\n", route);
        cli_warn(doc);
    }
    owned_release(cli, mark);
    return rc;
}

int cmd_cache_purge(struct cli *cli)
{
    yyjson_val *doc = NULL, *items = NULL, *item;
    size_t i, n;
    const char *only = cli->args.n_words > 0 ? cli->args.words[0] : NULL;
    bool found = false;
    int rc = cli_list(cli, "/admin/v1/routes", &doc, &items);

    yyjson_arr_foreach(items, i, n, item)
    {
        const char *name = cli_text(item, "name", "");
        bool selected = only == NULL || strcmp(only, name) == 0;
        bool has_cache = yyjson_obj_get(yyjson_obj_get(item, "spec"), "cache") != NULL;
        found = found || selected;
        if (rc == CLI_OK && selected && has_cache) {
            rc = change_purge(cli, name);
        } else if (rc == CLI_OK && selected && only != NULL) {
            rc = cli_fail(CLI_REFUSED, "route %s has no response cache to purge", name);
        }
    }
    if (rc == CLI_OK && only != NULL && !found) {
        rc = cli_fail(CLI_REFUSED, "route %s not found; 'quoratectl get routes' lists the routes",
                      only);
    }
    return rc;
}

/* --- prompt label --- */

static const struct table_column change_columns[] = {{"label", "LABEL", false},
                                                     {"version", "VERSION", true}};

/* Writes the patch for "production=3". "production=" removes the label. */
static int change_label(const char *word, struct jsonw *w)
{
    struct slice all = slice_str(word), label, no;
    size_t at = slice_find(all, '=');
    uint64_t v;

    label = slice_of(all.p, at);
    no = at < all.n ? slice_of(all.p + at + 1, all.n - at - 1) : SLICE("x");
    if (label.n == 0 || (no.n > 0 && scan_u64(no, INT64_MAX, &v) != 0)) {
        return cli_fail(
            CLI_USAGE,
            "%s: expected LABEL=VERSION, such as production=3, or LABEL= to remove the label",
            word);
    }
    jsonw_key_slice(w, label);
    if (no.n > 0) {
        jsonw_u64(w, v);
    } else {
        jsonw_null(w);
    }
    return CLI_OK;
}

static int change_labels(struct cli *cli, struct buf *out)
{
    struct jsonw w;
    int rc = CLI_OK;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_key(&w, "labels");
    jsonw_obj(&w);
    for (unsigned i = 1; i < cli->args.n_words && rc == CLI_OK; i++) {
        rc = change_label(cli->args.words[i], &w);
    }
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    return rc;
}

static void change_show(struct cli *cli, yyjson_val *prompt)
{
    yyjson_val *labels = yyjson_obj_get(yyjson_obj_get(prompt, "spec"), "labels"), *key, *value;
    yyjson_val *rows = NULL;
    struct jsonw w;
    struct buf *b = owned_buf(cli, CLI_PATH_BYTES_MAX + (64u << 10));
    size_t i, n;

    jsonw_init(&w, b);
    jsonw_arr(&w);
    yyjson_obj_foreach(labels, i, n, key, value)
    {
        jsonw_obj(&w);
        jsonw_kslice(&w, "label", json_slice(key));
        jsonw_key(&w, "version");
        cli_add_json(b, value);
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    rows = owned_parse(cli, buf_slice(b));
    if (rows != NULL) {
        cli_show(cli, rows, change_columns, ARRAY_LEN(change_columns));
    }
}

int cmd_prompt_label(struct cli *cli)
{
    const char *name = cli->args.words[0];
    bool changes = cli->args.n_words > 1;
    struct titles_name found;
    yyjson_val *doc = NULL;
    const char *path;
    struct buf *body = owned_buf(cli, CHANGE_BYTES_MAX);
    int rc = titles_resolve(cli, "prompt", &name, &found);

    if (rc != CLI_OK) {
        return rc;
    }
    path = cli_path(cli, "/admin/v1/prompts/%s", name);
    rc = path == NULL ? cli_fail(CLI_USAGE, "the name is too long") : change_labels(cli, body);
    if (rc == CLI_OK && changes) {
        rc = cli_call(cli, "PATCH", path, body, &doc);
        cli_warn(doc);
    }
    rc = rc != CLI_OK ? rc : cli_get(cli, path, &doc);
    if (rc == CLI_OK) {
        change_show(cli, doc);
    }
    return rc;
}
