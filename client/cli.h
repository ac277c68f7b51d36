/* What the commands share: the arguments, the connection, and the way to say that something failed.
 * A command returns an exit code and has then said why. */
#ifndef CLIENT_CLI_H_
#define CLIENT_CLI_H_

#include "base/json.h"
#include "client/args.h"
#include "client/http.h"
#include "client/table.h"

#define CLI_FILE_BYTES_MAX (16u << 20)
#define CLI_PATH_BYTES_MAX 16384
#define CLI_PAGE           1000 /* Items of a list that a node gives at a time. */

enum cli_exit {
    CLI_OK = 0,
    CLI_REFUSED = 1, /* The node, or the file, said no. */
    CLI_USAGE = 2,
    CLI_UNREACHABLE = 3, /* No node answered. */
    CLI_TOO_LARGE = 4,   /* Of cli_call() with `splits`; no exit code. */
};

struct cli {
    struct args args;
    struct http http;
    /* Where in a file is what a node's refusal speaks of? Gives "FILE:LINE: ", or "". NULL: there
     * is no file. */
    void (*place)(void *arg, const char *message, char *out, size_t cap);
    void *place_arg;
    bool splits; /* The caller can send less at a time: that a request is too large is not said. */
};

/* "models" and "model" -> "model"; NULL when there is no such kind, which has then been said. */
const char *cli_kind(const char *word);

/* "quoratectl: sentence" on stderr; returns @code. */
int cli_fail(int code, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The exit code for a failure of base/. */
int cli_fail_err(int rc, const struct errmsg *err);

/* Reads the environment and the token: before the first call. The exit code. */
int cli_connect(struct cli *cli);
/* Calls and parses the answer into *ret (yyjson_doc_free(); NULL when there is no body). Numbers
 * are raw text. @body NULL: none. Anything but 2xx has been said:
 * CLI_REFUSED or CLI_UNREACHABLE. */
int cli_call(struct cli *cli, const char *method, const char *path, const struct buf *body,
             yyjson_doc **ret);
int cli_get(struct cli *cli, const char *path, yyjson_doc **ret);
/* The same of a list, page by page: *ret_items are its members. */
int cli_list(struct cli *cli, const char *path, yyjson_doc **ret, yyjson_val **ret_items);
/* Says the "warnings" of an answer on stderr, a line each. */
void cli_warn(yyjson_val *answer);
/* Says the {"error": ...} of an answer; returns the exit code. */
int cli_fail_reply(struct cli *cli, const struct http_call *c);

/* For what is created: apply would replace a resource of that name. The exit code. */
int cli_refuse_existing(struct cli *cli, const char *kind, const char *name);

/* The value of an option, or NULL. */
static inline const char *cli_opt(const struct cli *cli, enum args_option o)
{
    return cli->args.value[o];
}
/* A string member as C text; @otherwise when it is missing. */
const char *cli_text(yyjson_val *obj, const char *key, const char *otherwise);
/* Prints the array @rows as -o says: a table of @columns, JSON or YAML. */
void cli_show(struct cli *cli, yyjson_val *rows, const struct table_column *columns,
              unsigned n_columns);
/* Appends @val as JSON. */
void cli_add_json(struct buf *out, const yyjson_val *val);
/* The whole file as UTF-8, "-" being stdin; @max bytes at most. The exit code. */
int cli_read_file(const char *name, size_t max, struct buf *ret);

/* cmd/, import/: one function a command, named in the table of command.h. */
int cmd_apply(struct cli *cli);
int cmd_diff(struct cli *cli);
int cmd_export(struct cli *cli);
int cmd_import_litellm(struct cli *cli);
int cmd_import_langfuse(struct cli *cli);
int cmd_dataset_fill(struct cli *cli);
int cmd_dataset_show(struct cli *cli);
int cmd_experiment_run(struct cli *cli);
int cmd_experiment_list(struct cli *cli);
int cmd_import_helicone(struct cli *cli);
int cmd_key_status(struct cli *cli);
int cmd_prices_import(struct cli *cli);
int cmd_get(struct cli *cli);
int cmd_describe(struct cli *cli);
int cmd_delete(struct cli *cli);
int cmd_team_create(struct cli *cli);
int cmd_key_create(struct cli *cli);
int cmd_key_list(struct cli *cli);
int cmd_key_rotate(struct cli *cli);
int cmd_key_revoke(struct cli *cli);
int cmd_budget_status(struct cli *cli);
int cmd_cache_purge(struct cli *cli);
int cmd_prompt_label(struct cli *cli);
int cmd_health(struct cli *cli);
int cmd_top(struct cli *cli);
int cmd_drill(struct cli *cli);
int cmd_route_explain(struct cli *cli);
int cmd_limit_status(struct cli *cli);
int cmd_provider_add(struct cli *cli);
int cmd_provider_status(struct cli *cli);
int cmd_provider_test(struct cli *cli);
int cmd_provider_vendors(struct cli *cli);
int cmd_budget_resolve(struct cli *cli);
int cmd_budget_adjust(struct cli *cli);
int cmd_budget_override(struct cli *cli);
int cmd_audit(struct cli *cli);
int cmd_audit_verify(struct cli *cli);
int cmd_token_create(struct cli *cli);
int cmd_token_list(struct cli *cli);
int cmd_token_delete(struct cli *cli);
int cmd_events(struct cli *cli);
int cmd_usage(struct cli *cli);
int cmd_requests(struct cli *cli);
int cmd_requests_export(struct cli *cli);
int cmd_explain(struct cli *cli);
int cmd_explain_request(struct cli *cli);
int cmd_schema(struct cli *cli);
int cmd_completion(struct cli *cli);
int cmd_help(struct cli *cli);
int cmd_version(struct cli *cli);
int cmd_cluster_status(struct cli *cli);
int cmd_cluster_key(struct cli *cli);
int cmd_cluster_recover(struct cli *cli);
int cmd_cluster_add(struct cli *cli);
int cmd_cluster_promote(struct cli *cli);
int cmd_cluster_demote(struct cli *cli);
int cmd_cluster_remove(struct cli *cli);
int cmd_cluster_replace(struct cli *cli);
int cmd_cluster_transfer(struct cli *cli);
int cmd_snapshot_save(struct cli *cli);
int cmd_snapshot_restore(struct cli *cli);

#endif /* CLIENT_CLI_H_ */
