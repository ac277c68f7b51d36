/* A team's use in a month, by key, by user and by the value of each tag. These are its subjects.
 *
 * Their lines are in the same months as the team's, and divide those. Corrections are booked only
 * for the team: a reader shares them out by these lines, which the invoice has frozen. */
#ifndef RAFT_STATE_MONTHS_MONTH_SUBJECT_H_
#define RAFT_STATE_MONTHS_MONTH_SUBJECT_H_

#include "raft/state/months/month.h"

/* Of one team and month. Clients can invent them, but not those that a key pins. */
#define MONTH_SUBJECT_TAGS_MAX   32  /* Names. Further ones have no lines. */
#define MONTH_SUBJECT_VALUES_MAX 500 /* Of one tag. Further ones are "other". */
#define MONTH_SUBJECT_LINES_MAX  64  /* Of one subject. Further models are "other". */

struct month_subject {
    struct slice by;    /* "key", "user" or "tag.NAME" */
    struct slice value; /* At most USAGE_TEXT_BYTES_MAX, as the others. */
    struct slice team;
};

void month_subject_book(struct fsm *f, const struct usage_dims *d, const struct month_line *use);
/* Whether some of the use of @team may be missing from its subjects of @by, because of a limit. */
bool month_subjects_are_merged(const struct fsm *f, uint32_t month, struct slice by,
                               struct slice team);

/* Moves @at to the next subject with its `by` that has use in @month, in the order of values and
 * teams. Users stay within their team. Begin with an empty value. */
bool month_subject_next(const struct fsm *f, uint32_t month, struct month_subject *at);
/* The same, but @at itself is the first. */
bool month_subject_seek(const struct fsm *f, uint32_t month, struct month_subject *at);

struct month_subject_lines {
    uint32_t month;
    struct slice team, rest;
};
struct month_subject_lines month_subject_lines(const struct fsm *f, uint32_t month,
                                               const struct month_subject *s);
bool month_subject_line_next(struct month_subject_lines *at, struct month_line *ret);

#endif /* RAFT_STATE_MONTHS_MONTH_SUBJECT_H_ */
