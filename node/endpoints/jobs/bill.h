/* What a job cost, from what its provider says about it. Whatever cannot be read counts at the
 * job's bound. Pure; fuzzed. */
#ifndef NODE_ENDPOINTS_JOBS_BILL_H_
#define NODE_ENDPOINTS_JOBS_BILL_H_

#include "base/json.h"
#include "raft/state/spec.h"

#define BILL_LINE_BYTES_MAX (128u << 20) /* The embeddings of 2,048 texts are one line. */

struct bill {
    const struct spec_object *of;
    const struct spec_model *price; /* NULL: not priced. */
    struct spec_bill sum;
    i128 list_pusd;  /* Of tokens, before the tier's multiplier: rounded once, as the bound was. */
    int64_t times;   /* That multiplier. */
    struct buf line; /* Of an output file, until its end has come. */
    bool unreadable;
};
enum bill_next {
    BILL_RUNNING,
    BILL_DONE,
    BILL_OUTPUT /* Done, but the output file tells it better: bill_feed() a new bill. */
};

void bill_init(struct bill *b, const struct spec_object *of, const struct spec_model *price);
void bill_deinit(struct bill *b);
bool bill_is_over(yyjson_val *job); /* By its `status`. */
/* @job: the provider's batch, response or video object. */
enum bill_next bill_read(struct bill *b, yyjson_val *job);
void bill_feed(struct bill *b, struct slice bytes);
struct spec_bill bill_end(struct bill *b);

#endif /* NODE_ENDPOINTS_JOBS_BILL_H_ */
