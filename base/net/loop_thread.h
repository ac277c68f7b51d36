/* Checks that a thread which works on a loop's objects, such as a borrowed request, leaves the loop
 * itself alone. Only builds for tests check this; a release has no trace of it. */
#ifndef BASE_NET_LOOP_THREAD_H_
#define BASE_NET_LOOP_THREAD_H_

#include <stdbool.h>

#include "base/check.h"

/* A thread sets this if it must never use a loop, a timer or an exchange. */
extern _Thread_local bool loop_thread_is_foreign;

#ifdef Q_PLANT
#define ASSERT_LOOP_THREAD() ASSERT(!loop_thread_is_foreign)
#else
#define ASSERT_LOOP_THREAD() ((void)0)
#endif

#endif /* BASE_NET_LOOP_THREAD_H_ */
