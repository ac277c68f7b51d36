#include "node/policy/singleflight/unread.h"

#include <pthread.h>

#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/mem.h"
#include "node/gov/health/health.h"
#include "node/gov/quota/quota_meter.h"

#define UNREAD_BUCKETS  1024
#define UNREAD_SWEEP_MS 1000
#define UNREAD_STEP_BYTES \
    8192 /* Memory is counted in these steps, which also bounds the entries. */

/* It is freed once it is dropped and has neither a writer nor a claim. */
struct unread {
    struct list link; /* In its bucket, oldest first. */
    struct unread_key key;
    enum unread_status status;
    bool has_writer, is_claimed;
    uint64_t sent_us, until_ms;
    uint64_t counted_bytes;
    struct buf response; /* Its writer uses it without the lock. */
    struct unread_owner owner;
    char team[NAME_BYTES_MAX + 1];
};

struct unread_table {
    pthread_mutex_t lock;
    uint64_t bytes, bytes_max;
    struct list buckets[UNREAD_BUCKETS];
};

struct unread_table *unread_table_new(uint64_t bytes_max)
{
    struct unread_table *t = mem_zalloc(sizeof *t);

    pthread_mutex_init(&t->lock, NULL);
    t->bytes_max = bytes_max;
    for (size_t i = 0; i < UNREAD_BUCKETS; i++) {
        list_init(&t->buckets[i]);
    }
    return t;
}

/* Returns whether the team and the node have room for what is counted now. */
static bool unread_count(struct unread_table *t, struct unread *u, uint64_t bytes)
{
    const int64_t more = (int64_t)bytes - (int64_t)u->counted_bytes;
    const uint64_t of_team = u->owner.meter != NULL ? quota_meter_hold(u->owner.meter, more) : 0;

    u->counted_bytes = bytes;
    t->bytes += (uint64_t)more;
    return t->bytes <= t->bytes_max && of_team <= u->owner.bytes_max;
}

static void unread_free(struct unread_table *t, struct unread *u)
{
    list_remove(&u->link);
    (void)unread_count(t, u, 0);
    buf_deinit(&u->response);
    mem_free(u);
}

void unread_table_free(struct unread_table *t)
{
    if (t == NULL) {
        return;
    }
    for (size_t i = 0; i < UNREAD_BUCKETS; i++) {
        LIST_EACH_SAFE (it, &t->buckets[i]) {
            unread_free(t, LIST_ENTRY(it, struct unread, link));
        }
    }
    pthread_mutex_destroy(&t->lock);
    mem_free(t);
}

struct hint_id unread_hint_id(struct hint_id request, struct slice node)
{
    request.hash.v[0] ^= slice_hash(node, 0);
    return request;
}

/* --- with the lock held --- */

static struct list *unread_bucket(struct unread_table *t, struct hint_id request)
{
    return &t->buckets[request.hash.v[1] % UNREAD_BUCKETS];
}

/* Returns the best response that may be claimed. A target of 0 stands for any. */
static struct unread *unread_best(struct unread_table *t, struct unread_key key)
{
    struct unread *best = NULL;

    LIST_EACH (it, unread_bucket(t, key.request)) {
        struct unread *u = LIST_ENTRY(it, struct unread, link);

        if (memcmp(&u->key.request.hash, &key.request.hash, sizeof key.request.hash) == 0 &&
            (key.target == 0 || key.target == u->key.target) && !u->is_claimed &&
            u->status != UNREAD_DROPPED) {
            if (u->status == UNREAD_COMPLETE) {
                return u;
            }
            best = best != NULL ? best : u;
        }
    }
    return best;
}

/* Every change of @u ends here. This may free it. */
static void unread_changed(struct singleflight_worker *w, struct unread *u)
{
    const uint64_t now_ms = loop_now_ms(w->loop);
    const struct unread *best = unread_best(w->unread, (struct unread_key){u->key.request, 0});
    const struct hint hint = {
        .kind = HINT_ABANDONED,
        .id = unread_hint_id(u->key.request, w->name),
        .value = best == NULL ? 0 : best->key.target | (best->status == UNREAD_COMPLETE),
        .ttl_ms = UNREAD_KEEP_MS};

    if (hints_put(gov_health(w->gov)->hints, &hint, now_ms).must_send) {
        gov_health_news(w->gov);
    }
    u->until_ms = now_ms + (u->status == UNREAD_COMPLETE ? u->owner.keep_ms : UNREAD_KEEP_MS);
    if (u->status == UNREAD_DROPPED && !u->has_writer && !u->is_claimed) {
        unread_free(w->unread, u);
    }
}

static bool unread_is_stale(const struct singleflight_worker *w, const struct unread *u)
{
    return (!u->is_claimed && loop_now_ms(w->loop) >= u->until_ms) ||
           w->last_erasure(w->arg, u->owner.team) != u->owner.erasure;
}

/* --- keeping --- */

static void unread_sweep(struct timer *timer)
{
    struct singleflight_worker *w = CONTAINER_OF(timer, struct singleflight_worker, sweep);
    struct unread_table *t = w->unread;

    pthread_mutex_lock(&t->lock);
    for (size_t i = 0; i < UNREAD_BUCKETS; i++) {
        LIST_EACH_SAFE (it, &t->buckets[i]) {
            struct unread *u = LIST_ENTRY(it, struct unread, link);

            if (u->status != UNREAD_DROPPED && unread_is_stale(w, u)) {
                u->status = UNREAD_DROPPED;
                unread_changed(w, u);
            }
        }
    }
    if (t->bytes > 0) {
        timer_start(timer, UNREAD_SWEEP_MS);
    }
    pthread_mutex_unlock(&t->lock);
}

struct unread *unread_begin(struct singleflight_worker *w, struct unread_key key,
                            const struct unread_owner *owner, uint64_t sent_us)
{
    struct unread_table *t = w->unread;
    struct unread *u = mem_alloc(sizeof *u);

    *u = (struct unread){.key = key, .has_writer = true, .sent_us = sent_us, .owner = *owner};
    (void)slice_copy_str(owner->team, u->team, sizeof u->team);
    u->owner.team = slice_str(u->team);
    buf_init(&u->response, UNREAD_BYTES_MAX);
    pthread_mutex_lock(&t->lock);
    list_push_back(unread_bucket(t, key.request), &u->link);
    if (unread_count(t, u, UNREAD_STEP_BYTES)) {
        unread_changed(w, u);
    } else {
        unread_free(t, u);
        u = NULL;
    }
    pthread_mutex_unlock(&t->lock);
    if (u != NULL && !timer_is_running(&w->sweep)) {
        timer_init(&w->sweep, w->loop, unread_sweep);
        timer_start(&w->sweep, UNREAD_SWEEP_MS);
    }
    return u;
}

bool unread_add(struct singleflight_worker *w, struct unread *u, struct slice more)
{
    uint64_t bytes;
    bool is_kept;

    buf_add_slice(&u->response, more);
    bytes =
        (sizeof *u + u->response.alloc) / UNREAD_STEP_BYTES * UNREAD_STEP_BYTES + UNREAD_STEP_BYTES;
    is_kept = !u->response.full && (bytes == u->counted_bytes || memory_has_room(bytes));
    pthread_mutex_lock(&w->unread->lock);
    is_kept = is_kept && u->status == UNREAD_PENDING &&
              (bytes == u->counted_bytes || unread_count(w->unread, u, bytes));
    pthread_mutex_unlock(&w->unread->lock);
    return is_kept;
}

bool unread_is_claimed(struct singleflight_worker *w, const struct unread *u)
{
    bool is_claimed;

    pthread_mutex_lock(&w->unread->lock);
    is_claimed = u->is_claimed;
    pthread_mutex_unlock(&w->unread->lock);
    return is_claimed;
}

void unread_end(struct singleflight_worker *w, struct unread *u, bool is_complete)
{
    pthread_mutex_lock(&w->unread->lock);
    u->has_writer = false;
    u->status = is_complete && u->status == UNREAD_PENDING ? UNREAD_COMPLETE : UNREAD_DROPPED;
    unread_changed(w, u);
    pthread_mutex_unlock(&w->unread->lock);
}

/* --- claiming --- */

struct unread *unread_claim(struct singleflight_worker *w, struct unread_key key,
                            bool complete_only, uint64_t *ret_sent_us)
{
    struct unread *u;

    pthread_mutex_lock(&w->unread->lock);
    u = unread_best(w->unread, key);
    if (u != NULL && (!complete_only || u->status == UNREAD_COMPLETE)) {
        *ret_sent_us = u->sent_us;
        u->is_claimed = true;
        unread_changed(w, u);
    } else {
        u = NULL;
    }
    pthread_mutex_unlock(&w->unread->lock);
    return u;
}

enum unread_status unread_poll(struct singleflight_worker *w, struct unread *u, struct buf *ret)
{
    enum unread_status status;

    pthread_mutex_lock(&w->unread->lock);
    ASSERT(u->is_claimed);
    status = unread_is_stale(w, u) ? UNREAD_DROPPED : u->status;
    if (status == UNREAD_COMPLETE) {
        *ret = u->response;
        buf_init(&u->response, 0);
    }
    if (status != UNREAD_PENDING) {
        u->status = UNREAD_DROPPED;
        u->is_claimed = false;
        unread_changed(w, u);
    }
    pthread_mutex_unlock(&w->unread->lock);
    return status;
}

void unread_release(struct singleflight_worker *w, struct unread *u)
{
    pthread_mutex_lock(&w->unread->lock);
    u->is_claimed = false;
    unread_changed(w, u);
    pthread_mutex_unlock(&w->unread->lock);
}
