/* Decides what the client gets when a server's response has ended without a final message. */
#ifndef NODE_ENDPOINTS_MCP_ENDING_H_
#define NODE_ENDPOINTS_MCP_ENDING_H_

#include "node/endpoints/mcp/mcp_i.h"

enum ending {
    ENDING_ACCEPT,      /* 202, as if the server had taken the message. */
    ENDING_NO_STREAM,   /* 405, since there is no stream yet. */
    ENDING_STAND_IN,    /* The gateway responds in the server's place. */
    ENDING_FAIL,        /* An error with the server's status. */
    ENDING_PASS_STATUS, /* The server's status, without a body. */
    ENDING_REFUSE       /* An error that names the failure. */
};

enum ending ending_of(const struct mcp_exchange *x, const struct mcp_remote *m);

#endif /* NODE_ENDPOINTS_MCP_ENDING_H_ */
