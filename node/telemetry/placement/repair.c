/* Fetches the copies that the last survey wants on this node, a few whole blocks at a time. */
#include "base/metrics.h"
#include "node/telemetry/placement/keeper_i.h"

#define REPAIR_CALL_BYTES 4096  /* What a call costs against the rate limit, beside its blocks. */
#define REPAIR_BURST_US   20000 /* Unused time that makes up for the timer's coarseness. */

static const struct repair_want *repair_current(const struct repair *r)
{
    const struct repair_want *v = (const struct repair_want *)(const void *)r->wanted.p;

    return r->next < r->wanted.n / sizeof *v ? &v[r->next] : NULL;
}

/* Returns whether the copy has grown. Blocks pass the retention rules as they arrive, because the
 * source may not have applied them yet. */
static bool repair_store(struct keeper *k, uint64_t segment, struct slice pieces)
{
    struct store *s = keeper_store(k);
    bool has_grown = false;
    struct piece p;

    while (s != NULL && k->cfg.has_room(k->cfg.arg, pieces.n) && piece_read(&pieces, &p) &&
           p.id == segment) {
        int n = segment_append(s, &p, k->cfg.rules(k->cfg.arg));
        if (n < 0) {
            return false;
        }
        metric_add(METRIC_records_repaired_total, SEGMENT_IS_DERIVED(segment) ? 0 : n);
        has_grown = true;
    }
    return has_grown;
}

static void repair_on_pieces(struct keeper_call *c)
{
    struct keeper *k = c->keeper;
    struct repair *r = &k->repair;
    const struct repair_want *want = repair_current(r);
    struct slice body = buf_slice(&c->body);
    uint64_t segment = 0;

    r->is_fetching = false;
    r->ready_us += (c->answer.n + REPAIR_CALL_BYTES) * 1000000 / k->cfg.repair_bytes;
    (void)row_numbers(&body, &segment, 1);
    if ((c->status != 0 || k->is_stopped || !repair_store(k, segment, buf_slice(&c->answer))) &&
        want != NULL && want->segment == segment) {
        r->next++; /* The next survey asks for it again. */
    }
    (void)repair_tick(k);
}

bool repair_tick(struct keeper *k)
{
    struct repair *r = &k->repair;
    struct store *s = keeper_store(k);
    uint64_t now_us = clock_mono_us(k->cfg.clock);
    const struct repair_want *want;

    if (s == NULL || k->is_stopped || k->cfg.rules(k->cfg.arg) == NULL) {
        return false;
    }
    while (!r->is_fetching && (want = repair_current(r)) != NULL && now_us >= r->ready_us) {
        const struct segment *g = segment_find(s, want->segment);
        struct keeper_call *c;
        if (g != NULL && g->end >= want->end) {
            r->next++;
            continue;
        }
        r->is_fetching = true;
        r->ready_us =
            now_us > r->ready_us + REPAIR_BURST_US ? now_us - REPAIR_BURST_US : r->ready_us;
        c = keeper_call_new(k, want->source, RECORDS_CALL_FETCH, repair_on_pieces, NULL);
        buf_add_u64le(&c->body, want->segment);
        buf_add_u64le(&c->body, g != NULL ? g->end : 0);
        keeper_send(c);
    }
    return repair_current(r) != NULL;
}
