/* Step habit: clients of other gateways keep their paths, headers and fields
 * (node/policy/compat). What
 * they wish becomes what our own headers say, and a plan of our own; only they pay for it. */
#include <string.h>

#include "base/check.h"
#include "node/pipeline/request/req.h"

#define HABIT_BODY_EXTRA 4096

enum step_next req_habit(struct req *r)
{
    const struct headers *from = &exchange_request(r->exchange)->headers;
    struct habits *h;

    if (!r->foreign) {
        return STEP_ON;
    }
    h = arena_alloc(r->arena, sizeof *h);
    habits_init(h, r->arena, r->door_of);
    h->provider = r->door_provider;
    for (size_t i = 0; i < from->n; i++) {
        habit_header(h, from->v[i].name, from->v[i].value);
    }
    r->habits = h;
    return STEP_ON;
}

/* Providers have fields of these names, too: they are ours when they name what is set up here. */
static bool habit_is_ours(const struct req *r, yyjson_val *body)
{
    yyjson_val *one, *guards = yyjson_obj_get(body, "guardrails");
    bool ours =
        view_prompt_find(r->view, r->key, json_slice(yyjson_obj_get(body, "prompt_id"))) != NULL;
    size_t i, n;

    yyjson_arr_foreach(guards, i, n, one)
    {
        yyjson_obj_iter it = yyjson_obj_iter_with(one); /* "name", or {"name": ...} */
        yyjson_val *name = yyjson_is_obj(one) ? yyjson_obj_iter_next(&it) : one;
        ours = ours || view_guard_exists(r->view, json_slice(name));
    }
    return ours;
}

void req_habit_guess(struct req *r)
{
    size_t n = r->body.n_bytes;
    char *flat = arena_alloc(r->arena, n + 1);
    yyjson_doc *doc = NULL;

    if (json_parse_loose_raw(slice_of(flat, chunkq_peek(&r->body, 0, flat, n)), &doc) == 0 &&
        habit_is_ours(r, yyjson_doc_get_root(doc))) {
        r->habits = arena_alloc(r->arena, sizeof *r->habits);
        habits_init(r->habits, r->arena, HABIT_LITELLM);
    }
    yyjson_doc_free(doc);
}

/* --- the body --- */

static void habit_say(struct req *r, const char *name, struct slice value)
{
    if (value.n > 0 && !headers_has(&exchange_request(r->exchange)->headers, name)) {
        exchange_set_header(r->exchange, name, value);
        r->has_own_headers = true;
    }
}

/* In our own words; what the client said in them stays. */
static void habit_say_all(struct req *r)
{
    const struct habits *h = r->habits;
    struct jsonw w;
    struct buf tags;

    habit_say(r, "x-quorate-user", h->user);
    habit_say(r, "x-quorate-session", h->session);
    habit_say(r, "x-quorate-cache", slice_str(h->cache != NULL ? h->cache : ""));
    if (h->n_tags > 0) {
        buf_init(&tags, 64u << 10);
        jsonw_init(&w, &tags);
        jsonw_obj(&w);
        for (size_t i = 0; i < h->n_tags; i++) {
            jsonw_key_slice(&w, h->tag_names[i]);
            jsonw_slice(&w, h->tag_values[i]);
        }
        jsonw_obj_end(&w);
        habit_say(r, "x-quorate-metadata", buf_slice(&tags));
        buf_deinit(&tags);
    }
    r->include_cost = r->include_cost || h->include_cost;
    if (h->timeout_ms > 0 && r->timeout_ms == 0) {
        r->timeout_ms = h->timeout_ms;
        timer_start(&r->deadline, r->timeout_ms);
    }
}

static bool habit_is_known(const void *view, struct slice model)
{
    size_t slash = slice_find(model, '/');

    return view_route_find(view, model) != NULL ||
           (slash < model.n && view_provider_find(view, slice_of(model.p, slash)) != NULL);
}

/* The provider that the client names elsewhere goes before the model. */
static struct slice habit_full_model(struct req *r)
{
    struct habits *h = r->habits;
    struct slice model = habit_model(h, slice_str(r->facts->model));

    if (h->route.n > 0) {
        return h->route;
    }
    if (h->of == HABIT_HELICONE) {
        model = habit_model_list(h, model, habit_is_known, r->view);
    }
    if (h->provider.n == 0 || habit_is_known(r->view, model)) {
        return model;
    }
    return slice_str(
        arena_join(r->arena, slice_str(arena_join(r->arena, h->provider, SLICE("/"))), model));
}

static bool habit_scan(struct req *r, struct slice body, struct slice model)
{
    chat_scan_reset(r->scan);
    chunkq_deinit(&r->body);
    chunkq_init(&r->body);
    chunkq_add_copy(&r->body, body.p, body.n);
    return req_openai_admit(r) && chat_scan_named(r->scan, model) &&
           chat_scan_feed(r->scan, body.p, body.n) == 0 && chat_scan_end(r->scan, &r->facts) == 0;
}

/* Bodies of the other dialects hold no wishes; but path and headers say who is asked here too. */
static void habit_rename(struct req *r)
{
    struct slice model = arena_slice(r->arena, habit_full_model(r));
    bool stream = r->facts->stream;

    if (!slice_eq(model, slice_str(r->facts->model)) &&
        !(chat_scan_named(r->scan, model) && chat_scan_path(r->scan, model, stream))) {
        habit_refuse(r->habits, "model", "with its provider or route it is no model's name");
    }
}

/* A client cannot switch its team's records off, and must not be left to believe that it has. */
static void habit_check_records(struct req *r)
{
    const struct view_team *team = view_team_find(r->view, r->key);

    if (r->habits->unrecorded != NULL && team != NULL && team->record_content) {
        habit_refuse(r->habits, r->habits->unrecorded, "the texts of this team are recorded");
    }
}

bool req_habit_body(struct req *r)
{
    struct habits *h = r->habits;
    size_t n = r->body.n_bytes;
    struct slice model, body;
    struct buf out;
    char *flat;
    bool ok = true;

    buf_init(&out, 2 * n + HABIT_BODY_EXTRA);
    if (r->dialect == DIALECT_OPENAI || r->dialect == DIALECT_RESPONSES) {
        flat = arena_alloc(r->arena, n + 1);
        body = slice_of(flat, chunkq_peek(&r->body, 0, flat, n));
        if (habit_body(h, body, &out)) {
            body = buf_slice(&out);
        }
        model = arena_slice(r->arena, habit_full_model(r));
        ok = habit_scan(r, body, model);
    } else {
        habit_rename(r);
    }
    buf_deinit(&out);
    habit_check_records(r);
    if (ok && h->param != NULL) {
        (void)req_fail(r, 400, "invalid_request", "%s cannot be had here: %s.", h->param, h->why);
        r->error.param = h->param;
        return false;
    }
    habit_say_all(r);
    return ok;
}

/* --- the plan --- */

static bool habit_has(const struct habit_names *names, const struct view_provider *p)
{
    for (size_t i = 0; i < names->n; i++) {
        struct slice name = habit_vendor(names->v[i]);
        if (slice_eq(name, p->name) ||
            (p->vendor != NULL && slice_eq(name, slice_str(p->vendor->name)))) {
            return true;
        }
    }
    return false;
}

/* The place of @p among those that are to be asked first. */
static size_t habit_rank(const struct habits *h, const struct view_provider *p)
{
    size_t i = 0;

    while (i < h->order.n &&
           !habit_has(&(const struct habit_names){.v = {h->order.v[i]}, .n = 1}, p)) {
        i++;
    }
    return i;
}

/* A price that is not known may be any. No token is shorter than a byte. */
static bool habit_affords(const struct habits *h, const struct route_ask *q,
                          const struct candidate *c)
{
    const struct spec_model *m = view_model_find(q->view, c->provider->name, c->model, q->wall_ms);
    const struct spec_price *p;

    if (m == NULL) {
        return false;
    }
    p = &m->price;
    for (const struct spec_model *tier = m;
         tier != NULL && tier->long_above > 0 && q->chat->body_bytes > (uint64_t)tier->long_above;
         tier = tier->longer) {
        p = &tier->long_price;
    }
    return p->input_pusd <= h->max_price.input_pusd && p->output_pusd <= h->max_price.output_pusd &&
           m->request_pusd <= h->max_price.request_pusd;
}

static bool habit_allows(const struct habits *h, const struct route_ask *q,
                         const struct candidate *c)
{
    return (h->only.n == 0 || habit_has(&h->only, c->provider)) &&
           !habit_has(&h->ignore, c->provider) && (!h->max_price.is_said || habit_affords(h, q, c));
}

static void habit_add(struct req *r, const struct route_ask *q, struct slice model,
                      struct route_plan *all)
{
    const struct habits *h = r->habits;
    const struct spec_labels wants = {.of = r->habits->wants, .n = h->n_wants};
    struct route_ask ask = *q;
    struct route_plan one;

    ask.model = model;
    ask.sort = h->sort == HABIT_UNSORTED   ? ROUTE_AS_SET
               : h->sort == HABIT_BY_PRICE ? ROUTE_BY_COST
                                           : ROUTE_BY_LATENCY;
    ask.wants = &wants;
    if (!view_key_allows_model(r->key, model) || route_plan(&ask, r->arena, &one) != 0) {
        return;
    }
    all->unmet = all->unmet.n > 0 ? all->unmet : one.unmet;
    for (size_t i = 0; i < one.n && all->n < ROUTE_PLAN_MAX; i++) {
        if (habit_allows(h, q, &one.candidates[i])) {
            all->candidates[all->n++] = one.candidates[i];
        }
    }
    all->retries_max = one.retries_max > all->retries_max ? one.retries_max : all->retries_max;
    all->route = all->route != NULL ? all->route : one.route;
    all->timeouts = all->n == one.n ? one.timeouts : all->timeouts; /* Of the first. */
}

static void habit_sort(const struct habits *h, struct route_plan *p)
{
    for (size_t i = 1; h->order.n > 0 && i < p->n; i++) { /* Few, and mostly in order. */
        struct candidate c = p->candidates[i];
        size_t rank = habit_rank(h, c.provider), at = i;
        for (; at > 0 && habit_rank(h, p->candidates[at - 1].provider) > rank; at--) {
            p->candidates[at] = p->candidates[at - 1];
        }
        p->candidates[at] = c;
    }
}

/* Which of the targets comes first. */
static size_t habit_draw(struct req *r)
{
    const struct habits *h = r->habits;
    uint64_t sum = 0, at;
    size_t i = 0;

    for (size_t k = 0; k < h->targets.n; k++) {
        sum += h->weights[k];
    }
    if (!h->balanced || sum == 0) {
        return 0;
    }
    for (at = rng_below(&r->worker->rng, sum); at >= h->weights[i]; i++) {
        at -= h->weights[i];
    }
    return i;
}

static void habit_add_targets(struct req *r, const struct route_ask *q, struct slice model,
                              struct route_plan *all)
{
    const struct habits *h = r->habits;
    size_t first = habit_draw(r);

    for (size_t i = 0; i < h->targets.n; i++) {
        struct slice target = h->targets.v[(first + i) % h->targets.n];
        habit_add(r, q,
                  slice_ends(target, SLICE("/")) ? slice_str(arena_join(r->arena, target, model))
                                                 : target,
                  all);
    }
}

int req_habit_plan(struct req *r, const struct route_ask *q)
{
    struct habits *h = r->habits;
    struct route_plan all = {0};
    size_t slash = slice_find(q->model, '/');

    if (h->targets.n + h->models.n + h->order.n + h->only.n + h->ignore.n + h->n_wants == 0 &&
        !h->exact && !h->max_price.is_said && h->sort == HABIT_UNSORTED) {
        int rv = route_plan(q, r->arena, &r->plan);
        r->plan.retries_max = h->retries >= 0 ? (unsigned)h->retries : r->plan.retries_max;
        return rv;
    }
    all.candidates = arena_alloc(r->arena, ROUTE_PLAN_MAX * sizeof *all.candidates);
    if (h->targets.n > 0) {
        habit_add_targets(r, q,
                          slash < q->model.n
                              ? slice_of(q->model.p + slash + 1, q->model.n - slash - 1)
                              : q->model,
                          &all);
    } else {
        habit_add(r, q, q->model, &all);
    }
    for (size_t i = 0; i < h->models.n; i++) {
        struct slice other = habit_model(h, h->models.v[i]);
        if (!slice_eq(other, q->model)) {
            habit_add(r, q, other, &all);
        }
    }
    if (all.n == 0) {
        (void)req_fail(
            r, 400, "invalid_request",
            "None of the models and providers that the request names can be asked%s%.*s.",
            all.unmet.n > 0        ? ": they lack the label "
            : h->max_price.is_said ? " within provider.max_price"
                                   : "",
            SLICE_FMT(all.unmet));
        return Q_EPERM;
    }
    habit_sort(h, &all);
    if (h->exact) {
        all.retries_max = 0;
    } else if (h->retries >= 0) {
        all.retries_max = (unsigned)h->retries;
    } else if (all.n > all.retries_max + 1) {
        all.retries_max = (unsigned)all.n - 1;
    }
    all.n_all = all.n;
    r->plan = all;
    return 0;
}

int req_habit_plan_near(struct req *r, const struct route_ask *q)
{
    const struct habits *h = r->habits;
    const struct spec_labels wants = {.of = r->habits->wants, .n = h->n_wants};
    struct route_ask ask = *q;
    struct route_plan one;
    size_t n = 0;
    int rv;

    ask.wants = &wants;
    rv = h->exact ? Q_ENOTFOUND : route_plan(&ask, r->arena, &one);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < one.n; i++) {
        if (habit_allows(h, q, &one.candidates[i])) {
            one.candidates[n++] = one.candidates[i];
        }
    }
    one.n = n;
    one.n_all = n;
    r->plan = one;
    return 0;
}

/* --- the answer --- */

static void habit_cache_header(struct headers *h, const char *name)
{
    struct slice how = headers_get(h, "x-quorate-cache");
    bool hit = slice_eq(how, SLICE("hit")) || slice_eq(how, SLICE("shared")) ||
               slice_eq(how, SLICE("similar"));

    headers_add_str(h, name, hit ? "HIT" : "MISS");
}

void req_habit_headers(const struct req *r, struct headers *h)
{
    const struct habits *b = r->habits;
    struct slice trace = b->trace.n > 0 ? b->trace : slice_str(r->id);

    if (b->ignored[0] != 0) {
        headers_add_str(h, "x-quorate-ignored", b->ignored);
    }
    switch (b->of) {
    case HABIT_PORTKEY:
        habit_cache_header(h, "x-portkey-cache-status");
        headers_add(h, SLICE("x-portkey-trace-id"), trace);
        headers_add_str(h, "x-portkey-retry-attempt-count",
                        arena_u64(r->arena, r->attempts > 0 ? r->attempts - 1 : 0));
        headers_add_str(h, "x-portkey-last-used-option-index",
                        arena_printf(r->arena, "config.targets[%u]", r->next_candidate));
        break;
    case HABIT_LITELLM:
        headers_add(h, SLICE("x-litellm-call-id"), trace);
        break;
    case HABIT_CLOUDFLARE:
        habit_cache_header(h, "cf-aig-cache-status");
        headers_add_str(h, "cf-aig-log-id", r->id);
        headers_add_str(h, "cf-aig-step", arena_u64(r->arena, r->next_candidate));
        break;
    case HABIT_HELICONE:
        habit_cache_header(h, "helicone-cache");
        headers_add(h, SLICE("helicone-id"), trace);
        headers_add_str(h, "helicone-fallback-index", arena_u64(r->arena, r->next_candidate));
        break;
    case HABIT_OPENROUTER:
    case HABIT_NOBODY:
        break;
    }
}

/* OpenRouter's own client reads no answer without these members, though they may be null. */
void req_habit_answer(const struct req *r, struct chunkq *doc)
{
    static const char *const chat[] = {"system_fingerprint", NULL};
    static const char *const responses[] = {
        "completed_at", "error",    "frequency_penalty", "incomplete_details",
        "instructions", "metadata", "presence_penalty",  "temperature",
        "top_p",        NULL};
    size_t n = doc->n_bytes, at;
    yyjson_doc *json = NULL;
    char *flat;

    if (r->habits == NULL || r->habits->of != HABIT_OPENROUTER ||
        (r->dialect != DIALECT_OPENAI && r->dialect != DIALECT_RESPONSES) || r->plain != NULL ||
        r->legacy || r->counts) {
        return;
    }
    flat = arena_alloc(r->arena, n + 1);
    (void)chunkq_peek(doc, 0, flat, n);
    if (json_parse_loose_raw(slice_of(flat, n), &json) == 0 &&
        yyjson_obj_size(yyjson_doc_get_root(json)) > 0) {
        at = slice_find(slice_of(flat, n), '{') + 1;
        chunkq_consume(doc, n);
        chunkq_add_copy(doc, flat, at);
        for (const char *const *name = r->dialect == DIALECT_OPENAI ? chat : responses;
             *name != NULL; name++) {
            if (yyjson_obj_get(yyjson_doc_get_root(json), *name) == NULL) {
                struct slice member = slice_str(arena_printf(r->arena, "\"%s\":null,", *name));
                chunkq_add_copy(doc, member.p, member.n);
            }
        }
        chunkq_add_copy(doc, flat + at, n - at);
    }
    yyjson_doc_free(json);
}
