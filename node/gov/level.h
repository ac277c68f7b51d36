/* The feature level of a cluster that has just been upgraded rises a moment after its last member
 * has started, when scripts are already at work. Thread: raft. */
#ifndef NODE_GOV_LEVEL_H_
#define NODE_GOV_LEVEL_H_

#include "base/net/waitlist.h"
#include "node/gov/gov.h"

/* An older member would refuse a key with a field that it does not know: Q_EINVAL names the field.
 * Goes by what the members have announced. */
int level_check_key(const struct fsm *f, struct slice id, struct slice spec, struct errmsg *err);

/* One of them would be refused at the level of now. */
bool level_is_lacking(const struct fsm *f, const struct cmd_resource_op *ops, size_t n);

struct level_wait { /* Zeroed at first. */
    struct waitlist_entry entry;
    struct gov *gov;
    void (*then)(struct level_wait *w);
};
/* True: the level is rising; @then is called when that is over, or after some seconds. False:
 * waiting is of no use, or @w has waited already. */
bool level_wait(struct level_wait *w, struct gov *g, void (*then)(struct level_wait *w));

#endif /* NODE_GOV_LEVEL_H_ */
