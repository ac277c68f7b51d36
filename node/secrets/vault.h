/* Keeps the secrets that resources name with {vault: PATH#FIELD} in memory, and reads them again in
 * the background. A value stays in use while later reads fail. Thread: raft. */
#ifndef NODE_SECRETS_VAULT_H_
#define NODE_SECRETS_VAULT_H_

#include "base/spec/node.h"
#include "node/http/client/post.h"
#include "raft/state/fsm.h"

struct vault;
/* Checks @cfg, which is borrowed. @changed is called when vault_value() or vault_is_loading() may
 * have a new result, never from inside a call. */
int vault_new(const struct config_vault *cfg, struct loop *loop, void (*changed)(void *arg),
              void *arg, struct vault **ret, struct errmsg *err);
/* No requests are sent before the start or after the stop. */
void vault_start(struct vault *v, struct poster *poster, struct mailbox *worker);
void vault_stop(struct vault *v);
void vault_free(struct vault *v); /* No request may be in flight. Accepts NULL. */

/* Starts reading the references that are new in @f, and forgets those that are gone. */
void vault_follow(struct vault *v, const struct fsm *f);
/* Returns true during the first read of a new reference, for a few seconds at most. */
bool vault_is_loading(const struct vault *v);
/* Appends the value and returns NULL, or returns a static text that says why there is none. */
const char *vault_value(const struct vault *v, struct slice reference, struct buf *out);
size_t vault_count_failing(const struct vault *v);
int vault_reload_ca(struct vault *v, struct errmsg *err);

#endif /* NODE_SECRETS_VAULT_H_ */
