#include "node/llm/translate/spliced.h"

#include "node/llm/translate/translate_i.h"

/* The parts of a conversation take about four times as much memory as its text. One with large
 * images takes far less. */
#define SPLICED_RESERVE_FACTOR    4
#define SPLICED_RESERVE_BYTES_MAX (160u << 10)

static void spliced_reserve(struct arena *a, size_t text_bytes)
{
    const size_t n = SPLICED_RESERVE_FACTOR * text_bytes;

    arena_reserve(a, n < SPLICED_RESERVE_BYTES_MAX ? n : SPLICED_RESERVE_BYTES_MAX);
}

/* Parsing in place saves a copy, but destroys the text that an error message needs. */
static int spliced_parse(struct conv *c, struct buf *text, yyjson_doc **ret_doc)
{
    if (json_parse_scanned(text, ret_doc)) {
        return 0;
    }
    buf_deinit(text);
    body_edit_write_to(c->edit, text);
    return translate_parse(c, buf_slice(text), ret_doc);
}

/* Returns false if some omissions were taken back, so that another pass is needed. */
static bool spliced_pass(struct spliced_request *s, struct arena *a, enum dialect from,
                         const struct translate_target *to)
{
    yyjson_doc *doc = NULL;
    struct arena parts;
    struct buf text;
    struct conv c;
    bool done;
    int rv;

    arena_init(&parts, NULL);
    conv_init(&c, &parts);
    c.kept = a;
    c.edit = &s->edit;
    body_edit_write_to(&s->edit, &text);
    spliced_reserve(&parts, text.n);
    if (to->repairs != 0) {
        rv = translate_parse_own(&c, buf_slice(&text), to, &doc);
    } else {
        rv = spliced_parse(&c, &text, &doc);
    }
    rv = rv != 0 ? rv : translate_read(&c, from, doc, to);
    buf_clear(&s->edit.out);
    if (text.n <
        s->edit.out.cap / 2) { /* Most translations are a little longer than the original. */
        (void)buf_reserve(&s->edit.out, text.n + text.n / 4);
    }
    /* A placeholder may cause an error, and it shifts the position that the error reports. */
    done = rv == 0 ? splice_confirm(&c) : !splice_give_up(&s->edit);
    s->translator = rv == 0 && done ? translate_write(&c, from, *to, &s->edit.out) : NULL;
    translate_fault(&c, &s->error);
    yyjson_doc_free(doc);
    buf_deinit(&text);
    arena_deinit(&parts);
    if (s->translator != NULL && !body_edit_is_intact(&s->edit)) {
        translate_free(s->translator);
        s->translator = NULL;
        return !splice_give_up(&s->edit);
    }
    return done;
}

bool spliced_translate(struct spliced_request *s, struct arena *a, enum dialect from,
                       const struct translate_target *to, size_t bytes_max)
{
    for (unsigned pass = 0; body_edit_size(&s->edit) <= bytes_max; pass++) {
        if (spliced_pass(s, a, from, to)) {
            return true;
        }
        if (pass > 0) { /* This bounds the number of passes. */
            (void)splice_give_up(&s->edit);
        }
    }
    return false;
}
