/* What budgets have not counted of the calls that an outage has lost (outage.h), on its way from
 * the workers to the incident. It is information, and a report that is lost is not repeated. */
#ifndef NODE_GOV_HEALTH_UNCOUNTED_H_
#define NODE_GOV_HEALTH_UNCOUNTED_H_

#include <pthread.h>

#include "base/strmap.h"
#include "raft/state/breaker.h"

struct health_record;
struct uncounted {
    pthread_mutex_t lock;
    struct strmap items; /* By target and budget. */
};

void uncounted_init(struct uncounted *u);
void uncounted_deinit(struct uncounted *u);
/* Thread: any. */
void uncounted_add(struct uncounted *u, const struct health_record *target,
                   struct incident_uncounted more, uint64_t now_us);
/* Moves what belongs to an open incident into @report. For the rest it adds a symptom, which opens
 * one. Thread: raft. */
void uncounted_report(struct uncounted *u, const struct fsm *f, uint64_t now_us,
                      struct health_report *report);

#endif /* NODE_GOV_HEALTH_UNCOUNTED_H_ */
