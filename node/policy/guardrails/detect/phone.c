/* Almost any digits are a phone number somewhere, so a number also needs evidence: a country code,
 * a label, a configured region, or a shape that little else has. */
#include "node/policy/guardrails/detect/phone.h"

#include <stdint.h>
#include <stdlib.h>

#include "base/check.h"
#include "node/policy/guardrails/detect/number.h"

#define PHONE_DIGITS_MAX 17 /* E.164 allows 15, and "00" may precede them. */

/* --- numbering plans --- */

enum phone_form : uint8_t {
    PHONE_BARE = 1,    /* A national number without a prefix. */
    PHONE_MOBILE = 2,  /* The same, in a range for mobile phones. */
    PHONE_PREFIXED = 4 /* With the national prefix, which is mostly 0. */
};

static const struct phone_region {
    char code[3];
    uint16_t start;
    enum phone_form written_bare;
} phone_regions[] = {
#define REGION(code, start, written_bare) {code, start, written_bare},
#include "node/policy/guardrails/detect/phone_plans.def"
#undef REGION
};

static const struct phone_country {
    uint16_t start; /* 0 if the calling code is not assigned. */
    uint32_t lengths;
} phone_countries[1000] = {
#define COUNTRY(code, start, lengths) [code] = {start, lengths},
#include "node/policy/guardrails/detect/phone_plans.def"
#undef COUNTRY
};

static const struct {
    enum phone_form accepts;
    uint16_t next[10];
} phone_states[] = {
#define STATE(accepts, ...) {accepts, {__VA_ARGS__}},
#include "node/policy/guardrails/detect/phone_plans.def"
#undef STATE
};

/* Returns the forms in which @digits are a number of the plan that begins at @state. */
static unsigned phone_forms(unsigned state, struct slice digits)
{
    for (size_t i = 0; i < digits.n && state != 0; i++) {
        state = phone_states[state].next[digits.p[i] - '0'];
    }
    return phone_states[state].accepts;
}

static bool phone_is_valid_somewhere(struct slice digits)
{
    for (size_t i = 0; i < ARRAY_LEN(phone_regions); i++) {
        if (phone_forms(phone_regions[i].start, digits) != 0) {
            return true;
        }
    }
    return false;
}

static int phone_region_order(const void *code, const void *region)
{
    return memcmp(code, ((const struct phone_region *)region)->code, 2);
}

static const struct phone_region *phone_region(const char code[2])
{
    return bsearch(code, phone_regions, ARRAY_LEN(phone_regions), sizeof *phone_regions,
                   phone_region_order);
}

bool phone_knows_region(const char code[2])
{
    return phone_region(code) != NULL;
}

/* --- reading --- */

/* Groups of digits. The number may end after any of them, because other numbers can follow it. */
struct phone {
    size_t at;
    bool plus;
    char digits[PHONE_DIGITS_MAX];
    size_t n;
    struct phone_group {
        size_t end, size, total; /* `total` counts the digits up to and including this group. */
        char separator;          /* One of " -./" before it, or 0. */
        bool enclosed;           /* It is in parentheses. */
    } groups[PHONE_DIGITS_MAX];
};

/* Returns whether the parenthesis at @i encloses an area code: "(415)" or "(0-612)". */
static bool phone_encloses(struct detector *f, size_t i)
{
    size_t n = detect_run(f, i + 1, DETECT_DIGIT | DETECT_DASH, 7);

    return n > 0 && n < 7 && detect_is(f, i + 1, DETECT_DIGIT) && detect_peek(f, i + 1 + n) == ')';
}

/* Skips what separates two groups, such as ") " or " / ", and notes it in @next. */
static size_t phone_gap(struct detector *f, size_t i, bool may_close, struct phone_group *next)
{
    size_t last;
    int c;

    if (may_close && detect_peek(f, i) == ')') {
        next->enclosed = false;
        i++;
    }
    for (int k = 0; k < 3; k++, i = last + 1) {
        bool is_marked = next->separator != 0 && next->separator != ' ';
        last = i;
        c = number_peek(f, &last);
        if (c == ' ' ? (k > 0 && !is_marked) || next->separator == '.'
                     : is_marked || !detect_one_of(c, "-./")) {
            break;
        }
        next->separator = is_marked ? next->separator : (char)c;
    }
    if (detect_peek(f, i) == '(' && phone_encloses(f, i)) {
        next->enclosed = true;
        i++;
    }
    return i;
}

static void phone_read(struct detector *f, size_t at, struct phone *p)
{
    struct phone_group g = {.enclosed = f->text.p[at] == '('};
    size_t i = at + (g.enclosed || f->text.p[at] == '+');

    p->at = at;
    p->plus = f->text.p[at] == '+';
    p->n = 0;
    if (g.enclosed && !phone_encloses(f, at)) {
        return;
    }
    while ((g.size = detect_run(f, i, DETECT_DIGIT, PHONE_DIGITS_MAX + 1)) > 0 &&
           g.total + g.size <= PHONE_DIGITS_MAX) {
        if (p->n > 0 && p->digits[0] == '0' && p->digits[1] != '0' && g.total >= 9 &&
            g.separator == ' ' && g.size >= 3 && f->text.p[i] == '0') {
            break; /* The next national number begins here. */
        }
        memcpy(p->digits + g.total, f->text.p + i, g.size);
        g.total += g.size;
        g.end = i + g.size;
        p->groups[p->n++] = g;
        g.separator = 0;
        i = phone_gap(f, g.end, g.enclosed || (p->plus && p->n == 1), &g);
    }
}

/* Returns whether a number may end after its first @n groups. */
static bool phone_may_end(struct detector *f, const struct phone *p, size_t n)
{
    const struct phone_group *g = &p->groups[n - 1];

    return !g->enclosed && !number_continues(f, g->end, "-.:");
}

/* Returns whether the sizes of the first @n groups are the digits of @sizes, as in "334". */
static bool phone_has_groups(const struct phone *p, size_t n, const char *sizes)
{
    size_t i = 0;

    while (i < n && p->groups[i].size == (size_t)(sizes[i] - '0')) {
        i++;
    }
    return i == n && sizes[i] == 0;
}

/* --- international form --- */

/* Recognizes "+1234567.89" and "+1 000 000 000". */
static bool phone_is_amount(const struct phone *p, size_t n)
{
    const struct phone_group *g = p->groups;
    struct slice digits = slice_of(p->digits, g[n - 1].total);

    if (n == 2 && g[1].separator == '.') { /* WHOIS writes phone numbers as "+1.4155550142". */
        return g[0].size > 3 || g[1].size < 9;
    }
    for (size_t i = 1; i < n; i++) {
        if (g[i].size != 3 || !detect_one_of(g[i].separator, " .")) {
            return false;
        }
    }
    /* Phone numbers with country code 1 or 7 are never grouped in thousands. */
    return n > 1 && g[0].size <= 3 &&
           (g[0].size == 1 || slice_ends(digits, digits.n <= 9 ? SLICE("000") : SLICE("000000")));
}

enum phone_fit { FIT_NONE, FIT_GROUPED, FIT_POSSIBLE, FIT_VALID };

static enum phone_fit phone_fit_international(const struct phone *p, size_t n)
{
    size_t from = p->plus ? 0 : 2, total = p->groups[n - 1].total - from, size = 0;
    const struct phone_country *country = phone_countries;
    struct slice national;

    if (total < 7 || total > 15 || p->digits[from] == '0' || phone_is_amount(p, n)) {
        return FIT_NONE;
    }
    while (size < 3 && country->start == 0) {
        country = &phone_countries[number_value(p->digits + from, ++size)];
    }
    national = slice_of(p->digits + from + size, total - size);
    if (phone_forms(country->start, national) != 0) {
        return total > 7 || n > 1 ? FIT_VALID : FIT_NONE;
    }
    if (country->start == 0 || total < 8) {
        return FIT_NONE;
    }
    /* A mistyped or outdated number still identifies its owner. */
    if ((country->lengths >> national.n & 1) != 0 && (n > 1 || (p->plus && total >= 11))) {
        return FIT_POSSIBLE;
    }
    return p->plus && n > 1 && p->groups[0].size == size && p->groups[n - 1].size > 1 ? FIT_GROUPED
                                                                                      : FIT_NONE;
}

/* Returns the number of groups that fit best, or 0. */
static size_t phone_international(struct detector *f, const struct phone *p)
{
    enum phone_fit best = FIT_NONE;
    size_t found = 0;

    /* Dumps and identifiers are full of zeros, so "00" must be followed by a whole number. */
    if (!p->plus && (p->groups[p->n - 1].total < 11 || p->groups[0].size == 3 ||
                     phone_has_groups(p, p->n, "444") ||
                     !number_stands_alone(f, p->at, p->groups[p->n - 1].end))) {
        return 0;
    }
    for (size_t n = p->n; n >= (p->plus ? 1 : p->n); n--) {
        enum phone_fit fit = phone_may_end(f, p, n) ? phone_fit_international(p, n) : FIT_NONE;
        if (fit > best) {
            best = fit;
            found = n;
        }
    }
    return found;
}

/* --- national form --- */

/* Recognizes dates and decimal fractions. */
static bool phone_is_other_number(const struct phone *p, size_t n)
{
    const struct phone_group *g = p->groups;
    size_t dots = 0;

    for (size_t i = 1; i < n; i++) {
        dots += g[i].separator == '.';
    }
    if (dots > 0 && (dots + g[0].enclosed < 2 || dots + 1 + g[0].enclosed < n)) {
        return true;
    }
    if (n < 3 || g[1].separator == ' ' || g[1].separator != g[2].separator || g[1].size > 2) {
        return false;
    }
    for (size_t year = 0; year <= 2; year += 2) {
        unsigned century =
            number_value(p->digits + g[year].total - g[year].size, 2 * (g[year].size == 4));
        if ((century == 19 || century == 20) && g[2 - year].size <= 2) {
            return true;
        }
    }
    return false;
}

/* Recognizes "(415) 555-0142", "415-555-0142" and "1-800-555-0142". */
static bool phone_is_american(struct detector *f, const struct phone *p, size_t n)
{
    size_t first = p->digits[0] == '1';
    const struct phone_group *g = p->groups + first;

    if (!phone_has_groups(p, n, first == 1 ? "1334" : "334") || p->digits[first] < '2' ||
        p->digits[first + 3] < '2' || g[1].separator == '/' || g[2].separator == '/') {
        return false;
    }
    return g[0].enclosed || g[1].separator != ' ' || g[2].separator != ' ' ||
           number_stands_alone(f, p->at, g[2].end);
}

/* Recognizes an area code that is set off: "030 / 1325 393", "070-123 45 67", "(11) 96123-4567". */
static bool phone_has_area_code(const struct phone *p, size_t n)
{
    const struct phone_group *g = p->groups;
    size_t total = g[n - 1].total, rest = total - g[0].size;

    if (g[0].enclosed) {
        /* Four digits that do not start with 0 are the year of a citation. */
        return n >= 3 && g[0].size >= 2 && (g[0].size < 4 || p->digits[0] == '0') && total >= 10 &&
               g[n - 1].size >= 2 && phone_is_valid_somewhere(slice_of(p->digits, total));
    }
    for (size_t i = 2; i < n; i++) {
        if (g[i].separator != ' ' || g[i].size < 2 || g[i].size > 5) {
            return false;
        }
    }
    return n >= 2 && p->digits[0] == '0' && p->digits[1] != '0' && g[0].size >= 3 &&
           g[0].size <= 6 && detect_one_of(g[1].separator, "/-") && rest >= 5 && rest <= 9 &&
           (n == 2 || g[1].size <= 4);
}

static bool phone_has_label(const struct detector *f, size_t at)
{
    static const char *const words[] = {
        "phone",   "telephone", "telefon",  "tel ",      "tel.",     "tel:",    "mobil",
        "fax",     "call me",   "call us",  "text me",   "reach me", "cell:",   "cell is",
        "handy:",  "whatsapp",  "teléfono", "téléphone", "tél.",     "tél:",    "telefoon",
        "celular", "cellulare", "móvil",    "portable:", "телефон",  "Телефон", "тел.",
        "Тел.",    "电话",      "電話",     "手机",      "手機",     "携帯",    "전화",
        "휴대폰",  "هاتف",      NULL};

    return number_has_label(f, at, NUMBER_LABEL_DISTANCE, words);
}

/* Recognizes rows of small numbers, the digits in order, and constants in source code. */
static bool phone_is_data(struct detector *f, const struct phone *p, size_t n)
{
    const char *text = f->text.p + p->at;

    for (size_t i = 2; i < n; i++) {
        if (p->groups[i].size == 1) {
            return true;
        }
    }
    return (p->at > 0 && detect_one_of(text[-1], "./[")) ||
           (n == 1 && (slice_starts(SLICE("0123456789"), slice_of(p->digits, p->groups[0].total)) ||
                       detect_one_of(detect_peek(f, p->groups[0].end), "]}") ||
                       (p->digits[0] != '0' && p->at > 1 && text[-2] == '=')));
}

/* Returns whether the first @n groups are a number as people in @region write it. */
static bool phone_is_regional(struct detector *f, const struct phone *p, size_t n,
                              const struct phone_region *region)
{
    const struct phone_group *last = &p->groups[n - 1];
    struct slice digits = slice_of(p->digits, last->total);
    unsigned forms = phone_forms(region->start, digits);
    bool is_mobile = (forms & PHONE_MOBILE) != 0;

    if (forms == 0 || phone_is_data(f, p, n)) {
        return false;
    }
    if ((forms & PHONE_PREFIXED) != 0 && digits.p[0] == '0' && digits.n >= 8 &&
        (!number_is_continuation(f, p->at, " ") || (digits.n >= 10 && last->size >= 5))) {
        return true;
    }
    if (n < p->n || last->size < 2 || !number_stands_alone(f, p->at, last->end) ||
        slice_ends(digits, SLICE("00000"))) {
        return false;
    }
    if (n == 1) { /* Only the narrow ranges of mobile phones say enough without any grouping. */
        return is_mobile && digits.n >= 8 && (region->written_bare & PHONE_MOBILE) != 0;
    }
    return (forms & (PHONE_PREFIXED | region->written_bare)) != 0 || (is_mobile && digits.n >= 10);
}

static bool phone_is_national(struct detector *f, const struct phone *p, size_t n,
                              struct slice regions, bool has_label)
{
    struct slice digits = slice_of(p->digits, p->groups[n - 1].total);

    if (digits.n < NUMBER_DIGITS_MIN || !phone_may_end(f, p, n) || phone_is_other_number(p, n)) {
        return false;
    }
    for (size_t i = 0; i < regions.n; i += 2) {
        const struct phone_region *region = phone_region(regions.p + i);
        if (region != NULL && (has_label ? phone_forms(region->start, digits) != 0
                                         : phone_is_regional(f, p, n, region))) {
            return true;
        }
    }
    return phone_is_american(f, p, n) || phone_has_area_code(p, n) ||
           (has_label && (n > 1 || digits.n >= 8) && phone_is_valid_somewhere(digits));
}

bool phone_detect(struct detector *f, size_t at, struct slice regions)
{
    struct phone p;
    size_t n = 0;

    if (number_is_continuation(f, at, "-.+")) {
        return false;
    }
    phone_read(f, at, &p);
    if (p.n == 0 || p.groups[p.n - 1].total < NUMBER_DIGITS_MIN) {
        return false;
    }
    if (p.plus || (p.digits[0] == '0' && p.digits[1] == '0' && !p.groups[0].enclosed)) {
        n = phone_international(f, &p);
    } else {
        bool has_label = phone_has_label(f, at);
        for (n = p.n; n > 0 && !phone_is_national(f, &p, n, regions, has_label);) {
            n--;
        }
    }
    return n > 0 && detect_match(f, at, p.groups[n - 1].end, "phone");
}
