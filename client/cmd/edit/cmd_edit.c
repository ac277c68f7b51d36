/* edit: changes a resource in an editor. Only what the user has changed is written, so other
 * writers' changes stay. If one of them is to the same field, nothing is written. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/cmd/cmd.h"
#include "client/cmd/edit/budget_facts.h"
#include "client/cmd/edit/editor.h"
#include "client/cmd/edit/update.h"
#include "client/file.h"
#include "client/output.h"
#include "client/terminal.h"
#include "client/update/patch.h"
#include "raft/command/spec.h"

struct edit_versions {
    yyjson_mut_val *known; /* The stored spec whose changes the user has been told about. */
    yyjson_mut_val *shown; /* What the editor got first. */
    yyjson_mut_val *saved;
};

/* Hides @v or its members. Returns whether one was hidden already. */
static bool edit_hide_value(yyjson_mut_val *v)
{
    bool was_hidden = yyjson_mut_is_str(v) && strstr(yyjson_mut_get_str(v), UPDATE_HIDDEN) != NULL;
    yyjson_mut_val *key, *member;
    size_t i, n;

    yyjson_mut_obj_foreach(v, i, n, key, member)
    {
        was_hidden = edit_hide_value(member) || was_hidden;
    }
    if (yyjson_mut_is_str(v)) {
        (void)yyjson_mut_set_str(v, UPDATE_HIDDEN);
    }
    return was_hidden;
}

/* Headers and some URLs are not encrypted, but often hold a credential. */
static bool edit_hide(enum kind kind, yyjson_mut_val *spec)
{
    yyjson_mut_val *key, *value;
    bool was_hidden = false;
    size_t i, n;

    yyjson_mut_obj_foreach(spec, i, n, key, value)
    {
        if (spec_may_tell_secret(kind, slice_str(yyjson_mut_get_str(key)))) {
            was_hidden = edit_hide_value(value) || was_hidden;
        }
    }
    return was_hidden;
}

static void edit_write(struct update *u, yyjson_mut_val *spec, struct buf *text)
{
    yyjson_mut_val *item = yyjson_mut_obj(u->doc);
    yyjson_doc *doc;

    (void)yyjson_mut_obj_add_str(u->doc, item, "kind", kind_name(u->kind));
    (void)yyjson_mut_obj_add_str(u->doc, item, "name", u->name);
    (void)yyjson_mut_obj_add_val(u->doc, item, "spec", spec);
    doc = yyjson_mut_val_imut_copy(item, NULL);
    buf_printf(text,
               "# Save and quit to apply your changes. 'quoratectl explain %s' lists the fields.\n"
               "# Sealed and hidden values stay as they are stored, unless you replace them.\n",
               kind_name(u->kind));
    output_add_resource(text, owned_doc(u->cli, doc));
}

static int edit_change(struct update *u, yyjson_mut_val *spec, void *arg)
{
    struct edit_versions *e = arg;
    yyjson_mut_val *ours = patch_between(u->doc, e->shown, e->saved);
    yyjson_mut_val *theirs = patch_between(u->doc, e->known, u->spec), *key, *value;
    int rc = CLI_OK;
    size_t i, n;

    yyjson_mut_obj_foreach(ours, i, n, key, value)
    {
        const char *field = yyjson_mut_get_str(key);
        if (yyjson_mut_obj_get(theirs, field) != NULL) {
            rc = cli_fail(CLI_REFUSED,
                          "%s %s: someone else has changed %s meanwhile, so your changes were not "
                          "applied",
                          kind_name(u->kind), u->name, field);
            /* If the user saves again, they overwrite it knowingly. */
            (void)yyjson_mut_obj_put(
                e->known, yyjson_mut_str(u->doc, field),
                yyjson_mut_val_mut_copy(u->doc, yyjson_mut_obj_get(u->spec, field)));
        }
    }
    if (rc == CLI_OK && edit_hide(u->kind, ours)) {
        rc = cli_fail(CLI_REFUSED,
                      "a changed header or URL needs a value instead of " UPDATE_HIDDEN);
    }
    patch_replay(u->doc, e->shown, e->saved, spec);
    return rc;
}

static int edit_save(struct update *u, struct edit_versions *e, struct slice text)
{
    struct file f;
    int rc = file_read(u->cli, &f, EDITOR_FILE, text);

    if (rc == CLI_OK && (f.n != 1 || !file_has(&f, u->kind, slice_str(u->name)))) {
        rc = cli_fail(CLI_REFUSED, "the file must hold only the %s %s; 'apply' creates others",
                      kind_name(u->kind), u->name);
    }
    if (rc == CLI_OK) {
        yyjson_val *spec = yyjson_obj_get(f.resources[0].val, "spec");
        e->saved = yyjson_is_obj(spec) ? yyjson_val_mut_copy(u->doc, spec) : yyjson_mut_obj(u->doc);
        if (yyjson_mut_obj_size(patch_between(u->doc, e->shown, e->saved)) == 0) {
            terminal_eprintf("%s %s: unchanged\n", kind_name(u->kind), u->name);
        } else {
            rc = update_commit(u, e, edit_change);
            if (rc == CLI_OK && u->kind == KIND_BUDGET) {
                rc = budget_facts_report(u->cli, u->name, BUDGET_CHANGED);
            }
        }
    }
    file_deinit(u->cli, &f);
    return rc;
}

static bool edit_asks_again(void)
{
    char answer[64];

    if (!isatty(STDIN_FILENO)) {
        return false;
    }
    terminal_eprintf("Return to your changes in the editor? [Y/n] ");
    return fgets(answer, sizeof answer, stdin) != NULL && strchr("yY\n", answer[0]) != NULL;
}

static int edit_run(struct update *u)
{
    struct edit_versions e = {.known = u->spec, .shown = yyjson_mut_val_mut_copy(u->doc, u->spec)};
    struct buf *text = owned_buf(u->cli, CLI_FILE_BYTES_MAX);
    int rc;

    (void)edit_hide(u->kind, e.shown);
    edit_write(u, e.shown, text);
    while ((rc = editor_run(text)) == CLI_OK) {
        rc = edit_save(u, &e, buf_slice(text));
        if (rc == CLI_OK || !edit_asks_again()) {
            break;
        }
    }
    return rc;
}

int cmd_edit(struct cli *cli)
{
    struct update u;
    enum kind kind = KIND_N_;
    int rc;

    (void)kind_parse(slice_str(cli->args.words[0]), &kind);
    update_init(&u, cli, kind, false);
    rc = update_open(&u, cli->args.words[1], true);
    return rc != CLI_OK ? rc : edit_run(&u);
}
