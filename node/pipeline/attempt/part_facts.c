#include "node/pipeline/attempt/part_facts.h"

#include "node/pipeline/attempt/cost.h"

static enum divide_hidden part_facts_hidden(const struct attempt *a, const struct chat_usage *u)
{
    const struct chat_facts *f = a->call->facts;

    if (f->state || f->thread || f->prompts) {
        return DIVIDE_HIDDEN_BEFORE;
    }
    if (u->n_parts > 1 || f->hosted_tools || f->mcp_tools ||
        u->tools.searches + u->tools.file_searches + u->tools.containers > 0) {
        return DIVIDE_HIDDEN_AFTER;
    }
    return DIVIDE_HIDDEN_NONE;
}

static void part_facts_price(const struct attempt *a, const struct chat_usage *u,
                             const struct bound *cost, enum counted what, struct divide_amount *ret)
{
    ret->pusd = cost_of_tokens(a, u, what, bound_counted(cost, what), ret->weights);
}

void part_facts_note(struct attempt *a, const struct chat_usage *u, const struct bound *cost)
{
    struct req *r = a->req;
    struct divide_bill *bill;

    if (r->worker->misses == NULL || !call_is_chat(a->call) || u->total_only || u->n_parts == 0 ||
        a->estimate.supplied != NULL || view_feature_level(r->view) < PARTS_LEVEL) {
        return;
    }
    if (r->log.watch == NULL) {
        miss_watch_start(r, true);
    }
    if (r->log.watch == NULL) {
        return;
    }
    bill = miss_watch_divide(r);
    bill->hidden = part_facts_hidden(a, u);
    memcpy(bill->tokens, u->parts[0].tokens, sizeof bill->tokens);
    for (size_t i = 1; i < u->n_parts; i++) {
        for (size_t b = 0; b < BUCKET_N_; b++) {
            bill->tokens[b] += u->parts[i].tokens[b];
        }
    }
    part_facts_price(a, u, cost, COUNTED_COST, &bill->amounts[PART_COST]);
    bill->amounts[PART_CHARGED] = bill->amounts[PART_COST];
    if (a->tariff != NULL) {
        part_facts_price(a, u, cost, COUNTED_CHARGED, &bill->amounts[PART_CHARGED]);
    }
}
