/* LiteLLM's defaults and upper bounds for what its management API creates. Each group is a JSON
 * object in an annotation of the default team, which an import writes and the adapter applies. */
#ifndef INTEROP_LITELLM_DEFAULTS_H_
#define INTEROP_LITELLM_DEFAULTS_H_

#include "base/json.h"

enum litellm_defaults {
    LITELLM_KEY_DEFAULTS,
    LITELLM_KEY_BOUNDS,
    LITELLM_USER_DEFAULTS,
    LITELLM_INTERNAL_USER_DEFAULTS,
    LITELLM_TEAM_DEFAULTS,
    LITELLM_DEFAULTS_N_
};

struct litellm_defaults_group {
    const char *annotation;
    const char *fields;     /* The members that it can have. */
    const char *keeps_null; /* A request's null for one of these does not ask for the default. */
    const char *unused;     /* Members that LiteLLM's management API does not apply either. */
};
extern const struct litellm_defaults_group litellm_defaults_groups[LITELLM_DEFAULTS_N_];

/* Whether @v is a value for @field. @text is its text, with any variable resolved. */
bool litellm_default_is_valid(struct slice field, yyjson_val *v, struct slice text);
/* Parses a duration such as 30s, 2w or 1mo. "" and "-1" mean forever, which is UINT64_MAX. */
bool litellm_duration_ms(struct slice text, uint64_t *ret);

#endif /* INTEROP_LITELLM_DEFAULTS_H_ */
