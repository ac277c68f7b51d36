/* The system call filters of the daemon and of its helpers. A forbidden call fails with EPERM, and
 * so does every call of another ABI. Both also give up new privileges. A filter covers all threads,
 * is inherited by children, and cannot be removed. Thread: any. */
#ifndef NODE_SANDBOX_SECCOMP_H_
#define NODE_SANDBOX_SECCOMP_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

struct seccomp_exceptions {
    /* Unless it is 0, seccomp_execute() works with this value. Any other execve() still fails. */
    uint64_t exec_token;
    bool ptrace; /* LeakSanitizer stops the threads with it. */
};

/* Forbids starting programs, access to other processes, namespaces and changes to the kernel. */
int seccomp_confine_daemon(struct seccomp_exceptions allowed, struct errmsg *err);
/* Forbids everything but memory management and the use of descriptors that are open or received. */
int seccomp_confine_helper(struct errmsg *err);
/* Like execv(). It returns only on failure, and sets errno. */
void seccomp_execute(uint64_t exec_token, const char *program, char **argv);

#endif /* NODE_SANDBOX_SECCOMP_H_ */
