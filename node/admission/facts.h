/* What a record keeps of the facts that decided about a model call, so that a replay can decide
 * again. They are three numbers of 63 bits, take at most 30 bytes in a row, and hold no content.
 * Pure. */
#ifndef NODE_ADMISSION_FACTS_H_
#define NODE_ADMISSION_FACTS_H_

#include "node/llm/fields/tools.h"

enum { FACTS_REQUEST, FACTS_BOUND, FACTS_USAGE, FACTS_WORDS, FACTS_OWN_BOUND = FACTS_BOUND };
struct facts {
    uint64_t words[FACTS_WORDS];
};

enum {
#define WORD(word)    FACT_BEFORE_##word = 64 * (word) - 1,
#define X(name, bits) FACT_FIRST_##name, FACT_LAST_##name = FACT_FIRST_##name + (bits) - 1,
#include "node/admission/facts.def"
#undef X
#undef WORD
};

/* The order is part of the disk format. */
enum facts_endpoint {
    FACTS_CHAT,
    FACTS_INTERACTION, /* A conversation that is always translated. */
    FACTS_COMPLETION,
    FACTS_EMBEDDINGS,
    FACTS_COUNT,
    FACTS_OTHER,
    FACTS_PASSTHROUGH /* Like FACTS_OTHER, but node/admission computes its bound. */
};

#define FACTS_PUSD_STEP 10000000

#define FACT_MAX(name) ((2ull << (FACT_LAST_##name - FACT_FIRST_##name)) - 1)
#define FACT(f, name) \
    ((f)->words[FACT_FIRST_##name / 64] >> FACT_FIRST_##name % 64 & FACT_MAX(name))
/* Stores the largest value and returns false if @value does not fit. */
#define FACT_SET(f, name, value) facts_put(f, FACT_FIRST_##name, FACT_MAX(name), (uint64_t)(value))

static inline __attribute__((always_inline)) bool facts_put(struct facts *f, unsigned at,
                                                            uint64_t max, uint64_t value)
{
    uint64_t *word = &f->words[at / 64];

    *word = (*word & ~(max << at % 64)) | (value < max ? value : max) << at % 64;
    return value <= max;
}

struct facts facts_of_request(enum dialect d, enum facts_endpoint endpoint,
                              const struct chat_facts *chat);
void facts_set_tools(struct facts *f, const struct chat_tools *tools);
/* @tokens is the bound of a prompt with media, or -1 if they may fill the context. */
void facts_set_media(struct facts *f, int64_t tokens);
void facts_set_own_bound(struct facts *f, uint64_t input, uint64_t output, int64_t pusd,
                         bool is_for_rates);
/* @long_cache is as in struct quote_usage. */
void facts_set_usage(struct facts *f, const struct chat_usage *u, bool long_cache);

/* The caller adds what a row has in fields of its own: `stream`, `max_output` and `body_bytes`. */
void facts_get_request(const struct facts *f, struct chat_facts *ret);
/* These two return false if that is not known. */
bool facts_get_tools(const struct facts *f, struct chat_tools *ret);
bool facts_get_media(const struct facts *f, int64_t *ret);
/* Completes @tokens, which has only input, cache reads, cache writes and output, to a usage. */
void facts_get_usage(const struct facts *f, uint64_t tokens[BUCKET_N_], struct chat_usage *ret);

#endif /* NODE_ADMISSION_FACTS_H_ */
