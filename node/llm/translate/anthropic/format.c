/* The Messages format's function table, and helpers for its readers and writers. */
#include "node/llm/translate/anthropic/anthropic.h"

const struct format format_anthropic = {.read = anthropic_read,
                                        .write = anthropic_write,
                                        .decode = anthropic_decode,
                                        .decode_document = anthropic_decode_document,
                                        .encode = anthropic_encode,
                                        .encode_document = anthropic_encode_document,
                                        .cites = true};

static const char *const anthropic_vendors[] = {[CONV_VENDOR_NONE] = "quorate-other:",
                                                [CONV_VENDOR_OPENAI] = "quorate-openai:",
                                                [CONV_VENDOR_ANTHROPIC] = "",
                                                [CONV_VENDOR_GOOGLE] = "quorate-google:"};

struct slice anthropic_signature(struct arena *a, enum conv_vendor vendor, struct slice signature)
{
    return vendor == CONV_VENDOR_ANTHROPIC
               ? signature
               : slice_str(arena_join(a, slice_str(anthropic_vendors[vendor]), signature));
}

enum conv_vendor anthropic_signature_of(struct slice *signature)
{
    for (int m = CONV_VENDOR_NONE; m <= CONV_VENDOR_GOOGLE; m++) {
        struct slice name = slice_str(anthropic_vendors[m]);
        if (name.n > 0 && slice_starts(*signature, name)) {
            *signature = slice_of(signature->p + name.n, signature->n - name.n);
            return (enum conv_vendor)m;
        }
    }
    return CONV_VENDOR_ANTHROPIC; /* Anthropic's signatures are base64, so they have no colon. */
}

/* Returns 407 for "us.anthropic.claude-opus-4-7-20260416-v1:0", 500 for "claude-opus-5", and 0 if
 * there is no version. */
static int anthropic_version(struct slice name)
{
    size_t at = slice_search(name, SLICE("claude-"));
    int parts[2] = {0, 0}, n = 0;

    for (size_t i = at; i < name.n && n < 2; i++) {
        size_t end = i;
        while (end < name.n && name.p[end] >= '0' && name.p[end] <= '9') {
            end++;
        }
        if (end == i) {
            if (n == 1 && name.p[i] != '-' && name.p[i] != '.') {
                break; /* There is no minor version, as in claude-3-opus. */
            }
            continue;
        }
        if (end - i > 2) {
            break; /* This number is a date. */
        }
        parts[n] = name.p[i] - '0';
        parts[n] = end - i == 2 ? parts[n] * 10 + name.p[i + 1] - '0' : parts[n];
        n++;
        i = end;
    }
    return parts[0] * 100 + parts[1];
}

struct anthropic_model anthropic_model_of(struct slice name)
{
    int v = anthropic_version(name);
    bool opus = slice_search(name, SLICE("opus")) < name.n;

    if (v == 0) { /* This is another vendor's model behind the Messages API. */
        return (struct anthropic_model){.thinks = true, .samples = true};
    }
    return (struct anthropic_model){.adaptive = v >= 406,
                                    .thinks = v >= 307 && v < 406,
                                    .samples = v < 500 && !(opus && v >= 407),
                                    .structured_output = v >= 405};
}
