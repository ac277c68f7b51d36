/* Calendars: lists of window boundaries that the leader has computed (calendar.h). An account whose
 * calendar is not known yet waits: nothing is granted, and its first window keeps its number. */
#include "base/check.h"
#include "base/err.h"
#include "raft/command/calendar.h"
#include "raft/state/time/fsm_time.h"

int ledger_calendar_bind(void *head, struct slice key, struct slice value)
{
    struct record_reader k = {key, false}, v = {value, false};
    struct ledger_calendar *c = head;
    struct spec_window w;

    c->id = record_from_key_u32(&k);
    c->refs = record_u32(&v);
    c->name = record_text(&v);
    c->first = record_u32(&v);
    c->n = record_u32(&v);
    if (c->n > CALENDAR_BOUNDS_MAX || calendar_of_name(c->name, &w) != 0) {
        return Q_EPROTO;
    }
    c->bytes = record_bytes(&v, (size_t)c->n * 8);
    return record_end(&k) != 0 ? Q_EPROTO : record_end(&v);
}

int64_t ledger_calendar_bound(const struct ledger_calendar *c, uint32_t i)
{
    struct record_reader r = {slice_of(c->bytes.p + (size_t)i * 8, 8), false};

    ASSERT(i < c->n);
    return record_i64(&r);
}

const struct ledger_calendar *ledger_calendar_next(const struct fsm *f, uint32_t after)
{
    char key[4];

    for (size_t i = 0; i < sizeof key; i++) {
        key[i] = (char)(after >> (24 - 8 * i));
    }
    return table_head(table_next(&f->tables[FSM_T_CALENDAR], slice_of(key, sizeof key), false));
}

const struct ledger_calendar *ledger_calendar(const struct fsm *f, uint32_t id)
{
    const struct ledger_calendar *c = ledger_calendar_next(f, id - 1);

    ASSERT(c != NULL && c->id == id);
    return c;
}

bool ledger_calendar_find(const struct ledger_calendar *c, int64_t t_ms, uint32_t *ret_no,
                          int64_t *ret_end_ms)
{
    uint32_t low = 0, high = c->n;

    while (low < high) { /* The first boundary above @t_ms. */
        uint32_t mid = (low + high) / 2;
        if (ledger_calendar_bound(c, mid) <= t_ms) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    if (low == 0 || low == c->n) {
        return false;
    }
    *ret_no = c->first + low - 1;
    *ret_end_ms = ledger_calendar_bound(c, low);
    return true;
}

bool fsm_calendar_next(const struct fsm *f, uint32_t after, struct calendar_view *ret)
{
    const struct ledger_calendar *c = ledger_calendar_next(f, after);
    int64_t end_ms;

    if (c == NULL) {
        return false;
    }
    *ret = (struct calendar_view){.id = c->id, .name = c->name};
    if (ledger_calendar_find(c, f->s.now_ms, &ret->present, &end_ms)) {
        ret->ahead = c->first + c->n - 1 - ret->present;
    } else {
        ret->present = c->n == 0 ? 1 : c->first + c->n - 1;
    }
    return true;
}

static void calendar_put(struct fsm *f, const struct ledger_calendar *c)
{
    struct buf *v;

    record_key_u32(fsm_key(f), c->id);
    v = fsm_value(f);
    buf_add_u32le(v, c->refs);
    record_add_text(v, c->name);
    buf_add_u32le(v, c->first);
    buf_add_u32le(v, c->n);
    buf_add_slice(v, c->bytes);
    fsm_put(f, FSM_T_CALENDAR);
}

uint32_t ledger_calendar_take(struct fsm *f, const struct spec_window *w)
{
    char name[CALENDAR_NAME_BYTES];
    struct ledger_calendar c = {.id = 0};
    const struct ledger_calendar *at;

    if (window_is_plain(w)) {
        return 0;
    }
    c.name = calendar_name(w, name);
    for (at = ledger_calendar_next(f, 0); at != NULL; at = ledger_calendar_next(f, at->id)) {
        if (slice_eq(at->name, c.name)) {
            c = *at;
            break;
        }
    }
    if (at == NULL) {
        c.id = ++f->s.calendar_next;
        c.bytes = SLICE("");
    }
    c.refs++;
    calendar_put(f, &c);
    return c.id;
}

void ledger_calendar_leave(struct fsm *f, uint32_t id)
{
    struct ledger_calendar c;

    if (id == 0) {
        return;
    }
    c = *ledger_calendar(f, id);
    ASSERT(c.refs > 0);
    c.refs--;
    if (c.refs > 0) {
        calendar_put(f, &c);
    } else {
        record_key_u32(fsm_key(f), id);
        (void)table_remove(&f->tables[FSM_T_CALENDAR], buf_slice(&f->key));
    }
}

/* The present window may be given another end, and later ones other bounds (a new tz database), but
 * no number is ever gone back to. */
void ledger_calendar_apply(struct fsm *f, const struct cmd *c, struct fsm_result *ret)
{
    const struct ledger_calendar *found = ledger_calendar_next(f, c->calendar.id - 1);
    struct ledger_calendar fresh, was;
    uint32_t no, old_no;
    int64_t end_ms;
    struct buf bytes;

    if (c->calendar.id == 0 || found == NULL || found->id != c->calendar.id) {
        fsm_result_fail(ret, Q_ENOTFOUND, "calendar %u is not used", c->calendar.id);
        return;
    }
    was = *found;
    buf_init(&bytes, CALENDAR_BOUNDS_MAX * 8);
    for (size_t i = 0; i < c->calendar.n; i++) {
        buf_add_u64le(&bytes, (uint64_t)c->calendar.bounds[i]);
        if (i > 0 && c->calendar.bounds[i] <= c->calendar.bounds[i - 1]) {
            ret->status = Q_EINVAL;
        }
    }
    fresh = (struct ledger_calendar){.id = was.id,
                                     .refs = was.refs,
                                     .name = was.name,
                                     .first = c->calendar.first,
                                     .n = (uint32_t)c->calendar.n,
                                     .bytes = buf_slice(&bytes)};
    if (ret->status != 0 || !ledger_calendar_find(&fresh, f->s.now_ms, &no, &end_ms)) {
        fsm_result_fail(ret, Q_EINVAL, "a calendar that does not say the present window");
    } else if (ledger_calendar_find(&was, f->s.now_ms, &old_no, &end_ms)
                   ? no != old_no
                   : no + 1 < was.first + was.n) {
        fsm_result_fail(ret, Q_ECONFLICT, "a calendar that numbers the present window %u", no);
    } else {
        calendar_put(f, &fresh);
    }
    buf_deinit(&bytes);
}

/* A list that begins after the new time is cut to its last boundary. The leader then proposes a new
 * one, whose numbers go on from there. */
void ledger_calendar_rewind(struct fsm *f)
{
    const struct ledger_calendar *found;

    for (uint32_t id = 0; (found = ledger_calendar_next(f, id)) != NULL;) {
        struct ledger_calendar c = *found;
        id = c.id;
        if (c.n > 1 && ledger_calendar_bound(&c, 0) > f->s.now_ms) {
            c.bytes = slice_of(c.bytes.p + c.bytes.n - 8, 8);
            c.first += c.n - 1;
            c.n = 1;
            calendar_put(f, &c);
        }
    }
}
