/* Walks the stored logins, for the admin API. Thread: raft. */
#ifndef RAFT_STATE_LOGIN_WALK_H_
#define RAFT_STATE_LOGIN_WALK_H_

#include "raft/state/login/logins.h"

/* Finds the first login after *@cursor that can still be used at @now_ms, and moves the cursor to
 * it. A walk begins with "", and keeps each person's logins together. The texts are valid until
 * the next apply. */
bool logins_next_live(const struct table *t, int64_t now_ms, struct slice *cursor,
                      struct login_record *ret);

#endif /* RAFT_STATE_LOGIN_WALK_H_ */
