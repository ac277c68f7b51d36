#include "raft/state/conditions/fsm_allowance.h"

#include <stdio.h>

#include "base/levels.h"
#include "raft/state/child/child_tree.h"
#include "raft/state/conditions/fsm_condition.h"
#include "raft/state/fsm_i.h"

struct slice fsm_allowance_key(struct slice account, struct slice provider, struct slice model,
                               char out[CMD_CONDITION_KEY_BYTES_MAX])
{
    (void)snprintf(out, CMD_CONDITION_KEY_BYTES_MAX, "%.*s\n%.*s/%.*s", SLICE_FMT(account),
                   SLICE_FMT(provider), SLICE_FMT(model));
    return slice_str(out);
}

/* An account is named like its budget, or as an instance of it, such as "credit/ada". */
static struct slice allowance_budget(struct slice key)
{
    const struct slice account = slice_of(key.p, slice_find(key, '\n'));

    return slice_of(account.p, slice_find(account, '/'));
}

/* An amount that cannot be read is 0. */
static i128 allowance_amount(struct slice details)
{
    uint64_t amount;

    return scan_u64(details, INT64_MAX, &amount) == 0 ? amount : 0;
}

bool fsm_allowance_next(const struct fsm *f, struct raised_allowance *at)
{
    struct condition c = {.key = at->key.n > 0 ? at->key : SLICE("")};
    struct slice budget = allowance_budget(c.key);

    /* A record under another budget's name would make the next step start in the wrong place. */
    do {
        if (!fsm_condition_next_of_kind(f, KIND_BUDGET, &budget, &c)) {
            return false;
        }
    } while (!slice_eq(budget, allowance_budget(c.key)));
    *at = (struct raised_allowance){c.key, allowance_amount(c.details), c.since_ms};
    return true;
}

struct cmd fsm_allowance_raise_cmd(struct slice key, i128 amount, char text[AMOUNT_TEXT_BYTES])
{
    return (struct cmd){
        .type = CMD_CONDITION,
        .condition = {.kind = KIND_BUDGET,
                      .name = allowance_budget(key),
                      .key = key,
                      .active = true,
                      .details = slice_str(amount_text(i128_to_i64_sat(amount), 0, text))}};
}

static void allowance_make_room(struct fsm *f)
{
    struct raised_allowance oldest = {.key = SLICE(""), .since_ms = INT64_MAX};
    size_t n = 0;

    if (f->tables[FSM_T_CONDITION].n < RAISED_ALLOWANCES_MAX) {
        return;
    }
    for (struct raised_allowance r = {0}; fsm_allowance_next(f, &r); n++) {
        if (r.since_ms < oldest.since_ms) {
            oldest = r;
        }
    }
    if (n >= RAISED_ALLOWANCES_MAX) {
        fsm_condition_remove(f, KIND_BUDGET, allowance_budget(oldest.key), oldest.key);
    }
}

void fsm_allowance_apply(struct fsm *f, const struct cmd_condition *c)
{
    struct condition was;
    struct child child;

    if (!c->active || c->name.n > NAME_BYTES_MAX || allowance_amount(c->details) == 0 ||
        slice_find(c->name, 0) < c->name.n || !slice_eq(c->name, allowance_budget(c->key)) ||
        !(child_tree_find(fsm_children(f), c->name, &child) ||
          fsm_get(f, KIND_BUDGET, c->name, NULL))) {
        return;
    }
    if (!fsm_condition(f, KIND_BUDGET, c->name, c->key, &was)) {
        allowance_make_room(f);
    } else if (allowance_amount(c->details) <= allowance_amount(was.details)) {
        return;
    }
    fsm_condition_put(f, c);
}

void fsm_allowance_sweep(struct fsm *f)
{
    if (f->s.level < ALLOWANCE_RISE_LEVEL) {
        return;
    }
    for (struct raised_allowance r = {0}; fsm_allowance_next(f, &r);) {
        if (f->s.now_ms - r.since_ms >= MARGIN_LIFETIME_MS) {
            r.key = arena_slice(&f->arena, r.key); /* It must outlive its record. */
            fsm_condition_remove(f, KIND_BUDGET, allowance_budget(r.key), r.key);
        }
    }
}
