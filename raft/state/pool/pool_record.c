/* FSM_T_LOAN. Keys begin with an account, so a value's loans follow it to a new number.
 *
 *   0, 't', budget                     -> is a pool, max, from
 *   member, 'l', wid                   -> struct pool_loan
 *   pool, 'h', pool's wid, member, wid -> (that loan has something out)
 *   pool, 's'                          -> held, presumed: the sums of those loans */
#include <endian.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "raft/state/pool/pool_i.h"

enum { POOL_KEY_HOLDER = 'h', POOL_KEY_LOAN = 'l', POOL_KEY_SUMS = 's', POOL_KEY_TERMS = 't' };
#define POOL_KEY_HEAD_BYTES 9

struct pool_key {
    size_t n;
    char bytes[POOL_KEY_HEAD_BYTES + NAME_BYTES_MAX];
};

static void pool_key_add(struct pool_key *k, uint64_t number, size_t n)
{
    const uint64_t be = htobe64(number);

    memcpy(k->bytes + k->n, (const char *)&be + sizeof be - n, n);
    k->n += n;
}

static struct slice pool_key(struct pool_key *k, uint64_t acct, uint8_t what)
{
    k->n = 0;
    pool_key_add(k, acct, 8);
    pool_key_add(k, what, 1);
    return slice_of(k->bytes, k->n);
}

static struct slice pool_loan_key(struct pool_key *k, uint64_t acct, uint32_t wid)
{
    (void)pool_key(k, acct, POOL_KEY_LOAN);
    pool_key_add(k, wid, 4);
    return slice_of(k->bytes, k->n);
}

static struct slice pool_holder_key(struct pool_key *k, uint64_t pool, struct pool_holder h)
{
    (void)pool_key(k, pool, POOL_KEY_HOLDER);
    pool_key_add(k, h.pool_wid, 4);
    pool_key_add(k, h.acct, 8);
    pool_key_add(k, h.wid, 4);
    return slice_of(k->bytes, k->n);
}

static struct slice pool_terms_key(struct pool_key *k, struct slice name)
{
    ASSERT(name.n <= NAME_BYTES_MAX);
    (void)pool_key(k, 0, POOL_KEY_TERMS);
    memcpy(k->bytes + k->n, name.p, name.n);
    return slice_of(k->bytes, k->n + name.n);
}

/* Returns the next record of the same account and sort as @key, or NULL. */
static const struct table_rec *pool_next(const struct fsm *f, struct slice key, bool at_or_above)
{
    const struct table_rec *rec = table_next(&f->tables[FSM_T_LOAN], key, at_or_above);

    return rec != NULL && slice_starts(table_key(rec), slice_of(key.p, POOL_KEY_HEAD_BYTES)) ? rec
                                                                                             : NULL;
}

/* --- terms --- */

static int pool_terms_read(struct slice value, struct pool_terms *ret)
{
    struct record_reader v = {value, false};

    ret->is_pool = record_bool(&v);
    ret->max = record_var_amount(&v);
    ret->from = v.rest;
    return v.bad || v.rest.n > NAME_BYTES_MAX || ret->max > LEDGER_AMOUNT_MAX ? Q_EPROTO : 0;
}

bool pool_terms_get(const struct fsm *f, struct slice name, struct pool_terms *ret)
{
    struct pool_key k;
    const struct table_rec *rec = name.n > 0 && name.n <= NAME_BYTES_MAX
                                      ? table_get(&f->tables[FSM_T_LOAN], pool_terms_key(&k, name))
                                      : NULL;

    *ret = (struct pool_terms){.from = SLICE("")};
    return rec != NULL && pool_terms_read(table_value(rec), ret) == 0;
}

bool pool_member_next(const struct fsm *f, struct slice pool, struct slice *at)
{
    const struct table_rec *rec;
    struct pool_terms t;
    struct pool_key k;

    while ((rec = pool_next(f, pool_terms_key(&k, *at), false)) != NULL) {
        *at = slice_of(table_key(rec).p + POOL_KEY_HEAD_BYTES,
                       table_key(rec).n - POOL_KEY_HEAD_BYTES);
        if (pool_terms_read(table_value(rec), &t) == 0 && slice_eq(t.from, pool)) {
            return true;
        }
    }
    return false;
}

void pool_terms_put(struct fsm *f, struct slice name, const struct pool_terms *t)
{
    struct buf *v = fsm_value(f);
    struct pool_key k;

    if (t == NULL) {
        (void)table_remove(&f->tables[FSM_T_LOAN], pool_terms_key(&k, name));
        return;
    }
    buf_add_u8(v, t->is_pool);
    record_add_var(v, (unsigned __int128)t->max);
    buf_add_slice(v, t->from);
    table_put(&f->tables[FSM_T_LOAN], pool_terms_key(&k, name), buf_slice(v));
}

/* --- what a pool has lent --- */

static struct pool_out pool_out_read(struct record_reader *v)
{
    const i128 held = record_var_amount(v), presumed = record_var_amount(v);

    v->bad = v->bad || held > LEDGER_AMOUNT_MAX || presumed > LEDGER_AMOUNT_MAX;
    return (struct pool_out){held, presumed};
}

struct pool_out pool_lent(const struct fsm *f, uint64_t pool)
{
    struct pool_key k;
    const struct table_rec *rec =
        table_get(&f->tables[FSM_T_LOAN], pool_key(&k, pool, POOL_KEY_SUMS));

    return rec != NULL ? pool_out_read(&(struct record_reader){table_value(rec), false})
                       : (struct pool_out){0, 0};
}

static struct pool_holder pool_holder_of(const struct pool_loan *l)
{
    return (struct pool_holder){l->pool_wid, l->acct, l->wid};
}

static void pool_lend(struct fsm *f, const struct pool_loan *l, int sign)
{
    struct table *t = &f->tables[FSM_T_LOAN];
    struct pool_out sum;
    struct pool_key k;
    struct buf *v;

    if (l->out.held + l->out.presumed == 0) {
        return;
    }
    if (sign > 0) {
        table_put(t, pool_holder_key(&k, l->pool, pool_holder_of(l)), SLICE(""));
    } else {
        (void)table_remove(t, pool_holder_key(&k, l->pool, pool_holder_of(l)));
    }
    sum = pool_lent(f, l->pool);
    sum.held += sign * l->out.held;
    sum.presumed += sign * l->out.presumed;
    ASSERT(sum.held >= 0 && sum.presumed >= 0);
    if (sum.held + sum.presumed == 0) {
        (void)table_remove(t, pool_key(&k, l->pool, POOL_KEY_SUMS));
        return;
    }
    v = fsm_value(f);
    record_add_var(v, (unsigned __int128)sum.held);
    record_add_var(v, (unsigned __int128)sum.presumed);
    table_put(t, pool_key(&k, l->pool, POOL_KEY_SUMS), buf_slice(v));
}

static int pool_holder_read(struct slice key, struct pool_holder *ret)
{
    struct record_reader k = {key, false};

    (void)record_bytes(&k, POOL_KEY_HEAD_BYTES);
    ret->pool_wid = record_from_key_u32(&k);
    ret->acct = record_from_key_u64(&k);
    ret->wid = record_from_key_u32(&k);
    return record_end(&k);
}

bool ledger_pool_holder_next(const struct fsm *f, uint64_t pool, struct pool_holder *at)
{
    struct pool_key k;
    const struct table_rec *rec = pool_next(f, pool_holder_key(&k, pool, *at), false);

    return rec != NULL && pool_holder_read(table_key(rec), at) == 0;
}

/* --- loans --- */

static int pool_loan_read(struct slice key, struct slice value, struct pool_loan *l)
{
    struct record_reader k = {key, false}, v = {value, false};

    l->acct = record_from_key_u64(&k);
    (void)record_u8(&k);
    l->wid = record_from_key_u32(&k);
    l->pool = record_var(&v);
    l->pool_wid = (uint32_t)record_var(&v);
    l->posted = record_var_amount(&v);
    l->out = pool_out_read(&v);
    l->repayable = record_var_amount(&v);
    l->since_ms = (int64_t)record_var(&v);
    l->promised = record_var_amount(&v);
    l->linked = record_var_amount(&v);
    v.bad = v.bad || l->pool == 0 || l->pool == l->acct || l->repayable > l->posted ||
            l->since_ms < 0 || l->since_ms > FSM_TIME_MS_MAX || l->posted > LEDGER_AMOUNT_MAX;
    return record_end(&k) != 0 ? Q_EPROTO : record_end(&v);
}

bool pool_loan_from(const struct fsm *f, uint64_t acct, uint32_t wid, struct pool_loan *ret)
{
    struct pool_key k;
    const struct table_rec *rec = pool_next(f, pool_loan_key(&k, acct, wid), true);

    return rec != NULL && pool_loan_read(table_key(rec), table_value(rec), ret) == 0;
}

struct pool_loan pool_loan_get(const struct fsm *f, uint64_t acct, uint32_t wid)
{
    struct pool_loan l;

    return pool_loan_from(f, acct, wid, &l) && l.wid == wid
               ? l
               : (struct pool_loan){.acct = acct, .wid = wid};
}

void pool_loan_put(struct fsm *f, const struct pool_loan *was, const struct pool_loan *is)
{
    const i128 fields[] = {is->pool,     is->pool_wid,     is->posted,
                           is->out.held, is->out.presumed, is->repayable,
                           is->since_ms, is->promised,     is->linked};
    struct pool_key k;
    struct buf *v;

    pool_lend(f, was, -1);
    pool_lend(f, is, 1);
    if (pool_loan_total(is) == 0) {
        (void)table_remove(&f->tables[FSM_T_LOAN], pool_loan_key(&k, was->acct, was->wid));
        return;
    }
    v = fsm_value(f);
    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        ASSERT(fields[i] >= 0);
        record_add_var(v, (unsigned __int128)fields[i]);
    }
    table_put(&f->tables[FSM_T_LOAN], pool_loan_key(&k, is->acct, is->wid), buf_slice(v));
}

/* --- checks --- */

static int pool_sort_of(struct slice key, uint64_t *ret_acct)
{
    struct record_reader k = {key, false};

    *ret_acct = record_from_key_u64(&k);
    return record_u8(&k);
}

int ledger_pool_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader v = {value, false};
    struct pool_holder h;
    struct pool_terms t;
    struct pool_loan l;
    uint64_t acct;

    (void)head;
    switch (pool_sort_of(key, &acct)) {
    case POOL_KEY_TERMS:
        return key.n > POOL_KEY_HEAD_BYTES + NAME_BYTES_MAX ? Q_EPROTO : pool_terms_read(value, &t);
    case POOL_KEY_LOAN:
        return pool_loan_read(key, value, &l);
    case POOL_KEY_HOLDER:
        return pool_holder_read(key, &h);
    case POOL_KEY_SUMS:
        (void)pool_out_read(&v);
        return record_end(&v);
    default:
        return Q_EPROTO;
    }
}

static bool pool_sums_hold(const struct fsm *f, uint64_t pool)
{
    struct pool_out rest = pool_lent(f, pool);

    for (struct pool_holder h = {0}; ledger_pool_holder_next(f, pool, &h);) {
        const struct pool_loan l = pool_loan_get(f, h.acct, h.wid);

        rest.held -= l.out.held;
        rest.presumed -= l.out.presumed;
        if (l.pool != pool || l.pool_wid != h.pool_wid || rest.held < 0 || rest.presumed < 0) {
            return false;
        }
    }
    return rest.held == 0 && rest.presumed == 0;
}

/* What is out must be in the window's leases, and be counted by the pool. */
static bool pool_loan_holds(const struct fsm *f, const struct pool_loan *l)
{
    const struct ledger_window *w = ledger_old_next(f, l->acct, l->wid, true);
    const struct pool_out lent = pool_lent(f, l->pool);
    struct ledger_account a;
    struct pool_key k;

    if (!ledger_account(f, l->acct, &a)) {
        return false;
    }
    w = a.cur.wid == l->wid ? &a.cur : w;
    return l->out.held + l->out.presumed == 0 ||
           (w != NULL && w->wid == l->wid && l->out.held <= i128_min(w->held, lent.held) &&
            l->out.presumed <= i128_min(w->presumed, lent.presumed) &&
            table_get(&f->tables[FSM_T_LOAN], pool_holder_key(&k, l->pool, pool_holder_of(l))) !=
                NULL);
}

int ledger_pool_check(const struct fsm *f, struct errmsg *err)
{
    const struct table *t = &f->tables[FSM_T_LOAN];

    for (const struct table_rec *rec = table_next(t, SLICE(""), true); rec != NULL;
         rec = table_next(t, table_key(rec), false)) {
        struct pool_loan l;
        uint64_t acct;
        const int sort = pool_sort_of(table_key(rec), &acct);

        if ((sort == POOL_KEY_SUMS && !pool_sums_hold(f, acct)) ||
            (sort == POOL_KEY_LOAN && (pool_loan_read(table_key(rec), table_value(rec), &l) != 0 ||
                                       !pool_loan_holds(f, &l)))) {
            errmsg_set(err, "account %llu: its loans do not match the leases",
                       (unsigned long long)acct);
            return Q_ECORRUPT;
        }
    }
    return 0;
}
