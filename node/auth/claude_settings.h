/* The managed settings that Claude Code fetches after its login. Thread: any. */
#ifndef NODE_AUTH_CLAUDE_SETTINGS_H_
#define NODE_AUTH_CLAUDE_SETTINGS_H_

#include "base/buf.h"
#include "base/err.h"

/* Reads a JSON object from @file, and initializes @ret with the response that delivers it. The
 * caller frees @ret, also after a failure. */
int claude_settings_read(const char *file, struct buf *ret, struct errmsg *err);

#endif /* NODE_AUTH_CLAUDE_SETTINGS_H_ */
