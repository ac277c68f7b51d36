#include "node/gov/view/view_mcp_health.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "node/gov/health/machine.h"

#define RESULTS_BYTES_MAX (8u << 20) /* For one server. Beyond it, the oldest are forgotten. */

struct mcp_result {
    size_t n;
    char text[];
};

struct view_mcp_health {
    _Atomic uint32_t refs;
    _Atomic uint64_t late_lists;
    pthread_mutex_t lock;
    struct health_machine machine;
    struct strmap results; /* Of struct mcp_result. */
    size_t bytes;
};

struct view_mcp_health *view_mcp_health_new(void)
{
    struct view_mcp_health *h = mem_zalloc(sizeof *h);

    atomic_store(&h->refs, 1);
    ASSERT(pthread_mutex_init(&h->lock, NULL) == 0);
    strmap_init(&h->results);
    health_machine_init(&h->machine, HEALTH_WHOLE);
    return h;
}

struct view_mcp_health *view_mcp_health_ref(struct view_mcp_health *h)
{
    atomic_fetch_add(&h->refs, 1);
    return h;
}

void view_mcp_health_unref(struct view_mcp_health *h)
{
    struct strmap_entry *e;

    if (atomic_fetch_sub(&h->refs, 1) != 1) {
        return;
    }
    for (size_t i = 0; (e = strmap_next(&h->results, &i)) != NULL;) {
        mem_free(e->value);
    }
    strmap_deinit(&h->results);
    ASSERT(pthread_mutex_destroy(&h->lock) == 0);
    mem_free(h);
}

/* --- the circuit breaker --- */

bool view_mcp_breaker_is_open(struct view_mcp_health *h)
{
    bool is_open;

    ASSERT(pthread_mutex_lock(&h->lock) == 0);
    is_open = health_is_ejected(&h->machine);
    ASSERT(pthread_mutex_unlock(&h->lock) == 0);
    return is_open;
}

/* No probe of node/gov/health fits a server, so the shortest pause leads straight to a trial. */
bool view_mcp_breaker_set(struct view_mcp_health *h, bool is_open, uint64_t now_us)
{
    bool was_open;

    ASSERT(pthread_mutex_lock(&h->lock) == 0);
    was_open = health_is_ejected(&h->machine);
    health_decide(&h->machine,
                  &(struct health_event){.input = is_open ? HEALTH_EJECT : HEALTH_RESTORE,
                                         .cause = INCIDENT_HANGING,
                                         .now_us = now_us,
                                         .pause_us = 1});
    ASSERT(pthread_mutex_unlock(&h->lock) == 0);
    return was_open != is_open;
}

bool view_mcp_breaker_probe(struct view_mcp_health *h, uint64_t now_us, uint64_t timeout_us)
{
    const struct health_event e = {
        .input = HEALTH_TRIAL_SENT, .now_us = now_us, .pause_us = timeout_us};
    bool is_due;

    ASSERT(pthread_mutex_lock(&h->lock) == 0);
    is_due = now_us >= h->machine.next_us;
    if (is_due) {
        health_decide(&h->machine, &e);
    }
    ASSERT(pthread_mutex_unlock(&h->lock) == 0);
    return is_due;
}

/* --- results --- */

static void results_forget(struct view_mcp_health *h, struct slice key)
{
    struct mcp_result *old = strmap_remove(&h->results, key);

    h->bytes -= old != NULL ? key.n + old->n : 0;
    mem_free(old);
}

static void results_store(struct view_mcp_health *h, struct slice key, struct slice text)
{
    struct mcp_result *result = mem_alloc(sizeof *result + text.n);

    result->n = text.n;
    memcpy(result->text, text.p, text.n);
    while (h->bytes + key.n + text.n > RESULTS_BYTES_MAX) {
        const struct strmap_entry *oldest = strmap_next(&h->results, &(size_t){0});
        results_forget(h, slice_of(oldest->key, oldest->key_n));
    }
    (void)strmap_put(&h->results, key, result);
    h->bytes += key.n + text.n;
}

bool view_mcp_remember(struct view_mcp_health *h, struct slice key, struct slice text)
{
    const struct mcp_result *known;
    bool news;

    ASSERT(pthread_mutex_lock(&h->lock) == 0);
    known = strmap_get(&h->results, key);
    news = known == NULL || !slice_eq(slice_of(known->text, known->n), text);
    if (news) {
        results_forget(h, key);
    }
    if (news && key.n + text.n <= RESULTS_BYTES_MAX) {
        results_store(h, key, text);
    }
    ASSERT(pthread_mutex_unlock(&h->lock) == 0);
    return news;
}

bool view_mcp_remembers(struct view_mcp_health *h, struct slice key)
{
    bool found;

    ASSERT(pthread_mutex_lock(&h->lock) == 0);
    found = strmap_get(&h->results, key) != NULL;
    ASSERT(pthread_mutex_unlock(&h->lock) == 0);
    return found;
}

struct slice view_mcp_recall(struct view_mcp_health *h, struct slice key, struct arena *a)
{
    const struct mcp_result *known;
    struct slice text;

    ASSERT(pthread_mutex_lock(&h->lock) == 0);
    known = strmap_get(&h->results, key);
    text = known != NULL ? arena_slice(a, slice_of(known->text, known->n)) : SLICE("");
    ASSERT(pthread_mutex_unlock(&h->lock) == 0);
    return text;
}

void view_mcp_add_late_list(struct view_mcp_health *h)
{
    atomic_fetch_add(&h->late_lists, 1);
}

uint64_t view_mcp_late_lists(const struct view_mcp_health *h)
{
    return atomic_load(&h->late_lists);
}
