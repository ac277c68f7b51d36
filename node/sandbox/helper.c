#include "node/sandbox/helper.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/plant.h"
#include "node/sandbox/supervisor.h"

#define HELPER_STOP_MS 2000

/* Every sanitizer's runtime defines it. */
extern void __sanitizer_print_stack_trace(void) __attribute__((weak));

static int helper_control = -1;
static pid_t helper_supervisor; /* 0 once it has been collected. */

bool helper_is_sanitized(void)
{
    return __sanitizer_print_stack_trace != NULL;
}

/* --- the supervisor --- */

int helper_start_supervisor(char **argv, void (*serve)(int fd), struct errmsg *err)
{
    const pid_t self = getpid();
    int ends[2];
    pid_t pid;

    (void)signal(SIGCHLD, SIG_DFL); /* If it were ignored, a child's id could be reused unseen. */
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        errmsg_set(err, "cannot start the helpers' supervisor: socketpair: %s", strerror(errno));
        return Q_EIO;
    }
    errno = EAGAIN; /* For the planted fault. */
    pid = PLANTED(no_supervisor) ? -1 : fork();
    if (pid == 0) {
        supervisor_run(self, ends[1], argv, serve);
    }
    if (pid < 0) {
        errmsg_set(err, "cannot start the helpers' supervisor: fork: %s", strerror(errno));
        (void)close(ends[0]);
    } else {
        helper_control = ends[0];
        helper_supervisor = pid;
        metric_inc(METRIC_helper_supervisor_up);
    }
    (void)close(ends[1]);
    return pid < 0 ? Q_EBUSY : 0;
}

void helper_configure(bool uses_seccomp)
{
    const char byte = uses_seccomp ? 1 : 0;

    (void)send(helper_control, &byte, 1, MSG_NOSIGNAL);
}

bool helper_check_supervisor(void)
{
    if (helper_supervisor != 0 && waitpid(helper_supervisor, NULL, WNOHANG) != 0) {
        helper_supervisor = 0;
        metric_add(METRIC_helper_supervisor_up, -1);
        LOG_ERROR("the helpers' supervisor has died: until this node is restarted, a PDF reserves "
                  "the model's whole context");
    }
    return helper_supervisor != 0;
}

void helper_stop_supervisor(void)
{
    if (helper_supervisor != 0) {
        /* It collects its helpers first. One that has been stopped is not waited for. */
        (void)shutdown(helper_control, SHUT_WR);
        (void)poll(&(struct pollfd){.fd = helper_control}, 1, HELPER_STOP_MS);
        (void)kill(helper_supervisor, SIGKILL);
        while (waitpid(helper_supervisor, NULL, 0) < 0 && errno == EINTR) {
        }
        helper_supervisor = 0;
        metric_add(METRIC_helper_supervisor_up, -1);
    }
    if (helper_control >= 0) {
        (void)close(helper_control);
        helper_control = -1;
    }
}

/* --- the daemon's side of a connection --- */

bool helper_open(struct helper *h, unsigned time_ms)
{
    int ends[2];
    bool is_sent;
    char is_assigned;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        return false;
    }
    is_sent = supervisor_send(helper_control, ends[1]);
    (void)close(ends[1]);
    *h = (struct helper){ends[0], clock_mono_ms(clock_system()) + HELPER_TIME_MS};
    if (!is_sent) {
        helper_close(h);
        return false;
    }
    if (helper_receive(h, &is_assigned, 1) != 0) {
        LOG_WARN("cannot start a helper process, so a PDF reserves the model's whole context; "
                 "check the limit on processes");
        helper_close(h);
        return false;
    }
    h->deadline_ms = clock_mono_ms(clock_system()) + time_ms;
    return true;
}

void helper_close(struct helper *h)
{
    (void)close(h->fd);
}

/* Takes the result of a send() or recv() that has transferred nothing. */
static int helper_wait(struct helper *h, ssize_t result, short event)
{
    uint64_t now_ms;

    if (result == 0 || (errno != EAGAIN && errno != EINTR)) {
        return Q_ERESET;
    }
    now_ms = clock_mono_ms(clock_system());
    if (now_ms >= h->deadline_ms) {
        return Q_ETIMEDOUT;
    }
    (void)poll(&(struct pollfd){h->fd, event, 0}, 1, (int)(h->deadline_ms - now_ms));
    return 0;
}

int helper_send(struct helper *h, const void *p, size_t n)
{
    int rv = 0;

    for (size_t at = 0; at < n && rv == 0;) {
        const ssize_t sent = send(h->fd, (const char *)p + at, n - at, MSG_NOSIGNAL | MSG_DONTWAIT);
        at += sent > 0 ? (size_t)sent : 0;
        rv = sent > 0 ? 0 : helper_wait(h, sent, POLLOUT);
    }
    return rv;
}

int helper_receive(struct helper *h, void *p, size_t n)
{
    int rv = 0;

    for (size_t at = 0; at < n && rv == 0;) {
        const ssize_t got = recv(h->fd, (char *)p + at, n - at, MSG_DONTWAIT);
        at += got > 0 ? (size_t)got : 0;
        rv = got > 0 ? 0 : helper_wait(h, got, POLLIN);
    }
    return rv;
}

/* --- the helper's side, where no signal has a handler that could interrupt a call --- */

bool helper_read(int fd, void *p, size_t n)
{
    for (size_t at = 0; at < n;) {
        const ssize_t got = read(fd, (char *)p + at, n - at);
        if (got <= 0) {
            return false;
        }
        at += (size_t)got;
    }
    return true;
}

bool helper_write(int fd, const void *p, size_t n)
{
    return write(fd, p, n) == (ssize_t)n;
}
