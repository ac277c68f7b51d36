/* Completes the cure (base/wording/cure.h) in a run's last refusal with the run's flags and
 * program. */
#ifndef CLIENT_RUN_RERUN_H_
#define CLIENT_RUN_RERUN_H_

#include "base/arena.h"
#include "client/args.h"
#include "client/run/bill.h"

void rerun_complete(struct bill *b, const struct args *args, struct arena *a);

#endif /* CLIENT_RUN_RERUN_H_ */
