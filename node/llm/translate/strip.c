/* Removes other vendors' reasoning from a conversation that has switched models, because the
 * provider would reject it. */
#include "base/json.h"
#include "base/mem.h"
#include "node/llm/dialect/json_iter.h"
#include "node/llm/translate/translate.h"

static bool strip_begins(yyjson_mut_val *v, struct slice prefix)
{
    return yyjson_mut_is_str(v) &&
           slice_starts(slice_of(yyjson_mut_get_str(v), yyjson_mut_get_len(v)), prefix);
}

/* Matches {"type": "thinking", "signature": "quorate-google:..."}, and Gemini's `thoughtSignature`
 * with the same prefix in base64. */
static bool strip_is_foreign(yyjson_mut_val *block)
{
    return strip_begins(yyjson_mut_obj_get(block, "signature"), SLICE("quorate-")) ||
           strip_begins(yyjson_mut_obj_get(block, "thoughtSignature"), SLICE("cXVvcmF0ZS"));
}

/* Matches a reasoning item with another vendor's `encrypted_content` or with an ID that we
 * generated. OpenAI would fail to look that ID up. */
static bool strip_is_foreign_item(yyjson_mut_val *item)
{
    yyjson_mut_val *signature = yyjson_mut_obj_get(item, "encrypted_content");
    yyjson_mut_val *id = yyjson_mut_obj_get(item, "id");

    return yyjson_mut_equals_str(yyjson_mut_obj_get(item, "type"), "reasoning") &&
           (strip_begins(signature, SLICE("quorate-")) || strip_begins(id, SLICE("rs_req_")));
}

static bool strip_blocks(yyjson_mut_val *content)
{
    yyjson_mut_arr_iter it;
    yyjson_mut_val *block;
    bool any = false;

    if (yyjson_mut_arr_iter_init(content, &it)) {
        while ((block = yyjson_mut_arr_iter_next(&it)) != NULL) {
            if (strip_is_foreign(block)) {
                json_iter_remove(&it);
                any = true;
            }
        }
    }
    return any;
}

/* Removes citations with "encrypted_index": "quorate-none". Anthropic rejects an index that it did
 * not issue. */
static bool strip_citations(yyjson_mut_val *content)
{
    yyjson_mut_arr_iter blocks, citations;
    yyjson_mut_val *block, *one;
    bool any = false;

    if (!yyjson_mut_arr_iter_init(content, &blocks)) {
        return false;
    }
    while ((block = yyjson_mut_arr_iter_next(&blocks)) != NULL) {
        if (!yyjson_mut_arr_iter_init(yyjson_mut_obj_get(block, "citations"), &citations)) {
            continue;
        }
        while ((one = yyjson_mut_arr_iter_next(&citations)) != NULL) {
            if (strip_begins(yyjson_mut_obj_get(one, "encrypted_index"), SLICE("quorate-"))) {
                json_iter_remove(&citations);
                any = true;
            }
        }
    }
    return any;
}

/* Removes `extra_content`, which holds Google's thought signature, from each tool call. */
static bool strip_signatures(yyjson_mut_val *calls)
{
    yyjson_mut_arr_iter it;
    yyjson_mut_val *call;
    bool any = false;

    if (yyjson_mut_arr_iter_init(calls, &it)) {
        while ((call = yyjson_mut_arr_iter_next(&it)) != NULL) {
            any = yyjson_mut_obj_remove_key(call, "extra_content") != NULL || any;
        }
    }
    return any;
}

static bool strip_message(enum dialect d, bool no_signatures, yyjson_mut_val *m)
{
    bool signatures;

    if (d == DIALECT_GEMINI) {
        return strip_blocks(yyjson_mut_obj_get(m, "parts"));
    }
    if (d == DIALECT_ANTHROPIC) {
        bool citations = strip_citations(yyjson_mut_obj_get(m, "content"));
        return strip_blocks(yyjson_mut_obj_get(m, "content")) || citations;
    }
    signatures = no_signatures && strip_signatures(yyjson_mut_obj_get(m, "tool_calls"));
    if (yyjson_mut_obj_remove_key(m, "reasoning_details") == NULL) {
        return signatures;
    }
    (void)yyjson_mut_obj_remove_key(m, "reasoning_content");
    return true;
}

bool translate_strip(enum dialect d, struct slice body, bool no_signatures, struct buf *out)
{
    yyjson_doc *doc = NULL;
    yyjson_mut_doc *copy;
    yyjson_mut_arr_iter it;
    yyjson_mut_val *messages, *m;
    bool any = false;
    size_t n = 0;
    char *text;

    if (json_parse_raw_numbers(body, &doc, NULL) != 0) {
        return false;
    }
    copy = yyjson_doc_mut_copy(doc, NULL);
    messages =
        yyjson_mut_obj_get(yyjson_mut_doc_get_root(copy), d == DIALECT_RESPONSES ? "input"
                                                          : d == DIALECT_GEMINI  ? "contents"
                                                                                 : "messages");
    if (yyjson_mut_arr_iter_init(messages, &it)) {
        while ((m = yyjson_mut_arr_iter_next(&it)) != NULL) {
            if (d == DIALECT_RESPONSES) {
                if (strip_is_foreign_item(m)) {
                    json_iter_remove(&it);
                    any = true;
                }
            } else if (strip_message(d, no_signatures, m)) {
                yyjson_mut_val *content =
                    yyjson_mut_obj_get(m, d == DIALECT_GEMINI ? "parts" : "content");
                any = true;
                if (yyjson_mut_is_arr(content) && yyjson_mut_arr_size(content) == 0) {
                    json_iter_remove(&it); /* The message held only reasoning. */
                }
            }
        }
    }
    if (any) {
        text = yyjson_mut_write(copy, YYJSON_WRITE_NOFLAG, &n);
        buf_add(out, text, n);
        mem_free(text);
    }
    yyjson_mut_doc_free(copy);
    yyjson_doc_free(doc);
    return any;
}
