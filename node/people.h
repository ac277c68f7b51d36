/* Who may log in, as the node's configuration says. */
#ifndef NODE_PEOPLE_H_
#define NODE_PEOPLE_H_

#include "node/auth/oidc.h"
#include "node/config.h"

/* *ret NULL: nobody but by an admin token. The secret's file is read now. Thread: any. */
int people_new(const struct config *cfg, struct loop *loop, struct upstream *u, struct oidc **ret,
               struct errmsg *err);

#endif /* NODE_PEOPLE_H_ */
