/* A retry's wait for an unread response. It tries this node, and then each that has announced one:
 *
 *     GET /quorate/flight/KEY?take    KEY: the request's id, its caller, the target, complete_only
 *
 *     404  there is none
 *     200  it is claimed for as long as the exchange lasts. The body is a line feed every few
 *          seconds, then "!" and the sealed response. It ends without those if the call fails.
 *
 * The response is sealed because no guardrail has seen it yet, and the listener may lack TLS. */
#include <endian.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/health/health.h"
#include "node/policy/singleflight/unread.h"

#define UNREAD_REPLY_MS   2000 /* The node may be in another region. */
#define UNREAD_BEAT_MS    2000
#define UNREAD_SILENCE_MS 10000
#define UNREAD_AGE_HEADER "x-quorate-age-us"

/* The form of the key in the path, little endian. */
struct unread_wire {
    struct sip_id hash;
    uint64_t target;
    uint32_t caller, complete_only;
};
static_assert(sizeof(struct unread_wire) == CACHE_KEY_BYTES, "it is authenticated like a key");

/* Converts in either direction. The hash is a string of bytes already. */
static struct unread_wire unread_wire_swap(struct unread_wire k)
{
    return (struct unread_wire){k.hash, htole64(k.target), htole32(k.caller),
                                htole32(k.complete_only)};
}

static struct unread_wire unread_wire_of(const struct unread_wait *w)
{
    return unread_wire_swap((struct unread_wire){w->key.request.hash, w->key.target,
                                                 w->key.request.caller, w->complete_only});
}

/* No node's name has a space, so no request shows this MAC. */
static void unread_seal_key(const struct view *v, const void *wire, uint8_t ret[SHA256_BYTES])
{
    view_flight_mac(v, wire, SLICE("unread response"), ret);
}

static uint64_t unread_announced(const struct singleflight_worker *w, struct hint_id request,
                                 struct slice node)
{
    return hints_get(gov_health(w->gov)->hints, HINT_ABANDONED, unread_hint_id(request, node),
                     loop_now_ms(w->loop));
}

uint64_t unread_find(const struct singleflight_worker *w, const struct view *v,
                     struct hint_id request)
{
    uint64_t value = unread_announced(w, request, w->name);

    for (const struct view_member *m = NULL; value == 0 && (m = view_node_next(v, m)) != NULL;) {
        value = unread_announced(w, request, m->name);
    }
    return value;
}

/* --- the waiting side --- */

static bool unread_ask_next(struct unread_wait *w);

static void unread_on_head(struct fetch *f, int status, const struct headers *h)
{
    struct unread_wait *w = fetch_owner(f);
    const uint64_t now_us = loop_now_us(w->worker->loop);
    uint64_t age_us;

    if (status == 200 && scan_u64(headers_get(h, UNREAD_AGE_HEADER), INT64_MAX, &age_us) == 0) {
        w->is_joined = true;
        w->on_joined(w, now_us - MIN(age_us, now_us - 1));
    }
}

static void unread_on_body(struct fetch *f, struct block *, const char *p, size_t n)
{
    struct unread_wait *w = fetch_owner(f);

    for (; w->sealed.n == 0 && n > 0 && *p == '\n'; p++, n--) {
    }
    buf_add(&w->sealed, p, w->is_joined ? n : 0);
}

static void unread_on_end(struct fetch *f)
{
    struct unread_wait *w = fetch_owner(f);
    const struct unread_wire wire = unread_wire_of(w);
    struct buf response = {.cap = UNREAD_BYTES_MAX + SEAL_OVERHEAD_BYTES};
    uint8_t key[SHA256_BYTES];

    w->fetch = NULL;
    if (!w->is_joined && unread_ask_next(w)) {
        return;
    }
    unread_seal_key(w->view, &wire, key);
    if (w->sealed.n == 0 ||
        crypto_open(key, SLICE(""), slice_of(w->sealed.p + 1, w->sealed.n - 1), &response) != 0) {
        buf_deinit(&response);
        response = (struct buf){};
    }
    buf_deinit(&w->sealed);
    w->done(w, response);
}

static void unread_on_fail(struct fetch *f, const struct fetch_failure *)
{
    unread_on_end(f);
}

static bool unread_ask_next(struct unread_wait *w)
{
    static const struct fetch_ops ops = {.on_head = unread_on_head,
                                         .on_body = unread_on_body,
                                         .on_end = unread_on_end,
                                         .on_fail = unread_on_fail};
    const struct unread_wire wire = unread_wire_of(w);

    while ((w->peer = view_node_next(w->view, w->peer)) != NULL) {
        const uint64_t value = unread_announced(w->worker, w->key.request, w->peer->name);

        if (value != 0 && !slice_eq(w->peer->name, w->worker->name) &&
            (!w->complete_only || (value & UNREAD_IS_COMPLETE) != 0)) {
            w->fetch = singleflight_fetch(
                w->worker, w->view,
                &(struct singleflight_query){
                    .peer = w->peer,
                    .key = (const uint8_t *)&wire,
                    .query = "take",
                    .timeouts = {UNREAD_REPLY_MS, UNREAD_REPLY_MS, UNREAD_SILENCE_MS, 0}},
                &ops, w);
            return true;
        }
    }
    return false;
}

static void unread_on_poll(struct timer *t)
{
    struct unread_wait *w = CONTAINER_OF(t, struct unread_wait, timer);
    struct buf response = {};

    if (unread_poll(w->worker, w->claim, &response) == UNREAD_PENDING) {
        timer_start(t, UNREAD_POLL_MS);
        return;
    }
    w->claim = NULL;
    w->done(w, response);
}

bool unread_wait_start(struct unread_wait *w)
{
    uint64_t sent_us;

    buf_init(&w->sealed, 1 + UNREAD_BYTES_MAX + SEAL_OVERHEAD_BYTES);
    w->claim = unread_claim(w->worker, w->key, w->complete_only, &sent_us);
    if (w->claim == NULL) {
        return unread_ask_next(w);
    }
    w->is_joined = true;
    timer_init(&w->timer, w->worker->loop, unread_on_poll);
    timer_start(&w->timer, 1);
    w->on_joined(w, sent_us);
    return true;
}

void unread_wait_cancel(struct unread_wait *w)
{
    if (w->claim != NULL) {
        timer_stop(&w->timer);
        unread_release(w->worker, w->claim);
        w->claim = NULL;
    }
    if (w->fetch != NULL) {
        fetch_cancel(w->fetch);
        w->fetch = NULL;
        buf_deinit(&w->sealed);
    }
}

/* --- the serving side --- */

struct unread_peer {
    struct exchange *exchange;
    struct singleflight_worker *worker;
    struct unread *claim; /* NULL once it has ended. */
    struct timer timer;
    uint64_t beat_ms;
    uint8_t seal_key[SHA256_BYTES];
};

static void unread_peer_send(struct unread_peer *s, struct slice bytes)
{
    struct chunkq q;

    chunkq_init(&q);
    chunkq_add_copy(&q, bytes.p, bytes.n);
    (void)exchange_send(s->exchange, &q);
}

static void unread_peer_on_poll(struct timer *t)
{
    struct unread_peer *s = CONTAINER_OF(t, struct unread_peer, timer);
    const uint64_t now_ms = loop_now_ms(s->worker->loop);
    SCOPED(buf_deinit) struct buf response = {};
    SCOPED(buf_deinit) struct buf sealed = {.cap = 2 * UNREAD_BYTES_MAX};
    const enum unread_status status = unread_poll(s->worker, s->claim, &response);

    if (status == UNREAD_PENDING) {
        if (now_ms >= s->beat_ms + UNREAD_BEAT_MS) {
            s->beat_ms = now_ms;
            unread_peer_send(s, SLICE("\n"));
        }
        timer_start(t, UNREAD_POLL_MS);
        return;
    }
    s->claim = NULL;
    if (status == UNREAD_COMPLETE) {
        buf_add_u8(&sealed, '!');
        crypto_seal(s->seal_key, SLICE(""), buf_slice(&response), &sealed);
        unread_peer_send(s, buf_slice(&sealed));
    }
    exchange_end(s->exchange, NULL);
}

static void unread_peer_on_close(struct exchange *e, int)
{
    struct unread_peer *s = exchange_owner(e);

    timer_stop(&s->timer);
    if (s->claim != NULL) {
        unread_release(s->worker, s->claim);
    }
}

void unread_serve(struct exchange *e, struct singleflight_worker *w,
                  const uint8_t key[CACHE_KEY_BYTES])
{
    static const struct exchange_ops ops = {.on_close = unread_peer_on_close};
    struct arena *arena = exchange_arena(e);
    struct unread_peer *s = arena_zalloc(arena, sizeof *s);
    struct unread_wire wire;
    struct headers h;
    uint64_t sent_us;

    memcpy(&wire, key, sizeof wire);
    wire = unread_wire_swap(wire);
    s->claim = unread_claim(w, (struct unread_key){{wire.hash, wire.caller}, wire.target},
                            wire.complete_only != 0, &sent_us);
    if (s->claim == NULL) {
        exchange_reply(e, 404, NULL, SLICE(""), NULL);
        return;
    }
    s->exchange = e;
    s->worker = w;
    unread_seal_key(gov_view(w->gov), key, s->seal_key);
    timer_init(&s->timer, w->loop, unread_peer_on_poll);
    timer_start(&s->timer, 1);
    headers_init(&h, arena);
    headers_add_static(&h, SLICE("content-type"), SLICE("application/octet-stream"));
    headers_add_str(&h, UNREAD_AGE_HEADER,
                    arena_u64(arena, health_age(sent_us, loop_now_us(w->loop))));
    exchange_accept(e, &ops, s);
    exchange_set_authenticated(e, 0);
    exchange_respond(e, 200, &h, -1);
}
