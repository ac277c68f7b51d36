/* Temporary directories for unit tests. They are created under TMPDIR, the only place where a test
 * may write. */
#ifndef TESTS_UNIT_SCRATCH_H_
#define TESTS_UNIT_SCRATCH_H_

#include <ftw.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#define SCRATCH_DIR_BYTES  256
#define SCRATCH_PATH_BYTES 600 /* The directory and a file name in it. */

/* Creates an empty directory and stores its path in @ret. */
static inline bool scratch_create(char ret[static SCRATCH_DIR_BYTES])
{
    const char *base = getenv("TMPDIR");
    const int n = snprintf(ret, SCRATCH_DIR_BYTES, "%s/quorate-XXXXXX",
                           base != NULL && base[0] != '\0' ? base : P_tmpdir);

    return n < SCRATCH_DIR_BYTES && mkdtemp(ret) != NULL;
}

static inline int scratch_remove_entry(const char *path, const struct stat *st, int type,
                                       struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    return remove(path);
}

/* Removes @dir with everything in it. */
static inline bool scratch_remove(const char *dir)
{
    return nftw(dir, scratch_remove_entry, 16, FTW_DEPTH | FTW_PHYS) == 0;
}

#endif /* TESTS_UNIT_SCRATCH_H_ */
