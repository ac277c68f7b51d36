/* FSM_T_TIME, from CMD_LEVEL_SET_TIME on:
 *
 *   "r"                        -> the sum of all steps back, and where the last one led
 *   "j", the time after a jump -> the time before it
 *   "f", the former time       -> the time to which it was set back, if that undid no jump
 *   "b", when it left, budget  -> unit, posted and overrun of a bucket that a jump has ended */
#include "raft/state/time/fsm_time.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/json.h"
#include "raft/state/approvals/budget_request.h"
#include "raft/state/mcp/mcp_logins.h"
#include "raft/state/months/month.h"
#include "raft/state/usage_flat.h"

#define TIME_REWOUND        'r'
#define TIME_JUMP           'j'
#define TIME_FORMER         'f'
#define TIME_BUCKET         'b'
#define TIME_JUMPS_MAX      16
#define TIME_UNDO_MS        (7ll * 24 * 3600 * 1000)
#define TIME_SETTLE_MS      20000
#define TIME_SWEEP_MAX      1024
#define TIME_REWOUND_MS_MAX (INT64_MAX / 4)

struct time_record {
    char sort;
    int64_t at_ms;
    int64_t number; /* The value of "r", "j" and "f". */
    struct slice budget;
    enum unit unit;
    struct ledger_bucket bucket;
};

static int time_read(struct slice key, struct slice value, struct time_record *ret)
{
    struct record_reader k = {key, false}, v = {value, false};
    uint8_t unit = 0;
    bool is_valid;

    *ret = (struct time_record){.sort = (char)record_u8(&k)};
    ret->at_ms = ret->sort != TIME_REWOUND ? (int64_t)record_from_key_u64(&k) : 0;
    ret->budget = k.rest;
    if (ret->sort == TIME_BUCKET) {
        unit = record_u8(&v);
        ledger_bucket_read_sums(&v, &ret->bucket);
        is_valid = unit < UNIT_N_ && k.rest.n <= NAME_BYTES_MAX;
    } else {
        ret->number = record_i64(&v);
        ret->at_ms = ret->sort == TIME_REWOUND ? record_i64(&v) : ret->at_ms;
        is_valid =
            k.rest.n == 0 && ret->number >= 0 &&
            (((ret->sort == TIME_JUMP || ret->sort == TIME_FORMER) && ret->number < ret->at_ms) ||
             (ret->sort == TIME_REWOUND && ret->number <= TIME_REWOUND_MS_MAX));
    }
    if (!is_valid || k.bad || ret->at_ms < 0 || ret->at_ms > FSM_TIME_MS_MAX) {
        return Q_EPROTO;
    }
    ret->unit = (enum unit)unit;
    return record_end(&v);
}

int fsm_time_bind(void *head, struct slice key, struct slice value)
{
    struct time_record r;

    (void)head;
    return time_read(key, value, &r);
}

/* Returns the record of @sort after @after, or the first if that is NULL. */
static const struct table_rec *time_next(const struct fsm *f, char sort,
                                         const struct table_rec *after, struct time_record *ret)
{
    const struct table_rec *rec =
        table_next(&f->tables[FSM_T_TIME], after != NULL ? table_key(after) : slice_of(&sort, 1),
                   after == NULL);

    return rec != NULL && time_read(table_key(rec), table_value(rec), ret) == 0 && ret->sort == sort
               ? rec
               : NULL;
}

static struct slice time_key(struct fsm *f, char sort, int64_t at_ms, struct slice budget)
{
    struct buf *k = fsm_key(f);

    buf_add_u8(k, (uint8_t)sort);
    record_key_u64(k, (uint64_t)at_ms);
    buf_add_slice(k, budget);
    return buf_slice(k);
}

static void time_remove(struct fsm *f, const struct time_record *r)
{
    (void)table_remove(&f->tables[FSM_T_TIME], time_key(f, r->sort, r->at_ms, r->budget));
}

int64_t fsm_rewound_ms(const struct fsm *f)
{
    struct time_record r;

    return time_next(f, TIME_REWOUND, NULL, &r) != NULL ? r.number : 0;
}

int64_t fsm_time_rewound_to_ms(const struct fsm *f)
{
    struct time_record r;

    return time_next(f, TIME_REWOUND, NULL, &r) != NULL ? r.at_ms : 0;
}

/* --- forward --- */

static void time_note_jump(struct fsm *f, int64_t to_ms)
{
    struct time_record r;
    size_t n = 0;

    for (const struct table_rec *rec = NULL; (rec = time_next(f, TIME_JUMP, rec, &r)) != NULL;) {
        n++;
    }
    if (n >= TIME_JUMPS_MAX && time_next(f, TIME_JUMP, NULL, &r) != NULL) {
        time_remove(f, &r);
    }
    (void)time_key(f, TIME_JUMP, to_ms, SLICE(""));
    buf_add_u64le(fsm_value(f), (uint64_t)f->s.now_ms);
    fsm_put(f, FSM_T_TIME);
}

/* If the time was set back by clocks that were behind, their correction is a jump to the former
 * time. That jump must not end the windows, which hold the spending of the former time. */
static void time_return(struct fsm *f, int64_t before_ms)
{
    struct time_record r;

    if (time_next(f, TIME_FORMER, NULL, &r) != NULL && f->s.now_ms >= r.at_ms - CMD_JUMP_MS_MAX) {
        time_remove(f, &r);
        ledger_return(f, r.at_ms + (before_ms - r.number));
    }
}

/* A leader with a wild clock cannot roll every window: its command is refused. */
bool fsm_time_advance(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    const int64_t before_ms = f->s.now_ms;
    const bool jumps = before_ms != 0 && c->t_ms > before_ms + CMD_JUMP_MS_MAX;

    if (c->t_ms > FSM_TIME_MS_MAX || (jumps && !c->jump_ok)) {
        fsm_result_fail(ret, Q_EINVAL, "stamped %lld ms ahead of the ledger's time",
                        (long long)(c->t_ms - f->s.now_ms));
        return false;
    }
    if (jumps && f->s.level >= CMD_LEVEL_SET_TIME) {
        time_note_jump(f, c->t_ms);
        f->s.now_ms = c->t_ms;
        time_return(f, before_ms);
    }
    f->s.now_ms = c->t_ms > f->s.now_ms ? c->t_ms : f->s.now_ms;
    usage_flat_advance(f, before_ms);
    month_advance(f, before_ms);
    return true;
}

bool fsm_time_has_skipped(const struct fsm *f, int64_t end_ms)
{
    int64_t now_ms = f->s.now_ms;
    struct time_record r;

    if (end_ms > now_ms) {
        return false;
    }
    for (const struct table_rec *rec = NULL; (rec = time_next(f, TIME_JUMP, rec, &r)) != NULL;) {
        now_ms -= r.at_ms >= end_ms ? r.at_ms - r.number : 0;
    }
    return now_ms < end_ms;
}

bool fsm_time_has_waited(const struct fsm *f, int64_t end_ms)
{
    return end_ms <= f->s.now_ms &&
           (f->s.level < LEDGER_LEVEL_DOUBT || !fsm_time_has_skipped(f, end_ms));
}

int64_t fsm_time_settled_ms(const struct fsm *f)
{
    int64_t now_ms = f->s.now_ms;
    struct time_record r;

    for (const struct table_rec *rec = NULL; (rec = time_next(f, TIME_JUMP, rec, &r)) != NULL;) {
        now_ms -= r.at_ms + TIME_SETTLE_MS > f->s.now_ms ? r.at_ms - r.number : 0;
    }
    return now_ms;
}

void fsm_time_keep_bucket(struct fsm *f, const struct ledger_account *a,
                          const struct ledger_bucket *b, int64_t gone_ms)
{
    struct time_record was = {.unit = a->unit};
    const struct table_rec *rec;
    struct buf *v;

    if (b->posted == 0 || !fsm_time_has_skipped(f, gone_ms)) {
        return;
    }
    rec = table_get(&f->tables[FSM_T_TIME], time_key(f, TIME_BUCKET, gone_ms, a->budget));
    if (rec != NULL) {
        (void)time_read(table_key(rec), table_value(rec), &was);
    }
    v = fsm_value(f);
    buf_add_u8(v, (uint8_t)a->unit);
    record_add_i128(v, b->posted + was.bucket.posted);
    record_add_i128(v, b->over + was.bucket.over);
    if (b->unsure + was.bucket.unsure > 0 && f->s.level >= LEDGER_LEVEL_SUMS) {
        record_add_i128(v, b->unsure + was.bucket.unsure);
        record_add_i128(v, b->doubt + was.bucket.doubt);
    }
    fsm_put(f, FSM_T_TIME);
}

void fsm_time_sweep(struct fsm *f)
{
    struct time_record r;

    if (time_next(f, TIME_JUMP, NULL, &r) != NULL && r.at_ms + TIME_UNDO_MS <= f->s.now_ms &&
        !fsm_time_has_skipped(f, r.at_ms + TIME_UNDO_MS)) {
        time_remove(f, &r);
        f->s.usage_hour_swept = 0;
    }
    if (time_next(f, TIME_FORMER, NULL, &r) != NULL &&
        f->s.now_ms >= i128_min(r.at_ms, r.number + TIME_UNDO_MS)) {
        time_remove(f, &r);
    }
    for (size_t i = 0; i < TIME_SWEEP_MAX && time_next(f, TIME_BUCKET, NULL, &r) != NULL &&
                       !fsm_time_has_skipped(f, r.at_ms);
         i++) {
        time_remove(f, &r);
    }
}

/* --- back --- */

static bool time_is_in_jump(const struct fsm *f, int64_t ms)
{
    struct time_record t;

    for (const struct table_rec *rec = NULL; (rec = time_next(f, TIME_JUMP, rec, &t)) != NULL;) {
        if (t.number <= ms + CMD_JUMP_MS_MAX && t.at_ms > ms) {
            return true;
        }
    }
    return false;
}

/* Unless this undoes a jump, the clocks may be what is wrong: see time_return(). */
static void time_note_former(struct fsm *f, const struct rewind *r)
{
    int64_t former_ms = r->from_ms;
    struct time_record t;

    if (time_next(f, TIME_FORMER, NULL, &t) != NULL) {
        time_remove(f, &t);
        former_ms = t.at_ms + (r->from_ms - t.number);
    } else if (time_is_in_jump(f, r->to_ms)) {
        return;
    }
    if (former_ms > r->to_ms + CMD_JUMP_MS_MAX && former_ms <= FSM_TIME_MS_MAX) {
        (void)time_key(f, TIME_FORMER, former_ms, SLICE(""));
        buf_add_u64le(fsm_value(f), (uint64_t)r->to_ms);
        fsm_put(f, FSM_T_TIME);
    }
}

/* Jumps and buckets from before the new time stay, because those jumps may prove wrong too. */
static void time_undo_jumps(struct fsm *f, const struct rewind *r)
{
    const struct fsm was = {.tables[FSM_T_TIME] = table_clone(&f->tables[FSM_T_TIME])};
    struct table clone = was.tables[FSM_T_TIME];
    const struct table_rec *rec = NULL;
    struct ledger_account a;
    struct time_record t;

    while ((rec = time_next(&was, TIME_BUCKET, rec, &t)) != NULL) {
        if (t.at_ms <= r->to_ms) {
            continue;
        }
        time_remove(f, &t);
        if (ledger_account(f, ledger_budget_account(f, t.budget), &a) &&
            a.every == WINDOW_ROLLING && a.unit == t.unit) {
            ledger_bucket_restore(f, &a, t.bucket, t.at_ms);
            ledger_account_put(f, &a);
        }
    }
    while ((rec = time_next(&was, TIME_JUMP, rec, &t)) != NULL) {
        if (t.at_ms > r->to_ms) {
            time_remove(f, &t);
        }
    }
    table_deinit(&clone);
}

/* Nodes hold credit with deadlines of the former time, and usage by its hours. They give up both
 * when they begin a new incarnation. */
static void time_fence_all(struct fsm *f)
{
    const struct table_rec *rec;

    for (const struct member *m = NULL; (m = fsm_node_next(f, m)) != NULL;) {
        const struct slice name = arena_slice(&f->arena, m->name);
        ledger_fence(f, name, m->inc);
        m = fsm_member(f, name);
    }
    /* A member that was forgotten must not resume either. */
    for (struct slice name = SLICE("");
         (rec = table_next(&f->tables[FSM_T_MEMBER], name, false)) != NULL;) {
        const struct fsm_member *m = table_head(rec);
        name = arena_slice(&f->arena, table_key(rec));
        if (m->pub.may_resume) {
            ledger_fence(f, name, m->pub.inc);
        }
    }
}

static void time_rewind(struct fsm *f, const struct cmd *c)
{
    const struct rewind r = {f->s.now_ms, c->t_ms};
    const i128 rewound_ms = (i128)fsm_rewound_ms(f) + r.from_ms - r.to_ms;

    f->s.now_ms = r.to_ms;
    buf_add_u8(fsm_key(f), TIME_REWOUND);
    buf_add_u64le(fsm_value(f), (uint64_t)MIN(rewound_ms, TIME_REWOUND_MS_MAX));
    buf_add_u64le(&f->value, (uint64_t)r.to_ms);
    fsm_put(f, FSM_T_TIME);
    time_note_former(f, &r);
    time_undo_jumps(f, &r);
    ledger_rewind(f, &r);
    month_rewind(f, r.from_ms);
    usage_rewind(f);
    fsm_child_rewind(f, &r);
    fsm_resource_rewind(f, &r);
    fsm_token_rewind(f, c, &r);
    fsm_backup_rewind(f, &r);
    fsm_condition_rewind(f, &r);
    breaker_rewind(f, &r);
    incident_rewind(f, &r);
    budget_request_rewind(&f->tables[FSM_T_BUDGET_REQUEST], r.from_ms, r.to_ms);
    mcp_logins_rewind(&f->tables[FSM_T_MCP_LOGIN], r.to_ms);
    time_fence_all(f);
}

static void time_note_side(struct fsm_note *n, const char *side, int64_t ms)
{
    char text[CIVIL_TEXT_BYTES];

    civil_text(ms, text);
    jsonw_key(&n->w, side);
    jsonw_obj(&n->w);
    jsonw_kstr(&n->w, "time", text);
    jsonw_obj_end(&n->w);
}

/* The result's revision is the time before. A lead of a few seconds goes away by itself, and is not
 * worth ending logins for. */
void fsm_time_set(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    const int64_t before_ms = f->s.now_ms;
    struct fsm_note n;

    if (f->s.level < CMD_LEVEL_SET_TIME) {
        fsm_result_fail(ret, Q_EVERSION, "Setting the time needs feature level %d.",
                        CMD_LEVEL_SET_TIME);
        return;
    }
    if (!c->jump_ok || c->t_ms <= 0) {
        fsm_result_fail(ret, Q_ECONFLICT,
                        "The clocks of a majority of the voters do not agree. Correct them first.");
        return;
    }
    if (c->t_ms < before_ms - CLOCK_TOLERANCE_MS) {
        time_rewind(f, c);
    } else if (!fsm_time_advance(f, c, ret)) {
        return;
    }
    ret->revision = (uint64_t)before_ms;
    if (fsm_note_begin(f, &n, c, "set-time", "cluster", SLICE("time"))) {
        time_note_side(&n, "before", before_ms);
        time_note_side(&n, "after", f->s.now_ms);
        fsm_note_end(f, &n);
    }
}
