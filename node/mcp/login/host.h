/* What the work on users' logins needs from its worker: requests to authorization servers, and
 * transactions on the replicated table. Thread: worker, unless noted. */
#ifndef NODE_MCP_LOGIN_HOST_H_
#define NODE_MCP_LOGIN_HOST_H_

#include "base/net/waitlist.h"
#include "node/gov/view/view_mcp.h"
#include "node/http/client/post.h"
#include "node/mcp/login/oauth.h"
#include "raft/cluster/consensus.h"

#define MCP_HOST_REQUEST_MS 8000 /* A refresh must end well within its claim. */

struct mcp_host {
    struct loop *loop;
    struct mailbox *raft_mailbox;
    struct consensus *consensus; /* Used on the raft loop only. */
    struct waitlist *waits;      /* Of the raft loop; checked when entries are applied. */
    struct poster poster;        /* It returns requests to this worker. */
    /* Work outlives the request that began it, and the worker does not stop while it is held. */
    void (*hold)(void *arg, bool is_held);
    void *arg;
    size_t n_marks; /* The marks of sessions that are being stored. */
};

/* The common part of such work. It keeps the view of its server. */
struct mcp_work {
    struct mcp_host *host;
    struct view *view;
    const struct view_mcp_server *server; /* NULL if the work concerns several. */
    struct arena arena;
};
void mcp_work_init(struct mcp_work *w, struct mcp_host *host, struct view *view,
                   const struct view_mcp_server *server);
void mcp_work_deinit(struct mcp_work *w);
struct mcp_login_id mcp_work_copy_id(struct mcp_work *w, const struct mcp_login_id *id);

/* Prepares a request to @url, which mcp_oauth_url_ok() has accepted. Its owner is @w. */
struct post *mcp_work_post(struct mcp_work *w, const char *method, struct slice url,
                           void (*done)(struct post *p));
void mcp_work_send(struct mcp_work *w, struct post *p);
/* Sends @form, which it frees, with the credentials of @client. */
void mcp_work_send_form(struct mcp_work *w, const struct mcp_client *client, struct slice url,
                        struct buf *form, void (*done)(struct post *p));
/* Like mcp_oauth_read_tokens(), also for a request that got no response. Frees @p. */
int mcp_work_read_tokens(struct mcp_work *w, struct post *p, struct mcp_tokens *t,
                         struct errmsg *err);

/* A transaction: barrier -> read() -> commit `changes` -> done(). Each step is optional. */
struct mcp_txn {
    bool is_linearizable; /* Without a quorum, read() sees this node's state all the same. */
    void (*read)(struct mcp_txn *t, const struct table *logins); /* Thread: raft. */
    struct buf changes;                                          /* Of mcp_logins_encode(). */
    struct slice who, who_team;                                  /* For the audit log. */
    enum cmd_by by;                                              /* Likewise. */
    void (*done)(struct mcp_txn *t);
    const struct table *sessions; /* For read(): raft/state/mcp/mcp_sessions.h. */
    int64_t now_ms;               /* The cluster's time, for read(). */
    int status;                   /* Of the barrier, or of the commit if there are changes. */
    uint64_t n_deleted;
    /* The rest is private. */
    struct mcp_host *host;
    uint64_t deadline_ms;
    struct letter letter;
    struct barrier barrier;
    struct waitlist_entry wait;
    const struct mcp_login *seen; /* While it waits for that login to change. */
    struct submit submit;
};
void mcp_txn_init(struct mcp_txn *t, struct mcp_host *host);
void mcp_txn_deinit(struct mcp_txn *t);
void mcp_txn_read(struct mcp_txn *t, void (*read)(struct mcp_txn *t, const struct table *logins),
                  void (*done)(struct mcp_txn *t));
/* Reads this node's state when the login differs from @seen, or after @wait_ms. */
void mcp_txn_await(struct mcp_txn *t, const struct mcp_login *seen, uint64_t wait_ms,
                   void (*read)(struct mcp_txn *t, const struct table *logins),
                   void (*done)(struct mcp_txn *t));
/* Ends such waits early, from now on. */
void mcp_txn_abandon(struct mcp_txn *t);
void mcp_txn_change(struct mcp_txn *t, const struct mcp_login_change *c,
                    void (*done)(struct mcp_txn *t));
/* Commits the changes that the caller has written. */
void mcp_txn_commit(struct mcp_txn *t, void (*done)(struct mcp_txn *t));

#endif /* NODE_MCP_LOGIN_HOST_H_ */
