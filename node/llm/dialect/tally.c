/* It has its own small scanner, so that responses with one choice pay nothing for it. */
#include "node/llm/dialect/tally.h"

#include <ctype.h>

#include "base/check.h"

/* A vendor's own maximum is at least this. Two choices that end there can add up to the limit. */
#define TALLY_MAXIMUM_MIN 1024

enum { TALLY_OTHER, TALLY_CHOICES, TALLY_INDEX, TALLY_FINISH, TALLY_TEXT };
enum { SHOWN_CHOICE = 1, SHOWN_TEXT = 2, SHOWN_CUT = 4 };
enum { DEPTH_ROOT = 1, DEPTH_CHOICE = 3, DEPTH_MESSAGE = 4, DEPTH_FUNCTION = 7 };

static bool tally_word_is(const struct tally *t, const char *word)
{
    return t->word_n <= sizeof t->word && slice_eq(slice_of(t->word, t->word_n), slice_str(word));
}

/* Other strings, such as citations and transcripts, need not be output tokens. */
static uint8_t tally_member(const struct tally *t)
{
    static const struct {
        unsigned depth;
        const char *key;
        uint8_t member;
    } members[] = {{DEPTH_ROOT, "choices", TALLY_CHOICES},
                   {DEPTH_CHOICE, "index", TALLY_INDEX},
                   {DEPTH_CHOICE, "finish_reason", TALLY_FINISH},
                   {DEPTH_CHOICE, "text", TALLY_TEXT},
                   {DEPTH_MESSAGE, "content", TALLY_TEXT},
                   {DEPTH_MESSAGE, "reasoning_content", TALLY_TEXT},
                   {DEPTH_FUNCTION, "arguments", TALLY_TEXT}};

    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        if (members[i].depth == t->depth && tally_word_is(t, members[i].key)) {
            return t->in_choices || t->depth == DEPTH_ROOT ? members[i].member : TALLY_OTHER;
        }
    }
    return TALLY_OTHER;
}

/* Tokenizers start a token at each word, and three CJK ideographs take at least one on average. */
static void tally_text(struct tally *t, unsigned char c)
{
    t->shown |= SHOWN_TEXT;
    if (t->is_escaped) { /* A \u continues a word, also in the JSON of a call's arguments. */
        t->is_between = c != 'u' && c != '\\';
    } else if (c != '\\') {
        if (t->is_between && (isalnum(c) || c >= 0xc3)) {
            t->thirds += 3;
        } else if (c >= 0xe4 && c <= 0xe9) {
            t->thirds++;
        }
        t->is_between = c < 0x80 && !isalnum(c) && c != '\'' && c != '_';
    }
}

static void tally_string(struct tally *t, char c)
{
    if (c == '\n' || (c == '"' && !t->is_escaped)) { /* A stream's comment may have one quote. */
        t->in_string = false;
        if (t->is_value && t->member == TALLY_FINISH && tally_word_is(t, "length")) {
            t->shown |= SHOWN_CUT;
        }
        return;
    }
    if (t->is_value && t->member == TALLY_TEXT) {
        tally_text(t, (unsigned char)c);
    } else if (t->word_n++ < sizeof t->word) {
        t->word[t->word_n - 1] = c;
    }
    t->is_escaped = c == '\\' && !t->is_escaped;
}

static void tally_mark(struct tally *t, char c)
{
    if (c == '"') {
        t->in_string = true;
        t->is_escaped = t->is_between = false;
        t->word_n = 0;
    } else if (c == ':') {
        t->member = tally_member(t);
        t->is_value = true;
        t->in_choices = t->depth == DEPTH_ROOT ? t->member == TALLY_CHOICES : t->in_choices;
    } else if (c == '{' || c == '[' || c == ',') {
        t->depth += c != ',';
        t->is_value = false;
    } else if ((c == '}' || c == ']') && t->depth > 0) {
        if (t->depth-- == DEPTH_CHOICE && t->in_choices) {
            t->seen[t->index % TALLY_CHOICES_MAX] |= t->shown | SHOWN_CHOICE;
            t->index = t->shown = 0;
        }
    } else if (t->is_value && t->member == TALLY_INDEX && isdigit((unsigned char)c)) {
        t->index = (10 * t->index + (uint64_t)(c - '0')) % UINT32_MAX;
    }
}

void tally_feed(struct tally *t, struct slice piece)
{
    for (size_t i = 0; i < piece.n; i++) {
        (t->in_string ? tally_string : tally_mark)(t, piece.p[i]);
    }
}

bool tally_is_partial(const struct tally *t, uint64_t reported, uint64_t *ret)
{
    /* An eighth is left for tokens that span words, and for spaces that a server adds. */
    uint64_t least = t->echoes ? 0 : t->thirds / 3 * 7 / 8;
    uint64_t n = 0, n_cut = 0, n_said = 0;

    for (size_t i = 0; i < TALLY_CHOICES_MAX; i++) {
        const bool is_cut = (t->seen[i] & SHOWN_CUT) != 0 && t->limit > 0;
        n += t->seen[i] != 0;
        n_cut += is_cut;
        n_said += is_cut || ((t->seen[i] & SHOWN_TEXT) != 0 && !t->echoes);
    }
    least = n_said > least ? n_said : least;
    if (n < 2 || (least <= reported && (n_cut == 0 || n_said < 2 || reported != t->limit ||
                                        (n_cut > 1 && reported >= n_cut * TALLY_MAXIMUM_MIN)))) {
        return false;
    }
    /* A figure below the limit is that of a choice which has ended by itself. */
    *ret = n_cut * t->limit + (reported < t->limit && n_cut < n ? reported : 0);
    *ret = *ret > least ? *ret : least;
    *ret = *ret > reported ? *ret : reported;
    return true;
}
