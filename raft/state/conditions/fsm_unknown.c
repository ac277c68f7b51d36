#include "raft/state/conditions/fsm_unknown.h"

#include "raft/state/ledger.h"

void fsm_unknown_apply(struct fsm *f, const struct cmd_condition *c)
{
    const struct slice item = SLICE("item ");
    size_t n = 0;

    if (f->s.level < UNKNOWN_USAGE_LEVEL || !fsm_get(f, KIND_PROVIDER, c->name, NULL)) {
        return;
    }
    for (struct condition at = {0}; fsm_condition_next(f, KIND_MODEL, c->name, &at);) {
        if (f->s.now_ms - at.since_ms < UNKNOWN_LIFETIME_MS) {
            n += slice_starts(at.key, item) == slice_starts(c->key, item);
        } else {
            at.key = arena_slice(&f->arena, at.key); /* It must outlive its record. */
            fsm_condition_remove(f, KIND_MODEL, c->name, at.key);
        }
    }
    if (fsm_condition(f, KIND_MODEL, c->name, c->key, NULL)) {
        fsm_condition_put(f, c);
    } else if (n < UNKNOWN_NAMES_MAX) {
        fsm_condition_put(f, c);
        ledger_event_condition(f, EVENT_PRICE_UNKNOWN, c->name, c->details);
    }
}
