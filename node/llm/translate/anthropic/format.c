#include "node/llm/translate/anthropic/anthropic.h"

const struct format format_anthropic = {.read = anthropic_read,
                                        .write = anthropic_write,
                                        .hear = anthropic_hear,
                                        .hear_whole = anthropic_hear_whole,
                                        .tell = anthropic_tell,
                                        .tell_whole = anthropic_tell_whole,
                                        .cites = true};

static const char *const anthropic_makers[] = {[CONV_MAKER_NONE] = "quorate-other:",
                                               [CONV_MAKER_OPENAI] = "quorate-openai:",
                                               [CONV_MAKER_ANTHROPIC] = "",
                                               [CONV_MAKER_GOOGLE] = "quorate-google:"};

struct slice anthropic_sign(struct arena *a, enum conv_maker maker, struct slice sign)
{
    return maker == CONV_MAKER_ANTHROPIC
               ? sign
               : slice_str(arena_join(a, slice_str(anthropic_makers[maker]), sign));
}

enum conv_maker anthropic_sign_of(struct slice *sign)
{
    for (int m = CONV_MAKER_NONE; m <= CONV_MAKER_GOOGLE; m++) {
        struct slice name = slice_str(anthropic_makers[m]);
        if (name.n > 0 && slice_starts(*sign, name)) {
            *sign = slice_of(sign->p + name.n, sign->n - name.n);
            return (enum conv_maker)m;
        }
    }
    return CONV_MAKER_ANTHROPIC; /* Base64, which has no colon. */
}

/* "us.anthropic.claude-opus-4-7-20260416-v1:0" is 407, "claude-opus-5" 500; 0: unknown. */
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
                break; /* claude-3-opus */
            }
            continue;
        }
        if (end - i > 2) {
            break; /* A date. */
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

    if (v == 0) { /* Another maker's, behind the same form. */
        return (struct anthropic_model){.thinks = true, .samples = true};
    }
    return (struct anthropic_model){.adaptive = v >= 406,
                                    .thinks = v >= 307 && v < 406,
                                    .samples = v < 500 && !(opus && v >= 407),
                                    .forms = v >= 405};
}
