/* The disk format is n, bytes, oldest_us and newest_us. If n has the HEAD_TEAMS bit, rollup_from
 * and the length of the teams follow. If it has the HEAD_SEGMENT bit, so do segment, from, to, the
 * length of `kept` and its bits. Then come the teams, and the Bloom filter last. Each team is a
 * length, its numbers and its name. */
#include "node/telemetry/store/head.h"

#include "base/check.h"
#include "node/telemetry/store/store_i.h"

#define HEAD_TEAMS        (1ull << 63)
#define HEAD_SEGMENT      (1ull << 62)
#define HEAD_TEAM_NUMBERS 5 /* The last two are unused. */

void head_write(const struct head *h, struct buf *out)
{
    const uint64_t v[] = {h->n | HEAD_TEAMS | (h->segment != 0 ? HEAD_SEGMENT : 0),
                          h->bytes,
                          h->oldest_us,
                          h->newest_us,
                          h->rollup_from,
                          h->teams.n,
                          h->segment,
                          h->from,
                          h->to,
                          h->kept.n};

    for (size_t i = 0; i < (h->segment != 0 ? ARRAY_LEN(v) : 6); i++) {
        buf_add_u64le(out, v[i]);
    }
    if (h->segment != 0) {
        buf_add_slice(out, h->kept);
    }
    buf_add_slice(out, h->teams);
    buf_add_slice(out, h->bloom);
}

bool head_read(struct slice s, struct head *ret)
{
    uint64_t v[10] = {0};

    if (!row_numbers(&s, v, 4) || ((v[0] & HEAD_TEAMS) != 0 && !row_numbers(&s, v + 4, 2)) ||
        ((v[0] & HEAD_SEGMENT) != 0 && !row_numbers(&s, v + 6, 4)) || v[9] > s.n ||
        v[5] > s.n - v[9]) {
        return false;
    }
    *ret = (struct head){.n = v[0] & ~(HEAD_TEAMS | HEAD_SEGMENT),
                         .bytes = v[1],
                         .oldest_us = v[2],
                         .newest_us = v[3],
                         .rollup_from = v[4],
                         .has_teams = (v[0] & HEAD_TEAMS) != 0,
                         .segment = v[6],
                         .from = v[7],
                         .to = v[8],
                         .kept = slice_of(s.p, v[9]),
                         .teams = slice_of(s.p + v[9], v[5]),
                         .bloom = slice_of(s.p + v[9] + v[5], s.n - v[9] - v[5])};
    return true;
}

uint64_t head_next_position(const struct head *h, uint64_t position)
{
    for (; h->kept.n > 0 && position < h->to; position++) {
        uint64_t bit = position - h->from;
        if (bit / 8 >= h->kept.n) {
            return h->to;
        }
        if (((uint8_t)h->kept.p[bit / 8] >> bit % 8 & 1) != 0) {
            break;
        }
    }
    return position;
}

bool head_next_team(struct slice *teams, struct head_team *ret)
{
    uint64_t v[HEAD_TEAM_NUMBERS];
    struct slice one;

    if (row_next(teams, &one) != 1 || !row_numbers(&one, v, ARRAY_LEN(v))) {
        return false;
    }
    *ret = (struct head_team){one, v[0], v[1], v[2]};
    return true;
}

static void head_write_team(const struct head_team *t, struct buf *out)
{
    const uint64_t v[HEAD_TEAM_NUMBERS] = {t->bytes, t->oldest_us, t->content_us};

    buf_add_u32le(out, (uint32_t)(sizeof v + t->name.n));
    for (size_t i = 0; i < ARRAY_LEN(v); i++) {
        buf_add_u64le(out, v[i]);
    }
    buf_add_slice(out, t->name);
}

struct head_tally {
    struct head_team team;
    uint64_t outside; /* The bytes of its chunks, which are not in the block. */
};

static void head_count(struct strmap *teams, struct arena *a, const struct row *r, size_t bytes)
{
    struct slice name = r->team.n > 0 ? r->team : SLICE("");
    struct head_team *t = strmap_get(teams, name);

    if (t == NULL) {
        t = arena_zalloc(a, sizeof(struct head_tally));
        *t = (struct head_team){.name = name, .oldest_us = UINT64_MAX, .content_us = UINT64_MAX};
        (void)strmap_put(teams, name, t);
    }
    t->bytes += bytes;
    CONTAINER_OF(t, struct head_tally, team)->outside += sharing_added_bytes(r);
    t->oldest_us = r->seen_us < t->oldest_us ? r->seen_us : t->oldest_us;
    if (row_has_content(r) && r->seen_us < t->content_us) {
        t->content_us = r->seen_us;
    }
}

void head_make(struct slice rows, uint64_t bytes, struct buf *out)
{
    struct head h = {.bytes = bytes, .oldest_us = UINT64_MAX};
    const struct strmap_entry *e;
    struct slice rest = rows, one;
    struct strmap teams;
    struct bloom bloom;
    struct buf list;
    struct arena a;
    struct row r;

    arena_init(&a, NULL);
    strmap_init(&teams);
    buf_init(&list, HEAD_BYTES_MAX);
    bloom_begin(&bloom);
    while (row_next(&rest, &one) == 1 && row_read(one, &r) == 0) {
        h.n++;
        h.oldest_us = r.seen_us < h.oldest_us ? r.seen_us : h.oldest_us;
        h.newest_us = r.seen_us > h.newest_us ? r.seen_us : h.newest_us;
        bloom_add(&bloom, &r);
        if (!ROW_IS_PERMANENT(r.kind)) {
            head_count(&teams, &a, &r, one.n);
        }
    }
    for (size_t i = 0; rows.n > 0 && (e = strmap_next(&teams, &i)) != NULL;) {
        struct head_team *t = e->value;
        t->bytes =
            t->bytes * bytes / rows.n + 1 + CONTAINER_OF(t, struct head_tally, team)->outside;
        head_write_team(t, &list);
    }
    h.teams = buf_slice(&list);
    head_write(&h, out);
    bloom_end(&bloom, out);
    buf_deinit(&list);
    strmap_deinit(&teams);
    arena_deinit(&a);
}

bool head_may_match(const struct head *h, const struct query *q)
{
    return h->newest_us >= q->since_us && (q->until_us == 0 || h->oldest_us < q->until_us) &&
           (q->before_us == 0 || h->oldest_us <= q->before_us) && bloom_may_match(h->bloom, q);
}
