#include "raft/state/each/fsm_each_read.h"

#include "raft/state/each/ledger_merge.h"
#include "raft/state/ledger.h"
#include "raft/state/levels/fsm_compatibility.h"
#include "raft/state/people/people.h"

static bool each_read_parent(const struct fsm *f, struct slice child, struct arena *a,
                             struct spec *ret)
{
    struct resource r;

    return spec_is_child(child) &&
           fsm_get(f, KIND_BUDGET, slice_of(child.p, slice_find(child, '/')), &r) &&
           spec_parse(KIND_BUDGET, r.name, r.spec, a, ret, NULL) == 0 && ret->budget.each.n > 0 &&
           !ret->budget.prepaid;
}

/* An idle account follows its parent's limit and window only when it is opened, so this opens it in
 * a copy of the state. */
int fsm_each_read_at(const struct fsm *f, struct slice child, int64_t at_ms,
                     struct account_view *ret)
{
    struct fsm *copy = fsm_clone(f);
    int rv = Q_ENOTFOUND;
    struct ledger_account a;
    struct spec parent;
    int64_t end_ms;
    uint32_t wid;

    copy->s.now_ms = at_ms > f->s.now_ms ? at_ms : f->s.now_ms;
    if (child.n <= NAME_BYTES_MAX && each_read_parent(f, child, &copy->arena, &parent)) {
        const size_t slash = slice_find(child, '/');

        ledger_merge_on_demand(copy, slice_of(child.p, slash),
                               slice_of(child.p + slash + 1, child.n - slash - 1), SLICE(""));
        if (match_is_each_team(parent.budget.each)) { /* Only the child has its exception. */
            fsm_each_refresh(copy, KIND_BUDGET, child);
            (void)fsm_spec_of(copy, KIND_BUDGET, child, &parent);
        }
        ledger_budget_set(copy, child, &parent.budget);
        rv = fsm_account_by_budget(copy, child, ret);
        ret->budget = child;
    }
    if (rv == 0 && at_ms < f->s.now_ms && ledger_account(copy, ret->acct, &a) &&
        ledger_window_at(copy, &a, at_ms, &wid, &end_ms) && end_ms != INT64_MAX) {
        ret->ends_at_ms = end_ms;
    }
    fsm_free(copy);
    return rv;
}

int fsm_each_read_account(const struct fsm *f, struct slice child, struct account_view *ret)
{
    return fsm_each_read_at(f, child, f->s.now_ms, ret);
}

struct slice fsm_each_read_name(const struct fsm *f, struct slice name, struct arena *a)
{
    const struct people people = people_of(f);
    const size_t slash = slice_find(name, '/');
    char room[NAME_BYTES_MAX];
    struct slice user, current, own, unmerged;
    struct spec parent;

    if (!each_read_parent(f, name, a, &parent) || !slice_eq(parent.budget.each, SLICE("user")) ||
        !fsm_is_corrected(f, CORRECTION_ONE_USER)) {
        return name;
    }
    user = slice_of(name.p + slash + 1, name.n - slash - 1);
    current = people_current_name(&people, user, room);
    own = slice_eq(current, user) ? name : fsm_each_name(a, slice_of(name.p, slash), current);
    unmerged = ledger_budget_account(f, own) == 0
                   ? ledger_merge_pending(f, slice_of(name.p, slash), current, user, a)
                   : SLICE("");
    return unmerged.n > 0 ? unmerged : own;
}
