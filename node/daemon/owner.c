#include "node/daemon/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Changing the file system user drops the capabilities that override permissions, so they are set
 * again. Unlike a chown at the end, this also holds for a run that is interrupted. */
int owner_adopt(const char *dir, struct errmsg *err)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct caps[_LINUX_CAPABILITY_U32S_3] = {{0}};
    struct stat st;

    if (geteuid() != 0 || stat(dir, &st) != 0 || st.st_uid == 0) {
        return 0;
    }
    if (syscall(SYS_capget, &header, caps) == 0) {
        (void)setfsgid(st.st_gid);
        (void)setfsuid(st.st_uid);
        /* setfsuid() reports no errors, but returns the previous user. */
        if ((uid_t)setfsuid(st.st_uid) == st.st_uid && syscall(SYS_capset, &header, caps) == 0) {
            return 0;
        }
    }
    errmsg_set(err,
               "%s belongs to the user %u, and root cannot act as that user here; run this "
               "command as that user",
               dir, (unsigned)st.st_uid);
    return Q_EPERM;
}

void owner_advise(const char *dir)
{
    struct stat st;

    if (stat(dir, &st) == 0 && st.st_uid == 0) {
        (void)printf("The files belong to root. If quorated runs as another user, first run:\n"
                     "  chown -R USER: %s\n",
                     dir);
    }
}

static bool owner_is_denied(int at, const char *name)
{
    struct stat st;

    return fstatat(at, name, &st, 0) == 0 && st.st_uid != geteuid() &&
           faccessat(at, name, R_OK | W_OK, AT_EACCESS) != 0 && errno == EACCES;
}

/* Other files may share the directory, such as lost+found, so only the node's own count. */
int owner_check(const char *dir, struct errmsg *err)
{
    static const char *const names[] = {"MARK", "CURRENT", "LOCK", "authored", "records", NULL};
    const int at = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    const char *const *name = names;
    bool is_denied = owner_is_denied(AT_FDCWD, dir);

    for (; at >= 0 && !is_denied && *name != NULL; name++) {
        is_denied = owner_is_denied(at, *name);
    }
    if (at >= 0) {
        (void)close(at);
    }
    if (!is_denied) {
        return 0;
    }
    errmsg_set(err,
               "%s or files in it belong to another user: permission denied. As root, run: "
               "chown -R %u:%u %s",
               dir, (unsigned)geteuid(), (unsigned)getegid(), dir);
    return Q_EPERM;
}
