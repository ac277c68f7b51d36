/* Coding agents, and the libraries that they are built on. Each names its session in a header of
 * its own (agent.c), and each retries or hides some errors that a person should read at once
 * (agent_error.c). Other clients are not affected. Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_AGENT_H_
#define NODE_PIPELINE_REQUEST_AGENT_H_

#include "node/pipeline/request/req.h"

enum agent_kind { AGENT_CLAUDE_CODE, AGENT_CODEX, AGENT_GEMINI_CLI, AGENT_OPENCODE, AGENT_AI_SDK };

struct agent {
    enum agent_kind kind;
    const char *name;               /* As records show it. */
    struct slice session, subagent; /* From its headers; "" if absent or unfit to be stored. */
};

static inline bool agent_is(const struct req *r, enum agent_kind kind)
{
    return r->caller.agent != NULL && r->caller.agent->kind == kind;
}

/* OpenRouter's SDKs accept only a number as an error's code. */
static inline bool agent_needs_numbered_errors(const struct req *r)
{
    const struct slice name = headers_get(&exchange_request(r->exchange)->headers, "user-agent");

    return slice_ends(name, SLICE("@openrouter/sdk")) ||
           (slice_starts(name, SLICE("speakeasy-sdk/")) && slice_ends(name, SLICE(" openrouter")));
}

/* Returns the agent that has sent these request headers, or NULL. */
const struct agent *agent_detect(const struct headers *h, struct arena *a);
/* Returns the session of the request's agent, which may also be named in the body, or "". */
struct slice agent_session(struct req *r);

/* Changes r->error to the status and text that the agent handles best, and adds its headers to @h.
 * The error code stays. */
void agent_shape_error(struct req *r, struct headers *h);
/* Writes the body for the shaped error and returns true, or returns false to get the default. */
bool agent_error_body(struct req *r, struct buf *out);
/* Changes an error that ends a stream. */
void agent_shape_event(const struct req *r, struct dialect_error *e);
/* Adds the headers with which Claude Code warns before a budget ends. */
void agent_budget_headers(struct req *r, struct headers *h);
/* Whether @user has the form of Claude Code's metadata.user_id, which changes with each session. */
bool agent_is_session_id(struct slice user);

#endif /* NODE_PIPELINE_REQUEST_AGENT_H_ */
