/* Endpoints: the rows of the endpoint table, the handlers that they name, and the matching of a
 * request to a row.
 *
 * The table itself is node/endpoints/endpoints.def. The pipeline receives it as data and knows no
 * endpoint by name.
 * Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_ENDPOINT_H_
#define NODE_PIPELINE_REQUEST_ENDPOINT_H_

#include "node/http/server/exchange.h"
#include "node/llm/dialect/dialect.h"
#include "node/pipeline/request/step.h"

#define ENDPOINT_PATHS_MAX  4
#define ENDPOINT_PARAMS_MAX 3

struct jsonw;
struct req_worker;

/* HTTP methods, as bits of a set. */
enum endpoint_method {
    METHOD_GET = 1 << 0,
    METHOD_HEAD = 1 << 1,
    METHOD_POST = 1 << 2,
    METHOD_PUT = 1 << 3,
    METHOD_PATCH = 1 << 4,
    METHOD_DELETE = 1 << 5,
    METHOD_OPTIONS = 1 << 6,
    METHOD_OTHER = 1 << 7,
    METHOD_ANY = (1 << 8) - 1
};

enum endpoint_permission {
    /* No key is needed. The handler's serve() responds, outside the pipeline. */
    PERMISSION_PUBLIC,
    PERMISSION_KEY,  /* Any valid key. */
    PERMISSION_READ, /* A key with `can: [read]`. */
    PERMISSION_WRITE /* A key with `can: [prompts]`. */
};

enum endpoint_body {
    ENDPOINT_BODY_NONE,   /* The handler runs at once and ignores the body. */
    ENDPOINT_BODY_BUFFER, /* The handler runs when the whole body is in r->body. */
    ENDPOINT_BODY_STREAM  /* The handler runs at once and reads the body as it arrives. */
};

/* The code behind one or more rows. It sets serve() or run(); everything else is optional. */
struct handler {
    /* A further condition for the row to match, such as a header. */
    bool (*accepts)(const struct req_worker *w, const struct exchange_request *q);
    /* By default a row reserves its paths: a method that no row has for them gets 405. With this
     * flag other methods go on to later rows, and the row itself is skipped if an earlier one has
     * reserved the path. */
    bool shares_path;
    /* Whether the endpoint always uses @dialect, for errors too. Otherwise the dialect is inferred
     * from the request's headers. */
    bool has_dialect;
    enum dialect dialect;
    bool basic_auth;  /* The key may also be sent with HTTP Basic authentication. */
    bool unlogged;    /* Requests are left out of the request log. */
    const void *data; /* Tells apart handlers that share their functions. */

    /* Responds to a request for a public endpoint. There is no struct req and no log entry. */
    void (*serve)(struct exchange *e, struct req_worker *w);

    /* May refuse the request after the permission check, before the body is read. */
    enum step_result (*check)(struct req *r);
    /* Handles the request: it responds, fails or waits, but never returns STEP_NEXT. State that
     * must survive a wait goes into r->ctx. */
    enum step_result (*run)(struct req *r);
    /* Sets the error for a buffered body that is over @bytes_max, in place of the default error. */
    enum step_result (*refuse_body)(struct req *r, uint64_t bytes_max);
    /* Sends r->error in the endpoint's own format. Returns false to get the default JSON error. */
    bool (*send_error)(struct req *r);
    /* Adds members to the default JSON error, for clients that look for the message elsewhere. */
    void (*extend_error)(struct req *r, const char *message, struct jsonw *w);

    /* The remaining callbacks are invoked only once r->ctx is set. */
    void (*cancel)(struct req *r);  /* Stops what run() is waiting for; see struct req_step. */
    void (*on_wait)(struct req *r); /* A step has begun to wait. */
    void (*headers)(struct req *r, struct headers *h); /* Adds headers to every response. */
    void (*end)(struct req *r);                        /* Releases r->ctx. */
};

struct endpoint {
    unsigned methods;
    /* Alternative patterns, matched before percent-decoding. "{}" captures one segment, "{*}"
     * captures one or more characters including slashes, and "*" matches anything. Only literal
     * text may follow the last two. */
    const char *paths[ENDPOINT_PATHS_MAX];
    enum endpoint_permission permission;
    enum endpoint_body body;
    uint64_t body_bytes_max;       /* For ENDPOINT_BODY_BUFFER. The node's own limit applies too. */
    const struct handler *handler; /* NULL ends the table. */
    const char *description;       /* One line for the API reference. */
};

struct endpoint_match {
    /* The matching row. If only the method is wrong, the first row that reserves the path; NULL if
     * there is none. */
    const struct endpoint *endpoint;
    unsigned allowed; /* If the method is wrong, the methods that the path has; otherwise 0. */
    struct slice params[ENDPOINT_PARAMS_MAX]; /* The captures, still percent-encoded. */
};

enum endpoint_method endpoint_method(struct slice name);
/* Formats a set of methods as in an Allow header: "GET, POST". */
const char *endpoint_method_names(struct arena *a, unsigned methods);
/* Finds the first row of the worker's table that matches @method and the path of @q. */
void endpoint_find(const struct req_worker *w, const struct exchange_request *q,
                   enum endpoint_method method, struct endpoint_match *ret);
/* The dialect that the path and the headers of @q suggest. */
enum dialect endpoint_infer_dialect(const struct exchange_request *q);

/* Checks the row's permission, then calls the handler's check(). */
extern const struct req_step endpoint_permission_step;
/* Calls the handler's run(). */
extern const struct req_step endpoint_handler_step;

#endif /* NODE_PIPELINE_REQUEST_ENDPOINT_H_ */
