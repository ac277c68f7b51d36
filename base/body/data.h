/* Where the users' own JSON lies in a request or response of any dialect: the arguments and results
 * of tools, schemas, and metadata. Its member names are the user's choice, so code that looks for
 * a protocol's fields at any depth must pass over it. */
#ifndef BASE_BODY_DATA_H_
#define BASE_BODY_DATA_H_

#include "base/json.h"
#include "base/slice.h"

enum body_data {
    BODY_DATA_NONE,
    BODY_DATA_OBJECT, /* Only an object is data. A list of that name has messages. */
    BODY_DATA_ANY
};

/* Says which values of a member named @key are data. @is_top is for the members of the outermost
 * object. */
enum body_data body_data_of(struct slice key, bool is_top);
/* Returns the name number @i of those that can hold data, or "" after the last one. */
struct slice body_data_name(size_t i);

/* Whether the value that starts with the byte @first is a container of data. */
static inline bool body_data_opens(enum body_data data, char first)
{
    return (first == '{' && data != BODY_DATA_NONE) || (first == '[' && data == BODY_DATA_ANY);
}

/* The same for a member of a tree. */
bool body_data_is_member(yyjson_val *key, yyjson_val *value, bool is_top);

#endif /* BASE_BODY_DATA_H_ */
