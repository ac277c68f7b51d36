/* Providers that fail or ask for a pause now and then, and requests that go by what their node
 * knows of them. A probe's token is used by one request, of the node that the state names. */
#ifndef TESTS_SIM_PROBES_H_
#define TESTS_SIM_PROBES_H_

#include "node/gov/health/health.h"
#include "tests/sim/sim.h"

struct probes_use {               /* Of one request. */
    struct health_record *record; /* NULL: it went elsewhere. */
    enum health_way way;
    uint64_t token;
    unsigned provider;
};

void probes_init(void);
/* A request leaves worker @worker of @n, or one that another provider takes. */
void probes_sent(struct probes_use *u, const struct sim_node *n, unsigned worker);
void probes_answered(const struct probes_use *u, const struct sim_node *n, unsigned worker);

#endif /* TESTS_SIM_PROBES_H_ */
