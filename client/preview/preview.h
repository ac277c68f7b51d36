/* --replay: what a change would have done to the recorded requests. A node computes the report, and
 * this module fetches it, checks it against --fail-on, and prints it. */
#ifndef CLIENT_PREVIEW_PREVIEW_H_
#define CLIENT_PREVIEW_PREVIEW_H_

#include "client/cli.h"

/* Refuses invalid flags, and those that need a missing --replay. Returns the exit code. */
int preview_check_flags(const struct cli *cli);
/* Returns the flag that asks to change nothing, --replay or --dry-run, or else NULL. */
const char *preview_flag(const struct cli *cli);
/* Previews @body, a request of `apply`. @resources is the result of its dry run, and @diff the same
 * as text. Returns the exit code. */
int preview_run(struct cli *cli, const struct buf *body, yyjson_val *resources, struct slice diff);
/* Ends every command: warns whom its writes or its dry run refuse. Takes at most a second. */
void preview_warn(struct cli *cli);

#endif /* CLIENT_PREVIEW_PREVIEW_H_ */
