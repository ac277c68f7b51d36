/* Helpers shared by fitting and the request writers: tool calls, media and JSON output. */
#include <string.h>

#include "base/body/body.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "node/llm/dialect/attachment.h"
#include "node/llm/translate/core/conv.h"

#define CONV_FILE_TEXT_MAX (SIZE_MAX / 2) /* The limit on the body bounds it. */

const struct conv_part *conv_find(const struct conv_turn *t, const struct conv_part *from,
                                  enum conv_kind kind, struct slice id)
{
    for (int round = 0; round < 2; round++) {
        for (const struct conv_part *p = round == 0 ? from : t->parts; p != NULL; p = p->next) {
            if (p->kind == kind && slice_eq(p->id, id)) {
                return p;
            }
        }
    }
    return NULL;
}

/* --- media --- */

/* Returns the MIME type that the magic bytes indicate, or an empty slice for an unsupported
 * format. */
struct slice conv_image_kind(struct slice base64)
{
    struct slice kind = SLICE(""), head;
    struct buf b;

    buf_init(&b, 64);
    if (base64.n >= CONV_IMAGE_MAGIC_BYTES &&
        base64_decode(slice_of(base64.p, CONV_IMAGE_MAGIC_BYTES), &b) == 0) {
        head = buf_slice(&b);
        if (slice_starts(head, SLICE("\x89PNG\r\n\x1a\n"))) {
            kind = SLICE("image/png");
        } else if (slice_starts(head, SLICE("\xff\xd8\xff"))) {
            kind = SLICE("image/jpeg");
        } else if (slice_starts(head, SLICE("GIF8"))) {
            kind = SLICE("image/gif");
        } else if (slice_starts(head, SLICE("RIFF")) && head.n >= 12 &&
                   memcmp(head.p + 8, "WEBP", 4) == 0) {
            kind = SLICE("image/webp");
        }
    }
    buf_deinit(&b);
    return kind;
}

int conv_check_image(struct conv *c, struct conv_part *p)
{
    struct slice kind;

    if (p->data.n == 0) {
        return 0;
    }
    kind = conv_image_kind(p->data);
    if (kind.n == 0) {
        return conv_invalid(c, "a base64-encoded PNG, JPEG, GIF or WebP image", "%s[%u].%s[%u]",
                            c->turns_name, p->turn_at, c->parts_name, p->at);
    }
    p->mime = kind; /* Clients often send the wrong type, which providers reject. */
    return 0;
}

void conv_add_texts(struct buf *b, const struct conv_part *p)
{
    const char *between = "";

    for (const struct conv_part *q = p->parts; q != NULL; q = q->next) {
        if (q->kind == CONV_TEXT || q->kind == CONV_REFUSAL) {
            buf_add_str(b, between);
            buf_add_slice(b, q->text);
            between = "\n";
        }
    }
}

bool conv_read_base64_file(struct conv_part *p, struct slice data)
{
    const bool is_text = p->name.n > 0 && !slice_ends(p->name, SLICE(".pdf")) &&
                         attachment_may_be_text((struct attachment){SLICE(""), data, false});

    p->url = SLICE("");
    p->data = data;
    p->mime = is_text ? SLICE("application/octet-stream") : SLICE("application/pdf");
    return data.n > 0 && !slice_starts(data, SLICE("data:"));
}

struct slice conv_file_text(const struct conv *c, const struct conv_part *p)
{
    struct slice text = p->text;
    struct buf b;

    if (text.n > 0) {
        return text;
    }
    buf_init(&b, CONV_FILE_TEXT_MAX);
    conv_add_texts(&b, p);
    if (p->data.n > 0) {
        (void)attachment_decode((struct attachment){p->mime, p->data, false}, &b,
                                &(struct attachment_encoding){0});
    }
    text = arena_slice(c->arena, buf_slice(&b));
    buf_deinit(&b);
    return text;
}

/* --- JSON --- */

void conv_write(struct jsonw *w, const char *key, yyjson_val *v)
{
    size_t n = 0;
    char *text = yyjson_val_write(v, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);

    jsonw_key(w, key);
    jsonw_raw(w, text != NULL ? slice_of(text, n) : SLICE("null"));
    mem_free(text);
}

void conv_write_location(const struct conv *c, struct jsonw *w)
{
    static const char *const names[] = {"city", "region", "country", "timezone"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        yyjson_val *v = yyjson_obj_get(c->search.user_location, names[i]);
        if (yyjson_is_str(v)) {
            jsonw_kslice(w, names[i], json_slice(v));
        }
    }
}

void conv_write_user_location(const struct conv *c, struct jsonw *w)
{
    if (yyjson_is_obj(c->search.user_location)) {
        jsonw_key(w, "user_location");
        jsonw_obj(w);
        jsonw_kstr(w, "type", "approximate");
        conv_write_location(c, w);
        jsonw_obj_end(w);
    }
}

void conv_write_number(struct jsonw *w, const char *key, struct slice text)
{
    if (text.n > 0) {
        jsonw_key(w, key);
        jsonw_raw(w, text);
    }
}

void conv_write_stops(const struct conv *c, struct jsonw *w, const char *key)
{
    if (c->n_stops == 0) {
        return;
    }
    jsonw_key(w, key);
    jsonw_arr(w);
    for (size_t i = 0; i < c->n_stops; i++) {
        jsonw_slice(w, c->stops[i]);
    }
    jsonw_arr_end(w);
}

void conv_write_mark(struct jsonw *w, bool set, bool hour)
{
    if (set) {
        jsonw_key(w, "cache_control");
        jsonw_raw(w, hour ? SLICE("{\"type\":\"ephemeral\",\"ttl\":\"1h\"}")
                          : SLICE("{\"type\":\"ephemeral\"}"));
    }
}

void conv_write_schema(struct jsonw *w, const char *key, yyjson_val *schema)
{
    if (yyjson_is_obj(schema) && yyjson_obj_size(schema) > 0) {
        conv_write(w, key, schema);
        return;
    }
    jsonw_key(w, key);
    jsonw_raw(w, SLICE("{\"type\":\"object\",\"properties\":{}}"));
}

/* Models write arguments that only a lenient parser accepts, such as a string with a raw newline.
 * Returns those as one line of strict JSON to free with mem_free(), or NULL. */
static char *conv_mend_args(struct slice text)
{
    yyjson_doc *doc = NULL;
    char *json = json_parse_loose_raw(text, &doc) == 0
                     ? yyjson_write(doc, YYJSON_WRITE_ALLOW_INVALID_UNICODE, NULL)
                     : NULL;

    yyjson_doc_free(doc);
    if (json != NULL && !body_is_valid(slice_str(json))) {
        mem_free(json);
        return NULL;
    }
    return json;
}

void conv_write_args(struct jsonw *w, const char *key, struct slice text)
{
    char *mended;

    jsonw_key(w, key);
    /* A line break between tokens would end the data of a stream's event. */
    if (slice_find(text, '\n') == text.n && slice_find(text, '\r') == text.n &&
        body_is_valid(text)) {
        jsonw_raw(w, text);
    } else if ((mended = conv_mend_args(text)) != NULL) {
        jsonw_raw(w, slice_str(mended));
        mem_free(mended);
    } else {
        jsonw_obj(w);
        jsonw_kslice(w, "_raw", text);
        jsonw_obj_end(w);
    }
}
