#include "client/run/process.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/select.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/os.h"
#include "client/cli.h"

#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NOT_FOUND      127
#define EXIT_SIGNAL         128

static const int process_forwarded[] = {SIGHUP,  SIGINT,  SIGQUIT, SIGTERM,
                                        SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH};

static volatile struct {
    sig_atomic_t signo, sender, is_from_terminal;
} process_taken;

void process_hold_signals(struct process *p)
{
    *p = (struct process){.pid = 0};
    (void)sigemptyset(&p->held);
    (void)sigaddset(&p->held, SIGCHLD);
    for (size_t i = 0; i < ARRAY_LEN(process_forwarded); i++) {
        (void)sigaddset(&p->held, process_forwarded[i]);
    }
    (void)signal(SIGCHLD, SIG_DFL); /* If it were ignored, the exit status would be lost. */
    (void)sigprocmask(SIG_BLOCK, &p->held, &p->original);
}

static void process_end_by(struct process *p, int signo)
{
    p->signal = signo;
    p->exit_code = EXIT_SIGNAL + signo;
}

int process_fail(const char *program, int error)
{
    return cli_fail(error == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE, "cannot run %s: %s",
                    program, strerror(error));
}

bool process_start(struct process *p, char *const *argv, char *const *variables)
{
    posix_spawnattr_t attributes;
    sigset_t signals;
    int rv;

    (void)sigpending(&signals);
    if (sigismember(&signals, SIGINT) == 1) { /* The terminal will not send it again. */
        process_end_by(p, SIGINT);
        return false;
    }
    /* The program could otherwise read the parent's key from /proc. */
    os_deny_inspection();
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGPIPE); /* quoratectl ignores it. */
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigdefault(&attributes, &signals);
    (void)posix_spawnattr_setsigmask(&attributes, &p->original);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK);
    rv = posix_spawnp(&p->pid, argv[0], NULL, &attributes, argv, variables);
    (void)posix_spawnattr_destroy(&attributes);
    if (rv != 0) {
        p->exit_code = process_fail(argv[0], rv);
    }
    return rv == 0;
}

static void process_on_signal(int signo, siginfo_t *info, void *context)
{
    (void)context;
#ifdef __linux__
    process_taken.is_from_terminal = info->si_code == SI_KERNEL;
#else
    process_taken.is_from_terminal = info->si_pid == 0;
#endif
    process_taken.sender = info->si_pid;
    process_taken.signo = signo;
}

/* Only once the program has been started, which must inherit what quoratectl's caller ignores.
 * Returns in @ret_mask the signal mask under which @signals arrive. */
static void process_catch(const sigset_t *signals, sigset_t *ret_mask)
{
    struct sigaction action = {.sa_sigaction = process_on_signal, .sa_flags = SA_SIGINFO};

    (void)sigfillset(&action.sa_mask);
    (void)sigprocmask(SIG_BLOCK, NULL, ret_mask);
    for (int signo = 1; signo < NSIG; signo++) {
        if (sigismember(signals, signo) == 1) {
            (void)sigaction(signo, &action, NULL);
            (void)sigdelset(ret_mask, signo);
        }
    }
}

/* Takes one signal, like sigtimedwait(), which macOS lacks. */
static bool process_take(const sigset_t *mask, uint64_t us)
{
    const struct timespec span = {(time_t)(us / 1000000), (long)(us % 1000000) * 1000};

    process_taken.signo = 0;
    (void)pselect(0, NULL, NULL, NULL, &span, mask);
    return process_taken.signo != 0;
}

/* A program that reads Ctrl-Z as a key may stop only itself. The shell watches quoratectl, and
 * would never take the terminal back. Its `fg` continues the whole group. */
static void process_follow_stop(void)
{
    if (tcgetpgrp(STDIN_FILENO) == getpgrp()) {
        (void)kill(0, SIGTSTP);
    }
}

static bool process_has_ended(struct process *p)
{
    int status = 0;

    if (waitpid(p->pid, &status, WNOHANG | WUNTRACED) != p->pid) {
        return false;
    }
    if (WIFSTOPPED(status)) {
        process_follow_stop();
        return false;
    }
    if (WIFSIGNALED(status)) {
        process_end_by(p, WTERMSIG(status));
    } else {
        p->exit_code = WEXITSTATUS(status);
    }
    return true;
}

/* The terminal signals the whole group, and a second Ctrl-C makes agents quit. A hangup goes only
 * to the leader of the session. */
static bool process_lacks_taken(const struct process *p)
{
    const int signo = process_taken.signo;

    return signo != SIGCHLD &&
           (process_taken.is_from_terminal ? signo == SIGHUP && getsid(0) == getpid()
                                           : process_taken.sender != p->pid);
}

bool process_wait(struct process *p, uint64_t ms)
{
    const uint64_t until_us = clock_mono_us(clock_system()) + ms * 1000;
    sigset_t mask;

    process_catch(&p->held, &mask);
    while (!process_has_ended(p)) {
        const uint64_t now_us = clock_mono_us(clock_system());
        if (!process_take(&mask, until_us > now_us ? until_us - now_us : 0)) {
            return false;
        }
        if (process_lacks_taken(p)) {
            (void)kill(p->pid, process_taken.signo);
        }
    }
    return true;
}

bool process_pause(uint64_t ms)
{
    sigset_t quit, mask;

    (void)sigemptyset(&quit);
    (void)sigaddset(&quit, SIGINT);
    (void)sigaddset(&quit, SIGTERM);
    process_catch(&quit, &mask);
    return !process_take(&mask, ms * 1000);
}

int process_exit(const struct process *p)
{
    sigset_t interrupt;

    if (p->signal == SIGINT) {
        (void)sigemptyset(&interrupt);
        (void)sigaddset(&interrupt, SIGINT);
        (void)signal(SIGINT, SIG_DFL);
        (void)raise(SIGINT);
        (void)sigprocmask(SIG_UNBLOCK, &interrupt, NULL);
    }
    return p->exit_code;
}
