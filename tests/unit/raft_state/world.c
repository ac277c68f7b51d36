#include "tests/unit/raft_state/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/raft_state/world_i.h"

static uint64_t below(struct world *w, uint64_t n)
{
    return rng_below(&w->rng, n);
}

static void apply(struct world *w, struct cmd *c)
{
    w->k.t_ms += (int64_t)below(w, w->has_plans ? 10000 : 30000);
    (void)kit_apply(&w->k, c);
    if (w->has_plans) {
        plans_applied(w, c);
    } else {
        oracle_check(w);
    }
}

/* --- nodes --- */

static i128 free_of(const struct slot *s)
{
    return s->G - s->R - s->S - s->reserved;
}

static void journal(struct world *w, struct node *n, struct slot *s)
{
    (void)n;
    if (w->mutant != MUTANT_LAZY_DISK || below(w, 4) == 0) {
        s->journal = s->S + s->reserved;
    }
}

static void start_request(struct world *w, struct node *n)
{
    size_t at;
    i128 bound;

    if (!n->is_up || n->n_slots == 0 || n->n_open == OPEN_MAX) {
        return;
    }
    at = below(w, n->n_slots);
    bound = 1 + (i128)below(w, w->has_plans ? 4 : 12);
    for (size_t i = 0; w->has_plans && i < n->n_slots && free_of(&n->slots[at]) < bound; i++) {
        at = (at + 1) % n->n_slots; /* A plan shows only once its windows are used up. */
    }
    if (free_of(&n->slots[at]) >= bound) {
        n->slots[at].reserved += bound;
        journal(w, n, &n->slots[at]);
        n->open[n->n_open++] = (struct open_request){at, bound, fsm_now_ms(w->k.f)};
    }
}

static void end_request(struct world *w, struct node *n)
{
    struct open_request r;
    struct slot *s;
    size_t at;
    i128 cost;

    if (n->n_open == 0) {
        return;
    }
    at = below(w, n->n_open);
    r = n->open[at];
    n->open[at] = n->open[--n->n_open];
    s = &n->slots[r.slot];
    cost = (i128)below(w, (uint64_t)r.bound + 1);
    cost = w->mutant == MUTANT_NO_INC ? r.bound : cost; /* Little slack, so that it is seen. */
    cost = w->has_plans && below(w, 4) != 0 ? r.bound : cost;
    oracle_bill(w, s, r.t_ms, cost);
    s->reserved -= r.bound;
    s->S += cost;
    journal(w, n, s);
}

static void give_back(struct world *w, struct node *n)
{
    struct slot *s;
    i128 idle;

    if (n->n_slots == 0) {
        return;
    }
    s = &n->slots[below(w, n->n_slots)];
    idle = free_of(s);
    if (idle > 0) {
        i128 most = 1 + (i128)below(w, (uint64_t)idle);
        s->R += most;
        if (w->mutant == MUTANT_KEEP) {
            s->G += most; /* It forgets to lower what it may use. */
        }
    }
}

static struct message *post(struct world *w)
{
    if (w->n_net == NET_MAX) { /* The oldest is lost. */
        memmove(w->net, w->net + 1, (NET_MAX - 1) * sizeof w->net[0]);
        w->n_net--;
    }
    w->net[w->n_net] = (struct message){.n = 0};
    return &w->net[w->n_net++];
}

static void send_sync(struct world *w, size_t i)
{
    struct node *n = &w->nodes[i];
    struct message *m;

    if (!n->is_up || n->knows_fenced) {
        return;
    }
    m = post(w);
    m->node = i;
    m->inc = n->inc;
    m->seq = ++n->seq;
    for (size_t s = 0; s < n->n_slots; s++) {
        m->items[m->n++] = (struct cmd_sync_item){.acct = n->slots[s].acct,
                                                  .wid = n->slots[s].wid,
                                                  .S = n->slots[s].S,
                                                  .R = n->slots[s].R};
    }
    for (uint64_t a = 1; a <= ACCTS && m->n + ACCTS < SLOTS; a++) { /* Wishes for the present. */
        struct account_view v;
        assert_int_equal(fsm_account_by_id(w->k.f, a, &v), 0);
        m->items[m->n++] = (struct cmd_sync_item){.acct = a, .wid = v.wid};
    }
}

static struct slot *slot_of(struct node *n, uint64_t acct, uint32_t wid)
{
    for (size_t i = 0; i < n->n_slots; i++) {
        if (n->slots[i].acct == acct && n->slots[i].wid == wid) {
            return &n->slots[i];
        }
    }
    if (n->n_slots == SLOTS - ACCTS) {
        return NULL;
    }
    n->slots[n->n_slots] = (struct slot){.acct = acct, .wid = wid};
    return &n->slots[n->n_slots++];
}

static void receive_reply(struct world *w, const struct message *m)
{
    struct node *n = &w->nodes[m->node];

    if (!n->is_up || m->inc != n->inc) {
        return;
    }
    for (size_t i = 0; i < m->n; i++) {
        struct slot *s = slot_of(n, m->items[i].acct, m->items[i].wid);
        i128 G = m->items[i].g;
        if (s != NULL && w->mutant == MUTANT_KEEP) {
            s->G = i128_max(s->G, G + s->R); /* See give_back(). */
        } else if (s != NULL) {
            s->G = i128_max(s->G, G);
        }
    }
}

/* --- the leader --- */

static void mutate(struct world *w, struct message *m, const struct fsm_member *member)
{
    for (size_t i = 0; i < m->n; i++) {
        struct ledger_lease l;
        if (w->mutant == MUTANT_DELTA && m->items[i].R > 0 &&
            ledger_lease(w->k.f, m->items[i].acct, m->items[i].wid, member->node, m->inc, &l)) {
            m->items[i].R = i128_min(l.R + m->items[i].R, l.G - i128_max(l.S, m->items[i].S));
        }
    }
}

static void receive_sync(struct world *w, const struct message *sent)
{
    struct message m = *sent, *reply;
    struct node *n = &w->nodes[m.node];
    const struct fsm_member *member = fsm_member_find(w->k.f, slice_str(n->name));
    struct cmd_sync s = {.node = slice_str(n->name)};
    struct cmd c = {.type = CMD_BATCH};

    if (w->mutant == MUTANT_NO_INC) {
        m.inc = member->pub.inc;
    }
    for (size_t i = 0; i < m.n; i++) {
        m.items[i].g = below(w, w->mutant == MUTANT_NO_INC ? 1 : 3) == 0 ? (i128)below(w, 60) : 0;
        m.items[i].g /= w->has_plans ? 3 : 1;
    }
    mutate(w, &m, member);
    s.inc = m.inc;
    s.seq = m.seq;
    s.items = m.items;
    s.n_items = m.n;
    c.batch.syncs = &s;
    c.batch.n_syncs = 1;
    apply(w, &c);
    member = fsm_member_find(w->k.f, slice_str(n->name));
    if (member->pub.fenced || member->pub.inc != m.inc) {
        n->knows_fenced = n->knows_fenced || (n->is_up && sent->inc == n->inc && below(w, 2));
        return;
    }
    if (w->mutant == MUTANT_NONE && below(w, 4) == 0) { /* The same entry again changes nothing. */
        uint64_t hash = fsm_hash(w->k.f);
        struct buf b;
        buf_init(&b, CMD_BYTES_MAX);
        assert_int_equal(cmd_encode(&c, &b), 0);
        cmd_stamp(b.p, b.n, w->k.t_ms, false);
        fsm_apply(w->k.f, w->k.index, buf_slice(&b), &w->k.res);
        assert_true(fsm_hash(w->k.f) == hash);
        buf_deinit(&b);
    }
    reply = post(w);
    *reply = m;
    reply->is_reply = true;
    for (size_t i = 0; i < m.n; i++) {
        struct ledger_lease l;
        bool found = ledger_lease(w->k.f, m.items[i].acct, m.items[i].wid, member->node, m.inc, &l);
        reply->items[i].g = found ? l.G : 0;
    }
}

static void deliver(struct world *w)
{
    struct message m;
    size_t at;

    if (w->n_net == 0) {
        return;
    }
    at = below(w, w->n_net);
    m = w->net[at];
    if (below(w, 4) != 0) { /* Else it comes again later. */
        w->net[at] = w->net[--w->n_net];
    }
    if (below(w, 8) == 0) {
        return; /* Lost. */
    }
    if (m.is_reply) {
        receive_reply(w, &m);
    } else {
        receive_sync(w, &m);
    }
}

static void fence(struct world *w, size_t i)
{
    const struct fsm_member *m = fsm_member_find(w->k.f, slice_str(w->nodes[i].name));
    struct cmd_fence f = {slice_str(w->nodes[i].name), m->pub.inc};
    struct cmd c = {.type = CMD_BATCH};

    c.batch.fence = &f;
    c.batch.n_fence = 1;
    apply(w, &c);
    if (w->mutant == MUTANT_EXPIRE) {
        struct cmd_final finals[SLOTS];
        struct cmd r = {.type = CMD_RECONCILE};
        const struct table_rec *rec = NULL;
        size_t n = 0;
        for (rec = table_next(&w->k.f->tables[FSM_T_LEASE], SLICE(""), true);
             rec != NULL && n < SLOTS;
             rec = table_next(&w->k.f->tables[FSM_T_LEASE], table_key(rec), false)) {
            struct ledger_lease l;
            ledger_lease_of_rec(rec, &l);
            if (l.presumed) {
                finals[n++] = (struct cmd_final){.acct = l.acct, .wid = l.wid, .spent = l.S};
            }
        }
        r.reconcile.node = f.node;
        r.reconcile.inc_old = f.inc;
        r.reconcile.proof = CMD_PROOF_OPERATOR;
        r.reconcile.finals = finals;
        r.reconcile.n_finals = n;
        apply(w, &r);
    }
}

/* --- lives of nodes --- */

/* Requests in flight are billed by the provider all the same, whatever they cost in the end. */
static void crash(struct world *w, size_t i)
{
    struct node *n = &w->nodes[i];

    for (size_t r = 0; r < n->n_open; r++) {
        oracle_bill(w, &n->slots[n->open[r].slot], n->open[r].t_ms,
                    (i128)below(w, (uint64_t)n->open[r].bound + 1));
    }
    n->n_open = 0;
    n->is_up = false;
}

static void register_node(struct world *w, size_t i)
{
    struct node *n = &w->nodes[i];
    const struct fsm_member *m = fsm_member_find(w->k.f, slice_str(n->name));
    struct cmd_final finals[SLOTS];
    struct cmd c = {.type = CMD_REGISTER};
    /* A copy from which nothing was heard since cannot be told from the disk. */
    bool old_copy = !n->is_up && below(w, 4) == 0 && n->old_seq < m->pub.seq;

    c.reg.node = slice_str(n->name);
    c.reg.inc = m->pub.inc + 1;
    /* Alive and fenced: memory is exact, and what is in flight is charged at its bound. */
    c.reg.journal_ok =
        n->inc == m->pub.inc && (n->is_up || below(w, 4) != 0 || w->mutant == MUTANT_NO_INC);
    c.reg.last_seq = old_copy ? n->old_seq : n->seq;
    for (size_t s = 0; s < (old_copy ? n->n_old : n->n_slots); s++) {
        const struct slot *slot = old_copy ? &n->old_slots[s] : &n->slots[s];
        finals[c.reg.n_finals++] =
            (struct cmd_final){.acct = slot->acct,
                               .wid = slot->wid,
                               .spent = n->is_up ? slot->S + slot->reserved : slot->journal};
    }
    c.reg.finals = finals;
    if (n->is_up) {
        crash(w, i); /* What is in flight was charged at its bound and is forgotten. */
    }
    apply(w, &c);
    if (w->k.res.status == 0 && below(w, 8) == 0) {
        apply(w, &c); /* A repeated message. */
    }
    assert_int_equal(w->k.res.status, 0);
    n->is_up = true;
    n->knows_fenced = false;
    n->inc = c.reg.inc;
    n->seq = c.reg.last_seq;
    n->old_seq = n->seq;
    n->n_old = 0;
    n->n_slots = 0;
}

static void copy_disk(struct world *w, size_t i)
{
    struct node *n = &w->nodes[i];

    (void)w;
    n->old_seq = n->seq;
    memcpy(n->old_slots, n->slots, sizeof n->slots);
    n->n_old = n->n_slots;
}

static void set_limit(struct world *w)
{
    static const char *const every[] = {"\"hour\"",
                                        "\"day\"",
                                        "\"once\"",
                                        "\"rolling 1h\"",
                                        "\"day\",\"tz\":\"Europe/Paris\"",
                                        "\"hour\",\"tz\":\"Asia/Kolkata\""};
    char name[4] = {'b', (char)('0' + below(w, ACCTS)), 0}, spec[256];

    (void)snprintf(spec, sizeof spec,
                   "{\"match\":{\"team\":\"t\"},\"unit\":\"tokens\",\"limit\":%u,"
                   "\"window\":{\"every\":%s}}",
                   (unsigned)(50 + below(w, 200)),
                   every[below(w, 12) == 0 ? below(w, 6) : w->every]);
    w->k.t_ms += (int64_t)below(w, 200000);
    if (below(w, 8) == 0) {
        (void)kit_delete(&w->k, KIND_BUDGET, name);
        oracle_check(w);
    }
    assert_int_equal(kit_put(&w->k, KIND_BUDGET, name, spec), 0);
    oracle_check(w);
    if (below(w, 4) != 0) { /* Else it waits for its calendar. */
        kit_calendars(&w->k);
    }
}

/* An operator gives back what the provider has refunded, or sets another limit for a while; each
 * twice with the same key. */
static void adjust(struct world *w)
{
    char name[4] = {'b', (char)('0' + below(w, ACCTS)), 0}, key[32];
    struct account_view v = kit_view(&w->k, name);
    struct cmd c = {.type = CMD_ADJUST};

    (void)snprintf(key, sizeof key, "%llu", (unsigned long long)w->k.index);
    c.adjust.budget = slice_str(name);
    c.adjust.key = slice_str(key);
    c.adjust.reason = SLICE("a test");
    if (below(w, 2) == 0 && v.every != WINDOW_ROLLING && v.posted > 0) {
        size_t t = truth_of(w, v.acct, v.wid);
        c.adjust.what = CMD_ADJUST_SPENT;
        c.adjust.credit = true;
        c.adjust.amount = 1 + (i128)below(w, (uint64_t)v.posted);
        w->truth[t].billed = i128_max(0, w->truth[t].billed - c.adjust.amount);
    } else {
        c.adjust.what = CMD_ADJUST_OVERRIDE;
        c.adjust.amount = (i128)below(w, 300);
        c.adjust.until_ms = fsm_now_ms(w->k.f) + 40000 + (int64_t)below(w, 5000000);
    }
    apply(w, &c);
    if (w->k.res.status == 0) {
        uint64_t audit = w->k.res.revision;
        apply(w, &c);
        assert_int_equal(w->k.res.status, 0);
        assert_int_equal(w->k.res.revision, audit);
    }
}

static void pass_time(struct world *w)
{
    struct cmd c = {.type = CMD_TICK, .jump_ok = true};

    w->k.t_ms += (int64_t)below(w, below(w, w->has_plans ? 100 : 10) == 0 ? 200000000 : 2000000);
    fsm_tick_hash(w->k.f, &c.tick.hash_index, &c.tick.hash);
    apply(w, &c);
    assert_int_equal(w->k.res.status, 0);
    kit_calendars(&w->k);
}

static void swap(struct world *w)
{
    struct fsm *copy = kit_copy(w->k.f);

    fsm_free(w->k.f);
    w->k.f = copy;
}

static void step(struct world *w)
{
    size_t i = below(w, NODES);
    struct node *n = &w->nodes[i];
    uint64_t what = below(w, 1000);

    if (w->has_plans && (what < 15 || (what >= 980 && what < 988) || what >= 998)) {
        plans_step(w);
    } else if (what < 250) {
        start_request(w, n);
    } else if (what < 450) {
        end_request(w, n);
    } else if (what < 520) {
        give_back(w, n);
    } else if (what < 680) {
        send_sync(w, i);
    } else if (what < 940) {
        deliver(w);
    } else if (w->has_plans && what < 972 && n->is_up && !n->knows_fenced && below(w, 4) != 0) {
        send_sync(w, i); /* Too many failures would leave all money presumed. */
    } else if (what < 950 && n->is_up) {
        crash(w, i);
        if (w->mutant == MUTANT_NO_INC) { /* While messages of the life before are under way. */
            register_node(w, i);
        }
    } else if (what < 965 && (!n->is_up || n->knows_fenced)) {
        register_node(w, i);
    } else if (what < 972) {
        fence(w, i);
    } else if (what < 980) {
        copy_disk(w, i);
    } else if (what < 988) {
        set_limit(w);
    } else if (what < 996) {
        pass_time(w);
    } else if (what < 998) {
        swap(w);
    } else if (w->mutant == MUTANT_NONE) {
        adjust(w);
    }
}

static void world_init(struct world *w, uint64_t seed, enum mutant mutant, bool has_plans)
{
    memset(w, 0, sizeof *w);
    w->has_plans = has_plans;
    w->mutant = mutant;
    w->every = mutant == MUTANT_NONE && seed % 3 == 0 ? 3 : 0;
    rng_init_seed(&w->rng, seed);
    kit_init(&w->k);
    assert_int_equal(kit_put(&w->k, KIND_TEAM, "t", "{}"), 0);
    for (char a = 0; a < ACCTS && !has_plans; a++) {
        char name[4] = {'b', (char)('0' + a), 0};
        assert_int_equal(kit_put(&w->k, KIND_BUDGET, name,
                                 "{\"match\":{\"team\":\"t\"},\"unit\":\"tokens\",\"limit\":100,"
                                 "\"window\":{\"every\":\"hour\"}}"),
                         0);
    }
    for (size_t i = 0; i < NODES; i++) {
        w->nodes[i].name[0] = (char)('a' + i);
        assert_int_equal(kit_member(&w->k, w->nodes[i].name, i + 1), 0);
        register_node(w, i);
    }
    if (has_plans) {
        plans_start(w);
    }
}

static const char *play(uint64_t seed, enum mutant mutant, bool has_plans, size_t steps,
                        struct world_counts *counts)
{
    static struct world w;
    const char *broken;

    world_init(&w, seed, mutant, has_plans);
    for (size_t i = 0; i < steps && w.broken == NULL; i++) {
        step(&w);
    }
    oracle_check_intervals(&w);
    broken = w.broken;
    counts->entries += w.k.index;
    counts->windows += w.n_truth;
    for (size_t i = 0; i < w.n_truth; i++) {
        counts->billed += (uint64_t)w.truth[i].billed;
    }
    counts->borrowed += (uint64_t)w.book.borrowed;
    counts->carried += (uint64_t)w.book.carried;
    counts->granted += (uint64_t)w.book.granted;
    counts->transfers += w.book.n_transfers;
    if (broken == NULL) {
        kit_replay(&w.k);
    }
    kit_deinit(&w.k);
    return broken;
}

const char *world_run(uint64_t seed, enum mutant mutant, size_t steps, struct world_counts *counts)
{
    return play(seed, mutant, false, steps, counts);
}

const char *world_run_plans(uint64_t seed, size_t steps, struct world_counts *counts)
{
    return play(seed, MUTANT_NONE, true, steps, counts);
}
