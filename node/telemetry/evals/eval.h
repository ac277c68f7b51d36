/* Evaluators and experiments that the node runs itself: README.md. */
#ifndef NODE_TELEMETRY_EVALS_EVAL_H_
#define NODE_TELEMETRY_EVALS_EVAL_H_

#include "base/spec/spec.h"
#include "node/telemetry/evals/sample.h"
#include "node/telemetry/store/records.h"

#define EVAL_JUDGES_MAX      4    /* Of one experiment. */
#define EVAL_EXPERIMENTS_MAX 16   /* That run on a node at a time. */
#define EVAL_ITEMS_MAX       5000 /* Of one experiment. */
#define EVAL_ID_CHARS        16

struct eval;
struct fsm;
struct serve;

struct eval_cfg { /* Of the worker on which it runs. */
    struct loop *loop;
    struct mailbox *mailbox;
    struct serve *gateway;
    struct records *records;
    struct slice node;
};

struct eval_judge {
    struct slice name;
    struct spec_evaluator spec;
};

struct eval_plan {
    struct slice name, dataset, team, key;
    struct sample_target target;
    struct eval_judge judges[EVAL_JUDGES_MAX];
    size_t n_judges;
};

struct eval *eval_new(void);
void eval_start(struct eval *e, const struct eval_cfg *cfg); /* Before the worker runs. */
void eval_look(struct eval *e, const struct fsm *f); /* The state has changed. Thread: raft. */
void eval_rows(struct eval *e, struct slice rows);   /* Requests have ended. Thread: records. */
void eval_stop(struct eval *e); /* Before the worker is told to stop. Thread: raft. */
void eval_free(struct eval *e);

/* Thread: the worker. Whether @n more experiments may begin. */
bool eval_has_room(const struct eval *e, size_t n);
/* Begins one; @plan and @items are copied. */
void eval_experiment(struct eval *e, const struct eval_plan *plan, const struct row *items,
                     size_t n, char ret_id[EVAL_ID_CHARS + 1]);

#endif /* NODE_TELEMETRY_EVALS_EVAL_H_ */
