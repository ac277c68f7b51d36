#include "node/gov/lease/gauge.h"

#include "node/gov/lease/worker.h"

bool gov_gauge_read(struct gov_worker *w, const struct view_path *p, struct gov_gauge *ret)
{
    ret->percent = -1;
    for (size_t i = 0; i < p->n; i++) {
        const struct view_budget *b = p->budgets[i];
        struct slot *s = atomic_load_explicit(&view_budget_acct(b)->cur, memory_order_acquire);
        i128 left, limit;
        int percent;
        if (b->spec.mode != SPEC_MODE_HARD || s == NULL || !worker_slot_usable(w, s) ||
            !slot_left(s, &left)) {
            continue;
        }
        limit = atomic_load_explicit(&s->limit, memory_order_relaxed);
        limit += atomic_load_explicit(&s->reach, memory_order_relaxed);
        left = i128_min(i128_max(left, 0), limit);
        percent = limit > 0 ? (int)((limit - left) * 100 / limit) : 100;
        if (percent > ret->percent) {
            ret->percent = percent;
            ret->resets_at_ms = atomic_load_explicit(&s->resets_at_ms, memory_order_relaxed);
        }
    }
    return ret->percent >= 0;
}
