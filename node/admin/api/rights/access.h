/* Decides which calls of the admin API are recorded as access or as refusals
 * (node/gov/access_log.h). Thread: any. */
#ifndef NODE_ADMIN_API_RIGHTS_ACCESS_H_
#define NODE_ADMIN_API_RIGHTS_ACCESS_H_

#include "node/admin/api/api_i.h"
#include "node/gov/access_log.h"

/* @name may be empty, for the call's method and path. */
void access_note(const struct call *c, enum access_type type, const char *name);
/* A token was rejected with the error @code. @who is empty unless the token is genuine. */
void access_note_bad_token(const struct api *a, struct slice who, struct slice address,
                           const char *code);
/* Records the error that @c ends with, if that is a refusal of the caller. */
void access_note_error(const struct call *c, int status, const char *code);

#endif /* NODE_ADMIN_API_RIGHTS_ACCESS_H_ */
