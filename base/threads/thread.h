/* Starts threads, so that all of them have a name and leave signals to the main thread.
 *
 * A one-shot job is a function that runs once on a thread of its own, because it blocks or computes
 * for long. It reports its result itself, usually with mailbox_send() as its last action.
 * Thread: any. */
#ifndef BASE_THREADS_THREAD_H_
#define BASE_THREADS_THREAD_H_

#include <pthread.h>
#include <stdbool.h>

#include "base/err.h"

/* Runs @run(@arg) on a new thread called @name, of which 15 bytes are kept. The caller must call
 * thread_join(). Returns Q_EBUSY, and runs nothing, if the system refuses another thread. */
[[nodiscard]] int thread_start(pthread_t *ret, const char *name, void (*run)(void *arg), void *arg);
void thread_join(pthread_t thread);

/* The same for a job that nobody joins. It may never finish, as when it reads from a hung disk, so
 * it must own @arg or hold a reference to it. */
int thread_run_detached(const char *name, void (*run)(void *arg), void *arg);

/* Each thread has a heap whose free end only it can release. It does so when it ends, and may call
 * thread_release_memory() when it has become idle. @trim is the allocator's way to do that. */
void thread_set_trim(void (*trim)(void));
void thread_release_memory(void);

#define THREAD_SIGNAL_STACK_BYTES (64u << 10)

/* Lets the calling thread handle a signal even if its stack has overflowed. Returns false if it has
 * such a stack already. The threads that this module starts get one. */
bool thread_set_signal_stack(char stack[THREAD_SIGNAL_STACK_BYTES]);

/* Waits for a signal, or for @ms on a clock that nobody sets. Returns false after a timeout. */
bool thread_cond_wait_ms(pthread_cond_t *cond, pthread_mutex_t *mutex, unsigned ms);

#endif /* BASE_THREADS_THREAD_H_ */
