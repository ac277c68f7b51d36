/* Usage cells of all workers on their way to the leader: the newest cumulative value of each, until
 * a SYNC that carried it is answered. Notes (usage_note.h) are among them, in the order of their
 * numbers, and leave the journal with that answer. */
#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/lease/manager.h"
#include "raft/command/usage_note.h"
#include "raft/state/totals/totals.h"

#define MCELLS_MANY 1024 /* So many do not wait for the next regular SYNC. */

struct mcell {
    struct sync_cell cell;
    char *texts;
    uint64_t sent_seq; /* The newest SYNC that carried this value; 0: none. */
};

void mcells_init(struct gov *g)
{
    atomic_store(&g->shared.usage_open_max, USAGE_CELLS_OPEN_MAX);
    strmap_init(&g->cells);
}

static int64_t mcell_bytes(const struct mcell *m)
{
    return (int64_t)(sizeof *m + 2 * usage_dims_bytes(&m->cell.dims) + GOV_CELL_EXTRA_BYTES);
}

static void mcell_free(struct mcell *m)
{
    metric_add(METRIC_memory_usage_bytes, -mcell_bytes(m));
    mem_free(m->texts);
    mem_free(m);
}

void mcells_forget(struct gov *g)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&g->cells, &i)) != NULL;) {
        mcell_free(e->value);
    }
    strmap_deinit(&g->cells);
    strmap_init(&g->cells);
}

void mcells_deinit(struct gov *g)
{
    mcells_forget(g);
    strmap_deinit(&g->cells);
}

static struct slice mcell_text(char **at, struct slice s)
{
    struct slice copy = {*at, s.n};

    if (s.n > 0) {
        memcpy(*at, s.p, s.n);
    }
    *at += s.n;
    return copy;
}

/* The cell of the same key; a new one has no sums yet. */
static struct mcell *mcells_at(struct gov *g, const struct sync_cell *c)
{
    const struct usage_dims *d = &c->dims;
    struct buf key;
    struct mcell *m;
    char *at;

    buf_init(&key, 4096);
    buf_add_u32le(&key, c->worker);
    buf_add_u32le(&key, c->hour);
    for (int i = 0; i < USAGE_DIMS; i++) {
        buf_add_u16le(&key, (uint16_t)d->at[i].n);
        buf_add_slice(&key, d->at[i]);
    }
    m = strmap_get(&g->cells, buf_slice(&key));
    if (m == NULL) {
        m = mem_zalloc(sizeof *m);
        m->texts = mem_alloc(key.n);
        at = m->texts;
        for (int i = 0; i < USAGE_DIMS; i++) {
            m->cell.dims.at[i] = mcell_text(&at, d->at[i]);
        }
        m->cell.worker = c->worker;
        m->cell.hour = c->hour;
        strmap_put(&g->cells, buf_slice(&key), m);
        metric_add(METRIC_memory_usage_bytes, mcell_bytes(m));
    }
    m->sent_seq = 0;
    buf_deinit(&key);
    return m;
}

void mcells_add(struct gov *g, const struct sync_cell *c)
{
    usage_sums_add(&mcells_at(g, c)->cell.sums, &c->sums);
}

struct sync_cell *mcells_all(const struct gov *g, struct arena *a, size_t *ret_n)
{
    struct sync_cell *all = arena_alloc(a, (g->cells.n_live + 1) * sizeof *all);
    struct strmap_entry *e;
    size_t n = 0;

    for (size_t i = 0; (e = strmap_next(&g->cells, &i)) != NULL;) {
        all[n] = ((const struct mcell *)e->value)->cell;
        usage_dims_keep(&all[n++].dims, a);
    }
    *ret_n = n;
    return all;
}

void mcells_write(const struct gov *g, struct batch *b, uint32_t inc)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&g->cells, &i)) != NULL;) {
        journal_put_cell(b, inc, &((const struct mcell *)e->value)->cell);
    }
}

static void mcells_drop_note(struct gov *g, const struct sync_cell *note)
{
    g->dropped = g->dropped != NULL ? g->dropped : batch_new();
    journal_del_cell(g->dropped, g->meta.registered, note);
}

/* Names beyond a team's quota end here, so that they take no room in the log. */
void gov_deliver_cells(struct letter *l)
{
    struct gov_cells *c = CONTAINER_OF(l, struct gov_cells, letter);
    struct gov *g = c->gov;

    if (c->inc == g->meta.registered) {
        for (const struct sync_cell *s = c->cells; s < c->cells + c->n; s++) {
            if (usage_is_note(s) && !totals_may_admit(consensus_fsm(g->consensus), s)) {
                mcells_drop_note(g, s);
            } else {
                mcells_at(g, s)->cell.sums = s->sums;
            }
        }
        atomic_store(&g->shared.usage_backlog, (uint32_t)g->cells.n_live);
    }
    if (c->is_last && --g->usage_awaited == 0) {
        register_look(g);
    }
    arena_deinit(&c->arena);
    mem_free(c);
}

size_t mcells_take(struct gov *g, uint64_t seq, struct sync_cell *out, size_t max)
{
    bool awaits_note = false; /* Later ones would make the ledger ignore it. */
    uint32_t untold = UINT32_MAX;
    struct strmap_entry *e;
    size_t n = 0;

    for (size_t i = 0; (e = strmap_next(&g->cells, &i)) != NULL;) {
        struct mcell *m = e->value;
        untold = m->cell.hour < untold ? m->cell.hour : untold;
        /* Sent but not answered yet: again only when the answer is overdue. */
        if (n < max && (m->sent_seq == 0 || m->sent_seq + 8 < seq) &&
            !(awaits_note && usage_is_note(&m->cell))) {
            out[n++] = m->cell;
            m->sent_seq = seq;
        } else if (usage_is_note(&m->cell)) {
            awaits_note = true;
        }
    }
    atomic_store(&g->shared.usage_untold, untold);
    atomic_store(&g->shared.usage_open, (uint32_t)usage_n_open(consensus_fsm(g->consensus)));
    atomic_store(&g->shared.usage_open_max,
                 (uint32_t)usage_caps_of(consensus_fsm(g->consensus)).open);
    return n;
}

void mcells_resend(struct gov *g)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&g->cells, &i)) != NULL;) {
        ((struct mcell *)e->value)->sent_seq = 0;
    }
}

struct usage_sums mcells_unreported(const struct gov *g)
{
    struct usage_sums sum = {0};
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&g->cells, &i)) != NULL;) {
        const struct sync_cell *c = &((const struct mcell *)e->value)->cell;
        struct usage_sums known = {0}, more;
        (void)usage_known(consensus_fsm(g->consensus), slice_str(g->name), g->meta.registered, c,
                          &known);
        if (!usage_is_note(c) && usage_sums_beyond(&c->sums, &known, &more)) {
            usage_sums_add(&sum, &more);
        }
    }
    return sum;
}

void mcells_acked(struct gov *g, uint64_t seq)
{
    bool has_notes = false;
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&g->cells, &i)) != NULL;) {
        struct mcell *m = e->value;
        if (m->sent_seq == seq) {
            if (usage_is_note(&m->cell)) {
                mcells_drop_note(g, &m->cell);
                has_notes = true;
            }
            strmap_remove(&g->cells, slice_of(e->key, e->key_n));
            mcell_free(m);
        }
    }
    atomic_store(&g->shared.usage_backlog, (uint32_t)g->cells.n_live);
    if (has_notes && g->cells.n_live >= MCELLS_MANY) {
        lease_sync_soon(g, 1);
    }
}
