/* Applies the provider's discount and the caller's rate card to an attempt. Most attempts have
 * neither; a->tariff is then NULL, and rating_saving() must not be called.
 *
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_RATING_H_
#define NODE_PIPELINE_ATTEMPT_RATING_H_

#include "node/pipeline/attempt/attempt.h"
#include "node/pricing/tariff.h"

/* Sets a->tariff, after a->price. */
void rating_begin(struct attempt *a);
/* Whether own prices bound all that the hard budgets count, so that no list price is needed. */
bool rating_is_enough(const struct attempt *a);
/* Returns what the caller would have paid for @list, or 0 if own prices leave that open. */
i128 rating_saving(const struct attempt *a, i128 list);

static inline bool rating_has_own(const struct attempt *a)
{
    return a->tariff != NULL && a->tariff->own != NULL;
}

/* What a prompt cache saves is told in the caller's prices: computed with rating_model() in place
 * of @listed, and then passed through rating_charge(). */
static inline const struct spec_model *rating_model(const struct attempt *a,
                                                    const struct spec_model *listed)
{
    return rating_has_own(a) ? a->tariff->own : listed;
}

static inline i128 rating_charge(const struct attempt *a, i128 pusd)
{
    return a->tariff != NULL && a->tariff->own == NULL ? tariff_charge(a->tariff, pusd) : pusd;
}

#endif /* NODE_PIPELINE_ATTEMPT_RATING_H_ */
