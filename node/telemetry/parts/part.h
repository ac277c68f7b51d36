/* The parts among which a request's cost is divided, and their encoding in its row. Pure. */
#ifndef NODE_TELEMETRY_PARTS_PART_H_
#define NODE_TELEMETRY_PARTS_PART_H_

#include "node/telemetry/store/row.h"

#define PART_NAME_BYTES   80
#define PART_NAMED_MAX    32 /* In a row. Cheaper ones get the name PART_OTHER. */
#define PART_OTHER        "(other)"
#define PART_LARGE_TOKENS 2000 /* What a tool's result has beyond this is its excess. */
#define PARTS_MAX         (PART_NAMED_MAX + 2 * PART_KIND_N_)

/* X(id, name in the API, label). The order is part of the disk format. */
#define PART_KINDS(X)                              \
    X(UNDIVIDED, "undivided", "not divided")       \
    X(DEFINITIONS, "definitions", "definitions")   \
    X(SYSTEM, "system", "system prompt")           \
    X(HISTORY, "history", "messages")              \
    X(RESULTS, "results", "tool results")          \
    X(MEDIA, "media", "media")                     \
    X(REASONING, "reasoning", "output: reasoning") \
    X(ANSWER, "answer", "output: answer")
enum part_kind {
#define X(id, name, label) PART_##id,
    PART_KINDS(X)
#undef X
        PART_KIND_N_
};

enum part_prices { PART_COST, PART_CHARGED, PART_PRICES_N_ };

/* What a prompt shows of the calls to a server. In a session, the highest value counts. */
enum part_calls {
    PART_CALLS_UNSEEN, /* It has no reply of the model yet. */
    PART_CALLS_NONE,
    PART_CALLS_UNKNOWN, /* Some call's name is missing. */
    PART_CALLS_SOME
};

struct part {
    enum part_kind kind;
    enum part_calls calls; /* For definitions. */
    struct slice name;     /* The MCP server or the tool; "" if there is none. */
    uint64_t tokens, pusd[PART_PRICES_N_];
    uint64_t excess_pusd[PART_PRICES_N_];
    uint64_t age; /* How many turns have followed the oldest result with an excess. */
};

struct parts {
    size_t n;
    struct part v[PARTS_MAX];
};

/* @p has no PART_UNDIVIDED, because a reader derives that. */
void parts_write(const struct parts *p, struct buf *out);
/* Reads the parts of any request. Their amounts in @prices add up exactly to the row's: what is
 * missing or malformed is a last part, PART_UNDIVIDED. Names point into the row. */
void parts_read(const struct row *r, enum part_prices prices, struct parts *ret);
/* Returns the prefix of @tool that names its MCP server, or "". */
struct slice part_server_of(struct slice tool);

#endif /* NODE_TELEMETRY_PARTS_PART_H_ */
