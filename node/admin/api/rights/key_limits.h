/* The fields of a key that restrict it, and whether one key is at least as restricted as another.
 * The functions are pure. */
#ifndef NODE_ADMIN_API_RIGHTS_KEY_LIMITS_H_
#define NODE_ADMIN_API_RIGHTS_KEY_LIMITS_H_

#include "base/spec/spec.h"

/* In the order of their names, in which specs are stored. */
enum key_limit {
    KEY_LIMIT_ALLOWED_IPS,
    KEY_LIMIT_DELEGATE_DEPTH,
    KEY_LIMIT_DISABLED,
    KEY_LIMIT_EXPIRES,
    KEY_LIMIT_MAX_OUTPUT_TOKENS,
    KEY_LIMIT_MODELS,
    KEY_LIMIT_PIN,
    KEY_LIMIT_REQUIRE,
    KEY_LIMIT_REQUIRE_TARGETS,
    KEY_LIMIT_TOOLS,
    KEY_LIMIT_USER,
    KEY_LIMIT_N_
};

struct key_limits {
    struct slice of[KEY_LIMIT_N_]; /* Each field's value as JSON; "" if it is absent. */
    bool has_end_users;            /* As in the spec that was read. It is never written. */
    bool is_team_made; /* The team created the key, and any limits are only inherited. */
};

const char *key_limits_name(enum key_limit field);
/* Reads those members of the JSON object @text that are limits. */
struct key_limits key_limits_read(struct slice text, struct arena *a);
struct slice key_limits_text(const struct key_limits *l, struct arena *a);
/* Returns the value of @field for a message, shortened if it is long. */
const char *key_limits_show(const struct key_limits *l, enum key_limit field, struct arena *a);
/* Returns a key that has only these limits, with `user` as its owner. If they are not valid
 * together, it is disabled. */
struct spec_key key_limits_parse(const struct key_limits *l, struct arena *a);
/* Whether the @field of @key allows nothing that the same field of @bound forbids. */
bool key_limits_within(const struct spec_key *key, const struct spec_key *bound,
                       enum key_limit field);

#endif /* NODE_ADMIN_API_RIGHTS_KEY_LIMITS_H_ */
