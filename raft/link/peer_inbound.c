/* The links that other nodes have dialled. */
#include <string.h>
#include <unistd.h>

#include "base/capacity/descriptors.h"
#include "base/capacity/memory_budget.h"
#include "base/log.h"
#include "base/mem.h"
#include "raft/link/peer.h"

#define INBOUND_HANDSHAKES_BYTES_MAX (32u << 20)

void inbound_close(struct inbound *i, const char *why)
{
    if (why[0] != 0) {
        LOG_WARN("a peer's link is refused", LOG_STR("peer", i->name),
                 LOG_STR("address", stream_peer_addr(i->stream)), LOG_STR("why", why));
    }
    i->refused = true;
    stream_close_gently(i->stream);
}

/* Our hello answers its own: it knows then that it was let in. */
static void inbound_welcome(struct inbound *i, bool seeks)
{
    struct wire_hello h = peers_own_hello(i->peers);
    struct buf b;

    LIST_EACH (it, &i->peers->all) {
        const struct peer *p = LIST_ENTRY(it, struct peer, link);
        if (seeks && p->welcomed && h.servers.n < MEMBERS_MAX) {
            h.servers.of[h.servers.n++] =
                (struct wire_server){p->id, slice_str(p->name), slice_str(p->addr)};
        }
    }
    buf_init(&b, WIRE_SERVERS_BYTES);
    wire_hello(&b, &h);
    inbound_reply(i, buf_slice(&b));
    buf_deinit(&b);
}

/* A server's certificate may have the gateways' name too, as that of a service, but not first. */
bool peer_is_server(struct stream *s, const char *name)
{
    return stream_peer_has_name(s, name) && !slice_ieq(slice_str(name), SLICE(PEER_GATEWAY_NAME)) &&
           !slice_ieq(stream_peer_name(s), SLICE(PEER_GATEWAY_NAME));
}

bool inbound_may_be(struct inbound *i, const char *name, bool is_gateway)
{
    if (is_gateway) {
        return stream_peer_has_name(i->stream, name) ||
               stream_peer_has_name(i->stream, PEER_GATEWAY_NAME);
    }
    return peer_is_server(i->stream, name);
}

static void inbound_use(struct inbound *i, struct peer *p)
{
    i->can_be_via = true;
    p->via = i;
    p->open = true;
    p->feed_next = 0;
    i->peers->ops->up(i->peers->ctx, p);
}

/* After our disk was replaced, a gateway dials us under both of our raft ids. It closes the link
 * for the old one later, and that may be the one that we use. */
static void inbound_use_other(struct peers *all, raft_id id)
{
    struct peer *p = peers_find(all, id);

    LIST_EACH (it, &all->inbounds) {
        struct inbound *i = LIST_ENTRY(it, struct inbound, link);
        if (p != NULL && p->via == NULL && i->id == id && i->can_be_via && !i->refused) {
            inbound_use(i, p);
        }
    }
}

static void inbound_of_gateway(struct inbound *i, const struct wire_hello *h)
{
    struct peers *all = i->peers;
    struct peer *p = peers_gateway(all, h->raft_id, h->name);

    p->heard_ms = loop_now_ms(all->loop);
    if (h->sender == WIRE_GATEWAY) {
        inbound_use(i, p);
    }
}

static void inbound_note_clock(struct peer *p, const struct wire_hello *h)
{
    if (h->wall_ms >= 0 && h->wall_ms <= WIRE_TIME_MS_MAX) {
        p->wall_at_ms = loop_now_ms(p->peers->loop);
        p->wall_ahead_ms = h->wall_ms - (int64_t)p->wall_at_ms;
    }
}

/* A link never changes its owner. A server repeats its hello to report its clock. */
static void inbound_hello_again(struct inbound *i, const struct wire_frame *f)
{
    struct peer *p = peers_find(i->peers, i->id);
    struct wire_hello h;

    if (p != NULL && !i->is_gateway && wire_read_hello(f->body, NULL, &h) == 0) {
        inbound_note_clock(p, &h);
    }
}

static void inbound_of_server(struct inbound *i, const struct wire_hello *h)
{
    struct peers *all = i->peers;
    struct peer *p = peers_get(all, h->raft_id, h->name, h->peer_addr);

    (void)slice_copy_str(h->peer_addr, i->addr, sizeof i->addr);
    inbound_note_clock(p, h);
    p->heard_ms = loop_now_ms(all->loop);
    peer_dial_now(p); /* It is there: no need to wait. */
}

static void inbound_hello(struct inbound *i, const struct wire_frame *f)
{
    struct peers *all = i->peers;
    struct wire_hello h;
    const char *why;

    if (wire_read_hello(f->body, NULL, &h) != 0 || h.raft_id == 0 ||
        !slice_copy_str(h.name, i->name, sizeof i->name)) {
        inbound_close(i, "its hello is malformed");
        return;
    }
    i->is_gateway = h.sender != WIRE_SERVER;
    if (!inbound_may_be(i, i->name, i->is_gateway)) {
        inbound_close(i, "its certificate does not carry its name");
        return;
    }
    if (h.raft_id == all->id && strcmp(i->name, all->name) == 0) {
        inbound_close(i, ""); /* This node is among its own seeds. */
        return;
    }
    why = all->ops->hello(all->ctx, i, &h);
    if (why != NULL) {
        inbound_close(i, why);
        return;
    }
    i->id = h.raft_id;
    inbound_welcome(i, h.seeks);
    if (i->is_gateway) {
        inbound_of_gateway(i, &h);
    } else {
        inbound_of_server(i, &h);
    }
}

static void inbound_frame(struct inbound *i, const struct wire_frame *f)
{
    struct peer *p;

    if (f->type == WIRE_HELLO) {
        (i->id == 0 ? inbound_hello : inbound_hello_again)(i, f);
        return;
    }
    if (i->id == 0 && f->type != WIRE_JOIN && f->type != WIRE_ADMIT) {
        inbound_close(i, "it did not say hello");
        return;
    }
    p = peers_find(i->peers, i->id);
    if (p != NULL) {
        p->heard_ms = loop_now_ms(i->peers->loop);
    }
    i->peers->ops->frame(i->peers->ctx, i, f);
}

static void inbound_on_read(struct stream *s, struct block *block, const char *bytes, size_t n)
{
    struct inbound *i = stream_owner(s);
    struct wire_frame f;
    size_t at = 0, took;
    int rv = 0;

    (void)block;
    i->heard_ms = loop_now_ms(i->peers->loop);
    buf_add(&i->in, bytes, n);
    while (!i->peers->closing && !i->refused &&
           (rv = wire_next(slice_of(i->in.p + at, i->in.n - at), &f, &took)) == 1) {
        inbound_frame(i, &f);
        at += took;
    }
    buf_consume(&i->in, at);
    if (!i->refused && (rv < 0 || i->in.full)) {
        inbound_close(i, "a frame is malformed");
    }
}

static void inbound_on_open(struct stream *s)
{
    ((struct inbound *)stream_owner(s))->is_open = true;
}

/* Anyone can begin a handshake. The newest ones are kept, as far as their memory fits in a small
 * part of the budget, so that strangers cannot keep the members out either. */
static void inbound_limit_handshakes(struct peers *all)
{
    const uint64_t share = memory_budget_bytes() / 16;
    const uint64_t limit =
        share < INBOUND_HANDSHAKES_BYTES_MAX ? share : INBOUND_HANDSHAKES_BYTES_MAX;
    uint64_t bytes = 0;

    for (struct list *it = all->inbounds.prev; it != &all->inbounds; it = it->prev) {
        struct inbound *i = LIST_ENTRY(it, struct inbound, link);
        if (!i->is_open && !i->refused) {
            const struct stream_usage u = stream_usage(i->stream);
            bytes += u.fixed_bytes + u.queued_bytes;
            if (bytes > limit) {
                i->refused = true;
                stream_close(i->stream);
            }
        }
    }
}

static void inbound_on_handshake(struct stream *s)
{
    inbound_limit_handshakes(((struct inbound *)stream_owner(s))->peers);
}

static void inbound_on_close(struct stream *s, int status)
{
    struct inbound *i = stream_owner(s);
    struct peers *all = i->peers;
    raft_id id = i->id;
    struct peer *p = i->is_gateway ? peers_find(all, id) : NULL;
    bool was_via = p != NULL && p->via == i;

    if (status == Q_ETLS) {
        LOG_WARN("a connection to the peer port was refused",
                 LOG_STR("address", stream_peer_addr(s)), LOG_STR("why", stream_errmsg(s)));
    }
    if (was_via) {
        p->via = NULL;
        p->open = false;
        p->feed_next = 0;
    }
    if (!i->is_replaced) {
        descriptors_give(DESCRIPTORS_PEER);
    }
    list_remove(&i->link);
    buf_deinit(&i->in);
    mem_free(i);
    if (was_via && !all->closing) {
        all->ops->down(all->ctx, p);
    }
    if (!all->closing) { /* A joiner has no id yet, and somebody may be about to answer it. */
        all->ops->inbound_lost(all->ctx, id);
    }
    if (was_via && !all->closing) {
        inbound_use_other(all, id);
    }
    peers_stream_gone(all);
}

static const struct stream_ops inbound_stream_ops = {.on_open = inbound_on_open,
                                                     .on_read = inbound_on_read,
                                                     .on_eof = peer_on_eof,
                                                     .on_close = inbound_on_close,
                                                     .on_handshake = inbound_on_handshake};

/* The oldest connection that has not identified itself makes room, so that strangers cannot keep
 * the members out. */
static bool inbound_take_descriptor(struct peers *all)
{
    if (descriptors_take(DESCRIPTORS_PEER)) {
        return true;
    }
    LIST_EACH (it, &all->inbounds) {
        struct inbound *i = LIST_ENTRY(it, struct inbound, link);
        if (i->id == 0 && !i->joining && !i->is_replaced) {
            i->is_replaced = true;
            stream_close(i->stream);
            return true;
        }
    }
    return false;
}

void peers_on_accept(struct listener *l, int fd, void *arg)
{
    struct peers *all = arg;
    struct inbound *i;

    (void)l;
    if (!inbound_take_descriptor(all)) {
        (void)close(fd);
        return;
    }
    i = mem_zalloc(sizeof *i);
    i->peers = all;
    i->no = ++all->inbound_no;
    buf_init(&i->in, WIRE_FRAME_BYTES_MAX * 2);
    list_push_back(&all->inbounds, &i->link);
    all->n_streams++;
    i->stream = stream_accept(all->loop, fd, all->server, &inbound_stream_ops, i);
    stream_watch(i->stream, PEER_SILENT_MS);
    (void)stream_peer_addr(i->stream); /* It is known still when the handshake has failed. */
    inbound_limit_handshakes(all);
}

struct inbound *inbound_find(struct peers *all, uint64_t no)
{
    LIST_EACH (it, &all->inbounds) {
        if (LIST_ENTRY(it, struct inbound, link)->no == no) {
            return LIST_ENTRY(it, struct inbound, link);
        }
    }
    return NULL;
}

void inbound_reply(struct inbound *i, struct slice frame)
{
    stream_write_copy(i->stream, frame.p, frame.n);
}
