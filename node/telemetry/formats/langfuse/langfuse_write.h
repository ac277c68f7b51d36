/* Writes rows as the objects that Langfuse's SDKs read. Each function writes members into an open
 * object. Does no I/O. */
#ifndef NODE_TELEMETRY_FORMATS_LANGFUSE_LANGFUSE_WRITE_H_
#define NODE_TELEMETRY_FORMATS_LANGFUSE_LANGFUSE_WRITE_H_

#include "node/telemetry/model/result.h"

/* The groups of members that the parameter `fields` selects: X(id, name). */
#define LANGFUSE_GROUPS(X)           \
    X(CORE, "core")                  \
    X(BASIC, "basic")                \
    X(TIMES, "time")                 \
    X(IO, "io")                      \
    X(METADATA, "metadata")          \
    X(MODEL, "model")                \
    X(USAGE, "usage")                \
    X(PROMPT, "prompt")              \
    X(METRICS, "metrics")            \
    X(CONTEXT, "trace_context")      \
    X(SCORES, "scores")              \
    X(OBSERVATIONS, "observations")  \
    X(DETAILS, "details")            \
    X(SUBJECT, "subject")            \
    X(ANNOTATION, "annotation")      \
    X(SCORE, "score")                \
    X(TRACE, "trace")                \
    X(DATASET, "dataset")            \
    X(ITEM_METADATA, "itemMetadata") \
    X(RUN_METADATA, "experimentMetadata")
enum langfuse_group {
#define X(id, name) LANGFUSE_GROUP_##id,
    LANGFUSE_GROUPS(X)
#undef X
};
#define LANGFUSE_BIT(id)         (1u << LANGFUSE_GROUP_##id)
#define LANGFUSE_HAS(fields, id) (((fields) & LANGFUSE_BIT(id)) != 0)
#define LANGFUSE_ALL             (~0u)

void langfuse_write_word(struct jsonw *w, struct slice word); /* A value, in upper case. */
/* With @raw, the input and output are strings even if they hold JSON. */
void langfuse_write_observation(struct jsonw *w, const struct row *r, bool raw, unsigned fields);
/* With @typed, the value has its own JSON type, as in version 3 of the API. */
void langfuse_write_score(struct jsonw *w, const struct row *r, bool typed, unsigned fields);
/* With @ids, observations and scores are listed by id only. */
void langfuse_write_trace(struct jsonw *w, const struct item *trace, bool ids, unsigned fields);
/* What a score shows of its trace. */
void langfuse_write_trace_context(struct jsonw *w, const struct row *trace);
void langfuse_write_session(struct jsonw *w, const struct row *session);
/* For both, @r is the root span of an experiment's item. */
void langfuse_write_experiment(struct jsonw *w, const struct row *r, unsigned fields);
void langfuse_write_experiment_item(struct jsonw *w, const struct row *r, unsigned fields);

#endif /* NODE_TELEMETRY_FORMATS_LANGFUSE_LANGFUSE_WRITE_H_ */
