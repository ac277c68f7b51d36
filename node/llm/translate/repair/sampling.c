#include "node/llm/translate/repair/sampling.h"

#include <ctype.h>

static const struct {
    const char *snake, *camel;
} sampling_names[SAMPLING_N_] = {
    [SAMPLING_TEMPERATURE] = {"temperature", "temperature"},
    [SAMPLING_TOP_P] = {"top_p", "topP"},
    [SAMPLING_TOP_K] = {"top_k", "topK"},
    [SAMPLING_FREQUENCY_PENALTY] = {"frequency_penalty", "frequencyPenalty"},
    [SAMPLING_PRESENCE_PENALTY] = {"presence_penalty", "presencePenalty"},
    [SAMPLING_SEED] = {"seed", "seed"},
    [SAMPLING_MIN_P] = {"min_p", "minP"},
    [SAMPLING_TOP_A] = {"top_a", "topA"},
    [SAMPLING_TYPICAL_P] = {"typical_p", "typicalP"},
    [SAMPLING_REPETITION_PENALTY] = {"repetition_penalty", "repetitionPenalty"},
};

const char *sampling_name(enum dialect d, enum sampling_setting s)
{
    return d == DIALECT_GEMINI ? sampling_names[s].camel : sampling_names[s].snake;
}

const char *sampling_path(struct arena *a, enum dialect d, enum sampling_setting s)
{
    if (d == DIALECT_GEMINI) {
        return arena_printf(a, "generationConfig.%s", sampling_names[s].camel);
    }
    if (d != DIALECT_BEDROCK) {
        return sampling_names[s].snake;
    }
    return arena_printf(a, "%s.%s",
                        s <= SAMPLING_TOP_P ? "inferenceConfig" : "additionalModelRequestFields",
                        sampling_names[s].camel);
}

/* A hyphen counts, because models have names such as "doubao-seed-1-6". */
static bool sampling_is_in_word(char c)
{
    return isalnum((unsigned char)c) || c == '_' || c == '-';
}

/* An underscore in @name also matches a space, a hyphen or nothing. */
static bool sampling_is_at(struct slice text, size_t at, const char *name)
{
    for (; *name != 0; name++) {
        if (at == text.n) {
            return false;
        }
        if (*name == '_') {
            at += text.p[at] == '_' || text.p[at] == ' ' || text.p[at] == '-';
        } else if (tolower((unsigned char)text.p[at++]) != *name) {
            return false;
        }
    }
    return at == text.n || !sampling_is_in_word(text.p[at]);
}

bool sampling_is_named(struct slice text, enum sampling_setting s)
{
    for (size_t at = 0; at < text.n; at++) {
        if ((at == 0 || !sampling_is_in_word(text.p[at - 1])) &&
            sampling_is_at(text, at, sampling_names[s].snake)) {
            return true;
        }
    }
    return false;
}
