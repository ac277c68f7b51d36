#include "node/llm/translate/core/verbatim.h"

#include "base/body/body.h"
#include "base/check.h"
#include "base/mem.h"

static size_t verbatim_skip_separators(struct slice text, size_t at)
{
    while (at < text.n && (text.p[at] == ',' || text.p[at] == ':' || text.p[at] <= ' ')) {
        at++;
    }
    return at;
}

/* A document has its keys and values in the order of the text. Returns where @v ends.
 * JSON_DEPTH_MAX bounds the recursion, here and below. */
static size_t verbatim_measure(struct slice text, size_t at, yyjson_val *v, struct slice *spans)
{
    const size_t start = verbatim_skip_separators(text, at);

    if (yyjson_is_ctn(v)) {
        at = start + 1;
        for (yyjson_val *child = v + 1; child < unsafe_yyjson_get_next(v);
             child = unsafe_yyjson_get_next(child)) {
            at = verbatim_measure(text, at, child, spans + (child - v));
        }
        at = verbatim_skip_separators(text, at) + 1;
    } else if (yyjson_is_raw(v)) {
        at = start + yyjson_get_len(v);
    } else {
        at = start + body_size(body_at_start(slice_of(text.p + start, text.n - start)));
    }
    ASSERT(at <= text.n);
    *spans = slice_of(text.p + start, at - start);
    return at;
}

struct slice *verbatim_spans(struct arena *a, struct slice text, yyjson_val *root)
{
    struct slice *spans =
        arena_alloc(a, (size_t)(unsafe_yyjson_get_next(root) - root) * sizeof *spans);

    (void)verbatim_measure(text, 0, root, spans);
    return spans;
}

struct verbatim {
    yyjson_val *source;
    const yyjson_mut_val *copy;
    const struct slice *spans;
    size_t n;
};

/* yyjson copies a document into one array, in the same order. That only suggests which value @v
 * was: the caller compares them. */
static yyjson_val *verbatim_source(const struct verbatim *d, const yyjson_mut_val *v)
{
    const size_t no = ((uintptr_t)v - (uintptr_t)d->copy) / sizeof *v;

    return no < d->n && d->source[no].tag == v->tag ? &d->source[no] : NULL;
}

/* Replaces all that is unchanged in @v by its text. Returns the source of @v if it is unchanged. */
static yyjson_val *verbatim_restore(const struct verbatim *d, yyjson_mut_val *v, bool is_key)
{
    yyjson_val *source = verbatim_source(d, v), *expected = source != NULL ? source + 1 : NULL;
    const bool is_object = yyjson_mut_is_obj(v);
    const size_t n = yyjson_mut_arr_size(v) + 2 * yyjson_mut_obj_size(v);
    yyjson_mut_val *child = yyjson_mut_arr_get_first(v);

    if (is_object) {
        yyjson_mut_obj_iter it = yyjson_mut_obj_iter_with(v);
        child = yyjson_mut_obj_iter_next(&it);
    }
    for (size_t i = 0; i < n && child != NULL; i++, child = child->next) {
        if (verbatim_restore(d, child, is_object && i % 2 == 0) != expected) {
            source = NULL;
        }
        expected = source != NULL ? unsafe_yyjson_get_next(expected) : NULL;
    }
    if (source == NULL || ((yyjson_is_str(source) || yyjson_is_raw(source)) &&
                           memcmp(source->uni.str, v->uni.str, yyjson_get_len(source)) != 0)) {
        return NULL;
    }
    if (!is_key) {
        const struct slice text = d->spans[source - d->source];
        (void)yyjson_mut_set_raw(v, text.p, text.n);
    }
    return source;
}

/* Whether the writer spells @text as it is: without white space, and with only the short escapes.
 * Most clients send that, and its length shows it far faster than a search for each value. */
static bool verbatim_is_canonical(struct slice text, yyjson_val *values, size_t n)
{
    const char *end = text.p + text.n;
    size_t bytes = n - 1; /* A separator or a bracket follows each value but the root. */

    for (yyjson_val *v = values; v < values + n; v++) {
        if (unsafe_yyjson_is_str(v)) {
            bytes += unsafe_yyjson_get_len(v) + 2;
        } else if (unsafe_yyjson_is_ctn(v)) {
            bytes += unsafe_yyjson_get_len(v) > 0 ? 1 : 2;
        } else if (unsafe_yyjson_is_raw(v)) {
            bytes += unsafe_yyjson_get_len(v);
        } else {
            bytes += unsafe_yyjson_is_false(v) ? 5 : 4;
        }
    }
    for (const char *p = text.p; (p = memchr(p, '\\', (size_t)(end - p))) != NULL; p += 2) {
        if (p[1] == 'u' || p[1] == '/') {
            return false;
        }
        bytes++;
    }
    return bytes == text.n;
}

void verbatim_write(struct slice text, yyjson_doc *source, yyjson_mut_doc *edited, struct buf *out)
{
    struct verbatim d = {.source = yyjson_doc_get_root(source),
                         .copy = yyjson_mut_doc_get_root(edited),
                         .n = yyjson_doc_get_val_count(source)};
    struct arena a;
    size_t n = 0;
    char *json;

    arena_init(&a, NULL);
    if (!verbatim_is_canonical(text, d.source, d.n)) {
        d.spans = verbatim_spans(&a, text, d.source);
        (void)verbatim_restore(&d, yyjson_mut_doc_get_root(edited), false);
    }
    json = yyjson_mut_write(edited, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
    buf_add(out, json, n);
    mem_free(json);
    arena_deinit(&a);
}
