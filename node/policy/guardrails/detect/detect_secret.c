/* Detects secrets that identify themselves: vendors' tokens, JWTs and private keys. */
#include <assert.h>
#include <ctype.h>
#include <string.h>

#include "base/check.h"
#include "node/policy/guardrails/detect/detect.h"
#include "node/policy/guardrails/detect/password.h"

/* What the body of a token must have besides its length, to rule out identifiers and data. */
enum {
    SECRET_ANY = 0,
    SECRET_DIGIT = 1,
    SECRET_HEX = 2,
    SECRET_MIXED = 4, /* Capital and small letters. */
    SECRET_EXACT = 8, /* Exactly `min` characters. */
    SECRET_ALONE = 16 /* No '+' or '/' next to it, as it would have inside base64. */
};

struct secret_kind {
    const char *marker;
    unsigned char lead; /* How many characters of the token precede the marker. */
    unsigned char kinds, needs;
    const char *extra; /* Characters of the body besides `kinds`. */
    size_t min;
};

#define SECRET_CAPITALS                                    (DETECT_DIGIT | DETECT_UPPER), ""
#define SECRET_ALNUM                                       DETECT_ALNUM, ""
#define SECRET_WORD                                        DETECT_WORD, ""
#define SECRET_TOKEN                                       DETECT_TOKEN, ""
#define SECRET_DOTTED                                      DETECT_TOKEN, ".~="
#define SECRET_BASE64                                      DETECT_TOKEN, "+/=."
#define SECRET_ROW(lead, marker, kinds, extra, min, needs) {marker, lead, kinds, needs, extra, min},
#define SECRET_EXPAND(...)                                 SECRET_ROW(__VA_ARGS__)

static const struct secret_kind secret_prefixed[] = {
#define PREFIX(marker, alphabet, min, needs) SECRET_EXPAND(0, marker, SECRET_##alphabet, min, needs)
#define INFIX(lead, marker, alphabet, min, needs)
#include "base/text/secret_kinds.def"
#undef PREFIX
#undef INFIX
};
static const struct secret_kind secret_infixed[] = {
#define PREFIX(marker, alphabet, min, needs)
#define INFIX(lead, marker, alphabet, min, needs) \
    SECRET_EXPAND(lead, marker, SECRET_##alphabet, min, needs)
#include "base/text/secret_kinds.def"
#undef PREFIX
#undef INFIX
};

/* Chains the prefixed kinds by a hash of their first two bytes. Entries are positions plus one. */
static unsigned char secret_buckets[1024], secret_chain[ARRAY_LEN(secret_prefixed)];
static_assert(ARRAY_LEN(secret_prefixed) < 256, "a position fits a byte");

static size_t secret_bucket(const char *p)
{
    return ((unsigned char)p[0] * 37u + (unsigned char)p[1]) % ARRAY_LEN(secret_buckets);
}

static __attribute__((constructor)) void secret_index(void)
{
    for (size_t i = ARRAY_LEN(secret_prefixed); i > 0; i--) {
        unsigned char *first = &secret_buckets[secret_bucket(secret_prefixed[i - 1].marker)];
        secret_chain[i - 1] = *first;
        *first = (unsigned char)i;
    }
}

/* Returns the length of the body at @at, up to @max. */
static size_t secret_body(struct detector *f, size_t at, const struct secret_kind *k, size_t max)
{
    size_t n = 0;
    int c;

    do {
        n += detect_run_long(f, at + n, k->kinds, max - n);
    } while (n < max && (c = detect_peek(f, at + n)) > 0 && strchr(k->extra, c) != NULL &&
             ++n < max);
    return n;
}

static bool secret_body_fits(struct slice body, unsigned needs)
{
    unsigned has = 0;

    for (size_t i = 0; i < body.n && (needs & (SECRET_DIGIT | SECRET_HEX | SECRET_MIXED)) != 0;
         i++) {
        if ((needs & SECRET_HEX) != 0 && !isxdigit((unsigned char)body.p[i])) {
            return false;
        }
        has |= detect_class[(unsigned char)body.p[i]];
    }
    return ((needs & SECRET_DIGIT) == 0 || (has & DETECT_DIGIT) != 0) &&
           ((needs & SECRET_MIXED) == 0 ||
            ((has & DETECT_UPPER) != 0 && (has & DETECT_LOWER) != 0));
}

/* A token is found by its run of characters without a dot. The end of a stream is examined even
 * without one, and must give the same result. */
static bool secret_has_run(const struct detector *f, size_t from, size_t to)
{
    size_t run = 0;

    for (size_t i = from; i < to && run < DETECT_SECRET_RUN; i++) {
        run = detect_one_of(f->text.p[i], ".=") ? 0 : run + 1;
    }
    return run == DETECT_SECRET_RUN;
}

static bool secret_is_kind(struct detector *f, size_t at, const struct secret_kind *k)
{
    bool exact = (k->needs & SECRET_EXACT) != 0, is_alone = (k->needs & SECRET_ALONE) != 0;
    size_t from = at + k->lead, n;

    if ((k->lead > 0 && secret_body(f, at, k, k->lead) < k->lead) ||
        !detect_literal(f, from, k->marker)) {
        return false;
    }
    from += strlen(k->marker);
    n = secret_body(f, from, k, exact ? k->min : DETECT_SECRET_HEAD);
    if (n < k->min || (exact && detect_is(f, from + n, DETECT_WORD)) ||
        (is_alone && at > 0 && detect_one_of(f->text.p[at - 1], "+/")) ||
        !secret_body_fits(slice_of(f->text.p + from, n), k->needs) ||
        !secret_has_run(f, at, from + n)) {
        return false;
    }
    if (!exact) {
        n += secret_body(f, from + n, k, DETECT_SECRET_MAX - n);
    }
    while (n > 0 && f->text.p[from + n - 1] == '.') { /* The end of a sentence. */
        n--;
    }
    return !(is_alone && detect_one_of(detect_peek(f, from + n), "+/=")) &&
           detect_match(f, at, from + n, "secret");
}

static bool secret_vendor_token(struct detector *f, size_t at)
{
    const char *p = f->text.p + at;

    if (detect_peek(f, at + 1) < 0) {
        return false;
    }
    for (size_t i = secret_buckets[secret_bucket(p)]; i > 0; i = secret_chain[i - 1]) {
        if (secret_is_kind(f, at, &secret_prefixed[i - 1])) {
            return true;
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(secret_infixed); i++) {
        const struct secret_kind *k = &secret_infixed[i];
        if ((at + k->lead >= f->text.n || p[k->lead] == k->marker[0]) && secret_is_kind(f, at, k)) {
            return true;
        }
    }
    return false;
}

static bool secret_jwt(struct detector *f, size_t at)
{
    bool is_inside = detect_follows(f, at, DETECT_DASH);
    size_t i = at;

    for (int part = 0; part < 3; part++) {
        size_t n;
        if (part > 0 && detect_peek(f, i++) != '.') {
            return false;
        }
        if (part < 2 && !detect_literal(f, i, "eyJ")) {
            return false;
        }
        n = detect_run_long(f, i, DETECT_TOKEN,
                            part == 0 && is_inside ? DETECT_SECRET_HEAD : DETECT_SECRET_MAX);
        if (n < 10) {
            return false;
        }
        i += n;
    }
    return secret_has_run(f, at, i) && detect_match(f, at, i, "secret");
}

/* --- private keys --- */

/* Skips whitespace, including line breaks that are escaped in JSON or code. */
static size_t pem_gap(struct detector *f, size_t i)
{
    for (;;) {
        int c = detect_peek(f, i);
        if (c == ' ' || c == '\n' || c == '\r' || c == '\t') {
            i++;
        } else if (c == '\\' && (detect_peek(f, i + 1) == 'n' || detect_peek(f, i + 1) == 'r')) {
            i += 2;
        } else {
            return i;
        }
    }
}

static size_t pem_line(struct detector *f, size_t i)
{
    size_t n = 0;

    do {
        n += detect_run_long(f, i + n, DETECT_ALNUM, DETECT_SECRET_MAX - n);
    } while (n < DETECT_SECRET_MAX && detect_one_of(detect_peek(f, i + n), "+/=") &&
             ++n < DETECT_SECRET_MAX);
    return n;
}

/* Matches "-----BEGIN RSA PRIVATE KEY-----", the key's lines, and the END line if present. */
static bool secret_pem(struct detector *f, size_t at)
{
    size_t i = at + 11, end, n;

    if (!detect_literal(f, at, "-----BEGIN ")) {
        return false;
    }
    while (!detect_literal(f, i, "PRIVATE KEY")) {
        n = detect_run(f, i, DETECT_UPPER, 16);
        if (n == 0 || detect_peek(f, i + n) != ' ' || i > at + 40) {
            return false;
        }
        i += n + 1;
    }
    i += 11;
    i += detect_literal(f, i, " BLOCK") ? 6 : 0;
    end = i + detect_run(f, i, DETECT_DASH, 5);
    for (i = pem_gap(f, end); i - at < DETECT_SECRET_MAX; i = pem_gap(f, i + n)) {
        n = pem_line(f, i);
        if (n == 0 || (n < 32 && !detect_literal(f, pem_gap(f, i + n), "-----END"))) {
            break;
        }
        end = i + n;
    }
    if (detect_literal(f, i, "-----END")) {
        for (end = i + 8;
             detect_is(f, end, DETECT_UPPER | DETECT_DASH) || detect_peek(f, end) == ' ';) {
            end++;
            if (end >= i + 13 && detect_literal(f, end - 5, "-----")) {
                break;
            }
        }
    }
    return detect_match(f, at, end, "secret");
}

bool detect_secret(struct detector *f, size_t at)
{
    char c = f->text.p[at];

    if (detect_one_of(c, ":=>")) {
        return password_after_operator(f, at);
    }
    if (c == '-') {
        return (at == 0 || f->text.p[at - 1] != '-') &&
               (secret_pem(f, at) || password_in_option(f, at));
    }
    return secret_vendor_token(f, at) || (c == 'e' && secret_jwt(f, at)) ||
           ((c | 0x20) == 'p' && password_after_word(f, at));
}
