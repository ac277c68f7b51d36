/* Compares the prices of the models in use with those that the cluster has announced, and writes
 * the command that announces the difference. It reads no clock and changes nothing.
 * Thread: any, on a clone of the state. */
#ifndef NODE_PRICES_COMPARISON_H_
#define NODE_PRICES_COMPARISON_H_

#include "node/gov/view/models/view_book.h"

#define COMPARISON_EARLIER_MAX 4

struct comparison {
    struct fsm *fsm;
    const char *version, *catalogue_date; /* Of this binary. */
    /* The prices that this node had a moment ago, the newest first. They stand in for the record of
     * a model whose price changed right after its first use. */
    struct view_book earlier[COMPARISON_EARLIER_MAX];
    size_t n_earlier;
};

/* Appends the body of a CMD_PRICES to @out, or nothing if there is nothing to change. */
void comparison_run(const struct comparison *c, struct buf *out);

#endif /* NODE_PRICES_COMPARISON_H_ */
