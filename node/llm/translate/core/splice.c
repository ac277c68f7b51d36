#include "node/llm/translate/core/splice.h"

#include "base/check.h"
#include "node/llm/translate/core/format.h"

/* A marker's suffix in JSON, and in a parsed string. JSON that is nested in a string, such as tool
 * arguments, has another form. */
#define SPLICE_SUFFIX_JSON "\\t"
#define SPLICE_SUFFIX      "\t"

/* The arguments of a tool_use block lie here. Agents write files with one called `content`. */
#define SPLICE_ANTHROPIC_INPUT_DEPTH 6

#define SPLICE_DATA_URL          "data:"
#define SPLICE_BASE64_HEAD_BYTES 128 /* Enough for a data URL's longest usual media type. */

/* Returns the depth at which tools have their descriptions, or 0 if those must be read. */
static unsigned splice_tool_depth(enum dialect d)
{
    return d == DIALECT_ANTHROPIC ? 3 : d == DIALECT_OPENAI ? 4 : d == DIALECT_GEMINI ? 5 : 0;
}

static bool splice_is_likely_text(enum dialect d, struct slice key, struct jsonindex_text text)
{
    static const struct slice keys[] = {SLICE_INIT("text"),     SLICE_INIT("content"),
                                        SLICE_INIT("output"),   SLICE_INIT("system"),
                                        SLICE_INIT("thinking"), SLICE_INIT("reasoning_content")};

    if (d == DIALECT_ANTHROPIC && text.depth == SPLICE_ANTHROPIC_INPUT_DEPTH) {
        return false;
    }
    return slice_is_among(key, keys, ARRAY_LEN(keys)) ||
           (text.depth == splice_tool_depth(d) && slice_eq(key, SLICE("description")));
}

/* Media and signatures. Gemini's are decoded, because they may use the URL-safe alphabet. */
static bool splice_is_likely_base64(struct chunk_cursor *c, enum dialect d, struct slice key,
                                    struct jsonindex_text text)
{
    static const struct slice keys[] = {SLICE_INIT("data"), SLICE_INIT("file_data"),
                                        SLICE_INIT("signature"), SLICE_INIT("thought_signature"),
                                        SLICE_INIT("encrypted_content")};
    char space[sizeof SPLICE_DATA_URL - 1];

    if (d == DIALECT_GEMINI) {
        return false;
    }
    if (slice_eq(key, SLICE("url")) || slice_eq(key, SLICE("image_url"))) {
        return slice_eq(chunk_cursor_view(c, text.at + 1, text.at + 1 + sizeof space, space),
                        SLICE(SPLICE_DATA_URL));
    }
    return slice_is_among(key, keys, ARRAY_LEN(keys)) ||
           (d == DIALECT_RESPONSES && slice_eq(key, SLICE("result")));
}

static void splice_add_gaps(struct jsongaps *g, enum dialect d, const struct chunkq *body,
                            const struct jsonindex *index, bool with_base64)
{
    struct chunk_cursor c = chunk_cursor_of(body);
    size_t n;
    const struct jsonindex_text *texts = jsonindex_texts(index, &n);

    jsongaps_init(g, body, SLICE(SPLICE_SUFFIX_JSON));
    for (size_t i = 0; i < n; i++) {
        char space[JSONGAPS_KEY_BYTES];
        const struct slice key = jsongaps_key_of(&c, texts[i], space);
        if (splice_is_likely_text(d, key, texts[i])) {
            jsongaps_add_middle(g, texts[i], JSONGAPS_HEAD_BYTES);
        } else if (with_base64 && splice_is_likely_base64(&c, d, key, texts[i])) {
            jsongaps_add_middle(g, texts[i], SPLICE_BASE64_HEAD_BYTES);
        }
    }
}

/* A wrong guess only costs reading the request twice; splice_confirm() decides. */
void splice_init(struct jsongaps *g, enum dialect d, const struct chunkq *body,
                 const struct jsonindex *index)
{
    splice_add_gaps(g, d, body, index, true);
}

void splice_init_texts(struct jsongaps *g, enum dialect d, const struct chunkq *body,
                       const struct jsonindex *index)
{
    splice_add_gaps(g, d, body, index, false);
}

static void splice_mark(const struct jsongaps *g, struct slice text)
{
    struct slice before;
    struct jsongap *gap;

    while (text.n > JSONGAPS_RANDOM_DIGITS && (gap = jsongaps_next(g, &text, &before)) != NULL) {
        gap->seen = slice_starts(text, SLICE(SPLICE_SUFFIX));
    }
}

/* A text file is decoded, and a gap may have hidden the comma of a data URL or an image's magic
 * bytes from the reader. */
static void splice_mark_media(const struct jsongaps *g, const struct conv_part *p)
{
    struct slice rest = p->data, before;

    if (!slice_starts(p->mime, SLICE("text/")) && !slice_starts(rest, SLICE(SPLICE_DATA_URL)) &&
        jsongaps_next(g, &rest, &before) != NULL && before.n >= CONV_IMAGE_MAGIC_BYTES) {
        splice_mark(g, p->data);
    }
}

static void splice_mark_parts(const struct jsongaps *g, const struct conv_part *p)
{
    for (; p != NULL; p = p->next) {
        splice_mark(g, p->text);
        if (p->kind == CONV_IMAGE || p->kind == CONV_FILE || p->kind == CONV_AUDIO) {
            splice_mark_media(g, p);
        }
        if (p->signature.n > 0 && !reasoning_is_wrapped(p)) { /* Unwrapping reads all of it. */
            splice_mark(g, p->signature);
        }
        splice_mark_parts(g, p->parts);
    }
}

static void splice_mark_tools(const struct jsongaps *g, const struct conv_tool *t)
{
    for (; t != NULL; t = t->next) {
        splice_mark(g, t->description);
    }
}

bool splice_confirm(const struct conv *c)
{
    struct slice rest = c->echo, before;
    struct jsongap *gaps, *gap;
    bool confirmed = true;
    size_t n;

    gaps = jsongaps_list(c->gaps, &n);
    for (size_t i = 0; i < n; i++) {
        gaps[i].seen = false;
    }
    for (const struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        splice_mark_parts(c->gaps, t->parts);
    }
    splice_mark_tools(c->gaps, c->tools);
    splice_mark_tools(c->gaps, c->withheld);
    while ((gap = jsongaps_next(c->gaps, &rest, &before)) != NULL) {
        gap->seen = false; /* The response would repeat the marker. */
    }
    for (size_t i = 0; i < n; i++) {
        confirmed = confirmed && (gaps[i].seen || gaps[i].filled);
        gaps[i].filled = !gaps[i].seen;
    }
    return confirmed;
}

bool splice_give_up(struct jsongaps *g)
{
    size_t n;
    struct jsongap *gaps = jsongaps_list(g, &n);
    bool any = false;

    for (size_t i = 0; i < n; i++) {
        any = any || !gaps[i].filled;
        gaps[i].filled = true;
    }
    return any;
}

struct slice splice_whole_text(const struct conv *c, struct slice text)
{
    struct slice rest = text, before;
    const struct jsongap *gap = c->gaps != NULL ? jsongaps_next(c->gaps, &rest, &before) : NULL;
    struct buf whole;

    if (gap == NULL) {
        return text;
    }
    buf_init(&whole, SIZE_MAX / 2);
    for (; gap != NULL; gap = jsongaps_next(c->gaps, &rest, &before)) {
        ASSERT(slice_starts(rest, SLICE(SPLICE_SUFFIX)));
        buf_add_slice(&whole, before);
        jsongaps_unescape(gap, &whole);
        rest = slice_of(rest.p + 1, rest.n - 1);
    }
    buf_add_slice(&whole, before);
    text = arena_slice(c->arena, buf_slice(&whole));
    buf_deinit(&whole);
    return text;
}
