/* Takes shares away from silent nodes and from incarnations that have ended, once their last use
 * has left the window. The work depends on the number of holders and of shares that are due, and
 * not on the number of pools.
 *
 * A silent node can admit requests until its share lapses (PERMIT_TTL_MS), and the last of them
 * counts for a whole window. So the leader waits for both, and for PERMIT_SLACK_MS. It adds the
 * drift of two clocks, and a millisecond for rounding. For an incarnation that has ended,
 * PERMIT_REGISTER_MS replaces the lapse and the slack. With a limit per minute, that is 60 + 5 +
 * 12 seconds and 31 ms. */
#include "base/mem.h"
#include "raft/policy/permit_policy_i.h"

#define PERMIT_ENDS_MAX 1024 /* In one command. */

struct permit_heard { /* The last contact with a node. */
    uint32_t inc;
    uint64_t ms;
};
struct permit_ended {  /* An incarnation that has ended, and still holds shares. */
    uint64_t since_ms; /* When this leader first saw that. */
    uint64_t round;    /* The last walk that found it. */
};

bool permit_hear(struct permit_policy *p, struct slice node, uint32_t inc, uint64_t now_ms)
{
    const struct member *m = fsm_member(p->f, node);
    struct permit_heard *h = strmap_get(&p->heard, node);

    if (m == NULL || m->inc != inc || inc == 0) {
        return false;
    }
    if (h == NULL) {
        h = mem_zalloc(sizeof *h);
        (void)strmap_put(&p->heard, node, h);
    }
    h->inc = inc;
    h->ms = now_ms;
    return true;
}

uint64_t permit_silent_ms(const struct permit_policy *p, struct slice node, uint32_t inc,
                          uint64_t now_ms)
{
    const struct permit_heard *h = strmap_get(&p->heard, node);

    return h != NULL && h->inc == inc ? now_ms - h->ms : UINT64_MAX;
}

static uint64_t permit_wait_ms(enum meter meter, bool is_current)
{
    uint64_t ms = (uint64_t)permit_window_ms(meter) +
                  (is_current ? PERMIT_TTL_MS + PERMIT_SLACK_MS : PERMIT_REGISTER_MS);

    return ms + ms * 2 * PERMIT_DRIFT_PPM / 1000000 + 1;
}

static uint64_t permit_ended_ms(struct permit_policy *p, const struct permit_share *s,
                                uint64_t now_ms)
{
    const uint32_t holder[] = {s->node, s->inc};
    const struct slice key = slice_of((const char *)holder, sizeof holder);
    struct permit_ended *e = strmap_get(&p->ended, key);

    if (e == NULL) {
        e = mem_zalloc(sizeof *e);
        e->since_ms = now_ms;
        (void)strmap_put(&p->ended, key, e);
    }
    e->round = p->round;
    return now_ms - e->since_ms;
}

/* Whether @s is to be cut or closed. The same holds for all shares of its group. */
static bool permit_is_due(struct permit_policy *p, const struct permit_share *s, uint64_t now_ms)
{
    const enum meter meter = permit_pool_get(p->f, s->pool)->meter;
    bool is_current;
    const struct slice node = permit_share_owner(p->f, s, &is_current);
    uint64_t silent_ms;

    if (!is_current) {
        return permit_ended_ms(p, s, now_ms) > permit_wait_ms(meter, false);
    }
    silent_ms = permit_silent_ms(p, node, s->inc, now_ms);
    if (silent_ms == UINT64_MAX) {
        silent_ms = now_ms - p->began_ms;
    }
    /* Its requests may still run, so slots are cut only when the node is given up for lost. */
    return permit_size(s) > s->floor && silent_ms > permit_wait_ms(meter, true) &&
           (meter != METER_CONCURRENCY || fsm_member(p->f, node)->fenced);
}

bool permit_awaits_cut(struct permit_policy *p, struct slice node, uint64_t now_ms)
{
    const struct member *m = fsm_member(p->f, node);
    const struct permit_share *s;
    struct permit_cursor at;
    bool is_current;

    if (m == NULL || permit_silent_ms(p, node, m->inc, now_ms) <= PERMIT_TTL_MS + PERMIT_SLACK_MS) {
        return false;
    }
    at = permit_cursor_at(p->f, node, m->inc);
    while ((s = permit_cursor_next(p->f, &at)) != NULL &&
           slice_eq(permit_share_owner(p->f, s, &is_current), node) && is_current) {
        if (permit_is_due(p, s, now_ms)) {
            return true;
        }
        permit_cursor_skip_group(&at);
    }
    return false;
}

static void permit_forget_holders(struct permit_policy *p)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&p->heard, &i)) != NULL;) {
        if (fsm_member(p->f, slice_of(e->key, e->key_n)) == NULL) {
            mem_free(strmap_remove(&p->heard, slice_of(e->key, e->key_n)));
        }
    }
    for (size_t i = 0; (e = strmap_next(&p->ended, &i)) != NULL;) {
        if (((const struct permit_ended *)e->value)->round != p->round) {
            mem_free(strmap_remove(&p->ended, slice_of(e->key, e->key_n)));
        }
    }
}

/* Groups that do not fit into the command are still visited, so that their clocks start. */
void permit_expire(struct permit_policy *p, uint64_t now_ms)
{
    struct permit_batch b = permit_batch_new();
    struct permit_cursor at = {.n = 0};
    const struct permit_share *s;
    size_t n = 0;

    p->round++;
    p->has_more_ends = false;
    while ((s = permit_cursor_next(p->f, &at)) != NULL) {
        const bool is_due = permit_is_due(p, s, now_ms);
        struct permit_op op = {.pool = s->pool, .inc = s->inc, .ver = s->ver};
        bool is_current;
        if (!is_due || n == PERMIT_ENDS_MAX) {
            p->has_more_ends = p->has_more_ends || is_due;
            permit_cursor_skip_group(&at);
            continue;
        }
        op.node = permit_share_owner(p->f, s, &is_current);
        op.what = is_current ? PERMIT_CUT : PERMIT_CLOSE;
        permit_add(p, &b, &op);
        n++;
    }
    permit_batch_end(p, &b, now_ms);
    permit_forget_holders(p);
}

void permit_expiry_deinit(struct permit_policy *p)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&p->heard, &i)) != NULL;) {
        mem_free(e->value);
    }
    for (size_t i = 0; (e = strmap_next(&p->ended, &i)) != NULL;) {
        mem_free(e->value);
    }
    strmap_deinit(&p->heard);
    strmap_deinit(&p->ended);
}
