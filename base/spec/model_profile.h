/* The `profile` of a model resource. Its rows come from profile.def, and it is read into a line of
 * settings for profile_apply(). Only model.h includes this file. */
#ifndef BASE_SPEC_MODEL_PROFILE_H_
#define BASE_SPEC_MODEL_PROFILE_H_

#include "base/limits.h"
#include "base/spec/field.h"
#include "base/spec/profile/profile.h"

#define MODEL_PROFILE_BYTES_MAX 8192

static void model_read_set(struct field_reader *r, const struct field_at *at, const struct field *f,
                           yyjson_val *v, void *to)
{
    bool valid = yyjson_is_arr(v);
    yyjson_val *word;
    size_t i, n;
    int position;

    (void)to;
    yyjson_arr_foreach(v, i, n, word)
    {
        valid = valid && yyjson_is_str(word) &&
                field_scalar(f->item, json_slice(word), r->arena, &position);
    }
    if (!valid) {
        field_refuse(r, at, f, v);
    }
}

/* All rows are read into the same place, because only their validity matters. */
#define MODEL_BOOL(words)    FIELD_BOOL
#define MODEL_COUNT(words)   FIELD_COUNT, .max = INT32_MAX
#define MODEL_DECIMAL(words) FIELD_DECIMAL, .max = INT32_MAX, .decimals = 3
#define MODEL_WORD(words)    FIELD_WORD, .values = words
#define MODEL_DATE(words)    FIELD_DATE
#define MODEL_TEXT(words)    FIELD_TEXT, .max = NAME_BYTES_MAX
#define MODEL_PATH(words) \
    MODEL_TEXT(words), .values = "a field of the provider's own, such as reasoning.effort"
#define MODEL_MEMBER(words) \
    MODEL_TEXT(words),      \
        .values = "a field of the provider's own and its value, such as thinking.type=enabled"
#define MODEL_SET(words)                                               \
    FIELD_LIST, .read = model_read_set, .values = "a list of: " words, \
        .item = &(const struct field)                                  \
    {                                                                  \
        "", FIELD_WORD, .values = words                                \
    }
static const struct field model_profile_rows[] = {
#define X(type, name, member, words, text) {name, MODEL_##type(words), .doc = text},
#include "base/spec/profile/profile.def"
#undef X
};
static const struct field_table model_profile_table = {
    .doc = "Which requests the model accepts. Each field overrides the built-in profile.",
    FIELD_ROWS(model_profile_rows)};

static void model_add_setting(struct buf *out, struct slice name, yyjson_val *v)
{
    yyjson_val *word;
    size_t i, n;

    buf_printf(out, "%s%.*s=", out->n > 0 ? " " : "", SLICE_FMT(name));
    if (yyjson_is_bool(v)) {
        buf_add_str(out, yyjson_is_true(v) ? "true" : "false");
    } else if (!yyjson_is_arr(v)) {
        buf_add_slice(out, field_text(v));
    }
    yyjson_arr_foreach(v, i, n, word)
    {
        buf_printf(out, "%s%.*s", i > 0 ? "," : "", SLICE_FMT(json_slice(word)));
    }
}

static void model_read_profile(struct field_reader *r, const struct field_at *at,
                               const struct field *f, yyjson_val *obj, void *to)
{
    struct model_profile scratch = {.family = ""};
    yyjson_val *key, *v;
    struct buf line;
    size_t i, n;

    field_read(r, at, f->table, obj, &scratch);
    buf_init(&line, MODEL_PROFILE_BYTES_MAX);
    yyjson_obj_foreach(r->rv == 0 ? obj : NULL, i, n, key, v)
    {
        struct field_at here = {at, yyjson_get_str(key), 0};
        size_t from = line.n + (line.n > 0);
        model_add_setting(&line, json_slice(key), v);
        struct slice setting = line.full ? SLICE(" ") : slice_of(line.p + from, line.n - from);
        if (slice_find(setting, ' ') < setting.n || !profile_apply(&scratch, setting)) {
            field_refuse(r, &here, field_find(f->table, json_slice(key)), v);
            break;
        }
    }
    *(struct slice *)(void *)((char *)to + f->at) = arena_slice(r->arena, buf_slice(&line));
    buf_deinit(&line);
}

#endif /* BASE_SPEC_MODEL_PROFILE_H_ */
