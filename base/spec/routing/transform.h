/* What a route changes in requests before anybody answers them. */
#ifndef BASE_SPEC_ROUTING_TRANSFORM_H_
#define BASE_SPEC_ROUTING_TRANSFORM_H_

#include <stdlib.h>

#include "base/spec/field.h"

#define TRANSFORM_MAX 32 /* Messages, or fields, of each kind. */

enum transform_role { TRANSFORM_SYSTEM, TRANSFORM_USER, TRANSFORM_ASSISTANT };
struct spec_said {
    enum transform_role role;
    struct slice content;
};
struct spec_said_list {
    struct spec_said *of;
    size_t n;
};
struct spec_member { /* Of a request, with its value as JSON. */
    struct slice name, json;
};
struct spec_members {
    struct spec_member *of;
    size_t n;
};
struct spec_transform {
    bool on;
    struct spec_said_list prepend, append;
    struct spec_members set, otherwise, drop; /* The last without values. */
};

#ifdef SPEC_TABLES
static const struct field transform_said_rows[] = {
    {"role", FIELD_WORD, FIELD_REQUIRED, FIELD_AT(spec_said, role),
     .values = "system user assistant", .doc = "The role of the message."},
    {"content", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_said, content),
     .doc = "The text of the message."},
};
static const struct field_table transform_said_table = {.doc = "A message.",
                                                        FIELD_ROWS(transform_said_rows)};
static const struct field transform_said = {"", FIELD_OBJECT, .table = &transform_said_table};
static const struct field transform_name = {"", FIELD_TEXT, FIELD_FILLED,
                                            0,  64,         .values = "the name of a field"};

static void transform_read_said(struct field_reader *r, const struct field_at *at,
                                const struct field *f, yyjson_val *v, void *to)
{
    struct spec_said_list *list = (void *)((char *)to + f->at);
    size_t n = yyjson_arr_size(v);

    if (n == 0 || n > TRANSFORM_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    list->of = arena_zalloc(r->arena, n * sizeof *list->of);
    for (; list->n < n && r->rv == 0; list->n++) {
        struct field_at here = {at, NULL, list->n};
        field_read(r, &here, f->item->table, yyjson_arr_get(v, list->n), &list->of[list->n]);
    }
}

/* What the gateway itself must know is not for a transform. */
static bool transform_may(struct slice name)
{
    static const char *const ours[] = {"model", "stream",   "messages",
                                       "input", "contents", "system"};

    for (size_t i = 0; i < sizeof ours / sizeof *ours; i++) {
        if (slice_eq(name, slice_str(ours[i]))) {
            return false;
        }
    }
    return name.n > 0 && name.n <= 64;
}

static void transform_read_members(struct field_reader *r, const struct field_at *at,
                                   const struct field *f, yyjson_val *v, void *to)
{
    struct spec_members *m = (void *)((char *)to + f->at);
    bool list = f->type == FIELD_LIST;
    size_t n = yyjson_is_ctn(v) ? unsafe_yyjson_get_len(v) : 0, i, max;
    yyjson_val *key, *value;

    if ((list ? !yyjson_is_arr(v) : !yyjson_is_obj(v)) || n == 0 || n > TRANSFORM_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    m->of = arena_zalloc(r->arena, n * sizeof *m->of);
    for (; list && m->n < n; m->n++) {
        m->of[m->n].name = arena_slice(r->arena, json_slice(yyjson_arr_get(v, m->n)));
    }
    if (!list) {
        yyjson_obj_foreach(v, i, max, key, value)
        {
            size_t len = 0;
            char *json = yyjson_val_write(value, 0, &len);
            m->of[m->n].name = arena_slice(r->arena, json_slice(key));
            m->of[m->n++].json = arena_slice(r->arena, slice_of(json, len));
            free(json);
        }
    }
    for (i = 0; i < m->n; i++) {
        if (!transform_may(m->of[i].name)) {
            field_fail(r, at, "%.*s cannot be changed by a transform", SLICE_FMT(m->of[i].name));
        }
    }
}

#define TRANSFORM_FIELDS "an object of 1 to 32 fields and their values"
static const struct field transform_rows[] = {
    {"prepend", FIELD_LIST, .read = transform_read_said, FIELD_AT(spec_transform, prepend),
     .item = &transform_said, .values = "a list of 1 to 32 messages",
     .doc = "Messages inserted before those of the request, such as a system prompt."},
    {"append", FIELD_LIST, .read = transform_read_said, FIELD_AT(spec_transform, append),
     .item = &transform_said, .values = "a list of 1 to 32 messages",
     .doc = "Messages added after those of the request."},
    {"set", FIELD_MAP, FIELD_VERBATIM, .read = transform_read_members,
     FIELD_AT(spec_transform, set), .values = TRANSFORM_FIELDS,
     .doc = "Request fields to set, overriding the client's values."},
    {"default", FIELD_MAP, FIELD_VERBATIM, .read = transform_read_members,
     FIELD_AT(spec_transform, otherwise), .values = TRANSFORM_FIELDS,
     .doc = "Default values for request fields that the client omits."},
    {"drop", FIELD_LIST, .read = transform_read_members, FIELD_AT(spec_transform, drop),
     .item = &transform_name, .values = "a list of 1 to 32 names of fields",
     .doc = "Request fields to remove."},
};
static const struct field_table transform_table = {
    .doc = "Rewrites requests for this route. Fields are named as in the API that the client uses.",
    FIELD_ROWS(transform_rows)};

static void transform_read(struct field_reader *r, const struct field_at *at, const struct field *f,
                           yyjson_val *v, void *to)
{
    struct spec_transform *t = (void *)((char *)to + f->at);

    field_read(r, at, f->table, v, t);
    t->on = true;
}
#endif

#endif /* BASE_SPEC_ROUTING_TRANSFORM_H_ */
