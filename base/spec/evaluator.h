/* A model that judges answers: of live requests, and of experiments (node/telemetry/evals). */
#ifndef BASE_SPEC_EVALUATOR_H_
#define BASE_SPEC_EVALUATOR_H_

#include "base/spec/field.h"

#define EVALUATOR_ALL 100000 /* 100 percent, in thousandths. */

struct spec_evaluator {
    struct slice team, key, prompt, model, asked;
    int64_t share; /* Of EVALUATOR_ALL. */
};

#ifdef SPEC_TABLES
static const struct field evaluator_rows[] = {
    {"team", FIELD_NAME, FIELD_AT(spec_evaluator, team), .of = KIND_TEAM,
     .doc = "The team whose live requests are scored; it needs `record_content`. If unset, the "
            "evaluator scores only experiments."},
    {"percent", FIELD_DECIMAL, FIELD_AT(spec_evaluator, share), EVALUATOR_ALL, .decimals = 3,
     .otherwise = "10", .values = "a number from 0 to 100",
     .doc = "The percentage of the team's successful requests that are sampled for scoring."},
    {"asked", FIELD_TEXT, FIELD_AT(spec_evaluator, asked), 256,
     .doc = "Scores only requests for this route or model. `*` is a wildcard."},
    {"prompt", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_evaluator, prompt), 256,
     .doc = "The judge's prompt, as NAME or NAME@LABEL. It may use {{input}}, {{output}} and "
            "{{expected}}."},
    {"model", FIELD_TEXT, FIELD_AT(spec_evaluator, model), 256,
     .doc = "The route or provider/model that acts as the judge. It overrides the prompt's model."},
    {"key", FIELD_NAME, FIELD_REQUIRED, FIELD_AT(spec_evaluator, key), .of = KIND_KEY,
     .doc = "The key used to call the judge. Its budgets and rate limits apply."},
};
static const struct field_table evaluator_table = {
    .doc = "An LLM-as-a-judge evaluator that scores a sample of a team's requests, or experiment "
           "runs.",
    .level = 6,
    FIELD_ROWS(evaluator_rows)};
#endif

#endif /* BASE_SPEC_EVALUATOR_H_ */
