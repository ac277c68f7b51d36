/* The codes that people compare or type in the device flow (RFC 8628, 6.1): twelve consonants, of
 * which ten are random. The last two check the others, so that most typing errors and old codes
 * are noticed although no code is stored. Does no I/O. */
#ifndef NODE_AUTH_OAUTH_USER_CODE_H_
#define NODE_AUTH_OAUTH_USER_CODE_H_

#include "node/auth/oauth/sealed.h"

#define USER_CODE_MS 600000 /* A code is valid for at least this long. */

/* Returns a code such as "BDWP-HQPK-XRTM". */
struct slice user_code_new(const struct oauth_sealer *by, struct arena *a);
/* Returns @typed in that form, or "" if it is not valid. It is fuzzed. */
struct slice user_code_read(const struct oauth_sealer *by, struct slice typed, struct arena *a);

#endif /* NODE_AUTH_OAUTH_USER_CODE_H_ */
