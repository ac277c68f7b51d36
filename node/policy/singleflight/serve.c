/* The server side of single-flight: tells a peer which node holds a key, or streams the entry to
 * it. */
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"
#include "node/policy/singleflight/unread.h"

#define SINGLEFLIGHT_PATH "/quorate/flight/"

struct peer_reader {
    struct exchange *exchange;
    struct cache_reader *reader;
    bool begun;
};

static void serve_on_update(void *owner)
{
    struct peer_reader *s = owner;
    enum cache_status status;
    struct chunkq q, head;

    chunkq_init(&q);
    status = cache_read(s->reader, false, &q);
    if (q.n_bytes > 0) {
        if (!s->begun) {
            const struct cache_source *from = cache_source(s->reader);
            chunkq_init(&head);
            chunkq_add_copy(&head, from->provider, strlen(from->provider));
            chunkq_add_copy(&head, "\n", 1);
            chunkq_add_copy(&head, from->model, strlen(from->model));
            chunkq_add_copy(&head, "\n", 1);
            (void)exchange_send(s->exchange, &head);
            chunkq_deinit(&head);
            s->begun = true;
        }
        (void)exchange_send(s->exchange, &q);
    }
    chunkq_deinit(&q);
    if (status == CACHE_COMPLETE) {
        exchange_end(s->exchange, NULL);
    } else if (status != CACHE_PENDING) {
        exchange_abort(s->exchange);
    }
    if (status != CACHE_PENDING) {
        cache_close(s->reader);
        s->reader = NULL;
    }
}

static void serve_on_close(struct exchange *e, int status)
{
    struct peer_reader *s = exchange_owner(e);

    (void)status;
    cache_close(s->reader);
    s->reader = NULL;
}

static const struct exchange_ops serve_ops = {.on_close = serve_on_close};

/* Starts streaming the entry. Returns false if this node does not have it. */
static bool serve_entry(struct exchange *e, struct singleflight_worker *w, const uint8_t *key,
                        bool complete_only)
{
    struct peer_reader *s = arena_zalloc(exchange_arena(e), sizeof *s);
    struct headers h;
    int64_t until_ms = 0;

    s->exchange = e;
    s->reader = cache_join(w->cache, key, loop_cluster_ms(w->loop), complete_only, w->mailbox,
                           serve_on_update, s, &until_ms);
    if (s->reader == NULL) {
        return false;
    }
    headers_init(&h, exchange_arena(e));
    headers_add_static(&h, SLICE("content-type"), SLICE("application/octet-stream"));
    if (until_ms > 0) {
        headers_add_str(&h, "x-quorate-until", arena_u64(exchange_arena(e), (uint64_t)until_ms));
        headers_add_str(&h, "x-quorate-cost-pusd",
                        arena_u64(exchange_arena(e), cache_source(s->reader)->cost_pusd));
    }
    exchange_accept(e, &serve_ops, s);
    exchange_set_authenticated(e, 0);
    exchange_respond(e, 200, &h, -1);
    return true;
}

static void serve_reply(struct exchange *e, int status, const char *node)
{
    struct headers h;

    headers_init(&h, exchange_arena(e));
    if (node != NULL) {
        headers_add_str(&h, "x-quorate-node", node);
    }
    exchange_reply(e, status, NULL, SLICE(""), &h);
}

static void serve_lookup(struct exchange *e, struct singleflight_worker *w, const uint8_t *key,
                         struct slice node, struct slice failed)
{
    int64_t now_ms = loop_cluster_ms(w->loop);
    char holder[NAME_BYTES_MAX + 1];

    if (serve_entry(e, w, key, true)) {
        return;
    }
    claims_take(w->claims, key, node, failed, now_ms, CLAIM_MS, holder);
    if (slice_eq(slice_str(holder), w->name)) {
        if (serve_entry(e, w, key, false)) {
            return;
        }
        claims_take(w->claims, key, node, w->name, now_ms, CLAIM_MS, holder);
    }
    if (slice_eq(slice_str(holder), node)) {
        serve_reply(e, 204, NULL);
    } else {
        serve_reply(e, 307, holder);
    }
}

/* Only a holder of the cluster's master key can compute the MAC. */
static bool serve_is_authentic(struct exchange *e, struct singleflight_worker *w,
                               const uint8_t *key, struct slice node)
{
    struct slice header = headers_get(&exchange_request(e)->headers, "x-quorate-flight");
    struct view *v = gov_view(w->gov);
    uint8_t mac[SHA256_BYTES], theirs[SHA256_BYTES];

    if (v == NULL || node.n == 0 || node.n > NAME_BYTES_MAX || header.n != 2 * SHA256_BYTES ||
        hex_decode(header, theirs, sizeof theirs) != 0) {
        return false;
    }
    view_flight_mac(v, key, node, mac);
    return crypto_equal(mac, theirs, sizeof mac);
}

bool singleflight_serve(struct exchange *e, struct singleflight_worker *w)
{
    const struct exchange_request *q = exchange_request(e);
    struct slice path = q->path, hex, failed = q->query;
    struct slice node = headers_get(&q->headers, "x-quorate-node");
    uint8_t key[CACHE_KEY_BYTES];
    size_t end;

    if (!slice_starts(path, SLICE(SINGLEFLIGHT_PATH))) {
        return false;
    }
    hex = slice_of(path.p + sizeof SINGLEFLIGHT_PATH - 1, path.n - (sizeof SINGLEFLIGHT_PATH - 1));
    end = slice_find(failed, '&');
    failed = end < failed.n ? slice_of(failed.p + end + 1, failed.n - end - 1) : SLICE("");
    if (hex.n != 2 * CACHE_KEY_BYTES || hex_decode(hex, key, sizeof key) != 0 ||
        !serve_is_authentic(e, w, key, node)) {
        serve_reply(e, 404, NULL);
    } else if (slice_eq(q->query, SLICE("take"))) {
        unread_serve(e, w, key);
    } else if (w->cache != NULL && slice_starts(q->query, SLICE("ask"))) {
        serve_lookup(e, w, key, node, failed);
    } else if (w->cache == NULL || !serve_entry(e, w, key, false)) {
        serve_reply(e, 404, NULL);
    }
    return true;
}
