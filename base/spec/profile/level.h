/* The feature level from which the members of a cluster know a setting of a profile. */
#ifndef BASE_SPEC_PROFILE_LEVEL_H_
#define BASE_SPEC_PROFILE_LEVEL_H_

#include "base/levels.h"
#include "base/slice.h"

static inline int profile_level_of(struct slice name)
{
    struct slice level_8 =
        SLICE("reasoning_on reasoning_off effort_field budget_field efforts_without_limit "
              "reads_reasoning reasoning_details message_phases tool_types "
              "tolerates_late_system_messages");

    while (level_8.n > 0) {
        if (slice_eq(scan_word(&level_8), name)) {
            return 8;
        }
    }
    return PRICES_PROFILES_LEVEL;
}

#endif /* BASE_SPEC_PROFILE_LEVEL_H_ */
