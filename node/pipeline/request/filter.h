/* Filters: policy that applies across endpoints, such as guardrails and the response cache.
 *
 * A filter is a set of optional hooks, listed in node/filters/filters.def. Hooks on the way
 * to the provider run for every request, in table order. A filter that has work to do attaches
 * private state to the request; only then are its other hooks called, in reverse table order. So a
 * request pays almost nothing for the filters that do not concern it.
 * Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_FILTER_H_
#define NODE_PIPELINE_REQUEST_FILTER_H_

#include <stdalign.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/chunkq.h"
#include "base/http/headers.h"
#include "node/pipeline/request/step.h"

struct body_document;
struct route_request;

/* Which part of a model's response an output() hook receives. */
enum filter_output {
    OUTPUT_PART, /* Some of a response that is relayed as it arrives. */
    OUTPUT_LAST  /* The end of such a response. */
};

/* When a filter's output() and document() hooks run. */
enum filter_stage {
    STAGE_HIDE,   /* Removes what this caller must not see anywhere. */
    STAGE_READ,   /* Records or stores the response, with redacted values still as placeholders. */
    STAGE_CLIENT, /* Edits it for the client alone. */
    STAGE_N_
};

struct filter {
    const char *name;

    /* --- phases of every request --- */

    /* Before the endpoint is looked up: returns true, and the path to use instead, if @path is an
     * alias. The first filter that does so wins. */
    bool (*alias)(struct slice path, struct arena *a, struct slice *ret);
    /* The caller is authenticated. The body has not been read. */
    struct req_step request;

    /* --- phases of a model call; call_of(r) returns it --- */

    /* The body is parsed, and the filter may replace it or the model's name. Bodies of passthrough
     * calls must be left alone. */
    struct req_step rewrite;
    /* The key may use the model, and user, session and tags are known. The filter may refuse the
     * request, redact it or respond to it. */
    struct req_step access;
    /* The last phase before routing. */
    struct req_step resolve;

    /* --- phases of each attempt --- */

    /* Provider and model are chosen; nothing is translated or reserved yet. Checks that depend on
     * the target belong here. */
    struct attempt_step target;
    /* Rate limits have admitted the attempt, and no budget is reserved yet. This is the last phase
     * that may wait. */
    struct attempt_step permitted;
    /* The request is about to be sent. The filter may add a response filter or a chat observer. */
    void (*send)(struct attempt *a);
    /* The client has left a call that was sent for it. The attempt still has its request, and the
     * filter may add a response filter. */
    void (*abandon)(struct attempt *a);

    /* --- hooks that are called only after filter_attach(), with the state that it returned --- */

    /* Fills the call's plan in place of route_plan(), and returns what that would, or Q_EPERM after
     * req_fail(). @near_end: @q names the cheaper route of a nearly exhausted budget, not the
     * client's model. */
    int (*plan)(void *state, const struct route_request *q, bool near_end);
    /* Reorders or removes candidates of the plan, before health is considered. It cannot wait. */
    enum step_result (*restrict_plan)(void *state);
    /* Adds headers to every response, including errors. */
    void (*headers)(void *state, struct headers *h);
    /* Adds to the headers or trailers that report the cost; @usd is the amount. */
    void (*cost_headers)(void *state, const char *usd, struct headers *h);
    /* Edits a model's response on its way to this client. Cached responses come through here too.
     * A large response or event comes on another thread, which may use the request but not the
     * worker. That thread must not release blocks that it was given on the worker. */
    void (*output)(void *state, struct chunkq *q, enum filter_output part);
    /* The same for a JSON response that has been held until it was complete. All filters share its
     * tree, and the bytes are written when the last one has run. */
    void (*document)(void *state, struct body_document *doc);
    enum filter_stage stage; /* Of these two hooks. */
    /* Writes the body for r->error and returns true, or returns false to get the default. */
    bool (*error_body)(void *state, struct buf *out);
    /* The request is over, and its log entry is about to be written. */
    void (*end)(void *state);
};

/* A filter that is attached to a request, followed by its state. */
struct filter_link {
    struct filter_link *next;
    const struct filter *filter;
    alignas(16) char state[];
};

/* Attaches @filter to @r and returns its state: @size zeroed bytes in the request's arena. */
void *filter_attach(struct req *r, const struct filter *filter, size_t size);
/* Returns the state of @filter, or NULL if it is not attached to @r. */
void *filter_state(const struct req *r, const struct filter *filter);

/* Iterates over the attached filters that have @hook. */
#define FILTER_EACH(it, r, hook)                                           \
    for (struct filter_link *it = (r)->filters; it != NULL; it = it->next) \
        if (it->filter->hook != NULL)

#endif /* NODE_PIPELINE_REQUEST_FILTER_H_ */
