#include "node/policy/guardrails/doc_files.h"

#include "base/check.h"
#include "node/llm/dialect/dialog.h"
#include "node/policy/guardrails/doc_fields.h"

#define FILES_IS(word, list) slice_is_among(word, list, ARRAY_LEN(list))

static const struct slice files_recordings[] = {SLICE_INIT("audio"), SLICE_INIT("audio_url"),
                                                SLICE_INIT("input_audio"), SLICE_INIT("video"),
                                                SLICE_INIT("video_url")};
static const struct slice files_data[] = {SLICE_INIT("data"), SLICE_INIT("file_data"),
                                          SLICE_INIT("bytes")};
static const struct slice files_references[] = {
    SLICE_INIT("url"),         SLICE_INIT("uri"),       SLICE_INIT("file_id"),
    SLICE_INIT("file_url"),    SLICE_INIT("fileUri"),   SLICE_INIT("file_uri"),
    SLICE_INIT("image_url"),   SLICE_INIT("audio_url"), SLICE_INIT("video_url"),
    SLICE_INIT("document_url")};

static bool files_is_media(struct slice name)
{
    return dialog_kind_of_type(name) == DIALOG_IMAGE || FILES_IS(name, files_recordings);
}

static bool files_is_holder(struct slice name)
{
    return files_is_media(name) || dialog_kind_of_type(name) == DIALOG_MEDIA ||
           dialog_kind_of_key(name) == DIALOG_MEDIA || slice_eq(name, SLICE("source")) ||
           slice_eq(name, SLICE("s3Location"));
}

/* In the other members that hold a file, `type` means nothing. */
static bool files_is_plain_document(struct slice outer, struct slice type, struct slice key)
{
    return slice_eq(key, SLICE("data")) && slice_eq(type, SLICE("text")) &&
           (slice_eq(outer, SLICE("source")) || !files_is_holder(outer));
}

bool doc_files_find(struct slice outer, const struct doc_labels *o, struct slice key,
                    struct slice text, struct doc_file *ret)
{
    const bool is_data = FILES_IS(key, files_data), is_reference = FILES_IS(key, files_references);
    const struct slice type = o->type;

    if (text.n == 0 || (!is_data && !is_reference && !doc_is_file(key, text))) {
        return false;
    }
    if (files_is_plain_document(outer, type, key)) {
        return false;
    }
    *ret = (struct doc_file){.is_media = files_is_media(outer) || files_is_media(type)};
    ret->content.mime = o->mime;
    if (slice_eq(key, SLICE("file_data"))) { /* Only its own data URL can give its type. */
        ret->content.mime = SLICE("");
    }
    ret->is_url = attachment_of_url(text, &ret->content);
    ret->is_inline = ret->is_url || is_data;
    if (is_data && !ret->is_url) {
        ret->content.data = text;
    }
    ret->is_image = slice_starts(ret->content.mime, SLICE("image/")) ||
                    dialog_kind_of_type(outer) == DIALOG_IMAGE ||
                    dialog_kind_of_type(type) == DIALOG_IMAGE;
    /* Citations and search results have ids and URLs too, but bring no content. */
    return ret->is_url || o->has_mime || files_is_holder(outer) || files_is_holder(type);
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
