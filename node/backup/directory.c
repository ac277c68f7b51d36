/* Stores backups in a directory. A missing directory is not created, because it may be a mount
 * that has failed. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/metrics.h"
#include "base/threads/heartbeat.h"
#include "node/backup/target.h"

struct directory {
    struct backup_target target;
    char *path;
    DIR *dir;
    FILE *file;
    struct heartbeat *heartbeat;
    const char *name;
    char part[NAME_MAX + 1]; /* "" unless an unfinished file exists. */
};

static struct directory *directory_of(struct backup_target *t)
{
    return CONTAINER_OF(t, struct directory, target);
}

/* Landlock's rules are fixed at the start, before the node knows any backup resource. */
static const char *directory_hint(int error)
{
    return error == EACCES && metric_read(METRIC_confinement_landlock) > 0
               ? " (under Landlock, add the directory to confinement.write_paths and restart)"
               : "";
}

/* Ends the heartbeat of an action. If it has failed, errno says why. */
static int directory_done(const struct directory *d, bool ok, const char *action, const char *name,
                          struct errmsg *err)
{
    if (!ok) {
        errmsg_set(err, "cannot %s %s/%s: %s%s", action, d->path, name, strerror(errno),
                   directory_hint(errno));
    }
    heartbeat_end(d->heartbeat);
    return ok ? 0 : Q_EIO;
}

static int directory_begin(struct backup_target *t, const char *name, struct errmsg *err)
{
    struct directory *d = directory_of(t);
    int fd;

    d->name = name;
    (void)snprintf(d->part, sizeof d->part, "%s" BACKUP_PART_SUFFIX, name);
    heartbeat_begin(d->heartbeat);
    fd = openat(dirfd(d->dir), d->part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (directory_done(d, fd >= 0, "create", name, err) != 0) {
        d->part[0] = 0;
        return Q_EIO;
    }
    d->file = fdopen(fd, "w");
    ASSERT(d->file != NULL);
    return 0;
}

static int directory_write(struct backup_target *t, struct slice bytes, struct errmsg *err)
{
    struct directory *d = directory_of(t);

    heartbeat_begin(d->heartbeat);
    return directory_done(d, fwrite(bytes.p, 1, bytes.n, d->file) == bytes.n, "write", d->name,
                          err);
}

static int directory_commit(struct backup_target *t, struct errmsg *err)
{
    struct directory *d = directory_of(t);
    const int dir = dirfd(d->dir);

    heartbeat_begin(d->heartbeat);
    if (fflush(d->file) != 0 || fsync(fileno(d->file)) != 0 ||
        renameat(dir, d->part, dir, d->name) != 0) {
        return directory_done(d, false, "write", d->name, err);
    }
    d->part[0] = 0;
    /* Some network file systems cannot sync a directory. */
    return directory_done(d, fsync(dir) == 0 || errno == EINVAL, "sync", "", err);
}

static int directory_list(struct backup_target *t, const char *stem, backup_name_cb cb, void *arg,
                          struct errmsg *err)
{
    struct directory *d = directory_of(t);

    (void)stem;
    heartbeat_begin(d->heartbeat);
    rewinddir(d->dir);
    for (;;) {
        const struct dirent *e;
        errno = 0;
        if ((e = readdir(d->dir)) == NULL) {
            return directory_done(d, errno == 0, "list", "", err);
        }
        cb(arg, slice_str(e->d_name));
    }
}

static int directory_remove(struct backup_target *t, const char *name, struct errmsg *err)
{
    struct directory *d = directory_of(t);

    heartbeat_begin(d->heartbeat);
    return directory_done(d, unlinkat(dirfd(d->dir), name, 0) == 0 || errno == ENOENT, "delete",
                          name, err);
}

static void directory_close(struct backup_target *t)
{
    struct directory *d = directory_of(t);

    heartbeat_begin(d->heartbeat);
    if (d->file != NULL) {
        (void)fclose(d->file);
    }
    if (d->part[0] != 0) {
        (void)unlinkat(dirfd(d->dir), d->part, 0);
    }
    (void)closedir(d->dir);
    heartbeat_end(d->heartbeat);
    heartbeat_free(d->heartbeat);
    mem_free(d->path);
    mem_free(d);
}

static const struct backup_target_ops directory_ops = {directory_begin,  directory_write,
                                                       directory_commit, directory_list,
                                                       directory_remove, directory_close};

int backup_directory_open(const struct spec_backup *spec, struct backup_target **ret,
                          struct errmsg *err)
{
    char *path = mem_strndup(spec->directory.p, spec->directory.n);
    struct heartbeat *heartbeat = heartbeat_new(HEARTBEAT_BACKUP, clock_system());
    struct directory *d;
    DIR *dir;
    int error;

    heartbeat_begin(heartbeat);
    dir = opendir(path);
    error = errno;
    heartbeat_end(heartbeat);
    if (dir == NULL) {
        errmsg_set(err, "cannot open the directory %s: %s; it must exist on every voter%s", path,
                   strerror(error), directory_hint(error));
        heartbeat_free(heartbeat);
        mem_free(path);
        return Q_EIO;
    }
    d = mem_alloc(sizeof *d);
    *d = (struct directory){
        .target = {&directory_ops}, .path = path, .dir = dir, .heartbeat = heartbeat};
    *ret = &d->target;
    return 0;
}
