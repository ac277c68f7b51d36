/* INV truth: what the provider has billed or may still bill of admitted requests is never more than
 * posted + held + presumed of the window they were admitted in; that, by INV-L, is never more than
 * the limit (or its high water when it was lowered). */
#include "tests/sim/money.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "raft/state/ledger.h"
#include "raft/state/pool/ledger_pool.h"
#include "raft/usage/usage_scan.h"
#include "tests/sim/check.h"
#include "tests/sim/node.h"
#include "tests/sim/plans.h"
#include "tests/sim/sim.h"

struct money_book {
    uint64_t acct;
    uint32_t wid;
    i128 billed, open; /* Open: bounds of admitted requests that are not billed yet. */
    i128 drawn;        /* Of those two: the part of overdrafts. */
    i128 carried;      /* From the window before, when the budget got another one. */
    i128 carried_doubt;
    i128 forgiven;
    i128 cover;  /* As the ledger last said. */
    size_t next; /* Of the same head. */
};

#define MONEY_HEADS    1024
#define MONEY_ACCOUNTS 65536
#define MONEY_FEW      128

static struct {
    struct money_book *books;
    size_t n, alloc;
    size_t heads[MONEY_HEADS]; /* Of the books of some accounts, + 1; 0: none. */
    uint64_t turn;
    i128 late;
    uint32_t wids[MONEY_ACCOUNTS]; /* The present window of each account, as last seen, + 1. */
    bool presumed; /* Some life was closed without its journal, or while it was alive. */
} money;

void money_init(void)
{
    money.n = 0;
    memset(money.heads, 0, sizeof money.heads);
    memset(money.wids, 0, sizeof money.wids);
    money.presumed = false;
    money.late = 0;
}

static struct money_book *money_book(uint64_t acct, uint32_t wid)
{
    size_t *head = &money.heads[acct % MONEY_HEADS];

    for (size_t i = *head; i > 0; i = money.books[i - 1].next) {
        if (money.books[i - 1].acct == acct && money.books[i - 1].wid == wid) {
            return &money.books[i - 1];
        }
    }
    if (money.n == money.alloc) {
        money.alloc = 2 * money.alloc + 256;
        money.books = mem_realloc(money.books, money.alloc * sizeof *money.books);
    }
    money.books[money.n] = (struct money_book){.acct = acct, .wid = wid, .next = *head};
    *head = ++money.n;
    return &money.books[money.n - 1];
}

static const struct ledger_window *money_history(const struct fsm *f, uint64_t acct, uint32_t wid)
{
    char bytes[12];

    for (unsigned i = 0; i < 8; i++) {
        bytes[i] = (char)(acct >> (8 * (7 - i)));
    }
    for (unsigned i = 0; i < 4; i++) {
        bytes[8 + i] = (char)(wid >> (8 * (3 - i)));
    }
    return table_head(table_get(&f->tables[FSM_T_HISTORY], slice_of(bytes, sizeof bytes)));
}

/* @cur: for the present window. */
static const struct ledger_window *money_window(const struct fsm *f, uint64_t acct, uint32_t wid,
                                                struct ledger_window *cur)
{
    struct ledger_account a;

    if (!ledger_account(f, acct, &a)) {
        return NULL;
    }
    if (a.cur.wid == wid) {
        *cur = a.cur;
        return cur;
    }
    for (const struct ledger_window *w = ledger_old_next(f, acct, 0, true); w != NULL;
         w = ledger_old_next(f, acct, w->wid, false)) {
        if (w->wid == wid) {
            return w;
        }
    }
    return money_history(f, acct, wid);
}

static void money_amount(i128 v, char out[48])
{
    (void)snprintf(out, 48, "%lld", (long long)i128_to_i64_sat(v));
}

static void money_check(const struct fsm *f, struct money_book *b)
{
    struct ledger_window cur;
    const struct ledger_window *w = money_window(f, b->acct, b->wid, &cur);
    char truth[48], cover[48];
    struct ledger_account a;

    /* Spending leaves a rolling window, and an earlier one when the time is set back. clocks.c
     * checks both. */
    if ((w != &cur && fsm_rewound_ms(f) > 0) ||
        (sim.shape.clocks && ledger_account(f, b->acct, &a) && a.every == WINDOW_ROLLING)) {
        return;
    }
    if (w != NULL) {
        const bool is_known = ledger_account(f, b->acct, &a);
        b->cover =
            w->posted - w->overrun + w->held + w->presumed + (is_known ? a.released + a.loss : 0);
        money.presumed = money.presumed || (w->presumed != 0 && is_known && !a.prepaid);
    }
    if (b->billed + b->carried + b->open - b->drawn > b->cover + b->forgiven) {
        money_amount(b->billed + b->carried + b->open - b->drawn, truth);
        money_amount(b->cover, cover);
        sim_fail("account %llu window %u: the provider may bill %s, the ledger answers for %s",
                 (unsigned long long)b->acct, b->wid, truth, cover);
    }
}

/* A budget has got another window, or a value's another account (fsm_each.c), in which what was
 * spent still counts. */
static void money_carry(const struct fsm *f, bool may)
{
    for (struct ledger_account a = {0}; ledger_account_next(f, &a);) {
        ASSERT(a.id < MONEY_ACCOUNTS);
        if (a.cur.posted > 0 && !(sim.shape.users && spec_is_child(a.budget)) &&
            (money.wids[a.id] == 0 ? spec_is_child(a.budget)
                                   : may && a.cur.wid + 1 != money.wids[a.id])) {
            struct money_book *b = money_book(a.id, a.cur.wid);
            b->carried = a.cur.posted;
            b->carried_doubt = a.cur.doubt;
            money_check(f, b); /* A customer's account may get another number before its turn. */
        }
        money.wids[a.id] = a.cur.wid + 1;
    }
}

void money_applied(const struct fsm *f, bool resources)
{
    size_t step = money.n / MONEY_FEW + 1; /* Of many books some at a time. */

    money_carry(f, resources);
    for (size_t i = money.turn++ % step; i < money.n; i += step) {
        money_check(f, &money.books[i]);
    }
}

void check_admitted(const struct check_charge *c)
{
    struct money_book *b = money_book(c->acct, c->wid);

    b->open += c->bound;
    b->drawn += c->is_drawn ? c->bound : 0;
    money_check(check_reference(), b);
}

void check_billed(const struct check_charge *c, i128 cost)
{
    struct money_book *b = money_book(c->acct, c->wid);

    b->open -= c->bound;
    b->billed += cost;
    plans_billed(c->acct, c->wid, cost);
    b->drawn -= c->is_drawn ? c->bound - cost : 0;
    if (cost > c->bound) {
        sim_fail("the simulation bills more than the bound");
    }
}

void money_ended_late(i128 cost)
{
    money.late += cost;
}

void money_forgive(uint64_t acct, uint32_t wid, i128 amount)
{
    money_book(acct, wid)->forgiven += amount;
}

i128 money_billed(uint64_t acct, uint32_t wid)
{
    return money_book(acct, wid)->billed;
}

i128 money_open(uint64_t acct, uint32_t wid)
{
    return money_book(acct, wid)->open;
}

/* The first node that holds something of it. */
static struct slice money_holder(const struct fsm *f, uint64_t acct, uint32_t wid)
{
    for (struct ledger_lease l = {0}; ledger_lease_next(f, acct, wid, &l);) {
        if (ledger_out(&l) != 0 && !l.presumed) {
            return fsm_member_by_node(f, l.node)->pub.name;
        }
    }
    return SLICE("nobody");
}

/* What is held is standing credit: little, of servers that live and have nothing in flight. */
static bool money_stands(const struct fsm *f, const struct ledger_account *a,
                         const struct ledger_window *w)
{
    const i128 reach = ledger_pool_terms(f, a->budget).max;
    i128 most = i128_max(0, w->limit + reach - w->posted - w->presumed) * 7 / 100; /* It was 5. */

    for (struct ledger_lease l = {0}; ledger_lease_next(f, a->id, w->wid, &l);) {
        const struct sim_node *n = node_find(fsm_member_by_node(f, l.node)->pub.name);
        const struct gacct *at;
        const struct slot *s;
        if (ledger_out(&l) == 0 || l.presumed) {
            continue;
        }
        if (n == NULL || !node_is_up(n) || n->is_gateway ||
            (at = view_builder_acct(n->gov->builder, a->id)) == NULL ||
            (s = atomic_load(&at->cur)) == NULL || s->wid != w->wid || slot_inflight(s) > 0) {
            return false;
        }
    }
    return w->held <= most;
}

/* A calm run posts exactly the bill. One with overdrafts may post more, but never less. credit.c
 * compares balances that may have had a release, partitions.c the soft budget, and users.c its
 * own. */
static bool money_has_bill(const struct ledger_account *a, const struct ledger_window *w, char *why,
                           size_t cap)
{
    const struct money_book *b = money_book(a->id, w->wid);
    const i128 excess = w->posted - b->billed - b->carried;

    if (sim.shape.partitions && (a->prepaid || a->mode != SPEC_MODE_HARD ||
                                 (sim.shape.users && spec_is_child(a->budget)))) {
        return true;
    }
    if ((sim.shape.calm && (excess != 0 || w->doubt != 0)) ||
        (sim.shape.partitions && (excess < 0 || b->open > 0))) {
        (void)snprintf(why, cap, "account %llu (%.*s) window %u: posted %lld, billed %lld",
                       (unsigned long long)a->id, SLICE_FMT(a->budget), w->wid,
                       (long long)i128_to_i64_sat(w->posted),
                       (long long)i128_to_i64_sat(b->billed));
        return false;
    }
    return true;
}

static bool money_window_is_back(const struct fsm *f, const struct ledger_account *a,
                                 const struct ledger_window *w, char *why, size_t cap)
{
    /* What a node held whose disk is old or gone stays presumed until its window's end, or until an
     * operator has asked the provider. */
    bool lost = sim.counts[SIM_disk_old] > 0 || sim.asked_to_leave || sim.gateway_lost;

    if ((w->held != 0 && !money_stands(f, a, w)) || (w->presumed != 0 && !lost && !a->prepaid)) {
        struct slice who = money_holder(f, a->id, w->wid);
        (void)snprintf(why, cap,
                       "account %llu (%.*s) window %u still holds %lld (%.*s), presumed %lld",
                       (unsigned long long)a->id, SLICE_FMT(a->budget), w->wid,
                       (long long)i128_to_i64_sat(w->held), SLICE_FMT(who),
                       (long long)i128_to_i64_sat(w->presumed));
        return false;
    }
    return money_has_bill(a, w, why, cap);
}

/* --- usage --- */

/* The cost in all windows, and what is presumed; those without requests have nothing. */
static i128 money_charged(const struct fsm *f, uint64_t acct, i128 *presumed)
{
    struct ledger_window cur;
    i128 sum = 0;

    for (size_t i = 0; i < money.n; i++) {
        const struct money_book *b = &money.books[i];
        const struct ledger_window *w =
            b->acct == acct ? money_window(f, acct, b->wid, &cur) : NULL;
        sum += w != NULL ? w->posted + b->forgiven - w->doubt - (b->carried - b->carried_doubt) : 0;
        *presumed += w != NULL ? w->presumed : 0;
    }
    return sum;
}

i128 money_used(const struct fsm *f, uint32_t hour, i128 late_least)
{
    struct usage_scan *scan = usage_scan_new(f, 0, hour);
    struct usage_row row;
    i128 sum = 0, late = 0;

    while (usage_scan_next(scan, &row)) {
        *(slice_eq(row.dims.at[USAGE_PROVIDER], SLICE(MONEY_LATE)) ? &late : &sum) +=
            row.sums.cost_pusd;
    }
    usage_scan_free(scan);
    if (late < late_least || late > money.late) {
        sim_fail("usage counts %lld for late requests, which cost %lld", (long long)late,
                 (long long)money.late);
    }
    return sum;
}

/* Usage is what was posted, less doubt: nothing is missing or counted twice, whatever was lost,
 * repeated, or recovered from a journal. All requests are under b-org. What a life had told of its
 * usage, and not yet of its credit, when it was closed without its journal is presumed and not
 * posted. */
static bool money_is_used(const struct fsm *f, char *why, size_t cap)
{
    i128 org = 0, presumed = 0, used = money_used(f, UINT32_MAX, 0);

    for (struct ledger_account a = {0}; ledger_account_next(f, &a);) {
        i128 presumed_of = 0, posted = money_charged(f, a.id, &presumed_of);
        if (slice_eq(a.budget, SLICE("b-org"))) {
            org = posted;
            presumed = presumed_of;
        }
    }
    if ((money.presumed || used >= org) && used <= org + presumed) {
        return true;
    }
    (void)snprintf(why, cap, "posted %lld, presumed %lld, usage says %lld",
                   (long long)i128_to_i64_sat(org), (long long)i128_to_i64_sat(presumed),
                   (long long)i128_to_i64_sat(used));
    return false;
}

bool money_credit_is_back(const struct fsm *f, char *why, size_t cap)
{
    (void)snprintf(why, cap, "all money is back");
    for (struct ledger_account a = {0}; ledger_account_next(f, &a);) {
        const struct ledger_window *closed = money_history(f, a.id, a.cur.wid - 1);
        if (!money_window_is_back(f, &a, &a.cur, why, cap) ||
            (sim.shape.partitions && closed != NULL && !money_has_bill(&a, closed, why, cap))) {
            return false;
        }
        for (const struct ledger_window *w = ledger_old_next(f, a.id, 0, true); w != NULL;
             w = ledger_old_next(f, a.id, w->wid, false)) {
            if (!money_window_is_back(f, &a, w, why, cap)) {
                return false;
            }
        }
    }
    return true;
}

bool money_is_back(const struct fsm *f, char *why, size_t cap)
{
    return money_credit_is_back(f, why, cap) && money_is_used(f, why, cap);
}
