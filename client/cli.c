#include "client/cli.h"

#include "base/check.h"
#include "base/spec/spec.h"
#include "base/text/textfile.h"
#include "client/local.h"
#include "client/output.h"
#include "client/suggest.h"
#include "client/terminal.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

const char *cli_kind(const char *word)
{
    enum kind kind;

    if (kind_parse(slice_str(word), &kind) != 0) {
        struct suggest s = {.typed = slice_str(word)};
        suggest_offer_kinds(&s);
        (void)cli_fail(CLI_USAGE, "unknown resource kind '%s'.%s\nValid kinds: %s", word,
                       suggest_sentence(&s), kind_names());
        return NULL;
    }
    return kind_name(kind);
}

int cli_fail(int code, const char *fmt, ...)
{
    char text[2 * ERRMSG_BYTES_MAX];
    va_list ap;

    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    /* The sentence may come from a node: no control characters to the terminal. */
    for (char *p = text; *p; p++) {
        if ((unsigned char)*p < ' ' && *p != '\n') {
            *p = ' ';
        }
    }
    terminal_eprintf("quoratectl: %s\n", text);
    return code;
}

void cli_warn(yyjson_val *answer)
{
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(yyjson_obj_get(answer, "warnings"), i, n, item)
    {
        terminal_eprintf("quoratectl: warning: %s\n",
                         yyjson_is_str(item) ? yyjson_get_str(item) : "");
    }
    yyjson_arr_foreach(yyjson_obj_get(answer, "unconfirmed"), i, n, item)
    {
        (void)cli_fail(
            CLI_OK,
            "warning: node %s has not confirmed the change; it will apply it when it catches up",
            yyjson_is_str(item) ? yyjson_get_str(item) : "");
    }
}

int cli_fail_err(int rc, const struct errmsg *err)
{
    int code = rc == Q_EINVAL                         ? CLI_USAGE
               : rc == Q_EREFUSED || rc == Q_EUNKNOWN ? CLI_UNREACHABLE
                                                      : CLI_REFUSED;

    return cli_fail(code, "%s", err->text[0] ? err->text : err_str(rc));
}

const char *cli_text(yyjson_val *obj, const char *key, const char *otherwise)
{
    yyjson_val *v = yyjson_obj_get(obj, key);

    if (yyjson_is_str(v)) {
        return yyjson_get_str(v);
    }
    return yyjson_is_raw(v) ? yyjson_get_raw(v) : otherwise;
}

void cli_show(struct cli *cli, yyjson_val *rows, const struct table_column *columns,
              unsigned n_columns)
{
    struct buf out;

    if (cli->args.output != OUTPUT_TABLE && cli->args.output != OUTPUT_CSV) {
        output_print(cli->args.output, rows);
        return;
    }
    buf_init(&out, OUTPUT_BYTES_MAX);
    if (cli->args.output == OUTPUT_CSV) {
        table_add_csv(&out, columns, n_columns, rows, true);
    } else {
        table_add(&out, columns, n_columns, rows);
    }
    output_flush(&out);
    buf_deinit(&out);
}

void cli_show_facts(struct cli *cli, yyjson_val *obj, const struct table_column *facts,
                    unsigned n_facts)
{
    struct buf *out = owned_buf(cli, OUTPUT_BYTES_MAX);

    if (cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, obj);
        return;
    }
    table_add_facts(out, facts, n_facts, obj);
    output_flush(out);
}

int cli_show_items(struct cli *cli, const char *path, const struct table_column *columns,
                   unsigned n_columns)
{
    yyjson_val *doc = NULL;
    const int rc = cli_get(cli, path, &doc);

    if (rc == CLI_OK) {
        cli_show(cli, yyjson_obj_get(doc, "items"), columns, n_columns);
    }
    return rc;
}

bool cli_is_brief(const struct cli *cli)
{
    const char *format = cli_opt(cli, OPT_OUTPUT);

    return (format == NULL || strcmp(format, "table") == 0) && isatty(STDOUT_FILENO);
}

void cli_add_json(struct buf *out, const yyjson_val *val)
{
    size_t n;
    char *text = yyjson_val_write(val, 0, &n);

    if (text) {
        buf_add(out, text, n);
        free(text);
    } else {
        buf_add_str(out, "null");
    }
}

/* It answers, but not as the admin API does. */
static int cli_fail_stranger(struct cli *cli, const struct http_call *c)
{
    const char *endpoint = cli->http.endpoints[cli->http.at];

    if (c->is_gateway) {
        return cli_fail(CLI_REFUSED,
                        "%s is the gateway port of a node; set --endpoint to the node's admin "
                        "address (listen.admin)",
                        endpoint);
    }
    return cli_fail(
        CLI_REFUSED,
        "%s is not a Quorate node: unexpected response to %s %s (HTTP %ld); check --endpoint",
        endpoint, c->method, c->path, c->status);
}

/* A refused change lists what else is wrong with it. */
static void cli_fail_error(struct cli *cli, yyjson_val *error)
{
    yyjson_arr_iter others = yyjson_arr_iter_with(yyjson_obj_get(error, "others"));

    for (yyjson_val *m = yyjson_obj_get(error, "message"); yyjson_is_str(m);
         m = yyjson_arr_iter_next(&others)) {
        char place[ERRMSG_BYTES_MAX] = "";

        if (cli->place) {
            cli->place(cli->place_arg, yyjson_get_str(m), place, sizeof(place));
        }
        (void)cli_fail(CLI_REFUSED, "%s%s (%s)", place, yyjson_get_str(m),
                       cli_text(error, "code", ""));
    }
}

int cli_fail_reply(struct cli *cli, const struct http_call *c)
{
    int exit_code = c->status == 503 || c->status == 504 ? CLI_UNREACHABLE : CLI_REFUSED;
    struct errmsg ignored;
    yyjson_doc *doc = NULL;
    yyjson_val *error;

    if (c->is_gateway) {
        return cli_fail_stranger(cli, c);
    }
    if (json_parse(buf_slice(&c->reply), &doc, &ignored) == 0) {
        error = yyjson_obj_get(yyjson_doc_get_root(doc), "error");
        if (c->status == 401 && cli_text(error, "code", NULL) &&
            strcmp(cli_text(error, "code", ""), "token_expired") != 0) {
            (void)cli_fail(exit_code,
                           "the token in %s was rejected by %s: %s\nUse a token from 'token "
                           "create', an OIDC ID token, or the node's admin_token_file.",
                           cli_opt(cli, OPT_TOKEN_FILE), cli->http.endpoints[cli->http.at],
                           cli_text(error, "message", "no reason was given"));
            yyjson_doc_free(doc);
            return exit_code;
        }
        /* The API advises a query parameter, for which there is no flag. */
        if (strcmp(cli_text(error, "code", ""), "no_quorum") == 0 &&
            strstr(cli_text(error, "message", ""), "?stale=true") != NULL) {
            yyjson_doc_free(doc);
            return cli_fail(exit_code, "There is no leader with a quorum. Run 'quoratectl doctor', "
                                       "which works without one. (no_quorum)");
        }
        if (cli_text(error, "message", NULL) && cli_text(error, "code", NULL)) {
            cli_fail_error(cli, error);
            yyjson_doc_free(doc);
            return exit_code;
        }
    }
    yyjson_doc_free(doc);
    if (exit_code == CLI_UNREACHABLE) { /* A load balancer says so, too. */
        return cli_fail(
            exit_code,
            "%s returned HTTP %ld without an error message; check that the node is running",
            cli->http.endpoints[cli->http.at], c->status);
    }
    return cli_fail_stranger(cli, c);
}

int cli_connect(struct cli *cli)
{
    struct errmsg err = {0};
    int rc;

    if (!cli->has_gateway) {
        (void)local_use_running(&cli->args);
    }
    rc = args_env(&cli->args, &err);
    rc = rc ? rc : http_init(&cli->http, &cli->args, &err);
    return rc ? cli_fail_err(rc, &err) : CLI_OK;
}

void cli_deinit(struct cli *cli)
{
    owned_release(cli, 0);
    http_deinit(&cli->http);
    args_deinit(&cli->args);
}

const char *cli_path(struct cli *cli, const char *fmt, ...)
{
    struct buf *path = owned_buf(cli, CLI_PATH_BYTES_MAX);
    va_list ap;

    va_start(ap, fmt);
    for (const char *p = fmt; *p != 0; p++) {
        if (*p != '%') {
            buf_add(path, p, 1);
        } else if (*++p == 'd') {
            buf_printf(path, "%d", va_arg(ap, int));
        } else {
            ASSERT(*p == 's');
            http_add_query(path, va_arg(ap, const char *));
        }
    }
    va_end(ap);
    buf_add_u8(path, 0);
    return path->full ? NULL : path->p;
}

const char *cli_param(struct cli *cli, const char *path, const char *name, const char *value)
{
    struct buf *longer;

    if (path == NULL || value == NULL) {
        return path;
    }
    longer = owned_buf(cli, CLI_PATH_BYTES_MAX);
    buf_printf(longer, "%s%c%s=", path, strchr(path, '?') != NULL ? '&' : '?', name);
    http_add_query(longer, value);
    buf_add_u8(longer, 0);
    return longer->full ? NULL : longer->p;
}

int cli_call(struct cli *cli, const char *method, const char *path, const struct buf *body,
             yyjson_val **ret)
{
    struct http_call c = {.method = method, .path = path};
    struct errmsg err = {0};
    yyjson_doc *parsed = NULL;
    yyjson_val *ignored;
    int rc;

    ret = ret != NULL ? ret : &ignored;
    *ret = NULL;
    if (path == NULL) {
        return cli_fail(CLI_USAGE, "the name is too long");
    }
    if (body) {
        if (body->full) {
            return cli_fail(CLI_REFUSED, "the request is larger than the limit of %zu bytes",
                            body->cap);
        }
        c.body = buf_slice(body);
        c.content_type = "application/json";
    }
    rc = http_call(&cli->http, &c, &err);
    if (cli->http.patient && (rc == Q_EREFUSED || rc == Q_EUNKNOWN || c.status == 503)) {
        rc = CLI_UNREACHABLE;
    } else if (rc) {
        rc = cli_fail_err(rc, &err);
    } else if (cli->splits && c.status == 413) {
        rc = CLI_TOO_LARGE;
    } else if (cli->probes && c.status >= 400 && c.status <= 404) {
        rc = CLI_NO_MATCH;
    } else if (c.status < 200 || c.status > 299) {
        rc = cli_fail_reply(cli, &c);
    } else if (c.is_gateway ||
               (c.reply.n && json_parse_wrapped(buf_slice(&c.reply), &parsed, &err) != 0)) {
        rc = cli_fail_stranger(cli, &c);
    }
    *ret = owned_doc(cli, parsed);
    http_call_deinit(&c);
    return rc;
}

int cli_get(struct cli *cli, const char *path, yyjson_val **ret)
{
    return cli_call(cli, "GET", path, NULL, ret);
}

int cli_post(struct cli *cli, const char *path, const char *json, yyjson_val **ret)
{
    struct buf *body = owned_buf(cli, CLI_FILE_BYTES_MAX);

    buf_add_str(body, json);
    return cli_call(cli, "POST", path, body, ret);
}

long cli_peek(struct cli *cli, const char *path, yyjson_val **ret)
{
    return cli_try(cli, "GET", path, NULL, ret);
}

long cli_try(struct cli *cli, const char *method, const char *path, const struct buf *body,
             yyjson_val **ret)
{
    struct http_call c = {.method = method,
                          .path = path,
                          .body = body != NULL ? buf_slice(body) : SLICE(""),
                          .content_type = body != NULL ? "application/json" : NULL};
    struct errmsg ignored = {0};
    const long status = path != NULL && http_call(&cli->http, &c, &ignored) == 0 ? c.status : 0;

    if (status == 200 && ret != NULL) {
        *ret = owned_parse(cli, buf_slice(&c.reply));
    }
    http_call_deinit(&c);
    return status;
}

/* Only whole lines are written, so that no character is split on its way to a terminal. */
static bool cli_on_download(void *arg, const char *p, size_t n)
{
    struct buf *line = arg;
    size_t whole = n;

    while (whole > 0 && p[whole - 1] != '\n') {
        whole--;
    }
    if (whole > 0) {
        buf_add(line, p, whole);
        output_flush(line);
    }
    buf_add(line, p + whole, n - whole);
    return !line->full && !output_is_closed();
}

int cli_download(struct cli *cli, const char *path)
{
    struct buf *line = owned_buf(cli, OUTPUT_BYTES_MAX);
    struct http_call c = {.method = "GET", .path = path, .on_bytes = cli_on_download, .arg = line};
    struct errmsg err = {0};
    int rc = http_call(&cli->http, &c, &err);

    if (rc != 0) {
        rc = output_is_closed() ? CLI_OK : cli_fail_err(rc, &err);
    } else if (c.status != 200) {
        rc = cli_fail_reply(cli, &c);
    } else {
        output_flush(line);
    }
    http_call_deinit(&c);
    return rc;
}

/* One page; its list in *ret_items. */
static int cli_page(struct cli *cli, const char *path, yyjson_val **ret, yyjson_val **ret_items)
{
    int rc = cli_get(cli, path, ret);

    *ret_items = yyjson_obj_get(*ret, "items");
    if (rc == CLI_OK && !yyjson_is_arr(*ret_items)) {
        const struct http_call c = {.method = "GET", .path = path, .status = 200};
        return cli_fail_stranger(cli, &c);
    }
    return rc;
}

/* *ret, the first page of several, becomes all of them. */
static int cli_other_pages(struct cli *cli, const char *path, yyjson_val **ret,
                           yyjson_val **ret_items)
{
    const size_t mark = owned_mark(cli);
    yyjson_mut_doc *all = yyjson_mut_doc_new(NULL);
    yyjson_mut_val *root = yyjson_mut_obj(all), *list = yyjson_mut_arr(all);
    const char *next = "";
    struct buf more;
    int rc = CLI_OK;

    buf_init(&more, CLI_PATH_BYTES_MAX);
    yyjson_mut_doc_set_root(all, root);
    (void)yyjson_mut_obj_add_val(all, root, "items", list);
    while (rc == CLI_OK && next != NULL) {
        yyjson_val *item;
        size_t i, n;
        yyjson_arr_foreach(*ret_items, i, n, item)
        {
            (void)yyjson_mut_arr_append(list, yyjson_val_mut_copy(all, item));
        }
        next = cli_text(*ret, "next", NULL);
        if (next != NULL) {
            buf_clear(&more);
            buf_printf(&more, "%s&after=%s", path, next);
            buf_add_u8(&more, 0);
            owned_release(cli, mark);
            rc = cli_page(cli, more.p, ret, ret_items);
        }
    }
    if (rc == CLI_OK) {
        yyjson_obj_iter members = yyjson_obj_iter_with(*ret);
        for (yyjson_val *key; (key = yyjson_obj_iter_next(&members)) != NULL;) {
            if (!yyjson_equals_str(key, "items")) { /* Every page repeats the other members. */
                (void)yyjson_mut_obj_add(root, yyjson_val_mut_copy(all, key),
                                         yyjson_val_mut_copy(all, yyjson_obj_iter_get_val(key)));
            }
        }
        owned_release(cli, mark);
        *ret = owned_doc(cli, yyjson_mut_doc_imut_copy(all, NULL));
        *ret_items = yyjson_obj_get(*ret, "items");
    }
    yyjson_mut_doc_free(all);
    buf_deinit(&more);
    return rc;
}

int cli_pages(struct cli *cli, const char *path, yyjson_val **ret, yyjson_val **ret_items)
{
    const int rc = cli_page(cli, path, ret, ret_items);

    return rc == CLI_OK && yyjson_obj_get(*ret, "next") != NULL
               ? cli_other_pages(cli, path, ret, ret_items)
               : rc;
}

int cli_list(struct cli *cli, const char *path, yyjson_val **ret, yyjson_val **ret_items)
{
    /* Asked for something of its own: short, or in one piece. */
    if (path == NULL || strchr(path, '?') != NULL) {
        return cli_page(cli, path, ret, ret_items);
    }
    path = cli_param(cli, path, "limit", cli_path(cli, "%d", CLI_PAGE));
    return cli_pages(cli, path, ret, ret_items);
}

int cli_refuse_existing(struct cli *cli, const char *kind, const char *name)
{
    struct http_call c = {.method = "GET"};
    struct errmsg err = {0};
    const char *path = cli_path(cli, "/admin/v1/%ss/%s", kind, name);
    int rc;

    if (path == NULL) {
        return cli_fail(CLI_USAGE, "the name is too long");
    }
    c.path = path;
    rc = http_call(&cli->http, &c, &err);
    if (rc) {
        rc = cli_fail_err(rc, &err);
    } else if (c.status == 200) {
        rc = cli_fail(CLI_REFUSED, "%s %s already exists; nothing was changed", kind, name);
    } else if (c.status != 404) {
        rc = cli_fail_reply(cli, &c);
    }
    http_call_deinit(&c);
    return rc;
}

int cli_read_file(const char *name, size_t max, struct buf *ret)
{
    FILE *f = strcmp(name, "-") == 0 ? stdin : fopen(name, "re");
    int rc = CLI_OK;

    buf_init(ret, max);
    if (!f) {
        return cli_fail(CLI_REFUSED, "%s: %s", name, strerror(errno));
    }
    while (!feof(f) && !ferror(f)) {
        char part[16384];
        buf_add(ret, part, fread(part, 1, sizeof(part), f));
        if (ret->full) {
            rc = cli_fail(CLI_REFUSED, "%s: the file is larger than the limit of %zu bytes", name,
                          max);
            break;
        }
    }
    if (ferror(f)) {
        rc = cli_fail(CLI_REFUSED, "%s: %s", name, strerror(errno));
    }
    if (f != stdin) {
        (void)fclose(f);
    }
    textfile_mend(ret);
    return rc;
}
