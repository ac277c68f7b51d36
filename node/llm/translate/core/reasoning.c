/* Prepares the signed reasoning of earlier turns for the provider that a request goes to. */
#include "node/llm/translate/core/format.h"

#define CALL_PREFIX      "call:"
#define TURN_WRAPPED_MAX 256 /* Each costs a search of its turn. Gemini signs one call per turn. */

struct slice reasoning_wrap_call(struct arena *a, struct slice id, struct slice signature)
{
    return slice_str(arena_printf(a, CALL_PREFIX "%.*s:%.*s", SLICE_FMT(id), SLICE_FMT(signature)));
}

bool reasoning_is_wrapped(const struct conv_part *p)
{
    return p->kind == CONV_THINKING && p->vendor == CONV_VENDOR_GOOGLE &&
           slice_starts(p->signature, SLICE(CALL_PREFIX));
}

/* An ID may contain colons, but a signature is base64. */
static void reasoning_unwrap_call(struct conv_turn *t, struct conv_part *carrier)
{
    struct slice rest = slice_of(carrier->signature.p + strlen(CALL_PREFIX),
                                 carrier->signature.n - strlen(CALL_PREFIX));
    size_t end = rest.n;

    while (end > 0 && rest.p[end - 1] != ':') {
        end--;
    }
    for (struct conv_part *p = t->parts; p != NULL && end > 0; p = p->next) {
        if (p->kind == CONV_CALL && slice_eq(p->id, slice_of(rest.p, end - 1))) {
            p->signature = slice_of(rest.p + end, rest.n - end);
            p->vendor = carrier->vendor;
            carrier->signature = SLICE("");
            return;
        }
    }
}

void conv_restore_signatures(struct conv *c)
{
    for (struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        unsigned n = 0;
        for (struct conv_part *p = t->parts; p != NULL && n < TURN_WRAPPED_MAX; p = p->next) {
            if (reasoning_is_wrapped(p)) {
                reasoning_unwrap_call(t, p);
                n++;
            }
        }
    }
}

void conv_filter_reasoning(struct conv *c, enum conv_vendor vendor)
{
    for (struct conv_turn *t = c->turns; t != NULL; t = t->next) {
        struct conv_part **at = &t->parts;
        while (*at != NULL) {
            struct conv_part *p = *at;
            /* A guardrail voids the signature of reasoning that it has changed. */
            if ((p->vendor != vendor && p->signature.n > 0) ||
                slice_starts(p->signature, SLICE("quorate-redacted"))) {
                if (p->kind == CONV_THINKING) {
                    conv_ignore(c, "signed_reasoning");
                }
                p->signature = SLICE("");
            }
            if (p->kind == CONV_THINKING && p->signature.n == 0) {
                *at = p->next;
            } else {
                at = &p->next;
            }
        }
        t->last = at;
    }
}
