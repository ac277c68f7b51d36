/* The import helicone command copies prompts (with versions and environments), datasets and scores
 * from a Helicone server to a gateway. A prompt is named by its Helicone ID, because applications
 * request it by that ID. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "client/import/cmd_import.h"
#include "client/import/import.h"

#define HELICONE_PAGE           100
#define HELICONE_PAGES_MAX      1000000
#define HELICONE_VARIABLE_BYTES 256

static void helicone_begin(struct import *l, struct jsonw *w)
{
    jsonw_init(w, owned_buf(l->cli, HTTP_REPLY_BYTES_MAX));
    jsonw_obj(w);
}

static yyjson_val *helicone_data(yyjson_val *doc)
{
    return yyjson_obj_get(doc, "data");
}

static void helicone_member(struct jsonw *w, const char *key, yyjson_val *v)
{
    char *json = v != NULL ? yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL) : NULL;

    jsonw_key(w, key);
    jsonw_raw(w, slice_str(json != NULL ? json : "null"));
    free(json);
}

/* This function and helicone_post() close the object in @w and send it. */
static int helicone_query(struct import *l, const char *path, struct jsonw *w, yyjson_val **ret)
{
    long status;
    int rc;

    jsonw_obj_end(w);
    rc = import_call(l, &l->from, "POST", path, w->out, &status, ret);
    if (rc == CLI_OK && (status != 200 || !yyjson_is_ctn(helicone_data(*ret)))) {
        rc = import_fail_status(path, status, *ret);
        *ret = NULL;
    }
    return rc;
}

static int helicone_post(struct import *l, const char *where, struct jsonw *w, unsigned *count)
{
    int rc;

    jsonw_obj_end(w);
    rc = import_post(l, where, w->out);
    *count += rc == CLI_OK;
    return rc;
}

static int helicone_query_by(struct import *l, const char *path, const char *key, const char *id,
                             yyjson_val **ret)
{
    struct jsonw w;

    helicone_begin(l, &w);
    jsonw_kstr(&w, key, id);
    return helicone_query(l, path, &w, ret);
}

/* Downloads a body from a signed object store URL. No API key is sent there, and the signature is
 * kept out of error messages. */
static int helicone_download(const struct import *l, const char *url, yyjson_val **ret)
{
    char base_url[CLI_PATH_BYTES_MAX];
    const char *endpoint = base_url;
    size_t n = strcspn(url, "?");
    struct errmsg err = {{0}};
    struct http h;
    long status = 0;
    int rc;

    if ((strncmp(url, "https://", 8) != 0 && strncmp(url, "http://", 7) != 0) ||
        !slice_copy_str(slice_of(url, n), base_url, sizeof base_url)) {
        return cli_fail(CLI_REFUSED, "Helicone returned no HTTP(S) URL for a stored body");
    }
    rc = http_init_at(&h, &endpoint, NULL, l->proxy, "Authorization:", &err);
    rc = rc != 0 ? cli_fail_err(rc, &err) : import_call(l, &h, "GET", url + n, NULL, &status, ret);
    http_deinit(&h);
    return rc == CLI_OK && (status != 200 || *ret == NULL)
               ? cli_fail(CLI_REFUSED, "%s: returned HTTP %ld instead of the stored JSON body",
                          base_url, status)
               : rc;
}

/* Calls @each for every element of a list. @page writes the parameters that select a page; it is
 * NULL for a list without pagination. */
static int helicone_each(struct import *l, const char *path,
                         void (*page)(struct jsonw *w, uint64_t no), const char *name,
                         int (*each)(struct import *l, yyjson_val *one, const char *name))
{
    size_t i, n = HELICONE_PAGE;
    int rc = CLI_OK;
    const size_t mark = owned_mark(l->cli);

    for (uint64_t no = 0; no < HELICONE_PAGES_MAX && rc == CLI_OK && n == HELICONE_PAGE; no++) {
        yyjson_val *doc, *one;
        struct jsonw w;

        helicone_begin(l, &w);
        if (page != NULL) {
            page(&w, no);
        }
        rc = helicone_query(l, path, &w, &doc);
        yyjson_arr_foreach(helicone_data(doc), i, n, one)
        {
            const size_t item = owned_mark(l->cli);
            rc = rc == CLI_OK ? each(l, one, name) : rc;
            owned_release(l->cli, item);
        }
        owned_release(l->cli, mark);
        n = page != NULL ? n : 0;
    }
    return rc;
}

/* --- prompts --- */

/* Writes the messages, converting each {{hc:name:type}} to {{name}}. */
static void helicone_messages(struct import *l, struct jsonw *w, yyjson_val *messages)
{
    struct buf *json = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);
    struct buf *out = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);

    cli_add_json(json, messages);
    for (size_t at = 0; at < json->n;) {
        struct slice rest = slice_of(json->p + at, json->n - at < HELICONE_VARIABLE_BYTES
                                                       ? json->n - at
                                                       : HELICONE_VARIABLE_BYTES);
        size_t end = slice_starts(rest, SLICE("{{")) ? slice_search(rest, SLICE("}}")) : rest.n;
        struct slice in = end < rest.n ? slice_of(rest.p + 2, end - 2) : SLICE(""), hc, name;

        if (slice_find(in, '"') == in.n && scan_token(&in, ':', in.n, &hc) == 0 &&
            slice_eq(slice_trim(hc), SLICE("hc")) && scan_token(&in, ':', in.n, &name) == 0) {
            buf_printf(out, "{{%.*s}}", SLICE_FMT(slice_trim(name)));
            at += end + 2;
        } else {
            buf_add(out, json->p + at++, 1);
        }
    }
    jsonw_key(w, "prompt");
    jsonw_raw(w, buf_slice(out));
}

/* Writes the strings of @list, and adds @more unless it is empty or already among them. */
static void helicone_strings(struct jsonw *w, yyjson_val *list, const char *more)
{
    yyjson_val *one;
    size_t i, n;

    yyjson_arr_foreach(list, i, n, one)
    {
        if (!yyjson_equals_str(one, more)) {
            jsonw_slice(w, json_slice(one));
        }
    }
    if (more[0] != 0) {
        jsonw_str(w, more);
    }
}

static int helicone_version_post(struct import *l, yyjson_val *prompt, yyjson_val *version,
                                 yyjson_val *text, bool production)
{
    static const char *const model[] = {"model"};
    const char *environment = cli_text(version, "environment", "");
    yyjson_val *key, *v;
    char note[256];
    struct jsonw w;
    size_t i, n;

    (void)snprintf(note, sizeof note, "v%s.%s %s", cli_text(version, "major_version", "0"),
                   cli_text(version, "minor_version", "0"),
                   cli_text(version, "commit_message", ""));
    helicone_begin(l, &w);
    jsonw_kstr(&w, "name", cli_text(prompt, "id", ""));
    jsonw_kstr(&w, "commitMessage", note);
    helicone_messages(l, &w, yyjson_obj_get(text, "messages"));
    jsonw_key(&w, "config");
    jsonw_obj(&w);
    import_copy(&w, text, model, 1);
    jsonw_obj_end(&w);
    jsonw_key(&w, "params");
    jsonw_obj(&w);
    yyjson_obj_foreach(text, i, n, key, v)
    {
        if (!yyjson_equals_str(key, "model") && !yyjson_equals_str(key, "messages") &&
            !yyjson_equals_str(key, "stream") && !yyjson_is_null(v)) {
            helicone_member(&w, yyjson_get_str(key), v);
        }
    }
    jsonw_obj_end(&w);
    jsonw_key(&w, "tags");
    jsonw_arr(&w);
    helicone_strings(&w, yyjson_obj_get(prompt, "tags"), cli_text(prompt, "name", ""));
    jsonw_arr_end(&w);
    jsonw_key(&w, "labels");
    jsonw_arr(&w);
    helicone_strings(&w, yyjson_obj_get(version, "environments"), production ? "production" : "");
    helicone_strings(&w, NULL, strcmp(environment, "production") != 0 ? environment : "");
    jsonw_arr_end(&w);
    return helicone_post(l, "v2/prompts", &w, &l->versions);
}

static int helicone_version(struct import *l, yyjson_val *prompt, yyjson_val *version,
                            const char *production)
{
    const size_t mark = owned_mark(l->cli);
    const char *id = cli_text(version, "id", "");
    yyjson_val *doc, *text = NULL;
    int rc = helicone_query_by(l, "/v1/prompt-2025/query/version", "promptVersionId", id, &doc);

    rc =
        rc != CLI_OK ? rc : helicone_download(l, cli_text(helicone_data(doc), "s3_url", ""), &text);
    if (rc == CLI_OK && !yyjson_is_arr(yyjson_obj_get(text, "messages"))) {
        rc = cli_fail(CLI_REFUSED, "prompt version %s has no messages", id);
    }
    rc = rc != CLI_OK
             ? rc
             : helicone_version_post(l, prompt, version, text, strcmp(id, production) == 0);
    owned_release(l->cli, mark);
    return rc;
}

/* Orders by creation time, because 1.1 can be created after 2.0 and a second import only
 * appends. */
static int helicone_version_cmp(const void *a, const void *b)
{
    return strcmp(cli_text(*(yyjson_val *const *)a, "created_at", ""),
                  cli_text(*(yyjson_val *const *)b, "created_at", ""));
}

static int helicone_prompt(struct import *l, yyjson_val *prompt, const char *unused)
{
    const char *id = cli_text(prompt, "id", "");
    yyjson_val *all = NULL, *production = NULL;
    yyjson_val **versions, *one;
    uint64_t latest;
    size_t i, n;
    int rc = import_latest_version(l, id, &latest);

    (void)unused;
    rc = rc != CLI_OK
             ? rc
             : helicone_query_by(l, "/v1/prompt-2025/query/versions", "promptId", id, &all);
    rc = rc != CLI_OK ? rc
                      : helicone_query_by(l, "/v1/prompt-2025/query/production-version", "promptId",
                                          id, &production);
    versions = mem_alloc((yyjson_arr_size(helicone_data(all)) + 1) * sizeof(yyjson_val *));
    yyjson_arr_foreach(helicone_data(all), i, n, one)
    {
        versions[i] = one;
    }
    qsort(versions, n, sizeof(yyjson_val *), helicone_version_cmp);
    for (i = (size_t)latest; i < n && rc == CLI_OK; i++) {
        rc =
            helicone_version(l, prompt, versions[i], cli_text(helicone_data(production), "id", ""));
    }
    *(latest < n ? &l->prompts : &l->existing) += rc == CLI_OK;
    mem_free(versions);
    return rc;
}

static void helicone_prompts_page(struct jsonw *w, uint64_t no)
{
    jsonw_kstr(w, "search", "");
    jsonw_key(w, "tagsFilter");
    jsonw_raw(w, SLICE("[]"));
    jsonw_ku64(w, "page", no);
    jsonw_ku64(w, "pageSize", HELICONE_PAGE);
}

/* --- datasets: a request is the input, its response the expected output --- */

static void helicone_rows_page(struct jsonw *w, uint64_t no)
{
    jsonw_ku64(w, "offset", no * HELICONE_PAGE);
    jsonw_ku64(w, "limit", HELICONE_PAGE);
}

static int helicone_item(struct import *l, yyjson_val *row, const char *dataset)
{
    yyjson_val *doc = NULL;
    struct jsonw w;
    int rc = helicone_download(l, cli_text(yyjson_obj_get(row, "signed_url"), "data", ""), &doc);

    if (rc == CLI_OK) {
        helicone_begin(l, &w);
        jsonw_kstr(&w, "id", cli_text(row, "id", ""));
        jsonw_kstr(&w, "datasetName", dataset);
        jsonw_kstr(&w, "sourceTraceId", cli_text(row, "origin_request_id", ""));
        helicone_member(&w, "input", yyjson_obj_get(doc, "request"));
        helicone_member(&w, "expectedOutput", yyjson_obj_get(doc, "response"));
        rc = helicone_post(l, "dataset-items", &w, &l->items);
    }
    return rc;
}

static int helicone_dataset(struct import *l, yyjson_val *one, const char *unused)
{
    const char *id = cli_text(one, "id", ""), *name = cli_text(one, "name", id);
    struct buf *path = owned_buf(l->cli, 3 * strlen(id) + CLI_PATH_BYTES_MAX);
    struct jsonw w;
    int rc;

    (void)unused;
    helicone_begin(l, &w);
    jsonw_kstr(&w, "name", name);
    rc = helicone_post(l, "v2/datasets", &w, &l->datasets);
    buf_add_str(path, "/v1/helicone-dataset");
    http_add_segment(path, id);
    buf_add_str(path, "/query");
    return rc != CLI_OK
               ? rc
               : helicone_each(l, import_path_end(path), helicone_rows_page, name, helicone_item);
}

/* --- scores: Helicone returns them as part of requests --- */

static void helicone_requests_page(struct jsonw *w, uint64_t no)
{
    helicone_rows_page(w, no);
    jsonw_kstr(w, "filter", "all");
    jsonw_kbool(w, "isScored", true);
    jsonw_key(w, "sort");
    jsonw_raw(w, SLICE("{\"created_at\":\"asc\"}"));
}

static int helicone_scores(struct import *l, yyjson_val *request, const char *unused)
{
    const char *of = cli_text(request, "request_id", "");
    yyjson_val *key, *v;
    int rc = CLI_OK;
    size_t i, n;

    (void)unused;
    yyjson_obj_foreach(yyjson_obj_get(request, "scores"), i, n, key, v)
    {
        bool rating = yyjson_equals_str(key, "helicone-score-feedback");
        struct jsonw w;
        char id[64];

        (void)snprintf(id, sizeof id, "%.40s:%llx", of,
                       (unsigned long long)slice_hash(json_slice(key), 0));
        helicone_begin(l, &w);
        jsonw_kstr(&w, "id", id);
        jsonw_kstr(&w, "traceId", of);
        jsonw_kslice(&w, "name", rating ? SLICE("feedback") : json_slice(key));
        jsonw_kstr(&w, "dataType", rating ? "BOOLEAN" : "NUMERIC");
        jsonw_kstr(&w, "timestamp", cli_text(request, "request_created_at", ""));
        helicone_member(&w, "value", v);
        rc = helicone_post(l, "scores", &w, &l->scores);
        if (rc != CLI_OK) {
            break;
        }
    }
    return rc;
}

int cmd_import_helicone(struct cli *cli)
{
    const char *secret = getenv("HELICONE_API_KEY"), *key = getenv("QUORATE_KEY");
    struct import l;
    int rc;

    if (secret == NULL || key == NULL) {
        return cli_fail(CLI_USAGE, "set HELICONE_API_KEY for the Helicone server, and QUORATE_KEY "
                                   "to a key created with --can read,prompts");
    }
    rc = import_begin(&l, cli, "", secret, key);
    rc = rc != CLI_OK ? rc
                      : helicone_each(&l, "/v1/prompt-2025/query", helicone_prompts_page, NULL,
                                      helicone_prompt);
    rc = rc != CLI_OK
             ? rc
             : helicone_each(&l, "/v1/helicone-dataset/query", NULL, NULL, helicone_dataset);
    rc = rc != CLI_OK ? rc
                      : helicone_each(&l, "/v1/request/query-clickhouse", helicone_requests_page,
                                      NULL, helicone_scores);
    import_end(&l);
    return rc;
}
