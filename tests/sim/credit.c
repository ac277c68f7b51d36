#include "tests/sim/credit.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/strmap.h"
#include "raft/cluster/consensus_i.h"
#include "raft/state/credit/credit.h"
#include "raft/state/ledger.h"
#include "raft/usage/usage_scan.h"
#include "tests/sim/check.h"
#include "tests/sim/each.h"
#include "tests/sim/node.h"

#define CREDIT_EVERY_US ((sim.shape.partitions ? 1000 : 60) * SIM_MS)
#define CREDIT_LOOK_US  ((sim.shape.partitions ? 500 : 50) * SIM_MS)
#define CREDIT_IDS      6 /* Of a customer, so most payments are repeated. The last is a refund. */

struct credit_book {
    i128 settled;
    unsigned acknowledged; /* A bit for each id. */
};

struct credit_payment { /* In a turn of a node's raft loop. */
    struct sim_event event;
    struct submit submit;
    char customer[EACH_VALUE_BYTES];
    unsigned no;
};

static struct {
    struct sim_event pay, look;
    struct strmap books; /* By customer. */
    struct arena arena;  /* For one call. */
} credit;

static struct credit_book *credit_book(struct slice customer)
{
    struct credit_book *b = strmap_get(&credit.books, customer);

    if (b == NULL) {
        b = mem_zalloc(sizeof *b);
        (void)strmap_put(&credit.books, customer, b);
    }
    return b;
}

static void credit_forget_texts(void)
{
    arena_deinit(&credit.arena);
    arena_init(&credit.arena, NULL);
}

static struct credit_order credit_order_of(struct slice customer, unsigned no)
{
    return (struct credit_order){
        .kind = no == CREDIT_IDS - 1 ? CREDIT_REFUND : CREDIT_TOP_UP,
        .amount = (i128)(no + 1) * PUSD_PER_USD / 2,
        .budget = SLICE(SIM_CREDIT_BUDGET),
        .customer = customer,
        .id = slice_str(arena_printf(&credit.arena, "%.*s-%u", SLICE_FMT(customer), no))};
}

/* --- payments --- */

static void credit_on_booked(struct submit *s)
{
    struct credit_payment *p = CONTAINER_OF(s, struct credit_payment, submit);

    sim_trace((uint64_t)s->result.status);
    if (s->result.status == Q_ECONFLICT) {
        sim_fail("a repeated payment is refused: %s", s->result.err.text);
    } else if (s->result.status == 0) {
        credit_book(slice_str(p->customer))->acknowledged |= 1u << p->no;
    }
    mem_free(p);
}

static void credit_on_turn(struct sim_event *e)
{
    struct credit_payment *p = CONTAINER_OF(e, struct credit_payment, event);
    const struct credit_order o = credit_order_of(slice_str(p->customer), p->no);
    struct cmd c = {.type = CMD_CREDIT};
    struct buf bytes;

    if (e->node->fate != NODE_UP || e->node->consensus->engine == NULL) {
        mem_free(p);
        return;
    }
    buf_init(&bytes, CMD_BYTES_MAX);
    credit_order_add(&bytes, &o);
    c.credit = credit_cmd_write(&(struct credit_cmd){.entries = buf_slice(&bytes)}, &credit.arena);
    consensus_origin(e->node->consensus, &c.origin, &c.origin_inc);
    c.reqno = consensus_reqno(e->node->consensus);
    buf_clear(&bytes);
    ASSERT(cmd_encode(&c, &bytes) == 0);
    credit_forget_texts();
    p->submit = (struct submit){.cmd = buf_slice(&bytes),
                                .deadline_ms = loop_now_ms(e->node->loop) + 3000,
                                .cb = credit_on_booked};
    consensus_submit(e->node->consensus, &p->submit);
    buf_deinit(&bytes);
}

static void credit_on_pay(struct sim_event *e)
{
    struct sim_node *n = node_for_admin(sim.nodes[rng_below(&sim.rng_load, sim.n_nodes)]);
    struct credit_payment *p;

    if (check_is_quiet()) {
        return;
    }
    sim_at(e, sim.now_us + 1 + sim_around(&sim.rng_load, CREDIT_EVERY_US));
    if (!each_are_there() || !node_is_up(n) || n->loop == NULL) {
        return;
    }
    p = mem_zalloc(sizeof *p);
    while (p->customer[0] == 0) {
        each_pick(p->customer);
    }
    p->no = (unsigned)rng_below(&sim.rng_load, CREDIT_IDS);
    p->event = (struct sim_event){.run = credit_on_turn, .node = n, .loop = n->loop};
    sim_at(&p->event, sim.now_us);
}

/* --- what must hold --- */

static const char *credit_amounts(const struct credit_account *a)
{
    const double usd = (double)PUSD_PER_USD;

    return arena_printf(
        &credit.arena, "credit %f, charges %f, pending %f, released %f, loss %f; nodes settled %f",
        (double)a->credit / usd, (double)a->charges / usd,
        (double)credit_pending_of(check_reference(), a->name).pusd / usd, (double)a->released / usd,
        (double)a->loss / usd, (double)credit_book(a->customer)->settled / usd);
}

static void credit_on_look(struct sim_event *e)
{
    const struct slice budget = SLICE(SIM_CREDIT_BUDGET);

    for (struct credit_account a = {0}; credit_account_next(check_reference(), budget, &a);) {
        struct ledger_account late;
        ASSERT(ledger_account(check_reference(), ledger_budget_account(check_reference(), a.name),
                              &late));
        if (a.balance < 0 || a.balance + late.uncovered < a.leased) {
            sim_fail("%.*s is overdrawn", SLICE_FMT(a.name));
        }
        if (a.charges > credit_book(a.customer)->settled) {
            sim_fail("%.*s is charged for more than was settled: %s", SLICE_FMT(a.name),
                     credit_amounts(&a));
        }
    }
    sim_at(e, sim.now_us + CREDIT_LOOK_US * (check_is_quiet() ? 20 : 1));
}

void sim_credit_start(void)
{
    memset(&credit, 0, sizeof credit);
    strmap_init(&credit.books);
    arena_init(&credit.arena, NULL);
    if (sim.shape.prepaid) {
        credit.pay.run = credit_on_pay;
        credit.look.run = credit_on_look;
        sim_at(&credit.pay, sim.now_us + CREDIT_EVERY_US);
        sim_at(&credit.look, sim.now_us + CREDIT_LOOK_US);
    }
}

void sim_credit_admitted(const char *customer, i128 most)
{
    const struct slice name =
        credit_account_name(&credit.arena, SLICE(SIM_CREDIT_BUDGET), slice_str(customer));
    struct credit_account a;

    if (!credit_account_find(check_reference(), name, &a)) {
        sim_fail("%s is admitted without an account", customer);
    } else if (most > a.credit + a.released + a.loss) {
        sim_fail("%s may cost more than was paid, released or booked as a loss: %s", customer,
                 credit_amounts(&a));
    }
    credit_forget_texts();
}

void sim_credit_settled(const char *customer, i128 cost)
{
    credit_book(slice_str(customer))->settled += cost;
}

/* Each id counts once, however often it was sent. */
static bool credit_has_entries(const struct credit_account *a)
{
    const unsigned acknowledged = credit_book(a->customer)->acknowledged;
    struct credit_entry e;
    struct slice name;
    unsigned found = 0;
    i128 sum = 0;

    for (unsigned no = 0; no < CREDIT_IDS; no++) {
        const struct credit_order o = credit_order_of(a->customer, no);
        if (credit_entry_find(check_reference(), o.id, &name, &e)) {
            found |= 1u << no;
            sum += o.kind == CREDIT_REFUND ? -o.amount : o.amount;
        }
    }
    credit_forget_texts();
    return (acknowledged & ~found) == 0 && sum == a->charges + a->presumed + a->balance;
}

static bool credit_matches_usage(const struct credit_account *a)
{
    struct usage_scan *scan = usage_scan_new(check_reference(), 0, UINT32_MAX);
    i128 settled = 0;
    struct usage_row row;

    while (usage_scan_next(scan, &row)) {
        if (slice_eq(row.dims.at[USAGE_USER], a->customer)) {
            settled += row.sums.cost_pusd;
        }
    }
    usage_scan_free(scan);
    if (sim.shape.calm && sim.shape.partitions) {
        return a->charges + a->loss == settled && a->released == 0;
    }
    return a->charges + a->loss >= settled && a->charges <= settled;
}

bool sim_credit_adds_up(char *why, size_t cap)
{
    const bool has_lost_journal =
        sim.counts[SIM_disk_old] > 0 || sim.asked_to_leave || sim.gateway_lost;
    const struct slice budget = SLICE(SIM_CREDIT_BUDGET);
    const struct strmap_entry *e;
    size_t n_paid = 0, n_accounts = 0;

    for (struct credit_account a = {0}; credit_account_next(check_reference(), budget, &a);) {
        if (!credit_has_entries(&a) || !(has_lost_journal || credit_matches_usage(&a))) {
            (void)snprintf(why, cap, "%.*s differs from its %s: %s", SLICE_FMT(a.name),
                           credit_has_entries(&a) ? "usage" : "payments", credit_amounts(&a));
            return false;
        }
        n_accounts += credit_book(a.customer)->acknowledged != 0;
    }
    for (size_t i = 0; (e = strmap_next(&credit.books, &i)) != NULL;) {
        n_paid += ((const struct credit_book *)e->value)->acknowledged != 0;
    }
    (void)snprintf(why, cap, "%zu customers have paid, and %zu have accounts", n_paid, n_accounts);
    return n_paid == n_accounts;
}
