/* The functions that run the commands. Each is named in a row of the command table
 * (client/main/command.h), prints its own errors and returns the exit code. */
#ifndef CLIENT_CMD_CMD_H_
#define CLIENT_CMD_CMD_H_

#include "client/cli.h"

int cmd_apply(struct cli *cli);
int cmd_diff(struct cli *cli);
int cmd_create(struct cli *cli);
int cmd_update(struct cli *cli);
int cmd_set(struct cli *cli);
int cmd_edit(struct cli *cli);
int cmd_reconcile(struct cli *cli);
int cmd_export(struct cli *cli);
int cmd_dataset_export(struct cli *cli);
int cmd_dataset_fill(struct cli *cli);
int cmd_dataset_import(struct cli *cli);
int cmd_dataset_show(struct cli *cli);
int cmd_experiment_run(struct cli *cli);
int cmd_experiment_list(struct cli *cli);
int cmd_experiment_show(struct cli *cli);
int cmd_experiment_stop(struct cli *cli);
int cmd_experiment_delete(struct cli *cli);
int cmd_comment_list(struct cli *cli);
int cmd_comment_add(struct cli *cli);
int cmd_key_status(struct cli *cli);
int cmd_prices_import(struct cli *cli);
int cmd_prices_held(struct cli *cli);
int cmd_prices_approve(struct cli *cli);
int cmd_prices_reject(struct cli *cli);
int cmd_get(struct cli *cli);
int cmd_describe(struct cli *cli);
int cmd_delete(struct cli *cli);
int cmd_team_create(struct cli *cli);
int cmd_budget_create(struct cli *cli);
int cmd_key_create(struct cli *cli);
/* Creates the key that the flags describe, and gives the node's response. */
int cmd_key_request(struct cli *cli, yyjson_val **ret);
int cmd_connect(struct cli *cli);
int cmd_login(struct cli *cli);
int cmd_login_end(struct cli *cli);
int cmd_login_print(struct cli *cli);
int cmd_login_list(struct cli *cli);
int cmd_login_revoke(struct cli *cli);
int cmd_key_list(struct cli *cli);
int cmd_key_rotate(struct cli *cli);
int cmd_key_revoke(struct cli *cli);
int cmd_budget_status(struct cli *cli);
int cmd_budget_history(struct cli *cli);
int cmd_cache_purge(struct cli *cli);
int cmd_cache_misses(struct cli *cli);
int cmd_prompt_label(struct cli *cli);
int cmd_health(struct cli *cli);
int cmd_top(struct cli *cli);
int cmd_drill(struct cli *cli);
int cmd_coverage(struct cli *cli);
/* Reports the gaps of the rules of @kind that the command has shown. */
void cmd_coverage_notes(struct cli *cli, const char *kind);
int cmd_guardrail_status(struct cli *cli);
int cmd_guardrail_test(struct cli *cli);
int cmd_route_explain(struct cli *cli);
int cmd_limit_status(struct cli *cli);
int cmd_mcp_add(struct cli *cli);
int cmd_mcp_test(struct cli *cli);
int cmd_mcp_tools(struct cli *cli);
int cmd_mcp_approve(struct cli *cli);
int cmd_mcp_login(struct cli *cli);
int cmd_mcp_logins(struct cli *cli);
int cmd_mcp_logout(struct cli *cli);
int cmd_run(struct cli *cli);
int cmd_shim(const char *directory, char **argv); /* Returns only if it fails. */
/* Writes a comma-separated list as the member @key. */
void cmd_write_list(struct jsonw *w, const char *key, const char *models);
/* These write a credential: the value for an environment variable, or the member api_key. */
void cmd_write_key_variable(struct jsonw *w, const char *name);
int cmd_write_key_file(struct jsonw *w, const char *name);
int cmd_models(struct cli *cli);
int cmd_provider_add(struct cli *cli);
int cmd_provider_discover(struct cli *cli);
int cmd_provider_status(struct cli *cli);
int cmd_provider_test(struct cli *cli);
int cmd_provider_vendors(struct cli *cli);
int cmd_budget_resolve(struct cli *cli);
int cmd_credit_status(struct cli *cli);
int cmd_credit_list(struct cli *cli);
int cmd_credit_history(struct cli *cli);
int cmd_credit_add(struct cli *cli);
int cmd_credit_refund(struct cli *cli);
int cmd_credit_charge(struct cli *cli);
int cmd_credit_chargeback(struct cli *cli);
int cmd_credit_reverse(struct cli *cli);
int cmd_credit_import(struct cli *cli);
int cmd_credit_release(struct cli *cli);
int cmd_credit_resume(struct cli *cli);
int cmd_budget_adjust(struct cli *cli);
int cmd_budget_override(struct cli *cli);
int cmd_budget_transfer(struct cli *cli);
int cmd_budget_ask(struct cli *cli);
int cmd_budget_requests(struct cli *cli);
int cmd_budget_approve(struct cli *cli);
int cmd_budget_decline(struct cli *cli);
/* Returns @path with the filters `server`, --user and --team, as cli_param() does. */
const char *cmd_add_login_filter(struct cli *cli, const char *server, const char *path);
int cmd_audit(struct cli *cli);
int cmd_audit_verify(struct cli *cli);
int cmd_token_create(struct cli *cli);
int cmd_token_list(struct cli *cli);
int cmd_token_delete(struct cli *cli);
int cmd_forecast(struct cli *cli);
int cmd_alert_status(struct cli *cli);
int cmd_webhook_test(struct cli *cli);
int cmd_margin_list(struct cli *cli);
int cmd_margin_reset(struct cli *cli);
int cmd_statement(struct cli *cli);
int cmd_month_list(struct cli *cli);
int cmd_month_show(struct cli *cli);
int cmd_month_close(struct cli *cli);
int cmd_events(struct cli *cli);
int cmd_usage(struct cli *cli);
/* `usage --by part` and `--by turn`. @period has the parameters `since` and `until`. */
int cmd_parts(struct cli *cli, struct slice period);
/* Returns --filter, which must be given, as a text of the query language. */
const char *cmd_parts_filter(struct cli *cli);
/* `usage --protections`, grouped @by fields of requests. */
int cmd_protections(struct cli *cli, const struct table_column *by, unsigned n_by);
int cmd_query(struct cli *cli);
int cmd_query_fields(struct cli *cli);
int cmd_trace(struct cli *cli);
/* Appends --filter as parameters of GET /admin/v1/requests. */
void cmd_requests_add_filter(const struct cli *cli, struct buf *path);
/* Fails if @response is partial, unless it is shown as a table. Files carry no warning. */
int cmd_query_check_complete(const struct cli *cli, yyjson_val *response);
int cmd_requests(struct cli *cli);
int cmd_requests_export(struct cli *cli);
int cmd_erase(struct cli *cli);
int cmd_explain(struct cli *cli);
int cmd_explain_request(struct cli *cli);
int cmd_schema(struct cli *cli);
int cmd_completion(struct cli *cli);
int cmd_doctor(struct cli *cli);
int cmd_support_bundle(struct cli *cli);
int cmd_cluster_status(struct cli *cli);
int cmd_cluster_key(struct cli *cli);
int cmd_cluster_recover(struct cli *cli);
int cmd_cluster_add(struct cli *cli);
int cmd_cluster_promote(struct cli *cli);
int cmd_cluster_demote(struct cli *cli);
int cmd_cluster_remove(struct cli *cli);
int cmd_cluster_settle(struct cli *cli);
int cmd_cluster_replace(struct cli *cli);
int cmd_cluster_transfer(struct cli *cli);
int cmd_cluster_hold(struct cli *cli);
int cmd_cluster_finalize(struct cli *cli);
int cmd_cluster_set_time(struct cli *cli);
int cmd_master_key_add(struct cli *cli);
int cmd_master_key_rotate(struct cli *cli);
int cmd_master_key_status(struct cli *cli);
int cmd_snapshot_save(struct cli *cli);
int cmd_snapshot_inspect(struct cli *cli);
int cmd_snapshot_status(struct cli *cli);
int cmd_snapshot_restore(struct cli *cli);

#endif /* CLIENT_CMD_CMD_H_ */
