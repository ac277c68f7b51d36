/* The list price of usage that is not settled here: what routing expects, what a span reports, or
 * last week's at other prices. It equals quote_cost() of the same usage. The functions are pure. */
#ifndef NODE_PRICING_LIKELY_H_
#define NODE_PRICING_LIKELY_H_

#include "node/pricing/price.h"

struct likely_usage {
    uint64_t tokens[BUCKET_N_];
    enum usage_tier tier;
    int64_t sent_ms, ended_ms; /* They select off-peak prices. If they are 0, @tier decides. */
    bool searches;             /* The model searches the web on every request. */
};

/* Sets the prompt of @u. @input includes the tokens @read from a cache and @written to it. */
void likely_set_prompt(struct likely_usage *u, uint64_t input, uint64_t read, uint64_t written);
/* Returns the price of one request. */
i128 likely_price(const struct spec_model *m, const struct likely_usage *u);
/* Returns the price of @requests whose tokens add up to @u, in the context-length tier of a prompt
 * of @prompt tokens. */
i128 likely_price_of_sum(const struct spec_model *m, const struct likely_usage *u, int64_t requests,
                         uint64_t prompt);

#endif /* NODE_PRICING_LIKELY_H_ */
