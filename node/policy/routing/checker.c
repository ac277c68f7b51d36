#include "node/policy/routing/checker.h"

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "node/gov/health/blame.h"
#include "node/gov/lease/reserve.h"
#include "node/http/client/whole.h"
#include "node/policy/routing/provider_get.h"

#define CHECKER_TICK_MS 1000

struct checker {
    struct loop *loop;
    struct gov_worker *gov;
    struct upstream *upstream;
    struct timer timer;
    struct strmap checks; /* provider -> checker_check */
    uint64_t tick;
};
struct checker_check {
    struct checker *checker;
    struct health_record *record; /* The provider's record, not a model's. */
    struct whole_fetch request;
    struct provider_token token;
    uint64_t tick;       /* The last tick at which the provider was in the view. */
    uint64_t sent_ms;    /* 0 if none was sent since this node was picked. */
    unsigned fails;      /* Consecutive failures. */
    bool has_wrong_path; /* The last check got 404 or 405. */
    size_t turn;         /* Rotates through the provider's credentials. */
};

/* --- one check --- */

/* Records a result. @why is NULL for a success. */
static void checker_record(struct checker_check *k, const char *why)
{
    struct slice name = slice_of(k->record->name, k->record->name_n);
    int before = atomic_load(&k->record->check.verdict), after;

    k->fails = why != NULL ? k->fails + 1 : 0;
    k->turn += why != NULL; /* Try the next credential; this one may be at fault. */
    if (why == NULL) {
        after = HEALTH_UP;
    } else {
        after = k->fails >= CHECKER_FAILS ? HEALTH_DOWN : before;
    }
    if (after == before) {
        return;
    }
    if (why != NULL) {
        LOG_WARN("provider is failing its health checks", LOG_SLICE("provider", name),
                 LOG_STR("why", why));
    } else if (before == HEALTH_DOWN) {
        LOG_INFO("provider is passing its health checks again", LOG_SLICE("provider", name));
    }
    atomic_store(&k->record->check.verdict, after);
    gov_health_news(k->checker->gov);
}

/* Any other status shows that the provider is up. A wrong check path must not take it out. */
static void checker_on_done(struct whole_fetch *f)
{
    struct checker_check *k = CONTAINER_OF(f, struct checker_check, request);
    const bool is_wrong = f->error == 0 && (f->status == 404 || f->status == 405);

    if (is_wrong && !k->has_wrong_path) {
        LOG_WARN("provider does not serve its health_check.path, so the check shows only that it "
                 "is reachable",
                 LOG_SLICE("provider", slice_of(k->record->name, k->record->name_n)));
    }
    k->has_wrong_path = is_wrong;
    (void)provider_get_end(&k->token, whole_fetch_status(f));
    if (f->error != 0) {
        checker_record(k, f->why.text);
    } else if (f->status >= 500) {
        checker_record(k, "it returned a server error");
    } else {
        checker_record(k, f->status == 401 ? "it rejected the credential" : NULL);
    }
}

static void checker_send(struct checker_check *k, const struct view_provider *p)
{
    const struct provider_get get = {p, k->turn, p->spec.health_check.path,
                                     p->spec.health_check.timeout_ms};

    if (provider_get_start(&get, k->checker->loop, k->checker->upstream, &k->request, &k->token)) {
        k->sent_ms = loop_now_ms(k->checker->loop);
    } else {
        k->turn++;
    }
}

/* Stops checking and discards the results, which would be stale if this node is picked again. */
static void checker_reset(struct checker_check *k)
{
    whole_fetch_cancel(&k->request, "the check has ended");
    (void)provider_get_end(&k->token, 0);
    k->sent_ms = 0;
    k->fails = 0;
    atomic_store(&k->record->check.verdict, HEALTH_UNCHECKED);
}

/* --- all providers --- */

static void checker_poll(struct checker *c, const struct view_provider *p)
{
    struct health_record *r = health_find_cell(gov_health(c->gov), p->name, true);
    struct checker_check *k = strmap_get(&c->checks, p->name);
    uint64_t now_us = loop_now_us(c->loop);

    if (r == NULL) {
        return;
    }
    if (k == NULL) {
        k = mem_alloc(sizeof *k);
        *k = (struct checker_check){.checker = c, .record = r, .request.done = checker_on_done};
        (void)strmap_put(&c->checks, p->name, k);
    }
    k->tick = c->tick;
    atomic_store(&r->check.offer_us, now_us + HEALTH_CHECK_US);
    if (atomic_load(&r->check.ours_us) <= now_us) {
        checker_reset(k);
    } else if (k->request.fetch == NULL &&
               (k->sent_ms == 0 || loop_now_ms(c->loop) + CHECKER_TICK_MS / 2 >=
                                       k->sent_ms + p->spec.health_check.every_ms)) {
        checker_send(k, p);
    }
}

/* Removes the checks of providers that were not seen in this tick. */
static void checker_prune(struct checker *c)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&c->checks, &i)) != NULL;) {
        struct checker_check *k = e->value;
        if (k->tick != c->tick) {
            checker_reset(k);
            atomic_store(&k->record->check.offer_us, 0);
            mem_free(strmap_remove(&c->checks, slice_of(e->key, e->key_n)));
        }
    }
}

static bool checker_is_down(const struct checker *c, struct slice provider)
{
    const struct checker_check *k = strmap_get(&c->checks, provider);

    return k != NULL && atomic_load(&k->record->check.down_us) > loop_now_us(c->loop);
}

/* A model that has not been called yet needs a record, or routes could not avoid it. */
static void checker_on_model(void *arg, struct slice provider, struct slice model,
                             const struct spec_model *price)
{
    struct checker *c = arg;

    (void)price;
    if (checker_is_down(c, provider)) {
        (void)health_find(gov_health(c->gov), provider, model, true);
    }
}

/* Copies each provider's verdict to its models, because requests read only a model's record. */
static void checker_mark(struct checker *c, const struct view *v)
{
    struct health_record *r;

    view_prices_each(v, checker_on_model, c);
    for (size_t i = 0; (r = health_next(gov_health(c->gov), &i)) != NULL;) {
        const bool is_down = checker_is_down(c, breaker_provider(slice_of(r->name, r->name_n)));

        if (is_down || atomic_load(&r->is_ejected)) {
            health_feed(r, (struct health_event){.input = is_down ? HEALTH_EJECT : HEALTH_RESTORE,
                                                 .of = HEALTH_WHOLE,
                                                 .cause = INCIDENT_CHECK,
                                                 .now_us = loop_now_us(c->loop),
                                                 .pause_us = HEALTH_CHECK_US,
                                                 .is_exact = true});
        }
    }
}

static void checker_on_timer(struct timer *t)
{
    struct checker *c = CONTAINER_OF(t, struct checker, timer);
    const struct view *v = gov_view(c->gov);
    const struct view_provider *p;

    c->tick++;
    for (size_t i = 0; v != NULL && (p = view_provider_next(v, &i)) != NULL;) {
        if (p->spec.health_check.path.n > 0 && p->spec.dialect != SPEC_DIALECT_SIM &&
            p->trouble == NULL) {
            checker_poll(c, p);
        }
    }
    if (v != NULL && c->checks.n_live > 0) {
        checker_prune(c);
        checker_mark(c, v);
    }
    timer_start_on_beat(t, CHECKER_TICK_MS);
}

struct checker *checker_new(struct loop *l, struct gov_worker *gov, struct upstream *u)
{
    struct checker *c = mem_alloc(sizeof *c);

    *c = (struct checker){.loop = l, .gov = gov, .upstream = u};
    strmap_init(&c->checks);
    timer_init(&c->timer, l, checker_on_timer);
    timer_start(&c->timer, CHECKER_TICK_MS);
    return c;
}

void checker_free(struct checker *c)
{
    if (c == NULL) {
        return;
    }
    timer_stop(&c->timer);
    c->tick++;
    checker_prune(c);
    strmap_deinit(&c->checks);
    mem_free(c);
}
