#include "node/pipeline/attempt/fitting.h"

#include <string.h>

#include "base/json.h"
#include "node/gov/view/view_profile.h"
#include "node/llm/fields/tools.h"
#include "node/llm/translate/fit/native.h"
#include "node/llm/translate/fit/rejects.h"
#include "node/llm/translate/strip.h"
#include "node/pipeline/attempt/parameters.h"

/* Returns the part of the request that has its settings, which is cheap to parse. */
static struct slice fitting_settings(struct attempt *a)
{
    const struct body request = attempt_body(a);
    struct body config;
    struct slice text;
    struct jsonw w;
    struct buf out;

    if (a->dialect != DIALECT_GEMINI) {
        return body_text(request, BODY_SETTINGS, &a->arena);
    }
    config = body_get(request, "generationConfig");
    config = body_is_given(config) ? config : body_get(request, "generation_config");
    buf_init(&out, SIZE_MAX / 2);
    jsonw_init(&w, &out);
    jsonw_obj(&w);
    if (body_type(config) == BODY_OBJECT) {
        jsonw_key(&w, "generationConfig");
        jsonw_raw(&w, body_text(config, BODY_WHOLE, &a->arena));
    }
    jsonw_obj_end(&w);
    text = arena_slice(&a->arena, buf_slice(&out));
    buf_deinit(&out);
    return text;
}

/* Whether a Chat Completions request makes the model reason. */
static bool fitting_chat_reasons(struct attempt *a, const struct model_profile *p)
{
    const struct body effort = attempt_parameter(a, "reasoning_effort");

    return body_type(effort) == BODY_STRING ? !body_is(effort, SLICE("none"))
                                            : p->thinking != PROFILE_THINKING_OFF;
}

/* Routing prefers the client's own API. The model may be served only by the other one, or may need
 * Responses to reason with tools or to search the web. */
void attempt_choose_api(struct attempt *a)
{
    enum dialect d = a->dialect;
    struct model_profile p;

    view_profile(a->view, a->candidate.provider, DIALECT_OPENAI, a->candidate.model, &p);
    if (p.api != PROFILE_API_ANY) {
        d = p.api == PROFILE_API_RESPONSES ? DIALECT_RESPONSES : DIALECT_OPENAI;
    } else if (d == DIALECT_OPENAI && !p.effort_with_tools && a->translation.facts->n_tools > 0 &&
               (a->req->dialect != DIALECT_OPENAI || fitting_chat_reasons(a, &p))) {
        d = DIALECT_RESPONSES;
    } else if (d == DIALECT_OPENAI && a->req->dialect != DIALECT_OPENAI &&
               p.web_search == PROFILE_SEARCH_NONE && p.maker == PROFILE_OPENAI &&
               chat_tools_hosted(a->translation.scan, a->translation.body)) {
        d = DIALECT_RESPONSES;
    }
    if (d != a->dialect) {
        a->dialect = a->candidate.dialect = d;
        a->provider = provider_by_dialect(d);
        a->relay.hide_usage = false; /* The translator leaves out usage that is not wanted. */
    }
}

/* Whether earlier tool calls may have IDs that the model rejects. They come from whichever model
 * answered then. Other servers with the Messages API need their own IDs back. */
static bool fitting_suspects_ids(struct attempt *a, const struct translate_target *to, bool routed)
{
    const struct model_profile *p = to->profile;

    if (p->call_id_chars == PROFILE_CHARS_NINE) {
        return a->dialect == DIALECT_OPENAI;
    }
    return routed && a->dialect != DIALECT_GEMINI &&
           (p->call_id_max > 0 || p->call_id_chars != PROFILE_CHARS_ANY) &&
           (a->dialect != DIALECT_ANTHROPIC || strcmp(p->family, "claude") == 0) &&
           fit_native_suspects_ids(attempt_body(a), to);
}

void attempt_report_fitted(struct attempt *a, const char *fields)
{
    const char *fitted = a->translation.fitted;

    if (fields != NULL && fields[0] != 0) {
        a->translation.fitted = arena_printf(&a->arena, "%s%s%s", fitted != NULL ? fitted : "",
                                             fitted != NULL ? ", " : "", fields);
    }
}

bool attempt_drop_cached_search(struct attempt *a)
{
    struct body_edit e;
    bool dropped;

    if (a->dialect != DIALECT_RESPONSES || a->api->input != CALL_INPUT_CHAT) {
        return false;
    }
    dropped = strip_cached_search(body_edit_begin(&e, attempt_body(a), BODY_SETTINGS), &e.out);
    dropped = attempt_edit_end(a, &e, dropped) == STEP_NEXT && dropped;
    if (dropped) {
        attempt_report_fitted(a, "tools.web_search");
    }
    return dropped;
}

/* Gemini 3 rejects a call that another model made, or whose signature the client has dropped.
 * Resellers with the Chat Completions API add the placeholder themselves. */
static enum step_result fitting_sign_calls(struct attempt *a, bool routed)
{
    const struct vendor *v = a->candidate.provider->biller;
    bool google = v != NULL && (strcmp(v->name, "gemini") == 0 || strcmp(v->name, "vertex") == 0);
    struct body_edit e;
    bool changed;

    if (a->dialect == DIALECT_GEMINI ? !routed : a->dialect != DIALECT_OPENAI || !google) {
        return STEP_NEXT;
    }
    changed = strip_sign_calls(a->dialect, attempt_edit_signed(a, &e), &e.out);
    if (changed) {
        attempt_report_fitted(a, "thought_signature");
    }
    return attempt_edit_end(a, &e, changed);
}

bool attempt_history_is_partial(const struct attempt *a)
{
    const struct chat_facts *f = a->call->facts;

    return f->thread || (f->state && a->dialect == DIALECT_RESPONSES);
}

/* Nothing is predicted from the profile of an unknown model, which is a guess. */
static bool fitting_is_rejected(struct attempt *a, const struct translate_target *to, bool routed)
{
    const struct body request = attempt_body(a);

    return to->profile->family[0] != 0 && call_generates_text(a->call) &&
           !attempt_history_is_partial(a) &&
           (fit_rejects_tool_types(request, to) ||
            (a->translation.facts->n_messages > 1 && fit_rejects_history(request, to)) ||
            (routed && fit_rejects_options(request, to)));
}

/* Whether a request is fitted although the client knows its model. */
static bool fitting_needs_profile(const struct attempt *a, bool history)
{
    return (history && (a->dialect == DIALECT_OPENAI ||
                        (a->dialect != DIALECT_GEMINI && a->candidate.route != NULL))) ||
           (a->dialect == DIALECT_RESPONSES && a->translation.facts->n_tools > 0);
}

/* A client that names a model gets that model's own verdict on its settings, unless the operator
 * has written a profile for it. One that names a route cannot know which model will answer. */
bool attempt_fits_settings(const struct attempt *a)
{
    return (a->candidate.route != NULL &&
            !slice_eq(a->candidate.model, slice_str(a->call->facts->model))) ||
           view_has_custom_profile(a->view, a->candidate.provider, a->candidate.model);
}

enum step_result attempt_fit_native(struct attempt *a)
{
    bool routed = attempt_fits_settings(a);
    bool history = a->translation.facts->n_messages > 2;
    struct translate_target to = {.dialect = a->dialect, .model = a->candidate.model};
    enum step_result next = STEP_NEXT;
    struct model_profile p;
    unsigned what = 0;

    if (a->stream && !a->candidate.provider->spec.stream_usage &&
        body_is_given(body_get(attempt_body(a), "stream_options"))) {
        attempt_report_fitted(a, "stream_options"); /* It is removed when the body is written. */
    }
    if ((!routed && !fitting_needs_profile(a, history)) || a->provider == NULL ||
        a->api->input != CALL_INPUT_CHAT) {
        return STEP_NEXT;
    }
    view_profile(a->view, a->candidate.provider, a->dialect, a->candidate.model, &p);
    to.profile = &p;
    routed = routed && p.family[0] != 0;
    if (routed && fit_native(&a->arena, fitting_settings(a), &to, FIT_SETTINGS, NULL) != NULL) {
        what = FIT_SETTINGS;
    }
    if (history && fitting_suspects_ids(a, &to, routed)) {
        what |= FIT_CALL_IDS;
    }
    if (what != 0) {
        struct body_edit e;
        const struct slice body = attempt_edit_signed(a, &e);
        const char *fitted = fit_native(&a->arena, body, &to, what, &e.out);
        attempt_report_fitted(a, fitted);
        next = attempt_edit_end(a, &e, fitted != NULL);
    }
    if (next == STEP_NEXT && a->translation.repair == REPAIR_NONE &&
        fitting_is_rejected(a, &to, routed)) {
        a->translation.repair = REPAIR_PREDICTED;
    }
    return next == STEP_NEXT && history && p.call_signatures == PROFILE_SIGNATURES_REQUIRED
               ? fitting_sign_calls(a, routed)
               : next;
}
