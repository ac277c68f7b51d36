/* Personal data: found by its form, proven by checksums and by what stands around it. */
#include <ctype.h>
#include <string.h>

#include "base/check.h"
#include "node/policy/guardrails/find.h"

#define NAMED_BACK 30 /* Bytes from a word such as "phone" to its number. */
#define PHONE_MIN  8
#define PHONE_MAX  15 /* Digits with the country's; E.164. */

/* Typeset numbers have no-break spaces and dashes: gives ' ' or '-' for those, and moves *@i to
 * their last byte. */
static __attribute__((noinline)) int pii_peek_typeset(struct find *f, size_t *i)
{
    int c = find_peek(f, *i), last;

    if (find_text(f, *i, "\xc2\xa0")) {
        *i += 1;
        return ' ';
    }
    if (!find_text(f, *i, "\xe2\x80")) {
        return c;
    }
    *i += 2;
    last = find_peek(f, *i);
    return last == 0x87 || last == 0x89 || last == 0xaf ? ' '
           : last >= 0x90 && last <= 0x93               ? '-'
                                                        : c;
}

static inline __attribute__((always_inline)) int pii_peek(struct find *f, size_t *i)
{
    int c = find_peek(f, *i);

    if (c >= 0xc2) {
        size_t last = *i; /* So that the caller's stays in a register. */
        c = pii_peek_typeset(f, &last);
        *i = last;
    }
    return c;
}

/* One of @words begins within @back bytes before @at. */
static bool pii_is_called(const struct find *f, size_t at, size_t back, const char *const *words)
{
    ASSERT(back + 2 <= FIND_BACK);
    for (size_t i = at > back ? at - back : 0; i < at; i++) {
        unsigned kind = find_class[(unsigned char)f->text.p[i]];
        if ((kind & (FIND_UPPER | FIND_LOWER)) == 0 ||
            find_follows(f, i, kind == FIND_LOWER ? FIND_ALNUM : FIND_UPPER)) {
            continue;
        }
        for (const char *const *w = words; *w != NULL; w++) {
            if ((f->text.p[i] | 0x20) == **w && i + strlen(*w) <= at &&
                slice_ieq(slice_of(f->text.p + i, strlen(*w)), slice_str(*w))) {
                return true;
            }
        }
    }
    return false;
}

/* --- e-mail --- */

/* As find_run(), with accented letters and the apostrophe of O'Brien and d'Arcy. */
static inline __attribute__((always_inline)) size_t email_run(struct find *f, size_t at,
                                                              unsigned kinds)
{
    size_t i = at;

    while (i - at <= FIND_LOCAL_MAX) {
        i += find_run(f, i, kinds, FIND_LOCAL_MAX + 1);
        if (find_is(f, i, FIND_LATIN) && find_peek(f, i + 1) >= 0x80) {
            i += 2;
        } else if (find_peek(f, i) == '\'' && i > at && find_among(f->text.p[i - 1], "oOdD") &&
                   !find_follows(f, i - 1, FIND_ALNUM)) {
            i++;
        } else {
            break;
        }
    }
    return i - at;
}

/* "logo@2x.png", "getty@tty1.service", "W@x.reshape(3)": [@from, @end) is no top-level domain. */
static bool email_is_other(struct find *f, size_t from, size_t end)
{
    static const char others[][8] = {"png",     "jpg",    "jpeg",  "gif",   "svg",   "webp",
                                     "service", "socket", "timer", "mount", "slice", "scope"};
    static const char usual[][8] = {"com", "org", "net", "edu", "gov", "info", "biz", "dev"};
    char last[8] = {0};

    if (end - from == 2) {
        return false;
    }
    for (size_t i = 0; end - from < sizeof last && from + i < end; i++) {
        last[i] = (char)(f->text.p[from + i] | 0x20);
    }
    for (size_t i = 0; i < ARRAY_LEN(usual); i++) {
        if (memcmp(last, usual[i], sizeof last) == 0) {
            return false;
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        if (memcmp(last, others[i], sizeof last) == 0) {
            return true;
        }
    }
    /* Behind an address a bracket opens a remark: "(work)". */
    return find_peek(f, end) == '(' && find_run(f, end + 1, FIND_UPPER | FIND_LOWER, 4) < 4;
}

static bool pii_email(struct find *f, size_t at)
{
    const unsigned local = FIND_TOKEN | FIND_LOCAL;
    size_t i, last = 0, end = 0, dots = 0;

    if (find_follows(f, at, local)) {
        return false;
    }
    if (f->sign <= at) {
        f->sign = at + slice_find(slice_of(f->text.p + at, f->text.n - at), '@');
    }
    if (f->sign - at > FIND_LOCAL_MAX || find_escape(f, at)) {
        return false;
    }
    i = at + email_run(f, at, local);
    if (i == at || i - at > FIND_LOCAL_MAX || find_peek(f, i) != '@' ||
        slice_eq(slice_of(f->text.p + at, i - at), SLICE("git"))) {
        return false;
    }
    for (i++;; i++, dots++) {
        size_t n = email_run(f, i, FIND_ALNUM | FIND_DASH);
        if (n >= 2 && dots > 0 && find_run(f, i, FIND_UPPER | FIND_LOWER, 64) == n) {
            last = i;
            end = i + n;
        }
        i += n;
        if (n == 0 || find_peek(f, i) != '.') {
            break;
        }
    }
    return end > 0 && !email_is_other(f, last, end) && find_hit(f, at, end, "email");
}

/* --- cards --- */

static unsigned pii_number(const char *digits, size_t n)
{
    unsigned v = 0;

    for (size_t i = 0; i < n; i++) {
        v = v * 10 + (unsigned)(digits[i] - '0');
    }
    return v;
}

/* How long a card's number is that begins so; 0: none does. */
static size_t card_length(const char *d)
{
    unsigned two = pii_number(d, 2), four = pii_number(d, 4);

    if (two == 34 || two == 37) {
        return 15;
    }
    if (two == 36 || two == 38 || two == 39 || (four >= 3000 && four < 3060)) {
        return 14;
    }
    return d[0] == '4' || (two >= 50 && two <= 69) || (four >= 2221 && four <= 2720) ||
                   (four >= 3528 && four <= 3589)
               ? 16
               : 0;
}

static bool card_luhn(const char *d, size_t n)
{
    unsigned sum = 0;

    for (size_t i = 0; i < n; i++) {
        unsigned v = (unsigned)(d[n - 1 - i] - '0') * (i % 2 == 0 ? 1u : 2u);
        sum += v > 9 ? v - 9 : v;
    }
    return sum % 10 == 0;
}

/* It goes on before or behind, so it is a part of something longer. */
static inline bool pii_is_part(struct find *f, size_t at, const char *joints)
{
    return at > 1 && find_among(f->text.p[at - 1], joints) &&
           find_class[(unsigned char)f->text.p[at - 2]] == FIND_DIGIT;
}

static inline bool pii_goes_on(struct find *f, size_t end, const char *joints)
{
    int next = find_peek(f, end);

    return find_is(f, end, FIND_WORD) ||
           (next > 0 && find_among(next, joints) && find_is(f, end + 1, FIND_DIGIT));
}

static bool pii_card(struct find *f, size_t at)
{
    char d[16];
    size_t n = 0, group = 0, i = at, length = 16;

    if (pii_is_part(f, at, "-.")) {
        return false;
    }
    for (; n < length; i++) {
        int c = pii_peek(f, &i);
        if (c >= '0' && c <= '9') {
            d[n++] = (char)c;
            group++;
        } else if (((c == ' ' || c == '-') && group >= 3) ||
                   (c == '.' && group == 4 && find_run(f, i + 1, FIND_DIGIT, 5) == 4)) {
            group = 0;
        } else {
            return false;
        }
        if (n == 4 && group > 0) {
            length = card_length(d);
        }
    }
    return length > 0 && group >= 3 && !pii_goes_on(f, i, "-.") && card_luhn(d, n) &&
           find_hit(f, at, i, "card");
}

/* --- IBAN --- */

static size_t iban_length(const char country[2])
{
    static const char all[] =
        "AD24AE23AL28AT20AZ28BA20BE16BG22BH22BI27BR29BY28CH21CR22CY28CZ24DE22DJ27DK18DO28EE20EG29"
        "ES24FI18FK18FO18FR27GB22GE22GI23GL18GR27GT28HR21HU28IE22IL23IQ23IS26IT27JO30KW30KZ20LB28"
        "LC32LI21LT20LU20LV21LY25MC27MD24ME22MK19MN20MR27MT31MU30NI28NL18NO15OM23PK24PL28PS29PT25"
        "QA29RO24RS22RU33SA24SC31SD18SE24SI19SK24SM27SO23ST25SV28TL23TN24TR26UA29VA22VG24XK20";
    size_t i = 0;

    while (i + 32 < sizeof all - 1 && all[i + 32] < country[0]) { /* They are in order. */
        i += 32;
    }
    for (; i + 3 < sizeof all && all[i] <= country[0]; i += 4) {
        if (memcmp(all + i, country, 2) == 0) {
            return pii_number(all + i + 2, 2);
        }
    }
    return 0;
}

static bool iban_is_true(const char *s, size_t n)
{
    uint64_t rest = 0;

    for (size_t i = 0; i < n; i++) {
        char c = s[i + 4 < n ? i + 4 : i + 4 - n];
        rest = c <= '9' ? rest * 10 + (unsigned)(c - '0') : rest * 100 + (unsigned)(c - 'A' + 10);
        rest = i % 8 == 7 ? rest % 97 : rest; /* Sixteen more digits fit. */
    }
    return rest % 97 == 1;
}

static bool pii_iban(struct find *f, size_t at)
{
    unsigned kinds = FIND_DIGIT | find_class[(unsigned char)f->text.p[at]]; /* All in one case. */
    char s[34];
    size_t n = 0, length, i = at + 4;

    if (find_run(f, at, FIND_UPPER | FIND_LOWER, 2) < 2 || find_run(f, at + 2, FIND_DIGIT, 2) < 2) {
        return false;
    }
    for (; n < 4; n++) {
        s[n] = (char)toupper((unsigned char)f->text.p[at + n]);
    }
    length = iban_length(s);
    for (; n < length; n++, i++) {
        int c = pii_peek(f, &i);
        i += find_among(c, " -");
        if (!find_is(f, i, kinds)) {
            return false;
        }
        s[n] = (char)toupper((unsigned char)f->text.p[i]);
    }
    return length > 0 && !find_is(f, i, FIND_WORD) && iban_is_true(s, n) &&
           find_hit(f, at, i, "iban");
}

/* --- numbers of a form --- */

/* '0' a digit, '2' one from 2 on, ' ' one of "-. "; others are themselves. Gives its end, or 0. */
static inline __attribute__((always_inline)) size_t pii_form(struct find *f, size_t at,
                                                             const char *form)
{
    size_t i = at;

#pragma GCC unroll 16
    for (size_t left = __builtin_strlen(form); left > 0; left--, form++, i++) {
        int c = pii_peek(f, &i);
        bool fits = *form == '0'   ? c >= '0' && c <= '9'
                    : *form == '2' ? c >= '2' && c <= '9'
                    : *form == ' ' ? c == '-' || c == '.' || c == ' '
                                   : c == *form;
        if (!fits) {
            return 0;
        }
    }
    return i;
}

/* Without its dashes only where it is called one. */
static bool pii_ssn(struct find *f, size_t at)
{
    static const char *const words[] = {"ssn", "social security", "social_security", NULL};
    size_t end = pii_form(f, at, "000-00-0000"), n = 0;
    char d[9] = {0};

    if (end == 0) {
        end = find_is(f, at + 3, FIND_DIGIT) ? pii_form(f, at, "000000000")
                                             : pii_form(f, at, "000 00 0000");
        if (end == 0 || !pii_is_called(f, at, NAMED_BACK, words)) {
            return false;
        }
    }
    for (size_t i = at; i < end; i++) {
        if (find_is(f, i, FIND_DIGIT)) {
            d[n++] = f->text.p[i];
        }
    }
    return !pii_is_part(f, at, "-.") && !pii_goes_on(f, end, "-.") && d[0] != '9' &&
           memcmp(d, "000", 3) != 0 && memcmp(d, "666", 3) != 0 && memcmp(d + 3, "00", 2) != 0 &&
           memcmp(d + 5, "0000", 4) != 0 && find_hit(f, at, end, "us_ssn");
}

/* "+1234567.89", "+1 000 000 000": @s, behind its sign, has @n digits and is a sum. */
static bool phone_is_amount(struct slice s, size_t n)
{
    size_t dot = slice_find(s, '.'), first = 1 + (n - 1) % 3;

    if (dot < s.n && s.n == n + 1) { /* Whois writes "+1.4155550142". */
        return dot > 3;
    }
    if (s.n != n + (n - 1) / 3) {
        return false;
    }
    for (size_t i = first; i < s.n; i += 4) {
        if (!find_among(s.p[i], " .")) {
            return false;
        }
    }
    /* Numbers of countries 1 and 7 are never written in thousands. */
    return first == 1 ||
           (slice_ends(s, SLICE("000")) && (n <= 9 || memcmp(s.p + s.n - 7, "000", 3) == 0));
}

static bool phone_abroad(struct find *f, size_t at)
{
    bool plus = f->text.p[at] == '+';
    size_t i = at + (plus ? 1 : 2), n = 1, max = plus ? PHONE_MAX : PHONE_MAX - 2;

    if ((!plus && !find_text(f, at, "00")) || !find_is(f, i, FIND_DIGIT) || f->text.p[i] == '0' ||
        (!plus && pii_is_part(f, at, " "))) {
        return false;
    }
    for (i++; n <= max; n++) {
        size_t next = i;
        for (int gap = 0; gap < 2 && find_among(pii_peek(f, &next), " ().-"); gap++) {
            next++;
        }
        if (!find_is(f, next, FIND_DIGIT)) {
            break;
        }
        i = next + 1;
    }
    return n >= PHONE_MIN && n <= max && !find_is(f, i, FIND_WORD) &&
           !(plus && phone_is_amount(slice_of(f->text.p + at + 1, i - at - 1), n)) &&
           find_hit(f, at, i, "phone");
}

/* "(415) 555-0142", "415-555-0142" */
static bool phone_us(struct find *f, size_t at)
{
    char c = f->text.p[at];
    size_t end = c == '1'   ? pii_form(f, at, "1-200-200-0000")
                 : c != '(' ? pii_form(f, at, "200 200 0000")
                            : pii_form(f, at, "(200) 200 0000");

    if (end == 0) {
        end = pii_form(f, at, "(200)200 0000");
    }
    return end > 0 && !pii_goes_on(f, end, "-.") && find_hit(f, at, end, "phone");
}

/* "030 / 1325 393", "089-123456" */
static bool phone_trunk(struct find *f, size_t at)
{
    size_t area = f->text.p[at] == '0' ? find_run(f, at, FIND_DIGIT, 7) : 0, i = at + area, n, m;
    int joint;

    if (area < 3 || area > 6 || f->text.p[at + 1] == '0') {
        return false;
    }
    i += find_peek(f, i) == ' ';
    joint = find_peek(f, i);
    if (joint != '/' && joint != '-') {
        return false;
    }
    i++;
    i += find_peek(f, i) == ' ';
    n = find_run(f, i, FIND_DIGIT, 10);
    i += n;
    if (n == 3 || n == 4) { /* Two groups. */
        m = find_peek(f, i) == ' ' ? find_run(f, i + 1, FIND_DIGIT, 6) : 0;
        n = m >= 2 && m <= 5 ? n + m : 0;
        i += m + 1;
    }
    return n >= 5 && n <= 9 && !pii_goes_on(f, i, "-.") && find_hit(f, at, i, "phone");
}

/* "4155550142", "020 7946 0958": any number may look so, so it must be called one. */
static bool phone_named(struct find *f, size_t at)
{
    static const char *const words[] = {
        "phone",   "telephone", "telefon", "tel ",  "tel.",    "tel:",   "mobil",    "fax",
        "call me", "call us",   "text me", "cell:", "cell is", "handy:", "whatsapp", NULL};
    size_t end = pii_form(f, at, "2002000000");
    bool open = f->text.p[at] == '(';
    int joint = 0; /* One kind only: a date and its hour are no number. */

    if (find_peek(f, at + open) == '0') {
        for (size_t i = at + open, n = 1; n <= 12 && find_is(f, i, FIND_DIGIT); n++) {
            size_t gap = ++i;
            int c;
            end = n >= 10 && !find_is(f, i, FIND_DIGIT) ? i : end;
            if (open && n <= 5 && find_peek(f, i) == ')') {
                open = false;
                gap = ++i;
            }
            c = pii_peek(f, &gap);
            joint = joint == 0 && find_among(c, " -") ? c : joint;
            i = joint != 0 && c == joint ? gap + 1 : i;
        }
    }
    return end > 0 && !open && !pii_goes_on(f, end, "-.") &&
           pii_is_called(f, at, NAMED_BACK, words) && find_hit(f, at, end, "phone");
}

static bool pii_phone(struct find *f, size_t at)
{
    return !pii_is_part(f, at, "-.+") &&
           (phone_abroad(f, at) || phone_us(f, at) || phone_trunk(f, at) || phone_named(f, at));
}

/* --- addresses of machines --- */

/* "Version 1.2.3.4", "section 10.2.3.4" */
static bool ipv4_is_version(const struct find *f, size_t at)
{
    static const char *const words[] = {"version", "release", "section", NULL};

    return pii_is_called(f, at, 24, words);
}

static bool pii_ipv4(struct find *f, size_t at)
{
    size_t i = at;

    if (pii_is_part(f, at, ".")) {
        return false;
    }
    for (int part = 0; part < 4; part++) {
        size_t n;
        if (part > 0 && find_peek(f, i++) != '.') {
            return false;
        }
        n = find_run(f, i, FIND_DIGIT, 4);
        if (n == 0 || n > 3 || pii_number(f->text.p + i, n) > 255) {
            return false;
        }
        i += n;
    }
    return !pii_goes_on(f, i, ".") && !ipv4_is_version(f, at) && find_hit(f, at, i, "ipv4");
}

/* The length of its first group of digits rules out most forms. */
static bool pii_digits(struct find *f, size_t at, unsigned entities)
{
    size_t n = find_run(f, at, FIND_DIGIT, 11);
    int first = find_peek(f, at), next = find_peek(f, at + n);

    if (n < 9 && next < 0xc2 && !find_among(next, " -./()")) {
        return false;
    }
    return ((entities & 1u << GUARD_CARD) != 0 && n >= 3 && first >= '2' && first <= '6' &&
            pii_card(f, at)) ||
           ((entities & 1u << GUARD_US_SSN) != 0 && (n == 3 || n == 9) && pii_ssn(f, at)) ||
           ((entities & 1u << GUARD_IPV4) != 0 && n <= 3 && next == '.' && pii_ipv4(f, at)) ||
           ((entities & 1u << GUARD_PHONE) != 0 &&
            (n == 3 || n == 10 || first == '0' || (n == 1 && next == '-')) && pii_phone(f, at));
}

bool find_pii(struct find *f, size_t at, unsigned entities)
{
    unsigned char c = (unsigned char)f->text.p[at];
    unsigned kind = find_class[c];
    bool wants_phone = (entities & 1u << GUARD_PHONE) != 0;

    if ((entities & 1u << GUARD_EMAIL) != 0 && c != '(' && pii_email(f, at)) {
        return true;
    }
    if (!find_begins(f, at)) {
        return false;
    }
    if ((kind & FIND_DIGIT) != 0) {
        return !pii_is_part(f, at, ".") && pii_digits(f, at, entities);
    }
    if ((kind & (FIND_UPPER | FIND_LOWER)) != 0) {
        return (entities & 1u << GUARD_IBAN) != 0 && pii_iban(f, at);
    }
    return (c == '+' || c == '(') && wants_phone && pii_phone(f, at);
}
