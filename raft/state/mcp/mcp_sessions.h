/* What has changed about MCP sessions since their ids were issued. A client carries its session in
 * the id, which cannot be amended, so most sessions have no record here until they end.
 *
 * A record is a *binding*, the sealed session with one server, or a *mark*, such as the
 * cancellation of a call. Records go when their session expires. The changes travel in
 * CMD_MCP_LOGIN, whose first byte tells them from those of logins.
 * Pure. Slices that are read stay valid until the table changes. */
#ifndef RAFT_STATE_MCP_MCP_SESSIONS_H_
#define RAFT_STATE_MCP_MCP_SESSIONS_H_

#include "base/buf.h"
#include "base/levels.h"
#include "raft/table/table.h"

#define MCP_SESSION_RECORDS_MAX     100000 /* Beyond it, the oldest go: ends, marks, bindings. */
#define MCP_SESSION_MARKS_MAX       256 /* Of one session, whose names have the same first byte. */
#define MCP_SESSION_NONCE_BYTES     16
#define MCP_SESSION_NAME_BYTES_MAX  64
#define MCP_SESSION_VALUE_BYTES_MAX 5120

struct mcp_session_key {
    int64_t expires_ms; /* 0 if there is no session. */
    char nonce[MCP_SESSION_NONCE_BYTES];
};

/* These numbers are part of the log's format, and follow those of enum mcp_login_op. */
enum mcp_session_op {
    MCP_SESSION_BIND = 64, /* Stores a binding, unless another has replaced that of `version`. */
    MCP_SESSION_MARK,
    MCP_SESSION_END /* Replaces all records of the session with one that has no name. */
};

struct mcp_session_record {
    uint64_t version; /* It never repeats. 0 stands for no record. */
    struct slice value;
};

struct mcp_session_change {
    enum mcp_session_op op;
    struct mcp_session_key key;
    struct slice name;
    struct mcp_session_record record;
};

struct mcp_session_record mcp_sessions_binding(const struct table *t,
                                               const struct mcp_session_key *key,
                                               struct slice server);
struct mcp_session_record mcp_sessions_mark(const struct table *t,
                                            const struct mcp_session_key *key, struct slice name);
/* Returns the first mark whose name sorts after *@name, and sets that. */
struct mcp_session_record mcp_sessions_next_mark(const struct table *t,
                                                 const struct mcp_session_key *key,
                                                 struct slice *name);
bool mcp_sessions_has_ended(const struct table *t, const struct mcp_session_key *key);

/* Appends @c. Several changes in one command are applied one by one. */
void mcp_sessions_encode(const struct mcp_session_change *c, struct buf *out);
static inline bool mcp_sessions_owns(struct slice changes)
{
    return changes.n > 0 && (uint8_t)changes.p[0] >= MCP_SESSION_BIND;
}
/* Returns 0, or the last error: Q_ECONFLICT, Q_ENOTFOUND if the session has ended, or Q_EPROTO.
 * @index is that of the log entry. It is fuzzed. */
int mcp_sessions_apply(struct table *t, struct slice changes, uint64_t index, int64_t now_ms);
int mcp_sessions_bind(void *head, struct slice key, struct slice value);

#endif /* RAFT_STATE_MCP_MCP_SESSIONS_H_ */
