#include "node/llm/bound/prefix_part.h"

#include "base/body/data.h"
#include "base/check.h"
#include "node/llm/bound/pdf_helper.h"
#include "node/llm/dialect/dialog.h"
#include "node/llm/dialect/media.h"

#define PREFIX_TEXT_BYTES_MAX (1u << 30)

/* --- the canonical form --- */

static void prefix_write(struct prefix_part_reader *r, yyjson_val *v, struct buf *out);

static void prefix_write_string(struct slice s, struct buf *out)
{
    struct jsonw w;

    jsonw_init(&w, out);
    jsonw_slice(&w, s);
}

/* Matches Bedrock's cache marker, and a system block that changes with every request. */
static bool prefix_is_volatile(yyjson_val *item)
{
    bool alone = yyjson_obj_size(item) == 1;

    return (alone && yyjson_obj_get(item, "cachePoint") != NULL) ||
           ((alone || yyjson_equals_str(yyjson_obj_get(item, "type"), "text")) &&
            slice_starts(json_slice(yyjson_obj_get(item, "text")),
                         SLICE("x-anthropic-billing-header:")));
}

/* A text needs a block of its own to carry a cache marker, and is a plain string again when the
 * marker has moved on. Returns that text, or @content. */
static yyjson_val *prefix_plain_content(yyjson_val *content)
{
    yyjson_val *block = yyjson_arr_size(content) == 1 ? yyjson_arr_get_first(content) : NULL;
    yyjson_val *text = yyjson_obj_get(block, "text");
    const bool is_marked = yyjson_obj_get(block, "cache_control") != NULL ||
                           yyjson_obj_get(block, "prompt_cache_breakpoint") != NULL;
    size_t members = is_marked ? 3 : 2;

    return yyjson_equals_str(yyjson_obj_get(block, "type"), "text") && yyjson_is_str(text) &&
                   yyjson_obj_size(block) == members
               ? text
               : content;
}

/* In users' data, nothing is a marker. */
static void prefix_write_member(struct prefix_part_reader *r, yyjson_val *key, yyjson_val *val,
                                struct buf *out)
{
    const bool was_in_data = r->in_data;

    r->in_data = was_in_data || body_data_is_member(key, val, false);
    prefix_write_string(json_slice(key), out);
    buf_add_u8(out, ':');
    prefix_write(r, val, out);
    buf_add_u8(out, ',');
    r->in_data = was_in_data;
}

/* In a @message, `content` is the message's own. */
static void prefix_write_object(struct prefix_part_reader *r, yyjson_val *obj, bool message,
                                struct buf *out)
{
    yyjson_val *key, *val;
    size_t i, n;

    r->references +=
        !r->in_data && yyjson_equals_str(yyjson_obj_get(obj, "type"), "tool_reference");
    buf_add_u8(out, '{');
    yyjson_obj_foreach(obj, i, n, key, val)
    {
        const struct slice field = r->in_data ? SLICE("") : json_slice(key);
        const bool is_mark = slice_eq(field, SLICE("cache_control")) ||
                             slice_eq(field, SLICE("prompt_cache_breakpoint"));
        if (slice_eq(field, SLICE("thoughtSignature")) ||
            slice_eq(field, SLICE("thought_signature"))) {
            r->signature_bytes += (uint32_t)json_slice(val).n;
        }
        prefix_write_member(
            r, key, message && slice_eq(field, SLICE("content")) ? prefix_plain_content(val) : val,
            is_mark ? &r->skipped : out);
    }
    buf_add_u8(out, '}');
}

/* The form is no shorter than compact JSON, so its length bounds the tokens. JSON_DEPTH_MAX bounds
 * the recursion. */
static void prefix_write(struct prefix_part_reader *r, yyjson_val *v, struct buf *out)
{
    yyjson_val *item;
    size_t i, n;

    if (yyjson_is_obj(v)) {
        prefix_write_object(r, v, false, out);
    } else if (yyjson_is_arr(v)) {
        buf_add_u8(out, '[');
        yyjson_arr_foreach(v, i, n, item)
        {
            struct buf *to = !r->in_data && prefix_is_volatile(item) ? &r->skipped : out;
            prefix_write(r, item, to);
            buf_add_u8(to, ',');
        }
        buf_add_u8(out, ']');
    } else if (yyjson_is_str(v)) {
        prefix_write_string(json_slice(v), out);
    } else if (yyjson_is_raw(v)) {
        buf_add(out, yyjson_get_raw(v), yyjson_get_len(v));
    } else {
        buf_add_str(out, yyjson_is_null(v) ? "null" : yyjson_is_true(v) ? "true" : "false");
    }
}

/* --- parts --- */

static int64_t prefix_pdf(struct prompt *p, struct slice base64)
{
    struct prefix_part_reader *r = CONTAINER_OF(p, struct prefix_part_reader, media);
    struct pdf_size size;
    struct buf bytes;
    bool ok;

    r->has_pdfs = true;
    buf_init(&bytes, base64.n);
    ok = r->q->pdfs != NULL && base64_decode(base64, &bytes) == 0 &&
         pdf_helper_measure(r->q->pdfs, buf_slice(&bytes), &size);
    buf_deinit(&bytes);
    return ok ? size.text_bytes + size.pages * media_page_tokens(p->dialect, p->images) : -1;
}

/* Whether an item of the Responses API stands for content that the provider has stored. */
static bool prefix_is_stored(yyjson_val *item)
{
    yyjson_val *type = yyjson_obj_get(item, "type");

    if (yyjson_equals_str(type, "reasoning")) {
        return json_slice(yyjson_obj_get(item, "encrypted_content")).n == 0 &&
               yyjson_arr_size(yyjson_obj_get(item, "content")) == 0;
    }
    return (!yyjson_is_str(type) && yyjson_obj_get(item, "role") == NULL) ||
           yyjson_equals_str(type, "web_search_call") ||
           yyjson_equals_str(type, "file_search_call") ||
           yyjson_equals_str(type, "image_generation_call");
}

void prefix_part_reader_init(struct prefix_part_reader *r, const struct prefix_request *q)
{
    *r = (struct prefix_part_reader){.q = q};
    buf_init(&r->text, PREFIX_TEXT_BYTES_MAX);
    buf_init(&r->skipped, PREFIX_TEXT_BYTES_MAX);
}

void prefix_part_reader_deinit(struct prefix_part_reader *r)
{
    buf_deinit(&r->text);
    buf_deinit(&r->skipped);
}

struct prefix_part prefix_part_of(struct prefix_part_reader *r, struct slice name, yyjson_val *v)
{
    const struct prefix_request *q = r->q;
    const enum dialog_role role =
        dialog_role_named(json_slice(yyjson_obj_get(v, "role")), SLICE(""));

    r->media = (struct prompt){.dialect = q->dialect, .images = q->images, .pdf = prefix_pdf};
    r->references = r->signature_bytes = 0;
    r->has_pdfs = false;
    buf_clear(&r->text);
    buf_clear(&r->skipped);
    prompt_measure(&r->media, name, v);
    if (yyjson_is_obj(v)) {
        prefix_write_object(r, v, slice_eq(name, dialog_apis[q->dialect].messages), &r->text);
    } else {
        prefix_write(r, v, &r->text);
    }
    return (struct prefix_part){.id = crypto_sip_id(q->key, q->target.v, buf_slice(&r->text)),
                                .media_tokens = r->media.tokens,
                                .bytes = (uint32_t)r->text.n,
                                .media_bytes = (uint32_t)r->media.bytes,
                                .skipped_bytes = (uint32_t)r->skipped.n,
                                .signature_bytes = r->signature_bytes,
                                .references = r->references,
                                .cites = r->media.cites,
                                .unbounded = r->media.unbounded,
                                .remote = r->media.remote || r->text.full || r->skipped.full,
                                .has_pdfs = r->has_pdfs,
                                .is_volatile = prefix_is_volatile(v),
                                .is_reply = role != DIALOG_USER && role != DIALOG_SYSTEM,
                                .is_stored = q->dialect == DIALECT_RESPONSES && prefix_is_stored(v),
                                .has_tools = yyjson_obj_get(v, "tools") != NULL};
}
