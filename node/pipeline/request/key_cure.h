/* Who may read a cure (base/wording/cure.h), and the cures for what a key lacks. Each is a sentence
 * for req_error.cure in the request's arena, or "". Thread: worker, or a borrower. */
#ifndef NODE_PIPELINE_REQUEST_KEY_CURE_H_
#define NODE_PIPELINE_REQUEST_KEY_CURE_H_

#include "base/wording/cure.h"
#include "node/pipeline/request/req.h"

/* Whether the caller pays with prepaid credit. A customer is not told how the shop is set up. */
bool key_cure_is_customer(const struct req *r);
/* @command may be NULL. */
const char *key_cure_by_admin(const struct req *r, const char *command);
/* The same if @command names a provider or route, which the holder of a rate card is not told. */
const char *key_cure_of_target(const struct req *r, const char *who, const char *command);
/* Starts the caller's run again with @amount, and with @flags, each after a space. */
const char *key_cure_run(const struct req *r, i128 amount, const char *flags);
/* Adds @amount to a prepaid budget. @customer is "" unless that has `each`. */
const char *key_cure_credit(const struct req *r, struct slice budget, struct slice customer,
                            i128 amount);

/* Whether a client's @model can stand in a command without becoming a pattern or a list. */
bool key_cure_is_name(struct slice model);
/* Returns the command that adds @model to the lists of the root key and its team, or NULL. */
const char *key_cure_model_command(const struct req *r, struct slice model);
const char *key_cure_model(const struct req *r, struct slice model);
/* Adds @word, which needs no quotes, to a @list of the key, such as `can`. */
const char *key_cure_add(const struct req *r, const char *list, const char *word);
/* Doubles the quota that @why, the state machine's message, reports as used up. */
const char *key_cure_quota(const struct req *r, const char *why);

#endif /* NODE_PIPELINE_REQUEST_KEY_CURE_H_ */
