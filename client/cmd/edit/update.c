#include "client/cmd/edit/update.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/spec/order.h"
#include "client/cmd/cmd_diff.h"
#include "client/output.h"
#include "client/terminal.h"
#include "client/update/patch.h"

#define UPDATE_ATTEMPTS_MAX 100 /* Each lost attempt is another writer's success. */

static const char *update_revision(yyjson_val *doc)
{
    return cli_text(doc, "revision", "0");
}

static yyjson_val *update_spec(yyjson_val *item)
{
    return yyjson_obj_get(item, "spec");
}

static int update_read_reply(struct update *u, const struct http_call *c, yyjson_val **ret)
{
    yyjson_doc *reply = NULL;

    if (c->status != 200 || c->is_gateway ||
        json_parse_wrapped(buf_slice(&c->reply), &reply, NULL) != 0) {
        return cli_fail_reply(u->cli, c);
    }
    *ret = owned_doc(u->cli, reply);
    return CLI_OK;
}

/* After a failure @u is unchanged. */
static int update_read(struct update *u, bool *ret_has_changed)
{
    struct http_call c = {.method = "GET", .path = u->path};
    struct errmsg err = {{0}};
    yyjson_val *item = NULL;
    int rc = http_call(&u->cli->http, &c, &err);

    if (rc != 0) {
        rc = cli_fail_err(rc, &err);
    } else if (c.status != 404 || !u->may_create) {
        rc = update_read_reply(u, &c, &item);
    }
    http_call_deinit(&c);
    if (rc != CLI_OK) {
        return rc;
    }
    *ret_has_changed = strcmp(update_revision(item), update_revision(u->item)) != 0;
    u->item = item;
    u->spec = yyjson_is_obj(update_spec(item)) ? yyjson_val_mut_copy(u->doc, update_spec(item))
                                               : yyjson_mut_obj(u->doc);
    return CLI_OK;
}

void update_init(struct update *u, struct cli *cli, enum kind kind, bool may_create)
{
    *u = (struct update){.cli = cli,
                         .kind = kind,
                         .may_create = may_create || update_is_implicit(kind),
                         .name = "(new)",
                         .doc = owned_mut_doc(cli)};
    u->spec = yyjson_mut_obj(u->doc);
    u->named = yyjson_mut_arr(u->doc);
}

int update_open(struct update *u, const char *name, bool or_title)
{
    bool exists;
    int rc;

    u->name = name;
    rc = or_title ? titles_resolve(u->cli, kind_name(u->kind), &u->name, &u->resolved) : CLI_OK;
    u->path = cli_path(u->cli, "/admin/v1/%s/%s", kind_plural(u->kind), u->name);
    if (rc == CLI_OK && (u->path == NULL || u->name[0] == 0)) {
        rc = cli_fail(CLI_USAGE, "the name is empty or too long");
    }
    return rc != CLI_OK ? rc : update_read(u, &exists);
}

static yyjson_val *update_freeze(struct update *u, yyjson_mut_val *v)
{
    return owned_doc(u->cli, yyjson_mut_val_imut_copy(v, NULL));
}

static struct slice update_canonical(struct update *u, yyjson_mut_val *spec)
{
    yyjson_val *v = update_freeze(u, spec);
    struct jsonw w;

    jsonw_init(&w, owned_buf(u->cli, CLI_FILE_BYTES_MAX));
    if (spec_shallow(v, 0)) { /* The node refuses any other. */
        (void)order_write(&w, kind_table(u->kind), SLICE(""), v);
    }
    return buf_slice(w.out);
}

/* Returns NULL if no patch yields @spec, as when a JSON Schema gets a null or another order. */
static yyjson_mut_val *update_patch(struct update *u, yyjson_mut_val *spec)
{
    yyjson_mut_val *patch = patch_between(u->doc, u->spec, spec), *name, *merged;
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
    merged = order_merge(u->doc, update_spec(u->item), update_freeze(u, patch));
    return slice_eq(update_canonical(u, merged), update_canonical(u, spec)) ? patch : NULL;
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
                            .path = u->path,
                            .body = slice_of(body, n),
                            .content_type = "application/json",
                            .if_match = update_revision(u->item)};
    rv = http_call(&u->cli->http, c, &err);
    mem_wipe(body, n);
    free(body);
    return rv != 0 ? cli_fail_err(rv, &err) : CLI_OK;
}

/* The stored form is shown, because the node completes values and encrypts secrets. */
void update_show_difference(struct update *u, const char *change, yyjson_val *reply)
{
    const char *revision = update_revision(reply);
    yyjson_val *now = NULL;
    struct buf *lines = owned_buf(u->cli, OUTPUT_BYTES_MAX);
    bool is_ours;

    is_ours = cli_get(u->cli, u->path, &now) == CLI_OK &&
              (strcmp(update_revision(now), revision) == 0 ||
               strcmp(update_revision(now), update_revision(u->item)) == 0);
    if (is_ours) {
        cmd_diff_add(lines, kind_table(u->kind), update_spec(u->item), update_spec(now));
    }
    terminal_printf("%s %s: %s\n", kind_name(u->kind), u->name,
                    is_ours && lines->n == 0 && strcmp(change, "created") != 0 ? "unchanged"
                                                                               : change);
    cmd_diff_hide(lines, u->kind);
    terminal_printf("%.*s", SLICE_FMT(buf_slice(lines)));
}

int update_commit(struct update *u, void *arg, update_cb change)
{
    yyjson_val *reply = NULL;
    const int rc = update_store(u, arg, change, &reply);
    const char *owner = cli_text(update_spec(u->item), MANAGED_BY, "");

    if (rc != CLI_OK) {
        return rc;
    }
    if (u->cli->args.output == OUTPUT_TABLE) {
        update_show_difference(u, u->item == NULL && u->kind != KIND_SETTING ? "new" : "changed",
                               reply);
    } else {
        output_print(u->cli->args.output, reply);
    }
    cli_warn(reply);
    if (owner[0] != 0) {
        (void)cli_fail(CLI_OK, "warning: %s %s comes from the files of %s; change those too",
                       kind_name(u->kind), u->name, owner);
    }
    return CLI_OK;
}

struct slice update_json(yyjson_mut_val *spec, struct arena *a)
{
    size_t n = 0;
    char *text = yyjson_mut_val_write(spec, 0, &n);
    const struct slice json = text != NULL ? arena_slice(a, slice_of(text, n)) : SLICE("");

    free(text);
    return json;
}

int update_store(struct update *u, void *arg, update_cb change, yyjson_val **ret_reply)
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
            rc = update_read_reply(u, &c, ret_reply);
        }
        http_call_deinit(&c);
    }
    return rc;
}
