/* A view that is followed change by change is the same as one that is built from nothing: keys,
 * their teams, and the budgets of any request; and it holds nothing that no key leads to. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/rng.h"
#include "node/gov/view/coverage.h"
#include "node/gov/view/view_i.h"
#include "tests/unit/raft_state/kit.h"

#define ORGS    3
#define TEAMS   6
#define KEYS    10
#define BUDGETS 24
#define ROUNDS  100

static const uint8_t secret[32] = {1};
static const struct view_secrets secrets;
static struct kit kit;
static struct rng rng;

static int setup(void **state)
{
    (void)state;
    kit_init(&kit);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_deinit(&kit);
    return 0;
}

static unsigned one_of(unsigned n)
{
    return (unsigned)rng_below(&rng, n);
}

static bool perhaps(unsigned percent)
{
    return rng_below(&rng, 100) < percent;
}

/* --- changes --- */

static void spec_of_budget(char out[512])
{
    size_t n = (size_t)snprintf(out, 512, "{\"match\":{");

    for (unsigned any = 0; any == 0;) {
#define FIELD(percent, fmt, of)                                                              \
    if (perhaps(percent)) {                                                                  \
        n += (size_t)snprintf(out + n, 512 - n, "%s" fmt, any++ > 0 ? "," : "", one_of(of)); \
    }
        FIELD(25, "\"org\":\"o%u\"", ORGS)
        FIELD(40, "\"team\":\"t%u\"", TEAMS)
        FIELD(20, "\"key\":\"k000000000%u\"", KEYS)
        FIELD(10, "\"user\":\"u%u\"", 2)
        FIELD(10, "\"session\":\"s%u\"", 2)
        FIELD(10, "\"tag.a\":\"v%u\"", 2)
        FIELD(10, "\"model\":\"m%u*\"", 2)
        FIELD(10, "\"provider\":\"p%u\"", 2)
#undef FIELD
    }
    (void)snprintf(out + n, 512 - n,
                   "},\"unit\":\"usd\",\"limit\":%u,\"window\":{\"every\":\"day\"}}",
                   1 + one_of(3));
}

/* What the state machine refuses is no change either. */
static void change(void)
{
    char name[32], spec[512] = "{}";
    enum kind kind = KIND_BUDGET;

    switch (one_of(6)) {
    case 0:
        kind = KIND_ORG;
        (void)snprintf(name, sizeof name, "o%u", one_of(ORGS));
        break;
    case 1:
        kind = KIND_TEAM;
        (void)snprintf(name, sizeof name, "t%u", one_of(TEAMS));
        if (perhaps(60)) {
            (void)snprintf(spec, sizeof spec, "{\"org\":\"o%u\",\"blocked\":%s}", one_of(ORGS),
                           perhaps(20) ? "true" : "false");
        }
        break;
    case 2:
    case 3:
        kind = KIND_KEY;
        (void)snprintf(name, sizeof name, "k000000000%u", one_of(KEYS));
        (void)snprintf(spec, sizeof spec, "{" KIT_MAC "}");
        if (perhaps(80)) {
            (void)snprintf(spec, sizeof spec,
                           "{\"team\":\"t%u\",\"models\":[\"m%u\"],\"pin\":{\"tag.a\":\"v%u\"},"
                           "\"require\":[\"tag.a\"]," KIT_MAC "}",
                           one_of(TEAMS), one_of(3), one_of(2));
        }
        break;
    default:
        (void)snprintf(name, sizeof name, "b%u", one_of(BUDGETS));
        spec_of_budget(spec);
    }
    if (perhaps(30)) {
        (void)kit_delete(&kit, kind, name);
    } else {
        (void)kit_put(&kit, kind, name, spec);
    }
}

/* --- comparing --- */

static void same_path(const struct view_path *a, const struct view_path *b)
{
    assert_int_equal(a->n, b->n);
    assert_int_equal(a->n_hard, b->n_hard);
    for (size_t i = 0; i < a->n; i++) {
        const struct spec_budget *s = &a->budgets[i]->spec, *t = &b->budgets[i]->spec;
        assert_true(slice_eq(a->budgets[i]->name, b->budgets[i]->name));
        assert_int_equal(a->budgets[i]->acct, b->budgets[i]->acct);
        assert_true(s->limit == t->limit);
        assert_true(slice_eq(s->match.team, t->match.team));
        assert_true(slice_eq(s->window.tz, SLICE("UTC")));
    }
}

/* A budget's counters belong to its view, and to its revision. */
static void own_coverage(const struct view *v, const struct view_path *p)
{
    for (size_t i = 0; i < p->n; i++) {
        struct coverage_figures f;

        assert_ptr_equal(p->budgets[i]->coverage,
                         coverage_find(v, KIND_BUDGET, p->budgets[i]->name));
        coverage_read(p->budgets[i]->coverage, &f);
        assert_int_equal(f.revision, p->budgets[i]->revision);
    }
}

static void same_requests(const struct view *a, const struct view *b, struct slice id)
{
    static const char *const users[] = {"", "u0", "u1"}, *const sessions[] = {"", "s0", "s1"};
    const struct view_key *k = view_key_find(a, id), *l = view_key_find(b, id);
    const struct spec_kv tag = {SLICE("a"), SLICE("v0")};
    struct view_path p, q;

    for (unsigned i = 0; i < 12; i++) {
        struct view_facts f = {.user = slice_str(users[i % 3]),
                               .session = slice_str(sessions[i / 2 % 3]),
                               .tags = &tag,
                               .n_tags = i % 2};
        assert_true(view_path_find(a, k, &f, i % 4 > 1 ? SLICE("p0") : SLICE("p1"),
                                   i % 5 > 2 ? SLICE("m0") : SLICE("m1x"), &p));
        assert_true(view_path_find(b, l, &f, i % 4 > 1 ? SLICE("p0") : SLICE("p1"),
                                   i % 5 > 2 ? SLICE("m0") : SLICE("m1x"), &q));
        same_path(&p, &q);
        assert_true(view_budgets_of(a, k, &f, &p));
        assert_true(view_budgets_of(b, l, &f, &q));
        own_coverage(a, &p);
        same_path(&p, &q);
    }
}

static void same_key(const struct view *a, const struct view *b, struct slice id)
{
    const struct view_key *k = view_key_find(a, id), *l = view_key_find(b, id);
    const struct view_team *t, *u;

    assert_int_equal(k == NULL, l == NULL);
    if (k == NULL) {
        return;
    }
    t = view_team_find(a, k);
    u = view_team_find(b, l);
    assert_true(slice_eq(k->id, id) && slice_eq(k->spec.team, l->spec.team));
    assert_int_equal(k->spec.n_models, l->spec.n_models);
    assert_true(k->spec.n_models == 0 || slice_eq(k->spec.models[0], l->spec.models[0]));
    assert_true(k->spec.n_pin_tags == 0 ||
                slice_eq(k->spec.pin_tags[0].value, l->spec.pin_tags[0].value));
    assert_memory_equal(k->spec.mac, l->spec.mac, 32);
    assert_int_equal(t == NULL, u == NULL);
    assert_true(t == NULL || (slice_eq(t->org, u->org) && t->blocked == u->blocked));
    same_requests(a, b, id);
}

static void same(const struct view *a, const struct view *b)
{
    char id[16];

    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(id, sizeof id, "k000000000%u", i);
        same_key(a, b, slice_str(id));
    }
    assert_int_equal(a->scope.keys.n, b->scope.keys.n);
    assert_int_equal(a->scope.teams.n, b->scope.teams.n);
    assert_int_equal(a->scope.budgets.map.n, b->scope.budgets.map.n);
    assert_memory_equal(a->scope.budgets.n_of, b->scope.budgets.n_of, sizeof a->scope.budgets.n_of);
}

static struct view *fresh_of(const struct fsm *f)
{
    struct view_builder *b = view_builder_new(&secrets, secret, secret);
    struct view *v = view_build(b, f);

    view_builder_free(b);
    assert_non_null(v);
    return v;
}

/* --- tests --- */

static void followed_is_as_built_anew(uint64_t seed)
{
    struct view_builder *b = view_builder_new(&secrets, secret, secret);
    struct view *v = view_build(b, kit.f), *fresh = fresh_of(kit.f), *old = view_ref(v);
    struct view *old_fresh = view_ref(fresh);

    rng_init_seed(&rng, seed);
    for (unsigned round = 0; round < ROUNDS; round++) {
        struct view *next;
        for (unsigned n = perhaps(10) ? 40 : 1 + one_of(3); n > 0; n--) {
            change();
        }
        next = view_build(b, kit.f);
        if (next != NULL) {
            view_unref(v);
            v = next;
        }
        view_unref(fresh);
        fresh = fresh_of(kit.f);
        same(v, fresh);
        if (perhaps(5)) { /* An old one is what it was. */
            same(old, old_fresh);
            view_unref(old);
            view_unref(old_fresh);
            old = view_ref(v);
            old_fresh = view_ref(fresh);
        }
    }
    same(old, old_fresh);
    view_unref(old);
    view_unref(old_fresh);
    view_unref(fresh);
    view_unref(v);
    view_builder_free(b);
}

static void test_followed_is_as_built_anew(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 4; seed++) { /* Each goes on where the last one ended. */
        followed_is_as_built_anew(seed);
    }
}

static void test_counters_end_with_their_rules(void **state)
{
    struct view_builder *b = view_builder_new(&secrets, secret, secret);
    struct view *v;
    char name[32];

    (void)state;
    rng_init_seed(&rng, 5);
    for (unsigned i = 0; i < 3 * ROUNDS; i++) {
        change();
        view_unref(view_build(b, kit.f));
    }
    for (unsigned i = 0; i < BUDGETS; i++) {
        (void)snprintf(name, sizeof name, "b%u", i);
        (void)kit_delete(&kit, KIND_BUDGET, name);
    }
    v = view_build(b, kit.f);
    assert_int_equal(v->scope.coverage.n + v->scope.coverage_scopes.n, 0);
    view_unref(v);
    view_builder_free(b);
}

/* A node that was behind fetches a snapshot: another state machine, from one turn to the next. */
static void test_a_snapshot_is_followed_too(void **state)
{
    struct view_builder *b = view_builder_new(&secrets, secret, secret);
    struct view *v = view_build(b, kit.f), *next, *fresh;
    struct fsm *copy;

    (void)state;
    rng_init_seed(&rng, 9);
    for (unsigned round = 0; round < 20; round++) {
        for (unsigned i = 0; i < 60; i++) {
            change();
        }
        copy = kit_copy(kit.f);
        next = view_build(b, copy);
        if (next != NULL) {
            view_unref(v);
            v = next;
        }
        fresh = fresh_of(copy);
        same(v, fresh);
        view_unref(fresh);
        fsm_free(copy);
    }
    view_unref(v);
    view_builder_free(b);
}

/* In slices of any size, while the state goes on: as if built from nothing, at the latest when it
 * has been still for two ways. What is there in between is a view of one moment, as all are. */
static void test_slices_make_no_difference(void **state)
{
    struct view_builder *b = view_builder_new(&secrets, secret, secret);
    struct view *v = NULL, *next, *fresh;

    (void)state;
    rng_init_seed(&rng, 11);
    for (unsigned round = 0; round < 4 * ROUNDS; round++) {
        size_t most = 1 + one_of(perhaps(50) ? 40 : 2000);
        bool there = false;
        for (unsigned i = 0; i < 30 || !there; i++) {
            if (i < 30 && perhaps(20)) {
                change();
            }
            there = view_build_some(b, kit.f, most, &next);
            if (next != NULL) {
                view_unref(v);
                v = next;
            }
        }
        fresh = fresh_of(kit.f);
        same(v, fresh);
        view_unref(fresh);
    }
    change();
    (void)view_build_some(b, kit.f, 1, &next); /* Freed on the way. */
    view_unref(next);
    view_unref(v);
    view_builder_free(b);
}

/* Two hundred teams with budgets, one of them with a key: the view knows of one. */
static void test_what_no_key_leads_to_is_not_there(void **state)
{
    struct view_builder *b = view_builder_new(&secrets, secret, secret);
    char name[32], spec[256];
    struct view *v;

    (void)state;
    for (unsigned i = 0; i < 200; i++) {
        (void)snprintf(name, sizeof name, "idle-%u", i);
        assert_int_equal(kit_put(&kit, KIND_TEAM, name, "{}"), 0);
        (void)snprintf(spec, sizeof spec,
                       "{\"match\":{\"team\":\"%s\"},\"unit\":\"usd\",\"limit\":1,"
                       "\"window\":{\"every\":\"day\"}}",
                       name);
        assert_int_equal(kit_put(&kit, KIND_BUDGET, name, spec), 0);
    }
    v = view_build(b, kit.f);
    assert_int_equal(v->scope.teams.n + v->scope.budgets.map.n, 0);
    view_unref(v);
    assert_int_equal(kit_put(&kit, KIND_KEY, "k0000000001", "{\"team\":\"idle-7\"," KIT_MAC "}"),
                     0);
    v = view_build(b, kit.f);
    assert_int_equal(v->scope.teams.n, 1);
    assert_int_equal(v->scope.budgets.map.n, 1);
    view_unref(v);
    assert_int_equal(kit_delete(&kit, KIND_BUDGET, "idle-8"), 0);
    assert_null(view_build(b, kit.f)); /* Nobody's business. */
    assert_int_equal(kit_delete(&kit, KIND_KEY, "k0000000001"), 0);
    v = view_build(b, kit.f);
    assert_int_equal(v->scope.teams.n + v->scope.budgets.map.n + v->scope.keys.n, 0);
    view_unref(v);
    view_builder_free(b);
}

/* A worker reads views and lets go of them while the raft loop makes the next ones (for the thread
 * sanitizer). What the worker finds is in the view that it holds, whatever has changed since. */
#define HANDED 150

static struct handed {
    pthread_mutex_t lock;
    pthread_cond_t more;
    struct view *views[HANDED];
    size_t n;
} handed = {.lock = PTHREAD_MUTEX_INITIALIZER, .more = PTHREAD_COND_INITIALIZER};

static void *handed_read(void *arg)
{
    const struct view_facts facts = {.user = SLICE("u0"), .session = SLICE("s1")};
    size_t *n_found = arg;
    struct view_path p;
    char id[16];

    for (size_t i = 0; i < HANDED; i++) {
        struct view *v;
        (void)pthread_mutex_lock(&handed.lock);
        while (handed.n <= i) {
            (void)pthread_cond_wait(&handed.more, &handed.lock);
        }
        v = handed.views[i];
        (void)pthread_mutex_unlock(&handed.lock);
        for (unsigned k = 0; k < KEYS; k++) {
            const struct view_key *key;
            (void)snprintf(id, sizeof id, "k000000000%u", k);
            key = view_key_find(v, slice_str(id));
            if (key != NULL && view_path_find(v, key, &facts, SLICE("p0"), SLICE("m0"), &p)) {
                *n_found += 1 + p.n;
            }
        }
        view_unref(v);
    }
    return NULL;
}

static void test_workers_read_while_views_are_made(void **state)
{
    struct view_builder *b = view_builder_new(&secrets, secret, secret);
    struct view *v = view_build(b, kit.f);
    size_t n_found = 0;
    pthread_t worker;

    (void)state;
    rng_init_seed(&rng, 17);
    assert_int_equal(pthread_create(&worker, NULL, handed_read, &n_found), 0);
    for (size_t i = 0; i < HANDED; i++) {
        struct view *next;
        for (unsigned n = 1 + one_of(5); n > 0; n--) {
            change();
        }
        next = view_build(b, kit.f);
        if (next != NULL) {
            view_unref(v);
            v = next;
        }
        (void)pthread_mutex_lock(&handed.lock);
        handed.views[handed.n++] = view_ref(v);
        (void)pthread_cond_signal(&handed.more);
        (void)pthread_mutex_unlock(&handed.lock);
    }
    (void)pthread_join(worker, NULL);
    assert_true(n_found > 0);
    view_unref(v);
    view_builder_free(b);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_followed_is_as_built_anew),         T(test_a_snapshot_is_followed_too),
        T(test_counters_end_with_their_rules),     T(test_slices_make_no_difference),
        T(test_what_no_key_leads_to_is_not_there), T(test_workers_read_while_views_are_made),
    };

    return cmocka_run_group_tests_name("view_scope", tests, NULL, NULL);
}
