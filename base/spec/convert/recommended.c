#include "base/spec/convert/recommended.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "base/spec/convert/mend.h"

static const struct recommended recommended_rows[] = {
#include "base/spec/recommended.def"
};

struct recommended_place {
    const struct field *parent; /* NULL for a field of the spec itself. */
    const struct field_table *table;
    const struct field *field;
};

static struct recommended_place recommended_locate(const struct recommended *r)
{
    struct recommended_place p = {.table = kind_table(r->kind)};
    const char *dot = strchr(r->field, '.');

    if (dot != NULL) {
        p.parent = field_find(p.table, slice_of(r->field, (size_t)(dot - r->field)));
        ASSERT(p.parent != NULL);
        p.table = p.parent->table;
    }
    p.field = field_find(p.table, slice_str(dot != NULL ? dot + 1 : r->field));
    ASSERT(p.field != NULL);
    return p;
}

const struct recommended *recommended_at(size_t i)
{
    return i < ARRAY_LEN(recommended_rows) ? &recommended_rows[i] : NULL;
}

bool recommended_fits_level(const struct recommended *r, int level)
{
    return recommended_locate(r).field->level <= level;
}

static bool recommended_is_excluded(const struct recommended *r, yyjson_val *spec)
{
    for (struct slice rest = slice_str(r->unless != NULL ? r->unless : ""); rest.n > 0;) {
        const struct slice word = scan_word(&rest);
        const size_t eq = slice_find(word, '=');
        yyjson_val *v = yyjson_obj_getn(spec, word.p, eq);
        const struct slice text = yyjson_is_null(v) ? SLICE("null") : field_text(v);

        ASSERT(eq < word.n);
        if (slice_eq(yyjson_is_true(v) ? SLICE("true") : text,
                     slice_of(word.p + eq + 1, word.n - eq - 1))) {
            return true;
        }
    }
    return false;
}

static bool recommended_has_sibling(const struct recommended *r, yyjson_val *spec)
{
    yyjson_val *name, *value;
    size_t i, n;

    yyjson_obj_foreach(spec, i, n, name, value)
    {
        if (!yyjson_is_null(value) && strstr(yyjson_get_str(name), r->beside) != NULL) {
            return true;
        }
    }
    return false;
}

bool recommended_is_missing(const struct recommended *r, yyjson_val *spec, int level)
{
    const struct recommended_place p = recommended_locate(r);
    yyjson_val *obj = p.parent != NULL ? yyjson_obj_get(spec, p.parent->name) : spec;

    return recommended_fits_level(r, level) && yyjson_obj_get(obj, p.field->name) == NULL &&
           field_matters(p.field, p.table, obj) && !recommended_is_excluded(r, spec) &&
           (r->beside == NULL || recommended_has_sibling(r, spec));
}

void recommended_write(const struct recommended *r, struct jsonw *w)
{
    jsonw_kstr(w, "kind", kind_name(r->kind));
    jsonw_kstr(w, "field", r->field);
    jsonw_kraw(w, "value", slice_str(r->value));
    jsonw_kstr(w, "effect", r->effect);
}

static void recommended_describe(const struct recommended *r, struct buf *out)
{
    const char *value = r->value + (r->value[0] == '"');

    buf_printf(out, "  %s: %.*s (%s)\n", r->field, (int)strcspn(value, "\""), value, r->effect);
}

/* Returns whether it has added the setting. */
static bool recommended_edit(const struct recommended *r, bool is_missing, yyjson_mut_doc *doc)
{
    const struct recommended_place p = recommended_locate(r);
    yyjson_mut_val *root = yyjson_mut_doc_get_root(doc);
    yyjson_mut_val *obj = p.parent != NULL ? yyjson_mut_obj_get(root, p.parent->name) : root;

    if (yyjson_mut_is_null(yyjson_mut_obj_get(obj, p.field->name))) {
        (void)yyjson_mut_obj_remove_key(obj, p.field->name);
        return false;
    }
    if (is_missing && p.parent != NULL && obj == NULL) {
        obj = yyjson_mut_obj_add_obj(doc, root, p.parent->name);
    }
    return is_missing && yyjson_mut_is_obj(obj) &&
           yyjson_mut_obj_add_val(doc, obj, p.field->name, yyjson_mut_raw(doc, r->value));
}

static struct slice recommended_complete(enum kind kind, yyjson_doc *given, yyjson_val *mended,
                                         int level, struct arena *a, struct buf *report)
{
    yyjson_mut_doc *doc = yyjson_doc_mut_copy(given, NULL);
    const struct recommended *r;
    struct slice spec;
    char *text;
    size_t n = 0;

    for (size_t i = 0; (r = recommended_at(i)) != NULL; i++) {
        if (r->kind == kind && recommended_edit(r, recommended_is_missing(r, mended, level), doc) &&
            report != NULL) {
            recommended_describe(r, report);
        }
    }
    text = yyjson_mut_write(doc, 0, &n);
    ASSERT(text != NULL);
    spec = arena_slice(a, slice_of(text, n));
    free(text);
    yyjson_mut_doc_free(doc);
    return spec;
}

/* The conditions are tested on the spec as a node will read it, where "Soft" is "soft". */
struct slice recommended_add(enum kind kind, struct slice spec, int level, struct arena *a,
                             struct buf *report)
{
    yyjson_doc *given = NULL, *mended = NULL;
    struct buf text;

    buf_init(&text, 2 * SPEC_BYTES_MAX);
    mend_resource(kind, spec, &text);
    if (json_parse_raw_numbers(spec, &given, NULL) == 0 &&
        json_parse_raw_numbers(buf_slice(&text), &mended, NULL) == 0) {
        spec = recommended_complete(kind, given, yyjson_doc_get_root(mended), level, a, report);
    }
    yyjson_doc_free(given);
    yyjson_doc_free(mended);
    buf_deinit(&text);
    return spec;
}
