/* Text conversions for evaluation. It turns recorded requests and responses of any dialect into
 * plain text, builds requests for judges and experiments, and parses a judge's reply. Results are
 * allocated in the arena. Does no I/O; fuzzed. */
#ifndef NODE_TELEMETRY_EVALS_SAMPLE_H_
#define NODE_TELEMETRY_EVALS_SAMPLE_H_

#include "base/arena.h"
#include "base/spec/spec.h"
#include "node/telemetry/store/row.h"

struct sample_target { /* At least one field must be set. */
    struct slice prompt, model;
};

struct sample { /* What is scored. The first three are in their recorded form. */
    struct slice input, output, expected;
    struct slice context;                 /* The retrieved documents, as text. */
    struct slice input_meta, output_meta; /* Of the spans that have them. */
    const struct slice *keys;             /* Those that have sent it. */
    size_t n_keys;
};

struct sample_request {
    struct slice path, body;
};

/* Returns a conversation as "role: text" lines, a single message as its text, and anything else
 * unchanged. */
struct slice sample_input_text(struct arena *a, struct slice recorded);
/* Returns the text of a response, with tool calls as JSON, and anything else unchanged. */
struct slice sample_output_text(struct arena *a, struct slice recorded);
struct slice sample_response(struct arena *a, const struct sample *s); /* The same for @s. */
struct slice sample_quote(struct arena *a, struct slice text);         /* Encodes a JSON string. */

/* Builds the request that runs @to on a dataset item's @input. */
struct sample_request sample_run(struct arena *a, struct sample_target to, struct slice input);
/* Returns a JSON object with an empty text for each variable that some item gives a prompt, or ""
 * if there are too many. */
struct slice sample_variable_names(struct arena *a, const struct row *items, size_t n);
/* Returns the documents that the retrievers among @spans found. */
struct slice sample_context(struct arena *a, const struct row *spans, size_t n);
/* Returns the member "context" of a dataset item's input, as text. */
struct slice sample_item_context(struct arena *a, struct slice input);
/* Builds the request to the model of @judge. */
struct sample_request sample_judge(struct arena *a, const struct spec_evaluator *judge,
                                   const struct sample *s);
/* Sets the value, type and reason of @score from a judge's reply. Returns false if it has no
 * score. */
bool sample_score(struct arena *a, struct slice reply, struct row *score);

#endif /* NODE_TELEMETRY_EVALS_SAMPLE_H_ */
