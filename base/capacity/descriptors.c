#include "base/capacity/descriptors.h"

#include <stdatomic.h>
#include <sys/resource.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metrics.h"

#define DESCRIPTORS_LOG_MS   10000
#define DESCRIPTORS_PER_LOOP 8  /* The loop itself, its listener and name lookups. */
#define DESCRIPTORS_FIXED    64 /* The raft loop, outgoing peer links, caches and backups. */
#define DESCRIPTORS_DATABASE 256

struct descriptors_share {
    uint64_t max;
    _Atomic uint64_t n;
    _Atomic uint64_t log_at_ms;
};

static bool descriptors_are_planned;
static struct descriptors_share descriptors_shares[DESCRIPTORS_USE_N_];
static struct descriptors_share descriptors_traffic; /* Clients and providers together. */
static unsigned descriptors_probes = 1;
static int descriptors_database = DESCRIPTORS_DATABASE;

static uint64_t descriptors_clamp(uint64_t n, uint64_t min, uint64_t max)
{
    n = n < max ? n : max;
    return n > min ? n : min;
}

uint64_t descriptors_raise_limit(void)
{
    struct rlimit files = {RLIM_INFINITY, RLIM_INFINITY};

    (void)getrlimit(RLIMIT_NOFILE, &files);
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max}) == 0) {
        files.rlim_cur = files.rlim_max;
    }
    return files.rlim_cur < INT32_MAX ? files.rlim_cur : INT32_MAX;
}

void descriptors_plan(uint64_t limit, unsigned workers)
{
    const uint64_t listeners = workers + 2;
    const uint64_t probes = descriptors_clamp(limit / 32 / listeners, 2, 64);
    const uint64_t database = descriptors_clamp(limit / 24, 20, DESCRIPTORS_DATABASE);
    const uint64_t admin = descriptors_clamp(limit / 20, 8, 2048);
    const uint64_t peers = descriptors_clamp(limit / 10, 32, 4096);
    /* There are three databases. Queries and compactions open more than their caches hold. */
    const uint64_t reserved = DESCRIPTORS_FIXED + 4 * database + admin + peers +
                              listeners * (DESCRIPTORS_PER_LOOP + probes);
    const uint64_t traffic = limit > reserved + 16 ? limit - reserved : 16;

    if (limit < reserved + traffic) {
        LOG_WARN("the limit on open files is too low for this node: raise it, or lower workers",
                 LOG_U64("limit", limit), LOG_U64("needed", reserved + traffic));
    }
    descriptors_probes = (unsigned)probes;
    descriptors_database = (int)database;
    descriptors_traffic.max = traffic;
    descriptors_shares[DESCRIPTORS_CLIENT].max = traffic - traffic / 4;
    descriptors_shares[DESCRIPTORS_PROVIDER].max = traffic - traffic / 4;
    descriptors_shares[DESCRIPTORS_ADMIN].max = admin;
    descriptors_shares[DESCRIPTORS_PEER].max = peers;
    descriptors_are_planned = true;
    metric_set(METRIC_descriptors_limit, (int64_t)limit);
}

static bool descriptors_is_traffic(enum descriptors_use use)
{
    return use == DESCRIPTORS_CLIENT || use == DESCRIPTORS_PROVIDER;
}

static bool descriptors_take_from(struct descriptors_share *s)
{
    if (atomic_fetch_add(&s->n, 1) < s->max) {
        return true;
    }
    atomic_fetch_sub(&s->n, 1);
    return false;
}

static void descriptors_log_shortage(enum descriptors_use use)
{
    static const char *const names[DESCRIPTORS_USE_N_] = {"client", "provider", "admin", "peer"};
    struct descriptors_share *s = &descriptors_shares[use];
    const uint64_t now_ms = clock_mono_ms(clock_system());
    uint64_t at_ms = atomic_load(&s->log_at_ms);

    if (now_ms >= at_ms &&
        atomic_compare_exchange_strong(&s->log_at_ms, &at_ms, now_ms + DESCRIPTORS_LOG_MS)) {
        LOG_WARN("file descriptors are short: idle connections are closed, or new ones refused; "
                 "raise the limit on open files",
                 LOG_STR("connections", names[use]), LOG_U64("open", atomic_load(&s->n)),
                 LOG_I64("limit", metric_read(METRIC_descriptors_limit)));
    }
}

bool descriptors_take(enum descriptors_use use)
{
    if (!descriptors_are_planned) {
        return true;
    }
    if (descriptors_take_from(&descriptors_shares[use])) {
        if (!descriptors_is_traffic(use) || descriptors_take_from(&descriptors_traffic)) {
            return true;
        }
        atomic_fetch_sub(&descriptors_shares[use].n, 1);
    }
    descriptors_log_shortage(use);
    return false;
}

void descriptors_give(enum descriptors_use use)
{
    if (descriptors_are_planned) {
        atomic_fetch_sub(&descriptors_shares[use].n, 1);
        atomic_fetch_sub(&descriptors_traffic.n, descriptors_is_traffic(use));
    }
}

unsigned descriptors_for_probes(void)
{
    return descriptors_probes;
}

int descriptors_for_database(void)
{
    return descriptors_database;
}
