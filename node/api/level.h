/* Keys during an upgrade: an older member would refuse one with a field that it does not know. */
#ifndef NODE_API_LEVEL_H_
#define NODE_API_LEVEL_H_

#include "raft/state/fsm.h"

/* Q_EINVAL names the field. Goes by what the members have announced: the cluster's own level rises
 * seconds after a first start, when scripts are already making keys. */
int level_check_key(const struct fsm *f, struct slice id, struct slice spec, struct errmsg *err);

#endif /* NODE_API_LEVEL_H_ */
