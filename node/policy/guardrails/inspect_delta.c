/* Writes the event that releases the held end of a streamed text, at the path of its last
 * fragment. */
#include "base/check.h"
#include "node/policy/guardrails/inspect_i.h"

static void delta_write_index(struct jsonw *w, const char *index)
{
    uint64_t n = 0;

    (void)scan_u64(slice_str(index), UINT32_MAX, &n);
    jsonw_ku64(w, "index", n);
}

/* Takes the first key of @path, with the [] of an array. */
static struct slice delta_next_key(struct slice *path)
{
    const struct slice key = slice_of(path->p, slice_find(*path, '.'));
    const size_t n = key.n < path->n ? key.n + 1 : key.n;

    *path = slice_of(path->p + n, path->n - n);
    return key;
}

static struct slice delta_name(struct slice key)
{
    return slice_of(key.p, slice_find(key, '['));
}

/* Writes the members by which a client recognizes the object at @key. It has the member @inner. */
static void delta_write_labels(struct jsonw *w, const struct doc_text *t, struct slice key,
                               struct slice inner)
{
    const bool is_text = slice_eq(inner, SLICE("text"));

    if (t->path->dialect == DIALECT_ANTHROPIC) {
        const char *type = is_text ? "text_delta" : "thinking_delta";
        jsonw_kstr(w, "type", inspect_is_json(t) ? "input_json_delta" : type);
    } else if (slice_eq(key, SLICE("choices[]"))) {
        delta_write_index(w, t->index);
        jsonw_key(w, "finish_reason");
        jsonw_null(w);
    } else if (slice_eq(key, SLICE("candidates[]"))) {
        delta_write_index(w, t->index);
    } else if (slice_eq(key, SLICE("tool_calls[]"))) {
        delta_write_index(w, t->tool);
    } else if (slice_eq(key, SLICE("reasoning_details[]"))) {
        jsonw_kstr(w, "type", is_text ? "reasoning.text" : "reasoning.summary");
        if (t->tool[0] != 0) {
            delta_write_index(w, t->tool);
        }
    } else if (slice_eq(key, SLICE("content"))) {
        jsonw_kstr(w, "role", "model");
    } else if (slice_eq(key, SLICE("parts[]"))) {
        if (t->reasoning) {
            jsonw_kbool(w, "thought", true);
        }
    } else if (delta_name(key).n < key.n) {
        jsonw_kslice(w, "type", inner);
    }
}

/* Writes @rest at @path within the open object. */
static void delta_write_path(struct jsonw *w, const struct doc_text *t, struct slice path,
                             struct slice rest)
{
    const struct slice key = delta_next_key(&path);
    const bool is_array = delta_name(key).n < key.n;
    struct slice ahead = path;

    jsonw_key_slice(w, delta_name(key));
    if (path.n == 0) {
        jsonw_slice(w, rest);
        return;
    }
    if (is_array) {
        jsonw_arr(w);
    }
    jsonw_obj(w);
    delta_write_labels(w, t, key, delta_name(delta_next_key(&ahead)));
    delta_write_path(w, t, path, rest);
    jsonw_obj_end(w);
    if (is_array) {
        jsonw_arr_end(w);
    }
}

static void delta_write_head(struct jsonw *w, const struct inspect_head *head, struct slice path)
{
    const bool is_legacy = slice_eq(path, SLICE("choices[].text"));

    jsonw_kstr(w, "id", head->id);
    jsonw_kstr(w, "model", head->model);
    if (head->has_created) {
        jsonw_ku64(w, "created", head->created);
    }
    jsonw_kstr(w, "object", is_legacy ? "text_completion" : "chat.completion.chunk");
}

void inspect_write_delta(const struct inspect_head *head, const struct doc_text *t,
                         struct slice rest, struct buf *out)
{
    const enum dialect d = t->path->dialect;
    struct jsonw w;

    ASSERT(d != DIALECT_RESPONSES);
    buf_add_str(out, d == DIALECT_ANTHROPIC ? "event: content_block_delta\ndata: " : "data: ");
    jsonw_init(&w, out);
    jsonw_obj(&w);
    if (d == DIALECT_OPENAI) {
        delta_write_head(&w, head, t->path->path);
    }
    if (d == DIALECT_ANTHROPIC) { /* Even the text that a block starts with continues in a delta. */
        jsonw_kstr(&w, "type", "content_block_delta");
        delta_write_index(&w, t->index);
        jsonw_key(&w, "delta");
        jsonw_obj(&w);
        delta_write_labels(&w, t, SLICE("delta"), slice_str(t->key));
        jsonw_kslice(&w, t->key, rest);
        jsonw_obj_end(&w);
    } else {
        delta_write_path(&w, t, t->path->path, rest);
    }
    jsonw_obj_end(&w);
    buf_add_str(out, d == DIALECT_GEMINI ? "\r\n\r\n" : "\n\n");
}
