/* The compatibility level says which rows of corrections.def a cluster has turned on. Ask with
 * view_is_corrected() on a worker, and with fsm_is_corrected() on the raft loop. */
#ifndef BASE_SPEC_COMPATIBILITY_H_
#define BASE_SPEC_COMPATIBILITY_H_

#include "base/spec/spec.h"

enum compatibility_correction {
#define X(id, level, change) CORRECTION_##id,
#include "base/spec/corrections.def"
#undef X
    CORRECTION_N_
};

/* Returns whether this resource is the one that holds the level. */
bool compatibility_is_setting(enum kind kind, struct slice name);
/* Returns the feature level that all nodes need before the setting can be @level. */
uint32_t compatibility_feature_level(int64_t level);
bool compatibility_has(int64_t level, enum compatibility_correction c);
/* Returns a sentence that says what @c changes. */
const char *compatibility_change(enum compatibility_correction c);

#endif /* BASE_SPEC_COMPATIBILITY_H_ */
