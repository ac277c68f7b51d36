#include "node/gov/lease/each/unopened.h"

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/lease/each/each.h"
#include "node/gov/lease/each/unbooked.h"
#include "node/gov/lease/worker.h"

struct unopened {
    struct unopened *next;
    struct gov_worker *worker;
    struct view *view; /* A reference, for @key. */
    const struct view_key *key;
    const struct view_budget *parent; /* A reference. */
    struct slice value;               /* Its bytes follow this struct. */
    int64_t at_ms, cost;
    bool is_estimate;
};

enum coverage_reason unopened_reason(int status)
{
    return status == Q_EQUOTA || status == Q_ETOOBIG || status == Q_ENOMEM ? COVERAGE_QUOTA_FULL
                                                                           : COVERAGE_NO_QUORUM;
}

void unopened_add(struct reservation *r, const struct view_budget *parent, struct slice value)
{
    struct unopened *u = mem_alloc(sizeof *u + value.n);

    ASSERT(parent->spec.mode != SPEC_MODE_HARD && value.n > 0);
    view_budget_ref(parent);
    *u = (struct unopened){.next = r->unopened,
                           .worker = r->worker,
                           .view = view_ref(r->view),
                           .key = r->key,
                           .parent = parent,
                           .at_ms = r->at_ms,
                           .value = slice_of(memcpy(u + 1, value.p, value.n), value.n)};
    r->unopened = u;
}

/* Returns false if the worker's view has no such account. */
static bool unopened_charge(const struct unopened *u)
{
    const struct spec_budget *spec = &u->parent->spec;
    struct spec_kv tags[TAGS_MAX + 1];
    struct view_facts facts = {
        .user = slice_eq(spec->each, SLICE("user")) ? u->value : spec->match.user,
        .session = slice_eq(spec->each, SLICE("session")) ? u->value : spec->match.session,
        .tags = tags};
    struct view_path path;

    for (; facts.n_tags < spec->match.n_tags; facts.n_tags++) {
        tags[facts.n_tags] = spec->match.tags[facts.n_tags];
    }
    if (slice_starts(spec->each, SLICE("tag."))) {
        tags[facts.n_tags++] =
            (struct spec_kv){slice_of(spec->each.p + 4, spec->each.n - 4), u->value};
    }
    (void)view_budgets_of(u->worker->view, u->key, &facts, &path);
    for (size_t i = 0; i < path.n; i++) {
        const struct view_budget *b = path.budgets[i];

        if (slice_eq(b->spec.of, u->parent->name) && b->spec.mode != SPEC_MODE_HARD &&
            b->spec.unit == spec->unit) {
            gacct_stray_add(view_budget_acct(b), u->cost, u->is_estimate);
            worker_wake_manager(u->worker, view_budget_acct(b));
            return true;
        }
    }
    return false;
}

/* Keeps the cost until a leader is back. */
static bool unopened_keep(const struct unopened *u)
{
    const struct view_budget *b = view_stand_in_new(u->parent, u->value, u->key->spec.team);
    const bool is_kept =
        unbooked_add(u->worker, b, u->key->spec.team, u->at_ms,
                     &(struct journal_over){u->cost, u->is_estimate ? u->cost : 0, 0});

    view_budget_unref(b);
    return is_kept;
}

static void unopened_end(struct unopened *u, enum coverage_reason why)
{
    if (why == COVERAGE_NO_QUORUM && u->cost > 0 && unopened_keep(u)) {
        why = COVERAGE_APPLIED;
    }
    if (why != COVERAGE_APPLIED) {
        coverage_note_late(coverage_find(u->worker->view, KIND_BUDGET, u->parent->name), why,
                           loop_cluster_ms(u->worker->loop));
    }
    view_budget_unref(u->parent);
    view_unref(u->view);
    mem_free(u);
}

static void unopened_on_opened(void *owner, const struct gov_each_result *result)
{
    unopened_end(owner,
                 unopened_charge(owner) ? COVERAGE_APPLIED : unopened_reason(result->status));
}

static void unopened_settle_one(struct unopened *u, const struct gov_actual *a)
{
    const struct view_each account = {.kind = KIND_BUDGET,
                                      .name = u->parent->name,
                                      .value = u->value,
                                      .team = u->key->spec.team,
                                      .parent = u->parent};

    u->cost = worker_cost(a, &u->parent->spec);
    u->is_estimate = a->is_estimate;
    if (u->cost == 0 || (overdraft_is_due(u->worker->shared) && unopened_keep(u)) ||
        unopened_charge(u)) {
        unopened_end(u, COVERAGE_APPLIED);
    } else if (u->worker->closing || gov_leader_is_overdue(u->worker)) {
        unopened_end(u, COVERAGE_NO_QUORUM);
    } else {
        (void)gov_each(u->worker, &account, 1, unopened_on_opened, u);
    }
}

void unopened_settle(struct reservation *r, const struct gov_actual *a)
{
    while (r->unopened != NULL) {
        struct unopened *u = r->unopened;

        r->unopened = u->next;
        if (a != NULL) {
            unopened_settle_one(u, a);
        } else {
            unopened_end(u, COVERAGE_NO_QUORUM);
        }
    }
}
