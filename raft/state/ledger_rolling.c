/* Rolling windows: what was posted, in buckets of a sixtieth of the window. A bucket goes when its
 * end is a whole window ago. Spending is posted at or after its admission, so it counts for at
 * least a window from then on; until it is posted it is held. So no interval as long as the window
 * admits more than the limit. */
#include "base/check.h"
#include "base/err.h"
#include "raft/state/sums.h"
#include "raft/state/time/fsm_time.h"

static int64_t bucket_ms(const struct ledger_account *a)
{
    return LEDGER_BUCKET_MS(a->rolling_ms);
}

int64_t ledger_bucket_no(const struct ledger_account *a, int64_t at_ms)
{
    return a->every == WINDOW_ROLLING ? at_ms / bucket_ms(a) : 0;
}

int64_t ledger_bucket_gone_ms(const struct ledger_account *a, int64_t no)
{
    return (no + 1) * bucket_ms(a) + a->rolling_ms;
}

int ledger_bucket_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader k = {key, false}, v = {value, false};
    struct ledger_bucket *b = head;

    b->acct = record_from_key_u64(&k);
    b->no = (int64_t)record_from_key_u64(&k);
    ledger_bucket_read_sums(&v, b);
    if (record_end(&k) != 0 || b->no < 0 || b->no > FSM_TIME_MS_MAX) {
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
const struct ledger_bucket *ledger_bucket_next(const struct fsm *f, uint64_t acct, int64_t from)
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

void ledger_bucket_put(struct fsm *f, const struct ledger_bucket *b)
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

void ledger_bucket_remove(struct fsm *f, const struct ledger_bucket *b)
{
    bucket_key(f, b->acct, b->no);
    (void)table_remove(&f->tables[FSM_T_BUCKET], buf_slice(&f->key));
}

struct ledger_bucket ledger_bucket_of(const struct ledger_account *a, const struct ledger_window *w,
                                      int64_t at_ms)
{
    const int64_t no = ledger_bucket_no(a, at_ms);

    return (struct ledger_bucket){a->id, no, w->posted, w->overrun, w->unsure, w->doubt};
}

bool ledger_part_next(const struct fsm *f, const struct ledger_at *at, int64_t from,
                      struct ledger_bucket *ret)
{
    const struct ledger_bucket *b = ledger_rolls(at) ? ledger_bucket_next(f, at->a.id, from) : NULL;

    *ret = b != NULL ? *b : ledger_bucket_of(&at->a, &at->w, 0);
    return ledger_rolls(at) ? b != NULL : from == 0;
}

struct ledger_span ledger_span_since(const struct fsm *f, const struct ledger_at *at,
                                     int64_t from_ms)
{
    const int64_t no = ledger_rolls(at) ? ledger_bucket_no(&at->a, from_ms) : 0;
    const bool is_gone = ledger_rolls(at) && ledger_bucket_gone_ms(&at->a, no) <= f->s.now_ms;

    return (struct ledger_span){no, is_gone ? -1 : INT64_MAX, false};
}

struct ledger_bucket ledger_bucket_total(const struct fsm *f, uint64_t acct, int64_t from,
                                         bool trims)
{
    i128 posted = 0, over = 0, unsure = 0, doubt = 0;

    for (const struct ledger_bucket *b = ledger_bucket_next(f, acct, from); b != NULL;
         b = ledger_bucket_next(f, acct, b->no + 1)) {
        posted += b->posted;
        over += b->over;
        unsure += trims ? i128_min(b->unsure, b->posted) : b->unsure;
        doubt += trims ? i128_min(b->doubt, b->posted) : b->doubt;
    }
    return (struct ledger_bucket){acct, from, posted, over, unsure, doubt};
}

/* Usually nothing has expired and nothing needs the repair, so only one bucket is read. */
struct ledger_bucket ledger_bucket_read(const struct fsm *f, const struct ledger_account *a,
                                        int64_t *ret_next_ms)
{
    const struct ledger_bucket *oldest = ledger_bucket_next(f, a->id, 0), *b = oldest;
    const bool trims = !a->is_repaired && fsm_level(f) >= LEDGER_LEVEL_SUMS;

    while (b != NULL && ledger_bucket_gone_ms(a, b->no) <= f->s.now_ms) {
        b = ledger_bucket_next(f, a->id, b->no + 1);
    }
    *ret_next_ms = b != NULL ? ledger_bucket_gone_ms(a, b->no) : 0;
    return b == oldest && !trims
               ? ledger_bucket_of(a, &a->cur, 0)
               : ledger_bucket_total(f, a->id, b != NULL ? b->no : INT64_MAX, trims);
}

void ledger_bucket_drop(struct fsm *f, uint64_t acct)
{
    const struct ledger_bucket *b;

    while ((b = ledger_bucket_next(f, acct, 0)) != NULL) {
        ledger_bucket_remove(f, b);
    }
}

/* Moves the buckets from number @from on into that of @to_ms. The account must be repaired. */
static void bucket_redate(struct fsm *f, const struct ledger_account *a, int64_t from,
                          int64_t to_ms)
{
    for (const struct ledger_bucket *b; (b = ledger_bucket_next(f, a->id, from)) != NULL;) {
        struct ledger_bucket moved = *b;

        from = moved.no + 1;
        ledger_bucket_remove(f, &moved);
        moved.no = ledger_bucket_no(a, to_ms);
        sums_merge_bucket(f, moved);
    }
}

void ledger_bucket_rewind(struct fsm *f, const struct ledger_account *a)
{
    bucket_redate(f, a, ledger_bucket_no(a, f->s.now_ms) + 1, f->s.now_ms);
}

void ledger_bucket_gather(struct fsm *f, const struct ledger_account *a, int64_t at_ms)
{
    if (a->cur.posted > 0) {
        bucket_redate(f, a, 0, at_ms);
    }
}

void ledger_bucket_restore(struct fsm *f, struct ledger_account *a, struct ledger_bucket b,
                           int64_t gone_ms)
{
    b.acct = a->id;
    b.no = MAX(0, ledger_bucket_no(a, gone_ms - a->rolling_ms) - 1);
    sums_carry(f, a, b);
}
