/* The HTTP/1.1 head that nearly every peer sends, read by lines instead of byte by byte.
 *
 * A usual head has arrived in one piece. It is a GET or POST of a path, or a final response with a
 * body. Its lines are printable ASCII, and each header is "name: value" with no other padding.
 * Nothing is refused here: any other input is left to llhttp, from its first byte. fuzz_h1 checks
 * that both read every usual head alike. Pure. */
#ifndef BASE_HTTP_H1_USUAL_H_
#define BASE_HTTP_H1_USUAL_H_

#include "base/http/h1.h"

/* Returns the length of the usual head at the start of @input, or 0 if there is none. It sets the
 * method, status, version and headers of @ret, whose headers must be empty and have an arena. */
size_t h1_usual_parse(struct slice input, bool is_request, const struct h1_limits *limits,
                      struct h1_head *ret, struct slice *ret_target);

#endif /* BASE_HTTP_H1_USUAL_H_ */
