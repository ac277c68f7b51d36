/* A library for LD_PRELOAD that measures the most CPU time that a worker spends between two polls
 * of its sockets. It stores that many nanoseconds in the 8-byte file that STALL_PROBE names. */
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static _Atomic int64_t *longest_ns;

__attribute__((constructor)) static void probe_open(void)
{
    const char *path = getenv("STALL_PROBE");
    const int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;

    longest_ns = mmap(NULL, sizeof *longest_ns, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (longest_ns == MAP_FAILED) {
        abort();
    }
    (void)close(fd);
}

static int64_t probe_cpu_ns(void)
{
    struct timespec t;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return t.tv_sec * 1000000000ll + t.tv_nsec;
}

int epoll_pwait(int epfd, struct epoll_event *events, int maxevents, int timeout,
                const sigset_t *ss)
{
    static _Thread_local char name[16];
    static _Thread_local int64_t since_ns;
    const int64_t busy_ns = probe_cpu_ns() - since_ns;
    int rv;

    if (name[0] == 0) {
        (void)prctl(PR_GET_NAME, name);
    }
    if (strstr(name, "worker") != NULL && busy_ns > *longest_ns) {
        *longest_ns = busy_ns;
    }
    rv = (int)syscall(SYS_epoll_pwait, epfd, events, maxevents, timeout, ss, NSIG / 8);
    since_ns = probe_cpu_ns();
    return rv;
}

int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout)
{
    return epoll_pwait(epfd, events, maxevents, timeout, NULL);
}
