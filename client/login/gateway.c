#include "client/login/gateway.h"

#include <poll.h>
#include <stdlib.h>

#include "base/spec/field.h"
#include "client/local.h"
#include "client/login/login.h"

#define TIMEOUT_MS 10000
#define PAUSE_MS   500

/* --- the gateway and the key --- */

const char *gateway_env(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != 0 ? value : NULL;
}

const char *gateway_urls(const struct cli *cli)
{
    if (cli_opt(cli, OPT_URL) != NULL) {
        return cli_opt(cli, OPT_URL);
    }
    if (getenv("QUORATE_GATEWAYS") == NULL && !local_use_running(&cli->args)) {
        local_use_checkout();
    }
    return gateway_env("QUORATE_GATEWAYS");
}

int gateway_key(const struct cli *cli, struct arena *a, const char **ret)
{
    const char *file = cli_opt(cli, OPT_KEY_FILE);
    struct buf text;
    int rc = CLI_OK;

    *ret = gateway_env("QUORATE_KEY");
    if (file != NULL) {
        rc = cli_read_file(file, HTTP_TOKEN_BYTES_MAX, &text);
        *ret = text.n > 0 ? arena_strdup(a, slice_trim(buf_slice(&text))) : "";
        buf_deinit(&text);
    }
    return rc;
}

static int gateway_add_urls(struct gateway *g, const char *text, struct arena *a)
{
    for (struct slice rest = slice_trim(slice_str(text)); rest.n > 0;) {
        const struct slice url = login_base_url(arena_strdup(a, scan_word(&rest)));
        if (field_url_fault(url) != NULL) {
            return cli_fail(CLI_USAGE, "the gateway's URL: expected %s", field_url_fault(url));
        }
        if (g->n_urls == ARGS_ENDPOINTS_MAX) {
            return cli_fail(CLI_USAGE, "too many gateways: the maximum is %d", ARGS_ENDPOINTS_MAX);
        }
        g->urls[g->n_urls++] = arena_strdup(a, url);
    }
    return g->n_urls > 0
               ? CLI_OK
               : cli_fail(CLI_USAGE, "no gateway: pass --url URL or set QUORATE_GATEWAYS");
}

static int gateway_open_login(struct gateway *g, struct arena *a)
{
    struct login login;
    const int rc = login_fresh(g->cli, false, a, &login);

    if (rc != CLI_OK) {
        return rc;
    }
    g->cacert = g->cacert == NULL && login.cacert[0] != 0 ? login.cacert : g->cacert;
    g->proxy = g->proxy == NULL && login.proxy[0] != 0 ? login.proxy : g->proxy;
    return gateway_add_urls(g, login.url, a);
}

static bool gateway_is_token(const char *text)
{
    const char *p = text;

    while (*p > ' ' && *p <= '~') {
        p++;
    }
    return *p == 0 && p > text;
}

int gateway_open(struct gateway *g, struct cli *cli, struct arena *a)
{
    const bool has_key = cli_opt(cli, OPT_KEY_FILE) != NULL || gateway_env("QUORATE_KEY") != NULL;
    const char *urls;
    int rc;

    *g = (struct gateway){
        .cli = cli, .cacert = cli_opt(cli, OPT_CACERT), .proxy = cli_opt(cli, OPT_PROXY)};
    g->cacert = g->cacert != NULL ? g->cacert : gateway_env("QUORATE_CACERT");
    if (!has_key && login_exists()) {
        return gateway_open_login(g, a);
    }
    urls = gateway_urls(cli);
    rc = gateway_key(cli, a, &g->key);
    if (rc == CLI_OK && g->key == NULL) {
        rc = cli_fail(CLI_USAGE,
                      "no key: set QUORATE_KEY, pass --key-file FILE, or run 'quoratectl login'");
    } else if (rc == CLI_OK && !gateway_is_token(g->key)) {
        rc = cli_fail(CLI_USAGE, "the key is empty, or has spaces or non-ASCII characters");
    }
    return rc != CLI_OK ? rc : gateway_add_urls(g, urls != NULL ? urls : "", a);
}

/* --- calls --- */

static int gateway_read_reply(struct gateway *g, const struct http_call *reply,
                              struct gateway_call *c)
{
    yyjson_val *doc = reply->reply.n > 0 ? owned_parse(g->cli, buf_slice(&reply->reply)) : NULL;
    yyjson_val *error;

    c->status = reply->status;
    if (c->status / 100 == 2 && reply->is_gateway && doc != NULL) {
        c->doc = doc;
        return CLI_OK;
    }
    error = yyjson_obj_get(doc, "error");
    if (reply->is_gateway && cli_text(error, "message", NULL) != NULL) {
        errmsg_set(&c->err, "%s (%s)", cli_text(error, "message", ""),
                   cli_text(error, "code", "error"));
    } else {
        errmsg_set(&c->err, "%s does not respond as a gateway (HTTP %ld)", g->urls[g->at],
                   c->status);
    }
    return c->status >= 502 && c->status <= 504 ? CLI_UNREACHABLE : CLI_REFUSED;
}

/* No connection stays open, so a program that is started later inherits none. */
static int gateway_try(struct gateway *g, const char *authorization, struct gateway_call *c)
{
    struct http_call reply = {.method = c->method,
                              .path = c->path,
                              .body = c->body,
                              .content_type = c->body.n > 0 ? "application/json" : NULL};
    struct http http;
    int rv = http_init_at(&http, &g->urls[g->at], g->cacert, g->proxy, authorization, &c->err);
    int rc = CLI_UNREACHABLE;

    http.timeout_ms = c->timeout_ms > 0 ? c->timeout_ms : TIMEOUT_MS;
    rv = rv != 0 ? rv : http_call_at(&http, 0, &reply, &c->err);
    c->status = 0;
    if (rv == 0) {
        rc = gateway_read_reply(g, &reply, c);
    }
    http_call_deinit(&reply);
    http_deinit(&http);
    return rc;
}

int gateway_call(struct gateway *g, struct gateway_call *c)
{
    struct login login = {.access_token = c->key != NULL ? c->key : g->key};
    const char *authorization;
    struct arena arena;
    int rc = CLI_OK;

    arena_init(&arena, NULL);
    c->doc = NULL;
    if (login.access_token == NULL && (rc = login_fresh(g->cli, false, &arena, &login)) != CLI_OK) {
        errmsg_set(&c->err, "the login cannot be used");
        arena_deinit(&arena);
        return rc;
    }
    g->token_until_ms = login.expires_ms != 0 ? login.expires_ms : g->token_until_ms;
    authorization = arena_printf(&arena, "Authorization: Bearer %s", login.access_token);
    for (unsigned tries = 1; (rc = gateway_try(g, authorization, c)) == CLI_UNREACHABLE; tries++) {
        g->at = (g->at + 1) % g->n_urls;
        if (tries == (c->rounds + 1) * g->n_urls) {
            break;
        }
        (void)poll(NULL, 0, tries % g->n_urls == 0 ? PAUSE_MS : 0);
    }
    arena_deinit(&arena);
    return rc;
}

bool gateway_budget_bounds_calls(yyjson_val *budget)
{
    return strcmp(cli_text(budget, "mode", ""), "hard") == 0 &&
           strcmp(cli_text(budget, "unit", ""), "requests") != 0;
}
