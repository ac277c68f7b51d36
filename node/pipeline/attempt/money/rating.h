/* Applies the provider's discount and the caller's rate card to an attempt. Most attempts have
 * neither; a->tariff is then NULL.
 *
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_RATING_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_RATING_H_

#include "node/pipeline/attempt/attempt.h"
#include "node/pricing/tariff.h"

/* Sets a->tariff, after a->price. */
void rating_begin(struct attempt *a);
/* Records that the response cache has saved @list. Own prices leave the caller's saving open. */
void rating_record_saving(const struct attempt *a, i128 list);

static inline bool rating_has_own(const struct attempt *a)
{
    return a->tariff != NULL && a->tariff->own != NULL;
}

/* What a prompt cache saves is computed with rating_model() in place of @listed, and then passed
 * through rating_amount(). */
static inline const struct spec_model *rating_model(const struct attempt *a,
                                                    const struct spec_model *listed,
                                                    enum counted what)
{
    return what == COUNTED_CHARGED && rating_has_own(a) ? a->tariff->own : listed;
}

static inline uint64_t rating_amount(const struct attempt *a, i128 pusd, enum counted what)
{
    if (a->tariff != NULL && what == COUNTED_COST) {
        pusd = tariff_cost(a->tariff, pusd);
    } else if (a->tariff != NULL && a->tariff->own == NULL) {
        pusd = tariff_charge(a->tariff, pusd);
    }
    return (uint64_t)i128_to_i64_sat(pusd);
}

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_RATING_H_ */
