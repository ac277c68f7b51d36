/* Authentication with tokens, the parts of the auth step that auth.c leaves to other files. */
#ifndef NODE_PIPELINE_REQUEST_AUTH_H_
#define NODE_PIPELINE_REQUEST_AUTH_H_

#include "node/gov/view/people/view_logouts.h"
#include "node/pipeline/request/req.h"

/* Runs the auth step again with the worker's next view, or after @most_ms. Returns STEP_WAIT. */
enum step_result auth_await_view(struct req *r, uint64_t most_ms);

/* Verifies @token. On STEP_NEXT, @ret is the verdict on the key that the token stands for. */
enum step_result auth_jwt(struct req *r, struct slice token, enum key_verdict *ret);
/* Whether the request is waiting for the issuer's signing keys. */
bool auth_jwt_is_waiting(const struct req *r);
void auth_jwt_cancel(struct req *r);
/* Makes @person the user of a request whose key has the verdict @v. */
void auth_set_person(struct req *r, const struct view_person *person, enum key_verdict v);

/* As auth_jwt(), for an access token that the gateway has issued. It never waits. */
enum step_result auth_login(struct req *r, struct slice token, enum key_verdict *ret);

/* These return the id of the personal key or the login with which the request came, or "". */
struct slice auth_personal_id(struct req *r);
struct slice auth_login_id(struct req *r);

/* Returns the client's address for the audit log, or "" if the cluster cannot store it yet. */
struct slice auth_audit_address(const struct req *r);
/* Records in the audit log that the caller reads its team's records through @name. */
void auth_audit_read(struct req *r, struct slice name);
/* Records that a genuine credential of @who was refused, because it has ended. */
void auth_audit_refusal(struct req *r, struct slice who, const char *reason);

/* Returns the WWW-Authenticate header of a 401, which tells MCP clients where to log in. */
const char *auth_challenge(struct req *r);

#endif /* NODE_PIPELINE_REQUEST_AUTH_H_ */
