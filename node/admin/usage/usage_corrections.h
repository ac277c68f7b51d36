/* What statements have beyond usage: the corrections of invoices, and late charges, which move from
 * the month of their use to a later one. They belong to a month and to none of its days, so a
 * report has those of its whole months. Reads a clone of the state, on any one thread. */
#ifndef NODE_ADMIN_USAGE_USAGE_CORRECTIONS_H_
#define NODE_ADMIN_USAGE_USAGE_CORRECTIONS_H_

#include "node/admin/statements/monthly_subject.h"
#include "node/admin/usage/period.h"

struct usage_corrections {
    /* The caller sets these. */
    const struct period *period;
    struct slice by; /* As in struct month_subject, or "" to leave the amounts with their teams. */
    /* Gets each amount, and its value of `by`. The row has no key, user or tags. */
    void (*add)(struct usage_corrections *c, struct usage_row *r, struct slice value);

    struct fsm *fsm;      /* NULL if there is nothing to read. */
    uint32_t first, last; /* The whole months of the period. */
    uint32_t month;       /* The one whose statements are being read. */
    struct slice at;      /* The key of its last line, and then of the last team. */
    bool has_closed_month, has_any, is_sharing;
    struct monthly_subjects subjects;
    struct month_subject subject;
    size_t n_shared; /* Of subjects.months. */
};

/* Thread: raft. */
void usage_corrections_begin(struct usage_corrections *c, const struct fsm *f, int64_t now_ms);
/* Reads one line or subject. Returns roughly how many rows that work equals, or 0 at the end. */
size_t usage_corrections_step(struct usage_corrections *c);
void usage_corrections_end(struct usage_corrections *c);

#endif /* NODE_ADMIN_USAGE_USAGE_CORRECTIONS_H_ */
