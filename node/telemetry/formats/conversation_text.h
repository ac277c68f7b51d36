/* Writes a conversation as text, for judges, rules and the variables of prompts. Does no I/O;
 * fuzzed. */
#ifndef NODE_TELEMETRY_FORMATS_CONVERSATION_TEXT_H_
#define NODE_TELEMETRY_FORMATS_CONVERSATION_TEXT_H_

#include "node/telemetry/formats/conversation.h"

/* Returns "role: text" lines, or the text of a single message, in at most @limit bytes. What does
 * not fit is taken from the middle; the first message and the user's last one always stay. The
 * limit must be at least 4 KiB. */
struct slice conversation_text(const struct conversation *c, size_t limit, struct arena *a);
/* Returns the texts of a response without roles, and its tool calls as JSON. */
struct slice conversation_text_of_response(const struct conversation *c, struct arena *a);
/* Returns @text within @limit, with a mark in place of its middle. */
struct slice conversation_text_cut(struct slice text, size_t limit, struct arena *a);
/* Returns JSON without needless escapes, and anything else unchanged. */
struct slice conversation_text_unescape(struct slice text, struct arena *a);

#endif /* NODE_TELEMETRY_FORMATS_CONVERSATION_TEXT_H_ */
