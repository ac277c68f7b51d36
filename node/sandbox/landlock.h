/* Restricts the files that the process can open, with the kernel's Landlock. A rule holds for a
 * directory with all that is below it, or for one file until that is replaced.
 * Thread: the only one, because the restriction covers only threads that start later. */
#ifndef NODE_SANDBOX_LANDLOCK_H_
#define NODE_SANDBOX_LANDLOCK_H_

#include <stdint.h>

#include "base/err.h"

enum landlock_access { LANDLOCK_READ, LANDLOCK_WRITE, LANDLOCK_RUN }; /* Each includes reading. */

struct landlock {
    int ruleset;
    uint64_t handled; /* The rights that this kernel can withhold. */
};

/* Fails if the kernel lacks or refuses Landlock. Otherwise landlock_deinit() must follow. */
int landlock_init(struct landlock *l, struct errmsg *err);
void landlock_deinit(struct landlock *l);
/* Follows symbolic links. Returns 0 or an errno value. */
int landlock_allow(struct landlock *l, const char *path, enum landlock_access access);
/* From now on, whatever has not been allowed fails with EACCES. */
int landlock_enforce(struct landlock *l, struct errmsg *err);

#endif /* NODE_SANDBOX_LANDLOCK_H_ */
