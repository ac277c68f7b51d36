/* What pools and free lists do under AddressSanitizer, which cannot see a use of memory that has
 * been kept for reuse. Every pool frees its objects there, so that they pass through the
 * sanitizer's quarantine, and its reports show who freed them. */
#ifndef BASE_POOL_H_
#define BASE_POOL_H_

#include <stdbool.h>

#if defined(__SANITIZE_ADDRESS__)
#define POOL_UNDER_ASAN
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define POOL_UNDER_ASAN
#endif
#endif

#ifdef POOL_UNDER_ASAN
#include <sanitizer/asan_interface.h>
#define POOL_REUSES         false
#define POOL_POISON(p, n)   ASAN_POISON_MEMORY_REGION(p, n)
#define POOL_UNPOISON(p, n) ASAN_UNPOISON_MEMORY_REGION(p, n)
#else
#define POOL_REUSES         true
#define POOL_POISON(p, n)   ((void)(p), (void)(n))
#define POOL_UNPOISON(p, n) ((void)(p), (void)(n))
#endif

#endif /* BASE_POOL_H_ */
