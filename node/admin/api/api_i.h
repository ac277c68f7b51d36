/* Declarations shared by the files of the admin API. A call is one HTTP request. It is parsed on
 * the worker, runs on the Raft loop, and its response is sent from the worker again. The client may
 * have disconnected by then. */
#ifndef NODE_ADMIN_API_API_I_H_
#define NODE_ADMIN_API_API_I_H_

#include <stdatomic.h>

#include "base/arena.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/strmap.h"
#include "node/admin/api/api.h"
#include "node/admin/usage/usage_found.h"
#include "node/gov/confirm.h"
#include "node/gov/level.h"
#include "node/gov/quota/team_pace.h"
#include "raft/usage/usage_scan.h"

#define API_BODY_BYTES_MAX   (4u << 20)
#define API_ANSWER_BYTES_MAX (64u << 20)

struct api {
    struct api_cfg cfg;
    uint8_t token_hash[32];
    struct mailbox *mailbox; /* The worker's mailbox. */
    struct usage_cache usage;
    struct list probes; /* mcp.c: connections to MCP servers, on the worker. */
    /* people.c, on the Raft loop: the MCP logins as last seen, while calls watch them. */
    struct table watched_logins;
    size_t n_watchers;
    size_t n_calls;
    bool closing;
    void (*close_cb)(void *arg);
    void *close_arg;
};

enum auth_who { AUTH_NOBODY, AUTH_ADMIN, AUTH_NAMED, AUTH_PERSON, AUTH_KEY };

struct key_secret { /* The secret of a key that this call created. */
    struct key_secret *next;
    const char *id;
    char text[96];
};

struct call {
    struct letter letter;
    struct api *api;
    struct exchange *exchange; /* NULL once the client has disconnected. */
    struct arena arena;
    struct buf body;
    struct slice method, path, query; /* In the arena. The path omits /admin/v1/. */
    struct slice if_match;
    struct slice address; /* Of the client, for the audit log. */
    bool reads_records;   /* That is audited if the call succeeds. */
    bool locks_out;       /* scim.c: it deactivates a user. */
    int64_t expires_ms;   /* events.c: when the token of a person expires. */
    struct slice who;     /* The token's or person's name; "" until it is known. */
    enum token_role role; /* In the cluster; TOKEN_TEAM for all who have rights only in teams. */
    /* The team that the caller acts for in this call ("" if none), and all teams of which they are
     * an admin or a developer. */
    struct slice team, *teams;
    size_t n_teams;
    bool is_developer;                  /* Of `team`, and not its admin. */
    struct slice within;                /* The team that this call is restricted to; "" if none. */
    int64_t login_ms;                   /* When the person logged in; 0 for an admin token. */
    const struct person_claims *claims; /* Of that person's token. */
    /* The caller, for self-service (../self/caller.h). NULL if that is off, or for a token. */
    struct self_caller *self;
    bool is_self; /* The role `self`: only MAY_SELF routes, and no content, as for an analyst. */
    struct subrequest *inner; /* playground.c: the request in flight to the gateway. */
    struct forward *forward;  /* forward.c: set once a gateway has tried to forward it. */
    struct trial *trial;      /* guards.c: the test of a guardrail, freed with the call. */
    uint8_t token_hash[32];
    bool is_whole; /* The body is complete, or has exceeded the limit. */
    bool is_too_large;
    bool is_verifying; /* The token is being verified by the Raft loop or the issuer. */
    bool is_login;     /* login.c: the caller has no token yet. */
    bool done;         /* The response has been sent. */
    /* State used on the Raft loop. */
    void (*run)(struct call *c); /* For linearizable reads, runs after the barrier. */
    struct barrier barrier;
    struct submit submit;
    struct confirm confirm;
    struct level_wait level;
    struct team_pace pace;
    struct buf cmd;
    struct cmd_resource_op *ops;
    size_t n_ops;
    struct slice warning; /* About what @ops remove or inherit. */
    struct advice_change *advice;
    struct strmap *team_set; /* admin_set.c: what the audit log shows, freed with the call. */
    char key_text[96];       /* A secret, wiped when the call is freed. */
    const char *key_id;
    struct key_secret *new_secrets; /* declare.c */
    void (*then)(struct call *c);   /* guards.c */
    const char *trouble;
    struct replay_job *replay; /* replays.c: what follows the dry run, or NULL. */
    bool dry_run;
    bool is_patch;
    bool is_blind;      /* It replaces specs that the caller may not have read. */
    bool is_own_change; /* self.c: it has checked c->ops, which subtree.c would refuse. */
    /* The dry run may exceed the size of one change, since it will be applied in parts. */
    bool parts;
    bool moves; /* Credentials are exported encrypted for the cluster that owns @public_key. */
    uint8_t public_key[32];
    struct slice zone;   /* The last time zone that was validated. Many budgets share one. */
    struct slice member; /* members.c */
    enum member_wish wish;
    bool invite;
    struct slice route; /* routes.c */
    struct {
        struct slice fault, percent;
        uint64_t ms; /* The duration; 0 ends the drill. */
    } drill;
    struct key_rotation *rotation;   /* rotation.c */
    struct mcp_login_id *mcp_logins; /* mcp.c: the filter. */
    struct download *download;       /* backups.c: the backup that is being sent. */
    void (*stream)(struct call *c);
    /* events.c: the event stream, which continues with the event that follows `after`. */
    bool follows, away;
    _Atomic bool gone; /* The client disconnected while the call was on the Raft loop. */
    uint64_t after;
    struct list watch; /* Raft loop: in events.watchers. */
    struct timer beat;
    struct slice wanted; /* The id or name from the path. */
    /* providers.c: the index of the credential being tested, and the results so far. */
    size_t at;
    struct jsonw items;
    struct usage_scan *usage; /* usage.c: the scan in progress, freed with the call. */
    struct listing *listing;  /* listing.c: set while the call reads a clone of the state. */
    /* The response. */
    int status;
    struct buf out;
    const char *content_type;
    const char *location; /* Of what the call has created, or NULL. */
    bool is_media;        /* It is a file that a client has uploaded. */
    uint64_t revision;
};

/* Only a role in the cluster shows our cost and list prices. All others get the amount charged in
 * their place, which is the same unless they have a rate card. */
static inline bool call_sees_cost(const struct call *c)
{
    return c->within.n == 0 && !c->is_self;
}

void call_free(struct call *c);
/* Raft loop. For a call that needs a higher feature level: returns true if the cluster is about to
 * reach it, and then runs @again. */
bool call_awaits_level(struct call *c, void (*again)(struct call *c));
/* Counts a call as finished. The last one completes a pending close. */
void api_call_ended(struct api *a);
/* Worker: hands the call to the raft loop; @linearizable waits for a barrier first. */
void call_to_raft(struct call *c, void (*run)(struct call *c), bool linearizable);
/* Raft loop: returns the call to the worker, which sends the response. */
void call_answer(struct call *c, int status);
/* Worker: sends c->out as the response. */
void call_reply(struct call *c, int status);
/* Raft loop: returns the call to the worker, where @begin streams the response. @begin runs only if
 * c->exchange still exists. */
void call_stream(struct call *c, void (*begin)(struct call *c));
/* Returns @spec with lenient spellings normalized (base/spec/convert/mend.h). */
struct slice resources_mend(struct call *c, enum kind k, struct slice spec);
void call_error(struct call *c, int status, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
void call_too_large(struct call *c); /* Rejects a change that exceeds one log entry. */
void call_result(struct call *c, const struct fsm_result *r); /* Reports a failed command. */
/* Raft loop: submits @cmd to the leader in the caller's name, then runs @done. Returns Q_ETOOBIG,
 * without running @done, if the command is too large. */
int call_submit(struct call *c, struct cmd *cmd, void (*done)(struct submit *s));
/* Worker: sends an error response immediately. */
void call_refuse(struct call *c, int status, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* The value of a query parameter, decoded into the arena; "" when absent. */
struct slice call_param(struct call *c, const char *name);
struct slice call_decode(struct call *c, struct slice percent);
/* Raft loop: submits c->ops as one atomic change. @then runs once it has been applied and, where
 * required, confirmed by the other nodes. */
void call_change(struct call *c, void (*then)(struct call *c));
/* Writes `unconfirmed`, if any node did not confirm the change. */
void call_tell_unconfirmed(const struct call *c, struct jsonw *w);

/* Worker: resumes a waiting call. It is dispatched once its body is complete and its caller is
 * authenticated. */
void api_go_on(struct call *c);

/* dispatch.c: runs on the worker, after authentication. */
void dispatch_call(struct call *c);
/* subtree.c: Raft loop, or a listing. All three pass a call that is not restricted to a team. */
bool subtree_shows(const struct call *c, enum kind k, struct slice name);
/* These check the stored resource, and c->ops as they will be stored. On false, the error response
 * has been sent. */
bool subtree_may_touch(struct call *c, enum kind k, struct slice name);
bool subtree_may_change(struct call *c);
/* Returns whether the caller acts for a team, and can neither replace nor delete @r. */
bool subtree_is_read_only(struct call *c, const struct resource *r);
/* Returns whether the caller may change the budget @name or, for a value of `each`, its parent. */
bool subtree_may_raise(struct call *c, struct slice name);
/* playground.c */
void playground_try(struct call *c, struct slice name);
void playground_post(struct call *c);

/* transcribe.c */
void transcribe_post(struct call *c);

/* auth.c */
#define AUTH_TOKEN_BYTES 42 /* Includes the terminating NUL. */
#define AUTH_EXPECTED    "Send the admin token as a bearer token."
/* Generates a named token and its SHA-256. */
void auth_token_make(char text[AUTH_TOKEN_BYTES], uint8_t hash[32]);
/* Classifies the bearer token by its format and returns its SHA-256. */
enum auth_who auth_bearer(const struct api *a, const struct exchange_request *q,
                          uint8_t ret_hash[32]);
/* Returns the bearer token, or "" if there is none. */
struct slice auth_token(const struct exchange_request *q);
/* Verifies the token, then calls api_go_on() or rejects the call. */
void auth_verify(struct call *c);
/* The same for a bearer token that may be an API key. */
void auth_verify_key(struct call *c, struct slice token);
/* Raft loop. Whether the token or session of a call that lasts has been revoked or has expired. */
bool auth_has_ended(const struct call *c);
void auth_whoami(struct call *c);
/* login.c: validates a token of the OIDC issuer, then calls auth_verify() or rejects the call. */
void login_verify(struct call *c, struct slice token);
bool login_is_path(struct slice path);
void login_route(struct call *c);
/* declare.c: keys in resource files. */
#define KEY_NAME_CHARS_MAX 48 /* The name is part of the secret that clients send. */
#define KEY_NAME_EXPECTED \
    "a key's name is its public id: 1 to 48 letters and digits, with -, _ and . between them"
bool declare_name_ok(struct slice name);
/* A team admin could otherwise import a text that another team's clients send beside their key. */
#define KEY_HASH_BY_ADMIN "keys from other gateways are brought in by an admin"
/* Parses "sha256:HEX" or HEX. Returns Q_EINVAL and sets @err otherwise. */
int declare_hash(struct slice text, uint8_t ret[32], struct errmsg *err);
/* Raft loop: removes `hash` from @op's spec. *@ret_stored is the key's stored spec or, for a new
 * key, a spec that holds only its MAC. */
int declare_key(struct call *c, struct cmd_resource_op *op, const struct resource *old,
                struct slice *ret_stored, struct errmsg *err);
void declare_write_secrets(const struct call *c,
                           /* Writes `keys`, the secrets that this call generated. */
                           struct jsonw *w);
void declare_wipe_secrets(struct call *c);
/* tokens.c */
void tokens_list(struct call *c);
void tokens_create(struct call *c);
void tokens_delete(struct call *c, struct slice name);
void tokens_log_out(struct call *c);
void tokens_end_logins(struct call *c, struct slice person);
void tokens_list_agents(struct call *c);
void tokens_end_agent(struct call *c, struct slice id);
/* self.c */
struct self_world self_world_of(struct call *c); /* Raft loop. */
/* Worker. Parses the body into @to. On false, the error response has been sent. */
bool self_read_body(struct call *c, const struct field_table *t, void *to);
/* Raft loop. Responds with the request that the call's CMD_BUDGET_REQUEST has made or decided.
 * @approval_url may be NULL. */
void self_request_respond(struct call *c, int status, const char *approval_url);
void self_get(struct call *c);
void self_models(struct call *c);
void self_key_create(struct call *c);
void self_key_delete(struct call *c, struct slice name);
/* Raft loop: deletes the personal keys of @person. Runs @then. */
void self_keys_end(struct call *c, struct slice person, void (*then)(struct call *c));
void self_request_create(struct call *c);
void self_request_withdraw(struct call *c, struct slice id);
void self_requests_list(struct call *c);
void self_request_approve(struct call *c, struct slice id);
void self_request_decline(struct call *c, struct slice id);

/* self_approval.c */
void self_approval_begin(struct call *c);
void self_approval_confirm(struct call *c);
/* audit.c: @rest is what follows "audit/". */
void audit_get(struct call *c, struct slice rest);

/* page.c: Raft loop. A cursor is the sort key of the last item returned, usually its name. */
#define PAGE_CURSOR_BYTES_MAX (3 * NAME_BYTES_MAX + 6)
struct page {
    size_t left;        /* How many more items fit on this page. */
    struct slice after; /* The cursor of the last item so far. */
    bool more;
};
/* Parses ?limit= and ?after=, which may have at most @max bytes. On false, the error response has
 * been sent. */
bool page_begin(struct call *c, size_t max, struct page *ret);
bool page_limit(struct call *c, size_t otherwise, size_t *ret);
/* Likewise for ?values=, the number of values that a summary of `each` lists. */
#define PAGE_VALUES_MAX 100
bool page_values(struct call *c, size_t *ret);
/* Adds the item at @cursor to the page. Returns false if the page is full. */
bool page_take(struct page *p, struct slice cursor);
void page_end(const struct page *p, struct jsonw *w); /* Writes `next`, if more items follow. */

/* resources.c */
void resources_get(struct call *c, enum kind k, struct slice name);
void resources_list(struct call *c, enum kind k);
/* Writes the spec as the caller is allowed to see it. */
void resources_show(const struct call *c, const struct resource *r, struct buf *out);
/* Adds the fields that a blind write removes to c->warning, once the specs are final. */
void resources_warn_omitted(struct call *c);
/* Raft loop: seals and validates @op's spec. On false, the error response has been sent. */
bool resources_prepare(struct call *c, struct cmd_resource_op *op);
void resources_put(struct call *c, enum kind k, struct slice name);
void resources_patch(struct call *c, enum kind k, struct slice name);
void resources_run_patch(struct call *c); /* Raft loop: c->ops[0] is the patch. */
void resources_delete(struct call *c, enum kind k, struct slice name);
void resources_apply(struct call *c);
/* guards.c: runs @then on the Raft loop if the guardrail patterns in c->ops compile, and rejects
 * the call otherwise. */
void guards_validate(struct call *c, void (*then)(struct call *c));
void trial_post(struct call *c, struct slice guardrail);
bool trial_is_waiting(const struct trial *t); /* On the worker. NULL is fine, also below. */
void trial_free(struct trial *t);
/* preview.c: Raft loop. Reports what c->ops would change. */
void preview_run(struct call *c);
/* keys.c: @rest is what follows "keys". */
void keys_post(struct call *c, struct slice rest);
void keys_list_children(struct call *c);
void keys_get_child(struct call *c, struct slice id);
void keys_revoke_child(struct call *c, struct slice id);
/* budgets.c */
void budgets_status(struct call *c, struct slice name);
void budgets_values(struct call *c, struct slice name);
void budgets_history(struct call *c, struct slice name);
struct self_budgets;
void budgets_write_own(struct call *c, const struct self_budgets *own,
                       struct jsonw *w); /* Raft loop. */
/* drill.c */
void drill_post(struct call *c, struct slice provider);
/* routes.c */
void routes_explain(struct call *c, struct slice name);
/* limits.c */
void limits_status(struct call *c);
/* prices.c */
void prices_get(struct call *c);
/* providers.c */
void providers_status(struct call *c);
void providers_test(struct call *c, struct slice name);
void providers_list_margins(struct call *c);
void providers_reset_margins(struct call *c);
/* mcp.c */
void mcp_servers_test(struct call *c, struct slice name);
void mcp_servers_tools(struct call *c, struct slice name);
void mcp_servers_approve(struct call *c, struct slice name);
void mcp_list_logins(struct call *c);
void mcp_delete_logins(struct call *c);
/* health.c */
void health_status(struct call *c);
void health_metrics(struct call *c);
/* rotation.c */
void rotation_get(struct call *c);
void rotation_post(struct call *c);
/* upgrade.c */
void upgrade_hold(struct call *c);
void upgrade_finalize(struct call *c);
void cluster_time_set(struct call *c);
void cluster_time_write(struct consensus *k, struct jsonw *w);
void upgrade_write_hold(const struct fsm *f, struct jsonw *w); /* `feature_level_hold` */
/* usage.c */
void usage_get(struct call *c);
void usage_forecast(struct call *c); /* usage_forecast.c */
/* members.c: @action is what follows "cluster/". */
void members_post(struct call *c, struct slice action);
const char *members_wish_text(enum member_wish w);
/* adjust.c */
/* Parses "+50usd", "-0.5" or "1000" as an amount in the unit of a budget. */
bool adjust_amount(struct slice text, enum unit u, bool *ret_credit, i128 *ret);
void adjust_post(struct call *c, struct slice name);
void adjust_override(struct call *c, struct slice name);
void adjust_resolve(struct call *c, struct slice name);
void presumed_list(struct call *c);
void presumed_settle(struct call *c);
/* events.c */
void events_get(struct call *c);
void events_webhook(struct call *c, struct slice name); /* Reports delivery progress. */
void webhooks_test(struct call *c, struct slice name);
void events_alerts(struct call *c);
void events_on_writable(struct call *c);
/* Returns true if the call is on the Raft loop. It is then freed when it returns. */
bool events_on_close(struct call *c);
/* cluster.c */
void cluster_get(struct call *c);
/* backups.c */
void backups_download(struct call *c);
void backups_on_writable(struct call *c);
/* Ends the download, if any. Returns false if a read is in flight, which then frees the call. */
bool backups_release(struct call *c);
void backups_status(struct call *c);
/* datasets.c */
void datasets_fill(struct call *c, struct slice name);
void datasets_edit(struct call *c, struct slice name);
/* Worker: replaces a title in the parameter `dataset` with the dataset's name, and runs @then. */
void datasets_resolve(struct call *c, void (*then)(struct call *c));
/* Raft loop. Parses the dataset that has the name or title in c->wanted, and puts its name there.
 * On false, an error response has been sent. */
bool datasets_find(struct call *c, struct spec *ret);
/* Runs @run on the raft loop with @name in c->wanted, if this node keeps records. */
void datasets_call(struct call *c, struct slice name, void (*run)(struct call *c));
/* Raft loop. Parses a stored resource. On false, a 404 response has been sent. */
/* Responds to a write that authored_ingest() failed with @status. */
void datasets_refuse(struct call *c, int status, const char *why);
bool datasets_spec(struct call *c, enum kind kind, struct slice name, struct spec *ret);
/* annotations.c */
void annotations_serve(struct call *c);
void annotations_serve_named(struct call *c, struct slice id);
/* experiment_report.c */
void experiment_report_dataset(struct call *c, struct slice name);
void experiment_report_team(struct call *c);
/* experiments.c */
void experiments_post(struct call *c, struct slice dataset);
/* batches.c */
void batches_status(struct call *c, struct slice key);
/* erase.c */
void erase_call(struct call *c);
/* media.c */
void media_call(struct call *c, struct slice id);
/* requests.c */
void requests_list(struct call *c);
void requests_get(struct call *c, struct slice id);

#endif /* NODE_ADMIN_API_API_I_H_ */
