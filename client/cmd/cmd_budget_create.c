/* The budget create command adds a hard budget without a YAML file. */
#include <stdio.h>

#include "base/check.h"
#include "client/cmd/cmd.h"
#include "client/cmd/new_budget.h"

#define BUDGET_CREATE_BYTES_MAX (64u << 10)

struct budget_create_flag {
    enum args_option option;
    const char *field;
};
/* The narrowest comes first, and gives the budget its name. */
static const struct budget_create_flag budget_create_scopes[] = {
    {OPT_KEY, "key"}, {OPT_USER, "user"}, {OPT_TEAM, "team"}, {OPT_ORG, "org"}};
static const struct budget_create_flag budget_create_fields[] = {
    {OPT_EACH, "each"}, {OPT_STEP, "self_approve"}, {OPT_STEPS_MAX, "self_approve_max"}};

static void budget_create_write_flags(const struct cli *cli, const struct budget_create_flag *flags,
                                      size_t n, struct jsonw *w)
{
    for (size_t i = 0; i < n; i++) {
        const char *value = cli_opt(cli, flags[i].option);
        if (value != NULL) {
            jsonw_kstr(w, flags[i].field, value);
        }
    }
}

static void budget_create_write(const struct cli *cli, const char *name, const struct new_budget *b,
                                struct buf *body)
{
    struct jsonw w;

    jsonw_init_obj(&w, body);
    jsonw_karr(&w, "resources");
    jsonw_obj(&w);
    jsonw_kstr(&w, "kind", "budget");
    jsonw_kstr(&w, "name", name);
    jsonw_kobj(&w, "spec");
    jsonw_kobj(&w, "match");
    budget_create_write_flags(cli, budget_create_scopes, ARRAY_LEN(budget_create_scopes), &w);
    jsonw_obj_end(&w);
    budget_create_write_flags(cli, budget_create_fields, ARRAY_LEN(budget_create_fields), &w);
    new_budget_write(&w, b);
    jsonw_obj_end(&w);
    jsonw_obj_end(&w);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

int cmd_budget_create(struct cli *cli)
{
    const char *scope = NULL, *name;
    char usual[CLI_PATH_BYTES_MAX];
    struct new_budget budget;
    yyjson_doc *doc = NULL;
    struct buf body;
    int rc = new_budget_read(cli, &budget);

    if (rc != CLI_OK) {
        return rc;
    }
    for (size_t i = 0; i < ARRAY_LEN(budget_create_scopes) && scope == NULL; i++) {
        scope = cli_opt(cli, budget_create_scopes[i].option);
    }
    if (scope == NULL) {
        return cli_fail(CLI_USAGE, "--team, --key, --user or --org is required");
    }
    (void)snprintf(usual, sizeof usual, "%s-%.*s", scope, SLICE_FMT(budget.every));
    name = cli->args.n_words > 0 ? cli->args.words[0] : usual;
    buf_init(&body, BUDGET_CREATE_BYTES_MAX);
    budget_create_write(cli, name, &budget, &body);
    rc = cli_refuse_existing(cli, "budget", name);
    rc = rc ? rc : cli_call(cli, "POST", "/admin/v1/apply", &body, &doc);
    if (rc == CLI_OK) {
        new_budget_report(name, &budget);
        cli_warn(yyjson_doc_get_root(doc));
    }
    yyjson_doc_free(doc);
    buf_deinit(&body);
    return rc;
}
