/* Finds the rate cards that a change of prices makes sell a model below its cost. Thread: any. */
#ifndef NODE_PRICES_LOSSES_H_
#define NODE_PRICES_LOSSES_H_

#include "node/prices/effect.h"

struct losses {
    struct arena *arena;
    struct losses_card *cards;
    struct losses_target *targets;
    struct jsonw *w;
    size_t n, max;
};

/* Between these two, losses_add() writes up to @max entries of the member `losses` into the open
 * object. Without a loss there is no member. */
void losses_begin(struct losses *l, const struct fsm *f, size_t max, struct arena *arena,
                  struct jsonw *w);
void losses_end(struct losses *l);
void losses_add(struct losses *l, const struct in_use_model *m, struct effect_price was,
                struct effect_price is);

#endif /* NODE_PRICES_LOSSES_H_ */
