/* What we add to C23: bounds of pointers, scoped cleanup, and a typed minimum and maximum.
 * quoratectl is also built by Apple's Clang, which lacks some of what GCC has. */
#ifndef BASE_LANG_H_
#define BASE_LANG_H_

#include <stdint.h>
#include <sys/param.h> /* It defines MIN and MAX too, so it must not come later. */

#if __has_include(<stdcountof.h>)
#include <stdcountof.h>
#else
#define countof(array) (sizeof(array) / sizeof((array)[0]))
#endif

/* Marks a member that points to @count items. The sanitizers then check each index, so raise @count
 * before you touch the new items. Only their builds have it: GCC 16.2 evaluates `e` twice in `e.p`,
 * so keep the result of anything with a side effect in a variable first. */
#if defined(__clang__) || !defined(__SANITIZE_ADDRESS__)
#define COUNTED_BY(count)
#else
#define COUNTED_BY(count) __attribute__((counted_by(count)))
/* GCC 16 overlooks a read through such a member. Clang still gives these warnings. */
#pragma GCC diagnostic ignored "-Wunused-but-set-parameter"
#pragma GCC diagnostic ignored "-Wunused-but-set-variable"
#endif

/* Calls @release with the variable's address when it leaves its scope, so initialize it at once:
 *
 *     SCOPED(buf_deinit) struct buf text = {.cap = TEXT_BYTES_MAX};
 *     SCOPED(arena_deinit) struct arena arena = {};
 *     SCOPED(json_doc_release) yyjson_doc *doc = nullptr;
 *     SCOPED(mem_release) char *copy = mem_alloc(n);
 */
#define SCOPED(release) __attribute__((cleanup(release)))

#define LANG_ORDERED(name, type)                       \
    static inline type lang_min_##name(type a, type b) \
    {                                                  \
        return a < b ? a : b;                          \
    }                                                  \
    static inline type lang_max_##name(type a, type b) \
    {                                                  \
        return a > b ? a : b;                          \
    }
LANG_ORDERED(i32, int32_t)
LANG_ORDERED(u32, uint32_t)
LANG_ORDERED(i64, int64_t)
LANG_ORDERED(u64, uint64_t)
LANG_ORDERED(i128, __int128)
LANG_ORDERED(double, double)
#undef LANG_ORDERED

#define LANG_FOR_TYPE(value, function)      \
    _Generic((value),                       \
        int: function##_i32,                \
        unsigned: function##_u32,           \
        long: function##_i64,               \
        unsigned long: function##_u64,      \
        long long: function##_i64,          \
        unsigned long long: function##_u64, \
        __int128: function##_i128,          \
        double: function##_double)

/* They have the type of `a + b`, and evaluate each argument once. An argument that this type could
 * change, such as a signed one beside an unsigned one, is a compiler warning. */
#undef MIN
#undef MAX
#define MIN(a, b) LANG_FOR_TYPE((a) + (b), lang_min)(a, b)
#define MAX(a, b) LANG_FOR_TYPE((a) + (b), lang_max)(a, b)

#endif /* BASE_LANG_H_ */
