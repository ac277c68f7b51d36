/* Translates a large request for one target. The result shares its long texts with the client's
 * body. If much is left to parse, the work moves to another thread.
 * Thread: worker. */
#ifndef NODE_PIPELINE_CALL_TRANSLATION_JOB_H_
#define NODE_PIPELINE_CALL_TRANSLATION_JOB_H_

#include "base/body/bulk.h"
#include "node/llm/translate/translate.h"
#include "node/pipeline/request/req.h"

#define TRANSLATION_BYTES_MAX (256u << 20)

struct translation_job;
/* The job takes @scan and feeds it the translated body. It copies the rest. */
struct translation_job *translation_job_new(struct req *r, struct body body,
                                            const struct translate_target *to,
                                            struct chat_scan *scan);
/* Returns true if the job is complete. Otherwise @done follows. */
bool translation_job_run(struct translation_job *j, struct req *r, void (*done)(void *arg),
                         void *arg);
/* Returns why a complete job has refused the request, or NULL. */
const struct translate_error *translation_job_error(const struct translation_job *j);
/* Otherwise this appends the new body to @out, and hands over its scan and the translator. The
 * translator lives in the job's memory. */
struct translate *translation_job_take(struct translation_job *j, struct chunkq *out,
                                       struct chat_scan **ret_scan);
/* Frees the bodies of a job whose result has been taken. The translator stays usable. */
void translation_job_forget_bodies(struct translation_job *j);
/* Returns the memory that a complete job holds besides the bodies. */
size_t translation_job_bytes(const struct translation_job *j);
/* @done is not called after this. */
void translation_job_release(struct translation_job *j);

#endif /* NODE_PIPELINE_CALL_TRANSLATION_JOB_H_ */
