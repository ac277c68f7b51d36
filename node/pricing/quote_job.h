/* The bounds of batches and videos, and the cost of summed usage. A batch's bound covers the sum of
 * quote_cost() over its requests. The functions are pure. */
#ifndef NODE_PRICING_QUOTE_JOB_H_
#define NODE_PRICING_QUOTE_JOB_H_

#include "node/pricing/quote.h"

/* The most that a batch may use. */
struct quote_batch {
    int64_t requests;
    int64_t input, output; /* The tokens of all requests. */
    int64_t longest;       /* The longest prompt. */
    bool media, may_be_us;
    bool searches; /* The model searches the web on every request. */
};
struct bound quote_batch(const struct quote_batch *f, const struct quote_prices *p);

/* Sets @ret to the bound of a video, which is also its cost if @p has no held price. Returns false
 * if it has no list price. */
bool quote_video(const struct quote_prices *p, int64_t seconds, int64_t pixels, struct bound *ret);

/* Returns the cost of @requests whose usage adds up to @sum. Unless price_is_additive(), it is an
 * estimate, for requests that are all alike. */
struct quote_cost quote_cost_of_sum(const struct quote_prices *p, const struct chat_usage *sum,
                                    int64_t requests, bool searches);

/* Estimates the dollars of @used, whose model has lost its price, by its part of the tokens of
 * @bound. */
void quote_prorate(const struct spec_bill *bound, struct spec_bill *used);

#endif /* NODE_PRICING_QUOTE_JOB_H_ */
