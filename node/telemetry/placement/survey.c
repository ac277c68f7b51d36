/* Compares the catalogs of a round, segment by segment, and decides what this node fetches and what
 * it drops. Each node decides only for itself.
 *
 * Nodes may disagree about where the copies belong, so a copy is dropped in two steps. It is first
 * marked in the catalog, and goes only when a later round finds the unmarked copies that replace
 * it. Of two nodes that rely on each other, at least one therefore sees the other's mark. A leaving
 * node is released by the same rule. */
#include "base/check.h"
#include "node/telemetry/placement/keeper_i.h"
#include "node/telemetry/store/walk.h"

#define SURVEY_START_MS 5000 /* A member that is up is linked within this time. */

struct survey {
    struct keeper *keeper;
    struct store *store;            /* May be NULL. */
    const struct keeper_peer *self; /* Likewise. */
    struct keeper_status status;
    struct keeper_member_status members[KEEPER_PEERS_MAX]; /* By peer. */
    struct buf losses;
};

struct facts { /* About one segment. */
    uint64_t id, rows, known_end;
    struct slice regions;
    const struct catalog_entry *copies[KEEPER_PEERS_MAX]; /* By peer; the last known. */
    const struct listing *best;                           /* Of the reachable copies. */
    const struct catalog_entry *loss;
    bool is_open;
    struct placement_candidate candidates[KEEPER_PEERS_MAX];
    const struct placement_candidate *chosen[PLACEMENT_COPIES];
    size_t n_candidates, n_chosen;
};

static bool survey_reaches(const struct keeper_peer *p)
{
    return p->is_member && p->is_reachable;
}

static void facts_gather(struct facts *f, const struct keeper *k, const struct listing *v, size_t n)
{
    for (const struct listing *l = v; l < v + n; l++) {
        const struct catalog_entry *e = &l->entry;
        if ((e->flags & CATALOG_LOST) != 0) {
            f->loss = f->loss == NULL || e->end > f->loss->end ? e : f->loss;
            continue;
        }
        if (l->node >= k->n_peers) {
            continue;
        }
        f->is_open =
            f->is_open || ((e->flags & CATALOG_OPEN) != 0 && survey_reaches(&k->peers[l->node]));
        if ((e->flags & CATALOG_HELD) == 0) {
            continue;
        }
        f->copies[l->node] = e;
        f->regions = e->text;
        f->rows = e->rows > f->rows ? e->rows : f->rows;
        f->known_end = e->end > f->known_end ? e->end : f->known_end;
        if (survey_reaches(&k->peers[l->node]) &&
            (f->best == NULL || catalog_is_better(e, &f->best->entry))) {
            f->best = l;
        }
    }
}

/* A node that has been away only briefly keeps its place, so that a restart moves no data. */
static void facts_choose(struct facts *f, const struct keeper *k)
{
    for (size_t i = 0; i < k->n_peers; i++) {
        const struct keeper_peer *p = &k->peers[i];
        const struct catalog_entry *copy = f->copies[i];
        bool is_able = p->is_reachable
                           ? (p->catalog.flags & CATALOG_HAS_ROOM) != 0 ||
                                 (copy != NULL && copy->end >= f->best->entry.end)
                           : copy != NULL && keeper_now_ms(k) < p->seen_ms + k->cfg.repair_delay_ms;
        if (is_able && keeper_may_hold(p, f->regions)) {
            f->candidates[f->n_candidates++] = (struct placement_candidate){
                p->member.id, slice_str(p->member.region), p->catalog.fill, copy};
        }
    }
    if (f->n_candidates > 0) {
        f->n_chosen = placement_choose(f->id, f->candidates, f->n_candidates, f->chosen);
    }
}

/* Returns the position up to which all chosen nodes have a copy that others may rely on. */
static uint64_t facts_placed_end(const struct facts *f, struct keeper *k)
{
    uint64_t end = f->n_chosen > 0 ? UINT64_MAX : 0;

    for (size_t i = 0; i < f->n_chosen; i++) {
        const struct catalog_entry *copy = f->chosen[i]->copy;
        if (copy == NULL || (copy->flags & CATALOG_DROPPING) != 0 ||
            !keeper_peer(k, f->chosen[i]->id)->is_reachable) {
            return 0;
        }
        end = copy->end < end ? copy->end : end;
    }
    return end;
}

static bool facts_chose(const struct facts *f, uint64_t id)
{
    return (f->n_chosen > 0 && f->chosen[0]->id == id) ||
           (f->n_chosen > 1 && f->chosen[1]->id == id);
}

/* --- the status --- */

/* Unsent rows are listed by their period, so that the time between two outages stays complete. */
static bool survey_is_same_loss(const struct keeper_loss *l, const struct catalog_entry *e)
{
    return slice_eq(slice_str(l->node), e->text) &&
           l->is_unsent == ((e->flags & CATALOG_UNSENT) != 0) &&
           (!l->is_unsent || (e->oldest_us <= l->newest_us + KEEPER_GAP_US &&
                              l->oldest_us <= e->newest_us + KEEPER_GAP_US));
}

static void survey_loss(struct survey *s, const struct facts *f)
{
    const struct catalog_entry *e = f->loss;
    struct keeper_status *status = &s->status;
    uint64_t now_ms = (uint64_t)clock_cluster_ms(s->keeper->cfg.clock), rows;
    struct keeper_loss *l = status->losses;

    if (e == NULL || SEGMENT_IS_DERIVED(f->id) || e->end <= f->known_end ||
        (now_ms > s->keeper->cfg.keep_ms &&
         e->newest_us / 1000 < now_ms - s->keeper->cfg.keep_ms)) {
        return;
    }
    catalog_write_entry(e, &s->losses);
    while (l < status->losses + status->n_losses && l < status->losses + MEMBERS_MAX - 1 &&
           !survey_is_same_loss(l, e)) {
        l++;
    }
    if (l == status->losses + status->n_losses) {
        *l = (struct keeper_loss){.oldest_us = UINT64_MAX};
        (void)slice_copy_str(e->text, l->node, sizeof l->node);
        status->n_losses++;
    }
    rows = e->rows < e->end - f->known_end ? e->rows : e->end - f->known_end;
    status->lost += rows;
    l->rows += rows;
    l->teams |= (e->flags & CATALOG_UNSENT) != 0 ? e->purged : UINT64_MAX;
    l->is_unsent = l->is_unsent || (e->flags & CATALOG_UNSENT) != 0;
    l->oldest_us = e->oldest_us < l->oldest_us ? e->oldest_us : l->oldest_us;
    l->newest_us = e->newest_us > l->newest_us ? e->newest_us : l->newest_us;
}

/* Returns the rows of the copy of peer @i that no other reachable copy has. The copies of an open
 * segment differ by what is in flight, which does not count. Two leaving nodes cannot rely on each
 * other, but a dead one can rely on a leaving one. */
static uint64_t survey_last_copies(const struct keeper *k, const struct facts *f, size_t i)
{
    const struct catalog_entry *own = f->copies[i];
    uint64_t end = 0;

    for (size_t j = 0; j < k->n_peers; j++) {
        if (j != i && f->copies[j] != NULL && survey_reaches(&k->peers[j]) &&
            f->copies[j]->end > end &&
            !(survey_reaches(&k->peers[i]) && keeper_is_leaving(&k->peers[j]))) {
            end = f->is_open && survey_reaches(&k->peers[i]) ? UINT64_MAX : f->copies[j]->end;
        }
    }
    if (end >= own->end) {
        return 0;
    }
    return own->rows < own->end - end ? own->rows : own->end - end;
}

static void survey_member(struct survey *s, const struct facts *f, size_t i, uint64_t placed_end)
{
    const struct catalog_entry *copy = f->copies[i];
    struct keeper_member_status *m = &s->members[i];
    uint64_t last = survey_last_copies(s->keeper, f, i);
    bool has_place = f->n_candidates > (facts_chose(f, m->id) ? 1u : 0u);

    m->rows += copy->rows;
    m->last_copies += last;
    m->stranded += has_place ? 0 : last;
    if (!has_place) {
        m->pending += last;
    } else if (placed_end < copy->end) {
        m->pending += copy->end - placed_end < copy->rows ? copy->end - placed_end : copy->rows;
    }
}

static void survey_shortfall(struct survey *s, const struct facts *f)
{
    for (size_t i = 0; i < f->n_chosen && !f->is_open; i++) {
        const struct keeper_peer *p = keeper_peer(s->keeper, f->chosen[i]->id);
        const struct catalog_entry *best = &f->best->entry, *copy = f->chosen[i]->copy;
        const uint64_t end = copy != NULL ? copy->end : 0;
        if (p->is_reachable && end < best->end) {
            s->members[p - s->keeper->peers].to_fetch +=
                best->end - end < best->rows ? best->end - end : best->rows;
        }
    }
}

static void survey_count(struct survey *s, const struct facts *f, uint64_t placed_end,
                         size_t wanted)
{
    s->status.rows += f->rows;
    if (f->n_chosen < wanted || placed_end == 0) {
        s->status.under_replicated += f->rows;
    } else if (!f->is_open && placed_end < f->known_end) {
        s->status.under_replicated +=
            f->known_end - placed_end < f->rows ? f->known_end - placed_end : f->rows;
    }
    for (size_t i = 0; i < s->keeper->n_peers; i++) {
        if (f->copies[i] != NULL) {
            survey_member(s, f, i, placed_end);
        }
    }
    survey_shortfall(s, f);
}

/* --- this node's copy --- */

/* The saved catalog must show that the copy is dispensable, or a restart would report it lost. */
static void survey_drop(struct survey *s, uint64_t id)
{
    salvage_save_catalog(s->keeper);
    (void)segment_drop(s->store, id);
}

static void survey_own(struct survey *s, const struct facts *f, uint64_t placed_end, size_t wanted)
{
    struct keeper *k = s->keeper;
    struct segment *g = segment_find(s->store, f->id);
    bool is_chosen = facts_chose(f, s->self->member.id);

    if (is_chosen && !f->is_open && f->best->entry.end > (g != NULL ? g->end : 0) &&
        &k->peers[f->best->node] != s->self) {
        const struct repair_want want = {f->id, k->peers[f->best->node].member.id,
                                         f->best->entry.end};
        buf_add(&k->repair.wanted, &want, sizeof want);
    }
    if (g == NULL) {
        return;
    }
    g->safe_end = wanted == 0 ? g->end : f->n_chosen >= wanted ? placed_end : 0;
    if (is_chosen || f->n_chosen == 0 || f->n_chosen < wanted) {
        g->dropping = false;
    } else if (g->dropping && placed_end >= g->end && !walk_is_waiting(s->store, f->id)) {
        survey_drop(s, f->id);
    } else {
        g->dropping = !s->self->member.is_leaving; /* It stays a spare until the node is gone. */
    }
}

static void survey_segment(struct survey *s, const struct listing *v, size_t n)
{
    struct keeper *k = s->keeper;
    bool acts = s->store != NULL && s->self != NULL && s->self->is_reachable;
    struct facts f = {.id = v->entry.id};
    uint64_t placed_end;
    size_t wanted;

    facts_gather(&f, k, v, n);
    survey_loss(s, &f);
    if (f.rows == 0) { /* An empty copy was only kept so that no other one would refill it. */
        const struct segment *g = acts && f.id != 0 ? segment_find(s->store, f.id) : NULL;
        if (g != NULL && g->rows == 0 && !f.is_open && f.loss == NULL) {
            survey_drop(s, f.id);
        }
        return;
    }
    if (f.best != NULL) {
        facts_choose(&f, k);
    }
    placed_end = facts_placed_end(&f, k);
    wanted = keeper_copies_wanted(k, f.regions);
    if (!SEGMENT_IS_DERIVED(f.id)) {
        survey_count(s, &f, placed_end, wanted);
    }
    if (acts && f.best != NULL) {
        survey_own(s, &f, placed_end, wanted);
    }
}

void survey_run(struct keeper *k)
{
    struct survey s = {.keeper = k, .store = keeper_store(k), .self = keeper_self(k)};
    const struct listing *v;
    struct buf listings;
    size_t n;

    buf_init(&listings, 1u << 30);
    buf_init(&s.losses, CATALOG_BYTES_MAX / 4);
    for (size_t i = 0; i < k->n_peers; i++) {
        const struct keeper_peer *p = &k->peers[i];
        catalog_list(&listings, p->catalog.entries, i);
        s.members[i] = (struct keeper_member_status){
            .id = p->member.id,
            .is_reachable = p->is_reachable,
            .is_leaving = p == s.self ? k->was_leaving : p->member.is_leaving,
            .is_off = !p->is_reachable && p->is_unfit && (p->member.is_linked || p == s.self),
            .store_id = p->catalog.store_id,
            .is_known = p->is_known,
            .loose = p->catalog.loose};
        s.status.is_preliminary =
            s.status.is_preliminary ||
            (p->is_member && !p->was_asked && keeper_now_ms(k) < p->seen_ms + SURVEY_START_MS);
    }
    catalog_list(&listings, buf_slice(&k->losses), KEEPER_PEERS_MAX);
    v = catalog_sort(&listings, &n);
    buf_clear(&k->repair.wanted);
    k->repair.next = 0;
    for (size_t i = 0, run; i < n; i += run) {
        run = catalog_run(v + i, n - i);
        survey_segment(&s, v + i, run);
    }
    for (size_t i = 0; i < k->n_peers && s.status.n_members < MEMBERS_MAX; i++) {
        if (k->peers[i].is_member) {
            s.status.members[s.status.n_members++] = s.members[i];
            s.status.loose += s.members[i].loose;
        }
    }
    buf_clear(&k->losses);
    buf_add_slice(&k->losses, buf_slice(&s.losses));
    buf_deinit(&s.losses);
    buf_deinit(&listings);
    salvage_on_survey(k, &s.status);
    k->cfg.report(k->cfg.arg, &s.status);
}
