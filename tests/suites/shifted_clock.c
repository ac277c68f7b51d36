/* Adds SHIFT_SECONDS to the wall clock of every program, from /etc/ld.so.preload of a container.
 * It needs no variable or file, so it reaches confined programs, and libfaketime works on top. */
#include <dlfcn.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#ifndef SHIFT_SECONDS
#define SHIFT_SECONDS 0
#endif
#define UPTIME_SECONDS_MAX 1000000000 /* A later deadline is one of the wall clock. */

static __typeof__(clock_gettime) *real_gettime;

__attribute__((constructor)) static void find_clock(void)
{
    real_gettime = (__typeof__(real_gettime))dlsym(RTLD_NEXT, "clock_gettime");
}

static int shifted_gettime(clockid_t id, struct timespec *t)
{
    int rv = real_gettime != NULL ? real_gettime(id, t) : (int)syscall(SYS_clock_gettime, id, t);

    if (rv == 0 && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)) {
        t->tv_sec += SHIFT_SECONDS;
    }
    return rv;
}

static int shifted_timeofday(struct timeval *ret, void *zone)
{
    struct timespec t;
    int rv = shifted_gettime(CLOCK_REALTIME, &t);

    (void)zone;
    *ret = (struct timeval){t.tv_sec, t.tv_nsec / 1000};
    return rv;
}

static time_t shifted_time(time_t *ret)
{
    struct timespec t;

    (void)shifted_gettime(CLOCK_REALTIME, &t);
    if (ret != NULL) {
        *ret = t.tv_sec;
    }
    return t.tv_sec;
}

static int shifted_wait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
    struct timespec t = *until;

    if (t.tv_sec <= UPTIME_SECONDS_MAX) {
        return pthread_cond_clockwait(cond, mutex, CLOCK_MONOTONIC, &t);
    }
    t.tv_sec -= SHIFT_SECONDS;
    return pthread_cond_clockwait(cond, mutex, CLOCK_REALTIME, &t);
}

#define EXPORT(name, function) \
    extern __typeof__(function) export_##name __asm__(#name) __attribute__((alias(#function)))

EXPORT(clock_gettime, shifted_gettime);
EXPORT(__clock_gettime, shifted_gettime); /* libfaketime looks for this name first. */
EXPORT(gettimeofday, shifted_timeofday);
EXPORT(time, shifted_time);
EXPORT(pthread_cond_timedwait, shifted_wait);
