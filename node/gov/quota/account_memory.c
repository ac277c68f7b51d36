#include "node/gov/quota/account_memory.h"

#include "base/capacity/memory_budget.h"
#include "base/metrics.h"
#include "raft/state/child/child_tree.h"
#include "raft/state/quotas/fsm_memory.h"

#define ACCOUNT_MEMORY_FREE_TIMES 4
/* Returning users are never refused, so they can fill the limit. A team with fewer accounts than
 * this may then exceed it by an eighth. */
#define ACCOUNT_MEMORY_TEAM_MIN 100

bool account_memory_has_room(const struct account_memory *m)
{
    const i128 free_bytes = (i128)m->limit_bytes - m->used_bytes;

    if (m->n_of_team < ACCOUNT_MEMORY_TEAM_MIN) {
        return free_bytes + m->limit_bytes / 8 > 0;
    }
    /* Bytes have no owner, so a team's part of them is its part of the accounts. */
    return (i128)m->used_bytes * m->n_of_team / i128_max(m->n_accounts, m->n_of_team) <
           ACCOUNT_MEMORY_FREE_TIMES * free_bytes;
}

/* Measures, and returns whether even a team with all the accounts would have room. */
static bool account_memory_is_ample(const struct fsm *f, struct account_memory *ret)
{
    *ret = (struct account_memory){.used_bytes = memory_accounts_used_bytes(),
                                   .limit_bytes = memory_accounts_limit(fsm_memory_smallest(f)),
                                   .n_of_team = ACCOUNT_MEMORY_TEAM_MIN};
    return account_memory_has_room(ret);
}

static int account_memory_admit(const struct fsm *f, struct account_memory *m, struct slice team,
                                struct slice root, struct errmsg *err)
{
    m->n_accounts = fsm_memory_accounts(f);
    m->n_of_team = fsm_memory_accounts_of(f, team, root);
    if (account_memory_has_room(m)) {
        return 0;
    }
    metric_inc(METRIC_account_memory_refused_total);
    errmsg_set(err,
               "The gateway has no memory for more users, sessions or child keys of this team. "
               "Existing ones are still served. Retry later, or ask an administrator to raise "
               "limits.memory.");
    return Q_ENOMEM;
}

int account_memory_admit_value(const struct fsm *f, struct slice team, struct slice value,
                               bool is_soft, struct errmsg *err)
{
    struct account_memory m;

    (void)account_memory_is_ample(f, &m);
    m.limit_bytes -= is_soft ? m.limit_bytes / 4 : 0;
    if (account_memory_has_room(&m) || fsm_memory_knows(f, team, value)) {
        return 0;
    }
    return account_memory_admit(f, &m, team, SLICE(""), err);
}

int account_memory_admit_child(const struct fsm *f, const struct child_cmd *cmd, struct errmsg *err)
{
    struct account_memory m;
    struct child repeated;
    struct resource root;
    struct arena arena;
    struct spec s;
    int rv = 0;

    if (cmd->op != CHILD_CREATE || account_memory_is_ample(f, &m) ||
        child_tree_of_request(fsm_children(f), &cmd->marks, &repeated) ||
        !fsm_get(f, KIND_KEY, cmd->caller.root, &root)) {
        return 0;
    }
    arena_init(&arena, NULL);
    if (spec_parse(KIND_KEY, root.name, root.spec, &arena, &s, NULL) == 0) {
        rv = account_memory_admit(f, &m, s.key.team, root.name, err);
    }
    arena_deinit(&arena);
    return rv;
}
