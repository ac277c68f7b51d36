/* Only booking renews an overdraft. So all that a node admits from it between two of its bookings
 * must fit into one overdraft, however often it restarts or its links flap meanwhile. */
#include "tests/sim/users.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/strmap.h"
#include "node/gov/lease/overdraft.h"
#include "node/gov/lease/worker.h"
#include "raft/state/each/ledger_book.h"
#include "tests/sim/check.h"
#include "tests/sim/node.h"

#define USERS_LIMIT     (6 * PUSD_PER_USD)
#define USERS_OVERDRAFT (8 * PUSD_PER_USD)
#define USERS_PART      (sim.seed % 4 == 0 ? 2 * PUSD_PER_USD : USERS_LIMIT)
#define USERS_ONCE                                  \
    "{\"match\":{\"org\":\"o\"},\"each\":\"user\"," \
    "\"window\":{\"every\":\"once\"},"
#define USERS_HARD \
    USERS_ONCE "\"unit\":\"usd\",\"limit\":6,\"on_quorum_loss\":\"open\",\"overdraft_per_node\":8"

/* Amounts are what was billed, and until then the bounds. */
struct users_book {
    i128 leased, billed, requests;
};
struct users_draws { /* Of one node, since one of its bookings. */
    i128 booked, total;
    struct strmap by_user;
};

static struct {
    struct strmap books;
    struct users_draws *draws[SIM_NODES_MAX];
} users;

static struct cmd_resource_op users_budget(const char *name, const char *spec)
{
    return (struct cmd_resource_op){
        .kind = KIND_BUDGET, .name = slice_str(name), .spec = slice_str(spec)};
}

size_t users_resources(struct cmd_resource_op *ops)
{
    ops[0] =
        users_budget("hard", USERS_PART < USERS_LIMIT ? USERS_HARD ",\"overdraft_per_value\":2}"
                                                      : USERS_HARD "}");
    ops[1] = users_budget("soft", USERS_ONCE "\"unit\":\"usd\",\"limit\":1,\"mode\":\"soft\"}");
    ops[2] =
        users_budget("shadow", USERS_ONCE "\"unit\":\"requests\",\"limit\":1,\"mode\":\"shadow\"}");
    return USERS_RESOURCES;
}

static void *users_entry(struct strmap *map, const char *user, size_t size)
{
    void *entry = strmap_get(map, slice_str(user));

    if (entry == NULL) {
        (void)strmap_put(map, slice_str(user), entry = mem_zalloc(size));
    }
    return entry;
}

static struct users_draws *users_draws_of(const struct sim_node *n)
{
    const i128 booked = ledger_book_last(check_reference(), slice_str(n->name));
    struct users_draws **draws = &users.draws[n->no];

    if (*draws == NULL || (*draws)->booked != booked) {
        *draws = mem_zalloc(sizeof **draws); /* Open requests still point at the old one. */
        (*draws)->booked = booked;
    }
    return *draws;
}

static void users_add(const struct users_use *use, i128 amount)
{
    if (use->draws == NULL) {
        use->user->leased += amount;
    } else {
        use->draws->total += amount;
        *use->drawn_by_user += amount;
    }
}

void users_admitted(struct users_use *use, const struct sim_node *n, const struct reservation *r,
                    const char *user)
{
    for (size_t i = 0; i < r->n_slots; i++) {
        if (!slice_eq(r->path.budgets[i]->spec.of, SLICE("hard"))) {
            continue;
        }
        *use = (struct users_use){.user = users_entry(&users.books, user, sizeof *use->user),
                                  .bound = r->amounts[i]};
        if (overdraft_drawn(r, i) > 0) {
            use->draws = users_draws_of(n);
            use->drawn_by_user = users_entry(&use->draws->by_user, user, sizeof(i128));
        }
        users_add(use, use->bound);
        if (use->user->leased > USERS_LIMIT) {
            sim_fail("%s exceeds their limit without an overdraft", user);
        } else if (use->draws != NULL && use->draws->total > USERS_OVERDRAFT) {
            sim_fail("%s exceeds its overdraft for all users", n->name);
        } else if (use->draws != NULL && *use->drawn_by_user > USERS_PART) {
            sim_fail("%s exceeds their part of the overdraft of %s", user, n->name);
        }
    }
}

void users_billed(const struct users_use *use, i128 cost)
{
    if (use->user != NULL) {
        users_add(use, cost - use->bound);
        use->user->billed += cost;
        use->user->requests++;
    }
}

static void users_expect(const char *budget, const struct strmap_entry *user, i128 billed)
{
    struct account_view v = {.posted = 0};
    char name[NAME_BYTES_MAX];

    (void)snprintf(name, sizeof name, "%s/%.*s", budget, (int)user->key_n, user->key);
    (void)fsm_account_by_budget(check_reference(), slice_str(name), &v);
    if (sim.shape.calm ? v.posted != billed || v.doubt != 0 : v.posted + v.presumed < billed) {
        sim_fail("%s counts %lld, and the provider has billed %lld", name, (long long)v.posted,
                 (long long)billed);
    }
}

void users_check_bill(void)
{
    const struct strmap_entry *e;

    for (size_t at = 0; (e = strmap_next(&users.books, &at)) != NULL;) {
        const struct users_book *b = e->value;
        users_expect("hard", e, b->billed);
        if (sim.shape.calm) {
            users_expect("soft", e, b->billed);
            users_expect("shadow", e, b->requests);
        }
    }
}
