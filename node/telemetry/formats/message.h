/* The common form of a chat message. Every provider and SDK has a JSON shape of its own for it:
 * OpenAI's two APIs, Anthropic, Gemini, Bedrock, the GenAI conventions, OpenInference, OpenLLMetry,
 * the Vercel AI SDK and LangChain. Does no I/O; fuzzed. */
#ifndef NODE_TELEMETRY_FORMATS_MESSAGE_H_
#define NODE_TELEMETRY_FORMATS_MESSAGE_H_

#include "node/llm/dialect/dialog.h"

/* `text` is a text, an image's URL or data URL, a call's arguments, or a result. All else is
 * DIALOG_OTHER, with its JSON as `text` and its type as `name`. */
struct message_part {
    enum dialog_kind type;
    struct slice text, id, name;
    struct message_part *next;
};

struct message { /* Reasoning is left out, so a message can have no parts. */
    enum dialog_role role;
    struct message_part *first, *last;
};

/* Returns false if @v is not a message. The texts lie in @v or in @a. */
bool message_read(struct body v, struct arena *a, struct message *ret);
/* Whether message_read() would accept @v. */
bool message_is_one(struct body v);
/* Adds the parts of @content, which is a string, a part or a list of parts. */
void message_add_content(struct message *m, struct body content, struct arena *a);

/* Returns the text of a string, "" for null, and the JSON of any other value. */
struct slice message_plain(struct body v, struct arena *a);

#endif /* NODE_TELEMETRY_FORMATS_MESSAGE_H_ */
