/* The annotation is a list of " FIELD=DIGEST". A "!" follows the digest if an operator has made the
 * same change as the import, so that the import cannot undo it later. */
#include "client/import/merge.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/crypto.h"
#include "base/money.h"
#include "interop/litellm/object.h"

/* The digest of every credential that the cluster has yet to encrypt. */
#define MERGE_UNSEALED 1
#define MERGE_VERSION  "v2" /* The first that has digests of annotations. */
#define MERGE_PREFIX   "litellm/"
/* The import's own annotations, which always follow it. */
#define MERGE_MARKS LITELLM_ID " " LITELLM_OWNER " " MERGE_APPLIED " litellm/proxy litellm/lost"
/* Those that only describe their resource. */
#define MERGE_DESCRIPTIONS LITELLM_ALIAS " " LITELLM_METADATA " " LITELLM_EMAIL " " LITELLM_ROLE

struct merge {
    yyjson_mut_doc *doc;
    enum kind kind;
    const char *before; /* The stored annotation. */
    struct buf after;
    struct buf *kept;
};

void merge_put(yyjson_mut_doc *doc, yyjson_mut_val *obj, const char *name, yyjson_mut_val *value)
{
    (void)yyjson_mut_obj_remove_key(obj, name);
    if (value != NULL) {
        (void)yyjson_mut_obj_add_val(doc, obj, name, yyjson_mut_val_mut_copy(doc, value));
    }
}

void merge_annotate(yyjson_mut_doc *doc, yyjson_mut_val *spec, const char *name, const char *text)
{
    if (yyjson_mut_obj_get(spec, ANNOTATIONS) == NULL) {
        merge_put(doc, spec, ANNOTATIONS, yyjson_mut_obj(doc));
    }
    merge_put(doc, yyjson_mut_obj_get(spec, ANNOTATIONS), name, yyjson_mut_strcpy(doc, text));
}

static const char *merge_text(yyjson_mut_val *v)
{
    const char *text = yyjson_mut_is_raw(v) ? yyjson_mut_get_raw(v) : yyjson_mut_get_str(v);

    return text != NULL ? text : "";
}

const char *merge_annotation(yyjson_mut_val *spec, const char *name)
{
    return merge_text(yyjson_mut_obj_get(yyjson_mut_obj_get(spec, ANNOTATIONS), name));
}

/* The order of an object's members does not count, because the cluster sorts them. */
static uint32_t merge_digest(yyjson_mut_val *v)
{
    uint32_t sum = crypto_crc32(slice_str(merge_text(v))) + yyjson_mut_get_type(v) +
                   8u * yyjson_mut_is_true(v);
    yyjson_mut_val *key, *item;
    size_t i, n;

    yyjson_mut_arr_foreach(v, i, n, item)
    {
        sum = sum * 1000003 + merge_digest(item);
    }
    yyjson_mut_obj_foreach(v, i, n, key, item)
    {
        sum += (merge_digest(key) | 1) * merge_digest(item);
    }
    return v != NULL ? sum : 0;
}

static bool merge_is_covered(yyjson_mut_val *name, yyjson_mut_val *patterns)
{
    yyjson_mut_val *pattern;
    size_t i, n;

    yyjson_mut_arr_foreach(patterns, i, n, pattern)
    {
        if (slice_glob(slice_str(merge_text(pattern)), slice_str(merge_text(name)))) {
            return true;
        }
    }
    return false;
}

static yyjson_mut_val *merge_models(const struct merge *m, yyjson_mut_val *a, yyjson_mut_val *b)
{
    yyjson_mut_val *both = yyjson_mut_arr(m->doc), *lists[] = {a, b}, *name;
    size_t i, n;

    for (size_t side = 0; side < 2; side++) {
        if (lists[side] == NULL) {
            return lists[1 - side];
        }
        yyjson_mut_arr_foreach(lists[side], i, n, name)
        {
            if (merge_is_covered(name, lists[1 - side]) && !merge_is_covered(name, both)) {
                (void)yyjson_mut_arr_add_str(m->doc, both, merge_text(name));
            }
        }
    }
    if (yyjson_mut_arr_size(both) == 0 && m->kind == KIND_KEY) {
        (void)yyjson_mut_arr_add_str(m->doc, both, LITELLM_NO_MODELS);
    }
    return both;
}

static bool merge_amount(yyjson_mut_val *v, i128 *ret)
{
    struct slice text = slice_str(merge_text(v));

    text.n -= slice_ends(text, SLICE("usd")) ? 3 : 0;
    return amount_parse_number(text, 12, ret) == 0;
}

/* Returns @live if the two cannot be compared. */
static yyjson_mut_val *merge_stricter(const struct merge *m, const char *name, yyjson_mut_val *live,
                                      yyjson_mut_val *wanted)
{
    int64_t live_ms, wanted_ms;
    i128 ours, theirs;

    if (strcmp(name, "models") == 0 && (m->kind == KIND_KEY || m->kind == KIND_TEAM)) {
        return merge_models(m, wanted, live);
    }
    if (strcmp(name, "expires") == 0 && civil_parse_any(merge_text(live), &live_ms) == 0 &&
        civil_parse_any(merge_text(wanted), &wanted_ms) == 0) {
        return wanted_ms < live_ms ? wanted : live;
    }
    if ((m->kind == KIND_BUDGET || m->kind == KIND_LIMIT) && merge_amount(live, &ours) &&
        merge_amount(wanted, &theirs)) {
        return theirs < ours ? wanted : live;
    }
    return live != NULL ? live : wanted;
}

static yyjson_mut_val *merge_field(struct merge *m, const char *name, yyjson_mut_val *live,
                                   yyjson_mut_val *wanted)
{
    const bool is_secret = strcmp(name, MERGE_SECRET) == 0;
    const bool has_value = is_secret && yyjson_mut_obj_get(wanted, "value") != NULL;
    uint32_t was = 0, is = merge_digest(wanted);
    yyjson_mut_val *result = wanted, *zone = NULL;
    char head[NAME_BYTES_MAX], *end = NULL;
    const char *entry;
    bool is_ours;

    if (yyjson_mut_is_false(live) &&
        (strcmp(name, "disabled") == 0 || strcmp(name, "blocked") == 0)) {
        live = NULL;
    }
    (void)snprintf(head, sizeof head, " %s=", name);
    if ((entry = strstr(m->before, head)) != NULL) {
        was = (uint32_t)strtoul(entry + strlen(head), &end, 16);
    }
    /* The cluster adds its zone to a window that has none, which is no operator's change. */
    if (strcmp(name, "window") == 0) {
        yyjson_mut_val *bare = yyjson_mut_val_mut_copy(m->doc, live);

        zone = yyjson_mut_obj_remove_key(bare, "tz");
        zone = merge_digest(bare) == was ? zone : NULL;
        live = zone != NULL ? bare : live;
    }
    is_ours = merge_digest(live) != was || (end != NULL && *end == '!');
    if (is_secret && !has_value && live != NULL) { /* Its variable is not set this time. */
        result = live;
        is = was;
    } else if (is_ours) {
        result = is == was ? live : merge_stricter(m, name, live, wanted);
    }
    if (merge_digest(result) != merge_digest(wanted)) {
        buf_printf(m->kept, " %s", name);
    }
    if (is != 0) {
        const bool is_shared = is_ours && !is_secret && m->before[0] != 0 &&
                               !slice_starts(slice_str(name), SLICE(MERGE_PREFIX)) &&
                               merge_digest(result) == is;

        buf_printf(&m->after, "%s%" PRIx32 "%s", head,
                   has_value && is != merge_digest(live) ? MERGE_UNSEALED : is,
                   is_shared ? "!" : "");
    }
    if (zone != NULL && yyjson_mut_obj_get(result, "tz") == NULL &&
        !litellm_matches("once rolling*",
                         slice_str(merge_text(yyjson_mut_obj_get(result, "every"))))) {
        result = yyjson_mut_val_mut_copy(m->doc, result);
        merge_put(m->doc, result, "tz", zone);
    }
    return result;
}

/* Portals change annotations too, such as a key's metadata. An earlier version has left no digests
 * of them, so only descriptions are then taken for changes. */
static void merge_annotations(struct merge *m, yyjson_mut_val *live, yyjson_mut_val *wanted,
                              yyjson_mut_val *result)
{
    const bool has_digests = slice_starts(slice_str(m->before), SLICE(MERGE_VERSION));
    yyjson_mut_val *sides[] = {wanted, live}, *key, *v;
    size_t i, n;

    for (size_t side = 0; side < ARRAY_LEN(sides); side++) {
        yyjson_mut_obj_foreach(sides[side], i, n, key, v)
        {
            const char *name = merge_text(key);
            yyjson_mut_val *theirs = yyjson_mut_obj_get(wanted, name);
            const bool may_be_ours =
                has_digests || litellm_matches(MERGE_DESCRIPTIONS, slice_str(name));

            if (!slice_starts(slice_str(name), SLICE(MERGE_PREFIX))) {
                merge_put(m->doc, result, name, v);
            } else if (!litellm_matches(MERGE_MARKS, slice_str(name)) &&
                       (side == 0 || theirs == NULL)) {
                merge_put(m->doc, result, name,
                          merge_field(m, name, may_be_ours ? yyjson_mut_obj_get(live, name) : NULL,
                                      theirs));
            }
        }
    }
}

/* An owner stays pinned once they are, although new keys no longer need that. */
static void merge_keep_pin(yyjson_mut_doc *doc, yyjson_mut_val *live, yyjson_mut_val *wanted)
{
    yyjson_mut_val *pinned = yyjson_mut_obj_get(yyjson_mut_obj_get(live, "pin"), "user");

    if (yyjson_mut_equals(pinned, yyjson_mut_obj_get(wanted, "user"))) {
        if (yyjson_mut_obj_get(wanted, "pin") == NULL) {
            merge_put(doc, wanted, "pin", yyjson_mut_obj(doc));
        }
        merge_put(doc, yyjson_mut_obj_get(wanted, "pin"), "user", pinned);
    }
}

/* A key's owner follows its annotation, unless an admin has set another. */
static void merge_follow_owner(yyjson_mut_doc *doc, yyjson_mut_val *live, yyjson_mut_val *result)
{
    const char *was = merge_annotation(live, ANNOTATION_USER);
    const char *is = merge_annotation(result, ANNOTATION_USER);
    const bool has_owner = spec_is_owner_id(slice_str(is));

    if (yyjson_mut_is_true(yyjson_mut_obj_get(live, "end_users")) && strcmp(was, is) != 0 &&
        yyjson_mut_equals_str(yyjson_mut_obj_get(live, "user"), was)) {
        merge_put(doc, result, "user", has_owner ? yyjson_mut_strcpy(doc, is) : NULL);
        merge_put(doc, result, "end_users", has_owner ? yyjson_mut_true(doc) : NULL);
    }
}

yyjson_mut_val *merge_spec(yyjson_mut_doc *doc, enum kind kind, yyjson_mut_val *live,
                           yyjson_mut_val *wanted, struct buf *kept)
{
    struct merge m = {
        .doc = doc, .kind = kind, .before = merge_annotation(live, MERGE_APPLIED), .kept = kept};
    yyjson_mut_val *result, *key, *v;
    size_t i, n;

    merge_keep_pin(doc, live, wanted);
    result = yyjson_mut_val_mut_copy(doc, wanted);
    buf_init(&m.after, ANNOTATIONS_BYTES_MAX);
    buf_add_str(&m.after, MERGE_VERSION);
    yyjson_mut_obj_foreach(wanted, i, n, key, v)
    {
        const char *name = merge_text(key);

        if (strcmp(name, "hash") == 0) { /* A key that was rotated here keeps its new secret. */
            merge_put(doc, result, name, live == NULL ? v : NULL);
        } else if (strcmp(name, ANNOTATIONS) != 0) {
            merge_put(doc, result, name, merge_field(&m, name, yyjson_mut_obj_get(live, name), v));
        }
    }
    yyjson_mut_obj_foreach(live, i, n, key, v)
    {
        if (yyjson_mut_obj_get(wanted, merge_text(key)) == NULL) {
            merge_put(doc, result, merge_text(key), merge_field(&m, merge_text(key), v, NULL));
        }
    }
    merge_annotations(&m, yyjson_mut_obj_get(live, ANNOTATIONS),
                      yyjson_mut_obj_get(wanted, ANNOTATIONS),
                      yyjson_mut_obj_get(result, ANNOTATIONS));
    merge_follow_owner(doc, live, result);
    buf_add_u8(&m.after, 0);
    merge_annotate(doc, result, MERGE_APPLIED, m.after.p);
    buf_deinit(&m.after);
    return result;
}
