/* The common form of a chat message. Every provider and SDK has a JSON shape of its own for it:
 * OpenAI's two APIs, Anthropic, Gemini, Bedrock, the GenAI conventions, OpenInference, OpenLLMetry,
 * the Vercel AI SDK and LangChain. Does no I/O; fuzzed. */
#ifndef NODE_TELEMETRY_FORMATS_MESSAGE_H_
#define NODE_TELEMETRY_FORMATS_MESSAGE_H_

#include "base/body/body.h"

enum message_role { MESSAGE_USER, MESSAGE_SYSTEM, MESSAGE_ASSISTANT, MESSAGE_TOOL };

enum message_part_type {
    MESSAGE_TEXT,
    MESSAGE_IMAGE,  /* `text` is its URL, which may be a data URL. */
    MESSAGE_CALL,   /* `text` has the arguments. */
    MESSAGE_RESULT, /* Of the call with that `id`. */
    MESSAGE_OTHER   /* Audio, a file or the like. `text` is the part's JSON, and `name` its type. */
};

struct message_part {
    enum message_part_type type;
    struct slice text, id, name;
    struct message_part *next;
};

struct message { /* Reasoning is left out, so a message can have no parts. */
    enum message_role role;
    struct message_part *first, *last;
};

/* Returns false if @v is not a message. The texts lie in @v or in @a. */
bool message_read(struct body v, struct arena *a, struct message *ret);
/* Whether message_read() would accept @v. */
bool message_is_one(struct body v);
/* Adds the parts of @content, which is a string, a part or a list of parts. */
void message_add_content(struct message *m, struct body content, struct arena *a);
const char *message_role_text(enum message_role role);

/* Returns the first member of @v that is not null, trying the space-separated @paths in order. */
struct body message_member(struct body v, const char *paths);
/* Returns the text of a string, "" for null, and the JSON of any other value. */
struct slice message_plain(struct body v, struct arena *a);

#endif /* NODE_TELEMETRY_FORMATS_MESSAGE_H_ */
