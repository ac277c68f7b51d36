/* What each team has lately got of a class. The nodes exchange this through the leader, which lends
 * to the node of the team that has got least (raft/policy/permit_teams.h). Here that team's line is
 * next. A rate's use fades over its window. Slots count while they are in use, and their average
 * counts as well, so that teams also take turns at a single slot. */
#include "node/gov/permit/permit_class.h"
#include "node/gov/permit/permit_turn.h"

#define TEAM_MEMORY_US 10000000 /* Use fades no faster than over this time. */
#define TEAM_FORGET    4        /* After so many such times without a look, nothing is left. */
/* Tallies are so much finer than reports, or rounding would fade a day's use in a minute. */
#define TEAM_FINER ((i128)1 << 20)
#define TEAM_ONE   (TEAM_FINER * PERMIT_TEAM_SCALE)

static i128 team_own(const struct permit_tally *t)
{
    return t->recent + t->slots * TEAM_ONE;
}

static int64_t team_amount(i128 n)
{
    return (int64_t)MIN(n / TEAM_FINER, PERMIT_TEAM_MOST);
}

static void team_rank(const struct permit_tally *t)
{
    if (t->need > 0) {
        permit_turn_rank(t->of->use, t->team, (uint64_t)team_amount(team_own(t) + t->elsewhere));
    }
}

/* A full table forgets the idle team that has got least. Returns NULL if none is idle. */
static struct permit_tally *team_find(struct permit_classes *all, struct permit_class *c,
                                      uint64_t team)
{
    struct permit_tally *spare = NULL;

    for (struct permit_tally *t = all->tallies; t < all->tallies + all->n_tallies; t++) {
        if (t->of == c && t->team == team) {
            return t;
        }
        if (t->slots + t->need == 0 && (spare == NULL || t->recent < spare->recent)) {
            spare = t;
        }
    }
    if (all->n_tallies < PERMIT_TEAMS_MAX && (spare == NULL || spare->recent >= TEAM_FINER)) {
        spare = &all->tallies[all->n_tallies++];
    }
    if (spare != NULL) {
        *spare = (struct permit_tally){.of = c, .team = team};
    }
    return spare;
}

/* No sum goes below zero, although a team may have entered the table after it took or waited. */
static void team_add(struct permit *use, uint64_t team, int64_t taken, int64_t need)
{
    struct permit_classes *all = atomic_load(&use->of_class->pool->classes);
    struct permit_tally *t;

    (void)pthread_mutex_lock(&all->lock);
    t = team_find(all, use->of_class, team);
    if (t != NULL) {
        if (use->meter == METER_CONCURRENCY) {
            t->slots = t->slots + taken > 0 ? t->slots + taken : 0;
        } else {
            t->recent = i128_max(t->recent + taken * TEAM_ONE, 0);
            t->burst += i128_max(taken * TEAM_ONE, 0);
        }
        t->need = t->need + need > 0 ? t->need + need : 0;
        team_rank(t);
    }
    (void)pthread_mutex_unlock(&all->lock);
}

void permit_team_take(struct permit *use, uint64_t team, int64_t n)
{
    if (use->of_class != NULL && n != 0) {
        team_add(use, team, n, 0);
    }
}

void permit_team_wait(struct permit *use, uint64_t team, int64_t n)
{
    if (use->of_class != NULL) {
        team_add(use, team, 0, n);
    }
}

bool permit_team_is_held(struct permit_class *c, uint64_t team)
{
    struct permit_classes *all = atomic_load(&c->pool->classes);
    bool is_held = false;

    (void)pthread_mutex_lock(&all->lock);
    for (const struct permit_tally *t = all->tallies; t < all->tallies + all->n_tallies; t++) {
        is_held = is_held || (t->of == c && t->team == team && t->is_held);
    }
    (void)pthread_mutex_unlock(&all->lock);
    return is_held && atomic_load(&c->standing) >= PERMIT_DEFERRED;
}

/* Returns what is left of @n after @us. */
static i128 team_fade(i128 n, uint64_t memory_us, uint64_t us)
{
    return us < TEAM_FORGET * memory_us ? n * memory_us / (memory_us + us) : 0;
}

void permit_teams_claim(const struct permit *p, uint64_t now_us)
{
    struct permit_classes *all = atomic_load(&p->classes);
    const uint64_t memory_us = p->window_us > TEAM_MEMORY_US ? p->window_us : TEAM_MEMORY_US;
    const uint64_t us = now_us - all->faded_us;

    all->faded_us = now_us;
    all->n_teams = 0;
    for (struct permit_tally *t = all->tallies; t < all->tallies + all->n_tallies; t++) {
        const i128 slots = t->slots * TEAM_ONE;

        t->recent = slots + team_fade(t->recent - slots, memory_us, us);
        t->elsewhere = team_fade(t->elsewhere, memory_us, us);
        t->burst = team_fade(t->burst, p->window_us / PERMIT_TEAM_BURST, us);
        team_rank(t);
        /* While a class gets all that it wants, there is nothing to divide. */
        if (t->need > 0 || atomic_load(&t->of->standing) >= PERMIT_DEFERRED) {
            t->of->divided_us = now_us + memory_us;
        }
        if (atomic_load(&all->is_on) &&
            (t->need > 0 || (team_own(t) >= TEAM_FINER && now_us < t->of->divided_us))) {
            all->teams[all->n_teams++] = (struct permit_team){
                atomic_load(&t->of->id),  t->team,
                team_amount(team_own(t)), t->need < PERMIT_MAX ? t->need : PERMIT_MAX,
                team_amount(t->burst),    false};
        }
    }
}

void permit_teams_learn(const struct permit *p, const struct permit_grant *g)
{
    struct permit_classes *all = atomic_load(&p->classes);

    for (size_t i = 0; i < all->n_tallies; i++) {
        all->tallies[i].is_held = false;
    }
    for (size_t i = 0; i < g->n_teams; i++) {
        const struct permit_team *told = &g->teams[i];

        for (struct permit_tally *t = all->tallies; t < all->tallies + all->n_tallies; t++) {
            if (t->team == told->team && atomic_load(&t->of->id) == told->id) {
                t->elsewhere = told->served * TEAM_FINER;
                t->is_held = told->is_held;
                team_rank(t);
            }
        }
    }
}
