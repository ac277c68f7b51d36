/* The tests of a program that several share, by name. cmake/Tests.cmake writes the tables, and
 * ends each with a row without a name. */
#ifndef TESTS_LIB_ENTRIES_H_
#define TESTS_LIB_ENTRIES_H_

#include <stddef.h>
#include <stdint.h>

typedef int unit_entry_fn(void);
typedef int fuzz_entry_fn(const uint8_t *data, size_t n);

struct unit_entry {
    const char *name;
    unit_entry_fn *run;
};

struct fuzz_entry {
    const char *name;
    fuzz_entry_fn *run;
};

extern const struct unit_entry unit_entries[];
extern const struct fuzz_entry fuzz_entries[];

#endif /* TESTS_LIB_ENTRIES_H_ */
