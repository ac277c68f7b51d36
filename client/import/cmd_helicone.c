/* import helicone: prompts with their versions and environments, datasets and scores of a Helicone
 * server go to a gateway. A prompt is named by its id there, which is what applications ask for. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "client/import/import.h"

#define HC_PAGE           100
#define HC_PAGES_MAX      1000000
#define HC_VARIABLE_BYTES 256

static void hc_begin(struct jsonw *w, struct buf *body)
{
    buf_init(body, HTTP_REPLY_BYTES_MAX);
    jsonw_init(w, body);
    jsonw_obj(w);
}

static yyjson_val *hc_data(yyjson_doc *doc)
{
    return yyjson_obj_get(yyjson_doc_get_root(doc), "data");
}

static void hc_member(struct jsonw *w, const char *key, yyjson_val *v)
{
    char *json = v != NULL ? yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL) : NULL;

    jsonw_key(w, key);
    jsonw_raw(w, slice_str(json != NULL ? json : "null"));
    free(json);
}

/* Both end the object of @w, send it and free it. */
static int hc_query(struct import *l, const char *path, struct jsonw *w, yyjson_doc **ret)
{
    long status;
    int rc;

    jsonw_obj_end(w);
    rc = import_call(&l->from, "POST", path, w->out, &status, ret);
    buf_deinit(w->out);
    if (rc == CLI_OK && (status != 200 || !yyjson_is_ctn(hc_data(*ret)))) {
        rc = import_refused(path, status, *ret);
        *ret = NULL;
    }
    return rc;
}

static int hc_post(struct import *l, const char *where, struct jsonw *w, unsigned *count)
{
    int rc;

    jsonw_obj_end(w);
    rc = import_post(l, where, w->out);
    buf_deinit(w->out);
    *count += rc == CLI_OK;
    return rc;
}

static int hc_query_by(struct import *l, const char *path, const char *key, const char *id,
                       yyjson_doc **ret)
{
    struct buf body;
    struct jsonw w;

    hc_begin(&w, &body);
    jsonw_kstr(&w, key, id);
    return hc_query(l, path, &w, ret);
}

/* Bodies are in an object store, behind signed URLs. No key goes there, and the signature into no
 * message. */
static int hc_download(const char *url, yyjson_doc **ret)
{
    char place[CLI_PATH_BYTES_MAX];
    const char *endpoint = place;
    size_t n = strcspn(url, "?");
    struct errmsg err = {{0}};
    struct http h;
    long status = 0;
    int rc;

    if ((strncmp(url, "https://", 8) != 0 && strncmp(url, "http://", 7) != 0) ||
        !slice_copy_str(slice_of(url, n), place, sizeof place)) {
        return cli_fail(CLI_REFUSED, "the server gives no http(s) URL for a stored body");
    }
    rc = http_init_at(&h, &endpoint, NULL, "Authorization:", &err);
    rc = rc != 0 ? cli_fail_err(rc, &err) : import_call(&h, "GET", url + n, NULL, &status, ret);
    http_deinit(&h);
    return rc == CLI_OK && (status != 200 || *ret == NULL)
               ? cli_fail(CLI_REFUSED, "%s: answered %ld without the JSON that is stored", place,
                          status)
               : rc;
}

/* Every member of a list; @page writes what asks for one page of it. */
static int hc_each(struct import *l, const char *path, void (*page)(struct jsonw *w, uint64_t no),
                   const char *name,
                   int (*each)(struct import *l, yyjson_val *one, const char *name))
{
    size_t i, n = HC_PAGE;
    int rc = CLI_OK;

    for (uint64_t no = 0; no < HC_PAGES_MAX && rc == CLI_OK && n == HC_PAGE; no++) {
        yyjson_doc *doc;
        yyjson_val *one;
        struct buf body;
        struct jsonw w;

        hc_begin(&w, &body);
        if (page != NULL) {
            page(&w, no);
        }
        rc = hc_query(l, path, &w, &doc);
        yyjson_arr_foreach(hc_data(doc), i, n, one)
        {
            rc = rc == CLI_OK ? each(l, one, name) : rc;
        }
        yyjson_doc_free(doc);
        n = page != NULL ? n : 0;
    }
    return rc;
}

/* --- prompts --- */

/* {{hc:name:type}} becomes {{name}}. */
static void hc_messages(struct jsonw *w, yyjson_val *messages)
{
    struct buf json, out;

    buf_init(&json, HTTP_REPLY_BYTES_MAX);
    buf_init(&out, HTTP_REPLY_BYTES_MAX);
    cli_add_json(&json, messages);
    for (size_t at = 0; at < json.n;) {
        struct slice rest = slice_of(
            json.p + at, json.n - at < HC_VARIABLE_BYTES ? json.n - at : HC_VARIABLE_BYTES);
        size_t end = slice_starts(rest, SLICE("{{")) ? slice_search(rest, SLICE("}}")) : rest.n;
        struct slice in = end < rest.n ? slice_of(rest.p + 2, end - 2) : SLICE(""), hc, name;

        if (slice_find(in, '"') == in.n && scan_token(&in, ':', in.n, &hc) == 0 &&
            slice_eq(slice_trim(hc), SLICE("hc")) && scan_token(&in, ':', in.n, &name) == 0) {
            buf_printf(&out, "{{%.*s}}", SLICE_FMT(slice_trim(name)));
            at += end + 2;
        } else {
            buf_add(&out, json.p + at++, 1);
        }
    }
    jsonw_key(w, "prompt");
    jsonw_raw(w, buf_slice(&out));
    buf_deinit(&json);
    buf_deinit(&out);
}

/* The texts of @list, and @more unless it is empty or among them. */
static void hc_texts(struct jsonw *w, yyjson_val *list, const char *more)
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

static int hc_version_post(struct import *l, yyjson_val *prompt, yyjson_val *version,
                           yyjson_val *text, bool production)
{
    static const char *const model[] = {"model"};
    const char *environment = cli_text(version, "environment", "");
    yyjson_val *key, *v;
    char note[256];
    struct buf body;
    struct jsonw w;
    size_t i, n;

    (void)snprintf(note, sizeof note, "v%s.%s %s", cli_text(version, "major_version", "0"),
                   cli_text(version, "minor_version", "0"),
                   cli_text(version, "commit_message", ""));
    hc_begin(&w, &body);
    jsonw_kstr(&w, "name", cli_text(prompt, "id", ""));
    jsonw_kstr(&w, "commitMessage", note);
    hc_messages(&w, yyjson_obj_get(text, "messages"));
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
            hc_member(&w, yyjson_get_str(key), v);
        }
    }
    jsonw_obj_end(&w);
    jsonw_key(&w, "tags");
    jsonw_arr(&w);
    hc_texts(&w, yyjson_obj_get(prompt, "tags"), cli_text(prompt, "name", ""));
    jsonw_arr_end(&w);
    jsonw_key(&w, "labels");
    jsonw_arr(&w);
    hc_texts(&w, yyjson_obj_get(version, "environments"), production ? "production" : "");
    hc_texts(&w, NULL, strcmp(environment, "production") != 0 ? environment : "");
    jsonw_arr_end(&w);
    return hc_post(l, "v2/prompts", &w, &l->versions);
}

static int hc_version(struct import *l, yyjson_val *prompt, yyjson_val *version,
                      const char *production)
{
    const char *id = cli_text(version, "id", "");
    yyjson_doc *doc, *text = NULL;
    int rc = hc_query_by(l, "/v1/prompt-2025/query/version", "promptVersionId", id, &doc);

    rc = rc != CLI_OK ? rc : hc_download(cli_text(hc_data(doc), "s3_url", ""), &text);
    if (rc == CLI_OK && !yyjson_is_arr(yyjson_obj_get(yyjson_doc_get_root(text), "messages"))) {
        rc = cli_fail(CLI_REFUSED, "the prompt version %s has no messages", id);
    }
    rc = rc != CLI_OK ? rc
                      : hc_version_post(l, prompt, version, yyjson_doc_get_root(text),
                                        strcmp(id, production) == 0);
    yyjson_doc_free(text);
    yyjson_doc_free(doc);
    return rc;
}

/* By time, not by number: 1.1 may be made after 2.0, and a second import appends. */
static int hc_version_cmp(const void *a, const void *b)
{
    return strcmp(cli_text(*(yyjson_val *const *)a, "created_at", ""),
                  cli_text(*(yyjson_val *const *)b, "created_at", ""));
}

static int hc_prompt(struct import *l, yyjson_val *prompt, const char *unused)
{
    const char *id = cli_text(prompt, "id", "");
    yyjson_doc *all = NULL, *production = NULL;
    yyjson_val **versions, *one;
    uint64_t known;
    size_t i, n;
    int rc = import_known(l, id, &known);

    (void)unused;
    rc = rc != CLI_OK ? rc : hc_query_by(l, "/v1/prompt-2025/query/versions", "promptId", id, &all);
    rc = rc != CLI_OK ? rc
                      : hc_query_by(l, "/v1/prompt-2025/query/production-version", "promptId", id,
                                    &production);
    versions = mem_alloc((yyjson_arr_size(hc_data(all)) + 1) * sizeof(yyjson_val *));
    yyjson_arr_foreach(hc_data(all), i, n, one)
    {
        versions[i] = one;
    }
    qsort(versions, n, sizeof(yyjson_val *), hc_version_cmp);
    for (i = (size_t)known; i < n && rc == CLI_OK; i++) {
        rc = hc_version(l, prompt, versions[i], cli_text(hc_data(production), "id", ""));
    }
    *(known < n ? &l->prompts : &l->left) += rc == CLI_OK;
    mem_free(versions);
    yyjson_doc_free(production);
    yyjson_doc_free(all);
    return rc;
}

static void hc_prompts_page(struct jsonw *w, uint64_t no)
{
    jsonw_kstr(w, "search", "");
    jsonw_key(w, "tagsFilter");
    jsonw_raw(w, SLICE("[]"));
    jsonw_ku64(w, "page", no);
    jsonw_ku64(w, "pageSize", HC_PAGE);
}

/* --- datasets: a request is the input, its response the expected output --- */

static void hc_rows_page(struct jsonw *w, uint64_t no)
{
    jsonw_ku64(w, "offset", no * HC_PAGE);
    jsonw_ku64(w, "limit", HC_PAGE);
}

static int hc_item(struct import *l, yyjson_val *row, const char *dataset)
{
    yyjson_doc *doc = NULL;
    struct buf body;
    struct jsonw w;
    int rc = hc_download(cli_text(yyjson_obj_get(row, "signed_url"), "data", ""), &doc);

    if (rc == CLI_OK) {
        hc_begin(&w, &body);
        jsonw_kstr(&w, "id", cli_text(row, "id", ""));
        jsonw_kstr(&w, "datasetName", dataset);
        jsonw_kstr(&w, "sourceTraceId", cli_text(row, "origin_request_id", ""));
        hc_member(&w, "input", yyjson_obj_get(yyjson_doc_get_root(doc), "request"));
        hc_member(&w, "expectedOutput", yyjson_obj_get(yyjson_doc_get_root(doc), "response"));
        rc = hc_post(l, "dataset-items", &w, &l->items);
    }
    yyjson_doc_free(doc);
    return rc;
}

static int hc_dataset(struct import *l, yyjson_val *one, const char *unused)
{
    const char *id = cli_text(one, "id", ""), *name = cli_text(one, "name", id);
    struct buf body, path;
    struct jsonw w;
    int rc;

    (void)unused;
    hc_begin(&w, &body);
    jsonw_kstr(&w, "name", name);
    rc = hc_post(l, "v2/datasets", &w, &l->datasets);
    buf_init(&path, 3 * strlen(id) + CLI_PATH_BYTES_MAX);
    buf_add_str(&path, "/v1/helicone-dataset");
    http_add_segment(&path, id);
    buf_add_str(&path, "/query");
    rc = rc != CLI_OK ? rc : hc_each(l, import_path_end(&path), hc_rows_page, name, hc_item);
    buf_deinit(&path);
    return rc;
}

/* --- scores: they are members of requests --- */

static void hc_requests_page(struct jsonw *w, uint64_t no)
{
    hc_rows_page(w, no);
    jsonw_kstr(w, "filter", "all");
    jsonw_kbool(w, "isScored", true);
    jsonw_key(w, "sort");
    jsonw_raw(w, SLICE("{\"created_at\":\"asc\"}"));
}

static int hc_scores(struct import *l, yyjson_val *request, const char *unused)
{
    const char *of = cli_text(request, "request_id", "");
    yyjson_val *key, *v;
    int rc = CLI_OK;
    size_t i, n;

    (void)unused;
    yyjson_obj_foreach(yyjson_obj_get(request, "scores"), i, n, key, v)
    {
        bool rating = yyjson_equals_str(key, "helicone-score-feedback");
        struct buf body;
        struct jsonw w;
        char id[64];

        (void)snprintf(id, sizeof id, "%.40s:%llx", of,
                       (unsigned long long)slice_hash(json_slice(key), 0));
        hc_begin(&w, &body);
        jsonw_kstr(&w, "id", id);
        jsonw_kstr(&w, "traceId", of);
        jsonw_kslice(&w, "name", rating ? SLICE("feedback") : json_slice(key));
        jsonw_kstr(&w, "dataType", rating ? "BOOLEAN" : "NUMERIC");
        jsonw_kstr(&w, "timestamp", cli_text(request, "request_created_at", ""));
        hc_member(&w, "value", v);
        rc = hc_post(l, "scores", &w, &l->scores);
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
        return cli_fail(CLI_USAGE,
                        "set HELICONE_API_KEY, and QUORATE_KEY, made with --can read,prompts");
    }
    rc = import_begin(&l, cli, "", secret, key);
    rc = rc != CLI_OK ? rc : hc_each(&l, "/v1/prompt-2025/query", hc_prompts_page, NULL, hc_prompt);
    rc = rc != CLI_OK ? rc : hc_each(&l, "/v1/helicone-dataset/query", NULL, NULL, hc_dataset);
    rc = rc != CLI_OK
             ? rc
             : hc_each(&l, "/v1/request/query-clickhouse", hc_requests_page, NULL, hc_scores);
    import_end(&l);
    return rc;
}
