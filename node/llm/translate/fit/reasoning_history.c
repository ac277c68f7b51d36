/* Decides what the provider gets back of earlier reasoning, and labels the phases of earlier
 * messages. */
#include "node/llm/translate/fit/fit_i.h"

/* A router passes `reasoning_details` on to the model's maker, which reads only its own. */
static bool history_router_reads(const struct model_profile *profile, const struct conv_part *p)
{
    static const enum conv_vendor vendors[] = {[PROFILE_OTHER] = CONV_VENDOR_NONE,
                                               [PROFILE_OPENAI] = CONV_VENDOR_OPENAI,
                                               [PROFILE_ANTHROPIC] = CONV_VENDOR_ANTHROPIC,
                                               [PROFILE_GOOGLE] = CONV_VENDOR_GOOGLE};
    const enum conv_vendor maker = vendors[profile->maker];
    const enum conv_vendor signer =
        p->issuer.n > 0 ? reasoning_format_vendor(p->issuer) : p->vendor;

    return profile->reasoning_details && !slice_starts(p->issuer, SLICE(REASONING_BEDROCK)) &&
           (maker == CONV_VENDOR_NONE || signer == CONV_VENDOR_NONE || signer == maker);
}

/* Gemini clients return the placeholder with every unsigned call. Only a model that may be Gemini
 * needs it, and a router has the real signature in `reasoning_details`. */
static bool history_needs_placeholder(const struct model_profile *p)
{
    return !p->reasoning_details && (p->call_signatures == PROFILE_SIGNATURES_REQUIRED ||
                                     p->family[0] == 0 || strcmp(p->family, "custom") == 0);
}

static bool history_reads_signature(const struct fit *f, const struct conv_part *p)
{
    /* A guardrail voids the signature of reasoning that it has changed. */
    if (slice_starts(p->signature, SLICE("quorate-redacted"))) {
        return false;
    }
    switch (f->dialect) {
    case DIALECT_ANTHROPIC:
        return p->vendor == CONV_VENDOR_ANTHROPIC;
    case DIALECT_BEDROCK:
        return f->p->maker == PROFILE_ANTHROPIC
                   ? p->vendor == CONV_VENDOR_ANTHROPIC
                   : slice_eq(p->issuer, reasoning_issuer(f->c->arena, f->to));
    case DIALECT_GEMINI:
        return p->vendor == CONV_VENDOR_GOOGLE;
    case DIALECT_RESPONSES:
        return p->vendor == CONV_VENDOR_OPENAI;
    case DIALECT_OPENAI:
        if (p->kind == CONV_THINKING) {
            return history_router_reads(f->p, p);
        }
        return !slice_eq(p->signature, SLICE(GEMINI_SIGNATURE_PLACEHOLDER)) ||
               history_needs_placeholder(f->p);
    case DIALECT_N_:
        break;
    }
    return false;
}

/* Models with open weights read their earlier reasoning as plain text. */
static bool history_reads_unsigned(const struct fit *f)
{
    if (f->dialect == DIALECT_OPENAI && f->p->reasoning_details && f->p->maker == PROFILE_OTHER) {
        return true;
    }
    return (f->p->replays_reasoning || f->p->reads_reasoning) &&
           (fit_is_openai(f) ||
            (f->dialect == DIALECT_BEDROCK && f->p->maker != PROFILE_ANTHROPIC));
}

/* Returns whether the provider gets @p. */
static bool history_fit_part(struct fit *f, struct conv_part *p)
{
    const bool was_signed = p->signature.n > 0;

    if (was_signed && !history_reads_signature(f, p)) {
        p->signature = SLICE("");
        if (p->kind == CONV_THINKING) {
            p->redacted = false;
            conv_ignore(f->c, "signed_reasoning");
        }
    }
    if (p->phase != CONV_PHASE_NONE && f->dialect != DIALECT_RESPONSES) {
        fit_report_member(f, "phase");
    }
    if (p->kind != CONV_THINKING || p->signature.n > 0 ||
        (p->text.n > 0 && history_reads_unsigned(f))) {
        return true;
    }
    if (!was_signed && f->client == f->dialect) { /* The provider could have received it. */
        fit_report_member(f, "reasoning");
    }
    return false;
}

void fit_earlier_reasoning(struct fit *f)
{
    for (struct conv_turn *t = f->c->turns; t != NULL; t = t->next) {
        struct conv_part **at = &t->parts;
        while (*at != NULL) {
            if (history_fit_part(f, *at)) {
                at = &(*at)->next;
            } else {
                *at = (*at)->next;
            }
        }
        t->last = at;
    }
}

/* Only the Responses API has phases, and without them GPT mistakes its remarks for answers and
 * stops early. The text of a turn that calls a tool is a remark. */
int fit_phases(struct fit *f)
{
    if (f->dialect != DIALECT_RESPONSES || !f->p->message_phases || f->client == f->dialect) {
        return 0;
    }
    for (struct conv_turn *t = f->c->turns; t != NULL && t->next != NULL; t = t->next) {
        enum conv_phase phase;
        if (t->role != CONV_ASSISTANT) {
            continue;
        }
        phase = fit_has_part(t, CONV_CALL) ? CONV_PHASE_COMMENTARY : CONV_PHASE_FINAL;
        for (struct conv_part *p = t->parts; p != NULL; p = p->next) {
            p->phase = phase;
        }
    }
    return 0;
}

/* A router adds the placeholder itself. */
bool fit_needs_signatures(const struct translate_target *to)
{
    return to->profile->call_signatures == PROFILE_SIGNATURES_REQUIRED &&
           (to->dialect == DIALECT_GEMINI ||
            (to->dialect == DIALECT_OPENAI && !to->profile->reasoning_details));
}

/* Gemini 3 rejects a call that another model made, or whose signature the client has dropped. */
int fit_signatures(struct fit *f)
{
    if (!fit_needs_signatures(f->to)) {
        return 0;
    }
    for (const struct conv_turn *t = f->c->turns; t != NULL; t = t->next) {
        struct conv_part *p = t->parts;
        while (p != NULL && p->kind != CONV_CALL) {
            p = p->next;
        }
        if (p != NULL && (p->signature.n == 0 || p->vendor != CONV_VENDOR_GOOGLE)) {
            p->signature = SLICE(GEMINI_SIGNATURE_PLACEHOLDER);
            p->vendor = CONV_VENDOR_GOOGLE;
            if (fit_is_repair(f)) {
                conv_ignore(f->c, "thought_signature");
            }
        }
    }
    return 0;
}
