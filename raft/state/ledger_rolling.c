/* Rolling windows: what was posted, in buckets of a sixtieth of the window. A bucket goes when its
 * end is a whole window ago. Spending is posted at or after its admission, so it counts for at
 * least a window from then on; until it is posted it is held. So no interval as long as the window
 * admits more than the limit. */
#include "base/check.h"
#include "base/err.h"
#include "raft/state/time/fsm_time.h"

static int64_t bucket_ms(const struct ledger_account *a)
{
    return LEDGER_BUCKET_MS(a->rolling_ms);
}

static int64_t bucket_gone_ms(const struct ledger_account *a, const struct ledger_bucket *b)
{
    return (b->no + 1) * bucket_ms(a) + a->rolling_ms;
}

int ledger_bucket_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader k = {key, false}, v = {value, false};
    struct ledger_bucket *b = head;

    b->acct = record_from_key_u64(&k);
    b->no = (int64_t)record_from_key_u64(&k);
    b->posted = record_amount(&v);
    b->over = record_amount(&v);
    b->unsure = v.rest.n > 0 ? record_amount(&v) : 0;
    b->doubt = v.rest.n > 0 ? record_amount(&v) : 0;
    if (record_end(&k) != 0 || b->no < 0 || b->no > FSM_TIME_MS_MAX || b->over > b->posted ||
        b->doubt > b->unsure) {
        return Q_EPROTO;
    }
    return record_end(&v);
}

static void bucket_key(struct fsm *f, uint64_t acct, int64_t no)
{
    struct buf *k = fsm_key(f);

    record_key_u64(k, acct);
    record_key_u64(k, (uint64_t)no);
}

/* Reading builds its key on the stack: the scratch buffers are for writing. */
static const struct ledger_bucket *bucket_next(const struct fsm *f, uint64_t acct, int64_t from)
{
    const uint64_t parts[2] = {acct, (uint64_t)from};
    const struct ledger_bucket *b;
    char key[16];

    for (size_t i = 0; i < sizeof key; i++) {
        key[i] = (char)(parts[i / 8] >> (56 - i % 8 * 8));
    }
    b = table_head(table_next(&f->tables[FSM_T_BUCKET], slice_of(key, sizeof key), true));
    return b != NULL && b->acct == acct ? b : NULL;
}

static void bucket_put(struct fsm *f, const struct ledger_bucket *b)
{
    struct buf *v;

    bucket_key(f, b->acct, b->no);
    v = fsm_value(f);
    record_add_i128(v, b->posted);
    record_add_i128(v, b->over);
    if (b->unsure > 0) {
        record_add_i128(v, b->unsure);
    }
    if (b->doubt > 0) {
        record_add_i128(v, b->doubt);
    }
    fsm_put(f, FSM_T_BUCKET);
}

static void bucket_remove(struct fsm *f, const struct ledger_bucket *b)
{
    bucket_key(f, b->acct, b->no);
    (void)table_remove(&f->tables[FSM_T_BUCKET], buf_slice(&f->key));
}

static void bucket_merge(struct fsm *f, struct ledger_bucket b)
{
    const struct ledger_bucket *found = bucket_next(f, b.acct, b.no);

    if (found != NULL && found->no == b.no) {
        b.posted += found->posted;
        b.over += found->over;
        b.unsure += found->unsure;
        b.doubt += found->doubt;
    }
    bucket_put(f, &b);
}

bool ledger_bucket_add(struct fsm *f, const struct ledger_account *a, int64_t at_ms,
                       struct ledger_bucket more)
{
    more.acct = a->id;
    more.no = (int64_t)i128_min(at_ms, f->s.now_ms) / bucket_ms(a);
    if (bucket_gone_ms(a, &more) <= f->s.now_ms) {
        return false;
    }
    bucket_merge(f, more);
    return true;
}

static void bucket_set_sums(const struct fsm *f, struct ledger_at *at)
{
    struct ledger_bucket sums;

    ledger_bucket_sums(f, at->a.id, &sums);
    at->w.posted = sums.posted;
    at->w.overrun = sums.over;
    at->w.unsure = sums.unsure;
    at->w.doubt = sums.doubt;
}

void ledger_bucket_take(struct fsm *f, struct ledger_at *at, i128 amount)
{
    while (amount > 0) {
        const struct ledger_bucket *found = bucket_next(f, at->a.id, 0);
        struct ledger_bucket b = {.acct = 0};
        i128 part;
        for (; found != NULL; found = bucket_next(f, at->a.id, found->no + 1)) {
            b = found->posted > 0 ? *found : b;
        }
        ASSERT(b.acct == at->a.id);
        part = i128_min(amount, b.posted);
        b.posted -= part;
        b.over = i128_min(b.over, b.posted);
        amount -= part;
        bucket_put(f, &b);
    }
    bucket_set_sums(f, at);
}

void ledger_bucket_refund(struct fsm *f, struct ledger_at *at, int64_t from_ms, i128 amount)
{
    struct ledger_bucket b = {.no = from_ms / bucket_ms(&at->a)};
    const struct ledger_bucket *found;

    if (bucket_gone_ms(&at->a, &b) <= f->s.now_ms) {
        return;
    }
    for (; amount > 0 && (found = bucket_next(f, at->a.id, b.no)) != NULL; b.no++) {
        b = *found;
        b.posted -= i128_min(amount, b.posted);
        amount -= found->posted - b.posted;
        b.over = i128_min(b.over, b.posted);
        bucket_put(f, &b);
    }
    bucket_set_sums(f, at);
}

void ledger_bucket_confirm(struct fsm *f, struct ledger_at *at, i128 amount)
{
    const struct ledger_bucket *found = bucket_next(f, at->a.id, 0);

    for (; found != NULL; found = bucket_next(f, at->a.id, found->no + 1)) {
        struct ledger_bucket b = *found;
        i128 part = i128_min(amount, i128_min(b.unsure, b.posted));
        if (b.unsure > 0) {
            b.unsure = b.doubt = 0;
            b.posted -= part;
            b.over = i128_min(b.over, b.posted);
            amount -= part;
            bucket_put(f, &b);
            found = bucket_next(f, b.acct, b.no);
        }
    }
    ledger_bucket_take(f, at, amount);
}

void ledger_bucket_clear_doubt(struct fsm *f, struct ledger_at *at, i128 amount)
{
    const struct ledger_bucket *found;

    for (struct ledger_bucket b = {.no = 0};
         amount > 0 && (found = bucket_next(f, at->a.id, b.no)) != NULL; b.no++) {
        const i128 part = i128_min(amount, found->doubt);
        b = *found;
        b.doubt -= part;
        b.unsure -= part;
        b.posted -= i128_min(part, b.posted); /* A refund by hand may have taken it already. */
        b.over = i128_min(b.over, b.posted);
        amount -= part;
        if (part > 0) {
            bucket_put(f, &b);
        }
    }
    bucket_set_sums(f, at);
}

bool ledger_bucket_age(struct fsm *f, struct ledger_account *a)
{
    const struct ledger_bucket *b;
    bool any = false;

    while ((b = bucket_next(f, a->id, 0)) != NULL && bucket_gone_ms(a, b) <= f->s.now_ms) {
        a->cur.posted -= b->posted;
        a->cur.overrun -= b->over;
        a->cur.unsure -= b->unsure;
        a->cur.doubt -= b->doubt;
        fsm_time_keep_bucket(f, a, b, bucket_gone_ms(a, b));
        bucket_remove(f, b);
        any = true;
    }
    return any;
}

static void bucket_sum(struct ledger_bucket *sums, const struct ledger_bucket *b)
{
    sums->posted += b->posted;
    sums->over += b->over;
    sums->unsure += b->unsure;
    sums->doubt += b->doubt;
}

void ledger_bucket_aged(const struct fsm *f, const struct ledger_account *a,
                        struct ledger_bucket *ret_sums, int64_t *ret_next_ms)
{
    const struct ledger_bucket *b = bucket_next(f, a->id, 0);

    *ret_sums = (struct ledger_bucket){.acct = a->id};
    for (; b != NULL && bucket_gone_ms(a, b) <= f->s.now_ms; b = bucket_next(f, a->id, b->no + 1)) {
        bucket_sum(ret_sums, b);
    }
    *ret_next_ms = b != NULL ? bucket_gone_ms(a, b) : 0;
}

void ledger_bucket_sums(const struct fsm *f, uint64_t acct, struct ledger_bucket *ret_sums)
{
    *ret_sums = (struct ledger_bucket){.acct = acct};
    for (const struct ledger_bucket *b = bucket_next(f, acct, 0); b != NULL;
         b = bucket_next(f, acct, b->no + 1)) {
        bucket_sum(ret_sums, b);
    }
}

void ledger_bucket_drop(struct fsm *f, uint64_t acct)
{
    const struct ledger_bucket *b;

    while ((b = bucket_next(f, acct, 0)) != NULL) {
        bucket_remove(f, b);
    }
}

void ledger_bucket_rewind(struct fsm *f, const struct ledger_account *a)
{
    const struct ledger_bucket *found;

    while ((found = bucket_next(f, a->id, f->s.now_ms / bucket_ms(a) + 1)) != NULL) {
        const struct ledger_bucket b = *found;
        bucket_remove(f, &b);
        (void)ledger_bucket_add(f, a, f->s.now_ms, b);
    }
}

void ledger_bucket_gather(struct fsm *f, const struct ledger_account *a, int64_t at_ms)
{
    struct ledger_bucket all;

    ledger_bucket_sums(f, a->id, &all);
    if (all.posted > 0) {
        ledger_bucket_drop(f, a->id);
        all.no = at_ms / bucket_ms(a);
        bucket_put(f, &all);
    }
}

void ledger_bucket_restore(struct fsm *f, struct ledger_account *a, struct ledger_bucket b,
                           int64_t gone_ms)
{
    struct ledger_window *w = &a->cur;

    b.acct = a->id;
    b.no = (int64_t)i128_max(0, (gone_ms - a->rolling_ms) / bucket_ms(a) - 1);
    bucket_merge(f, b);
    w->posted += b.posted;
    w->overrun += b.over;
    w->ceil = i128_max(w->ceil, w->posted - w->overrun + w->held + w->presumed);
}
