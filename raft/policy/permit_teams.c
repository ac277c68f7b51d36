#include "raft/policy/permit_teams.h"

#include <stdlib.h>

#include "base/money.h"
#include "raft/policy/permit_allot.h"

#define TEAMS_STALE_MS 5000 /* An older report says nothing about recent use. */
#define TEAMS_STEPS    64   /* An amount is given out in at most so many parts. */
#define TEAMS_PACE     150  /* In percent of the rate that a class can sustain. */
#define TEAMS_GONE     16   /* A team has left once its burst is this part of a request. */

struct permit_teams_entry { /* One team of one class on one node. */
    struct permit_team here;
    size_t node;
    i128 *sum;                /* What the team has got on all nodes. */
    struct permit_team *told; /* In the node's `others`. */
    bool is_given;
};

static int teams_order(const void *a, const void *b)
{
    const struct permit_teams_entry *x = a, *y = b;

    if (x->here.id != y->here.id) {
        return x->here.id < y->here.id ? -1 : 1;
    }
    if (x->here.team != y->here.team) {
        return x->here.team < y->here.team ? -1 : 1;
    }
    return (x->node > y->node) - (x->node < y->node);
}

struct permit_teams permit_teams_gather(struct permit_demand **nodes, size_t n, uint64_t now_ms,
                                        struct arena *a)
{
    struct permit_teams all = {.n = 0};
    size_t most = 0;

    for (size_t i = 0; i < n; i++) {
        most += nodes[i]->n_teams;
        nodes[i]->n_others = 0;
    }
    if (most == 0) {
        return all;
    }
    all.of = arena_alloc(a, most * sizeof *all.of);
    for (size_t i = 0; i < n; i++) {
        const uint64_t age_ms = now_ms - nodes[i]->wished_ms;

        for (size_t k = 0; k < nodes[i]->n_teams && age_ms <= TEAMS_STALE_MS; k++) {
            all.of[all.n] = (struct permit_teams_entry){.here = nodes[i]->teams[k], .node = i};
            all.of[all.n++].here.need = age_ms <= PERMIT_FRESH_MS ? nodes[i]->teams[k].need : 0;
        }
    }
    qsort(all.of, all.n, sizeof *all.of, teams_order);
    for (struct permit_teams_entry *e = all.of; e < all.of + all.n; e++) {
        const bool is_same =
            e > all.of && e[-1].here.id == e->here.id && e[-1].here.team == e->here.team;

        e->sum = is_same ? e[-1].sum : arena_zalloc(a, sizeof *e->sum);
        *e->sum += e->here.served;
    }
    for (struct permit_teams_entry *e = all.of; e < all.of + all.n; e++) {
        e->told = &nodes[e->node]->others[nodes[e->node]->n_others++];
        *e->told = (struct permit_team){
            .id = e->here.id,
            .team = e->here.team,
            .served = (int64_t)MIN(*e->sum - e->here.served, PERMIT_TEAM_MOST)};
    }
    return all;
}

/* Of the team that has got least, the node where it has got least. NULL if nobody waits. */
static struct permit_teams_entry *teams_neediest(const struct permit_teams *all, uint64_t id)
{
    struct permit_teams_entry *best = NULL;

    for (size_t i = 0; i < all->n; i++) {
        struct permit_teams_entry *e = &all->of[i];

        if (e->here.id == id && e->here.need > 0 &&
            (best == NULL || *e->sum < *best->sum ||
             (*e->sum == *best->sum && e->here.served < best->here.served))) {
            best = e;
        }
    }
    return best;
}

static bool teams_competes(const struct permit_teams_entry *e, const struct permit_division *d)
{
    return e->here.id == d->id &&
           (e->here.need > 0 ||
            (d->room > 0 && e->here.burst > d->step * (PERMIT_TEAM_SCALE / TEAMS_GONE)));
}

static bool teams_is_ahead(const struct permit_teams *all, const struct permit_division *d,
                           const struct permit_teams_entry *of)
{
    bool is = false;

    for (size_t i = 0; i < all->n && !is; i++) {
        is = teams_competes(&all->of[i], d) && *all->of[i].sum < *of->sum;
    }
    return is;
}

bool permit_teams_divide(const struct permit_teams *all, struct permit_division *d)
{
    const i128 room = (i128)d->room * PERMIT_TEAM_SCALE;
    const int64_t step = MAX(d->step, d->amount / TEAMS_STEPS + 1);
    struct permit_teams_entry *next = teams_neediest(all, d->id);
    i128 pace = room * TEAMS_PACE / 100 / PERMIT_TEAM_BURST;
    const i128 *last = NULL;
    int64_t n_teams = 0;

    for (size_t i = 0; i < all->n && next != NULL; i++) {
        const struct permit_teams_entry *e = &all->of[i];

        if (teams_competes(e, d)) {
            d->need[e->node] += e->here.need;
            pace -= e->here.burst;
            n_teams += e->sum != last;
            last = e->sum;
        }
    }
    for (int64_t left = d->amount; n_teams > 1 && left > 0 && next != NULL;
         next = teams_neediest(all, d->id)) {
        const int64_t part = MIN(MIN(step, left), next->here.need);
        const i128 scaled = (i128)part * PERMIT_TEAM_SCALE;

        if (room > 0 && pace <= 0 && *next->sum >= room / n_teams && teams_is_ahead(all, d, next)) {
            d->is_paced = true;
            break;
        }
        left -= part;
        pace -= scaled;
        d->given[next->node] += part;
        next->is_given = true;
        next->here.need -= part;
        next->here.served = (int64_t)MIN(next->here.served + scaled, PERMIT_TEAM_MOST);
        next->here.burst = (int64_t)MIN(next->here.burst + scaled, PERMIT_TEAM_MOST);
        *next->sum += scaled;
    }
    for (size_t i = 0; i < all->n && n_teams > 1 && room > 0; i++) {
        const struct permit_teams_entry *e = &all->of[i];

        if (e->here.id == d->id && e->here.need > 0 && !e->is_given) {
            e->told->is_held = teams_is_ahead(all, d, e);
        }
    }
    return n_teams > 1;
}
