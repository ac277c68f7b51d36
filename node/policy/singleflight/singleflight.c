#include "node/policy/singleflight/singleflight.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "base/plant.h"
#include "node/http/client/fetch_memory.h"

#define PEER_TIMEOUT_MS       50   /* A healthy node in the region replies well within this. */
#define PEER_DOWN_MS          5000 /* How long a node that timed out is skipped. */
#define READER_CHECK_MS       1000
#define SINGLEFLIGHT_TRIES    6
#define SINGLEFLIGHT_HEAD_MAX (2 * CACHE_NAME_BYTES + 64)

struct singleflight {
    struct singleflight_worker *worker;
    struct view *view;
    uint8_t key[CACHE_KEY_BYTES];
    struct cache_entry *fill;
    void (*decided)(void *owner, bool mine); /* NULL once it has been called. */
    void *owner;
    char peer[NAME_BYTES_MAX + 1];   /* The node being queried. */
    char holder[NAME_BYTES_MAX + 1]; /* The node with the claim; "" if unknown. */
    char failed[NAME_BYTES_MAX + 1]; /* A holder that failed to deliver. */
    unsigned tries;
    struct fetch *fetch;
    struct timer timer;
    int status;
    int64_t until_ms;   /* The expiry at the peer; 0 if it is still being filled. */
    uint64_t cost_pusd; /* What the response cost; 0 if it is still being filled. */
    struct buf head;    /* Two lines before the response: provider and model. */
    unsigned lines;
};

/* --- choosing the owner --- */

static bool singleflight_is_down(const struct singleflight_worker *w, struct slice name)
{
    uint64_t hash = slice_hash(name, 0);

    for (size_t i = 0; i < ARRAY_LEN(w->unreachable); i++) {
        if (w->unreachable[i].hash == hash && loop_now_ms(w->loop) < w->unreachable[i].until_ms) {
            return true;
        }
    }
    return false;
}

static void singleflight_set_down(struct singleflight_worker *w, const char *name)
{
    size_t at = 0;

    for (size_t i = 0; i < ARRAY_LEN(w->unreachable); i++) {
        at = w->unreachable[i].until_ms < w->unreachable[at].until_ms ? i : at;
    }
    w->unreachable[at].hash = slice_hash(slice_str(name), 0);
    w->unreachable[at].until_ms = loop_now_ms(w->loop) + PEER_DOWN_MS;
}

/* Picks the key's owner among the region's reachable nodes, by rendezvous hashing. Returns "" for
 * this node. */
static struct slice singleflight_owner(const struct singleflight *f)
{
    const struct singleflight_worker *w = f->worker;
    struct slice key = slice_of((const char *)f->key, sizeof f->key), best = SLICE("");
    uint64_t best_rank = slice_hash(w->name, slice_hash(key, 0));
    const struct view_member *m = NULL;

    while ((m = view_member_next(f->view, m)) != NULL) {
        uint64_t rank = slice_hash(m->name, slice_hash(key, 0));
        if (slice_eq(m->region, w->region) && !slice_eq(m->name, w->name) && rank > best_rank &&
            !singleflight_is_down(w, m->name)) {
            best_rank = rank;
            best = m->name;
        }
    }
    return best;
}

/* --- finishing --- */

static void singleflight_free(struct singleflight *f)
{
    struct singleflight_worker *w = f->worker;

    timer_stop(&f->timer);
    buf_deinit(&f->head);
    view_unref(f->view);
    mem_free(f);
    w->n--;
    w->on_idle(w->arg);
}

static void singleflight_decide(struct singleflight *f, bool mine)
{
    void (*decided)(void *owner, bool mine) = f->decided;
    void *owner = f->owner;

    f->decided = NULL;
    if (mine) {
        singleflight_free(f);
    }
    decided(owner, mine);
}

void singleflight_cancel(struct singleflight *f)
{
    struct fetch *fetch = f->fetch;

    f->fetch = NULL;
    if (fetch != NULL) {
        fetch_cancel(fetch);
    }
    singleflight_free(f);
}

/* --- querying a peer --- */

static bool singleflight_next(struct singleflight *f);

static void singleflight_advance(struct singleflight *f)
{
    if (!singleflight_next(f)) {
        singleflight_decide(f, true);
    }
}

/* Marks the current peer as unreachable and moves on. */
static void singleflight_peer_failed(struct singleflight *f)
{
    singleflight_set_down(f->worker, f->peer);
    if (f->holder[0] != 0) {
        memcpy(f->failed, f->holder, sizeof f->failed);
        f->holder[0] = 0;
    }
    singleflight_advance(f);
}

static void singleflight_on_head(struct fetch *fetch, int status, const struct headers *h)
{
    struct singleflight *f = fetch_owner(fetch);

    f->status = status;
    if (status == 200) {
        (void)scan_i64(headers_get(h, "x-quorate-until"), 0, INT64_MAX, &f->until_ms);
        (void)scan_u64(headers_get(h, "x-quorate-cost-pusd"), INT64_MAX, &f->cost_pusd);
        cache_mark_remote(f->worker->cache, f->fill);
        timer_start(&f->timer, READER_CHECK_MS);
        singleflight_decide(f, false);
    } else if (status == 307) {
        (void)slice_copy_str(headers_get(h, "x-quorate-node"), f->holder, sizeof f->holder);
    }
}

/* Starts the entry from the head, which is "provider\nmodel\n". */
static void singleflight_begin(struct singleflight *f)
{
    struct cache_source s = {.at_ms = loop_cluster_ms(f->worker->loop), .cost_pusd = f->cost_pusd};
    struct slice head = buf_slice(&f->head), name;

    if (scan_token(&head, '\n', CACHE_NAME_BYTES, &name) == 0 && head.n > 0) {
        (void)slice_copy_str(name, s.provider, sizeof s.provider);
        (void)slice_copy_str(slice_of(head.p, head.n - 1), s.model, sizeof s.model);
    }
    cache_begin(f->worker->cache, f->fill, &s);
}

/* The body is the two lines of the head, followed by the response. */
static void singleflight_on_body(struct fetch *fetch, struct block *block, const char *p, size_t n)
{
    struct singleflight *f = fetch_owner(fetch);
    struct chunkq q;

    fetch_memory_keep(fetch, 0); /* The cache counts it. */
    for (; f->status == 200 && f->lines < 2 && n > 0; p++, n--) {
        buf_add_u8(&f->head, (uint8_t)*p);
        f->lines += *p == '\n';
        if (f->lines == 2) {
            singleflight_begin(f);
        }
    }
    if (f->status == 200 && n > 0) {
        chunkq_init(&q);
        chunkq_add(&q, block, p, n);
        (void)cache_add(f->worker->cache, f->fill, &q);
        chunkq_deinit(&q);
    }
}

static void singleflight_on_end(struct fetch *fetch)
{
    struct singleflight *f = fetch_owner(fetch);

    f->fetch = NULL;
    if (f->status == 200) { /* The copy expires together with the original. */
        if (f->lines == 2) {
            cache_end(f->worker->cache, f->fill, f->until_ms);
        } else {
            cache_drop(f->worker->cache, f->fill, false);
        }
        singleflight_free(f);
    } else if (f->status == 204) {
        singleflight_decide(f, true);
    } else if (f->status == 307 && f->holder[0] != 0) {
        singleflight_advance(f);
    } else {
        singleflight_peer_failed(f);
    }
}

static void singleflight_on_fail(struct fetch *fetch, const struct fetch_failure *why)
{
    struct singleflight *f = fetch_owner(fetch);

    (void)why;
    f->fetch = NULL;
    if (f->decided == NULL) { /* The copy broke off; its readers start over. */
        singleflight_set_down(f->worker, f->peer);
        cache_drop(f->worker->cache, f->fill, false);
        singleflight_free(f);
    } else {
        singleflight_peer_failed(f);
    }
}

static const struct fetch_ops singleflight_ops = {.on_head = singleflight_on_head,
                                                  .on_body = singleflight_on_body,
                                                  .on_end = singleflight_on_end,
                                                  .on_fail = singleflight_on_fail};

static void singleflight_on_timer(struct timer *t)
{
    struct singleflight *f = CONTAINER_OF(t, struct singleflight, timer);
    struct fetch *fetch = f->fetch;

    if (f->decided == NULL && cache_has_readers(f->worker->cache, f->fill)) {
        timer_start(t, READER_CHECK_MS);
        return;
    }
    f->fetch = NULL;
    fetch_cancel(fetch);
    if (f->decided == NULL) {
        cache_drop(f->worker->cache, f->fill, false);
        singleflight_free(f);
    } else {
        singleflight_peer_failed(f);
    }
}

struct fetch *singleflight_fetch(const struct singleflight_worker *w, const struct view *v,
                                 const struct singleflight_query *query,
                                 const struct fetch_ops *ops, void *owner)
{
    const struct url *url = &query->peer->url;
    struct fetch_request q = {.method = SLICE("GET"), .timeouts = query->timeouts};
    char key[2 * CACHE_KEY_BYTES + 1], mac[2 * SHA256_BYTES + 1];
    SCOPED(arena_deinit) struct arena a = {};
    uint8_t bytes[SHA256_BYTES];
    struct headers h;

    arena_init(&a, loop_arena_pool(w->loop));
    view_flight_mac(v, query->key, w->name, bytes);
    hex_encode(query->key, CACHE_KEY_BYTES, key);
    hex_encode(bytes, sizeof bytes, mac);
    headers_init(&h, &a);
    headers_add(&h, SLICE("x-quorate-node"), w->name);
    headers_add_str(&h, "x-quorate-flight", mac);
    q.origin = (struct origin){.https = url->https,
                               .host = url->host,
                               .port = url->port,
                               .allow_private = true,
                               .proxy = ""};
    q.target = slice_str(arena_printf(&a, "/quorate/flight/%s?%s", key, query->query));
    q.headers = &h;
    return fetch_start(w->upstream, &q, ops, owner);
}

static void singleflight_get(struct singleflight *f, const struct view_member *m)
{
    char query[sizeof "read&" + sizeof f->failed];

    (void)stpcpy(stpcpy(query, f->holder[0] != 0 ? "read&" : "ask&"), f->failed);
    (void)slice_copy_str(m->name, f->peer, sizeof f->peer);
    f->status = 0;
    timer_start(&f->timer, PLANTED(patient) ? 10000 : PEER_TIMEOUT_MS);
    f->fetch = singleflight_fetch(
        f->worker, f->view, &(struct singleflight_query){.peer = m, .key = f->key, .query = query},
        &singleflight_ops, f);
}

/* Queries the next node. Returns false if this node should fill the entry. */
static bool singleflight_next(struct singleflight *f)
{
    struct singleflight_worker *w = f->worker;
    const struct view_member *m;

    if (++f->tries > SINGLEFLIGHT_TRIES) {
        return false;
    }
    if (f->holder[0] == 0) {
        struct slice owner = singleflight_owner(f);
        if (owner.n > 0) {
            m = view_member_find(f->view, owner);
            singleflight_get(f, m);
            return true;
        }
        claims_take(w->claims, f->key, w->name, slice_str(f->failed), loop_cluster_ms(w->loop),
                    CLAIM_MS, f->holder);
    }
    m = slice_eq(slice_str(f->holder), w->name) ? NULL
                                                : view_member_find(f->view, slice_str(f->holder));
    if (m != NULL) {
        singleflight_get(f, m);
    }
    return m != NULL;
}

struct singleflight *singleflight_start(struct singleflight_worker *w, struct view *v,
                                        const uint8_t key[CACHE_KEY_BYTES],
                                        struct cache_entry *fill,
                                        void (*decided)(void *owner, bool mine), void *owner)
{
    struct singleflight *f;

    if (w->claims == NULL || !view_has_members(v, w->region)) {
        return NULL;
    }
    f = mem_zalloc(sizeof *f);
    f->worker = w;
    f->view = view_ref(v);
    memcpy(f->key, key, sizeof f->key);
    f->fill = fill;
    f->decided = decided;
    f->owner = owner;
    buf_init(&f->head, SINGLEFLIGHT_HEAD_MAX);
    timer_init(&f->timer, w->loop, singleflight_on_timer);
    w->n++;
    if (!singleflight_next(f)) {
        f->decided = NULL;
        singleflight_free(f);
        return NULL;
    }
    return f;
}
