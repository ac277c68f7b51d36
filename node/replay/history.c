/* What happened at the time: where a request was sent, which targets failed, and what each has
 * served. Both configurations meet the same providers. */
#include "base/check.h"
#include "node/replay/attempt.h"

#define HISTORY_OUTAGE_US 60000000 /* A target stays down so long, unless it serves a request. */
#define HISTORY_DRAWS_MAX 256

static struct replay_outage *history_outage(const struct replay *r, uint64_t target)
{
    struct replay_memo *memo = r->sides[0].memo;

    return &memo->outages[target / 2 % ARRAY_LEN(memo->outages)];
}

static void history_add(struct replay *r, struct replay_call *c, uint64_t target,
                        enum replay_fault fault)
{
    const struct replay_failed failed = {c->failed, target, fault};

    c->failed = arena_dup(&r->batch_arena, &failed, sizeof failed);
}

/* The gateway's own refusals have no status, and are decided again. */
static void history_read_failure(struct replay *r, yyjson_val *entry, struct replay_call *c)
{
    const struct slice code = json_slice(yyjson_obj_get(entry, "code"));
    const uint64_t status = yyjson_get_uint(yyjson_obj_get(entry, "status"));
    const uint64_t target = replay_target_id(json_slice(yyjson_obj_get(entry, "provider")),
                                             json_slice(yyjson_obj_get(entry, "model")));

    if (yyjson_get_uint(yyjson_obj_get(entry, "attempt")) == 1) {
        c->first_tried = target;
    }
    if (status == 0 && slice_eq(code, SLICE("unsupported_parameter"))) {
        history_add(r, c, target, FAULT_UNSUPPORTED);
    } else if (status < 429 && status != 401 &&
               (status >= 400 || slice_eq(code, SLICE("upstream_error")))) {
        history_add(r, c, target, FAULT_REQUEST);
    } else if (status > 400 || (slice_search(code, SLICE("upstream")) < code.n &&
                                !slice_eq(code, SLICE("upstream_rate_limited")))) {
        history_add(r, c, target, FACT(&c->recorded, is_byok) ? FAULT_REQUEST : FAULT_OUTAGE);
    }
}

void replay_read_failures(struct replay *r, const struct row *row, struct replay_call *c)
{
    yyjson_val *entry;
    yyjson_doc *doc;
    size_t i, n;

    if (!c->is_estimated && row->provider.n > 0) {
        c->first_tried = c->served_by = replay_target_id(row->provider, row->model);
    }
    c->was_invalid =
        c->is_estimated && row->attempts == 0 && slice_eq(row->code, SLICE("invalid_request"));
    c->began_at_fallback = slice_eq(row->chosen, SLICE(ROUTE_WHY_FALLBACK));
    if (row->failures.n == 0 || json_parse(row->failures, &doc, NULL) != 0) {
        return;
    }
    yyjson_arr_foreach(yyjson_doc_get_root(doc), i, n, entry)
    {
        history_read_failure(r, entry, c);
    }
    yyjson_doc_free(doc);
}

bool replay_had_fault(const struct replay_attempt *a, enum replay_fault fault)
{
    for (const struct replay_failed *it = a->call->failed; it != NULL; it = it->next) {
        if (it->target == a->target->hash && it->fault == fault) {
            return true;
        }
    }
    return false;
}

const char *replay_failure(const struct replay_attempt *a)
{
    const struct replay_outage *outage = history_outage(a->side->replay, a->target->hash);

    if (a->is_as_recorded || (a->call->flags & ROW_CACHE_HIT) != 0) {
        return NULL;
    }
    for (const struct replay_failed *it = a->call->failed; it != NULL; it = it->next) {
        if (it->target == a->target->hash && it->fault != FAULT_UNSUPPORTED) {
            return "upstream_error";
        }
    }
    return outage->target == a->target->hash &&
                   a->call->at_us < outage->failed_us + HISTORY_OUTAGE_US
               ? "upstream_error"
               : NULL;
}

/* --- what targets have served --- */

struct facts replay_features(const struct replay_call *c)
{
    struct facts f = c->recorded;

    FACT_SET(&f, n_messages, 0);
    FACT_SET(&f, media_steps, 0);
    return f;
}

/* The key stands for the application, whose unrecorded features are likely to be the same. */
uint64_t replay_kind(const struct replay_call *c, uint64_t seed)
{
    struct facts f = replay_features(c);

    f.words[FACTS_USAGE] = slice_hash(c->facts.asked, seed);
    return slice_hash(slice_of((const char *)&f, sizeof f), slice_hash(c->key, 0));
}

void replay_learn_served(struct replay *r, const struct replay_call *c)
{
    struct replay_memo *memo = r->sides[0].memo;
    const uint64_t kind = replay_kind(c, c->served_by);

    if (c->served_by != 0 && FACT(&c->recorded, has_request)) {
        memo->served[kind % ARRAY_LEN(memo->served)] = kind;
    }
}

bool replay_has_served(const struct replay_attempt *a)
{
    const struct replay_memo *memo = a->side->replay->sides[0].memo;
    const uint64_t kind = replay_kind(a->call, a->target->hash);

    return memo->served[kind % ARRAY_LEN(memo->served)] == kind;
}

/* --- the recorded route --- */

struct candidate *replay_find_candidate(const struct route_plan *p, uint64_t target)
{
    for (struct candidate *it = p->candidates; it < p->candidates + p->n; it++) {
        if (replay_candidate_id(it) == target) {
            return it;
        }
    }
    return NULL;
}

static bool history_is_drawn(const struct route_plan *p, const struct candidate *c)
{
    const struct route_chain own = {c->route, c->outer};
    bool is = false;

    for (const struct route_chain *it = &own; it != NULL && it->route != NULL; it = it->outer) {
        is = is ||
             (it->route->spec.targets.n > 1 && (it->route->spec.strategy == SPEC_ROUTE_WEIGHTED ||
                                                it->route->spec.sticky == SPEC_STICKY_PREFIX));
    }
    return is && c->group == 0 && c->target->spec->weight > 0 && p->affinity.sticky == 0;
}

/* Finds random draws with which the present route starts where the request did. */
static void history_find_seed(struct replay_attempt *a, struct replay_call *c)
{
    const struct candidate *first = replay_find_candidate(&a->plan, c->first_tried);

    if (first == NULL || !history_is_drawn(&a->plan, first)) {
        return;
    }
    for (size_t i = 0;
         i < HISTORY_DRAWS_MAX && replay_candidate_id(a->plan.candidates) != c->first_tried; i++) {
        (void)replay_plan(a, c->facts.asked, ++c->seed);
    }
}

/* An open circuit breaker leaves no failed attempt in the record, only a target passed over. */
static void history_find_skipped(const struct replay_attempt *a, struct replay_call *c)
{
    const struct candidate *first = replay_find_candidate(&a->plan, c->first_tried);

    for (const struct candidate *it = a->plan.candidates; first != NULL && it < first; it++) {
        const uint64_t id = replay_candidate_id(it);

        if ((c->began_at_fallback && it->group < first->group) ||
            history_outage(a->side->replay, id)->target == id) {
            history_add(a->side->replay, c, id, FAULT_SKIPPED);
        }
    }
}

bool replay_recall(struct replay *r, struct replay_call *c, struct arena *arena)
{
    const struct candidate *served = NULL;
    struct replay_attempt a;

    for (const struct replay_failed *it = c->failed; it != NULL; it = it->next) {
        if (it->fault == FAULT_OUTAGE) {
            *history_outage(r, it->target) = (struct replay_outage){it->target, c->at_us};
        }
    }
    if (history_outage(r, c->served_by)->target == c->served_by) {
        history_outage(r, c->served_by)->target = 0;
    }
    if ((c->first_tried == 0 && !c->was_invalid) ||
        replay_begin(&a, &r->sides[0], c, arena) != NULL) {
        return true;
    }
    if (replay_plan(&a, c->facts.asked, c->seed)) {
        history_find_seed(&a, c);
        history_find_skipped(&a, c);
        served = replay_find_candidate(&a.plan, c->served_by);
    }
    c->is_off_route = served == NULL && c->served_by != 0;
    if (c->is_off_route && replay_plan(&a, replay_served_name(&a), 0)) {
        served = replay_find_candidate(&a.plan, c->served_by);
    }
    if (served != NULL) {
        replay_aim(&a, served);
        c->caching = replay_caching(&a);
        c->variant = route_variant_of(served);
        c->maker = a.fit->maker;
        c->reasoned = a.fit->reasons || FACT(&c->recorded, reasoning_tokens) > 0;
    }
    return !c->was_invalid || a.plan.n == 0;
}
