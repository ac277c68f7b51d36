/* The pipeline: what happens to a request between an exchange and a provider.
 *
 *   auth -> admit -> route -> stream -> close          every failure goes to close too
 *
 * The steps and their order are in steps.c. An attempt (attempt.h) outlives its request when the
 * client leaves: it has an arena, a reservation and a view of its own.
 * Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_REQ_H_
#define NODE_PIPELINE_REQUEST_REQ_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/chunkq.h"
#include "base/net/mailbox.h"
#include "base/rng.h"
#include "node/gov/gov.h"
#include "node/gov/permit/permit_hold.h"
#include "node/http/client/fetch.h"
#include "node/http/server/exchange.h"
#include "node/http/server/talk.h"
#include "node/llm/dialect/dialect.h"
#include "node/pipeline/request/steps.h"
#include "node/policy/cache/cache.h"
#include "node/policy/compat/habit.h"
#include "node/policy/routing/route.h"
#include "node/policy/singleflight/flight.h"
#include "node/telemetry/query/find.h"
#include "node/telemetry/recent/record.h"
#include "node/telemetry/store/records.h"

#define REQ_TOO_MANY_LOG_US 60000000
#define REQ_RETRY_COSTS     10 /* Requests save up for one retry, */
#define REQ_RETRIES_MAX     20 /* and for so many. */

/* Large request bodies that are in memory, of all workers (req_memory.c). */
struct req_bodies {
    uint64_t bytes_max;
    _Atomic uint64_t bytes, freed_bytes;
};

/* One per worker: what its requests share. */
struct req_worker {
    struct loop *loop;
    struct gov_worker *gov;
    struct upstream *upstream;
    struct rng rng;
    struct key_memo *key_memo;
    struct oidc *oidc; /* NULL: no JWTs are taken. */
    struct record_ring records;
    struct records_out rows; /* What stays longer than in the ring. */
    struct slice node;       /* Its name. */
    const struct finder *finder;
    size_t n_away;     /* Questions to other threads, whoever still waits for them. */
    uint64_t quiet_ms; /* A stream that says nothing for so long gives a sign of life; 0 never. */
    uint64_t body_bytes_max;
    struct req_bodies *bodies;
    struct cache *cache;        /* The node's; NULL: none, */
    struct mailbox *mailbox;    /* else where it tells of answers that come. */
    struct nearby *nearby;      /* Questions whose answers are there; the node's. */
    struct hs_scratch *scratch; /* Of guardrails. */
    struct flights flights;     /* What is asked of other nodes. */
    struct guard_seen *seen;    /* The node's: texts that guardrails need not look at again. */
    struct timer trim_timer;
    uint64_t join_until_ms;       /* A node that starts lets requests wait until then. */
    bool leaving;                 /* Load balancers are told that it is not ready. */
    const _Atomic bool *disk_low; /* The node's. */
    struct list open;             /* Requests. */
    struct list drains;           /* Attempts whose client has left, oldest first. */
    size_t n_open, n_drains;
    struct chat_scan *scans[DIALECT_N_]; /* One kept for reuse. */
    struct chat_answer *answers[DIALECT_N_];
    struct slice region;    /* Of this node. */
    size_t turns;           /* Of credentials, at providers that have several. */
    unsigned retries_saved; /* In requests: what further retries are paid from (req_stream.c). */
    uint64_t too_many_us;   /* When the log was last told of too many budgets; 0 never. */
    void (*idle_cb)(void *arg); /* Set by req_worker_drain(). */
    void *idle_arg;
};
void req_worker_init(struct req_worker *w, struct loop *l, struct gov_worker *gov,
                     struct upstream *u, uint64_t body_bytes_max);
void req_worker_deinit(struct req_worker *w);
/* No new work; @idle once no request and no attempt is left. The caller bounds the time by
 * serve_drain(). */
void req_worker_drain(struct req_worker *w, void (*idle)(void *arg), void *arg);
/* What the gateway's listener calls: serve_cfg.on_request with @arg = the req_worker. */
void req_on_request(struct exchange *e, void *arg);

/* A refusal in CONTRACT.md's vocabulary. */
struct req_error {
    int http; /* 0: none. */
    const char *code;
    const char *message; /* In the request's arena. */
    const char *param;
    const char *extra;     /* More members of the error object as JSON without braces; NULL none. */
    int64_t retry_after_s; /* -1: no header. */
    const char *allow;     /* Methods, for 405; NULL no header. */
    bool elsewhere;        /* Another candidate may be tried. */
    bool useless;          /* This one can never serve it: what another said tells more. */
    int should_retry;      /* x-should-retry: 1 true, 0 false, -1 no header. */
};

/* req_facts.c: fills facts_of and the path of the key. False: the request is refused. */
bool req_facts(struct req *r);
bool req_facts_read(struct req *r); /* The same without what the key requires. */

struct attempt;
struct req_cache;                                /* attempt_cache.c */
struct req_keep;                                 /* req_keep.c */
struct told_wait;                                /* req_told.c */
struct req_guard;                                /* req_guard.c */
bool attempt_may_speak(const struct attempt *a); /* Between two events of a client that reads. */
/* An event stream on its way into a list. */
struct req_list {
    bool any;      /* Something is in it. */
    bool open;     /* An event has begun; */
    bool skips;    /* the line is none of its data, */
    bool after_cr; /* or begins with the other half of a line's end. */
    size_t at;     /* Of "data:". */
};

struct req {
    const struct req_step *step;
    bool running;
    struct req_worker *worker;
    struct exchange *exchange; /* NULL once it has closed. */
    struct arena *arena;       /* The exchange's. */
    struct list link;
    enum dialect dialect;
    bool counts; /* The client asks how many tokens the prompt has, not for an answer. */
    char id[RECORD_ID_BYTES];
    struct record *record;
    bool recorded;            /* Its words, too: its team wants them, */
    struct slice said_text;   /* and those of the answer. */
    bool usual;               /* It asks for chat, under OpenAI's or Anthropic's own path. */
    bool has_own_headers;     /* x-quorate-...: else none of them is looked for. */
    struct slice traceparent; /* As the client sent it; "" not. */
    struct view *view;
    const struct view_key *key;
    struct slice person;        /* Whose JWT stands for the key; "" none. */
    struct req_jwt *jwt;        /* NULL: it has not waited for the issuer. */
    struct view_facts facts_of; /* User, session and tags: headers, or what the key pins. */
    struct view_path path;      /* Budgets: of the key, then of the newest attempt. */
    bool path_found;
    struct permit_path limits; /* Rate limits of the newest attempt. */

    uint64_t timeout_ms; /* x-quorate-timeout-ms: of the whole request; 0 none. */
    struct timer deadline;
    bool include_cost;         /* x-quorate-include-cost: 1. */
    const char *plain;         /* "countTokens", "embeddings": what wants no answer of a model. */
    struct req_files *files;   /* Files and batches; else NULL. */
    struct req_refers *refers; /* Files that it names; NULL: none. */
    const struct spec_object *kept; /* What it names says whose account is asked; NULL: any. */
    const struct spec_work *work;   /* What the job asks for */
    enum job_kind job;              /* that it starts: a batch or a video. */
    struct realtime_turn *turn;     /* Of a realtime session; else NULL. */
    struct req_pass *pass;          /* Pictures, sound and the like; else NULL. */
    struct slice native;  /* The provider that is asked as it is (req_native.c); "" none. */
    bool legacy;          /* OpenAI's completions. */
    bool tells;           /* Of itself: spans. */
    bool talks;           /* It asks for a WebSocket. */
    bool prompts;         /* Its path names a prompt. */
    bool as_list;         /* Gemini: a stream that is no event stream is a list in JSON. */
    struct req_list list; /* How far it is. */

    struct chat_scan *scan;
    const struct chat_facts *facts; /* Set by admit. */
    struct chunkq body;
    bool body_done, body_bad, body_too_large;
    uint64_t body_counted; /* Of worker->bodies. */

    struct habits *habits; /* What it says as a client of another gateway; NULL: nothing. */
    bool foreign;          /* It is one, by its path or a header. */
    struct slice door_provider;
    enum habit_of door_of;

    struct slice vendor_key; /* That it brought, where its key allows it; "" none. */
    bool vendor_keys;        /* Several. */
    bool own_key;            /* It goes to the vendor, which bills the client (req_route.c). */

    struct route_plan plan;
    const char *route_line; /* How it came about, for a header; NULL: nobody asked. */
    unsigned attempts;      /* Begun. */
    unsigned unasked;       /* Of these, nothing was sent: they are no retries. */
    unsigned next_candidate;
    struct attempt *attempt; /* Under way, or NULL. */
    struct req_guard *guard; /* NULL: no guardrail is for it. */
    struct req_cache *cache; /* NULL: its route has none. */
    struct req_keep *keeps;  /* Rows of it on their way to the disk, or NULL. */
    struct told_wait *waits; /* Likewise: what an SDK asks for. */
    struct gov_quota *quota; /* Asked for, or NULL. */
    struct gov_each *each;   /* Likewise. */
    enum kind each_kind;     /* Of a budget, or of a limit. */
    uint64_t each_until_ms;  /* It waits at most until then; 0: it never has. */
    bool each_told;          /* It has been agreed on since r->view. */
    struct timer each_timer;
    bool quota_more;     /* There are more budgets than it can tell. */
    bool answered;       /* The answer, or a refusal, has been begun. */
    bool opened;         /* Before that: the head of a stream has been sent. */
    bool watched, spoke; /* req_life.c: the timer is in use; something was sent lately. */
    struct timer life;
    struct req_error error;    /* Why it failed, for close. */
    struct req_error last;     /* The newest failed attempt's, kept while others are tried. */
    struct req_error said;     /* That of one before it, unless it was useless. */
    int64_t retry_after_min_s; /* Over all candidates that said 429; -1 none. */
    bool all_rate_limited;

    uint64_t upstream_us; /* Time spent waiting for providers, for x-quorate-overhead-us. */
    i128 cost_pusd;       /* Of all attempts. */
    uint64_t input_tokens, output_tokens, cached_tokens;
    struct slice prompt_name; /* That it began with; "" none. */
    uint64_t prompt_version;
};

/* Of a header x-quorate-...; "" when there is none. After auth. */
static inline struct slice req_own_header(const struct req *r, const char *name)
{
    return r->has_own_headers ? headers_get(&exchange_request(r->exchange)->headers, name)
                              : (struct slice){NULL, 0};
}
/* The user that no header can change; "" none. After auth. */
static inline struct slice req_bound_user(const struct req *r)
{
    return r->key->user.n > 0 ? r->key->user : r->person.n > 0 ? r->person : r->key->spec.pin_user;
}
/* The step that waits says how it goes on: the last statement of its callback. */
void req_resume(struct req *r, enum step_next next);
/* Gives STEP_REFUSED. Every failure goes through close, so that no reservation leaks and no request
 * is unrecorded. The message is copied. */
enum step_next req_fail(struct req *r, int http, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Another candidate is left, and another attempt is allowed and affordable. */
bool req_may_retry(const struct req *r);
void req_retry_save(struct req_worker *w); /* There is one request more. */
void req_retry_tell(struct req *r);        /* It ends here; was that for want of a retry? */
/* A step answers by itself. @h: begun by the caller, with the content type. @body is moved; who
 * asked for a stream gets one. Gives STEP_ANSWERED. */
enum step_next req_answer(struct req *r, int status, struct headers *h, struct chunkq *body);
/* The same with JSON, which is freed. */
enum step_next req_answer_json(struct req *r, int status, struct headers *h, struct buf *json);
/* Fails from a callback: sets the error and runs close. */
void req_fail_now(struct req *r, const struct req_error *e);
/* The response headers that every answer carries. */
void req_common_headers(struct req *r, struct headers *h);
void req_cost_header(struct req *r, struct headers *h);
void req_limit_headers(struct req *r, struct headers *h); /* req_limits.c */
void req_stream_headers(struct headers *h);               /* Of every event stream. */
/* What came too late for the head of a stream that was opened early. */
void req_late_headers(struct req *r, struct headers *trailers);
/* An error event, then an end that no client takes for a good one. @event: the provider's own
 * error; "" for @e. */
void req_break(struct req *r, const struct dialect_error *e, struct slice event);
/* req_life.c: signs of life while a stream says nothing. */
void req_life_start(struct req *r);
void req_life_stop(struct req *r);
void req_finish(struct req *r); /* By req_resume() only. */
void req_maybe_idle(struct req_worker *w);

/* req_memory.c: the body is @bytes long, or will be. False: there is no room, and *@ret says so. */
bool req_memory_take(struct req *r, uint64_t bytes, struct req_error *ret);
void req_memory_release(struct req *r);
void req_memory_init(struct req_worker *w);

/* The steps of steps.c; each in the file of its name. */
enum step_next req_auth(struct req *r);
/* req_jwt.c: with STEP_ON, *@ret is the verdict on the key that @token stands for. */
enum step_next req_jwt(struct req *r, struct slice token, enum key_verdict *ret);
bool req_jwt_waits(struct req *r); /* For the keys of the issuer, which it asks once. */
void req_jwt_leave(struct req *r);
/* node/endpoints/realtime: answers the upgrade; says what is known of a turn, and whom it asks. */
void realtime_switch(struct req *r, const struct headers *h);
enum step_next realtime_facts(struct req *r, struct chat_facts *f);
/* req_talk.c */
enum step_next req_talk(struct req *r);
void *req_talk_new(struct req_worker *w);
extern const struct talk_ops req_talk_ops;
/* req_habit.c: wishes in the words of other gateways. */
enum step_next req_habit(struct req *r);
/* A request without a sign of another gateway has LiteLLM's fields: are they for us? */
void req_habit_guess(struct req *r);
bool req_habit_body(struct req *r); /* False: refused. */
/* route_plan() of all that it names. Q_EPERM: refused. */
int req_habit_plan(struct req *r, const struct route_ask *q);
/* That of another route than it asks for: who it shuts out stays out. */
int req_habit_plan_near(struct req *r, const struct route_ask *q);
void req_habit_headers(const struct req *r, struct headers *h);
/* A whole answer gets what a client cannot do without. */
void req_habit_answer(const struct req *r, struct chunkq *doc);
/* node/endpoints/observability */
void req_keep_leave(struct req *r);
void req_row(const struct req *r);
bool req_is_spans(struct slice path);
enum step_next req_spans(struct req *r);
bool req_is_grpc(const struct req *r);
/* Sends it; @why NULL: it went well, with @message. */
void req_grpc_answer(struct req *r, int http, const char *why, struct slice message);
bool req_is_told(struct slice method, struct slice path);
enum step_next req_told(struct req *r);
void req_told_leave(struct req *r);
enum step_next req_models(struct req *r); /* Another endpoint: answers at once. */
enum step_next req_quota(struct req *r);  /* Another one: asks the raft loop first. */
void req_quota_leave(struct req *r);
enum step_next req_admit(struct req *r);
enum step_next req_each(struct req *r);
void req_each_leave(struct req *r);
enum step_next req_route(struct req *r);
/* With a key of the client's own: what does not count then leaves r->path and r->limits. */
void req_byok_scope(struct req *r);
enum step_next req_stream(struct req *r);
void req_stream_leave(struct req *r);
void req_record(struct req *r); /* req_close.c */
extern const struct req_step req_step_close;

/* attempt_cache.c */
void req_cache_end(struct req *r);
void req_cache_headers(const struct req *r, struct headers *h);

/* req_join.c. There is no view yet: waits for it. */
enum step_next req_join_wait(struct req *r);
void req_worker_joined(struct req_worker *w); /* There is. */
/* Scans what has come of the body before r->scan was there. */
enum step_next req_join_body(struct req *r);

/* req_gemini.c */
enum gemini_method {
    GEMINI_GENERATE,
    GEMINI_STREAM,
    GEMINI_COUNT, /* From here on `plain`. */
    GEMINI_EMBED,
    GEMINI_EMBED_BATCH
};
/* @ret_model: as it stands in the path. */
bool req_gemini_path(struct slice path, struct slice *ret_model, enum gemini_method *ret);
bool req_speaks_gemini(const struct exchange_request *q); /* Where the path does not say it. */
/* What the path says is told to r->scan; false: the request is refused. */
bool req_gemini_admit(struct req *r);

/* req_openai.c: OpenAI's paths, and what Azure makes of them. */
enum openai_call {
    OPENAI_CHAT,
    OPENAI_RESPONSES,
    OPENAI_COUNT,
    OPENAI_EMBEDDINGS,
    OPENAI_COMPLETIONS,
    OPENAI_PASS, /* From here on `pass`. */
    OPENAI_IMAGES = OPENAI_PASS,
    OPENAI_IMAGE_EDITS,
    OPENAI_IMAGE_VARIATIONS,
    OPENAI_SPEECH,
    OPENAI_TRANSCRIPTIONS,
    OPENAI_TRANSLATIONS,
    OPENAI_MODERATIONS,
    OPENAI_RERANK,
    OPENAI_VIDEOS,
    OPENAI_REALTIME,
    OPENAI_FILES, /* All of req_files.c. */
};
/* @deployment: the model; "" the body names it. */
bool req_openai_path(struct slice path, enum openai_call *ret, struct slice *ret_deployment);
/* What Azure has beside deployments, as ours: "/openai/models" is "/v1/models". */
bool req_azure_path(struct slice path, struct arena *a, struct slice *ret);
/* Tells the scan what the body will be; false: refused. */
bool req_openai_admit(struct req *r);
/* req_native.c. True: the path is for a provider that lists it. */
bool req_native(struct req *r, struct slice method, struct slice path);
void req_native_admit(struct req *r);
/* req_refers.c */
enum step_next req_refers(struct req *r);
void req_refers_leave(struct req *r);
enum step_next req_refers_plan(struct req *r); /* Only who keeps the files is asked. */
/* node/endpoints/jobs: counts the upload @form, if it is the input of a batch. */
void attempt_job_count(struct req *r, struct slice form, struct spec_object *ret);
/* req_files.c: files, batches, responses and videos that providers keep. */
struct slice req_owner(const struct req *r); /* Its team; of a key without one, the key. */
/* What gov_kept() has answered about @id, in the request's arena. */
const struct spec_object *req_kept(struct req *r, struct slice id, struct slice spec);
const char *req_files_name(const struct req *r); /* In place of a model: "files". */
bool req_files_is_result(const struct req *r); /* Of a request that was judged when it was made. */
const char *req_files_methods(struct slice path); /* NULL: it is another path. */
bool req_files_begin(struct req *r);  /* False: it makes a video, at whatever model it names. */
void req_files_native(struct req *r); /* Passes as r->plain to r->native. */
bool req_files_read(struct req *r);   /* False: a batch of no file. */
enum step_next req_files(struct req *r);
void req_files_leave(struct req *r);
bool req_files_is_content(const struct req *r);
bool req_files_costs(const struct req *r);
/* What the provider has made or deleted is known; a list tells the team's own. */
void req_files_answer(struct req *r, const struct attempt *a, struct chunkq *body);

/* The same: OpenAI's APIs beside chat. */
void req_pass_begin(struct req *r, enum openai_call call);
enum step_next req_pass_read(struct req *r); /* The body is whole: fills r->facts. */
/* Refuses what that guardrail cannot judge. */
enum step_next req_pass_guard(struct req *r, const struct spec_guardrail *g, struct slice name);
/* Tokens of its answer, at most; 0: not known. */
uint64_t req_pass_output(const struct req *r);
/* A piece of an event stream becomes one of a list in JSON, if it is to be one; @end: the last. */
void req_gemini_list(struct req *r, struct chunkq *piece, bool end);
struct slice req_stream_type(const struct req *r); /* Its content-type. */

/* req_prompt.c: prompts that the cluster keeps. */
bool req_prompt_path(struct slice path);
/* The body becomes that of an ordinary request. STEP_ON: also when it asks for none. */
enum step_next req_prompt(struct req *r);
/* req_admit.c: the body is another one now, and is read anew. A model that did not come from it
 * stays. False: refused. */
bool req_body_set(struct req *r, struct slice body);
struct slice req_unescape(struct arena *a, struct slice text); /* "%2F" */

/* Which endpoint it is. */
bool req_is_models(struct slice path);
bool req_is_quota(struct slice path);

#endif /* NODE_PIPELINE_REQUEST_REQ_H_ */
