/* FSM_T_CREDIT, and reading it. The amounts of an account are in its ledger account.
 *
 *   'b' budget             -> each, accounts, credit, charges, presumed; released, loss
 *   'c' account            -> the customer, if the account's name has only its hash
 *   'd'                    -> see credit_release.c
 *   'e' account 0 ~no u64  -> time, month, kind, amount, id, who, reason
 *   'i' id                 -> account, no
 *   'm' account 0 month    -> added, refunded, charges, adjustments
 *   'p', 'u'               -> see credit_pending.c
 *   'r'                    -> the time of the restored state, while credit is suspended
 *   's' budget             -> the account after which the search for idle customers continues
 *   'z'                    -> a month of the reporting time zone, and its end */
#include <endian.h>
#include <string.h>

#include "base/check.h"
#include "base/plant.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/months/month.h"

#define CREDIT_MONTH_MS_MIN (28 * 86400000ll)
#define CREDIT_SUM_MAX      ((i128)1 << 120)

/* --- keys --- */

struct credit_key {
    size_t n;
    char bytes[NAME_BYTES_MAX + 10];
};

/* A name that is too long gets a key that no record has. */
static struct credit_key key_of(char sort, struct slice name)
{
    struct credit_key k = {.n = 1, .bytes = {sort}};

    if (name.n > NAME_BYTES_MAX) {
        k.bytes[0] = 0;
    } else if (name.n > 0) {
        memcpy(k.bytes + 1, name.p, name.n);
        k.n += name.n;
    }
    return k;
}

static struct credit_key key_numbered(char sort, struct slice name, uint64_t no)
{
    struct credit_key k = key_of(sort, name);
    const uint64_t be = htobe64(no);

    k.bytes[k.n++] = 0;
    memcpy(k.bytes + k.n, &be, sizeof be);
    k.n += sizeof be;
    return k;
}

static uint64_t key_number(struct slice key)
{
    return record_from_key_u64(&(struct record_reader){slice_of(key.p + key.n - 8, 8), false});
}

static const struct table_rec *credit_get(const struct fsm *f, struct credit_key k)
{
    return table_get(&f->tables[FSM_T_CREDIT], slice_of(k.bytes, k.n));
}

/* The record after @k that differs from it only in its number. */
static const struct table_rec *credit_after(const struct fsm *f, struct credit_key k)
{
    const struct table_rec *rec =
        table_next(&f->tables[FSM_T_CREDIT], slice_of(k.bytes, k.n), false);

    return rec != NULL && slice_starts(table_key(rec), slice_of(k.bytes, k.n - 8)) ? rec : NULL;
}

/* Stores what is in fsm_value(). */
static void credit_put(struct fsm *f, struct credit_key k)
{
    ASSERT(k.bytes[0] != 0);
    buf_add(fsm_key(f), k.bytes, k.n);
    fsm_put(f, FSM_T_CREDIT);
}

/* --- values --- */

static void add_sum(struct buf *b, i128 v)
{
    char bytes[RECORD_VAR_BYTES];

    buf_add(b, bytes, (size_t)(record_put_signed(bytes, v) - bytes));
}

static i128 read_sum(struct record_reader *r)
{
    const i128 v = record_signed(r);

    r->bad = r->bad || v > CREDIT_SUM_MAX || v < -CREDIT_SUM_MAX;
    return v;
}

static int budget_read(struct slice key, struct slice value, struct credit_budget *ret)
{
    struct record_reader r = {value, false};

    ret->name = slice_of(key.p + 1, key.n - 1);
    ret->each = record_text(&r);
    ret->accounts = record_var(&r);
    ret->credit = read_sum(&r);
    ret->charges = read_sum(&r);
    ret->presumed = read_sum(&r);
    ret->released = r.rest.n > 0 ? read_sum(&r) : 0;
    ret->loss = r.rest.n > 0 ? read_sum(&r) : 0;
    return record_end(&r);
}

static int entry_read(struct slice key, struct slice value, struct credit_entry *ret)
{
    struct record_reader r = {value, false};
    uint8_t kind;

    ret->no = ~key_number(key);
    ret->t_ms = (int64_t)record_var(&r);
    ret->month = (uint32_t)record_var(&r);
    kind = record_u8(&r);
    ret->kind = kind < CREDIT_KIND_N_ ? (enum credit_kind)kind : CREDIT_TOP_UP;
    ret->amount = read_sum(&r);
    ret->id = record_text(&r);
    ret->who = record_text(&r);
    ret->reason = record_text(&r);
    r.bad = r.bad || kind >= CREDIT_KIND_N_ || ret->no == 0 || ret->t_ms < 0 ||
            ret->t_ms > FSM_TIME_MS_MAX;
    return record_end(&r);
}

static int month_read(struct slice key, struct slice value, struct credit_month *ret)
{
    struct record_reader r = {value, false};

    ret->month = (uint32_t)key_number(key);
    ret->added = read_sum(&r);
    ret->refunded = read_sum(&r);
    ret->charges = read_sum(&r);
    ret->adjustments = read_sum(&r);
    return key_number(key) > UINT32_MAX ? Q_EPROTO : record_end(&r);
}

int credit_bind(void *head, struct slice key, struct slice value)
{
    const bool is_numbered = key.n > 10 && key.p[key.n - 9] == 0;
    struct record_reader r = {value, false};
    int64_t ms;

    (void)head;
    switch (key.n > 0 ? key.p[0] : 0) {
    case 'b':
        return key.n > 1 && key.n <= 1 + NAME_BYTES_MAX
                   ? budget_read(key, value, &(struct credit_budget){.accounts = 0})
                   : Q_EPROTO;
    case 'c':
    case 's':
        return value.n <= NAME_BYTES_MAX ? 0 : Q_EPROTO;
    case 'd':
        return credit_claim_bind(key, value);
    case 'e':
        return is_numbered ? entry_read(key, value, &(struct credit_entry){.no = 0}) : Q_EPROTO;
    case 'i':
        (void)record_text(&r);
        (void)record_var(&r);
        return record_end(&r);
    case 'm':
        return is_numbered ? month_read(key, value, &(struct credit_month){.month = 0}) : Q_EPROTO;
    case 'p':
    case 'u':
        return credit_pending_bind(key, value);
    case 'r':
    case 'z':
        ms = record_i64(&r);
        (void)record_u32(&r);
        return ms >= 0 && ms <= FSM_TIME_MS_MAX ? record_end(&r) : Q_EPROTO;
    default:
        return Q_EPROTO;
    }
}

/* --- budgets --- */

bool credit_budget_find(const struct fsm *f, struct slice name, struct credit_budget *ret)
{
    const struct table_rec *rec = credit_get(f, key_of('b', name));

    return rec != NULL && budget_read(table_key(rec), table_value(rec), ret) == 0;
}

bool credit_budget_next(const struct fsm *f, struct credit_budget *at)
{
    const struct credit_key k = key_of('b', at->name);
    const struct table_rec *rec =
        table_next(&f->tables[FSM_T_CREDIT], slice_of(k.bytes, k.n), false);

    return k.bytes[0] != 0 && rec != NULL && table_key(rec).p[0] == 'b' &&
           budget_read(table_key(rec), table_value(rec), at) == 0;
}

void credit_budget_add(struct fsm *f, const struct credit_budget *more)
{
    struct credit_budget b = {.each = more->each};
    struct buf *v = fsm_value(f);

    (void)credit_budget_find(f, more->name, &b);
    record_add_text(v, b.each);
    record_add_var(v, b.accounts + more->accounts);
    add_sum(v, b.credit + more->credit);
    add_sum(v, b.charges + more->charges);
    add_sum(v, b.presumed + more->presumed);
    if (b.released + more->released != 0 || b.loss + more->loss != 0) {
        add_sum(v, b.released + more->released);
        add_sum(v, b.loss + more->loss);
    }
    credit_put(f, key_of('b', more->name));
}

struct slice credit_sweep_get(const struct fsm *f, struct slice budget)
{
    const struct table_rec *rec = credit_get(f, key_of('s', budget));

    return rec != NULL ? table_value(rec) : SLICE("");
}

void credit_sweep_put(struct fsm *f, struct slice budget, struct slice name)
{
    const struct credit_key k = key_of('s', budget);

    if (name.n > 0) {
        buf_add_slice(fsm_value(f), name);
        credit_put(f, k);
    } else {
        (void)table_remove(&f->tables[FSM_T_CREDIT], slice_of(k.bytes, k.n));
    }
}

/* --- accounts --- */

struct slice credit_account_name(struct arena *a, struct slice budget, struct slice customer)
{
    return customer.n > 0 ? fsm_each_name(a, budget, customer) : budget;
}

static struct slice customer_of_name(struct slice name)
{
    const size_t slash = slice_find(name, '/');

    return slash < name.n ? slice_of(name.p + slash + 1, name.n - slash - 1) : SLICE("");
}

void credit_customer_put(struct fsm *f, struct slice name, struct slice customer)
{
    if (!slice_eq(customer_of_name(name), customer)) {
        buf_add_slice(fsm_value(f), customer);
        credit_put(f, key_of('c', name));
    }
}

bool credit_account_find(const struct fsm *f, struct slice name, struct credit_account *ret)
{
    const struct table_rec *rec;
    struct ledger_account a;

    if (!ledger_account(f, ledger_budget_account(f, name), &a) || !a.has_entries) {
        return false;
    }
    *ret = (struct credit_account){.name = a.budget,
                                   .budget = slice_of(a.budget.p, slice_find(a.budget, '/')),
                                   .customer = customer_of_name(a.budget),
                                   .credit = a.base,
                                   .charges = a.cur.posted,
                                   .presumed = a.cur.presumed,
                                   .balance = a.base - a.cur.posted - a.cur.presumed,
                                   .unconfirmed = i128_min(a.cur.unsure, a.cur.posted),
                                   .leased = a.cur.held,
                                   .released = a.released,
                                   .loss = a.loss};
    ret->balance += PLANTED(balance_ignores_charges) ? ret->charges : 0;
    if (slice_starts(ret->customer, SLICE("~")) &&
        (rec = credit_get(f, key_of('c', name))) != NULL) {
        ret->customer = table_value(rec);
    }
    return true;
}

bool credit_account_next(const struct fsm *f, struct slice budget, struct credit_account *at)
{
    char bytes[NAME_BYTES_MAX + 1];
    const struct slice prefix = slice_of(bytes, budget.n + 1);
    const struct table_rec *rec;
    struct slice after;

    if (budget.n == 0 || budget.n > NAME_BYTES_MAX) {
        return false;
    }
    if (at->name.n == 0 && credit_account_find(f, budget, at)) {
        return true;
    }
    memcpy(bytes, budget.p, budget.n);
    bytes[budget.n] = '/';
    after = at->name.n > 0 && slice_cmp(at->name, prefix) > 0 ? at->name : prefix;
    while ((rec = table_next(&f->tables[FSM_X_BUDGET], after, false)) != NULL &&
           slice_starts(table_key(rec), prefix)) {
        after = table_key(rec);
        if (credit_account_find(f, after, at)) {
            return true;
        }
    }
    return false;
}

/* --- entries --- */

bool credit_entry_next(const struct fsm *f, struct slice name, struct credit_entry *at)
{
    const struct table_rec *rec = credit_after(f, key_numbered('e', name, at->no ? ~at->no : 0));

    return rec != NULL && entry_read(table_key(rec), table_value(rec), at) == 0;
}

bool credit_entry_find(const struct fsm *f, struct slice id, struct slice *ret_name,
                       struct credit_entry *ret)
{
    const struct table_rec *rec = credit_get(f, key_of('i', id));
    struct record_reader r = {rec != NULL ? table_value(rec) : SLICE(""), false};

    *ret_name = record_text(&r);
    rec = rec != NULL ? credit_get(f, key_numbered('e', *ret_name, ~record_var(&r))) : NULL;
    return rec != NULL && entry_read(table_key(rec), table_value(rec), ret) == 0;
}

void credit_entry_add(struct fsm *f, struct slice name, const struct credit_entry *e)
{
    struct credit_entry last = {.no = 0};
    struct buf *v = fsm_value(f);

    (void)credit_entry_next(f, name, &last);
    record_add_var(v, (uint64_t)(e->t_ms != 0 ? e->t_ms : f->s.now_ms));
    record_add_var(v, credit_month_now(f));
    buf_add_u8(v, (uint8_t)e->kind);
    add_sum(v, e->amount);
    record_add_text(v, e->id);
    record_add_text(v, e->who.n > 0 ? e->who : SLICE(""));
    record_add_text(v, e->reason);
    credit_put(f, key_numbered('e', name, ~(last.no + 1)));
    if (e->id.n > 0) {
        record_add_text(fsm_value(f), name);
        record_add_var(v, last.no + 1);
        credit_put(f, key_of('i', e->id));
    }
}

/* --- months --- */

bool credit_month_next(const struct fsm *f, struct slice name, struct credit_month *at)
{
    const struct table_rec *rec = credit_after(f, key_numbered('m', name, at->month));

    return rec != NULL && month_read(table_key(rec), table_value(rec), at) == 0;
}

void credit_month_add(struct fsm *f, struct slice name, const struct credit_month *more)
{
    const struct credit_key k = key_numbered('m', name, credit_month_now(f) - PLANTED(months_lag));
    const struct table_rec *rec = credit_get(f, k);
    struct credit_month m = {.month = 0};
    struct buf *v = fsm_value(f);

    if (rec != NULL) {
        (void)month_read(table_key(rec), table_value(rec), &m);
    }
    add_sum(v, m.added + more->added);
    add_sum(v, m.refunded + more->refunded);
    add_sum(v, m.charges + more->charges);
    add_sum(v, m.adjustments + more->adjustments);
    credit_put(f, k);
}

static void time_put(struct fsm *f, char sort, int64_t ms, uint32_t month)
{
    buf_add_u64le(fsm_value(f), (uint64_t)ms);
    buf_add_u32le(&f->value, month);
    credit_put(f, key_of(sort, SLICE("")));
}

static bool time_get(const struct fsm *f, char sort, int64_t *ret_ms, uint32_t *ret_month)
{
    const struct table_rec *rec = table_get(&f->tables[FSM_T_CREDIT], slice_of(&sort, 1));
    struct record_reader r = {rec != NULL ? table_value(rec) : SLICE(""), false};

    *ret_ms = record_i64(&r);
    *ret_month = record_u32(&r);
    return rec != NULL;
}

void credit_month_put(struct fsm *f, uint32_t month, int64_t end_ms)
{
    time_put(f, 'z', end_ms, month);
}

bool credit_month_known(const struct fsm *f, uint32_t *ret_month, int64_t *ret_end_ms)
{
    return time_get(f, 'z', ret_end_ms, ret_month);
}

/* The announcement of a month also says when the next one begins, so the leader need not be on
 * time. Without a recent one, months are those of UTC. */
static uint32_t credit_month_by_clock(const struct fsm *f)
{
    uint32_t month;
    int64_t end_ms;

    if (credit_month_known(f, &month, &end_ms) && f->s.now_ms < end_ms + CREDIT_MONTH_MS_MIN) {
        return month + (f->s.now_ms >= end_ms);
    }
    return month_of_ms(f->s.now_ms);
}

/* The time may have been set back into a closed month, or to before its opening balance. */
uint32_t credit_month_now(const struct fsm *f)
{
    uint32_t month = credit_month_by_clock(f);

    while (month_close_get(f, month, NULL) || month_close_get(f, month + 1, NULL)) {
        month++;
    }
    return month;
}

void credit_month_rewind(struct fsm *f)
{
    const uint32_t now = credit_month_now(f);
    struct table was = table_clone(&f->tables[FSM_T_CREDIT]);
    const struct table_rec *rec = table_next(&was, SLICE("m"), true);
    struct credit_month m;

    for (; rec != NULL && table_key(rec).p[0] == 'm';
         rec = table_next(&was, table_key(rec), false)) {
        const struct slice key = table_key(rec);

        if (month_read(key, table_value(rec), &m) == 0 && m.month > now) {
            (void)table_remove(&f->tables[FSM_T_CREDIT], key);
            credit_month_add(f, slice_of(key.p + 1, key.n - 10), &m);
        }
    }
    table_deinit(&was);
}

/* --- restores --- */

int64_t credit_suspended_ms(const struct fsm *f)
{
    uint32_t month;
    int64_t ms;

    return time_get(f, 'r', &ms, &month) ? ms : 0;
}

/* A second restore keeps the first one's time, because what was lost then is still missing. */
void credit_suspend(struct fsm *f)
{
    if (credit_budget_next(f, &(struct credit_budget){.accounts = 0}) &&
        credit_suspended_ms(f) == 0) {
        time_put(f, 'r', f->s.now_ms > 0 ? f->s.now_ms : 1, 0);
    }
}

void credit_resume(struct fsm *f)
{
    (void)table_remove(&f->tables[FSM_T_CREDIT], SLICE("r"));
}
