#include "node/llm/translate/spliced.h"

#include "node/llm/translate/translate_i.h"

/* The parts of a conversation take about four times as much memory as its outline. One with large
 * images takes far less. */
#define SPLICED_RESERVE_FACTOR    4
#define SPLICED_RESERVE_BYTES_MAX (160u << 10)

static void spliced_reserve(struct arena *a, size_t outline_bytes)
{
    const size_t n = SPLICED_RESERVE_FACTOR * outline_bytes;

    arena_reserve(a, n < SPLICED_RESERVE_BYTES_MAX ? n : SPLICED_RESERVE_BYTES_MAX);
}

/* Parsing in place saves a copy, but destroys the text that an error message needs. */
static int spliced_parse(struct conv *c, struct buf *outline, yyjson_doc **ret_doc)
{
    if (json_parse_scanned(outline, ret_doc)) {
        return 0;
    }
    buf_deinit(outline);
    jsongaps_outline(c->gaps, outline);
    return translate_parse(c, buf_slice(outline), ret_doc);
}

/* Returns false if some gaps had to be filled, so that another pass is needed. */
static bool spliced_pass(struct spliced_request *s, struct arena *a, enum dialect from,
                         const struct translate_target *to)
{
    yyjson_doc *doc = NULL;
    struct arena parts;
    struct buf outline;
    struct conv c;
    bool done;
    int rv;

    arena_init(&parts, NULL);
    conv_init(&c, &parts);
    c.kept = a;
    c.gaps = &s->gaps;
    jsongaps_outline(&s->gaps, &outline);
    spliced_reserve(&parts, outline.n);
    rv = spliced_parse(&c, &outline, &doc);
    rv = rv != 0 ? rv : translate_read(&c, from, doc, to);
    buf_clear(&s->out);
    if (outline.n < s->out.cap / 2) { /* Most translations are a little longer than the original. */
        (void)buf_reserve(&s->out, outline.n + outline.n / 4);
    }
    /* A marker may be the cause of an error, and it shifts the position that the error reports. */
    done = rv == 0 ? splice_confirm(&c) : !splice_give_up(&s->gaps);
    s->translator = rv == 0 && done ? translate_write(&c, from, *to, &s->out) : NULL;
    translate_fault(&c, &s->error);
    yyjson_doc_free(doc);
    buf_deinit(&outline);
    arena_deinit(&parts);
    if (s->translator != NULL && !jsongaps_find(&s->gaps, buf_slice(&s->out))) {
        translate_free(s->translator);
        s->translator = NULL;
        return !splice_give_up(&s->gaps);
    }
    return done;
}

bool spliced_translate(struct spliced_request *s, struct arena *a, enum dialect from,
                       const struct translate_target *to, size_t bytes_max)
{
    for (unsigned pass = 0; jsongaps_outline_bytes(&s->gaps) <= bytes_max; pass++) {
        if (spliced_pass(s, a, from, to)) {
            return true;
        }
        if (pass > 0) { /* This bounds the number of passes. */
            (void)splice_give_up(&s->gaps);
        }
    }
    return false;
}
