/* A pass goes over the tables below, a part in each TICK. An erasure asks for one over all of them,
 * and a new day or too many recent records for one over the totals. It merges the recent records
 * into the blocks. Readers do not wait for it: they apply erasures and the first day themselves.
 *
 *   'p' -> the table of the running pass u8, and its last key
 *   'w' -> over how many tables, counted from the end, the next pass goes */
#include "base/check.h"
#include "raft/state/months/month.h"
#include "raft/state/time/fsm_time.h"
#include "raft/state/totals/totals_i.h"

#define SWEEP_STEPS      4096 /* In one TICK. A record takes one, and more if it is long. */
#define SWEEP_STEP_BYTES 64
#define SWEEP_DISK_STEPS 8192 /* Likewise, of users' records. The Raft loop does not take them. */
#define SWEEP_DAILY      2    /* Tables of the daily pass. */
#define SWEEP_ZONE_HOURS 14   /* No time zone is further ahead of UTC. */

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
    bool has_erasures;
    struct buf kept, spare; /* A user's entries. */
    uint32_t kept_day;      /* Of the last one. */
};

/* Days move into their month in order, so what follows them can still be appended. */
static void sweep_entry(struct sweep *s, struct totals_entry e, uint32_t erased_until)
{
    const struct buf was = s->kept;
    const uint32_t day = e.day;

    if (day < s->oldest_day) {
        return;
    }
    if (day <= erased_until) {
        totals_sums_add(s->f, day, e.shape, &(struct totals_sums){.erased = e.sums});
        return;
    }
    if (s->kept.n >= TOTALS_RECORD_BYTES) {
        totals_sums_add(s->f, day, e.shape, &(struct totals_sums){.dropped = e.sums});
        return;
    }
    e.day = totals_span_start(day, s->first_day);
    if (e.day == day) {
        totals_entry_write(&s->kept, s->kept_day, &e);
    } else {
        buf_clear(&s->spare);
        totals_entry_add(buf_slice(&was), e, &s->spare);
        s->kept = s->spare;
        s->spare = was;
    }
    s->kept_day = e.day;
}

static uint64_t sweep_next_entry(struct totals_user *u)
{
    return totals_entry_next(u) ? (uint64_t)u->last.day << 32 | u->last.shape : UINT64_MAX;
}

/* Makes s->kept the sum of a user's @old and @recent entries. */
static void sweep_user(struct sweep *s, struct slice key, struct slice old, struct slice recent)
{
    struct totals_user a = totals_user_of(key, old), b = totals_user_of(key, recent);
    const uint32_t erased_until = s->has_erasures ? totals_erased_until(&s->totals, &a) : 0;
    uint64_t at_a = sweep_next_entry(&a), at_b = sweep_next_entry(&b);

    buf_clear(&s->kept);
    s->kept_day = 0;
    for (uint64_t at; (at = at_a < at_b ? at_a : at_b) != UINT64_MAX;) {
        struct totals_entry e = at == at_a ? a.last : b.last;

        if (at_a == at_b) {
            usage_sums_add(&e.sums, &b.last.sums);
        }
        sweep_entry(s, e, erased_until);
        at_a = at == at_a ? sweep_next_entry(&a) : at_a;
        at_b = at == at_b ? sweep_next_entry(&b) : at_b;
    }
}

/* Visits the user after @at, and moves @at there. Returns its steps, or 0 after the last. */
static size_t sweep_next_user(struct sweep *s, struct totals_rewrite *w, struct totals_key *at)
{
    const struct table_rec *rec = table_next(s->totals.recent, totals_key_slice(at), false);
    const bool has_old = w->next.key.n > 0;
    const int order = rec == NULL ? -1 : has_old ? slice_cmp(w->next.key, table_key(rec)) : 1;
    const struct slice old = order <= 0 ? w->next.entries : SLICE("");
    const struct slice recent = order >= 0 ? table_value(rec) : SLICE("");

    if (rec == NULL && !has_old) {
        return 0;
    }
    totals_key_set(at, order <= 0 ? w->next.key : table_key(rec));
    sweep_user(s, totals_key_slice(at), old, recent);
    if (s->kept.n > 0) {
        totals_rewrite_add(w, (struct totals_record){totals_key_slice(at), buf_slice(&s->kept)});
    }
    if (order >= 0) {
        totals_user_put(s->f, totals_key_slice(at), recent.n, SLICE(""));
    }
    if (order <= 0) {
        totals_rewrite_drop(w);
    }
    return 1 + (at->n + old.n + recent.n) / SWEEP_STEP_BYTES;
}

/* Returns whether users remain after @at. */
static bool sweep_users(struct sweep *s, struct totals_key *at)
{
    struct totals_rewrite w;
    size_t steps = 1;

    s->has_erasures = totals_have_erasures(&s->totals);
    buf_init(&s->kept, SPEC_BYTES_MAX);
    buf_init(&s->spare, SPEC_BYTES_MAX);
    totals_rewrite_begin(&w, s->f, totals_key_slice(at));
    for (size_t n = 0; n < SWEEP_DISK_STEPS && steps > 0; n += steps) {
        steps = sweep_next_user(s, &w, at);
    }
    totals_rewrite_end(&w);
    buf_deinit(&s->kept);
    buf_deinit(&s->spare);
    return steps > 0;
}

/* Returns false if nothing from @key on can have expired. */
static bool sweep_meta(struct sweep *s, struct slice key)
{
    struct totals_key oldest, counted;

    totals_key_of_month(&oldest, s->oldest_day, 0);
    if (slice_cmp(key, totals_key_slice(&oldest)) >= 0) {
        return false;
    }
    totals_key_of_counted(&counted, s->first_day);
    if (slice_starts(key, SLICE("m")) ||
        (slice_starts(key, SLICE("c")) && slice_cmp(key, totals_key_slice(&counted)) < 0) ||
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
    totals_key_set(at, table_key(rec));
    if (t == FSM_T_TOTAL_META) {
        return sweep_meta(s, totals_key_slice(at));
    }
    steps = 1 + table_value(rec).n / SWEEP_STEP_BYTES;
    usage_erase_row(s->f, t, rec);
    return steps;
}

static bool sweep_is_at_users(const struct totals *t, size_t table)
{
    return table < ARRAY_LEN(sweep_tables) && sweep_tables[table] == FSM_T_TOTAL &&
           t->recent->n + t->blocks->n > 0;
}

bool totals_sweep_uses_disk(const struct fsm *f)
{
    const struct totals t = totals_of(f);
    const struct table_rec *pass = table_get(t.meta, SLICE("p"));

    return pass != NULL &&
           sweep_is_at_users(&t, record_u8(&(struct record_reader){table_value(pass), false}));
}

/* A pass that comes to the users stops there, so that the next TICK is known to use the disk. */
static void sweep_go_on(struct sweep *s, size_t table, struct slice after, bool uses_disk)
{
    struct table *meta = &s->f->tables[FSM_T_TOTAL_META];
    struct totals_key at;

    totals_key_set(&at, after);
    if (uses_disk && sweep_is_at_users(&s->totals, table) && !sweep_users(s, &at)) {
        table++;
        at.n = 0;
    }
    for (size_t n = 0; n < SWEEP_STEPS && table < ARRAY_LEN(sweep_tables) &&
                       !sweep_is_at_users(&s->totals, table);) {
        const size_t steps = sweep_next(s, sweep_tables[table], &at);

        n += steps;
        table += steps == 0;
        at.n = steps == 0 ? 0 : at.n;
    }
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

        sweep_go_on(&s, table, r.rest.n <= TABLE_KEY_MAX ? r.rest : SLICE(""), true);
    } else if (n_wanted > 0) {
        (void)table_remove(&f->tables[FSM_T_TOTAL_META], SLICE("w"));
        sweep_go_on(&s, ARRAY_LEN(sweep_tables) - n_wanted, SLICE(""), false);
    } else if (totals_get(s.totals.meta, SLICE("b")) > TOTALS_RECENT_BYTES) {
        sweep_go_on(&s, ARRAY_LEN(sweep_tables) - SWEEP_DAILY, SLICE(""), false);
    }
}
