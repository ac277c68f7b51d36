/* Usage that a life leaves to the next one.
 *
 *   REGISTER   has the cells that the ledger lacks, as many as fit, and what the others have cost
 *   applied    what the ledger lacks even so becomes cells of the new life: they are written to its
 *              journal by the batch that drops the old one, and leave by SYNC
 *
 * So a node is ready as soon however much it has to tell, and a crash at any point loses nothing:
 * either journal has it. An inherited cell is told but was never charged to the life that tells it,
 * so a REGISTER does not count it among what that life has used; it is inherited anew. */
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "raft/state/usage.h"

/* What the ledger lacks of a cell of the life that ends; false: nothing, or it is too late. */
static bool heir_lacks(const struct gov *g, const struct sync_cell *c, struct usage_sums *ret)
{
    const struct fsm *f = consensus_fsm(g->consensus);
    struct usage_sums known = {0};

    if (usage_is_late(f, c->hour)) {
        return false;
    }
    (void)usage_known(f, slice_str(g->name), g->past.meta.registered, c, &known);
    return usage_sums_beyond(&c->sums, &known, ret);
}

void heir_remember(struct gov *g)
{
    struct journal_past *p = &g->past;

    arena_deinit(&g->past_arena); /* What the journal said of an even earlier life. */
    arena_init(&g->past_arena, NULL);
    p->n_finals = 0;
    p->cells = mcells_all(g, &g->past_arena, &p->n_cells);
}

void heir_tell(const struct gov *g, struct arena *a, struct cmd *c, size_t max)
{
    const struct journal_past *p = &g->past;
    struct sync_cell rest = {.hour = SYNC_HOUR_REST};
    size_t own = 0, n = 0;
    struct usage_sums more;
    bool all;

    for (size_t i = 0; i < p->n_cells; i++) {
        own += p->cells[i].worker != JOURNAL_HEIR;
    }
    all = own <= max;
    c->reg.cells = arena_alloc(a, ((all ? own : max) + 1) * sizeof *c->reg.cells);
    for (size_t i = 0; i < p->n_cells; i++) {
        const struct sync_cell *s = &p->cells[i];
        if (s->worker == JOURNAL_HEIR) {
            continue;
        }
        if (all || (n + 1 < max && heir_lacks(g, s, &more))) {
            c->reg.cells[n++] = *s;
        } else {
            usage_sums_add(&rest.sums, &s->sums);
        }
    }
    if (!all && !c->reg.has_open) {
        for (int i = 0; i < USAGE_DIMS; i++) {
            rest.dims.at[i] = SLICE("");
        }
        c->reg.cells[n++] = rest;
    }
    c->reg.n_cells = n;
}

void heir_take(struct gov *g)
{
    const struct journal_past *p = &g->past;

    for (size_t i = 0; i < p->n_cells; i++) {
        struct sync_cell c = p->cells[i];
        if (heir_lacks(g, &p->cells[i], &c.sums)) {
            c.worker = JOURNAL_HEIR;
            mcells_add(g, &c);
        }
    }
}
