/* Numbers the versions of a prompt, for the admin API and for SDKs alike. Thread: raft. */
#ifndef NODE_RESOURCES_PROMPT_VERSIONS_H_
#define NODE_RESOURCES_PROMPT_VERSIONS_H_

#include "base/arena.h"
#include "base/json.h"
#include "raft/state/fsm.h"

/* A prompt without labels serves its newest version. So one that loses its last label gets this in
 * its place, which the SDKs do not see. */
#define PROMPT_WITHDRAWN "quorate-withdrawn"

/* Adds the version number and the older versions to the spec in @op. @old is the stored resource,
 * or NULL. With @is_forced, even an unchanged text is a new version, while there is room. */
int prompt_versions_update(struct arena *a, struct cmd_resource_op *op, const struct resource *old,
                           bool is_forced, struct errmsg *err);
/* Sets *@ret to the stored @spec without the version @no and its labels or, if @no is 0, without
 * @label. Another version must remain; the highest becomes the newest. */
int prompt_versions_remove(struct arena *a, struct slice spec, uint64_t no, struct slice label,
                           struct slice *ret);
/* Returns the version number that the text of @now gets. @old is the spec of @stored, and both
 * may be NULL. */
uint64_t prompt_versions_next(yyjson_val *now, yyjson_val *old, const struct resource *stored,
                              bool is_forced);

#endif /* NODE_RESOURCES_PROMPT_VERSIONS_H_ */
