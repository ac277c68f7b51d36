/* Lets a worker serve its other connections between the steps of a large request. No single step
 * takes long, but their sum does. Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_BODY_PAUSE_H_
#define NODE_PIPELINE_REQUEST_BODY_PAUSE_H_

#include "node/pipeline/request/req.h"

/* Returns STEP_NEXT for a small request. After STEP_WAIT, @resume is called in the loop's next
 * turn, and the request's skeletons are kept until then. */
enum step_result body_pause_start(struct req *r, void (*resume)(struct req *r));
/* The same for a request of any size. */
enum step_result body_pause_always(struct req *r, void (*resume)(struct req *r));
/* The driver calls this when it cancels a step. */
void body_pause_cancel(struct req *r);

extern const struct req_step body_pause_step;

#endif /* NODE_PIPELINE_REQUEST_BODY_PAUSE_H_ */
