/* The keys, the users or the values of one tag that have a statement in a month. */
#ifndef NODE_ADMIN_STATEMENTS_MONTHLY_SUBJECT_H_
#define NODE_ADMIN_STATEMENTS_MONTHLY_SUBJECT_H_

#include "raft/state/months/month_subject.h"
#include "raft/table/table.h"

#define MONTHLY_MERGED_USERS                                                                      \
    "Some of the team's use is merged under the user `other`. A usage report by user can divide " \
    "it."
#define MONTHLY_MERGED_TAGS \
    "Some tags are merged as `other`, so use may be missing here unless its key pins the tag."

struct monthly_subjects {
    /* The caller sets these. */
    struct slice by;   /* As in struct month_subject. */
    bool has_team;     /* Only the use of @team counts. Users need one. */
    struct slice team; /* Otherwise "". */

    const struct fsm *fsm;
    uint32_t months[MONTH_KEPT + 2]; /* The statement's, and those that its corrections are for. */
    size_t n_months;
    const char *warning; /* NULL unless merging may have taken use from them. */
};

void monthly_subjects_begin(struct monthly_subjects *s, const struct fsm *f, uint32_t month);
/* Moves *@value to the next one of any team. Begin with "". */
bool monthly_subjects_next(const struct monthly_subjects *s, struct slice *value);
/* Adds the lines of @value to a tally (monthly_tally.h). "" stands for what has no value. */
void monthly_subjects_tally(const struct monthly_subjects *s, struct slice value,
                            struct table *ret);
/* Adds only the lines of one team's @subject that follow from its use in the month @used_in. */
void monthly_subjects_tally_team(const struct monthly_subjects *s, uint32_t used_in,
                                 const struct month_subject *subject, int sign, struct table *ret);

#endif /* NODE_ADMIN_STATEMENTS_MONTHLY_SUBJECT_H_ */
