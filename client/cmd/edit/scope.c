#include "client/cmd/edit/scope.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/spec/convert/mend.h"
#include "client/cmd/cmd.h"
#include "client/cmd/edit/update.h"

#define SCOPE_NAMES_BYTES 400

/* *@ret is NULL if the resource does not exist, or the token may not read it. */
static int scope_get(struct cli *cli, enum kind kind, const char *name, yyjson_val **ret)
{
    const char *path = cli_path(cli, "/admin/v1/%s/%s", kind_plural(kind), name);
    int rc;

    cli->probes = true;
    rc = path == NULL || name[0] == 0 ? CLI_NO_MATCH : cli_get(cli, path, ret);
    cli->probes = false;
    return rc == CLI_NO_MATCH ? CLI_OK : rc;
}

int scope_is_team(struct cli *cli, enum kind kind, const char *name, bool *ret)
{
    yyjson_val *own = NULL, *team = NULL;
    int rc = scope_get(cli, kind, name, &own);

    if (rc == CLI_OK && own == NULL) {
        rc = scope_get(cli, KIND_TEAM, name, &team);
    }
    *ret = team != NULL;
    return rc;
}

/* Gives the scope that @c sets. With @mends, it has the stored form: "monthly" is "month". */
static int scope_read(struct cli *cli, struct changes *c, enum kind kind, bool mends,
                      yyjson_val **ret)
{
    yyjson_mut_doc *doc = owned_mut_doc(cli);
    yyjson_mut_val *spec = yyjson_mut_obj(doc);
    struct errmsg err = {{0}};
    struct buf *mended = owned_buf(cli, SPEC_BYTES_MAX);
    yyjson_doc *parsed = NULL;
    struct slice json;
    int rv = 0;

    for (const struct change *one = c->first; one != NULL && rv == 0; one = one->next) {
        const struct slice path = one->assign.path;
        if (one->kind == kind &&
            field_is_word("match each unit window", slice_of(path.p, slice_find(path, '.')))) {
            rv = assign_apply(&one->assign, kind_table(kind), doc, spec, &err);
        }
    }
    json = update_json(spec, &c->arena);
    mend_json(kind_table(kind), json, mended);
    rv = rv != 0 ? rv : json_parse_raw_numbers(mends ? buf_slice(mended) : json, &parsed, &err);
    *ret = owned_doc(cli, parsed);
    return rv != 0 ? cli_fail(CLI_REFUSED, "%s: %s", kind_name(kind), err.text) : CLI_OK;
}

static bool scope_agrees(yyjson_val *wanted, yyjson_val *spec, const char *field)
{
    yyjson_val *a = table_at(wanted, field), *b = table_at(spec, field);

    return a == b || yyjson_equals(a, b);
}

/* A key has one team, so it makes no difference whether a match names that too. */
static bool scope_covers(yyjson_val *match, yyjson_val *other)
{
    yyjson_val *name, *value;
    size_t i, n;

    yyjson_obj_foreach(match, i, n, name, value)
    {
        yyjson_val *theirs = yyjson_obj_get(other, yyjson_get_str(name));
        if (theirs != NULL
                ? !yyjson_equals(value, theirs)
                : !yyjson_equals_str(name, "team") || yyjson_obj_get(match, "key") == NULL) {
            return false;
        }
    }
    return true;
}

static bool scope_fits(yyjson_val *wanted, yyjson_val *spec)
{
    yyjson_val *a = yyjson_obj_get(wanted, "match"), *b = yyjson_obj_get(spec, "match");

    return scope_covers(a, b) && scope_covers(b, a) && scope_agrees(wanted, spec, "each") &&
           !yyjson_is_true(yyjson_obj_get(spec, "prepaid")) &&
           (table_at(wanted, "unit") == NULL || scope_agrees(wanted, spec, "unit")) &&
           (table_at(wanted, "window.every") == NULL || scope_agrees(wanted, spec, "window.every"));
}

int scope_find(struct cli *cli, struct changes *c, enum kind kind, const char **ret_name)
{
    yyjson_val *wanted = NULL, *all = NULL;
    yyjson_val *items = NULL, *item;
    size_t i, n, n_found = 0;
    struct buf *names = owned_buf(cli, SCOPE_NAMES_BYTES);
    int rc = scope_read(cli, c, kind, true, &wanted);

    rc = rc != CLI_OK ? rc
                      : cli_list(cli, arena_printf(&c->arena, "/admin/v1/%s", kind_plural(kind)),
                                 &all, &items);
    *ret_name = NULL;
    yyjson_arr_foreach(rc == CLI_OK ? items : NULL, i, n, item)
    {
        if (scope_fits(wanted, yyjson_obj_get(item, "spec"))) {
            *ret_name = arena_strdup(&c->arena, slice_str(cli_text(item, "name", "")));
            buf_printf(names, "%s%s", n_found++ > 0 ? ", " : "", *ret_name);
        }
    }
    if (n_found > 1) {
        rc = cli_fail(CLI_REFUSED,
                      "several %s fit: %.*s. Choose one with 'quoratectl %s update NAME'",
                      kind_plural(kind), SLICE_FMT(buf_slice(names)), kind_name(kind));
    }
    return rc;
}

/* Returns the narrowest member of @match, without the characters that a name cannot have. */
static const char *scope_owner(yyjson_val *match, struct arena *a)
{
    static const char *const widest_first[] = {"provider", "model", "org", "team", "user", "key"};
    const char *owner = "all";
    char *name;

    for (size_t i = 0; i < ARRAY_LEN(widest_first); i++) {
        owner = cli_text(match, widest_first[i], owner);
    }
    name = arena_strdup(a, slice_str(owner));
    for (char *p = name; *p != 0; p++) {
        *p = isalnum((unsigned char)*p) || *p == '.' || *p == '_' ? *p : '-';
    }
    return name;
}

/* Of a team's budget and that for each of its users, the later one gets a longer name. */
int scope_name(struct cli *cli, struct changes *c, enum kind kind, const char **ret_name)
{
    yyjson_val *wanted = NULL, *taken = NULL;
    int rc = scope_read(cli, c, kind, false, &wanted);
    const char *owner = scope_owner(yyjson_obj_get(wanted, "match"), &c->arena);
    const char *suffix =
        kind == KIND_LIMIT ? "rate" : cli_text(yyjson_obj_get(wanted, "window"), "every", "once");

    if (rc == CLI_OK && c->kind == KIND_KEY) { /* `key create` and the dashboard use this name. */
        *ret_name = arena_printf(&c->arena, "key-%s", owner);
        rc = scope_get(cli, kind, *ret_name, &taken);
        if (taken == NULL) {
            return rc;
        }
        taken = NULL;
    }
    *ret_name = arena_printf(&c->arena, "%s-%s", owner, suffix);
    rc = rc != CLI_OK ? rc : scope_get(cli, kind, *ret_name, &taken);
    if (taken != NULL && !scope_agrees(wanted, yyjson_obj_get(taken, "spec"), "each")) {
        *ret_name =
            arena_printf(&c->arena, "%s-%s-%s", owner, cli_text(wanted, "each", "total"), suffix);
    }
    return rc;
}

void scope_warn_of_move(struct cli *cli, enum kind kind, const char *key, const char *team)
{
    yyjson_val *items = NULL, *item, *all = NULL;
    const char *path = cli_path(cli, "/admin/v1/%s", kind_plural(kind));
    size_t i, n;
    int rc;

    rc = cli_list(cli, path, &all, &items);
    yyjson_arr_foreach(rc == CLI_OK ? items : NULL, i, n, item)
    {
        yyjson_val *match = table_at(item, "spec.match");
        const char *name = cli_text(item, "name", "?");
        if (strcmp(cli_text(match, "key", ""), key) == 0 &&
            strcmp(cli_text(match, "team", team), team) != 0) {
            (void)cli_fail(CLI_OK,
                           "warning: %s %s no longer applies to the key. To keep it, run: "
                           "quoratectl set %s %s match.team%s%s",
                           kind_name(kind), name, kind_name(kind), name, team[0] != 0 ? "=" : "-",
                           team);
        }
    }
}

int scope_list(struct cli *cli, const char *path, yyjson_val **ret, yyjson_val **ret_items)
{
    return cli_pages(cli, cli_param(cli, path, "team", cli_opt(cli, OPT_TEAM)), ret, ret_items);
}

int scope_budgets(struct cli *cli, const char *path, const char *parent, yyjson_val **ret_items)
{
    const char *team = cli_opt(cli, OPT_TEAM);
    yyjson_val *doc = NULL, *items = NULL, *item;
    const int rc = scope_list(cli, path, &doc, &items);
    yyjson_mut_doc *copy;
    yyjson_mut_val *values;
    size_t i, n;

    *ret_items = items;
    if (rc == CLI_OK && team != NULL && yyjson_arr_size(items) == 0) {
        return cli_get(cli, cli_path(cli, "/admin/v1/teams/%s", team), &doc);
    }
    if (rc != CLI_OK || parent == NULL) {
        return rc;
    }
    copy = owned_mut_doc(cli);
    values = yyjson_mut_arr(copy);
    yyjson_arr_foreach(items, i, n, item)
    {
        const struct slice name = slice_str(cli_text(item, "name", ""));

        if (slice_eq(slice_of(name.p, slice_find(name, '/')), slice_str(parent))) {
            (void)yyjson_mut_arr_append(values, yyjson_val_mut_copy(copy, item));
        }
    }
    *ret_items = owned_doc(cli, yyjson_mut_val_imut_copy(values, NULL));
    return CLI_OK;
}
