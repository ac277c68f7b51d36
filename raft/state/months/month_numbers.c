#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/mem.h"
#include "raft/state/months/month.h"

#define MONTH_MS_MAX 253402300799999ll

uint32_t month_of_ms(int64_t local_ms)
{
    const int64_t ms = local_ms < MONTH_MS_MAX ? local_ms : MONTH_MS_MAX;
    struct civil c;

    civil_from_ms(ms > 0 ? ms : 0, &c);
    return (uint32_t)(c.year * 12 + c.month - 1);
}

int64_t month_start_ms(uint32_t month)
{
    return civil_to_ms(
        &(struct civil){.year = (int)(month / 12), .month = (int)(month % 12) + 1, .day = 1});
}

bool month_parse(struct slice text, uint32_t *ret)
{
    uint64_t year, month;

    if (text.n != sizeof "2026-11" - 1 || text.p[4] != '-' ||
        scan_u64(slice_of(text.p, 4), 9998, &year) != 0 ||
        scan_u64(slice_of(text.p + 5, 2), 12, &month) != 0 || year < 1971 || month == 0) {
        return false;
    }
    *ret = (uint32_t)(year * 12 + month - 1);
    return true;
}

const char *month_text(uint32_t month, char out[MONTH_TEXT_BYTES])
{
    (void)snprintf(out, MONTH_TEXT_BYTES, "%04u-%02u", month / 12, month % 12 + 1);
    return out;
}

uint32_t month_of_usage(uint32_t hour, const struct usage_dims *d)
{
    uint32_t day = hour / 24;
    struct slice zone;

    (void)usage_dims_day_read(d->at[USAGE_DAY], &day, &zone);
    return month_of_ms(day * 86400000ll);
}

static i128 month_remainder(i128 pusd)
{
    return (pusd % PUSD_PER_CENT + PUSD_PER_CENT) % PUSD_PER_CENT;
}

i128 month_round(i128 pusd)
{
    const i128 half = pusd < 0 ? -PUSD_PER_CENT / 2 : PUSD_PER_CENT / 2;

    return (pusd + half) / PUSD_PER_CENT * PUSD_PER_CENT;
}

struct month_share {
    int64_t remainder;
    size_t at;
};

static int month_share_cmp(const void *a, const void *b)
{
    const struct month_share *x = a, *y = b;

    if (x->remainder != y->remainder) {
        return x->remainder > y->remainder ? -1 : 1;
    }
    return (x->at > y->at) - (x->at < y->at);
}

void month_apportion(const i128 *exact, size_t n, i128 total, i128 *ret)
{
    struct month_share *order = mem_zalloc((n + 1) * sizeof *order);

    for (size_t i = 0; i < n; i++) {
        order[i] = (struct month_share){(int64_t)month_remainder(exact[i]), i};
        ret[i] = exact[i] - order[i].remainder;
        total -= ret[i];
    }
    qsort(order, n, sizeof *order, month_share_cmp);
    for (size_t i = 0; i < n && total > 0; i++) {
        ret[order[i].at] += PUSD_PER_CENT;
        total -= PUSD_PER_CENT;
    }
    if (n > 0) { /* Something is left only if @total is a full cent away. */
        ret[order[n - 1].at] += total;
    }
    mem_free(order);
}
