/* base/net/stream.h over the simulated network.
 *
 *   dial: path open, somebody listens -> accept there -> both open after a trip
 *   write: one chunk, delivered whole in one turn of the other side, in order, once; a cut path
 *   holds everything back as TCP would, until it heals or both ends give up (stream_watch)
 *
 * In a world of datagrams a write (but the first of an end) may be lost, doubled, or overtaken: no
 * TLS stream does that, but the protocol above claims to stand it. Certificates are the names of
 * the servers, and one name for all gateways. Streams of dead lives are never freed: the seed's
 * process ends soon. */
#include "base/net/stream.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "raft/link/peer.h"
#include "tests/sim/contract.h"
#include "tests/sim/hot.h"
#include "tests/sim/listener.h"
#include "tests/sim/net.h"
#include "tests/sim/node.h"

#define STREAM_KERNEL_BYTES (256u << 10)
#define STREAM_RETRY_US     (100 * SIM_MS)

enum stream_chunk_kind { STREAM_DATA, STREAM_FIN, STREAM_RST };
struct stream_chunk {
    struct list link;
    enum stream_chunk_kind kind;
    uint64_t due_us;
    size_t n;
    char bytes[];
};

struct stream_stray { /* A frame that travels by itself: a copy, or one that was overtaken. */
    struct sim_event event;
    struct stream *to;
    size_t n;
    char bytes[];
};

struct stream {
    struct loop *loop;
    const struct stream_ops *ops;
    void *owner;
    struct sim_node *node, *far;
    struct stream *peer; /* NULL: not there yet, or its host is gone. */
    bool open, closing, dead, wrote;
    int status;
    char why[64];
    char verify[NAME_BYTES_MAX + 1];
    uint16_t port;
    uint64_t give_up_us, last_due_us;
    uint64_t silent_us; /* What is held back for so long ends it; 0: nothing does. */
    size_t inflight;
    struct list incoming; /* struct stream_chunk */
    struct sim_event read, control, dial, drain, silence;
    struct list link; /* In its node's. */
};

struct stream_knock { /* A connection on its way to a listener. */
    struct sim_event event;
    struct stream *from;
};

static struct stream *stream_accepting; /* The far end of what a listener is about to accept. */

static bool stream_is_alive(const struct stream *s)
{
    return s != NULL && !s->dead && !s->closing;
}

static void stream_fail(struct stream *s, int status, const char *why)
{
    if (stream_is_alive(s)) {
        s->closing = true;
        s->status = status;
        (void)snprintf(s->why, sizeof s->why, "%s", why);
        sim_at(&s->control, sim.now_us);
    }
}

/* --- opening and closing --- */

static void stream_on_control(struct sim_event *e)
{
    struct stream *s = CONTAINER_OF(e, struct stream, control);

    if (!s->closing) {
        s->open = true;
        s->ops->on_open(s);
        return;
    }
    list_remove(&s->link);
    s->dead = true;
    sim_cancel(&s->read);
    sim_cancel(&s->dial);
    sim_cancel(&s->drain);
    sim_cancel(&s->silence);
    s->ops->on_close(s, s->status);
}

static void stream_give(struct stream *to, enum stream_chunk_kind kind, const void *p, size_t n,
                        uint64_t due_us)
{
    struct stream_chunk *c = mem_alloc(sizeof *c + n);

    c->kind = kind;
    c->n = n;
    c->due_us = due_us > to->last_due_us ? due_us : to->last_due_us;
    to->last_due_us = c->due_us;
    memcpy(c->bytes, p, n);
    list_push_back(&to->incoming, &c->link);
    if (to->read.place == 0) {
        sim_at(&to->read, c->due_us);
    }
}

static void stream_drop_incoming(struct stream *s)
{
    LIST_EACH_SAFE (it, &s->incoming) {
        list_remove(it);
        mem_free(LIST_ENTRY(it, struct stream_chunk, link));
    }
}

/* This end is gone: the other one hears of it, after what is under way or instead of it. */
static void stream_tell_end(struct stream *s, bool gently)
{
    struct stream *peer = s->peer;

    if (peer == NULL) {
        return;
    }
    s->peer = NULL;
    peer->peer = NULL;
    if (peer->dead) {
        return;
    }
    if (!gently && sim_chance(&sim.rng_net, 500)) {
        stream_drop_incoming(peer);
        stream_give(peer, STREAM_RST, "", 0, sim.now_us + net_travel_us(s->node, peer->node));
    } else {
        stream_give(peer, STREAM_FIN, "", 0, sim.now_us + net_travel_us(s->node, peer->node));
    }
}

static void stream_end(struct stream *s, bool gently)
{
    if (!s->closing) {
        s->closing = true;
        s->status = 0;
        sim_at(&s->control, sim.now_us);
        stream_tell_end(s, gently);
    }
}

void stream_close(struct stream *s)
{
    stream_end(s, false);
}

/* What was written before arrives, unless the network or a crash takes it. */
void stream_close_gently(struct stream *s)
{
    stream_end(s, true);
}

/* --- receiving --- */

/* In one piece or several, all in this turn. */
static void stream_read(struct stream *s, const char *p, size_t n)
{
    while (n > 0 && stream_is_alive(s)) {
        size_t part = n;
        if (n > 1 && sim_chance(&sim.rng_net, 50)) {
            part = 1 + rng_below(&sim.rng_net, n);
        }
        s->ops->on_read(s, NULL, p, part);
        p += part;
        n -= part;
    }
}

static void stream_deliver(struct stream *s, const struct stream_chunk *c)
{
    switch (c->kind) {
    case STREAM_DATA:
        stream_read(s, c->bytes, c->n);
        break;
    case STREAM_FIN:
        s->ops->on_eof(s);
        break;
    case STREAM_RST:
        stream_fail(s, Q_ERESET, "connection reset");
        break;
    }
}

static void stream_delivered(struct stream *from, size_t n)
{
    from->inflight -= n < from->inflight ? n : from->inflight;
    if (from->inflight == 0 && from->ops->on_drain != NULL && stream_is_alive(from)) {
        sim_at(&from->drain, sim.now_us);
    }
}

/* What was under way is lost with it. */
static void stream_give_up(struct stream *s)
{
    struct stream *peer = s->peer;

    stream_drop_incoming(s);
    s->peer = NULL;
    stream_fail(s, Q_ETIMEDOUT, "connection timed out");
    if (peer != NULL) {
        stream_drop_incoming(peer);
        peer->peer = NULL;
        stream_fail(peer, Q_ETIMEDOUT, "connection timed out");
    }
}

/* The other host has lost its power, and TCP's keep-alive probes found nobody. */
static void stream_on_silence(struct sim_event *e)
{
    stream_give_up(CONTAINER_OF(e, struct stream, silence));
}

static void stream_on_read(struct sim_event *e)
{
    struct stream *s = CONTAINER_OF(e, struct stream, read);

    while (stream_is_alive(s) && !list_empty(&s->incoming)) {
        struct stream_chunk *c = LIST_FIRST(&s->incoming, struct stream_chunk, link);
        uint64_t at = c->due_us;
        if (at <= sim.now_us && net_is_cut(s->far, s->node)) {
            if (s->silent_us != 0 && sim.now_us >= at + s->silent_us &&
                !net_is_mute(s->far, s->node)) {
                stream_give_up(s);
                return;
            }
            at = sim.now_us + sim_between(&sim.rng_net, STREAM_RETRY_US, 3 * STREAM_RETRY_US);
        } else if (at <= sim.now_us && !s->open) {
            at = sim.now_us + 50; /* The handshake is not done. */
        }
        if (at > sim.now_us) {
            sim_at(&s->read, at);
            return;
        }
        list_remove(&c->link);
        if (s->peer != NULL) {
            stream_delivered(s->peer, c->n);
        }
        stream_deliver(s, c);
        mem_free(c);
    }
}

static void stream_on_drain(struct sim_event *e)
{
    struct stream *s = CONTAINER_OF(e, struct stream, drain);

    if (stream_is_alive(s)) {
        s->ops->on_drain(s);
    }
}

static void stream_on_stray(struct sim_event *e)
{
    struct stream_stray *x = CONTAINER_OF(e, struct stream_stray, event);

    if (stream_is_alive(x->to) && x->to->open && !net_is_cut(x->to->far, x->to->node)) {
        stream_read(x->to, x->bytes, x->n);
    }
    mem_free(x);
}

/* --- sending --- */

static void stream_stray(struct stream *to, const void *p, size_t n, uint64_t due_us)
{
    struct stream_stray *x = mem_zalloc(sizeof *x + n);

    x->event = (struct sim_event){.run = stream_on_stray, .node = to->node, .loop = to->loop};
    x->to = to;
    x->n = n;
    memcpy(x->bytes, p, n);
    sim_at(&x->event, due_us);
}

void stream_write_copy(struct stream *s, const void *p, size_t n)
{
    uint64_t due;
    enum net_fate fate;
    bool first = !s->wrote;

    if (!stream_is_alive(s) || n == 0) {
        return;
    }
    if (s->peer == NULL) { /* A host that lost its power answers when it has come back. */
        if (s->far->fate != NODE_DOWN && list_empty(&s->incoming)) {
            stream_give(s, STREAM_RST, "", 0, sim.now_us + 2 * net_travel_us(s->node, s->far));
        }
        return;
    }
    s->wrote = true;
    *(s->far->is_gateway ? &s->node->bytes_to_gateways : &s->node->bytes_to_servers) += n;
    sim_trace(n);
    sim_trace(slice_hash(slice_of(p, n), 1));
    due = sim.now_us + net_travel_us(s->node, s->far);
    fate = contract_sent(s->node, s->far, slice_of(p, n)) ? hot_request_fate()
                                                          : hot_frame_fate(slice_of(p, n));
    switch (first ? NET_OK : fate) {
    case NET_LOST:
        return;
    case NET_LATE:
        stream_stray(s->peer, p, n, due + sim_around(&sim.rng_net, sim.shape.late_us));
        return;
    case NET_TWICE:
        stream_stray(s->peer, p, n, due + sim_around(&sim.rng_net, sim.shape.late_us));
        break;
    case NET_OK:
        break;
    }
    s->inflight += n;
    stream_give(s->peer, STREAM_DATA, p, n, due);
}

void stream_write(struct stream *s, struct chunkq *q)
{
    size_t n = q->n_bytes;
    char *p = mem_alloc(n);

    (void)chunkq_peek(q, 0, p, n);
    chunkq_consume(q, n);
    stream_write_copy(s, p, n);
    mem_free(p);
}

void stream_watch(struct stream *s, unsigned silent_ms)
{
    s->silent_us = silent_ms * SIM_MS;
    if (s->open && s->peer == NULL && s->silent_us != 0) {
        sim_at(&s->silence, sim.now_us + s->silent_us);
    }
}

size_t stream_unsent(const struct stream *s)
{
    return s->inflight > STREAM_KERNEL_BYTES ? s->inflight - STREAM_KERNEL_BYTES : 0;
}

/* --- connecting --- */

static void stream_on_dial(struct sim_event *e);

static struct stream *stream_new(struct loop *l, struct sim_node *far, const struct stream_ops *ops,
                                 void *owner)
{
    struct stream *s = mem_zalloc(sizeof *s);
    struct sim_node *n = loop_node(l);
    const struct sim_event on_loop = {.node = n, .loop = l};

    s->loop = l;
    s->node = n;
    s->far = far;
    s->ops = ops;
    s->owner = owner;
    s->read = s->control = s->dial = s->drain = s->silence = on_loop;
    s->read.run = stream_on_read;
    s->control.run = stream_on_control;
    s->dial.run = stream_on_dial;
    s->drain.run = stream_on_drain;
    s->silence.run = stream_on_silence;
    list_init(&s->incoming);
    list_init(&s->link);
    list_push_back(&n->streams, &s->link);
    return s;
}

struct stream *stream_accept(struct loop *l, int fd, struct tls_ctx *tls,
                             const struct stream_ops *ops, void *owner)
{
    struct stream *far = stream_accepting, *s;
    uint64_t open_us;

    (void)tls;
    ASSERT(fd == LISTENER_FD && far != NULL);
    stream_accepting = NULL;
    s = stream_new(l, far->node, ops, owner);
    s->peer = far;
    far->peer = s;
    open_us = sim.now_us + net_travel_us(s->node, far->node); /* The handshake's last flights. */
    sim_at(&s->control, open_us);
    sim_at(&far->control, open_us);
    return s;
}

static void stream_on_knock(struct sim_event *e)
{
    struct stream_knock *k = CONTAINER_OF(e, struct stream_knock, event);
    struct listener *l = listener_find(e->node, k->from->port);

    if (stream_is_alive(k->from) && k->from->node->life == k->from->dial.life) {
        if (l == NULL || net_is_cut(e->node, k->from->node)) {
            sim_at(&k->from->dial, sim.now_us + STREAM_RETRY_US);
        } else {
            stream_accepting = k->from;
            listener_accept(l);
            stream_accepting = NULL;
        }
    }
    mem_free(k);
}

static void stream_on_dial(struct sim_event *e)
{
    struct stream *s = CONTAINER_OF(e, struct stream, dial);
    struct stream_knock *k;
    struct listener *l = listener_find(s->far, s->port);

    if (s->peer != NULL || s->open) {
        return; /* It was answered. */
    }
    if (sim.now_us > s->give_up_us) {
        stream_fail(s, Q_ETIMEDOUT, "timed out");
        return;
    }
    if (net_is_cut(s->node, s->far) || net_is_blocked(s->node, s->far)) {
        sim_at(&s->dial, sim.now_us + sim_between(&sim.rng_net, STREAM_RETRY_US, 500 * SIM_MS));
        return;
    }
    if (l == NULL) {
        stream_fail(s, Q_EREFUSED, "connection refused");
        return;
    }
    k = mem_zalloc(sizeof *k);
    k->event = (struct sim_event){.run = stream_on_knock, .node = s->far, .loop = listener_loop(l)};
    k->from = s;
    sim_at(&k->event, sim.now_us + net_travel_us(s->node, s->far));
    sim_at(&s->dial, s->give_up_us + 1);
}

struct stream *stream_connect(struct loop *l, const struct stream_dial *d,
                              const struct stream_ops *ops, void *owner)
{
    struct sim_node *far = node_find(slice_str(d->host));
    struct stream *s;

    if (far == NULL) { /* A name that nobody has. */
        s = stream_new(l, loop_node(l), ops, owner);
        stream_fail(s, Q_EDNS, "no such host");
        return s;
    }
    s = stream_new(l, far, ops, owner);
    s->port = d->port;
    s->give_up_us = sim.now_us + d->timeout_ms * 1000;
    if (d->verify_name != NULL && d->verify_name[0] != 0 &&
        strcmp(d->verify_name, far->name) != 0) {
        stream_fail(s, Q_ETLS, "its certificate has another name");
        return s;
    }
    sim_at(&s->dial, sim.now_us + net_travel_us(s->node, far));
    return s;
}

/* --- what the world does to streams --- */

void stream_node_died(struct sim_node *n, bool power)
{
    LIST_EACH_SAFE (it, &n->streams) {
        struct stream *s = LIST_ENTRY(it, struct stream, link);
        list_remove(it);
        s->dead = true;
        if (power && s->peer != NULL) { /* What is under way may arrive; nobody says the end. */
            s->peer->peer = NULL;
            if (s->peer->silent_us != 0 && stream_is_alive(s->peer)) {
                sim_at(&s->peer->silence, sim.now_us + s->peer->silent_us);
            }
            if (net_is_cut(n, s->far) || sim_chance(&sim.rng_net, 500)) {
                stream_drop_incoming(s->peer);
            }
            s->peer = NULL;
        }
        stream_tell_end(s, false);
    }
    LIST_EACH_SAFE (it, &n->listeners) {
        list_remove(it);
    }
}

void stream_reset_some(struct sim_node *a, struct sim_node *b)
{
    LIST_EACH (it, &a->streams) {
        struct stream *s = LIST_ENTRY(it, struct stream, link);
        if (s->far == b && s->open && stream_is_alive(s)) {
            stream_tell_end(s, false);
            stream_fail(s, Q_ERESET, "connection reset");
        }
    }
}

/* --- small questions --- */

void *stream_owner(struct stream *s)
{
    return s->owner;
}

void stream_set_owner(struct stream *s, const struct stream_ops *ops, void *owner)
{
    s->ops = ops;
    s->owner = owner;
}

bool stream_peer_has_name(struct stream *s, const char *name)
{
    return strcmp(s->far->is_gateway ? PEER_GATEWAY_NAME : s->far->name, name) == 0;
}

struct slice stream_peer_name(struct stream *s)
{
    return slice_str(s->far->name);
}

const char *stream_peer_addr(struct stream *s)
{
    return s->far->addr;
}

const char *stream_errmsg(struct stream *s)
{
    return s->why;
}
