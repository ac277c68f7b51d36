/* Logs the signal, the version and the stack when the process crashes. The line holds only the
 * places in the code, never an argument, a register or other memory. */
#ifndef NODE_DAEMON_CRASH_H_
#define NODE_DAEMON_CRASH_H_

/* Call it once, before the process is confined and before other threads start. A sanitizer's own
 * report follows the line. @node is copied. */
void crash_install(const char *node);

#endif /* NODE_DAEMON_CRASH_H_ */
