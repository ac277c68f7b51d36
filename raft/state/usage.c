#include "raft/state/usage.h"

#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "base/plant.h"
#include "raft/command/usage_note.h"
#include "raft/state/levels/fsm_compatibility.h"
#include "raft/state/months/month.h"
#include "raft/state/quotas/fsm_memory.h"
#include "raft/state/time/fsm_time.h"
#include "raft/state/totals/totals.h"
#include "raft/state/usage_flat.h"

#define USAGE_REPORTS_MS (10 * 60 * 1000)
#define USAGE_ROW_BYTES  256

int usage_cell_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader k = {key, false}, v = {value, false};
    struct usage_cell unused, *c = head != NULL ? head : &unused;

    c->hour = record_from_key_u32(&k);
    for (int i = 0; i < USAGE_DIMS_BASIC; i++) {
        c->dims.at[i] = record_text(&k);
    }
    c->node = record_from_key_u32(&k);
    c->inc = record_from_key_u32(&k);
    c->worker = record_from_key_u32(&k);
    c->dims.at[USAGE_TIER] = k.rest.n > 0 ? record_text(&k) : SLICE("");
    c->dims.at[USAGE_DAY] = k.rest.n > 0 ? record_text(&k) : SLICE("");
    c->dims.at[USAGE_PAYERS] = k.rest.n > 0 ? record_text(&k) : SLICE("");
    c->sums.requests = record_u64(&v);
    c->sums.errors = record_u64(&v);
    c->sums.input_tokens = record_u64(&v);
    c->sums.cached_tokens = record_u64(&v);
    c->sums.output_tokens = record_u64(&v);
    c->sums.cost_pusd = record_amount(&v);
    c->sums.cache_write_tokens = v.rest.n > 0 ? record_u64(&v) : 0;
    c->sums.cache_write_pusd = v.rest.n > 0 ? record_amount(&v) : 0;
    c->sums.tool_fees_pusd = v.rest.n > 0 ? record_amount(&v) : 0;
    c->sums.discount_pusd = v.rest.n > 0 ? record_amount(&v) - c->sums.cost_pusd : 0;
    c->sums.markup_pusd = v.rest.n > 0 ? record_amount(&v) - c->sums.cost_pusd : 0;
    c->sums.rated_requests = v.rest.n > 0 ? record_u64(&v) : 0;
    return record_end(&k) != 0 ? Q_EPROTO : record_end(&v);
}

const struct usage_cell *usage_read(const struct table_rec *rec, struct usage_cell *ret)
{
    if (rec == NULL) {
        return NULL;
    }
    ASSERT(usage_cell_bind(ret, table_key(rec), table_value(rec)) == 0);
    return ret;
}

const struct usage_cell *usage_find(struct fsm *f, enum fsm_table t, const struct usage_cell *c,
                                    struct usage_cell *ret)
{
    usage_key(fsm_key(f), c);
    return usage_read(table_get(&f->tables[t], buf_slice(&f->key)), ret);
}

void usage_key(struct buf *k, const struct usage_cell *c)
{
    record_key_u32(k, c->hour);
    for (int i = 0; i < USAGE_DIMS_BASIC; i++) {
        record_add_text(k, c->dims.at[i]);
    }
    record_key_u32(k, c->node);
    record_key_u32(k, c->inc);
    record_key_u32(k, c->worker);
    if (usage_dims_have_detail(&c->dims)) {
        record_add_text(k, c->dims.at[USAGE_TIER]);
        record_add_text(k, c->dims.at[USAGE_DAY]);
    }
    if (c->dims.at[USAGE_PAYERS].n > 0) {
        record_add_text(k, c->dims.at[USAGE_PAYERS]);
    }
}

void usage_put(struct fsm *f, enum fsm_table t, const struct usage_cell *c)
{
    struct buf *v = fsm_value(f);

    usage_key(fsm_key(f), c);
    buf_add_u64le(v, c->sums.requests);
    buf_add_u64le(v, c->sums.errors);
    buf_add_u64le(v, c->sums.input_tokens);
    buf_add_u64le(v, c->sums.cached_tokens);
    buf_add_u64le(v, c->sums.output_tokens);
    record_add_i128(v, c->sums.cost_pusd);
    if (usage_sums_have_detail(&c->sums)) {
        buf_add_u64le(v, c->sums.cache_write_tokens);
        record_add_i128(v, c->sums.cache_write_pusd);
        record_add_i128(v, c->sums.tool_fees_pusd);
    }
    if (usage_sums_have_prices(&c->sums)) {
        record_add_i128(v, usage_sums_list(&c->sums));
        record_add_i128(v, usage_sums_charged(&c->sums));
        buf_add_u64le(v, c->sums.rated_requests);
    }
    ASSERT(usage_cell_bind(NULL, buf_slice(&f->key), buf_slice(v)) == 0);
    fsm_put(f, t);
}

bool usage_is_late(const struct fsm *f, uint32_t hour)
{
    return (int64_t)hour < f->s.now_ms / 3600000 - USAGE_HOURS_LATE &&
           (int64_t)hour < fsm_time_settled_ms(f) / 3600000 - USAGE_HOURS_LATE;
}

static bool usage_hour_ok(const struct fsm *f, uint32_t hour)
{
    int64_t now = f->s.now_ms / 3600000;

    return (int64_t)hour <= now + USAGE_HOURS_EARLY && !usage_is_late(f, hour);
}

/* Moves a cell from the wrong future to the hour to which the time was set back. Its former hour
 * keeps it apart from the worker's other cells, so a late report still finds it. */
static void usage_redate(const struct fsm *f, struct usage_cell *c)
{
    c->worker = c->hour << 16 | (c->worker & 0xffff);
    c->hour = (uint32_t)(fsm_time_rewound_to_ms(f) / 3600000);
    c->dims.at[USAGE_DAY] = SLICE("");
}

/* Like usage_find(), for open cells, and without the scratch space of @f. */
static const struct usage_cell *usage_peek(const struct fsm *f, const struct usage_cell *c,
                                           struct usage_cell *ret)
{
    const struct usage_cell *found;
    struct buf k;

    buf_init(&k, 4096);
    usage_key(&k, c);
    found = usage_read(table_get(&f->tables[FSM_T_USAGE], buf_slice(&k)), ret);
    buf_deinit(&k);
    return found;
}

/* The hour may turn while the nodes are making their last reports from the wrong future. */
static bool usage_is_ahead(const struct fsm *f, uint32_t hour, int64_t rewound_to_ms)
{
    const int64_t now_ms = f->s.now_ms;
    const int64_t at_ms = now_ms < rewound_to_ms + USAGE_REPORTS_MS ? rewound_to_ms : now_ms;

    return hour >= now_ms / 3600000 + USAGE_HOURS_EARLY &&
           hour > at_ms / 3600000 + USAGE_HOURS_EARLY;
}

/* A closed incarnation may report only when the time has reached its wrong future again. */
static bool usage_was_redated(const struct fsm *f, const struct usage_cell *c)
{
    const struct fsm_member *m = fsm_member_by_node(f, c->node);
    struct usage_cell moved = *c, stored;

    if (fsm_level(f) < LEDGER_LEVEL_DOUBT || m == NULL ||
        (c->inc == m->pub.inc && !m->pub.fenced) || c->hour == SYNC_HOUR_REST) {
        return false;
    }
    usage_redate(f, &moved);
    return usage_peek(f, &moved, &stored) != NULL && usage_peek(f, c, &stored) == NULL;
}

static void usage_redate_report(const struct fsm *f, struct usage_cell *c)
{
    const int64_t to_ms = fsm_time_rewound_to_ms(f);

    if (to_ms > 0 && (usage_is_ahead(f, c->hour, to_ms) || usage_was_redated(f, c))) {
        usage_redate(f, c);
    }
}

static i128 usage_merge_cell(struct fsm *f, struct usage_cell *c)
{
    struct usage_cell stored;
    const struct usage_cell *old;
    struct usage_sums s = c->sums, more = s;
    i128 before = 0;

    old = usage_find(f, FSM_T_USAGE, c, &stored);
    if (old != NULL) {
        const i128 list_pusd = i128_max(usage_sums_list(&s), usage_sums_list(&old->sums));
        const i128 charged_pusd = i128_max(usage_sums_charged(&s), usage_sums_charged(&old->sums));
        before = usage_sums_spent(&old->sums);
        s.rated_requests = MAX(s.rated_requests, old->sums.rated_requests);
        s.requests = MAX(s.requests, old->sums.requests);
        s.errors = MAX(s.errors, old->sums.errors);
        s.input_tokens = MAX(s.input_tokens, old->sums.input_tokens);
        s.cached_tokens = MAX(s.cached_tokens, old->sums.cached_tokens);
        s.output_tokens = MAX(s.output_tokens, old->sums.output_tokens);
        s.cache_write_tokens = MAX(s.cache_write_tokens, old->sums.cache_write_tokens);
        s.cache_write_pusd = i128_max(s.cache_write_pusd, old->sums.cache_write_pusd);
        s.tool_fees_pusd = i128_max(s.tool_fees_pusd, old->sums.tool_fees_pusd);
        s.cost_pusd = i128_max(s.cost_pusd, old->sums.cost_pusd);
        usage_sums_set_prices(&s, list_pusd, charged_pusd);
        s.cost_pusd = PLANTED(usage_as_deltas) ? c->sums.cost_pusd + before : s.cost_pusd;
        (void)usage_sums_beyond(&s, &old->sums, &more);
    }
    c->sums = s;
    usage_put(f, FSM_T_USAGE, c);
    month_book(f, c, &more);
    return usage_sums_spent(&s) - before;
}

i128 usage_merge(struct fsm *f, uint32_t node, uint32_t inc, const struct sync_cell *cells,
                 size_t n)
{
    i128 grown = 0;

    for (size_t i = 0; i < n; i++) {
        struct usage_cell c = {.hour = cells[i].hour,
                               .node = node,
                               .inc = inc,
                               .worker = cells[i].worker,
                               .dims = cells[i].dims,
                               .sums = cells[i].sums};
        usage_redate_report(f, &c);
        if (!usage_hour_ok(f, c.hour)) {
            continue;
        }
        if (!usage_is_note(&cells[i]) || fsm_level(f) < USAGE_LEVEL_USERS) {
            grown += usage_merge_cell(f, &c);
        } else if (totals_take_note(f, node, inc, &cells[i])) {
            totals_book(f, &c);
        }
    }
    return grown;
}

size_t usage_n_open(const struct fsm *f)
{
    return f->tables[FSM_T_USAGE].n;
}

size_t usage_n_rows(const struct fsm *f)
{
    return usage_n_open(f) + f->tables[FSM_T_USAGE_HOUR].n + f->tables[FSM_T_USAGE_DAY].n;
}

/* Hours and days get a third each. Cells get the rest, and can grow to twice their cap. */
struct usage_caps usage_caps_of(const struct fsm *f)
{
    const i128 n_rows = fsm_memory_of_majority(f) / 4 / USAGE_ROW_BYTES;
    const i128 at_rest = i128_min(n_rows / 3, USAGE_ROWS_MAX);

    return (struct usage_caps){(size_t)at_rest,
                               (size_t)MIN((n_rows - 2 * at_rest) / 2, USAGE_CELLS_OPEN_MAX)};
}

bool usage_known(const struct fsm *f, struct slice node, uint32_t inc, const struct sync_cell *c,
                 struct usage_sums *ret)
{
    struct usage_cell stored;
    const struct fsm_member *m = fsm_member_find(f, node);
    struct usage_cell key = {.hour = c->hour,
                             .node = m != NULL ? m->node : USAGE_NODE_RECOVERED,
                             .inc = inc,
                             .worker = c->worker,
                             .dims = c->dims};
    const struct usage_cell *known;

    usage_redate_report(f, &key);
    known = usage_peek(f, &key, &stored);
    if (m == NULL || known == NULL) {
        return false;
    }
    *ret = known->sums;
    return true;
}

void usage_recovered(struct fsm *f, uint32_t node, uint32_t inc, i128 cost_pusd)
{
    struct usage_cell stored;
    struct usage_cell c = {.hour = (uint32_t)(f->s.now_ms / 3600000),
                           .node = USAGE_NODE_RECOVERED,
                           .inc = inc,
                           .worker = node,
                           .sums = {.cost_pusd = cost_pusd}};
    const struct usage_cell *old;

    if (cost_pusd <= 0) {
        return;
    }
    for (int i = 0; i < USAGE_DIMS; i++) {
        c.dims.at[i] = SLICE("");
    }
    month_book(f, &c, &c.sums);
    old = usage_find(f, FSM_T_USAGE, &c, &stored);
    if (old != NULL) { /* Another proof of the same incarnation in the same hour. */
        c.sums.cost_pusd += old->sums.cost_pusd;
    }
    usage_put(f, FSM_T_USAGE, &c);
}

void usage_job(struct fsm *f, uint32_t node, const struct spec_object *o, const struct spec_bill *b,
               struct slice payers)
{
    struct usage_cell stored;
    const struct spec_job *j = &o->job;
    struct usage_cell c = {
        .hour = (uint32_t)(f->s.now_ms / 3600000),
        .node = node,
        .worker = UINT32_MAX, /* No worker's, whose reports would be merged with it. */
        .dims = {{j->org, j->team, j->key, j->user, o->model, o->provider, j->tags, b->tier,
                  [USAGE_PAYERS] = payers}},
        .sums = {(uint64_t)b->requests, 0, (uint64_t)b->input_tokens, (uint64_t)b->cached_tokens,
                 (uint64_t)b->output_tokens, b->pusd, (uint64_t)b->cache_write_tokens,
                 b->cache_write_pusd, b->tool_fees_pusd, b->discount_pusd,
                 spec_bill_charged(b) - b->pusd, b->is_rated ? (uint64_t)b->requests : 0}};
    char tags[USAGE_TEXT_BYTES_MAX], day[USAGE_DAY_BYTES_MAX];
    const struct usage_cell *old;

    for (int i = 0; i < USAGE_DIMS; i++) {
        struct slice *d = &c.dims.at[i];
        *d = d->n == 0 ? SLICE("") : d->n > USAGE_TEXT_BYTES_MAX ? SLICE(USAGE_OTHER) : *d;
    }
    if (b->zone.n > 0) {
        c.dims.at[USAGE_DAY] = usage_dims_day((uint32_t)b->day, b->zone, day);
    }
    if (b->basis != BASIS_RESULT) {
        c.dims.at[USAGE_TAGS] = usage_dims_mark(
            c.dims.at[USAGE_TAGS],
            b->basis == BASIS_BOUND ? SLICE(USAGE_MARK_BOUND) : SLICE(USAGE_MARK_UNPRICED), tags);
    }
    month_book(f, &c, &c.sums);
    old = usage_find(f, FSM_T_USAGE, &c, &stored);
    if (old != NULL) {
        usage_sums_add(&c.sums, &old->sums);
    }
    usage_put(f, FSM_T_USAGE, &c);
}

/* --- rows at rest --- */

static void usage_count_key(struct buf *k, enum fsm_table t, const struct usage_cell *c)
{
    buf_add_u8(k, (uint8_t)t);
    record_key_u32(k, c->hour);
    record_add_text(k, c->dims.at[USAGE_ORG]);
    record_add_text(k, c->dims.at[USAGE_TEAM]);
}

/* How many rows the team of @c has in that hour or day. */
static uint32_t usage_count(struct fsm *f, enum fsm_table t, const struct usage_cell *c)
{
    const struct table_rec *rec;
    struct record_reader r;

    usage_count_key(fsm_key(f), t, c);
    rec = table_get(&f->tables[FSM_X_USAGE], buf_slice(&f->key));
    if (rec == NULL) {
        return 0;
    }
    r = (struct record_reader){table_value(rec), false};
    return record_u32(&r);
}

static void usage_count_add(struct fsm *f, enum fsm_table t, const struct usage_cell *c, int by)
{
    uint32_t n = usage_count(f, t, c) + (uint32_t)by;

    usage_count_key(fsm_key(f), t, c);
    if (n == 0) {
        (void)table_remove(&f->tables[FSM_X_USAGE], buf_slice(&f->key));
    } else {
        buf_add_u32le(fsm_value(f), n);
        fsm_put(f, FSM_X_USAGE);
    }
}

/* At rest, of either kind. */
static size_t usage_rows_max(const struct fsm *f)
{
    return PLANTED(usage_few) ? 200 : usage_caps_of(f).at_rest; /* A test need not make 400,000. */
}

static bool usage_is_erased(const struct fsm *f, const struct usage_cell *c)
{
    const struct totals totals = totals_of(f);

    return totals_have_erasures(&totals) &&
           totals_is_erased(&totals, &c->dims, usage_day(c->hour, &c->dims));
}

static void usage_rest_at(struct fsm *f, enum fsm_table t, const struct usage_cell *c,
                          const struct usage_dims *dims)
{
    struct usage_cell stored;
    struct usage_cell row = {.hour = c->hour, .node = c->node, .dims = *dims};
    uint32_t *folded = &f->usage_folded[t == FSM_T_USAGE_DAY];
    const struct usage_cell *old;

    row.dims.at[USAGE_PAYERS] = SLICE("");
    if (fsm_level(f) >= USAGE_LEVEL_USERS &&
        !slice_eq(dims->at[USAGE_USER], c->dims.at[USAGE_USER])) {
        totals_book(f, c);
    } else if (usage_is_erased(f, c)) {
        row.dims.at[USAGE_USER] = SLICE(TOTALS_ERASED);
    }
    *folded = c->hour < *folded ? c->hour : *folded;
    old = usage_find(f, t, &row, &stored);
    if (old != NULL) {
        row.sums = old->sums;
    } else {
        usage_count_add(f, t, &row, 1);
    }
    usage_sums_add(&row.sums, &c->sums);
    usage_put(f, t, &row);
}

/* Adds @c to the row of its dimensions; where the team has too many, of "other" users and tags. */
static void usage_rest(struct fsm *f, enum fsm_table t, const struct usage_cell *c)
{
    uint32_t most =
        f->tables[t].n < usage_rows_max(f) / 2 ? USAGE_ROWS_TEAM_MAX : USAGE_ROWS_TEAM_FAIR;
    const uint32_t n = usage_count(f, t, c);
    enum usage_fold fold = n < most ? USAGE_FOLD_NONE : USAGE_FOLD_BOTH;
    struct usage_dims dims;

    /* An application that invents a user for each request must not cost its team the tags, or the
     * users who have made several requests. */
    if (n >= most && n < 2 * most && fsm_is_corrected(f, CORRECTION_ONE_USER)) {
        fold = c->sums.requests > 1 && n < 2 * most - most / 4 ? USAGE_FOLD_NONE : USAGE_FOLD_USER;
    }
    dims = usage_dims_folded(&c->dims, fold);
    usage_rest_at(f, t, c, &dims);
}

/* Below feature level 5. */
static void usage_rest_old(struct fsm *f, enum fsm_table t, const struct usage_cell *c)
{
    struct usage_cell stored;
    enum usage_blur most = usage_dims_blur(usage_count(f, t, c), f->tables[t].n, USAGE_ROWS_MAX),
                    blur = USAGE_CLEAR;
    struct usage_cell row = {.hour = c->hour, .node = c->node, .dims = c->dims};
    const struct usage_cell *old = NULL;

    for (;; blur++) {
        row.dims = usage_dims_blurred(&c->dims, blur, fsm_level(f) >= CMD_LEVEL_UNSURE);
        old = usage_find(f, t, &row, &stored);
        if (old != NULL || blur >= most) {
            break;
        }
    }
    if (old != NULL) {
        row.sums = old->sums;
    } else {
        usage_count_add(f, t, &row, 1);
    }
    usage_sums_add(&row.sums, &c->sums);
    usage_put(f, t, &row);
}

uint32_t usage_day(uint32_t hour, const struct usage_dims *d)
{
    struct slice zone;
    uint32_t day;

    return usage_dims_day_read(d->at[USAGE_DAY], &day, &zone) ? day : hour / 24;
}

/* Gateways come and go under ever new names, so those that have left share their rows. */
static uint32_t usage_rest_node(const struct fsm *f, uint32_t node)
{
    const struct fsm_member *m = fsm_member_by_node(f, node);
    bool has_left = m == NULL || (m->removed && m->pub.gateway);

    return has_left && node != USAGE_NODE_RECOVERED && node != USAGE_NODE_IDLE &&
                   fsm_level(f) >= CMD_LEVEL_GATEWAYS
               ? USAGE_NODE_DEPARTED
               : node;
}

/* An hour's flat costs come to rest before its other cells, and all at once, because each share
 * depends on all of them. False: the first hour has none, or is hour @before or later. */
static bool usage_move_flat(struct fsm *f, int64_t before)
{
    struct usage_cell stored;
    const struct usage_cell *first =
        usage_read(table_next(&f->tables[FSM_T_USAGE], SLICE(""), true), &stored);
    const struct table_rec *rec;
    struct usage_flat flat;
    struct usage_cell share;
    struct table cells;

    if (first == NULL || (int64_t)first->hour >= before ||
        !usage_flat_begin(&flat, &f->tables[FSM_T_USAGE], first->hour)) {
        return false;
    }
    cells = table_clone(&f->tables[FSM_T_USAGE]);
    for (rec = table_next(&cells, SLICE(""), true); rec != NULL;
         rec = table_next(&cells, table_key(rec), false)) {
        const struct usage_cell *c = usage_read(rec, &stored);
        if (c->hour != flat.hour) {
            break;
        }
        if (usage_flat_share(&flat, c, &share)) {
            share.node = usage_rest_node(f, c->node);
            usage_rest(f, FSM_T_USAGE_HOUR, &share);
        }
        if (c->node == USAGE_NODE_IDLE) {
            (void)table_remove(&f->tables[FSM_T_USAGE], table_key(rec));
        }
    }
    table_deinit(&cells);
    usage_flat_end(&flat);
    return true;
}

/* The first row of @t goes to @to (FSM_T_N_: nowhere) at its hour or, @day, its day. False: it is
 * of hour @before or later. */
static bool usage_move(struct fsm *f, enum fsm_table t, int64_t before, enum fsm_table to, bool day)
{
    struct usage_cell stored;
    const struct usage_cell *c = usage_read(table_next(&f->tables[t], SLICE(""), true), &stored);
    struct usage_cell row;

    if (c == NULL || (int64_t)c->hour >= before) {
        return false;
    }
    if (t != FSM_T_USAGE &&
        fsm_time_has_skipped(f, f->s.now_ms - (before - c->hour - 1) * 3600000)) {
        return false;
    }
    row = *c;
    if (t != FSM_T_USAGE) {
        usage_count_add(f, t, c, -1);
    }
    if (to != FSM_T_N_) {
        row.hour = day ? usage_day(row.hour, &row.dims) * 24 : row.hour;
        row.node = usage_rest_node(f, row.node);
        (fsm_level(f) >= CMD_LEVEL_DETAIL ? usage_rest : usage_rest_old)(f, to, &row);
    }
    usage_key(fsm_key(f), c);
    (void)table_remove(&f->tables[t], buf_slice(&f->key));
    return true;
}

/* Stores the row @c of @t again, with its user and tags folded by @fold. */
static void usage_replace(struct fsm *f, enum fsm_table t, struct usage_cell c,
                          enum usage_fold fold)
{
    struct usage_dims dims;

    usage_dims_keep(&c.dims, &f->arena); /* They are the record's, which goes. */
    dims = usage_dims_folded(&c.dims, fold);
    usage_count_add(f, t, &c, -1);
    usage_key(fsm_key(f), &c);
    (void)table_remove(&f->tables[t], buf_slice(&f->key));
    usage_rest_at(f, t, &c, &dims);
}

void usage_erase_row(struct fsm *f, enum fsm_table t, const struct table_rec *rec)
{
    struct usage_cell c;

    if (usage_is_erased(f, usage_read(rec, &c))) {
        usage_replace(f, t, c, USAGE_FOLD_NONE);
    }
}

/* The oldest row of @t that names a user or tags gives them up; false: there are not too many. */
static bool usage_fold(struct fsm *f, enum fsm_table t)
{
    struct usage_cell stored;
    uint32_t *since = &f->usage_folded[t == FSM_T_USAGE_DAY];
    const struct table_rec *rec;
    char from[4];

    if (f->tables[t].n <= usage_rows_max(f) || fsm_level(f) < CMD_LEVEL_DETAIL) {
        return false;
    }
    record_key_u32(fsm_key(f), *since);
    memcpy(from, f->key.p, sizeof from);
    rec = table_next(&f->tables[t], slice_of(from, sizeof from), true);
    for (; rec != NULL; rec = table_next(&f->tables[t], table_key(rec), false)) {
        struct usage_cell row = *usage_read(rec, &stored);
        struct usage_dims dims = usage_dims_folded(&row.dims, USAGE_FOLD_BOTH);
        *since = row.hour;
        if (!usage_dims_equal(&dims, &row.dims)) {
            usage_replace(f, t, row, USAGE_FOLD_BOTH);
            return true;
        }
    }
    return false;
}

void usage_sweep(struct fsm *f)
{
    int64_t hour = fsm_time_settled_ms(f) / 3600000, kept = hour - USAGE_HOURS_KEPT;
    int n = 0;

    if (month_catch_up(f) || hour <= (int64_t)f->s.usage_hour_swept) {
        return;
    }
    while (n < USAGE_MOVE_PER_COMMAND &&
           (usage_move(f, FSM_T_USAGE_DAY, hour - (int64_t)USAGE_DAYS_KEPT * 24, FSM_T_N_, true) ||
            usage_move(f, FSM_T_USAGE_HOUR, kept - kept % 24, FSM_T_USAGE_DAY, true) ||
            usage_move_flat(f, hour - USAGE_HOURS_LATE) ||
            usage_move(f, FSM_T_USAGE, hour - USAGE_HOURS_LATE, FSM_T_USAGE_HOUR, false) ||
            usage_fold(f, FSM_T_USAGE_HOUR) || usage_fold(f, FSM_T_USAGE_DAY))) {
        n++;
    }
    if (n < USAGE_MOVE_PER_COMMAND) {
        f->s.usage_hour_swept = (uint32_t)hour;
    }
}

/* Moves a row of @t from hour @first or later to the present hour. False if there is none. */
static bool usage_rewind_row(struct fsm *f, enum fsm_table t, uint32_t first)
{
    struct usage_cell stored;
    const uint32_t from = htobe32(first);
    const struct usage_cell *c = usage_read(
        table_next(&f->tables[t], slice_of((const char *)&from, sizeof from), true), &stored);
    struct usage_cell row, was;

    if (c == NULL) {
        return false;
    }
    row = *c;
    usage_dims_keep(&row.dims, &f->arena);
    if (t != FSM_T_USAGE) {
        usage_count_add(f, t, &row, -1);
    }
    usage_key(fsm_key(f), &row);
    (void)table_remove(&f->tables[t], buf_slice(&f->key));
    if (slice_eq(usage_dims_mark_of(&row.dims), SLICE(USAGE_MARK_FLAT))) {
        if (t != FSM_T_USAGE) {
            month_rebook(f, &row, NULL);
        }
        return true; /* That hour has not been. */
    }
    was = row;
    usage_redate(f, &row);
    month_rebook(f, &was, &row);
    if (t != FSM_T_USAGE) {
        usage_rest(f, FSM_T_USAGE_HOUR, &row);
        return true;
    }
    c = usage_find(f, t, &row, &stored);
    if (c != NULL) {
        usage_sums_add(&row.sums, &c->sums);
    }
    usage_put(f, t, &row);
    return true;
}

/* Open cells of the next hours stay, because a report of them would not be moved either. */
void usage_rewind(struct fsm *f)
{
    const uint32_t hour = (uint32_t)(f->s.now_ms / 3600000);

    while (usage_rewind_row(f, FSM_T_USAGE, hour + USAGE_HOURS_EARLY + 1) ||
           usage_rewind_row(f, FSM_T_USAGE_HOUR, hour + 1) ||
           usage_rewind_row(f, FSM_T_USAGE_DAY, hour + 1)) {
    }
    f->s.usage_hour_swept = 0;
}

void usage_rebuild(struct fsm *f)
{
    struct usage_cell stored;
    static const enum fsm_table rest[] = {FSM_T_USAGE_HOUR, FSM_T_USAGE_DAY};

    memset(f->usage_folded, 0, sizeof f->usage_folded);
    for (size_t i = 0; i < ARRAY_LEN(rest); i++) {
        const struct table *t = &f->tables[rest[i]];
        const struct table_rec *rec = table_next(t, SLICE(""), true);
        for (; rec != NULL; rec = table_next(t, table_key(rec), false)) {
            usage_count_add(f, rest[i], usage_read(rec, &stored), 1);
        }
    }
}
