#include "node/filters/responses_body.h"

#include "base/jsonw.h"
#include "base/mem.h"
#include "node/llm/dialect/dialog.h"

bool responses_body_applies(const struct req *r)
{
    return r->dialect == DIALECT_RESPONSES && call_of(r)->api->input == CALL_INPUT_CHAT;
}

bool responses_body_is(yyjson_val *obj, const char *key, const char *word)
{
    return yyjson_equals_str(yyjson_obj_get(obj, key), word);
}

bool responses_body_is_reference(yyjson_val *item)
{
    yyjson_val *type = yyjson_obj_get(item, "type");

    return yyjson_is_str(type) ? yyjson_equals_str(type, "item_reference")
                               : yyjson_obj_get(item, "role") == NULL;
}

yyjson_val *responses_body_final(yyjson_val *event)
{
    return responses_body_is(event, "type", "response.completed") ||
                   responses_body_is(event, "type", "response.incomplete")
               ? yyjson_obj_get(event, "response")
               : NULL;
}

struct buf *responses_body_next(struct buf *items)
{
    if (items->n > 0) {
        buf_add_u8(items, ',');
    }
    return items;
}

void responses_body_value(struct buf *out, yyjson_val *v)
{
    size_t n = 0;
    char *text = out->full ? NULL : yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);

    buf_add_slice(out, text != NULL ? slice_of(text, n) : SLICE("null"));
    mem_free(text);
}

void responses_body_add_text(struct buf *items, struct slice text)
{
    struct jsonw w;

    jsonw_init(&w, responses_body_next(items));
    dialog_write_message(&w, DIALECT_RESPONSES, "user", text);
}

void responses_body_members(struct jsonw *w, yyjson_val *obj, const char *const *skipped)
{
    yyjson_val *key, *value;
    size_t i, n;

    yyjson_obj_foreach(obj, i, n, key, value)
    {
        const char *const *name = skipped;
        while (*name != NULL && !yyjson_equals_str(key, *name)) {
            name++;
        }
        if (*name == NULL) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_raw(w, SLICE(""));
            responses_body_value(w->out, value);
        }
    }
}

void responses_body_list(struct jsonw *w, const char *key, struct slice items)
{
    jsonw_key(w, key);
    jsonw_arr(w);
    buf_add_slice(w->out, items);
    jsonw_arr_end(w);
}

enum step_result responses_body_replace(struct req *r, struct body_edit *e, yyjson_val *request,
                                        const char *const *skipped, struct chunkq *items)
{
    enum step_result next = STEP_REFUSED;
    struct chunkq body;
    struct jsonw w;
    struct buf head;

    buf_init(&head, INT32_MAX);
    jsonw_init(&w, &head);
    jsonw_obj(&w);
    responses_body_members(&w, request, skipped);
    jsonw_key(&w, "input");
    jsonw_arr(&w);
    chunkq_init(&body);
    body_edit_restore(e, buf_slice(&head), &body);
    if (items != NULL) {
        chunkq_move(&body, items);
    }
    buf_clear(&head);
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
    chunkq_add_copy(&body, head.p, head.n);
    if (items == NULL || body.n_bytes > r->worker->body_bytes_max) {
        (void)req_fail(r, 413, "request_too_large",
                       "With the items that it refers to, the request exceeds the limit of %llu "
                       "bytes (the node setting limits.body).",
                       (unsigned long long)r->worker->body_bytes_max);
    } else if (req_body_reserve(r, body.n_bytes, &r->error) && call_take_body(call_of(r), &body)) {
        next = STEP_NEXT;
    }
    chunkq_deinit(&body);
    buf_deinit(&head);
    return next;
}
