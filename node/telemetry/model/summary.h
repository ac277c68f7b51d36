/* Sums the records of a trace, so that each call counts once. Does no I/O. */
#ifndef NODE_TELEMETRY_MODEL_SUMMARY_H_
#define NODE_TELEMETRY_MODEL_SUMMARY_H_

#include "node/telemetry/model/operand.h"

/* Sets `repeated` and `is_orphan` of a trace's @records. */
void summary_link(struct entity *const *records, size_t n, struct arena *a);
/* Describes the trace of @records, the earliest first, after summary_link(). @own is the row that
 * an SDK sent about the trace itself; it may be NULL if there are records. */
void summary_make(const struct row *own, struct entity *const *records, size_t n, struct arena *a,
                  struct item *ret);
/* Returns the fields of the records from which the fields @tags of their trace follow. */
row_tags summary_tags(row_tags tags);

#endif /* NODE_TELEMETRY_MODEL_SUMMARY_H_ */
