/* For code that looks for words anywhere in a text that may be JSON, such as an error response. */
#ifndef BASE_BODY_PLAIN_H_
#define BASE_BODY_PLAIN_H_

#include "base/slice.h"

/* Copies as much of @text as fits to @space, and decodes the escapes of characters that need none
 * in ASCII. JSON stays valid, and keeps its meaning. */
struct slice body_plain_ascii(struct slice text, char *space, size_t cap);

#endif /* BASE_BODY_PLAIN_H_ */
