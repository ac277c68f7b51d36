/* Guardrails of requests and their answers (req_guard.c), and answers of our own (req_say.c). */
#ifndef NODE_PIPELINE_REQUEST_REQ_GUARD_H_
#define NODE_PIPELINE_REQUEST_REQ_GUARD_H_

#include "base/buf.h"
#include "base/chunkq.h"
#include "node/pipeline/request/steps.h"

enum step_next req_guard(struct req *r);
void req_guard_leave(struct req *r);
void req_guard_end(struct req *r);
/* Those that ask others, after all that need not. */
enum step_next req_guard_outside(struct req *r);
void req_guard_outside_leave(struct req *r);
/* Which of them an answer has passed. */
void req_guard_key(const struct req *r, struct buf *b);

/* Placeholders in what goes to the client become what they stand for. */
bool req_undoes(const struct req *r);
void req_undo(struct req *r, struct chunkq *out, bool end);

void attempt_guard_begin(struct attempt *a);
void attempt_guard_end(struct attempt *a);
/* Q_EPERM: says why the answer may not pass; gives what an observer does. */
int attempt_guard_stop(struct attempt *a, int rv);
/* Some of a stream, in the client's dialect; 0 or what chat_answer_feed() gives. */
int attempt_guard_some(struct attempt *a, struct chunkq *out, bool end);
int attempt_guard_whole(struct attempt *a, struct chunkq *doc);

/* Clients of Portkey know a refusal by its status, 446, and by `hook_results`. False: it is none,
 * or its client is another one's. */
bool req_hooks(struct req *r, struct buf *out);

/* @text as an ordinary answer in the client's dialect, a stream if it wants one. */
enum step_next req_say(struct req *r, struct slice text);

#endif /* NODE_PIPELINE_REQUEST_REQ_GUARD_H_ */
