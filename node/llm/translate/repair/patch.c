#include "node/llm/translate/repair/patch.h"

#include <ctype.h>

#include "base/body/body.h"
#include "base/jsonw.h"
#include "base/text/split.h"

#define PATCH_BYTES_MAX (SIZE_MAX / 2) /* The limit on the body bounds it. */

static bool patch_is_key(struct slice key, struct slice name)
{
    size_t at = 0;

    if (slice_eq(key, name)) {
        return true;
    }
    for (size_t i = 0; i < name.n; i++, at++) {
        if (isupper((unsigned char)name.p[i]) && (at == key.n || key.p[at++] != '_')) {
            return false;
        }
        if (at == key.n || key.p[at] != tolower((unsigned char)name.p[i])) {
            return false;
        }
    }
    return at == key.n;
}

static struct slice patch_text_of(struct slice object, struct body v)
{
    return slice_of(object.p + body_offset(v), body_size(v));
}

static struct slice patch_member(struct slice object, struct slice name)
{
    struct body_iter it;

    for (body_iter_init(&it, body_of_text(object)); body_next(&it);) {
        if (patch_is_key(it.key, name) && body_is_given(it.value)) {
            return patch_text_of(object, it.value);
        }
    }
    return SLICE("");
}

struct slice patch_get(struct slice object, const char *path)
{
    for (struct slice rest = slice_str(path); rest.n > 0;) {
        object = patch_member(object, split_next(&rest, '.'));
    }
    return object;
}

static struct slice patch_finish(struct arena *a, struct buf *out)
{
    const struct slice text = arena_slice(a, buf_slice(out));

    buf_deinit(out);
    return text;
}

static struct slice patch_replace(struct arena *a, struct slice object, struct slice name,
                                  struct slice json)
{
    const bool is_object = body_type(body_of_text(object)) == BODY_OBJECT;
    struct body_iter it;
    struct jsonw w;
    struct buf out;

    buf_init(&out, PATCH_BYTES_MAX);
    jsonw_init_obj(&w, &out);
    for (body_iter_init(&it, body_of_text(object)); is_object && body_next(&it);) {
        struct slice value = patch_text_of(object, it.value);
        if (patch_is_key(it.key, name)) {
            value = json;
            json = SLICE("");
        }
        if (value.n > 0) {
            jsonw_key_raw(&w, patch_text_of(object, it.name));
            jsonw_raw(&w, value);
        }
    }
    if (json.n > 0) {
        jsonw_key_slice(&w, name);
        jsonw_raw(&w, json);
    }
    jsonw_obj_end(&w);
    return patch_finish(a, &out);
}

struct slice patch_set(struct arena *a, struct slice object, const char *path, struct slice json)
{
    struct slice rest = slice_str(path);
    const struct slice name = split_next(&rest, '.'), old = patch_member(object, name);

    if (rest.n > 0) {
        json = patch_set(a, old, rest.p, json);
    }
    if (slice_eq(old, json)) {
        return object;
    }
    if (rest.n > 0 && body_count(body_of_text(json)) == 0) {
        json = SLICE("");
    }
    return patch_replace(a, object, name, json);
}

struct slice patch_string(struct arena *a, struct slice text)
{
    struct jsonw w;
    struct buf out;

    buf_init(&out, PATCH_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_slice(&w, text);
    return patch_finish(a, &out);
}

struct slice patch_word(struct arena *a, struct slice object, const char *path, const char *word)
{
    return patch_set(a, object, path, word[0] != 0 ? patch_string(a, slice_str(word)) : SLICE(""));
}

void patch_add(struct arena *a, struct patch_list *list, struct slice json)
{
    if (list->n == list->cap) {
        const struct slice *old = list->items;
        list->cap = 2 * list->cap + 2;
        list->items = arena_alloc(a, list->cap * sizeof *old);
        for (size_t i = 0; i < list->n; i++) {
            list->items[i] = old[i];
        }
    }
    list->items[list->n++] = json;
}

struct slice patch_join(struct arena *a, const struct patch_list *list)
{
    struct jsonw w;
    struct buf out;

    buf_init(&out, PATCH_BYTES_MAX);
    jsonw_init(&w, &out);
    jsonw_arr(&w);
    for (size_t i = 0; i < list->n; i++) {
        jsonw_raw(&w, list->items[i]);
    }
    jsonw_arr_end(&w);
    return patch_finish(a, &out);
}
