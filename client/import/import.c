#include "client/import/import.h"

#include <poll.h>

#include "base/crypto.h"
#include "base/mem.h"
#include "client/terminal.h"

#define IMPORT_PUBLIC     "/api/public/"
#define IMPORT_RETRY_MS   500
#define IMPORT_WAIT_S_MAX 3600
#define IMPORT_TRIES      30 /* Attempts while a server returns 429 or 503. */

static int import_open(struct http *h, const char *const *endpoint, const char *cacert,
                       const char *proxy, struct slice user, struct slice secret)
{
    struct buf pair, line;
    struct errmsg err = {{0}};
    int rc;

    buf_init(&pair, 4096);
    buf_init(&line, 8192);
    if (user.n > 0) {
        buf_printf(&pair, "%.*s:%.*s", SLICE_FMT(user), SLICE_FMT(secret));
        buf_add_str(&line, "Authorization: Basic ");
        base64_encode(buf_slice(&pair), &line);
    } else {
        buf_printf(&line, "Authorization: Bearer %.*s", SLICE_FMT(secret));
    }
    buf_add_u8(&line, 0);
    rc = http_init_at(h, endpoint, cacert, proxy, line.p, &err);
    mem_wipe(pair.p, pair.n);
    mem_wipe(line.p, line.n);
    buf_deinit(&pair);
    buf_deinit(&line);
    return rc != 0 ? cli_fail_err(rc, &err) : CLI_OK;
}

static void import_wait(int64_t asked_s)
{
    const int seconds = (int)(asked_s < IMPORT_WAIT_S_MAX ? asked_s : IMPORT_WAIT_S_MAX);

    if (seconds > 1) {
        terminal_eprintf("The server is limiting requests. Waiting %d seconds.\n", seconds);
    }
    (void)poll(NULL, 0, seconds > 0 ? seconds * 1000 : IMPORT_RETRY_MS);
}

int import_call(const struct import *l, struct http *h, const char *method, const char *path,
                const struct buf *body, long *ret_status, yyjson_val **ret)
{
    struct http_call c = {.method = method, .path = path};
    struct errmsg err = {{0}};
    yyjson_doc *parsed = NULL;
    int rc = 0;

    if (body != NULL) {
        c.body = buf_slice(body);
        c.content_type = "application/json";
    }
    for (unsigned i = 0; i < IMPORT_TRIES; i++) {
        rc = http_call(h, &c, &err);
        if (rc != 0 || (c.status != 503 && c.status != 429)) {
            break;
        }
        import_wait(c.retry_after_s);
    }
    *ret_status = c.status;
    if (rc == 0 && c.reply.n > 0) {
        (void)json_parse_loose_raw(buf_slice(&c.reply), &parsed);
    }
    *ret = owned_doc(l->cli, parsed);
    http_call_deinit(&c);
    return rc != 0 ? cli_fail_err(rc, &err) : CLI_OK;
}

int import_fail_status(const char *what, long status, yyjson_val *doc)
{
    yyjson_val *error = yyjson_obj_get(doc, "error");
    const char *why =
        cli_text(yyjson_is_obj(error) ? error : doc, "message", cli_text(doc, "error", ""));

    return cli_fail(CLI_REFUSED, "%s: the server returned HTTP %ld%s%s", what, status,
                    why[0] ? ": " : "", why);
}

void import_path(struct buf *path, const char *rest)
{
    buf_clear(path);
    buf_add_str(path, IMPORT_PUBLIC);
    buf_add_str(path, rest);
}

const char *import_path_end(struct buf *path)
{
    buf_add_u8(path, 0);
    return path->p;
}

int import_post(struct import *l, const char *where, const struct buf *body)
{
    yyjson_val *doc;
    struct buf *path = owned_buf(l->cli, CLI_PATH_BYTES_MAX);
    long status;
    int rc;

    import_path(path, where);
    rc = import_call(l, &l->to, "POST", import_path_end(path), body, &status, &doc);
    if (rc == CLI_OK && status == 413 && slice_eq(slice_str(where), SLICE("dataset-items"))) {
        (void)import_fail_status("skipped a dataset item", status, doc);
        l->too_large++;
    } else if (rc == CLI_OK && status / 100 != 2) {
        rc = import_fail_status(where, status, doc);
    }
    return rc;
}

void import_copy(struct jsonw *w, yyjson_val *from, const char *const *keys, size_t n)
{
    struct buf json;

    for (size_t i = 0; i < n; i++) {
        yyjson_val *v = yyjson_obj_get(from, keys[i]);
        if (v != NULL && !yyjson_is_null(v)) {
            buf_init(&json, HTTP_REPLY_BYTES_MAX);
            cli_add_json(&json, v);
            jsonw_key(w, keys[i]);
            jsonw_raw(w, buf_slice(&json));
            buf_deinit(&json);
        }
    }
}

int import_latest_version(struct import *l, const char *name, uint64_t *ret)
{
    struct buf *path = owned_buf(l->cli, CLI_PATH_BYTES_MAX);
    yyjson_val *doc;
    long status;
    int rc;

    *ret = 0;
    import_path(path, "v2/prompts");
    http_add_segment(path, name);
    buf_add_str(path, "?label=latest");
    rc = import_call(l, &l->to, "GET", import_path_end(path), NULL, &status, &doc);
    if (rc == CLI_OK && status == 200) {
        (void)scan_u64(slice_str(cli_text(doc, "version", "0")), UINT32_MAX, ret);
    } else if (rc == CLI_OK && status != 404) {
        return import_fail_status(name, status, doc);
    }
    return rc;
}

int import_begin(struct import *l, struct cli *cli, const char *user, const char *secret,
                 const char *key)
{
    int rc;

    *l = (struct import){.cli = cli, .proxy = cli_opt(cli, OPT_PROXY)};
    rc = import_open(&l->from, &cli->args.words[0], NULL, l->proxy, slice_str(user),
                     slice_str(secret));
    return rc != CLI_OK ? rc
                        : import_open(&l->to, &cli->args.words[1], cli_opt(cli, OPT_CACERT),
                                      l->proxy, SLICE(""), slice_str(key));
}

void import_end(struct import *l)
{
    if (l->from.curl != NULL) {
        terminal_printf("%u prompts (%u versions; %u prompts already existed), %u datasets "
                        "(%u items), %u scores imported\n",
                        l->prompts, l->versions, l->existing, l->datasets, l->items - l->too_large,
                        l->scores);
    }
    http_deinit(&l->to);
    http_deinit(&l->from);
}
