#include "raft/state/quotas/fsm_memory.h"

#include "raft/state/child/child_tree.h"
#include "raft/state/credit/credit.h"
#include "raft/state/fsm_i.h"
#include "raft/state/ledger.h"

/* --- budgets --- */

/* Returns how many servers there are, and their budgets in ascending order. */
static size_t memory_of_servers(const struct fsm *f, uint64_t ret[MEMBERS_MAX])
{
    const struct member *m = NULL;
    size_t n = 0;

    while (n < MEMBERS_MAX && (m = fsm_member_next(f, m)) != NULL) {
        const uint64_t bytes = m->memory_bytes > 0 ? m->memory_bytes : UINT64_MAX;
        size_t at = n++;
        for (; at > 0 && ret[at - 1] > bytes; at--) {
            ret[at] = ret[at - 1];
        }
        ret[at] = bytes;
    }
    return n;
}

uint64_t fsm_memory_smallest(const struct fsm *f)
{
    uint64_t budgets[MEMBERS_MAX];

    return memory_of_servers(f, budgets) > 0 ? budgets[0] : UINT64_MAX;
}

uint64_t fsm_memory_of_majority(const struct fsm *f)
{
    uint64_t budgets[MEMBERS_MAX];
    const size_t n = memory_of_servers(f, budgets);

    return n > 0 ? budgets[(n - 1) / 2] : UINT64_MAX;
}

/* --- accounts --- */

static uint64_t memory_values_of(const struct fsm *f, enum kind kind, struct slice team)
{
    struct each_tally t = {.kind = kind, .parent = SLICE("")};
    uint64_t n = 0;

    while (fsm_each_team_next(f, team, &t)) {
        n += t.n;
    }
    return n;
}

uint64_t fsm_memory_accounts(const struct fsm *f)
{
    return f->tables[FSM_T_ACCOUNT].n + memory_values_of(f, KIND_LIMIT, SLICE(""));
}

uint64_t fsm_memory_accounts_of(const struct fsm *f, struct slice team, struct slice root)
{
    const struct slice owner = fsm_each_team_of(f, team);

    return memory_values_of(f, KIND_BUDGET, owner) + memory_values_of(f, KIND_LIMIT, owner) +
           child_tree_count(fsm_children(f), team, root);
}

bool fsm_memory_knows(const struct fsm *f, struct slice team, struct slice value)
{
    struct each_tally t = {.kind = KIND_BUDGET, .parent = SLICE("")};
    struct credit_budget prepaid = {.name = SLICE("")};
    struct arena arena;
    bool is_known = false;

    arena_init(&arena, NULL);
    while (!is_known && fsm_each_team_next(f, fsm_each_team_of(f, team), &t)) {
        is_known = ledger_budget_account(f, fsm_each_name(&arena, t.parent, value)) != 0;
    }
    t = (struct each_tally){.kind = KIND_LIMIT, .parent = SLICE("")};
    while (!is_known && fsm_each_team_next(f, fsm_each_team_of(f, team), &t)) {
        is_known = fsm_get(f, KIND_LIMIT, fsm_each_name(&arena, t.parent, value), NULL);
    }
    while (!is_known && credit_budget_next(f, &prepaid)) { /* Customers count toward no team. */
        is_known = ledger_budget_account(f, fsm_each_name(&arena, prepaid.name, value)) != 0;
    }
    arena_deinit(&arena);
    return is_known;
}
