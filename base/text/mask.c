/* A secret lies within a run of MASK_BYTES_MIN bytes without a space or a quote. Most messages and
 * names have no such run, which a search from the end of each window finds out by reading a few of
 * their bytes. Within a run, a secret starts a word, unless its checksum proves it. */
#include "base/text/mask.h"

#include <assert.h>
#include <ctype.h>
#include <stdatomic.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"

#define MASK_STARS         "***"
#define MASK_DIGEST_CHARS  12
#define MASK_JUDGED_BYTES  256 /* No more of a token is judged, so that the work stays linear. */
#define MASK_RANDOM_CHARS  12
#define MASK_RANDOM_SIGNS  6
#define MASK_NO_WORD_CHARS 32
#define MASK_LEARNED_MAX   8
/* The ends of an API key and of an admin token: 32 random characters and the checksum. */
#define MASK_TAIL_CHARS   38
#define MASK_CRC_CHARS    6
#define MASK_ISSUED_BYTES 95

/* The alphabets and needs of secret_kinds.def. mask_is_random() stands in for the last two. */
#define MASK_CAPITALS ""
#define MASK_ALNUM    ""
#define MASK_WORD     "_"
#define MASK_TOKEN    "_-"
#define MASK_DOTTED   "_-.~="
#define MASK_BASE64   "_-+/=."
enum {
    SECRET_ANY,
    SECRET_HEX,
    SECRET_MIXED,
    SECRET_EXACT = 4,
    SECRET_DIGIT = 8,
    SECRET_ALONE = 16
};

static const struct mask_kind {
    const char *marker, *punctuation;
    size_t min;
    unsigned needs;
} mask_kinds[] = {
#define PREFIX(marker, alphabet, min, needs) {marker, MASK_##alphabet, min, needs},
#define INFIX(lead, marker, alphabet, min, needs)
    /* clang-format off */
    /* A message may have cut these short, and a portal may choose a key of 16 characters. */
    PREFIX("qk-", TOKEN, 13, SECRET_ANY)
    PREFIX("qt-", TOKEN, 13, SECRET_ANY)
    PREFIX("sk-", TOKEN, 13, SECRET_ANY)
    PREFIX("qlogin-", DOTTED, 20, SECRET_ANY)
    PREFIX("qrefresh-", DOTTED, 20, SECRET_ANY)
    PREFIX("whsec_", BASE64, 20, SECRET_ANY)
#include "base/text/secret_kinds.def"
/* clang-format on */
#undef PREFIX
#undef INFIX
};

/* Chains the kinds by their first byte. Entries are positions plus one. */
static unsigned char mask_first[256], mask_next[ARRAY_LEN(mask_kinds)];
static_assert(ARRAY_LEN(mask_kinds) < 256, "a position fits a byte");
static bool mask_joins[256]; /* No word starts after such a byte. */

/* Only a hash is compared, so that the time of a search does not reveal the secret. */
static struct mask_learned {
    size_t n;
    unsigned char hint;
    uint8_t hash[SHA256_BYTES];
} mask_learned[MASK_LEARNED_MAX];
static _Atomic size_t mask_n_learned;

struct mask_match {
    size_t from, shown, to; /* What precedes `shown` is public. */
    bool may_be_weak;       /* A digest would let a reader guess it. */
};

static __attribute__((constructor)) void mask_index(void)
{
    for (size_t i = ARRAY_LEN(mask_kinds); i > 0; i--) {
        unsigned char *first = &mask_first[(unsigned char)mask_kinds[i - 1].marker[0]];

        mask_next[i - 1] = *first;
        *first = (unsigned char)i;
    }
    for (int c = 0; c < 128; c++) {
        mask_joins[c] = isalnum(c) || c == '-' || c == '_';
    }
}

/* --- the forms --- */

static struct slice mask_from(struct slice s, size_t at)
{
    return slice_of(s.p + at, s.n - at);
}

static size_t mask_span(struct slice s, const char *punctuation, size_t max)
{
    size_t n = 0;

    while (
        n < s.n && n < max &&
        (isalnum((unsigned char)s.p[n]) || (s.p[n] != 0 && strchr(punctuation, s.p[n]) != NULL))) {
        n++;
    }
    return n;
}

/* Counts what is rare in a word but common in random text: changes between letters and digits,
 * changes of case other than those of camel case, and long runs of consonants. */
static size_t mask_count_signs(struct slice s)
{
    const unsigned char *p = (const unsigned char *)s.p;
    size_t signs = 0, consonants = 0, lower = 0;

    for (size_t i = 0; i < s.n; i++) {
        consonants = isalpha(p[i]) && strchr("aeiouy", tolower(p[i])) == NULL ? consonants + 1 : 0;
        signs += consonants >= 4;
        if (i > 0 && !isdigit(p[i]) != !isdigit(p[i - 1])) {
            signs += lower < 4; /* A number may follow a word. */
        } else if (lower > 0 && isupper(p[i])) {
            signs += i + 2 >= s.n || !islower(p[i + 1]) || !islower(p[i + 2]);
        } else {
            signs += i > 1 && islower(p[i]) && isupper(p[i - 1]) && isupper(p[i - 2]);
        }
        lower = islower(p[i]) ? lower + 1 : 0;
    }
    return signs;
}

/* Judges the segments between punctuation. Those that are short or have few signs do not count. */
static bool mask_is_random(struct slice s, size_t signs_min)
{
    size_t chars = 0, signs = 0;

    for (size_t at = 0, n, own; at < s.n; at += n + 1) {
        n = mask_span(mask_from(s, at), "", s.n);
        own = n >= MASK_NO_WORD_CHARS ? n : mask_count_signs(slice_of(s.p + at, n));
        if (n >= 4 && 8 * own >= n) {
            chars += n;
            signs += own;
        }
    }
    return chars >= MASK_RANDOM_CHARS && signs >= signs_min;
}

static bool mask_meets(struct slice body, unsigned needs)
{
    bool has_upper = false, has_lower = false, is_hex = true;

    for (size_t i = 0; i < body.n; i++) {
        has_upper = has_upper || isupper((unsigned char)body.p[i]);
        has_lower = has_lower || islower((unsigned char)body.p[i]);
        is_hex = is_hex && isxdigit((unsigned char)body.p[i]);
    }
    return ((needs & SECRET_HEX) == 0 || is_hex) &&
           ((needs & SECRET_MIXED) == 0 || (has_upper && has_lower));
}

/* Returns the length of the token that follows a marker, or 0 if it is none of this kind. */
static size_t mask_body(struct slice s, const struct mask_kind *k)
{
    const bool is_exact = (k->needs & SECRET_EXACT) != 0; /* Its length is evidence too. */
    size_t n = mask_span(s, k->punctuation, MASK_JUDGED_BYTES);

    if (n < k->min || (is_exact && n != k->min) ||
        (s.p[n - 1] == '-' && slice_starts(mask_from(s, n), SLICE(MASK_STARS))) ||
        !mask_meets(slice_of(s.p, n), k->needs) ||
        !mask_is_random(slice_of(s.p, n), is_exact ? 1 : MASK_RANDOM_SIGNS)) {
        return 0;
    }
    for (n = mask_span(s, k->punctuation, s.n); s.p[n - 1] == '.';) { /* A sentence ends. */
        n--;
    }
    return n;
}

/* Returns the length of the API key or admin token at the start of @s, or 0. */
static size_t mask_issued(struct slice s)
{
    const bool is_key = slice_starts(s, SLICE("qk-"));
    char crc[MASK_CRC_CHARS + 1];
    size_t n;

    if (!is_key && !slice_starts(s, SLICE("qt-"))) {
        return 0;
    }
    n = is_key ? mask_span(s, "_-.", MASK_ISSUED_BYTES) : mask_span(s, "-", 3 + MASK_TAIL_CHARS);
    for (size_t tail = is_key ? 5 : 3; tail + MASK_TAIL_CHARS <= n; tail++) {
        if (s.p[tail - 1] == '-' &&
            mask_span(mask_from(s, tail), "", MASK_TAIL_CHARS) == MASK_TAIL_CHARS) {
            const size_t head = tail + MASK_TAIL_CHARS - MASK_CRC_CHARS;

            base62_u32(crypto_crc32(slice_of(s.p, head)), crc);
            if (memcmp(crc, s.p + head, MASK_CRC_CHARS) == 0) {
                return head + MASK_CRC_CHARS;
            }
        }
    }
    return 0;
}

/* The signature may have been cut off. */
static size_t mask_jwt(struct slice s)
{
    const size_t header = slice_starts(s, SLICE("eyJ")) ? mask_span(s, MASK_TOKEN, s.n) : 0;
    size_t n = header;

    while (n > 10 && n + 1 < s.n && s.p[n] == '.' &&
           (mask_joins[(unsigned char)s.p[n + 1]] || s.p[n + 1] == '.')) {
        n += 1 + mask_span(mask_from(s, n + 1), MASK_TOKEN, s.n);
    }
    return n >= header + MASK_BYTES_MIN / 2 ? n : 0;
}

static unsigned char mask_hint(const char *p)
{
    return (unsigned char)(p[0] + 3 * p[1] + 5 * p[2] + 7 * p[3]);
}

static size_t mask_known(struct slice s)
{
    const size_t n = atomic_load(&mask_n_learned);
    uint8_t hash[SHA256_BYTES];

    for (const struct mask_learned *l = mask_learned; l < mask_learned + n; l++) {
        if (l->n <= s.n && l->hint == mask_hint(s.p)) {
            crypto_sha256(slice_of(s.p, l->n), hash);
            if (crypto_equal(hash, l->hash, sizeof hash)) {
                return l->n;
            }
        }
    }
    return 0;
}

/* --- searching --- */

static bool mask_found(struct mask_match *ret, size_t at, size_t shown, size_t n)
{
    *ret = (struct mask_match){at, at + shown, at + n, shown == 0};
    return true;
}

static bool mask_at_word(struct slice text, size_t at, bool needs_proof, struct mask_match *ret)
{
    static const struct mask_kind bearer = {"", MASK_BASE64 "~", MASK_BYTES_MIN, SECRET_ANY};
    const struct slice s = mask_from(text, at);
    size_t n;

    if ((n = mask_known(s)) > 0) {
        return mask_found(ret, at, 0, n);
    }
    if (needs_proof) {
        return false;
    }
    if (s.p[0] == 'e' && (n = mask_jwt(s)) > 0) {
        return mask_found(ret, at, strlen("eyJ"), n);
    }
    for (size_t i = mask_first[(unsigned char)s.p[0]]; i > 0; i = mask_next[i - 1]) {
        const struct mask_kind *k = &mask_kinds[i - 1];

        if (k->marker[1] == s.p[1] && slice_starts(s, slice_str(k->marker)) &&
            (n = mask_body(mask_from(s, strlen(k->marker)), k)) > 0) {
            return mask_found(ret, at, strlen(k->marker), strlen(k->marker) + n);
        }
    }
    return at >= 7 && text.p[at - 1] == ' ' &&
           slice_ieq(slice_of(text.p + at - 7, 6), SLICE("bearer")) &&
           (n = mask_body(s, &bearer)) > 0 && mask_found(ret, at, 0, n);
}

static bool mask_ends_run(char c)
{
    return (unsigned char)c <= ' ' || c == '"';
}

/* Returns where the first long run from @at on begins, or text.n. */
static size_t mask_next_run(struct slice text, size_t at)
{
    while (at + MASK_BYTES_MIN <= text.n) {
        size_t i = at + MASK_BYTES_MIN;

        while (i > at && !mask_ends_run(text.p[i - 1])) {
            i--;
        }
        if (i == at) {
            return at;
        }
        at = i;
    }
    return text.n;
}

static bool mask_search(struct slice text, size_t at, bool needs_proof, struct mask_match *ret)
{
    while ((at = mask_next_run(text, at)) < text.n) {
        bool is_start = true;

        for (; at + MASK_BYTES_MIN <= text.n && !mask_ends_run(text.p[at]); at++) {
            const size_t n = text.p[at] == 'q' ? mask_issued(mask_from(text, at)) : 0;

            if (n > 0) {
                return mask_found(ret, at, n - MASK_TAIL_CHARS, n);
            }
            if (is_start && mask_at_word(text, at, needs_proof, ret)) {
                return true;
            }
            is_start = !mask_joins[(unsigned char)text.p[at]] || (is_start && text.p[at] == '-');
        }
    }
    return false;
}

/* Decodes printable characters in place, also those that were encoded repeatedly. */
static size_t mask_decode(char *p, size_t n)
{
    size_t used = 0;
    unsigned char c;

    for (size_t i = 0; i < n; i++) {
        p[used++] = p[i];
        if (used >= 3 && p[used - 3] == '%' && hex_decode(slice_of(p + used - 2, 2), &c, 1) == 0 &&
            c >= ' ' && c <= '~') {
            used -= 2;
            p[used - 1] = (char)c;
        }
    }
    return used;
}

static bool mask_has_encoded(struct slice text, bool needs_proof)
{
    struct mask_match m;
    char *copy;
    bool has;

    if (memchr(text.p, '%', text.n) == NULL) {
        return false;
    }
    copy = mem_dup(text.p, text.n);
    has = mask_search(slice_of(copy, mask_decode(copy, text.n)), 0, needs_proof, &m);
    mem_free_secret(copy, text.n);
    return has;
}

bool mask_has_secret(struct slice text)
{
    struct mask_match m;

    return text.n >= MASK_BYTES_MIN &&
           (mask_search(text, 0, false, &m) || mask_has_encoded(text, false));
}

bool mask_has_proven(struct slice text)
{
    struct mask_match m;

    return text.n >= MASK_BYTES_MIN &&
           (mask_search(text, 0, true, &m) || mask_has_encoded(text, true));
}

struct slice mask_find(struct slice text)
{
    struct mask_match m;

    return mask_search(text, 0, false, &m) ? slice_of(text.p + m.from, m.to - m.from) : SLICE("");
}

struct slice mask_key_id(struct slice text)
{
    return slice_starts(text, SLICE("qk-")) && mask_issued(text) == text.n
               ? slice_of(text.p + 3, text.n - 4 - MASK_TAIL_CHARS)
               : SLICE("");
}

/* --- masking --- */

/* Returns the new length, and wipes the rest. */
static size_t mask_bytes(char *p, size_t size)
{
    const size_t n = mask_has_encoded(slice_of(p, size), false) ? mask_decode(p, size) : size;
    size_t at = 0, used = 0;
    struct mask_match m;

    for (; mask_search(slice_of(p, n), at, false, &m); at = m.to) {
        char stand_in[sizeof MASK_STARS + MASK_DIGEST_CHARS] = MASK_STARS;
        uint8_t hash[SHA256_BYTES];
        size_t length;

        if (!m.may_be_weak) {
            crypto_sha256(slice_of(p + m.from, m.to - m.from), hash);
            hex_encode(hash, MASK_DIGEST_CHARS / 2, stand_in + strlen(MASK_STARS));
        }
        length = strnlen(stand_in, m.to - m.shown);
        memmove(p + used, p + at, m.shown - at);
        used += m.shown - at;
        memcpy(p + used, stand_in, length);
        used += length;
    }
    memmove(p + used, p + at, n - at);
    used += n - at;
    mem_wipe(p + used, size - used);
    return used;
}

struct slice mask_copy(struct slice text, struct arena *a)
{
    char *copy;

    if (!mask_has_secret(text)) {
        return text;
    }
    copy = arena_strdup(a, text);
    return slice_of(copy, mask_bytes(copy, text.n));
}

void mask_in_place(char *text)
{
    const struct slice all = slice_str(text);

    if (mask_has_secret(all)) {
        (void)mask_bytes(text, all.n);
    }
}

void mask_learn(struct slice secret)
{
    const size_t n = atomic_load(&mask_n_learned);

    if (secret.n >= MASK_BYTES_MIN && n < MASK_LEARNED_MAX && mask_known(secret) != secret.n) {
        mask_learned[n] = (struct mask_learned){.n = secret.n, .hint = mask_hint(secret.p)};
        crypto_sha256(secret, mask_learned[n].hash);
        atomic_store(&mask_n_learned, n + 1);
    }
}
