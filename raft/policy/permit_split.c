#include "raft/policy/permit_split.h"

#include "base/money.h"

#define PERMIT_SPARE_MS 60000 /* Spare permits of windows up to that are lent without need. */
#define PERMIT_STILL    8     /* A part that differs by less than an eighth stays where it is. */

/* Each its floor as far as it wants it; what is left by what they want beyond that, so that a
 * request is admitted as often on a busy node as on a quiet one. */
static void permit_fill(struct permit_demand **all, size_t n, int64_t limit, int64_t floor)
{
    int64_t part = n == 0 || floor <= limit / (int64_t)n ? floor : limit / (int64_t)n;
    i128 more = 0;

    for (size_t i = 0; i < n; i++) {
        all[i]->target = all[i]->want < part ? all[i]->want : part;
        limit -= all[i]->target;
        more += all[i]->want - all[i]->target;
    }
    for (size_t i = 0; i < n && more > 0; i++) {
        int64_t want = all[i]->want - all[i]->target;
        int64_t gets = more <= limit ? want : (int64_t)((i128)want * limit / more);
        all[i]->target += gets;
        limit -= gets;
        more -= want;
    }
}

/* Wants are never still: who holds a little more than its part keeps it, and those who lack get so
 * much less. Else shares would go to and fro without end. */
static void permit_settle_down(struct permit_demand **all, size_t n)
{
    i128 lacks = 0, kept = 0;

    for (size_t i = 0; i < n; i++) {
        int64_t has = permit_size(all[i]->share), target = all[i]->target;
        if (has > target && has - target <= target / PERMIT_STILL) {
            kept += has - target;
            all[i]->target = has;
        } else if (has < target) {
            lacks += target - has;
        }
    }
    for (size_t i = 0; i < n && kept > 0 && lacks > 0; i++) {
        int64_t lack = all[i]->target - permit_size(all[i]->share);
        if (lack > 0) {
            i128 less = kept < lacks ? lack * kept / lacks : lack;
            all[i]->target -= (int64_t)less;
            kept -= less;
            lacks -= lack;
        }
    }
}

/* What nobody wants now, where it is soon free again: half of it goes to those who want some. */
static void permit_lend_spare(const struct permit_pool *pool, struct permit_demand **all, size_t n,
                              int64_t left)
{
    size_t wanting = 0;

    for (size_t i = 0; i < n; i++) {
        wanting += all[i]->want > 0;
    }
    if (wanting == 0 || permit_window_ms(pool->meter) > PERMIT_SPARE_MS) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        if (all[i]->want > 0) {
            all[i]->target += left / (int64_t)(wanting + 1);
        }
    }
}

void permit_split(const struct permit_pool *pool, struct permit_demand **all, size_t n,
                  int64_t usable, int64_t floor)
{
    int64_t wanted = 0;
    bool short_of = false;

    permit_fill(all, n, usable > 0 ? usable : 0, floor);
    for (size_t i = 0; i < n; i++) {
        wanted += all[i]->target;
        short_of = short_of || all[i]->target < all[i]->want;
    }
    if (short_of) {
        permit_settle_down(all, n);
    }
    permit_lend_spare(pool, all, n, usable - wanted);
}
