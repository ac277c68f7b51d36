#include "tests/unit/node_routing/ways.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "node/gov/view/view_builder.h"

static const uint8_t secret[32] = {1};
static const struct view_secrets secrets;

static void ways_look(struct ways *w)
{
    struct view *v = view_build(w->builder, w->kit.f);

    if (v != NULL) {
        view_unref(w->view);
        w->view = v;
    }
}

void ways_put(struct ways *w, enum kind k, const char *name, const char *spec)
{
    int rv = kit_put(&w->kit, k, name, spec);

    if (rv != 0) {
        fail_msg("%s", w->kit.res.err.text);
    }
    ways_look(w);
}

void ways_init(struct ways *w, uint64_t seed)
{
    *w = (struct ways){.chat = {.max_output = -1, .n = 1, .body_bytes = 4000}};
    kit_init(&w->kit);
    arena_init(&w->arena, NULL);
    rng_init_seed(&w->rng, seed);
    w->health = health_new();
    w->builder = view_builder_new(&secrets, secret, secret);
    for (int i = 0; i < 3; i++) {
        char name[] = {(char)('a' + i), 0}, model[] = {(char)('a' + i), '/', 'm', 0}, price[96];
        ways_put(w, KIND_PROVIDER, name,
                 "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:22001\"}");
        (void)snprintf(price, sizeof price,
                       "{\"input_usd_per_mtok\":%d,\"output_usd_per_mtok\":%d}", i + 1, i + 1);
        ways_put(w, KIND_MODEL, model, price);
    }
    ways_put(w, KIND_TEAM, "t", "{}");
    ways_put(w, KIND_KEY, WAYS_KEY, "{\"team\":\"t\"," KIT_MAC "}");
}

void ways_put_many(struct ways *w, const char *name, const char *how, const int *values, int n,
                   bool weighs)
{
    struct arena *a = &w->arena;
    const char *targets = "";

    for (int i = 0; i < n; i++) {
        const char *provider = arena_printf(a, "%s%d", name, i);
        struct health_record *r = ways_record(w, provider);
        ways_put(w, KIND_PROVIDER, provider,
                 "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:22001\","
                 "\"requests_per_minute\":100}");
        ways_put(
            w, KIND_MODEL, arena_printf(a, "%s/m", provider),
            arena_printf(a, "{\"input_usd_per_mtok\":%d,\"output_usd_per_mtok\":1}", values[i]));
        health_quick(r, 1000 * (uint64_t)values[i], 0, 0, 100000000);
        atomic_store(&r->open, values[i]);
        targets = arena_printf(a, "%s%s{\"provider\":\"%s\",\"model\":\"m\"%s}", targets,
                               i > 0 ? "," : "", provider,
                               weighs ? arena_printf(a, ",\"weight\":%d", values[i]) : "");
    }
    ways_put(w, KIND_ROUTE, name, arena_printf(a, "{%s,\"targets\":[%s]}", how, targets));
}

void ways_deinit(struct ways *w)
{
    view_unref(w->view);
    view_builder_free(w->builder);
    health_free(w->health);
    arena_deinit(&w->arena);
    kit_deinit(&w->kit);
}

const char *ways_ask(struct ways *w, const char *model)
{
    static char names[ROUTE_PLAN_MAX + 1];
    struct route_ask q = w->ask;
    uint64_t now_us = q.now_us > 0 ? q.now_us : 100000000;

    arena_deinit(&w->arena);
    arena_init(&w->arena, NULL);
    q.view = w->view;
    q.model = slice_str(model);
    q.key = view_key_find(w->view, SLICE(WAYS_KEY));
    w->facts.asked = q.model;
    q.facts = &w->facts;
    q.chat = &w->chat;
    q.health = w->health;
    q.rng = &w->rng;
    q.now_us = now_us;
    assert_int_equal(route_plan(&q, &w->arena, &w->plan), 0);
    route_by_health(&w->plan, w->health, now_us, &w->rng);
    for (size_t i = 0; i < w->plan.n; i++) {
        names[i] = w->plan.candidates[i].provider->name.p[0];
    }
    names[w->plan.n] = 0;
    return names;
}

struct health_record *ways_record(struct ways *w, const char *provider)
{
    return health_find(w->health, slice_str(provider), SLICE("m"), true);
}
