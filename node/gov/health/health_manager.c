#include "node/gov/health/health_manager.h"

#include "base/check.h"
#include "base/log.h"
#include "base/metrics.h"
#include "node/gov/health/hints.h"
#include "node/gov/health/placement.h"
#include "node/gov/health/share.h"
#include "node/gov/health/usual_share.h"
#include "node/gov/health/watch.h"
#include "raft/state/levels/fsm_level.h"

#define HEALTH_SOON_MS 5

/* Requests in flight can still report on a deleted provider, so this is repeated. */
static void health_forget_deleted(struct health_manager *m)
{
    const struct fsm *f = consensus_fsm(m->consensus);
    struct health_record *r;

    m->providers = fsm_kind_revision(f, KIND_PROVIDER);
    for (size_t i = 0; (r = health_next(m->health, &i)) != NULL;) {
        if (!fsm_get(f, KIND_PROVIDER, breaker_provider(slice_of(r->name, r->name_n)), NULL)) {
            health_forget(r);
        }
    }
}

static void health_report(struct health_manager *m)
{
    const struct fsm *f = consensus_fsm(m->consensus);
    struct health_report report = {.node = slice_str(m->name)};
    /* Workers make more meanwhile: those come the next time. */
    const size_t most = atomic_load(&m->health->n);
    struct health_record *r;
    struct incident unused;
    struct arena arena;

    arena_init(&arena, NULL);
    report.cells = arena_alloc(&arena, (most + 1) * sizeof *report.cells);
    for (size_t i = 0; report.n < most && (r = health_next(m->health, &i)) != NULL;) {
        const struct slice cell = slice_of(r->name, r->name_n);

        health_say(r,
                   atomic_load(&r->diverted_us) != 0 &&
                       incident_of_target(f, breaker_provider(cell), breaker_model(cell), &unused),
                   loop_now_us(m->loop), &arena, &report);
        if (fsm_level(f) >= LEVEL_HEALTHY_DAY) {
            usual_share_ask(r, loop_now_us(m->loop), &arena, &report);
        }
    }
    if (m->report_credentials != NULL) {
        m->report_credentials(m, &arena, &report);
    }
    if (report.n + report.n_symptoms + report.n_moves + report.n_usuals > 0 && fsm_is_served(f)) {
        (void)consensus_health(m->consensus, &report);
    }
    arena_deinit(&arena);
}

/* Returns whether @r is out, and logs a change. */
static bool health_is_out(struct health_record *r, uint64_t now_us)
{
    const struct slice name = slice_of(r->name, r->name_n);
    struct health_row row = {.is_out = false};

    if (atomic_load(&r->diverts)) {
        (void)health_rows(r, false, now_us, &row, 1);
    }
    if (row.is_out && !r->is_logged) {
        LOG_WARN("a provider is failing: requests fail over where possible",
                 LOG_SLICE("model", name), LOG_STR("state", row.word));
    } else if (!row.is_out && r->is_logged) {
        LOG_INFO("a provider has recovered", LOG_SLICE("model", name));
    }
    r->is_logged = row.is_out;
    return row.is_out;
}

static void health_metrics(struct health_manager *m)
{
    const struct fsm *f = consensus_fsm(m->consensus);
    const enum metric names[] = {METRIC_breakers_open, METRIC_providers_failing,
                                 METRIC_providers_paused, METRIC_incidents_open};
    int64_t now[ARRAY_LEN(names)] = {(int64_t)breaker_count(f), 0, 0,
                                     (int64_t)incident_count_open(f)};
    const uint64_t now_us = loop_now_us(m->loop);
    struct health_record *r;
    uint32_t n_nodes = 0;

    static_assert(ARRAY_LEN(m->gauges) == ARRAY_LEN(names), "one each");
    for (size_t i = 0; (r = health_next(m->health, &i)) != NULL;) {
        now[1] += health_is_out(r, now_us);
        now[2] += atomic_load(&r->cool_until_us) > now_us;
    }
    for (size_t i = 0; i < ARRAY_LEN(names); i++) { /* Cells only add. */
        metric_add(names[i], now[i] - m->gauges[i]);
        m->gauges[i] = now[i];
    }
    for (const struct member *it = NULL; (it = fsm_node_next(f, it)) != NULL;) {
        n_nodes++;
    }
    atomic_store(&m->health->n_nodes, n_nodes > 0 ? n_nodes : 1);
}

static void health_on_timer(struct timer *t)
{
    struct health_manager *m = CONTAINER_OF(t, struct health_manager, timer);

    if (m->consensus != NULL) {
        health_forget_deleted(m);
        health_report(m);
        health_metrics(m);
        distance_measure(m->meter, m->consensus, slice_str(m->name));
    }
    timer_start_on_beat(&m->timer, HEALTH_TICK_MS);
}

void health_manager_soon(struct health_manager *m)
{
    hints_send(m->health->hints, m->consensus);
    placement_sender_wake(m->sender, m->consensus);
    if (m->timer.at_ms > loop_now_ms(m->loop) + HEALTH_SOON_MS) {
        timer_start(&m->timer, HEALTH_SOON_MS);
    }
}

void health_manager_hear(struct health_manager *m, const struct health_report *report)
{
    struct health_report reply = {.node = slice_str(m->name)};
    struct arena arena;

    health_hear(m->health, report, loop_now_us(m->loop));
    arena_init(&arena, NULL);
    usual_share_hear(m->health, report, &arena, &reply);
    if (reply.n_usuals > 0 && m->consensus != NULL) {
        (void)consensus_health(m->consensus, &reply);
    }
    arena_deinit(&arena);
}

void health_manager_applied(struct health_manager *m)
{
    const struct fsm *f = consensus_fsm(m->consensus);

    if (m->providers != fsm_kind_revision(f, KIND_PROVIDER)) {
        health_forget_deleted(m);
    }
    if (m->version != breaker_version(f)) { /* Those of other regions are shown too. */
        m->version = breaker_version(f);
        for (const struct breaker *b = NULL; (b = breaker_next(f, b)) != NULL;) {
            (void)health_find_cell(m->health, b->cell, health_has_room(m->health));
        }
    }
}

void health_manager_init(struct health_manager *m, struct loop *l, const char *name)
{
    *m = (struct health_manager){.loop = l, .name = name, .health = health_new()};
    m->meter = distance_meter_new(l, &m->health->distances);
    m->sender = placement_sender_new(l, m->health->placements);
    timer_init(&m->timer, l, health_on_timer);
    timer_start(&m->timer, HEALTH_TICK_MS);
}

void health_manager_deinit(struct health_manager *m)
{
    timer_stop(&m->timer);
    placement_sender_free(m->sender);
    distance_meter_free(m->meter);
    health_free(m->health);
}
