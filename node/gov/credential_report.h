/* Reports the providers' credentials that this node avoids, for incidents. Thread: raft. */
#ifndef NODE_GOV_CREDENTIAL_REPORT_H_
#define NODE_GOV_CREDENTIAL_REPORT_H_

#include "base/net/loop.h"
#include "node/gov/view/view.h"
#include "raft/state/breaker.h"

/* Appends them to the symptoms of @report, and names all its credentials alike, in @a. */
void credential_report(const struct view *v, struct loop *l, struct arena *a,
                       struct health_report *report);

#endif /* NODE_GOV_CREDENTIAL_REPORT_H_ */
