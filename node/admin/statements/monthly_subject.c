/* The lines of a key, a user or a cost centre: its use, and its share of its teams' corrections. */
#include "node/admin/statements/monthly_subject.h"

#include "base/wording/correction_note.h"
#include "node/admin/statements/monthly_tally.h"
#include "raft/state/months/month_subject.h"

void monthly_subjects_begin(struct monthly_subjects *s, const struct fsm *f, uint32_t month)
{
    struct slice team = SLICE("/"); /* The last one. No team has this name. */
    struct month_line l;

    s->fsm = f;
    s->warning = NULL;
    s->months[0] = month;
    s->n_months = 1;
    for (struct slice at = SLICE("");
         month_line_next(f, month, s->has_team ? &s->team : NULL, &at, &l);) {
        size_t i = 0;

        if (!slice_eq(team, l.team) && month_subjects_are_merged(f, month, s->by, l.team)) {
            s->warning =
                slice_eq(s->by, SLICE("user")) ? MONTHLY_MERGED_USERS : MONTHLY_MERGED_TAGS;
        }
        team = l.team;
        while (i < s->n_months && s->months[i] != l.used_in) {
            i++;
        }
        if (l.kind != MONTH_USE && i == s->n_months && i < MONTH_KEPT + 2) {
            s->months[s->n_months++] = l.used_in;
        }
    }
}

bool monthly_subjects_next(const struct monthly_subjects *s, struct slice *value)
{
    struct slice next = SLICE("");

    for (size_t i = 0; i < s->n_months; i++) {
        struct month_subject at = {s->by, *value, s->team};
        bool found = month_subject_seek(s->fsm, s->months[i], &at);

        while (found && slice_eq(at.value, *value)) {
            found = month_subject_next(s->fsm, s->months[i], &at);
        }
        next = found && (next.n == 0 || slice_cmp(at.value, next) < 0) ? at.value : next;
    }
    *value = next;
    return next.n > 0;
}

/* --- corrections --- */

/* The use by which a correction is shared: the first of these of which the team had any. */
enum subject_basis { BASIS_OF_MODEL, BASIS_OF_PROVIDER, BASIS_OF_TEAM, BASIS_OF_N_ };

struct subject_weight {
    i128 cost, unconfirmed, estimated;
};

static void subject_weigh(const struct month_line *correction, const struct month_line *use,
                          struct subject_weight weights[BASIS_OF_N_])
{
    size_t basis = BASIS_OF_TEAM;

    if (slice_eq(use->provider, correction->provider)) {
        basis = slice_eq(use->model, correction->model) ? BASIS_OF_MODEL : BASIS_OF_PROVIDER;
    }
    for (; basis < BASIS_OF_N_; basis++) {
        weights[basis].cost += use->sums.cost_pusd;
        weights[basis].unconfirmed += use->sums.unconfirmed_pusd;
        weights[basis].estimated += use->sums.estimated_pusd;
    }
}

/* A correction of estimates goes to those who had them, if that is known of all of them. */
static bool subject_shares_by_estimate(const struct month_line *correction,
                                       const struct subject_weight *team)
{
    return correction->kind == MONTH_UNCONFIRMED && team->estimated > 0 &&
           team->estimated == team->unconfirmed &&
           !slice_ends(correction->note, SLICE(CORRECTION_NOTE_SHARED));
}

/* Returns @amount * @part / @whole, towards zero. Huge sums lose their last bits first. */
static i128 subject_part(i128 amount, i128 part, i128 whole)
{
    part = i128_max(0, i128_min(part, whole));
    while (whole > INT64_MAX) {
        whole /= 2;
        part /= 2;
    }
    return amount / whole * part + amount % whole * part / whole;
}

static void subject_share(const struct fsm *f, const struct month_subject *subject,
                          struct month_line *correction)
{
    struct month_subject_lines own = month_subject_lines(f, correction->used_in, subject);
    struct subject_weight parts[BASIS_OF_N_] = {{0}}, wholes[BASIS_OF_N_] = {{0}};
    struct month_sums *sums = &correction->sums;
    struct slice at = SLICE("");
    struct month_line use;
    size_t basis = 0;
    i128 part, whole;

    while (month_subject_line_next(&own, &use)) {
        subject_weigh(correction, &use, parts);
    }
    while (month_line_next(f, correction->used_in, &subject->team, &at, &use) &&
           use.kind == MONTH_USE) {
        subject_weigh(correction, &use, wholes);
    }
    while (basis < BASIS_OF_TEAM && wholes[basis].cost <= 0) {
        basis++;
    }
    part = parts[basis].cost;
    whole = i128_max(1, wholes[basis].cost);
    if (subject_shares_by_estimate(correction, &wholes[basis])) {
        part = parts[basis].estimated;
        whole = wholes[basis].estimated;
    }
    sums->cost_pusd = subject_part(sums->cost_pusd, part, whole);
    sums->charged_pusd = subject_part(sums->charged_pusd, part, whole);
}

/* --- lines --- */

void monthly_subjects_tally_team(const struct monthly_subjects *s, uint32_t used_in,
                                 const struct month_subject *subject, int sign, struct table *ret)
{
    struct month_subject_lines own = month_subject_lines(s->fsm, used_in, subject);
    struct month_line l;

    while (used_in == s->months[0] && month_subject_line_next(&own, &l)) {
        monthly_tally_add(ret, &l, sign);
    }
    for (struct slice at = SLICE("");
         month_line_next(s->fsm, s->months[0], &subject->team, &at, &l);) {
        if (l.kind != MONTH_USE && l.used_in == used_in) {
            subject_share(s->fsm, subject, &l);
            monthly_tally_add(ret, &l, sign);
        }
    }
}

static void subject_tally(const struct monthly_subjects *s, struct slice value, int sign,
                          struct table *ret)
{
    for (size_t i = 0; i < s->n_months; i++) {
        struct month_subject at = {s->by, value, s->team};
        bool found = month_subject_seek(s->fsm, s->months[i], &at);

        while (found && slice_eq(at.value, value) && (!s->has_team || slice_eq(at.team, s->team))) {
            monthly_subjects_tally_team(s, s->months[i], &at, sign, ret);
            found = month_subject_next(s->fsm, s->months[i], &at);
        }
    }
}

/* What has no value is all that the others have not, so that they add up to the teams exactly. */
void monthly_subjects_tally(const struct monthly_subjects *s, struct slice value, struct table *ret)
{
    struct month_line l;

    if (value.n > 0) {
        subject_tally(s, value, 1, ret);
        return;
    }
    for (struct slice at = SLICE("");
         month_line_next(s->fsm, s->months[0], s->has_team ? &s->team : NULL, &at, &l);) {
        monthly_tally_add(ret, &l, 1);
    }
    while (monthly_subjects_next(s, &value)) {
        subject_tally(s, value, -1, ret);
    }
}
