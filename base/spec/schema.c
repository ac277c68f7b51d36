#include "base/spec/schema.h"

#include "base/json.h"
#include "base/spec/node.h"
#include "base/spec/spec.h"

static void schema_table(struct jsonw *w, const struct field_table *t);

static void schema_words(struct jsonw *w, struct slice words)
{
    jsonw_key(w, "enum");
    jsonw_arr(w);
    while (words.n > 0) {
        jsonw_slice(w, scan_word(&words));
    }
    jsonw_arr_end(w);
}

/* A word that may be followed by something ("rolling 24h") is a text, too. */
static void schema_word(struct jsonw *w, const struct field *f)
{
    if (f->read == NULL) {
        schema_words(w, slice_str(f->values));
        return;
    }
    jsonw_key(w, "anyOf");
    jsonw_arr(w);
    jsonw_obj(w);
    schema_words(w, slice_str(f->values));
    jsonw_obj_end(w);
    jsonw_obj(w);
    jsonw_kstr(w, "type", "string");
    jsonw_obj_end(w);
    jsonw_arr_end(w);
}

static void schema_count(struct jsonw *w, const struct field *f)
{
    jsonw_kstr(w, "type", "integer");
    jsonw_ki64(w, "minimum", (f->flags & FIELD_FILLED) != 0);
    if (f->max > 0) {
        jsonw_ki64(w, "maximum", f->max);
    }
}

static void schema_either(struct jsonw *w, const char *one, const char *other)
{
    jsonw_key(w, "type");
    jsonw_arr(w);
    jsonw_str(w, one);
    jsonw_str(w, other);
    jsonw_arr_end(w);
}

static void schema_list(struct jsonw *w, const struct field *item);

static void schema_type(struct jsonw *w, const struct field *f)
{
    if ((f->flags & FIELD_SEVERAL) != 0) {
        schema_either(w, "string", "array");
        return;
    }
    switch (f->type) {
    case FIELD_BOOL:
        jsonw_kstr(w, "type", "boolean");
        return;
    case FIELD_COUNT:
        schema_count(w, f);
        return;
    case FIELD_DECIMAL:
    case FIELD_SIZE:
        schema_either(w, "number", "string");
        return;
    case FIELD_WORD:
        schema_word(w, f);
        return;
    case FIELD_OBJECT:
        schema_table(w, f->table);
        return;
    case FIELD_LIST:
        schema_list(w, f->item);
        return;
    case FIELD_MAP:
        jsonw_kstr(w, "type", "object");
        return;
    case FIELD_TEXT:
        if (f->read != NULL && f->values != NULL &&
            slice_starts(slice_str(f->values), SLICE("a number"))) {
            schema_either(w, "number", "string");
            return;
        }
        break;
    case FIELD_NAME:
    case FIELD_URL:
    case FIELD_ZONE:
    case FIELD_DATE:
    case FIELD_ADDR:
    case FIELD_FILE:
    case FIELD_FOLDER:
    case FIELD_TIME:
    case FIELD_DURATION:
    case FIELD_HEX:
    case FIELD_TAGS:
    case FIELD_LATER:
        break;
    }
    jsonw_kstr(w, "type", "string");
}

static void schema_list(struct jsonw *w, const struct field *item)
{
    jsonw_kstr(w, "type", "array");
    jsonw_key(w, "items");
    jsonw_obj(w);
    schema_type(w, item);
    jsonw_obj_end(w);
}

static void schema_field(struct jsonw *w, const struct field *f)
{
    struct buf text;

    buf_init(&text, 4096);
    buf_add_str(&text, f->doc);
    if (f->otherwise != NULL) {
        buf_printf(&text, " Default: %s.", f->otherwise);
    }
    if (f->effect != NULL) {
        buf_printf(&text, " (%s)", f->effect);
    }
    jsonw_obj(w);
    schema_type(w, f);
    jsonw_kslice(w, "description", buf_slice(&text));
    jsonw_obj_end(w);
    buf_deinit(&text);
}

/* Those of a table: "tag.<k>" stands for any name that begins so. */
static void schema_fields(struct jsonw *w, const struct field_table *t,
                          const struct field_table *extra, bool tags)
{
    jsonw_key(w, tags ? "patternProperties" : "properties");
    jsonw_obj(w);
    for (size_t i = 0; extra != NULL && i < extra->n; i++) {
        jsonw_key(w, extra->rows[i].name);
        schema_field(w, &extra->rows[i]);
    }
    for (size_t i = 0; i < t->n; i++) {
        const struct field *f = &t->rows[i];
        if (field_is_told(f) && (f->type == FIELD_TAGS) == tags) {
            jsonw_key(w, tags ? "^tag\\..+$" : f->name);
            schema_field(w, f);
        }
    }
    jsonw_obj_end(w);
}

static void schema_members(struct jsonw *w, const struct field_table *t,
                           const struct field_table *extra)
{
    jsonw_kstr(w, "type", "object");
    schema_fields(w, t, extra, false);
    schema_fields(w, t, NULL, true);
    jsonw_kbool(w, "additionalProperties", false);
    jsonw_key(w, "required");
    jsonw_arr(w);
    for (size_t i = 0; i < t->n; i++) {
        if (field_is_told(&t->rows[i]) && t->rows[i].unless == NULL &&
            (t->rows[i].flags & (FIELD_REQUIRED | FIELD_GIVEN)) == FIELD_REQUIRED) {
            jsonw_str(w, t->rows[i].name);
        }
    }
    jsonw_arr_end(w);
}

static void schema_table(struct jsonw *w, const struct field_table *t)
{
    schema_members(w, t, NULL);
}

void schema_write(struct jsonw *w, const struct field_table *t, const struct field_table *extra)
{
    jsonw_obj(w);
    jsonw_kstr(w, "description", t->doc);
    schema_members(w, t, extra);
    jsonw_obj_end(w);
}

static void schema_begin(struct jsonw *w, struct buf *out, const char *title)
{
    jsonw_init(w, out);
    jsonw_obj(w);
    jsonw_kstr(w, "$schema", "http://json-schema.org/draft-07/schema#");
    jsonw_kstr(w, "title", title);
}

void schema_add_node(struct buf *out)
{
    struct jsonw w;

    schema_begin(&w, out, "Configuration of a Quorate node");
    schema_table(&w, &node_table);
    jsonw_obj_end(&w);
}

/* {"if": {"properties": {"kind": {"const": K}}}, "then": {"properties": {"spec": ...}}} */
static void schema_kind(struct jsonw *w, enum kind k)
{
    jsonw_obj(w);
    jsonw_key(w, "if");
    jsonw_obj(w);
    jsonw_key(w, "properties");
    jsonw_obj(w);
    jsonw_key(w, "kind");
    jsonw_obj(w);
    jsonw_kstr(w, "const", kind_name(k));
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    jsonw_key(w, "then");
    jsonw_obj(w);
    jsonw_key(w, "properties");
    jsonw_obj(w);
    jsonw_key(w, "spec");
    schema_write(w, kind_table(k), NULL);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

static void schema_head(struct jsonw *w)
{
    jsonw_key(w, "properties");
    jsonw_obj(w);
    jsonw_key(w, "kind");
    jsonw_obj(w);
    jsonw_key(w, "enum");
    jsonw_arr(w);
    for (int k = 0; k < KIND_N_; k++) {
        jsonw_str(w, kind_name((enum kind)k));
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
    jsonw_key(w, "name");
    jsonw_obj(w);
    jsonw_kstr(w, "type", "string");
    jsonw_obj_end(w);
    jsonw_key(w, "spec");
    jsonw_obj(w);
    jsonw_kstr(w, "type", "object");
    jsonw_obj_end(w);
    jsonw_key(w, "revision");
    jsonw_obj(w);
    jsonw_kstr(w, "description", "As `quoratectl get` shows it; apply does not look at it.");
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

void schema_add_cluster(struct buf *out)
{
    static const char *const required[] = {"kind", "name", "spec"};
    struct jsonw w;

    schema_begin(&w, out, "A resource of a Quorate cluster");
    jsonw_kstr(&w, "type", "object");
    schema_head(&w);
    jsonw_key(&w, "required");
    jsonw_arr(&w);
    for (unsigned i = 0; i < 3; i++) {
        jsonw_str(&w, required[i]);
    }
    jsonw_arr_end(&w);
    jsonw_kbool(&w, "additionalProperties", false);
    jsonw_key(&w, "allOf");
    jsonw_arr(&w);
    for (int k = 0; k < KIND_N_; k++) {
        schema_kind(&w, (enum kind)k);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}
