/* The request core: what every authenticated request has, whichever endpoint serves it.
 *
 *   match an endpoint -> auth -> filters -> permission -> body -> handler -> close
 *
 * Every failure also goes to close, so each request gets one response and one log entry. An
 * endpoint's own state is in r->ctx and a filter's in r->filters; neither adds fields here.
 * Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_REQ_H_
#define NODE_PIPELINE_REQUEST_REQ_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/chunkq.h"
#include "node/admission/facts.h"
#include "node/gov/permit/permit_hold.h"
#include "node/pipeline/request/worker.h"

/* SDKs retry twice, each time after at most a minute, so a longer wait only makes them hang. */
#define RETRY_WORTH_S_MAX 120

/* An error to be sent to the client. */
struct req_error {
    int http; /* The HTTP status; 0 means no error. */
    const char *code;
    const char *message; /* Static, or in the request's arena. */
    /* What follows the message for the client (base/wording/cure.h), or NULL. Records leave it out,
     * because they shorten what they keep. */
    const char *cure;
    const char *param; /* The request field at fault, or NULL. */
    /* More members of the error object, as JSON without braces, or NULL. */
    const char *extra;
    const char *allow;     /* The Allow header of a 405, or NULL. */
    int64_t retry_after_s; /* The Retry-After header; -1 omits it. */
    int should_retry;      /* The x-should-retry header: 1 or 0; -1 omits it. */
    int64_t resets_at_ms;  /* When the budget that refused the request is renewed; 0 if never. */
    const char *quota_id;  /* Its period in Google's terms, such as "BudgetPerDay", or NULL. */
    const char *budget;    /* The name of the budget that refused the request, or NULL. */
    const struct permit_view *rate_limit; /* The caller's limit that refused it, or NULL. */
    bool http_is_set; /* That budget sets the status, so every client gets it. */
    bool logged;      /* The request's record already explains this error. */
    bool try_next;    /* An attempt was refused, but the next target may be tried. */
    bool is_final;    /* No other target is tried, although the status is 5xx. */
    /* The target can never serve the request, so another target's error is more useful. */
    bool unusable;
};

/* Who sent the request. The auth step fills in all but the attribution. */
struct req_caller {
    const struct view_key *key;
    struct slice subject; /* The subject of the JWT that stands in for the key; empty if none. */
    struct slice access_token;          /* The login token, JWT or personal key; empty if none. */
    struct slice secret;                /* The key or personal key as it was sent; empty if none. */
    const struct person_claims *claims; /* Of a JWT or login token; otherwise NULL. */
    struct view_facts attribution;      /* User, session and tags; set by req_attribute(). */
    struct naming_masked *own_user;     /* Private to naming_own_user(). */
    struct naming_offers *offers; /* Further users and tags that it names, or NULL; see naming.h. */
    const struct agent *agent;    /* The coding agent that it comes from, or NULL; see agent.h. */
    struct slice vendor_key; /* The client's own provider key (`byok: allow`); empty if none. */
    const uint8_t *old_mac;  /* Of its secret, unless that is its key's current one. */
};

struct req_body {
    struct chunkq data; /* What has arrived so far. */
    bool done;          /* It is complete. */
    bool discard;       /* It is invalid or no longer needed; the rest is read and dropped. */
    bool too_large;     /* It is over the node's limit. */
    unsigned version;   /* How often it has been replaced. */
    uint64_t counted;   /* Its share of worker->bodies, copies included. */
    struct quota_meter *meter;    /* The team that this also counts for, or NULL. */
    struct slice text;            /* The result of req_body_text(), while it is current. */
    const struct chat_scan *scan; /* Set for a model call. */
};

/* What one attempt has cost. */
struct req_cost {
    i128 pusd, discount_pusd, markup_pusd; /* As in struct usage_sums. */
    uint64_t input_tokens, cached_tokens, cache_write_tokens, output_tokens;
    uint64_t saved_pusd, saved_markup_pusd; /* As in a row. */
    uint64_t usage_facts;                   /* As in a row. */
    bool is_unpriced;                       /* The price is not known, so @pusd is too low. */
    bool is_twice;                          /* Another call has taken this one's place. */
};

/* The cost of a call that has let go of its request. If the request is logged first, it gets a row
 * of its own, because stored rows never change. It belongs to the attempt, and starts zeroed. */
struct req_late_cost {
    struct req *req; /* Set until the request is logged, and so long are these valid: */
    const struct record_call *call; /* NULL if it is the request's only one. */
    struct list peers;              /* A ring of those of one request. */
    bool has_rival;                 /* Another call may serve the client instead. */

    struct buf row;           /* From then on, its row without the cost, */
    struct miss_watch *watch; /* and the request's watch, if that is to divide the cost. */
    uint64_t number;          /* Of the record in the worker's ring that gets the cost, or 0. */
    struct req_cost cost;
};

/* The content of a response for the record, in one of two forms. It is decoded only when the row is
 * written, because that happens on another thread if it is long. */
struct req_output {
    struct chunkq plain;
    struct buf escaped; /* The inside of a JSON string, which may end within an escape. */
};

static inline void req_output_deinit(struct req_output *o)
{
    chunkq_deinit(&o->plain);
    buf_deinit(&o->escaped);
}

/* Why a request is deliberately held, which is not the gateway's overhead. The time that nodes need
 * to agree on a budget's lease is overhead. */
enum req_wait_reason {
    REQ_WAIT_NONE,
    REQ_WAIT_QUEUE,
    REQ_WAIT_RATE_LIMIT,
    REQ_WAIT_BUDGET,
    REQ_WAIT_GUARDRAIL,
    REQ_WAIT_CACHE,
    REQ_WAIT_RETRY,
    REQ_WAIT_AUTHORIZER,
    REQ_WAIT_N_
};
struct req_waits {
    enum req_wait_reason current, longest;
    uint64_t since_us, us[REQ_WAIT_N_ - 1]; /* REQ_WAIT_NONE has no time. */
};

/* What the request log stores beyond the fixed-size record. Slices are empty when not known. */
struct req_log {
    struct req_late_cost *late;        /* Set if an attempt has outlived the client. */
    struct miss_watch *watch;          /* Set if a prompt cache miss would be explained. */
    struct slice traceparent;          /* The W3C header as the client sent it. */
    struct slice trace;                /* The trace id to use if there is no such header. */
    struct slice prompt;               /* The stored prompt that was expanded into the request. */
    struct slice owners;               /* As in a row. */
    struct origin_users *users;        /* Those of the owners that the client has named, or NULL. */
    const struct quotes_entry *quotes; /* See quotes.h; usually NULL. */
    struct slice route_targets;        /* As in a row, for the latest attempt. */
    /* The first choice, if health has put another target before it. */
    const struct record_attempt *avoided;
    uint64_t prompt_version;
    uint64_t response_key;     /* As in a row. */
    uint64_t prompt_hash;      /* As in a row, once @is_hashed is set. */
    struct exported *exported; /* See exported.h; usually NULL. */
    struct req_waits waits;
    struct slice share; /* As in a row, like @priority. */
    uint64_t priority;
    uint64_t cached_tokens, cache_write_tokens, request_bytes, output_limit;
    struct facts facts;
    uint64_t saved_pusd, saved_markup_pusd; /* As in a row. */
    bool cache_hit;                         /* The response came from the response cache. */
    bool is_hashed;
    bool with_content;      /* The body and @output are stored too. */
    bool is_own_list;       /* See ROW_OWN_LIST. */
    bool is_output_checked; /* Each of the team's guardrails has already seen @output. */
    bool only_errors;       /* The request is routine, and is logged only if it fails. */
    /* Time spent waiting for providers, which does not count as overhead. */
    uint64_t upstream_us;
    uint64_t sent_us; /* The start of such a time that has not been added yet, or 0. */
    uint64_t work_us; /* Time spent borrowed. Whoever sets @upstream_us resets it. */
    struct req_output output;
    struct slice input_preview; /* As in a row; NULL until it has been looked for. */
    struct slice tools;      /* The names of the tools that the response calls, as a JSON array. */
    struct slice rpc_method; /* The method of a remote procedure call that is not a model call. */
};

struct req {
    struct req_worker *worker;
    struct list link;          /* In worker->open. */
    struct exchange *exchange; /* NULL once it has closed. */
    struct arena *arena;       /* The exchange's arena, which also holds this struct. */
    char id[RECORD_ID_BYTES];

    const struct endpoint *endpoint;
    struct slice params[ENDPOINT_PARAMS_MAX]; /* Captures of the path, still percent-encoded. */
    struct slice alias;   /* The path as the client sent it if a filter replaced it; else empty. */
    enum dialect dialect; /* The client's API format, in which errors are written. */
    bool running;         /* The driver is on the stack. */
    void *ctx;            /* The state of the endpoint's handler. */
    struct filter_link *filters; /* The attached filters with their state. */

    const struct req_step *step; /* The current step. */
    void *step_state;            /* Belongs to that step; reset when the next one starts. */
    struct pure_job *read;       /* What the step waits for after pure_job_read(). */
    struct loan *loan;           /* Set while the request is borrowed (borrow.h). */

    struct view *view; /* The configuration that the request sees; set by the auth step. */
    struct req_old_view *old_views; /* Those that it saw earlier; see req_switch_view(). */
    struct req_caller caller;
    struct view_path budgets;  /* The caller's budgets; later, those of the latest attempt. */
    struct each_skip *skipped; /* Rules with `each` whose instances it did not wait for. */
    struct permit_path limits; /* The rate limits of the latest attempt. */
    bool budgets_found;
    bool has_own_headers;     /* There may be an x-quorate-* header; saves lookups if not. */
    bool has_authorizer;      /* See authorized.h. */
    bool several_vendor_keys; /* The client sent different provider keys. */
    struct req_body body;
    uint64_t timeout_ms; /* The client's limit for the whole request; 0 if none. */
    struct timer deadline;
    struct req_key_wait *key_wait; /* Set once it has waited for a new child key. */

    bool responded; /* The response, or an error, has been started. */
    bool head_sent; /* The head of a stream was sent ahead of the response, for keep-alives. */
    struct req_error error;
    struct record *record; /* Status, attempts, tokens and cost, for the request log. */
    struct req_log log;
    struct coverage_notes coverage;
};

/* --- control flow (req.c) --- */

/* The gateway listener's serve_cfg.on_request; @arg is the req_worker. */
void req_on_request(struct exchange *e, void *arg);
/* Continues after a step has waited. @r may be freed, so this must be the callback's last use of
 * it. */
void req_resume(struct req *r, enum step_result next);
/* Makes the driver continue with the list @steps. The calling step must return the result. */
enum step_result req_continue_with(struct req *r, const struct req_step *steps);
/* Sets r->error, with a copy of the message, and returns STEP_REFUSED. */
enum step_result req_fail(struct req *r, int http, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Returns the path for a message. It omits long segments, where a client may have put its key. */
const char *req_shown_path(struct req *r);
/* Fails a waiting request from a callback: cancels its step and sends @e. */
void req_fail_now(struct req *r, const struct req_error *e);
/* Makes @view the request's view. The previous one stays valid until the request ends, because the
 * state of filters and handlers may point into it. */
void req_switch_view(struct req *r, struct view *view);
/* Limits the rest of the request to @timeout_ms. */
void req_set_timeout(struct req *r, uint64_t timeout_ms);

/* --- waiting (wait.c) --- */

/* Adds the current wait to the record and starts another, which ends when the request or its
 * attempt resumes. Returns STEP_WAIT. */
enum step_result req_wait(struct req *r, enum req_wait_reason reason);
static inline void req_wait_end(struct req *r)
{
    if (r->log.waits.current != REQ_WAIT_NONE) {
        (void)req_wait(r, REQ_WAIT_NONE);
    }
}

/* --- the caller (auth.c, attribution.c, each.c) --- */

extern const struct req_step req_auth_step;
/* Resumes the requests that were waiting for the node to join its cluster. */
void req_worker_joined(struct req_worker *w);

/* Returns an x-quorate-* header, or a slice with a NULL pointer if it is absent. Valid after
 * auth. */
static inline struct slice req_own_header(const struct req *r, const char *name)
{
    return r->has_own_headers ? headers_get(&exchange_request(r->exchange)->headers, name)
                              : (struct slice){NULL, 0};
}
/* Returns the user that the key or JWT is bound to, which no header can override; empty if none. */
static inline struct slice req_bound_user(const struct req *r)
{
    return r->caller.key->user.n > 0 ? r->caller.key->user
           : r->caller.subject.n > 0 ? r->caller.subject
                                     : r->caller.key->spec.pin_user;
}
/* Returns the user and tags that budgets, limits, usage and the log go by. */
static inline const struct view_facts *req_counted(const struct req *r)
{
    return view_facts_counted(&r->caller.attribution);
}
/* Returns the output limit of the caller's key and team, or 0 if there is none. */
static inline int64_t req_output_max(const struct req *r)
{
    return view_key_output_max(r->view, r->caller.key);
}
/* Returns who owns the files and jobs that the caller creates: its team, or else its key. */
struct slice req_owner(const struct req *r);
/* Reads user, session and tags, and finds the budgets that apply. Returns false after
 * req_fail(). */
bool req_attribution_read(struct req *r);
/* The same, and also refuses a request that lacks what its key requires. */
bool req_attribute(struct req *r);
/* Switches the request to the newest view, and looks up its key and budgets there. Returns false
 * after req_fail(). */
bool req_renew(struct req *r);
/* Waits until budgets and limits with `each` have an instance for this caller. It must follow
 * req_attribute(). */
#define REQ_CREDIT_SUSPENDED \
    "Prepaid credit is suspended until the operator has checked the balances after a restore."
extern const struct req_step req_each_step;
/* Runs that step with a function that estimates the request's bound, or returns false. */
typedef bool (*req_each_estimate)(struct req *r, struct bound *ret);
enum step_result req_each_sized(struct req *r, req_each_estimate estimate);
/* Runs that step without regard to prepaid budgets, for a request that is not charged to them. */
enum step_result req_each_unpaid(struct req *r);
/* Has the rules in r->skipped count the attempt with @open later, or reports that they cannot. */
void req_each_admitted(struct req *r, struct reservation *open, struct slice provider,
                       struct slice model);
/* Fills @ret for a request that the gateway sends to itself on the caller's behalf
 * (node/http/server/subrequest.h): the caller's credentials and attribution, and one more tag. */
void req_subrequest_headers(const struct req *r, struct arena *a, const char *tag,
                            struct slice value, struct headers *ret);

/* --- the body (body.c, body_memory.c) --- */

/* Waits for the whole body if the endpoint buffers it. */
extern const struct req_step req_body_step;
/* Sets the 413 error for a body that is over @bytes_max. */
enum step_result req_body_too_large(struct req *r, uint64_t bytes_max);
/* Returns a JSON body, for base/body/body.h. It is valid until the body is replaced. */
struct body req_body(const struct req *r);
/* Returns the bytes of any body in one piece, in the request's arena. All callers share them. */
struct slice req_body_text(struct req *r);
void req_body_replace(struct req *r, struct slice body);
/* The same without a copy. It empties @body. */
void req_body_take(struct req *r, struct chunkq *body);
/* Counts a body of @bytes against the node's memory limit. Returns false, and the error in @ret, if
 * there is no room. */
bool req_body_reserve(struct req *r, uint64_t bytes, struct req_error *ret);
void req_body_release(struct req *r);
void req_body_init_worker(struct req_worker *w);

/* --- the response (response.c, limit_headers.c, log.c, late_cost.c) --- */

/* Sends a complete response and returns STEP_RESPONDED. @h must have the content type. @body is
 * consumed. */
enum step_result req_respond(struct req *r, int status, struct headers *h, struct chunkq *body);
/* The same for JSON: adds the content type and frees @json. */
enum step_result req_respond_json(struct req *r, int status, struct headers *h, struct buf *json);
/* Initializes @h for a WebSocket upgrade, which the caller then sends. */
void req_begin_upgrade(struct req *r, struct headers *h);
/* Adds the headers that every response has. req_respond() does this itself. */
void req_response_headers(struct req *r, struct headers *h);
/* Adds the cost of all attempts so far, to headers or trailers. */
void req_cost_headers(struct req *r, struct headers *h);
/* Returns r->budgets without those whose amounts the caller may not see, in @space if need be. */
const struct view_path *req_visible_budgets(const struct req *r, struct view_path *space);
/* Adds the state of the caller's rate limits. */
void req_limit_headers(struct req *r, struct headers *h);
/* Returns r->error in the form that the dialect writers take. */
struct dialect_error req_dialect_error(const struct req *r);
/* Returns the message of the request's error, with its cure. */
const char *req_error_text(const struct req *r);
void req_send_error(struct req *r);
/* Completes the record and writes it to the request log. */
void req_write_log(struct req *r);
void req_add_cost(struct req *r, const struct req_cost *cost);
/* req_late_cost_end() adds the cost to @r if that is still open, and otherwise stores its row. */
void req_late_cost_begin(struct req_late_cost *l, struct req *r);
void req_late_cost_add(struct req_late_cost *l, const struct req_cost *cost);
void req_late_cost_end(struct req_late_cost *l, struct req_worker *w);

#endif /* NODE_PIPELINE_REQUEST_REQ_H_ */
