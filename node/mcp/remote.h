/* One HTTP request to an MCP server, and the messages of its response.
 *
 * The owner is told that there is news, and then pulls events at its own pace. The server is not
 * read while much is waiting. A request that may have arrived is sent again only if it is
 * repeatable. Thread: worker. */
#ifndef NODE_MCP_REMOTE_H_
#define NODE_MCP_REMOTE_H_

#include "base/http/sse.h"
#include "base/list.h"
#include "node/gov/view/view_mcp.h"
#include "node/http/client/fetch.h"
#include "node/mcp/login/access.h"
#include "node/mcp/message.h"
#include "node/mcp/token.h"

#define MCP_WHY_BYTES 256

/* Whose token a server with user_oauth gets. The requests of one link share the token. */
struct mcp_user {
    struct mcp_host *host;
    struct view *view;
    struct mcp_login_id id;
    struct arena *arena;
    struct slice token; /* Empty until it is needed. */
    uint64_t version;
};

/* Where a message goes. Everything in it must outlive the request. */
struct mcp_link {
    struct loop *loop;
    struct upstream *upstream;
    const struct view_mcp_server *server;
    struct mcp_binding binding;
    struct mcp_user *user;        /* NULL if the server needs none, or the caller is none. */
    const struct headers *caller; /* The caller's identity and forwarded headers, or NULL. */
    struct slice audience; /* Their digest, or empty. The server's responses may depend on them. */
    /* For work that outlives the request. */
    struct mcp_host *host;
    struct view *view;
    /* The client's session, if a binding that is lost or absent can be replaced in it. */
    const struct mcp_session *session;
    bool is_pinned; /* The message belongs to this binding, and would be misread in another. */
};

struct mcp_link mcp_link_copy(const struct mcp_link *link, struct arena *a);

enum mcp_failure_kind {
    MCP_FAILURE_NONE,
    MCP_FAILURE_UNREACHABLE,
    MCP_FAILURE_TIMEOUT,
    MCP_FAILURE_BAD_RESPONSE,
    MCP_FAILURE_AUTH,
    MCP_FAILURE_LOGIN,    /* The user has to log in at the server. */
    MCP_FAILURE_SESSION,  /* The server no longer knows its session, which cannot be replaced. */
    MCP_FAILURE_ENDED,    /* The client has ended its session. */
    MCP_FAILURE_NO_STREAM /* The 404 for a GET was not about the session. */
};

struct mcp_failure {
    enum mcp_failure_kind kind;
    char why[MCP_WHY_BYTES]; /* It completes "The MCP server NAME failed: ". */
};

void mcp_failure_set(struct mcp_failure *f, enum mcp_failure_kind kind, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* An event of a stream, or a whole JSON response. */
struct mcp_event {
    struct list link;
    struct slice id;
    uint64_t retry_ms;
    struct slice data;
    struct mcp_message message; /* Its kind is MCP_NONE if the event has no data. */
    bool parsed, valid;
    bool leaks;        /* It contains the server's credential. */
    struct errmsg why; /* Why it is not valid otherwise. */
    char *document;    /* Holds @data if @bytes does not; else NULL. */
    char bytes[];
};

struct mcp_request {
    const char *method;
    struct slice body;             /* Copied. */
    const struct chunkq *shared;   /* If it is not NULL, it is the body instead. */
    const struct headers *headers; /* Added to the link's own; copied. It may be NULL. */
    uint64_t silence_ms;           /* How long the server may send nothing. */
    bool repeatable;
    bool is_call; /* The message of a 403 becomes an event. */
    bool opens;   /* It makes sense in a new session too, so one is opened if need be. */
};

struct mcp_remote {
    int status; /* 0 until the head has arrived. */
    bool is_stream;
    bool sent;  /* The server may have received the request. */
    bool ended; /* Nothing follows the events that are waiting. */
    struct mcp_failure failure;
    struct slice session, address, cookie, retry_after; /* Of the response; each may be empty. */
    struct mcp_link link; /* Its binding changes if the session has been replaced. */
    void *owner;

    /* The rest is private. */
    void (*on_news)(struct mcp_remote *m);
    struct mcp_request request;
    struct arena arena;
    struct headers headers;
    struct chunkq body;
    size_t counted_bytes; /* Of a complete response. */
    struct slice secret;
    struct slice own_cookie; /* From the configured headers, */
    bool has_version;        /* which may set the protocol version too. */
    struct fetch *fetch;
    struct loop_task news;
    struct timer token_timer;
    uint64_t token_until_ms;
    uint32_t token_version; /* Of the gateway's own token, as it was sent. */
    struct credential_renewal renewal;
    bool awaits_renewal;
    struct mcp_access_job *access;
    struct mcp_connect *connect;
    unsigned n_connects, n_redirects;
    struct slice path; /* With the query. A redirect changes it for this request only. */
    uint64_t rejected; /* The version of the user's token that the server has rejected, or 0. */
    struct sse sse;
    struct buf document;
    struct list events;
    size_t waiting_bytes;
    uint64_t message_ms; /* When the stream last had a message, or began to be read. */
    bool paused, stalled;
};

/* @on_news is never called from within a function of this module, and may free the remote. */
struct mcp_remote *mcp_remote_start(const struct mcp_link *link, const struct mcp_request *request,
                                    void (*on_news)(struct mcp_remote *m), void *owner);
/* Returns the next event, which the caller frees, or NULL if none is waiting. */
struct mcp_event *mcp_remote_next(struct mcp_remote *m);
/* Returns the event that is next, or NULL. It stays with the remote. */
struct mcp_event *mcp_remote_peek(const struct mcp_remote *m);
/* Does the parsing of mcp_remote_next() ahead of it. Thread: any. */
void mcp_remote_parse(const struct mcp_remote *m, struct mcp_event *e);
/* Whether the server has, or may have, received the request. */
bool mcp_remote_was_sent(const struct mcp_remote *m);
void mcp_remote_free(struct mcp_remote *m); /* Cancels the request. NULL is fine. */
void mcp_event_free(struct mcp_event *e);   /* NULL is fine. */

#endif /* NODE_MCP_REMOTE_H_ */
