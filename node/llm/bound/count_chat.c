/* Chat Completions has no token counter, but OpenAI and Google have one in their other API, for the
 * same models. A translation would repair and drop things, so it gives no bound. Instead, every
 * longer string of the request becomes a text of one user message, and all else, such as keys,
 * roles and numbers, is paid for by its bytes. */
#include "base/body/data.h"
#include "base/json.h"
#include "node/llm/bound/count_request.h"
#include "node/llm/bound/members.h"

/* A shorter string has no placeholder of an edit, so its size is known. */
#define CHAT_TEXT_BYTES_MIN 32
#define CHAT_VALUE_TOKENS   4 /* What a vendor's template puts around a value. */

struct count_chat {
    enum dialect to;
    struct jsonw *w;
    int64_t omitted;
    bool is_lacking; /* The counter cannot be shown something whose bytes are no bound. */
};

static void chat_write_text(struct count_chat *c, struct slice text)
{
    jsonw_obj(c->w);
    if (c->to == DIALECT_RESPONSES) {
        jsonw_kstr(c->w, "type", "input_text");
    }
    jsonw_kslice(c->w, "text", text);
    jsonw_obj_end(c->w);
}

/* The parser limits the depth. The caller adds the bytes of thought signatures, which are strings
 * in a message outside users' data. @may_sign says that @v is in such a place. */
static void chat_write_value(struct count_chat *c, yyjson_val *v, bool may_sign)
{
    yyjson_val *key, *item;
    size_t i, n;

    c->omitted += CHAT_VALUE_TOKENS;
    if (json_slice(v).n >= CHAT_TEXT_BYTES_MIN) {
        chat_write_text(c, json_slice(v));
    } else if (yyjson_is_str(v) || yyjson_is_raw(v)) {
        c->omitted += (int64_t)unsafe_yyjson_get_len(v);
    }
    yyjson_arr_foreach(v, i, n, item)
    {
        chat_write_value(c, item, may_sign);
    }
    yyjson_obj_foreach(v, i, n, key, item)
    {
        c->omitted += (int64_t)json_slice(key).n;
        c->is_lacking = c->is_lacking || yyjson_equals_str(key, "cached_content");
        if (!may_sign || !yyjson_is_str(item) || !yyjson_equals_str(key, "thought_signature")) {
            chat_write_value(c, item, may_sign && !body_data_is_member(key, item, false));
        }
    }
}

/* Both of OpenAI's APIs have the same members for an image or a file, apart from `url`. */
static void chat_write_media(struct count_chat *c, const char *type, yyjson_val *media)
{
    yyjson_val *key, *v;
    size_t i, n;

    c->is_lacking = c->is_lacking || c->to != DIALECT_RESPONSES || !yyjson_is_obj(media);
    jsonw_obj(c->w);
    jsonw_kstr(c->w, "type", type);
    yyjson_obj_foreach(media, i, n, key, v)
    {
        if (yyjson_is_str(v)) {
            jsonw_key_slice(c->w,
                            yyjson_equals_str(key, "url") ? SLICE("image_url") : json_slice(key));
            jsonw_slice(c->w, json_slice(v));
        }
    }
    jsonw_obj_end(c->w);
}

static void chat_write_part(struct count_chat *c, yyjson_val *part)
{
    yyjson_val *type = yyjson_obj_get(part, "type");

    if (yyjson_equals_str(type, "image_url")) {
        chat_write_media(c, "input_image", yyjson_obj_get(part, "image_url"));
    } else if (yyjson_equals_str(type, "file")) {
        chat_write_media(c, "input_file", yyjson_obj_get(part, "file"));
    } else if (yyjson_equals_str(type, "text") || yyjson_equals_str(type, "refusal")) {
        chat_write_value(c, part, false);
    } else {
        c->is_lacking = true;
    }
}

static void chat_write_message(struct count_chat *c, yyjson_val *message)
{
    yyjson_val *key, *v, *part;
    size_t i, n, j, m;

    yyjson_obj_foreach(message, i, n, key, v)
    {
        c->omitted += (int64_t)json_slice(key).n;
        c->is_lacking = c->is_lacking || (yyjson_equals_str(key, "audio") && !yyjson_is_null(v));
        if (!yyjson_equals_str(key, "content") || !yyjson_is_arr(v)) {
            chat_write_value(c, v, !body_data_is_member(key, v, false));
            continue;
        }
        yyjson_arr_foreach(v, j, m, part)
        {
            chat_write_part(c, part);
        }
    }
}

int64_t count_chat_write(enum dialect to, yyjson_val *request, struct jsonw *w)
{
    struct count_chat c = {.to = to, .w = w};
    yyjson_val *key, *v, *message;
    size_t i, n, j, m;

    jsonw_key(w, to == DIALECT_RESPONSES ? "input" : "contents");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_kstr(w, "role", "user");
    jsonw_key(w, to == DIALECT_RESPONSES ? "content" : "parts");
    jsonw_arr(w);
    yyjson_obj_foreach(request, i, n, key, v)
    {
        if (yyjson_equals_str(key, "messages")) {
            yyjson_arr_foreach(v, j, m, message)
            {
                chat_write_message(&c, message);
            }
        } else if (!members_is_setting(json_slice(key)) && !yyjson_is_null(v)) {
            c.omitted += (int64_t)json_slice(key).n + COUNT_OPTION_TOKENS;
            chat_write_value(&c, v, false);
        }
    }
    jsonw_arr_end(w);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
    return c.is_lacking ? -1 : c.omitted;
}
