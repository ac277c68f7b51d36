/* The one reader of conversations beside the translators: where a request has its messages, who
 * wrote each, and what its parts are. dialog.def has the words of each API. No word has two
 * meanings, so a part can be read without knowing its API. Pure, and safe on any bytes. */
#ifndef NODE_LLM_DIALECT_DIALOG_H_
#define NODE_LLM_DIALECT_DIALOG_H_

#include "base/json.h"
#include "node/llm/dialect/dialect.h"

/* The names of an API's members. Each ends with a 0, and is empty if the API lacks it. */
extern const struct dialog_api {
    struct slice messages, content, system, system_alias, result_id;
} dialog_apis[DIALECT_N_];

/* Returns the first member of @v that is not null, trying the space-separated @paths in order. */
struct body dialog_member(struct body v, const char *paths);
/* Each can be absent. The messages and the system prompt can be a string. */
static inline struct body dialog_messages(enum dialect d, struct body request)
{
    return body_member(request, dialog_apis[d].messages);
}
struct body dialog_system(enum dialect d, struct body request);
/* Whether some API has a request's messages, or a message's parts, in the member @key. */
bool dialog_is_list(struct slice key);
static inline bool dialog_is_content(struct slice key)
{
    return slice_eq(key, SLICE("content")) || slice_eq(key, SLICE("parts"));
}

/* They are bits, like a guardrail's `roles`. */
enum dialog_role {
    DIALOG_NO_ROLE,
    DIALOG_SYSTEM,
    DIALOG_USER,
    DIALOG_ASSISTANT = 4,
    DIALOG_TOOL = 8
};

/* For a message with this `role`, or else this `type`. Unknown words give DIALOG_NO_ROLE. */
enum dialog_role dialog_role_named(struct slice role, struct slice type);
enum dialog_role dialog_role_in(struct body role);
/* Without a role, an unknown item of the Responses API is the model's, and a message the user's. */
enum dialog_role dialog_role_of(enum dialect d, struct body message);
const char *dialog_role_name(enum dialog_role role);

/* If a part has members of several kinds, the last of these counts. */
enum dialog_kind {
    DIALOG_OTHER,
    DIALOG_IMAGE,
    DIALOG_MEDIA, /* Audio, video or a file. Gemini's can be an image too. */
    DIALOG_TEXT,
    DIALOG_RESULT,
    DIALOG_CALL,
    DIALOG_REASONING,
    DIALOG_MARK /* A cache mark that is a block of its own. */
};

struct dialog_part {
    enum dialog_kind kind;
    bool is_builtin;   /* A call or result of a tool that the vendor defines. It may lack a name. */
    struct body value; /* All of it. */
    struct body fields; /* The object that has its id. */
};

/* The kind of a part with this `type`, or without a type and with a member of this name. */
enum dialog_kind dialog_kind_of_type(struct slice type);
enum dialog_kind dialog_kind_of_key(struct slice key);
struct dialog_part dialog_part_of(struct body block);
/* Whether the first member of @content's first part shows a tool result. It reads no further. */
bool dialog_opens_with_result(struct body content);
/* Whether providers take @block, which lies in a user's message, for a tool's result. */
bool dialog_is_trusted_result(yyjson_val *block);
/* Returns the first text of a message or its content, apart from Claude Code's billing line. */
struct body dialog_first_text(struct body v);

/* The id that pairs a call with its result, and the tool's name. Few results have a name. */
struct body dialog_id(const struct dialog_part *p);
struct body dialog_name(const struct dialog_part *p);
/* The string of a text, the arguments of a call, or what a tool has returned. */
struct body dialog_content(const struct dialog_part *p);
/* Returns the content of a result, and finds its id in the same pass. */
struct body dialog_result(const struct dialog_part *p, struct body *ret_id);

typedef void (*dialog_cb)(void *arg, const struct dialog_part *p);
/* Visits the parts of a message, or of a list of blocks such as a result's content. A string, a
 * tool's message and an item of the Responses API are one part each. */
void dialog_each_part(struct body message, dialog_cb cb, void *arg);
/* The same for an object that is known to be a message, or a stream's delta of one. */
void dialog_each_field(struct body message, dialog_cb cb, void *arg);

/* Visits a parsed response, event or message, and all values in it that hold output rather than
 * arguments or an echo of the request. If @enter returns false, it skips what that value holds. */
void dialog_walk(yyjson_val *v, bool (*enter)(void *arg, yyjson_val *v), void *arg);
/* Appends the texts of @content, which is a string or a list of parts. Returns their size. */
size_t dialog_add_text(yyjson_val *content, struct buf *out);

/* Writes a message that has one text. */
void dialog_write_message(struct jsonw *w, enum dialect d, const char *role, struct slice text);
/* These write the forms of Chat Completions, in which the gateway makes its own calls. */
void dialog_write_image(struct jsonw *w, struct slice url);
void dialog_write_call(struct jsonw *w, struct slice id, struct slice name, struct slice arguments);
/* Adds the definitions in @tools, which has the form of any API or SDK, to an open list.
 * With @is_complete, @tools must be JSON, and no named tool, schema or description is left out. */
void dialog_write_tools(struct jsonw *w, struct body tools, bool is_complete);

#endif /* NODE_LLM_DIALECT_DIALOG_H_ */
