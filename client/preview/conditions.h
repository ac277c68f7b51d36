/* The conditions of --fail-on. One that the report cannot decide is inconclusive, and fails too. */
#ifndef CLIENT_PREVIEW_CONDITIONS_H_
#define CLIENT_PREVIEW_CONDITIONS_H_

#include "base/json.h"
#include "base/money.h"
#include "client/args.h"

struct conditions {
    bool on_refusals, on_cost, on_unknown;
    i128 increase_ppm; /* By how much the cost may rise. */
};

/* Returns the exit code. */
int conditions_init(struct conditions *c, const struct args *args);
/* Writes an array with the name, result and message of each condition. */
void conditions_write(const struct conditions *c, yyjson_val *report, struct jsonw *w);

#endif /* CLIENT_PREVIEW_CONDITIONS_H_ */
