/* Reads a master key file whose keys may be wrapped. The process remembers what it has unwrapped,
 * so it needs the KMS only for a line that is new to it. Thread: main, which is also raft. */
#ifndef NODE_SECRETS_UNWRAP_H_
#define NODE_SECRETS_UNWRAP_H_

#include "base/keys/master_keys.h"
#include "base/spec/node.h"

/* These two wait for the KMS. */
int unwrap_read(const struct config *c, struct master_keys *ret, struct errmsg *err);
int unwrap_text(const struct config *c, struct buf *file, struct master_keys *ret,
                struct errmsg *err);
/* Never waits. Returns Q_EAGAIN while a thread asks the KMS, and Q_EREFUSED for a few seconds after
 * that has failed. @c is borrowed until unwrap_stop(). */
int unwrap_poll(const struct config *c, struct master_keys *ret, struct errmsg *err);
/* Ends that thread. */
void unwrap_stop(void);

#endif /* NODE_SECRETS_UNWRAP_H_ */
