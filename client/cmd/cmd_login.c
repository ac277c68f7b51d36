/* The commands login, logout and token print. They talk to the gateway, and need no admin token.
 * With login list and login revoke, an admin manages the logins of others. */
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/spec/field.h"
#include "client/cmd/cmd.h"
#include "client/login/login.h"
#include "client/output.h"
#include "client/terminal.h"

#define LOGIN_INTERVAL_S     5 /* The default of RFC 8628, and what slow_down adds. */
#define LOGIN_INTERVAL_S_MAX 60
#define LOGIN_FAILURES_MAX   10

/* --- login --- */

/* What is not given is taken from an earlier login to the same gateway. */
static int login_choose_gateway(const struct cli *cli, struct arena *a, struct login *ret)
{
    const char *given = cli_opt(cli, OPT_URL), *cacert = cli_opt(cli, OPT_CACERT);
    const bool has_earlier = login_load(a, ret);
    struct slice url;

    given = given != NULL ? given : has_earlier ? ret->url : getenv("QUORATE_GATEWAYS");
    if (given == NULL || given[0] == 0) {
        return cli_fail(CLI_USAGE, "no gateway: pass --url URL or set QUORATE_GATEWAYS");
    }
    url = login_base_url(given);
    if (field_url_fault(url) != NULL) {
        return cli_fail(CLI_USAGE, "the gateway's URL: expected %s", field_url_fault(url));
    }
    if (!has_earlier || !slice_eq(url, slice_str(ret->url))) {
        *ret = (struct login){.url = arena_strdup(a, url), .cacert = "", .proxy = ""};
    }
    ret->proxy = cli_opt(cli, OPT_PROXY) != NULL ? cli_opt(cli, OPT_PROXY) : ret->proxy;
    if (cacert != NULL) { /* Agents will ask for tokens from other directories. */
        char *absolute = arena_alloc(a, PATH_MAX);
        if (realpath(cacert, absolute) == NULL) {
            return cli_fail(CLI_USAGE, "CA file %s: %s", cacert, strerror(errno));
        }
        ret->cacert = absolute;
    }
    return CLI_OK;
}

/* The gateway ends the wait when the code expires. */
static int login_poll(struct login *l, const char *device_code, unsigned interval_s,
                      struct arena *a)
{
    const char *const form[] = {"grant_type", "urn:ietf:params:oauth:grant-type:device_code",
                                "device_code", device_code, NULL};

    for (unsigned failures = 0;;) {
        struct login_reply r;
        bool is_done;

        (void)poll(
            NULL, 0,
            1000 * (int)(interval_s < LOGIN_INTERVAL_S_MAX ? interval_s : LOGIN_INTERVAL_S_MAX));
        r = login_post(l, "/oauth/token", form, a);
        is_done = login_take_tokens(l, &r, a);
        yyjson_doc_free(r.doc);
        failures = r.status == 0 || r.status >= 500 ? failures + 1 : 0;
        if (is_done) {
            return CLI_OK;
        }
        if (strcmp(r.error, "slow_down") == 0) {
            interval_s += LOGIN_INTERVAL_S;
            (void)cli_fail(CLI_OK, "still waiting: %s", r.why);
        } else if (failures == LOGIN_FAILURES_MAX ||
                   (failures == 0 && strcmp(r.error, "authorization_pending") != 0)) {
            return cli_fail(failures > 0 ? CLI_UNREACHABLE : CLI_REFUSED, "%s", r.why);
        }
    }
}

static int login_authorize(struct login *l, struct arena *a)
{
    const struct login_reply r = login_post(l, "/oauth/device/code", (const char *[]){NULL}, a);
    const char *device_code = login_text(r.body, "device_code", a);
    const int interval_s = yyjson_get_int(yyjson_obj_get(r.body, "interval"));
    int rc = CLI_OK;

    if (r.status == 200 && device_code[0] != 0) {
        terminal_eprintf("Open this page, and check that it shows the code %s:\n\n  %s\n\n",
                         login_text(r.body, "user_code", a),
                         login_text(r.body, "verification_uri_complete", a));
    } else if (r.status == 0 || r.status >= 500) {
        rc = cli_fail(CLI_UNREACHABLE, "%s", r.why);
    } else {
        rc = cli_fail(CLI_REFUSED,
                      "%s does not offer logins. It must be a gateway with oidc.login.enabled",
                      l->url);
    }
    yyjson_doc_free(r.doc);
    return rc ? rc
              : login_poll(l, device_code, interval_s > 0 ? (unsigned)interval_s : LOGIN_INTERVAL_S,
                           a);
}

/* Returns NULL, or why the gateway has not ended the login. */
static const char *login_revoke(const struct login *l, struct arena *a)
{
    const char *const form[] = {
        "token", l->refresh_token[0] != 0 ? l->refresh_token : l->access_token, NULL};
    const struct login_reply r = login_post(l, "/oauth/revoke", form, a);

    yyjson_doc_free(r.doc);
    return r.status == 200 ? NULL : r.why;
}

static int login_replace(const struct login *l, struct arena *a)
{
    struct login earlier;
    int fd, rc = login_lock(a, &fd);
    const bool has_earlier = login_load(a, &earlier);

    rc = rc ? rc : login_store(l, a);
    login_unlock(fd);
    if (rc == CLI_OK && has_earlier && login_revoke(&earlier, a) != NULL) {
        (void)cli_fail(CLI_OK, "warning: the earlier login to %s could not be ended", earlier.url);
    }
    return rc;
}

int cmd_login(struct cli *cli)
{
    struct login l = {.url = ""};
    struct arena *a = owned_arena(cli);
    int fd, rc;

    rc = login_lock(a, &fd); /* A place that cannot be written is found before the browser step. */
    rc = rc ? rc : login_choose_gateway(cli, a, &l);
    login_unlock(fd);
    rc = rc ? rc : login_authorize(&l, a);
    rc = rc ? rc : login_replace(&l, a);
    if (rc == CLI_OK) {
        terminal_printf("Logged in to %s as %s%s%s.\n", l.url, l.user,
                        l.team[0] != 0 ? ", for the team " : "", l.team);
    }
    return rc;
}

/* --- logout and token print --- */

static int login_end(const struct login *l, bool force, struct arena *a)
{
    const char *why = login_revoke(l, a);
    int rc;

    if (why != NULL && !force) {
        return cli_fail(
            CLI_UNREACHABLE,
            "the login was not ended: %s\nTry again, or pass --force to delete only the "
            "local copy.",
            why);
    }
    rc = login_remove(a);
    if (rc == CLI_OK) {
        terminal_printf(why == NULL ? "Logged out of %s.\n" : "Deleted the local login to %s.\n",
                        l->url);
    }
    return rc;
}

int cmd_login_end(struct cli *cli)
{
    struct arena *a = owned_arena(cli);
    struct login l;
    int fd, rc;

    rc = login_lock(a, &fd);
    if (rc == CLI_OK && login_load(a, &l)) {
        rc = login_end(&l, cli_opt(cli, OPT_FORCE) != NULL, a);
    } else if (rc == CLI_OK) {
        terminal_printf("Not logged in.\n");
    }
    login_unlock(fd);
    return rc;
}

int cmd_login_print(struct cli *cli)
{
    struct arena *a = owned_arena(cli);
    struct login l;
    int rc;

    rc = login_fresh(cli, cli_opt(cli, OPT_FORCE) != NULL, a, &l);
    if (rc == CLI_OK) {
        terminal_printf("%s\n", l.access_token);
    }
    return rc;
}

/* --- the logins of others --- */

const char *cmd_add_login_filter(struct cli *cli, const char *server, const char *path)
{
    path = cli_param(cli, path, "server", server);
    path = cli_param(cli, path, "user", cli_opt(cli, OPT_USER));
    return cli_param(cli, path, "team", cli_opt(cli, OPT_TEAM));
}

int cmd_login_list(struct cli *cli)
{
    static const struct table_column columns[] = {{"id", "ID", false},
                                                  {"user", "USER", false},
                                                  {"team", "TEAM", false},
                                                  {"client", "CLIENT", false},
                                                  {"refreshed_at", "REFRESHED", false},
                                                  {"expires_at", "EXPIRES", false}};
    yyjson_val *doc = NULL, *items;
    const char *path = cmd_add_login_filter(cli, NULL, "/admin/v1/agent-logins");
    int rc = cli_list(cli, path, &doc, &items);

    if (rc == CLI_OK) {
        cli_show(cli, items, columns, ARRAY_LEN(columns));
    }
    return rc;
}

int cmd_login_revoke(struct cli *cli)
{
    const char *id = cli->args.words[0];
    yyjson_val *doc = NULL;
    const char *path;
    int rc;

    if (strchr(id, '@') != NULL) {
        return cli_fail(CLI_USAGE, "expected an id from 'quoratectl login list'. To end all "
                                   "logins of a person, run 'quoratectl token delete EMAIL'");
    }
    path = cli_path(cli, "/admin/v1/agent-logins/%s", id);
    rc = path == NULL ? cli_fail(CLI_USAGE, "the id is too long")
                      : cli_call(cli, "DELETE", path, NULL, &doc);
    if (rc == CLI_OK && cli->args.output != OUTPUT_TABLE) {
        output_print(cli->args.output, doc);
    } else if (rc == CLI_OK) {
        terminal_printf("login %s: revoked\n", id);
    }
    return rc;
}
