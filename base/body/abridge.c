/* What each scope leaves out of a scanned request. */
#include "base/body/body_i.h"
#include "base/check.h"

#define ABRIDGE_MEDIA_HEAD_BYTES 6144 /* A JPEG's dimensions often follow a color profile. */

/* A key that is spelled with escapes is not found here, so its value stays whole. */
static bool abridge_is_text(struct slice key)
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

static bool abridge_is_media(struct slice key)
{
    static const struct slice keys[] = {SLICE_INIT("data"), SLICE_INIT("url"),
                                        SLICE_INIT("image_url"), SLICE_INIT("file_data"),
                                        SLICE_INIT("bytes")};

    return slice_is_among(key, keys, ARRAY_LEN(keys));
}

struct slice body_skeleton(struct body whole)
{
    struct jsonindex *x = whole.index_;
    struct chunk_cursor ahead = chunk_cursor_of(whole.chunks_), behind = ahead;
    size_t n, at = 0;
    const struct jsonindex_text *texts = jsonindex_texts(x, &n);

    if (x->skeleton.n > 0) {
        return buf_slice(&x->skeleton);
    }
    (void)buf_reserve(&x->skeleton, x->n_bytes / 8);
    buf_clear(&x->cuts);
    for (size_t i = 0; i < n; i++) {
        char space[JSONGAPS_KEY_BYTES];
        const struct slice key = jsongaps_key_of(&ahead, texts[i], space);
        const size_t head =
            abridge_is_text(key) || abridge_is_media(key) ? jsongaps_head_of(&ahead, texts[i]) : 0;
        if (head > 0) {
            const size_t from = texts[i].at + 1 + head;
            chunk_cursor_copy(&behind, at, from, &x->skeleton);
            at = texts[i].end - 1;
            buf_add(&x->cuts,
                    &(struct jsonindex_cut){(uint32_t)x->skeleton.n, (uint32_t)(at - from)},
                    sizeof(struct jsonindex_cut));
        }
    }
    chunk_cursor_copy(&behind, at, x->n_bytes, &x->skeleton);
    return buf_slice(&x->skeleton);
}

/* Returns how many bytes of a media string to keep, or 0 for all. */
static size_t abridge_media_head(struct chunk_cursor c, struct jsonindex_text text)
{
    const size_t cut = text.at + 1 + (size_t)ABRIDGE_MEDIA_HEAD_BYTES;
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
    return ABRIDGE_MEDIA_HEAD_BYTES;
}

void body_gap_tails(struct jsongaps *g, const struct jsonindex *x, bool of_media)
{
    struct chunk_cursor c = chunk_cursor_of(g->body);
    size_t n;
    const struct jsonindex_text *texts = jsonindex_texts(x, &n);

    for (size_t i = 0; i < n; i++) {
        char space[JSONGAPS_KEY_BYTES];
        const struct slice key = jsongaps_key_of(&c, texts[i], space);
        size_t head = 0;
        if (abridge_is_text(key)) {
            head = jsongaps_head_of(&c, texts[i]);
        } else if (of_media && abridge_is_media(key)) {
            head = abridge_media_head(c, texts[i]);
        }
        if (head > 0) {
            jsongaps_add(g, texts[i].at + 1 + head, texts[i].end - 1);
        }
    }
}

/* Copies the bytes from @c up to @end to @to, and returns where they end. */
static char *abridge_copy(struct body *c, size_t end, char *to)
{
    for (c->end_ = end; c->at_ < end; body_seek(c, c->at_ + body_piece(c).n)) {
        to = slice_put(to, body_piece(c));
    }
    return to;
}

static struct slice abridge_settings(struct body whole, struct arena *a)
{
    const struct jsonindex *x = whole.index_;
    const bool tools_first = x->tools.at < x->messages.at;
    const struct jsonindex_range lists[] = {tools_first ? x->tools : x->messages,
                                            tools_first ? x->messages : x->tools};
    char *text = arena_alloc(a, x->n_bytes - (lists[0].end - lists[0].at) -
                                    (lists[1].end - lists[1].at) + sizeof "[][]");
    char *to = text;

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        if (lists[i].end > 0) {
            to = slice_put(abridge_copy(&whole, lists[i].at, to), SLICE("[]"));
            body_seek(&whole, lists[i].end);
        }
    }
    return slice_of(text, (size_t)(abridge_copy(&whole, x->n_bytes, to) - text));
}

struct slice body_text(struct body v, enum body_scope scope, struct arena *a)
{
    size_t n;
    char *text;

    if (v.is_root_ && v.index_ != NULL && scope != BODY_WHOLE) {
        return scope == BODY_STRUCTURE ? body_skeleton(v) : abridge_settings(v, a);
    }
    n = body_size(v);
    if (v.chunk_ == NULL) {
        return n > 0 ? slice_of(v.p_, n) : SLICE("");
    }
    text = arena_alloc(a, n + 1);
    (void)abridge_copy(&v, v.at_ + n, text);
    return slice_of(text, n);
}
