#include "node/endpoints/mcp/ending.h"

/* What is known when a server's response has ended without a final message. */
enum end_fact {
    END_NO_FAILURE = 1 << 0,    /* The server has sent a whole HTTP response. */
    END_NEEDS_LOGIN = 1 << 1,   /* The user has to log in at the server. */
    END_SESSION_OVER = 1 << 2,  /* The client has ended its session. */
    END_SUCCESS = 1 << 3,       /* The status is below 300. */
    END_ERROR = 1 << 4,         /* It is 400 or above. */
    END_ROUTINE = 1 << 5,       /* It only says that the server lacks an optional feature. */
    END_PROXIED = 1 << 6,       /* mcp_is_proxied() */
    END_PREFIXED = 1 << 7,      /* mcp_is_prefixed() */
    END_GET = 1 << 8,           /* The client has sent a GET. */
    END_REPLY = 1 << 9,         /* It has sent the response to a server's request. */
    END_HOUSEKEEPING = 1 << 10, /* ending_is_housekeeping() */
    END_AWAITED = 1 << 11,      /* It waits for a JSON-RPC response. */
    END_HEAD_SENT = 1 << 12     /* It has got our HTTP status already. */
};

/* The first row applies that has all of its facts, and none of those that it excludes. */
static const struct end_rule {
    unsigned facts, excludes;
    enum ending action;
} end_rules[] = {
    /* Nobody waits for the response any more, and an HTTP error would end the whole session. */
    {END_REPLY | END_PREFIXED, END_SESSION_OVER, ENDING_ACCEPT},
    {END_NEEDS_LOGIN | END_GET, END_AWAITED, ENDING_NO_STREAM},
    {END_NEEDS_LOGIN | END_HOUSEKEEPING, 0, ENDING_STAND_IN},
    {END_NO_FAILURE | END_PROXIED | END_ERROR, END_ROUTINE, ENDING_FAIL},
    {END_NO_FAILURE | END_PROXIED | END_ROUTINE, END_HEAD_SENT, ENDING_PASS_STATUS},
    {END_NO_FAILURE | END_SUCCESS, END_HEAD_SENT | END_AWAITED, ENDING_PASS_STATUS},
    {0, 0, ENDING_REFUSE},
};

/* Whether the message only sets up, lists or notifies, so that the gateway can respond itself. */
static bool ending_is_housekeeping(const struct mcp_exchange *x)
{
    return x->purpose == MCP_FOR_INITIALIZE || x->purpose == MCP_FOR_DISCOVER ||
           x->purpose == MCP_FOR_PING || x->purpose == MCP_FOR_EVERYONE ||
           x->purpose == MCP_FOR_LIST;
}

enum ending ending_of(const struct mcp_exchange *x, const struct mcp_remote *m)
{
    const bool is_routine =
        m->status == 405 || (m->status >= 400 && x->purpose == MCP_FOR_DISCOVER);
    const struct end_rule *rule = end_rules;
    unsigned facts = 0;

    facts |= m->failure.kind == MCP_FAILURE_NONE ? END_NO_FAILURE : 0;
    facts |= m->failure.kind == MCP_FAILURE_LOGIN ? END_NEEDS_LOGIN : 0;
    facts |= m->failure.kind == MCP_FAILURE_ENDED ? END_SESSION_OVER : 0;
    facts |= m->status < 300 ? END_SUCCESS : 0;
    facts |= m->status >= 400 ? END_ERROR : 0;
    facts |= is_routine ? END_ROUTINE : 0;
    facts |= mcp_is_proxied(x) ? END_PROXIED : 0;
    facts |= mcp_is_prefixed(x) ? END_PREFIXED : 0;
    facts |= mcp_is_get(x) ? END_GET : 0;
    facts |= x->purpose == MCP_FOR_REPLY ? END_REPLY : 0;
    facts |= ending_is_housekeeping(x) ? END_HOUSEKEEPING : 0;
    facts |= x->id.n > 0 ? END_AWAITED : 0;
    facts |= x->req->head_sent ? END_HEAD_SENT : 0;
    while ((facts & (rule->facts | rule->excludes)) != rule->facts) {
        rule++;
    }
    return rule->action;
}
