#include "node/pricing/likely.h"

void likely_set_prompt(struct likely_usage *u, uint64_t input, uint64_t read, uint64_t written)
{
    read = read < input ? read : input;
    written = written < input - read ? written : input - read;
    u->tokens[BUCKET_INPUT] = input - read - written;
    u->tokens[BUCKET_CACHE_READ] = read;
    u->tokens[BUCKET_CACHE_WRITE] = written;
}

static enum usage_tier likely_tier(const struct spec_model *m, const struct likely_usage *u)
{
    if (m->peak_hours.n == 0 || u->sent_ms == 0) {
        return u->tier;
    }
    return price_tier_between(m, u->tier, u->sent_ms, u->ended_ms);
}

i128 likely_price(const struct spec_model *m, const struct likely_usage *u)
{
    return price_of_run(m, u->tokens, likely_tier(m, u), false) + price_of_request(m, u->searches);
}

i128 likely_price_of_sum(const struct spec_model *m, const struct likely_usage *u, int64_t requests,
                         uint64_t prompt)
{
    const enum usage_tier tier = likely_tier(m, u);
    const struct spec_model sum = price_for_sum(m, tier, requests, prompt);

    return price_of_run(&sum, u->tokens, tier, false) + requests * price_of_request(m, u->searches);
}
