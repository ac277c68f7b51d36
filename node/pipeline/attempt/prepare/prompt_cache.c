#include "node/pipeline/attempt/prepare/prompt_cache.h"

#include <pthread.h>
#include <string.h>

#include "base/body/bulk.h"
#include "node/gov/lease/survey/counts.h"
#include "node/gov/lease/survey/survey.h"
#include "node/llm/profile/caching.h"
#include "node/llm/translate/fit/cache_history.h"
#include "node/pipeline/attempt/prepare/fitting.h"
#include "node/pipeline/request/agent.h"
#include "node/policy/routing/route_terms.h"

#define PROMPT_DEPTH_MAX 64

/* They keep the uses of one hash key apart. */
enum { PROMPT_HASH_CLIENT = 0x70630001, PROMPT_HASH_SESSION, PROMPT_HASH_START };

/* All workers share the history. */
static pthread_mutex_t prompt_cache_lock = PTHREAD_MUTEX_INITIALIZER;
static struct cache_history prompt_cache_history;

/* The state of an attempt that may get marks. */
struct prompt_cache {
    struct attempt *attempt;
    struct cache_request request; /* Its `ttl_s` is 0 if the history does not follow it. */
    struct cache_plan in_place;   /* For a request in the provider's own API. */
};

static struct sip_id prompt_cache_hash(const struct attempt *a, struct sip_id id, struct slice part)
{
    return crypto_sip_id(survey_counts(a->worker->gov)->key, id.v, part);
}

/* --- marks --- */

static bool prompt_cache_on_settle(void *state, enum attempt_charge *charge)
{
    struct prompt_cache *p = state;
    const struct attempt *a = p->attempt;

    (void)charge;
    if (p->request.ttl_s > 0 && a->translation.added_marks_ttl_s > 0 && a->relay.parser != NULL) {
        const struct chat_usage *u = chat_answer_usage(a->relay.parser);
        pthread_mutex_lock(&prompt_cache_lock);
        cache_history_on_usage(&prompt_cache_history, &p->request, u->cache_read_tokens,
                               u->cache_write_tokens);
        pthread_mutex_unlock(&prompt_cache_lock);
    }
    return false;
}

static const struct response_filter prompt_cache_filter = {.on_settle = prompt_cache_on_settle};

static struct prompt_cache *prompt_cache_of(struct attempt *a)
{
    struct prompt_cache *p = response_filter_state(a, &prompt_cache_filter);

    if (p == NULL) {
        p = response_filter_add(a, &prompt_cache_filter, sizeof *p);
        p->attempt = a;
    }
    return p;
}

/* Returns those of @marks whose prefixes were also sent a moment ago. */
static unsigned prompt_cache_limit(struct cache_request *q, const struct cache_shape *s,
                                   unsigned marks)
{
    struct cache_prefixes prefixes;
    unsigned kept;

    if (!cache_shape_prefixes(s, marks, q->client, &prefixes)) {
        return marks;
    }
    pthread_mutex_lock(&prompt_cache_lock);
    kept = cache_history_limit(&prompt_cache_history, q, &prefixes, marks);
    pthread_mutex_unlock(&prompt_cache_lock);
    if (kept != marks) {
        q->ttl_s = 0; /* The usage does not show whether the other marks would have paid. */
    }
    return kept;
}

/* Plans for a model that caches nothing without marks, and bills more for what they write. */
static void prompt_cache_plan_writes(struct attempt *a, const struct cache_shape *s,
                                     struct cache_plan *plan)
{
    struct cache_request *q = &prompt_cache_of(a)->request;
    struct sip_id id = {{PROMPT_HASH_CLIENT, s->tools_bytes > 0}};
    struct cache_examples examples;
    bool may_have_examples, is_wasteful;

    id = prompt_cache_hash(a, id, a->req->caller.key->id);
    id = prompt_cache_hash(a, id, a->candidate.provider->name);
    q->client = prompt_cache_hash(a, id, a->candidate.model).v[0];
    q->now_ms = loop_now_us(a->worker->loop) / 1000;
    q->ttl_s = plan->hour ? CACHING_HOUR_TTL_S : CACHING_SHORT_TTL_S;
    may_have_examples = cache_shape_examples(s, q->client, &examples);
    pthread_mutex_lock(&prompt_cache_lock);
    if (may_have_examples && cache_history_has_examples(&prompt_cache_history, q, &examples)) {
        plan->marks |= CACHE_AT_PREVIOUS;
    } else if (cache_history_continues(&prompt_cache_history, q, s)) {
        plan->marks |= CACHE_AT_PREVIOUS | CACHE_AT_END;
    }
    is_wasteful = cache_history_is_wasteful(&prompt_cache_history, q);
    pthread_mutex_unlock(&prompt_cache_lock);
    if (is_wasteful && plan->marks != 0) {
        plan->marks = prompt_cache_limit(q, s, plan->marks);
    }
}

/* --- the key --- */

/* Requests with different keys do not share a cache. So the key follows the start of the prompt,
 * except in a coding agent's session, which is long and busy enough for a server of its own. From
 * GPT-5.6 on, a key no longer selects a server. */
static void prompt_cache_plan_key(struct attempt *a, const struct cache_shape *s,
                                  struct translate_target *to)
{
    const bool by_session = a->req->caller.agent != NULL && !to->profile->cache_breakpoints;
    const struct slice session = by_session ? agent_session(a->req) : SLICE("");
    struct sip_id id = {{session.n > 0 ? PROMPT_HASH_SESSION : PROMPT_HASH_START, 0}};
    struct buf start;

    buf_init(&start, SIZE_MAX / 2);
    if (session.n > 0) {
        buf_add_slice(&start, session);
    } else {
        cache_shape_add_start(s, &start);
    }
    id = prompt_cache_hash(a, id, a->req->caller.key->spec.team);
    id = prompt_cache_hash(a, id, buf_slice(&start));
    buf_deinit(&start);
    static_assert(2 * sizeof id + 1 == PROMPT_CACHE_KEY_BYTES, "the key is the hash in hex");
    hex_encode(&id, sizeof id, to->cache.key);
}

/* --- the plan --- */

static bool prompt_cache_applies(const struct attempt *a)
{
    return a->provider != NULL && a->api->input == CALL_INPUT_CHAT &&
           a->api->output != CALL_OUTPUT_TOKEN_COUNT;
}

/* Whether the route's target sets fields that place marks. They count as the client's own. */
static bool prompt_cache_is_set(const struct attempt *a)
{
    const struct view_target *t = a->candidate.target;

    for (size_t i = 0; t != NULL && i < t->spec->set.n; i++) {
        if (slice_eq(t->spec->set.of[i].name, SLICE("cache_control")) ||
            slice_eq(t->spec->set.of[i].name, SLICE("prompt_cache_options")) ||
            slice_eq(t->spec->set.of[i].name, SLICE("caching")) ||
            body_is_given(body_get(body_of_text(t->spec->set.of[i].json), "gateway.caching"))) {
            return true;
        }
    }
    return false;
}

static void prompt_cache_count(size_t *missing, size_t bytes)
{
    *missing -= bytes < *missing ? bytes : *missing;
}

static bool prompt_cache_count_piece(void *arg, struct slice piece)
{
    size_t *missing = arg;

    prompt_cache_count(missing, piece.n);
    return *missing > 0;
}

/* Lowers *@missing by the size of @v without white space and escapes, which are no part of a
 * prompt. It reads only until that is 0. */
static void prompt_cache_measure(struct body v, size_t *missing, unsigned depth)
{
    const enum body_type type = body_type(v);
    struct body_iter it;

    if (type == BODY_ABSENT || *missing == 0) {
        return;
    }
    if (type < BODY_STRING || depth == PROMPT_DEPTH_MAX) {
        prompt_cache_count(missing, body_size(v) + 1);
        return;
    }
    prompt_cache_count(missing, 3); /* Quotes or brackets, and a separator. */
    if (type == BODY_STRING) {
        body_string_while(v, prompt_cache_count_piece, missing);
        return;
    }
    for (body_iter_init(&it, v); *missing > 0 && body_next(&it);) {
        prompt_cache_count(missing, type == BODY_OBJECT ? it.key.n + 3 : 0);
        prompt_cache_measure(it.value, missing, depth + 1);
    }
}

/* Returns the first of CACHE_AT_TOOLS, CACHE_AT_SYSTEM and CACHE_AT_END up to which the prompt has
 * @min_bytes, or 0. */
static unsigned prompt_cache_reaches(struct body request, const struct cache_shape *s,
                                     size_t min_bytes)
{
    size_t missing = min_bytes;
    struct body_iter it;

    if (s->tools_bytes + s->system_bytes >= min_bytes) {
        prompt_cache_measure(s->tools_bytes > 0 ? s->tools : (struct body){0}, &missing, 0);
        if (missing == 0) {
            return CACHE_AT_TOOLS;
        }
        prompt_cache_measure(s->system, &missing, 0);
        /* Further system messages may precede the first of the others. */
        for (body_iter_init(&it, s->messages);
             missing > 0 && s->system_bytes > 0 && s->system_bytes > body_size(s->system) &&
             body_next(&it) &&
             (!body_is_given(s->first) || body_offset(it.value) < body_offset(s->first));) {
            if (body_offset(it.value) != body_offset(s->system)) {
                prompt_cache_measure(it.value, &missing, 0);
            }
        }
        if (missing == 0) {
            return CACHE_AT_SYSTEM;
        }
    }
    missing = min_bytes;
    prompt_cache_measure(request, &missing, 0);
    return missing == 0 ? CACHE_AT_END : 0;
}

/* A token has at least one byte, so no mark is left out that the provider would have honored. */
static void prompt_cache_plan(struct attempt *a, struct spec_prompt_cache settings,
                              struct translate_target *to)
{
    const struct caching caching = profile_caching(to->profile);
    const struct chat_facts *facts = a->translation.facts;
    const size_t min_bytes = (size_t)caching.min_tokens;
    bool writes, takes_key;
    struct cache_shape s;
    unsigned reached;

    if ((facts->body_bytes < min_bytes && !facts->refers) || prompt_cache_is_set(a)) {
        return;
    }
    writes = caching.kind == PROFILE_CACHE_MARKS &&
             (fit_cache_form(to) != CACHE_FORM_NONE || fit_cache_end_mark(to) != NULL);
    takes_key = fit_takes_cache_key(to);
    if (!writes && !takes_key) {
        return;
    }
    cache_shape_read(a->req->dialect, attempt_body(a), &s);
    reached = prompt_cache_reaches(attempt_body(a), &s, min_bytes);
    if (reached == 0 && !facts->refers) {
        return;
    }
    if (takes_key) {
        prompt_cache_plan_key(a, &s, to);
    }
    /* With breakpoints, the end is written anyway, so this mark is free. */
    if ((writes || fit_takes_breakpoints(to)) && s.system_bytes > 0 &&
        (reached & (CACHE_AT_TOOLS | CACHE_AT_SYSTEM)) != 0) {
        to->cache.marks = CACHE_AT_SYSTEM;
    }
    if (writes) {
        to->cache.marks |= reached & CACHE_AT_TOOLS;
        to->cache.hour = settings.ttl == SPEC_TTL_1H && to->profile->cache_hour;
        prompt_cache_plan_writes(a, &s, &to->cache);
    }
}

void attempt_plan_billing(struct attempt *a, struct translate_target *to)
{
    const struct spec_prompt_cache settings = route_prompt_cache(&a->candidate);
    const struct fitness_target target = attempt_fitness_target(a);
    const struct chat_facts *facts = a->translation.facts;

    if (!prompt_cache_applies(a)) {
        return;
    }
    if (!facts->tier_open || facts->tier != USAGE_TIER_STANDARD) {
        fitness_describe_tiers(&target, a->req->budgets.hard_usd, to);
    }
    if (fitness_adds_marks(&target, to, settings, a->req->dialect, attempt_is_native(a))) {
        prompt_cache_plan(a, settings, to);
    }
    if (attempt_is_native(a) && (to->cache.marks != 0 || to->cache.key[0] != 0)) {
        prompt_cache_of(a)->in_place = to->cache;
    }
}

/* --- requests in the provider's own API --- */

/* @key may be empty, and @end NULL. A member that the request has stays as it is. */
static enum step_result prompt_cache_add_members(struct attempt *a, const char *key,
                                                 const struct cache_end_mark *end)
{
    const struct body request = attempt_body(a);
    struct body_edit e;

    if (key[0] == 0 || body_type(body_get(request, "prompt_cache_key")) != BODY_ABSENT) {
        key = NULL;
    }
    if (end != NULL && body_type(body_get(request, end->key)) != BODY_ABSENT) {
        end = NULL;
    }
    if (key == NULL && end == NULL) {
        return STEP_NEXT;
    }
    (void)body_edit_begin(&e, request, BODY_SETTINGS);
    cache_native_add_members(&e, key, end);
    return attempt_edit_end(a, &e, true);
}

enum step_result attempt_convert_marks(struct attempt *a, const struct translate_target *to)
{
    const struct cache_end_mark *end = fit_cache_end_mark(to);
    enum step_result next = STEP_NEXT;
    struct body_edit e;

    if (end == NULL || to->counts || prompt_cache_is_set(a) ||
        body_is_given(body_get(attempt_body(a), end->key)) ||
        !cache_native_has_controls(attempt_body(a))) {
        return STEP_NEXT;
    }
    if (a->translation.facts->long_cache) {
        attempt_report_fitted(a, "cache_control.ttl");
    }
    if (fit_takes_breakpoints(to)) {
        (void)body_edit_begin(&e, attempt_body(a), BODY_STRUCTURE);
        next = attempt_edit_end(a, &e, cache_native_convert(&e));
    }
    /* A mark at the end stands for those that have no other form. */
    return next == STEP_NEXT && cache_native_has_controls(attempt_body(a))
               ? prompt_cache_add_members(a, "", end)
               : next;
}

enum step_result attempt_add_marks(struct attempt *a, const struct translate_target *to)
{
    const struct prompt_cache *p = response_filter_state(a, &prompt_cache_filter);
    const struct cache_end_mark *end;
    enum step_result next = STEP_NEXT;
    struct translate_target planned;
    struct body_edit e;
    bool marked = false;

    if (p == NULL || !attempt_is_native(a) || cache_native_is_marked(attempt_body(a))) {
        return STEP_NEXT;
    }
    planned = *to;
    planned.cache = p->in_place;
    end = (planned.cache.marks & CACHE_AT_END) ? fit_cache_end_mark(to) : NULL;
    if (planned.cache.marks != 0 && fit_cache_form(to) != CACHE_FORM_NONE) {
        (void)body_edit_begin(&e, attempt_body(a), BODY_STRUCTURE);
        marked = cache_native_mark(&e, &planned);
        next = attempt_edit_end(a, &e, marked);
    }
    a->translation.added_marks_ttl_s = marked || end != NULL ? cache_added_ttl_s(&planned) : 0;
    return next == STEP_NEXT ? prompt_cache_add_members(a, planned.cache.key, end) : next;
}
