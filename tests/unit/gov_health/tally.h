/* Adds up runs of a simulated day (region.h). */
#ifndef TESTS_UNIT_GOV_HEALTH_TALLY_H_
#define TESTS_UNIT_GOV_HEALTH_TALLY_H_

#include "tests/unit/gov_health/region.h"

/* All but the wait are percentages. */
enum measure {
    MEASURE_LOST,       /* Of the requests with a fallback. */
    MEASURE_LOST_ALONE, /* Of those without one. */
    MEASURE_LOST_QUICK, /* Of a quick model's with a fallback, before their output. */
    MEASURE_MOVED,      /* The fallback has answered them. */
    MEASURE_TWICE,      /* They had several calls. */
    MEASURE_ANY_CUT,    /* Their response was cut off. */
    MEASURE_CUT_OFF,    /* Of the long responses, at their first call, */
    MEASURE_STILL_CUT,  /* and after a repeat. */
    MEASURE_FROZEN,     /* Of a limit. */
    MEASURE_LOCKED,     /* Of the budgets. */
    MEASURE_INCIDENTS,  /* Of the runs. */
    MEASURE_WAIT_S,     /* Of a request. */
    MEASURE_N_
};

struct tally {
    double part[MEASURE_N_], whole[MEASURE_N_];
};

/* Plays @day with @n_runs seeds from @seed on. With DAY_ANY_LOAD, the runs take each load in turn,
 * and have one to three teams. */
void tally_play(struct tally *t, struct day day, unsigned n_runs, uint64_t seed);
double tally_of(const struct tally *t, enum measure m);

#endif /* TESTS_UNIT_GOV_HEALTH_TALLY_H_ */
