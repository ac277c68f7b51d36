/* A pass goes over the tables below, a part in each TICK. An erasure asks for one over all of them,
 * and a new day for one over the totals. Readers do not wait for it: they apply erasures and the
 * first day themselves.
 *
 *   'p' -> the table of the running pass u8, and its last key
 *   'w' -> over how many tables, counted from the end, the next pass goes */
#include "base/check.h"
#include "raft/state/months/month.h"
#include "raft/state/time/fsm_time.h"
#include "raft/state/totals/totals_i.h"

#define SWEEP_STEPS      4096 /* In one TICK. A record takes one, and more if it is long. */
#define SWEEP_STEP_BYTES 64
#define SWEEP_DAILY      2  /* Tables of the daily pass. */
#define SWEEP_ZONE_HOURS 14 /* No time zone is further ahead of UTC. */

static const enum fsm_table sweep_tables[] = {FSM_T_USAGE_HOUR, FSM_T_USAGE_DAY, FSM_T_TOTAL,
                                              FSM_T_TOTAL_META};

static void sweep_ask(struct fsm *f, size_t n_tables)
{
    if (n_tables > totals_get(totals_of(f).meta, SLICE("w"))) {
        totals_set(f, SLICE("w"), n_tables);
    }
}

void totals_begin(struct fsm *f)
{
    const int64_t day = fsm_time_settled_ms(f) / TOTALS_DAY_MS - TOTALS_DAYS_KEPT;

    if (totals_get(totals_of(f).meta, SLICE("d")) == 0) {
        totals_set(f, SLICE("d"), day > 0 ? (uint64_t)day : 1);
    }
}

/* The state machine reads no zone files, so with a reporting zone it takes the latest date. */
void totals_erase(struct fsm *f, struct slice team, struct slice users)
{
    const bool has_zone = fsm_get(f, KIND_SETTING, SLICE(SETTING_REPORTING), NULL);
    const int64_t day = (f->s.now_ms / 3600000 + (has_zone ? SWEEP_ZONE_HOURS : 0)) / 24;
    const uint32_t number = slice_eq(team, SLICE("*")) ? 0 : totals_team_add(f, team);
    struct totals_key k;

    totals_begin(f);
    for (struct record_reader r = {users, false}; r.rest.n >= sizeof(uint64_t);) {
        totals_key_of_erasure(&k, record_u64(&r), number);
        totals_set(f, totals_key_slice(&k), (uint64_t)day);
    }
    sweep_ask(f, ARRAY_LEN(sweep_tables));
}

/* --- one record --- */

struct sweep {
    struct fsm *f;
    struct totals totals;
    uint32_t first_day;
    uint32_t oldest_day; /* The first of the oldest month that still has rows of usage. */
    struct buf kept, spare;
};

/* Days move into their month in order, so what follows them can still be appended. */
static void sweep_user(struct sweep *s, struct slice key, const struct table_rec *rec)
{
    const struct totals_user user = totals_user_of(rec);
    const uint32_t erased_until = totals_erased_until(&s->totals, &user);
    uint32_t previous_day = 0;

    buf_clear(&s->kept);
    for (struct totals_user u = user; totals_entry_next(&u);) {
        const struct buf was = s->kept;
        struct totals_entry e = u.last;

        if (e.day < s->oldest_day) {
            continue;
        }
        if (e.day <= erased_until) {
            totals_sums_add(s->f, e.day, e.shape, &(struct totals_sums){.erased = e.sums});
            continue;
        }
        e.day = totals_span_start(e.day, s->first_day);
        if (e.day == u.last.day) {
            totals_entry_write(&s->kept, previous_day, &e);
        } else {
            buf_clear(&s->spare);
            totals_entry_add(buf_slice(&was), e, &s->spare);
            s->kept = s->spare;
            s->spare = was;
        }
        previous_day = e.day;
    }
    if (!slice_eq(buf_slice(&s->kept), user.rest)) {
        totals_user_put(s->f, key, user.rest.n, buf_slice(&s->kept));
    }
}

/* Returns false if nothing from @key on can have expired. */
static bool sweep_meta(struct sweep *s, struct slice key)
{
    struct totals_key oldest;

    totals_key_of_month(&oldest, s->oldest_day, 0);
    if (slice_cmp(key, totals_key_slice(&oldest)) >= 0) {
        return false;
    }
    if (slice_starts(key, SLICE("m")) ||
        (slice_starts(key, SLICE("e")) && totals_get(s->totals.meta, key) < s->oldest_day)) {
        (void)table_remove(&s->f->tables[FSM_T_TOTAL_META], key);
    }
    return true;
}

/* --- passes --- */

/* Visits the record after @at, and moves @at there. Returns its steps, or 0 at the table's end. */
static size_t sweep_next(struct sweep *s, enum fsm_table t, struct totals_key *at)
{
    const struct table_rec *rec = table_next(&s->f->tables[t], totals_key_slice(at), false);
    size_t steps;

    if (rec == NULL) {
        return 0;
    }
    at->n = 0;
    totals_key_add(at, table_key(rec));
    steps = 1 + table_value(rec).n / SWEEP_STEP_BYTES;
    if (t == FSM_T_TOTAL_META) {
        return sweep_meta(s, totals_key_slice(at)) ? steps : 0;
    }
    if (t == FSM_T_TOTAL) {
        sweep_user(s, totals_key_slice(at), rec);
    } else {
        usage_erase_row(s->f, t, rec);
    }
    return steps;
}

static void sweep_go_on(struct sweep *s, size_t table, struct slice after)
{
    struct table *meta = &s->f->tables[FSM_T_TOTAL_META];
    struct totals_key at = {.n = 0};

    totals_key_add(&at, after);
    buf_init(&s->kept, SPEC_BYTES_MAX);
    buf_init(&s->spare, SPEC_BYTES_MAX);
    for (size_t n = 0; n < SWEEP_STEPS && table < ARRAY_LEN(sweep_tables);) {
        const size_t steps = sweep_next(s, sweep_tables[table], &at);

        n += steps;
        table += steps == 0;
        at.n = steps == 0 ? 0 : at.n;
    }
    buf_deinit(&s->kept);
    buf_deinit(&s->spare);
    if (table < ARRAY_LEN(sweep_tables)) {
        buf_add_u8(fsm_value(s->f), (uint8_t)table);
        buf_add_slice(&s->f->value, totals_key_slice(&at));
        table_put(meta, SLICE("p"), buf_slice(&s->f->value));
    } else {
        (void)table_remove(meta, SLICE("p"));
    }
}

/* Days stay apart for as long as a jump of the time may prove wrong, and until an erasure that
 * waits for its pass is done. */
static uint32_t sweep_advance(struct fsm *f, uint32_t first_day, bool is_idle)
{
    const int64_t due = fsm_time_settled_ms(f) / TOTALS_DAY_MS - TOTALS_DAYS_KEPT;

    if (!is_idle || due <= first_day ||
        fsm_time_has_skipped(f, (due + TOTALS_DAYS_KEPT) * TOTALS_DAY_MS)) {
        return first_day;
    }
    totals_set(f, SLICE("d"), (uint64_t)due);
    sweep_ask(f, SWEEP_DAILY);
    return (uint32_t)due;
}

void totals_sweep(struct fsm *f)
{
    struct sweep s = {.f = f, .totals = totals_of(f)};
    const uint32_t older = USAGE_DAYS_KEPT - TOTALS_DAYS_KEPT + 1;
    const struct table_rec *pass;
    uint64_t n_wanted;

    s.first_day = totals_first_day(&s.totals);
    if (s.first_day == 0) {
        return;
    }
    s.first_day = sweep_advance(f, s.first_day,
                                table_get(s.totals.meta, SLICE("p")) == NULL &&
                                    totals_get(s.totals.meta, SLICE("w")) == 0);
    s.oldest_day = totals_span_start(s.first_day > older ? s.first_day - older : 0, UINT32_MAX);
    pass = table_get(s.totals.meta, SLICE("p"));
    n_wanted = totals_get(s.totals.meta, SLICE("w"));
    if (pass != NULL) {
        struct record_reader r = {table_value(pass), false};
        const size_t table = record_u8(&r);

        sweep_go_on(&s, table, r.rest.n <= TABLE_KEY_MAX ? r.rest : SLICE(""));
    } else if (n_wanted > 0) {
        (void)table_remove(&f->tables[FSM_T_TOTAL_META], SLICE("w"));
        sweep_go_on(&s, ARRAY_LEN(sweep_tables) - n_wanted, SLICE(""));
    }
}
