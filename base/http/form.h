/* multipart/form-data (RFC 7578), read strictly: whatever two readers could take for different
 * things is refused, for what is judged here is read by somebody else again. Pure; fuzzed. */
#ifndef BASE_HTTP_FORM_H_
#define BASE_HTTP_FORM_H_

#include <stdbool.h>

#include "base/err.h"
#include "base/slice.h"

struct form_part {
    struct slice name, value; /* Of the body. */
    bool is_file;
};

/* The boundary that a content type names; "": it is no form. */
struct slice form_boundary(struct slice content_type);
/* Cuts the next part of @rest, which begins with the whole body. Q_ENOTFOUND after the last one;
 * Q_EPROTO when it is none. */
[[nodiscard]] int form_parse(struct slice *rest, struct slice boundary, struct form_part *ret);

#endif /* BASE_HTTP_FORM_H_ */
