/* Prices the usage that a response reports, as its provider bills it.
 *
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_COST_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_COST_H_

#include "node/pipeline/attempt/attempt.h"

/* Another call takes the place of all that the request has paid for so far. */
static inline void cost_replace_calls(struct record *rec)
{
    rec->twice_pusd = i128_to_i64_sat(rec->cost_pusd);
    rec->twice_markup_pusd = i128_to_i64_sat(rec->markup_pusd);
}

/* Whether @u says enough to be priced. */
bool cost_is_reported(const struct attempt *a, const struct chat_usage *u);
/* Also sets @ret->is_unpriced, and @ret->is_estimate if a part of the cost is an estimate. */
void cost_of_usage(const struct attempt *a, const struct chat_usage *u, struct gov_actual *ret);
/* Returns what the provider's prompt cache has saved. */
uint64_t cost_discount_pusd(const struct attempt *a, const struct chat_usage *u, enum counted what);
/* Returns how much of @total, the amount for @u, pays for tokens rather than fees. @ret gets the
 * price of each bucket, before discounts and markups. */
uint64_t cost_of_tokens(const struct attempt *a, const struct chat_usage *u, enum counted what,
                        i128 total, uint64_t ret[BUCKET_N_]);
/* Tells the parser what the response's headers say about the service tier. */
void cost_on_head(struct attempt *a);

/* --- cost_model.c --- */

/* Returns the prices of the model that is asked for, or NULL if it has none for this API. */
const struct spec_model *cost_model_asked(const struct attempt *a);
/* Returns the prices of the model that responded, or else those of the model that was asked for.
 * NULL if neither has any. The operator's price for the requested name takes precedence, unless it
 * is a router's. */
const struct spec_model *cost_model(const struct attempt *a, const struct chat_usage *u);
/* The same for one pass that names its model. @text is a `model` member of struct chat_usage. */
const struct spec_model *cost_model_named(const struct attempt *a, const char *text);
/* Returns the name under which the prices that cost_model() has chosen for @u are found. */
struct slice cost_model_name(struct attempt *a, const struct chat_usage *u);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_COST_H_ */
