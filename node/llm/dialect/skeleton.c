#include "node/llm/dialect/skeleton.h"

#include "base/check.h"
#include "node/llm/dialect/outline.h"
#include "node/llm/dialect/scan.h"

#define SKELETON_MEDIA_HEAD_BYTES 6144 /* A JPEG's dimensions often follow a color profile. */

/* A key that is spelled with escapes is not found here, so its value stays whole. */
static bool skeleton_is_text(struct slice key)
{
    static const struct slice keys[] = {SLICE_INIT("content"),
                                        SLICE_INIT("text"),
                                        SLICE_INIT("output"),
                                        SLICE_INIT("signature"),
                                        SLICE_INIT("encrypted_content"),
                                        SLICE_INIT("thoughtSignature"),
                                        SLICE_INIT("thought_signature"),
                                        SLICE_INIT("thinking"),
                                        SLICE_INIT("reasoning_content"),
                                        SLICE_INIT("description"),
                                        SLICE_INIT("arguments"),
                                        SLICE_INIT("input"),
                                        SLICE_INIT("system"),
                                        SLICE_INIT("instructions")};

    return slice_is_among(key, keys, ARRAY_LEN(keys));
}

static bool skeleton_is_media(struct slice key)
{
    static const struct slice keys[] = {SLICE_INIT("data"), SLICE_INIT("url"),
                                        SLICE_INIT("image_url"), SLICE_INIT("file_data"),
                                        SLICE_INIT("bytes")};

    return slice_is_among(key, keys, ARRAY_LEN(keys));
}

static void skeleton_build(struct jsonindex *x, const struct chunkq *body)
{
    struct chunk_cursor ahead = chunk_cursor_of(body), behind = ahead;
    size_t n, at = 0;
    const struct jsonindex_text *texts = jsonindex_texts(x, &n);

    (void)buf_reserve(&x->skeleton, body->n_bytes / 8);
    for (size_t i = 0; i < n; i++) {
        char space[JSONGAPS_KEY_BYTES];
        const struct slice key = jsongaps_key_of(&ahead, texts[i], space);
        const size_t head = skeleton_is_text(key) || skeleton_is_media(key)
                                ? jsongaps_head_of(&ahead, texts[i])
                                : 0;
        if (head > 0) {
            chunk_cursor_copy(&behind, at, texts[i].at + 1 + head, &x->skeleton);
            at = texts[i].end - 1;
        }
    }
    chunk_cursor_copy(&behind, at, body->n_bytes, &x->skeleton);
}

struct slice skeleton_of(const struct chat_scan *s, const struct chunkq *body)
{
    return skeleton_of_index(chat_scan_index(s, body), body);
}

struct slice skeleton_of_index(struct jsonindex *x, const struct chunkq *body)
{
    if (x == NULL) {
        return slice_of(NULL, 0);
    }
    if (x->skeleton.n == 0) {
        skeleton_build(x, body);
    }
    return buf_slice(&x->skeleton);
}

void skeleton_release(const struct chat_scan *s)
{
    if (s != NULL && !chat_scan_is_split(s) && jsonscan_index(s->json)->skeleton.n > 0) {
        buf_deinit(&jsonscan_index(s->json)->skeleton);
    }
}

void skeleton_gap_messages(struct jsongaps *g, const struct chat_scan *s, const struct chunkq *body)
{
    const struct jsonscan_value *list;

    jsongaps_init(g, body, SLICE(""));
    if (chat_scan_index(s, body) == NULL) {
        return;
    }
    list = s->path != NULL ? scan_path_turns(s)
                           : jsonscan_get(s->json, s->dialect == DIALECT_RESPONSES || s->plain
                                                       ? FIELD_INPUT
                                                       : FIELD_MESSAGES);
    if (list->kind == JSONSCAN_ARRAY && list->n_items > 0) {
        jsongaps_add(g, list->at + 1, list->end - 1);
    }
}

/* Returns how many bytes of a media string to keep, or 0 for all. */
static size_t skeleton_media_head(struct chunk_cursor c, struct jsonindex_text text)
{
    const size_t cut = text.at + 1 + (size_t)SKELETON_MEDIA_HEAD_BYTES;
    struct chunk_cursor ahead = c;

    if (cut + JSONINDEX_TEXT_BYTES_MIN > text.end ||
        (unsigned char)chunk_cursor_piece(&ahead, cut, text.end).p[0] >= 0x80) {
        return 0;
    }
    for (size_t at = text.at; at < text.end;) {
        const struct slice piece = chunk_cursor_piece(&c, at, text.end);
        if (slice_find(piece, '\\') < piece.n) {
            return 0;
        }
        at += piece.n;
    }
    return SKELETON_MEDIA_HEAD_BYTES;
}

void skeleton_gap_tails(struct jsongaps *g, const struct chat_scan *s, const struct chunkq *body,
                        bool of_media)
{
    const struct jsonindex *x = chat_scan_index(s, body);
    struct chunk_cursor c = chunk_cursor_of(body);
    size_t n = 0;
    const struct jsonindex_text *texts = x != NULL ? jsonindex_texts(x, &n) : NULL;

    jsongaps_init(g, body, SLICE(""));
    for (size_t i = 0; i < n; i++) {
        char space[JSONGAPS_KEY_BYTES];
        const struct slice key = jsongaps_key_of(&c, texts[i], space);
        const size_t head = skeleton_is_text(key)                ? jsongaps_head_of(&c, texts[i])
                            : of_media && skeleton_is_media(key) ? skeleton_media_head(c, texts[i])
                                                                 : 0;
        if (head > 0) {
            jsongaps_add(g, texts[i].at + 1 + head, texts[i].end - 1);
        }
    }
}
