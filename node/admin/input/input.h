/* Checks the query, headers and body of an admin call against its row. Each name is honored,
 * refused or reported as ignored, and handlers see only what is honored, in one spelling. Does no
 * I/O. */
#ifndef NODE_ADMIN_INPUT_INPUT_H_
#define NODE_ADMIN_INPUT_INPUT_H_

#include "base/http/headers.h"
#include "base/json.h"
#include "node/admin/input/row.h"

#define INPUT_IGNORED_BYTES_MAX 1024

struct input {
    const struct api_row *row;
    struct arena *arena;
    struct slice query; /* Still percent-encoded. */
    struct slice team;  /* That parameter, decoded. */
    yyjson_doc *doc;
    yyjson_val *body; /* NULL unless it is JSON. Its numbers are raw. */
    struct input_member *members;
    bool dry_run;
    struct slice ignored; /* The value of x-quorate-ignored. */
    const char *refusal;  /* Why the call is invalid, or NULL. */
};

void input_init(struct input *in, const struct api_row *row, struct slice query,
                const struct headers *h, struct slice body, struct arena *a);
void input_deinit(struct input *in);
/* Reports a name that has no effect. Handlers call this if that depends on other input. */
void input_ignore(struct input *in, struct slice name);
/* Returns the first value of a parameter in @query, still percent-encoded, or "". */
struct slice input_param(struct slice query, struct slice name);
/* Returns a string, number or boolean of the body as text, or "" if it is absent or ignored. */
struct slice input_member(const struct input *in, struct slice name);
/* Removes the first field from the list @rest. Returns false at its end. */
bool input_next_field(struct slice *rest, struct api_field *ret);
bool input_has_mark(const struct api_field *f, char mark);
/* Returns whether @type is a range, and its bounds. */
bool input_range(struct slice type, uint64_t *ret_min, uint64_t *ret_max);
/* Returns the one of @words, such as a|b, that @text is in any case, or "". */
struct slice input_word(struct slice words, struct slice text);
/* Returns "true" or "false" for any usual spelling, and otherwise "". */
struct slice input_boolean(struct slice text);
/* Returns a string, raw number or boolean as text, and otherwise "". */
struct slice input_text(yyjson_val *v);

#endif /* NODE_ADMIN_INPUT_INPUT_H_ */
