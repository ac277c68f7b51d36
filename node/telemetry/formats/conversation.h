/* The common form of what a model call or a trace's root was given and has returned: messages
 * (message.h), tools and parameters. Previews, evaluators and replays all read this form. A row
 * keeps the texts as they were sent, because the SDKs' read APIs return them.
 * Results lie in the row or in the arena. Does no I/O; fuzzed. */
#ifndef NODE_TELEMETRY_FORMATS_CONVERSATION_H_
#define NODE_TELEMETRY_FORMATS_CONVERSATION_H_

#include "node/telemetry/formats/message.h"
#include "node/telemetry/store/row.h"

struct conversation {
    struct message *messages;
    size_t n;
    struct slice tools;   /* The items of a list in the form of Chat Completions. */
    struct body list;     /* The messages as they were sent. */
    struct body settings; /* The object that has the call's parameters, if the input has one. */
};

/* These return false if the text is no conversation. Besides the input or output, they read the
 * attributes in `meta` in which SDKs report messages, instructions and tools. */
bool conversation_read_input(const struct row *r, struct arena *a, struct conversation *ret);
/* Of an agent's state, only the messages at its end are the response. */
bool conversation_read_output(const struct row *r, struct arena *a, struct conversation *ret);
/* Returns the last text of a user in the input, or "". It converts no other message. */
struct slice conversation_question(const struct row *r, struct arena *a);
/* The same from the index of a scanned request. It also returns "" rather than read much. */
struct slice conversation_question_quickly(struct body request, struct arena *a);
/* Returns the main value of a function's arguments or result, such as "x" of {"args":["x"]}, or
 * else @v. */
struct body conversation_unwrap(struct body v);

#endif /* NODE_TELEMETRY_FORMATS_CONVERSATION_H_ */
