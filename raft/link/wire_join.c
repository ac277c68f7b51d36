/* The frames by which nodes introduce themselves, join and learn of their removal. Older programs
 * send fewer fields. */
#include "raft/link/wire.h"
#include "raft/link/wire_i.h"

#define SERVER_FIELDS 3

static bool read_has_more(const struct reader *r)
{
    return r->i < r->n;
}

static void pack_servers(struct packer *k, const struct wire_servers *s)
{
    pack_array(k, (uint32_t)s->n * SERVER_FIELDS);
    for (size_t i = 0; i < s->n; i++) {
        pack_u64(k, s->of[i].raft_id);
        pack_bin(k, s->of[i].name);
        pack_bin(k, s->of[i].peer_addr);
    }
}

static void read_servers(struct reader *r, struct wire_servers *ret)
{
    struct reader list = read_array(r, MEMBERS_MAX * SERVER_FIELDS);

    ret->n = list.n / SERVER_FIELDS;
    for (size_t i = 0; i < ret->n; i++) {
        ret->of[i].raft_id = read_u64(&list, UINT64_MAX);
        ret->of[i].name = read_bin(&list, NAME_BYTES_MAX);
        ret->of[i].peer_addr = read_bin(&list, WIRE_NAME_MAX);
    }
    read_end(r, &list);
}

void wire_hello(struct buf *out, const struct wire_hello *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_HELLO, 8);
    pack_bin(&k, m->uuid);
    pack_bin(&k, m->name);
    pack_bin(&k, m->peer_addr);
    pack_u64(&k, m->raft_id);
    pack_i64(&k, m->wall_ms);
    pack_u64(&k, m->sender);
    pack_u64(&k, m->seeks);
    pack_servers(&k, &m->servers);
    pack_end(&k);
}

int wire_read_hello(struct slice body, struct arena *a, struct wire_hello *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    *ret = (struct wire_hello){.sender = WIRE_SERVER};
    ret->uuid = read_bin(&f.r, 16);
    ret->name = read_bin(&f.r, WIRE_NAME_MAX);
    ret->peer_addr = read_bin(&f.r, WIRE_NAME_MAX);
    ret->raft_id = read_u64(&f.r, UINT64_MAX);
    ret->wall_ms = read_i64(&f.r);
    if (read_has_more(&f.r)) {
        ret->sender = (enum wire_sender)read_u64(&f.r, WIRE_GATEWAY_CALL);
        ret->seeks = read_u64(&f.r, 1) != 0;
        read_servers(&f.r, &ret->servers);
    }
    return frame_close(&f);
}

void wire_gone(struct buf *out, const struct wire_gone *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_GONE, 2);
    pack_u64(&k, m->raft_id);
    pack_u64(&k, m->may_return);
    pack_end(&k);
}

int wire_read_gone(struct slice body, struct arena *a, struct wire_gone *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->raft_id = read_u64(&f.r, UINT64_MAX);
    ret->may_return = read_has_more(&f.r) && read_u64(&f.r, 1) != 0;
    return frame_close(&f);
}

void wire_join(struct buf *out, const struct wire_join *m)
{
    struct packer k;

    pack_begin(&k, out, m->gateway || m->raft_id != 0 ? WIRE_ADMIT : WIRE_JOIN, 11);
    pack_bin(&k, m->name);
    pack_bin(&k, m->peer_addr);
    pack_bin(&k, m->gateway_addr);
    pack_bin(&k, m->region);
    pack_bin(&k, m->version);
    pack_bin(&k, m->key_check);
    pack_u64(&k, m->level);
    pack_u64(&k, m->gateway);
    pack_u64(&k, m->founds);
    pack_u64(&k, m->raft_id);
    pack_bin(&k, m->uuid);
    pack_end(&k);
}

int wire_read_join(struct slice body, struct arena *a, struct wire_join *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    *ret = (struct wire_join){.uuid = SLICE("")};
    ret->name = read_bin(&f.r, NAME_BYTES_MAX);
    ret->peer_addr = read_bin(&f.r, WIRE_NAME_MAX);
    ret->gateway_addr = read_bin(&f.r, WIRE_NAME_MAX);
    ret->region = read_bin(&f.r, WIRE_NAME_MAX);
    ret->version = read_bin(&f.r, WIRE_NAME_MAX);
    ret->key_check = read_bin(&f.r, 32);
    ret->level = read_has_more(&f.r) ? (uint32_t)read_u64(&f.r, UINT32_MAX) : 0;
    if (read_has_more(&f.r)) {
        ret->gateway = read_u64(&f.r, 1) != 0;
        ret->founds = read_u64(&f.r, 1) != 0;
        ret->raft_id = read_u64(&f.r, UINT64_MAX);
        ret->uuid = read_bin(&f.r, 16);
    }
    return frame_close(&f);
}

void wire_join_reply(struct buf *out, const struct wire_join_reply *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_JOIN_REPLY, 8);
    pack_i64(&k, m->status);
    pack_bin(&k, m->leader_addr);
    pack_u64(&k, m->raft_id);
    pack_bin(&k, m->uuid);
    pack_bin(&k, m->err);
    pack_bin(&k, m->name);
    pack_u64(&k, m->pledged);
    pack_servers(&k, &m->servers);
    pack_end(&k);
}

int wire_read_join_reply(struct slice body, struct arena *a, struct wire_join_reply *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    *ret = (struct wire_join_reply){.name = SLICE("")};
    ret->status = read_i64(&f.r);
    ret->leader_addr = read_bin(&f.r, WIRE_NAME_MAX);
    ret->raft_id = read_u64(&f.r, UINT64_MAX);
    ret->uuid = read_bin(&f.r, 16);
    ret->err = read_bin(&f.r, ERRMSG_BYTES_MAX);
    if (read_has_more(&f.r)) {
        ret->name = read_bin(&f.r, NAME_BYTES_MAX);
        ret->pledged = read_u64(&f.r, 1) != 0;
        read_servers(&f.r, &ret->servers);
    }
    return frame_close(&f);
}
