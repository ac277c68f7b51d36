/* Assertions and checked casts.
 *
 * An assertion states something we have proved; it stays in release builds. Bytes of a peer must
 * never
 * reach one: parsers return Q_EPROTO instead. */
#ifndef BASE_CHECK_H_
#define BASE_CHECK_H_

#include <stddef.h>
#include <stdint.h>

#include "base/lang.h"

/* Prints the failed fact and the last trace events to stderr, then aborts. Thread: any. */
[[noreturn]] void check_failed(const char *file, int line, const char *fact);

#define ASSERT(fact)  ((fact) ? (void)0 : check_failed(__FILE__, __LINE__, #fact))
#define UNREACHABLE() check_failed(__FILE__, __LINE__, "unreachable")

/* The struct that embeds @ptr as its @member. */
#define CONTAINER_OF(ptr, type, member) ((type *)(void *)((char *)(ptr) - offsetof(type, member)))

#define ARRAY_LEN(a) countof(a)

#endif /* BASE_CHECK_H_ */
