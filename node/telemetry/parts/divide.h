/* Divides what a response has cost among the parts of its request. Pure. */
#ifndef NODE_TELEMETRY_PARTS_DIVIDE_H_
#define NODE_TELEMETRY_PARTS_DIVIDE_H_

#include "node/llm/dialect/usage.h"
#include "node/telemetry/parts/outline.h"

/* Where the provider has added to the prompt what the request does not show. */
enum divide_hidden {
    DIVIDE_HIDDEN_NONE,
    DIVIDE_HIDDEN_BEFORE, /* It keeps the earlier messages. */
    DIVIDE_HIDDEN_AFTER   /* It has run tools, or the model more than once. */
};

struct divide_bill {
    uint64_t tokens[BUCKET_N_];
    struct divide_amount {
        uint64_t pusd;               /* For all tokens, without fees. */
        uint64_t weights[BUCKET_N_]; /* Their list prices, which give each bucket's share. */
    } amounts[PART_PRICES_N_];
    enum divide_hidden hidden;
};

/* Appends the value of a row's `parts`. An empty or full outline leaves the input undivided. */
void divide_write(const struct outline *o, const struct divide_bill *bill, struct buf *out);

#endif /* NODE_TELEMETRY_PARTS_DIVIDE_H_ */
