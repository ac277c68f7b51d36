/* Imports Langfuse's prompts. The gateway numbers versions itself, merges a version that repeats
 * the one before, and drops old ones, and either side can add or delete some between two runs. So
 * versions are paired by their content, and references to version numbers are translated. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/mem.h"
#include "client/import/langfuse.h"
#include "client/terminal.h"

#define REFERENCE_OPEN    "@@@langfusePrompt:name="
#define REFERENCE_VERSION "|version="
#define REFERENCE_CLOSE   "@@@"

struct version {
    uint64_t no;
    uint64_t copy_no;     /* The number of its copy on the gateway, or 0. */
    yyjson_val *doc;      /* As it is stored, with its references. */
    yyjson_val *text;     /* Its `prompt` with translated references, if it has any. */
    yyjson_val *resolved; /* With its references replaced, if it has any and they resolve. */
    yyjson_val *copy;     /* The copy that an earlier run made, or NULL. */
};

struct history {
    struct history *next;
    const char *name;
    struct version *versions; /* In ascending order. */
    size_t n;
    bool is_started;
};

struct histories {
    struct arena arena;
    struct history *first;
};

static int version_cmp(const void *a, const void *b)
{
    const struct version *x = a, *y = b;

    return (x->no > y->no) - (x->no < y->no);
}

/* --- reading --- */

/* Reads the version numbers from an element of the list of prompts, which may be NULL. */
static void history_init(struct history *h, struct arena *a, const char *name, yyjson_val *listed)
{
    yyjson_val *numbers = yyjson_obj_get(listed, "versions"), *v;
    size_t i, n = yyjson_arr_size(numbers);

    *h = (struct history){.name = arena_strdup(a, slice_str(name)),
                          .versions = arena_zalloc(a, (n + 1) * sizeof *h->versions)};
    yyjson_arr_foreach(numbers, i, n, v)
    {
        h->n += yyjson_is_raw(v) && scan_u64(slice_of(yyjson_get_raw(v), yyjson_get_len(v)),
                                             UINT32_MAX, &h->versions[h->n].no) == 0;
    }
    qsort(h->versions, h->n, sizeof *h->versions, version_cmp);
}

/* Makes a call that must succeed. @ret may be NULL. */
static int history_call(struct import *l, struct http *server, const char *method, struct buf *path,
                        const struct buf *body, yyjson_val **ret)
{
    yyjson_val *doc;
    long status;
    const int rc = import_call(l, server, method, import_path_end(path), body, &status, &doc);

    if (rc == CLI_OK && status / 100 != 2) {
        return import_fail_status(path->p, status, doc);
    }
    if (ret != NULL) {
        *ret = doc;
    }
    return rc;
}

static void history_path(struct buf *path, const struct history *h)
{
    import_path(path, "v2/prompts");
    http_add_segment(path, h->name);
}

static int history_fetch(struct import *l, struct http *server, struct history *h, struct buf *path)
{
    int rc = CLI_OK;

    for (size_t i = 0; i < h->n && rc == CLI_OK; i++) {
        history_path(path, h);
        buf_printf(path, "?version=%" PRIu64 "&resolve=false", h->versions[i].no);
        rc = history_call(l, server, "GET", path, NULL, &h->versions[i].doc);
    }
    return rc;
}

static int history_fetch_copies(struct import *l, struct arena *a, const char *name,
                                struct buf *path, struct history *ret)
{
    yyjson_val *doc = NULL;
    int rc;

    import_path(path, "v2/prompts?name=");
    http_add_query(path, name);
    rc = history_call(l, &l->to, "GET", path, NULL, &doc);
    history_init(ret, a, name, yyjson_arr_get_first(yyjson_obj_get(doc, "data")));
    return rc != CLI_OK ? rc : history_fetch(l, &l->to, ret, path);
}

/* --- references --- */

static int history_import(struct import *l, struct histories *all, struct history *h);

/* Imports the prompt that @reference names, such as "rules|version=3", and appends the reference
 * with the gateway's number. That is 0 for a version without a copy, which the gateway refuses. */
static int reference_translate(struct import *l, struct histories *all, struct slice reference,
                               struct buf *out)
{
    const struct slice name = slice_of(reference.p, slice_find(reference, '|'));
    const size_t at = name.n + strlen(REFERENCE_VERSION);
    struct history *h = all->first;
    uint64_t no, copy_no = 0;
    int rc;

    while (h != NULL && !slice_eq(slice_str(h->name), name)) {
        h = h->next;
    }
    rc = h != NULL ? history_import(l, all, h) : CLI_OK;
    if (slice_search(reference, SLICE(REFERENCE_VERSION)) != name.n || at > reference.n ||
        scan_u64(slice_of(reference.p + at, reference.n - at), UINT32_MAX, &no) != 0) {
        buf_add(out, reference.p, reference.n);
        return rc;
    }
    for (size_t i = 0; h != NULL && i < h->n; i++) {
        copy_no = h->versions[i].no == no ? h->versions[i].copy_no : copy_no;
    }
    buf_printf(out, "%.*s" REFERENCE_VERSION "%" PRIu64, SLICE_FMT(name), copy_no);
    return rc;
}

/* Sets v->text and v->resolved if the version refers to other prompts. */
static int version_translate(struct import *l, struct histories *all, const struct history *h,
                             struct version *v, struct buf *path)
{
    struct buf *json = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);
    struct buf *out = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);
    struct slice rest;
    long status = 0;
    int rc = CLI_OK;
    size_t at;

    cli_add_json(json, yyjson_obj_get(v->doc, "prompt"));
    rest = buf_slice(json);
    while (rc == CLI_OK && (at = slice_search(rest, SLICE(REFERENCE_OPEN))) < rest.n) {
        at += strlen(REFERENCE_OPEN);
        buf_add(out, rest.p, at);
        rest = slice_of(rest.p + at, rest.n - at);
        at = slice_search(rest, SLICE(REFERENCE_CLOSE));
        rc = reference_translate(l, all, slice_of(rest.p, at), out);
        rest = slice_of(rest.p + at, rest.n - at);
    }
    if (rc == CLI_OK && out->n > 0) {
        yyjson_doc *text = NULL;

        buf_add(out, rest.p, rest.n);
        (void)json_parse_loose_raw(buf_slice(out), &text);
        v->text = owned_doc(l->cli, text);
        history_path(path, h);
        buf_printf(path, "?version=%" PRIu64, v->no);
        rc = import_call(l, &l->from, "GET", import_path_end(path), NULL, &status, &v->resolved);
    }
    if (status != 200) {
        v->resolved = NULL;
    }
    return rc;
}

/* --- pairing --- */

static yyjson_val *version_text(const struct version *v)
{
    return v->text != NULL ? v->text : yyjson_obj_get(v->doc, "prompt");
}

static bool version_same(const struct version *v, const struct version *other)
{
    yyjson_val *a = yyjson_obj_get(v->doc, "config"), *b = yyjson_obj_get(other->doc, "config");

    return slice_eq(json_slice(yyjson_obj_get(v->doc, "commitMessage")),
                    json_slice(yyjson_obj_get(other->doc, "commitMessage"))) &&
           (yyjson_obj_size(a) + yyjson_obj_size(b) == 0 || yyjson_equals(a, b)) &&
           (yyjson_equals(version_text(v), version_text(other)) ||
            yyjson_equals(yyjson_obj_get(v->resolved, "prompt"), version_text(other)));
}

/* Pairs versions with their copies by the longest common subsequence, since a prompt can return to
 * an earlier text. Equal numbers break ties. Returns the index after the last one with a copy. */
static size_t history_pair(struct history *h, const struct history *copies)
{
    const size_t width = copies->n + 1;
    size_t *best = mem_zalloc((h->n + 1) * width * sizeof *best), end = 0;

    for (size_t i = 1; i <= h->n; i++) {
        for (size_t j = 1; j < width; j++) {
            const struct version *v = &h->versions[i - 1], *copy = &copies->versions[j - 1];
            const size_t at = i * width + j;
            const size_t paired =
                version_same(v, copy) ? best[at - width - 1] + width + (v->no == copy->no) : 0;
            const size_t apart = best[at - width] > best[at - 1] ? best[at - width] : best[at - 1];
            best[at] = paired > apart ? paired : apart;
        }
    }
    for (size_t i = h->n, j = copies->n; i > 0 && j > 0;) {
        const size_t at = i * width + j;
        if (best[at] == best[at - width]) {
            i--;
        } else if (best[at] == best[at - 1]) {
            j--;
        } else {
            end = end > 0 ? end : i;
            h->versions[--i].copy_no = copies->versions[--j].no;
            h->versions[i].copy = copies->versions[j].doc;
        }
    }
    mem_free(best);
    return end;
}

/* --- writing --- */

static int version_post(struct import *l, const struct version *v, yyjson_val *text,
                        struct buf *path, long *ret_status, yyjson_val **ret)
{
    static const char *const keys[] = {"name", "type", "config", "labels", "tags", "commitMessage"};
    struct buf *body = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);
    struct buf *json = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);
    struct jsonw w;

    cli_add_json(json, text);
    jsonw_init(&w, body);
    jsonw_obj(&w);
    import_copy(&w, v->doc, keys, ARRAY_LEN(keys));
    jsonw_key(&w, "prompt");
    jsonw_raw(&w, buf_slice(json));
    jsonw_obj_end(&w);
    import_path(path, "v2/prompts");
    return import_call(l, &l->to, "POST", import_path_end(path), body, ret_status, ret);
}

static int version_add(struct import *l, const char *name, struct version *v, struct buf *path)
{
    yyjson_val *doc;
    long status;
    int rc = version_post(l, v, version_text(v), path, &status, &doc);

    if (rc == CLI_OK && status == 400 && v->resolved != NULL) {
        rc = version_post(l, v, yyjson_obj_get(v->resolved, "prompt"), path, &status, &doc);
        if (rc == CLI_OK && status / 100 == 2) {
            terminal_eprintf("prompt %s: version %" PRIu64 " was imported as plain text, because "
                             "the gateway cannot resolve its references\n",
                             name, v->no);
        }
    }
    if (rc == CLI_OK && status / 100 != 2) {
        return import_fail_status(name, status, doc);
    }
    (void)scan_u64(slice_str(cli_text(doc, "version", "0")), UINT32_MAX, &v->copy_no);
    l->versions += rc == CLI_OK;
    if (rc == CLI_OK && v->copy_no != v->no) {
        terminal_eprintf("prompt %s: version %" PRIu64 " was imported as version %" PRIu64 "\n",
                         name, v->no, v->copy_no);
    }
    return rc;
}

/* Returns a label of @v that its copy lacks, or NULL. The gateway sets "latest" by itself. */
static const char *version_missing_label(const struct version *v)
{
    yyjson_val *label, *other;
    size_t i, n, j, m;

    yyjson_arr_foreach(yyjson_obj_get(v->doc, "labels"), i, n, label)
    {
        bool has = yyjson_equals_str(label, "latest");
        yyjson_arr_foreach(yyjson_obj_get(v->copy, "labels"), j, m, other)
        {
            has = has || yyjson_equals(label, other);
        }
        if (!has) {
            return yyjson_get_str(label);
        }
    }
    return NULL;
}

static int version_label(struct import *l, const struct history *h, const struct version *v,
                         struct buf *path)
{
    const char *label = version_missing_label(v);
    struct buf *body = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);
    struct buf *labels = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);
    struct jsonw w;

    if (label == NULL) {
        return CLI_OK;
    }
    if (v->copy_no == 0) {
        return cli_fail(CLI_REFUSED,
                        "prompt %s: version %" PRIu64 " has the label %s, but the gateway has "
                        "only later versions. Delete the prompt there, and import again",
                        h->name, v->no, label);
    }
    cli_add_json(labels, yyjson_obj_get(v->doc, "labels"));
    jsonw_init(&w, body);
    jsonw_obj(&w);
    jsonw_key(&w, "newLabels");
    jsonw_raw(&w, buf_slice(labels));
    jsonw_obj_end(&w);
    history_path(path, h);
    buf_printf(path, "/versions/%" PRIu64, v->copy_no);
    return history_call(l, &l->to, "PATCH", path, body, NULL);
}

/* Adds the versions from index @end on. An earlier one would displace the latest. */
static int history_write(struct import *l, struct history *h, size_t end, struct buf *path)
{
    size_t added = 0, missing = 0;
    int rc = CLI_OK;

    for (size_t i = 0; i < h->n && rc == CLI_OK; i++) {
        const size_t mark = owned_mark(l->cli);
        struct version *v = &h->versions[i];
        if (v->copy_no == 0 && i > 0 && end > 0 && version_same(v, v - 1)) {
            v->copy_no = v[-1].copy_no;
            v->copy = v[-1].copy;
        }
        if (v->copy_no == 0 && i >= end) {
            rc = version_add(l, h->name, v, path);
            added += rc == CLI_OK;
        } else {
            rc = version_label(l, h, v, path);
            missing += v->copy_no == 0;
        }
        owned_release(l->cli, mark);
    }
    if (missing > 0) {
        terminal_eprintf(
            "prompt %s: %zu versions were left out, because the gateway has later ones\n", h->name,
            missing);
    }
    l->prompts += added > 0;
    l->existing += rc == CLI_OK && added == 0;
    return rc;
}

static int history_import(struct import *l, struct histories *all, struct history *h)
{
    const size_t mark = owned_mark(l->cli);
    struct history copies = {.n = 0};
    struct buf *path = owned_buf(l->cli, CLI_PATH_BYTES_MAX);
    int rc;

    if (h->is_started) {
        return CLI_OK;
    }
    h->is_started = true;
    rc = history_fetch(l, &l->from, h, path);
    for (size_t i = 0; i < h->n && rc == CLI_OK; i++) {
        rc = version_translate(l, all, h, &h->versions[i], path);
    }
    rc = rc != CLI_OK ? rc : history_fetch_copies(l, &all->arena, h->name, path, &copies);
    rc = rc != CLI_OK ? rc : history_write(l, h, history_pair(h, &copies), path);
    owned_release(l->cli, mark);
    return rc;
}

static int histories_add(struct import *l, yyjson_val *listed, void *arg)
{
    struct histories *all = arg;
    struct history *h = arena_alloc(&all->arena, sizeof *h);

    (void)l;
    history_init(h, &all->arena, cli_text(listed, "name", ""), listed);
    h->next = all->first;
    all->first = h;
    return CLI_OK;
}

int langfuse_prompts_import(struct import *l)
{
    struct histories all = {.first = NULL};
    int rc;

    arena_init(&all.arena, NULL);
    rc = langfuse_each(l, "v2/prompts", &all, histories_add);
    for (struct history *h = all.first; h != NULL && rc == CLI_OK; h = h->next) {
        rc = history_import(l, &all, h);
    }
    arena_deinit(&all.arena);
    return rc;
}
