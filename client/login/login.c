#include "client/login/login.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/text/textfile.h"
#include "client/connect/files.h"

#define LOGIN_BYTES 32768
/* Agents keep a printed token for five minutes, so it should last longer than that. */
#define LOGIN_MARGIN_MS 360000

/* --- the file --- */

static bool login_is_set(const char *text)
{
    return text != NULL && text[0] != 0;
}

/* Returns "" if the environment names no place for it. */
static const char *login_path(struct arena *a)
{
    const char *file = getenv("QUORATE_LOGIN_FILE");
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");

    return login_is_set(file)     ? file
           : login_is_set(config) ? arena_printf(a, "%s/quorate/login.json", config)
           : login_is_set(home)   ? arena_printf(a, "%s/.config/quorate/login.json", home)
                                  : "";
}

bool login_exists(void)
{
    struct arena a;
    bool exists;

    arena_init(&a, NULL);
    exists = access(login_path(&a), F_OK) == 0;
    arena_deinit(&a);
    return exists;
}

/* The login is replaced by renaming, so the lock has a file of its own. */
int login_lock(struct arena *a, int *ret_fd)
{
    const char *path = login_path(a), *slash = strrchr(path, '/');
    const char *lock = arena_printf(a, "%s.lock", path);

    *ret_fd = -1;
    if (path[0] == 0) {
        return cli_fail(CLI_USAGE, "no place for the login: set HOME or QUORATE_LOGIN_FILE");
    }
    if (slash != NULL &&
        files_make_directory(a, arena_strdup(a, slice_of(path, (size_t)(slash - path)))) !=
            CLI_OK) {
        return CLI_REFUSED;
    }
    *ret_fd = open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    return *ret_fd >= 0 && flock(*ret_fd, LOCK_EX) == 0
               ? CLI_OK
               : cli_fail(CLI_REFUSED, "%s: %s", lock, strerror(errno));
}

const char *login_text(yyjson_val *object, const char *key, struct arena *a)
{
    char *text = arena_strdup(a, json_slice(yyjson_obj_get(object, key)));

    for (char *p = text; *p != 0; p++) {
        *p = (unsigned char)*p < ' ' || *p == 0x7f ? '?' : *p;
    }
    return text;
}

bool login_load(struct arena *a, struct login *ret)
{
    char *space = arena_alloc(a, LOGIN_BYTES);
    struct slice text;
    yyjson_val *root;
    yyjson_doc *doc;

    if (textfile_read(login_path(a), space, LOGIN_BYTES, &text) != 0 ||
        json_parse(text, &doc, NULL) != 0) {
        return false;
    }
    root = yyjson_doc_get_root(doc);
    *ret = (struct login){.url = login_text(root, "url", a),
                          .cacert = login_text(root, "cacert", a),
                          .proxy = login_text(root, "proxy", a),
                          .user = login_text(root, "user", a),
                          .team = login_text(root, "team", a),
                          .access_token = login_text(root, "access_token", a),
                          .refresh_token = login_text(root, "refresh_token", a),
                          .issued_ms = yyjson_get_sint(yyjson_obj_get(root, "issued_ms")),
                          .expires_ms = yyjson_get_sint(yyjson_obj_get(root, "expires_ms"))};
    yyjson_doc_free(doc);
    return ret->url[0] != 0 && ret->access_token[0] != 0 && ret->issued_ms >= 0 &&
           ret->expires_ms >= 0;
}

int login_store(const struct login *l, struct arena *a)
{
    struct jsonw w;
    struct buf out;
    int rc;

    buf_init(&out, LOGIN_BYTES - 1);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    jsonw_kstr(&w, "url", l->url);
    jsonw_kstr(&w, "cacert", l->cacert);
    jsonw_kstr(&w, "proxy", l->proxy);
    jsonw_kstr(&w, "user", l->user);
    jsonw_kstr(&w, "team", l->team);
    jsonw_kstr(&w, "access_token", l->access_token);
    jsonw_kstr(&w, "refresh_token", l->refresh_token);
    jsonw_ki64(&w, "issued_ms", l->issued_ms);
    jsonw_ki64(&w, "expires_ms", l->expires_ms);
    jsonw_obj_end(&w);
    buf_add_u8(&out, '\n');
    rc = out.full ? cli_fail(CLI_REFUSED, "the tokens of %s are too large", l->url)
                  : files_store(a, login_path(a), buf_slice(&out));
    buf_deinit(&out);
    return rc;
}

int login_remove(struct arena *a)
{
    return unlink(login_path(a)) == 0 || errno == ENOENT
               ? CLI_OK
               : cli_fail(CLI_REFUSED, "%s: %s", login_path(a), strerror(errno));
}

/* --- the gateway --- */

struct login_reply login_post(const struct login *l, const char *path, const char *const *form,
                              struct arena *a)
{
    struct http_call call = {
        .method = "POST", .path = path, .content_type = "application/x-www-form-urlencoded"};
    struct login_reply r = {.error = ""};
    struct errmsg err = {{0}};
    struct http gateway;
    struct buf body;

    buf_init(&body, 4 * (size_t)LOGIN_BYTES);
    buf_add_str(&body, "client_id=quoratectl");
    for (; *form != NULL; form += 2) {
        buf_printf(&body, "&%s=", form[0]);
        http_add_query(&body, form[1]);
    }
    call.body = buf_slice(&body);
    if (http_init_at(&gateway, &l->url, l->cacert[0] != 0 ? l->cacert : NULL, l->proxy,
                     "Accept: application/json", &err) != 0 ||
        http_call_at(&gateway, 0, &call, &err) != 0) {
        r.why = arena_strdup(a, slice_str(err.text));
    } else {
        r.status = call.status;
        if (call.reply.n > 0 && json_parse(buf_slice(&call.reply), &r.doc, NULL) == 0) {
            r.body = yyjson_doc_get_root(r.doc);
        }
        r.error = login_text(r.body, "error", a);
        r.why = r.error[0] != 0 ? login_text(r.body, "error_description", a)
                                : arena_printf(a, "%s returned status %ld", l->url, r.status);
    }
    http_call_deinit(&call);
    http_deinit(&gateway);
    buf_deinit(&body);
    return r;
}

bool login_take_tokens(struct login *l, const struct login_reply *r, struct arena *a)
{
    if (r->status != 200 || login_text(r->body, "access_token", a)[0] == 0) {
        return false;
    }
    l->access_token = login_text(r->body, "access_token", a);
    l->refresh_token = login_text(r->body, "refresh_token", a);
    l->user = login_text(r->body, "email", a);
    l->team = login_text(r->body, "team", a);
    l->issued_ms = clock_wall_ms(clock_system());
    l->expires_ms =
        l->issued_ms + (int64_t)yyjson_get_int(yyjson_obj_get(r->body, "expires_in")) * 1000;
    return true;
}

/* --- refreshing --- */

static bool login_is_stale(const struct login *l, int64_t now_ms)
{
    const int64_t half_ms = (l->expires_ms - l->issued_ms) / 2;

    return now_ms < l->issued_ms ||
           l->expires_ms - now_ms <= (half_ms < LOGIN_MARGIN_MS ? half_ms : LOGIN_MARGIN_MS);
}

/* A token that has not expired is still of use while the gateway cannot refresh it. */
static int login_refresh(struct login *l, struct arena *a)
{
    const char *const form[] = {"grant_type", "refresh_token", "refresh_token", l->refresh_token,
                                NULL};
    const struct login_reply r = login_post(l, "/oauth/token", form, a);
    int rc;

    if (login_take_tokens(l, &r, a)) {
        rc = login_store(l, a);
    } else if (strcmp(r.error, "invalid_grant") == 0) {
        rc = cli_fail(CLI_REFUSED, "%s\nRun 'quoratectl login'.", r.why);
    } else if (clock_wall_ms(clock_system()) < l->expires_ms) {
        rc = cli_fail(CLI_OK, "warning: the login was not refreshed: %s", r.why);
    } else {
        rc = cli_fail(CLI_UNREACHABLE, "the login has expired and was not refreshed: %s", r.why);
    }
    yyjson_doc_free(r.doc);
    return rc;
}

static int login_check(const struct cli *cli, bool force, struct arena *a, struct login *l)
{
    const int64_t now_ms = clock_wall_ms(clock_system());
    const char *wanted = cli_opt(cli, OPT_URL);

    if (!login_load(a, l)) {
        return cli_fail(CLI_REFUSED, "not logged in. Run 'quoratectl login'");
    }
    if (wanted != NULL && !slice_eq(login_base_url(wanted), slice_str(l->url))) {
        return cli_fail(CLI_REFUSED, "logged in to %s, not to %s. Run 'quoratectl login --url %s'",
                        l->url, wanted, wanted);
    }
    if (l->refresh_token[0] == 0) {
        return now_ms < l->expires_ms
                   ? CLI_OK
                   : cli_fail(CLI_REFUSED, "the login has expired. Run 'quoratectl login'");
    }
    return force || login_is_stale(l, now_ms) ? login_refresh(l, a) : CLI_OK;
}

struct slice login_base_url(const char *given)
{
    struct slice url = slice_of(given, strcspn(given, " "));

    url.n -= slice_ends(url, SLICE("/"));
    url.n -= slice_ends(url, SLICE("/v1")) ? 3 : 0;
    return url;
}

int login_fresh(const struct cli *cli, bool force, struct arena *a, struct login *ret)
{
    int fd, rc = login_lock(a, &fd);

    rc = rc ? rc : login_check(cli, force, a, ret);
    login_unlock(fd);
    return rc;
}

void login_unlock(int fd)
{
    if (fd >= 0) {
        (void)close(fd);
    }
}
