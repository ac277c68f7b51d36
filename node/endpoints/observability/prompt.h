/* Prompts of the cluster, as SDKs read and write them: whatever name they give one, it has. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_PROMPT_H_
#define NODE_ENDPOINTS_OBSERVABILITY_PROMPT_H_

#include "node/endpoints/observability/told.h"

struct prompt_said { /* A new version; "" what it has none of. All in the request's arena. */
    struct slice name, messages, model, params, config, note;
    struct slice labels, tags; /* Lists as JSON. */
    bool chat;
};
struct prompt_found {
    struct slice name; /* Of the resource, */
    struct slice as;   /* and as it was asked for. */
    struct spec_prompt spec;
    uint64_t changed_us;
};

/* All three: prompt_found() in `then`. */
enum step_next prompt_find(struct told *t, struct slice name, told_fn then);
enum step_next prompt_add(struct told *t, const struct prompt_said *p, told_fn then);
/* @labels, a list as JSON, mean version @no from now on. */
enum step_next prompt_mark(struct told *t, struct slice name, uint64_t no, struct slice labels,
                           told_fn then);
/* False: refused. */
bool prompt_found(struct told *t, struct prompt_found *ret);
/* The text of a prompt that is but one message of the user; NULL: it is a chat. */
bool prompt_is_text(const struct spec_prompt_text *v, struct arena *a, struct slice *ret);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_PROMPT_H_ */
