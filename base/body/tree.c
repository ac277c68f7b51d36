#include "base/body/tree.h"

#include <stddef.h>

#include "base/mem.h"

/* A replaced value points to @text, so no list has to be searched for its place. */
struct tree_edit {
    struct tree_edit *next;
    size_t at; /* As body_tree_offset() returns it. */
    bool was_string;
    char text[];
};

struct body_tree {
    yyjson_doc *doc;
    struct slice original;
    struct tree_edit *edits;
    struct buf added; /* The root's new members, each followed by a comma. */
    size_t n_edits, n_written;
    char copy[]; /* It is parsed in place, so values keep their offsets. */
};

static struct body_tree *tree_new(size_t bytes)
{
    struct body_tree *t = mem_alloc(sizeof *t + bytes + JSON_ROOM);

    memset(t, 0, sizeof *t);
    return t;
}

static struct body_tree *tree_parse(struct body_tree *t, struct slice json)
{
    t->original = json;
    (void)slice_put(t->copy, json);
    if (json_parse_in_place(t->copy, json.n, &t->doc) != 0) {
        mem_free(t);
        return NULL;
    }
    buf_init(&t->added, INT32_MAX);
    return t;
}

struct body_tree *body_tree_parse(struct slice json)
{
    return json.n > 0 ? tree_parse(tree_new(json.n), json) : NULL;
}

struct body_tree *body_tree_parse_chunks(const struct chunkq *json)
{
    struct body_tree *t = tree_new(2 * json->n_bytes);
    char *original = t->copy + json->n_bytes + JSON_ROOM;

    return tree_parse(t, slice_of(original, chunkq_peek(json, 0, original, json->n_bytes)));
}

void body_tree_free(struct body_tree *t)
{
    if (t == NULL) {
        return;
    }
    for (struct tree_edit *e = t->edits, *next; e != NULL; e = next) {
        next = e->next;
        mem_free(e);
    }
    yyjson_doc_free(t->doc);
    buf_deinit(&t->added);
    mem_free(t);
}

yyjson_val *body_tree_root(const struct body_tree *t)
{
    return t != NULL ? yyjson_doc_get_root(t->doc) : NULL;
}

/* --- edits --- */

static const char *tree_text(yyjson_val *v)
{
    return yyjson_is_raw(v) ? yyjson_get_raw(v) : yyjson_get_str(v);
}

/* Returns NULL unless @v has been replaced. */
static const struct tree_edit *tree_edit_of(const struct body_tree *t, yyjson_val *v)
{
    const char *text = tree_text(v);

    if (text == NULL || (uintptr_t)text - (uintptr_t)t->copy < t->original.n) {
        return NULL;
    }
    return (const void *)(text - offsetof(struct tree_edit, text));
}

size_t body_tree_offset(const struct body_tree *t, yyjson_val *v)
{
    const struct tree_edit *e = tree_edit_of(t, v);

    return e != NULL ? e->at : (size_t)(tree_text(v) - t->copy);
}

static const char *tree_edit(struct body_tree *t, yyjson_val *v, struct slice text)
{
    const struct tree_edit *earlier = tree_edit_of(t, v);
    struct tree_edit *e = mem_alloc(sizeof *e + text.n + 1);

    e->next = t->edits;
    e->at = body_tree_offset(t, v);
    e->was_string = earlier != NULL ? earlier->was_string : yyjson_is_str(v);
    *(text.n > 0 ? slice_put(e->text, text) : e->text) = 0;
    t->edits = e;
    t->n_edits++;
    return e->text;
}

void body_tree_set_string(struct body_tree *t, yyjson_val *v, struct slice text)
{
    (void)yyjson_set_strn(v, tree_edit(t, v, text), text.n);
}

void body_tree_set_number(struct body_tree *t, yyjson_val *v, uint64_t number)
{
    char space[SLICE_U64_BYTES];
    const struct slice digits = slice_u64(number, space);

    (void)yyjson_set_raw(v, tree_edit(t, v, digits), digits.n);
}

void body_tree_add_null(struct body_tree *t, const char *key)
{
    struct jsonw w;

    jsonw_init(&w, &t->added);
    jsonw_str(&w, key);
    buf_add_str(&t->added, ":null,");
    t->n_edits++;
}

size_t body_tree_edits(const struct body_tree *t)
{
    return t->n_edits;
}

/* --- writing --- */

bool body_tree_is_dirty(const struct body_tree *t)
{
    return t->n_edits != t->n_written;
}

/* Returns the offset that follows the value which @e replaces. */
static size_t tree_original_end(struct slice json, const struct tree_edit *e)
{
    size_t i = e->at;

    if (!e->was_string) {
        while (i < json.n && strchr(",]} \t\r\n", json.p[i]) == NULL) {
            i++;
        }
        return i;
    }
    while (json.p[i] != '"') {
        i += json.p[i] == '\\' ? 2 : 1;
    }
    return i + 1;
}

/* Writes the original text from @done on, and then @v. Returns where the original continues. */
static size_t tree_write_edit(const struct body_tree *t, size_t done, const struct tree_edit *e,
                              yyjson_val *v, struct buf *out)
{
    const size_t at = e->at - e->was_string;
    const struct slice text = slice_of(e->text, yyjson_get_len(v));
    struct jsonw w;

    buf_add(out, t->original.p + done, at - done);
    jsonw_init(&w, out);
    if (yyjson_is_raw(v)) {
        jsonw_raw(&w, text);
    } else {
        jsonw_slice(&w, text);
    }
    return tree_original_end(t->original, e);
}

void body_tree_write(struct body_tree *t, struct buf *out)
{
    yyjson_val *v = body_tree_root(t), *end = v + yyjson_doc_get_val_count(t->doc);
    size_t done = 0;

    if (t->original.n <= out->cap - out->n) {
        (void)buf_reserve(out, t->original.n);
    }
    if (t->added.n > 0) {
        done = slice_find(t->original, '{') + 1;
        buf_add(out, t->original.p, done);
        buf_add_slice(out, buf_slice(&t->added));
    }
    for (; v < end; v++) { /* The values of a document form one array, in the order of the text. */
        const struct tree_edit *e = tree_edit_of(t, v);
        done = e != NULL ? tree_write_edit(t, done, e, v, out) : done;
    }
    buf_add(out, t->original.p + done, t->original.n - done);
    t->n_written = t->n_edits;
}
