/* What tokens cost. Pico-dollars, integers. price_of() never exceeds price_max() of the same or
 * larger counts when the answer is served under the same terms or cheaper ones: a bound is a bound
 * also by rounding and over tiers. What a request costs whatever its size is not in here. Pure. */
#ifndef NODE_PIPELINE_REQUEST_PRICE_H_
#define NODE_PIPELINE_REQUEST_PRICE_H_

#include "base/money.h"
#include "node/llm/dialect/usage.h"
#include "raft/state/spec.h"

/* By what the prices of tokens are multiplied in that tier and region, in SPEC_TIMES_ONE. */
int64_t price_times(const struct spec_model *m, enum usage_tier tier, bool in_us);
/* One pass of a model. */
i128 price_of(const struct spec_model *m, const uint64_t tokens[BUCKET_N_], int64_t times);

/* A part of what @u tells, which is of the model @m. @lasting: caches were asked to last an hour or
 * more; that counts where the usage does not say it. */
i128 price_of_part(const struct spec_model *m, const struct chat_usage *u,
                   const struct usage_part *part, bool lasting);

/* The dearest way in which an answer may be served. */
struct price_terms {
    int64_t times; /* At least SPEC_TIMES_ONE. */
    bool media;    /* Sound and pictures may be among the tokens. */
    bool brief;    /* No cache that lasts an hour or more is asked for. */
};
/* The dearest that up to @input tokens of prompt and @output tokens can be: any split between
 * buckets, any length's price that the prompt can reach. */
i128 price_max(const struct spec_model *m, const struct price_terms *t, int64_t input,
               int64_t output);
/* The same of many requests together, of whose prompts none is over @longest. */
i128 price_max_many(const struct spec_model *m, const struct price_terms *t, int64_t longest,
                    int64_t input, int64_t output);
/* All that a video costs; -1: not known. @m may be NULL. */
i128 price_of_video(const struct spec_model *m, int64_t seconds, int64_t pixels);
/* The most output tokens with which price_max() stays within @amount; -1: not even the prompt fits.
 * INT64_MAX when output is free. */
int64_t price_affordable(const struct spec_model *m, const struct price_terms *t, int64_t input,
                         i128 amount);

#endif /* NODE_PIPELINE_REQUEST_PRICE_H_ */
