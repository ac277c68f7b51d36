/* The setting `reporting` as it was at the end of each month. A customer's statement is final from
 * then on, so a later change must not reach its issuer or its dates. */
#ifndef RAFT_STATE_MONTHS_MONTH_SETTING_H_
#define RAFT_STATE_MONTHS_MONTH_SETTING_H_

#include "raft/state/fsm.h"

struct month_setting {
    struct slice zone, issuer;
};

struct month_setting month_setting_now(const struct fsm *f, struct arena *a);
/* For a month that has not ended, this is the present setting. */
struct month_setting month_setting_at_end(const struct fsm *f, uint32_t month, struct arena *a);

/* The setting is being changed from @old, whose revision is 0 if there was none. */
void month_setting_keep(struct fsm *f, const struct resource *old);
/* The present month has gone back. Changes in later months now count as its own. */
void month_setting_rewind(struct fsm *f);

#endif /* RAFT_STATE_MONTHS_MONTH_SETTING_H_ */
