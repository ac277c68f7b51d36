/* Decides what is unknown about the effect of a change. A risk that both sides have alike says
 * nothing about it. */
#include "node/replay/attempt.h"

static unsigned compare_served(const struct replay_call *c, struct replay_outcome o[2])
{
    const struct replay_outcome *was = &o[0];
    struct replay_outcome *is = &o[1];
    const bool is_moved =
        !slice_eq(was->provider, is->provider) || !slice_eq(was->model, is->model);
    const bool may_be_cut =
        FACT(&c->recorded, was_cut) || (int64_t)c->usage.output >= was->output_limit;
    unsigned unknown = is->unknown;

    if (!is_moved) {
        const unsigned of_price =
            is->is_repriced ? replay_why_unknown(c, REPLAY_UNKNOWN(price)) : 0;

        unknown &= ~was->unknown | of_price;
    }
    if (is->risk.room < was->risk.room || (is->risk.demands & ~was->risk.demands) != 0 ||
        (is_moved && is->risk.room < REPLAY_ROOM_AMPLE)) {
        unknown |= replay_why_unknown(c, REPLAY_UNKNOWN(reservation));
    }
    if (was->risk.may_need_leniency && (!is->risk.is_lenient || !slice_eq(was->model, is->model))) {
        unknown |= replay_why_unknown(c, REPLAY_UNKNOWN(features));
    }
    if (was->risk.drops_search && !is->risk.drops_search) {
        unknown |= REPLAY_UNKNOWN(price);
    }
    if (may_be_cut && !c->is_estimated && is->output_limit > was->output_limit &&
        !is->is_shortened && (FACT(&c->recorded, was_cut) || !was->is_shortened)) {
        unknown |= REPLAY_UNKNOWN(longer_output);
    }
    if (is_moved) {
        is->less_pusd = i128_min(is->pusd, is->less_pusd + was->more_pusd);
        is->more_pusd += was->less_pusd;
    } else {
        is->less_pusd = i128_max(0, is->less_pusd - was->less_pusd);
        is->more_pusd = i128_max(0, is->more_pusd - was->more_pusd);
    }
    return unknown;
}

void replay_compare(const struct replay_call *c, struct replay_outcome o[2])
{
    if (o[0].cause == CAUSE_SERVED && o[1].cause == CAUSE_SERVED) {
        o[1].unknown = compare_served(c, o);
    } else if (o[0].cause == CAUSE_SERVED) {
        o[1].unknown &= REPLAY_UNKNOWN(routing) | REPLAY_UNKNOWN(attribution);
    } else { /* A refusal would be no new one. */
        o[1].unknown &= o[1].cause == CAUSE_SERVED ? REPLAY_UNKNOWN(price) : 0;
    }
}
