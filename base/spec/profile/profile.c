#include "base/spec/profile/profile.h"

#include <ctype.h>
#include <stddef.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/money.h"
#include "base/text/split.h"

#define PROFILE_DECIMALS   3
#define PROFILE_PATH_DEPTH 4
/* The gateway writes these fields itself, and reservations depend on some of them. */
#define PROFILE_TAKEN_FIELDS                                                                     \
    "model messages stream stream_options n max_tokens max_completion_tokens tools tool_choice " \
    "response_format service_tier temperature top_p top_k stop"

enum profile_type {
    PROFILE_BOOL,
    PROFILE_COUNT,
    PROFILE_DECIMAL,
    PROFILE_WORD,
    PROFILE_SET,
    PROFILE_DATE,
    PROFILE_TEXT,
    PROFILE_PATH,
    PROFILE_MEMBER
};

static const struct profile_setting {
    enum profile_type type;
    struct slice name;
    size_t at;
    const char *words;
} profile_settings[] = {
#define X(type, name, member, words, text) \
    {PROFILE_##type, {name, sizeof(name) - 1}, offsetof(struct model_profile, member), words},
#include "base/spec/profile/profile.def"
#undef X
};

/* Returns the position of @word among the space-separated @words, or -1. */
static int profile_position(const char *words, struct slice word)
{
    struct slice rest = slice_str(words);

    for (int i = 0; rest.n > 0; i++) {
        if (slice_eq(scan_word(&rest), word)) {
            return i;
        }
    }
    return -1;
}

/* "a,b" replaces the set, and "+a,-b" changes it. */
static bool profile_set_bits(const char *words, struct slice value, unsigned *set)
{
    if (!slice_starts(value, SLICE("+")) && !slice_starts(value, SLICE("-"))) {
        *set = 0;
    }
    while (value.n > 0) {
        const struct slice entry = split_next(&value, ',');
        const size_t sign = entry.n > 0 && (entry.p[0] == '+' || entry.p[0] == '-');
        int bit = profile_position(words, slice_of(entry.p + sign, entry.n - sign));
        if (bit < 0) {
            return false;
        }
        *set = entry.p[0] == '-' ? *set & ~(1u << bit) : *set | 1u << bit;
    }
    return true;
}

static bool profile_is_word(struct slice word)
{
    for (size_t i = 0; i < word.n; i++) {
        if (!isalnum((unsigned char)word.p[i]) && word.p[i] != '_' && word.p[i] != '-') {
            return false;
        }
    }
    return word.n > 0;
}

static bool profile_is_path(struct slice path)
{
    bool valid = path.n > 0 && !slice_ends(path, SLICE("."));

    for (int depth = 0; valid && path.n > 0; depth++) {
        const struct slice name = split_next(&path, '.');
        valid = depth < PROFILE_PATH_DEPTH && profile_is_word(name) &&
                (depth > 0 || profile_position(PROFILE_TAKEN_FIELDS, name) < 0);
    }
    return valid;
}

static bool profile_is_member(struct slice member)
{
    const struct slice path = split_next(&member, '=');

    return profile_is_path(path) && profile_is_word(member);
}

static bool profile_set(const struct profile_setting *s, struct slice value, void *to)
{
    char day[16];
    i128 number;
    int position;

    switch (s->type) {
    case PROFILE_BOOL:
        *(bool *)to = slice_eq(value, SLICE("true"));
        return *(bool *)to || slice_eq(value, SLICE("false"));
    case PROFILE_COUNT:
        return scan_i64(value, 0, INT32_MAX, to) == 0;
    case PROFILE_DECIMAL:
        if (amount_parse(value, PROFILE_DECIMALS, &number) != 0 || number < 0 ||
            number > INT32_MAX) {
            return false;
        }
        *(int64_t *)to = (int64_t)number;
        return true;
    case PROFILE_WORD:
        position = profile_position(s->words, value);
        *(unsigned *)to = position < 0 ? 0 : (unsigned)position;
        return position >= 0;
    case PROFILE_SET:
        return profile_set_bits(s->words, value, to);
    case PROFILE_DATE:
        return slice_copy_str(value, day, sizeof day) && civil_parse(day, to) == 0;
    case PROFILE_TEXT:
        *(struct slice *)to = value;
        return true;
    case PROFILE_PATH:
        *(struct slice *)to = value;
        return value.n == 0 || profile_is_path(value);
    case PROFILE_MEMBER:
        *(struct slice *)to = value;
        return value.n == 0 || profile_is_member(value);
    }
    return false;
}

bool profile_apply(struct model_profile *p, struct slice settings)
{
    while (settings.n > 0) {
        struct slice word = scan_word(&settings);
        struct slice name = slice_of(word.p, slice_find(word, '='));
        const struct profile_setting *s = profile_settings, *end = s + ARRAY_LEN(profile_settings);
        while (s < end && !slice_eq(s->name, name)) {
            s++;
        }
        if (s == end || name.n == word.n ||
            !profile_set(s, slice_of(word.p + name.n + 1, word.n - name.n - 1),
                         (char *)p + s->at)) {
            return false;
        }
    }
    return true;
}

/* --- showing a profile --- */

const char *profile_name(size_t i)
{
    return i < ARRAY_LEN(profile_settings) ? profile_settings[i].name.p : NULL;
}

static void profile_add_words(const char *words, unsigned set, struct buf *out)
{
    for (struct slice rest = slice_str(words); rest.n > 0; set >>= 1) {
        struct slice word = scan_word(&rest);
        if (set & 1) {
            buf_printf(out, "%.*s%s", SLICE_FMT(word), set > 1 ? "," : "");
        }
    }
}

void profile_add_value(const struct model_profile *p, size_t i, struct buf *out)
{
    const struct profile_setting *s = &profile_settings[i];
    const void *member = (const char *)p + s->at;
    char amount[AMOUNT_TEXT_BYTES], day[CIVIL_TEXT_BYTES];

    switch (s->type) {
    case PROFILE_BOOL:
        buf_add_str(out, *(const bool *)member ? "true" : "false");
        break;
    case PROFILE_COUNT:
    case PROFILE_DECIMAL:
        if (*(const int64_t *)member > 0) {
            buf_add_str(out, amount_text(*(const int64_t *)member,
                                         s->type == PROFILE_COUNT ? 0 : PROFILE_DECIMALS, amount));
        }
        break;
    case PROFILE_WORD:
        profile_add_words(s->words, 1u << *(const unsigned *)member, out);
        break;
    case PROFILE_SET:
        profile_add_words(s->words, *(const unsigned *)member, out);
        break;
    case PROFILE_DATE:
        if (*(const int64_t *)member > 0) {
            civil_text(*(const int64_t *)member, day);
            buf_add(out, day, sizeof "2026-01-15" - 1);
        }
        break;
    case PROFILE_TEXT:
    case PROFILE_PATH:
    case PROFILE_MEMBER:
        buf_add_slice(out, *(const struct slice *)member);
        break;
    }
}

bool profile_mentions(struct slice settings, const char *name)
{
    while (settings.n > 0) {
        struct slice word = scan_word(&settings);
        if (slice_eq(slice_of(word.p, slice_find(word, '=')), slice_str(name))) {
            return true;
        }
    }
    return false;
}
