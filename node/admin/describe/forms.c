#include "node/admin/describe/forms.h"

#include "base/check.h"
#include "base/jsonw.h"
#include "base/spec/spec.h"

static void forms_fields(struct jsonw *w, const struct field_table *t);

static const char *forms_type(const struct field *f)
{
    static const char *const names[] = {
        [FIELD_BOOL] = "boolean", [FIELD_COUNT] = "integer",     [FIELD_DECIMAL] = "decimal",
        [FIELD_WORD] = "enum",    [FIELD_NAME] = "reference",    [FIELD_URL] = "url",
        [FIELD_ZONE] = "zone",    [FIELD_DATE] = "date",         [FIELD_TIME] = "time",
        [FIELD_SIZE] = "size",    [FIELD_DURATION] = "duration", [FIELD_OBJECT] = "object",
        [FIELD_LIST] = "list",    [FIELD_TAGS] = "tags",         [FIELD_MAP] = "map"};

    if (f->table != NULL && field_find(f->table, SLICE("sealed")) != NULL) {
        return "secret";
    }
    return (size_t)f->type < ARRAY_LEN(names) && names[f->type] != NULL ? names[f->type] : "text";
}

static void forms_text(struct jsonw *w, const char *key, const char *text)
{
    if (text != NULL) {
        jsonw_kstr(w, key, text);
    }
}

static void forms_words(struct jsonw *w, const char *key, struct slice words)
{
    jsonw_key(w, key);
    jsonw_arr(w);
    while (words.n > 0) {
        jsonw_slice(w, scan_word(&words));
    }
    jsonw_arr_end(w);
}

/* @when is "mode=hard" or "dialect=!sim", as field_matters() reads it. */
static void forms_condition(struct jsonw *w, struct slice when)
{
    const size_t eq = slice_find(when, '=');
    const bool negated = when.p[eq + 1] == '!';
    const size_t start = eq + 1 + negated;

    jsonw_key(w, "when");
    jsonw_obj(w);
    jsonw_kslice(w, "field", slice_of(when.p, eq));
    forms_words(w, "prefixes", slice_of(when.p + start, when.n - start));
    jsonw_kbool(w, "negated", negated);
    jsonw_obj_end(w);
}

static void forms_values(struct jsonw *w, const struct field *f)
{
    struct buf expects;

    if (f->type == FIELD_WORD) {
        forms_words(w, "values", slice_str(f->values));
        return;
    }
    if (f->type == FIELD_NAME) {
        jsonw_kstr(w, "kind", kind_name((enum kind)f->of));
    } else if (f->type == FIELD_TEXT) {
        jsonw_ki64(w, "max_bytes", f->max > 0 ? f->max : FIELD_TEXT_MAX);
    }
    buf_init(&expects, ERRMSG_BYTES_MAX);
    field_expects(f, &expects);
    jsonw_kslice(w, "expects", buf_slice(&expects));
    buf_deinit(&expects);
}

static void forms_field(struct jsonw *w, const struct field *f)
{
    jsonw_obj(w);
    jsonw_kstr(w, "name", f->name != NULL ? f->name : "");
    jsonw_kstr(w, "type", forms_type(f));
    forms_text(w, "description", f->doc);
    forms_text(w, "default", f->otherwise);
    forms_text(w, "unit", f->unit);
    /* A form always offers `match`. Where it may be absent, it may be left empty too. */
    if ((f->flags & (FIELD_REQUIRED | FIELD_GIVEN)) == FIELD_REQUIRED &&
        (f->unless == NULL || slice_eq(slice_str(f->name), SLICE("match")))) {
        jsonw_kbool(w, "required", true);
    }
    if (f->when != NULL) {
        forms_condition(w, slice_str(f->when));
    }
    forms_values(w, f);
    if (f->table != NULL) {
        forms_fields(w, f->table);
    }
    if (f->item != NULL) {
        jsonw_key(w, "item");
        forms_field(w, f->item);
    }
    jsonw_obj_end(w);
}

static void forms_fields(struct jsonw *w, const struct field_table *t)
{
    jsonw_key(w, "fields");
    jsonw_arr(w);
    for (size_t i = 0; i < t->n; i++) {
        if (field_is_told(&t->rows[i])) {
            forms_field(w, &t->rows[i]);
        }
    }
    jsonw_arr_end(w);
}

static void forms_vendors(struct jsonw *w)
{
    const struct vendor *v;

    jsonw_key(w, "vendors");
    jsonw_arr(w);
    for (size_t i = 0; (v = vendor_at(i)) != NULL; i++) {
        if (v->retired == NULL) {
            jsonw_obj(w);
            jsonw_kstr(w, "name", v->name);
            jsonw_kstr(w, "dialect", vendor_dialect_name(v->dialect));
            forms_text(w, "base_url", v->base_url);
            forms_text(w, "url_form", v->url_form);
            forms_text(w, "key_env", v->key_env);
            jsonw_obj_end(w);
        }
    }
    jsonw_arr_end(w);
}

void forms_write(struct buf *out, uint32_t level)
{
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_obj(&w);
    jsonw_key(&w, "kinds");
    jsonw_arr(&w);
    for (enum kind k = 0; k < KIND_N_; k++) {
        jsonw_obj(&w);
        jsonw_kstr(&w, "name", kind_name(k));
        jsonw_kstr(&w, "plural", kind_plural(k));
        jsonw_kstr(&w, "description", kind_table(k)->doc);
        forms_fields(&w, kind_table(k));
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    forms_vendors(&w);
    jsonw_ku64(&w, "feature_level", level);
    jsonw_obj_end(&w);
}
