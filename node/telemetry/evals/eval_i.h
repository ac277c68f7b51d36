/* Inside node/telemetry/evals. */
#ifndef NODE_TELEMETRY_EVALS_EVAL_I_H_
#define NODE_TELEMETRY_EVALS_EVAL_I_H_

#include <pthread.h>

#include "base/list.h"
#include "base/strmap.h"
#include "node/http/server/inner.h"
#include "node/telemetry/evals/eval.h"

#define EVAL_TRACE_CHARS 32

struct eval {
    struct eval_cfg cfg;
    uint64_t revision; /* Of evaluators. Raft loop. */

    pthread_mutex_t lock; /* Of the next four. */
    bool open;            /* The worker takes letters. */
    struct strmap teams;  /* Name -> struct eval_rule. */
    struct arena rules;
    size_t n_scoring;

    struct letter stop; /* From here on: the worker's. */
    bool stopped;
    struct list asks;
    size_t n_experiments;
};

/* A request to our own gateway; what is refused for the moment is sent again. */
struct eval_ask {
    struct eval *eval;
    struct arena *arena;              /* The owner's. */
    void (*done)(struct eval_ask *q); /* Once a send, never from inside it. */
    /* For done(): output as text, or code and why; cost, times, and the trace in `ran`. */
    struct row result;
    /* internal */
    struct list link;
    struct slice key;
    struct sample_request request;
    struct headers headers;
    struct inner *inner;
    struct timer timer;
    unsigned tries;
};

/* Not after the stop. Usage and budgets see the tag @tag=@value. */
void eval_ask_send(struct eval_ask *q, struct slice key, struct sample_request request,
                   const char *tag, struct slice value);
void eval_ask_cancel(struct eval_ask *q); /* Calls done(). */
/* Asks @judge about the input and output of @of; in done(), eval_ask_score() tells the outcome. */
void eval_ask_judge(struct eval_ask *q, const struct eval_judge *judge, const struct row *of,
                    struct slice expected);
void eval_ask_score(const struct eval_ask *q, struct row *score); /* Or its code and why. */

struct eval_judge eval_judge_copy(struct arena *a, const struct eval_judge *judge);
uint64_t eval_now_us(const struct eval *e);
void eval_row_add(const struct eval *e, struct buf *rows, struct row r); /* With node and time. */
void eval_record(const struct eval *e, const struct row *r);

#endif /* NODE_TELEMETRY_EVALS_EVAL_I_H_ */
