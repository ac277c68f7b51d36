#include "base/check.h"
#include "node/llm/translate/responses/responses.h"

const struct format format_responses = {.read = responses_read,
                                        .write = responses_write,
                                        .hear = responses_hear,
                                        .hear_whole = responses_hear_whole,
                                        .tell = responses_tell,
                                        .tell_whole = responses_tell_whole,
                                        .keeps = true};

static const char *const responses_makers[] = {[CONV_MAKER_NONE] = "other",
                                               [CONV_MAKER_OPENAI] = "openai",
                                               [CONV_MAKER_ANTHROPIC] = "anthropic",
                                               [CONV_MAKER_GOOGLE] = "google"};
static const char *const responses_signs[] = {
    [RESPONSES_SIGN] = "", [RESPONSES_SIGN_HIDDEN] = "-hidden", [RESPONSES_SIGN_CALL] = "-call"};

struct slice responses_sign(struct arena *a, enum conv_maker maker, enum responses_sign kind,
                            struct slice sign)
{
    char head[48];

    if (maker == CONV_MAKER_OPENAI && kind != RESPONSES_SIGN_CALL) {
        return sign;
    }
    (void)snprintf(head, sizeof head, "quorate-%s%s:", responses_makers[maker],
                   responses_signs[kind]);
    return slice_str(arena_join(a, slice_str(head), sign));
}

enum conv_maker responses_sign_of(struct slice *sign, enum responses_sign *ret_kind)
{
    size_t colon = slice_find(*sign, ':');
    char head[48];

    *ret_kind = RESPONSES_SIGN;
    for (size_t m = 0; m < ARRAY_LEN(responses_makers) && colon < sign->n; m++) {
        for (size_t k = 0; k < ARRAY_LEN(responses_signs); k++) {
            (void)snprintf(head, sizeof head, "quorate-%s%s", responses_makers[m],
                           responses_signs[k]);
            if (slice_eq(slice_of(sign->p, colon), slice_str(head))) {
                *sign = slice_of(sign->p + colon + 1, sign->n - colon - 1);
                *ret_kind = (enum responses_sign)k;
                return (enum conv_maker)m;
            }
        }
    }
    return CONV_MAKER_OPENAI; /* Base64, which has no colon. */
}
