#include "node/policy/cache/alike.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"

#define ALIKE_WORDS_MAX 200

struct alike_word {
    char text[24]; /* Without capitals; what is longer is cut. */
    bool name;     /* In capitals where no sentence begins. */
    bool number;
};
struct alike_text {
    struct alike_word v[ALIKE_WORDS_MAX];
    size_t n;
    bool code, full;
};

/* --- words --- */

/* Words that mean the same number. */
static const char *const alike_numbers[][2] = {
    {"zero", "0"},  {"one", "1"},     {"two", "2"},     {"three", "3"},        {"four", "4"},
    {"five", "5"},  {"six", "6"},     {"seven", "7"},   {"eight", "8"},        {"nine", "9"},
    {"ten", "10"},  {"eleven", "11"}, {"twelve", "12"}, {"twenty", "20"},      {"hundred", "100"},
    {"first", "1"}, {"second", "2"},  {"third", "3"},   {"half", "0.5"},       {"thousand", "1000"},
    {"once", "1"},  {"twice", "2"},   {"double", "2"},  {"million", "1000000"}};

/* Said or not said, they change nothing. */
static const char *const alike_fillers[] = {
    "a",    "an",  "the",    "is",    "are",  "was",  "be",    "do",    "does",   "did",  "i",
    "my",   "me",  "we",     "our",   "you",  "your", "it",    "its",   "of",     "to",   "in",
    "on",   "at",  "for",    "and",   "or",   "can",  "could", "would", "should", "will", "what",
    "how",  "way", "please", "there", "this", "that", "with",  "have",  "has",    "had",  "get",
    "am",   "s",   "t",      "re",    "ll",   "tell", "know",  "want",  "need",   "if",   "so",
    "some", "any", "about",  "from",  "by",   "as",   "which", "best",  "make",   "just", "also"};

/* Each pair turns a question round. */
static const char *const alike_opposites[][2] = {{"increase", "decrease"},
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

static bool alike_in(const char *word, const char *const *list, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (strcmp(word, list[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool alike_is_word(unsigned char c)
{
    return isalnum(c) || c >= 0x80;
}

/* Phones and word processors write U+2019 for an apostrophe. */
static bool alike_is_apostrophe(struct slice s, size_t at)
{
    return slice_starts(slice_of(s.p + at, s.n - at), SLICE("\xe2\x80\x99"));
}

/* "-5", "5 - 3", "C++"; not the hyphen of "GPT-4". */
static bool alike_is_sign(struct slice s, size_t at)
{
    size_t next = at + 1 + (at + 1 < s.n && s.p[at + 1] == ' ');

    if (s.p[at] != '-' && s.p[at] != '/') {
        return strchr("$%#+*^", s.p[at]) != NULL;
    }
    return next < s.n && isdigit((unsigned char)s.p[next]) &&
           (at == 0 || !isalpha((unsigned char)s.p[at - 1]));
}

/* "2,000" and "2.5" are one each; so are "$" and "%". */
static size_t alike_word_end(struct slice s, size_t at)
{
    size_t end = at;

    if (alike_is_sign(s, at)) {
        return at + 1;
    }
    while (end < s.n && !alike_is_apostrophe(s, end) &&
           (alike_is_word((unsigned char)s.p[end]) ||
            (end > at && end + 1 < s.n && strchr(".,:/", s.p[end]) != NULL &&
             isdigit((unsigned char)s.p[end - 1]) && isdigit((unsigned char)s.p[end + 1])))) {
        end++;
    }
    return end;
}

static void alike_add(struct alike_text *t, struct slice word, bool first)
{
    struct alike_word *w = &t->v[t->n];
    size_t n = 0;

    if (t->n == ALIKE_WORDS_MAX) {
        t->full = true;
        return;
    }
    *w =
        (struct alike_word){.name = !first && isupper((unsigned char)word.p[0]) != 0 && word.n > 1};
    for (size_t i = 0; i < word.n && n + 1 < sizeof w->text; i++) {
        if (word.p[i] != ',') {
            w->text[n++] = (char)tolower((unsigned char)word.p[i]);
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(alike_numbers); i++) {
        if (strcmp(w->text, alike_numbers[i][0]) == 0) {
            (void)slice_copy_str(slice_str(alike_numbers[i][1]), w->text, sizeof w->text);
        }
    }
    for (size_t i = 0; i < n; i++) { /* "v2", "50km", "$": what has a digit or is a sign. */
        w->number = w->number || isdigit((unsigned char)w->text[i]) != 0;
    }
    w->number =
        w->number || strchr("$%#+*^-/", w->text[0]) != NULL || isdigit((unsigned char)w->text[0]);
    t->n++;
}

static void alike_read(struct slice s, struct alike_text *t)
{
    bool first = true;

    *t = (struct alike_text){.n = 0};
    for (size_t i = 0; i < s.n;) {
        unsigned char c = (unsigned char)s.p[i];
        if (alike_is_apostrophe(s, i)) {
            i += 3;
            continue;
        }
        if (alike_is_word(c) || alike_is_sign(s, i)) {
            size_t end = alike_word_end(s, i);
            alike_add(t, slice_of(s.p + i, end - i), first);
            first = false;
            i = end;
            continue;
        }
        t->code = t->code || strchr("{}<>=;\\|`_[]\n", c) != NULL ||
                  (c == '(' && i > 0 && alike_is_word((unsigned char)s.p[i - 1])); /* f(x) */
        first = first || c == '.' || c == '?' || c == '!' || c == ':';
        i++;
    }
}

/* --- what differs --- */

static bool alike_has(const struct alike_text *t, const char *word)
{
    for (size_t i = 0; i < t->n; i++) {
        if (strcmp(t->v[i].text, word) == 0) {
            return true;
        }
    }
    return false;
}

static bool alike_is_vital(const struct alike_word *w)
{
    static const char *const others[] = {
        "monday",   "tuesday",  "wednesday",  "thursday", "friday",    "saturday", "sunday",
        "today",    "tomorrow", "yesterday",  "january",  "february",  "march",    "april",
        "may",      "june",     "july",       "august",   "september", "october",  "november",
        "december", "spring",   "summer",     "autumn",   "winter",    "morning",  "evening",
        "daily",    "weekly",   "monthly",    "yearly",   "km",        "miles",    "mile",
        "meters",   "feet",     "inches",     "cm",       "kg",        "pounds",   "grams",
        "ounces",   "celsius",  "fahrenheit", "liters",   "gallons",   "usd",      "eur",
        "euros",    "dollars",  "hours",      "minutes",  "seconds",   "days",     "weeks",
        "months",   "years",    "gb",         "mb",       "kb",        "tb"};

    return w->number || w->name || alike_in(w->text, others, ARRAY_LEN(others));
}

/* Numbers, names, dates, units: all that one has the other has, too. */
static bool alike_same_facts(const struct alike_text *a, const struct alike_text *b)
{
    for (size_t i = 0; i < a->n; i++) {
        if (alike_is_vital(&a->v[i]) && !alike_has(b, a->v[i].text)) {
            return false;
        }
    }
    return true;
}

static unsigned alike_negations(const struct alike_text *t)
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
        bool cut = i + 1 < t->n && strcmp(t->v[i + 1].text, "t") == 0; /* "can't" */
        n += alike_in(t->v[i].text, words, ARRAY_LEN(words)) &&
             (strcmp(t->v[i].text, "can") != 0 || cut) && (strcmp(t->v[i].text, "won") != 0 || cut);
    }
    return n;
}

/* "safe", "unsafe": one has the word, the other its reverse. */
static bool alike_is_reversed(const struct alike_text *a, const struct alike_text *b)
{
    static const char *const before[] = {"un", "in", "im", "il", "ir", "dis", "non", "de"};

    for (size_t i = 0; i < a->n; i++) {
        const char *word = a->v[i].text;
        for (size_t k = 0; k < ARRAY_LEN(before); k++) {
            size_t n = strlen(before[k]);
            if (strncmp(word, before[k], n) == 0 && strlen(word + n) > 2 &&
                alike_has(b, word + n) && !alike_has(b, word) && !alike_has(a, word + n)) {
                return true;
            }
        }
    }
    return false;
}

static bool alike_is_opposite(const struct alike_text *a, const struct alike_text *b)
{
    for (size_t i = 0; i < ARRAY_LEN(alike_opposites); i++) {
        const char *x = alike_opposites[i][0], *y = alike_opposites[i][1];
        if ((alike_has(a, x) && !alike_has(b, x) && alike_has(b, y) && !alike_has(a, y)) ||
            (alike_has(a, y) && !alike_has(b, y) && alike_has(b, x) && !alike_has(a, x))) {
            return true;
        }
    }
    return false;
}

static const char *alike_next(const struct alike_text *t, size_t *at)
{
    while (*at < t->n && alike_in(t->v[*at].text, alike_fillers, ARRAY_LEN(alike_fillers))) {
        ++*at;
    }
    return *at < t->n ? t->v[(*at)++].text : NULL;
}

/* "causes" is "cause". */
static bool alike_equal(const char *x, const char *y)
{
    size_t n = strlen(x), m = strlen(y), least = n < m ? n : m;

    return strncmp(x, y, least) == 0 &&
           (n == m || (least > 3 && strcmp(n > m ? x + m : y + n, "s") == 0));
}

static bool alike_has_like(const struct alike_text *t, const char *word)
{
    for (size_t i = 0; i < t->n; i++) {
        if (alike_equal(t->v[i].text, word)) {
            return true;
        }
    }
    return false;
}

/* The same words in another order: "from A to B", "B to A". */
static bool alike_is_turned(const struct alike_text *a, const struct alike_text *b)
{
    size_t i = 0, k = 0, n = 0;
    const char *x, *y;
    bool same = true;

    while ((x = alike_next(a, &i)) != NULL) {
        if (!alike_has_like(b, x)) {
            return false;
        }
        y = alike_next(b, &k);
        if (y == NULL || !alike_has_like(a, y)) {
            return false;
        }
        same = same && alike_equal(x, y);
        n++;
    }
    return n > 1 && !same && alike_next(b, &k) == NULL;
}

/* One word in place of another, and all others the same: "hazelnuts", "peanuts". */
static bool alike_is_swapped(const struct alike_text *a, const struct alike_text *b)
{
    unsigned differ = 0, same = 0;
    size_t i = 0, k = 0;
    const char *x = alike_next(a, &i), *y = alike_next(b, &k);

    while (x != NULL && y != NULL) {
        bool equal = alike_equal(x, y);
        differ += !equal;
        same += equal;
        x = alike_next(a, &i);
        y = alike_next(b, &k);
    }
    return x == NULL && y == NULL && differ == 1 && same > 0;
}

bool alike_may(struct slice a, struct slice b)
{
    struct alike_text x, y;

    if (a.n > ALIKE_BYTES_MAX || b.n > ALIKE_BYTES_MAX) {
        return false;
    }
    alike_read(a, &x);
    alike_read(b, &y);
    return !x.code && !y.code && !x.full && !y.full && alike_same_facts(&x, &y) &&
           alike_same_facts(&y, &x) && (alike_negations(&x) > 0) == (alike_negations(&y) > 0) &&
           !alike_is_opposite(&x, &y) && !alike_is_reversed(&x, &y) && !alike_is_reversed(&y, &x) &&
           !alike_is_turned(&x, &y) && !alike_is_swapped(&x, &y);
}
