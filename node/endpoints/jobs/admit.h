/* Checks a job that names no model itself by the models and output limits of its input. Thread:
 * worker. */
#ifndef NODE_ENDPOINTS_JOBS_ADMIT_H_
#define NODE_ENDPOINTS_JOBS_ADMIT_H_

#include "node/pipeline/request/req.h"

/* @input is the file or the requests of a batch, or the video that is remixed. Returns false after
 * req_fail(). */
bool admit_job(struct req *r, enum job_kind kind, const struct spec_object *input);

#endif /* NODE_ENDPOINTS_JOBS_ADMIT_H_ */
