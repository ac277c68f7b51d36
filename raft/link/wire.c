/* The frames that are not raft's own and not SYNC's. */
#include "raft/link/wire.h"

#include <string.h>

#include "base/check.h"
#include "raft/link/wire_i.h"

#define SEEN_FIELDS 3

int wire_next(struct slice bytes, struct wire_frame *ret, size_t *ret_n)
{
    const unsigned char *p = (const unsigned char *)bytes.p;
    uint32_t n;

    if (bytes.n < WIRE_HEAD_BYTES) {
        return 0;
    }
    n = (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
    if (n > WIRE_FRAME_BYTES_MAX || p[4] != WIRE_VERSION) {
        return Q_EPROTO;
    }
    if (bytes.n < WIRE_HEAD_BYTES + (size_t)n) {
        return 0;
    }
    ret->type = (enum wire_type)p[5];
    ret->body = slice_of(bytes.p + WIRE_HEAD_BYTES, n);
    *ret_n = WIRE_HEAD_BYTES + (size_t)n;
    return 1;
}

void wire_submit(struct buf *out, const struct wire_submit *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_SUBMIT, 2);
    pack_u64(&k, m->seq);
    pack_bin(&k, m->cmd);
    pack_end(&k);
}

int wire_read_submit(struct slice body, struct arena *a, struct wire_submit *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->seq = read_u64(&f.r, UINT64_MAX);
    ret->cmd = read_bin(&f.r, CMD_BYTES_MAX);
    return frame_close(&f);
}

void wire_result(struct buf *out, const struct wire_result *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_RESULT, 5);
    pack_u64(&k, m->seq);
    pack_i64(&k, m->status);
    pack_u64(&k, m->index);
    pack_u64(&k, m->revision);
    pack_bin(&k, m->err);
    pack_end(&k);
}

int wire_read_result(struct slice body, struct arena *a, struct wire_result *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->seq = read_u64(&f.r, UINT64_MAX);
    ret->status = read_i64(&f.r);
    ret->index = read_u64(&f.r, UINT64_MAX);
    ret->revision = read_u64(&f.r, UINT64_MAX);
    ret->err = read_bin(&f.r, ERRMSG_BYTES_MAX);
    return frame_close(&f) != 0 || ret->status > 0 || ret->status < -2000 ? Q_EPROTO : 0;
}

void wire_stalled(struct buf *out)
{
    struct packer k;

    pack_begin(&k, out, WIRE_STALLED, 0);
    pack_end(&k);
}

void wire_transfer(struct buf *out, const struct wire_transfer *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_TRANSFER, 1);
    pack_u64(&k, m->raft_id);
    pack_end(&k);
}

int wire_read_transfer(struct slice body, struct arena *a, struct wire_transfer *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->raft_id = read_u64(&f.r, UINT64_MAX);
    return frame_close(&f);
}

void wire_snapshot_get(struct buf *out, const struct wire_snapshot_get *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_SNAPSHOT_GET, 2);
    pack_u64(&k, m->index);
    pack_u64(&k, m->chunk);
    pack_end(&k);
}

int wire_read_snapshot_get(struct slice body, struct arena *a, struct wire_snapshot_get *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->index = read_u64(&f.r, UINT64_MAX);
    ret->chunk = (uint32_t)read_u64(&f.r, UINT32_MAX);
    return frame_close(&f);
}

void wire_snapshot_chunk(struct buf *out, const struct wire_snapshot_chunk *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_SNAPSHOT_CHUNK, 5);
    pack_u64(&k, m->index);
    pack_u64(&k, m->chunk);
    pack_u64(&k, m->last);
    pack_u64(&k, m->found);
    pack_bin(&k, m->bytes);
    pack_end(&k);
}

int wire_read_snapshot_chunk(struct slice body, struct arena *a, struct wire_snapshot_chunk *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->index = read_u64(&f.r, UINT64_MAX);
    ret->chunk = (uint32_t)read_u64(&f.r, UINT32_MAX);
    ret->last = read_u64(&f.r, 1) != 0;
    ret->found = read_u64(&f.r, 1) != 0;
    ret->bytes = read_bin(&f.r, WIRE_FRAME_BYTES_MAX);
    return frame_close(&f);
}

void wire_call(struct buf *out, enum wire_type type, const struct wire_call *m)
{
    struct packer k;

    pack_begin(&k, out, (uint8_t)type, 3);
    pack_u64(&k, m->seq);
    pack_i64(&k, m->what);
    pack_bin(&k, m->body);
    pack_end(&k);
}

int wire_read_call(struct slice body, struct arena *a, struct wire_call *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->seq = read_u64(&f.r, UINT64_MAX);
    ret->what = read_i64(&f.r);
    ret->body = read_bin(&f.r, WIRE_CALL_BYTES_MAX);
    return frame_close(&f);
}

void wire_ask(struct buf *out, enum wire_type type, const struct wire_ask *m)
{
    struct packer k;

    pack_begin(&k, out, (uint8_t)type, 4);
    pack_u64(&k, m->seq);
    pack_u64(&k, m->term);
    pack_i64(&k, m->status);
    pack_u64(&k, m->index);
    pack_end(&k);
}

int wire_read_ask(struct slice body, struct arena *a, struct wire_ask *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->seq = read_u64(&f.r, UINT64_MAX);
    ret->term = read_u64(&f.r, UINT64_MAX);
    ret->status = read_i64(&f.r);
    ret->index = read_u64(&f.r, UINT64_MAX);
    return frame_close(&f);
}

void wire_seen(struct buf *out, const struct wire_seen *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_SEEN, 3);
    pack_array(&k, (uint32_t)m->n * SEEN_FIELDS);
    for (size_t i = 0; i < m->n; i++) {
        pack_u64(&k, m->members[i].raft_id);
        pack_u64(&k, m->members[i].match_index);
        pack_i64(&k, m->members[i].heard_ms);
    }
    pack_u64(&k, m->term);
    pack_u64(&k, (uint64_t)m->now_ms);
    pack_end(&k);
}

int wire_read_seen(struct slice body, struct arena *a, struct wire_seen *ret)
{
    struct reader list;
    struct frame f;

    (void)a;
    frame_open(&f, body);
    list = read_array(&f.r, MEMBERS_MAX * SEEN_FIELDS);
    ret->n = list.n / SEEN_FIELDS;
    for (size_t i = 0; i < ret->n; i++) {
        ret->members[i].raft_id = read_u64(&list, UINT64_MAX);
        ret->members[i].match_index = read_u64(&list, UINT64_MAX);
        ret->members[i].heard_ms = read_i64(&list);
    }
    read_end(&f.r, &list);
    ret->term = f.r.i < f.r.n ? read_u64(&f.r, UINT64_MAX) : 0;
    ret->now_ms = f.r.i < f.r.n ? (int64_t)read_u64(&f.r, WIRE_TIME_MS_MAX) : 0;
    return frame_close(&f);
}

void wire_relay(struct buf *out, const struct wire_relay *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_RELAY, 2);
    pack_u64(&k, m->raft_id);
    pack_bin(&k, m->frame);
    pack_end(&k);
}

int wire_read_relay(struct slice body, struct arena *a, struct wire_relay *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->raft_id = read_u64(&f.r, UINT64_MAX);
    ret->frame = read_bin(&f.r, WIRE_CALL_BYTES_MAX + 4096);
    return frame_close(&f);
}
