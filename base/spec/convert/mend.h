/* Values that people write in several ways become the one that is read: `"600"`, `yes`, `Month`,
 * `500 USD`, `europe/berlin`. What is read as it stands stays as it is written, and so does what
 * has no meaning, or two: field_read() says what is wrong with it.
 *
 * Only for what people send, before it gets into the log: there an old version must read it too.
 * Not pure: asks for the zones of this machine. */
#ifndef BASE_SPEC_MEND_H_
#define BASE_SPEC_MEND_H_

#include "base/spec/spec.h"
#include "base/spec/vendor/vendor.h"

/* Appends @json, an object of @t, as JSON. What cannot be parsed is copied. */
void mend_json(const struct field_table *t, struct slice json, struct buf *out);

/* The same of a resource; what one field stands for is put in its place (`vendor`). */
void mend_resource(enum kind kind, struct slice json, struct buf *out);

/* Whether @text is a date without a time, and @zone is known. *@ret_ms is when it begins there. */
bool mend_day_start(struct slice text, struct slice zone, int64_t *ret_ms);

/* Returns the vendor whose host @url names, or NULL. */
const struct vendor *mend_vendor_at(struct slice url);
/* Returns the dialect that @v, which may be NULL, speaks at @url. */
struct slice mend_dialect_at(const struct vendor *v, struct slice url);

#endif /* BASE_SPEC_MEND_H_ */
