/* A difference that the vendor's figures do not explain goes first to the amounts that no provider
 * has reported. An estimate can fall to zero, or rise to the most that its requests can cost. */
#include "client/reconcile/variance_i.h"

void variance_unsure_add(struct variance_work *w, struct variance_estimate e)
{
    if (e.pusd > 0 || e.room_pusd > 0) {
        e.next = w->estimates;
        w->estimates = arena_dup(w->arena, &e, sizeof e);
    }
}

/* Presumed charges leave the books in full, so only what counts as billed can give way. */
static i128 variance_unsure_presumed(struct variance_work *w, i128 pusd)
{
    const i128 room = i128_max(0, w->ledger->presumed_pusd - w->presumed_billed_pusd);
    const struct variance_line line = {
        .cause = VARIANCE_PRESUMED,
        .detail = "requests that a crash lost, by the invoice's total",
        .pusd = i128_max(-w->presumed_billed_pusd, i128_min(pusd, room))};

    return variance_line(w, &line)->pusd;
}

static i128 variance_unsure_estimated(struct variance_work *w, i128 pusd)
{
    struct variance_line line = {.cause = VARIANCE_UNCONFIRMED,
                                 .detail = "interrupted requests, by the invoice's total"};
    i128 most = 0;

    for (const struct variance_estimate *e = w->estimates; e != NULL; e = e->next) {
        const i128 weight = pusd < 0 ? e->pusd : e->room_pusd;

        variance_line_share(w, &line, e->team, e->provider, weight);
        most += weight;
    }
    line.pusd = i128_max(-most, i128_min(pusd, most));
    return variance_line(w, &line)->pusd;
}

i128 variance_unsure_take(struct variance_work *w, i128 pusd)
{
    pusd -= variance_unsure_presumed(w, pusd);
    return pusd - variance_unsure_estimated(w, pusd);
}
