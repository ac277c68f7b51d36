#include "base/spec/annotations.h"

#include "base/limits.h"

struct slice annotations_get(const struct spec_annotations *a, const char *name)
{
    for (size_t i = 0; i < a->n; i++) {
        if (slice_eq(a->of[i].key, slice_str(name))) {
            return a->of[i].value;
        }
    }
    return SLICE("");
}

void annotations_read_field(struct field_reader *r, const struct field_at *at,
                            const struct field *f, yyjson_val *v, void *to)
{
    struct spec_annotations *kept = (void *)((char *)to + f->at);
    bool is_valid = yyjson_is_obj(v) && yyjson_obj_size(v) <= ANNOTATIONS_MAX;
    yyjson_val *name, *text;
    size_t i, n, bytes = 0;

    yyjson_obj_foreach(v, i, n, name, text)
    {
        is_valid = is_valid && yyjson_is_str(text) && yyjson_get_len(name) > 0 &&
                   yyjson_get_len(name) <= NAME_BYTES_MAX;
        bytes += yyjson_get_len(name) + yyjson_get_len(text);
    }
    if (!is_valid || bytes > ANNOTATIONS_BYTES_MAX) {
        field_fail(r, at, "expected %s; a name has 1 to %d bytes, and a number needs quotes",
                   f->values, NAME_BYTES_MAX);
    } else if (f->at > 0) {
        kept->of = arena_zalloc(r->arena, (n + 1) * sizeof *kept->of);
        yyjson_obj_foreach(v, i, n, name, text)
        {
            kept->of[kept->n++] = (struct spec_kv){arena_slice(r->arena, json_slice(name)),
                                                   arena_slice(r->arena, json_slice(text))};
        }
    }
}
