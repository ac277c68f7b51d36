/* Prepaid budgets, their balances and their entries. Lists have pages even without ?limit=. */
#include <string.h>

#include "base/clock.h"
#include "base/jsonw.h"
#include "node/admin/api/billing/credit.h"
#include "node/admin/api/listing.h"
#include "raft/state/months/month.h"
#include "raft/state/people/fsm_person.h"
#include "raft/table/record.h"

#define CREDIT_PAGE 1000

struct prepaid { /* A prepaid budget, which may have been deleted or may have no entry yet. */
    struct credit_budget totals;
    bool exists;
    i128 low_balance;
};

static const struct fsm *fsm_of(const struct call *c)
{
    return listing_fsm(c);
}

static bool prepaid_find(struct call *c, struct slice name, struct prepaid *ret)
{
    struct arena arena;
    struct resource r;
    struct spec s;

    arena_init(&arena, NULL);
    *ret = (struct prepaid){.totals = {.name = name, .each = SLICE("")}};
    ret->exists = !spec_is_child(name) && fsm_get(fsm_of(c), KIND_BUDGET, name, &r) &&
                  spec_parse(KIND_BUDGET, name, r.spec, &arena, &s, NULL) == 0 && s.budget.prepaid;
    if (ret->exists) {
        ret->low_balance = s.budget.low_balance;
        ret->totals.each = s.budget.each.n > 0 ? arena_slice(&c->arena, s.budget.each) : SLICE("");
    }
    arena_deinit(&arena);
    return (credit_budget_find(fsm_of(c), name, &ret->totals) || ret->exists) &&
           subtree_shows(c, KIND_BUDGET, name);
}

/* Reads ?budget= and ?customer=. On false, the error response has been sent. */
static bool prepaid_named(struct call *c, struct prepaid *ret, struct slice *ret_customer)
{
    const struct slice name = call_param(c, "budget");

    *ret_customer = call_param(c, "customer");
    if (name.n == 0) {
        call_error(c, 400, "invalid_request", "budget: expected the name of a prepaid budget.");
    } else if (!prepaid_find(c, name, ret)) {
        call_error(c, 404, "not_found",
                   "Prepaid budget not found. `quoratectl credit status` lists them.");
    } else if (ret_customer->n > NAME_BYTES_MAX) {
        call_error(c, 400, "invalid_request", "customer: at most %d bytes.", NAME_BYTES_MAX);
    } else if (ret_customer->n > 0 && ret->totals.each.n == 0) {
        call_error(c, 400, "invalid_request", "customer: this budget has only one balance.");
    } else {
        return true;
    }
    return false;
}

static bool credit_page_begin(struct call *c, size_t cursor_max, struct page *ret)
{
    return page_begin(c, cursor_max, ret) && page_limit(c, CREDIT_PAGE, &ret->left);
}

static void list_end(struct call *c, struct jsonw *w, const struct page *page)
{
    jsonw_arr_end(w);
    page_end(page, w);
    jsonw_obj_end(w);
    call_answer(c, 200);
}

/* --- JSON --- */

static void write_usd(struct jsonw *w, const char *key, i128 pusd)
{
    char text[AMOUNT_TEXT_BYTES];

    jsonw_kstr(w, key, amount_text(pusd, 12, text));
}

static void write_or_null(struct jsonw *w, const char *key, struct slice text)
{
    jsonw_key(w, key);
    if (text.n > 0) {
        jsonw_slice(w, text);
    } else {
        jsonw_null(w);
    }
}

static void write_time(struct jsonw *w, const char *key, int64_t ms)
{
    char text[CIVIL_TEXT_BYTES];

    civil_text(ms, text);
    jsonw_kstr(w, key, text);
}

/* These are the seller's figures, which a team does not see. */
static void write_loss(const struct call *c, struct jsonw *w, i128 released, i128 loss)
{
    if (c->within.n == 0) {
        write_usd(w, "released", released);
        write_usd(w, "loss", loss);
    }
}

static void write_account(struct call *c, struct jsonw *w, const struct prepaid *p,
                          const struct credit_account *a)
{
    const struct slice person = slice_eq(p->totals.each, SLICE("user"))
                                    ? fsm_person_of(fsm_of(c), a->customer)
                                    : a->customer;
    const struct credit_pending pending = credit_pending_of(fsm_of(c), a->name);
    const i128 charges = a->charges - pending.pusd;

    jsonw_obj(w);
    jsonw_kslice(w, "budget", a->budget);
    write_or_null(w, "customer", a->customer);
    if (!slice_eq(person, a->customer)) { /* That person's logins are not charged to this name. */
        jsonw_kslice(w, "alias_of", person);
    }
    write_usd(w, "credit", a->credit);
    write_usd(w, "charges", charges);
    write_usd(w, "unconfirmed", i128_min(a->unconfirmed, charges));
    write_usd(w, "presumed", a->presumed);
    write_usd(w, "balance", a->balance + pending.pusd);
    write_usd(w, "held", pending.jobs);
    write_usd(w, "pending", pending.pusd - pending.jobs); /* Spent, and not yet in the charges. */
    write_usd(w, "leased", a->leased);
    write_loss(c, w, a->released, a->loss);
    jsonw_kbool(w, "low", a->credit - a->charges < p->low_balance);
    jsonw_obj_end(w);
}

void credit_write_account(struct call *c, struct jsonw *w, const struct credit_account *a)
{
    struct prepaid p;

    (void)prepaid_find(c, a->budget, &p);
    write_account(c, w, &p, a);
}

/* Authors and reasons belong to the audit log, which a team cannot read. */
void credit_write_entry(struct call *c, struct jsonw *w, struct slice name,
                        const struct credit_entry *e)
{
    struct credit_account a = {.budget = name, .customer = SLICE("")};

    (void)credit_account_find(fsm_of(c), name, &a);
    jsonw_obj(w);
    write_or_null(w, "id", e->id);
    jsonw_kstr(w, "type", credit_kind_name(e->kind));
    jsonw_kslice(w, "budget", a.budget);
    write_or_null(w, "customer", a.customer);
    write_usd(w, "amount", e->amount);
    write_time(w, "at", e->t_ms);
    jsonw_kstr(w, "booked_in", month_text(e->month, (char[MONTH_TEXT_BYTES]){0}));
    if (c->within.n == 0) {
        jsonw_kslice(w, "who", e->who);
        jsonw_kslice(w, "reason", e->reason);
    }
    jsonw_obj_end(w);
}

/* --- GET credit --- */

static void write_budget(struct call *c, struct jsonw *w, const struct prepaid *p)
{
    const struct credit_budget *b = &p->totals;
    const struct credit_pending pending = credit_pending_of_budget(fsm_of(c), b->name);
    const i128 charges = b->charges - pending.pusd;

    jsonw_obj(w);
    jsonw_kslice(w, "budget", b->name);
    write_or_null(w, "each", b->each);
    jsonw_kbool(w, "deleted", !p->exists);
    jsonw_kbool(w, "suspended", credit_suspended_ms(fsm_of(c)) > 0);
    write_usd(w, "low_balance", p->low_balance);
    jsonw_ku64(w, "accounts", b->accounts);
    write_usd(w, "credit", b->credit);
    write_usd(w, "charges", charges);
    write_usd(w, "presumed", b->presumed);
    write_usd(w, "balance", b->credit - charges - b->presumed);
    write_usd(w, "held", pending.jobs);
    write_loss(c, w, b->released, b->loss);
    jsonw_obj_end(w);
}

/* Advances @name to the next budget that exists or has had credit, past those of `each` values. */
static bool budget_name_next(const struct fsm *f, struct slice *name)
{
    struct credit_budget funded = {.name = *name};
    struct resource r = {.name = *name};
    const bool has_funded = credit_budget_next(f, &funded);
    char after[NAME_BYTES_MAX + 1];
    bool has_resource;

    while ((has_resource = fsm_next(f, KIND_BUDGET, &r)) && spec_is_child(r.name)) {
        r.name = fsm_each_past(r.name, after);
    }
    if (has_resource && (!has_funded || slice_cmp(r.name, funded.name) < 0)) {
        *name = r.name;
    } else if (has_funded) {
        *name = funded.name;
    }
    return has_resource || has_funded;
}

struct prepaid_list {
    struct listing listing;
    struct slice at;
};

static bool prepaid_list_step(struct call *c)
{
    struct prepaid_list *l = CONTAINER_OF(c->listing, struct prepaid_list, listing);
    struct prepaid p;

    if (!budget_name_next(fsm_of(c), &l->at)) {
        return false;
    }
    if (prepaid_find(c, l->at, &p) && subtree_lists(c, KIND_BUDGET, l->at) &&
        page_take(&l->listing.page, l->at)) {
        write_budget(c, &l->listing.w, &p);
    }
    return !l->listing.page.more;
}

void credit_get(struct call *c)
{
    const int64_t restored_ms = credit_suspended_ms(fsm_of(c));
    struct prepaid_list *l = arena_zalloc(&c->arena, sizeof *l);
    struct jsonw *w = &l->listing.w;

    if (!credit_page_begin(c, NAME_BYTES_MAX, &l->listing.page)) {
        return;
    }
    jsonw_init_obj(w, &c->out);
    jsonw_key(w, "suspended");
    if (restored_ms > 0) {
        jsonw_obj(w);
        write_time(w, "restored_from", restored_ms);
        jsonw_obj_end(w);
    } else {
        jsonw_null(w);
    }
    jsonw_karr(w, "items");
    l->at = l->listing.page.after;
    listing_start(c, &l->listing, prepaid_list_step, listing_close);
}

/* --- GET credit/accounts --- */

struct account_list {
    struct listing listing;
    struct prepaid budget;
    struct slice prefix, hashed;
    bool presumed_only;
    bool is_unread; /* @at has been found, but not looked at. */
    struct credit_account at;
};

/* Names are in the order of their customers. Those that have only a hash come last. */
static bool account_list_step(struct call *c)
{
    struct account_list *l = CONTAINER_OF(c->listing, struct account_list, listing);
    struct credit_account *a = &l->at;

    if (!l->is_unread && !credit_account_next(fsm_of(c), l->budget.totals.name, a)) {
        return false;
    }
    l->is_unread = false;
    if (!slice_starts(a->customer, l->prefix)) {
        a->name = slice_cmp(a->name, l->hashed) < 0 ? l->hashed : a->name;
    } else if ((!l->presumed_only || a->presumed > 0) && page_take(&l->listing.page, a->name)) {
        write_account(c, &l->listing.w, &l->budget, a);
    }
    return !l->listing.page.more;
}

static void account_list_start(struct call *c, struct account_list *l)
{
    const struct slice budget = l->budget.totals.name, after = l->listing.page.after;
    struct slice first;

    l->prefix = call_param(c, "prefix");
    l->hashed = slice_str(arena_join(&c->arena, budget, SLICE("/~")));
    first =
        slice_str(arena_printf(&c->arena, "%.*s/%.*s", SLICE_FMT(budget), SLICE_FMT(l->prefix)));
    first = slice_cmp(first, l->hashed) < 0 ? first : l->hashed;
    l->at.name = after.n > 0 ? after : first;
    l->is_unread = after.n == 0 && credit_account_find(fsm_of(c), first, &l->at);
    listing_start(c, &l->listing, account_list_step, listing_close);
}

void credit_get_accounts(struct call *c)
{
    struct account_list *l = arena_zalloc(&c->arena, sizeof *l);
    const struct prepaid *p = &l->budget;
    struct slice customer;

    if (!prepaid_named(c, &l->budget, &customer) ||
        !credit_page_begin(c, NAME_BYTES_MAX, &l->listing.page)) {
        return;
    }
    l->presumed_only = call_flag(c, "presumed");
    listing_open(c, &l->listing);
    if (customer.n > 0 || p->totals.each.n == 0) {
        struct credit_account a = {.budget = p->totals.name, .customer = customer};
        (void)credit_account_find(fsm_of(c), credit_account_name(&c->arena, a.budget, customer),
                                  &a);
        write_account(c, &l->listing.w, p, &a);
        call_ignore(c, "prefix presumed after");
    } else if (!l->presumed_only || p->totals.presumed != 0) {
        account_list_start(c, l);
        return;
    }
    list_end(c, &l->listing.w, &l->listing.page);
}

/* --- GET credit/entries --- */

struct entry_list {
    struct listing listing;
    struct slice budget;           /* Whose other accounts follow, or "" if only one is listed. */
    struct credit_account account; /* Its name is "" before the first. */
    struct credit_entry at;
};

/* A cursor is the number of an entry and the name of its account. */
static bool entry_list_step(struct call *c)
{
    struct entry_list *l = CONTAINER_OF(c->listing, struct entry_list, listing);
    const struct slice name = l->account.name;
    struct buf cursor;

    if (name.n == 0 || !credit_entry_next(fsm_of(c), name, &l->at)) {
        l->at = (struct credit_entry){.no = 0};
        return l->budget.n > 0 && credit_account_next(fsm_of(c), l->budget, &l->account);
    }
    buf_init(&cursor, PAGE_CURSOR_BYTES_MAX);
    buf_add_u64le(&cursor, l->at.no);
    buf_add_slice(&cursor, name);
    if (page_take(&l->listing.page, arena_slice(&c->arena, buf_slice(&cursor)))) {
        credit_write_entry(c, &l->listing.w, name, &l->at);
    }
    buf_deinit(&cursor);
    return !l->listing.page.more;
}

static void entry_list_start(struct call *c, struct entry_list *l, struct slice budget,
                             struct slice customer)
{
    struct record_reader cursor = {l->listing.page.after, false};

    l->at.no = record_u64(&cursor);
    l->budget = customer.n > 0 ? SLICE("") : budget;
    if (customer.n > 0) {
        l->account.name = credit_account_name(&c->arena, budget, customer);
    } else if (!credit_account_find(fsm_of(c), cursor.rest, &l->account) ||
               !slice_eq(l->account.budget, budget)) {
        l->account.name = SLICE("");
    }
    listing_start(c, &l->listing, entry_list_step, listing_close);
}

void credit_get_entries(struct call *c)
{
    struct entry_list *l = arena_zalloc(&c->arena, sizeof *l);
    const struct slice id = call_param(c, "id");
    struct slice customer = SLICE(""), name;
    struct credit_entry e;
    struct prepaid p;

    if ((id.n == 0 && !prepaid_named(c, &p, &customer)) ||
        !credit_page_begin(c, 8 + NAME_BYTES_MAX, &l->listing.page)) {
        return;
    }
    listing_open(c, &l->listing);
    if (id.n == 0) {
        entry_list_start(c, l, p.totals.name, customer);
        return;
    }
    call_ignore(c, "budget customer after");
    if (credit_entry_find(fsm_of(c), id, &name, &e) && subtree_shows(c, KIND_BUDGET, name)) {
        credit_write_entry(c, &l->listing.w, name, &e);
    }
    list_end(c, &l->listing.w, &l->listing.page);
}
