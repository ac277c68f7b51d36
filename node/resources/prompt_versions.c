/* A write carries the newest text. If that differs from the stored text, the stored one becomes an
 * older version and the number goes up. All versions are one resource, so a version and the label
 * that points to it appear together. */
#include "node/resources/prompt_versions.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json_index.h"
#include "base/jsonw.h"
#include "base/limits.h"
#include "base/spec/order.h"

#define PROMPTS_FIELDS 6
static const char *const prompt_versions_text[PROMPTS_FIELDS] = {"messages", "model", "params",
                                                                 "config",   "note",  "chat"};

static bool prompt_versions_is_text(struct slice key)
{
    for (size_t i = 0; i < PROMPTS_FIELDS; i++) {
        if (slice_eq(key, slice_str(prompt_versions_text[i]))) {
            return true;
        }
    }
    return false;
}

static bool prompt_versions_same(yyjson_val *a, yyjson_val *b)
{
    for (size_t i = 0; i < PROMPTS_FIELDS; i++) {
        yyjson_val *x = yyjson_obj_get(a, prompt_versions_text[i]),
                   *y = yyjson_obj_get(b, prompt_versions_text[i]);
        if (x != y && !json_equals(x, y)) {
            return false;
        }
    }
    return true;
}

static uint64_t prompt_versions_no(yyjson_val *spec, uint64_t otherwise)
{
    uint64_t no;

    return scan_u64(field_text(yyjson_obj_get(spec, "version")), INT64_MAX, &no) == 0 && no > 0
               ? no
               : otherwise;
}

/* Older versions that the client sends along must equal the stored ones. */
static int prompt_versions_check(yyjson_val *now, yyjson_val *old, struct errmsg *err)
{
    yyjson_val *versions = yyjson_obj_get(old, "versions"), *key, *value;
    size_t i, n;

    yyjson_obj_foreach(yyjson_obj_get(now, "versions"), i, n, key, value)
    {
        yyjson_val *stored = yyjson_obj_getn(versions, yyjson_get_str(key), yyjson_get_len(key));
        if (stored == NULL || !prompt_versions_same(value, stored)) {
            errmsg_set(err,
                       "spec.versions.%.*s: is not what is stored, and versions never change; "
                       "leave versions out",
                       SLICE_FMT(json_slice(key)));
            return Q_EINVAL;
        }
    }
    return 0;
}

static bool prompt_versions_has_label(yyjson_val *spec, struct slice no)
{
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(yyjson_obj_get(spec, "labels"), i, n, key, value)
    {
        if (slice_eq(field_text(value), no)) {
            return true;
        }
    }
    return false;
}

static void prompt_versions_write_text(struct jsonw *w, yyjson_val *spec)
{
    jsonw_obj(w);
    for (size_t i = 0; i < PROMPTS_FIELDS; i++) {
        yyjson_val *v = yyjson_obj_get(spec, prompt_versions_text[i]);
        if (v != NULL) {
            jsonw_key(w, prompt_versions_text[i]);
            jsonw_val(w, v);
        }
    }
    jsonw_obj_end(w);
}

static uint64_t prompt_versions_keep(yyjson_val *spec)
{
    const struct slice text = field_text(yyjson_obj_get(spec, "keep"));
    uint64_t keep;

    return scan_u64(text, PROMPT_KEEP_MAX, &keep) == 0 ? keep : 100;
}

/* Writes the older versions of @old, and its current text if @now has a different one. */
static void prompt_versions_write_older(struct jsonw *w, yyjson_val *now, yyjson_val *old,
                                        uint64_t newest)
{
    const uint64_t keep = prompt_versions_keep(now);
    yyjson_val *key, *value;
    uint64_t no = 0;
    char text[24];
    size_t i, n;

    jsonw_key(w, "versions");
    jsonw_obj(w);
    yyjson_obj_foreach(yyjson_obj_get(old, "versions"), i, n, key, value)
    {
        if (scan_u64(json_slice(key), INT64_MAX, &no) == 0 &&
            (no + keep >= newest || prompt_versions_has_label(now, json_slice(key)))) {
            jsonw_key_slice(w, json_slice(key));
            prompt_versions_write_text(w, value);
        }
    }
    no = prompt_versions_no(old, 1);
    if (old != NULL && no < newest) {
        (void)snprintf(text, sizeof text, "%" PRIu64, no);
        jsonw_key(w, text);
        prompt_versions_write_text(w, old);
    }
    jsonw_obj_end(w);
}

/* No model sees the order of a message's fields, or that of the parameters themselves. */
static bool prompt_versions_is_reordered(yyjson_val *now, yyjson_val *old)
{
    yyjson_val *key, *value;
    struct strmap params;
    bool is = !order_equal(yyjson_obj_get(now, "config"), yyjson_obj_get(old, "config"));
    size_t i, n;

    json_index(yyjson_obj_get(old, "params"), &params);
    yyjson_obj_foreach(yyjson_obj_get(now, "params"), i, n, key, value)
    {
        is = is || !order_equal(value, strmap_get(&params, json_slice(key)));
    }
    strmap_deinit(&params);
    return is;
}

uint64_t prompt_versions_next(yyjson_val *now, yyjson_val *old, const struct resource *stored,
                              bool is_forced)
{
    if (stored == NULL) {
        return prompt_versions_no(now, 1);
    }
    /* An application that writes its prompt at every start must neither fill the resource nor
     * push out the versions that other clients use. */
    is_forced = is_forced && stored->spec.n < SPEC_BYTES_MAX / 4 &&
                yyjson_obj_size(yyjson_obj_get(old, "versions")) < prompt_versions_keep(old) / 2;
    return prompt_versions_no(old, 1) +
           (is_forced || !prompt_versions_same(now, old) ||
            (order_is_known(stored->spec) && prompt_versions_is_reordered(now, old)));
}

static void prompt_versions_write(struct jsonw *w, yyjson_val *now, yyjson_val *old,
                                  const struct resource *stored, bool is_forced)
{
    const uint64_t no = prompt_versions_next(now, old, stored, is_forced);
    yyjson_val *text = old != NULL && no == prompt_versions_no(old, 1) ? old : now;
    yyjson_val *key, *value;
    size_t i, n;

    jsonw_obj(w);
    yyjson_obj_foreach(now, i, n, key, value)
    {
        struct slice name = json_slice(key);
        if (!slice_eq(name, SLICE("version")) &&
            (old == NULL || !slice_eq(name, SLICE("versions")))) {
            jsonw_key_slice(w, name);
            jsonw_val(w, prompt_versions_is_text(name) ? yyjson_obj_getn(text, name.p, name.n)
                                                       : value);
        }
    }
    jsonw_ku64(w, "version", no);
    /* Writing the first version again must not change it, or `diff` would report drift. */
    if (old != NULL &&
        (yyjson_obj_get(old, "versions") != NULL || no != prompt_versions_no(old, 1))) {
        prompt_versions_write_older(w, now, old, no);
    }
    jsonw_obj_end(w);
}

int prompt_versions_update(struct arena *a, struct cmd_resource_op *op, const struct resource *old,
                           bool is_forced, struct errmsg *err)
{
    yyjson_doc *now = NULL, *was = NULL;
    struct jsonw w;
    struct buf out;
    int rv;

    if (op->expect_revision < 0) { /* A concurrent write would get the same number. */
        op->expect_revision = old != NULL ? (int64_t)old->revision : 0;
    }
    rv = json_parse_raw_numbers(op->spec, &now, err);
    if (rv == 0 && old != NULL) {
        rv = json_parse_raw_numbers(old->spec, &was, err);
    }
    if (rv == 0 && was != NULL) {
        rv = prompt_versions_check(yyjson_doc_get_root(now), yyjson_doc_get_root(was), err);
    }
    if (rv == 0 && yyjson_is_obj(yyjson_doc_get_root(now))) {
        buf_init(&out, SPEC_BYTES_MAX);
        jsonw_init(&w, &out);
        prompt_versions_write(&w, yyjson_doc_get_root(now), yyjson_doc_get_root(was), old,
                              is_forced);
        if (out.full) {
            errmsg_set(err,
                       "spec: all versions are over %u KiB; a smaller `keep` lets go of old ones",
                       SPEC_BYTES_MAX >> 10);
            rv = Q_EINVAL;
        } else {
            op->spec = arena_slice(a, buf_slice(&out));
        }
        buf_deinit(&out);
    }
    yyjson_doc_free(now);
    yyjson_doc_free(was);
    return rv;
}

/* --- removing --- */

static uint64_t prompt_versions_number(struct slice text)
{
    uint64_t no;

    return scan_u64(text, INT64_MAX, &no) == 0 ? no : 0;
}

/* Returns the text of the highest version other than @gone. */
static yyjson_val *prompt_versions_newest(yyjson_val *spec, uint64_t gone, uint64_t *ret_no)
{
    yyjson_val *newest = spec, *key, *value;
    size_t i, n;

    *ret_no = prompt_versions_no(spec, 1) != gone ? prompt_versions_no(spec, 1) : 0;
    yyjson_obj_foreach(yyjson_obj_get(spec, "versions"), i, n, key, value)
    {
        const uint64_t no = prompt_versions_number(json_slice(key));
        if (no != gone && no > *ret_no) {
            *ret_no = no;
            newest = value;
        }
    }
    return newest;
}

static void prompt_versions_write_rest(struct jsonw *w, yyjson_val *spec, uint64_t gone,
                                       uint64_t newest, struct slice label)
{
    yyjson_val *key, *value;
    size_t i, n;

    jsonw_key(w, "versions");
    jsonw_obj(w);
    yyjson_obj_foreach(yyjson_obj_get(spec, "versions"), i, n, key, value)
    {
        const uint64_t no = prompt_versions_number(json_slice(key));
        if (no != gone && no != newest) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_val(w, value);
        }
    }
    jsonw_obj_end(w);
    jsonw_key(w, "labels");
    jsonw_obj(w);
    yyjson_obj_foreach(yyjson_obj_get(spec, "labels"), i, n, key, value)
    {
        if (yyjson_equals_str(key, PROMPT_WITHDRAWN)) {
            jsonw_ku64(w, PROMPT_WITHDRAWN, newest);
        } else if (prompt_versions_number(field_text(value)) != gone &&
                   !slice_eq(json_slice(key), label)) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_val(w, value);
        }
    }
    jsonw_obj_end(w);
}

int prompt_versions_remove(struct arena *a, struct slice spec, uint64_t no, struct slice label,
                           struct slice *ret)
{
    yyjson_val *root, *newest, *key, *value;
    uint64_t newest_no;
    yyjson_doc *doc;
    struct jsonw w;
    struct buf out;
    size_t i, n;

    if (json_parse_raw_numbers(spec, &doc, NULL) != 0) {
        return Q_ECORRUPT;
    }
    root = yyjson_doc_get_root(doc);
    newest = prompt_versions_newest(root, no, &newest_no);
    buf_init(&out, 2 * SPEC_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    yyjson_obj_foreach(newest, i, n, key, value)
    {
        if (prompt_versions_is_text(json_slice(key))) {
            jsonw_key_slice(&w, json_slice(key));
            jsonw_val(&w, value);
        }
    }
    yyjson_obj_foreach(root, i, n, key, value)
    {
        const struct slice name = json_slice(key);
        if (!prompt_versions_is_text(name) && !slice_starts(name, SLICE("version")) &&
            !slice_eq(name, SLICE("labels"))) {
            jsonw_key_slice(&w, name);
            jsonw_val(&w, value);
        }
    }
    jsonw_ku64(&w, "version", newest_no);
    prompt_versions_write_rest(&w, root, no, newest_no, label);
    jsonw_obj_end(&w);
    *ret = arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    yyjson_doc_free(doc);
    return 0;
}
