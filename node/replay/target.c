/* What a target makes of a recorded request: its API, its refusal, and how it caches the prompt. */
#include "base/check.h"
#include "node/admission/parameters.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/models/view_output.h"
#include "node/llm/translate/translate.h"
#include "node/policy/routing/route_terms.h"
#include "node/prices/price_diff.h"
#include "node/replay/attempt.h"

#define TARGET_DAY_MS       86400000
#define TARGET_SHORT_TOKENS 4096 /* Such a conversation fits every model. */

static const struct replay_target *target_find(const struct replay_attempt *a, uint64_t id)
{
    const struct candidate *to = a->candidate;
    const int64_t at_ms = (int64_t)(a->call->at_us / 1000);
    struct replay_memo *memo = a->side->memo;
    struct replay_target *t = &memo->targets[id / 2 % ARRAY_LEN(memo->targets)];

    if (t->hash != id || t->day != at_ms / TARGET_DAY_MS) {
        t->hash = id;
        t->day = at_ms / TARGET_DAY_MS;
        t->price = view_model_find(a->side->view, to->provider->name, to->model, at_ms);
        t->present_price =
            view_model_find(a->side->replay->sides[0].view, to->provider->name, to->model, at_ms);
        t->is_repriced =
            t->price != t->present_price && price_diff_exceeds(t->present_price, t->price, 0);
    }
    return t;
}

/* --- the fit --- */

/* Some clients compute a new output limit for each request. Only reasoning depends on its exact
 * value, so other requests share the fit of the next power of 16. */
static int64_t target_rounded_limit(const struct replay_attempt *a)
{
    int64_t limit = 1;

    if (a->chat.max_output < 0 || a->chat.thinking > 0 ||
        (FACT(&a->call->recorded, parameters) & PARAMETER_REASONING) != 0) {
        return a->chat.max_output;
    }
    while (limit < a->chat.max_output) {
        limit *= 16;
    }
    return limit;
}

/* The caller frees the result. *@ret_facts is NULL if @json is not valid. */
static struct chat_scan *target_scan(enum dialect d, struct slice json,
                                     const struct chat_facts **ret_facts)
{
    struct chat_scan *scan = chat_scan_new(d);

    (void)chat_scan_named(scan, SLICE("m"));
    if (chat_scan_feed(scan, json.p, json.n) != 0 || chat_scan_end(scan, ret_facts) != 0) {
        *ret_facts = NULL;
    }
    return scan;
}

static enum dialect target_choose_api(const struct replay_attempt *a, struct slice specimen)
{
    struct chunkq body;
    struct fitness_request q = {(enum dialect)FACT(&a->call->recorded, dialect), .body = &body,
                                .effort = route_parameter(a->candidate, SLICE("reasoning_effort"))};
    struct chat_scan *scan = target_scan(q.client, specimen, &q.chat);
    enum dialect d;

    chunkq_init(&body);
    chunkq_add_copy(&body, specimen.p, specimen.n);
    q.scan = scan;
    d = q.chat != NULL ? fitness_choose_api(&a->admission.in.to, &q) : a->candidate->dialect;
    chunkq_deinit(&body);
    chat_scan_free(scan);
    return d;
}

/* Returns false if the translator refuses the request. */
static bool target_translate(const struct replay_attempt *a, struct slice specimen,
                             const struct translate_target *to, struct replay_fit *fit)
{
    struct translate_error err = {0};
    const struct chat_facts *sent = NULL;
    struct chat_scan *scan = NULL;
    struct translate *t;
    struct buf out;

    buf_init(&out, SIZE_MAX / 2);
    t = translate_request(a->arena, (enum dialect)FACT(&a->call->recorded, dialect), specimen, to,
                          &out, &err);
    if (t != NULL && !fit->is_native) {
        scan = target_scan(to->dialect, buf_slice(&out), &sent);
    }
    if (sent != NULL) {
        const char *tier = translate_billing(t).vertex_tier;

        fit->sent = *sent;
        if (tier != NULL) {
            fit->sent.likely_tier = price_tier_named(slice_str(tier));
        }
    }
    chat_scan_free(scan);
    translate_free(t);
    buf_deinit(&out);
    return t != NULL;
}

static bool target_is_risky(const struct replay_attempt *a, const struct replay_fit *fit,
                            const struct translate_target *to)
{
    const struct fitness_target *t = &a->admission.in.to;
    const enum usage_tier tier = a->chat.likely_tier;

    /* A listed model without a price for output is probably not for chat. */
    if ((t->price != NULL && t->price->source.n > 0 && t->price->price.output_pusd == 0) ||
        view_model_is_retired(t->view, t->provider, t->model,
                              (int64_t)(a->side->replay->cfg.until_us / 1000))) {
        return true;
    }
    if (!fit->is_native) {
        return false;
    }
    /* Without a translation, the provider gets even what its model is not known to take. */
    return fit->verdict != FIT_SERVES || a->chat.compacts ||
           (tier == USAGE_TIER_FLEX ? to->lacks_flex
                                    : tier != USAGE_TIER_STANDARD && to->lacks_priority);
}

static void target_fit_chat(const struct replay_attempt *a, struct replay_fit *fit)
{
    const enum dialect client = (enum dialect)FACT(&a->call->recorded, dialect);
    const struct spec_prompt_cache settings = route_prompt_cache(a->candidate);
    const struct admission_input *in = &a->admission.in;
    struct fitness_target target = in->to;
    struct model_profile profile;
    struct translate_target to;
    struct buf specimen;

    buf_init(&specimen, SIZE_MAX / 2);
    replay_write_specimen(a->call, &fit->sent, &specimen);
    if (fitness_has_two_apis(target.provider)) {
        fit->dialect = target.dialect = target_choose_api(a, buf_slice(&specimen));
    }
    fit->is_native = fit->dialect == client && replay_endpoint(a->call) != FACTS_INTERACTION;
    fitness_describe(&target, &profile, &to);
    fitness_describe_tiers(&target, a->budgets.hard_usd, &to);
    to.max_output = view_output_least(-1, in->output_max, target.price);
    to.limited = a->budgets.hard_bounds || in->output_max > 0;
    if (!target_translate(a, buf_slice(&specimen), &to, fit)) {
        to.lenient = true;
        fit->verdict =
            target_translate(a, buf_slice(&specimen), &to, fit) ? FIT_IF_LENIENT : FIT_REFUSES;
    }
    fit->may_refuse = target_is_risky(a, fit, &to);
    fit->output_min = profile.output_min;
    fit->output_max = fit->is_native && !to.limited && profile.family[0] == 0 ? to.max_output : 0;
    fit->maker = profile.maker;
    fit->sees_images = profile.maker == PROFILE_ANTHROPIC ||
                       profile.image_tokens >= MEDIA_IMAGES_TILES ||
                       slice_glob(SLICE("gpt-*.*-mini"), target.model) ||
                       slice_eq(SLICE("gpt-5-mini"), target.model);
    fit->reasons = profile.thinking != PROFILE_THINKING_OFF;
    fit->caching.of_model = profile_caching(&profile);
    fit->caching.adds_marks = profile.cache == PROFILE_CACHE_MARKS &&
                              fitness_adds_marks(&target, &to, settings, client, fit->is_native);
    fit->caching.adds_hour =
        fit->caching.adds_marks && settings.ttl == SPEC_TTL_1H && profile.cache_hour;
    buf_deinit(&specimen);
}

static uint64_t target_fit_hash(const struct replay_attempt *a)
{
    const struct spec_prompt_cache settings = route_prompt_cache(a->candidate);
    const struct facts f = replay_features(a->call);
    const uint64_t id[] = {f.words[FACTS_REQUEST],
                           f.words[FACTS_BOUND],
                           (uint64_t)target_rounded_limit(a),
                           (uint64_t)a->admission.in.output_max,
                           a->budgets.hard_usd,
                           a->budgets.hard_bounds,
                           settings.marks,
                           settings.ttl,
                           (uint64_t)a->target->day};

    return slice_hash(slice_of((const char *)id, sizeof id),
                      slice_hash(route_variant_of(a->candidate), a->target->hash));
}

static const struct replay_fit *target_fit(const struct replay_attempt *a)
{
    const enum dialect client = (enum dialect)FACT(&a->call->recorded, dialect);
    const struct fitness_target *to = &a->admission.in.to;
    const enum facts_endpoint endpoint = replay_endpoint(a->call);
    const uint64_t hash = target_fit_hash(a);
    struct replay_fit *fit = &a->side->memo->fits[hash % ARRAY_LEN(a->side->memo->fits)];

    if (fit->hash == hash) {
        return fit;
    }
    *fit = (struct replay_fit){hash, to->dialect, .sent = a->chat};
    fit->sent.max_output = target_rounded_limit(a);
    if (a->admission.in.is_chat) {
        target_fit_chat(a, fit);
    } else if ((endpoint == FACTS_COMPLETION && !fitness_serves_completions(to)) ||
               (endpoint == FACTS_EMBEDDINGS && !fitness_serves_embeddings(to, client))) {
        fit->verdict = FIT_REFUSES;
    }
    return fit;
}

void replay_aim(struct replay_attempt *a, const struct candidate *to)
{
    const struct replay_call *c = a->call;
    const enum facts_endpoint endpoint = replay_endpoint(c);
    const bool has_own_bound = FACT(&c->recorded, endpoint) == FACTS_OTHER;
    const uint64_t id = replay_candidate_id(to);
    struct admission *x = &a->admission;
    const struct spec_model *m;

    a->candidate = to;
    a->is_as_recorded = id == c->served_by;
    a->target = target_find(a, id);
    m = a->target->price;
    m = !has_own_bound && view_price_unit(m, NULL) != NULL ? NULL : m;
    *x = (struct admission){{{a->side->view, to->provider, to->model, to->dialect, m},
                             .tariff = route_has_tariff(to, a->facts.card)
                                           ? route_tariff(to, a->facts.card, m, a->arena)
                                           : NULL,
                             .key = a->key,
                             .budgets = &a->budgets,
                             .chat = &a->sent,
                             .output_max = view_key_output_max(a->side->view, a->key),
                             .is_chat = endpoint <= FACTS_INTERACTION,
                             .generates_text = endpoint <= FACTS_COMPLETION,
                             .is_passthrough = endpoint == FACTS_OTHER,
                             .has_own_bound = has_own_bound,
                             .reserves_nothing = endpoint == FACTS_COUNT,
                             .is_open_ended = a->chat.max_output < 0},
                            .arena = a->arena,
                            .hard = a->budgets.hard_bounds};
    a->fit = target_fit(a);
    a->sent = a->fit->sent;
    if (a->sent.max_output > a->chat.max_output && a->sent.max_output <= target_rounded_limit(a)) {
        a->sent.max_output = a->chat.max_output;
    }
    a->sent.body_bytes = a->chat.body_bytes;
    a->sent.n_messages = a->chat.n_messages;
    a->sent.refers = a->chat.refers;
    a->sent.media = a->chat.media;
    a->sent.long_cache = a->chat.long_cache || a->fit->caching.adds_hour;
    x->in.to.dialect = a->fit->dialect;
    x->in.held = admission_held_price(x, to->model, m, (int64_t)(c->at_us / 1000));
    x->in.has_priority_header =
        FACT(&c->recorded, has_priority_header) || a->sent.likely_tier == USAGE_TIER_PRIORITY;
    x->searches = a->fit->dialect == DIALECT_OPENAI && a->sent.hosted_tools;
}

/* --- refusals --- */

/* Whether the specimen has all that a target might refuse. */
static bool target_knows_request(const struct replay_attempt *a)
{
    const struct facts *f = &a->call->recorded;
    /* The provider has accepted them in this form, and audio would make the usage irregular. */
    const bool takes_media = a->fit->sees_images && a->fit->is_native &&
                             a->fit->maker == a->call->maker && FACT(f, has_usage) &&
                             !FACT(f, is_irregular) &&
                             slice_eq(a->call->provider, a->candidate->provider->name);

    if (replay_endpoint(a->call) == FACTS_COUNT) { /* The gateway estimates it if need be. */
        return true;
    }
    return a->admission.in.is_chat && FACT(f, has_tools) && !FACT(f, is_inexact) &&
           !FACT(f, built_in) && !FACT(f, hosted) && (!a->chat.refers || takes_media) &&
           !a->chat.tier_odd && (FACT(f, parameters) & PARAMETER_OTHER) == 0;
}

/* Whether the candidate is the model that served the request, in another account of its vendor. */
static bool target_is_twin(const struct replay_attempt *a)
{
    const struct view_provider *was = view_provider_find(a->side->replay->sides[0].view,
                                                         a->call->provider),
                               *is = a->candidate->provider;

    return was != NULL && slice_eq(a->call->model, a->candidate->model) &&
           was->biller == is->biller && was->form == is->form &&
           was->spec.dialect == is->spec.dialect && was->spec.responses == is->spec.responses;
}

static bool target_may_refuse(const struct replay_attempt *a)
{
    if (a->chat.state || a->chat.files) { /* Only the recorded account is known to have those. */
        return true;
    }
    if (target_is_twin(a) || replay_has_served(a)) {
        return false;
    }
    return !target_knows_request(a) || a->fit->may_refuse ||
           (a->fit->output_max > 0 && a->chat.max_output > a->fit->output_max);
}

static bool target_is_too_small(struct replay_attempt *a)
{
    const struct spec_model *m = a->admission.in.to.price;
    const uint64_t window = m != NULL ? (uint64_t)m->max_input_tokens : 0,
                   input = a->call->usage.input;

    if (!a->admission.in.generates_text || FACT(&a->call->recorded, hosted)) {
        return false; /* The tokens are those of several inputs or runs. */
    }
    if (window > 0 && input > window) {
        return true;
    }
    if ((window > 0 ? input + input / REPLAY_TOKENS_PART > window : input > TARGET_SHORT_TOKENS) &&
        !target_is_twin(a)) {
        a->unknown |= REPLAY_UNKNOWN(context_window);
    }
    return false;
}

const char *replay_unfit(struct replay_attempt *a)
{
    const struct replay_call *c = a->call;
    const bool is_stricter = FACT(&c->recorded, was_lenient) && !a->candidate->lenient;
    const bool is_refused = !a->fit->is_native &&
                            a->fit->verdict > (a->candidate->lenient ? FIT_IF_LENIENT : FIT_SERVES);

    if (!slice_eq(route_variant_of(a->candidate), c->variant)) {
        a->unknown |= REPLAY_UNKNOWN(features);
    }
    if (a->is_as_recorded && !is_stricter) {
        return NULL;
    }
    if (is_refused) {
        return "unsupported_parameter";
    }
    if (a->is_as_recorded) {
        return NULL;
    }
    if (replay_had_fault(a, FAULT_UNSUPPORTED) &&
        (!a->candidate->lenient || FACT(&c->recorded, was_lenient))) {
        return "unsupported_parameter";
    }
    if (target_may_refuse(a)) {
        a->unknown |= replay_why_unknown(c, REPLAY_UNKNOWN(features));
    }
    return target_is_too_small(a) ? "context_length_exceeded" : NULL;
}

bool replay_may_need_leniency(const struct replay_attempt *a)
{
    /* The recorded tools are those that were left after a translation. */
    return a->candidate->lenient &&
           (!FACT(&a->call->recorded, has_request) ||
            (!a->fit->is_native && (!target_knows_request(a) || a->chat.n_tools > 0)));
}

/* --- the prompt cache --- */

static bool target_keeps_conversations(const struct replay_attempt *a, const struct spec_route *r)
{
    return r->strategy == SPEC_ROUTE_PRIORITY || r->strategy == SPEC_ROUTE_COST ||
           r->strategy == SPEC_ROUTE_QUALITY || r->sticky == SPEC_STICKY_PREFIX ||
           (r->sticky == SPEC_STICKY_USER && a->facts.user.n > 0) ||
           (r->sticky == SPEC_STICKY_SESSION && a->facts.session.n > 0);
}

struct replay_caching replay_caching(const struct replay_attempt *a)
{
    const struct route_chain own = {a->candidate->route, a->candidate->outer};
    struct replay_caching caching = a->fit->caching;

    caching.stays = 1;
    for (const struct route_chain *it = &own; it != NULL && it->route != NULL; it = it->outer) {
        const struct spec_route *r = &it->route->spec;
        double sum = 0, squares = 0;

        for (size_t i = 0; i < r->targets.n; i++) {
            const double weight = (double)r->targets.of[i].weight;
            sum += weight;
            squares += weight * weight;
        }
        if (sum > 0 && !target_keeps_conversations(a, r)) {
            caching.stays *= squares / (sum * sum);
        }
    }
    return caching;
}
