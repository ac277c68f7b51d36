#include "client/suggest.h"

#include <ctype.h>
#include <stdio.h>

#include "base/spec/spec.h"

static bool suggest_same(char a, char b)
{
    return tolower((unsigned char)a) == tolower((unsigned char)b);
}

/* The edit distance, ignoring case. Swapping two adjacent characters counts as one edit. */
static unsigned suggest_distance(struct slice a, struct slice b)
{
    unsigned d[SUGGEST_WORD_BYTES_MAX + 1][SUGGEST_WORD_BYTES_MAX + 1];

    for (unsigned i = 0; i <= a.n; i++) {
        for (unsigned j = 0; j <= b.n; j++) {
            if (i == 0 || j == 0) {
                d[i][j] = i + j;
                continue;
            }
            d[i][j] = MIN(MIN(d[i - 1][j], d[i][j - 1]) + 1,
                          d[i - 1][j - 1] + (suggest_same(a.p[i - 1], b.p[j - 1]) ? 0u : 1u));
            if (i > 1 && j > 1 && suggest_same(a.p[i - 1], b.p[j - 2]) &&
                suggest_same(a.p[i - 2], b.p[j - 1])) {
                d[i][j] = MIN(d[i][j], d[i - 2][j - 2] + 1);
            }
        }
    }
    return d[a.n][b.n];
}

/* Every flag begins with dashes, so they must not count towards similarity. */
static struct slice suggest_without_dashes(struct slice word)
{
    while (slice_starts(word, SLICE("-"))) {
        word = slice_of(word.p + 1, word.n - 1);
    }
    return word;
}

void suggest_offer(struct suggest *s, struct slice candidate)
{
    struct slice typed = suggest_without_dashes(s->typed), name = suggest_without_dashes(candidate);
    unsigned distance;
    bool is_close;

    if (typed.n > SUGGEST_WORD_BYTES_MAX || candidate.n > SUGGEST_WORD_BYTES_MAX) {
        return;
    }
    distance = suggest_distance(typed, name);
    is_close =
        distance <= MIN((unsigned)typed.n / 3, 2) || (typed.n >= 3 && slice_starts(name, typed));
    if (is_close && (s->best[0] == 0 || distance < s->distance)) {
        s->distance = distance;
        (void)slice_copy_str(candidate, s->best, sizeof s->best);
    }
}

void suggest_offer_kinds(struct suggest *s)
{
    for (int k = 0; k < KIND_N_; k++) {
        suggest_offer(s, slice_str(kind_name((enum kind)k)));
        suggest_offer(s, slice_str(kind_plural((enum kind)k)));
    }
}

const char *suggest_sentence(struct suggest *s)
{
    if (s->best[0] == 0) {
        return "";
    }
    (void)snprintf(s->sentence, sizeof s->sentence, " Did you mean '%s'?", s->best);
    return s->sentence;
}
