/* Preloaded into a node under callgrind. It turns allocated bytes into instructions, so that they
 * are counted, and attributed to their callers, like any other work. */
#include <stddef.h>
#include <sys/types.h>

#define BYTES_PER_STEP 32

int setpriority(int which, id_t who, int priority); /* Its header depends on feature macros. */
void *__libc_malloc(size_t n);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *p, size_t n);

static void *allocated_bytes(void *p, size_t n)
{
    for (volatile size_t steps = p != NULL ? n / BYTES_PER_STEP : 0; steps > 0; steps--) {
    }
    return p;
}

/* Callgrind runs one thread at a time, so one with a low priority would hold up all others. */
int setpriority(int which, id_t who, int priority)
{
    (void)which;
    (void)who;
    (void)priority;
    return 0;
}

void *malloc(size_t n)
{
    return allocated_bytes(__libc_malloc(n), n);
}

void *calloc(size_t count, size_t size)
{
    return allocated_bytes(__libc_calloc(count, size), count * size);
}

void *realloc(void *p, size_t n)
{
    return allocated_bytes(__libc_realloc(p, n), n);
}
