/* What happens to a budget that people want to hear of, once: thresholds crossed, a soft limit
 * passed, an overrun. Decided at apply, from the state alone, so that every replica finds the same
 * events under the same numbers, and a crash or an election neither loses nor repeats one.
 *
 *   use of the limit   |----50----|----80----|-95-|-100-|
 *   mark of the window      set: told             once it is set nothing more is told, until the
 *                                                 use has fallen a tenth below the threshold
 *
 * A new window begins without marks. Within one, the use falls when a limit is raised, money is
 * given back, or a rolling window ages; the tenth keeps a use that wavers from being told each
 * time. An overrun is told when it begins and again when it has doubled: never silent, never a
 * flood. Exhausted is told when a node has refused for good under a budget of which nine tenths are
 * used, and again after the use was less. The last LEDGER_EVENTS_MAX events are kept. */
#include "base/check.h"
#include "base/err.h"
#include "raft/state/fsm_audit.h"
#include "raft/state/ledger.h"

/* Of ledger_window.marks: a soft one has passed its limit, a hard one refuses. */
#define EVENT_SOFT_BIT ((uint8_t)(1u << SPEC_ALERTS_MAX))
#define EVENT_TEXT_MAX ((i128)1 << 118) /* Beyond it a use is not multiplied any more. */
#define EVENT_WHOLE    100
#define EVENT_SKIP_MIN 1000000
static_assert(SPEC_ALERTS_MAX < 8, "the marks of a window are one byte");

/* --- records --- */

int ledger_event_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader k = {key, false}, v = {value, false};
    struct event_view *e = &((struct ledger_event *)head)->pub;
    uint8_t what, unit, mode;

    e->no = record_from_key_u64(&k);
    e->t_ms = record_i64(&v);
    what = record_u8(&v);
    unit = record_u8(&v);
    mode = record_u8(&v);
    e->percent = record_u8(&v);
    e->wid = record_u32(&v);
    e->ends_at_ms = record_i64(&v);
    e->limit = record_amount(&v);
    e->amount = record_amount(&v);
    e->budget = record_text(&v);
    e->details = what >= EVENT_CONDITION_FIRST || v.rest.n > 0 ? record_text(&v) : SLICE("");
    e->team = v.rest.n > 0 ? record_text(&v) : SLICE("");
    if (what < EVENT_ALERT || what > EVENT_LAST || unit >= UNIT_N_ || mode > SPEC_MODE_SHADOW ||
        record_end(&k) != 0) {
        return Q_EPROTO;
    }
    e->what = (enum event_what)what;
    e->unit = (enum unit)unit;
    e->mode = (enum spec_mode)mode;
    return record_end(&v);
}

bool fsm_event_next(const struct fsm *f, uint64_t after, struct event_view *ret)
{
    const struct ledger_event *e = fsm_numbered_next(f, FSM_T_EVENT, after);

    if (e != NULL) {
        *ret = e->pub;
    }
    return e != NULL;
}

uint64_t fsm_event_last(const struct fsm *f)
{
    return f->s.event_next;
}

/* No cluster has an event every millisecond, so the time is above all ids, also those of an earlier
 * restore. The least step covers a clock that is wrong. */
void fsm_event_skip_lost(struct fsm *f, int64_t now_ms)
{
    f->s.event_next = (uint64_t)MAX(now_ms, (i128)f->s.event_next + EVENT_SKIP_MIN);
}

bool fsm_event_gap(const struct fsm *f, uint64_t after, struct event_gap *ret)
{
    struct event_view e;

    ret->from = after + 1;
    ret->to = fsm_event_next(f, after, &e) ? e.no - 1 : f->s.event_next;
    if (ret->to <= after) {
        return false;
    }
    ret->is_restore =
        f->tables[FSM_T_EVENT].n < LEDGER_EVENTS_MAX || (fsm_event_next(f, 0, &e) && e.no <= after);
    return true;
}

static bool event_read(const struct fsm *f, enum kind kind, struct slice name, struct arena *arena,
                       struct spec *ret)
{
    struct resource r;

    return name.n > 0 && fsm_get(f, kind, name, &r) &&
           spec_parse(kind, name, r.spec, arena, ret, NULL) == 0;
}

/* Returns the team whose admins may read the budget of @e, or "". The event keeps it, because the
 * budget may belong to another team by the time of a delivery. No team learns of our cost, or of a
 * provider's margin. */
static struct slice event_team(const struct fsm *f, const struct event_view *e, struct arena *arena)
{
    const struct slice parent = slice_of(e->budget.p, slice_find(e->budget, '/'));
    struct spec s, key;

    if (e->what == EVENT_KEY_EXPIRING) {
        return event_read(f, KIND_KEY, e->budget, arena, &key) ? key.key.team : SLICE("");
    }
    if (fsm_level(f) < EVENT_LEVEL_TEAM || (SPEC_EVENTS_BUDGETS >> (e->what - 1) & 1) == 0 ||
        (e->what == EVENT_OVERRUN && e->details.n > 0) ||
        !event_read(f, KIND_BUDGET, parent, arena, &s) ||
        budget_counted(&s.budget) == COUNTED_COST) {
        return SLICE("");
    }
    if (match_is_each_team(s.budget.each)) {
        (void)event_read(f, KIND_BUDGET, e->budget, arena, &s);
    }
    return s.budget.match.team.n == 0 && event_read(f, KIND_KEY, s.budget.match.key, arena, &key)
               ? key.key.team
               : match_only(s.budget.match.team);
}

static void event_put(struct fsm *f, const struct event_view *e)
{
    struct arena arena;

    arena_init(&arena, NULL);
    const struct slice team = event_team(f, e, &arena);
    struct buf *v = fsm_value(f);

    record_key_u64(fsm_key(f), ++f->s.event_next);
    buf_add_u64le(v, (uint64_t)f->s.now_ms);
    buf_add_u8(v, (uint8_t)e->what);
    buf_add_u8(v, (uint8_t)e->unit);
    buf_add_u8(v, (uint8_t)e->mode);
    buf_add_u8(v, e->percent);
    buf_add_u32le(v, e->wid);
    buf_add_u64le(v, (uint64_t)e->ends_at_ms);
    record_add_i128(v, e->limit);
    record_add_i128(v, e->amount);
    record_add_text(v, e->budget);
    if (e->what >= EVENT_CONDITION_FIRST || e->details.n + team.n > 0) {
        record_add_text(v, e->details.n > 0 ? e->details : SLICE(""));
    }
    if (team.n > 0) {
        record_add_text(v, team);
    }
    arena_deinit(&arena);
    fsm_put(f, FSM_T_EVENT);
    while (f->tables[FSM_T_EVENT].n > LEDGER_EVENTS_MAX) {
        const struct ledger_event *oldest = fsm_numbered_next(f, FSM_T_EVENT, 0);
        record_key_u64(fsm_key(f), oldest->pub.no);
        (void)table_remove(&f->tables[FSM_T_EVENT], buf_slice(&f->key));
    }
}

static void event_add(struct fsm *f, const struct ledger_account *a, const struct ledger_window *w,
                      enum event_what what, uint8_t percent)
{
    char text[AMOUNT_TEXT_BYTES];
    struct buf details;
    struct jsonw json;

    buf_init(&details, AMOUNT_TEXT_BYTES + 16);
    if (w->doubt > 0 && what != EVENT_OVERRUN) {
        jsonw_init(&json, &details);
        jsonw_obj(&json);
        jsonw_kstr(&json, "doubt", amount_text(ledger_doubt(w), unit_decimals(a->unit), text));
        jsonw_obj_end(&json);
    }
    event_put(f, &(struct event_view){.what = what,
                                      .unit = a->unit,
                                      .mode = a->mode,
                                      .percent = percent,
                                      .wid = w->wid,
                                      .ends_at_ms = w->end_ms,
                                      .limit = w->limit,
                                      .amount = what == EVENT_OVERRUN ? w->overrun : w->posted,
                                      .budget = a->budget,
                                      .details = buf_slice(&details)});
    buf_deinit(&details);
}

void ledger_event_condition(struct fsm *f, enum event_what what, struct slice name,
                            struct slice details)
{
    event_put(f, &(struct event_view){.what = what, .budget = name, .details = details});
}

void ledger_event_margin(struct fsm *f, uint64_t acct, i128 overrun, struct slice details)
{
    struct account_view v;

    if (fsm_account_by_id(f, acct, &v) == 0) {
        event_put(f, &(struct event_view){.what = EVENT_OVERRUN,
                                          .unit = v.unit,
                                          .mode = v.mode,
                                          .percent = EVENT_WHOLE,
                                          .wid = v.wid,
                                          .ends_at_ms = v.ends_at_ms,
                                          .limit = v.limit,
                                          .amount = overrun,
                                          .budget = v.budget,
                                          .details = details});
    }
}

/* --- thresholds --- */

/* Whether @tenths of a percent of the limit are used. */
static bool event_reaches(i128 spent, i128 limit, i128 tenths)
{
    return spent > 0 && (spent > EVENT_TEXT_MAX || spent * (10 * EVENT_WHOLE) >= limit * tenths);
}

static bool event_is_used(const struct ledger_window *w, i128 tenths)
{
    return event_reaches(w->posted, w->limit, tenths);
}

/* In tenths of a percent. What is left of a hard budget at its end is too little for anything: the
 * whole of it counts as used at 99.5 %. */
static i128 event_threshold(const struct ledger_account *a, unsigned i)
{
    i128 tenths = (i128)10 * a->alerts[i];

    return a->mode == SPEC_MODE_HARD && a->alerts[i] == EVENT_WHOLE ? tenths - 5 : tenths;
}

bool ledger_event_is_reached(const struct account_view *v, uint8_t percent)
{
    const struct ledger_account a = {.mode = v->mode, .alerts = {percent}};

    return event_reaches(v->posted, v->limit, event_threshold(&a, 0));
}

/* Another list: a mark stays with its threshold. */
void ledger_event_thresholds(struct ledger_account *a, const struct spec_budget *b)
{
    uint8_t marks = a->cur.marks & EVENT_SOFT_BIT;

    for (unsigned i = 0; i < b->alerts.n; i++) {
        for (unsigned k = 0; k < a->n_alerts; k++) {
            if (a->alerts[k] == b->alerts.of[i] && (a->cur.marks & 1u << k) != 0) {
                marks |= (uint8_t)(1u << i);
            }
        }
    }
    memcpy(a->alerts, b->alerts.of, sizeof a->alerts);
    a->n_alerts = b->alerts.n;
    a->cur.marks = marks;
}

static uint8_t event_bits(i128 v)
{
    uint8_t n = 0;

    for (; v > 0; v >>= 1) {
        n++;
    }
    return n;
}

/* One bit says of a soft budget that it is passed, of a hard one that it refuses: each is told
 * anew. What was spent of a soft one is no overrun. */
void ledger_event_mode(const struct fsm *f, struct ledger_account *a, enum spec_mode mode)
{
    bool was_hard = a->mode == SPEC_MODE_HARD, is_hard = mode == SPEC_MODE_HARD;

    if (was_hard != is_hard && fsm_level(f) >= CMD_LEVEL_MODE) {
        a->cur.marks &= (uint8_t)~EVENT_SOFT_BIT;
        a->cur.over_bits = event_bits(a->cur.overrun);
    }
}

void ledger_event_rearm(const struct ledger_account *a, struct ledger_window *w)
{
    for (unsigned i = 0; w->marks != 0 && i < a->n_alerts; i++) {
        if (!event_is_used(w, (i128)9 * a->alerts[i])) {
            w->marks &= (uint8_t)~(1u << i);
        }
    }
    if ((w->marks & EVENT_SOFT_BIT) != 0 && !event_is_used(w, (i128)9 * EVENT_WHOLE)) {
        w->marks &= (uint8_t)~EVENT_SOFT_BIT;
    }
}

/* One large request that does not fit is no exhaustion: nine tenths are used. */
bool ledger_event_refused(struct fsm *f, const struct ledger_account *a, struct ledger_window *w)
{
    if (a->mode != SPEC_MODE_HARD || !a->live || (w->marks & EVENT_SOFT_BIT) != 0 ||
        !event_is_used(w, (i128)9 * EVENT_WHOLE)) {
        return false;
    }
    w->marks |= EVENT_SOFT_BIT;
    event_add(f, a, w, EVENT_EXHAUSTED, EVENT_WHOLE);
    return true;
}

void ledger_event_look(struct fsm *f, const struct ledger_account *a, struct ledger_window *w)
{
    uint8_t bits;

    ledger_event_rearm(a, w);
    for (unsigned i = 0; i < a->n_alerts; i++) {
        if ((w->marks & 1u << i) == 0 && event_is_used(w, event_threshold(a, i))) {
            w->marks |= (uint8_t)(1u << i);
            event_add(f, a, w, EVENT_ALERT, a->alerts[i]);
        }
    }
    if (a->mode != SPEC_MODE_HARD) { /* All that is spent of it is beyond credit: no overrun. */
        if ((w->marks & EVENT_SOFT_BIT) == 0 && w->posted > w->limit) {
            w->marks |= EVENT_SOFT_BIT;
            event_add(f, a, w, EVENT_SOFT_EXCEEDED, EVENT_WHOLE);
        }
        return;
    }
    bits = event_bits(w->overrun);
    if (bits > w->over_bits) {
        w->over_bits = bits;
        event_add(f, a, w, EVENT_OVERRUN, EVENT_WHOLE);
    }
}

/* --- webhooks --- */

/* How far each webhook has been told: the newest event that it has taken. A webhook begins after
 * what there is when it is made; made again under its name it begins anew. The leader says how far
 * it has come (CMD_NOTIFIED); what it did not get to say is told a second time, never left out.
 * Its place in the audit log is stored in the same way, under its name and a zero byte, and its
 * struct hook_trouble under its name and the byte 1. The key of each struct hook_place is its name
 * and then the segment's id between two bytes 2. */

#define HOOK_KEY_TROUBLE 1
#define HOOK_KEY_PLACE   2
#define HOOK_PLACE_TAIL  (2 + sizeof(uint64_t))
#define HOOK_PLACE_START 1    /* No segment's either. Its time is when usage was asked for. */
#define HOOK_UNSTORED_MS 2000 /* How long a record may wait in a node's memory. */

static int hook_trouble_read(struct slice value, struct hook_trouble *ret)
{
    struct record_reader v = {value, false};

    ret->lost = record_u64(&v);
    ret->lost_ms = record_i64(&v);
    ret->error_ms = record_i64(&v);
    ret->is_failing = record_u8(&v) != 0;
    ret->error = record_text(&v);
    return record_end(&v);
}

int fsm_hook_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader v = {value, false};

    *(uint64_t *)head = record_u64(&v);
    if (key.n > HOOK_PLACE_TAIL && key.p[key.n - 1] == HOOK_KEY_PLACE) {
        (void)record_bytes(&v, 2 * sizeof(uint64_t));
        return key.n <= NAME_BYTES_MAX + HOOK_PLACE_TAIL ? record_end(&v) : Q_EPROTO;
    }
    if (key.n == 0 || key.n > NAME_BYTES_MAX + 1) {
        return Q_EPROTO;
    }
    return key.p[key.n - 1] == HOOK_KEY_TROUBLE
               ? hook_trouble_read(value, &(struct hook_trouble){0})
               : record_end(&v);
}

static void hook_put(struct fsm *f, struct slice name, uint64_t told)
{
    buf_add_slice(fsm_key(f), name);
    buf_add_u64le(fsm_value(f), told);
    fsm_put(f, FSM_T_HOOK);
}

bool fsm_hook(const struct fsm *f, struct slice name, uint64_t *ret_told)
{
    const uint64_t *told = table_head(table_get(&f->tables[FSM_T_HOOK], name));

    if (told == NULL) {
        return false;
    }
    *ret_told = *told;
    return true;
}

static struct slice hook_audit_key(char key[NAME_BYTES_MAX + 1], struct slice name)
{
    return slice_copy_str(name, key, NAME_BYTES_MAX + 1) ? slice_of(key, name.n + 1) : SLICE("");
}

bool fsm_hook_audit(const struct fsm *f, struct slice name, uint64_t *ret_told)
{
    char key[NAME_BYTES_MAX + 1];

    return fsm_hook(f, hook_audit_key(key, name), ret_told);
}

uint64_t fsm_hook_audit_least(const struct fsm *f)
{
    const struct table *t = &f->tables[FSM_T_HOOK];
    uint64_t least = UINT64_MAX;

    for (const struct table_rec *rec = table_next(t, SLICE(""), true); rec != NULL;
         rec = table_next(t, table_key(rec), false)) {
        const struct slice key = table_key(rec);
        const uint64_t *told = table_head(rec);
        least = key.p[key.n - 1] == 0 && *told < least ? *told : least;
    }
    return least;
}

static struct slice hook_trouble_key(char key[NAME_BYTES_MAX + 1], struct slice name)
{
    const struct slice made = hook_audit_key(key, name);

    if (made.n > 0) {
        key[name.n] = HOOK_KEY_TROUBLE;
    }
    return made;
}

struct hook_trouble fsm_hook_trouble(const struct fsm *f, struct slice name)
{
    char key[NAME_BYTES_MAX + 1];
    const struct table_rec *rec = table_get(&f->tables[FSM_T_HOOK], hook_trouble_key(key, name));
    struct hook_trouble t = {.error = SLICE("")};

    if (rec != NULL) {
        (void)hook_trouble_read(table_value(rec), &t); /* It was checked when it came in. */
    }
    return t;
}

/* Without @advances, the command is a repetition or reports only an error. */
static void hook_trouble_update(struct fsm *f, const struct cmd *c, bool advances)
{
    struct hook_trouble t = fsm_hook_trouble(f, c->notified.webhook);
    const bool fails = c->notified.error.n > 0, loses = advances && c->notified.lost > 0;
    char key[NAME_BYTES_MAX + 1];
    struct buf *v;

    if (!fails && !loses && !(advances && t.is_failing)) {
        return;
    }
    v = fsm_value(f);
    buf_add_u64le(v, t.lost + (loses ? c->notified.lost : 0));
    buf_add_u64le(v, (uint64_t)(loses ? f->s.now_ms : t.lost_ms));
    buf_add_u64le(v, (uint64_t)(fails ? f->s.now_ms : t.error_ms));
    buf_add_u8(v, fails);
    record_add_text(v, fails ? c->notified.error : t.error);
    buf_add_slice(fsm_key(f), hook_trouble_key(key, c->notified.webhook));
    fsm_put(f, FSM_T_HOOK);
}

static struct slice hook_place_key(char key[NAME_BYTES_MAX + HOOK_PLACE_TAIL], struct slice name,
                                   uint64_t segment)
{
    ASSERT(name.n <= NAME_BYTES_MAX);
    (void)slice_copy_str(name, key, NAME_BYTES_MAX + 1);
    key[name.n] = key[name.n + HOOK_PLACE_TAIL - 1] = HOOK_KEY_PLACE;
    for (size_t i = 0; i < sizeof segment; i++) {
        key[name.n + 1 + i] = (char)(segment >> (56 - 8 * i));
    }
    return slice_of(key, name.n + HOOK_PLACE_TAIL);
}

bool fsm_hook_place_next(const struct fsm *f, struct slice name, struct hook_place *at)
{
    char room[NAME_BYTES_MAX + HOOK_PLACE_TAIL];
    const struct slice from = hook_place_key(room, name, at->segment);
    const struct table_rec *rec = table_next(&f->tables[FSM_T_HOOK], from, true);
    struct record_reader k, v;

    if (rec == NULL || table_key(rec).n != from.n ||
        !slice_starts(table_key(rec), slice_of(from.p, name.n + 1))) {
        return false;
    }
    k = (struct record_reader){slice_of(table_key(rec).p + name.n + 1, sizeof at->segment), false};
    v = (struct record_reader){table_value(rec), false};
    at->segment = record_from_key_u64(&k);
    at->done = record_u64(&v);
    at->end = record_u64(&v);
    at->at_us = record_u64(&v);
    return at->segment <= INT64_MAX;
}

bool fsm_hook_place(const struct fsm *f, struct slice name, struct hook_place *at)
{
    struct hook_place next = *at;
    const bool is_found = fsm_hook_place_next(f, name, &next) && next.segment == at->segment;

    *at = is_found ? next : *at;
    return is_found;
}

uint64_t fsm_hook_usage_since_us(const struct fsm *f, struct slice name)
{
    struct hook_place start = {.segment = HOOK_PLACE_START};

    return fsm_hook_place(f, name, &start) ? start.at_us : 0;
}

void fsm_hook_place_write(const struct hook_place *p, struct buf *out)
{
    buf_add_u64le(out, p->segment);
    buf_add_u64le(out, p->done);
    buf_add_u64le(out, p->end);
    buf_add_u64le(out, p->at_us);
}

/* A place without an end is removed. */
static void hook_place_put(struct fsm *f, struct slice name, const struct hook_place *p)
{
    char room[NAME_BYTES_MAX + HOOK_PLACE_TAIL];
    const struct slice key = hook_place_key(room, name, p->segment);
    struct buf *v = fsm_value(f);

    if (p->end == 0) {
        (void)table_remove(&f->tables[FSM_T_HOOK], key);
        return;
    }
    buf_add_u64le(v, p->done);
    buf_add_u64le(v, p->end);
    buf_add_u64le(v, p->at_us);
    buf_add_slice(fsm_key(f), key);
    fsm_put(f, FSM_T_HOOK);
}

/* Places only move forward, so a command may be repeated. Returns whether one has moved. */
static bool hook_places_move(struct fsm *f, struct slice name, struct slice places)
{
    bool has_moved = false;

    for (struct record_reader r = {places, fsm_hook_usage_since_us(f, name) == 0};
         !r.bad && r.rest.n > 0;) {
        struct hook_place was = {.segment = record_u64(&r)}, is = was;

        is.done = record_u64(&r);
        is.end = record_u64(&r);
        is.at_us = record_u64(&r);
        if (r.bad || is.segment == HOOK_PLACE_START || is.segment > INT64_MAX) {
            continue;
        }
        (void)fsm_hook_place(f, name, &was);
        has_moved = has_moved || is.done > was.done;
        is.done = is.done > was.done ? is.done : was.done;
        is.end = is.end == 0 || is.end > was.end ? is.end : was.end;
        is.at_us = is.at_us > was.at_us ? is.at_us : was.at_us;
        hook_place_put(f, name, &is);
    }
    return has_moved;
}

void fsm_hook_set_usage(struct fsm *f, struct slice name, bool wants_usage)
{
    struct hook_place p = {.segment = 0};

    if (wants_usage && fsm_hook_usage_since_us(f, name) == 0) {
        hook_place_put(f, name,
                       &(struct hook_place){HOOK_PLACE_START, 1, 1,
                                            f->s.now_ms > 0 ? (uint64_t)f->s.now_ms * 1000 : 1});
    }
    while (!wants_usage && fsm_hook_place_next(f, name, &p)) {
        p.end = 0;
        hook_place_put(f, name, &p);
    }
}

void fsm_hook_node_failed(struct fsm *f, int64_t heard_ms)
{
    const uint64_t us = (uint64_t)MAX(heard_ms - HOOK_UNSTORED_MS, 0) * 1000;

    for (struct resource r = {0}; fsm_next(f, KIND_WEBHOOK, &r);) {
        struct hook_place p = {.segment = HOOK_PLACE_FAILURES};

        if (fsm_hook_usage_since_us(f, r.name) > 0) {
            (void)fsm_hook_place(f, r.name, &p);
            p.at_us = p.done >= p.end || us < p.at_us ? us : p.at_us;
            p.end++;
            hook_place_put(f, r.name, &p);
        }
    }
}

void fsm_hook_set(struct fsm *f, struct slice name, bool wants_audit)
{
    char key[NAME_BYTES_MAX + 1];
    uint64_t told;

    if (!fsm_hook(f, name, &told)) {
        hook_put(f, name, f->s.event_next);
    }
    if (!wants_audit) {
        (void)table_remove(&f->tables[FSM_T_HOOK], hook_audit_key(key, name));
    } else if (!fsm_hook_audit(f, name, &told)) { /* Its first entry is that of this change. */
        hook_put(f, hook_audit_key(key, name), f->s.audit_next - (f->s.audit_next > 0));
    }
}

void fsm_hook_drop(struct fsm *f, struct slice name)
{
    char key[NAME_BYTES_MAX + 1];

    fsm_hook_set_usage(f, name, false);
    (void)table_remove(&f->tables[FSM_T_HOOK], name);
    (void)table_remove(&f->tables[FSM_T_HOOK], hook_trouble_key(key, name));
    (void)table_remove(&f->tables[FSM_T_HOOK], hook_audit_key(key, name));
}

void fsm_hook_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    char room[NAME_BYTES_MAX + 1];
    const struct slice key =
        c->notified.is_audit ? hook_audit_key(room, c->notified.webhook) : c->notified.webhook;
    uint64_t told;

    if (!fsm_hook(f, key, &told)) {
        fsm_result_fail(ret, Q_ENOTFOUND, "there is no webhook %.*s",
                        SLICE_FMT(c->notified.webhook));
    } else if (c->notified.upto > (c->notified.is_audit ? f->s.audit_next : f->s.event_next)) {
        fsm_result_fail(ret, Q_EINVAL, "there is no event %llu yet",
                        (unsigned long long)c->notified.upto);
    } else {
        const bool has_moved = hook_places_move(f, c->notified.webhook, c->notified.places);

        if (c->notified.upto > told) {
            hook_put(f, key, c->notified.upto);
        }
        hook_trouble_update(f, c, c->notified.upto > told || has_moved);
    }
}
