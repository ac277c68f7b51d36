#define __STDC_WANT_LIB_EXT1__ 1 /* For memset_s(). */
#include "base/os/os.h"

#include <mach-o/dyld.h>
#include <malloc/malloc.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

bool os_program_path(char out[PATH_MAX])
{
    char path[PATH_MAX];
    uint32_t n = sizeof path;

    return _NSGetExecutablePath(path, &n) == 0 && realpath(path, out) != NULL;
}

void os_name_thread(const char *name)
{
    (void)pthread_setname_np(name);
}

void os_deny_inspection(void)
{
    /* macOS already asks for an administrator's consent before a process may be debugged. */
}

size_t os_allocated_bytes(void *p)
{
    return malloc_size(p);
}

void os_wipe(void *p, size_t n)
{
    (void)memset_s(p, n, 0, n);
}
