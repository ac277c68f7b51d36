/* What the commands share: the arguments, the connection, and the way to say that something failed.
 * A command returns an exit code and has then said why. */
#ifndef CLIENT_CLI_H_
#define CLIENT_CLI_H_

#include "base/json.h"
#include "client/args.h"
#include "client/http.h"
#include "client/owned.h"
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
    CLI_NO_MATCH = 5,    /* Of cli_call() with `probes`; no exit code. */
};

struct cli {
    struct args args;
    struct http http;
    struct owned owned;
    /* Where in a file is what a node's refusal speaks of? Gives "FILE:LINE: ", or "". NULL: there
     * is no file. */
    void (*place)(void *arg, const char *message, char *out, size_t cap);
    void *place_arg;
    bool splits; /* The caller can send less at a time: that a request is too large is not said. */
    bool probes; /* The caller has another way: statuses 400 to 404 are not reported. */
    bool has_gateway; /* The command has chosen one, so a local cluster is not the default. */
};

/* "models" and "model" -> "model"; NULL when there is no such kind, which has then been said. */
const char *cli_kind(const char *word);

/* "quoratectl: sentence" on stderr; returns @code. */
int cli_fail(int code, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The exit code for a failure of base/. */
int cli_fail_err(int rc, const struct errmsg *err);

/* Reads the environment and the token: before the first call. The exit code. */
int cli_connect(struct cli *cli);
void cli_deinit(struct cli *cli);

/* Formats a path, which the command owns. @fmt takes %d, and %s, which is percent-encoded. Returns
 * NULL if it is too long, which cli_call() and the functions that use it report. */
const char *cli_path(struct cli *cli, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Likewise, @path with one more query parameter. Returns @path if it or @value is NULL. */
const char *cli_param(struct cli *cli, const char *path, const char *name, const char *value);

/* Calls and parses the answer into *ret, which the command owns (NULL when there is no body).
 * Numbers are raw text. @body and @ret may be NULL. Anything but 2xx has been said: CLI_REFUSED or
 * CLI_UNREACHABLE. */
int cli_call(struct cli *cli, const char *method, const char *path, const struct buf *body,
             yyjson_val **ret);
int cli_get(struct cli *cli, const char *path, yyjson_val **ret);
int cli_post(struct cli *cli, const char *path, const char *json, yyjson_val **ret);
/* The same of a list, page by page: *ret_items are its members. */
int cli_list(struct cli *cli, const char *path, yyjson_val **ret, yyjson_val **ret_items);
/* The same for a path that has a query. */
int cli_pages(struct cli *cli, const char *path, yyjson_val **ret, yyjson_val **ret_items);
/* Gets @path and reports no failure. Returns the HTTP status, or 0 without one. Only 200 sets *ret,
 * and @ret may be NULL. */
long cli_peek(struct cli *cli, const char *path, yyjson_val **ret);
/* The same for any call. */
long cli_try(struct cli *cli, const char *method, const char *path, const struct buf *body,
             yyjson_val **ret);
/* Gets @path and prints the response as it is. The exit code. */
int cli_download(struct cli *cli, const char *path);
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
/* The same for one object, whose table has a line for each of @facts. */
void cli_show_facts(struct cli *cli, yyjson_val *obj, const struct table_column *facts,
                    unsigned n_facts);
/* Gets @path and shows its "items". The exit code. */
int cli_show_items(struct cli *cli, const char *path, const struct table_column *columns,
                   unsigned n_columns);
/* Whether a person reads the default table on a terminal. Scripts get every row and column. */
bool cli_is_brief(const struct cli *cli);
/* Appends @val as JSON. */
void cli_add_json(struct buf *out, const yyjson_val *val);
/* The whole file as UTF-8, "-" being stdin; @max bytes at most. The exit code. */
int cli_read_file(const char *name, size_t max, struct buf *ret);

#endif /* CLIENT_CLI_H_ */
