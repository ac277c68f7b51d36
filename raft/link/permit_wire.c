/* What nodes and the leader say to each other about permits, as frames. */
#include "base/check.h"
#include "raft/link/wire.h"
#include "raft/link/wire_i.h"

#define WISH_FIELDS      4
#define USE_FIELDS       4
#define GRANT_FIELDS     8
#define CLAIM_FIELDS     8
#define ALLOTMENT_FIELDS 4
#define RELEASE_FIELDS   2
#define TEAM_FIELDS      6

static int64_t permit_read_count(struct reader *r)
{
    return (int64_t)read_u64(r, INT64_MAX);
}

static int64_t permit_read_amount(struct reader *r)
{
    return (int64_t)read_u64(r, PERMIT_MAX);
}

static void permit_pack_claims(struct packer *k, const struct permit_ask *m)
{
    pack_array(k, (uint32_t)m->n);
    for (const struct permit_wish *w = m->wishes; w < m->wishes + m->n; w++) {
        pack_array(k, 1 + (uint32_t)w->n_claims * CLAIM_FIELDS);
        pack_u64(k, (uint64_t)w->unclassed);
        for (size_t i = 0; i < w->n_claims; i++) {
            const struct permit_claim *c = &w->claims[i];
            pack_u64(k, c->id);
            pack_u64(k, (uint64_t)c->priority);
            pack_u64(k, (uint64_t)c->guaranteed);
            pack_u64(k, (uint64_t)c->unlent);
            pack_u64(k, (uint64_t)c->used);
            pack_u64(k, (uint64_t)c->need);
            pack_u64(k, (uint64_t)c->ahead);
            pack_u64(k, (uint64_t)c->largest);
        }
    }
}

static void permit_read_claims(struct reader *pools, struct arena *a, struct permit_wish *w)
{
    struct reader list = read_array(pools, 1 + PERMIT_CLASSES_MAX * CLAIM_FIELDS);
    struct permit_claim *claims;

    w->unclassed = permit_read_amount(&list);
    w->n_claims = list.n > 0 ? (list.n - 1) / CLAIM_FIELDS : 0;
    w->claims = claims = arena_alloc(a, (w->n_claims + 1) * sizeof *claims);
    for (struct permit_claim *c = claims; c < claims + w->n_claims; c++) {
        c->id = read_u64(&list, UINT64_MAX);
        c->priority = permit_read_amount(&list);
        c->guaranteed = permit_read_amount(&list);
        c->unlent = (int64_t)read_u64(&list, 100);
        c->used = permit_read_amount(&list);
        c->need = permit_read_amount(&list);
        c->ahead = permit_read_amount(&list);
        c->largest = permit_read_amount(&list);
    }
    read_end(pools, &list);
}

static void permit_pack_allotments(struct packer *k, const struct permit_answer *m)
{
    pack_array(k, (uint32_t)m->n);
    for (const struct permit_grant *g = m->grants; g < m->grants + m->n; g++) {
        pack_array(k, (uint32_t)g->n_allotments * ALLOTMENT_FIELDS);
        for (size_t i = 0; i < g->n_allotments; i++) {
            pack_u64(k, g->allotments[i].id);
            pack_u64(k, (uint64_t)g->allotments[i].assured);
            pack_u64(k, (uint64_t)g->allotments[i].allotted);
            pack_u64(k, g->allotments[i].standing);
        }
    }
}

static void permit_read_allotments(struct reader *pools, struct arena *a, struct permit_grant *g)
{
    struct reader list = read_array(pools, PERMIT_CLASSES_MAX * ALLOTMENT_FIELDS);
    struct permit_allotment *all;

    g->n_allotments = list.n / ALLOTMENT_FIELDS;
    g->allotments = all = arena_alloc(a, (g->n_allotments + 1) * sizeof *all);
    for (size_t i = 0; i < g->n_allotments; i++) {
        all[i].id = read_u64(&list, UINT64_MAX);
        all[i].assured = permit_read_amount(&list);
        all[i].allotted = permit_read_amount(&list);
        all[i].standing = (enum permit_standing)read_u64(&list, PERMIT_DENIED);
    }
    read_end(pools, &list);
}

static void permit_pack_release(struct packer *k, struct permit_release r)
{
    pack_u64(k, r.after_ms);
    pack_u64(k, (uint64_t)r.n);
}

static struct permit_release permit_read_release(struct reader *r)
{
    const uint64_t after_ms = read_u64(r, UINT32_MAX);

    return (struct permit_release){after_ms, permit_read_amount(r)};
}

static void permit_read_releases(struct reader *pools, struct arena *a, struct permit_wish *w)
{
    struct reader list = read_array(pools, PERMIT_RELEASES_MAX * RELEASE_FIELDS);
    struct permit_release *all;

    w->n_releases = list.n / RELEASE_FIELDS;
    w->releases = all = arena_alloc(a, (w->n_releases + 1) * sizeof *all);
    for (size_t i = 0; i < w->n_releases; i++) {
        all[i] = permit_read_release(&list);
    }
    read_end(pools, &list);
}

static void permit_pack_teams(struct packer *k, const struct permit_team *all, size_t n)
{
    pack_array(k, (uint32_t)n * TEAM_FIELDS);
    for (size_t i = 0; i < n; i++) {
        pack_u64(k, all[i].id);
        pack_u64(k, all[i].team);
        pack_u64(k, (uint64_t)all[i].served);
        pack_u64(k, (uint64_t)all[i].need);
        pack_u64(k, (uint64_t)all[i].burst);
        pack_u64(k, all[i].is_held);
    }
}

static const struct permit_team *permit_read_teams(struct reader *pools, struct arena *a,
                                                   size_t *ret_n)
{
    struct reader list = read_array(pools, PERMIT_TEAMS_MAX * TEAM_FIELDS);
    struct permit_team *all;

    *ret_n = list.n / TEAM_FIELDS;
    all = *ret_n > 0 ? arena_zalloc(a, *ret_n * sizeof *all) : NULL;
    for (size_t i = 0; i < *ret_n; i++) {
        all[i].id = read_u64(&list, UINT64_MAX);
        all[i].team = read_u64(&list, UINT64_MAX);
        all[i].served = (int64_t)read_u64(&list, PERMIT_TEAM_MOST);
        all[i].need = permit_read_amount(&list);
        all[i].burst = (int64_t)read_u64(&list, PERMIT_TEAM_MOST);
        all[i].is_held = read_u64(&list, 1) != 0;
    }
    read_end(pools, &list);
    return all;
}

void wire_permit(struct buf *out, const struct permit_ask *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_PERMIT, 8);
    pack_bin(&k, m->node);
    pack_u64(&k, m->inc);
    pack_u64(&k, m->seq);
    pack_array(&k, (uint32_t)m->n * WISH_FIELDS);
    for (size_t i = 0; i < m->n; i++) {
        pack_bin(&k, m->wishes[i].pool);
        pack_u64(&k, m->wishes[i].epoch);
        pack_u64(&k, (uint64_t)m->wishes[i].R);
        pack_u64(&k, (uint64_t)m->wishes[i].want);
    }
    permit_pack_claims(&k, m);
    pack_array(&k, (uint32_t)m->n * USE_FIELDS);
    for (size_t i = 0; i < m->n; i++) {
        pack_u64(&k, (uint64_t)m->wishes[i].used);
        pack_u64(&k, (uint64_t)m->wishes[i].need);
        pack_u64(&k, (uint64_t)m->wishes[i].size);
        pack_u64(&k, m->wishes[i].pressure);
    }
    pack_array(&k, (uint32_t)m->n);
    for (size_t i = 0; i < m->n; i++) {
        pack_array(&k, (uint32_t)m->wishes[i].n_releases * RELEASE_FIELDS);
        for (size_t j = 0; j < m->wishes[i].n_releases; j++) {
            permit_pack_release(&k, m->wishes[i].releases[j]);
        }
    }
    pack_array(&k, (uint32_t)m->n);
    for (size_t i = 0; i < m->n; i++) {
        permit_pack_teams(&k, m->wishes[i].teams, m->wishes[i].n_teams);
    }
    pack_end(&k);
}

int wire_read_permit(struct slice body, struct arena *a, struct permit_ask *ret)
{
    struct reader list;
    struct frame f;

    frame_open(&f, body);
    ret->node = arena_slice(a, read_bin(&f.r, NAME_BYTES_MAX));
    ret->inc = (uint32_t)read_u64(&f.r, UINT32_MAX);
    ret->seq = read_u64(&f.r, UINT64_MAX);
    list = read_array(&f.r, PERMIT_WISHES_MAX * WISH_FIELDS);
    ret->n = list.n / WISH_FIELDS;
    ret->wishes = arena_zalloc(a, (ret->n + 1) * sizeof *ret->wishes);
    for (size_t i = 0; i < ret->n; i++) {
        ret->wishes[i].pool = arena_slice(a, read_bin(&list, PERMIT_KEY_BYTES));
        ret->wishes[i].epoch = read_u64(&list, UINT64_MAX);
        ret->wishes[i].R = permit_read_count(&list);
        ret->wishes[i].want = permit_read_count(&list);
    }
    read_end(&f.r, &list);
    list = read_array(&f.r, PERMIT_WISHES_MAX);
    for (size_t i = 0; i < ret->n; i++) {
        permit_read_claims(&list, a, &ret->wishes[i]);
    }
    read_end(&f.r, &list);
    list = read_array(&f.r, PERMIT_WISHES_MAX * USE_FIELDS);
    for (struct permit_wish *w = ret->wishes; w < ret->wishes + ret->n; w++) {
        w->used = permit_read_amount(&list);
        w->need = permit_read_amount(&list);
        w->size = permit_read_amount(&list);
        w->pressure = (enum permit_pressure)read_u64(&list, PERMIT_QUEUEING);
    }
    read_end(&f.r, &list);
    list = read_array(&f.r, PERMIT_WISHES_MAX);
    for (size_t i = 0; i < ret->n; i++) {
        permit_read_releases(&list, a, &ret->wishes[i]);
    }
    read_end(&f.r, &list);
    list = read_array(&f.r, PERMIT_WISHES_MAX);
    for (size_t i = 0; i < ret->n; i++) {
        ret->wishes[i].teams = permit_read_teams(&list, a, &ret->wishes[i].n_teams);
    }
    read_end(&f.r, &list);
    return frame_close(&f);
}

void wire_permit_answer(struct buf *out, const struct permit_answer *m)
{
    struct packer k;

    pack_begin(&k, out, WIRE_PERMIT_ANSWER, 7);
    pack_u64(&k, m->inc);
    pack_u64(&k, m->seq);
    pack_array(&k, (uint32_t)m->n * GRANT_FIELDS);
    for (size_t i = 0; i < m->n; i++) {
        const struct permit_grant *g = &m->grants[i];
        pack_bin(&k, g->pool);
        pack_u64(&k, g->epoch);
        pack_u64(&k, g->ver);
        pack_u64(&k, (uint64_t)g->G);
        pack_u64(&k, (uint64_t)g->floor);
        pack_i64(&k, g->cap);
        pack_i64(&k, g->due);
        pack_u64(&k, (uint64_t)g->elsewhere);
    }
    permit_pack_allotments(&k, m);
    pack_u64(&k, m->applied);
    pack_array(&k, (uint32_t)m->n * RELEASE_FIELDS);
    for (size_t i = 0; i < m->n; i++) {
        permit_pack_release(&k, m->grants[i].next);
    }
    pack_array(&k, (uint32_t)m->n);
    for (size_t i = 0; i < m->n; i++) {
        permit_pack_teams(&k, m->grants[i].teams, m->grants[i].n_teams);
    }
    pack_end(&k);
}

int wire_read_permit_answer(struct slice body, struct arena *a, struct permit_answer *ret)
{
    struct reader list;
    struct frame f;

    frame_open(&f, body);
    ret->inc = (uint32_t)read_u64(&f.r, UINT32_MAX);
    ret->seq = read_u64(&f.r, UINT64_MAX);
    list = read_array(&f.r, PERMIT_WISHES_MAX * GRANT_FIELDS);
    ret->n = list.n / GRANT_FIELDS;
    ret->grants = arena_zalloc(a, (ret->n + 1) * sizeof *ret->grants);
    for (size_t i = 0; i < ret->n; i++) {
        struct permit_grant *g = &ret->grants[i];
        g->pool = arena_slice(a, read_bin(&list, PERMIT_KEY_BYTES));
        g->epoch = read_u64(&list, UINT64_MAX);
        g->ver = read_u64(&list, UINT64_MAX);
        g->G = permit_read_count(&list);
        g->floor = permit_read_count(&list);
        g->cap = read_i64(&list);
        g->due = read_i64(&list);
        g->elsewhere = permit_read_count(&list);
    }
    read_end(&f.r, &list);
    list = read_array(&f.r, PERMIT_WISHES_MAX);
    for (size_t i = 0; i < ret->n; i++) {
        permit_read_allotments(&list, a, &ret->grants[i]);
    }
    read_end(&f.r, &list);
    ret->applied = read_u64(&f.r, UINT64_MAX);
    list = read_array(&f.r, PERMIT_WISHES_MAX * RELEASE_FIELDS);
    for (size_t i = 0; i < ret->n; i++) {
        ret->grants[i].next = permit_read_release(&list);
    }
    read_end(&f.r, &list);
    list = read_array(&f.r, PERMIT_WISHES_MAX);
    for (size_t i = 0; i < ret->n; i++) {
        ret->grants[i].teams = permit_read_teams(&list, a, &ret->grants[i].n_teams);
    }
    read_end(&f.r, &list);
    return frame_close(&f);
}
