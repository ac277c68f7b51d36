/* Applies the `confinement` settings to this process, and says what is in force. Thread: main. */
#ifndef NODE_DAEMON_CONFINE_H_
#define NODE_DAEMON_CONFINE_H_

#include "node/daemon/config.h"

/* Call it before the first thread starts. A mechanism that the kernel lacks is an error only with
 * confinement.required. */
int confine_apply(const struct config *c, const char *config_file, struct errmsg *err);
/* Logs what is in force, and sets the metrics that `doctor` reads. */
void confine_report(void);
/* Like execv(), for the restart of a gateway. The new program inherits the confinement. */
void confine_restart(const char *program, char **argv);

#endif /* NODE_DAEMON_CONFINE_H_ */
