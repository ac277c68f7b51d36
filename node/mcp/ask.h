/* A short exchange with one server, within its list_timeout: a message and its response, or all
 * pages of a list. Whatever else the server sends meanwhile is dropped. Its outcome opens or closes
 * the server's circuit breaker. Thread: worker. */
#ifndef NODE_MCP_ASK_H_
#define NODE_MCP_ASK_H_

#include "base/strmap.h"
#include "node/mcp/remote.h"

#define MCP_LIST_PAGES_MAX 1000
#define MCP_LIST_ITEMS_MAX 10000

/* The caller zeroes it, and sets the first group of fields. They must outlive the exchange. */
struct mcp_ask {
    struct mcp_link link;
    struct slice message; /* What to send; empty to end the session with DELETE. */
    const char *member;   /* If @message asks for a list: the member that holds the items. */
    void (*done)(struct mcp_ask *a); /* Never called from within mcp_ask_start(). */
    /* May be NULL. It can take over mcp_remote_parse() of the next event, and then returns true.
     * The exchange and its deadline wait for mcp_ask_resume(). */
    bool (*defer_parse)(struct mcp_ask *a, struct mcp_event *e);
    void *owner;

    struct mcp_failure failure; /* A JSON-RPC error or an HTTP error is a failure too. */
    int status;                 /* The HTTP status, or 0. */
    int64_t error;              /* The JSON-RPC error code, or 0. */
    struct mcp_message *reply;  /* The response, with the items of all pages; NULL if none. */
    struct mcp_binding opened;  /* The session, address and cookie of the response. */
    size_t bytes;               /* The size of all pages. */
    struct mcp_remote *remote;  /* The current request, or NULL. */

    /* The rest is private. */
    bool started, waits;
    uint64_t started_ms;
    struct arena arena;
    struct mcp_message request;
    struct mcp_event *first;
    struct timer deadline;
    struct strmap cursors;
};

/* How long others wait for a server whose response they can do without. It leaves room for two
 * requests within the 5 s that agent frameworks allow by default. */
static inline uint64_t mcp_patience_ms(const struct view_mcp_server *s)
{
    return s->spec.list_timeout_ms * 3 / 10;
}

/* Opens the server's circuit breaker, or closes it if @hang is NULL. */
void mcp_note_health(const struct mcp_link *link, const struct mcp_failure *hang);

void mcp_ask_start(struct mcp_ask *a);
/* Does nothing unless defer_parse() has made @a wait. It may call done(). */
void mcp_ask_resume(struct mcp_ask *a);
/* Cancels the exchange and frees the reply. @a may be unstarted, and can be started again. */
void mcp_ask_end(struct mcp_ask *a);
/* Returns the session that an initialize has opened. Its texts end with @a. */
struct mcp_binding mcp_ask_binding(const struct mcp_ask *a);
/* Whether the server turned the request down as one of a revision that it does not speak. */
bool mcp_ask_was_misunderstood(const struct mcp_ask *a);

#endif /* NODE_MCP_ASK_H_ */
