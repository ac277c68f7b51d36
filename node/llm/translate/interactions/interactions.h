/* Google's Interactions API as another spelling of the Responses API. Both have a list of typed
 * items and stored conversations, so a request is converted before any policy sees it, and its
 * response after all have. The module does no I/O. */
#ifndef NODE_LLM_TRANSLATE_INTERACTIONS_INTERACTIONS_H_
#define NODE_LLM_TRANSLATE_INTERACTIONS_INTERACTIONS_H_

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/json.h"

/* What a conversion has found. Its texts are in the caller's arena. */
struct interactions_request {
    const char *ignored;   /* The fields that were dropped, such as "cache_control", or "". */
    struct slice previous; /* The `previous_interaction_id`, if any. */
    const char *param;     /* The field at fault, or NULL. */
    bool unsupported;      /* The request is valid, but the gateway cannot serve it. */
    struct errmsg error;
};

/* Appends the Responses request for the interaction @body. Returns Q_EINVAL and sets ret->error if
 * there is none. The result has members that only the translator reads. */
int interactions_read(struct arena *a, struct slice body, struct buf *out,
                      struct interactions_request *ret);

/* Writes the members of the interaction for a finished @response, all but its steps. */
void interactions_write_summary(struct jsonw *w, yyjson_val *response);
/* Writes the member `steps` for a response's list of items. */
void interactions_write_steps(struct jsonw *w, yyjson_val *output);

/* The state of a stream, which starts zeroed. */
struct interactions_stream {
    unsigned n_steps; /* How many have ended. */
    bool has_failed;
};

/* Appends the events that stand for @event, the data of one of the translator's events. */
void interactions_write_event(struct interactions_stream *s, yyjson_val *event, struct buf *out);

#endif /* NODE_LLM_TRANSLATE_INTERACTIONS_INTERACTIONS_H_ */
