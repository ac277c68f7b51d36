/* What evaluation reads and writes: recorded requests and answers of any dialect as plain text,
 * requests for judges and experiments, and what a judge answers. Results live in the arena. Pure;
 * fuzzed. */
#ifndef NODE_TELEMETRY_EVALS_SAMPLE_H_
#define NODE_TELEMETRY_EVALS_SAMPLE_H_

#include "base/arena.h"
#include "node/telemetry/store/row.h"

struct sample_target { /* At least one of them. */
    struct slice prompt, model;
};

struct sample_request {
    struct slice path, body;
};

/* A conversation becomes "role: text" lines, a single message its text; the rest stays as it is. */
struct slice sample_question(struct arena *a, struct slice recorded);
/* The text of an answer, and its tool calls as JSON; the rest stays as it is. */
struct slice sample_answer(struct arena *a, struct slice recorded);
struct slice sample_quote(struct arena *a, struct slice text); /* As a JSON string. */

/* Asks @to about a dataset item's @input. */
struct sample_request sample_run(struct arena *a, struct sample_target to, struct slice input);
/* @input, @output and @expected as they are recorded. */
struct sample_request sample_judge(struct arena *a, struct sample_target to, struct slice input,
                                   struct slice output, struct slice expected);
/* Sets the value, type and reason of @score from a judge's text. False: it holds no score. */
bool sample_score(struct arena *a, struct slice said, struct row *score);

#endif /* NODE_TELEMETRY_EVALS_SAMPLE_H_ */
