/* What a text has something from: on the web, or in documents that the client has sent. Some say it
 * of a range of characters, some of bytes, some of a block that they close; here it is characters
 * of all texts of a choice. */
#include "base/arena.h"
#include "base/limits.h"
#include "node/llm/translate/format.h"

#define SOURCES_MAX 4096 /* Of an answer. */
#define RULER_STEP  256

size_t source_chars(struct slice text)
{
    size_t n = 0;

    for (size_t i = 0; i < text.n; i++) {
        n += ((unsigned char)text.p[i] & 0xc0) != 0x80;
    }
    return n;
}

/* --- saying --- */

static struct saying *source_choice(struct translate *t, unsigned choice)
{
    return choice < CONV_CHOICES_MAX && !t->failed && !t->ended ? &t->choices[choice] : NULL;
}

/* It belongs to a text that is open. */
static void source_tell(struct translate *t, struct saying *c, unsigned choice,
                        struct say_source *source)
{
    const struct say s = {
        .kind = SAY_SOURCE, .choice = choice, .part = CONV_TEXT, .source = source};

    source->next = NULL;
    if (!c->open || c->kind != CONV_TEXT || c->held) {
        return;
    }
    if (t->keep) {
        *c->said->last_source = source;
        c->said->last_source = &source->next;
    }
    if (t->stream) {
        t->to->tell(t, &s);
    }
}

void say_source(struct translate *t, unsigned choice, const struct say_source *s)
{
    struct saying *c = source_choice(t, choice);
    struct say_source *mine;

    if (c == NULL || t->n_sources >= SOURCES_MAX) {
        return;
    }
    t->n_sources++;
    mine = arena_zalloc(t->arena, sizeof *mine);
    *mine = *s;
    mine->next = NULL;
    mine->url = arena_slice(t->arena, s->url);
    mine->title = arena_slice(t->arena, s->title);
    mine->quote = arena_slice(t->arena, s->quote);
    if (s->from < 0) {
        *c->last_waiting = mine;
        c->last_waiting = &mine->next;
    } else {
        source_tell(t, c, choice, mine);
    }
}

void say_block(struct translate *t, unsigned choice)
{
    struct saying *c = source_choice(t, choice);

    if (c != NULL) {
        c->block_from = c->chars;
    }
}

void say_block_end(struct translate *t, unsigned choice)
{
    struct saying *c = source_choice(t, choice);
    struct say_source *s, *next;

    if (c == NULL) {
        return;
    }
    for (s = c->waiting; s != NULL; s = next) {
        next = s->next;
        s->from = c->block_from;
        s->to = c->chars;
        source_tell(t, c, choice, s);
    }
    c->waiting = NULL;
    c->last_waiting = &c->waiting;
    c->block_from = c->chars; /* Not all announce the next. */
}

/* --- bytes and characters --- */

void source_ruler(struct ruler *r, struct arena *a, struct slice text)
{
    size_t n = text.n / RULER_STEP + 1;

    r->text = text;
    r->chars = arena_alloc(a, n * sizeof *r->chars);
    r->chars[0] = 0;
    for (size_t i = 1; i < n; i++) {
        r->chars[i] = r->chars[i - 1] +
                      (unsigned)source_chars(slice_of(text.p + (i - 1) * RULER_STEP, RULER_STEP));
    }
}

int64_t source_chars_at(const struct ruler *r, int64_t bytes)
{
    size_t at = bytes <= 0 ? 0 : (size_t)bytes < r->text.n ? (size_t)bytes : r->text.n;
    size_t mark = at / RULER_STEP;

    return r->chars[mark] +
           (int64_t)source_chars(slice_of(r->text.p + mark * RULER_STEP, at - mark * RULER_STEP));
}

int64_t source_bytes_at(const struct ruler *r, int64_t chars)
{
    size_t low = 0, high = r->text.n / RULER_STEP, at;
    int64_t left;

    while (low < high) { /* The last mark with no more characters before it. */
        size_t middle = (low + high + 1) / 2;
        if (r->chars[middle] <= chars) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    at = low * RULER_STEP;
    for (left = chars - r->chars[low]; at < r->text.n; at++) {
        left -= ((unsigned char)r->text.p[at] & 0xc0) != 0x80;
        if (left < 0) {
            break;
        }
    }
    return (int64_t)at;
}
