/* Authentication with a JWT, the part of the auth step that auth.c leaves to auth_jwt.c. */
#ifndef NODE_PIPELINE_REQUEST_AUTH_H_
#define NODE_PIPELINE_REQUEST_AUTH_H_

#include "node/pipeline/request/req.h"

/* Verifies @token. On STEP_NEXT, @ret is the verdict on the key that the token stands for. */
enum step_result auth_jwt(struct req *r, struct slice token, enum key_verdict *ret);
/* Whether the request is waiting for the issuer's signing keys. */
bool auth_jwt_is_waiting(const struct req *r);
void auth_jwt_cancel(struct req *r);

#endif /* NODE_PIPELINE_REQUEST_AUTH_H_ */
