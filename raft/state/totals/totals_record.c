/* An entry takes about ten bytes, because a million users have one for each day of their use. */
#include "base/check.h"
#include "raft/command/usage_note.h"
#include "raft/state/months/month.h"
#include "raft/state/people/people.h"
#include "raft/state/totals/totals_i.h"

#define TOTALS_EPOCH_DAY   20454 /* 2026-01-01. A record's first day is stored relative to it. */
#define TOTALS_FIELDS      12
#define TOTALS_SUMS_BYTES  ((TOTALS_FIELDS + 1) * RECORD_VAR_BYTES)
#define TOTALS_SCALE_BITS  2 /* A cost is stored without up to three groups of three zeros. */
#define TOTALS_RECORD_HEAD 8 /* What a table adds to a key and value. */

/* --- keys --- */

void totals_key_begin(struct totals_key *k, char tag)
{
    k->bytes[0] = tag;
    k->n = 1;
}

void totals_key_add(struct totals_key *k, struct slice bytes)
{
    ASSERT(k->n + bytes.n <= sizeof k->bytes);
    k->n = (size_t)(slice_put(k->bytes + k->n, bytes) - k->bytes);
}

void totals_key_u32(struct totals_key *k, uint32_t v)
{
    const uint32_t be = htobe32(v);

    totals_key_add(k, slice_of((const char *)&be, sizeof be));
}

static void totals_key_text(struct totals_key *k, struct slice text)
{
    k->n = (size_t)(record_put_var(k->bytes + k->n, text.n) - k->bytes);
    totals_key_add(k, text);
}

void totals_key_of_month(struct totals_key *k, uint32_t day, char tag)
{
    totals_key_begin(k, 'm');
    totals_key_u32(k, month_of_ms(day * TOTALS_DAY_MS));
    totals_key_add(k, slice_of(&tag, 1));
}

void totals_key_of_counted(struct totals_key *k, uint32_t day)
{
    totals_key_begin(k, 'c');
    totals_key_u32(k, month_of_ms(day * TOTALS_DAY_MS));
}

void totals_key_of_shape(struct totals_key *k, uint32_t day, const struct usage_dims *d)
{
    static const enum usage_dim dims[] = {USAGE_ORG,   USAGE_TEAM,     USAGE_KEY,
                                          USAGE_MODEL, USAGE_PROVIDER, USAGE_TIER};
    struct slice zone = SLICE("");

    totals_key_of_month(k, day, 'i');
    for (size_t i = 0; i < ARRAY_LEN(dims); i++) {
        totals_key_text(k, d->at[dims[i]]);
    }
    (void)usage_dims_day_read(d->at[USAGE_DAY], &day, &zone);
    totals_key_text(k, zone);
    totals_key_text(k, usage_dims_kept_mark(d));
}

void totals_key_of_erasure(struct totals_key *k, uint64_t hash, uint32_t team)
{
    totals_key_begin(k, 'e');
    totals_key_u32(k, (uint32_t)(hash >> 32));
    totals_key_u32(k, (uint32_t)hash);
    totals_key_u32(k, team);
}

/* --- numbers --- */

uint64_t totals_get(const struct table *meta, struct slice key)
{
    const struct table_rec *rec = table_get(meta, key);

    return rec != NULL ? record_var(&(struct record_reader){table_value(rec), false}) : 0;
}

void totals_set(struct fsm *f, struct slice key, uint64_t v)
{
    char bytes[RECORD_VAR_BYTES];

    table_put(&f->tables[FSM_T_TOTAL_META], key,
              slice_of(bytes, (size_t)(record_put_var(bytes, v) - bytes)));
}

uint32_t totals_intern(struct fsm *f, struct slice key, struct slice counter)
{
    uint64_t number = totals_get(&f->tables[FSM_T_TOTAL_META], key);

    if (number == 0) {
        number = totals_get(&f->tables[FSM_T_TOTAL_META], counter) + 1;
        totals_set(f, counter, number);
        totals_set(f, key, number);
    }
    return (uint32_t)number;
}

uint32_t totals_team(const struct totals *t, struct slice team)
{
    struct totals_key k;

    totals_key_begin(&k, 't');
    totals_key_add(&k, team);
    return (uint32_t)totals_get(t->meta, totals_key_slice(&k));
}

uint32_t totals_team_add(struct fsm *f, struct slice team)
{
    struct totals_key k;

    totals_key_begin(&k, 't');
    totals_key_add(&k, team);
    return totals_intern(f, totals_key_slice(&k), SLICE("T"));
}

uint32_t totals_shape(const struct totals *t, uint32_t day, const struct usage_dims *d)
{
    struct totals_key k;

    totals_key_of_shape(&k, day, d);
    return (uint32_t)totals_get(t->meta, totals_key_slice(&k));
}

uint32_t totals_first_day(const struct totals *t)
{
    return (uint32_t)totals_get(t->meta, SLICE("d"));
}

uint32_t totals_span_start(uint32_t day, uint32_t first_day)
{
    return day >= first_day
               ? day
               : (uint32_t)(month_start_ms(month_of_ms(day * TOTALS_DAY_MS)) / TOTALS_DAY_MS);
}

/* --- sums --- */

static i128 totals_pack_cost(i128 pusd)
{
    int scale = 0;

    for (; pusd != 0 && scale < (1 << TOTALS_SCALE_BITS) - 1 && pusd % 1000 == 0; scale++) {
        pusd /= 1000;
    }
    return pusd * (1 << TOTALS_SCALE_BITS) + scale;
}

static i128 totals_unpack_cost(i128 packed)
{
    static const unsigned scales[1 << TOTALS_SCALE_BITS] = {1, 1000, 1000000, 1000000000};

    return (i128)((unsigned __int128)(packed >> TOTALS_SCALE_BITS) *
                  scales[packed & (i128)(ARRAY_LEN(scales) - 1)]);
}

/* A mask tells which fields follow. The others are 0, or one request. */
static void totals_sums_write(struct buf *out, const struct usage_sums *s)
{
    const i128 fields[TOTALS_FIELDS] = {(i128)s->requests - 1, s->input_tokens,
                                        s->output_tokens,      totals_pack_cost(s->cost_pusd),
                                        s->cached_tokens,      s->errors,
                                        s->discount_pusd,      s->markup_pusd,
                                        s->rated_requests,     s->cache_write_tokens,
                                        s->cache_write_pusd,   s->tool_fees_pusd};
    char bytes[TOTALS_SUMS_BYTES], *at = bytes;
    unsigned mask = 0;

    for (unsigned i = 0; i < TOTALS_FIELDS; i++) {
        mask |= (unsigned)(fields[i] != 0) << i;
        at = fields[i] != 0 ? record_put_signed(at, fields[i]) : at;
    }
    record_add_var(out, mask);
    buf_add(out, bytes, (size_t)(at - bytes));
}

static struct usage_sums totals_sums_read(struct record_reader *r)
{
    i128 v[TOTALS_FIELDS] = {0};

    for (uint64_t mask = record_var(r), i = 0; mask != 0 && i < TOTALS_FIELDS; mask >>= 1, i++) {
        v[i] = (mask & 1) != 0 ? record_signed(r) : 0;
    }
    return (struct usage_sums){.requests = (uint64_t)v[0] + 1,
                               .input_tokens = (uint64_t)v[1],
                               .output_tokens = (uint64_t)v[2],
                               .cost_pusd = totals_unpack_cost(v[3]),
                               .cached_tokens = (uint64_t)v[4],
                               .errors = (uint64_t)v[5],
                               .discount_pusd = v[6],
                               .markup_pusd = v[7],
                               .rated_requests = (uint64_t)v[8],
                               .cache_write_tokens = (uint64_t)v[9],
                               .cache_write_pusd = v[10],
                               .tool_fees_pusd = v[11]};
}

static void totals_key_of_sums(struct totals_key *k, uint32_t day, uint32_t shape)
{
    totals_key_of_month(k, day, 's');
    totals_key_u32(k, shape);
    totals_key_u32(k, day);
}

static void totals_sums_take(struct totals_sums *to, const struct table_rec *rec)
{
    if (rec != NULL) {
        struct record_reader r = {table_value(rec), false};
        struct usage_sums *const parts[] = {&to->all, &to->erased, &to->dropped};

        for (size_t i = 0; i < ARRAY_LEN(parts) && r.rest.n > 0; i++) {
            const struct usage_sums part = totals_sums_read(&r);

            usage_sums_add(parts[i], &part);
        }
    }
}

void totals_sums_add(struct fsm *f, uint32_t day, uint32_t shape, const struct totals_sums *more)
{
    struct table *meta = &f->tables[FSM_T_TOTAL_META];
    struct totals_sums sums = *more;
    struct buf *v = fsm_value(f);
    struct totals_key k;

    totals_key_of_sums(&k, day, shape);
    totals_sums_take(&sums, table_get(meta, totals_key_slice(&k)));
    totals_sums_write(v, &sums.all);
    totals_sums_write(v, &sums.erased);
    totals_sums_write(v, &sums.dropped);
    table_put(meta, totals_key_slice(&k), buf_slice(v));
}

struct totals_sums totals_sums_of(const struct totals *t, uint32_t day, uint32_t shape)
{
    const uint32_t first_day = totals_first_day(t);
    struct totals_sums sums = {.all.requests = 0};
    struct totals_key k;

    for (uint32_t at = day; totals_span_start(at, first_day) == day; at++) {
        totals_key_of_sums(&k, at, shape);
        totals_sums_take(&sums, table_get(t->meta, totals_key_slice(&k)));
    }
    return sums;
}

/* --- a user's entries --- */

struct totals_user totals_user_of(struct slice key, struct slice entries)
{
    struct record_reader k = {key, false};
    const uint32_t team = (uint32_t)record_var(&k);

    return (struct totals_user){.name = k.rest, .rest = entries, .team = team};
}

bool totals_entry_next(struct totals_user *u)
{
    struct record_reader r = {u->rest, false};

    if (r.rest.n == 0) {
        return false;
    }
    u->last.day = (u->last.day > 0 ? u->last.day : TOTALS_EPOCH_DAY) + (uint32_t)record_signed(&r);
    u->last.shape = (uint32_t)record_var(&r);
    u->last.sums = totals_sums_read(&r);
    u->rest = r.rest;
    return !r.bad;
}

void totals_entry_write(struct buf *out, uint32_t previous_day, const struct totals_entry *e)
{
    const int64_t days = (int64_t)e->day - (previous_day > 0 ? previous_day : TOTALS_EPOCH_DAY);
    char bytes[2 * RECORD_VAR_BYTES];

    buf_add(out, bytes, (size_t)(record_put_var(record_put_signed(bytes, days), e->shape) - bytes));
    totals_sums_write(out, &e->sums);
}

void totals_entry_add(struct slice entries, struct totals_entry e, struct buf *out)
{
    struct totals_user u = {.rest = entries};
    uint32_t previous_day = 0;
    size_t n_before = 0;
    bool has_more;

    while ((has_more = totals_entry_next(&u)) &&
           (u.last.day != e.day ? u.last.day < e.day : u.last.shape < e.shape)) {
        previous_day = u.last.day;
        n_before = entries.n - u.rest.n;
    }
    if (has_more && u.last.day == e.day && u.last.shape == e.shape) {
        usage_sums_add(&e.sums, &u.last.sums);
        has_more = false;
    }
    buf_add(out, entries.p, n_before);
    totals_entry_write(out, previous_day, &e);
    if (has_more) {
        totals_entry_write(out, e.day, &u.last);
    }
    buf_add_slice(out, u.rest);
}

void totals_user_put(struct fsm *f, struct slice key, size_t was_n, struct slice value)
{
    const size_t fixed = TOTALS_RECORD_HEAD + key.n;

    totals_set(f, SLICE("b"),
               totals_get(&f->tables[FSM_T_TOTAL_META], SLICE("b")) +
                   (value.n > 0 ? fixed + value.n : 0) - (was_n > 0 ? fixed + was_n : 0));
    if (value.n > 0) {
        table_put(&f->tables[FSM_T_TOTAL], key, value);
    } else {
        (void)table_remove(&f->tables[FSM_T_TOTAL], key);
    }
}

/* --- erasures --- */

/* An address is erased in all its spellings. */
static uint64_t totals_hash(struct slice user)
{
    char room[NAME_BYTES_MAX];

    return slice_hash(people_fold_address(user, room), 0);
}

void totals_add_erased(struct buf *users, struct slice user)
{
    buf_add_u64le(users, totals_hash(user));
}

bool totals_have_erasures(const struct totals *t)
{
    const struct table_rec *rec = table_next(t->meta, SLICE("e"), true);

    return rec != NULL && slice_starts(table_key(rec), SLICE("e"));
}

static uint32_t totals_erased_day(const struct totals *t, struct slice user, uint32_t team)
{
    const uint64_t hash = totals_hash(user);
    uint64_t everywhere, here;
    struct totals_key k;

    totals_key_of_erasure(&k, hash, 0);
    everywhere = totals_get(t->meta, totals_key_slice(&k));
    totals_key_of_erasure(&k, hash, team);
    here = totals_get(t->meta, totals_key_slice(&k));
    return (uint32_t)(here > everywhere ? here : everywhere);
}

/* The entry of a month has no days, so an old erasure would take later usage too. The sweep has
 * carried it out by then. */
uint32_t totals_erased_until(const struct totals *t, const struct totals_user *u)
{
    const uint32_t day = totals_erased_day(t, u->name, u->team);

    return day > 0 && day >= totals_first_day(t) ? day : 0;
}

/* Erasing a user called "other" must not claim the usage of those who were merged. */
bool totals_is_erased(const struct totals *t, const struct usage_dims *d, uint32_t day)
{
    const struct slice user = d->at[USAGE_USER];

    return user.n > 0 && !slice_eq(user, SLICE(USAGE_OTHER)) &&
           day <= totals_erased_day(t, user, totals_team(t, d->at[USAGE_TEAM]));
}
