#include "base/spec/labels.h"

#include "base/limits.h"

#define LABEL_BYTES_MAX 64

static const struct slice labels_region = {"region.", 7};

static bool label_ok(struct slice s, bool is_wanted)
{
    for (size_t i = 0; i < s.n; i++) {
        char c = s.p[i];
        bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                     c == '.' || c == '_' || c == '-';
        if (!plain && !(is_wanted && c == '*')) {
            return false;
        }
    }
    return s.n > 0 && s.n <= (is_wanted ? NAME_BYTES_MAX : LABEL_BYTES_MAX);
}

static void labels_read_as(struct field_reader *r, const struct field_at *at, const struct field *f,
                           yyjson_val *v, void *to, bool is_wanted)
{
    struct spec_labels *l = (void *)((char *)to + f->at);
    yyjson_val *word;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > LABELS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    l->of = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *l->of);
    yyjson_arr_foreach(v, i, n, word)
    {
        struct field_at here = {at, NULL, i};
        struct slice text = json_slice(word);
        if (!yyjson_is_str(word) || !label_ok(text, is_wanted)) {
            field_fail(r, &here, "expected letters, digits, '.', '_' and '-'%s",
                       is_wanted ? ", or '*' for any of them" : "");
            return;
        }
        if (!is_wanted && slice_starts(text, labels_region)) {
            field_fail(r, &here, "set the region with the field `region`, not with a label");
            return;
        }
        l->of[l->n++] = arena_slice(r->arena, text);
    }
}

void labels_read(struct field_reader *r, const struct field_at *at, const struct field *f,
                 yyjson_val *v, void *to)
{
    labels_read_as(r, at, f, v, to, false);
}

void labels_read_wanted(struct field_reader *r, const struct field_at *at, const struct field *f,
                        yyjson_val *v, void *to)
{
    labels_read_as(r, at, f, v, to, true);
}

static bool labels_have(const struct spec_labels *l, struct slice wanted)
{
    for (size_t i = 0; l != NULL && i < l->n; i++) {
        if (slice_glob(wanted, l->of[i])) {
            return true;
        }
    }
    return false;
}

struct slice labels_lacking(const struct spec_labels *wanted, struct slice region,
                            const struct spec_labels *a, const struct spec_labels *b)
{
    for (size_t i = 0; i < wanted->n; i++) {
        struct slice one = wanted->of[i];
        bool met =
            slice_starts(one, labels_region)
                ? region.n > 0 &&
                      slice_glob(slice_of(one.p + labels_region.n, one.n - labels_region.n), region)
                : labels_have(a, one) || labels_have(b, one);
        if (!met) {
            return one;
        }
    }
    return SLICE("");
}
