#include "client/reconcile/cost_fetch.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/text/split.h"
#include "base/text/textfile.h"

#define COST_FETCH_KEY_BYTES    1024
#define COST_FETCH_CURSOR_BYTES 2048
#define COST_FETCH_PAGES_MAX    1000
#define COST_FETCH_FAULTS_MAX   4  /* Retries after a server error or a broken connection. */
#define COST_FETCH_LIMITS_MAX   10 /* Retries after 429, whose window is usually a minute. */
#define COST_FETCH_FIRST_MS     250
#define COST_FETCH_BACKOFF_MS   30000
#define COST_FETCH_WAIT_S_MAX   600
#define COST_FETCH_ECHO_BYTES   6 /* So many bytes of the key in a word hide that word. */

struct cost_fetcher {
    const struct cost_api_vendor *vendor;
    const char *url, *key_source;
    struct slice key;
    struct http http;
    struct cost_api api;
};

/* Without TLS, the key may travel only within this machine. */
static bool cost_fetch_is_private(const char *url)
{
    struct slice rest = slice_str(url), authority;
    uint64_t port;

    if (!slice_starts(rest, SLICE("http://"))) {
        return slice_starts(rest, SLICE("https://"));
    }
    rest = slice_str(url + strlen("http://"));
    authority = split_next(&rest, '/');
    for (struct slice hosts = SLICE("127.0.0.1 localhost [::1]"); hosts.n > 0;) {
        const struct slice host = scan_word(&hosts);

        if (slice_eq(authority, host) ||
            (slice_starts(authority, host) && authority.p[host.n] == ':' &&
             scan_u64(slice_of(authority.p + host.n + 1, authority.n - host.n - 1), UINT16_MAX,
                      &port) == 0)) {
            return true;
        }
    }
    return false;
}

/* Errors do not repeat the name of the file, in case somebody has put the key in its place. */
static int cost_fetch_read_key(struct cost_fetcher *f, const char *file, char *space, size_t size)
{
    const char *value = getenv(f->vendor->key_env);
    int rv;

    f->key_source = file != NULL ? "--key-file" : f->vendor->key_env;
    if (file != NULL) {
        rv = textfile_read(file, space, size, &f->key);
        if (rv != 0) {
            return cli_fail(CLI_USAGE, "cannot read --key-file: %s",
                            rv == Q_ETOOBIG ? "it is too large for a key" : strerror(errno));
        }
    } else {
        f->key = slice_trim(slice_str(value != NULL ? value : ""));
    }
    if (f->key.n == 0) {
        return cli_fail(CLI_USAGE,
                        "no admin key for %s: set %s, pass --key-file FILE, or pass a FOCUS file "
                        "with -f",
                        f->vendor->name, f->vendor->key_env);
    }
    for (size_t i = 0; i < f->key.n; i++) {
        if (f->key.p[i] <= ' ' || f->key.p[i] > '~' || i == COST_FETCH_KEY_BYTES) {
            return cli_fail(CLI_USAGE, "%s must contain only the admin key", f->key_source);
        }
    }
    return CLI_OK;
}

static bool cost_fetch_echoes(const struct cost_fetcher *f, struct slice word)
{
    const size_t n = f->key.n < COST_FETCH_ECHO_BYTES ? f->key.n : COST_FETCH_ECHO_BYTES;

    for (size_t i = 0; i + n <= word.n; i++) {
        if (slice_search(f->key, slice_of(word.p + i, n)) < f->key.n) {
            return true;
        }
    }
    return false;
}

/* A vendor's message may quote the key, whole or in part. */
static void cost_fetch_add_message(const struct cost_fetcher *f, const struct http_call *c,
                                   struct buf *out)
{
    yyjson_doc *doc = NULL;
    struct slice rest;

    (void)json_parse_loose(buf_slice(&c->reply), &doc);
    rest = slice_str(cli_text(yyjson_obj_get(yyjson_doc_get_root(doc), "error"), "message", ""));
    for (const char *gap = ": "; rest.n > 0; gap = " ") {
        const struct slice word = scan_word(&rest);

        buf_add_str(out, gap);
        buf_add_slice(out, cost_fetch_echoes(f, word) ? SLICE("[redacted]") : word);
    }
    yyjson_doc_free(doc);
}

static bool cost_fetch_is_passing(long status)
{
    return status == 408 || status == 429 || status >= 500;
}

static int cost_fetch_fail(const struct cost_fetcher *f, const struct http_call *c)
{
    struct buf text;
    int rc;

    buf_init(&text, ERRMSG_BYTES_MAX);
    buf_printf(&text, "returned HTTP %ld", c->status);
    cost_fetch_add_message(f, c, &text);
    if (c->status == 401 || c->status == 403) {
        buf_printf(&text, "\n%s must hold an admin key. An ordinary API key cannot read costs.",
                   f->key_source);
    } else if (c->status / 100 == 3) {
        buf_add_str(&text, "\nThe admin key is not sent across redirects. Check --url.");
    } else if (c->retry_after_s > COST_FETCH_WAIT_S_MAX) {
        buf_printf(&text, "\nTry again in %lld seconds.", (long long)c->retry_after_s);
    }
    rc = cli_fail(cost_fetch_is_passing(c->status) ? CLI_UNREACHABLE : CLI_REFUSED, "%s%.*s %.*s",
                  f->url, (int)strcspn(c->path, "?"), c->path, SLICE_FMT(buf_slice(&text)));
    buf_deinit(&text);
    return rc;
}

static int cost_fetch_page(struct cost_fetcher *f, struct http_call *c)
{
    int64_t backoff_ms = COST_FETCH_FIRST_MS;
    unsigned faults = 0, limits = 0;

    for (;;) {
        struct errmsg err = {{0}};
        const int rv = http_call(&f->http, c, &err);
        const bool is_limit = rv == 0 && c->status == 429;
        const bool is_last =
            is_limit ? limits++ == COST_FETCH_LIMITS_MAX : faults++ == COST_FETCH_FAULTS_MAX;
        int64_t wait_ms;

        if (rv == 0 && c->status == 200) {
            return CLI_OK;
        }
        if (rv != 0 && (rv != Q_EREFUSED || is_last)) {
            return cli_fail_err(rv, &err);
        }
        if (is_last || c->retry_after_s > COST_FETCH_WAIT_S_MAX ||
            (rv == 0 && !cost_fetch_is_passing(c->status))) {
            return cost_fetch_fail(f, c);
        }
        wait_ms = c->retry_after_s > 0 ? 1000 * c->retry_after_s : backoff_ms;
        backoff_ms = (int64_t)MIN(2 * (i128)backoff_ms, COST_FETCH_BACKOFF_MS);
        if (wait_ms > 2000) {
            (void)cli_fail(CLI_OK, "%s is busy; waiting %lld seconds", f->url,
                           (long long)(wait_ms / 1000));
        }
        (void)poll(NULL, 0, (int)wait_ms);
    }
}

static int cost_fetch_report(struct cost_fetcher *f, enum cost_api_report report)
{
    struct buf path, cursor;
    struct strmap cursors;
    int rc;

    buf_init(&path, CLI_PATH_BYTES_MAX);
    buf_init(&cursor, COST_FETCH_CURSOR_BYTES);
    strmap_init(&cursors);
    do {
        struct http_call c = {.method = "GET"};
        struct errmsg err = {{0}};

        buf_clear(&path);
        cost_api_add_path(&f->api, report, buf_slice(&cursor), &path);
        buf_add_u8(&path, 0);
        c.path = path.p;
        rc = path.full ? cli_fail(CLI_USAGE, "--project is too long") : cost_fetch_page(f, &c);
        if (rc == CLI_OK &&
            cost_api_parse(&f->api, report, buf_slice(&c.reply), &cursor, &err) != 0) {
            rc = cli_fail(CLI_REFUSED, "cannot use the response of %s%.*s: %s", f->url,
                          (int)strcspn(c.path, "?"), c.path, err.text);
        }
        if (rc == CLI_OK && cursor.n > 0 &&
            (strmap_put(&cursors, buf_slice(&cursor), f) != NULL ||
             cursors.n_live == COST_FETCH_PAGES_MAX)) {
            rc = cli_fail(CLI_REFUSED, "the pages of %s%.*s do not end", f->url,
                          (int)strcspn(c.path, "?"), c.path);
        }
        http_call_deinit(&c);
    } while (rc == CLI_OK && cursor.n > 0);
    strmap_deinit(&cursors);
    buf_deinit(&cursor);
    buf_deinit(&path);
    return rc;
}

/* Anthropic's report is filtered here, so a mistyped workspace would only make the bill smaller. */
static void cost_fetch_note_workspaces(struct cost_api *api)
{
    struct slice rest = api->projects, name;

    while (api->seen.n_live > 0 && split_next_trimmed(&rest, ',', &name)) {
        if (strmap_get(&api->seen, name) == NULL) {
            billed_note(api->bill,
                        arena_printf(&api->bill->arena,
                                     "Workspace %.*s has no usage in this month. --project takes "
                                     "ids such as wrkspc_01..., or default.",
                                     SLICE_FMT(name)));
            return;
        }
    }
}

static int cost_fetch_reports(struct cost_fetcher *f, const char *proxy)
{
    /* --cacert is for the cluster. A distribution's libcurl ignores this variable. */
    const char *roots = getenv("SSL_CERT_FILE");
    char line[COST_FETCH_KEY_BYTES + 64];
    struct errmsg err = {{0}};
    int rc;

    (void)snprintf(line, sizeof line, "%s%.*s", f->vendor->key_header, SLICE_FMT(f->key));
    rc = http_init_at(&f->http, &f->url, roots != NULL && roots[0] != 0 ? roots : NULL, proxy, line,
                      &err);
    mem_wipe(line, sizeof line);
    rc = rc != 0 ? cli_fail_err(rc, &err) : CLI_OK;
    if (rc == CLI_OK && f->vendor->header != NULL) {
        http_add_header(&f->http, f->vendor->header);
    }
    for (enum cost_api_report r = f->vendor->first; rc == CLI_OK && r <= f->vendor->last; r++) {
        rc = cost_api_needs(&f->api, r) ? cost_fetch_report(f, r) : CLI_OK;
    }
    cost_fetch_note_workspaces(&f->api);
    http_deinit(&f->http);
    return rc;
}

/* The vendors' SDKs disagree about whether a base URL ends with /v1. */
static const char *cost_fetch_base(const char *url, struct arena *arena)
{
    struct slice base = slice_str(url);

    base.n -= slice_ends(base, SLICE("/"));
    base.n -= slice_ends(base, SLICE("/v1")) ? strlen("/v1") : 0;
    return arena_strdup(arena, base);
}

int cost_fetch(const struct cli *cli, const struct cost_api_vendor *vendor, struct billed *bill)
{
    const char *url = cli_opt(cli, OPT_URL), *projects = cli_opt(cli, OPT_PROJECT);
    const char *proxy = cli_opt(cli, OPT_PROXY);
    struct cost_fetcher f = {.vendor = vendor,
                             .url = cost_fetch_base(url != NULL ? url : vendor->url, &bill->arena)};
    char space[4 * COST_FETCH_KEY_BYTES];
    int rc;

    if (!cost_fetch_is_private(f.url)) {
        return cli_fail(CLI_USAGE, "--url must start with https://, because it gets the admin key");
    }
    rc = cost_fetch_read_key(&f, cli_opt(cli, OPT_KEY_FILE), space, sizeof space);
    if (rc == CLI_OK) {
        cost_api_init(&f.api, bill, slice_str(projects != NULL ? projects : ""));
        /* A proxy would see a key that is sent without TLS. */
        rc = cost_fetch_reports(&f,
                                slice_starts(slice_str(f.url), SLICE("https://")) ? proxy : NULL);
        cost_api_deinit(&f.api);
    }
    mem_wipe(space, sizeof space);
    return rc;
}
