#include "client/cmd/update.h"

#include <stdlib.h>
#include <string.h>

#include "base/jsonw.h"
#include "base/mem.h"
#include "client/cmd/cmd_diff.h"
#include "client/output.h"
#include "client/terminal.h"
#include "client/update/patch.h"

#define UPDATE_ATTEMPTS_MAX 100 /* Each lost attempt is another writer's success. */

static const char *update_revision(yyjson_doc *doc)
{
    return cli_text(yyjson_doc_get_root(doc), "revision", "0");
}

static yyjson_val *update_spec(yyjson_doc *item)
{
    return yyjson_obj_get(yyjson_doc_get_root(item), "spec");
}

/* To users, settings and providers' models exist without a resource. A route is created only by
 * naming its first provider first, so that a mistyped name is otherwise an error. */
static bool update_may_create(const struct update *u)
{
    const struct args *args = &u->cli->args;

    return u->kind == KIND_SETTING || u->kind == KIND_MODEL ||
           (u->kind == KIND_ROUTE && args->n_words > 3 &&
            slice_starts(slice_str(args->words[2]), SLICE("targets.0.provider=")));
}

/* After a failure @u is unchanged. */
static int update_read(struct update *u, bool *ret_has_changed)
{
    yyjson_doc *item = NULL;
    int rc;

    u->cli->probes = update_may_create(u);
    rc = cli_get(u->cli, u->path.p, &item);
    u->cli->probes = false;
    if (rc != CLI_OK && rc != CLI_NO_MATCH) {
        return rc;
    }
    *ret_has_changed = strcmp(update_revision(item), update_revision(u->item)) != 0;
    yyjson_doc_free(u->item);
    u->item = item;
    u->spec = yyjson_is_obj(update_spec(item)) ? yyjson_val_mut_copy(u->doc, update_spec(item))
                                               : yyjson_mut_obj(u->doc);
    return CLI_OK;
}

int update_init(struct update *u, struct cli *cli)
{
    bool exists;
    int rc;

    *u = (struct update){.cli = cli, .name = cli->args.words[1], .doc = yyjson_mut_doc_new(NULL)};
    u->named = yyjson_mut_arr(u->doc);
    buf_init(&u->path, CLI_PATH_BYTES_MAX);
    (void)kind_parse(slice_str(cli->args.words[0]), &u->kind);
    rc = titles_resolve(cli, kind_name(u->kind), &u->name, &u->resolved);
    buf_printf(&u->path, "/admin/v1/%s", kind_plural(u->kind));
    http_add_segment(&u->path, u->name);
    buf_add_u8(&u->path, 0);
    if (rc == CLI_OK && (u->path.full || u->name[0] == 0)) {
        rc = cli_fail(CLI_USAGE, "the name is empty or too long");
    }
    return rc != CLI_OK ? rc : update_read(u, &exists);
}

void update_deinit(struct update *u)
{
    yyjson_doc_free(u->item);
    yyjson_mut_doc_free(u->doc);
    buf_deinit(&u->path);
}

/* Returns NULL if no patch yields @spec, as when a JSON Schema gets a null. */
static yyjson_mut_val *update_patch(struct update *u, yyjson_mut_val *spec)
{
    yyjson_mut_val *patch = patch_between(u->doc, u->spec, spec), *name;
    size_t i, n;

    yyjson_mut_arr_foreach(u->named, i, n, name)
    {
        const char *field = yyjson_mut_get_str(name);
        if (yyjson_mut_obj_get(patch, field) == NULL) {
            (void)yyjson_mut_obj_add_val(
                u->doc, patch, field,
                yyjson_mut_val_mut_copy(u->doc, yyjson_mut_obj_get(spec, field)));
        }
    }
    return yyjson_mut_equals(yyjson_mut_merge_patch(u->doc, u->spec, patch), spec) ? patch : NULL;
}

static int update_send(struct update *u, yyjson_mut_val *spec, struct http_call *c)
{
    yyjson_mut_val *patch = u->item != NULL ? update_patch(u, spec) : NULL;
    struct errmsg err = {{0}};
    size_t n = 0;
    char *body = yyjson_mut_val_write(patch != NULL ? patch : spec, 0, &n);
    int rv;

    if (body == NULL) {
        return cli_fail(CLI_USAGE, "a field or value is not valid UTF-8");
    }
    *c = (struct http_call){.method = patch != NULL ? "PATCH" : "PUT",
                            .path = u->path.p,
                            .body = slice_of(body, n),
                            .content_type = "application/json",
                            .if_match = update_revision(u->item)};
    rv = http_call(&u->cli->http, c, &err);
    mem_wipe(body, n);
    free(body);
    return rv != 0 ? cli_fail_err(rv, &err) : CLI_OK;
}

/* The stored form is shown, because the node completes values and encrypts secrets. */
static void update_show_difference(struct update *u, const char *revision)
{
    const char *change = u->item == NULL && u->kind != KIND_SETTING ? "new" : "changed";
    yyjson_doc *now = NULL;
    struct buf lines;
    bool is_ours;

    buf_init(&lines, OUTPUT_BYTES_MAX);
    is_ours = cli_get(u->cli, u->path.p, &now) == CLI_OK &&
              (strcmp(update_revision(now), revision) == 0 ||
               strcmp(update_revision(now), update_revision(u->item)) == 0);
    if (is_ours) {
        cmd_diff_add(&lines, kind_table(u->kind), update_spec(u->item), update_spec(now));
    }
    terminal_printf("%s %s: %s\n", kind_name(u->kind), u->name,
                    is_ours && lines.n == 0 ? "unchanged" : change);
    cmd_diff_hide(&lines, u->kind);
    terminal_printf("%.*s", SLICE_FMT(buf_slice(&lines)));
    buf_deinit(&lines);
    yyjson_doc_free(now);
}

static int update_show(struct update *u, const struct http_call *c)
{
    const char *owner = cli_text(update_spec(u->item), MANAGED_BY, "");
    yyjson_doc *reply = NULL;

    if (c->status != 200 || json_parse_wrapped(buf_slice(&c->reply), &reply, NULL) != 0) {
        return cli_fail_reply(u->cli, c);
    }
    if (u->cli->args.output == OUTPUT_TABLE) {
        update_show_difference(u, update_revision(reply));
    } else {
        output_print(u->cli->args.output, yyjson_doc_get_root(reply));
    }
    cli_warn(yyjson_doc_get_root(reply));
    if (owner[0] != 0) {
        (void)cli_fail(CLI_OK, "warning: %s %s comes from the files of %s; change those too",
                       kind_name(u->kind), u->name, owner);
    }
    yyjson_doc_free(reply);
    return CLI_OK;
}

int update_preview(struct update *u, void *arg, update_cb change)
{
    yyjson_mut_val *spec = yyjson_mut_val_mut_copy(u->doc, u->spec);
    int rc = change(u, spec, arg);
    struct buf body;
    struct jsonw w;
    size_t n = 0;
    char *text = rc == CLI_OK ? yyjson_mut_val_write(spec, 0, &n) : NULL;

    if (text == NULL) {
        return rc != CLI_OK ? rc : cli_fail(CLI_USAGE, "a field or value is not valid UTF-8");
    }
    buf_init(&body, CLI_FILE_BYTES_MAX);
    jsonw_init_obj(&w, &body);
    jsonw_karr(&w, "resources");
    jsonw_obj(&w);
    jsonw_kstr(&w, "kind", kind_name(u->kind));
    jsonw_kstr(&w, "name", u->name);
    jsonw_kraw(&w, "spec", slice_of(text, n));
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    rc = cmd_diff_run(u->cli, &body);
    mem_wipe(body.p, body.n);
    buf_deinit(&body);
    mem_wipe(text, n);
    free(text);
    (void)fflush(stdout); /* The note follows the forecast, also in a pipe. */
    return rc != CLI_OK ? rc : cli_fail(CLI_OK, "nothing was changed; omit --replay to apply it");
}

int update_commit(struct update *u, void *arg, update_cb change)
{
    bool again = true;
    int rc = CLI_OK;

    for (unsigned attempt = 1; rc == CLI_OK && again; attempt++) {
        yyjson_mut_val *spec = yyjson_mut_val_mut_copy(u->doc, u->spec);
        struct http_call c = {.status = 0};
        again = false;
        rc = change(u, spec, arg);
        rc = rc != CLI_OK ? rc : update_send(u, spec, &c);
        if (rc == CLI_OK && c.status == 409 && attempt < UPDATE_ATTEMPTS_MAX) {
            rc = update_read(u, &again); /* With the same revision, 409 has another cause. */
        }
        if (rc == CLI_OK && !again) {
            rc = update_show(u, &c);
        }
        http_call_deinit(&c);
    }
    return rc;
}
