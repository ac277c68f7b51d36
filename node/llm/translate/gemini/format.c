/* The Gemini format's function table, and helpers for its readers and writers. */
#include "node/llm/translate/gemini/gemini.h"

#include "base/crypto.h"

const struct format format_gemini = {.read = gemini_read,
                                     .write = gemini_write,
                                     .decode = gemini_decode,
                                     .decode_document = gemini_decode_document,
                                     .encode = gemini_encode,
                                     .encode_document = gemini_encode_document,
                                     .needs_whole_parts =
                                         true, /* Tool calls are sent only when complete. */
                                     .cites_by_byte = true};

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

#define SIGNATURE_BYTES_MAX (4u << 20)
#define SIGNATURE_MARK      "cXVvcmF0ZS" /* This is how "quorate-" begins in base64. */

static const char *const gemini_vendors[] = {[CONV_VENDOR_NONE] = "quorate-other",
                                             [CONV_VENDOR_OPENAI] = "quorate-openai",
                                             [CONV_VENDOR_ANTHROPIC] = "quorate-anthropic",
                                             [CONV_VENDOR_GOOGLE] = "quorate-google"};

struct slice gemini_signature(struct arena *a, enum conv_vendor vendor, bool redacted,
                              struct slice signature)
{
    struct buf b;
    char *all;

    if (vendor == CONV_VENDOR_GOOGLE && !redacted) {
        return signature;
    }
    all = arena_join(a,
                     slice_str(arena_join(a, slice_str(gemini_vendors[vendor]),
                                          redacted ? SLICE(".hidden:") : SLICE(":"))),
                     signature);
    buf_init(&b, SIGNATURE_BYTES_MAX);
    base64_encode(slice_str(all), &b);
    signature = arena_slice(a, buf_slice(&b));
    buf_deinit(&b);
    return signature;
}

enum conv_vendor gemini_signature_of(struct arena *a, struct slice *signature, bool *ret_hidden)
{
    enum conv_vendor vendor = CONV_VENDOR_GOOGLE;
    struct slice all;
    struct buf b;
    size_t colon;

    *ret_hidden = false;
    if (!slice_starts(*signature, SLICE(SIGNATURE_MARK))) {
        return vendor;
    }
    buf_init(&b, SIGNATURE_BYTES_MAX);
    if (base64_decode(gemini_base64(a, *signature), &b) == 0) {
        all = arena_slice(a, buf_slice(&b));
        colon = slice_find(all, ':');
        for (int m = CONV_VENDOR_NONE; m <= CONV_VENDOR_GOOGLE && colon < all.n; m++) {
            struct slice name = slice_str(gemini_vendors[m]);
            if (slice_starts(slice_of(all.p, colon), name)) {
                *ret_hidden = colon > name.n;
                *signature = slice_of(all.p + colon + 1, all.n - colon - 1);
                vendor = (enum conv_vendor)m;
                break;
            }
        }
    }
    buf_deinit(&b);
    return vendor;
}
