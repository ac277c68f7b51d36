/* The Responses format's function table, and helpers for its readers and writers. */
#include "base/check.h"
#include "node/llm/translate/responses/responses.h"

const struct format format_responses = {.read = responses_read,
                                        .write = responses_write,
                                        .decode = responses_decode,
                                        .decode_document = responses_decode_document,
                                        .encode = responses_encode,
                                        .encode_document = responses_encode_document,
                                        .needs_whole_parts = true};

static const char *const responses_phases[] = {[CONV_PHASE_COMMENTARY] = "commentary",
                                               [CONV_PHASE_FINAL] = "final_answer"};

enum conv_phase responses_phase_of(struct slice name)
{
    for (int phase = CONV_PHASE_COMMENTARY; phase <= CONV_PHASE_FINAL; phase++) {
        if (slice_eq(name, slice_str(responses_phases[phase]))) {
            return (enum conv_phase)phase;
        }
    }
    return CONV_PHASE_NONE;
}

void responses_write_phase(struct jsonw *w, enum conv_phase phase)
{
    if (phase != CONV_PHASE_NONE) {
        jsonw_kstr(w, "phase", responses_phases[phase]);
    }
}

static const char *const responses_vendors[] = {[CONV_VENDOR_NONE] = "other",
                                                [CONV_VENDOR_OPENAI] = "openai",
                                                [CONV_VENDOR_ANTHROPIC] = "anthropic",
                                                [CONV_VENDOR_GOOGLE] = "google"};
static const char *const responses_signatures[] = {[RESPONSES_SIGNATURE] = "",
                                                   [RESPONSES_SIGNATURE_REDACTED] = "-hidden",
                                                   [RESPONSES_SIGNATURE_CALL] = "-call"};

struct slice responses_signature(struct arena *a, enum conv_vendor vendor,
                                 enum responses_signature kind, struct slice signature)
{
    char head[48];

    if (vendor == CONV_VENDOR_OPENAI && kind != RESPONSES_SIGNATURE_CALL) {
        return signature;
    }
    (void)snprintf(head, sizeof head, "quorate-%s%s:", responses_vendors[vendor],
                   responses_signatures[kind]);
    return slice_str(arena_join(a, slice_str(head), signature));
}

enum conv_vendor responses_signature_of(struct slice *signature, enum responses_signature *ret_kind)
{
    size_t colon = slice_find(*signature, ':');
    char head[48];

    *ret_kind = RESPONSES_SIGNATURE;
    for (size_t m = 0; m < ARRAY_LEN(responses_vendors) && colon < signature->n; m++) {
        for (size_t k = 0; k < ARRAY_LEN(responses_signatures); k++) {
            (void)snprintf(head, sizeof head, "quorate-%s%s", responses_vendors[m],
                           responses_signatures[k]);
            if (slice_eq(slice_of(signature->p, colon), slice_str(head))) {
                *signature = slice_of(signature->p + colon + 1, signature->n - colon - 1);
                *ret_kind = (enum responses_signature)k;
                return (enum conv_vendor)m;
            }
        }
    }
    return CONV_VENDOR_OPENAI; /* OpenAI's signatures are base64, so they have no colon. */
}
