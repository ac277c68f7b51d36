#include "tests/unit/node_routing/fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/gov/health/blame.h"
#include "node/gov/view/view_builder.h"

static const uint8_t secret[32] = {1};
static const struct view_secrets secrets;

void fixture_rebuild_view(struct fixture *w)
{
    struct view *v = view_build(w->builder, w->kit.f);

    if (v != NULL) {
        view_unref(w->view);
        w->view = v;
    }
}

void fixture_put(struct fixture *w, enum kind k, const char *name, const char *spec)
{
    int rv = kit_put(&w->kit, k, name, spec);

    if (rv != 0) {
        fail_msg("%s", w->kit.res.err.text);
    }
    fixture_rebuild_view(w);
}

void fixture_init(struct fixture *w, uint64_t seed)
{
    *w = (struct fixture){.chat = {.max_output = -1, .n = 1, .body_bytes = 4000}};
    kit_init(&w->kit);
    arena_init(&w->arena, NULL);
    rng_init_seed(&w->rng, seed);
    w->health = health_new();
    w->builder = view_builder_new(&secrets, secret, secret);
    for (int i = 0; i < 3; i++) {
        char name[] = {(char)('a' + i), 0}, model[] = {(char)('a' + i), '/', 'm', 0}, price[96];
        fixture_put(w, KIND_PROVIDER, name,
                    "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:22001\"}");
        (void)snprintf(price, sizeof price,
                       "{\"input_usd_per_mtok\":%d,\"output_usd_per_mtok\":%d}", i + 1, i + 1);
        fixture_put(w, KIND_MODEL, model, price);
    }
    fixture_put(w, KIND_TEAM, "t", "{}");
    fixture_put(w, KIND_KEY, FIXTURE_KEY, "{\"team\":\"t\"," KIT_MAC "}");
}

void fixture_put_many(struct fixture *w, const char *name, const char *strategy, const int *values,
                      int n, bool as_weight)
{
    struct arena *a = &w->arena;
    const char *targets = "";

    for (int i = 0; i < n; i++) {
        const char *provider = arena_printf(a, "%s%d", name, i);
        struct health_record *r = fixture_record(w, provider);
        fixture_put(w, KIND_PROVIDER, provider,
                    "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:22001\","
                    "\"requests_per_minute\":100}");
        fixture_put(
            w, KIND_MODEL, arena_printf(a, "%s/m", provider),
            arena_printf(a, "{\"input_usd_per_mtok\":%d,\"output_usd_per_mtok\":1}", values[i]));
        health_quick(r, 1000 * (uint64_t)values[i], 0, 0, 100000000);
        atomic_store(&r->open, values[i]);
        targets = arena_printf(a, "%s%s{\"provider\":\"%s\",\"model\":\"m\"%s}", targets,
                               i > 0 ? "," : "", provider,
                               as_weight ? arena_printf(a, ",\"weight\":%d", values[i]) : "");
    }
    fixture_put(w, KIND_ROUTE, name, arena_printf(a, "{%s,\"targets\":[%s]}", strategy, targets));
}

void fixture_deinit(struct fixture *w)
{
    view_unref(w->view);
    view_builder_free(w->builder);
    health_free(w->health);
    arena_deinit(&w->arena);
    kit_deinit(&w->kit);
}

const char *fixture_plan(struct fixture *w, const char *model)
{
    static char names[ROUTE_PLAN_MAX + 1];
    struct route_request q = w->request;
    uint64_t now_us = q.now_us > 0 ? q.now_us : 100000000;

    arena_deinit(&w->arena);
    arena_init(&w->arena, NULL);
    q.view = w->view;
    q.model = slice_str(model);
    q.key = view_key_find(w->view, SLICE(FIXTURE_KEY));
    w->facts.asked = q.model;
    q.facts = &w->facts;
    q.chat = &w->chat;
    q.health = w->health;
    q.rng = &w->rng;
    q.now_us = now_us;
    assert_int_equal(route_plan(&q, &w->arena, &w->plan), 0);
    route_by_health(&w->plan, w->health, now_us);
    names[0] = 0;
    for (size_t i = 0; i < w->plan.n; i++) {
        if (w->plan.candidates[i].standing == CANDIDATE_OPEN) {
            strncat(names, w->plan.candidates[i].provider->name.p, 1);
        }
    }
    return names;
}

void fixture_eject(struct health_record *r, bool is_trial_due)
{
    const struct health_event e = {
        .input = HEALTH_EJECT, .of = HEALTH_WHOLE, .cause = INCIDENT_ERRORS, .is_exact = true};

    health_feed(r, e);
    if (is_trial_due) {
        health_feed(r, (struct health_event){.input = HEALTH_ANSWER});
    }
}

struct health_record *fixture_record(struct fixture *w, const char *provider)
{
    return health_find(w->health, slice_str(provider), SLICE("m"), true);
}
