/* The ledger's records: bytes <-> structs, and walking over them. */
#include <endian.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "raft/state/ledger.h"

/* --- windows --- */

static void ledger_window_add_plan(struct buf *b, const struct ledger_window *w)
{
    const i128 fields[] = {w->terms.carry,      w->terms.grants,   w->passed.own,
                           w->passed.unused,    w->passed.covered, w->passed.drawn,
                           w->passed.has_grants};
    char bytes[ARRAY_LEN(fields) * RECORD_VAR_BYTES], *at = bytes;

    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        at = record_put_signed(at, fields[i]);
    }
    buf_add(b, bytes, (size_t)(at - bytes));
}

static i128 ledger_term_read(struct record_reader *r, i128 least)
{
    const i128 v = record_signed(r);

    r->bad = r->bad || v < least || v > LEDGER_AMOUNT_MAX;
    return r->bad ? 0 : v;
}

/* Below LEDGER_LEVEL_SUMS, an earlier window keeps only its doubt, and no estimates. */
static void ledger_window_add_doubt(const struct fsm *f, struct buf *b,
                                    const struct ledger_window *w)
{
    const bool has_plan =
        w->terms.carry > 0 || w->terms.grants != 0 || w->passed.own > 0 || w->passed.has_grants;
    const bool has_estimates = w->unsure > w->doubt && f->s.level >= LEDGER_LEVEL_SUMS;

    if (w->doubt > 0 || has_estimates || has_plan) {
        record_add_i128(b, w->doubt);
    }
    if (has_estimates || has_plan) {
        record_add_i128(b, w->unsure);
    }
    if (has_plan) {
        ledger_window_add_plan(b, w);
    }
}

static void ledger_window_read_doubt(struct record_reader *r, struct ledger_window *w)
{
    w->doubt = r->rest.n > 0 ? record_amount(r) : 0;
    w->unsure = r->rest.n > 0 ? record_amount(r) : w->doubt;
    w->terms = (struct ledger_terms){.carry = 0};
    w->passed = (struct ledger_passed){.own = 0};
    if (r->rest.n > 0) {
        w->terms.carry = ledger_term_read(r, 0);
        w->terms.grants = ledger_term_read(r, -LEDGER_AMOUNT_MAX);
        w->passed.own = ledger_term_read(r, 0);
        w->passed.unused = ledger_term_read(r, 0);
        w->passed.covered = ledger_term_read(r, -LEDGER_AMOUNT_MAX);
        w->passed.drawn = ledger_term_read(r, 0);
        w->passed.has_grants = ledger_term_read(r, 0) != 0;
    }
}

static void ledger_window_add(const struct fsm *f, struct buf *b, const struct ledger_window *w)
{
    buf_add_u64le(b, (uint64_t)w->end_ms);
    record_add_i128(b, w->limit);
    record_add_i128(b, w->posted);
    record_add_i128(b, w->held);
    record_add_i128(b, w->presumed);
    record_add_i128(b, w->overrun);
    record_add_i128(b, w->ceil);
    buf_add_u8(b, w->marks);
    buf_add_u8(b, w->over_bits);
    ledger_window_add_doubt(f, b, w);
}

static void ledger_window_read(struct record_reader *r, struct ledger_window *w)
{
    w->end_ms = record_i64(r);
    w->limit = record_amount(r);
    w->posted = record_amount(r);
    w->held = record_amount(r);
    w->presumed = record_amount(r);
    w->overrun = record_amount(r);
    w->ceil = record_amount(r);
    w->marks = record_u8(r);
    w->over_bits = record_u8(r);
    ledger_window_read_doubt(r, w);
}

static void ledger_window_key(struct fsm *f, uint64_t acct, uint32_t wid)
{
    struct buf *k = fsm_key(f);

    record_key_u64(k, acct);
    record_key_u32(k, wid);
}

int ledger_window_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader k = {key, false}, v = {value, false};
    struct ledger_window *w = head;

    (void)record_from_key_u64(&k);
    w->wid = record_from_key_u32(&k);
    ledger_window_read(&v, w);
    return record_end(&k) != 0 ? Q_EPROTO : record_end(&v);
}

void ledger_window_put(struct fsm *f, uint64_t acct, const struct ledger_window *w)
{
    ledger_window_key(f, acct, w->wid);
    ledger_window_add(f, fsm_value(f), w);
    fsm_put(f, FSM_T_WINDOW);
}

int ledger_history_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader k = {key, false}, v = {value, false};
    struct ledger_window *w = head;

    (void)record_from_key_u64(&k);
    w->wid = record_from_key_u32(&k);
    w->end_ms = record_i64(&v);
    w->limit = record_amount(&v);
    w->posted = record_amount(&v);
    w->overrun = record_amount(&v);
    ledger_window_read_doubt(&v, w);
    return record_end(&k) != 0 ? Q_EPROTO : record_end(&v);
}

void ledger_history_put(struct fsm *f, uint64_t acct, const struct ledger_window *w)
{
    struct buf *v = fsm_value(f);

    ledger_window_key(f, acct, w->wid);
    buf_add_u64le(v, (uint64_t)w->end_ms);
    record_add_i128(v, w->limit);
    record_add_i128(v, w->posted);
    record_add_i128(v, w->overrun);
    ledger_window_add_doubt(f, v, w);
    fsm_put(f, FSM_T_HISTORY);
}

bool ledger_history_has(struct fsm *f, uint64_t acct, uint32_t wid)
{
    ledger_window_key(f, acct, wid);
    return table_get(&f->tables[FSM_T_HISTORY], buf_slice(&f->key)) != NULL;
}

static bool ledger_is_of(const struct table_rec *rec, uint64_t acct)
{
    struct record_reader k;

    if (rec == NULL) {
        return false;
    }
    k = (struct record_reader){table_key(rec), false};
    return record_from_key_u64(&k) == acct;
}

const struct ledger_window *ledger_old_next(const struct fsm *f, uint64_t acct, uint32_t after,
                                            bool at_or_above)
{
    char bytes[12];
    struct slice key = slice_of(bytes, sizeof bytes);
    const struct table_rec *rec;

    for (int i = 0; i < 8; i++) {
        bytes[i] = (char)(acct >> (56 - 8 * i));
    }
    for (int i = 0; i < 4; i++) {
        bytes[8 + i] = (char)(after >> (24 - 8 * i));
    }
    rec = table_next(&f->tables[FSM_T_WINDOW], key, at_or_above);
    return ledger_is_of(rec, acct) ? table_head(rec) : NULL;
}

void ledger_bucket_read_sums(struct record_reader *v, struct ledger_bucket *b)
{
    b->posted = record_amount(v);
    b->over = record_amount(v);
    b->unsure = v->rest.n > 0 ? record_amount(v) : 0;
    b->doubt = v->rest.n > 0 ? record_amount(v) : 0;
    v->bad = v->bad || b->over > b->posted || b->doubt > b->unsure;
}

/* --- accounts --- */

/* Accounts are many and mostly idle: numbers take the bytes that they need, and what is as the
 * budget states it takes none. */
#define LEDGER_ACCOUNT_BYTES_MAX                                                                   \
    (11 + UINT8_MAX + SPEC_ALERTS_MAX +                                                            \
     (54 + 2 * LEDGER_REFUNDS_MAX + 2 * LEDGER_DATES_MAX + 3 * DOUBT_MONTHS_MAX + FORECAST_DAYS) * \
         RECORD_VAR_BYTES)
/* Doubt follows this byte, where the fields of a prepaid account begin with 0 or 1. */
#define LEDGER_DOUBT_MARK 2
#define LEDGER_PACE_MARK  3 /* The same for the pace, which comes before both. */
#define LEDGER_SHORT_MARK 4 /* The same for a refusal, which follows the pace. */
#define LEDGER_DAYS_MARK  5 /* The same for the days, which lie between those two. */
#define LEDGER_SUMS_MARK  6 /* The same for a repaired account and its refunds, before the doubt. */
#define LEDGER_DATES_MARK 7 /* The same for the dates, which follow the refunds. */
#define LEDGER_NOTES_MARK 8 /* The same for the notes on doubt and waits, which follow the dates. */
#define LEDGER_PLAN_MARK  9 /* The same for grants and rollover, which follow the notes. */

static int64_t ledger_time_read(struct record_reader *v)
{
    const uint64_t ms = (uint64_t)record_var(v);

    v->bad = v->bad || ms > FSM_TIME_MS_MAX;
    return (int64_t)ms;
}

static void ledger_plan_read(struct record_reader *v, struct ledger_account *a)
{
    a->plan = (struct ledger_plan){.n_grants = 0};
    a->cur.terms = (struct ledger_terms){.carry = 0};
    a->cur.passed = (struct ledger_passed){.own = 0};
    if (v->rest.n > 0 && v->rest.p[0] == LEDGER_PLAN_MARK) {
        (void)record_u8(v);
        a->cur.terms.carry = ledger_term_read(v, 0);
        a->cur.terms.grants = ledger_term_read(v, -LEDGER_AMOUNT_MAX);
        a->plan.rollover = ledger_term_read(v, 0);
        a->plan.stated = ledger_term_read(v, 0);
        a->plan.cuts = ledger_term_read(v, 0);
        a->plan.next_ms = ledger_time_read(v);
        a->plan.revision = record_var(v);
        a->plan.n_grants = record_u8(v);
    }
}

static char *ledger_plan_put(char *at, const struct ledger_account *a)
{
    *at++ = LEDGER_PLAN_MARK;
    at = record_put_signed(at, a->cur.terms.carry);
    at = record_put_signed(at, a->cur.terms.grants);
    at = record_put_signed(at, a->plan.rollover);
    at = record_put_signed(at, a->plan.stated);
    at = record_put_signed(at, a->plan.cuts);
    at = record_put_var(at, (uint64_t)a->plan.next_ms);
    at = record_put_var(at, a->plan.revision);
    *at++ = (char)a->plan.n_grants;
    return at;
}

static void ledger_notes_read(struct record_reader *v, struct ledger_account *a)
{
    struct doubt_notes *d = &a->doubts;

    d->is_announced = false;
    d->ignored = d->ignored_ms = a->waited_ms = d->n_months = 0;
    if (v->rest.n == 0 || v->rest.p[0] != LEDGER_NOTES_MARK) {
        return;
    }
    (void)record_u8(v);
    a->waited_ms = ledger_time_read(v);
    d->is_announced = record_bool(v);
    d->ignored = record_var_amount(v);
    d->ignored_ms = ledger_time_read(v);
    for (uint8_t n = record_u8(v); n > 0 && !v->bad; n--) {
        const int64_t first_ms = ledger_time_read(v), last_ms = ledger_time_read(v);
        const int64_t amount = (int64_t)record_var(v);

        v->bad = v->bad || d->n_months == DOUBT_MONTHS_MAX || amount <= 0;
        if (!v->bad) {
            d->months[d->n_months++] = (struct doubt_month){first_ms, last_ms, amount};
        }
    }
}

static char *ledger_notes_put(char *at, const struct ledger_account *a)
{
    const struct doubt_notes *d = &a->doubts;

    *at++ = LEDGER_NOTES_MARK;
    at = record_put_var(at, (uint64_t)a->waited_ms);
    *at++ = (char)d->is_announced;
    at = record_put_var(at, (unsigned __int128)d->ignored);
    at = record_put_var(at, (uint64_t)d->ignored_ms);
    *at++ = (char)d->n_months;
    for (size_t i = 0; i < d->n_months; i++) {
        at = record_put_var(at, (uint64_t)d->months[i].first_ms);
        at = record_put_var(at, (uint64_t)d->months[i].last_ms);
        at = record_put_var(at, (uint64_t)d->months[i].amount);
    }
    return at;
}

static void ledger_dates_read(struct record_reader *v, struct ledger_dates *d)
{
    d->n = 0;
    d->awaits_calendar = false;
    d->undated = d->left_out = 0;
    if (v->rest.n == 0 || v->rest.p[0] != LEDGER_DATES_MARK) {
        return;
    }
    (void)record_u8(v);
    d->awaits_calendar = record_bool(v);
    d->undated = record_var_amount(v);
    d->left_out = record_var_amount(v);
    for (uint8_t n = record_u8(v); n > 0 && !v->bad; n--) {
        const int64_t last_ms = (int64_t)record_var(v), amount = (int64_t)record_var(v);

        v->bad = v->bad || d->n == LEDGER_DATES_MAX || last_ms > FSM_TIME_MS_MAX || amount <= 0 ||
                 last_ms < (d->n > 0 ? d->of[d->n - 1].last_ms : 0);
        if (!v->bad) {
            d->of[d->n++] = (struct ledger_date){last_ms, amount};
        }
    }
}

static char *ledger_dates_put(char *at, const struct ledger_dates *d)
{
    *at++ = LEDGER_DATES_MARK;
    *at++ = (char)d->awaits_calendar;
    at = record_put_var(at, (unsigned __int128)d->undated);
    at = record_put_var(at, (unsigned __int128)d->left_out);
    *at++ = (char)d->n;
    for (size_t i = 0; i < d->n; i++) {
        at = record_put_var(at, (uint64_t)d->of[i].last_ms);
        at = record_put_var(at, (uint64_t)d->of[i].amount);
    }
    return at;
}

static void ledger_days_read(struct record_reader *v, struct ledger_account *a)
{
    a->days = (struct forecast_days){.n = 0};
    a->rise = (struct forecast_mean){0, 0};
    if (v->rest.n > 0 && v->rest.p[0] == LEDGER_DAYS_MARK) {
        (void)record_u8(v);
        a->rise.sum = (int64_t)record_var(v);
        a->rise.us = (int64_t)record_var(v);
        a->days.today_minute = (uint32_t)record_var(v);
        a->days.n = record_u8(v);
        v->bad = v->bad || a->days.n > FORECAST_DAYS || a->rise.sum < 0 || a->rise.us < 0;
        for (int i = 0; i < a->days.n && !v->bad; i++) {
            a->days.spent[i] = (int64_t)record_var(v);
            v->bad = v->bad || a->days.spent[i] < 0;
        }
    }
}

/* Other accounts are as good as repaired, so they need no mark. Below LEDGER_LEVEL_SUMS, a report
 * without a lease could mark a bucket and leave its account as it was. */
static bool ledger_may_be_stale(const struct ledger_account *a)
{
    return a->cur.unsure > 0 || a->every == WINDOW_ROLLING;
}

static void ledger_repaired_read(struct record_reader *v, struct ledger_account *a)
{
    a->is_repaired = !ledger_may_be_stale(a);
    a->n_refunds = 0;
    if (v->rest.n == 0 || v->rest.p[0] != LEDGER_SUMS_MARK) {
        return;
    }
    (void)record_u8(v);
    a->is_repaired = record_bool(v) || a->is_repaired;
    for (uint8_t n = record_u8(v); n > 0 && !v->bad; n--) {
        const int64_t at_ms = (int64_t)record_var(v);
        const i128 amount = record_var_amount(v);

        v->bad = v->bad || a->n_refunds == LEDGER_REFUNDS_MAX || at_ms < 0 ||
                 at_ms > FSM_TIME_MS_MAX || amount <= 0;
        if (!v->bad) {
            a->refunds[a->n_refunds++] = (struct ledger_refund){at_ms, amount};
        }
    }
}

static char *ledger_repaired_put(char *at, const struct ledger_account *a, bool is_repaired)
{
    *at++ = LEDGER_SUMS_MARK;
    *at++ = (char)is_repaired;
    *at++ = (char)a->n_refunds;
    for (size_t i = 0; i < a->n_refunds; i++) {
        at = record_put_var(at, (uint64_t)a->refunds[i].at_ms);
        at = record_put_var(at, (unsigned __int128)a->refunds[i].amount);
    }
    return at;
}

static void ledger_account_read(struct record_reader *k, struct record_reader *v,
                                struct ledger_account *a)
{
    struct ledger_window *w = &a->cur;
    struct slice alerts;

    a->id = record_from_key_u64(k); /* Every field is set: no need to clear them all before. */
    a->budget = record_bytes(v, record_u8(v));
    a->unit = (enum unit)record_u8(v);
    a->every = (enum window_every)record_u8(v);
    a->mode = (enum spec_mode)record_u8(v);
    a->live = record_bool(v);
    a->cal = (uint32_t)record_var(v);
    a->rolling_ms = (int64_t)record_var(v);
    a->base = record_var_amount(v);
    a->ovr_limit = record_var_amount(v);
    a->ovr_until_ms = (int64_t)record_var(v);
    a->wid_base = (int64_t)record_signed(v);
    a->n_history = (uint32_t)record_var(v);
    a->n_old = (uint32_t)record_var(v);
    a->burn = (int64_t)record_var(v);
    a->burn_ms = (int64_t)record_var(v);
    a->n_alerts = record_u8(v);
    alerts = record_bytes(v, a->n_alerts <= SPEC_ALERTS_MAX ? a->n_alerts : 0);
    memset(a->alerts, 0, sizeof a->alerts);
    memcpy(a->alerts, alerts.p, alerts.n);
    w->wid = (uint32_t)record_var(v);
    w->end_ms = (int64_t)record_var(v);
    w->limit = a->base + record_signed(v);
    w->posted = record_var_amount(v);
    w->held = record_var_amount(v);
    w->presumed = record_var_amount(v);
    w->overrun = record_var_amount(v);
    w->ceil = w->limit + record_var_amount(v);
    w->marks = record_u8(v);
    w->over_bits = record_u8(v);
    w->unsure = v->rest.n > 0 ? record_var_amount(v) : 0;
    a->pace = (struct forecast_pace){.trend.sum = v->rest.n > 0 ? (int64_t)record_var(v) : 0};
    a->warned_ms = 0;
    if (v->rest.n > 0 && v->rest.p[0] == LEDGER_PACE_MARK) {
        (void)record_u8(v);
        a->pace.trend.us = (int64_t)record_var(v);
        a->pace.recent.sum = (int64_t)record_var(v);
        a->pace.recent.us = (int64_t)record_var(v);
        a->pace.busy_ms = (uint16_t)record_var(v);
        a->warned_ms = (int64_t)record_var(v);
    }
    ledger_days_read(v, a);
    w->refused_ms = 0;
    w->refused_left = 0;
    if (v->rest.n > 0 && v->rest.p[0] == LEDGER_SHORT_MARK) {
        (void)record_u8(v);
        w->refused_ms = (int64_t)record_var(v);
        w->refused_left = record_var_amount(v);
        v->bad = v->bad || w->refused_ms <= 0;
    }
    ledger_repaired_read(v, a);
    ledger_dates_read(v, &a->dates);
    ledger_notes_read(v, a);
    ledger_plan_read(v, a);
    w->doubt = 0;
    if (v->rest.n > 0 && v->rest.p[0] == LEDGER_DOUBT_MARK) {
        (void)record_u8(v);
        w->doubt = record_var_amount(v);
        v->bad = v->bad || v->rest.n > 0;
    }
    a->prepaid = v->rest.n > 0;
    a->has_entries = a->prepaid && record_bool(v);
    a->low_told = a->prepaid && record_bool(v);
    a->low_balance = a->prepaid ? record_var_amount(v) : 0;
    a->released = a->loss = a->uncovered = 0;
    if (v->rest.n > 0) {
        a->released = record_var_amount(v);
        a->loss = record_var_amount(v);
        a->uncovered = record_var_amount(v);
    }
}

int ledger_account_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader k = {key, false}, v = {value, false};
    struct ledger_account a;

    (void)head;
    ledger_account_read(&k, &v, &a);
    if (a.id == 0 || (unsigned)a.unit >= UNIT_N_ || (unsigned)a.every > WINDOW_ROLLING ||
        (a.every == WINDOW_ROLLING) != (a.rolling_ms > 0) || a.rolling_ms < 0 ||
        (unsigned)a.mode > SPEC_MODE_SHADOW || a.cur.limit < 0 || a.cur.limit > LEDGER_AMOUNT_MAX ||
        a.n_alerts > SPEC_ALERTS_MAX || a.burn < 0 || a.pace.trend.sum < 0 || a.pace.trend.us < 0 ||
        a.pace.recent.sum < 0 || a.pace.recent.us < 0 || a.warned_ms < 0 || a.burn_ms < 0 ||
        a.cur.end_ms < 0 || (a.prepaid && a.every != WINDOW_ONCE) || record_end(&k) != 0) {
        return Q_EPROTO;
    }
    return record_end(&v);
}

static bool ledger_account_of(const struct table_rec *rec, struct ledger_account *ret)
{
    struct record_reader k, v;

    if (rec == NULL) {
        return false;
    }
    k = (struct record_reader){table_key(rec), false};
    v = (struct record_reader){table_value(rec), false};
    ledger_account_read(&k, &v, ret);
    return true;
}

static struct slice ledger_account_key(uint64_t acct, char out[8])
{
    const uint64_t be = htobe64(acct);

    memcpy(out, &be, sizeof be);
    return slice_of(out, sizeof be);
}

bool ledger_account_find(const struct fsm *f, uint64_t acct, struct ledger_account *ret,
                         struct table_place *place)
{
    char key[8];

    return ledger_account_of(
        table_find_at(&f->tables[FSM_T_ACCOUNT], ledger_account_key(acct, key), place), ret);
}

bool ledger_account(const struct fsm *f, uint64_t acct, struct ledger_account *ret)
{
    struct table_place place = {.moves = TABLE_NOWHERE};

    return ledger_account_find(f, acct, ret, &place);
}

bool ledger_account_next(const struct fsm *f, struct ledger_account *at)
{
    char key[8];

    return ledger_account_of(
        table_next(&f->tables[FSM_T_ACCOUNT], ledger_account_key(at->id, key), false), at);
}

void ledger_account_put(struct fsm *f, const struct ledger_account *a)
{
    ledger_account_put_at(f, a, NULL);
}

void ledger_account_put_at(struct fsm *f, const struct ledger_account *a,
                           const struct table_place *place)
{
    const struct ledger_window *w = &a->cur;
    struct buf *v = fsm_value(f);
    char *at = buf_reserve(v, LEDGER_ACCOUNT_BYTES_MAX);
    const bool has_trend = a->pace.trend.sum > 0 || a->pace.trend.us > 0 || a->days.n > 0;
    const bool is_repaired =
        f->s.level >= LEDGER_LEVEL_SUMS && a->is_repaired && ledger_may_be_stale(a);
    const bool has_repair = is_repaired || a->n_refunds > 0;
    const bool has_dates =
        a->dates.n > 0 || a->dates.awaits_calendar || a->dates.undated > 0 || a->dates.left_out > 0;
    const bool has_notes = a->waited_ms > 0 || a->doubts.is_announced || a->doubts.ignored > 0 ||
                           a->doubts.n_months > 0;
    const bool has_plan =
        a->plan.rollover > 0 || a->plan.n_grants > 0 || a->plan.revision > 0 || w->terms.carry > 0;
    const bool has_more = has_plan || has_trend || a->prepaid || w->refused_ms > 0 || has_repair ||
                          has_dates || has_notes;

    ASSERT(a->budget.n <= UINT8_MAX && a->n_alerts <= SPEC_ALERTS_MAX && w->ceil >= w->limit);
    record_key_u64(fsm_key(f), a->id);
    *at++ = (char)a->budget.n;
    memcpy(at, a->budget.p, a->budget.n);
    at += a->budget.n;
    *at++ = (char)a->unit;
    *at++ = (char)a->every;
    *at++ = (char)a->mode;
    *at++ = (char)a->live;
    at = record_put_var(at, a->cal);
    at = record_put_var(at, (uint64_t)a->rolling_ms);
    at = record_put_var(at, (unsigned __int128)a->base);
    at = record_put_var(at, (unsigned __int128)a->ovr_limit);
    at = record_put_var(at, (uint64_t)a->ovr_until_ms);
    at = record_put_signed(at, a->wid_base);
    at = record_put_var(at, a->n_history);
    at = record_put_var(at, a->n_old);
    at = record_put_var(at, (uint64_t)a->burn);
    at = record_put_var(at, (uint64_t)a->burn_ms);
    *at++ = (char)a->n_alerts;
    memcpy(at, a->alerts, a->n_alerts);
    at += a->n_alerts;
    at = record_put_var(at, w->wid);
    at = record_put_var(at, (uint64_t)w->end_ms);
    at = record_put_signed(at, w->limit - a->base);
    at = record_put_var(at, (unsigned __int128)w->posted);
    at = record_put_var(at, (unsigned __int128)w->held);
    at = record_put_var(at, (unsigned __int128)w->presumed);
    at = record_put_var(at, (unsigned __int128)w->overrun);
    at = record_put_var(at, (unsigned __int128)(w->ceil - w->limit));
    *at++ = (char)w->marks;
    *at++ = (char)w->over_bits;
    if (w->unsure > 0 || has_more) {
        at = record_put_var(at, (unsigned __int128)w->unsure);
    }
    if (w->doubt > 0 || has_more) {
        at = record_put_var(at, (uint64_t)a->pace.trend.sum);
    }
    if (a->pace.trend.us > 0) {
        *at++ = LEDGER_PACE_MARK;
        at = record_put_var(at, (uint64_t)a->pace.trend.us);
        at = record_put_var(at, (uint64_t)a->pace.recent.sum);
        at = record_put_var(at, (uint64_t)a->pace.recent.us);
        at = record_put_var(at, a->pace.busy_ms);
        at = record_put_var(at, (uint64_t)a->warned_ms);
    }
    if (a->days.n > 0) {
        *at++ = LEDGER_DAYS_MARK;
        at = record_put_var(at, (uint64_t)a->rise.sum);
        at = record_put_var(at, (uint64_t)a->rise.us);
        at = record_put_var(at, a->days.today_minute);
        *at++ = (char)a->days.n;
        for (int i = 0; i < a->days.n; i++) {
            at = record_put_var(at, (uint64_t)a->days.spent[i]);
        }
    }
    if (w->refused_ms > 0) {
        *at++ = LEDGER_SHORT_MARK;
        at = record_put_var(at, (uint64_t)w->refused_ms);
        at = record_put_var(at, (unsigned __int128)w->refused_left);
    }
    at = has_repair ? ledger_repaired_put(at, a, is_repaired) : at;
    at = has_dates ? ledger_dates_put(at, &a->dates) : at;
    at = has_notes ? ledger_notes_put(at, a) : at;
    at = has_plan ? ledger_plan_put(at, a) : at;
    if (w->doubt > 0) {
        ASSERT(!a->prepaid && w->doubt <= w->unsure);
        *at++ = LEDGER_DOUBT_MARK;
        at = record_put_var(at, (unsigned __int128)w->doubt);
    }
    if (a->prepaid) {
        *at++ = (char)a->has_entries;
        *at++ = (char)a->low_told;
        at = record_put_var(at, (unsigned __int128)a->low_balance);
        if (a->released > 0 || a->loss > 0 || a->uncovered > 0) {
            at = record_put_var(at, (unsigned __int128)a->released);
            at = record_put_var(at, (unsigned __int128)a->loss);
            at = record_put_var(at, (unsigned __int128)a->uncovered);
        }
    }
    v->n = (size_t)(at - v->p);
    fsm_put_at(f, FSM_T_ACCOUNT, place);
}

/* --- leases --- */

#define LEDGER_LEASE_BYTES (4 * 16 + 1)

enum lease_state { LEASE_OPEN, LEASE_PRESUMED, LEASE_IN_DOUBT };

static int ledger_lease_read_amounts(struct slice value, struct ledger_lease *l)
{
    struct record_reader v = {value, false};
    uint8_t state;

    l->G = record_amount(&v);
    l->S = record_amount(&v);
    l->R = record_amount(&v);
    l->O = record_amount(&v);
    state = record_u8(&v);
    l->presumed = state != LEASE_OPEN;
    l->in_doubt = state == LEASE_IN_DOUBT;
    l->unsure = v.rest.n > 0 ? record_amount(&v) : 0;
    l->active_ms = v.rest.n > 0 ? (int64_t)record_var(&v) : 0;
    l->presumed_ms = v.rest.n > 0 ? (int64_t)record_var(&v) : 0;
    l->doubt = v.rest.n > 0 ? record_var_amount(&v) : 0;
    l->revoked = v.rest.n > 0 ? record_var_amount(&v) : 0;
    l->excused = l->revoked > 0 ? record_var_amount(&v) : 0;
    v.bad = v.bad || l->active_ms < 0 || l->presumed_ms < 0 || l->excused > l->revoked;
    return ledger_out(l) < 0 || state > LEASE_IN_DOUBT ? Q_EPROTO : record_end(&v);
}

static int ledger_lease_read(struct slice key, struct slice value, struct ledger_lease *l)
{
    struct record_reader k = {key, false};

    l->acct = record_from_key_u64(&k);
    l->wid = record_from_key_u32(&k);
    l->node = record_from_key_u32(&k);
    l->inc = record_from_key_u32(&k);
    return record_end(&k) != 0 ? Q_EPROTO : ledger_lease_read_amounts(value, l);
}

int ledger_lease_bind(void *head, struct slice key, struct slice value)
{
    struct ledger_lease l;

    (void)head; /* Read when it is asked for. */
    return ledger_lease_read(key, value, &l);
}

void ledger_lease_of_rec(const struct table_rec *rec, struct ledger_lease *ret)
{
    int rv = ledger_lease_read(table_key(rec), table_value(rec), ret);

    ASSERT(rv == 0); /* It was looked at when it came in. */
}

/* Reading builds its key on the stack: the scratch buffers are for writing. */
#define LEDGER_LEASE_KEY_BYTES 20
static struct slice ledger_lease_key(char out[LEDGER_LEASE_KEY_BYTES], uint64_t acct, uint32_t wid,
                                     uint32_t node, uint32_t inc)
{
    const uint64_t be_acct = htobe64(acct);
    const uint32_t be[3] = {htobe32(wid), htobe32(node), htobe32(inc)};

    memcpy(out, &be_acct, sizeof be_acct);
    memcpy(out + sizeof be_acct, be, sizeof be);
    return slice_of(out, LEDGER_LEASE_KEY_BYTES);
}

bool ledger_lease_find(const struct fsm *f, struct ledger_lease *l, struct table_place *place)
{
    char key[LEDGER_LEASE_KEY_BYTES];
    const struct table_rec *rec = table_find_at(
        &f->tables[FSM_T_LEASE], ledger_lease_key(key, l->acct, l->wid, l->node, l->inc), place);
    int rv;

    if (rec == NULL) {
        l->G = l->S = l->R = l->O = l->unsure = l->doubt = l->revoked = l->excused = 0;
        l->presumed = l->in_doubt = false;
        l->active_ms = l->presumed_ms = 0;
        return false;
    }
    rv = ledger_lease_read_amounts(table_value(rec), l);
    ASSERT(rv == 0); /* It was looked at when it came in. */
    return true;
}

bool ledger_lease(const struct fsm *f, uint64_t acct, uint32_t wid, uint32_t node, uint32_t inc,
                  struct ledger_lease *ret)
{
    struct table_place place = {.moves = TABLE_NOWHERE};

    ret->acct = acct;
    ret->wid = wid;
    ret->node = node;
    ret->inc = inc;
    return ledger_lease_find(f, ret, &place);
}

void ledger_look_ahead(const struct fsm *f, uint32_t node, uint32_t inc,
                       const struct cmd_sync_item *items, size_t n, struct ledger_ahead *ret)
{
    char bytes[TABLE_FIND_MAX][LEDGER_LEASE_KEY_BYTES];
    struct slice keys[TABLE_FIND_MAX] = {{0}};

    ASSERT(n <= TABLE_FIND_MAX);
    for (size_t i = 0; i < n; i++) {
        keys[i] = ledger_account_key(items[i].acct, bytes[i]);
    }
    table_find_all(&f->tables[FSM_T_ACCOUNT], keys, n, ret->accounts);
    for (size_t i = 0; i < n; i++) {
        keys[i] = ledger_lease_key(bytes[i], items[i].acct, items[i].wid, node, inc);
    }
    table_find_all(&f->tables[FSM_T_LEASE], keys, n, ret->leases);
}

static struct slice ledger_index_key(char out[LEDGER_LEASE_KEY_BYTES], const struct ledger_lease *l)
{
    const uint32_t be[] = {htobe32(l->node), htobe32(l->inc), htobe32((uint32_t)(l->acct >> 32)),
                           htobe32((uint32_t)l->acct), htobe32(l->wid)};

    memcpy(out, be, sizeof be);
    return slice_of(out, sizeof be);
}

void ledger_lease_index(struct fsm *f, const struct ledger_lease *l)
{
    char key[LEDGER_LEASE_KEY_BYTES];

    (void)fsm_value(f);
    buf_add_slice(fsm_key(f), ledger_index_key(key, l));
    fsm_put(f, FSM_X_LEASE);
    if (l->presumed && ledger_out(l) > 0) {
        fsm_put(f, FSM_X_PRESUMED);
    } else if (l->presumed) {
        (void)table_remove(&f->tables[FSM_X_PRESUMED], buf_slice(&f->key));
    }
}

void ledger_lease_put(struct fsm *f, const struct ledger_lease *l)
{
    struct table_place place = {.moves = TABLE_NOWHERE};
    struct ledger_lease old = *l;
    bool found = ledger_lease_find(f, &old, &place);

    ledger_lease_put_at(f, l, found, &place);
}

void ledger_lease_put_at(struct fsm *f, const struct ledger_lease *l, bool found,
                         const struct table_place *place)
{
    struct buf *v = fsm_value(f);
    char *at = buf_reserve(v, LEDGER_LEASE_BYTES + 16 + 5 * RECORD_VAR_BYTES);
    const bool has_doubt = l->doubt > 0 || l->revoked > 0;
    const bool has_times = l->active_ms > 0 || l->presumed_ms > 0 || has_doubt;
    char key[LEDGER_LEASE_KEY_BYTES];

    ASSERT(ledger_out(l) >= 0 && l->excused >= 0 && l->excused <= l->revoked);
    buf_add_slice(fsm_key(f), ledger_lease_key(key, l->acct, l->wid, l->node, l->inc));
    at = record_put_i128(at, l->G);
    at = record_put_i128(at, l->S);
    at = record_put_i128(at, l->R);
    at = record_put_i128(at, l->O);
    *at++ = (char)(l->in_doubt ? LEASE_IN_DOUBT : l->presumed);
    if (l->unsure > 0 || has_times) {
        at = record_put_i128(at, l->unsure);
    }
    if (has_times) {
        at = record_put_var(at, (uint64_t)l->active_ms);
        at = record_put_var(at, (uint64_t)l->presumed_ms);
    }
    if (has_doubt) {
        at = record_put_var(at, (unsigned __int128)l->doubt);
    }
    if (l->revoked > 0) {
        at = record_put_var(at, (unsigned __int128)l->revoked);
        at = record_put_var(at, (unsigned __int128)l->excused);
    }
    v->n = (size_t)(at - v->p);
    fsm_put_at(f, FSM_T_LEASE, place);
    if (!found || l->presumed) {
        ledger_lease_index(f, l);
    }
}

void ledger_lease_remove(struct fsm *f, const struct ledger_lease *l)
{
    char key[LEDGER_LEASE_KEY_BYTES];

    (void)table_remove(&f->tables[FSM_T_LEASE],
                       ledger_lease_key(key, l->acct, l->wid, l->node, l->inc));
    (void)table_remove(&f->tables[FSM_X_LEASE], ledger_index_key(key, l));
    (void)table_remove(&f->tables[FSM_X_PRESUMED], ledger_index_key(key, l));
}

bool ledger_lease_next(const struct fsm *f, uint64_t acct, uint32_t wid, struct ledger_lease *at)
{
    char key[LEDGER_LEASE_KEY_BYTES];
    const struct table_rec *rec = table_next(
        &f->tables[FSM_T_LEASE], ledger_lease_key(key, acct, wid, at->node, at->inc), false);

    if (rec == NULL) {
        return false;
    }
    ledger_lease_of_rec(rec, at);
    return at->acct == acct && at->wid == wid;
}

bool ledger_lease_of(struct fsm *f, uint32_t node, uint32_t inc, uint64_t *acct, uint32_t *wid,
                     bool first, struct ledger_lease *ret)
{
    struct buf *k = fsm_key(f);
    const struct table_rec *rec;
    struct record_reader r;
    bool found;

    record_key_u32(k, node);
    record_key_u32(k, inc);
    record_key_u64(k, *acct);
    record_key_u32(k, *wid);
    rec = table_next(&f->tables[FSM_X_LEASE], buf_slice(k), first);
    if (rec == NULL) {
        return false;
    }
    r = (struct record_reader){table_key(rec), false};
    if (record_from_key_u32(&r) != node || record_from_key_u32(&r) != inc) {
        return false;
    }
    *acct = record_from_key_u64(&r);
    *wid = record_from_key_u32(&r);
    found = ledger_lease(f, *acct, *wid, node, inc, ret);
    ASSERT(found);
    return true;
}

static bool ledger_indexed_next(const struct fsm *f, enum fsm_table index, struct ledger_lease *at)
{
    char key[LEDGER_LEASE_KEY_BYTES];
    const struct table_rec *rec = table_next(&f->tables[index], ledger_index_key(key, at), false);
    struct table_place place = {.moves = TABLE_NOWHERE};
    struct record_reader r;
    bool found;

    if (rec == NULL) {
        return false;
    }
    r = (struct record_reader){table_key(rec), false};
    at->node = record_from_key_u32(&r);
    at->inc = record_from_key_u32(&r);
    at->acct = record_from_key_u64(&r);
    at->wid = record_from_key_u32(&r);
    found = ledger_lease_find(f, at, &place);
    ASSERT(found);
    return true;
}

bool ledger_outstanding_next(const struct fsm *f, struct ledger_lease *at)
{
    while (ledger_indexed_next(f, FSM_X_LEASE, at)) {
        if (ledger_out(at) > 0) {
            return true;
        }
    }
    return false;
}

bool ledger_presumed_next(const struct fsm *f, struct ledger_lease *at)
{
    return ledger_indexed_next(f, FSM_X_PRESUMED, at);
}
