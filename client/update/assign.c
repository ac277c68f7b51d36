#include "client/update/assign.h"

#include <string.h>

#include "base/check.h"
#include "base/money.h"
#include "base/spec/spec.h"
#include "base/text/split.h"
#include "base/yaml.h"

#define ASSIGN_NAME_BYTES_MAX 256

/* The member or item that a path has reached. */
struct assign_place {
    yyjson_mut_doc *doc;
    struct errmsg *err;
    yyjson_mut_val *parent;    /* NULL if a field that is to be removed has none. */
    const struct field *field; /* NULL within free-form JSON. */
    char name[ASSIGN_NAME_BYTES_MAX];
    uint64_t index;
};

static const struct field assign_text = {.type = FIELD_TEXT};

static int assign_fail(struct errmsg *err, const char *message)
{
    errmsg_set(err, "%s", message);
    return Q_EINVAL;
}

static struct slice assign_after(struct slice s, size_t n)
{
    return n < s.n ? slice_of(s.p + n, s.n - n) : SLICE("");
}

int assign_parse(struct slice word, struct assign *ret, struct errmsg *err)
{
    const size_t equals = slice_find(word, '=');
    struct assign a = {ASSIGN_SET, slice_of(word.p, equals), assign_after(word, equals + 1)};

    if (slice_ends(a.path, SLICE("-"))) {
        a.op = equals < word.n ? ASSIGN_REMOVE : ASSIGN_UNSET;
        a.path.n--;
    } else if (equals == word.n) {
        return assign_fail(err, "expected FIELD=VALUE, FIELD+=ITEM, FIELD-=ITEM or FIELD-");
    } else if (slice_ends(a.path, SLICE("+"))) {
        a.op = ASSIGN_APPEND;
        a.path.n--;
    } else if (slice_eq(a.value, SLICE("null"))) {
        a.op = ASSIGN_UNSET;
    }
    if (slice_eq(a.value, SLICE("@-"))) {
        if (a.op != ASSIGN_SET) {
            return assign_fail(err,
                               "only FIELD=@- reads stdin; name the item, as in api_keys.1=@-");
        }
        a.op = ASSIGN_VERBATIM;
    }
    /* An unset shell variable must not remove a restriction. */
    if (a.value.n == 0 && a.op != ASSIGN_UNSET) {
        errmsg_set(err, "the value is empty; to remove the field, write %.*s-", SLICE_FMT(a.path));
        return Q_EINVAL;
    }
    if (slice_starts(a.path, SLICE("spec."))) { /* The node's messages name fields this way. */
        a.path = assign_after(a.path, strlen("spec."));
    }
    *ret = a;
    return 0;
}

/* --- values --- */

bool assign_is_secret(const struct field *f)
{
    return f != NULL && f->table != NULL && field_find(f->table, SLICE("sealed")) != NULL;
}

static bool assign_is_container(const struct field *f)
{
    return f == NULL || f->type == FIELD_OBJECT || f->type == FIELD_LIST || f->type == FIELD_MAP;
}

static bool assign_has_any(struct slice text, const char *characters)
{
    for (; *characters != 0; characters++) {
        if (slice_find(text, *characters) < text.n) {
            return true;
        }
    }
    return false;
}

static yyjson_mut_val *assign_json(yyjson_mut_doc *doc, struct slice json)
{
    yyjson_doc *parsed = NULL;
    yyjson_mut_val *v;

    (void)json_parse_raw_numbers(json, &parsed, NULL);
    v = yyjson_val_mut_copy(doc, yyjson_doc_get_root(parsed));
    yyjson_doc_free(parsed);
    return v;
}

struct assign_yaml {
    yyjson_mut_doc *doc;
    yyjson_mut_val *value;
};

static int assign_on_yaml(void *arg, struct slice json, unsigned line, struct errmsg *err)
{
    struct assign_yaml *y = arg;

    (void)line;
    if (y->value != NULL) {
        return assign_fail(err, "expected one value");
    }
    y->value = assign_json(y->doc, json);
    return 0;
}

/* Expands "openai/gpt-4o" as the node would, so that it compares equal to a stored item. */
static yyjson_mut_val *assign_whole(struct assign_place *p, const char *whole, struct slice text)
{
    yyjson_mut_val *obj = yyjson_mut_obj(p->doc);

    for (struct slice names = slice_str(whole); names.n > 0;) {
        const struct slice name = split_next(&names, '/');
        const struct slice value = names.n > 0 ? split_next(&text, '/') : text;
        if (value.n == 0) {
            errmsg_set(p->err, "expected %s, or an object in braces", whole);
            return NULL;
        }
        (void)yyjson_mut_obj_add(obj, yyjson_mut_strncpy(p->doc, name.p, name.n),
                                 yyjson_mut_strncpy(p->doc, value.p, value.n));
    }
    return obj;
}

/* Returns NULL after an error, as assign_list() does. */
static yyjson_mut_val *assign_value(struct assign_place *p, const struct field *f,
                                    struct slice text)
{
    struct assign_yaml y = {p->doc, NULL};

    if (assign_is_secret(f) && slice_starts(text, SLICE("@"))) {
        errmsg_set(p->err, "to read a file, write FIELD=@- < FILE");
        return NULL;
    }
    if (text.n > 0 &&
        (assign_is_container(f) ? assign_has_any(slice_of(text.p, 1), "[{\"'")
                                : (f->flags & FIELD_SEVERAL) != 0 && text.p[0] == '[')) {
        if (yaml_to_json(text, assign_on_yaml, &y, p->err) != 0 || y.value == NULL) {
            errmsg_wrap(p->err, "the value is not valid YAML");
            return NULL;
        }
    } else if (f != NULL && f->table != NULL && f->table->whole != NULL) {
        return assign_whole(p, f->table->whole, text);
    } else if (f == NULL || f->type == FIELD_BOOL || f->type == FIELD_COUNT ||
               f->type == FIELD_DECIMAL || f->type == FIELD_SIZE ||
               slice_starts(text, SLICE("\""))) {
        y.value = assign_json(p->doc, text);
    }
    return y.value != NULL ? y.value : yyjson_mut_strncpy(p->doc, text.p, text.n);
}

bool assign_may_nest(struct slice text)
{
    return assign_has_any(text, "{([\"");
}

/* Reads "[a, b]", "a,b" or a single item. */
static yyjson_mut_val *assign_list(struct assign_place *p, struct slice text)
{
    const bool is_single = slice_starts(text, SLICE("{"));
    yyjson_mut_val *list = yyjson_mut_arr(p->doc);

    if (slice_starts(text, SLICE("["))) {
        return assign_value(p, NULL, text);
    }
    if (!is_single && assign_has_any(text, ",") &&
        (assign_has_any(text, " ") || assign_may_nest(text))) {
        errmsg_set(p->err, "the comma is ambiguous; write [a, b], or [\"a, b\"] for one item");
        return NULL;
    }
    while (text.n > 0) {
        const size_t n = is_single ? text.n : slice_find(text, ',');
        const struct field *item = p->field != NULL ? p->field->item : NULL;
        if (!yyjson_mut_arr_append(list, assign_value(p, item, slice_of(text.p, n)))) {
            return NULL;
        }
        text = assign_after(text, n + 1);
    }
    return list;
}

/* --- paths --- */

static yyjson_mut_val *assign_get(const struct assign_place *p)
{
    return yyjson_mut_is_arr(p->parent) ? yyjson_mut_arr_get(p->parent, p->index)
                                        : yyjson_mut_obj_get(p->parent, p->name);
}

/* A NULL @v removes the value. */
static void assign_put(const struct assign_place *p, yyjson_mut_val *v)
{
    if (!yyjson_mut_is_arr(p->parent)) {
        (void)yyjson_mut_obj_put(p->parent, yyjson_mut_strcpy(p->doc, p->name), v);
        return;
    }
    (void)yyjson_mut_arr_remove(p->parent, p->index);
    (void)yyjson_mut_arr_insert(p->parent, v, p->index);
}

/* Cuts a name from "a.b", "a[0].b" or "a\.b". With @is_last, dots are part of the name. */
static int assign_cut_name(struct assign_place *p, struct slice *path, bool is_last)
{
    const bool has_bracket = slice_starts(*path, SLICE("["));
    const char *const ends = has_bracket ? "]" : ".[";
    size_t i = has_bracket, n = 0;

    for (; i < path->n && (is_last || !assign_has_any(slice_of(path->p + i, 1), ends)); i++) {
        if (n + 1 == sizeof p->name) {
            return assign_fail(p->err, "the name of the field is too long");
        }
        i += path->p[i] == '\\' && i + 1 < path->n;
        p->name[n++] = path->p[i];
    }
    p->name[n] = 0;
    if (n == 0 || (has_bracket && i == path->n)) {
        return assign_fail(p->err, "expected a field such as limit or targets.0.model");
    }
    *path = assign_after(*path, i + has_bracket);
    if (path->n > 1 && path->p[0] == '.') {
        *path = assign_after(*path, 1);
    }
    return 0;
}

static int assign_find_field(struct assign_place *p, const struct field_table *table)
{
    struct buf names;

    p->field = field_find(table, slice_str(p->name));
    if (p->field != NULL) {
        return 0;
    }
    buf_init(&names, FIELD_TEXT_MAX);
    field_add_names(table, &names);
    errmsg_set(p->err, "unknown field '%s'; expected one of: %.*s", p->name,
               SLICE_FMT(buf_slice(&names)));
    if (strlen(p->err->text) + 1 == sizeof p->err->text) { /* The list was cut off. */
        errmsg_set(p->err, "unknown field '%s'; 'quoratectl explain KIND' lists the fields",
                   p->name);
    }
    buf_deinit(&names);
    return Q_EINVAL;
}

/* Moves from p->field, whose value is p->parent, to the next part of @path. */
static int assign_step(struct assign_place *p, struct slice *path, enum assign_op op)
{
    const struct field *f = p->field;
    const struct field_table *table = f != NULL ? f->table : NULL;
    const size_t n_items = yyjson_mut_arr_size(p->parent);

    if (assign_cut_name(p, path, table != NULL && slice_starts(*path, SLICE("tag."))) != 0) {
        return Q_EINVAL;
    }
    if (yyjson_mut_is_arr(p->parent)) {
        if (scan_u64(slice_str(p->name), n_items, &p->index) != 0 ||
            (p->index == n_items && op == ASSIGN_UNSET)) {
            errmsg_set(p->err, "the list has no item '%s'; it has %zu, numbered from 0", p->name,
                       n_items);
            return Q_EINVAL;
        }
        p->field = f != NULL ? f->item : NULL;
        return 0;
    }
    if (assign_is_secret(f) && op != ASSIGN_UNSET) { /* A secret has only one source. */
        (void)yyjson_mut_obj_clear(p->parent);
    }
    p->field =
        f != NULL && f->name != NULL && strcmp(f->name, "headers") == 0 ? &assign_text : NULL;
    return table != NULL ? assign_find_field(p, table) : 0;
}

/* Makes the value at @p the parent, and creates it if necessary. */
static int assign_enter(struct assign_place *p, enum assign_op op)
{
    const struct field *f = p->field;
    yyjson_mut_val *v = assign_get(p);
    const bool is_absent = v == NULL || yyjson_mut_is_null(v);

    if (!assign_is_container(f) || (!is_absent && !yyjson_mut_is_ctn(v))) {
        errmsg_set(p->err, "%s has no fields; set it as a whole", p->name);
        return Q_EINVAL;
    }
    if (is_absent && op != ASSIGN_UNSET) {
        v = f != NULL && f->type == FIELD_LIST ? yyjson_mut_arr(p->doc) : yyjson_mut_obj(p->doc);
        assign_put(p, v);
    }
    p->parent = v;
    return 0;
}

/* --- changes --- */

/* Returns the size of @list if it lacks @wanted. */
static size_t assign_index_of(yyjson_mut_val *list, yyjson_mut_val *wanted)
{
    yyjson_mut_val *item;
    size_t i, n;

    yyjson_mut_arr_foreach(list, i, n, item)
    {
        if (yyjson_mut_equals(item, wanted)) {
            break;
        }
    }
    return i;
}

/* Other lists have a default, often "all", which a first item would replace rather than extend. */
static bool assign_starts_empty(const struct field *f)
{
    static const char *const names[] = {
        "alerts",   "aliases", "beta_flags",      "blocklists",      "can",      "deny",
        "drop",     "except",  "forward_headers", "honors",          "labels",   "paths",
        "patterns", "regions", "require",         "require_targets", "statuses", "tags"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (strcmp(f->name, names[i]) == 0) {
            return true;
        }
    }
    return (f->item != NULL && assign_is_container(f->item)) ||
           f == field_find(kind_table(KIND_TEAM), SLICE("tools"));
}

/* An empty list may allow everything or nothing, so it is never left by accident. */
static int assign_check_filled(const struct assign_place *p, yyjson_mut_val *v)
{
    return yyjson_mut_is_arr(v) && yyjson_mut_arr_size(v) == 0
               ? assign_fail(p->err, "the list would be empty; set it to [], or remove the field. "
                                     "Either may allow everything")
               : 0;
}

/* Raises an amount for someone who was not told what it is. */
static int assign_add(struct assign_place *p, struct slice more)
{
    yyjson_mut_val *v = assign_get(p);
    const char *was = yyjson_mut_is_raw(v) ? yyjson_mut_get_raw(v) : yyjson_mut_get_str(v);
    const int decimals = unit_decimals(UNIT_USD);
    char sum[AMOUNT_TEXT_BYTES];
    i128 a, b;

    if (was == NULL ||
        amount_parse_number(slice_of(was, strspn(was, "0123456789.eE+-")), decimals, &a) != 0 ||
        amount_parse(more, decimals, &b) != 0) {
        return assign_fail(p->err, "+= needs an amount that is set, and a number without a unit");
    }
    assign_put(p, assign_json(p->doc, slice_str(amount_text(a + b, decimals, sum))));
    return 0;
}

static int assign_change_list(struct assign_place *p, const struct assign *a)
{
    yyjson_mut_val *list = assign_get(p), *items, *item;

    if (a->op == ASSIGN_APPEND && p->field != NULL && p->field->type == FIELD_DECIMAL) {
        return assign_add(p, a->value);
    }
    if (list == NULL && (p->field == NULL || p->field->type == FIELD_LIST)) {
        if (p->field != NULL && !assign_starts_empty(p->field)) {
            return assign_fail(p->err, "the list is not set, so its default applies; use = with "
                                       "all the items that you want");
        }
        list = yyjson_mut_arr(p->doc);
        assign_put(p, list);
    }
    if (!yyjson_mut_is_arr(list)) {
        return assign_fail(p->err, "+= and -= need a list; use =");
    }
    items = assign_list(p, a->value);
    if (items == NULL) {
        return Q_EINVAL;
    }
    while ((item = yyjson_mut_arr_remove_first(items)) != NULL) {
        size_t at = assign_index_of(list, item);
        if (at == yyjson_mut_arr_size(list)) {
            if (a->op == ASSIGN_REMOVE) {
                return assign_fail(p->err, "the list does not have that item");
            }
            (void)yyjson_mut_arr_append(list, item);
        }
        while (a->op == ASSIGN_REMOVE && yyjson_mut_arr_remove(list, at) != NULL) {
            at = assign_index_of(list, item);
        }
    }
    return assign_check_filled(p, list);
}

/* A prompt's messages have no table, but "{{name}}" and 42 are texts there. "[{" starts parts. */
static bool assign_is_template(const struct assign_place *p, const struct assign *a)
{
    return slice_starts(a->path, SLICE("messages")) &&
           (strcmp(p->name, "text") == 0 ||
            (strcmp(p->name, "content") == 0 && !slice_starts(a->value, SLICE("[{"))));
}

static int assign_change(struct assign_place *p, const struct assign *a)
{
    yyjson_mut_val *v = NULL;

    if (a->op == ASSIGN_APPEND || a->op == ASSIGN_REMOVE) {
        return assign_change_list(p, a);
    }
    if (a->op == ASSIGN_VERBATIM) {
        v = yyjson_mut_strncpy(p->doc, a->value.p, a->value.n);
    } else if (a->op == ASSIGN_SET) {
        const struct field *f = assign_is_template(p, a) ? &assign_text : p->field;
        v = f != NULL && f->type == FIELD_LIST ? assign_list(p, a->value)
                                               : assign_value(p, f, a->value);
        if (v == NULL) {
            return Q_EINVAL;
        }
    }
    assign_put(p, v);
    return assign_check_filled(p, p->parent);
}

int assign_apply(const struct assign *a, const struct field_table *table, yyjson_mut_doc *doc,
                 yyjson_mut_val *spec, struct errmsg *err)
{
    const struct field root = {.type = FIELD_OBJECT, .table = table};
    struct assign_place p = {.doc = doc, .err = err, .parent = spec, .field = &root};
    struct slice path = a->path;
    int rv = assign_step(&p, &path, a->op);

    /* window=month stands for window.every=month, and keeps the time zone. */
    if (rv == 0 && path.n == 0 && a->op == ASSIGN_SET && p.field != NULL &&
        p.field->table != NULL && p.field->table->whole != NULL &&
        !slice_starts(a->value, SLICE("{"))) {
        path = slice_str(p.field->table->whole);
    }
    for (unsigned depth = 1; rv == 0 && path.n > 0; depth++) {
        rv = depth < SPEC_WRITE_DEPTH_MAX ? assign_enter(&p, a->op)
                                          : assign_fail(err, "the field is nested too deeply");
        rv = rv != 0 ? rv : assign_step(&p, &path, a->op);
    }
    rv = rv != 0 ? rv : assign_change(&p, a);
    if (rv != 0) {
        errmsg_wrap(err, "%.*s", SLICE_FMT(a->path));
    }
    return rv;
}
