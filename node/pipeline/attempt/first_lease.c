#include "node/pipeline/attempt/first_lease.h"

#include "node/gov/view/view_rates.h"
#include "node/pipeline/call/call.h"
#include "node/pricing/tariff.h"

/* Translation and the provider's own framing add a little to a prompt. */
#define FIRST_LEASE_SLACK_PERCENT 10

/* Returns the target that routing would usually try first, or NULL. */
static const struct candidate *first_lease_target(struct req *r)
{
    const struct call *call = call_of(r);
    struct rng rng = r->worker->rng;
    struct route_plan plan = call->plan;
    const struct route_request q = {.view = r->view,
                                    .model = slice_str(call->facts->model),
                                    .dialect = r->dialect,
                                    .key = r->caller.key,
                                    .facts = &r->caller.attribution,
                                    .chat = call->facts,
                                    .is_preview = true,
                                    .region = r->worker->region,
                                    .gov = r->worker->gov,
                                    .wall_ms = loop_cluster_ms(r->worker->loop),
                                    .now_us = loop_now_us(r->worker->loop),
                                    .rng = &rng};

    if (plan.n == 0 && route_plan(&q, r->arena, &plan) != 0) {
        return NULL;
    }
    return plan.n > 0 ? &plan.candidates[0] : NULL;
}

/* @listed may be NULL. */
static int64_t first_lease_output(const struct req *r, const struct spec_model *listed)
{
    const int64_t limits[] = {call_of(r)->facts->max_output, req_output_max(r),
                              listed != NULL ? listed->max_output_tokens : 0};
    int64_t least = 0;

    for (size_t i = 0; i < ARRAY_LEN(limits); i++) {
        if (limits[i] > 0 && (least == 0 || limits[i] < least)) {
            least = limits[i];
        }
    }
    return call_generates_text(call_of(r)) ? least : 0;
}

static i128 first_lease_estimate(struct req *r)
{
    const struct price_terms terms = {.times = SPEC_TIMES_ONE};
    const struct spec_ratecard *card = r->caller.attribution.card;
    const struct candidate *c = first_lease_target(r);
    const struct tariff tariff = {.terms = tariff_of_card(card)};
    const struct spec_model *price;
    const struct spec_rate *own = NULL;
    int64_t output;
    i128 amount;

    if (c == NULL) {
        return 0;
    }
    price = view_model_find(r->view, c->provider->name, c->model, loop_cluster_ms(r->worker->loop));
    output = first_lease_output(r, price);
    if (card != NULL) {
        own = view_card_rate(card, c->provider->name, c->model, &c->named, c->route != NULL);
    }
    price = own != NULL ? &own->prices : price;
    if (price == NULL) {
        return 0;
    }
    amount = price->request_pusd +
             price_max(price, &terms, chat_prompt_bound(call_of(r)->facts), output);
    amount = own != NULL ? amount : tariff_charge(&tariff, amount);
    return amount + amount * FIRST_LEASE_SLACK_PERCENT / 100;
}

static enum step_result first_lease_run(struct req *r)
{
    return req_each_sized(r, first_lease_estimate);
}

static void first_lease_cancel(struct req *r)
{
    req_each_step.cancel(r);
}

const struct req_step first_lease_step = {"each", .run = first_lease_run,
                                          .cancel = first_lease_cancel};
