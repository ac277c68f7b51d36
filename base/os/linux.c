#include "base/os/os.h"

#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>

bool os_program_path(char out[PATH_MAX])
{
    const char *started_as = (const char *)getauxval(AT_EXECFN);

    return realpath("/proc/self/exe", out) != NULL ||
           (started_as != NULL && realpath(started_as, out) != NULL);
}

void os_name_thread(const char *name)
{
    (void)pthread_setname_np(pthread_self(), name);
}

void os_deny_inspection(void)
{
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
}

size_t os_allocated_bytes(void *p)
{
    return malloc_usable_size(p);
}

void os_wipe(void *p, size_t n)
{
    explicit_bzero(p, n);
}
