/* Usage that one incarnation leaves for the next to report.
 *
 * REGISTER carries as many of the cells that the ledger lacks as fit, and the cost of the others.
 * Once it is applied, what the ledger still lacks becomes cells of the new incarnation. The batch
 * that drops the old journal writes them to the new one, and SYNC reports them.
 *
 * So readiness does not depend on how much there is to report, and a crash at any point loses
 * nothing, because one of the journals has it. A carried cell was never charged to the incarnation
 * that reports it. The next REGISTER therefore does not count it as used, and carries it again.
 * Notes are no usage, so REGISTER has none. Those that the ledger lacks get new numbers. */
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "raft/command/usage_note.h"
#include "raft/state/totals/totals.h"

/* Gets what the ledger lacks of an old cell. Returns false if nothing, or if it is too late. */
static bool carryover_is_missing(const struct gov *g, const struct sync_cell *c,
                                 struct usage_sums *ret)
{
    const struct fsm *f = consensus_fsm(g->consensus);
    struct usage_sums known = {0};

    if (usage_is_late(f, c->hour)) {
        return false;
    }
    (void)usage_known(f, slice_str(g->name), g->past.meta.registered, c, &known);
    return usage_sums_beyond(&c->sums, &known, ret);
}

static bool carryover_is_own(const struct sync_cell *c)
{
    return c->worker != JOURNAL_CARRIED && !usage_is_note(c);
}

void carryover_remember(struct gov *g)
{
    struct journal_past *p = &g->past;

    arena_deinit(&g->past_arena); /* It has the journal of an even earlier incarnation. */
    arena_init(&g->past_arena, NULL);
    p->n_finals = 0;
    p->cells = mcells_all(g, &g->past_arena, &p->n_cells);
}

void carryover_report(const struct gov *g, struct arena *a, struct cmd *c, size_t max)
{
    const struct journal_past *p = &g->past;
    struct sync_cell rest = {.hour = SYNC_HOUR_REST};
    size_t own = 0, n = 0;
    struct usage_sums more;
    bool all;

    for (size_t i = 0; i < p->n_cells; i++) {
        own += carryover_is_own(&p->cells[i]);
    }
    all = own <= max;
    c->reg.cells = arena_alloc(a, ((all ? own : max) + 1) * sizeof *c->reg.cells);
    for (size_t i = 0; i < p->n_cells; i++) {
        const struct sync_cell *s = &p->cells[i];
        if (!carryover_is_own(s)) {
            continue;
        }
        if (all || (n + 1 < max && carryover_is_missing(g, s, &more))) {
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

void carryover_adopt(struct gov *g)
{
    const struct journal_past *p = &g->past;
    char tags[USAGE_TEXT_BYTES_MAX];

    for (size_t i = 0; i < p->n_cells; i++) {
        struct sync_cell c = p->cells[i];
        if (!usage_is_note(&c) && carryover_is_missing(g, &p->cells[i], &c.sums)) {
            c.worker = JOURNAL_CARRIED;
            mcells_add(g, &c);
        }
    }
    for (size_t i = 0; i < p->n_cells; i++) {
        struct sync_cell c = p->cells[i];
        if (usage_is_note(&c) && !totals_has_note(consensus_fsm(g->consensus), slice_str(g->name),
                                                  p->meta.registered, &c)) {
            c.worker = USAGE_NOTE_CARRIED;
            c.dims.at[USAGE_TAGS] = usage_note_tags(&c.dims, i + 1, tags);
            mcells_add(g, &c);
        }
    }
}
