/* Helper processes, which parse what the daemon should not parse next to its keys. A helper serves
 * one connection and is then killed, so it never sees the input of two requests. It has no secrets,
 * files or network. Whatever it sends is untrusted.
 *
 * Helpers are forked by a supervisor, which the daemon forks before it reads any secret.
 * Thread: main, except for the functions of a connection. */
#ifndef NODE_SANDBOX_HELPER_H_
#define NODE_SANDBOX_HELPER_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define HELPER_MEMORY_BYTES (512u << 20) /* Of address space. */
#define HELPER_TIME_MS      10000        /* For a whole connection. */

/* Call it before any secret is read or thread is started. @argv is that of main(). Each helper runs
 * @serve, which uses helper_read() and helper_write(). */
int helper_start_supervisor(char **argv, void (*serve)(int fd), struct errmsg *err);
/* Lets the supervisor begin, once the configuration is known. */
void helper_configure(bool uses_seccomp);
/* Collects the supervisor if it has died, and returns whether it still runs. It cannot be started
 * again, because a new child would inherit the keys. */
bool helper_check_supervisor(void);
/* Ends the supervisor and all helpers, and waits for that. No connection may be open. */
void helper_stop_supervisor(void);
/* Whether the program runs with a sanitizer, which needs exceptions from the limits. */
bool helper_is_sanitized(void);

/* --- the daemon's side of a connection. Thread: any that may block. --- */

struct helper {
    int fd;
    uint64_t deadline_ms;
};

/* Returns false if there is no supervisor, no descriptor, or no process to be had. Otherwise
 * helper_close() follows. */
bool helper_open(struct helper *h, unsigned time_ms);
void helper_close(struct helper *h);
/* Both return Q_ETIMEDOUT after the deadline, and Q_ERESET if the helper has died. */
int helper_send(struct helper *h, const void *p, size_t n);
int helper_receive(struct helper *h, void *p, size_t n);

/* --- the helper's side. Both return false when the connection has ended. --- */

bool helper_read(int fd, void *p, size_t n);
bool helper_write(int fd, const void *p, size_t n);

#endif /* NODE_SANDBOX_HELPER_H_ */
