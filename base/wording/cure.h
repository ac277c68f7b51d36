/* A cure is the last sentence of a refusal: who can run which command to lift it. These functions
 * write it so that it can be pasted into a POSIX shell. Pure. */
#ifndef BASE_WORDING_CURE_H_
#define BASE_WORDING_CURE_H_

#include "base/arena.h"
#include "base/money.h"

#define CURE_ADMIN "An admin"
/* `quoratectl run` finds its own cure by these, and fills in what only it knows. */
#define CURE_RUNNER  "The caller of run"
#define CURE_PROGRAM " -- COMMAND"

/* Returns whether a shell reads @text as one word, and expands nothing in it. */
bool cure_is_plain(struct slice text);
/* Returns @text as one word of a shell, in quotes only if it needs them. */
const char *cure_quote(struct arena *a, struct slice text);
/* Returns `quoratectl set` for a resource. @changes are words that are already quoted. */
const char *cure_set(struct arena *a, const char *kind, struct slice name, const char *changes);
/* Returns a command that runs both. Either may be NULL. */
const char *cure_both(struct arena *a, const char *first, const char *second);
/* Returns the sentence, after a space. It is "" if @command is NULL, or might not reach its reader
 * unchanged, because a damaged command can do something else. */
const char *cure_sentence(struct arena *a, const char *who, const char *command);
/* Replaces the backticks in @text, so that what it quotes of a client cannot pass for a command. */
char *cure_disarm(char *text);
/* Whether @text, which has no cure of its own, seems to have one. */
bool cure_is_imitated(const char *text);
/* Returns the page of the dashboard at @admin_url on which its user can raise @budget. */
const char *cure_approval_url(struct arena *a, const char *admin_url, struct slice budget);
/* Rounds up to two significant digits, and to a multiple of @step, which is a power of ten. */
i128 cure_round(i128 amount, i128 step);

#endif /* BASE_WORDING_CURE_H_ */
