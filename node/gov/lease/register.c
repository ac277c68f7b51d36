/* Incarnations: each life of this node on the ledger begins with REGISTER(inc), which also closes
 * the life before it.
 *
 *   boot -> journal read -> INC durable -> REGISTER applied -> "registered" durable -> admission
 *
 * When it does not go well: a REGISTER that is refused is tried again with the incarnation that the
 * ledger names, without the journal's numbers (they are of another life: an old copy of the disk);
 * then everything
 * outstanding of that life is charged. A fence for silence ends no incarnation (lease_answer.c).
 * One that is closed while it lives, by SET_TIME, lets its requests
 * end for up to REGISTER_DRAIN_MS, then registers anew with what it knows exactly. A node that
 * stops cleanly puts the same into its journal, in case no quorum is left to take its RELEASE. */
#include "base/check.h"
#include "base/crypto.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/plant.h"
#include "node/gov/lease/each/unbooked.h"
#include "node/gov/lease/mail.h"
#include "node/gov/lease/manager.h"
#include "raft/state/ledger.h"
#include "raft/state/levels/fsm_level.h"

#define REGISTER_RETRY_MS 200
#define REGISTER_DRAIN_MS 5000
#define REGISTER_LOOK_MS  100

static void register_submit(struct gov *g);

/* The newest incarnation that the ledger is known to have. Our state machine may be older than our
 * own journal: what was restored from a snapshot, before the log behind it is applied again. */
static uint32_t register_ledger_inc(const struct gov *g)
{
    const struct member *m = fsm_member(consensus_fsm(g->consensus), slice_str(g->name));
    uint32_t inc = m != NULL ? m->inc : 0;

    if (g->past.found && g->past.meta.registered > inc && !PLANTED(incarnation_again)) {
        inc = g->past.meta.registered;
    }
    return g->ledger_inc > inc ? g->ledger_inc : inc;
}

/* Which incarnation to begin, and whether the journal's numbers are those of the one before. */
static uint32_t register_choose(struct gov *g, bool *ret_journal_ok)
{
    uint32_t ledger = register_ledger_inc(g);
    const struct journal_meta *m = &g->past.meta;
    uint32_t ours = m->inc > m->registered ? m->inc : m->inc + 1;

    if (!g->past.found) {
        *ret_journal_ok = false;
        return ledger + 1;
    }
    /* Equal: an earlier REGISTER was applied but its answer never reached this disk. */
    if (!g->past_refused && (ours == ledger + 1 || (ours == ledger && g->meta.inc == ours))) {
        /* After a gap, this disk has only begun to register, and knows nothing of that spending. */
        *ret_journal_ok = ours == m->registered + 1;
        return ours;
    }
    *ret_journal_ok = false;
    return ledger + 1;
}

static void register_meta_durable(struct db_write *w)
{
    struct gov *g = CONTAINER_OF(w, struct gov, meta_write);

    g->meta_busy = false;
    if (g->sm.state == GOV_STATE_STOPPED) {
        return;
    }
    if (g->meta.registered != g->meta.inc) {
        register_submit(g);
        return;
    }
    if (!g->has_begun_live) { /* Until now, another crash needed what the last one had left. */
        g->has_begun_live = true;
        live_begin(g->shared.live, &g->meta);
    }
    sm_move(&g->sm, GOV_STATE_ACTIVE);
    unbooked_start(g);
    permit_takeover_begin(&g->permits);
    atomic_store(&g->shared.fresh_until_us, loop_now_us(g->loop) + g->stale_ms * 1000);
    atomic_store(&g->shared.inc, g->meta.registered);
    LOG_INFO("registered with the ledger", LOG_U64("incarnation", g->meta.registered));
    g->caught_up = true;
    g->applied(g);
    lease_start(g);
}

static void register_write_meta(struct gov *g, bool drop)
{
    ASSERT(!g->meta_busy);
    g->meta_busy = true;
    g->meta_write.batch = batch_new();
    journal_put_meta(g->meta_write.batch, &g->meta);
    if (drop) {
        journal_drop_before(g->meta_write.batch, g->meta.registered);
        mcells_write(g, g->meta_write.batch, g->meta.registered);
    }
    g->meta_write.reply = g->mailbox;
    g->meta_write.cb = register_meta_durable;
    db_write(g->shared.db, &g->meta_write);
}

/* The life before is closed: what it leaves to tell is ours. */
static void register_inherit(struct gov *g, bool believed)
{
    mcells_forget(g);
    if (g->past_told && believed) {
        carryover_adopt(g);
    }
    g->past.n_finals = 0;
    g->past.n_cells = 0;
}

static void register_done(struct submit *s)
{
    struct gov *g = CONTAINER_OF(s, struct gov, submit);

    g->submit_busy = false;
    g->past_kept = s->result.status == Q_EUNKNOWN && g->past_told;
    if (g->sm.state != GOV_STATE_REGISTERING) {
        return;
    }
    if (s->result.status == 0) {
        if ((s->result.revision & LEDGER_BELIEVED) == 0) {
            permit_store_distrust(g->permits.store);
            if (g->past.found) {
                unbooked_distrust(g);
            }
        }
        register_inherit(g, (s->result.revision & LEDGER_BELIEVED) != 0);
        parts_forget(g);
        g->meta.registered = g->meta.inc;
        if (!g->has_begun_live) {
            crypto_random(&g->meta.token, sizeof g->meta.token);
            g->meta.token |= 1;
        }
        g->ledger_inc = g->meta.inc;
        g->past.found = true; /* From now on the journal is this life's. */
        g->past_refused = false;
        g->past.meta = g->meta;
        retire_forget(g);
        register_write_meta(g, true);
        return;
    }
    if (s->result.status != Q_ENOQUORUM && s->result.status != Q_EUNKNOWN &&
        s->result.status != Q_EBUSY) {
        LOG_WARN("the ledger refused our incarnation", LOG_U64("incarnation", g->meta.inc),
                 LOG_U64("ledger_incarnation", s->result.revision),
                 LOG_STR("why", s->result.err.text));
        if (s->result.revision > g->ledger_inc) {
            g->ledger_inc = (uint32_t)s->result.revision;
        }
        /* Ours by number, but lived by another copy of this disk: its journal is not ours. */
        g->past_refused = g->past_refused || s->result.revision >= g->meta.inc;
    }
    sm_move(&g->sm, GOV_STATE_WAITING);
    timer_start(&g->register_timer, REGISTER_RETRY_MS);
}

/* Into g->submit_cmd. */
static int register_encode(struct gov *g, struct cmd *c)
{
    consensus_origin(g->consensus, &c->origin, &c->origin_inc);
    c->reqno = consensus_reqno(g->consensus);
    buf_clear(&g->submit_cmd);
    return cmd_encode(c, &g->submit_cmd);
}

/* Cells that make it too large are told afterwards (carryover.c). */
static int register_encode_some(struct gov *g, struct arena *arena, struct cmd *c)
{
    int rv = Q_ETOOBIG;

    for (size_t cells = SYNC_CELLS_MAX; rv == Q_ETOOBIG && cells > 0; cells /= 2) {
        if (g->past_told) {
            carryover_report(g, arena, c, cells);
        }
        rv = register_encode(g, c);
    }
    return rv;
}

static enum cmd_lost register_lost(const struct gov *g)
{
    if (g->past.meta.token == 0) {
        return CMD_LOST_NOTHING;
    }
    if (!g->past.is_exact) {
        return CMD_LOST_MEMORY;
    }
    return g->past.n_open > 0 ? CMD_LOST_CALLS : CMD_LOST_NOTHING;
}

/* What the life before has used, which a REGISTER tells. */
static void register_past(struct gov *g, struct arena *arena, struct cmd *c)
{
    g->past_told = c->reg.journal_ok && c->reg.inc == g->past.meta.registered + 1;
    if (c->reg.journal_ok && g->past_used) { /* Fenced while alive: memory knows better. */
        lease_finals(g, arena, c);
        if (!g->past_kept) {
            carryover_remember(g);
        }
    } else if (g->past_told) {
        c->reg.finals = g->past.finals;
        c->reg.n_finals = g->past.n_finals;
        c->reg.lost = register_lost(g);
    }
    if (g->past_told && g->parts.state == PARTS_TAKEN) {
        c->reg.n_finals = 0;
        c->reg.has_open = true;
        c->reg.open = parts_open(g);
    }
}

static void register_parts_done(struct gov *g)
{
    int status = g->submit.result.status;

    if (g->sm.state != GOV_STATE_REGISTERING) {
        return;
    }
    if (status == Q_ENOQUORUM || status == Q_EUNKNOWN || status == Q_EBUSY) {
        parts_forget(g);
        sm_move(&g->sm, GOV_STATE_WAITING);
        timer_start(&g->register_timer, REGISTER_RETRY_MS);
        return;
    }
    register_submit(g);
}

static void register_submit(struct gov *g)
{
    struct cmd c = {.type = CMD_REGISTER};
    struct arena arena;
    int rv;

    arena_init(&arena, NULL);
    permit_store_begin(g->permits.store, g->meta.inc);
    (void)register_choose(g, &c.reg.journal_ok);
    c.reg.node = slice_str(g->name);
    c.reg.inc = g->meta.inc;
    c.reg.last_seq = g->meta.seq;
    register_past(g, &arena, &c);
    rv = register_encode_some(g, &arena, &c);
    if (rv == Q_ETOOBIG && g->past_told && g->parts.state == PARTS_NONE) {
        parts_begin(g, g->past.meta.registered, &c, register_parts_done);
        arena_deinit(&arena);
        return;
    }
    if (rv == Q_ETOOBIG) { /* A lease without its final is taken for unused: all or none. */
        LOG_WARN("too many accounts for one REGISTER: all that was held is presumed spent",
                 LOG_U64("accounts", c.reg.n_finals));
        c.reg.journal_ok = g->past_told = false;
        c.reg.n_finals = c.reg.n_cells = 0;
        rv = register_encode(g, &c);
    }
    if (rv != 0) {
        LOG_ERROR("cannot register with the ledger", LOG_STR("why", err_str(rv)));
        sm_move(&g->sm, GOV_STATE_WAITING);
        timer_start(&g->register_timer, REGISTER_RETRY_MS * 10);
    } else {
        if (g->past.found && !g->past_used && g->past.n_open > 0) {
            LOG_WARN("requests that were in flight count against hard budgets at their bound",
                     LOG_U64("requests", g->past.n_open));
        }
        g->submit = (struct submit){.cmd = buf_slice(&g->submit_cmd), .cb = register_done};
        g->submit_busy = true;
        consensus_submit(g->consensus, &g->submit);
    }
    arena_deinit(&arena);
}

/* Workers hold their latest usage back for a moment, and it cannot be reported after REGISTER.
 * Requests that end after their answer lose their attribution, so they are asked only when a leader
 * can take the REGISTER. */
static bool register_has_usage(struct gov *g)
{
    if (!g->usage_asked) {
        if (atomic_load(&g->shared.leaderless_us) != 0) {
            return false; /* gov_on_leader() looks again. */
        }
        g->usage_asked = true;
        g->usage_awaited = g->n_workers;
        gov_ping_workers(g, gov_deliver_flush);
    }
    return g->usage_awaited == 0;
}

void register_look(struct gov *g)
{
    bool journal_ok;

    if (g->consensus == NULL || g->sm.state == GOV_STATE_ACTIVE ||
        g->sm.state == GOV_STATE_REGISTERING || g->meta_busy || g->submit_busy) {
        return;
    }
    if (g->sm.state == GOV_STATE_FENCED) {
        if (!lease_idle(g) && loop_now_ms(g->loop) - g->fenced_ms < REGISTER_DRAIN_MS) {
            timer_start(&g->register_timer, REGISTER_LOOK_MS);
            return;
        }
        if (!register_has_usage(g)) {
            return;
        }
    } else if (g->sm.state != GOV_STATE_WAITING || timer_is_running(&g->register_timer)) {
        return; /* Releasing or stopped; or refused just now: each try is an entry of the log. */
    }
    if (fsm_member(consensus_fsm(g->consensus), slice_str(g->name)) == NULL ||
        !fsm_is_served(consensus_fsm(g->consensus))) {
        return; /* Looked at again when more has been applied. */
    }
    sm_move(&g->sm, GOV_STATE_REGISTERING);
    g->is_gateway = fsm_member(consensus_fsm(g->consensus), slice_str(g->name))->gateway;
    g->meta.inc = register_choose(g, &journal_ok);
    if (!journal_ok && !g->past.found) {
        const struct member *m = fsm_member(consensus_fsm(g->consensus), slice_str(g->name));
        g->meta.seq = m->seq > g->meta.seq ? m->seq : g->meta.seq;
    }
    g->meta.registered = g->past.meta.registered;
    register_write_meta(g, false);
}

void register_fenced(struct gov *g, uint32_t ledger_inc)
{
    LOG_WARN("the ledger has closed our incarnation; a new one begins",
             LOG_U64("incarnation", g->meta.registered), LOG_U64("ledger_incarnation", ledger_inc));
    sm_move(&g->sm, GOV_STATE_FENCED);
    g->ledger_inc = ledger_inc;
    g->fenced_ms = loop_now_ms(g->loop);
    g->usage_asked = false;
    g->past_used = true;
    g->past.found = true;
    g->past.meta = g->meta;
    parts_forget(g);
    lease_stop(g);
    register_look(g);
}

static void register_on_timer(struct timer *t)
{
    register_look(CONTAINER_OF(t, struct gov, register_timer));
}

void register_init(struct gov *g)
{
    timer_init(&g->register_timer, g->loop, register_on_timer);
    buf_init(&g->submit_cmd, CMD_BYTES_MAX);
    g->meta = g->past.meta;
    g->past_used = false;
}

/* --- leaving --- */

static void register_warn_unreported(const struct gov *g)
{
    const struct usage_sums sums = mcells_unreported(g);
    char text[AMOUNT_TEXT_BYTES];

    if (sums.requests > 0 || sums.cost_pusd > 0) {
        LOG_WARN("stopping with unreported usage; start this node with the same data directory to "
                 "report it",
                 LOG_STR("unreported_usd", amount_text(sums.cost_pusd, 12, text)),
                 LOG_U64("requests", sums.requests));
    }
}

static void register_released(struct gov *g)
{
    void (*cb)(void *arg) = g->release_cb;

    timer_stop(&g->release_timer);
    if (g->sm.state == GOV_STATE_RELEASING) {
        sm_move(&g->sm, GOV_STATE_STOPPED);
    }
    g->release_cb = NULL;
    if (cb != NULL) {
        register_warn_unreported(g);
        cb(g->release_arg);
    }
}

static void register_close_durable(struct db_write *w)
{
    (void)w; /* Nobody waits: db_close() completes the write, and until then the marks hold. */
}

/* Only for an incarnation that this process has lived: the marks of a crashed one must stay. The
 * strict journal is exact already. */
static void register_close_journal(struct gov *g, const struct cmd *c)
{
    g->close_write =
        (struct db_write){.batch = batch_new(), .reply = g->mailbox, .cb = register_close_durable};
    g->meta.token = 0;
    journal_put_meta(g->close_write.batch, &g->meta);
    if (g->shared.watermark) {
        mark_make_exact(g, c, g->close_write.batch);
    }
    db_write(g->shared.db, &g->close_write);
}

static void register_release_done(struct submit *s)
{
    struct gov *g = CONTAINER_OF(s, struct gov, submit);

    g->submit_busy = false;
    if (s->result.status == 0) {
        LOG_INFO("all leases were returned to the ledger");
        mcells_forget(g);
    }
    register_released(g);
}

static void register_release_late(struct timer *t)
{
    register_released(CONTAINER_OF(t, struct gov, release_timer));
}

static void register_told(struct submit *s)
{
    mem_free(s); /* What is lost is in the journal: the next life tells it. */
}

/* Usage that goes before a RELEASE, since nothing of a closed life is heard. */
static void register_tell(struct gov *g, struct sync_cell *cells, size_t n, uint64_t deadline_ms)
{
    struct cmd_sync sync = {
        .node = slice_str(g->name), .inc = g->meta.registered, .cells = cells, .n_cells = n};
    struct submit *s = mem_zalloc(sizeof *s);
    struct cmd c = {.type = CMD_BATCH};
    int rv;

    c.batch.syncs = &sync;
    c.batch.n_syncs = 1;
    buf_clear(&g->submit_cmd);
    rv = cmd_encode(&c, &g->submit_cmd);
    ASSERT(rv == 0);
    s->cmd = buf_slice(&g->submit_cmd);
    s->deadline_ms = deadline_ms;
    s->cb = register_told;
    consensus_submit(g->consensus, s);
}

static void register_release_submit(struct gov *g)
{
    g->submit = (struct submit){.cmd = buf_slice(&g->submit_cmd),
                                .deadline_ms = g->release_timer.at_ms,
                                .cb = register_release_done};
    g->submit_busy = true;
    consensus_submit(g->consensus, &g->submit);
}

static struct cmd register_release_cmd(const struct gov *g)
{
    struct cmd c = {.type = CMD_RELEASE};

    c.reg.node = slice_str(g->name);
    c.reg.inc = g->meta.registered;
    c.reg.journal_ok = true;
    c.reg.last_seq = g->meta.seq;
    return c;
}

/* All that was used is told: the rest goes back. */
static void register_release_parts(struct gov *g)
{
    struct cmd c = register_release_cmd(g);

    c.reg.has_open = true;
    c.reg.open = parts_open(g);
    if (g->sm.state == GOV_STATE_RELEASING && g->parts.state == PARTS_TAKEN &&
        register_encode(g, &c) == 0) {
        register_release_submit(g);
    }
}

static void register_release_leases(struct gov *g)
{
    struct cmd c = register_release_cmd(g);
    struct sync_cell *cells;
    struct arena arena;
    size_t n;
    int rv;

    if (g->sm.state != GOV_STATE_RELEASING) {
        return;
    }
    arena_init(&arena, NULL);
    lease_finals(g, &arena, &c);
    cells = mcells_all(g, &arena, &n);
    for (; n > CMD_PART_CELLS; n -= CMD_PART_CELLS, cells += CMD_PART_CELLS) {
        register_tell(g, cells, CMD_PART_CELLS, g->release_timer.at_ms);
    }
    c.reg.cells = cells;
    c.reg.n_cells = n;
    rv = register_encode(g, &c);
    if (rv == Q_ETOOBIG && n > 0) {
        register_tell(g, cells, n, g->release_timer.at_ms);
        c.reg.n_cells = 0;
        rv = register_encode(g, &c);
    }
    if (rv == Q_ETOOBIG) {
        parts_begin(g, g->meta.registered, &c, register_release_parts);
    } else {
        register_release_submit(g);
    }
    arena_deinit(&arena);
}

/* Charges are booked first, because the node stops after its RELEASE, and may never return. */
void register_release(struct gov *g, uint64_t max_ms, void (*done)(void *arg), void *arg)
{
    bool active = g->sm.state == GOV_STATE_ACTIVE;
    struct arena arena;
    struct cmd c;

    g->release_cb = done;
    g->release_arg = arg;
    timer_init(&g->release_timer, g->loop, register_release_late);
    timer_stop(&g->register_timer);
    sm_move(&g->sm, active ? GOV_STATE_RELEASING : GOV_STATE_STOPPED);
    if (active) {
        lease_stop(g);
    }
    if (active || g->past_used) {
        arena_init(&arena, NULL);
        c = register_release_cmd(g);
        lease_finals(g, &arena, &c);
        register_close_journal(g, &c);
        arena_deinit(&arena);
    }
    if (!active || g->submit_busy) {
        timer_start(&g->release_timer, 1);
        return;
    }
    timer_start(&g->release_timer, max_ms);
    unbooked_drain(g, max_ms / 2, register_release_leases);
}
