/* A person's names other than their current one. Thread: as in people.h. */
#ifndef RAFT_STATE_PEOPLE_PEOPLE_ALIAS_H_
#define RAFT_STATE_PEOPLE_PEOPLE_ALIAS_H_

#include "raft/state/people/people.h"

/* Returns the name that @t shows for its holder, which need not be their current one. */
struct slice people_alias_of_token(const struct people *p, const struct people_token *t);
/* Returns the *@n @aliases of @user, followed by those that people_others_of() has no room for, and
 * updates *@n. A longer list is in @a. */
const struct slice *people_alias_complete(const struct people *p, struct slice user,
                                          const struct slice *aliases, size_t *n, struct arena *a);

#endif /* RAFT_STATE_PEOPLE_PEOPLE_ALIAS_H_ */
