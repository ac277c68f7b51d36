#include "node/policy/cache/equivalence.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"

#define QUESTION_WORDS_MAX 200

struct question_word {
    char text[24]; /* Lowercased and truncated. */
    bool name;     /* Capitalized, and not at the start of a sentence. */
    bool number;
};
struct question {
    struct question_word v[QUESTION_WORDS_MAX];
    size_t n;
    bool code, full;
};

/* --- words --- */

/* Number words and their digits. */
static const char *const number_words[][2] = {
    {"zero", "0"},  {"one", "1"},     {"two", "2"},     {"three", "3"},        {"four", "4"},
    {"five", "5"},  {"six", "6"},     {"seven", "7"},   {"eight", "8"},        {"nine", "9"},
    {"ten", "10"},  {"eleven", "11"}, {"twelve", "12"}, {"twenty", "20"},      {"hundred", "100"},
    {"first", "1"}, {"second", "2"},  {"third", "3"},   {"half", "0.5"},       {"thousand", "1000"},
    {"once", "1"},  {"twice", "2"},   {"double", "2"},  {"million", "1000000"}};

/* Words whose presence does not change the meaning. */
static const char *const stop_words[] = {
    "a",    "an",  "the",    "is",    "are",  "was",  "be",    "do",    "does",   "did",  "i",
    "my",   "me",  "we",     "our",   "you",  "your", "it",    "its",   "of",     "to",   "in",
    "on",   "at",  "for",    "and",   "or",   "can",  "could", "would", "should", "will", "what",
    "how",  "way", "please", "there", "this", "that", "with",  "have",  "has",    "had",  "get",
    "am",   "s",   "t",      "re",    "ll",   "tell", "know",  "want",  "need",   "if",   "so",
    "some", "any", "about",  "from",  "by",   "as",   "which", "best",  "make",   "just", "also"};

/* Swapping the words of a pair reverses the question. */
static const char *const antonyms[][2] = {{"increase", "decrease"},
                                          {"enable", "disable"},
                                          {"open", "close"},
                                          {"start", "stop"},
                                          {"before", "after"},
                                          {"buy", "sell"},
                                          {"add", "remove"},
                                          {"min", "max"},
                                          {"minimum", "maximum"},
                                          {"above", "below"},
                                          {"import", "export"},
                                          {"up", "down"},
                                          {"more", "less"},
                                          {"cheap", "expensive"},
                                          {"cheapest", "priciest"},
                                          {"left", "right"},
                                          {"north", "south"},
                                          {"east", "west"},
                                          {"hot", "cold"},
                                          {"am", "pm"},
                                          {"encrypt", "decrypt"},
                                          {"lock", "unlock"},
                                          {"install", "uninstall"},
                                          {"push", "pull"},
                                          {"send", "receive"},
                                          {"first", "last"},
                                          {"oldest", "newest"},
                                          {"true", "false"},
                                          {"best", "worst"},
                                          {"allow", "block"},
                                          {"allowed", "forbidden"},
                                          {"legal", "illegal"},
                                          {"safe", "dangerous"},
                                          {"login", "logout"},
                                          {"on", "off"},
                                          {"raise", "lower"},
                                          {"upgrade", "downgrade"},
                                          {"upload", "download"},
                                          {"inside", "outside"},
                                          {"male", "female"},
                                          {"gain", "lose"},
                                          {"win", "lose"},
                                          {"accept", "reject"},
                                          {"show", "hide"},
                                          {"create", "delete"},
                                          {"subscribe", "unsubscribe"},
                                          {"with", "without"},
                                          {"early", "late"},
                                          {"earliest", "latest"},
                                          {"highest", "lowest"},
                                          {"high", "low"},
                                          {"big", "small"},
                                          {"largest", "smallest"},
                                          {"fast", "slow"},
                                          {"fastest", "slowest"},
                                          {"long", "short"},
                                          {"longest", "shortest"},
                                          {"pros", "cons"},
                                          {"advantages", "disadvantages"},
                                          {"mount", "unmount"},
                                          {"connect", "disconnect"},
                                          {"follow", "unfollow"},
                                          {"old", "new"},
                                          {"mother", "father"},
                                          {"brother", "sister"},
                                          {"husband", "wife"},
                                          {"day", "night"},
                                          {"borrow", "lend"},
                                          {"arrive", "depart"},
                                          {"arrival", "departure"},
                                          {"love", "hate"},
                                          {"public", "private"},
                                          {"internal", "external"},
                                          {"input", "output"},
                                          {"read", "write"},
                                          {"grow", "shrink"},
                                          {"push", "pop"},
                                          {"ascending", "descending"},
                                          {"to", "from"},
                                          {"keep", "discard"},
                                          {"keep", "delete"},
                                          {"difference", "common"},
                                          {"differences", "similarities"},
                                          {"differ", "similar"},
                                          {"mandatory", "optional"},
                                          {"required", "optional"},
                                          {"deposit", "withdraw"},
                                          {"credit", "debit"},
                                          {"hire", "fire"},
                                          {"causes", "effects"},
                                          {"lend", "owe"},
                                          {"parent", "child"},
                                          {"client", "server"},
                                          {"encode", "decode"},
                                          {"compress", "decompress"},
                                          {"sync", "async"},
                                          {"merge", "split"}};

static bool equivalence_in(const char *word, const char *const *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(word, list[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool equivalence_is_word(unsigned char c)
{
    return isalnum(c) || c >= 0x80;
}

/* Phones and word processors use U+2019 as the apostrophe. */
static bool equivalence_is_apostrophe(struct slice s, size_t at)
{
    return slice_starts(slice_of(s.p + at, s.n - at), SLICE("\xe2\x80\x99"));
}

/* Recognizes the symbols in "-5", "5 - 3" and "C++", but not the hyphen in "GPT-4". */
static bool equivalence_is_symbol(struct slice s, size_t at)
{
    size_t next = at + 1 + (at + 1 < s.n && s.p[at + 1] == ' ');

    if (s.p[at] != '-' && s.p[at] != '/') {
        return strchr("$%#+*^", s.p[at]) != NULL;
    }
    return next < s.n && isdigit((unsigned char)s.p[next]) &&
           (at == 0 || !isalpha((unsigned char)s.p[at - 1]));
}

/* Chinese, Japanese and Thai put no spaces around a number. */
static bool equivalence_is_number_edge(unsigned char a, unsigned char b)
{
    return (isdigit(a) && b >= 0x80) || (a >= 0x80 && isdigit(b));
}

/* Returns the end of the word at @at. "2,000", "2.5", "$" and "%" are one word each. */
static size_t equivalence_word_end(struct slice s, size_t at)
{
    size_t end = at;

    if (equivalence_is_symbol(s, at)) {
        return at + 1;
    }
    while (end < s.n && !equivalence_is_apostrophe(s, end) &&
           (end == at ||
            !equivalence_is_number_edge((unsigned char)s.p[end - 1], (unsigned char)s.p[end])) &&
           (equivalence_is_word((unsigned char)s.p[end]) ||
            (end > at && end + 1 < s.n && strchr(".,:/", s.p[end]) != NULL &&
             isdigit((unsigned char)s.p[end - 1]) && isdigit((unsigned char)s.p[end + 1])))) {
        end++;
    }
    return end;
}

static void equivalence_add(struct question *t, struct slice word, bool first)
{
    struct question_word *w = &t->v[t->n];
    size_t n = 0;

    if (t->n == QUESTION_WORDS_MAX) {
        t->full = true;
        return;
    }
    *w = (struct question_word){.name =
                                    !first && isupper((unsigned char)word.p[0]) != 0 && word.n > 1};
    for (size_t i = 0; i < word.n && n + 1 < sizeof w->text; i++) {
        if (word.p[i] != ',') {
            w->text[n++] = (char)tolower((unsigned char)word.p[i]);
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(number_words); i++) {
        if (strcmp(w->text, number_words[i][0]) == 0) {
            (void)slice_copy_str(slice_str(number_words[i][1]), w->text, sizeof w->text);
        }
    }
    for (size_t i = 0; i < n; i++) { /* Digits and symbols make a number: "v2", "50km", "$". */
        w->number = w->number || isdigit((unsigned char)w->text[i]) != 0;
    }
    w->number =
        w->number || strchr("$%#+*^-/", w->text[0]) != NULL || isdigit((unsigned char)w->text[0]);
    t->n++;
}

static void equivalence_read(struct slice s, struct question *t)
{
    bool first = true;

    *t = (struct question){.n = 0};
    for (size_t i = 0; i < s.n;) {
        unsigned char c = (unsigned char)s.p[i];
        if (equivalence_is_apostrophe(s, i)) {
            i += 3;
            continue;
        }
        if (equivalence_is_word(c) || equivalence_is_symbol(s, i)) {
            size_t end = equivalence_word_end(s, i);
            equivalence_add(t, slice_of(s.p + i, end - i), first);
            first = false;
            i = end;
            continue;
        }
        /* A call, such as f(x). */
        t->code = t->code || strchr("{}<>=;\\|`_[]\n", c) != NULL ||
                  (c == '(' && i > 0 && equivalence_is_word((unsigned char)s.p[i - 1]));
        first = first || c == '.' || c == '?' || c == '!' || c == ':';
        i++;
    }
}

/* --- differences --- */

static bool equivalence_has(const struct question *t, const char *word)
{
    for (size_t i = 0; i < t->n; i++) {
        if (strcmp(t->v[i].text, word) == 0) {
            return true;
        }
    }
    return false;
}

static bool equivalence_is_fact(const struct question_word *w)
{
    static const char *const dates_and_units[] = {
        "monday",   "tuesday",  "wednesday",  "thursday", "friday",    "saturday", "sunday",
        "today",    "tomorrow", "yesterday",  "january",  "february",  "march",    "april",
        "may",      "june",     "july",       "august",   "september", "october",  "november",
        "december", "spring",   "summer",     "autumn",   "winter",    "morning",  "evening",
        "daily",    "weekly",   "monthly",    "yearly",   "km",        "miles",    "mile",
        "meters",   "feet",     "inches",     "cm",       "kg",        "pounds",   "grams",
        "ounces",   "celsius",  "fahrenheit", "liters",   "gallons",   "usd",      "eur",
        "euros",    "dollars",  "hours",      "minutes",  "seconds",   "days",     "weeks",
        "months",   "years",    "gb",         "mb",       "kb",        "tb"};

    return w->number || w->name ||
           equivalence_in(w->text, dates_and_units, ARRAY_LEN(dates_and_units));
}

/* Returns whether every number, name, date and unit in @a also occurs in @b. */
static bool equivalence_same_facts(const struct question *a, const struct question *b)
{
    for (size_t i = 0; i < a->n; i++) {
        if (equivalence_is_fact(&a->v[i]) && !equivalence_has(b, a->v[i].text)) {
            return false;
        }
    }
    return true;
}

static unsigned equivalence_negations(const struct question *t)
{
    static const char *const words[] = {
        "not",     "no",      "never",  "without", "cannot",  "none",  "nothing", "except",
        "avoid",   "prevent", "nobody", "unless",  "neither", "nor",   "isn",     "don",
        "doesn",   "didn",    "won",    "can",     "aren",    "wasn",  "shouldn", "couldn",
        "wouldn",  "hasn",    "haven",  "instead", "weren",   "hadn",  "mustn",   "cant",
        "dont",    "doesnt",  "didnt",  "wont",    "isnt",    "arent", "wasnt",   "shouldnt",
        "couldnt", "wouldnt", "hasnt",  "havent"};
    unsigned n = 0;

    for (size_t i = 0; i < t->n; i++) {
        bool contraction = i + 1 < t->n && strcmp(t->v[i + 1].text, "t") == 0; /* "can't" */
        n += equivalence_in(t->v[i].text, words, ARRAY_LEN(words)) &&
             (strcmp(t->v[i].text, "can") != 0 || contraction) &&
             (strcmp(t->v[i].text, "won") != 0 || contraction);
    }
    return n;
}

/* Returns whether @a has a negated form of a word in @b, such as "unsafe" for "safe". */
static bool equivalence_has_negating_prefix(const struct question *a, const struct question *b)
{
    static const char *const prefixes[] = {"un", "in", "im", "il", "ir", "dis", "non", "de"};

    for (size_t i = 0; i < a->n; i++) {
        const char *word = a->v[i].text;
        for (size_t k = 0; k < ARRAY_LEN(prefixes); k++) {
            size_t n = strlen(prefixes[k]);
            if (strncmp(word, prefixes[k], n) == 0 && strlen(word + n) > 2 &&
                equivalence_has(b, word + n) && !equivalence_has(b, word) &&
                !equivalence_has(a, word + n)) {
                return true;
            }
        }
    }
    return false;
}

static bool equivalence_is_opposite(const struct question *a, const struct question *b)
{
    for (size_t i = 0; i < ARRAY_LEN(antonyms); i++) {
        const char *x = antonyms[i][0], *y = antonyms[i][1];
        if ((equivalence_has(a, x) && !equivalence_has(b, x) && equivalence_has(b, y) &&
             !equivalence_has(a, y)) ||
            (equivalence_has(a, y) && !equivalence_has(b, y) && equivalence_has(b, x) &&
             !equivalence_has(a, x))) {
            return true;
        }
    }
    return false;
}

static const char *equivalence_next(const struct question *t, size_t *at)
{
    while (*at < t->n && equivalence_in(t->v[*at].text, stop_words, ARRAY_LEN(stop_words))) {
        ++*at;
    }
    return *at < t->n ? t->v[(*at)++].text : NULL;
}

/* Compares words, ignoring a final "s". */
static bool equivalence_equal(const char *x, const char *y)
{
    size_t n = strlen(x), m = strlen(y), least = n < m ? n : m;

    return strncmp(x, y, least) == 0 &&
           (n == m || (least > 3 && strcmp(n > m ? x + m : y + n, "s") == 0));
}

static bool equivalence_has_stem(const struct question *t, const char *word)
{
    for (size_t i = 0; i < t->n; i++) {
        if (equivalence_equal(t->v[i].text, word)) {
            return true;
        }
    }
    return false;
}

/* Detects the same words in a different order, such as "from A to B" and "from B to A". */
static bool equivalence_is_reordered(const struct question *a, const struct question *b)
{
    size_t i = 0, k = 0, n = 0;
    const char *x, *y;
    bool same = true;

    while ((x = equivalence_next(a, &i)) != NULL) {
        if (!equivalence_has_stem(b, x)) {
            return false;
        }
        y = equivalence_next(b, &k);
        if (y == NULL || !equivalence_has_stem(a, y)) {
            return false;
        }
        same = same && equivalence_equal(x, y);
        n++;
    }
    return n > 1 && !same && equivalence_next(b, &k) == NULL;
}

/* Detects questions that differ in exactly one word, such as "hazelnuts" and "peanuts". */
static bool equivalence_is_substituted(const struct question *a, const struct question *b)
{
    unsigned differ = 0, same = 0;
    size_t i = 0, k = 0;
    const char *x = equivalence_next(a, &i), *y = equivalence_next(b, &k);

    while (x != NULL && y != NULL) {
        bool equal = equivalence_equal(x, y);
        differ += !equal;
        same += equal;
        x = equivalence_next(a, &i);
        y = equivalence_next(b, &k);
    }
    return x == NULL && y == NULL && differ == 1 && same > 0;
}

bool equivalence_possible(struct slice a, struct slice b)
{
    struct question x, y;

    if (a.n > QUESTION_BYTES_MAX || b.n > QUESTION_BYTES_MAX) {
        return false;
    }
    equivalence_read(a, &x);
    equivalence_read(b, &y);
    return !x.code && !y.code && !x.full && !y.full && equivalence_same_facts(&x, &y) &&
           equivalence_same_facts(&y, &x) &&
           (equivalence_negations(&x) > 0) == (equivalence_negations(&y) > 0) &&
           !equivalence_is_opposite(&x, &y) && !equivalence_has_negating_prefix(&x, &y) &&
           !equivalence_has_negating_prefix(&y, &x) && !equivalence_is_reordered(&x, &y) &&
           !equivalence_is_substituted(&x, &y);
}
