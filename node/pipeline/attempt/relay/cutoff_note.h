/* Tells a client that the gateway's own output limit has cut off its response: in a header or
 * trailer, and in the body where the API has room. Thread: worker, unless marked. */
#ifndef NODE_PIPELINE_ATTEMPT_RELAY_CUTOFF_NOTE_H_
#define NODE_PIPELINE_ATTEMPT_RELAY_CUTOFF_NOTE_H_

#include "node/pipeline/attempt/attempt.h"

/* Whether the response has ended at such a limit. It needs a->req, unless the limit is a budget's.
 * Thread: any. */
bool cutoff_note_is_due(const struct attempt *a);
/* Returns a sentence that says so, and names the budget. Thread: any. */
const char *cutoff_note_text(const struct attempt *a, struct arena *arena);

/* A response may be cut off. A stream's last events can pass before that is certain. */
void cutoff_note_expect(struct req *r);
/* The response of @a is cut off. The client hears of it if the record gets MARK_CUT_OFF. */
void cutoff_note_prepare(const struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_RELAY_CUTOFF_NOTE_H_ */
