/* How much of a request's budgets is used, for clients that show it. Thread: worker. */
#ifndef NODE_GOV_LEASE_GAUGE_H_
#define NODE_GOV_LEASE_GAUGE_H_

#include "node/gov/lease/reserve.h"

struct gov_gauge {
    int percent;          /* From 0 to 100, rounded down. */
    int64_t resets_at_ms; /* 0 if never. */
};
/* Reads the hard budget of @p that is used the most, as far as this node knows. Returns false if it
 * knows of none. */
bool gov_gauge_read(struct gov_worker *w, const struct view_path *p, struct gov_gauge *ret);

#endif /* NODE_GOV_LEASE_GAUGE_H_ */
