/* Checks the usage of a response in OpenAI's format against its choices. For several prompts or
 * choices, llama.cpp reports the usage of only one.
 *
 * A correct figure must never be doubted, so only two things count as evidence:
 *
 *   - The choices have more words than the usage has output tokens.
 *   - The output tokens equal the limit of one choice that ended there, and another has output too.
 *
 * A choice that ends with `length` proves nothing by itself: the context window, or a vendor's own
 * maximum, can end it below the limit. Thread: any. */
#ifndef NODE_LLM_DIALECT_TALLY_H_
#define NODE_LLM_DIALECT_TALLY_H_

#include "node/llm/dialect/dialect.h"

#define TALLY_CHOICES_MAX 1024 /* Further ones share a place, which only weakens the evidence. */

/* The owner sets the first two members, and zeroes the rest. */
struct tally {
    uint64_t limit; /* The output limit of each choice; 0 if none was sent. */
    bool echoes;    /* The texts repeat the prompt. */

    uint8_t seen[TALLY_CHOICES_MAX]; /* What each choice has shown. */
    uint64_t thirds;                 /* Of tokens that the texts have at least. */

    unsigned depth;
    bool in_choices, in_string, is_value, is_escaped;
    bool is_between; /* The next letter starts a word. */
    char word[24];   /* The open or latest string, if it fits. */
    size_t word_n;
    uint8_t member; /* What the latest key has named. */
    uint8_t shown;  /* By the open choice. */
    uint64_t index;
};

/* Reads the next bytes of a document or a stream. */
void tally_feed(struct tally *t, struct slice piece);
/* Makes @a feed @t, which must last as long. It follows chat_answer_begin(). */
void answer_tally(struct chat_answer *a, struct tally *t);
/* Whether @reported output tokens evidently cover only some choices. If so, *@ret is the least that
 * all have used. */
bool tally_is_partial(const struct tally *t, uint64_t reported, uint64_t *ret);

#endif /* NODE_LLM_DIALECT_TALLY_H_ */
