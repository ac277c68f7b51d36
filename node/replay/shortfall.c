/* Continues each changed budget from the period's end to its window's end, with the forecast. */
#include <string.h>

#include "node/replay/replay_i.h"
#include "raft/state/ledger.h"

/* Returns when the account runs out: INT64_MAX if it lasts, and 0 with too few @days. */
static int64_t shortfall_at_ms(struct replay_side *s, const struct view_rule *rule,
                               struct forecast_days days)
{
    const struct replay_account *a = replay_account(s, rule); /* This moves it to the present. */
    const struct forecast_input in = {.scale = 1,
                                      .now_ms = (int64_t)(s->now_us / 1000),
                                      .end_ms =
                                          a->buckets == NULL && a->to_ms < INT64_MAX ? a->to_ms : 0,
                                      .rolling_ms = rule->of->spec.window.rolling_ms,
                                      .spent = a->spent,
                                      .left = i128_max(1, rule->of->spec.limit - a->spent)};
    const struct forecast f = forecast_from_days(&in, days);

    if (f.runs_out_ms > 0 && (in.end_ms > 0 || f.runs_out_ms < in.now_ms + REPLAY_HORIZON_MS)) {
        return f.runs_out_ms;
    }
    return f.trend_ph < 0 ? 0 : INT64_MAX;
}

/* @was is the account of the same @name under the present configuration, or NULL. */
static void shortfall_judge(struct replay *r, struct slice name, const struct replay_account *was,
                            const struct replay_account *is)
{
    const struct view_budget *b = is->rule.of;
    struct replay_shortfall *found = strmap_get(&r->tally.shortfalls, b->name);
    struct forecast_days days[2] = {was != NULL ? was->days : is->days, is->days};
    int64_t at_ms, was_ms = 0;
    struct ledger_account ledger;
    struct account_view view;

    /* While the budget counts the same traffic, the ledger's days give the date of its status. */
    if (was != NULL && r->cfg.is_until_now && !replay_is_shared(r, &was->rule) &&
        memcmp(days[0].spent, days[1].spent, sizeof days[0].spent) == 0 &&
        fsm_account_by_budget(r->cfg.present, name, &view) == 0 &&
        ledger_account(r->cfg.present, view.acct, &ledger) && ledger.days.n >= days[0].n) {
        days[0] = days[1] = ledger.days;
    }
    at_ms = shortfall_at_ms(&r->sides[1], &is->rule, days[1]);
    if (was != NULL &&
        (was->rule.of->spec.mode == SPEC_MODE_HARD || b->spec.mode != SPEC_MODE_HARD)) {
        was_ms = shortfall_at_ms(&r->sides[0], &was->rule, days[0]);
    }
    if (at_ms == 0) { /* A day needs no forecast if the replay has seen one end. */
        r->tally.notes[REPLAY_NOTE_no_forecast] |=
            is->from_ms < (int64_t)(r->cfg.since_us / 1000) || b->spec.window.every != WINDOW_DAY;
    } else if (at_ms < (was_ms > 0 ? was_ms : INT64_MAX)) {
        if (found == NULL) {
            found = arena_dup(&r->arena, &(struct replay_shortfall){at_ms, 0, b->spec.mode},
                              sizeof *found);
            (void)strmap_put(&r->tally.shortfalls, b->name, found);
        }
        found->at_ms = MIN(found->at_ms, at_ms);
        found->accounts++;
    }
}

void replay_find_shortfalls(struct replay *r)
{
    const struct strmap_entry *e;
    struct strmap present;

    strmap_init(&present);
    for (struct replay_side *s = r->sides; s < r->sides + 2; s++) {
        replay_advance(s, MAX(s->now_us, r->cfg.until_us - 1));
        for (size_t at = 0; (e = strmap_next(&s->accounts, &at)) != NULL;) {
            struct replay_account *a = e->value;
            const struct spec_window *w = &a->rule.of->spec.window;
            const struct slice written =
                a->rule.of->spec.of.n > 0 ? a->rule.of->spec.of : a->rule.of->name;
            struct slice name;

            /* Whole days say nothing about a shorter window, and the replay has covered those. */
            if (a->rule.owner != KIND_BUDGET || w->every == WINDOW_HOUR ||
                (w->every == WINDOW_ROLLING && w->rolling_ms < FORECAST_DAY_MS) ||
                strmap_get(&r->tightened[KIND_BUDGET], written) == NULL) {
                continue;
            }
            name = replay_account_name(a, &r->batch_arena);
            if (s == r->sides) {
                (void)strmap_put(&present, name, a);
            } else {
                shortfall_judge(r, name, strmap_get(&present, name), a);
            }
        }
    }
    strmap_deinit(&present);
}
