#include "node/llm/translate/core/splice.h"

#include "base/check.h"
#include "node/llm/dialect/attachment.h"
#include "node/llm/translate/core/format.h"

/* The arguments of a tool_use block lie here. Agents write files with one called `content`. */
#define SPLICE_ANTHROPIC_INPUT_DEPTH 6

#define SPLICE_DATA_URL          "data:"
#define SPLICE_BASE64_HEAD_BYTES 128 /* Enough for a data URL's longest usual media type. */

/* Returns the depth at which tools have their descriptions, or 0 if those must be read. */
static unsigned splice_tool_depth(enum dialect d)
{
    return d == DIALECT_ANTHROPIC ? 3 : d == DIALECT_OPENAI ? 4 : d == DIALECT_GEMINI ? 5 : 0;
}

static bool splice_is_likely_text(enum dialect d, const struct body_long_string *s)
{
    static const struct slice keys[] = {SLICE_INIT("text"),     SLICE_INIT("content"),
                                        SLICE_INIT("output"),   SLICE_INIT("system"),
                                        SLICE_INIT("thinking"), SLICE_INIT("reasoning_content")};

    if (d == DIALECT_ANTHROPIC && s->depth == SPLICE_ANTHROPIC_INPUT_DEPTH) {
        return false;
    }
    return slice_is_among(s->key, keys, ARRAY_LEN(keys)) ||
           (s->depth == splice_tool_depth(d) && slice_eq(s->key, SLICE("description")));
}

/* Media and signatures. Gemini's are decoded, because they may use the URL-safe alphabet. */
static bool splice_is_likely_base64(enum dialect d, const struct body_long_string *s)
{
    static const struct slice keys[] = {SLICE_INIT("data"), SLICE_INIT("file_data"),
                                        SLICE_INIT("signature"), SLICE_INIT("thought_signature"),
                                        SLICE_INIT("encrypted_content")};

    if (d == DIALECT_GEMINI) {
        return false;
    }
    if (slice_eq(s->key, SLICE("url")) || slice_eq(s->key, SLICE("image_url")) ||
        slice_eq(s->key, SLICE("audio_url"))) {
        return body_starts(s->value, SLICE(SPLICE_DATA_URL));
    }
    return slice_is_among(s->key, keys, ARRAY_LEN(keys)) ||
           (d == DIALECT_RESPONSES && slice_eq(s->key, SLICE("result")));
}

static size_t splice_head_of_text(const void *dialect, const struct body_long_string *s)
{
    return splice_is_likely_text(*(const enum dialect *)dialect, s) ? BODY_STRING_HEAD_BYTES : 0;
}

static size_t splice_head(const void *dialect, const struct body_long_string *s)
{
    const size_t head = splice_head_of_text(dialect, s);

    return head == 0 && splice_is_likely_base64(*(const enum dialect *)dialect, s)
               ? SPLICE_BASE64_HEAD_BYTES
               : head;
}

/* A wrong guess only costs reading the request twice; splice_confirm() decides. */
void splice_init(struct body_edit *e, enum dialect d, struct body request)
{
    body_edit_init(e, request);
    body_edit_omit_middles(e, splice_head, &d);
}

void splice_init_texts(struct body_edit *e, enum dialect d, struct body request)
{
    body_edit_init(e, request);
    body_edit_omit_middles(e, splice_head_of_text, &d);
}

struct splice_marks {
    const struct body_edit *edit;
    bool *seen; /* For each placeholder. */
};

static void splice_mark(const struct splice_marks *m, struct slice text)
{
    struct slice before;
    size_t no;

    while ((no = body_edit_next(m->edit, &text, &before)) != BODY_NO_PLACEHOLDER) {
        m->seen[no] = body_edit_is_in_text(text);
    }
}

/* A text file is decoded, and a placeholder may have hidden the comma of a data URL or an image's
 * magic bytes from the reader. */
static void splice_mark_media(const struct splice_marks *m, const struct conv_part *p)
{
    _Static_assert(ATTACHMENT_HEAD_BYTES <= CONV_IMAGE_MAGIC_BYTES, "one head serves both");
    struct slice rest = p->data, before;

    if (!slice_starts(rest, SLICE(SPLICE_DATA_URL)) &&
        body_edit_next(m->edit, &rest, &before) != BODY_NO_PLACEHOLDER &&
        before.n >= CONV_IMAGE_MAGIC_BYTES &&
        !attachment_may_be_text((struct attachment){p->mime, before, false})) {
        splice_mark(m, p->data);
    }
}

/* Unwrapping a call's signature reads all of it, but opening an envelope only its head. */
static bool splice_keeps_signature(const struct splice_marks *m, const struct conv_part *p)
{
    struct slice rest = p->signature, before;
    struct reasoning_envelope e;

    return !reasoning_is_wrapped(p) ||
           (body_edit_next(m->edit, &rest, &before) != BODY_NO_PLACEHOLDER &&
            reasoning_unseal(before, &e));
}

static void splice_mark_parts(const struct splice_marks *m, const struct conv_part *p)
{
    for (; p != NULL; p = p->next) {
        splice_mark(m, p->text);
        if (p->kind == CONV_IMAGE || p->kind == CONV_FILE || p->kind == CONV_AUDIO) {
            splice_mark_media(m, p);
        }
        if (p->signature.n > 0 && splice_keeps_signature(m, p)) {
            splice_mark(m, p->signature);
        }
        splice_mark_parts(m, p->parts);
    }
}

static void splice_mark_tools(const struct splice_marks *m, const struct conv_tool *t)
{
    for (; t != NULL; t = t->next) {
        splice_mark(m, t->description);
    }
}

bool splice_confirm(const struct conv *c)
{
    const size_t n = body_edit_count(c->edit);
    const struct splice_marks m = {c->edit, arena_zalloc(c->arena, n + 1)};
    struct slice rest = c->echo, before;
    bool confirmed = true;
    size_t no;

    if (c->origin != NULL) {
        memset(m.seen, true, n); /* A repair copies what it has not read. */
    }
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        splice_mark_parts(&m, t->parts);
    }
    splice_mark_tools(&m, c->tools);
    splice_mark_tools(&m, c->withheld);
    while ((no = body_edit_next(c->edit, &rest, &before)) != BODY_NO_PLACEHOLDER) {
        m.seen[no] = false; /* The response would repeat the placeholder. */
    }
    for (size_t i = 0; i < n; i++) {
        if (!m.seen[i] && body_edit_keep(c->edit, i)) {
            confirmed = false;
        }
    }
    return confirmed;
}

bool splice_give_up(struct body_edit *e)
{
    bool any = false;

    for (size_t i = 0; i < body_edit_count(e); i++) {
        any = body_edit_keep(e, i) || any;
    }
    return any;
}

struct slice splice_whole_text(const struct conv *c, struct slice text)
{
    struct slice rest = text, before;
    struct buf whole;

    if (c->edit == NULL || body_edit_next(c->edit, &rest, &before) == BODY_NO_PLACEHOLDER) {
        return text;
    }
    buf_init(&whole, SIZE_MAX / 2);
    body_edit_add_string(c->edit, text, &whole);
    text = arena_slice(c->arena, buf_slice(&whole));
    buf_deinit(&whole);
    return text;
}
