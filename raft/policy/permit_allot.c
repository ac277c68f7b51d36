/* One decision about a pool with classes:
 *
 *   gather claims -> guarantees -> what stays unlent -> the rest by priority -> each class among
 *   the nodes -> stop borrowers if a guarantee is not met -> room to grow -> grants and caps
 *
 * Use cannot be recalled, so a class is allotted more only out of what is not in use.
 *
 * A class's demand is its use plus what its waiting requests need. It is entitled to that up to
 * its guarantee. The `unlent` percent of a guarantee is withheld as far as it is idle. The rest
 * of the pool is lent by priority, in equal parts within one (water filling), which gives each
 * class its due.
 *
 * Of 100 slots, A is guaranteed 40 with 25 % unlent, and demands 10. B has no guarantee, and
 * demands 95. A is entitled to 10, and 10 more are withheld, so B is due 80. If B uses those and
 * A's demand rises to 40, nothing is withheld and B is due 60. Its requests keep running, but it
 * starts none until its use has fallen that far. */
#include "raft/policy/permit_allot.h"

#include "base/arena.h"
#include "raft/policy/permit_teams.h"

#define ALLOT_TURN_MS 2000  /* Nodes take turns this long if a class has too little for all. */
#define ALLOT_PACE_MS 1000  /* A longer time between two decisions releases no more. */
#define ALLOT_BURST   10    /* One part in so many of a rate's lendable permits is lent at once. */
#define ALLOT_SLOW_MS 60000 /* In such a window, a recall of each permit costs next to nothing. */
#define ALLOT_WORTHY  8     /* Room to grow is granted if it adds one part in so many. */

struct allot_class {
    struct permit_claim sum; /* Its terms, and its amounts over all nodes. */
    int64_t entitled;        /* Its demand within the guarantee. */
    int64_t due;             /* What it would have if use could be recalled. */
    int64_t gets;            /* What it may have now. */
    int64_t *used, *demand, *ahead, *assured, *allotted; /* By node. */
};

struct allot {
    struct arena arena;
    struct permit_demand **nodes;
    size_t n_nodes, n;
    struct allot_class classes[PERMIT_CLASSES_MAX]; /* By priority. */
    int64_t *unclassed;                             /* By node. */
    struct permit_teams teams;
    int64_t usable, window_ms;
    int64_t withheld; /* Of idle guarantees, what borrowers may not have. */
    uint64_t now_ms;
};

static int64_t allot_excess(int64_t a, int64_t over)
{
    return MAX(a - over, 0);
}

static int64_t *allot_by_node(struct allot *a)
{
    return arena_zalloc(&a->arena, a->n_nodes * sizeof(int64_t));
}

static bool allot_is_fresh(const struct allot *a, size_t node)
{
    return a->now_ms - a->nodes[node]->wished_ms <= PERMIT_FRESH_MS;
}

static int64_t allot_demand(const struct allot_class *c)
{
    return c->sum.used + c->sum.need;
}

/* Water filling: raises each of @got towards @want by equal amounts. Returns what is left. */
static int64_t allot_fill(const int64_t *want, int64_t *got, size_t n, int64_t left)
{
    while (left > 0) {
        int64_t lacking = 0, part;
        for (size_t i = 0; i < n; i++) {
            lacking += got[i] < want[i];
        }
        if (lacking == 0) {
            break;
        }
        part = MAX(left / lacking, 1);
        for (size_t i = 0; i < n; i++) {
            const int64_t more = MIN(MIN(part, left), allot_excess(want[i], got[i]));
            got[i] += more;
            left -= more;
        }
    }
    return left;
}

/* --- claims --- */

static struct allot_class *allot_find(struct allot *a, uint64_t id)
{
    for (size_t i = 0; i < a->n; i++) {
        if (a->classes[i].sum.id == id) {
            return &a->classes[i];
        }
    }
    return NULL;
}

static void allot_add_classes(struct allot *a, const struct permit_demand *d, bool has_terms)
{
    for (const struct permit_claim *k = d->claims; k < d->claims + d->n_claims; k++) {
        size_t at = a->n;
        if (a->n == PERMIT_CLASSES_MAX || allot_find(a, k->id) != NULL) {
            continue;
        }
        for (a->n++; at > 0 && a->classes[at - 1].sum.priority > k->priority; at--) {
            a->classes[at] = a->classes[at - 1];
        }
        a->classes[at] = (struct allot_class){.sum = {.id = k->id,
                                                      .priority = k->priority,
                                                      .guaranteed = has_terms ? k->guaranteed : 0,
                                                      .unlent = k->unlent},
                                              .used = allot_by_node(a),
                                              .demand = allot_by_node(a),
                                              .ahead = allot_by_node(a),
                                              .assured = allot_by_node(a),
                                              .allotted = allot_by_node(a)};
    }
}

static void allot_add_node(struct allot *a, size_t node, int64_t floor)
{
    const struct permit_demand *d = a->nodes[node];
    struct allot_class *growing = NULL;
    int64_t wanted = 0;

    /* A node that has not heard of the classes yet may be using all that it holds. */
    a->unclassed[node] = d->n_claims > 0 ? d->unclassed : d->has;
    for (size_t i = 0; i < d->n_claims; i++) {
        const struct permit_claim *k = &d->claims[i];
        const int64_t need = allot_is_fresh(a, node) ? k->need : 0;
        struct allot_class *c = allot_find(a, k->id);
        if (c == NULL) {
            a->unclassed[node] += k->used;
            continue;
        }
        c->used[node] = k->used;
        c->demand[node] = k->used + need;
        c->ahead[node] = k->ahead;
        c->sum.used += k->used;
        c->sum.need += need;
        c->sum.ahead += k->ahead;
        c->sum.largest = MAX(c->sum.largest, k->largest);
        wanted += k->used + need + k->ahead;
        growing = k->ahead > 0 && (growing == NULL || c < growing) ? c : growing;
    }
    if (growing != NULL) { /* A node that uses the pool should have its floor. */
        growing->ahead[node] += allot_excess(floor, wanted);
    }
    a->usable -= a->unclassed[node];
}

/* Nodes repeat the classes' terms, and the latest report has the newest. */
static void allot_gather(struct allot *a, int64_t floor)
{
    const struct permit_demand *latest = a->nodes[0];

    for (size_t i = 1; i < a->n_nodes; i++) {
        const struct permit_demand *d = a->nodes[i];
        if (d->n_claims > 0 && (latest->n_claims == 0 || d->wished_ms > latest->wished_ms)) {
            latest = d;
        }
    }
    allot_add_classes(a, latest, true);
    a->unclassed = allot_by_node(a);
    for (size_t i = 0; i < a->n_nodes; i++) {
        allot_add_classes(a, a->nodes[i], false);
    }
    for (size_t i = 0; i < a->n_nodes; i++) {
        allot_add_node(a, i, floor);
    }
}

/* --- among the classes --- */

/* Returns how much of @lendable may be on loan. Permits that are lent evenly over a window also
 * come back evenly, as fast as their owner would use them. @common is guaranteed to nobody. */
static int64_t allot_pace(const struct allot *a, struct permit_pace *pace, int64_t window_ms,
                          int64_t lendable, int64_t common)
{
    int64_t borrowed = -common, wanted = -common, least = lendable / ALLOT_BURST, most;

    for (const struct allot_class *c = a->classes; c < a->classes + a->n; c++) {
        borrowed += allot_excess(c->sum.used, c->entitled);
        wanted += allot_excess(allot_demand(c) + c->sum.ahead, c->sum.guaranteed);
        least = allot_demand(c) > c->entitled ? MAX(least, c->sum.largest) : least;
    }
    least = MIN(lendable, MAX(least, borrowed));
    most = MIN(lendable, MAX(least, wanted));
    pace->released += (i128)lendable * i128_min(a->now_ms - pace->at_ms, ALLOT_PACE_MS);
    pace->released = i128_max(pace->released, (i128)least * window_ms);
    pace->released = i128_min(pace->released, (i128)most * window_ms);
    pace->at_ms = a->now_ms;
    return (int64_t)(pace->released / window_ms);
}

/* Meets the guarantees and sets `withheld`. Returns what is left for borrowers. */
static int64_t allot_guarantees(struct allot *a, struct permit_pace *pace, int64_t window_ms)
{
    int64_t left = MAX(a->usable, 0), idle = 0, hundredths = 0;

    for (struct allot_class *c = a->classes; c < a->classes + a->n; c++) {
        const int64_t unused = allot_excess(c->sum.guaranteed, allot_demand(c));
        c->entitled = MIN(c->sum.guaranteed - unused, left);
        left -= c->entitled;
        idle += unused;
        hundredths += MIN(c->sum.guaranteed * c->sum.unlent, unused * 100);
    }
    /* Rounding only the sum keeps several small shares from idling a slot each. */
    a->withheld = (hundredths + 50) / 100;
    if (window_ms > 0) {
        a->withheld =
            idle - allot_pace(a, pace, window_ms, idle - a->withheld, allot_excess(left, idle));
    }
    return allot_excess(left, a->withheld);
}

static void allot_by_priority(struct allot *a, int64_t left)
{
    int64_t want[PERMIT_CLASSES_MAX] = {0}, got[PERMIT_CLASSES_MAX] = {0};
    size_t from = 0;

    for (size_t i = 0; i < a->n; i++) {
        want[i] = allot_demand(&a->classes[i]) - a->classes[i].entitled;
        if (i + 1 == a->n || a->classes[i + 1].sum.priority != a->classes[i].sum.priority) {
            left = allot_fill(want + from, got + from, i + 1 - from, left);
            from = i + 1;
        }
    }
    for (size_t i = 0; i < a->n; i++) {
        a->classes[i].due = a->classes[i].entitled + got[i];
    }
}

/* Sets `gets`. Returns whether a class must wait for what another has beyond its due. */
static bool allot_within_reach(struct allot *a)
{
    int64_t left = a->usable - a->withheld;
    bool lacks = false;

    for (const struct allot_class *c = a->classes; c < a->classes + a->n; c++) {
        left -= MAX(c->sum.used, c->entitled);
    }
    for (struct allot_class *c = a->classes; c < a->classes + a->n; c++) {
        const int64_t has = MAX(c->sum.used, c->entitled);
        c->gets = MIN(c->due, has + MAX(left, 0));
        left -= allot_excess(c->gets, has);
        lacks = lacks || c->gets < c->due;
    }
    return lacks;
}

/* --- among the nodes --- */

/* Allots whole requests out of *@unused to a node whose requests cannot queue, up to @most. */
static void allot_waiting(const struct allot *a, struct allot_class *c, size_t node, int64_t most,
                          int64_t *more, int64_t *unused)
{
    const struct permit_demand *d = a->nodes[node];
    const int64_t need = MIN(d->need, c->demand[node] - c->used[node]);
    const int64_t room = MIN(most - c->used[node], *more + *unused);

    if (need > 0 && room > *more && d->pressure != PERMIT_QUEUEING) {
        const int64_t gets = MAX(room >= need ? need : room - room % d->size, *more);
        *unused -= gets - *more;
        *more = gets;
    }
}

/* What the class could use if it wanted to. Returns 0 unless its teams may be paced: a guarantee is
 * not, and a window longer than a minute would outlast their queue. */
static int64_t allot_paced_room(const struct allot *a, const struct allot_class *c)
{
    int64_t room = a->usable - a->withheld;

    for (const struct allot_class *other = a->classes; other < a->classes + a->n; other++) {
        room -= other != c ? MAX(other->sum.used, other->gets) : 0;
    }
    return a->window_ms == ALLOT_SLOW_MS && c->sum.used >= c->sum.guaranteed ? MAX(room, 0) : 0;
}

/* If teams compete, what is unused, and at least one request's worth, goes to the nodes of those
 * that have got least. Other nodes with a queue give up as much as that takes. Under a slow rate
 * they reuse nothing, because its permits come back many at a time. Returns false otherwise. */
static bool allot_by_teams(struct allot *a, struct allot_class *c)
{
    struct permit_division d = {.id = c->sum.id,
                                .amount = MAX(c->gets - c->sum.used, c->sum.largest),
                                .step = c->sum.largest,
                                .room = allot_paced_room(a, c),
                                .given = allot_by_node(a),
                                .need = allot_by_node(a)};
    int64_t *want = allot_by_node(a), left, paced = 0;

    if (!permit_teams_divide(&a->teams, &d) || (c->gets >= allot_demand(c) && !d.is_paced)) {
        return false;
    }
    for (size_t i = 0; i < a->n_nodes; i++) {
        want[i] = d.given[i] > 0 ? MIN(c->used[i] + d.given[i], c->demand[i]) : 0;
        paced += d.need[i] > 0 ? c->used[i] + d.given[i] : c->demand[i];
    }
    c->gets = d.is_paced ? MIN(c->gets, paced) : c->gets;
    left = allot_fill(want, c->allotted, a->n_nodes, c->gets);
    for (size_t i = 0; i < a->n_nodes; i++) {
        if (d.given[i] == 0 && (d.need[i] == 0 || a->window_ms < ALLOT_SLOW_MS)) {
            want[i] = d.need[i] == 0 ? c->demand[i] : c->used[i];
        }
    }
    (void)allot_fill(want, c->allotted, a->n_nodes, left);
    return true;
}

/* A node with more than its equal part gives that up as its requests end. Less than one request's
 * worth is of no use, so nodes take turns if there is too little for all. */
static void allot_spread(struct allot *a, struct allot_class *c)
{
    const size_t first = (size_t)(a->now_ms / ALLOT_TURN_MS % a->n_nodes);
    const bool is_by_teams = a->teams.n > 0 && allot_by_teams(a, c);
    int64_t left = c->gets, unused = allot_excess(c->gets, c->sum.used);
    int64_t *more = allot_by_node(a);

    if (!is_by_teams) {
        for (size_t turn = 0; turn < a->n_nodes; turn++) {
            const size_t i = (first + turn) % a->n_nodes;
            c->allotted[i] = MIN(MIN(c->demand[i], c->sum.largest), left);
            left -= c->allotted[i];
        }
        (void)allot_fill(c->demand, c->allotted, a->n_nodes, left);
    }
    /* Requests that wait come before those that were refused lately and may not return. */
    for (size_t turn = 0; turn < 2 * a->n_nodes; turn++) {
        const size_t i = (first + turn) % a->n_nodes;
        allot_waiting(a, c, i, turn < a->n_nodes ? c->allotted[i] : PERMIT_MAX, &more[i], &unused);
    }
    for (size_t turn = 0; turn < a->n_nodes; turn++) {
        const size_t i = (first + turn) % a->n_nodes;
        const int64_t has = c->used[i] + more[i];
        c->allotted[i] = MIN(MAX(c->allotted[i], more[i] > 0 ? has : 0), has + unused);
        unused -= allot_excess(c->allotted[i], has);
    }
}

/* What is in use counts toward the guarantee first. */
static void allot_assure(struct allot *a, struct allot_class *c)
{
    int64_t *kept = allot_by_node(a);

    for (size_t i = 0; i < a->n_nodes; i++) {
        kept[i] = MIN(c->allotted[i], c->used[i]);
    }
    (void)allot_fill(kept, c->assured, a->n_nodes, c->entitled);
    (void)allot_fill(c->allotted, c->assured, a->n_nodes, c->entitled - c->sum.used);
}

enum allot_part { ALLOT_ASSURED, ALLOT_ALL };

/* What the node must hold for its use and for that part of its allotments. */
static int64_t allot_holding(const struct allot *a, size_t node, enum allot_part part)
{
    int64_t sum = a->unclassed[node];

    for (const struct allot_class *c = a->classes; c < a->classes + a->n; c++) {
        sum += MAX(c->used[node], (part == ALLOT_ASSURED ? c->assured : c->allotted)[node]);
    }
    return sum;
}

/* Grants the nodes what they lack for @part, out of *@avail above @spared. Returns whether that
 * was too little. */
static bool allot_grant(struct allot *a, enum allot_part part, int64_t *avail, int64_t spared)
{
    bool is_short = false;

    for (size_t i = 0; i < a->n_nodes; i++) {
        struct permit_demand *d = a->nodes[i];
        const int64_t lacks = allot_excess(allot_holding(a, i, part), d->has + d->grant);
        const int64_t more = MIN(lacks, allot_excess(*avail, spared));
        if (allot_is_fresh(a, i)) {
            d->grant += more;
            *avail -= more;
            is_short = is_short || more < lacks;
        }
    }
    return is_short;
}

/* Nobody knows whose request will end first, so the class stops borrowing on all nodes. */
static void allot_stop(struct allot *a, struct allot_class *c)
{
    const bool is_over = c->sum.used > c->entitled;

    c->gets = is_over ? 0 : c->entitled;
    for (size_t i = 0; i < a->n_nodes; i++) {
        c->assured[i] = is_over ? 0 : c->assured[i];
        c->allotted[i] = c->assured[i];
    }
}

/* --- room to grow --- */

/* Allots each node what it expects to need, up to an equal part of @left, so that a small pool
 * stays with the leader. Returns how much that was. */
static int64_t allot_room(struct allot *a, struct allot_class *c, int64_t left,
                          enum allot_part part)
{
    int64_t sum = 0;

    for (size_t i = 0; i < a->n_nodes && c->gets >= allot_demand(c); i++) {
        const int64_t more = MIN(c->ahead[i], MAX(left, 0) / (int64_t)a->n_nodes);
        c->ahead[i] -= more;
        c->allotted[i] += more;
        c->assured[i] += part == ALLOT_ASSURED ? more : 0;
        sum += more;
    }
    return sum;
}

/* What is withheld from borrowers waits on the nodes where its owners are busy. */
static void allot_rooms(struct allot *a)
{
    int64_t left = a->usable;

    for (const struct allot_class *c = a->classes; c < a->classes + a->n; c++) {
        left -= MAX(c->sum.used, c->gets);
    }
    for (struct allot_class *c = a->classes; c < a->classes + a->n; c++) {
        const int64_t own = MIN(c->sum.guaranteed - c->gets, MIN(a->withheld, left));
        const int64_t placed = allot_room(a, c, own, ALLOT_ASSURED);
        a->withheld -= placed;
        left -= placed;
    }
    for (struct allot_class *c = a->classes; c < a->classes + a->n; c++) {
        left -= allot_room(a, c, left - a->withheld, ALLOT_ALL);
    }
}

/* --- the result --- */

static enum permit_standing allot_standing(const struct allot_class *c)
{
    if (c->due < allot_demand(c)) {
        return PERMIT_DENIED;
    }
    if (c->gets < allot_demand(c)) {
        return PERMIT_DEFERRED;
    }
    return allot_demand(c) < c->sum.guaranteed ? PERMIT_ENTITLED : PERMIT_BORROWING;
}

/* A change of the room to grow is no news: it travels with the next answer. */
static void allot_write(struct allot *a, size_t node)
{
    struct permit_demand *d = a->nodes[node];
    size_t n = 0;

    d->is_changed = false;
    for (size_t i = 0; i < d->n_claims; i++) {
        const struct allot_class *c = allot_find(a, d->claims[i].id);
        struct permit_allotment *to = &d->allotments[n];
        if (c == NULL) {
            continue;
        }
        d->is_changed =
            d->is_changed || n >= d->n_allotments || to->id != c->sum.id ||
            to->standing != allot_standing(c) ||
            MIN(to->allotted, c->demand[node]) != MIN(c->allotted[node], c->demand[node]);
        *to = (struct permit_allotment){c->sum.id, c->assured[node], c->allotted[node],
                                        allot_standing(c)};
        n++;
    }
    d->n_allotments = n;
}

static bool allot_has_waiters(const struct allot *a, size_t node)
{
    bool has = false;

    for (const struct allot_class *c = a->classes; c < a->classes + a->n; c++) {
        has = has || c->demand[node] > c->used[node];
    }
    return has;
}

void permit_allot(struct permit_demand **all, size_t n, const struct permit_supply *supply,
                  struct permit_pace *pace, uint64_t now_ms)
{
    struct allot a = {.nodes = all, .n_nodes = n, .usable = supply->usable, .now_ms = now_ms};
    int64_t avail = supply->avail;
    bool lacks, starves, is_tight;

    arena_init(&a.arena, NULL);
    a.window_ms = supply->window_ms;
    a.teams = permit_teams_gather(all, n, now_ms, &a.arena);
    allot_gather(&a, supply->floor);
    allot_by_priority(&a, allot_guarantees(&a, pace, supply->window_ms));
    lacks = allot_within_reach(&a);
    for (size_t i = 0; i < a.n; i++) {
        allot_spread(&a, &a.classes[i]);
        allot_assure(&a, &a.classes[i]);
    }
    starves = allot_grant(&a, ALLOT_ASSURED, &avail, 0);
    for (struct allot_class *c = a.classes; c < a.classes + a.n; c++) {
        if (starves || (lacks && c->sum.used > c->due)) {
            allot_stop(&a, c);
        }
    }
    is_tight = allot_grant(&a, ALLOT_ALL, &avail, a.withheld) || starves || lacks;
    if (!starves) {
        allot_rooms(&a);
        is_tight = allot_grant(&a, ALLOT_ALL, &avail, a.withheld) || is_tight;
    }
    for (size_t i = 0; i < n; i++) {
        struct permit_demand *d = all[i];
        const bool had_cap = d->cap >= 0;
        allot_write(&a, i);
        d->target = allot_holding(&a, i, ALLOT_ALL);
        d->cap = is_tight || avail < a.withheld ? d->target : -1;
        d->is_changed = d->is_changed || (d->cap >= 0 && (!had_cap || d->cap < d->has));
        if (d->grant < d->has / ALLOT_WORTHY && !allot_has_waiters(&a, i)) {
            d->grant = 0;
        }
    }
    arena_deinit(&a.arena);
}
