/* One decision about a pool. What is not in use, whoever holds it, goes out in this order:
 *
 *   whole requests that wait -> floors -> room to grow -> whoever holds it now -> spare
 *
 * A node that holds more than it gets this way is given a cap. Fair parts only order the claims, so
 * they never keep a permit idle while a request is refused.
 *
 * Say that node A holds all 100 permits and uses 30, and a request for 20 waits on node B. Of the
 * 70 that are not in use, B's request gets 20 first. A is given a cap of at most 80, and B is
 * granted its permits as A returns them. */
#include "raft/policy/permit_split.h"

#include "base/money.h"

#define SPLIT_SPARE_MS 60000 /* Spare permits of windows up to that are lent without need. */
#define SPLIT_STILL    8     /* A difference of less than an eighth moves nothing. */

struct split {
    struct permit_demand **all;
    struct permit_demand *line[PERMIT_NODES_MAX]; /* Those that are short, the next one first. */
    size_t n, n_line;
    int64_t left; /* Not in use, and not given out yet. Debts can make it negative. */
};

static bool split_is_before(const struct permit_demand *a, const struct permit_demand *b)
{
    const bool a_runs = a->used >= a->size, b_runs = b->used >= b->size;

    return a_runs != b_runs ? b_runs : a->since_ms < b->since_ms;
}

static void split_line_up(struct split *s)
{
    for (size_t i = 0; i < s->n; i++) {
        size_t at = s->n_line;
        if (s->all[i]->need == 0 && s->all[i]->pressure < PERMIT_REFUSING) {
            continue;
        }
        for (s->n_line++; at > 0 && split_is_before(s->all[i], s->line[at - 1]); at--) {
            s->line[at] = s->line[at - 1];
        }
        s->line[at] = s->all[i];
    }
}

/* One request for each node in the line as far as that goes, then the floors, and the rest by what
 * they want, so that a request is admitted as often on a busy node as on a quiet one. Returns what
 * nobody wants. */
static int64_t split_fair(struct split *s, int64_t left, int64_t floor)
{
    i128 more = 0;

    for (size_t i = 0; i < s->n_line; i++) {
        s->line[i]->fair = s->line[i]->size <= left ? s->line[i]->size : 0;
        left -= s->line[i]->fair;
    }
    for (size_t i = 0; i < s->n; i++) {
        struct permit_demand *d = s->all[i];
        const int64_t up = MIN(MAX(MIN(d->want, floor) - d->fair, 0), left);
        d->fair += up;
        left -= up;
        more += MAX(d->want - d->fair, 0);
    }
    for (size_t i = 0; i < s->n && more > 0; i++) {
        const int64_t want = MAX(s->all[i]->want - s->all[i]->fair, 0);
        const int64_t gets = more <= left ? want : (int64_t)((i128)want * left / more);
        s->all[i]->fair += gets;
        left -= gets;
        more -= want;
    }
    return left;
}

static void split_raise(struct split *s, struct permit_demand *d, int64_t to)
{
    const int64_t more = MAX(MIN(to - d->target, s->left), 0);

    d->target += more;
    s->left -= more;
}

/* --- requests that wait --- */

static void split_serve(struct split *s, struct permit_demand *d, int64_t most)
{
    const int64_t room = MIN(most, d->target + s->left) - d->used;

    split_raise(s, d, d->used + (room >= d->need ? d->need : room - room % d->size));
    d->served = d->target;
}

/* Whether others should hand their permits over to @d as they become free. */
static bool split_is_owed(const struct permit_demand *d)
{
    const int64_t lacks = d->fair - (d->pressure == PERMIT_QUEUEING ? d->served : d->target);

    return lacks >= d->size && lacks > d->fair / SPLIT_STILL;
}

static void split_serve_all(struct split *s)
{
    for (size_t i = 0; i < s->n_line; i++) { /* A grant that is on its way is not taken back. */
        split_serve(s, s->line[i], s->line[i]->has);
    }
    for (size_t i = 0; i < s->n_line; i++) {
        struct permit_demand *d = s->line[i];
        split_serve(s, d, d->fair);
        if (d->pressure == PERMIT_QUEUEING && d->need > 0 && d->served == d->used &&
            d->used + d->size <= d->fair) {
            split_raise(s, d, d->fair); /* Or small requests would pass a large one for ever. */
        }
    }
    for (size_t i = 0; i < s->n_line; i++) {
        if (s->line[i]->target == s->line[i]->served) {
            split_serve(s, s->line[i], PERMIT_MAX);
        }
    }
    for (size_t i = 0; i < s->n_line; i++) {
        s->line[i]->due = s->line[i]->target + MAX(s->left, 0);
    }
}

/* --- the rest --- */

/* Less than one request's worth is of no use. */
static void split_grow(struct split *s, struct permit_demand *d, int64_t to)
{
    if (MIN(to, d->target + s->left) - d->used >= d->size) {
        split_raise(s, d, to);
    }
}

/* Half of the @spare permits go to the nodes that use the pool. */
static void split_rest(struct split *s, int64_t floor, int64_t spare)
{
    int64_t wanting = 0;

    for (size_t i = 0; i < s->n; i++) {
        split_grow(s, s->all[i], MIN(s->all[i]->fair, floor));
        wanting += s->all[i]->want > 0;
    }
    /* Wants are never still, so without a margin permits would go to and fro without end. */
    for (size_t i = 0; i < s->n; i++) {
        struct permit_demand *d = s->all[i];
        split_raise(s, d, MIN(d->has, d->fair + d->fair / SPLIT_STILL));
    }
    for (size_t i = 0; i < s->n; i++) {
        split_grow(s, s->all[i], s->all[i]->fair);
    }
    for (size_t i = 0; i < s->n; i++) {
        split_raise(s, s->all[i], s->all[i]->has);
    }
    for (size_t i = 0; i < s->n; i++) {
        if (s->all[i]->want > 0) {
            split_grow(s, s->all[i], s->all[i]->fair + spare / (wanting + 1));
        }
    }
}

/* --- the result --- */

static void split_cap(struct split *s)
{
    bool is_owed = false, is_contested = false;

    for (size_t i = 0; i < s->n_line; i++) {
        is_owed = is_owed || split_is_owed(s->line[i]);
    }
    for (size_t i = 0; i < s->n; i++) {
        struct permit_demand *d = s->all[i];
        d->cap = d->target < d->has ? d->target : -1;
        if ((is_owed || s->left < 0) && d->served == d->used && d->target > d->fair) {
            d->cap = d->fair;
            is_contested = is_contested || d->pressure >= PERMIT_REFUSING;
        }
    }
    /* A busy node reuses a permit at once, so others get one only by waiting for it. */
    for (size_t i = 0; i < s->n_line && is_contested; i++) {
        if (split_is_owed(s->line[i])) {
            s->line[i]->due = MAX(s->line[i]->due, s->line[i]->fair);
        }
    }
}

static void split_grant(struct split *s, int64_t avail)
{
    for (size_t i = 0; i < s->n; i++) {
        struct permit_demand *d = s->all[i];
        d->grant = MAX(MIN(d->served - d->has, avail), 0);
        avail -= d->grant;
    }
    for (size_t i = 0; i < s->n; i++) {
        struct permit_demand *d = s->all[i];
        const int64_t more = MAX(MIN(d->target - d->has - d->grant, avail), 0);
        d->grant += more;
        avail -= more;
        /* A part of a request, or a little more than enough, is not worth a log entry. */
        if (d->has >= d->used && (d->has + d->grant < d->used + d->size ||
                                  (d->has >= d->want && d->grant < d->has / SPLIT_STILL))) {
            d->grant = 0;
        }
    }
}

void permit_split(struct permit_demand **all, size_t n, const struct permit_supply *supply)
{
    struct split s;
    int64_t spare;

    s.all = all;
    s.n = n;
    s.n_line = 0;
    s.left = supply->usable;
    for (size_t i = 0; i < n; i++) {
        struct permit_demand *d = all[i];
        /* A node that uses the pool should have its floor, in case the leader goes. */
        d->want = d->want > 0 ? MAX(d->want, supply->floor) : 0;
        d->fair = 0;
        d->served = d->target = d->due = d->used;
        s.left -= d->used;
    }
    split_line_up(&s);
    spare = split_fair(&s, MAX(supply->usable, 0), supply->floor);
    split_serve_all(&s);
    split_rest(&s, supply->floor, supply->window_ms <= SPLIT_SPARE_MS ? spare : 0);
    split_cap(&s);
    split_grant(&s, supply->avail);
}
