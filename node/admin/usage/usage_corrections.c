#include "node/admin/usage/usage_corrections.h"

#include "node/admin/statements/monthly_tally.h"
#include "raft/state/usage.h"
#include "raft/usage/usage_booked.h"

#define CORRECTIONS_MONTHS_KEPT  (USAGE_DAYS_KEPT / 28 + 1)
#define CORRECTIONS_SUBJECT_WORK 64

void usage_corrections_begin(struct usage_corrections *c, const struct fsm *f, int64_t now_ms)
{
    const uint32_t now = month_of_ms(now_ms);

    for (uint32_t month = now - CORRECTIONS_MONTHS_KEPT; month <= now + 1; month++) {
        if (month >= month_of_ms(0) && period_has_month(c->period, month, now_ms)) {
            c->first = c->first > 0 ? c->first : month;
            c->last = month;
            c->has_closed_month = c->has_closed_month || month_close_get(f, month, NULL);
        }
    }
    c->month = c->first;
    c->is_sharing = c->has_any = false;
    c->at = SLICE("");
    c->fsm = c->first > 0 ? fsm_clone(f) : NULL;
}

void usage_corrections_end(struct usage_corrections *c)
{
    if (c->fsm != NULL) {
        fsm_free(c->fsm);
        c->fsm = NULL;
    }
}

static void corrections_add_to(struct usage_corrections *c, const struct month_line *l,
                               uint32_t month, int sign, struct slice value)
{
    char space[USAGE_DAY_BYTES_MAX];
    struct usage_row r;

    if (month >= c->first && month <= c->last) {
        r = usage_booked_row(c->fsm, l, month, sign, c->period->zone, space);
        c->has_any = true;
        c->add(c, &r, value);
    }
}

static void corrections_add(struct usage_corrections *c, const struct month_line *l, int sign,
                            struct slice value)
{
    const bool is_late = l->kind == MONTH_USE && l->used_in != l->month;

    if (is_late) {
        corrections_add_to(c, l, l->used_in, -sign, value);
    }
    if (is_late || l->kind != MONTH_USE) {
        corrections_add_to(c, l, l->month, sign, value);
    }
}

/* The subject's share is taken from what has no value, so the team's total stays exact. */
static void corrections_share(struct usage_corrections *c, uint32_t used_in)
{
    struct month_line l;
    struct table lines;

    monthly_tally_init(&lines);
    monthly_subjects_tally_team(&c->subjects, used_in, &c->subject, 1, &lines);
    for (struct slice at = SLICE(""); monthly_tally_next(&lines, &at, &l);) {
        corrections_add(c, &l, 1, c->subject.value);
        corrections_add(c, &l, -1, SLICE(""));
    }
    table_deinit(&lines);
}

static void corrections_rewind(struct usage_corrections *c)
{
    c->subject = (struct month_subject){c->by, SLICE(""), SLICE("")};
    c->at = SLICE("");
}

/* Returns false after the month's last subject. Users are listed team by team. */
static bool corrections_step_subject(struct usage_corrections *c)
{
    const uint32_t used_in = c->subjects.months[c->n_shared];
    struct month_team team;

    if (month_subject_next(c->fsm, used_in, &c->subject)) {
        corrections_share(c, used_in);
    } else if (!slice_eq(c->by, SLICE("user")) ||
               !month_team_next(c->fsm, c->month, &c->at, &team)) {
        corrections_rewind(c);
        c->n_shared++;
    } else if (team.name.n > 0) { /* The team without a name came first. */
        c->subject = (struct month_subject){c->by, SLICE(""), team.name};
    }
    return c->n_shared < c->subjects.n_months;
}

/* Later months are read too, because they have the late charges. */
size_t usage_corrections_step(struct usage_corrections *c)
{
    struct month_line l;

    if (c->fsm == NULL) {
        return 0;
    }
    if (!c->is_sharing && month_line_next(c->fsm, c->month, NULL, &c->at, &l)) {
        corrections_add(c, &l, 1, SLICE(""));
        return 1;
    }
    if (!c->is_sharing && c->has_any && c->by.n > 0) {
        monthly_subjects_begin(&c->subjects, c->fsm, c->month);
        corrections_rewind(c);
        c->is_sharing = true;
        c->n_shared = 0;
    }
    if (c->is_sharing && corrections_step_subject(c)) {
        return CORRECTIONS_SUBJECT_WORK;
    }
    c->is_sharing = c->has_any = false;
    c->at = SLICE("");
    c->month++;
    if (!month_seek(c->fsm, &c->month)) {
        usage_corrections_end(c);
    }
    return 1;
}
