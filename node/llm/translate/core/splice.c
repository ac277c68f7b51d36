#include "node/llm/translate/core/splice.h"

#include "base/check.h"
#include "node/llm/dialect/outline.h"

/* A marker's suffix in JSON, and in a parsed string. JSON that is nested in a string, such as tool
 * arguments, has another form. */
#define SPLICE_SUFFIX_JSON "\\t"
#define SPLICE_SUFFIX      "\t"

/* This only saves reading a request twice; splice_confirm() decides. */
static bool splice_is_likely_text(struct chunk_cursor *c, struct jsonindex_text text)
{
    static const struct slice keys[] = {
        SLICE_INIT("\"text\""),   SLICE_INIT("\"content\""),  SLICE_INIT("\"output\""),
        SLICE_INIT("\"system\""), SLICE_INIT("\"thinking\""), SLICE_INIT("\"reasoning_content\"")};
    char space[24];
    struct slice before = slice_trim(
        chunk_cursor_view(c, text.at > sizeof space ? text.at - sizeof space : 0, text.at, space));

    if (!slice_ends(before, SLICE(":"))) {
        return false;
    }
    before = slice_trim(slice_of(before.p, before.n - 1));
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        if (slice_ends(before, keys[i])) {
            return true;
        }
    }
    return false;
}

void splice_init(struct jsongaps *g, const struct chunkq *body, const struct jsonindex *index)
{
    struct chunk_cursor c = chunk_cursor_of(body);
    size_t n;
    const struct jsonindex_text *texts = jsonindex_texts(index, &n);

    jsongaps_init(g, body, SLICE(SPLICE_SUFFIX_JSON));
    for (size_t i = 0; i < n; i++) {
        if (splice_is_likely_text(&c, texts[i])) {
            jsongaps_add_middle(g, texts[i]);
        }
    }
}

bool splice_abridge(const struct chat_scan *scan, const struct chunkq *body, struct buf *ret)
{
    const struct jsonindex *index = chat_scan_index(scan, body);
    struct jsongaps gaps;

    if (index == NULL || body->n_bytes < SPLICE_BODY_BYTES_MIN) {
        return false;
    }
    splice_init(&gaps, body, index);
    jsongaps_outline(&gaps, ret);
    jsongaps_deinit(&gaps);
    return true;
}

static void splice_mark_parts(const struct jsongaps *g, const struct conv_part *p)
{
    for (; p != NULL; p = p->next) {
        struct slice rest = p->text, before;
        struct jsongap *gap;
        while ((gap = jsongaps_next(g, &rest, &before)) != NULL) {
            gap->seen = slice_starts(rest, SLICE(SPLICE_SUFFIX));
        }
        splice_mark_parts(g, p->parts);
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

static void splice_add_gap(const struct jsongap *gap, struct buf *out)
{
    struct chunk_cursor c = gap->cursor;
    yyjson_doc *doc = NULL;
    struct buf json;
    int rv;

    buf_init(&json, gap->end - gap->at + 2);
    buf_add_u8(&json, '"');
    chunk_cursor_copy(&c, gap->at, gap->end, &json);
    buf_add_u8(&json, '"');
    rv = json_parse_loose(buf_slice(&json), &doc);
    ASSERT(rv == 0); /* The scanner has validated these bytes. */
    buf_add_slice(out, json_slice(yyjson_doc_get_root(doc)));
    yyjson_doc_free(doc);
    buf_deinit(&json);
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
        splice_add_gap(gap, &whole);
        rest = slice_of(rest.p + 1, rest.n - 1);
    }
    buf_add_slice(&whole, before);
    text = arena_slice(c->arena, buf_slice(&whole));
    buf_deinit(&whole);
    return text;
}
