/* Plays every day (region.h) and pairs of days, and fails the test if one misses its bars. */
#ifndef TESTS_UNIT_GOV_HEALTH_BARS_H_
#define TESTS_UNIT_GOV_HEALTH_BARS_H_

/* The first plays a fifth of the pairs. The second plays all, with seeds not used for tuning. */
enum bars_size { BARS_QUICK, BARS_LONG };

/* The fallback is another host of the same model. */
void bars_check(enum bars_size size);
/* It is another model, which gets a request only on evidence. */
void bars_check_other_model(enum bars_size size);
/* It is a quicker one, and the days have hard questions, long responses, bursts and crowds. */
void bars_check_healthy(enum bars_size size);

#endif /* TESTS_UNIT_GOV_HEALTH_BARS_H_ */
