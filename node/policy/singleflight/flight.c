#include "node/policy/singleflight/flight.h"

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"

#define FLIGHT_ASK_MS   50   /* A node of the region that is well says at once who has it. */
#define FLIGHT_DOWN_MS  5000 /* One that did not is not asked for so long. */
#define FLIGHT_LOOK_MS  1000
#define FLIGHT_TRIES    6
#define FLIGHT_HEAD_MAX (2 * CACHE_NAME_BYTES + 64)

struct flight {
    struct flights *worker;
    struct view *view;
    uint8_t key[CACHE_KEY_BYTES];
    struct cache_answer *fill;
    void (*decided)(void *owner, bool mine); /* NULL: it has been, and the answer is copied. */
    void *owner;
    char at[NAME_BYTES_MAX + 1];     /* Who is being asked. */
    char holder[NAME_BYTES_MAX + 1]; /* Who has it; "" nobody knows. */
    char gone[NAME_BYTES_MAX + 1];   /* Who should have it, and has not. */
    unsigned tries;
    struct fetch *fetch;
    struct timer timer;
    int status;
    int64_t until_ms; /* Of an answer that is kept there; 0: it is still coming. */
    struct buf head;  /* Who answered: two lines before the answer itself. */
    unsigned lines;
};

/* --- whom a key belongs to --- */

static bool flight_is_down(const struct flights *w, struct slice name)
{
    uint64_t hash = slice_hash(name, 0);

    for (size_t i = 0; i < ARRAY_LEN(w->downs); i++) {
        if (w->downs[i].who == hash && loop_now_ms(w->loop) < w->downs[i].until_ms) {
            return true;
        }
    }
    return false;
}

static void flight_set_down(struct flights *w, const char *name)
{
    size_t at = 0;

    for (size_t i = 0; i < ARRAY_LEN(w->downs); i++) {
        at = w->downs[i].until_ms < w->downs[at].until_ms ? i : at;
    }
    w->downs[at].who = slice_hash(slice_str(name), 0);
    w->downs[at].until_ms = loop_now_ms(w->loop) + FLIGHT_DOWN_MS;
}

/* The first of the region for this key that is not known to be down; "" this node. */
static struct slice flight_owner(const struct flight *f)
{
    const struct flights *w = f->worker;
    struct slice key = slice_of((const char *)f->key, sizeof f->key), best = SLICE("");
    uint64_t most = slice_hash(w->name, slice_hash(key, 0));
    const struct view_member *m = NULL;

    while ((m = view_member_next(f->view, m)) != NULL) {
        uint64_t rank = slice_hash(m->name, slice_hash(key, 0));
        if (slice_eq(m->region, w->region) && !slice_eq(m->name, w->name) && rank > most &&
            !flight_is_down(w, m->name)) {
            most = rank;
            best = m->name;
        }
    }
    return best;
}

/* --- the end of it --- */

static void flight_free(struct flight *f)
{
    struct flights *w = f->worker;

    timer_stop(&f->timer);
    buf_deinit(&f->head);
    view_unref(f->view);
    mem_free(f);
    w->n--;
    w->over(w->arg);
}

static void flight_decide(struct flight *f, bool mine)
{
    void (*decided)(void *owner, bool mine) = f->decided;
    void *owner = f->owner;

    f->decided = NULL;
    if (mine) {
        flight_free(f);
    }
    decided(owner, mine);
}

void flight_leave(struct flight *f)
{
    struct fetch *fetch = f->fetch;

    f->fetch = NULL;
    if (fetch != NULL) {
        fetch_cancel(fetch);
    }
    flight_free(f);
}

/* --- asking --- */

static bool flight_next(struct flight *f);

static void flight_go_on(struct flight *f)
{
    if (!flight_next(f)) {
        flight_decide(f, true);
    }
}

/* Whoever was asked does not answer. */
static void flight_lost(struct flight *f)
{
    flight_set_down(f->worker, f->at);
    if (f->holder[0] != 0) {
        memcpy(f->gone, f->holder, sizeof f->gone);
        f->holder[0] = 0;
    }
    flight_go_on(f);
}

static void flight_on_head(struct fetch *fetch, int status, const struct headers *h)
{
    struct flight *f = fetch_owner(fetch);

    f->status = status;
    if (status == 200) {
        (void)scan_i64(headers_get(h, "x-quorate-until"), 0, INT64_MAX, &f->until_ms);
        cache_copies(f->worker->cache, f->fill);
        timer_start(&f->timer, FLIGHT_LOOK_MS);
        flight_decide(f, false);
    } else if (status == 307) {
        (void)slice_copy_str(headers_get(h, "x-quorate-node"), f->holder, sizeof f->holder);
    }
}

/* "provider\nmodel\n" */
static void flight_begin(struct flight *f)
{
    struct cache_source s = {.at_ms = loop_wall_ms(f->worker->loop)};
    struct slice head = buf_slice(&f->head), name;

    if (scan_token(&head, '\n', CACHE_NAME_BYTES, &name) == 0 && head.n > 0) {
        (void)slice_copy_str(name, s.provider, sizeof s.provider);
        (void)slice_copy_str(slice_of(head.p, head.n - 1), s.model, sizeof s.model);
    }
    cache_begin(f->worker->cache, f->fill, &s);
}

/* Two lines, then the answer. */
static void flight_on_body(struct fetch *fetch, struct block *block, const char *p, size_t n)
{
    struct flight *f = fetch_owner(fetch);
    struct chunkq q;

    for (; f->status == 200 && f->lines < 2 && n > 0; p++, n--) {
        buf_add_u8(&f->head, (uint8_t)*p);
        f->lines += *p == '\n';
        if (f->lines == 2) {
            flight_begin(f);
        }
    }
    if (f->status == 200 && n > 0) {
        chunkq_init(&q);
        chunkq_add(&q, block, p, n);
        (void)cache_add(f->worker->cache, f->fill, &q);
        chunkq_deinit(&q);
    }
}

static void flight_on_end(struct fetch *fetch)
{
    struct flight *f = fetch_owner(fetch);

    f->fetch = NULL;
    if (f->status == 200) { /* What is kept here ends when it does there. */
        if (f->lines == 2) {
            cache_end(f->worker->cache, f->fill, f->until_ms);
        } else {
            cache_drop(f->worker->cache, f->fill, false);
        }
        flight_free(f);
    } else if (f->status == 204) {
        flight_decide(f, true);
    } else if (f->status == 307 && f->holder[0] != 0) {
        flight_go_on(f);
    } else {
        flight_lost(f);
    }
}

static void flight_on_fail(struct fetch *fetch, const struct fetch_failure *why)
{
    struct flight *f = fetch_owner(fetch);

    (void)why;
    f->fetch = NULL;
    if (f->decided == NULL) { /* Who reads it asks again. */
        flight_set_down(f->worker, f->at);
        cache_drop(f->worker->cache, f->fill, false);
        flight_free(f);
    } else {
        flight_lost(f);
    }
}

static const struct fetch_ops flight_ops = {.on_head = flight_on_head,
                                            .on_body = flight_on_body,
                                            .on_end = flight_on_end,
                                            .on_fail = flight_on_fail};

static void flight_on_timer(struct timer *t)
{
    struct flight *f = CONTAINER_OF(t, struct flight, timer);
    struct fetch *fetch = f->fetch;

    if (f->decided == NULL && cache_is_read(f->worker->cache, f->fill)) {
        timer_start(t, FLIGHT_LOOK_MS);
        return;
    }
    f->fetch = NULL;
    fetch_cancel(fetch);
    if (f->decided == NULL) {
        cache_drop(f->worker->cache, f->fill, false);
        flight_free(f);
    } else {
        flight_lost(f);
    }
}

static void flight_get(struct flight *f, const struct view_member *m)
{
    struct fetch_request q = {.method = SLICE("GET")};
    char key[2 * CACHE_KEY_BYTES + 1], mac[2 * SHA256_BYTES + 1];
    uint8_t bytes[SHA256_BYTES];
    struct headers h;
    struct arena a;

    arena_init(&a, loop_arena_pool(f->worker->loop));
    view_flight_mac(f->view, f->key, f->worker->name, bytes);
    hex_encode(f->key, sizeof f->key, key);
    hex_encode(bytes, sizeof bytes, mac);
    headers_init(&h, &a);
    headers_add(&h, SLICE("x-quorate-node"), f->worker->name);
    headers_add_str(&h, "x-quorate-flight", mac);
    q.origin = (struct origin){
        .https = m->url.https, .host = m->url.host, .port = m->url.port, .allow_private = true};
    q.target = slice_str(arena_printf(&a, "/quorate/flight/%s?%s&%s", key,
                                      f->holder[0] != 0 ? "read" : "ask", f->gone));
    q.headers = &h;
    (void)slice_copy_str(m->name, f->at, sizeof f->at);
    f->status = 0;
    timer_start(&f->timer, FLIGHT_ASK_MS);
    f->fetch = fetch_start(f->worker->upstream, &q, &flight_ops, f);
    arena_deinit(&a);
}

/* False: this node is to fill it. */
static bool flight_next(struct flight *f)
{
    struct flights *w = f->worker;
    const struct view_member *m;

    if (++f->tries > FLIGHT_TRIES) {
        return false;
    }
    if (f->holder[0] == 0) {
        struct slice owner = flight_owner(f);
        if (owner.n > 0) {
            m = view_member_find(f->view, owner);
            flight_get(f, m);
            return true;
        }
        claims_take(w->claims, f->key, w->name, slice_str(f->gone), loop_wall_ms(w->loop), CLAIM_MS,
                    f->holder);
    }
    m = slice_eq(slice_str(f->holder), w->name) ? NULL
                                                : view_member_find(f->view, slice_str(f->holder));
    if (m != NULL) {
        flight_get(f, m);
    }
    return m != NULL;
}

struct flight *flight_start(struct flights *w, struct view *v, const uint8_t key[CACHE_KEY_BYTES],
                            struct cache_answer *fill, void (*decided)(void *owner, bool mine),
                            void *owner)
{
    struct flight *f;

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
    buf_init(&f->head, FLIGHT_HEAD_MAX);
    timer_init(&f->timer, w->loop, flight_on_timer);
    w->n++;
    if (!flight_next(f)) {
        f->decided = NULL;
        flight_free(f);
        return NULL;
    }
    return f;
}
