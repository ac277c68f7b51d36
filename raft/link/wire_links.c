/* The frames about links that have failed (raft/cluster/LINKS.md). */
#include "raft/link/wire.h"
#include "raft/link/wire_i.h"

#define SIGHTING_FIELDS  3
#define SIGHTINGS_MAX    (1u << 16)
#define BALLOT_BYTES_MAX 1024

void wire_links(struct buf *out, const struct wire_links *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_LINKS, 2);
    pack_u64(&k, m->may_lead);
    pack_array(&k, (uint32_t)m->n * SIGHTING_FIELDS);
    for (size_t i = 0; i < m->n; i++) {
        pack_u64(&k, m->of[i].by);
        pack_u64(&k, m->of[i].of);
        pack_u64(&k, m->of[i].reach);
    }
    pack_end(&k);
}

int wire_read_links(struct slice body, struct arena *a, struct wire_links *ret)
{
    struct reader list;
    struct frame f;

    frame_open(&f, body);
    ret->may_lead = read_u64(&f.r, 1) != 0;
    list = read_array(&f.r, SIGHTINGS_MAX * SIGHTING_FIELDS);
    ret->n = list.n / SIGHTING_FIELDS;
    ret->of = arena_alloc(a, (ret->n + 1) * sizeof *ret->of);
    for (size_t i = 0; i < ret->n; i++) {
        ret->of[i].by = read_u64(&list, UINT64_MAX);
        ret->of[i].of = read_u64(&list, UINT64_MAX);
        ret->of[i].reach = (enum wire_reach)read_u64(&list, WIRE_MISSED);
    }
    read_end(&f.r, &list);
    return frame_close(&f);
}

void wire_ballot(struct buf *out, const struct wire_ballot *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_BALLOT, 3);
    pack_u64(&k, m->from);
    pack_u64(&k, m->to);
    pack_bin(&k, m->frame);
    pack_end(&k);
}

int wire_read_ballot(struct slice body, struct arena *a, struct wire_ballot *ret)
{
    struct frame f;

    (void)a;
    frame_open(&f, body);
    ret->from = read_u64(&f.r, UINT64_MAX);
    ret->to = read_u64(&f.r, UINT64_MAX);
    ret->frame = read_bin(&f.r, BALLOT_BYTES_MAX);
    return frame_close(&f);
}
