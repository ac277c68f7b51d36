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
#include "client/cmd/titles.h"
#include "client/terminal.h"

#define CHANGE_BYTES_MAX 4096

static int change_purge(struct cli *cli, const char *route)
{
    yyjson_doc *doc = NULL;
    struct buf path, body;
    struct jsonw w;
    int rc;

    buf_init(&path, CLI_PATH_BYTES_MAX);
    buf_add_str(&path, "/admin/v1/routes");
    http_add_segment(&path, route);
    buf_add_u8(&path, 0);
    buf_init(&body, CHANGE_BYTES_MAX);
    jsonw_init_obj(&w, &body);
    jsonw_kobj(&w, "cache");
    jsonw_ki64(&w, "purged", clock_wall_ms(clock_system()));
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    rc = path.full ? cli_fail(CLI_USAGE, "the name is too long")
                   : cli_call(cli, "PATCH", path.p, &body, &doc);
    if (rc == CLI_OK) {
        terminal_printf("route %s: purged\n", route);
        cli_warn(yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
    buf_deinit(&body);
    buf_deinit(&path);
    return rc;
}

int cmd_cache_purge(struct cli *cli)
{
    yyjson_doc *doc = NULL;
    yyjson_val *items = NULL, *item;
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
    yyjson_doc_free(doc);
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
    yyjson_doc *rows = NULL;
    struct jsonw w;
    struct buf b;
    size_t i, n;

    buf_init(&b, CLI_PATH_BYTES_MAX + (64u << 10));
    jsonw_init(&w, &b);
    jsonw_arr(&w);
    yyjson_obj_foreach(labels, i, n, key, value)
    {
        jsonw_obj(&w);
        jsonw_kslice(&w, "label", json_slice(key));
        jsonw_key(&w, "version");
        cli_add_json(&b, value);
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    if (json_parse_raw_numbers(buf_slice(&b), &rows, NULL) == 0) {
        cli_show(cli, yyjson_doc_get_root(rows), change_columns, ARRAY_LEN(change_columns));
    }
    yyjson_doc_free(rows);
    buf_deinit(&b);
}

int cmd_prompt_label(struct cli *cli)
{
    const char *name = cli->args.words[0];
    bool changes = cli->args.n_words > 1;
    struct titles_name found;
    yyjson_doc *doc = NULL;
    struct buf path, body;
    int rc = titles_resolve(cli, "prompt", &name, &found);

    if (rc != CLI_OK) {
        return rc;
    }
    buf_init(&path, CLI_PATH_BYTES_MAX);
    buf_add_str(&path, "/admin/v1/prompts");
    http_add_segment(&path, name);
    buf_add_u8(&path, 0);
    buf_init(&body, CHANGE_BYTES_MAX);
    rc = path.full ? cli_fail(CLI_USAGE, "the name is too long") : change_labels(cli, &body);
    if (rc == CLI_OK && changes) {
        rc = cli_call(cli, "PATCH", path.p, &body, &doc);
        cli_warn(yyjson_doc_get_root(doc));
        yyjson_doc_free(doc);
        doc = NULL;
    }
    rc = rc != CLI_OK ? rc : cli_get(cli, path.p, &doc);
    if (rc == CLI_OK) {
        change_show(cli, yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
    buf_deinit(&body);
    buf_deinit(&path);
    return rc;
}
