/* Joins two streams into one for the client, if the first has shown nothing but reasoning.
 *
 * It sees the events in the client's dialect, so it does not matter where they come from. It only
 * reads the first stream. After seam_restart() it closes that stream's reasoning, and edits the
 * second one so that it continues the first: one opening, one id, and consecutive numbers.
 * Reasoning that was cut short is marked as unsigned, so no later request takes it to a vendor that
 * would check it (../strip.c).
 * Thread: any, one at a time. Fuzzed. */
#ifndef NODE_LLM_TRANSLATE_SEAM_SEAM_H_
#define NODE_LLM_TRANSLATE_SEAM_SEAM_H_

#include "node/llm/dialect/dialect.h"

/* What the client has seen. It only advances. */
enum seam_stage {
    SEAM_REASONING, /* Nothing else. */
    SEAM_ANSWER,    /* Text, the start of a tool call, or the end of the response. */
    SEAM_UNSAFE     /* A complete tool call, or more than was followed. */
};

struct seam;

/* Returns false only if the first @events of a stream have no reasoning. It does not parse. */
bool seam_may_reason(enum dialect d, const struct chunkq *events);
/* @request_id must last as long. Unless it @follows_calls, any answer makes it SEAM_UNSAFE, and the
 * rest of the stream costs nothing. */
struct seam *seam_new(enum dialect d, struct slice request_id, bool follows_calls);
void seam_free(struct seam *s); /* Accepts NULL. */

/* Takes the next bytes for the client. They are edited only after seam_restart(). */
void seam_pass(struct seam *s, struct chunkq *q);
enum seam_stage seam_stage(const struct seam *s);
/* Whether it is at SEAM_REASONING and between two events, and has not been restarted. */
bool seam_can_restart(const struct seam *s);
/* Whether the client has the id of a response that the provider may store. */
bool seam_is_stored_by_provider(const struct seam *s);
/* What passes from now on is another stream from its start. With @notes_id its own id is noted,
 * because it is stored under that. The client never sees it: OpenAI's SDK for Python would fail. */
void seam_restart(struct seam *s, bool notes_id);
bool seam_is_restarted(const struct seam *s);
/* Returns true, and both ids as JSON, once such a stream has begun. */
bool seam_has_two_ids(const struct seam *s, struct slice *ret_first, struct slice *ret_second);
/* Discards the unfinished event of a restarted stream, so that an error event can follow. */
void seam_drop_unfinished(struct seam *s);

#endif /* NODE_LLM_TRANSLATE_SEAM_SEAM_H_ */
