/* Keeps the sampling parameters that the model accepts, within its ranges. */
#include <stdlib.h>

#include "base/check.h"
#include "node/llm/translate/fit/fit_i.h"

#define TOP_LOGPROBS_MAX 20

/* A profile cannot add a parameter that the API has no field for. */
static unsigned sampling_of_dialect(enum dialect d)
{
    switch (d) {
    case DIALECT_ANTHROPIC:
    case DIALECT_BEDROCK:
        return PROFILE_TEMPERATURE | PROFILE_TOP_P | PROFILE_TOP_K | PROFILE_STOP;
    case DIALECT_RESPONSES:
        return PROFILE_TEMPERATURE | PROFILE_TOP_P | PROFILE_LOGPROBS;
    case DIALECT_OPENAI:
    case DIALECT_GEMINI:
    case DIALECT_N_:
        break;
    }
    return ~0u;
}

static unsigned sampling_accepted(const struct fit *f)
{
    return sampling_of_dialect(f->dialect) & f->p->sampling &
           (f->reasons ? f->p->sampling_reasoning : ~0u);
}

/* Returns what a client of the provider's API may send although a translation would not. */
static unsigned sampling_tolerated(const struct fit *f)
{
    const struct conv *c = f->c;
    /* Many servers with OpenAI's APIs accept more than any profile says. */
    unsigned tolerated = fit_is_openai(f) ? PROFILE_TOP_K | ~sampling_of_dialect(f->dialect) : 0;

    /* A model that takes no other temperature still accepts the default. */
    if (c->top_p.n == 0 &&
        (slice_eq(c->temperature, SLICE("1")) || slice_eq(c->temperature, SLICE("1.0")))) {
        tolerated |= PROFILE_TEMPERATURE;
    }
    return tolerated;
}

static void sampling_fit_numbers(struct fit *f, unsigned accepted)
{
    struct conv *c = f->c;
    const struct {
        const char *name;
        unsigned bit;
        struct slice *value;
    } rows[] = {{"frequency_penalty", PROFILE_FREQUENCY_PENALTY, &c->frequency_penalty},
                {"presence_penalty", PROFILE_PRESENCE_PENALTY, &c->presence_penalty},
                {"seed", PROFILE_SEED, &c->seed},
                {"temperature", PROFILE_TEMPERATURE, &c->temperature},
                {"top_p", PROFILE_TOP_P, &c->top_p},
                {"top_k", PROFILE_TOP_K, &c->top_k}};
    int64_t max = f->p->temperature_max, seed;

    if ((accepted & PROFILE_TEMPERATURE) && c->temperature.n > 0 && !f->p->temperature_with_top_p) {
        accepted &= ~(unsigned)PROFILE_TOP_P;
    }
    if (f->dialect == DIALECT_GEMINI && scan_i64(c->seed, INT32_MIN, INT32_MAX, &seed) != 0) {
        accepted &= ~(unsigned)PROFILE_SEED; /* Gemini's seed has 32 bits. */
    }
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (rows[i].value->n > 0 && !(accepted & rows[i].bit)) {
            conv_ignore(c, rows[i].name);
            *rows[i].value = SLICE("");
        }
    }
    if (c->temperature.n > 0 && max > 0 &&
        strtod(arena_strdup(c->arena, c->temperature), NULL) > (double)max / 1000) {
        c->temperature = slice_str(arena_printf(c->arena, "%g", (double)max / 1000));
        conv_ignore(c, "temperature");
    }
}

/* The gateway enforces the sequences that the provider does not take. */
int fit_stops(struct fit *f)
{
    const unsigned accepted = sampling_accepted(f);
    struct conv *c = f->c;
    /* Claude rejects blank stop sequences, and every provider rejects empty ones. */
    bool visible = fit_is_claude_api(f) || f->p->maker == PROFILE_ANTHROPIC;
    /* Log probabilities would spell out the dropped text, which no guardrail reads. */
    const bool can_enforce = !f->to->one_way && !c->logprobs;
    size_t n = 0;

    for (size_t i = 0; i < c->n_stops; i++) {
        const struct slice stop = c->stops[i];
        if ((accepted & PROFILE_STOP) && (visible ? slice_trim(stop) : stop).n > 0 &&
            (f->p->stops_max == 0 || (int64_t)n < f->p->stops_max)) {
            c->stops[n++] = stop;
        } else if (stop.n > 0 && stop.n <= STOPS_SEQUENCE_BYTES_MAX && can_enforce) {
            stops_add(&f->result->stops, c->kept, stop);
            conv_ignore(c, "stop"); /* The model writes on, and that is billed. */
        } else if (stop.n == 0 || f->dialect != DIALECT_RESPONSES) {
            conv_ignore(c, "stop");
        } else if (conv_refuse(c, "stop", "it does not support stop sequences") != 0) {
            return Q_EINVAL;
        }
    }
    c->n_stops = n;
    return 0;
}

static int sampling_fit_choices(struct fit *f, unsigned accepted)
{
    struct conv *c = f->c;

    if (c->n > 1 && !(accepted & PROFILE_N)) {
        c->n = 1;
        if (conv_refuse(c, "n", "it returns only one choice per request") != 0) {
            return Q_EINVAL;
        }
    }
    if (c->logprobs && !(accepted & PROFILE_LOGPROBS)) {
        c->logprobs = false;
        return conv_refuse(c, "logprobs", "it does not return log probabilities");
    }
    if (c->top_logprobs > (c->logprobs ? TOP_LOGPROBS_MAX : 0)) {
        c->top_logprobs = c->logprobs ? TOP_LOGPROBS_MAX : -1;
        conv_ignore(c, "top_logprobs");
    }
    return 0;
}

int fit_sampling(struct fit *f)
{
    const struct model_profile *p = f->p;
    const unsigned accepted = sampling_accepted(f);
    struct conv *c = f->c;

    if (fit_is_repair(f)) { /* The rest shapes the response, so the provider judges it. */
        sampling_fit_numbers(f, accepted | sampling_tolerated(f));
        return 0;
    }
    sampling_fit_numbers(f, accepted);
    /* Only GPT models that reason have a verbosity. */
    if (c->verbosity.n > 0 && !f->to->one_way &&
        !(fit_is_openai(f) && strcmp(p->family, "gpt") == 0 && p->reasoning != 0)) {
        conv_ignore(c, "verbosity");
        c->verbosity = SLICE("");
    }
    return sampling_fit_choices(f, accepted);
}
