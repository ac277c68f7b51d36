/* Reshapes the root of a schema. Providers want a tool's schema to be a plain object, but schema
 * generators put a `$ref`, an `allOf` or a union there. */
#include "base/strmap.h"
#include "node/llm/translate/core/conv.h"
#include "node/llm/translate/fit/schema_i.h"

#define ROOT_PARTS_MAX     128            /* The most subschemas that are merged into one root. */
#define ROOT_REF_DEPTH_MAX 3              /* As in "#/components/schemas/NAME". */
#define ROOT_COPY          "quorate_root" /* The definition that keeps the original root. */
#define ROOT_JOINS         "$ref allOf anyOf oneOf"
#define ROOT_DEFS          "$defs definitions"
#define ROOT_NOTES         "title description $schema $id $comment examples default"

/* Returns the target of a local `$ref`, or NULL. Deep targets are not followed: they can lie within
 * each other, and merging would then copy the innermost many times. */
static yyjson_val *root_follow(yyjson_val *root, yyjson_val *schema)
{
    struct slice ref = json_slice(yyjson_obj_get(schema, "$ref"));
    size_t depth = 0;

    for (size_t i = 0; i < ref.n; i++) {
        depth += ref.p[i] == '/';
    }
    return slice_starts(ref, SLICE("#/")) && depth <= ROOT_REF_DEPTH_MAX
               ? yyjson_ptr_getn(root, ref.p + 1, ref.n - 1)
               : NULL;
}

static yyjson_val *root_union(yyjson_val *schema)
{
    yyjson_val *any = yyjson_obj_get(schema, "anyOf");

    return any != NULL ? any : yyjson_obj_get(schema, "oneOf");
}

static bool root_is_object(yyjson_val *root, yyjson_val *schema, unsigned *budget)
{
    yyjson_val *type = yyjson_obj_get(schema, "type"), *branches = root_union(schema), *one;
    bool all = yyjson_arr_size(branches) > 0;
    size_t i, n;

    if (*budget == 0 || !yyjson_is_obj(schema)) {
        return false;
    }
    (*budget)--;
    if (type != NULL || yyjson_obj_get(schema, "properties") != NULL) {
        return type == NULL || yyjson_equals_str(type, "object");
    }
    yyjson_arr_foreach(yyjson_obj_get(schema, "allOf"), i, n, one)
    {
        if (root_is_object(root, one, budget)) {
            return true;
        }
    }
    yyjson_arr_foreach(branches, i, n, one)
    {
        all = all && root_is_object(root, one, budget);
    }
    return all || root_is_object(root, root_follow(root, schema), budget);
}

bool schema_is_object(yyjson_val *schema)
{
    unsigned budget = ROOT_PARTS_MAX;

    return root_is_object(schema, schema, &budget);
}

bool schema_is_empty(yyjson_val *schema)
{
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(schema, i, n, key, v)
    {
        struct slice name = json_slice(key);
        bool nothing = yyjson_is_false(v) || (yyjson_is_ctn(v) && yyjson_get_len(v) == 0 &&
                                              !slice_eq(name, SLICE("additionalProperties")));
        if (!nothing && !schema_word_in(name, "type " ROOT_NOTES)) {
            return false;
        }
    }
    return true;
}

/* --- moving the root --- */

/* Copies a schema, and points its references to the root at the definition ROOT_COPY. */
static yyjson_mut_val *root_repoint(struct schema_copy *x, yyjson_val *schema)
{
    const bool has_inner_ref = schema_has_inner_ref(schema, NULL);
    yyjson_mut_val *out;
    yyjson_val *key, *v;
    size_t i, n;

    if (!yyjson_is_obj(schema)) {
        return yyjson_val_mut_copy(x->doc, schema);
    }
    out = yyjson_mut_obj(x->doc);
    yyjson_obj_foreach(schema, i, n, key, v)
    {
        struct slice name = json_slice(key), ref = json_slice(v);
        if (slice_eq(name, SLICE("$ref")) && has_inner_ref && ref.n > 0) {
            schema_add(x, out, name,
                       yyjson_mut_str(x->doc, arena_join(x->arena, SLICE("#/$defs/" ROOT_COPY),
                                                         slice_of(ref.p + 1, ref.n - 1))));
        } else {
            schema_add(x, out, name, schema_copy_value(x, name, v));
        }
    }
    return out;
}

/* Copies @root without its definitions, which stay at the top. */
static yyjson_mut_val *root_body(struct schema_copy *x, yyjson_val *root)
{
    yyjson_mut_val *body = root_repoint(x, root);

    (void)yyjson_mut_obj_remove_key(body, "$defs");
    (void)yyjson_mut_obj_remove_key(body, "definitions");
    (void)yyjson_mut_obj_remove_key(body, "$schema");
    (void)yyjson_mut_obj_remove_key(body, "$id");
    return body;
}

/* Gives the new root @out every definition that the references in @root need. */
static void root_add_definitions(struct schema_copy *x, yyjson_val *root, yyjson_mut_val *out)
{
    static const char *const names[] = {"definitions", "$defs"};
    yyjson_mut_val *defs = NULL;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        yyjson_val *own = yyjson_obj_get(root, names[i]);
        defs = yyjson_is_obj(own) ? schema_copy_value(x, slice_str(names[i]), own) : NULL;
        if (defs != NULL) {
            schema_add(x, out, slice_str(names[i]), defs);
        }
    }
    if (!schema_any(root, schema_has_inner_ref, NULL)) {
        return;
    }
    if (defs == NULL) {
        defs = yyjson_mut_obj(x->doc);
        schema_add(x, out, SLICE("$defs"), defs);
    }
    (void)yyjson_mut_obj_remove_key(defs, ROOT_COPY);
    schema_add(x, defs, SLICE(ROOT_COPY), root_body(x, root));
}

yyjson_val *schema_wrap(struct arena *a, yyjson_val *schema, const char *name)
{
    yyjson_mut_val *out, *properties;
    struct schema_copy x;

    schema_copy_init(&x, a);
    x.convert = root_repoint;
    out = yyjson_mut_obj(x.doc);
    properties = yyjson_mut_obj(x.doc);
    schema_add(&x, properties, slice_str(name), root_body(&x, schema));
    schema_add(&x, out, SLICE("type"), yyjson_mut_str(x.doc, "object"));
    schema_add(&x, out, SLICE("properties"), properties);
    schema_add(&x, out, SLICE("required"), yyjson_mut_arr_with_str(x.doc, &name, 1));
    schema_add(&x, out, SLICE("additionalProperties"), yyjson_mut_false(x.doc));
    root_add_definitions(&x, schema, out);
    return schema_copy_end(&x, out);
}

/* --- merging --- */

/* The schemas that the merged parts give for one property. */
struct root_property {
    yyjson_mut_val *all; /* Those of the parts that always apply. */
    yyjson_mut_val *any; /* Those of a union's branches. */
    yyjson_val *last;
};

struct root_merge {
    struct schema_copy x;
    yyjson_val *root;
    yyjson_val *parts[ROOT_PARTS_MAX];
    size_t n_parts;
    struct strmap properties, required, others; /* In the order in which they first appear. */
    bool keep_unions, loosened;
    yyjson_val *branches; /* The first union that was merged, or NULL. */
};

static void root_merge_properties(struct root_merge *m, yyjson_val *properties, bool branch)
{
    yyjson_val *name, *v;
    size_t i, n;

    yyjson_obj_foreach(properties, i, n, name, v)
    {
        struct root_property *p = strmap_get(&m->properties, json_slice(name));
        if (p == NULL) {
            p = arena_zalloc(m->x.arena, sizeof *p);
            p->all = yyjson_mut_arr(m->x.doc);
            p->any = yyjson_mut_arr(m->x.doc);
            (void)strmap_put(&m->properties, json_slice(name), p);
        }
        /* Only small schemas are compared, because comparing objects takes quadratic time. */
        if (p->last == NULL || unsafe_yyjson_get_next(v) - v > 64 || !yyjson_equals(p->last, v) ||
            (!branch && yyjson_mut_arr_size(p->all) == 0)) {
            (void)yyjson_mut_arr_append(branch ? p->any : p->all, root_repoint(&m->x, v));
        }
        p->last = v;
    }
}

/* Returns false if @schema has been merged already, or there is no room. */
static bool root_merge_begin(struct root_merge *m, yyjson_val *schema)
{
    for (size_t i = 0; i < m->n_parts; i++) {
        if (m->parts[i] == schema) {
            return false;
        }
    }
    if (!yyjson_is_obj(schema) || m->n_parts == ROOT_PARTS_MAX) {
        m->loosened = m->loosened || !yyjson_is_true(schema);
        return false;
    }
    m->parts[m->n_parts++] = schema;
    return true;
}

/* Keeps a keyword other than `properties` and `required`. The first part that has it wins. */
static void root_merge_other(struct root_merge *m, struct slice name, yyjson_val *v)
{
    if (schema_word_in(name, "not enum const") ||
        (strmap_get(&m->others, name) != NULL && !schema_word_in(name, ROOT_NOTES))) {
        m->loosened = true;
    } else if (strmap_get(&m->others, name) == NULL) {
        (void)strmap_put(&m->others, name, v);
    }
}

/* Of a union's @branch, only the properties are kept. */
static void root_merge(struct root_merge *m, yyjson_val *schema, bool branch)
{
    bool has_ref = false, has_type = false; /* Only the first of duplicate keys counts. */
    yyjson_val *key, *v, *one;
    size_t i, n, k, len;

    if (!root_merge_begin(m, schema)) {
        return;
    }
    yyjson_obj_foreach(schema, i, n, key, v)
    {
        struct slice name = json_slice(key);
        bool is_union = schema_word_in(name, "anyOf oneOf") && !m->keep_unions;
        if (slice_eq(name, SLICE("$ref"))) {
            if (!has_ref) {
                root_merge(m, root_follow(m->root, schema), branch);
            }
            has_ref = true;
        } else if (is_union || slice_eq(name, SLICE("allOf"))) {
            m->loosened = m->loosened || is_union;
            m->branches = is_union && m->branches == NULL ? v : m->branches;
            yyjson_arr_foreach(v, k, len, one)
            {
                root_merge(m, one, branch || is_union);
            }
        } else if (slice_eq(name, SLICE("properties"))) {
            root_merge_properties(m, v, branch);
        } else if (slice_eq(name, SLICE("required"))) {
            yyjson_arr_foreach(branch ? NULL : v, k, len, one)
            {
                (void)strmap_put(&m->required, json_slice(one), one);
            }
        } else if (slice_eq(name, SLICE("type"))) {
            m->loosened = m->loosened || (!has_type && !schema_has_type(schema, "object"));
            has_type = true;
        } else if (!branch && !schema_word_in(name, ROOT_DEFS)) {
            root_merge_other(m, name, v);
        }
    }
}

static yyjson_mut_val *root_joined(struct root_merge *m, const struct root_property *p)
{
    bool all = yyjson_mut_arr_size(p->all) > 0;
    yyjson_mut_val *list = all ? p->all : p->any, *out;

    if (yyjson_mut_arr_size(list) == 1) {
        return yyjson_mut_arr_remove_first(list);
    }
    out = yyjson_mut_obj(m->x.doc);
    schema_add(&m->x, out, all ? SLICE("allOf") : SLICE("anyOf"), list);
    return out;
}

static struct slice root_key(const struct root_merge *m, const struct strmap_entry *e)
{
    return slice_of(arena_strdup(m->x.arena, slice_of(e->key, e->key_n)), e->key_n);
}

static yyjson_mut_val *root_write(struct root_merge *m)
{
    struct schema_copy *x = &m->x;
    yyjson_mut_val *out = yyjson_mut_obj(x->doc), *properties = yyjson_mut_obj(x->doc);
    yyjson_mut_val *required = yyjson_mut_arr(x->doc);
    const struct strmap_entry *e;

    schema_add(x, out, SLICE("type"), yyjson_mut_str(x->doc, "object"));
    for (size_t i = 0; (e = strmap_next(&m->properties, &i)) != NULL;) {
        schema_add(x, properties, root_key(m, e), root_joined(m, e->value));
    }
    schema_add(x, out, SLICE("properties"), properties);
    for (size_t i = 0; (e = strmap_next(&m->required, &i)) != NULL;) {
        (void)yyjson_mut_arr_append(required, yyjson_val_mut_copy(x->doc, e->value));
    }
    if (m->required.n_live > 0) {
        schema_add(x, out, SLICE("required"), required);
    }
    for (size_t i = 0; (e = strmap_next(&m->others, &i)) != NULL;) {
        schema_add(x, out, root_key(m, e), schema_copy_value(x, root_key(m, e), e->value));
    }
    root_add_definitions(x, m->root, out);
    return out;
}

/* `additionalProperties` covers what its own part does not list, which merging would change. */
static bool root_changes_additional(const struct root_merge *m)
{
    for (size_t i = 0; i < m->n_parts; i++) {
        yyjson_val *more = yyjson_obj_get(m->parts[i], "additionalProperties");
        if (more != NULL && !yyjson_is_true(more) &&
            yyjson_obj_size(yyjson_obj_get(m->parts[i], "properties")) != m->properties.n_live) {
            return true;
        }
    }
    return false;
}

static bool root_is_plain(yyjson_val *schema, bool keep_unions)
{
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(schema, i, n, key, v)
    {
        if (schema_word_in(json_slice(key), keep_unions ? "$ref allOf" : ROOT_JOINS " not enum")) {
            return false;
        }
    }
    return yyjson_equals_str(yyjson_obj_get(schema, "type"), "object") &&
           (keep_unions || yyjson_is_obj(yyjson_obj_get(schema, "properties")));
}

static yyjson_val *root_merged(struct arena *a, yyjson_val *schema, bool keep_unions,
                               bool *loosened)
{
    struct root_merge m = {.root = schema, .keep_unions = keep_unions};
    const struct conv in_arena = {.arena = a};
    yyjson_mut_val *out;

    schema_copy_init(&m.x, a);
    m.x.convert = root_repoint;
    strmap_init(&m.properties);
    strmap_init(&m.required);
    strmap_init(&m.others);
    root_merge(&m, schema, false);
    out = root_write(&m);
    if (m.branches != NULL) { /* The model can still read which combinations are valid. */
        struct slice own = json_slice(strmap_get(&m.others, SLICE("description")));
        schema_set_description(&m.x, out, own,
                               slice_str(arena_join(a, SLICE("It must match one of: "),
                                                    conv_json(&in_arena, m.branches))));
    }
    *loosened = *loosened || m.loosened || root_changes_additional(&m);
    strmap_deinit(&m.properties);
    strmap_deinit(&m.required);
    strmap_deinit(&m.others);
    return schema_copy_end(&m.x, out);
}

yyjson_val *schema_object_root(struct arena *a, yyjson_val *schema, bool keep_unions,
                               bool *loosened)
{
    return !yyjson_is_obj(schema) || root_is_plain(schema, keep_unions)
               ? schema
               : root_merged(a, schema, keep_unions, loosened);
}
