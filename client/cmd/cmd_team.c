/* team create: the team, its budget and its rate limit in one revision, so that there is never one
 * without the others. */
#include <stdio.h>
#include <string.h>

#include "base/jsonw.h"
#include "base/slice.h"
#include "base/spec/spec.h"
#include "client/cmd/cmd.h"
#include "client/cmd/new_budget.h"
#include "client/terminal.h"

#define TEAM_BODY_BYTES_MAX (64u << 10)

/* Begins a resource whose spec matches @team; two jsonw_obj_end() end it. */
static void team_open(struct jsonw *w, const char *kind, const char *name, const char *team)
{
    jsonw_obj(w);
    jsonw_kstr(w, "kind", kind);
    jsonw_kstr(w, "name", name);
    jsonw_key(w, "spec");
    jsonw_obj(w);
    jsonw_key(w, "match");
    jsonw_obj(w);
    jsonw_kstr(w, "team", team);
    jsonw_obj_end(w);
}

static void team_add(struct jsonw *w, const struct cli *cli, const char *team, int level)
{
    const char *org = cli_opt(cli, OPT_ORG), *tools = cli_opt(cli, OPT_TOOLS);

    jsonw_obj(w);
    jsonw_kstr(w, "kind", "team");
    jsonw_kstr(w, "name", team);
    jsonw_key(w, "spec");
    jsonw_obj(w);
    if (org) {
        jsonw_kstr(w, "org", org);
    }
    if (cli_opt(cli, OPT_MODELS)) {
        cmd_write_list(w, "models", cli_opt(cli, OPT_MODELS));
    }
    if (cli_opt(cli, OPT_MAX_OUTPUT)) {
        jsonw_kraw(w, "max_output_tokens", slice_str(cli_opt(cli, OPT_MAX_OUTPUT)));
    }
    if (tools) {
        cmd_write_list(w, "tools", tools);
    }
    if (cli_opt(cli, OPT_RECORD_CONTENT)) {
        jsonw_kbool(w, "record_content", true);
    }
    if (level >= TEAM_PROTECT_LEVEL) {
        jsonw_kbool(w, "protect_records", true);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static int team_check_options(const struct cli *cli)
{
    static const enum args_option counts[] = {OPT_RPM, OPT_TPM, OPT_MAX_OUTPUT};
    static const enum args_option of_budget[] = {OPT_CLAMP, OPT_NO_CLAMP, OPT_ALLOWANCE};

    for (size_t i = 0; i < ARRAY_LEN(counts); i++) {
        const char *text = cli_opt(cli, counts[i]);
        uint64_t n;
        if (text && scan_u64(slice_str(text), 1ull << 39, &n) != 0) {
            return cli_fail(CLI_USAGE, "%s: expected a whole number, not '%s'",
                            args_option_name(counts[i]), text);
        }
    }
    if (cli_opt(cli, OPT_TZ) && !cli_opt(cli, OPT_BUDGET)) {
        return cli_fail(CLI_USAGE, "--tz sets the time zone of the budget, so it needs --budget");
    }
    for (size_t i = 0; i < ARRAY_LEN(of_budget); i++) {
        if (cli_opt(cli, of_budget[i]) && !cli_opt(cli, OPT_BUDGET)) {
            return cli_fail(CLI_USAGE, "%s is a setting of the budget, so it needs --budget",
                            args_option_name(of_budget[i]));
        }
    }
    return CLI_OK;
}

static bool team_has_limit(const struct cli *cli)
{
    return cli_opt(cli, OPT_RPM) || cli_opt(cli, OPT_TPM);
}

/* "research-rate" */
static void team_add_limit(struct jsonw *w, const struct cli *cli, const char *name, int level)
{
    const char *rpm = cli_opt(cli, OPT_RPM), *tpm = cli_opt(cli, OPT_TPM);

    team_open(w, "limit", name, cli->args.words[0]);
    if (rpm) {
        jsonw_key(w, "requests_per_minute");
        jsonw_raw(w, slice_str(rpm));
    }
    if (tpm) {
        jsonw_key(w, "tokens_per_minute");
        jsonw_raw(w, slice_str(tpm));
    }
    if (tpm && level >= RATES_ESTIMATE_LEVEL) {
        jsonw_kbool(w, "estimate_tokens", true);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static void team_write_body(struct cli *cli, int level, const struct new_budget *budget,
                            const char *budget_name, const char *limit_name, struct buf *body)
{
    const char *team = cli->args.words[0];
    struct jsonw w;

    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_key(&w, "resources");
    jsonw_arr(&w);
    team_add(&w, cli, team, level);
    if (budget) {
        team_open(&w, "budget", budget_name, team);
        new_budget_write(&w, budget);
        jsonw_obj_end(&w);
        jsonw_obj_end(&w);
    }
    if (team_has_limit(cli)) {
        team_add_limit(&w, cli, limit_name, level);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

int cmd_team_create(struct cli *cli)
{
    const char *team = cli->args.words[0];
    const char *text = cli_opt(cli, OPT_BUDGET);
    char name[CLI_PATH_BYTES_MAX] = "", limit[CLI_PATH_BYTES_MAX] = "";
    struct new_budget budget = {0};
    yyjson_doc *doc = NULL;
    struct buf body;
    int level = 0, rc = team_check_options(cli);

    rc = rc || !text ? rc : new_budget_read(cli, &budget);
    if (rc == CLI_OK && text) {
        (void)snprintf(name, sizeof(name), "%s-%.*s", team, SLICE_FMT(budget.every));
        rc = cli_refuse_existing(cli, "budget", name);
    }
    if (rc == CLI_OK && team_has_limit(cli)) {
        (void)snprintf(limit, sizeof(limit), "%s-rate", team);
        rc = cli_refuse_existing(cli, "limit", limit);
    }
    if (rc == CLI_OK) {
        rc = cli_refuse_existing(cli, "team", team);
    }
    if (rc == CLI_OK) {
        rc = cmd_feature_level(cli, &level);
    }
    if (rc) {
        return rc;
    }
    buf_init(&body, TEAM_BODY_BYTES_MAX);
    team_write_body(cli, level, text ? &budget : NULL, name, limit, &body);
    rc = cli_call(cli, "POST", "/admin/v1/apply", &body, &doc);
    if (rc == CLI_OK) {
        terminal_printf("team %s: created\n", team);
        if (text) {
            new_budget_report(name, &budget);
        }
        if (limit[0]) {
            terminal_printf("limit %s: created\n", limit);
        }
        if (cli_opt(cli, OPT_MODELS) != NULL) {
            cli_warn(yyjson_doc_get_root(doc));
        }
    }
    yyjson_doc_free(doc);
    buf_deinit(&body);
    return rc;
}
