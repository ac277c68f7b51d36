#include "tests/unit/node_placement/world.h"

#include <stdio.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/telemetry/placement/placement.h"
#include "node/telemetry/store/peer_calls.h"

#define WORLD_EPOCH_MS   1700000000000
#define WORLD_TIMEOUT_MS 1000

struct message {
    struct list link;
    struct world_node *from;
    struct keeper_call *call;
    bool is_served;
    uint64_t due_ms;
};
struct batch {
    struct buf rows;
    size_t first, end;
};

struct world world;

int64_t world_wall_ms(void)
{
    return WORLD_EPOCH_MS + (int64_t)world.now_ms;
}

static uint64_t clock_on_mono(struct clock *c)
{
    (void)c;
    return world.now_ms * 1000;
}

static int64_t clock_on_wall(struct clock *c)
{
    (void)c;
    return world_wall_ms();
}

static const struct clock_ops clock_ops = {clock_on_mono, clock_on_wall};
static struct clock world_clock = {.ops = &clock_ops};

/* --- links --- */

static bool world_links(const struct world_node *a, const struct world_node *b)
{
    return a->store != NULL && b->store != NULL && (a == b || (!a->is_cut_off && !b->is_cut_off));
}

static void node_on_call(void *arg, struct keeper_call *c)
{
    struct message *m = mem_zalloc(sizeof *m);

    *m = (struct message){.from = arg, .call = c};
    list_push_back(&world.messages, &m->link);
}

static bool message_is_lost(const struct message *m, const struct world_node *to)
{
    return to != m->from && rng_below(&world.rng, 100) < world.loss_percent;
}

/* Calls arrive in order, as on a link. Responses take a random time. */
static void message_serve(struct message *m)
{
    struct keeper_call *c = m->call;
    struct world_node *to = world.nodes;
    bool sync, is_answered = false;

    while (to < world.nodes + MEMORY_DISKS && to->member.id != c->to) {
        to++;
    }
    if (to < world.nodes + MEMORY_DISKS && world_links(m->from, to) && !message_is_lost(m, to)) {
        c->status = keeper_serve(to->keeper, c->what, c->request, &c->answer, &sync);
        ASSERT(!sync || store_sync(to->store, NULL) == 0);
        is_answered = !message_is_lost(m, to);
    }
    if (!is_answered) {
        c->status = Q_EREFUSED;
        buf_clear(&c->answer);
    }
    m->is_served = true;
    m->due_ms =
        world.now_ms + (is_answered ? rng_below(&world.rng, 2) * WORLD_STEP_MS : WORLD_TIMEOUT_MS);
}

static void message_end(struct message *m)
{
    list_remove(&m->link);
    keeper_answered(m->call);
    mem_free(m);
}

void world_step(void)
{
    world.now_ms += WORLD_STEP_MS;
    clock_publish(&world_clock, &(struct clock_report){.confirmed_ms = world_wall_ms()});
    LIST_EACH (it, &world.messages) {
        struct message *m = LIST_ENTRY(it, struct message, link);
        if (!m->is_served) {
            message_serve(m);
        }
    }
    LIST_EACH_SAFE (it, &world.messages) {
        struct message *m = LIST_ENTRY(it, struct message, link);
        if (m->is_served && m->due_ms <= world.now_ms) {
            message_end(m);
        }
    }
    for (struct world_node *n = world.nodes; n < world.nodes + MEMORY_DISKS; n++) {
        if (n->keeper != NULL && world.now_ms >= n->tick_ms) {
            n->tick_ms = world.now_ms + keeper_tick(n->keeper);
        }
    }
}

/* --- nodes --- */

static struct store *node_store(void *arg)
{
    return ((struct world_node *)arg)->store;
}

static bool node_has_room(void *arg, size_t bytes)
{
    (void)bytes;
    return !((struct world_node *)arg)->is_full;
}

static struct retention *node_rules(void *arg)
{
    (void)arg;
    return world.rules;
}

static void node_on_report(void *arg, const struct keeper_status *s)
{
    struct world_node *n = arg;

    n->status = *s;
    n->status_ms = world.now_ms;
}

void world_tell_members(void)
{
    for (struct world_node *n = world.nodes; n < world.nodes + MEMORY_DISKS; n++) {
        struct keeper_member members[MEMORY_DISKS];
        size_t count = 0;
        for (struct world_node *m = world.nodes;
             n->keeper != NULL && m < world.nodes + MEMORY_DISKS; m++) {
            members[count] = m->member;
            members[count].is_self = m == n;
            members[count].is_linked = world_links(n, m);
            count += m->member.id != 0;
        }
        if (n->keeper != NULL) {
            keeper_set_members(n->keeper, members, count, !n->is_cut_off);
        }
    }
}

void world_start(struct world_node *n)
{
    static const uint8_t key[32];
    const struct keeper_cfg cfg = {&world_clock,       rng_u64(&world.rng),
                                   WORLD_EPOCH_MS / 2, WORLD_DELAY_MS,
                                   1u << 20,           node_store,
                                   node_has_room,      node_rules,
                                   node_on_call,       node_on_report,
                                   .arg = n,           .gateway = n->member.id == 0 ? "g" : NULL};

    ASSERT(store_open(&(struct store_cfg){n->disk, key, cfg.keep_ms, 0, &world_clock}, &n->store,
                      NULL) == 0);
    n->keeper = keeper_new(&cfg);
    n->status_ms = n->tick_ms = 0;
    keeper_set_residency(n->keeper, SLICE("e r0\n"));
    world_tell_members();
}

struct world_node *world_add(unsigned region)
{
    struct world_node *n = world.nodes;

    while (n->member.id != 0) {
        n++;
    }
    *n = (struct world_node){.member.id = ++world.next_id};
    (void)snprintf(n->disk, sizeof n->disk, "%u", (unsigned)(n - world.nodes));
    (void)snprintf(n->member.name, sizeof n->member.name, "n%s", n->disk);
    (void)snprintf(n->member.region, sizeof n->member.region, "r%u", region);
    world_start(n);
    return n;
}

/* The store is gone before the keeper stops, so that nothing more is written. */
void world_crash(struct world_node *n)
{
    if (n->store == NULL) {
        return;
    }
    memory_disk_crash((unsigned)(n - world.nodes), &world.rng);
    store_close(n->store);
    n->store = NULL;
    keeper_stop(n->keeper);
    LIST_EACH_SAFE (it, &world.messages) {
        struct message *m = LIST_ENTRY(it, struct message, link);
        if (m->from == n) {
            m->call->status = Q_ECANCELED;
            message_end(m);
        }
    }
    keeper_free(n->keeper);
    n->keeper = NULL;
    world_tell_members();
}

void world_remove(struct world_node *n)
{
    world_crash(n);
    memory_disk_erase((unsigned)(n - world.nodes));
    n->member.id = 0;
    world_tell_members();
}

void world_begin(uint64_t seed)
{
    memset(&world, 0, sizeof world);
    rng_init_seed(&world.rng, seed);
    list_init(&world.messages);
    world.rules = retention_new();
}

void world_end(void)
{
    for (struct world_node *n = world.nodes; n < world.nodes + MEMORY_DISKS; n++) {
        if (n->member.id != 0) {
            world_remove(n);
        }
    }
    retention_free(world.rules);
}

/* --- rows --- */

void world_make_row(const struct world_node *n, char team, bool is_request, struct buf *out)
{
    char id[SLICE_U64_BYTES];

    ASSERT(world.n_rows < WORLD_ROWS);
    row_add(out, &(struct row){.id = slice_u64(world.n_rows, id),
                               .node = slice_str(n->member.name),
                               .team = slice_of(&team, 1),
                               .kind = is_request ? ROW_REQUEST : ROW_SPAN,
                               .seen_us = (uint64_t)world_wall_ms() * 1000});
    world.rows[world.n_rows++] = (struct world_row){team, is_request, .written_ms = world.now_ms};
}

static void batch_on_written(void *arg, int status)
{
    struct batch *b = arg;

    for (size_t i = b->first; i < b->end; i++) {
        world.rows[i].is_acknowledged = status == 0;
    }
    buf_deinit(&b->rows);
    mem_free(b);
}

static struct batch *batch_new(const struct world_node *n, char team, bool is_request,
                               unsigned count, size_t headroom)
{
    struct batch *b = mem_alloc(sizeof *b);

    *b = (struct batch){.first = world.n_rows, .end = world.n_rows + count};
    buf_init(&b->rows, 1u << 20);
    while (b->rows.n < headroom) {
        buf_add_u8(&b->rows, 0);
    }
    while (count-- > 0) {
        world_make_row(n, team, is_request, &b->rows);
    }
    return b;
}

void world_write(struct world_node *n, char team, bool is_request, unsigned count)
{
    /* Some of these sizes have room for a call's header, and some do not. */
    const size_t headroom = is_request && count == 1 ? world.n_rows % 200 : 0;
    struct batch *b = batch_new(n, team, is_request, count, headroom);

    if (is_request) {
        keeper_take(n->keeper, &b->rows, headroom);
        batch_on_written(b, Q_EUNKNOWN);
    } else {
        keeper_write(n->keeper, buf_slice(&b->rows), false, batch_on_written, b);
    }
}

void world_write_derived(struct world_node *n, char team, unsigned count)
{
    struct batch *b = batch_new(n, team, false, count, 0);

    keeper_write(n->keeper, buf_slice(&b->rows), true, batch_on_written, b);
}

void world_sweep(struct world_node *n)
{
    ASSERT(sweep_begin(n->store, world.rules, world_wall_ms(), NULL) == 0);
    while (sweep_step(n->store, world.rules, UINT64_MAX, NULL) > 0) {
    }
    ASSERT(store_sync(n->store, NULL) == 0);
}

static bool scan_wants(void *arg, uint64_t oldest_us, uint64_t newest_us)
{
    (void)arg, (void)oldest_us, (void)newest_us;
    return true;
}

static void scan_visit(void *arg, const struct segment *g, uint64_t to, struct slice rows)
{
    struct slice bytes;
    struct row r;
    uint64_t id;

    (void)g, (void)to;
    while (row_next(&rows, &bytes) == 1) {
        ASSERT(row_read(bytes, &r) == 0 && scan_u64(r.id, WORLD_ROWS, &id) == 0);
        world.rows[id].holders |= 1u << ((struct world_node *)arg - world.nodes);
    }
}

void world_scan(void)
{
    for (size_t i = 0; i < world.n_rows; i++) {
        world.rows[i].holders = 0;
    }
    for (struct world_node *n = world.nodes; n < world.nodes + MEMORY_DISKS; n++) {
        ASSERT(n->store == NULL ||
               store_visit(n->store, &(struct store_visitor){scan_wants, scan_visit, n}) == 0);
    }
}

struct share { /* The segments that one node reads. */
    const struct buf *segments;
    uint64_t *count;
};

static void share_visit(void *arg, const struct segment *g, uint64_t to, struct slice rows)
{
    const struct share *s = arg;
    bool is_ours = false;
    struct slice bytes;
    struct row r;
    uint64_t id;

    (void)to;
    for (struct slice ids = buf_slice(s->segments); !is_ours && row_numbers(&ids, &id, 1);) {
        is_ours = id == g->id;
    }
    while (is_ours && row_next(&rows, &bytes) == 1) {
        *s->count += row_read(bytes, &r) == 0 && r.kind == ROW_REQUEST;
    }
}

uint64_t world_count(void)
{
    struct buf catalogs[MEMORY_DISKS], shares[MEMORY_DISKS], listings;
    const struct listing *v, *reader;
    struct catalog c;
    uint64_t count = 0;
    size_t n;
    bool sync;

    buf_init(&listings, 1u << 24);
    for (size_t i = 0; i < MEMORY_DISKS; i++) {
        struct keeper *k = world.nodes[i].keeper;
        buf_init(&catalogs[i], CATALOG_BYTES_MAX);
        buf_init(&shares[i], CATALOG_BYTES_MAX);
        ASSERT(k == NULL ||
               keeper_serve(k, RECORDS_CALL_CATALOG, SLICE(""), &catalogs[i], &sync) == 0);
        ASSERT(catalog_read(buf_slice(&catalogs[i]), &c));
        catalog_list(&listings, c.entries, i);
    }
    v = catalog_sort(&listings, &n);
    for (size_t i = 0, run; i < n; i += run) {
        run = catalog_run(v + i, n - i);
        if ((reader = placement_reader(v + i, run)) != NULL) {
            buf_add_u64le(&shares[reader->node], reader->entry.id);
        }
    }
    for (size_t i = 0; i < MEMORY_DISKS; i++) {
        struct share share = {&shares[i], &count};

        ASSERT(shares[i].n == 0 ||
               store_visit(world.nodes[i].store,
                           &(struct store_visitor){scan_wants, share_visit, &share}) == 0);
        buf_deinit(&catalogs[i]);
        buf_deinit(&shares[i]);
    }
    buf_deinit(&listings);
    return count;
}
