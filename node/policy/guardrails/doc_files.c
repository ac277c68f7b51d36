#include "node/policy/guardrails/doc_files.h"

#include "base/check.h"
#include "node/policy/guardrails/doc_fields.h"

#define FILES_IS(word, list) slice_is_among(word, list, ARRAY_LEN(list))

static const struct slice files_images[] = {SLICE_INIT("image"), SLICE_INIT("image_url"),
                                            SLICE_INIT("input_image"),
                                            SLICE_INIT("computer_screenshot")};
/* The other types of a block, and names of a member, that stand for a file. */
static const struct slice files_others[] = {
    SLICE_INIT("file"),        SLICE_INIT("input_file"),  SLICE_INIT("document"),
    SLICE_INIT("source"),      SLICE_INIT("audio"),       SLICE_INIT("audio_url"),
    SLICE_INIT("input_audio"), SLICE_INIT("video"),       SLICE_INIT("video_url"),
    SLICE_INIT("inlineData"),  SLICE_INIT("inline_data"), SLICE_INIT("fileData"),
    SLICE_INIT("file_data"),   SLICE_INIT("s3Location"),  SLICE_INIT("container_upload")};
static const struct slice files_data[] = {SLICE_INIT("data"), SLICE_INIT("file_data"),
                                          SLICE_INIT("bytes")};
static const struct slice files_references[] = {
    SLICE_INIT("url"),       SLICE_INIT("uri"),       SLICE_INIT("file_id"),
    SLICE_INIT("file_url"),  SLICE_INIT("fileUri"),   SLICE_INIT("file_uri"),
    SLICE_INIT("image_url"), SLICE_INIT("audio_url"), SLICE_INIT("video_url")};

static struct slice files_mime(yyjson_val *o)
{
    static const char *const names[] = {"media_type", "mimeType", "mime_type"};
    struct slice mime = SLICE("");

    for (size_t i = 0; i < ARRAY_LEN(names) && mime.n == 0; i++) {
        mime = json_slice(yyjson_obj_get(o, names[i]));
    }
    return mime.n > 0 ? mime : SLICE("");
}

/* Citations and search results have ids and URLs too, but bring no content. */
static bool files_holds_one(struct slice outer, struct slice type, struct slice mime)
{
    return mime.n > 0 || FILES_IS(outer, files_images) || FILES_IS(type, files_images) ||
           FILES_IS(outer, files_others) || FILES_IS(type, files_others);
}

bool doc_files_find(struct slice outer, yyjson_val *o, struct slice key, struct slice text,
                    struct doc_file *ret)
{
    const bool is_data = FILES_IS(key, files_data), is_reference = FILES_IS(key, files_references);
    struct slice type;

    if (text.n == 0 || (!is_data && !is_reference && !doc_is_file(key, text))) {
        return false;
    }
    type = json_slice(yyjson_obj_get(o, "type"));
    if (is_data && slice_eq(type, SLICE("text"))) { /* A document in plain text. */
        return false;
    }
    *ret = (struct doc_file){.content.mime = files_mime(o)};
    ret->is_url = attachment_of_url(text, &ret->content);
    ret->is_inline = ret->is_url || is_data;
    if (is_data && !ret->is_url) {
        ret->content.data = text;
    }
    ret->is_image = slice_starts(ret->content.mime, SLICE("image/")) ||
                    FILES_IS(outer, files_images) || FILES_IS(type, files_images);
    return ret->is_url || files_holds_one(outer, type, ret->content.mime);
}

void doc_files_write(const struct doc_file *f, struct slice text, struct attachment_encoding e,
                     struct buf *out)
{
    if (f->is_url) {
        buf_add_str(out, "data:");
        buf_add_slice(out, f->content.mime);
        buf_add_str(out, ";base64,");
    }
    attachment_encode(text, e, out);
}
