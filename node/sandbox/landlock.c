#include "node/sandbox/landlock.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/plant.h"

/* The first version forbids every rename and link across directories, which the stores need. */
#define ABI_REFER    2
#define ABI_TRUNCATE 3

#define RIGHT(name)    LANDLOCK_ACCESS_FS_##name
#define RIGHT_TRUNCATE (UINT64_C(1) << 14) /* Debian 12's headers lack it. */
#define RIGHTS_ALL     ((RIGHT_TRUNCATE << 1) - 1)
#define RIGHTS_OF_FILE (RIGHT(EXECUTE) | RIGHT(READ_FILE) | RIGHT(WRITE_FILE) | RIGHT_TRUNCATE)
#define RIGHTS_READ    (RIGHT(READ_FILE) | RIGHT(READ_DIR))
/* Not symbolic links: the next start would follow one, and allow its target. */
#define RIGHTS_WRITE                                                                               \
    (RIGHT(WRITE_FILE) | RIGHT_TRUNCATE | RIGHT(MAKE_REG) | RIGHT(MAKE_DIR) | RIGHT(REMOVE_FILE) | \
     RIGHT(REMOVE_DIR) | RIGHT(REFER))

int landlock_init(struct landlock *l, struct errmsg *err)
{
    const long abi = syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
    struct landlock_ruleset_attr attr = {.handled_access_fs = RIGHTS_ALL};

    if (abi < ABI_REFER || PLANTED(no_landlock)) {
        errmsg_set(err, "Landlock: %s", abi < 0 ? strerror(errno) : "it needs Linux 5.19 or later");
        return Q_EPERM;
    }
    if (abi < ABI_TRUNCATE) {
        attr.handled_access_fs &= ~RIGHT_TRUNCATE;
    }
    l->handled = attr.handled_access_fs;
    l->ruleset = (int)syscall(SYS_landlock_create_ruleset, &attr, sizeof attr, 0);
    if (l->ruleset < 0) {
        errmsg_set(err, "Landlock: %s", strerror(errno));
        return Q_EPERM;
    }
    return 0;
}

void landlock_deinit(struct landlock *l)
{
    (void)close(l->ruleset);
}

int landlock_allow(struct landlock *l, const char *path, enum landlock_access access)
{
    static const uint64_t rights[] = {[LANDLOCK_READ] = RIGHTS_READ,
                                      [LANDLOCK_WRITE] = RIGHTS_READ | RIGHTS_WRITE,
                                      [LANDLOCK_RUN] = RIGHTS_READ | RIGHT(EXECUTE)};
    struct landlock_path_beneath_attr rule = {.allowed_access = rights[access] & l->handled,
                                              .parent_fd = open(path, O_PATH | O_CLOEXEC)};
    struct stat st;
    int error = 0;

    if (rule.parent_fd < 0) {
        return errno;
    }
    if (fstat(rule.parent_fd, &st) != 0 || !S_ISDIR(st.st_mode)) {
        rule.allowed_access &= RIGHTS_OF_FILE;
    }
    if (syscall(SYS_landlock_add_rule, l->ruleset, LANDLOCK_RULE_PATH_BENEATH, &rule, 0) != 0) {
        error = errno;
    }
    (void)close(rule.parent_fd);
    return error;
}

int landlock_enforce(struct landlock *l, struct errmsg *err)
{
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
        syscall(SYS_landlock_restrict_self, l->ruleset, 0) != 0) {
        errmsg_set(err, "Landlock: %s", strerror(errno));
        return Q_EPERM;
    }
    return 0;
}
