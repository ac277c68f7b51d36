/* One attempt at one candidate: bound -> reserve -> fetch (or sim) -> relay -> settle.
 *
 *   reserving -> sending -> peeking -> relaying -> done
 *                                   \-> draining -> done       the client has left, the provider
 *                                   bills on: read to the usage event
 *
 * It settles its own actual cost on every path, exactly once. Before the commit point (first
 * content event) a failure goes back to the request (attempt_ended), which may try the next
 * candidate;
 * after it the client gets an error event and an abnormal end. */
#ifndef NODE_PIPELINE_REQUEST_ATTEMPT_H_
#define NODE_PIPELINE_REQUEST_ATTEMPT_H_

#include "base/json.h"
#include "base/sm.h"
#include "node/llm/provider/provider.h"
#include "node/llm/provider/sim.h"
#include "node/llm/translate/translate.h"
#include "node/pipeline/request/price.h"
#include "node/pipeline/request/req.h"
#include "node/policy/cache/nearby.h"

enum attempt_state {
    ATTEMPT_RESERVING,
    ATTEMPT_SENDING,
    ATTEMPT_PEEKING,
    ATTEMPT_RELAYING,
    ATTEMPT_DRAINING,
    ATTEMPT_DONE
};

struct attempt {
    struct sm sm;
    const struct attempt_step *step; /* Of attempt_steps, until it is sent. */
    struct req_worker *worker;
    struct req *req;  /* NULL while draining. */
    struct list link; /* In worker->drains. */
    struct arena arena;
    struct view *view;
    struct candidate candidate;
    const struct provider *provider; /* NULL for sim. */
    const struct spec_model *price;  /* NULL: not priced. */
    enum dialect dialect;            /* The provider's. */
    bool stream, hide_usage;
    bool own_key;               /* The client's own: the vendor bills it. */
    bool embeds;                /* Its answers tell no usage, and cost something all the same. */
    bool passes;                /* req->pass; */
    bool keeps;                 /* req->files; */
    bool raw;                   /* the answer is no JSON, and goes on as it comes. */
    struct attempt_job *job;    /* The provider works on after its answer; else NULL. */
    struct realtime_turn *turn; /* It was sent in a realtime session; else NULL. */
    struct buf tail;            /* Of such an answer: its last bytes. */
    uint64_t pass_output;       /* Tokens of the answer, where its usage says nothing. */
    /* The request as the provider is asked: the client's own bytes, or a translation of them. */
    const struct chat_facts *facts;
    const struct chat_scan *scan;
    const struct chunkq *body;
    struct translate *translate; /* NULL: both speak the same dialect. */
    struct chat_scan *own_scan;
    struct chunkq own_body;
    bool framed;           /* Its answer goes through attempt_feed(). */
    struct cohere *cohere; /* It is in Cohere's form; else NULL. */
    struct frames frames;  /* Of Bedrock's streams. */
    bool long_cache;       /* The request asks for a cache that lasts, */
    bool searches;         /* or for a search of the web that no usage tells of. */
    bool hard_bounds;      /* Hard budgets hold what it may use at most: all must have a bound. */
    int64_t prompt_bound, output_bound; /* -1 unknown. Output: of each of @outputs choices. */
    int64_t outputs;
    struct price_terms terms; /* The dearest way in which it may be served. */
    struct bound beside; /* What it may cost beside one pass of the model: fees, further passes. */
    struct bound bound;  /* What is reserved. */
    bool metered;        /* Of the output only a part ahead of what was seen is reserved. */
    int64_t metered_output, metered_durable;
    struct chat_observer meter;
    struct listener *listener; /* NULL: nobody wants to know what it says. */
    unsigned clamps;           /* Times that output_bound was lowered to what is affordable. */
    struct reservation *reservation; /* Open. */
    struct reservation *pending;     /* Being made. */
    struct permit_hold permits;      /* Of rate limits. */
    struct cache_reader *reader;     /* Another's answer is read; or */
    struct cache_answer *fill;       /* this one is kept, and others read along. */
    struct guard_case *guard_case;
    struct guard_flow *guard; /* NULL: nothing looks at the answer. */
    struct outside *outside;  /* Somebody else is looking at it. */
    bool asks_others, holds;  /* Somebody will; and nothing of it goes on before. */
    struct chunkq said, late; /* Of a stream: what has gone on; its end, which waits. */
    struct similar *similar;  /* The question that it answers, for others like it. */
    uint64_t fill_ttl_ms;
    bool fill_tools, filled; /* It may call tools; something of it is there. */

    struct pass *pass;   /* What it is asked with; the view has it. NULL: nothing. */
    struct slice secret; /* Of it, what the request shows: answers that repeat it go to nobody. */
    struct cred_grant grant; /* What there is of it. */
    struct pass *doubted;    /* It was refused (403): by this provider, or for this request. */
    uint32_t passes_tried;   /* A bit each. */
    uint64_t pass_until_ms;
    bool skewed; /* It was signed again, by the provider's clock. */
    struct fetch *fetch;
    struct sim *sim;
    struct timer sim_timer;
    bool *sim_alive; /* Set while on_body runs from the sim: cleared when the attempt ends in it. */
    struct timer drain_timer;
    struct chat_answer *answer;
    int status; /* Of the upstream. */
    enum provider_verdict verdict;
    struct headers up_headers; /* Copied: they outlive the fetch's. */
    struct chunkq hold;        /* Answer bytes before the commit point, or an error body. */
    bool hold_cut;             /* It is not the whole error body. */
    struct req_error stop;     /* Why an observer ended the answer. */
    bool paused;
    uint64_t sent_us, first_us; /* When; 0: not yet. */
    bool timed_out;
    bool opened;      /* It counts as open at its provider. */
    bool delayed;     /* By a drill: nothing has been sent. */
    uint64_t late_us; /* For so long: as if the provider had taken it. */
    bool out, told;   /* It has left; how it went has been told (attempt_health.c). */
    uint32_t row;     /* What health_good() gave. */
};

/* Begins an attempt at @c. STEP_WAIT: req_attempt_ended() follows once (never from inside this
 * call) unless attempt_leave() comes first. STEP_REFUSED: at once, r->last says why. */
enum step_next attempt_start(struct req *r, struct candidate c);
/* Its step that waits says how it goes on: the last statement of a callback. */
void attempt_resume(struct attempt *a, enum step_next next);
/* From an observer, which then returns the code that this gives: the answer ends here, with a
 * refusal where nothing has been sent yet. @message: static. */
int attempt_end_answer(struct attempt *a, int http, const char *code, const char *message);
/* The client has left, or the request is over time: the attempt decides whether to cancel or drain,
 * and lets go of the request. */
void attempt_leave(struct attempt *a);
/* After the commit point: an error event, then an end that no client takes for a good one. */
void attempt_break(struct attempt *a, int http, const char *code, const char *message);
/* The exchange can take more. */
void attempt_writable(struct attempt *a);

/* How an attempt ended, told to the request (stream.c). After ATTEMPT_OK or ATTEMPT_CUT the
 * response is complete or was aborted. */
enum attempt_end {
    ATTEMPT_OK,
    ATTEMPT_CUT,    /* After the commit point: the client was told by an error event. */
    ATTEMPT_FAILED, /* Before it: r->last says how; another candidate may be tried. */
    ATTEMPT_REFUSED /* By governance or the bound: r->last is final. */
};
void req_attempt_ended(struct req *r, enum attempt_end end);

/* Tokens that may still arrive after a cut, for `cancel: bounded`. */
#define CANCEL_MARGIN_TOKENS 64

/* attempt_refuse.c: what governance says no to; true: the attempt goes on with a lower bound. */
bool attempt_refused(struct attempt *a, const struct gov_refusal *why);

/* attempt_translate.c: for a provider that speaks another dialect than the client. */
enum step_next attempt_translate(struct attempt *a);
struct slice attempt_flat(struct attempt *a);    /* The request's body, in one piece. */
void attempt_translate_begin(struct attempt *a); /* Just before the request leaves. */
void attempt_translate_end(struct attempt *a);
/* chat_answer_feed(), of a provider whose streams are binary too. */
int attempt_feed(struct attempt *a, struct block *block, const char *p, size_t n,
                 struct chunkq *out);
/* A whole JSON object that says nothing of our credential: what a client may see of an error. */
bool attempt_body_is_fit(struct attempt *a, struct slice *ret);
void attempt_verdict_error(struct attempt *a); /* Says why it failed, by a->verdict. */
int attempt_feed_end(struct attempt *a, struct chunkq *out); /* chat_answer_end(), likewise. */
/* Some of a stream, or its end, becomes the client's. */
int attempt_translate_some(struct attempt *a, struct chunkq *out, bool end);
/* The provider's error in the client's words. */
void attempt_translate_error(struct attempt *a, struct slice body, struct chunkq *ret);

/* attempt_pass.c: which of the provider's credentials, and what is done when it is refused. */
enum step_next attempt_pass(struct attempt *a); /* Waits for a token that is on its way. */
void attempt_pass_leave(struct attempt *a);
/* Takes what there is of it; false: nothing, and why has been said. */
struct slice attempt_native_target(struct attempt *a); /* req_native.c */
bool attempt_pass_open(struct attempt *a);
void attempt_pass_heard(struct attempt *a); /* A good answer clears it. */
/* The verdict may be on the credential alone: true when the request was sent again with another. */
bool attempt_pass_next(struct attempt *a);

/* attempt_form.c: dialects where they are not at home (enum view_form). */
void attempt_form_body(struct attempt *a, struct chunkq *body);
struct slice attempt_form_target(struct attempt *a, struct slice path); /* @path: the dialect's. */
void attempt_form_change(struct attempt *a, struct chat_change *c);
void attempt_form_headers(struct attempt *a, struct headers *h);

/* attempt_count.c: for who asks how long the prompt is. */
enum step_next attempt_count(struct attempt *a);

/* attempt_embed.c: OpenAI's embeddings, by who speaks its form, or by sim. */
enum step_next attempt_embed(struct attempt *a);
void attempt_embed_value(struct rng *rng, struct jsonw *w); /* One of a text's, as sim has them. */

/* attempt_plain.c: texts are counted or embedded, by who speaks Gemini's form, or by sim. */
enum step_next attempt_plain(struct attempt *a);
/* The model is named in the body as well. */
void attempt_plain_body(struct attempt *a, struct chunkq *out);

/* req_openai.c: the request as the provider is asked, and its answer. */
void attempt_media_body(struct attempt *a, struct chunkq *out);
void attempt_media_headers(const struct attempt *a, struct headers *h);
void attempt_media_some(struct attempt *a, struct block *block, const char *p, size_t n,
                        struct chunkq *out);
int attempt_media_end(struct attempt *a); /* Gives 0. */

/* attempt.c: budgets and limits that match the provider or the model are known per attempt. */
enum step_next attempt_match(struct attempt *a);
enum step_next attempt_measure(struct attempt *a); /* What may it cost at most? */
enum step_next attempt_budgets(struct attempt *a); /* Reserves. */
void attempt_budgets_leave(struct attempt *a);

/* attempt_limit.c: permits of rate limits, before anything is reserved. */
enum step_next attempt_limits(struct attempt *a);
void attempt_limits_leave(struct attempt *a);
void attempt_limits_end(struct attempt *a);
/* r->last says so; true: another candidate may take it. */
bool attempt_limited(struct attempt *a, const struct permit_refusal *why);

/* What a good answer says of the provider's own limits is made known. */
void attempt_learn(struct attempt *a);

/* attempt_meter.c */
/* Decides whether the output is metered, and lowers the bound to the first part. */
void attempt_meter_begin(struct attempt *a);
/* From here on its output is held against what is reserved, and cut when that is used up. */
void attempt_meter(struct attempt *a);
/* node/endpoints/observability/attempt_listen.c */
void attempt_listen(struct attempt *a);
void attempt_listen_end(struct attempt *a);
/* The output of this one is counted byte by byte. */
bool attempt_counts(const struct attempt *a);
/* The output seen so far, in tokens at most. */
uint64_t attempt_seen(const struct attempt *a);
void attempt_meter_learn(struct attempt *a, uint64_t output_tokens);

/* attempt_bound.c */
void attempt_bound_set(struct bound *b, i128 usd, int64_t input, int64_t output);
/* Fills @bound for the prompt's bound and @output tokens in all. */
void attempt_bound_of(struct attempt *a, int64_t output);
/* The most output tokens that @amount dollars still pay for; -1: not even the prompt. */
int64_t attempt_bound_affordable(const struct attempt *a, i128 amount);
/* Fills prompt_bound, output_bound, bound; false: r->last says why a hard budget cannot take it. */
bool attempt_bound(struct attempt *a);
bool attempt_bound_unpriced(struct attempt *a); /* Refuses it: gives false. */
/* Must the provider be told how long the answer may be? The reservation rests on it, and so does a
 * key's own bound. */
bool attempt_is_bounded(const struct attempt *a);
/* Where nothing was reserved the prompt is measured when its bound is to be charged, at the latest
 * while the request is still there. */
void attempt_bound_late(struct attempt *a);

/* attempt_cost.c */
/* What is charged: nothing for a refusal; what the answer's usage says; else a bound of what was
 * seen, or all that was reserved, which are told apart from what is known. */
enum attempt_charge { CHARGE_NOTHING, CHARGE_USAGE, CHARGE_OBSERVED, CHARGE_BOUND };
/* For an answer that broke off, or that nobody can read. */
enum attempt_charge attempt_cut_charge(const struct attempt *a);
/* For one that ended as it should: nothing when no model has answered. */
enum attempt_charge attempt_end_charge(const struct attempt *a);
/* For something else than an answer behind a 200. */
enum attempt_charge attempt_unread_charge(const struct attempt *a);
/* For an error in place of an answer. */
enum attempt_charge attempt_error_charge(const struct attempt *a);
/* What one web search and the request itself cost, whatever its size. */
i128 attempt_fees(const struct attempt *a, uint64_t searches);
/* In every usage that may be the last: what the request costs then. For who asks. */
void attempt_show_cost(struct attempt *a);
void attempt_settle(struct attempt *a, enum attempt_charge charge, bool error);

/* req_files.c: what was counted of the file that @r uploads; NULL: it does something else. */
const struct spec_object *req_files_upload(const struct req *r);
/* node/endpoints/jobs/attempt_job.c; all but the first only where there is a->job. */
void attempt_job_begin(struct attempt *a);
bool attempt_job_bound(struct attempt *a); /* attempt_bound() of a batch or video. */
void attempt_job_feed(struct attempt *a, const char *p, size_t n); /* Of a good answer. */
/* True: the cluster has taken it over. Else @charge is what counts. */
bool attempt_job_settle(struct attempt *a, enum attempt_charge *charge);
/* True: @then follows when the cluster has the job, unless the attempt ends first. */
bool attempt_job_wait(struct attempt *a, void (*then)(struct attempt *a));
void attempt_job_end(struct attempt *a);
bool attempt_job_lasts(const struct attempt *a); /* Closing the connection does not end it. */
/* req_files.c. a->hold is a page without any of the team's own: the request now names the next. */
bool req_files_turn_page(struct attempt *a);

/* node/endpoints/realtime, in place of fetch_start(). @h: the headers of @q. */
void realtime_send(struct attempt *a, struct fetch_request *q, struct headers *h);
void realtime_attempt_end(struct attempt *a);

/* attempt_similar.c: routes may give the answer to a question that is only like this one. NULL: it
 * is not looked for. @part: where, by @rest, the body without the question. @done follows once,
 * never from inside this call. */
struct similar;
struct similar *attempt_similar(struct attempt *a, const struct spec_cache *spec, struct slice body,
                                const uint8_t key[CACHE_KEY_BYTES],
                                bool (*part)(struct attempt *a, struct slice rest,
                                             uint8_t ret[CACHE_KEY_BYTES]),
                                void (*done)(struct attempt *a, bool found));
void attempt_similar_leave(struct similar *s);
const uint8_t *attempt_similar_key(const struct similar *s); /* Of the answer that was found. */
struct similar *attempt_similar_dup(struct attempt *a, const struct similar *s);
/* The question's own answer is kept until then. */
void attempt_similar_kept(struct attempt *a, struct similar *s, const struct chunkq *answer,
                          int64_t until_ms);

/* attempt_cache.c */
enum step_next attempt_cache(struct attempt *a);
void attempt_cache_leave(struct attempt *a);
void attempt_cache_fill(struct attempt *a);
void attempt_cache_end(struct attempt *a);
/* The client's bytes; then: they were all, and good. */
void attempt_cache_add(struct attempt *a, const struct chunkq *q);
void attempt_cache_whole(struct attempt *a);
/* The client has left. True: others still read along. */
bool attempt_cache_left(struct attempt *a);

/* req_guard.c: guardrails that ask others about the answer. */
void attempt_outside_begin(struct attempt *a);
void attempt_outside_add(struct attempt *a, const struct chunkq *q); /* It has gone on. */
/* It is whole, in @doc (a stream that was held, or no stream), or has gone on but for @doc. True:
 * @then follows when it may go on, or the attempt ends. */
bool attempt_outside(struct attempt *a, struct chunkq *doc, void (*then)(struct attempt *a));
void attempt_outside_end(struct attempt *a);

/* attempt_health.c: how the provider answers, for all who come later. */
void attempt_was_good(struct attempt *a);  /* Content has come. */
void attempt_was_bad(struct attempt *a);   /* Also of what was good at first. */
void attempt_judge(struct attempt *a);     /* By the verdict about an error. */
void attempt_opened(struct attempt *a);    /* It is about to be sent. */
void attempt_was_first(struct attempt *a); /* A stream's first words have come, */
void attempt_was_whole(struct attempt *a); /* and all of an answer. */
void attempt_unsent(struct attempt *a);
void attempt_unpriced(struct attempt *a); /* Nobody knows what it cost: the log is told once. */

/* attempt_elsewhere.c: whether another target may take what this one has refused; then the next
 * candidate is one that can. */
bool attempt_may_go_on(struct attempt *a);
/* In place of an answer there is a refusal by a content filter, and another target may answer. */
bool attempt_is_filtered(struct attempt *a);

/* attempt_send.c */
struct slice attempt_credential(const struct attempt *a); /* While the request is there. */
enum step_next attempt_send(struct attempt *a);           /* Starts the fetch or the sim. */
void attempt_send_now(struct attempt *a);
/* attempt_drill.c: true: a fault is played in its place. */
bool attempt_drill(struct attempt *a);
extern const struct fetch_ops attempt_fetch_ops;
/* attempt_answer.c: an observer, or a guardrail, has said no: a->stop says why. */
void attempt_stopped(struct attempt *a);
/* What both sources call. */
void attempt_on_head(struct attempt *a, int status, const struct headers *h);
void attempt_on_body(struct attempt *a, struct block *block, const char *p, size_t n);
void attempt_on_end(struct attempt *a);
void attempt_on_fail(struct attempt *a, const struct fetch_failure *why);
/* attempt.c */
void attempt_finish(struct attempt *a,
                    enum attempt_end end); /* Frees @a, then tells the request. */
/* A refusal of ours, in a whole sentence. */
void attempt_error(struct attempt *a, int http, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* "it answered 500": becomes "The provider openai failed: it answered 500." */
void attempt_upstream_error(struct attempt *a, int http, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

#endif /* NODE_PIPELINE_REQUEST_ATTEMPT_H_ */
