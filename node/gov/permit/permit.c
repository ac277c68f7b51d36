/* The arithmetic of one share. */
#include "node/gov/permit/permit.h"

#include <stdlib.h>
#include <string.h>

#include "base/capacity/memory_count.h"
#include "base/check.h"
#include "base/plant.h"
#include "node/gov/permit/permit_class.h"
#include "node/gov/permit/permit_estimate.h"

#define RING_COUNT_BITS 40
#define RING_COUNT_MAX  (((uint64_t)1 << RING_COUNT_BITS) - 1)
#define RING_NO_MASK    0xffffffu

static uint64_t ring_word(uint32_t no, uint64_t count)
{
    return (uint64_t)no << RING_COUNT_BITS | count;
}
static uint32_t ring_no(uint64_t word)
{
    return (uint32_t)(word >> RING_COUNT_BITS);
}
static uint64_t ring_count(uint64_t word)
{
    return word & RING_COUNT_MAX;
}

/* @us of the ring's time. */
static uint32_t permit_bucket(const struct permit *p, uint64_t us)
{
    return (uint32_t)(us / p->bucket_us) & RING_NO_MASK;
}

/* The bucket @no ended a window before @now_us, in the ring's time. Numbers wrap: those of half the
 * circle are past. */
static bool permit_is_cool(const struct permit *p, uint32_t no, uint64_t now_us)
{
    uint32_t border, ahead;

    if (PLANTED(permit_hot)) {
        return true;
    }
    if (now_us < p->window_us) {
        return false;
    }
    border = permit_bucket(p, now_us - p->window_us);
    ahead = (border - no) & RING_NO_MASK;
    return ahead > 0 && ahead <= RING_NO_MASK / 2;
}

static void *permit_alloc(size_t bytes)
{
    void *block = aligned_alloc(64, (bytes + 63) / 64 * 64);

    ASSERT(block != NULL);
    return memset(memory_count_in(METRIC_memory_permits_bytes, block), 0, bytes);
}

struct permit *permit_new_bare(struct slice key, enum meter meter, int64_t limit,
                               enum spec_quorum_loss loss)
{
    static _Atomic uint64_t no_ring; /* Slots never touch theirs. */
    uint64_t us = (uint64_t)permit_window_ms(meter) * 1000;
    struct permit *p = permit_alloc(offsetof(struct permit, key_bytes) + key.n);

    ASSERT(key.n <= PERMIT_KEY_BYTES);
    memcpy(p->key_bytes, key.p, key.n);
    p->key_n = (uint8_t)key.n;
    atomic_store(&p->ring, us == 0 ? &no_ring : NULL);
    p->meter = meter;
    p->window_us = us + us * PERMIT_DRIFT_PPM / 1000000;
    p->bucket_us = us == 0 ? 0 : p->window_us / PERMIT_BUCKETS + 1;
    p->cap = -1;
    p->pressure = PERMIT_CALM;
    atomic_store(&p->limit, limit);
    atomic_store(&p->elsewhere, limit); /* Not heard of yet: it is taken for unused. */
    atomic_store(&p->loss, (int)loss);
    atomic_store(&p->refs, 1);
    list_init(&p->active);
    list_init(&p->urgent);
    list_init(&p->turns.all);
    (void)pthread_mutex_init(&p->turns.lock, NULL);
    return p;
}

struct permit *permit_new(struct slice key, enum meter meter, int64_t limit,
                          enum spec_quorum_loss loss)
{
    struct permit *p = permit_new_bare(key, meter, limit, loss);

    if (permit_is_bare(p)) {
        permit_attach(p, NULL);
    }
    return p;
}

void permit_attach(struct permit *p, const struct permit_ring *ring)
{
    int64_t used = 0;

    ASSERT(permit_is_bare(p));
    if (ring == NULL) {
        p->owns_ring = true;
        atomic_store(&p->ring, permit_alloc(PERMIT_RING * sizeof(uint64_t)));
        return;
    }
    p->ahead_us = ring->ahead_us;
    for (size_t i = 0; i < PERMIT_RING; i++) {
        uint64_t word = atomic_load(&ring->words[i]);
        uint32_t now = permit_bucket(p, ring->now_us + p->ahead_us);
        if (ring_no(word) % PERMIT_RING == i &&
            (((now - ring_no(word)) & RING_NO_MASK) <= PERMIT_RING ||
             ((ring_no(word) - now) & RING_NO_MASK) <= PERMIT_BUCKETS)) { /* A clock was set. */
            used += (int64_t)ring_count(word);
        } else if (word != 0) {
            atomic_store(&ring->words[i], 0);
        }
    }
    atomic_fetch_sub(&p->free, used);
    atomic_store(&p->ring, ring->words);
}

struct permit *permit_ref(struct permit *p)
{
    atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);
    return p;
}

void permit_unref(struct permit *p)
{
    if (p != NULL && atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel) == 1) {
        if (p->owns_ring) {
            free(memory_count_out(METRIC_memory_permits_bytes, (void *)atomic_load(&p->ring)));
        }
        permit_classes_free(atomic_load(&p->classes));
        (void)pthread_mutex_destroy(&p->turns.lock);
        free(memory_count_out(METRIC_memory_permits_bytes, p));
    }
}

struct slice permit_key_of(const struct permit *p)
{
    return slice_of(p->key_bytes, p->key_n);
}

enum kind permit_owner(const struct permit *p, struct slice *ret_name)
{
    enum kind owner = KIND_LIMIT;
    enum meter meter;
    int rv = permit_key_parts(permit_key_of(p), &owner, &meter, ret_name);

    ASSERT(rv == 0);
    return owner;
}

int64_t permit_used_ppm(const struct permit *p)
{
    int64_t limit = atomic_load_explicit(&p->limit, memory_order_relaxed);
    int64_t here = atomic_load_explicit(&p->free, memory_order_relaxed);
    int64_t left =
        atomic_load_explicit(&p->elsewhere, memory_order_relaxed) + (here > 0 ? here : 0);

    return left >= limit ? 0
           : left <= 0   ? 1000000
                         : 1000000 - (int64_t)((i128)left * 1000000 / limit);
}

/* --- taking --- */

/* So many free ones are not for us now. */
static int64_t permit_bar(struct permit *p, bool connected)
{
    if (connected) {
        return 0;
    }
    switch ((enum spec_quorum_loss)atomic_load_explicit(&p->loss, memory_order_relaxed)) {
    case SPEC_LOSS_STATIC:
        if (PLANTED(floor_lost)) {
            return INT64_MAX / 2;
        }
        return atomic_load_explicit(&p->dyn, memory_order_acquire);
    case SPEC_LOSS_CLOSED:
        return INT64_MAX / 2;
    case SPEC_LOSS_OPEN:
        return INT64_MIN / 2;
    }
    UNREACHABLE();
}

bool permit_take(struct permit *p, int64_t n, uint64_t now_us, bool connected)
{
    int64_t free = atomic_load_explicit(&p->free, memory_order_relaxed);
    int64_t bar = permit_bar(p, connected);
    bool cooled = false;

    if (permit_is_bare(p)) {
        return false;
    }
    for (;;) {
        if (free - n < bar) {
            if (cooled || !permit_cool(p, now_us)) {
                return false;
            }
            cooled = true;
            free = atomic_load_explicit(&p->free, memory_order_relaxed);
        } else if (atomic_compare_exchange_weak_explicit(
                       &p->free, &free, free - n, memory_order_acq_rel, memory_order_relaxed)) {
            return true;
        }
    }
}

void permit_untake(struct permit *p, int64_t n)
{
    atomic_fetch_add_explicit(&p->free, n, memory_order_acq_rel);
}

/* --- the ring --- */

uint32_t permit_send(struct permit *p, int64_t n, uint64_t now_us)
{
    _Atomic uint64_t *slot;
    uint64_t word, count, fits;
    uint32_t no;

    if (p->bucket_us == 0) {
        return 0;
    }
    no = permit_bucket(p, now_us + p->ahead_us);
    slot = &p->ring[no % PERMIT_RING];
    word = atomic_load_explicit(slot, memory_order_relaxed);
    do { /* What an old bucket holds has cooled long ago: the ring is longer than a window. */
        count = ring_no(word) == no ? ring_count(word) : 0;
        fits = RING_COUNT_MAX - count < (uint64_t)n ? RING_COUNT_MAX - count : (uint64_t)n;
    } while (!atomic_compare_exchange_weak_explicit(slot, &word, ring_word(no, count + fits),
                                                    memory_order_acq_rel, memory_order_relaxed));
    if (fits < (uint64_t)n) { /* Only absurd reports of use come here. */
        permit_untake(p, n - (int64_t)fits);
    }
    if (ring_no(word) != no && ring_count(word) > 0) {
        permit_untake(p, (int64_t)ring_count(word));
    }
    return no;
}

/* Takes @n out of a bucket; false when it has cooled meanwhile, and all of it is free. */
static bool permit_unsend(struct permit *p, int64_t n, uint32_t no)
{
    _Atomic uint64_t *slot = &p->ring[no % PERMIT_RING];
    uint64_t word = atomic_load_explicit(slot, memory_order_relaxed);

    do {
        if (ring_no(word) != no || ring_count(word) < (uint64_t)n) {
            return false;
        }
    } while (!atomic_compare_exchange_weak_explicit(slot, &word,
                                                    ring_word(no, ring_count(word) - (uint64_t)n),
                                                    memory_order_acq_rel, memory_order_relaxed));
    return true;
}

uint32_t permit_resend(struct permit *p, int64_t n, uint32_t bucket, uint64_t now_us)
{
    if (p->bucket_us == 0) {
        return 0;
    }
    if (!permit_unsend(p, n, bucket)) {
        atomic_fetch_sub_explicit(&p->free, n, memory_order_acq_rel);
    }
    return permit_send(p, n, now_us);
}

void permit_settle(struct permit *p, int64_t n, int64_t used, uint32_t bucket, uint64_t now_us)
{
    if (p->bucket_us == 0) {
        permit_untake(p, n);
    } else if (used < n && permit_unsend(p, n - used, bucket)) {
        permit_untake(p, n - used);
    } else if (used > n && atomic_load_explicit(&p->estimates, memory_order_relaxed)) {
        permit_owe(p, used - n, now_us);
    } else if (used > n) {
        int64_t more = used - n < PERMIT_MAX ? used - n : PERMIT_MAX;
        atomic_fetch_sub_explicit(&p->free, more, memory_order_acq_rel);
        (void)permit_send(p, more, now_us);
    }
}

bool permit_cool(struct permit *p, uint64_t now_us)
{
    _Atomic uint64_t *const ring = p->ring;
    int64_t free = 0;

    for (size_t i = 0; ring != NULL && p->bucket_us != 0 && i < PERMIT_RING; i++) {
        uint64_t word = atomic_load_explicit(&ring[i], memory_order_relaxed);
        if (ring_count(word) > 0 && permit_is_cool(p, ring_no(word), now_us + p->ahead_us) &&
            atomic_compare_exchange_strong_explicit(&ring[i], &word, ring_word(ring_no(word), 0),
                                                    memory_order_acq_rel, memory_order_relaxed)) {
            free += (int64_t)ring_count(word);
        }
    }
    if (free > 0) {
        permit_untake(p, free);
    }
    permit_repay(p, now_us);
    return free > 0;
}

/* Returns the count of @bucket. Unless that is 0, it sets the time until it has cooled. */
static int64_t permit_cooling(const struct permit *p, uint64_t bucket, uint64_t now_us,
                              uint64_t *ret_us)
{
    const uint32_t no = (uint32_t)bucket & RING_NO_MASK;
    const uint64_t word = atomic_load_explicit(&p->ring[no % PERMIT_RING], memory_order_relaxed);
    const uint64_t cool_us = (bucket + 1) * p->bucket_us + p->window_us;

    if (ring_no(word) != no || ring_count(word) == 0) {
        return 0;
    }
    *ret_us = cool_us > now_us ? cool_us - now_us : 1;
    return (int64_t)ring_count(word);
}

uint64_t permit_next_us(const struct permit *p, int64_t n, uint64_t now_us)
{
    uint64_t next_us = 0;

    if (permit_is_bare(p) || p->bucket_us == 0) {
        return 0;
    }
    now_us += p->ahead_us;
    for (uint64_t at = now_us / p->bucket_us, age = PERMIT_RING; age-- > 0 && n > 0;) {
        n -= permit_cooling(p, at - age, now_us, &next_us);
    }
    return next_us;
}

size_t permit_releases(const struct permit *p, uint64_t now_us,
                       struct permit_release ret[PERMIT_RELEASES_MAX])
{
    size_t n = 0;

    _Static_assert(PERMIT_RING <= PERMIT_RELEASES_MAX, "each bucket has an entry");
    if (permit_is_bare(p) || p->bucket_us == 0) {
        return 0;
    }
    now_us += p->ahead_us;
    for (uint64_t at = now_us / p->bucket_us, age = PERMIT_RING; age-- > 0;) {
        uint64_t us = 0;
        const int64_t count = permit_cooling(p, at - age, now_us, &us);
        if (count > 0) {
            ret[n++] =
                (struct permit_release){us / 1000 + 1, count < PERMIT_MAX ? count : PERMIT_MAX};
        }
    }
    return n;
}

void permit_cool_due(struct permit *p, uint64_t now_us)
{
    if (now_us >= atomic_load_explicit(&p->first_cool_us, memory_order_relaxed)) {
        (void)permit_cool(p, now_us);
        atomic_store_explicit(&p->first_cool_us, now_us + permit_next_us(p, 1, now_us),
                              memory_order_relaxed);
    }
}

/* --- the share --- */

/* @dyn first when it grows, last when it shrinks: a node without a leader sees too little, never
 * too much. With @total it is the other way round, or a worker would take the change for use. */
static void permit_set_total(struct permit *p, int64_t total)
{
    int64_t before = atomic_load_explicit(&p->total, memory_order_relaxed);

    total += PLANTED(permits_as_deltas) ? before : 0;
    p->floor = p->floor < total ? p->floor : total;
    if (total > before) {
        atomic_store_explicit(&p->dyn, total - p->floor, memory_order_release);
    } else {
        atomic_store_explicit(&p->total, total, memory_order_relaxed);
    }
    atomic_fetch_add_explicit(&p->free, total - before, memory_order_acq_rel);
    atomic_store_explicit(&p->total, total, memory_order_release);
    atomic_store_explicit(&p->dyn, total - p->floor, memory_order_release);
}

static void permit_learn_up_to(struct permit *p, uint64_t epoch, uint64_t ver, int64_t G,
                               int64_t floor, int64_t most)
{
    int64_t total;

    if (ver < p->ver) {
        return; /* Overtaken. */
    }
    if (epoch != p->epoch) {
        p->epoch = epoch;
        p->R = p->said_R = 0;
    }
    p->ver = ver;
    p->G = G;
    p->floor = floor;
    total = G - p->R < most ? G - p->R : most;
    permit_set_total(p, total > 0 ? total : 0);
}

void permit_learn(struct permit *p, uint64_t epoch, uint64_t ver, int64_t G, int64_t floor)
{
    permit_learn_up_to(p, epoch, ver, G, floor, INT64_MAX);
}

void permit_learn_floor(struct permit *p, uint64_t epoch, uint64_t ver, int64_t G, int64_t floor)
{
    permit_learn_up_to(p, epoch, ver, G, floor, floor);
}

bool permit_doubt(struct permit *p)
{
    if (atomic_load_explicit(&p->total, memory_order_relaxed) <= p->floor) {
        return false;
    }
    permit_set_total(p, p->floor);
    return true;
}

void permit_drop(struct permit *p)
{
    p->epoch = p->ver = 0;
    p->G = p->R = p->floor = 0;
    p->said_R = p->said_want = 0;
    p->cap = -1;
    permit_set_total(p, 0);
}

int64_t permit_give(struct permit *p, int64_t keep)
{
    int64_t total = atomic_load_explicit(&p->total, memory_order_relaxed);
    int64_t free = atomic_load_explicit(&p->free, memory_order_relaxed), most;

    do {
        most = total - keep < free ? total - keep : free;
        if (most <= 0) {
            return 0;
        }
    } while (!atomic_compare_exchange_weak_explicit(&p->free, &free, free - most,
                                                    memory_order_acq_rel, memory_order_relaxed));
    ASSERT(p->R + most <= p->G || PLANTED(permits_as_deltas)); /* Only what it was granted. */
    p->R += most;
    total -= most;
    p->floor = p->floor < total ? p->floor : total;
    atomic_store_explicit(&p->total, total, memory_order_relaxed);
    atomic_store_explicit(&p->dyn, total - p->floor, memory_order_release);
    return most;
}
