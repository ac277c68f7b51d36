/* Combines the versions of a row as Langfuse does: an update adds to the tags and the metadata. */
#include "base/json_index.h"
#include "base/jsonw.h"
#include "base/strmap.h"
#include "node/telemetry/store/row.h"
#include "node/telemetry/store/row_part.h"

#define MERGE_IN_TURN_MAX 16

static void merge_add_tags(struct jsonw *w, yyjson_doc *doc, struct strmap *taken)
{
    yyjson_val *tag;
    size_t i, n;

    yyjson_arr_foreach(yyjson_doc_get_root(doc), i, n, tag)
    {
        if (yyjson_is_str(tag) && strmap_put(taken, json_slice(tag), w) == NULL) {
            jsonw_slice(w, json_slice(tag));
        }
    }
}

static bool merge_tags(struct jsonw *w, struct slice newer, struct slice older,
                       struct strmap *taken)
{
    yyjson_doc *first = NULL, *second = NULL;
    bool ok = json_parse_loose(older, &first) == 0 && json_parse_loose(newer, &second) == 0;

    if (ok) {
        jsonw_arr(w);
        merge_add_tags(w, first, taken);
        merge_add_tags(w, second, taken);
        jsonw_arr_end(w);
    }
    yyjson_doc_free(first);
    yyjson_doc_free(second);
    return ok;
}

/* An updated member keeps its place, and new ones follow. */
static bool merge_objects(struct jsonw *w, struct slice newer, struct slice older,
                          struct strmap *unwritten)
{
    yyjson_doc *docs[2] = {NULL, NULL};
    const bool ok = json_parse_raw_numbers(older, &docs[0], NULL) == 0 &&
                    json_parse_raw_numbers(newer, &docs[1], NULL) == 0;
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(yyjson_doc_get_root(docs[1]), i, n, key, value)
    {
        (void)strmap_put(unwritten, json_slice(key), value);
    }
    jsonw_obj(w);
    for (size_t k = 0; k < 2; k++) {
        yyjson_obj_foreach(yyjson_doc_get_root(docs[k]), i, n, key, value)
        {
            const yyjson_val *update = strmap_remove(unwritten, json_slice(key));
            if (k == 0 || update != NULL) {
                jsonw_key_slice(w, json_slice(key));
                jsonw_val(w, update != NULL ? update : value);
            }
        }
        yyjson_doc_free(docs[k]);
    }
    jsonw_obj_end(w);
    return ok;
}

/* Leaves @newer as it is unless both are JSON that starts with @opener. */
static void merge_field(struct slice *newer, struct slice older, char opener, struct arena *a)
{
    struct strmap taken;
    struct jsonw w;
    struct buf out;

    if (newer->n == 0 || older.n == 0 || newer->p[0] != opener || older.p[0] != opener ||
        slice_eq(*newer, older)) {
        return;
    }
    buf_init(&out, ROW_LONG_BYTES_MAX);
    strmap_init(&taken);
    jsonw_init(&w, &out);
    if ((opener == '[' ? merge_tags : merge_objects)(&w, *newer, older, &taken) && !out.full) {
        *newer = arena_slice(a, buf_slice(&out));
    }
    strmap_deinit(&taken);
    buf_deinit(&out);
}

static struct slice merge_time(yyjson_val *part)
{
    return json_slice(yyjson_obj_get(part, ROW_PART_KEY));
}

/* Both lists are in order. A message that was sent twice is kept once. */
static void merge_add_parts(struct jsonw *w, yyjson_val *newer, yyjson_val *older)
{
    yyjson_arr_iter news = yyjson_arr_iter_with(newer), olds = yyjson_arr_iter_with(older);
    yyjson_val *x = yyjson_arr_iter_next(&news), *y = yyjson_arr_iter_next(&olds);

    jsonw_arr(w);
    while (x != NULL || y != NULL) {
        if (y == NULL || (x != NULL && slice_cmp(merge_time(x), merge_time(y)) < 0)) {
            jsonw_val(w, x);
            x = yyjson_arr_iter_next(&news);
        } else {
            jsonw_val(w, y);
            x = json_equals(x, y) ? yyjson_arr_iter_next(&news) : x;
            y = yyjson_arr_iter_next(&olds);
        }
    }
    jsonw_arr_end(w);
}

static void merge_parts(struct slice *newer, struct slice older, struct arena *a)
{
    yyjson_doc *first = NULL, *second = NULL;
    struct jsonw w;
    struct buf out;

    if (!slice_starts(*newer, SLICE(ROW_PART_START)) ||
        !slice_starts(older, SLICE(ROW_PART_START))) {
        return;
    }
    buf_init(&out, ROW_LONG_TEXT_BYTES_MAX);
    jsonw_init(&w, &out);
    if (json_parse_raw_numbers(*newer, &first, NULL) == 0 &&
        json_parse_raw_numbers(older, &second, NULL) == 0) {
        merge_add_parts(&w, yyjson_doc_get_root(first), yyjson_doc_get_root(second));
        *newer = out.full ? *newer : arena_slice(a, buf_slice(&out));
    }
    yyjson_doc_free(first);
    yyjson_doc_free(second);
    buf_deinit(&out);
}

void row_merge(struct row *r, const struct row *before, struct arena *a)
{
    if (r->kind != ROW_SCORE && !ROW_IS_PERMANENT(r->kind)) {
        r->flags &= UINT32_MAX; /* An offset in `meta` would no longer hold. */
        merge_field(&r->tags, before->tags, '[', a);
        merge_field(&r->meta, before->meta, '{', a);
        merge_field(&r->trace_meta, before->trace_meta, '{', a);
        merge_field(&r->details, before->details, '{', a);
        merge_parts(&r->input, before->input, a);
        merge_parts(&r->output, before->output, a);
        r->flags |= r->input.n > ROW_TEXT_BYTES_MAX && slice_starts(r->input, SLICE(ROW_PART_START))
                        ? ROW_LONG
                        : 0;
    }
    row_fill(r, before);
    if (r->kind == ROW_GENERATION ||
        r->kind == ROW_EMBEDDING) { /* Any version may have the cost. */
        r->flags |= before->flags & ROW_UNPRICED;
        r->flags &= row_cost(r) > 0 ? ~(uint64_t)ROW_UNPRICED : UINT64_MAX;
    }
}

/* Returns the duration that merging in turn gives. A half would derive it from outdated times. */
static uint64_t merge_total_us(struct row *const *v, size_t n)
{
    struct row r = {.at_us = v[0]->at_us, .end_us = v[0]->end_us, .total_us = v[0]->total_us};

    for (size_t i = 1; i < n && r.total_us == 0; i++) {
        row_fill(&r, v[i]);
    }
    return r.total_us;
}

/* Each merge copies all that has been united so far. Merging halves copies a member log n times
 * instead of n times. */
void row_merge_all(struct row *const *versions, size_t n, struct arena *a)
{
    if (n > MERGE_IN_TURN_MAX) {
        const uint64_t total_us = merge_total_us(versions, n);

        row_merge_all(versions, n / 2, a);
        row_merge_all(versions + n / 2, n - n / 2, a);
        row_merge(versions[0], versions[n / 2], a);
        versions[0]->total_us = total_us;
        return;
    }
    for (size_t i = 1; i < n; i++) {
        row_merge(versions[0], versions[i], a);
    }
}
