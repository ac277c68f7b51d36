/* What admission assumes about the size of a request, in live traffic and in a replay. */
#ifndef NODE_PRICING_GUESS_H_
#define NODE_PRICING_GUESS_H_

#define RATE_OUTPUT_GUESS        1024 /* What an exact rate takes for output that nothing limits. */
#define LIKELY_OUTPUT_TOKENS     4096 /* A typical long response. */
#define LIKELY_SHORT_TOKENS      256  /* A response of which nothing is known. */
#define LIKELY_BYTES_PER_TOKEN   4
#define CLAMP_USEFUL_TOKENS      256  /* Clamping stops here, unless the request asked for fewer. */
#define SIZING_PROMPT_TOKENS_MIN 2048 /* The margins would eat what a shorter prompt could gain. */

#endif /* NODE_PRICING_GUESS_H_ */
