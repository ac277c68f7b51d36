/* Inside the admin API. A call is one request: parsed on the worker, run on the raft loop, answered
 * on the worker again. The exchange may be gone by then. */
#ifndef NODE_ADMIN_API_API_I_H_
#define NODE_ADMIN_API_API_I_H_

#include <stdatomic.h>

#include "base/arena.h"
#include "base/json.h"
#include "base/limits.h"
#include "base/list.h"
#include "node/admin/api/api.h"
#include "node/admin/api/usage_found.h"
#include "node/gov/confirm.h"
#include "node/gov/level.h"
#include "raft/state/usage_scan.h"
#include "raft/table/snapshot_file.h"

#define API_BODY_BYTES_MAX   (4u << 20)
#define API_ANSWER_BYTES_MAX (64u << 20)

struct api {
    struct api_cfg cfg;
    uint8_t token_hash[32];
    struct mailbox *mailbox; /* Of the worker. */
    struct usage_kept usage;
    size_t n_calls;
    bool closing;
    void (*close_cb)(void *arg);
    void *close_arg;
};

enum auth_who { AUTH_NOBODY, AUTH_ADMIN, AUTH_NAMED, AUTH_PERSON };

struct key_told { /* The secret of a key that the change made. */
    struct key_told *next;
    const char *id;
    char text[96];
};

struct call {
    struct letter letter;
    struct api *api;
    struct exchange *exchange; /* NULL: the client has left. */
    struct arena arena;
    struct buf body;
    struct slice method, path, query; /* In the arena. The path after /admin/v1/. */
    struct slice if_match;
    struct slice who; /* The name of the token; "": not known yet. */
    enum token_role role;
    struct slice team, *teams; /* That the caller manages: in this call ("": none), and all. */
    size_t n_teams;
    struct slice within; /* The team that this call is confined to; "": none. */
    int64_t login_ms;    /* When a person has logged in; 0: it is an admin token. */
    struct inner *inner; /* playground.c: the gateway is being asked. */
    uint8_t token_hash[32];
    bool is_whole; /* All of the request has come, or more than is taken. */
    bool is_too_large;
    bool is_asking; /* The raft loop, or an issuer, is being asked whose token it is. */
    bool is_login;  /* login.c: somebody who has no token yet. */
    bool done;      /* Answered. */
    /* The raft loop's part. */
    void (*run)(struct call *c); /* After the barrier, for reads. */
    struct barrier barrier;
    struct submit submit;
    struct confirm confirm;
    struct level_wait level;
    struct buf cmd;
    struct cmd_resource_op *ops;
    size_t n_ops;
    char key_text[96]; /* A secret that is told once; wiped. */
    const char *key_id;
    struct key_told *told;        /* declare.c */
    void (*then)(struct call *c); /* guards.c */
    const char *trouble;
    bool dry_run;
    bool parts; /* What is tried may be more than one change holds: it is made in several. */
    bool moves; /* Credentials are told so that the cluster of @public_key can open them. */
    uint8_t public_key[32];
    struct slice zone;   /* The last time zone that was found: many budgets have the same. */
    struct slice member; /* members.c */
    enum member_wish wish;
    bool invite;
    struct slice route; /* routes.c */
    struct {
        struct slice fault, percent;
        uint64_t ms; /* 0: it ends. */
    } drill;
    /* A snapshot on its way out; the copy is freed when it ends. */
    struct fsm_snapshot *snapshot;
    struct snapshot_writer writer;
    void (*stream)(struct call *c);
    /* events.c: a stream of events, its next one after `after`. */
    bool follows, away;
    _Atomic bool gone; /* Away, and the client has left. */
    uint64_t after;
    struct list watch; /* Raft loop: in events.watchers. */
    struct timer beat;
    struct slice wanted; /* requests.c: an id, as it stands in the path. */
    /* providers.c: what is being asked, and with which credential. */
    size_t at;
    struct jsonw items;
    struct usage_scan *usage; /* usage.c: what is being read; freed with the call. */
    /* The answer. */
    int status;
    struct buf out;
    const char *content_type;
    uint64_t revision;
};

void call_free(struct call *c);
/* Raft loop, for a call that needs a higher feature level. True: it is about to come, and @again
 * runs then. */
bool call_awaits_level(struct call *c, void (*again)(struct call *c));
void api_call_ended(struct api *a); /* One less; the last one ends an api that is closing. */
/* Worker: hands the call to the raft loop; @linearizable waits for a barrier first. */
void call_to_raft(struct call *c, void (*run)(struct call *c), bool linearizable);
/* Raft loop: back to the worker, where it is answered. */
void call_answer(struct call *c, int status);
/* Worker: answers with c->out. */
void call_reply(struct call *c, int status);
/* Raft loop: back to the worker, where @begin answers piece by piece; c->exchange is there. */
void call_stream(struct call *c, void (*begin)(struct call *c));
/* @spec with the spellings of its author replaced by those that are read (base/spec/mend.h). */
struct slice resources_mend(struct call *c, enum kind k, struct slice spec);
void call_error(struct call *c, int status, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
void call_too_large(struct call *c); /* A change that fits into no entry of the log. */
void call_result(struct call *c, const struct fsm_result *r); /* An error of a command. */
/* On the raft loop: @cmd goes to the leader, in our name; @done follows. Q_ETOOBIG: it does not. */
int call_submit(struct call *c, struct cmd *cmd, void (*done)(struct submit *s));
/* Worker: answers at once. */
void call_refuse(struct call *c, int status, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* The value of a query parameter, decoded into the arena; "" when absent. */
struct slice call_param(struct call *c, const char *name);
struct slice call_decode(struct call *c, struct slice percent);
/* Raft loop: submits c->ops as one atomic change; @then runs when it was applied well, and
 * confirmed where that is needed. */
void call_change(struct call *c, void (*then)(struct call *c));
void call_tell_unconfirmed(const struct call *c, struct jsonw *w); /* The member, if any are. */

/* Worker: something came that the call was waiting for. Routes it once it is whole and it is known
 * who asks. */
void api_go_on(struct call *c);

void api_metrics(struct call *c);
/* dispatch.c: worker; it is known who asks. */
void dispatch_call(struct call *c);
/* subtree.c: raft loop. All are true of a call that is not confined to a team. */
bool subtree_shows(const struct call *c, enum kind k, struct slice name);
/* Of what is stored under a name; of c->ops as they will be stored. False: refused. */
bool subtree_may_touch(struct call *c, enum kind k, struct slice name);
bool subtree_may_change(struct call *c);
/* playground.c */
void playground_try(struct call *c, struct slice name);

/* auth.c */
#define AUTH_TOKEN_BYTES 42 /* With the 0. */
/* A new named token, and its SHA-256. */
void auth_token_make(char text[AUTH_TOKEN_BYTES], uint8_t hash[32]);
/* Whose the bearer token may be, and its SHA-256. */
enum auth_who auth_bearer(const struct api *a, const struct exchange_request *q,
                          uint8_t ret_hash[32]);
/* The bearer token; "": none. */
struct slice auth_token(const struct exchange_request *q);
void auth_ask(struct call *c);  /* Whose the token is: api_go_on() follows, or a refusal. */
void auth_tell(struct call *c); /* Who the caller is. */
/* login.c: a token of the issuer: auth_ask() follows, or a refusal; and the way to one. */
void login_ask(struct call *c, struct slice token);
bool login_is_path(struct slice path);
void login_route(struct call *c);
/* declare.c: keys in resource files. */
#define KEY_NAME_CHARS_MAX 48 /* A part of what clients send. */
#define KEY_NAME_EXPECTED \
    "a key's name is its public id: 1 to 48 letters and digits, with -, _ and . between them"
bool declare_name_ok(struct slice name);
/* A text of one's own choice may be what the clients of another team send beside their key. */
#define KEY_HASH_BY_ADMIN "keys from other gateways are brought in by an admin"
/* "sha256:HEX" or HEX; Q_EINVAL: "expected ...". */
int declare_hash(struct slice text, uint8_t ret[32], struct errmsg *err);
/* Raft loop: takes `hash` out of @op's spec. *ret_stored: what is stored of the key, or as if. */
int declare_key(struct call *c, struct cmd_resource_op *op, const struct resource *old,
                struct slice *ret_stored, struct errmsg *err);
void declare_tell(const struct call *c, struct jsonw *w); /* "keys": the secrets that were made. */
void declare_forget(struct call *c);
/* tokens.c */
void tokens_list(struct call *c);
void tokens_create(struct call *c);
void tokens_delete(struct call *c, struct slice name);
void tokens_log_out(struct call *c);
void tokens_end_logins(struct call *c, struct slice person);
/* audit.c: @rest is what follows "audit/". */
void audit_get(struct call *c, struct slice rest);

/* page.c: raft loop. A place in a list is the name of its last item, or what else orders it. */
#define PAGE_CURSOR_BYTES_MAX (NAME_BYTES_MAX + 3)
struct page {
    size_t left;        /* So many more fit. */
    struct slice after; /* The last item so far. */
    bool more;
};
/* What ?limit= and ?after= say; the latter is at most @max bytes. False: wrong, and answered. */
bool page_begin(struct call *c, size_t max, struct page *ret);
bool page_limit(struct call *c, size_t otherwise, size_t *ret);
/* The item at @cursor is the next; false: it belongs to the next page. */
bool page_take(struct page *p, struct slice cursor);
void page_end(const struct page *p, struct jsonw *w); /* The member `next`, if there is one. */

/* resources.c */
void resources_get(struct call *c, enum kind k, struct slice name);
void resources_list(struct call *c, enum kind k);
/* The spec as the caller may see it. */
void resources_show(const struct call *c, const struct resource *r, struct buf *out);
void resources_put(struct call *c, enum kind k, struct slice name);
void resources_patch(struct call *c, enum kind k, struct slice name);
void resources_run_patch(struct call *c); /* Raft loop: c->ops[0] is one. */
void resources_delete(struct call *c, enum kind k, struct slice name);
void resources_apply(struct call *c);
/* guards.c: @then runs on the raft loop when the patterns of c->ops are good; else it is said why.
 */
void guards_try(struct call *c, void (*then)(struct call *c));
/* preview.c: raft loop; what c->ops would change. */
void preview_run(struct call *c);
/* keys.c: @rest is what follows "keys". */
void keys_post(struct call *c, struct slice rest);
/* budgets.c */
void budgets_status(struct call *c, struct slice name);
/* drill.c */
void drill_post(struct call *c, struct slice provider);
/* routes.c */
void routes_explain(struct call *c, struct slice name);
/* limits.c */
void limits_status(struct call *c);
/* prices.c */
void prices_get(struct call *c);
/* providers.c: their credentials, and whether they answer. */
void providers_status(struct call *c);
void providers_test(struct call *c, struct slice name);
/* health.c */
void health_status(struct call *c);
/* usage.c */
void usage_get(struct call *c);
/* members.c: @action is what follows "cluster/". */
void members_post(struct call *c, struct slice action);
const char *members_wish_text(enum member_wish w);
/* adjust.c */
void adjust_post(struct call *c, struct slice name);
void adjust_override(struct call *c, struct slice name);
void adjust_resolve(struct call *c, struct slice name);
/* events.c */
void events_get(struct call *c);
void events_webhook(struct call *c, struct slice name); /* How far it has been told. */
void events_on_writable(struct call *c);
/* True: the call comes back from the raft loop by itself and is freed then. */
bool events_on_close(struct call *c);
/* cluster.c */
void cluster_get(struct call *c);
void cluster_snapshot(struct call *c);
void cluster_on_writable(struct call *c);
/* datasets.c */
void datasets_fill(struct call *c, struct slice name);
void datasets_show(struct call *c, struct slice name);
/* Runs @run on the raft loop with @name in c->wanted, if this node keeps records. */
void datasets_call(struct call *c, struct slice name, void (*run)(struct call *c));
/* Raft loop. False: there is no such resource, and that is answered. */
bool datasets_spec(struct call *c, enum kind kind, struct slice name, struct spec *ret);
/* experiments.c */
void experiments_post(struct call *c, struct slice dataset);
/* batches.c */
void batches_status(struct call *c, struct slice key);
/* requests.c */
void requests_list(struct call *c);
void requests_get(struct call *c, struct slice id);

#endif /* NODE_ADMIN_API_API_I_H_ */
