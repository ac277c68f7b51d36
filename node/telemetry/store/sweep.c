/* Teams share blocks, so their retention limits cannot be enforced by dropping ranges. A sweep
 * walks the headers from newest to oldest, adds up each team's bytes, and rewrites only the blocks
 * that exceed a limit. An interrupted sweep needs no recovery. */
#include "node/telemetry/store/store_i.h"

struct sweep_pass {
    struct store *store;
    struct retention *rules;
    uint64_t until_us;
    int rv;
    struct errmsg *err;
};

static bool sweep_is_old(const struct sweep_pass *p, uint64_t seen_us, uint64_t keep_ms)
{
    uint64_t now_ms = p->store->sweep.now_ms;

    return keep_ms > 0 && now_ms > keep_ms && seen_us / 1000 < now_ms - keep_ms;
}

static bool sweep_drops(const struct sweep_pass *p, const struct retention_rule *rule,
                        uint64_t seen_us)
{
    return sweep_is_old(p, seen_us, rule->keep_ms) ||
           (rule->bytes_max > 0 && rule->bytes >= rule->bytes_max);
}

static bool sweep_is_due(const struct sweep_pass *p, const struct head *h)
{
    struct head_team t;

    for (struct slice teams = h->teams; head_next_team(&teams, &t);) {
        const struct retention_rule *rule = retention_of(p->rules, t.name);
        if (rule != NULL && (sweep_drops(p, rule, t.oldest_us) ||
                             sweep_is_old(p, t.content_us, rule->content_ms))) {
            return true;
        }
    }
    return !h->has_teams;
}

/* Appends the rows that are retained to @out, and returns their count. */
static uint64_t sweep_rows(const struct sweep_pass *p, struct slice rows, struct buf *out)
{
    struct slice bytes;
    uint64_t n = 0;
    struct row r;

    while (row_next(&rows, &bytes) == 1 && row_read(bytes, &r) == 0) {
        const struct retention_rule *rule =
            ROW_IS_PERMANENT(r.kind) ? NULL : retention_of(p->rules, r.team);
        if (rule != NULL && sweep_drops(p, rule, r.seen_us)) {
            continue;
        }
        n++;
        if (rule != NULL && sweep_is_old(p, r.seen_us, rule->content_ms)) {
            r.input = r.output = SLICE("");
            row_add(out, &r);
        } else {
            /* Copy the bytes: a newer node's row may have fields that this version does not
             * know. */
            buf_add_u32le(out, (uint32_t)bytes.n);
            buf_add_slice(out, bytes);
        }
    }
    return n;
}

static void sweep_block(struct sweep_pass *p, uint64_t at, const struct head *h, uint64_t bytes)
{
    struct buf block, kept;
    struct head_team t;
    uint64_t n = h->n;

    buf_init(&block, STORE_PLAIN_BYTES);
    buf_init(&kept, STORE_PLAIN_BYTES);
    if (sweep_is_due(p, h) && shelf_block(p->store->shelf, at, &block, NULL) == 0) {
        n = sweep_rows(p, buf_slice(&block), &kept);
        p->rv = store_put(p->store, at, buf_slice(&kept), NULL, bytes, p->err);
    }
    buf_deinit(&block);
    buf_deinit(&kept);
    p->store->sweep.rollup.n_left += n;
    for (struct slice teams = h->teams; head_next_team(&teams, &t);) {
        struct retention_rule *rule = retention_of(p->rules, t.name);
        if (rule != NULL) {
            rule->bytes += t.bytes;
        }
    }
}

/* Rebuilds the current rollup if the sweep removed rows from its blocks. */
static void sweep_end_rollup(struct sweep_pass *p)
{
    struct sweep *w = &p->store->sweep;

    if (w->rollup.at > 0 && w->rollup.from >= p->store->first_at &&
        w->rollup.n != w->rollup.n_left) {
        p->rv = rollup_make(p->store, w->rollup.from, w->rollup.at, w->rollup.bytes, p->err);
    }
    w->rollup.at = 0;
}

static bool sweep_head(void *arg, uint64_t at, struct slice bytes)
{
    struct sweep_pass *p = arg;
    struct sweep *w = &p->store->sweep;
    struct head h;

    w->below = at;
    if (at < w->rollup.from) {
        sweep_end_rollup(p);
    }
    if (p->rv != 0 || !head_read(bytes, &h)) {
        return p->rv == 0;
    }
    if (h.rollup_from > 0) {
        *w = (struct sweep){w->now_ms, at, {at, h.rollup_from, h.bytes + bytes.n, h.n, 0}};
    } else {
        sweep_block(p, at, &h, h.bytes + bytes.n);
    }
    p->rv = p->rv != 0 ? p->rv : clock_mono_us(clock_system()) >= p->until_us;
    return p->rv == 0;
}

int sweep_begin(struct store *s, struct retention *rules, int64_t now_ms, struct errmsg *err)
{
    const struct sweep_pass p = {.store = s, .rules = rules};
    const struct strmap_entry *e;
    struct buf open;
    struct head h;
    bool due;

    s->sweep = (struct sweep){.now_ms = (uint64_t)now_ms, .below = UINT64_MAX};
    for (size_t i = 0; (e = strmap_next(&rules->teams, &i)) != NULL;) {
        ((struct retention_rule *)e->value)->bytes = 0;
    }
    buf_init(&open, HEAD_BYTES_MAX);
    head_make(buf_slice(&s->open), 0, NULL, NULL, &open);
    due = head_read(buf_slice(&open), &h) && sweep_is_due(&p, &h);
    buf_deinit(&open);
    return due ? store_seal(s, err) : 0;
}

int sweep_step(struct store *s, struct retention *rules, uint64_t until_us, struct errmsg *err)
{
    struct sweep_pass p = {s, rules, until_us, 0, err};
    int rv = shelf_heads(s->shelf, s->sweep.below, sweep_head, &p, err);

    if (rv == 0 && p.rv == 0) {
        sweep_end_rollup(&p);
    }
    return rv != 0 ? rv : p.rv;
}
