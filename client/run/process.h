/* Runs a program in quoratectl's own process group, so that it has the terminal, and job control
 * works as if the shell had started it. */
#ifndef CLIENT_RUN_PROCESS_H_
#define CLIENT_RUN_PROCESS_H_

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include <unistd.h>

#ifndef __linux__
extern char **environ; /* POSIX leaves its declaration to the program. */
#endif

struct process {
    sigset_t held, original;
    pid_t pid;
    int signal;    /* That has ended it, or 0. */
    int exit_code; /* As a shell would report it. */
};

/* From here on no ordinary signal ends quoratectl, so that it can always revoke the key. */
void process_hold_signals(struct process *p);
/* Returns false, with the exit code set, if the program was not started. */
bool process_start(struct process *p, char *const *argv, char *const *variables);
/* Reports that @program could not be started, and returns the exit code that a shell would. */
int process_fail(const char *program, int error);
/* Forwards signals for up to @ms. Returns true if the program has ended. */
bool process_wait(struct process *p, uint64_t ms);
/* Waits for @ms after the program has ended. Returns false if quoratectl has been told to quit. */
bool process_pause(uint64_t ms);
/* Returns the exit code. After an interrupt it does not return, because a shell stops its script
 * only if the command has died of the signal. */
int process_exit(const struct process *p);

#endif /* CLIENT_RUN_PROCESS_H_ */
