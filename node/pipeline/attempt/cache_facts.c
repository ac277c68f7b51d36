#include "node/pipeline/attempt/cache_facts.h"

#include <string.h>

#include "base/metrics.h"
#include "base/plant.h"
#include "node/gov/view/models/view_profile.h"
#include "node/llm/profile/caching.h"
#include "node/pipeline/attempt/money/cost.h"
#include "node/pipeline/attempt/money/rating.h"
#include "node/pipeline/request/record/miss_watch.h"

#define CACHE_FACTS_LIFETIME_MS_MAX 86400000

/* Returns the lifetime that a request to one of OpenAI's APIs names, or 0. */
static uint64_t cache_facts_named_lifetime_ms(const struct attempt *a)
{
    static const char *const paths[] = {"prompt_cache_retention", "prompt_cache_options.ttl"};
    char space[16];
    uint64_t ms;

    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        const struct slice text =
            body_string_in(body_get(attempt_body(a), paths[i]), space, sizeof space);
        if (text.n > 0 && scan_duration_ms(text, &ms) == 0 && ms <= CACHE_FACTS_LIFETIME_MS_MAX) {
            return ms;
        }
    }
    return 0;
}

void cache_facts_start(struct attempt *a)
{
    struct req *r = a->req;

    /* The provider's own copy of a conversation cannot be compared. */
    if (r->worker->misses == NULL || upstream_has_error(&a->upstream) || !call_is_chat(a->call) ||
        a->provider == NULL || a->call->facts->state || a->call->facts->thread) {
        return;
    }
    if (r->log.watch == NULL) {
        /* A provider that knows the length of its response has finished it. */
        miss_watch_start(r, headers_get(&a->upstream.headers, "content-length").n > 0);
    }
    if (r->log.watch != NULL) {
        const bool is_openai = a->dialect == DIALECT_OPENAI || a->dialect == DIALECT_RESPONSES;
        r->log.watch->facts.ready_ms = (uint64_t)loop_cluster_ms(a->worker->loop);
        r->log.watch->facts.lifetime_ms = is_openai ? cache_facts_named_lifetime_ms(a) : 0;
    } else {
        metric_inc(METRIC_prompt_cache_unchecked_total);
    }
}

/* --- prices --- */

static uint64_t cache_facts_difference(const struct attempt *a, const struct spec_model *listed,
                                       const struct chat_usage *u, const struct usage_part *moved,
                                       int sign, enum counted what)
{
    const struct spec_model *m = rating_model(a, listed, what);
    const bool lasting = a->long_cache;
    const i128 saving =
        price_of_part(m, u, &u->parts[0], lasting) - price_of_part(m, u, moved, lasting);

    return rating_amount(a, i128_max(0, sign * saving), what);
}

/* Returns how much less @u would cost with the tokens of @from in @to, or if @sign is -1, more. */
static struct misses_amount cache_facts_saving(const struct attempt *a, const struct spec_model *m,
                                               const struct chat_usage *u, enum usage_bucket from,
                                               enum usage_bucket to, int sign)
{
    struct usage_part moved;
    uint64_t cost;

    if (m == NULL || u->parts[0].tokens[from] == 0) {
        return (struct misses_amount){0, 0};
    }
    moved = u->parts[0];
    moved.tokens[to] += moved.tokens[from];
    moved.tokens[from] = 0;
    cost = cache_facts_difference(a, m, u, &moved, sign, COUNTED_COST);
    return (struct misses_amount){
        a->tariff != NULL ? cache_facts_difference(a, m, u, &moved, sign, COUNTED_CHARGED) : cost,
        cost};
}

static void cache_facts_price(const struct attempt *a, const struct spec_model *m,
                              const struct chat_usage *u, struct misses_prices *ret)
{
    static const enum usage_bucket buckets[] = {BUCKET_CACHE_WRITE_LONG, BUCKET_CACHE_WRITE,
                                                BUCKET_INPUT};

    ret->write_premium = (struct misses_amount){0, 0};
    for (size_t i = 0; i < ARRAY_LEN(buckets); i++) {
        ret->of[i] =
            (struct misses_price){u->parts[0].tokens[buckets[i]],
                                  cache_facts_saving(a, m, u, buckets[i], BUCKET_CACHE_READ, 1)};
        if (buckets[i] != BUCKET_INPUT) {
            const struct misses_amount more =
                cache_facts_saving(a, m, u, buckets[i], BUCKET_INPUT, 1);
            ret->write_premium.charged_pusd += more.charged_pusd;
            ret->write_premium.cost_pusd += more.cost_pusd;
        }
    }
}

/* Marks and a longer lifetime avoid misses, but make the writes of every request dearer. */
static void cache_facts_price_setting(const struct attempt *a, const struct spec_model *m,
                                      const struct chat_usage *u, struct misses_prices *ret)
{
    const bool is_bare = u->cache_read_tokens + u->cache_write_tokens == 0;
    const enum usage_bucket from = is_bare ? BUCKET_INPUT : BUCKET_CACHE_WRITE;
    const enum usage_bucket to = is_bare ? BUCKET_CACHE_WRITE : BUCKET_CACHE_WRITE_LONG;

    ret->dearer =
        (struct misses_price){u->parts[0].tokens[from], cache_facts_saving(a, m, u, from, to, -1)};
    if (is_bare) {
        ret->setting = ROW_SETTING_MARKS;
    } else if (ret->dearer.extra.cost_pusd >
               0) { /* Otherwise the model may have no such lifetime. */
        ret->setting =
            a->translation.added_marks_ttl_s > 0 ? ROW_SETTING_ROUTE_HOUR : ROW_SETTING_CLIENT_HOUR;
    }
}

/* --- the target --- */

static bool cache_facts_is_diverted(const struct attempt *a)
{
    const struct route_plan *p = &a->call->plan;
    bool is = a->call->candidate_index > 0 ||
              (p->affinity.placement != 0 && p->affinity.is_warm && !a->candidate.is_home);

    for (size_t i = 0; i < p->n && !is; i++) {
        is = p->candidates[i].way != HEALTH_FINE;
    }
    return is;
}

static void cache_facts_read_target(const struct attempt *a, struct miss_watch *w)
{
    const struct view_route *asked = a->call->plan.route, *route = a->candidate.route;
    const struct attempt_translation *t = &a->translation;
    struct turn_facts *f = &w->facts;

    f->asked = miss_watch_hash(w, slice_str(a->req->record->model_asked), 0);
    f->provider = miss_watch_hash(w, a->candidate.provider->name, 0);
    f->model = miss_watch_hash(w, a->candidate.model, 0);
    if (a->byok) {
        f->account = miss_watch_hash(w, a->req->caller.vendor_key, 0);
    } else if (a->credential.current != NULL) {
        f->account = miss_watch_hash(w, slice_str(a->credential.current->account), 0);
    }
    f->rules = asked != NULL && asked->spec.transform.on ? asked->revision : 0;
    f->translation =
        turn_mix(turn_mix(a->dialect, t->reasoning_removed), route != NULL ? route->revision : 0);
    if (t->fitted != NULL) {
        f->translation = miss_watch_hash(w, slice_str(t->fitted), f->translation);
    }
    f->flags = cache_facts_is_diverted(a) ? TURN_DIVERTED : 0;
}

/* An operator's own server has its own cache, whatever its dialect. Claude runs only at vendors. */
static bool cache_facts_has_vendor_rules(const struct attempt *a, const struct model_profile *p)
{
    const struct view_provider *provider = a->candidate.provider;

    return !provider->is_own_server || provider->biller != NULL || strcmp(p->family, "claude") == 0;
}

static uint64_t cache_facts_lifetime_ms(const struct attempt *a, const struct caching *c,
                                        const struct chat_usage *u)
{
    const bool is_long =
        a->translation.facts->long_cache || a->translation.added_marks_ttl_s >= CACHING_HOUR_TTL_S;
    /* A request may keep its system prompt for an hour, and its messages for minutes. */
    const bool wrote_short = u->write_told && u->parts[0].tokens[BUCKET_CACHE_WRITE] > 0;

    if (PLANTED(short_prompt_cache)) {
        return 2000;
    }
    return UINT64_C(1000) * (is_long && !wrote_short ? CACHING_HOUR_TTL_S : c->ttl_s);
}

void cache_facts_on_usage(struct attempt *a, const struct chat_usage *u)
{
    struct miss_watch *w = a->req->log.watch;
    struct turn_facts *f = &w->facts;
    const struct spec_model *m = cost_model(a, u);
    const uint64_t waited_ms = (loop_now_us(a->worker->loop) - a->upstream.sent_us) / 1000;
    const bool has_price = m != NULL && m->price.cache_read_pusd >= 0 &&
                           m->price.cache_read_pusd < m->price.input_pusd;
    const bool has_cached = u->cache_read_tokens + u->cache_write_tokens > 0;
    struct model_profile profile;
    struct caching c;

    view_profile(a->view, a->candidate.provider, a->dialect, a->candidate.model, &profile);
    c = profile_caching(&profile);
    /* The counts of several runs of a model do not describe the prompt. Gemini and Bedrock leave
     * out a count that is 0, and other servers have none if they do not report their cache. */
    if (u->n_parts != 1 || u->estimated || u->total_only || u->input_tokens > INT32_MAX ||
        u->tools.searches + u->tools.file_searches + u->tools.containers > 0 ||
        !(has_cached || u->read_told ||
          ((a->dialect == DIALECT_GEMINI || a->dialect == DIALECT_BEDROCK) &&
           (has_price || c.kind != PROFILE_CACHE_NONE)))) {
        return;
    }
    cache_facts_read_target(a, w);
    f->sent_ms = (uint64_t)loop_cluster_ms(a->worker->loop) - waited_ms;
    f->input_tokens = u->input_tokens;
    f->read_tokens = u->cache_read_tokens;
    f->written_tokens = u->cache_write_tokens;
    if (c.kind != PROFILE_CACHE_NONE && cache_facts_has_vendor_rules(a, &profile)) {
        f->min_tokens = (uint64_t)c.min_tokens;
        f->flags |= TURN_KNOWN_CACHE | (c.kind == PROFILE_CACHE_MARKS ? TURN_NEEDS_MARKS : 0);
    }
    f->flags |= has_price ? TURN_KNOWN_CACHE : 0;
    if (f->lifetime_ms == 0 && (f->min_tokens > 0 || f->written_tokens > 0)) {
        f->lifetime_ms = cache_facts_lifetime_ms(a, &c, u);
    }
    cache_facts_price(a, attempt_client_pays(a) ? NULL : m, u, &w->known.prices);
    w->known.prices.setting = ROW_SETTING_NONE;
    if ((f->flags & TURN_NEEDS_MARKS) != 0 && f->input_tokens >= f->min_tokens && !a->byok) {
        cache_facts_price_setting(a, m, u, &w->known.prices);
    }
    w->is_settled = true;
}
