/* What is remembered of a request in order to explain a later prompt cache miss, the verdict on a
 * request, and how both travel between nodes. A turn has keyed hashes and counts, and no text.
 * Does no I/O. */
#ifndef NODE_TELEMETRY_MISSES_TURN_H_
#define NODE_TELEMETRY_MISSES_TURN_H_

#include "base/buf.h"

#define TURN_BLOCKS_MAX   8192
#define TURN_ID_BYTES     32
#define TURN_DETAIL_BYTES 48

#define TURN_DETAIL_SHORT_PAUSE "idle for under an hour"

#define TURN_NEEDS_MARKS 1u /* The provider caches only what a request marks. */
#define TURN_KNOWN_CACHE \
    2u                   /* The model is known to have a cache, from its profile or its prices. */
#define TURN_DIVERTED 4u /* A target had failed, or was unhealthy or overloaded. */
#define TURN_EDITED   8u /* The gateway edited the body before it was hashed. */

/* The layout of these three structs is the wire format. */
struct turn_facts {
    char id[TURN_ID_BYTES]; /* The request's. */
    uint64_t team;          /* No turn is compared with one that has another value here. */
    uint64_t caller;        /* The key, the session and the subagent. */
    uint64_t asked;         /* The client's name for the model. */
    uint64_t provider, model, account;
    uint64_t rules;       /* The guardrails, stored prompt and transform that may edit it. */
    uint64_t translation; /* What decides how the hashed body becomes the provider's. */
    uint64_t flags;
    uint64_t sent_ms;  /* This and the next are in the cluster's time. */
    uint64_t ready_ms; /* The response began, so the provider had written its cache. */
    uint64_t lifetime_ms, min_tokens; /* 0 if they are not known. */
    uint64_t input_tokens, read_tokens, written_tokens;
};
struct turn_block {
    uint32_t id, bytes;
};
struct turn {
    struct turn_facts facts;
    uint64_t n_tools, n_system, n_messages;
    uint64_t n_marked;   /* How many blocks the client's last cache mark covers. */
    uint64_t parameters; /* Those on which a cache depends, such as the reasoning effort. */
    uint64_t system_start, system_end; /* Of the ends of the longest system block. */
    struct turn_block blocks[]; /* The tools, the system prompt and the messages, in that order. */
};

enum turn_cause {
    CAUSE_NONE,
#define X(id, ...) CAUSE_##id,
#include "base/wording/cache_causes.def"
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
