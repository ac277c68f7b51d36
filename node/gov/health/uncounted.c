#include "node/gov/health/uncounted.h"

#include "base/mem.h"
#include "node/gov/health/health.h"

#define UNCOUNTED_ITEMS_MAX 16384
#define UNCOUNTED_KEEP_US   600000000 /* So long an item waits for its incident. */

struct uncounted_item {
    const struct health_record *target;
    struct incident_uncounted sum;
    uint64_t since_us;
};

void uncounted_init(struct uncounted *u)
{
    pthread_mutex_init(&u->lock, NULL);
    strmap_init(&u->items);
}

void uncounted_deinit(struct uncounted *u)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&u->items, &i)) != NULL;) {
        mem_free(e->value);
    }
    strmap_deinit(&u->items);
    pthread_mutex_destroy(&u->lock);
}

void uncounted_add(struct uncounted *u, const struct health_record *target,
                   struct incident_uncounted more, uint64_t now_us)
{
    const uint64_t ids[] = {(uintptr_t)target, more.budget};
    const struct slice key = slice_of((const char *)ids, sizeof ids);
    struct uncounted_item *item;

    pthread_mutex_lock(&u->lock);
    item = strmap_get(&u->items, key);
    if (item != NULL) {
        incident_uncounted_add(&item->sum, more);
    } else if (u->items.n_live < UNCOUNTED_ITEMS_MAX || more.budget == 0) {
        item = mem_alloc(sizeof *item);
        *item = (struct uncounted_item){target, more, now_us};
        (void)strmap_put(&u->items, key, item);
    }
    pthread_mutex_unlock(&u->lock);
}

/* Returns true if @item is done with. The vitals, or a breaker, usually open the incident, so it
 * waits a moment for them. */
static bool uncounted_report_one(const struct uncounted_item *item, const struct fsm *f,
                                 uint64_t now_us, struct health_report *report)
{
    const uint64_t age_us = now_us > item->since_us ? now_us - item->since_us : 0;
    struct health_symptom s = {.cell = slice_of(item->target->name, item->target->name_n),
                               .credential = SLICE(""),
                               .to = SLICE("")};
    struct incident incident;

    if (incident_of_target(f, breaker_provider(s.cell), breaker_model(s.cell), &incident)) {
        s.uncounted = item->sum;
        trouble_add(report, s);
        return true;
    }
    if (item->sum.n_calls > 0 && item->sum.budget == 0 && age_us >= 2 * VITALS_TICK_MS * 1000) {
        s.cause = INCIDENT_ERRORS;
        s.is_confirmed = true;
        s.age_ms = (uint32_t)(age_us / 1000);
        trouble_add(report, s);
    }
    return age_us >= (item->sum.n_calls > 0 ? UNCOUNTED_KEEP_US : OUTAGE_UNDECIDED_US);
}

void uncounted_report(struct uncounted *u, const struct fsm *f, uint64_t now_us,
                      struct health_report *report)
{
    struct strmap_entry *e;

    pthread_mutex_lock(&u->lock);
    for (size_t i = 0;
         report->n_symptoms < HEALTH_SYMPTOMS_MAX && (e = strmap_next(&u->items, &i)) != NULL;) {
        if (uncounted_report_one(e->value, f, now_us, report)) {
            mem_free(strmap_remove(&u->items, slice_of(e->key, e->key_n)));
        }
    }
    pthread_mutex_unlock(&u->lock);
}
