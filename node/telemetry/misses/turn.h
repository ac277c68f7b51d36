/* What is remembered of a request in order to explain a later prompt cache miss, the verdict on a
 * request, and how both travel between nodes. A turn has keyed hashes and counts, and no text.
 * Does no I/O. */
#ifndef NODE_TELEMETRY_MISSES_TURN_H_
#define NODE_TELEMETRY_MISSES_TURN_H_

#include "base/buf.h"

#define TURN_BLOCKS_MAX   8192
#define TURN_ID_BYTES     32
#define TURN_DETAIL_BYTES 48

#define TURN_NEEDS_MARKS 1u /* The provider caches only what a request marks. */
#define TURN_KNOWN_CACHE \
    2u                   /* The model is known to have a cache, from its profile or its prices. */
#define TURN_DIVERTED 4u /* A target had failed, or was unhealthy or overloaded. */
#define TURN_EDITED   8u /* The gateway edited the body before it was hashed. */

/* The order is part of the wire format. */
#define TURN_FACTS(X)                                                                  \
    X(team)   /* No turn is compared with one that has another value here. */          \
    X(caller) /* The key, the session and the subagent. */                             \
    X(asked)  /* The client's name for the model. */                                   \
    X(provider)                                                                        \
    X(model)                                                                           \
    X(account)                                                                         \
    X(rules)       /* The guardrails, stored prompt and transform that may edit it. */ \
    X(translation) /* What decides how the hashed body becomes the provider's. */      \
    X(flags)                                                                           \
    X(sent_ms)     /* This and the next are in the cluster's time. */                  \
    X(ready_ms)    /* The response began, so the provider had written its cache. */    \
    X(lifetime_ms) /* This and the next are 0 if they are not known. */                \
    X(min_tokens)                                                                      \
    X(input_tokens)                                                                    \
    X(read_tokens)                                                                     \
    X(written_tokens)
#define TURN_SHAPE(X)                                                                   \
    X(n_tools)                                                                          \
    X(n_system)                                                                         \
    X(n_messages)                                                                       \
    X(n_marked)     /* How many blocks the client's last cache mark covers. */          \
    X(parameters)   /* Those on which a cache depends, such as the reasoning effort. */ \
    X(system_start) /* These two are of the ends of the longest system block. */        \
    X(system_end)

#define TURN_MEMBER(name) uint64_t name;
struct turn_facts {
    char id[TURN_ID_BYTES]; /* The request's. */
    TURN_FACTS(TURN_MEMBER)
};
struct turn_block {
    uint32_t id, bytes;
};
struct turn {
    struct turn_facts facts;
    TURN_SHAPE(TURN_MEMBER)
    struct turn_block blocks[]; /* The tools, the system prompt and the messages, in that order. */
};

/* X(id, name). The order is part of the wire format, and the names are stored in records. */
#define TURN_CAUSES(X)                          \
    X(NONE, "")                                 \
    X(SYSTEM_CHANGED, "system_changed")         \
    X(TOOLS_CHANGED, "tools_changed")           \
    X(MODEL_CHANGED, "model_changed")           \
    X(MESSAGES_CHANGED, "messages_changed")     \
    X(PARAMETERS_CHANGED, "parameters_changed") \
    X(EXPIRED, "expired")                       \
    X(TOO_SHORT, "too_short")                   \
    X(NOT_MARKED, "not_marked")                 \
    X(ACCOUNT_CHANGED, "account_changed")       \
    X(FAILOVER, "failover")                     \
    X(GATEWAY_CHANGED, "gateway_changed")       \
    X(NEVER_READ, "never_read")                 \
    X(UNEXPLAINED, "unexplained")
enum turn_cause {
#define X(id, name) CAUSE_##id,
    TURN_CAUSES(X)
#undef X
        CAUSE_N_
};
const char *turn_cause_name(enum turn_cause cause);

struct turn_verdict {
    enum turn_cause cause;
    uint64_t tokens;                /* Those that could have been read from the cache. */
    char detail[TURN_DETAIL_BYTES]; /* Such as "system block 2", or "". */
    char earlier[TURN_ID_BYTES];    /* The request whose cache was missed, or "". */
};

static inline size_t turn_n_head(const struct turn *t)
{
    return t->n_tools + t->n_system;
}

static inline size_t turn_n_blocks(const struct turn *t)
{
    return turn_n_head(t) + t->n_messages;
}

static inline const struct turn_block *turn_messages(const struct turn *t)
{
    return t->blocks + turn_n_head(t);
}

static inline size_t turn_size(const struct turn *t)
{
    return sizeof *t + turn_n_blocks(t) * sizeof *t->blocks;
}

/* Combines values that are keyed hashes already. */
static inline uint64_t turn_mix(uint64_t hash, uint64_t more)
{
    const uint64_t x = (hash ^ (hash >> 29) ^ more) * 0x9e3779b97f4a7c15u + 1;

    return x ^ (x >> 32);
}

void turn_write(const struct turn *t, struct buf *out);
/* Consumes a turn, which the caller frees with mem_free(). Returns NULL if it is malformed. */
struct turn *turn_read(struct slice *bytes);
void turn_verdict_write(const struct turn_verdict *v, struct buf *out);
bool turn_verdict_read(struct slice *bytes, struct turn_verdict *ret);

#endif /* NODE_TELEMETRY_MISSES_TURN_H_ */
