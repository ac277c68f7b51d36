/* Maps the usual ways to write a command onto the rows of the command table: `team list` is
 * `get team`, and `logs --team a` is `requests --filter team=a`. A line that already fits a row
 * keeps its meaning. Nothing here contacts a node. */
#ifndef CLIENT_MAIN_GRAMMAR_H_
#define CLIENT_MAIN_GRAMMAR_H_

#include "base/spec/spec.h"
#include "client/main/command.h"

#define GRAMMAR_VERBS "list get create update delete" /* Every kind has these. */

/* Parses as args_init() does. Even after an error, the words are those of the command table. */
int grammar_parse(struct args *a, int argc, char **argv, struct errmsg *err);
/* Rewrites the first of @words, which must have room for two. */
void grammar_rewrite(const char **words, unsigned *n);
/* Returns whether the rewritten @words name a command that takes a kind's fields as flags. */
bool grammar_field_kind(const char *const *words, unsigned n, enum kind *ret);

#endif /* CLIENT_MAIN_GRAMMAR_H_ */
