#include "node/admin/alerts/on_budget.h"

#include <string.h>

#include "base/body/body.h"
#include "raft/state/ledger.h"

#define ON_BUDGET_VALUES_MAX 100 /* Of a budget with `each`, that a status looks at. */

bool on_budget_read(const struct resource *r, struct arena *arena, struct spec_alert *ret)
{
    struct spec s;

    if (!body_may_have(body_of_text(r->spec), "budget") ||
        spec_parse(KIND_ALERT, r->name, r->spec, arena, &s, NULL) != 0) {
        return false;
    }
    *ret = s.alert;
    return ret->budget.n > 0;
}

const char *on_budget_trouble(const struct fsm *f, const struct spec_alert *a, struct arena *arena)
{
    struct resource r;
    struct spec s;

    if (!fsm_get(f, KIND_BUDGET, a->budget, &r) ||
        spec_parse(KIND_BUDGET, r.name, r.spec, arena, &s, NULL) != 0) {
        return arena_printf(arena, "budget %.*s no longer exists", SLICE_FMT(a->budget));
    }
    for (unsigned i = 0; i < a->thresholds.n; i++) {
        if (memchr(s.budget.alerts.of, a->thresholds.of[i], s.budget.alerts.n) == NULL) {
            return arena_printf(arena, "budget %.*s no longer has %u in its alerts",
                                SLICE_FMT(a->budget), a->thresholds.of[i]);
        }
    }
    return NULL;
}

static bool on_budget_write_firing(const struct fsm *f, struct slice budget, struct arena *arena,
                                   const struct spec_alert *a, struct jsonw *w)
{
    struct account_view v;

    if (fsm_account_by_budget(f, budget, &v) != 0 ||
        !ledger_event_is_reached(&v, a->thresholds.of[0])) {
        return false;
    }
    jsonw_obj(w);
    jsonw_kraw(w, "group", jsonw_single(arena, "budget", budget));
    if (v.limit >= 1) {
        const long long percent = i128_to_i64_sat(v.posted * 100 / v.limit);
        jsonw_kstr(w, "value", arena_printf(arena, "%lld%%", percent));
    }
    jsonw_obj_end(w);
    return true;
}

static void on_budget_write(const struct fsm *f, const struct spec_alert *a, struct arena *arena,
                            struct jsonw *w)
{
    const char *trouble = on_budget_trouble(f, a, arena), *state = "ok";
    const struct slice prefix = slice_str(arena_join(arena, a->budget, SLICE("/")));
    size_t n = 0;
    bool fires;

    jsonw_kslice(w, "budget", a->budget);
    jsonw_karr(w, "firing");
    fires = on_budget_write_firing(f, a->budget, arena, a, w);
    for (struct resource r = {.name = prefix}; fsm_next(f, KIND_BUDGET, &r) &&
                                               slice_starts(r.name, prefix) &&
                                               n++ < ON_BUDGET_VALUES_MAX;) {
        fires = on_budget_write_firing(f, r.name, arena, a, w) || fires;
    }
    jsonw_arr_end(w);
    if (n > ON_BUDGET_VALUES_MAX) {
        state = "unknown";
        jsonw_kstr(w, "note", "Only 100 values were read. 'budget status' shows the most used.");
    }
    if (trouble != NULL) {
        jsonw_kstr(w, "error", trouble);
        state = "error";
    } else if (fires) {
        state = "firing";
    }
    jsonw_kstr(w, "state", state);
}

bool on_budget_write_status(const struct fsm *f, const struct resource *r, struct jsonw *w)
{
    struct spec_alert a;
    struct arena arena;

    arena_init(&arena, NULL);
    const bool is_on_budget = on_budget_read(r, &arena, &a);
    if (is_on_budget) {
        jsonw_obj(w);
        jsonw_kslice(w, "name", r->name);
        on_budget_write(f, &a, &arena, w);
        jsonw_obj_end(w);
    }
    arena_deinit(&arena);
    return is_on_budget;
}
