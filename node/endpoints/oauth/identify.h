/* Finds out who is using a browser, by sending it to the identity provider. Thread: worker. */
#ifndef NODE_ENDPOINTS_OAUTH_IDENTIFY_H_
#define NODE_ENDPOINTS_OAUTH_IDENTIFY_H_

#include "node/endpoints/oauth/visit.h"

/* Whether the node has `oidc.login`. */
bool identify_is_possible(const struct req_worker *w);
/* Responds with a redirect. After the login, the browser gets @target on any node. That is a path
 * of the gateway, and may have a query. */
void identify_begin(struct visit *v, struct slice target);
/* For the request to that target: returns the person's name as budgets know it, or "" if the
 * request does not prove who is using this browser. */
struct slice identify_person(struct visit *v);

#endif /* NODE_ENDPOINTS_OAUTH_IDENTIFY_H_ */
