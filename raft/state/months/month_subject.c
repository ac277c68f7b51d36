/* The records, in FSM_T_MONTH:
 *
 *   's' month, by, the team of a user, value, team -> its lines, packed
 *   'w' month, team, by                            -> how many values; without `by`, tags
 *   'w' month, team, "other"                       -> 1 if usage has come with merged tags */
#include "raft/state/months/month_subject.h"

#include "base/check.h"
#include "base/text/split.h"
#include "raft/state/months/month_account.h"
#include "raft/state/months/month_i.h"

#define SUBJECT_TAG "tag."

static bool subject_is_user(const struct month_subject *s)
{
    return slice_eq(s->by, SLICE("user"));
}

static bool subject_name_fits(struct slice name)
{
    return name.n <= USAGE_TEXT_BYTES_MAX && slice_find(name, 0) == name.n;
}

static bool subject_fits(const struct month_subject *s)
{
    return subject_name_fits(s->by) && subject_name_fits(s->value) && subject_name_fits(s->team);
}

static void subject_prefix(struct month_key *k, uint32_t month, const struct month_subject *s)
{
    month_key_begin(k, 's', month);
    month_key_name(k, s->by);
    month_key_name(k, subject_is_user(s) ? s->team : SLICE(""));
}

static void subject_key(struct month_key *k, uint32_t month, const struct month_subject *s)
{
    subject_prefix(k, month, s);
    month_key_name(k, s->value);
    month_key_add(k, subject_is_user(s) ? SLICE("") : s->team);
}

/* --- reading --- */

static bool subject_find(const struct fsm *f, uint32_t month, bool or_equal,
                         struct month_subject *at)
{
    const struct table_rec *rec;
    struct month_key prefix, k;
    struct record_reader r;

    if (!subject_fits(at)) {
        return false;
    }
    subject_prefix(&prefix, month, at);
    subject_key(&k, month, at);
    rec = table_next(&f->tables[FSM_T_MONTH], month_key_slice(&k), or_equal);
    if (rec == NULL || !slice_starts(table_key(rec), month_key_slice(&prefix))) {
        return false;
    }
    r = (struct record_reader){table_key(rec), false};
    (void)record_bytes(&r, prefix.n);
    at->value = month_read_name(&r);
    if (subject_is_user(at)) {
        return !r.bad && r.rest.n == 0;
    }
    at->team = r.rest;
    return !r.bad;
}

bool month_subject_next(const struct fsm *f, uint32_t month, struct month_subject *at)
{
    return subject_find(f, month, false, at);
}

bool month_subject_seek(const struct fsm *f, uint32_t month, struct month_subject *at)
{
    return subject_find(f, month, true, at);
}

struct month_subject_lines month_subject_lines(const struct fsm *f, uint32_t month,
                                               const struct month_subject *s)
{
    const struct table_rec *rec = NULL;
    struct month_key k;

    if (subject_fits(s)) {
        subject_key(&k, month, s);
        rec = month_get(f, &k);
    }
    return (struct month_subject_lines){month, s->team, rec != NULL ? table_value(rec) : SLICE("")};
}

bool month_subject_line_next(struct month_subject_lines *at, struct month_line *ret)
{
    struct record_reader r = {at->rest, false};

    *ret = (struct month_line){.month = at->month, .team = at->team, .note = SLICE("")};
    ret->used_in = at->month - (uint32_t)record_var(&r);
    ret->provider = record_bytes(&r, record_u8(&r));
    ret->model = record_bytes(&r, record_u8(&r));
    month_requests_read(&r, &ret->sums);
    ret->sums.input_tokens = record_signed(&r);
    ret->sums.output_tokens = record_signed(&r);
    ret->sums.cost_pusd = record_signed(&r);
    ret->sums.charged_pusd = ret->sums.cost_pusd + record_signed(&r);
    at->rest = r.rest;
    return !r.bad;
}

/* --- how many --- */

static uint32_t subject_counted(const struct fsm *f, uint32_t month, struct slice team,
                                struct slice by, struct month_key *ret_key)
{
    const struct table_rec *rec;

    month_key_begin(ret_key, 'w', month);
    month_key_name(ret_key, team);
    month_key_add(ret_key, by);
    rec = month_get(f, ret_key);
    return rec != NULL ? record_u32(&(struct record_reader){table_value(rec), false}) : 0;
}

/* Counts one more value of @by in a team's month, unless there are @max. */
static bool subject_count(struct fsm *f, const struct month_line *use, struct slice by,
                          uint32_t max)
{
    struct month_key k;
    const uint32_t n = subject_counted(f, use->month, use->team, by, &k);

    if (n < max) {
        buf_add_u32le(fsm_value(f), n + 1);
        month_put(f, &k);
    }
    return n < max;
}

bool month_subjects_are_merged(const struct fsm *f, uint32_t month, struct slice by,
                               struct slice team)
{
    const struct month_subject other = {by, SLICE(USAGE_OTHER), team};
    struct month_key k;
    uint32_t n;

    if (!slice_starts(by, SLICE(SUBJECT_TAG)) || !subject_fits(&other)) {
        return subject_is_user(&other) && month_subject_lines(f, month, &other).rest.n > 0;
    }
    n = subject_counted(f, month, team, by, &k);
    return (n >= MONTH_SUBJECT_VALUES_MAX && month_subject_lines(f, month, &other).rest.n > 0) ||
           (n == 0 && subject_counted(f, month, team, SLICE(""), &k) >= MONTH_SUBJECT_TAGS_MAX) ||
           subject_counted(f, month, team, other.value, &k) > 0;
}

static bool subject_is_pinned(struct fsm *f, const struct usage_dims *d,
                              const struct month_subject *s)
{
    const size_t skip = sizeof SUBJECT_TAG - 1;
    const struct spec_kv tag = {slice_of(s->by.p + skip, s->by.n - skip), s->value};
    struct spec key;

    return fsm_spec_of(f, KIND_KEY, d->at[USAGE_KEY], &key) &&
           spec_key_pins_tags(&key.key, &tag, 1);
}

/* Makes a new subject "other" if there are too many. Returns false if it gets no lines at all. */
static bool subject_admit(struct fsm *f, const struct usage_dims *d, const struct month_line *use,
                          struct month_subject *s)
{
    const bool is_user = subject_is_user(s);
    struct month_key k;

    if (slice_eq(s->by, SLICE("key")) ||
        (is_user ? fsm_get(f, KIND_USER, s->value, NULL) : subject_is_pinned(f, d, s))) {
        return true;
    }
    if (!is_user && subject_counted(f, use->month, use->team, s->by, &k) == 0 &&
        !subject_count(f, use, SLICE(""), MONTH_SUBJECT_TAGS_MAX)) {
        return false;
    }
    if (!subject_count(f, use, s->by, is_user ? MONTH_CUSTOMERS_MAX : MONTH_SUBJECT_VALUES_MAX)) {
        s->value = SLICE(USAGE_OTHER);
    }
    return true;
}

/* --- booking --- */

static void subject_line_write(struct buf *v, const struct month_line *l)
{
    record_add_var(v, l->month - l->used_in);
    buf_add_u8(v, (uint8_t)l->provider.n);
    buf_add_slice(v, l->provider);
    buf_add_u8(v, (uint8_t)l->model.n);
    buf_add_slice(v, l->model);
    month_requests_add(v, &l->sums);
    month_add_signed(v, l->sums.input_tokens);
    month_add_signed(v, l->sums.output_tokens);
    month_add_signed(v, l->sums.cost_pusd);
    month_add_signed(v, l->sums.charged_pusd - l->sums.cost_pusd);
}

/* Lines are in the order of their first use, so those beyond the limit are the last ones. */
static void subject_add(struct fsm *f, const struct month_subject *s, struct month_line use)
{
    struct month_subject_lines lines = month_subject_lines(f, use.month, s);
    struct buf *v = fsm_value(f);
    struct month_line l;
    struct month_key k;

    for (size_t n = 1; month_subject_line_next(&lines, &l); n++) {
        if (l.used_in == use.used_in && slice_eq(l.provider, use.provider) &&
            slice_eq(l.model, use.model)) {
            month_sums_add(&use.sums, &l.sums);
            break;
        }
        subject_line_write(v, &l);
        use.model = n == MONTH_SUBJECT_LINES_MAX ? SLICE(USAGE_OTHER) : use.model;
    }
    subject_line_write(v, &use);
    buf_add_slice(v, lines.rest);
    subject_key(&k, use.month, s);
    month_put(f, &k);
}

static void subject_book(struct fsm *f, const struct usage_dims *d, const struct month_line *use,
                         struct slice by, struct slice value)
{
    struct month_subject s = {by, value, use->team};

    if (value.n > 0 && subject_fits(&s) &&
        (month_subject_lines(f, use->month, &s).rest.n > 0 || subject_admit(f, d, use, &s))) {
        subject_add(f, &s, *use);
    }
}

void month_subject_book(struct fsm *f, const struct usage_dims *d, const struct month_line *use)
{
    struct slice tags = usage_dims_unmarked(d->at[USAGE_TAGS]);
    char by[sizeof SUBJECT_TAG + USAGE_TEXT_BYTES_MAX] = SUBJECT_TAG;

    if (use->provider.n > UINT8_MAX || use->model.n > UINT8_MAX || tags.n > USAGE_TEXT_BYTES_MAX) {
        return; /* No node reports such usage. */
    }
    subject_book(f, d, use, SLICE("key"), d->at[USAGE_KEY]);
    subject_book(f, d, use, SLICE("user"), d->at[USAGE_USER]);
    while (tags.n > 0 && !slice_eq(tags, SLICE(USAGE_OTHER))) {
        const char *end = slice_put(by + sizeof SUBJECT_TAG - 1, split_next(&tags, '\x1f'));

        subject_book(f, d, use, slice_of(by, (size_t)(end - by)), split_next(&tags, '\x1f'));
    }
    if (tags.n > 0 && fsm_level(f) >= USAGE_LEVEL_USERS && subject_name_fits(use->team)) {
        (void)subject_count(f, use, tags, 1);
    }
}
