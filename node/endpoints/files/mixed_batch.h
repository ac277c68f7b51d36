/* A batch is admitted under one model's name, but its requests may name others. Thread: worker. */
#ifndef NODE_ENDPOINTS_FILES_MIXED_BATCH_H_
#define NODE_ENDPOINTS_FILES_MIXED_BATCH_H_

struct call;
struct spec_object;

/* Shows the batch of @input in the coverage of the rules on those other models. */
void mixed_batch_note(struct call *call, const struct spec_object *input);

#endif /* NODE_ENDPOINTS_FILES_MIXED_BATCH_H_ */
