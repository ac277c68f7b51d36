/* Lets the user change a text in $VISUAL or $EDITOR. The text may gain a secret, so its file is in
 * a private directory, in memory if possible, and exists only while the editor runs. */
#ifndef CLIENT_CMD_EDIT_EDITOR_H_
#define CLIENT_CMD_EDIT_EDITOR_H_

#include "base/buf.h"

#define EDITOR_FILE "resource.yaml"

/* Replaces @text with what the user has saved. Returns the exit code. */
int editor_run(struct buf *text);

#endif /* CLIENT_CMD_EDIT_EDITOR_H_ */
