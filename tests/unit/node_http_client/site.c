#include "site.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/mem.h"

#define SITE_WATCHDOG_MS 20000 /* A test that hangs fails with a name. */

/* --- the origin --- */

static uint32_t be32(const uint8_t *p)
{
    return (uint32_t)p[0] << 24 | (uint32_t)p[1] << 16 | (uint32_t)p[2] << 8 | p[3];
}

static void put32(uint8_t *p, uint32_t v)
{
    p[0] = (uint8_t)(v >> 24);
    p[1] = (uint8_t)(v >> 16);
    p[2] = (uint8_t)(v >> 8);
    p[3] = (uint8_t)v;
}

void site_write_n(struct site_conn *c, const void *p, size_t n)
{
    if (!c->closed) {
        stream_write_copy(c->s, p, n);
    }
}

void site_write(struct site_conn *c, const char *text)
{
    site_write_n(c, text, strlen(text));
}

void site_frame(struct site_conn *c, uint8_t type, uint8_t flags, uint32_t id, const void *p,
                size_t n)
{
    uint8_t head[9] = {(uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n, type, flags};

    put32(head + 5, id);
    site_write_n(c, head, sizeof head);
    if (n > 0) {
        site_write_n(c, p, n);
    }
}

void site_u32(struct site_conn *c, uint8_t type, uint32_t id, uint32_t value)
{
    uint8_t p[4];

    put32(p, value);
    site_frame(c, type, 0, id, p, sizeof p);
}

void site_goaway(struct site_conn *c, uint32_t last_id, uint32_t code)
{
    uint8_t p[8];

    put32(p, last_id);
    put32(p + 4, code);
    site_frame(c, H2_GOAWAY, 0, 0, p, sizeof p);
}

void site_setting(struct site_conn *c, uint16_t key, uint32_t value)
{
    uint8_t p[6] = {(uint8_t)(key >> 8), (uint8_t)key};

    put32(p + 2, value);
    site_frame(c, H2_SETTINGS, 0, 0, p, key != 0 ? sizeof p : 0);
}

void site_head(struct site_conn *c, uint32_t id, uint8_t flags, const char *name, const char *value)
{
    uint8_t p[300] = {0x88}; /* The static table's ":status: 200". */
    size_t n = 1;

    if (name != NULL) {
        size_t name_n = strlen(name), value_n = strlen(value);
        assert_true(name_n < 100 && value_n < 100);
        p[n++] = 0x00; /* A literal, not to be indexed. */
        p[n++] = (uint8_t)name_n;
        memcpy(p + n, name, name_n);
        n += name_n;
        p[n++] = (uint8_t)value_n;
        memcpy(p + n, value, value_n);
        n += value_n;
    }
    site_frame(c, H2_HEADERS, (uint8_t)(flags | H2_END_HEADERS), id, p, n);
}

void site_data(struct site_conn *c, uint32_t id, uint8_t flags, const char *text)
{
    site_frame(c, H2_DATA, flags, id, text, strlen(text));
}

void site_answer(struct site_conn *c, uint32_t id, const char *text)
{
    char head[128];

    if (c->h2) {
        site_head(c, id, 0, "content-type", "text/plain");
        site_data(c, id, H2_END_STREAM, text);
        return;
    }
    (void)snprintf(head, sizeof head,
                   "HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\ncontent-length: %zu\r\n\r\n",
                   strlen(text));
    site_write(c, head);
    site_write(c, text);
}

void site_close(struct site_conn *c)
{
    if (!c->closed) {
        stream_close_gently(c->s);
    }
}

static void site_request(struct site_conn *c, uint32_t id)
{
    c->n_requests++;
    c->site->n_requests++;
    c->last_id = id;
    if (c->site->on_request != NULL) {
        c->site->on_request(c, id);
    } else {
        site_answer(c, id, "hello");
    }
}

/* How long the first request in c->in is; 0: not complete. */
static size_t site_h1_request(struct site_conn *c)
{
    struct slice in = buf_slice(&c->in);
    size_t head = slice_search(in, SLICE("\r\n\r\n"));
    size_t at = slice_search(in, SLICE("content-length: "));
    uint64_t length = 0;

    if (head == in.n) {
        return 0;
    }
    if (at < head) {
        struct slice value = slice_of(in.p + at + 16, head - at - 16);
        value.n = slice_find(value, '\r');
        assert_int_equal(scan_u64(value, 1 << 30, &length), 0);
    }
    if (in.n < head + 4 + length) {
        return 0;
    }
    c->body = slice_of(in.p + head + 4, length);
    return head + 4 + length;
}

static void site_h2_frame(struct site_conn *c, const uint8_t *h, size_t n)
{
    const uint8_t *p = h + 9;
    uint32_t id = be32(h + 5) & 0x7fffffff;

    if (h[3] == H2_SETTINGS && (h[4] & H2_ACK) == 0) {
        site_frame(c, H2_SETTINGS, H2_ACK, 0, NULL, 0);
    } else if (h[3] == H2_RST) {
        c->rst_id = id;
        c->rst_code = be32(p);
    } else if (h[3] == H2_GOAWAY) {
        c->n_goaways++;
        c->goaway_code = be32(p + 4);
    } else if (h[3] == H2_PING && (h[4] & H2_ACK) == 0) {
        c->n_pings++;
    } else if (h[3] == H2_WINDOW && id != 0) {
        c->n_windows++;
        c->window_bytes += be32(p);
    }
    if (c->site->on_frame != NULL) {
        c->site->on_frame(c, h[3], h[4], id, p, n);
    }
    if ((h[3] == H2_HEADERS || h[3] == H2_DATA) && (h[4] & H2_END_STREAM) != 0) {
        site_request(c, id);
    }
}

static void site_h2_read(struct site_conn *c)
{
    while (!c->closed) {
        const uint8_t *p = (const uint8_t *)c->in.p;
        size_t n;
        if (!c->preface_seen) {
            if (c->in.n < 24) {
                return;
            }
            assert_memory_equal(p, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 24);
            buf_consume(&c->in, 24);
            c->preface_seen = true;
            continue;
        }
        if (c->in.n < 9) {
            return;
        }
        n = (size_t)p[0] << 16 | (size_t)p[1] << 8 | p[2];
        if (c->in.n < 9 + n) {
            return;
        }
        site_h2_frame(c, p, n);
        buf_consume(&c->in, 9 + n);
    }
}

static void site_on_open(struct stream *s)
{
    struct site_conn *c = stream_owner(s);

    c->h2 = c->site->tls != NULL ? slice_eq(stream_alpn(s), SLICE("h2")) : c->h2;
    if (c->h2 && !c->site->quiet) {
        site_setting(c, c->site->max_streams != 0 ? 3 : 0, c->site->max_streams);
    }
    if (c->site->on_conn != NULL) {
        c->site->on_conn(c);
    }
}

static void site_on_read(struct stream *s, struct block *block, const char *p, size_t n)
{
    struct site_conn *c = stream_owner(s);
    size_t used;

    (void)block;
    buf_add(&c->in, p, n);
    if (c->site->pause_after > 0 && c->in.n >= c->site->pause_after) {
        stream_pause(s);
    }
    if (c->site->raw) {
        return;
    }
    if (c->h2) {
        site_h2_read(c);
        return;
    }
    while (!c->closed && (used = site_h1_request(c)) > 0) {
        site_request(c, 0);
        buf_consume(&c->in, used);
    }
}

static void site_on_eof(struct stream *s)
{
    struct site_conn *c = stream_owner(s);

    c->closed = true;
    stream_close_gently(s);
}

static void site_on_close(struct stream *s, int status)
{
    struct site_conn *c = stream_owner(s);

    (void)status;
    list_remove(&c->link);
    buf_deinit(&c->in);
    mem_free(c);
}

static const struct stream_ops site_ops = {.on_open = site_on_open,
                                           .on_read = site_on_read,
                                           .on_eof = site_on_eof,
                                           .on_close = site_on_close};

static void site_on_accept(struct listener *l, int fd, void *arg)
{
    struct site *w = arg;
    struct site_conn *c = mem_zalloc(sizeof *c);

    (void)l;
    c->site = w;
    c->nth = ++w->n_conns;
    c->h2 = w->plain_h2;
    buf_init(&c->in, 64u << 20);
    list_push_back(&w->conns, &c->link);
    c->s = stream_accept(w->loop, fd, w->tls, &site_ops, c);
}

struct site_conn *site_conn(struct site *w, int nth)
{
    LIST_EACH (it, &w->conns) {
        struct site_conn *c = LIST_ENTRY(it, struct site_conn, link);
        if (c->nth == nth) {
            return c;
        }
    }
    return NULL;
}

/* --- its life --- */

static void site_on_watchdog(struct timer *t)
{
    (void)t;
    fail_msg("the test hangs");
}

static void site_on_later(struct timer *t)
{
    struct site *w = CONTAINER_OF(t, struct site, later);

    w->on_later(w);
}

void site_stop(struct site *w)
{
    loop_stop(w->loop);
}

void site_after(struct site *w, uint64_t ms, void (*cb)(struct site *w))
{
    w->on_later = cb;
    timer_start(&w->later, ms);
}

static struct tls_ctx *site_tls(const struct tls_ctx_cfg *cfg)
{
    struct errmsg err = {""};
    struct tls_ctx *ctx = NULL;

    if (tls_ctx_new(cfg, &ctx, &err) != 0) {
        fail_msg("%s", err.text);
    }
    return ctx;
}

/* The site's clock follows real time, but a stall of this process counts as one short step. A busy
 * machine therefore cannot make a deadline expire before the exchange has reached its stage. The
 * ticker reads the clock often enough that ordinary waiting counts in full. */
#define SITE_STEP_MAX_US 10000
#define SITE_TICK_MS     LOOP_TICK_MS

static uint64_t site_mono_us(struct clock *c)
{
    static uint64_t real_us, now_us = 1000000;
    const uint64_t step_us = clock_mono_us(clock_system()) - real_us;

    (void)c;
    real_us += step_us;
    now_us += step_us < SITE_STEP_MAX_US ? step_us : SITE_STEP_MAX_US;
    return now_us;
}

static int64_t site_wall_ms(struct clock *c)
{
    (void)c;
    return clock_wall_ms(clock_system());
}

static const struct clock_ops site_clock_ops = {site_mono_us, site_wall_ms};
static struct clock site_clock = {.ops = &site_clock_ops};

static void site_on_tick(struct timer *t)
{
    timer_start(t, SITE_TICK_MS);
}

void site_init(struct site *w, const char *alpn, bool h2)
{
    const struct tls_ctx_cfg site = {.server = true,
                                     .cert_file = NET_CERTS_DIR "/server.pem",
                                     .key_file = NET_CERTS_DIR "/server.key",
                                     .alpn = alpn};
    const struct tls_ctx_cfg trust = {.ca_file = NET_CERTS_DIR "/ca.pem"};
    struct errmsg err = {""};

    *w = (struct site){.loop = loop_new(&site_clock), .plain_h2 = h2};
    list_init(&w->conns);
    if (alpn != NULL) {
        w->tls = site_tls(&site);
        w->trust = site_tls(&trust);
    }
    if (listener_start(w->loop, "127.0.0.1:0", false, site_on_accept, w, &w->listener, &err) != 0) {
        fail_msg("%s", err.text);
    }
    w->port = listener_port(w->listener);
    w->upstream = upstream_new(w->loop);
    timer_init(&w->watchdog, w->loop, site_on_watchdog);
    timer_init(&w->later, w->loop, site_on_later);
    timer_init(&w->ticker, w->loop, site_on_tick);
    timer_start(&w->ticker, SITE_TICK_MS);
}

static void site_on_upstream_closed(void *arg)
{
    struct site *w = arg;

    w->upstream = NULL;
}

void site_deinit(struct site *w)
{
    assert_int_equal(w->pending, 0);
    timer_start(&w->watchdog, SITE_WATCHDOG_MS);
    upstream_close(w->upstream, site_on_upstream_closed, w);
    while (w->upstream != NULL) {
        site_after(w, 1, site_stop);
        loop_run(w->loop);
    }
    LIST_EACH (it, &w->conns) {
        stream_close(LIST_ENTRY(it, struct site_conn, link)->s);
    }
    listener_close(w->listener);
    timer_stop(&w->watchdog);
    timer_stop(&w->later);
    timer_stop(&w->ticker);
    loop_run(w->loop);
    assert_true(list_empty(&w->conns));
    loop_free(w->loop);
    tls_ctx_unref(w->tls);
    tls_ctx_unref(w->trust);
}

void site_run(struct site *w)
{
    timer_start(&w->watchdog, SITE_WATCHDOG_MS);
    if (w->pending > 0) {
        loop_run(w->loop);
    }
    timer_stop(&w->watchdog);
    assert_int_equal(w->pending, 0);
}
