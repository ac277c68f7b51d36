/* Reads an object as its table says. */
#include "base/spec/field.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

#define FIELD_TOO_NEW                                                                            \
    "not available until all nodes report that they run this version; upgrade them, then retry " \
    "in a few seconds (after `quoratectl cluster finalize`, if the feature level is held)"

#define FIELD_NAME_SHOWN 64

/* --- places and messages --- */

static void field_place(const struct field_at *at, struct buf *out)
{
    if (at == NULL) {
        return;
    }
    field_place(at->up, out);
    if (at->up != NULL) {
        buf_add_u8(out, '.');
    }
    if (at->name != NULL) {
        buf_add_str(out, at->name);
    } else {
        buf_printf(out, "%zu", at->index);
    }
}

void field_fail(struct field_reader *r, const struct field_at *at, const char *fmt, ...)
{
    char text[ERRMSG_BYTES_MAX];
    struct buf place;
    va_list ap;

    if (r->rv != 0) {
        return;
    }
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    buf_init(&place, sizeof r->place - 1);
    field_place(at, &place);
    (void)slice_copy_str(buf_slice(&place), r->place, sizeof r->place);
    r->rv = Q_EINVAL;
    errmsg_set(r->err, "%s: %s", r->place, text);
    buf_deinit(&place);
}

/* What stands there instead, and what to do about it. */
static void field_cause(const struct field *f, yyjson_val *v, struct buf *out)
{
    bool text = f->type >= FIELD_TEXT && f->type <= FIELD_FOLDER && f->type != FIELD_DATE;

    if (yyjson_is_arr(v) && f->type != FIELD_LIST) {
        buf_add_str(out, ", not a list");
        if (f->type == FIELD_NAME) {
            buf_add_str(out, ": create a separate resource for each");
        }
    } else if (yyjson_is_obj(v) && f->type != FIELD_OBJECT && f->type != FIELD_MAP) {
        buf_add_str(out, ", not an object");
    } else if (f->type == FIELD_LIST && !yyjson_is_arr(v)) {
        buf_add_str(out, ", in [ ] or a line with \"- \" for each");
    } else if (text && (yyjson_is_raw(v) || yyjson_is_bool(v))) {
        struct slice s = yyjson_is_raw(v)    ? field_text(v)
                         : yyjson_is_true(v) ? SLICE("true")
                                             : SLICE("false");
        buf_printf(out, ", not a %s: write \"%.*s\", in quotes",
                   yyjson_is_raw(v) ? "number" : "boolean", (int)(s.n < 40 ? s.n : 40), s.p);
    }
}

static void field_required(const struct field_table *t, struct buf *out)
{
    const char *joint = " with ";

    for (const struct field *f = t->rows; f < t->rows + t->n; f++) {
        if ((f->flags & FIELD_REQUIRED) != 0 && f->unless == NULL) {
            buf_printf(out, "%s`%s`", joint, f->name);
            joint = " and ";
        }
    }
}

void field_refuse(struct field_reader *r, const struct field_at *at, const struct field *f,
                  yyjson_val *v)
{
    struct buf text;

    if (r->rv != 0) {
        return;
    }
    buf_init(&text, ERRMSG_BYTES_MAX);
    buf_add_str(&text, v == NULL           ? "required; expected "
                       : yyjson_is_null(v) ? "has no value; expected "
                                           : "expected ");
    field_expects(f, &text);
    if (v != NULL && yyjson_is_null(v) && (f->flags & FIELD_REQUIRED) == 0) {
        buf_add_str(&text, ", or remove the line");
    } else if (v != NULL) {
        if (r->is_new && f->type == FIELD_OBJECT && f->table != NULL && f->values == NULL) {
            field_required(f->table, &text);
        }
        field_cause(f, v, &text);
    }
    field_fail(r, at, "%.*s", SLICE_FMT(buf_slice(&text)));
    buf_deinit(&text);
}

/* --- names --- */

const struct field *field_find(const struct field_table *t, struct slice name)
{
    for (size_t i = 0; i < t->n; i++) {
        const struct field *f = &t->rows[i];
        if (f->type == FIELD_TAGS ? slice_starts(name, SLICE("tag."))
                                  : slice_eq(name, slice_str(f->name))) {
            return f;
        }
    }
    return NULL;
}

bool field_is_told(const struct field *f)
{
    return f->type != FIELD_LATER && (f->flags & FIELD_HIDDEN) == 0;
}

void field_add_names(const struct field_table *t, struct buf *out)
{
    size_t n = out->n;

    for (size_t i = 0; i < t->n; i++) {
        if (field_is_told(&t->rows[i])) {
            buf_printf(out, "%s%s", out->n > n ? " " : "", t->rows[i].name);
        }
    }
    if (out->n == n) {
        buf_add_str(out, "none");
    }
}

static void field_unknown(struct field_reader *r, const struct field_at *at,
                          const struct field_table *t)
{
    struct buf known;

    buf_init(&known, ERRMSG_BYTES_MAX);
    field_add_names(t, &known);
    field_fail(r, at, "unknown field; valid fields: %.*s", SLICE_FMT(buf_slice(&known)));
    buf_deinit(&known);
}

/* Nothing may stand there that the table does not know. */
static void field_check_name(struct field_reader *r, const struct field_at *at,
                             const struct field_table *t, yyjson_val *key)
{
    const struct field *f = field_find(t, json_slice(key));
    char name[FIELD_NAME_SHOWN];
    struct field_at here = {at, name, 0};

    if (f != NULL && f->type != FIELD_LATER) {
        return;
    }
    if (!slice_copy_str(json_slice(key), name, sizeof name)) {
        field_fail(r, at, "has an unknown field whose name is too long or contains a NUL byte");
    } else if (f != NULL) {
        field_fail(r, &here, "not enforced by this version%s%s", f->effect != NULL ? ": " : "",
                   f->effect != NULL ? f->effect : "");
    } else {
        field_unknown(r, &here, t);
    }
}

/* --- where it has an effect --- */

static bool field_one_of(struct slice words, struct slice value)
{
    while (words.n > 0) {
        if (slice_starts(value, scan_word(&words))) {
            return true;
        }
    }
    return false;
}

bool field_matters(const struct field *f, const struct field_table *t, yyjson_val *obj)
{
    struct slice when, name, value;
    const struct field *other;
    size_t eq;
    bool not;

    if (f->when == NULL) {
        return true;
    }
    when = slice_str(f->when);
    eq = slice_find(when, '=');
    ASSERT(eq + 1 < when.n);
    name = slice_of(when.p, eq);
    not= when.p[eq + 1] == '!';
    when = slice_of(when.p + eq + 1 + not, when.n - eq - 1 - not);
    other = field_find(t, name);
    ASSERT(other != NULL);
    value = json_slice(yyjson_obj_get(obj, other->name));
    if (value.n == 0 && other->otherwise != NULL) {
        value = slice_str(other->otherwise);
    }
    return field_one_of(when, value) != not;
}

/* "clamp: false" and "ca: ''" ask for nothing. */
static bool field_asks(const struct field *f, yyjson_val *v)
{
    if (yyjson_is_bool(v)) {
        bool otherwise = (f->flags & FIELD_ELSEWHERE) == 0 && f->otherwise != NULL &&
                         strcmp(f->otherwise, "true") == 0;
        return yyjson_get_bool(v) != otherwise;
    }
    return v != NULL && !(yyjson_is_str(v) && json_slice(v).n == 0) &&
           !(yyjson_is_ctn(v) && unsafe_yyjson_get_len(v) == 0);
}

static void field_check_idle(struct field_reader *r, const struct field_at *at,
                             const struct field_table *t, yyjson_val *obj)
{
    for (size_t i = 0; i < t->n && r->rv == 0; i++) {
        const struct field *f = &t->rows[i];
        struct field_at here = {at, f->name, 0};
        if (f->when != NULL && (r->is_new || (f->flags & FIELD_ALWAYS) != 0) &&
            field_asks(f, yyjson_obj_get(obj, f->name)) && !field_matters(f, t, obj)) {
            field_fail(r, &here, "%s", f->effect);
        }
    }
}

/* --- all of an object --- */

static void field_absent(struct field_reader *r, const struct field *f, void *member)
{
    if (f->type == FIELD_OBJECT) {
        for (size_t i = 0; i < f->table->n; i++) {
            field_absent(r, &f->table->rows[i], (char *)member + f->table->rows[i].at);
        }
    } else if (f->otherwise != NULL && (f->flags & FIELD_ELSEWHERE) == 0) {
        bool good = field_scalar(f, slice_str(f->otherwise), r->arena, member);
        ASSERT(good); /* test_field reads every default. */
    } else if (f->type == FIELD_COUNT || f->type == FIELD_DECIMAL || f->type == FIELD_SIZE) {
        memcpy(member, &f->unset, sizeof f->unset);
    }
}

static bool field_has_any(yyjson_val *obj, const char *names)
{
    struct slice rest = slice_str(names != NULL ? names : "");

    while (rest.n > 0) {
        struct slice name = scan_word(&rest);
        if (yyjson_obj_getn(obj, name.p, name.n) != NULL) {
            return true;
        }
    }
    return false;
}

static void field_read_row(struct field_reader *r, const struct field_at *at, const struct field *f,
                           yyjson_val *obj, void *to)
{
    yyjson_val *v = f->type == FIELD_TAGS ? obj : yyjson_obj_get(obj, f->name);
    void *member = (char *)to + f->at;
    struct field_at here = {at, f->name, 0};

    if (v == NULL && (f->flags & FIELD_REQUIRED) != 0 && !field_has_any(obj, f->unless)) {
        field_refuse(r, &here, f, NULL);
    } else if (f->read != NULL) {
        if (v != NULL) {
            f->read(r, &here, f, v, to);
        }
    } else if (v == NULL) {
        field_absent(r, f, member);
    } else {
        field_value(r, &here, f, v, member);
    }
}

void field_read_faults(struct field_reader *r, const struct field_at *at,
                       const struct field_table *t, yyjson_val *obj, void *to,
                       void (*fault)(void *arg, const char *text), void *arg)
{
    const struct field object = {.type = FIELD_OBJECT, .table = t};
    yyjson_obj_iter names = yyjson_obj_iter_with(obj);
    const size_t n_names = yyjson_obj_size(obj);
    bool has_faults = false;

    if (!yyjson_is_obj(obj)) {
        field_refuse(r, at, &object, obj);
    }
    for (size_t i = 0; i < n_names + t->n && r->rv == 0; i++) {
        if (i < n_names) {
            field_check_name(r, at, t, yyjson_obj_iter_next(&names));
        } else if (t->rows[i - n_names].type != FIELD_LATER) {
            field_read_row(r, at, &t->rows[i - n_names], obj, to);
        }
        if (r->rv != 0 && fault != NULL) {
            fault(arg, r->err->text);
            has_faults = true;
            r->rv = 0;
        }
    }
    r->rv = has_faults ? Q_EINVAL : r->rv;
    if (r->rv == 0 && t->check != NULL) {
        t->check(r, at, obj, to);
    }
    field_check_idle(r, at, t, obj);
}

void field_read(struct field_reader *r, const struct field_at *at, const struct field_table *t,
                yyjson_val *obj, void *to)
{
    field_read_faults(r, at, t, obj, to, NULL, NULL);
}

bool field_is_word(const char *words, struct slice word)
{
    struct slice rest = slice_str(words);

    while (rest.n > 0) {
        if (slice_eq(scan_word(&rest), word)) {
            return true;
        }
    }
    return false;
}

void field_check_level(struct field_reader *r, const struct field_at *at,
                       const struct field_table *t, yyjson_val *obj, int level)
{
    if (t->level > level) {
        field_fail(r, at, FIELD_TOO_NEW);
    }
    for (size_t i = 0; i < t->n && r->rv == 0; i++) {
        const struct field *f = &t->rows[i];
        struct field_at here = {at, f->name, 0};
        yyjson_val *v = yyjson_obj_get(obj, f->name), *item;
        size_t k, n;
        if (v != NULL && f->level > level &&
            (f->newer == NULL || field_is_word(f->newer, json_slice(v)))) {
            field_fail(r, &here, FIELD_TOO_NEW);
        }
        if (f->table != NULL && yyjson_is_obj(v)) {
            field_check_level(r, &here, f->table, v, level);
        }
        if (f->item == NULL || !yyjson_is_arr(v)) {
            continue;
        }
        yyjson_arr_foreach(v, k, n, item)
        {
            struct field_at place = {&here, NULL, k};
            if (f->item->table != NULL) {
                field_check_level(r, &place, f->item->table, item, level);
            } else if (f->item->newer != NULL && f->item->level > level &&
                       field_is_word(f->item->newer, json_slice(item))) {
                field_fail(r, &place, FIELD_TOO_NEW);
            }
        }
    }
}
