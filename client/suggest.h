/* Finds the name that a mistyped word was probably meant to be, for "Did you mean" messages. */
#ifndef CLIENT_SUGGEST_H_
#define CLIENT_SUGGEST_H_

#include "base/slice.h"

#define SUGGEST_WORD_BYTES_MAX 48 /* Longer words get no suggestion. */

/* Initialize it with only `typed` set, then offer each candidate. */
struct suggest {
    struct slice typed;
    unsigned distance;
    char best[SUGGEST_WORD_BYTES_MAX + 1]; /* Empty while no candidate is close enough. */
    char sentence[SUGGEST_WORD_BYTES_MAX + 24];
};

/* Keeps @candidate if it is close to the typed word, and closer than all earlier candidates. */
void suggest_offer(struct suggest *s, struct slice candidate);
/* Offers the singular and plural name of every resource kind. */
void suggest_offer_kinds(struct suggest *s);
/* Returns " Did you mean 'x'?", or "" if there is no suggestion. The text is stored in @s. */
const char *suggest_sentence(struct suggest *s);

#endif /* CLIENT_SUGGEST_H_ */
