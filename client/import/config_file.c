/* The rules are LiteLLM's (proxy/common_utils/config_includes.py). Files are read breadth first,
 * and each only once. A later file extends a top-level list, and replaces any other value whole. A
 * path is relative to the file that names it, or else to the first file. */
#include "client/import/config_file.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/strmap.h"
#include "base/yaml.h"

#define CONFIG_FILES_MAX 1000

struct config_files {
    struct cli *cli;
    struct arena *arena;
    const char *names[CONFIG_FILES_MAX];
    size_t n;
    struct strmap seen; /* Their real paths. */
    yyjson_mut_doc *doc;
    yyjson_mut_val *merged;
};

/* A yaml_doc_cb that keeps the first document. */
static int config_on_doc(void *arg, struct slice json, unsigned line, struct errmsg *err)
{
    struct buf *config = arg;

    (void)line;
    (void)err;
    if (config->n == 0) {
        buf_add_slice(config, json);
    }
    return 0;
}

static const char *config_beside(struct config_files *f, const char *file, const char *entry)
{
    const char *slash = strrchr(file, '/');

    return entry[0] == '/' ? entry
           : slash == NULL ? arena_printf(f->arena, "./%s", entry)
                           : arena_printf(f->arena, "%.*s/%s", (int)(slash - file), file, entry);
}

static int config_queue(struct config_files *f, const char *name)
{
    char real[PATH_MAX];

    if (realpath(name, real) != NULL && strmap_put(&f->seen, slice_str(real), f) != NULL) {
        return CLI_OK;
    }
    if (f->n == CONFIG_FILES_MAX) {
        return cli_fail(CLI_REFUSED, "%s includes over %d files", f->names[0], CONFIG_FILES_MAX);
    }
    f->names[f->n++] = name;
    return CLI_OK;
}

static int config_include(struct config_files *f, const char *file, yyjson_val *list)
{
    yyjson_val *entry;
    int rc = CLI_OK;

    for (size_t i = 0; rc == CLI_OK && (!yyjson_is_arr(list) || i < yyjson_arr_size(list)); i++) {
        if (!yyjson_is_str(entry = yyjson_arr_get(list, i))) {
            return cli_fail(CLI_REFUSED, "%s: include: expected a list of file names", file);
        }
        const char *near = config_beside(f, file, yyjson_get_str(entry));
        const char *far = config_beside(f, f->names[0], yyjson_get_str(entry));

        rc = config_queue(f, access(near, F_OK) != 0 && access(far, F_OK) == 0 ? far : near);
    }
    return rc;
}

static void config_merge(struct config_files *f, const char *file, yyjson_val *key, yyjson_val *v)
{
    yyjson_mut_val *was = yyjson_mut_obj_getn(f->merged, yyjson_get_str(key), yyjson_get_len(key));
    yyjson_val *item;
    size_t i, n;

    if (yyjson_mut_is_arr(was) && yyjson_is_arr(v)) {
        yyjson_arr_foreach(v, i, n, item)
        {
            (void)yyjson_mut_arr_append(was, yyjson_val_mut_copy(f->doc, item));
        }
        return;
    }
    if (was != NULL) {
        (void)cli_fail(CLI_OK, "warning: %s replaces the earlier %s as a whole, as in LiteLLM",
                       file, yyjson_get_str(key));
    }
    (void)yyjson_mut_obj_put(f->merged, yyjson_val_mut_copy(f->doc, key),
                             yyjson_val_mut_copy(f->doc, v));
}

static int config_add(struct config_files *f, const char *file)
{
    struct buf *text = owned_buf(f->cli, CLI_FILE_BYTES_MAX),
               *json = owned_buf(f->cli, CLI_FILE_BYTES_MAX);
    struct errmsg err = {{0}};
    yyjson_val *root, *key, *v;
    size_t i, n;
    int rc = cli_read_file(file, CLI_FILE_BYTES_MAX, text);

    if (rc == CLI_OK && yaml_to_json_pyyaml(buf_slice(text), config_on_doc, json, &err) != 0) {
        rc = cli_fail(CLI_REFUSED, "%s: %s", file, err.text);
    }
    if (rc != CLI_OK || json->n == 0) {
        return rc != CLI_OK || file != f->names[0]
                   ? rc
                   : cli_fail(CLI_REFUSED, "%s is empty; name LiteLLM's config.yaml", file);
    }
    if (!yyjson_is_obj(root = owned_parse(f->cli, buf_slice(json)))) {
        return cli_fail(CLI_REFUSED,
                        "%s: this is not a LiteLLM configuration: it has no model_list", file);
    }
    yyjson_obj_foreach(root, i, n, key, v)
    {
        if (yyjson_equals_str(key, "include")) {
            rc = config_include(f, file, v);
        } else {
            config_merge(f, file, key, v);
        }
    }
    return rc;
}

int config_file_read(struct cli *cli, const char *name, struct buf *ret)
{
    struct config_files f = {.cli = cli, .arena = owned_arena(cli), .doc = owned_mut_doc(cli)};
    int rc = config_queue(&f, name);

    f.merged = yyjson_mut_obj(f.doc);
    for (size_t i = 0; rc == CLI_OK && i < f.n; i++) {
        rc = config_add(&f, f.names[i]);
    }
    strmap_deinit(&f.seen);
    cli_add_json(ret, owned_doc(cli, yyjson_mut_val_imut_copy(f.merged, NULL)));
    return rc == CLI_OK && ret->full
               ? cli_fail(CLI_REFUSED, "%s is too large with its included files", name)
               : rc;
}
