/* Reads and writes the cluster's prompts on behalf of SDKs, which may use any name for them. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_PROMPT_H_
#define NODE_ENDPOINTS_OBSERVABILITY_PROMPT_H_

#include "node/endpoints/observability/sdk.h"
#include "node/resources/prompt_versions.h"

/* A new version. Absent parts are empty, and all are in the request's arena. */
struct prompt_draft {
    struct slice name, messages, model, params, config, note;
    struct slice labels, tags; /* JSON arrays. */
    bool chat;
    bool is_forced; /* prompt_add() sets this; see prompt_versions_update(). */
};
struct prompt_found {
    struct slice name; /* The resource's name. */
    struct slice as;   /* The name that the client used. */
    struct spec_prompt spec;
    uint64_t changed_us;
};

/* For the next three functions, @then calls prompt_found(). */
enum step_result prompt_find(struct sdk_request *t, struct slice name, sdk_fn then);
enum step_result prompt_add(struct sdk_request *t, const struct prompt_draft *p, sdk_fn then);
/* Points @labels at version @no, and takes @removed from it. Each is a JSON array or empty. */
enum step_result prompt_mark(struct sdk_request *t, struct slice name, uint64_t no,
                             struct slice labels, struct slice removed, sdk_fn then);
/* For the next two, @then calls sdk_txn_ok(). This one deletes the @version, or the one that has
 * the @label, or the whole prompt if both are empty. */
enum step_result prompt_drop(struct sdk_request *t, struct slice name, struct slice version,
                             struct slice label, sdk_fn then);
enum step_result prompt_unmark(struct sdk_request *t, struct slice name, struct slice label,
                               sdk_fn then);
/* Returns false after req_fail(). */
bool prompt_found(struct sdk_request *t, struct prompt_found *ret);
/* Resolves the includes in @v, a version of the prompt @name. Returns false after req_fail(). */
bool prompt_resolve(struct sdk_request *t, struct slice name, struct spec_prompt_text *v);
/* The same for an SDK that knows no message placeholders, and so cannot use a version that has one.
 * With @quietly, the request does not fail, so that a list can leave the version out. */
bool prompt_resolve_plain(struct sdk_request *t, struct slice name, struct spec_prompt_text *v,
                          bool quietly);
/* Whether the prompt is a single user message; if so, @ret is its text. */
bool prompt_is_text(const struct spec_prompt_text *v, struct arena *a, struct slice *ret);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_PROMPT_H_ */
