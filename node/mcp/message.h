/* JSON-RPC messages of the Model Context Protocol: parsing, editing, and the HTTP headers that
 * repeat parts of them. Does no I/O. */
#ifndef NODE_MCP_MESSAGE_H_
#define NODE_MCP_MESSAGE_H_

#include "base/http/headers.h"
#include "base/json.h"
#include "base/version/version.h"

#define MCP_MESSAGE_BYTES_MAX  (16u << 20)
#define MCP_MESSAGE_VALUES_MAX 500000 /* Bounds the memory of a parsed message. */
#define MCP_ID_BYTES_MAX       512

/* The revision without sessions, and the newest one with them. */
#define MCP_VERSION_STATELESS "2026-07-28"
#define MCP_VERSION_SESSIONS  "2025-11-25"
#define MCP_VERSION_BATCHES   "2025-03-26"

#define MCP_META_VERSION      "io.modelcontextprotocol/protocolVersion"
#define MCP_META_SUBSCRIPTION "io.modelcontextprotocol/subscriptionId"
#define MCP_META_SERVER       "io.modelcontextprotocol/serverInfo"
#define MCP_META_CAPABILITIES "io.modelcontextprotocol/clientCapabilities"

#define MCP_OWN_INFO    "{\"name\":\"quorate\",\"version\":\"" QUORATE_VERSION "\"}"
#define MCP_INITIALIZED "{\"jsonrpc\":\"2.0\",\"method\":\"notifications/initialized\"}"

enum mcp_error {
    MCP_PARSE_ERROR = -32700,
    MCP_INVALID_REQUEST = -32600,
    MCP_METHOD_NOT_FOUND = -32601,
    MCP_INVALID_PARAMS = -32602,
    MCP_HEADER_MISMATCH = -32020,
    MCP_UNSUPPORTED_VERSION = -32022,
    MCP_URL_REQUIRED = -32042
};

enum mcp_kind { MCP_NONE, MCP_REQUEST, MCP_NOTIFICATION, MCP_RESPONSE };

struct mcp_message {
    enum mcp_kind kind;
    yyjson_mut_doc *doc;
    yyjson_mut_val *id, *params, *result, *error; /* NULL if absent. */
    struct slice method;
    struct slice text; /* What was parsed. It is borrowed. */
    bool edited;       /* @doc differs from @text. */
};

/* Returns 0, or MCP_PARSE_ERROR or MCP_INVALID_REQUEST with the reason in @err. @ret must be
 * deinitialized in every case. It refuses what another parser might read differently, such as a
 * member that is given twice or in another case. It is fuzzed. */
int mcp_message_parse(struct slice text, struct mcp_message *ret, struct errmsg *err);
void mcp_message_deinit(struct mcp_message *m);
/* Appends the message, without line breaks. */
void mcp_message_write(const struct mcp_message *m, struct buf *out);
/* Returns the tool, prompt, resource or task that a request names, or NULL. */
yyjson_mut_val *mcp_message_name(const struct mcp_message *m);
/* Returns the code of an error response, or 0. */
int64_t mcp_message_error(const struct mcp_message *m);

/* Returns NULL unless @obj is an object that has @key. */
static inline yyjson_mut_val *mcp_get(yyjson_mut_val *obj, const char *key)
{
    return yyjson_mut_obj_get(obj, key);
}
/* Returns an empty slice unless @v is a string. */
struct slice mcp_text(yyjson_mut_val *v);
bool mcp_is_printable(struct slice text); /* It has no control characters. */
void mcp_json(yyjson_mut_val *v, struct buf *out);
struct slice mcp_json_text(yyjson_mut_val *v, struct arena *a);
/* These change a value of @m. @value must belong to m->doc. */
void mcp_set(struct mcp_message *m, yyjson_mut_val *v, const yyjson_mut_val *value);
void mcp_set_text(struct mcp_message *m, yyjson_mut_val *v, struct slice text);
void mcp_put(struct mcp_message *m, yyjson_mut_val *obj, const char *key, yyjson_mut_val *value);
void mcp_remove(struct mcp_message *m, yyjson_mut_val *obj, const char *key);

bool mcp_version_has_sessions(struct slice version);
/* Whether a result of server/discover lists MCP_VERSION_STATELESS. */
bool mcp_result_is_stateless(yyjson_mut_val *result);
/* Header values that are not plain ASCII are written as "=?base64?...?=". */
struct slice mcp_header_encode(struct slice value, struct arena *a);
bool mcp_header_decode(struct slice value, struct arena *a, struct slice *ret);
/* Returns the name of a header that contradicts @m, or NULL. With @required, a missing one counts
 * too. It is fuzzed. */
const char *mcp_headers_check(const struct mcp_message *m, const struct headers *h, bool required,
                              struct arena *a);
/* Adds Mcp-Method and Mcp-Name. */
void mcp_headers_add(const struct mcp_message *m, struct headers *h);

#endif /* NODE_MCP_MESSAGE_H_ */
