/* Compares two prices of a model. It compares what would be charged, so a price that one side
 * states and the other derives, as cache reads from the input price, is no difference.
 * Thread: any. */
#ifndef NODE_PRICES_PRICE_DIFF_H_
#define NODE_PRICES_PRICE_DIFF_H_

#include "base/jsonw.h"
#include "base/spec/spec.h"

#define PRICE_TIER_STANDARD SPEC_TIER_N_

/* What usage reports count of the things that have a price. */
enum price_kind {
    PRICE_COUNTED,    /* Each is counted, or it is a multiplier that always applies. */
    PRICE_LONG_WRITE, /* Among the cache writes. */
    PRICE_TOOL_FEE,   /* Only their cost is counted. */
    PRICE_UNCOUNTED   /* Audio, images, reasoning, long prompts and the like. */
};
struct price_item {
    const char *name; /* As in a `model` resource, after any "flex." or "above_200000_tokens.". */
    enum price_kind kind;
    int decimals;
    int64_t was, is;
    bool is_split; /* It had no price apart, so the cost so far does not show whether it is used. */
};
/* Calls @each for every price that @was or @is states, also for equal ones. NULL is no price. */
void price_diff_each(const struct spec_model *was, const struct spec_model *is,
                     void (*each)(void *arg, const struct price_item *item), void *arg);
/* Whether any price rises or falls by more than @percent, or only one side has a price. */
bool price_diff_exceeds(const struct spec_model *was, const struct spec_model *is, int64_t percent);
/* Writes the members `old` and `new`: the input and output prices, and others that differ, up
 * to @max in all. */
#define PRICE_DIFF_BRIEF 24  /* An event has many models. */
#define PRICE_DIFF_FULL  150 /* It still fits into an audit entry. */
void price_diff_write(const struct spec_model *was, const struct spec_model *is, size_t max,
                      struct jsonw *w);

#endif /* NODE_PRICES_PRICE_DIFF_H_ */
