#include "base/os/os.h"

#include <sys/types.h> /* The headers below need it first. */

#include <malloc_np.h>
#include <pthread.h>
#include <strings.h>
#include <sys/procctl.h>
#include <sys/sysctl.h>
#include <unistd.h>

bool os_program_path(char out[PATH_MAX])
{
    const int name[] = {CTL_KERN, KERN_PROC, KERN_PROC_PATHNAME, -1};
    size_t n = PATH_MAX;

    return sysctl(name, sizeof name / sizeof name[0], out, &n, NULL, 0) == 0;
}

void os_name_thread(const char *name)
{
    (void)pthread_setname_np(pthread_self(), name);
}

void os_deny_inspection(void)
{
    int mode = PROC_TRACE_CTL_DISABLE;

    (void)procctl(P_PID, getpid(), PROC_TRACE_CTL, &mode);
}

size_t os_allocated_bytes(void *p)
{
    return malloc_usable_size(p);
}

void os_wipe(void *p, size_t n)
{
    explicit_bzero(p, n);
}
