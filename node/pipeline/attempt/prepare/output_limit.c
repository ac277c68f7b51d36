#include "node/pipeline/attempt/prepare/output_limit.h"

#include <stdatomic.h>

#include "base/check.h"
#include "base/log.h"
#include "node/gov/view/models/view_profile.h"
#include "node/llm/dialect/error_class.h"

#define OUTPUT_LIMIT_SLOTS   4096
#define OUTPUT_LIMIT_SLACK   16 /* Events that a server adds, such as the names of tool calls. */
#define OUTPUT_LIMIT_WARN_MS 60000

/* --- the field --- */

/* The targets that need the newer field. One that loses its slot is rejected once more. */
static _Atomic uint64_t output_limit_newer[OUTPUT_LIMIT_SLOTS];
static _Atomic bool output_limit_has_newer;

uint64_t output_limit_target(const struct attempt *a)
{
    return slice_hash(a->candidate.model, slice_hash(a->candidate.provider->spec.base_url, 0));
}

static void output_limit_remember(const struct attempt *a, bool is_newer)
{
    const uint64_t target = output_limit_target(a);

    atomic_store(&output_limit_newer[target % OUTPUT_LIMIT_SLOTS], is_newer ? target : 0);
    if (is_newer) {
        atomic_store(&output_limit_has_newer, true);
    }
}

struct output_limit_trial {
    const struct attempt *attempt;
    bool is_newer;
};

/* Only a success shows that the field was the cause, because an error can quote a client's text. */
static void output_limit_on_accepted(void *state, const char *p, size_t n)
{
    const struct output_limit_trial *trial = state;

    (void)p;
    (void)n;
    output_limit_remember(trial->attempt, trial->is_newer);
}

static const struct response_filter output_limit_filter = {.on_upstream = output_limit_on_accepted};

bool output_limit_needs_newer(const struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;
    struct model_profile profile;

    if (p->biller == NULL || !vendor_may_be_openai(p->biller)) {
        return false;
    }
    view_profile(a->view, p, a->dialect, a->candidate.model, &profile);
    return profile.maker == PROFILE_OPENAI && profile.reasoning != 0;
}

static bool output_limit_is_newer(const struct attempt *a)
{
    const struct output_limit_trial *trial = response_filter_state(a, &output_limit_filter);
    uint64_t target;

    if (trial != NULL) {
        return trial->is_newer;
    }
    if (output_limit_needs_newer(a)) {
        return true;
    }
    if (!atomic_load(&output_limit_has_newer)) {
        return false;
    }
    target = output_limit_target(a);
    return atomic_load(&output_limit_newer[target % OUTPUT_LIMIT_SLOTS]) == target;
}

static bool output_limit_is_unverified(const struct attempt *a)
{
    return a->candidate.provider->vendor == NULL && a->dialect == DIALECT_OPENAI &&
           a->provider != NULL && admission_is_bounded(&a->admission);
}

/* Text completions and predictions take only the older field. */
static bool output_limit_has_choice(const struct attempt *a)
{
    return output_limit_is_unverified(a) && a->candidate.provider->spec.max_tokens_field.n == 0 &&
           a->api->input != CALL_INPUT_PROMPT && !a->translation.facts->predicts;
}

static const char *output_limit_name(bool is_newer)
{
    return is_newer ? "max_completion_tokens" : "max_tokens";
}

const char *output_limit_field(const struct attempt *a)
{
    const struct slice stated = a->candidate.provider->spec.max_tokens_field;

    if (stated.n > 0) {
        return output_limit_name(!slice_eq(stated, SLICE("max_tokens")));
    }
    if (!output_limit_is_unverified(a)) {
        return NULL;
    }
    return output_limit_name(output_limit_has_choice(a) && output_limit_is_newer(a));
}

const char *output_limit_own_field(const struct attempt *a)
{
    if (a->dialect != DIALECT_OPENAI) {
        return a->provider->max_output_field;
    }
    if (a->api->input == CALL_INPUT_PROMPT) {
        return output_limit_name(false);
    }
    if (a->candidate.provider->spec.max_tokens_field.n > 0) {
        return output_limit_field(a);
    }
    return output_limit_name(a->candidate.provider->vendor != NULL || output_limit_is_newer(a));
}

static bool output_limit_says(struct slice body, const char *const *phrases, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (error_matches(body, slice_str(phrases[i]))) {
            return true;
        }
    }
    return false;
}

/* A server that rejects only the value might ignore the other field, and then have no limit. */
static bool output_limit_rejects_name(struct slice body)
{
    static const char *const of_name[] = {"not support",   "unsupported", "unknown", "unrecognized",
                                          "unexpected",    "deprecated",  "instead", "not allowed",
                                          "not permitted", "no longer"};
    static const char *const of_value[] = {"too large", "too high", " than ",  "at most", "above",
                                           "exceed",    "range",    "maximum", "must be", " > "};

    return output_limit_says(body, of_name, ARRAY_LEN(of_name)) &&
           !output_limit_says(body, of_value, ARRAY_LEN(of_value));
}

bool output_limit_retry(struct attempt *a, struct slice body)
{
    struct output_limit_trial *trial;
    bool names_older;

    if (a->req == NULL || a->sm.state != ATTEMPT_PEEKING ||
        (a->upstream.status != 400 && a->upstream.status != 422) || !output_limit_has_choice(a) ||
        response_filter_state(a, &output_limit_filter) != NULL ||
        !output_limit_rejects_name(body)) {
        return false;
    }
    /* The error tells which field was sent. Another request may have changed the table since.
     * An error that recommends the other field usually names the rejected one first. */
    names_older =
        error_matches(body, SLICE("max_tokens")) &&
        (!output_limit_is_newer(a) || slice_search(body, SLICE("max_tokens")) <
                                          slice_search(body, SLICE("max_completion_tokens")));
    if (!names_older && !error_matches(body, SLICE("max_completion_tokens"))) {
        return false;
    }
    trial = response_filter_add(a, &output_limit_filter, sizeof *trial);
    *trial = (struct output_limit_trial){a, names_older};
    record_why(a->req->record, "%.*s rejected %s, so the request was sent again with %s.",
               SLICE_FMT(a->candidate.provider->name), output_limit_name(!names_older),
               output_limit_name(names_older));
    attempt_send_again(a);
    return true;
}

/* --- responses that pass the limit --- */

static uint64_t output_limit_total(const struct attempt *a)
{
    const struct quote_facts *f = &a->admission.facts;

    return (uint64_t)f->choices * (uint64_t)(f->output + f->reasoning);
}

/* The limit applies to each run of a model, and hosted tools cause further runs. */
static bool output_limit_is_whole(const struct attempt *a)
{
    const struct admission *r = &a->admission;

    return r->hard && r->facts.choices > 0 && r->facts.tool_runs == 0 && r->hosted == NULL &&
           output_limit_is_unverified(a);
}

static void output_limit_report(struct attempt *a)
{
    static _Thread_local uint64_t quiet_until_ms;
    const uint64_t now_ms = loop_now_ms(a->worker->loop);

    output_limit_remember(a, false); /* Another server may have taken over the address. */
    if (a->req != NULL) {
        record_why(a->req->record, "%.*s ignored the output limit of %lld tokens.",
                   SLICE_FMT(a->candidate.provider->name), (long long)a->admission.facts.output);
    }
    if (now_ms >= quiet_until_ms) {
        quiet_until_ms = now_ms + OUTPUT_LIMIT_WARN_MS;
        LOG_WARN("a provider ignored the output limit; check its max_tokens_field",
                 LOG_SLICE("provider", a->candidate.provider->name),
                 LOG_SLICE("model", a->candidate.model));
    }
}

const struct response_error *output_limit_check_stream(struct attempt *a)
{
    const struct view_provider *p = a->candidate.provider;

    /* A provider that bills on after a cut is read to the end, so that the cost is known. */
    if (!chat_answer_exceeds(a->relay.parser, output_limit_total(a) + OUTPUT_LIMIT_SLACK) ||
        !output_limit_is_whole(a) || (p->spec.cancel_said && p->spec.cancel == SPEC_CANCEL_NONE)) {
        return NULL;
    }
    output_limit_report(a);
    return attempt_stop_error(a, 502, "upstream_bad_response",
                              "The provider ignored the output limit, so the response was cut off. "
                              "Ask your operator to check its max_tokens_field.");
}

void output_limit_check_usage(struct attempt *a, uint64_t output_tokens)
{
    if (a->admission.hard && output_tokens > output_limit_total(a) && output_limit_is_whole(a)) {
        output_limit_report(a);
    }
}
