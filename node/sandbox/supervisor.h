/* Internal to helper.c: the process that starts and ends the helpers.
 *
 * The daemon first sends one byte, which says whether to use seccomp. Each later message carries
 * one end of a new connection, which the supervisor passes to the idle helper before it starts the
 * next one. It first writes one byte to the connection, or closes it if there is no helper. A
 * helper is killed when the daemon closes the other end. */
#ifndef NODE_SANDBOX_SUPERVISOR_H_
#define NODE_SANDBOX_SUPERVISOR_H_

#include <stdbool.h>
#include <sys/types.h>

/* Call it in the new child of @daemon. It ends when the daemon closes @control, or dies. */
_Noreturn void supervisor_run(pid_t daemon, int control, char **argv, void (*serve)(int fd));
/* Sends a copy of @fd, without waiting. Returns false if that fails. */
bool supervisor_send(int socket, int fd);

#endif /* NODE_SANDBOX_SUPERVISOR_H_ */
