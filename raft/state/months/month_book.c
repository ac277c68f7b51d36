/* Books usage into months, and forgets old ones. */
#include "base/check.h"
#include "raft/state/credit/credit_i.h"
#include "raft/state/months/month_account.h"
#include "raft/state/months/month_i.h"
#include "raft/state/months/month_subject.h"
#include "raft/state/time/fsm_time.h"
#include "raft/state/usage_flat.h"

#define MONTH_CATCH_UP_ROWS 8192 /* A command books whole hours until it has seen so many. */
#define MONTH_SWEEP_RECORDS 1024

static const enum fsm_table month_usage_tables[] = {FSM_T_USAGE, FSM_T_USAGE_HOUR, FSM_T_USAGE_DAY};

void month_sums_add(struct month_sums *to, const struct month_sums *s)
{
    to->requests += s->requests;
    to->input_tokens += s->input_tokens;
    to->cached_tokens += s->cached_tokens;
    to->output_tokens += s->output_tokens;
    to->cost_pusd += s->cost_pusd;
    to->charged_pusd += s->charged_pusd;
    to->unconfirmed_pusd += s->unconfirmed_pusd;
    to->unpriced += s->unpriced;
    to->uncharged += s->uncharged;
    to->estimated_pusd += s->estimated_pusd;
}

static void month_add_to_provider(struct fsm *f, const struct month_line *l)
{
    struct month_provider p;

    (void)month_provider_get(f, l->month, l->provider, &p);
    if (l->kind == MONTH_USE) {
        p.ledger_pusd += l->sums.cost_pusd;
        p.unconfirmed_pusd += l->sums.unconfirmed_pusd;
        p.unpriced += l->sums.unpriced;
        p.late_pusd += l->used_in != l->month ? l->sums.cost_pusd : 0;
    } else {
        p.corrections_pusd += l->sums.cost_pusd;
    }
    p.charged_pusd += l->sums.charged_pusd;
    month_provider_put(f, &p);
}

void month_add(struct fsm *f, const struct month_line *l, struct slice org)
{
    const bool is_use = l->kind == MONTH_USE;
    struct month_line line = *l;
    bool is_new = !month_line_get(f, &line);
    struct month_team team;

    if (is_new || l->is_rated) {
        (void)month_team_get(f, l->month, l->team, &team);
        if (is_new && is_use && team.n_lines >= MONTH_TEAM_LINES_MAX) {
            line.model = SLICE(USAGE_OTHER);
            is_new = !month_line_get(f, &line);
        }
        if (is_new || !team.has_own_prices) {
            team.org = team.org.n > 0 ? team.org : org;
            team.n_lines += is_new && is_use;
            team.has_own_prices = team.has_own_prices || l->is_rated;
            month_team_put(f, &team);
        }
    }
    month_sums_add(&line.sums, &l->sums);
    month_line_put(f, &line);
    month_add_to_provider(f, l);
}

static bool month_takes_use(const struct fsm *f, uint32_t month, struct slice provider)
{
    struct month_provider p;

    (void)month_provider_get(f, month, provider, &p);
    return p.invoice == 0 && !month_close_get(f, month, NULL);
}

/* Returns false for what no statement shows: the bound of a job, and requests that only failed. */
static bool month_line_of(const struct fsm *f, const struct usage_cell *c,
                          const struct usage_sums *s, int sign, struct month_line *ret)
{
    const struct slice tags = c->dims.at[USAGE_TAGS], mark = usage_dims_mark_of(&c->dims);
    const bool is_bound =
        slice_eq(mark, SLICE(USAGE_MARK_BOUND)) || c->node == USAGE_NODE_RECOVERED;
    const bool is_unpriced =
        f->s.level >= MONTH_LEVEL_DETAILS && slice_eq(mark, SLICE(USAGE_MARK_UNPRICED));
    const i128 unpriced = is_unpriced ? sign * (i128)s->requests : 0;
    const struct month_sums sums = {.requests = sign * ((i128)s->requests - s->errors),
                                    .input_tokens = sign * (i128)s->input_tokens,
                                    .cached_tokens = sign * (i128)s->cached_tokens,
                                    .output_tokens = sign * (i128)s->output_tokens,
                                    .cost_pusd = sign * s->cost_pusd,
                                    .charged_pusd = sign * usage_sums_charged(s),
                                    .unconfirmed_pusd = is_bound ? sign * s->cost_pusd : 0,
                                    .unpriced = unpriced,
                                    .uncharged = s->markup_pusd > 0 ? 0 : unpriced};
    const uint32_t month = month_of_usage(c->hour, &c->dims);

    *ret = (struct month_line){.month = month,
                               .team = c->dims.at[USAGE_TEAM],
                               .used_in = month,
                               .provider = c->dims.at[USAGE_PROVIDER],
                               .model = c->dims.at[USAGE_MODEL],
                               .sums = sums,
                               .note = SLICE(""),
                               .is_rated = s->rated_requests > 0 || s->markup_pusd != 0};
    if (f->s.level >= LEDGER_LEVEL_DOUBT) {
        ret->sums.estimated_pusd = sums.unconfirmed_pusd;
    }
    return !slice_starts(tags, SLICE(USAGE_TAGS_HELD)) &&
           (sums.requests != 0 || sums.input_tokens != 0 || sums.output_tokens != 0 ||
            sums.cost_pusd != 0 || sums.charged_pusd != 0);
}

static void month_add_use(struct fsm *f, const struct month_line *l, const struct usage_dims *d)
{
    month_add(f, l, d->at[USAGE_ORG]);
    if (f->s.level >= USAGE_PAYERS_LEVEL) {
        month_subject_book(f, d, l);
    }
}

static void month_book_line(struct fsm *f, struct month_line *l, const struct usage_dims *d)
{
    while (!month_takes_use(f, l->month, l->provider)) {
        l->month++;
    }
    month_add_use(f, l, d);
}

static void month_book_row(struct fsm *f, const struct usage_cell *c)
{
    struct month_line l;

    if (month_line_of(f, c, &c->sums, 1, &l)) {
        month_book_line(f, &l, &c->dims);
    }
}

/* Returns the first hour that is not booked yet, or UINT32_MAX. */
static uint32_t month_cursor(const struct fsm *f)
{
    const struct table_rec *rec = table_get(&f->tables[FSM_T_MONTH], MONTH_CURSOR_KEY);

    return rec != NULL ? record_u32(&(struct record_reader){table_value(rec), false}) : UINT32_MAX;
}

static void month_cursor_put(struct fsm *f, uint32_t hour)
{
    buf_add_slice(fsm_key(f), MONTH_CURSOR_KEY);
    buf_add_u32le(fsm_value(f), hour);
    fsm_put(f, FSM_T_MONTH);
}

bool month_is_ready(const struct fsm *f)
{
    return month_cursor(f) == UINT32_MAX;
}

void month_book(struct fsm *f, const struct usage_cell *c, const struct usage_sums *more)
{
    struct month_line l;

    if (f->s.level < CMD_LEVEL_MONTH || !month_line_of(f, c, more, 1, &l)) {
        return;
    }
    month_account_book(f, c, &l);
    if (c->hour < month_cursor(f)) {
        month_book_line(f, &l, &c->dims);
    }
}

/* Returns false if the row stays, because its month is closed. */
static bool month_unbook_row(struct fsm *f, const struct usage_cell *c)
{
    struct month_line l;

    if (!month_line_of(f, c, &c->sums, -1, &l) || !month_takes_use(f, l.month, l.provider)) {
        return false;
    }
    month_add_use(f, &l, &c->dims);
    return true;
}

void month_rebook(struct fsm *f, const struct usage_cell *was, const struct usage_cell *is)
{
    if (f->s.level >= CMD_LEVEL_MONTH && month_unbook_row(f, was) && is != NULL) {
        month_book_row(f, is);
    }
}

/* --- flat hourly costs, whose shares are known when their hour has ended --- */

struct month_rows {
    const struct table_rec *rec;
    struct usage_cell cell;
};

static const struct usage_cell *month_first_row(const struct table *t, uint32_t hour,
                                                struct month_rows *at)
{
    const uint32_t from = htobe32(hour);

    at->rec = table_next(t, slice_of((const char *)&from, sizeof from), true);
    return usage_read(at->rec, &at->cell);
}

static const struct usage_cell *month_next_row(const struct table *t, struct month_rows *at)
{
    at->rec = table_next(t, table_key(at->rec), false);
    return usage_read(at->rec, &at->cell);
}

static void month_book_flat_hour(struct fsm *f, uint32_t hour, bool undo)
{
    const struct table *cells = &f->tables[FSM_T_USAGE];
    struct month_rows at;
    const struct usage_cell *c = month_first_row(cells, hour, &at);
    struct usage_flat flat;
    struct usage_cell share;

    if (!usage_flat_begin(&flat, cells, hour)) {
        return;
    }
    for (; c != NULL && c->hour == hour; c = month_next_row(cells, &at)) {
        if (!usage_flat_share(&flat, c, &share)) {
            continue;
        }
        if (undo) {
            (void)month_unbook_row(f, &share);
        } else {
            month_book_row(f, &share);
        }
    }
    usage_flat_end(&flat);
}

/* Takes the hours that end after @from_ms, and by @to_ms. */
static void month_book_flat(struct fsm *f, int64_t from_ms, int64_t to_ms, bool undo)
{
    const int64_t end = to_ms / 3600000;

    for (int64_t hour = from_ms / 3600000; hour < end; hour++) {
        struct month_rows at;
        const struct usage_cell *c = month_first_row(&f->tables[FSM_T_USAGE], (uint32_t)hour, &at);

        hour = c != NULL ? c->hour : end;
        if (hour < end) {
            month_book_flat_hour(f, c->hour, undo);
        }
    }
}

void month_advance(struct fsm *f, int64_t before_ms)
{
    month_book_flat(f, before_ms, f->s.now_ms, false);
}

void month_rewind(struct fsm *f, int64_t from_ms)
{
    while (month_catch_up(f)) {
    }
    month_book_flat(f, f->s.now_ms, from_ms, true);
    month_account_rewind(f);
}

/* --- the usage from before an upgrade --- */

static uint32_t month_next_hour(const struct fsm *f, uint32_t from)
{
    uint32_t hour = UINT32_MAX;

    for (size_t i = 0; i < ARRAY_LEN(month_usage_tables); i++) {
        struct month_rows at;
        const struct usage_cell *c = month_first_row(&f->tables[month_usage_tables[i]], from, &at);
        hour = c != NULL && c->hour < hour ? c->hour : hour;
    }
    return hour;
}

static size_t month_book_hour(struct fsm *f, uint32_t hour)
{
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_LEN(month_usage_tables); i++) {
        const struct table *t = &f->tables[month_usage_tables[i]];
        struct month_rows at;
        const struct usage_cell *c = month_first_row(t, hour, &at);

        for (; c != NULL && c->hour == hour; c = month_next_row(t, &at), n++) {
            if (c->node != USAGE_NODE_IDLE) {
                month_book_row(f, c);
            }
        }
    }
    return n;
}

bool month_catch_up(struct fsm *f)
{
    uint32_t hour = month_cursor(f);

    if (hour == UINT32_MAX) {
        return false;
    }
    for (size_t n = 0; n < MONTH_CATCH_UP_ROWS; hour++) {
        hour = month_next_hour(f, hour);
        if (hour >= UINT32_MAX - 1) {
            (void)table_remove(&f->tables[FSM_T_MONTH], MONTH_CURSOR_KEY);
            return false;
        }
        n += month_book_hour(f, hour);
    }
    month_cursor_put(f, hour);
    return true;
}

void month_begin(struct fsm *f)
{
    month_cursor_put(f, 0);
    (void)month_catch_up(f);
}

/* --- retention --- */

bool month_is_expired(const struct fsm *f, uint32_t month)
{
    return month < month_of_ms(fsm_time_settled_ms(f)) - MONTH_KEPT &&
           !fsm_time_has_skipped(f, month_start_ms(month + MONTH_KEPT + 1));
}

/* Removes the first record with @tag if its month has expired. */
static bool month_sweep_one(struct fsm *f, char tag)
{
    const struct month_key prefix = {1, {tag}};
    struct slice at = SLICE("");
    struct record_reader k;
    uint32_t month;

    if (month_next(f, &prefix, &at) == NULL) {
        return false;
    }
    k = (struct record_reader){slice_of(at.p + 1, at.n - 1), false};
    month = record_from_key_u32(&k);
    if (!month_is_expired(f, month)) {
        return false;
    }
    if (tag == 'a') {
        credit_pending_lines_expire(f, month);
    }
    buf_add_slice(fsm_key(f), at);
    return table_remove(&f->tables[FSM_T_MONTH], buf_slice(&f->key));
}

void month_sweep(struct fsm *f)
{
    size_t n = 0;

    for (const char *tag = "aultvicswr"; *tag != 0; tag++) {
        while (n < MONTH_SWEEP_RECORDS && month_sweep_one(f, *tag)) {
            n++;
        }
    }
}
