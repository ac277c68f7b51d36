/* Origins: who waits for a connection, how many there are, what is remembered.
 *
 * An origin's first connection decides how many are opened for those that wait: one each over
 * HTTP/1.1, one for a hundred over HTTP/2. What nobody has used for ORIGIN_UNUSED_MS is
 * forgotten. */
#include <string.h>

#include "base/capacity/descriptors.h"
#include "base/check.h"
#include "base/http/url.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/http/client/fetch_i.h"

struct upstream *upstream_new(struct loop *l)
{
    struct upstream *u = mem_zalloc(sizeof *u);

    u->loop = l;
    u->conns_max = ORIGIN_CONNS_MAX;
    list_init(&u->origins);
    return u;
}

void upstream_limit(struct upstream *u, size_t conns_max)
{
    u->conns_max = conns_max;
}

int upstream_default_tls(struct upstream *u, struct tls_ctx **ret, struct errmsg *err)
{
    const struct tls_ctx_cfg cfg = {.alpn = "h2,http/1.1"};
    int rv = 0;

    if (u->tls_default == NULL) {
        rv = tls_ctx_new(&cfg, &u->tls_default, err);
    }
    *ret = u->tls_default;
    return rv;
}

static void pool_free(struct pool *p)
{
    list_remove(&p->link);
    timer_stop(&p->timer);
    loop_task_cancel(&p->serve);
    tls_ctx_unref(p->tls);
    mem_free(p->proxy);
    mem_free(p->authority);
    mem_free(p);
}

void upstream_maybe_closed(struct upstream *u)
{
    void (*cb)(void *) = u->close_cb;
    void *arg = u->close_arg;

    if (!u->closing || u->n_conns > 0) {
        return;
    }
    LIST_EACH_SAFE (it, &u->origins) {
        pool_free(LIST_ENTRY(it, struct pool, link));
    }
    tls_ctx_unref(u->tls_default);
    mem_free(u);
    cb(arg);
}

void upstream_conn_gone(struct upstream *u)
{
    u->n_conns--;
    upstream_maybe_closed(u);
}

void upstream_close(struct upstream *u, void (*done)(void *arg), void *arg)
{
    u->closing = true;
    u->close_cb = done;
    u->close_arg = arg;
    LIST_EACH (it, &u->origins) {
        struct pool *p = LIST_ENTRY(it, struct pool, link);
        while (!list_empty(&p->ready)) {
            conn_drop(LIST_FIRST(&p->ready, struct conn, link));
        }
        LIST_EACH_SAFE (c, &p->rest) { /* Connecting for nobody. */
            conn_drop(LIST_ENTRY(c, struct conn, link));
        }
    }
    upstream_maybe_closed(u);
}

/* --- serving who waits --- */

bool pool_offers_h2(const struct pool *p)
{
    return loop_now_ms(p->upstream->loop) >= p->h1_until_ms;
}

static bool pool_is_calm(const struct pool *p)
{
    return loop_now_ms(p->upstream->loop) < p->calm_until_ms && p->n_running >= p->calm_max;
}

static struct conn *pool_pick(const struct pool *p, const struct fetch *f)
{
    LIST_EACH (it, &p->ready) {
        struct conn *c = LIST_ENTRY(it, struct conn, link);
        if (c->seq > f->fresh_seq || f->fresh_seq == 0) {
            return c;
        }
    }
    return NULL;
}

/* Drops the one that has been idle for longest, and returns it. NULL if none is idle. */
static struct conn *pool_drop_idle(struct pool *p)
{
    for (struct list *it = p->ready.prev; it != &p->ready; it = it->prev) {
        struct conn *c = LIST_ENTRY(it, struct conn, link);
        if (c->idle) {
            conn_drop(c);
            return c;
        }
    }
    return NULL;
}

bool upstream_take_descriptor(struct upstream *u)
{
    if (descriptors_take(DESCRIPTORS_PROVIDER)) {
        return true;
    }
    LIST_EACH (it, &u->origins) {
        struct conn *c = pool_drop_idle(LIST_ENTRY(it, struct pool, link));
        if (c != NULL) {
            c->is_replaced = true;
            return true;
        }
    }
    metric_inc(METRIC_provider_connections_refused_total);
    return false;
}

/* How many connections should be under way for those that wait. */
static size_t pool_wanted(const struct pool *p)
{
    bool maybe_h2 = p->https ? pool_offers_h2(p) : p->h2_prior;
    size_t each = p->calls_a_conn;

    if (p->n_waiting == 0 || pool_is_calm(p)) {
        return 0;
    }
    if (!maybe_h2 || p->proto == POOL_PROTO_H1) {
        return p->n_waiting;
    }
    if (p->proto == POOL_PROTO_UNKNOWN || each == 0) {
        return p->proto == POOL_PROTO_UNKNOWN || p->n_conns == 0 ? 1 : 0;
    }
    return (p->n_waiting + each - 1) / each;
}

static void pool_serve(struct pool *p)
{
    LIST_EACH_SAFE (it, &p->waiting) {
        struct fetch *f = LIST_ENTRY(it, struct fetch, link);
        struct conn *c;
        if (list_empty(&p->ready) || pool_is_calm(p)) {
            break;
        }
        do {
            c = pool_pick(p, f);
        } while (c != NULL && !conn_take(c, f));
        if (c != NULL) {
            pool_forget(f);
        }
    }
    while (p->n_connecting < pool_wanted(p)) {
        if (p->n_conns >= p->upstream->conns_max) {
            (void)pool_drop_idle(
                p); /* Not good enough for who waits; its place is free next turn. */
            break;
        }
        conn_open(p);
    }
    while (p->n_idle > ORIGIN_IDLE_MAX) {
        (void)pool_drop_idle(p);
    }
}

static void pool_on_serve(struct loop_task *t)
{
    struct pool *p = CONTAINER_OF(t, struct pool, serve);

    if (p->upstream->closing) {
        return;
    }
    pool_serve(p);
    if (p->n_fetches == 0 && p->n_conns == 0 && !timer_is_running(&p->timer)) {
        timer_start(&p->timer, ORIGIN_UNUSED_MS);
    }
}

void pool_wake(struct pool *p)
{
    if (!p->upstream->closing) {
        loop_at_turn_end(p->upstream->loop, &p->serve);
    }
}

static void pool_on_timer(struct timer *t)
{
    struct pool *p = CONTAINER_OF(t, struct pool, timer);
    uint64_t now_ms = loop_now_ms(p->upstream->loop);

    if (p->n_fetches > 0 || p->n_conns > 0) {
        pool_wake(p); /* The calm is over. */
    } else if (now_ms < p->h1_until_ms) {
        timer_start(&p->timer, p->h1_until_ms - now_ms); /* What was learnt is kept. */
    } else {
        pool_free(p);
    }
}

void pool_submit(struct pool *p, struct fetch *f)
{
    if (p->n_waiting >= ORIGIN_WAITERS_MAX) {
        fetch_failed(f, Q_EBUSY, "too many requests are waiting for a connection");
        return;
    }
    list_push_back(&p->waiting, &f->link);
    p->n_waiting++;
    if (f->fresh_seq == 0 && f->n_refused == 0) {
        pool_serve(p);
    } else {
        pool_wake(p); /* Comes from inside of a connection. */
    }
}

void pool_forget(struct fetch *f)
{
    if (!list_empty(&f->link)) {
        list_remove(&f->link);
        f->pool->n_waiting--;
    }
}

/* --- what is learnt --- */

void pool_no_h2(struct pool *p)
{
    p->h1_until_ms = loop_now_ms(p->upstream->loop) + ORIGIN_PROTO_MS;
    p->proto = POOL_PROTO_UNKNOWN;
}

void pool_calm(struct pool *p)
{
    p->calm_max = p->n_running > 1 ? p->n_running / 2 : 1;
    p->calm_until_ms = loop_now_ms(p->upstream->loop) + ORIGIN_CALM_MS;
    timer_start(&p->timer, ORIGIN_CALM_MS);
}

/* Nobody reaches this origin: who waits learns it at once. A timeout is told to the one it was
 * opened for; the others have their own. */
void pool_conn_failed(struct pool *p, int status, const char *why)
{
    LIST_EACH_SAFE (it, &p->waiting) {
        struct fetch *f = LIST_ENTRY(it, struct fetch, link);
        pool_forget(f);
        fetch_failed(f, status, why);
        if (status == Q_ETIMEDOUT) {
            return;
        }
    }
}

void pool_fetch_gone(struct pool *p)
{
    p->n_fetches--;
    pool_wake(p);
}

/* --- origins --- */

static char *pool_authority(const struct pool *p)
{
    struct arena arena;
    char *text;

    arena_init(&arena, NULL);
    text = mem_strdup(arena_strdup(&arena, url_host_text(p->https, p->host, p->port, &arena)));
    arena_deinit(&arena);
    return text;
}

static struct pool *pool_new(struct upstream *u, const struct origin *o)
{
    struct pool *p = mem_zalloc(sizeof *p);

    p->upstream = u;
    (void)slice_copy_str(slice_str(o->host), p->host, sizeof p->host); /* Checked: fetch_start(). */
    (void)slice_copy_str(slice_str(o->address != NULL ? o->address : ""), p->address,
                         sizeof p->address);
    p->port = o->port;
    p->https = o->https;
    p->authority = pool_authority(p);
    p->allow_private = o->allow_private;
    p->h2_prior = o->h2_prior;
    p->tls = o->tls != NULL ? tls_ctx_ref(o->tls) : NULL;
    p->proxy = o->proxy != NULL ? mem_strdup(o->proxy) : NULL;
    p->calls_a_conn = H2_UPSTREAM_STREAMS_MAX;
    list_init(&p->ready);
    list_init(&p->rest);
    list_init(&p->waiting);
    timer_init(&p->timer, u->loop, pool_on_timer);
    loop_task_init(&p->serve, pool_on_serve);
    fetch_memory_init(&p->memory, u->loop);
    list_push_front(&u->origins, &p->link);
    return p;
}

static bool pool_has_proxy(const struct pool *p, const char *proxy)
{
    return p->proxy == proxy || (p->proxy != NULL && proxy != NULL && strcmp(p->proxy, proxy) == 0);
}

struct pool *pool_get(struct upstream *u, const struct origin *o)
{
    LIST_EACH (it, &u->origins) {
        struct pool *p = LIST_ENTRY(it, struct pool, link);
        if (p->port == o->port && p->https == o->https && p->allow_private == o->allow_private &&
            p->tls == o->tls && p->h2_prior == o->h2_prior && strcmp(p->host, o->host) == 0 &&
            pool_has_proxy(p, o->proxy) &&
            strcmp(p->address, o->address != NULL ? o->address : "") == 0) {
            return p;
        }
    }
    return pool_new(u, o);
}
