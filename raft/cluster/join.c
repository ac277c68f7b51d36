/* A node becomes a member, or finds its cluster again. It goes through its seeds with one
 * conversation at a time.
 *
 * Without an identity it asks to join; whoever is asked names the leader, which gives it a raft id
 * (admit.c). A server writes that down and waits for members to dial it. A gateway gets a new id at
 * every start. If nobody is in a cluster, the node may create one (found.c). A member that was
 * forgotten asks in the same way, and keeps its id.
 *
 * A member without a leader says hello to its seeds. Both sides then learn each other's present
 * address, and the seed names the others that it can reach. So one good seed brings a cluster
 * together again even if all addresses have changed. A member that was removed is told so. */
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "raft/cluster/consensus_i.h"

#define JOIN_NEXT_MS   100 /* Between two addresses. */
#define JOIN_RETRY_MS  300 /* Between two rounds. */
#define JOIN_ANSWER_MS 20000
#define JOIN_SAY_MS    5000
#define JOIN_HELLO_MS  2000 /* Between two rounds of hellos, and for the answer to one. */

static bool join_is_asking(const struct consensus *c)
{
    return c->engine == NULL || c->returning;
}

/* It asks again and again: once in a while is enough. */
void join_cannot(struct consensus *c, struct slice why)
{
    uint64_t now = loop_now_ms(c->loop);

    if (join_is_asking(c) && (c->join_said_ms == 0 || now >= c->join_said_ms + JOIN_SAY_MS)) {
        c->join_said_ms = now;
        LOG_INFO("cannot join yet", LOG_SLICE("why", why));
    }
}

/* --- asking to join --- */

static void join_accepted(struct consensus *c, const struct wire_join_reply *r)
{
    struct rlog_state s = {.found = true, .id = r->raft_id, .first = 1};

    LOG_INFO("joined the cluster", LOG_U64("raft_id", r->raft_id));
    c->returning = false;
    if (c->engine != NULL) {
        return;
    }
    if (c->cfg.gateway) {
        follow_begin(c, r);
        return;
    }
    memcpy(c->uuid, r->uuid.p, sizeof c->uuid);
    c->has_uuid = true;
    rlog_put_node(consensus_batch(c), r->raft_id, c->uuid);
    (void)consensus_begin(c, &s);
}

static void join_on_reply(struct consensus *c, const struct wire_join_reply *r)
{
    found_on_reply(c, r);
    if (r->status == 0 && r->raft_id != 0 && r->uuid.n == 16) {
        join_accepted(c, r);
    } else if (r->status == Q_ENOTLEADER) {
        (void)slice_copy_str(r->leader_addr, c->join_addr, sizeof c->join_addr);
        if (c->join_addr[0] == 0 &&
            (c->found.exists || (!c->cfg.bootstrap && c->cfg.expect == 0))) {
            join_cannot(c, SLICE("the cluster has no leader: a majority of voters must be up "
                                 "before a node can join"));
        }
    } else if (r->status == Q_EPERM && c->cfg.gateway && c->returning && r->uuid.n == 16 &&
               memcmp(r->uuid.p, c->uuid, sizeof c->uuid) != 0) {
        standing_on_refusal(c, r->name, r);
    } else if (r->status == Q_EPERM) {
        consensus_fatal(c, "the cluster refuses this node: %.*s", SLICE_FMT(r->err));
    } else {
        join_cannot(c, r->err);
    }
}

static void join_write_request(struct consensus *c, struct buf *out)
{
    /* A gateway that starts joins whichever cluster its seeds are in: see follow_begin(). */
    const bool has_identity = c->has_uuid && c->engine != NULL;
    const struct wire_join j = {
        .name = slice_str(c->cfg.name),
        .peer_addr = slice_str(c->cfg.peer_advertise),
        .gateway_addr = slice_str(c->cfg.gateway_advertise),
        .region = slice_str(c->cfg.region),
        .version = slice_str(c->cfg.version),
        .key_check = slice_of((const char *)c->cfg.key_check, 32),
        .level = cmd_level_known(),
        .gateway = c->cfg.gateway,
        .founds = c->engine == NULL && found_wants_pledges(c),
        .raft_id = c->id,
        .uuid = slice_of((const char *)c->uuid, has_identity ? sizeof c->uuid : 0)};

    wire_join(out, &j);
}

/* --- saying hello --- */

static bool join_is_lost(struct consensus *c)
{
    return !c->left && c->aside.text[0] == 0 && consensus_leader_id(c) == 0 &&
           (engine_last(c->engine) == 0 || leader_is_missing(c));
}

static void join_meet(struct consensus *c, const struct wire_server *s)
{
    const struct peer *p = peers_find(&c->peers, s->raft_id);

    if (s->raft_id != 0 && s->raft_id != c->id && (p == NULL || !p->welcomed) &&
        (!fsm_member_gone(c->fsm, s->name, s->raft_id) ||
         fsm_member_forgotten(c->fsm, s->name, s->raft_id))) {
        peer_dial_now(peers_get(&c->peers, s->raft_id, s->name, s->peer_addr));
    }
}

/* Only a server of our cluster answers a hello with its own. */
static void join_on_hello(struct consensus *c, struct stream *s, struct slice body)
{
    char name[NAME_BYTES_MAX + 1];
    struct wire_hello h;

    if (wire_read_hello(body, NULL, &h) != 0 || !slice_copy_str(h.name, name, sizeof name) ||
        !peer_is_server(s, name)) {
        return;
    }
    join_meet(c, &(struct wire_server){h.raft_id, h.name, h.peer_addr});
    for (size_t i = 0; i < h.servers.n; i++) {
        join_meet(c, &h.servers.of[i]);
    }
}

/* --- one conversation --- */

static void join_on_open(struct peer_call *k)
{
    struct consensus *c = CONTAINER_OF(k, struct consensus, join_call);
    struct buf b;

    buf_init(&b, 4096);
    if (c->join_hello) {
        struct wire_hello h = peers_own_hello(k->peers);
        h.seeks = true;
        wire_hello(&b, &h);
    } else {
        join_write_request(c, &b);
    }
    peer_call_send(k, buf_slice(&b));
    buf_deinit(&b);
}

static void join_on_frame(struct peer_call *k, const struct wire_frame *f)
{
    struct consensus *c = CONTAINER_OF(k, struct consensus, join_call);
    struct wire_join_reply r;

    if (f->type == WIRE_HELLO && c->join_hello) {
        join_on_hello(c, k->stream, f->body);
    } else if (c->join_hello) {
        members_take_notice(c, stream_peer_name(k->stream), "", f);
    } else if (f->type == WIRE_JOIN_REPLY && wire_read_join_reply(f->body, NULL, &r) == 0) {
        join_on_reply(c, &r);
    }
    peer_call_close(k);
}

static void join_on_closed(struct peer_call *k, int status, const char *why)
{
    struct consensus *c = CONTAINER_OF(k, struct consensus, join_call);
    bool may_found = !c->found.exists && (c->cfg.bootstrap || c->cfg.expect > 0);

    /* Servers that are not up yet are expected then, and the end of the round tells of them. */
    if (status != 0 && (status == Q_ETLS || !may_found)) {
        join_cannot(c, slice_str(why));
    } else if (status == 0 && c->cfg.gateway && k->heard_ms < k->dialled_ms) {
        join_cannot(c, SLICE("a server gave no answer; its version may be too old for gateways"));
    }
    if (!c->stopping) {
        timer_start(&c->join_timer,
                    join_is_asking(c) || c->join_hello ? JOIN_NEXT_MS : JOIN_HELLO_MS);
    }
}

static const struct peer_call_ops join_call_ops = {
    .open = join_on_open, .frame = join_on_frame, .closed = join_on_closed};

/* Any member will do: its certificate must be of our authority, whoever it is. */
static void join_dial(struct consensus *c, const char *addr)
{
    c->join_hello = !join_is_asking(c);
    if (c->join_hello && engine_last(c->engine) == 0) {
        LOG_INFO("this node has joined but has not received the log: requesting it",
                 LOG_STR("address", addr));
    }
    if (peer_call_dial(&c->join_call, &c->peers, addr, "", &join_call_ops) != 0) {
        timer_start(&c->join_timer, JOIN_NEXT_MS);
    } else {
        timer_start(&c->join_timer, c->join_hello ? 2 * JOIN_HELLO_MS : JOIN_ANSWER_MS);
    }
}

static void join_next_seed(struct consensus *c)
{
    const char *addr = "";

    switch (seeds_next(c, &addr)) {
    case SEEDS_ADDRESS:
        join_dial(c, addr);
        break;
    case SEEDS_WAIT:
        break;
    case SEEDS_END:
        timer_start(&c->join_timer, join_is_asking(c) ? JOIN_RETRY_MS : JOIN_HELLO_MS);
        found_end_round(c);
        break;
    }
}

static void join_on_timer(struct timer *t)
{
    struct consensus *c = CONTAINER_OF(t, struct consensus, join_timer);

    if (c->join_call.stream != NULL) { /* Its host may have lost its power: nobody answers. */
        stream_close(c->join_call.stream);
    } else if (c->peers.is_suspended || (!join_is_asking(c) && !join_is_lost(c))) {
        timer_start_on_beat(t, JOIN_HELLO_MS);
    } else if (join_is_asking(c) && c->join_addr[0] != 0) {
        join_dial(c, c->join_addr);
        c->join_addr[0] = 0;
    } else {
        join_next_seed(c);
    }
}

/* --- life --- */

void join_init(struct consensus *c)
{
    list_init(&c->join_waiting);
    timer_init(&c->join_timer, c->loop, join_on_timer);
}

void join_begin(struct consensus *c)
{
    if (found_is_alone(c)) {
        found_cluster(c);
    } else if (c->cfg.n_join == 0) {
        consensus_fatal(c, "the data directory is empty: set cluster.bootstrap to create a "
                           "cluster, or cluster.join to join one");
    } else {
        timer_start(&c->join_timer, 1);
    }
}

void join_watch(struct consensus *c)
{
    if (c->cfg.n_join == 0 && engine_last(c->engine) == 0) {
        LOG_WARN(
            "this node has no log yet, and cluster.join is empty: waiting for a member to connect");
    }
    timer_start(&c->join_timer, JOIN_HELLO_MS);
}

void join_return(struct consensus *c, const char *addr)
{
    if (!c->returning) {
        LOG_WARN("this node was unreachable and has been removed from the cluster: rejoining");
    }
    c->returning = c->found.exists = true;
    if (c->join_addr[0] == 0) {
        (void)slice_copy_str(slice_str(addr), c->join_addr, sizeof c->join_addr);
    }
    if (c->join_call.stream == NULL) {
        timer_start(&c->join_timer, 1);
    }
}

void join_close(struct consensus *c)
{
    timer_stop(&c->join_timer);
    resolve_cancel(&c->seeds.resolve);
    peer_call_close(&c->join_call);
}
