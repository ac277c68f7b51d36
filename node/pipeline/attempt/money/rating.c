#include "node/pipeline/attempt/money/rating.h"

#include "node/policy/routing/route_terms.h"

void rating_begin(struct attempt *a)
{
    const struct spec_ratecard *card = a->req->caller.attribution.card;

    if (route_has_tariff(&a->candidate, card)) {
        a->tariff = route_tariff(&a->candidate, card, a->price, &a->arena);
    }
}

void rating_record_saving(const struct attempt *a, i128 list)
{
    struct req_log *log = &a->req->log;

    log->saved_pusd = rating_has_own(a) ? 0 : rating_amount(a, list, COUNTED_CHARGED);
    log->saved_markup_pusd = log->saved_pusd - rating_amount(a, list, COUNTED_COST);
}
