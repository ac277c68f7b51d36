#include "node/llm/translate/gemini/gemini.h"

#include "base/crypto.h"

const struct format format_gemini = {.read = gemini_read,
                                     .write = gemini_write,
                                     .hear = gemini_hear,
                                     .hear_whole = gemini_hear_whole,
                                     .tell = gemini_tell,
                                     .tell_whole = gemini_tell_whole,
                                     .keeps = true, /* A call goes on when it is whole. */
                                     .counts = true};

yyjson_val *gemini_get(yyjson_val *obj, const char *name)
{
    yyjson_val *v = yyjson_obj_get(obj, name);
    char other[64];
    size_t n = 0;

    for (const char *p = name; v == NULL && *p != 0 && n + 2 < sizeof other; p++) {
        bool upper = *p >= 'A' && *p <= 'Z';
        if (upper) {
            other[n++] = '_';
        }
        other[n++] = (char)(upper ? *p - 'A' + 'a' : *p);
    }
    return v != NULL ? v : yyjson_obj_getn(obj, other, n);
}

struct slice gemini_base64(struct arena *a, struct slice text)
{
    char *copy;

    if (slice_find(text, '-') == text.n && slice_find(text, '_') == text.n) {
        return text;
    }
    copy = arena_strdup(a, text);
    for (size_t i = 0; i < text.n; i++) {
        copy[i] = copy[i] == '-' ? '+' : copy[i] == '_' ? '/' : copy[i];
    }
    return slice_of(copy, text.n);
}

/* --- signatures --- */

#define SIGN_BYTES_MAX (4u << 20)
#define SIGN_MARK      "cXVvcmF0ZS" /* How "quorate-" begins in base64. */

static const char *const gemini_makers[] = {[CONV_MAKER_NONE] = "quorate-other",
                                            [CONV_MAKER_OPENAI] = "quorate-openai",
                                            [CONV_MAKER_ANTHROPIC] = "quorate-anthropic",
                                            [CONV_MAKER_GOOGLE] = "quorate-google"};

struct slice gemini_sign(struct arena *a, enum conv_maker maker, bool hidden, struct slice sign)
{
    struct buf b;
    char *all;

    if (maker == CONV_MAKER_GOOGLE && !hidden) {
        return sign;
    }
    all = arena_join(a,
                     slice_str(arena_join(a, slice_str(gemini_makers[maker]),
                                          hidden ? SLICE(".hidden:") : SLICE(":"))),
                     sign);
    buf_init(&b, SIGN_BYTES_MAX);
    base64_encode(slice_str(all), &b);
    sign = arena_slice(a, buf_slice(&b));
    buf_deinit(&b);
    return sign;
}

enum conv_maker gemini_sign_of(struct arena *a, struct slice *sign, bool *ret_hidden)
{
    enum conv_maker maker = CONV_MAKER_GOOGLE;
    struct slice all;
    struct buf b;
    size_t colon;

    *ret_hidden = false;
    if (!slice_starts(*sign, SLICE(SIGN_MARK))) {
        return maker;
    }
    buf_init(&b, SIGN_BYTES_MAX);
    if (base64_decode(gemini_base64(a, *sign), &b) == 0) {
        all = arena_slice(a, buf_slice(&b));
        colon = slice_find(all, ':');
        for (int m = CONV_MAKER_NONE; m <= CONV_MAKER_GOOGLE && colon < all.n; m++) {
            struct slice name = slice_str(gemini_makers[m]);
            if (slice_starts(slice_of(all.p, colon), name)) {
                *ret_hidden = colon > name.n;
                *sign = slice_of(all.p + colon + 1, all.n - colon - 1);
                maker = (enum conv_maker)m;
                break;
            }
        }
    }
    buf_deinit(&b);
    return maker;
}
