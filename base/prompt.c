#include "base/prompt.h"

#ifdef __linux__
#include <sched.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

#define PROMPT_SLICE_NS   100000 /* The least that the kernel gives. */
#define PROMPT_NOT_OTHERS 1      /* SCHED_FLAG_RESET_ON_FORK: threads that it makes are as usual. */

struct prompt_attr { /* struct sched_attr of the kernel, its first version; libc has none. */
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns, deadline_ns, period_ns;
};

void prompt_thread(void)
{
    struct prompt_attr a = {.size = sizeof a};

    if (syscall(SYS_sched_getattr, 0, &a, sizeof a, 0) != 0 || a.policy != SCHED_OTHER) {
        return; /* Somebody has chosen otherwise. */
    }
    a.size = sizeof a;
    a.flags |= PROMPT_NOT_OTHERS;
    a.runtime_ns = PROMPT_SLICE_NS;
    (void)syscall(SYS_sched_setattr, 0, &a, 0);
}
#else
void prompt_thread(void)
{
    /* Other systems have no time slice to choose. */
}
#endif
