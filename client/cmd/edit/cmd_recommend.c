/* recommend: gives existing resources the settings that the shortcuts add to new ones. A field that
 * is set is somebody's choice, and stays. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/spec/convert/recommended.h"
#include "client/cmd/cmd.h"
#include "client/cmd/cmd_diff.h"
#include "client/cmd/edit/update.h"
#include "client/preview/preview.h"
#include "client/terminal.h"

#define RECOMMEND_ROWS_MAX 32

/* It depends on the provider's name, so it cannot be a row of recommended.def. */
static const struct recommended recommend_cancel = {
    KIND_PROVIDER, "cancel", "\"bounded\"",
    .effect = "a call to your own server ends when its client leaves"};

struct recommend {
    struct cli *cli;
    struct arena *arena;
    int level;
    const struct recommended *rows[RECOMMEND_ROWS_MAX];
    bool is_added[RECOMMEND_ROWS_MAX];
    size_t n_rows, n_lacking;
    struct jsonw preview; /* The resources of a request of `apply`. */
};

static const char *recommend_pointer(struct recommend *x, const struct recommended *r)
{
    char *pointer = arena_printf(x->arena, "/%s", r->field), *dot = strchr(pointer, '.');

    if (dot != NULL) {
        *dot = '/';
    }
    return pointer;
}

static bool recommend_applies(const struct recommended *r, enum kind kind, const char *name,
                              yyjson_val *spec)
{
    return r->kind == kind &&
           (r != &recommend_cancel || cmd_provider_is_own(name, cli_text(spec, "base_url", "")));
}

/* Adds to @to what @item lacks. Returns whether it lacks anything. */
static bool recommend_add(struct recommend *x, enum kind kind, yyjson_val *item,
                          yyjson_mut_doc *doc, yyjson_mut_val *to)
{
    yyjson_val *spec = yyjson_obj_get(item, "spec");
    bool lacks = false;

    for (size_t i = 0; i < x->n_rows; i++) {
        const struct recommended *r = x->rows[i];

        if (recommend_applies(r, kind, cli_text(item, "name", ""), spec) &&
            recommended_is_missing(r, spec, x->level)) {
            yyjson_val *value = owned_parse(x->cli, slice_str(r->value));

            (void)yyjson_mut_ptr_set(to, recommend_pointer(x, r), yyjson_val_mut_copy(doc, value),
                                     doc);
            lacks = x->is_added[i] = true;
        }
    }
    return lacks;
}

static int recommend_change(struct update *u, yyjson_mut_val *spec, void *arg)
{
    (void)recommend_add(arg, u->kind, u->item, u->doc, spec);
    return CLI_OK;
}

static void recommend_report_choices(struct recommend *x, enum kind kind, yyjson_val *item)
{
    yyjson_val *spec = yyjson_obj_get(item, "spec");
    const char *name = cli_text(item, "name", "");

    for (size_t i = 0; i < x->n_rows; i++) {
        const struct recommended *r = x->rows[i];
        yyjson_val *chosen = yyjson_ptr_get(spec, recommend_pointer(x, r));
        struct buf *text = owned_buf(x->cli, FIELD_TEXT_MAX);

        if (chosen != NULL && recommend_applies(r, kind, name, spec)) {
            cli_add_json(text, chosen);
        }
        if (text->n > 0 && !slice_eq(buf_slice(text), slice_str(r->value))) {
            terminal_eprintf("%s %s keeps its own %s: %.*s\n", kind_name(kind), name, r->field,
                             SLICE_FMT(buf_slice(text)));
        }
    }
}

static int recommend_resource(struct recommend *x, enum kind kind, yyjson_val *item)
{
    const size_t mark = owned_mark(x->cli);
    const char *name = cli_text(item, "name", "");
    yyjson_mut_val *spec;
    struct update u;
    int rc = CLI_OK;
    bool lacks;

    update_init(&u, x->cli, kind, false);
    spec = yyjson_val_mut_copy(u.doc, yyjson_obj_get(item, "spec"));
    recommend_report_choices(x, kind, item);
    lacks = recommend_add(x, kind, item, u.doc, spec);
    x->n_lacking += lacks;
    if (lacks && cli_opt(x->cli, OPT_WRITE) != NULL) {
        rc = update_open(&u, name, false);
        rc = rc != CLI_OK ? rc : update_commit(&u, x, recommend_change);
    } else if (lacks) {
        jsonw_obj(&x->preview);
        jsonw_kstr(&x->preview, "kind", kind_name(kind));
        jsonw_kstr(&x->preview, "name", name);
        jsonw_kraw(&x->preview, "spec", update_json(spec, x->arena));
        jsonw_obj_end(&x->preview);
    }
    owned_release(x->cli, mark);
    return rc;
}

/* A resource that is refused does not stop the others. */
static int recommend_kind(struct recommend *x, enum kind kind)
{
    struct cli *cli = x->cli;
    yyjson_val *doc = NULL, *items = NULL, *item;
    size_t i, n;
    int rc;

    if (cli->args.n_words > 1) {
        rc = cli_get(cli, cli_path(cli, "/admin/v1/%s/%s", kind_plural(kind), cli->args.words[1]),
                     &doc);
        return rc != CLI_OK ? rc : recommend_resource(x, kind, doc);
    }
    rc = cli_list(cli, cli_path(cli, "/admin/v1/%s", kind_plural(kind)), &doc, &items);
    yyjson_arr_foreach(items, i, n, item)
    {
        const int own = rc != CLI_UNREACHABLE ? recommend_resource(x, kind, item) : rc;
        rc = own != CLI_OK ? own : rc;
    }
    return rc;
}

/* Chooses the rows of @only, or all with KIND_N_. Returns the exit code. */
static int recommend_choose(struct recommend *x, enum kind only)
{
    const struct recommended *r = &recommend_cancel;

    for (size_t i = 0; r != NULL; r = recommended_at(i++)) {
        if (!recommended_fits_level(r, x->level)) {
            return cli_fail(CLI_REFUSED,
                            "the cluster's feature level %d is too low for %s; upgrade every "
                            "node, and run 'quoratectl cluster finalize'. Nothing was changed",
                            x->level, r->field);
        }
        if ((only == KIND_N_ || only == r->kind) &&
            (r->replaced_at == 0 || x->level < r->replaced_at)) {
            ASSERT(x->n_rows < RECOMMEND_ROWS_MAX);
            x->rows[x->n_rows++] = r;
        }
    }
    return x->n_rows > 0
               ? CLI_OK
               : cli_fail(CLI_USAGE, "%s have no recommended settings", kind_plural(only));
}

static int recommend_preview(struct recommend *x)
{
    int rc;

    x->cli->args.value[OPT_DRY_RUN] = ""; /* The differences then say "would change". */
    jsonw_arr_end(&x->preview);
    jsonw_obj_end(&x->preview);
    rc = cmd_diff_run(x->cli, x->preview.out);
    (void)fflush(stdout); /* The notes follow the changes, also in a pipe. */
    for (size_t i = 0; i < x->n_rows; i++) {
        if (x->is_added[i]) {
            terminal_eprintf("A %s's %s: %s.\n", kind_name(x->rows[i]->kind), x->rows[i]->field,
                             x->rows[i]->effect);
        }
    }
    return rc != CLI_OK ? rc : cli_fail(CLI_OK, "nothing was changed; --write applies it");
}

int cmd_recommend(struct cli *cli)
{
    struct recommend x = {.cli = cli, .arena = owned_arena(cli)};
    const bool writes = cli_opt(cli, OPT_WRITE) != NULL;
    bool is_done[KIND_N_] = {false};
    enum kind only = KIND_N_;
    int rc = preview_check_flags(cli);

    if (rc == CLI_OK && writes && preview_flag(cli) != NULL) {
        rc = cli_fail(CLI_USAGE, "use only one of --write and %s", preview_flag(cli));
    }
    if (rc == CLI_OK && cli->args.n_words > 0) {
        const char *kind = cli_kind(cli->args.words[0]);
        rc = kind != NULL && kind_parse(slice_str(kind), &only) == 0 ? CLI_OK : CLI_USAGE;
    }
    rc = rc != CLI_OK ? rc : cmd_feature_level(cli, &x.level);
    rc = rc != CLI_OK ? rc : recommend_choose(&x, only);
    if (rc != CLI_OK) {
        return rc;
    }
    jsonw_init_obj(&x.preview, owned_buf(cli, CLI_FILE_BYTES_MAX));
    jsonw_karr(&x.preview, "resources");
    for (size_t i = 0; i < x.n_rows && rc != CLI_UNREACHABLE; i++) {
        const enum kind kind = x.rows[i]->kind;
        const int own = is_done[kind] ? CLI_OK : recommend_kind(&x, kind);

        is_done[kind] = true;
        rc = own != CLI_OK ? own : rc;
    }
    if (rc == CLI_OK && x.n_lacking == 0) {
        return cli_fail(CLI_OK, "no recommended setting is missing");
    }
    return rc != CLI_OK || writes ? rc : recommend_preview(&x);
}
