#include "storage/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/err.h"
#include "base/threads/heartbeat.h"

#define FILES_BLOCK_BYTES 512 /* The unit of st_blocks. */

static _Thread_local struct heartbeat *files_heartbeat;
static _Thread_local unsigned files_depth;

/* --- the heartbeat --- */

void files_watch(struct heartbeat *h)
{
    files_heartbeat = h;
}

void files_begin(void)
{
    if (files_depth++ == 0) {
        heartbeat_begin(files_heartbeat);
    }
}

void files_end(void)
{
    if (--files_depth == 0) {
        heartbeat_end(files_heartbeat);
    }
}

/* --- reading --- */

struct files_entry {
    int dir;
    const char *name;
    struct stat st;
};

static void files_each(int at, const char *dir,
                       void (*each)(const struct files_entry *e, void *arg), void *arg)
{
    struct files_entry e;
    struct dirent *found;
    DIR *d;

    files_begin();
    e.dir = openat(at, dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    d = e.dir >= 0 ? fdopendir(e.dir) : NULL;
    while (d != NULL && (found = readdir(d)) != NULL) {
        e.name = found->d_name;
        if (strcmp(e.name, ".") != 0 && strcmp(e.name, "..") != 0 &&
            fstatat(e.dir, e.name, &e.st, AT_SYMLINK_NOFOLLOW) == 0) {
            each(&e, arg);
        }
    }
    if (d != NULL) {
        (void)closedir(d);
    } else if (e.dir >= 0) {
        (void)close(e.dir);
    }
    files_end();
}

static bool files_stat(const char *path, struct stat *ret)
{
    int rv;

    files_begin();
    rv = stat(path, ret);
    files_end();
    return rv == 0;
}

struct files_space files_space(const char *dir)
{
    struct statvfs v;
    int rv;

    files_begin();
    rv = statvfs(dir, &v);
    files_end();
    if (rv != 0) {
        return (struct files_space){0, 0};
    }
    return (struct files_space){(uint64_t)v.f_bavail * v.f_frsize,
                                (uint64_t)v.f_blocks * v.f_frsize};
}

static void files_add_bytes(const struct files_entry *e, void *bytes)
{
    if (S_ISREG(e->st.st_mode)) {
        *(uint64_t *)bytes += (uint64_t)e->st.st_blocks * FILES_BLOCK_BYTES;
    }
}

uint64_t files_bytes(const char *dir)
{
    uint64_t bytes = 0;

    files_each(AT_FDCWD, dir, files_add_bytes, &bytes);
    return bytes;
}

bool files_exist(const char *path)
{
    struct stat st;

    return files_stat(path, &st);
}

struct files_search {
    struct slice suffix;
    bool is_found;
};

static void files_match(const struct files_entry *e, void *arg)
{
    struct files_search *s = arg;

    s->is_found = s->is_found || slice_ends(slice_str(e->name), s->suffix);
}

bool files_any_ends_with(const char *dir, const char *suffix)
{
    struct files_search s = {slice_str(suffix), false};

    files_each(AT_FDCWD, dir, files_match, &s);
    return s.is_found;
}

/* The parent is taken from the name, because @dir may be a symbolic link to another volume. */
bool files_is_volume(const char *dir)
{
    const char *slash = strrchr(dir, '/');
    char parent[FILES_PATH_BYTES];
    struct stat own, above;

    (void)snprintf(parent, sizeof parent, "%.*s.", slash != NULL ? (int)(slash + 1 - dir) : 0, dir);
    return files_stat(dir, &own) && files_stat(parent, &above) && own.st_dev != above.st_dev;
}

int files_load(const char *path, struct buf *out)
{
    char part[16384];
    ssize_t n = -1;
    int fd;

    files_begin();
    fd = open(path, O_RDONLY | O_CLOEXEC);
    while (fd >= 0 && !out->full && (n = read(fd, part, sizeof part)) > 0) {
        buf_add(out, part, (size_t)n);
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    files_end();
    return n == 0 ? 0 : Q_EIO;
}

/* --- writing --- */

static void files_remove_entry(const struct files_entry *e, void *arg)
{
    if (S_ISDIR(e->st.st_mode)) {
        files_each(e->dir, e->name, files_remove_entry, arg);
    }
    (void)unlinkat(e->dir, e->name, S_ISDIR(e->st.st_mode) ? AT_REMOVEDIR : 0);
}

void files_remove(const char *path)
{
    files_begin();
    if (unlink(path) != 0) {
        files_each(AT_FDCWD, path, files_remove_entry, NULL);
        (void)rmdir(path);
    }
    files_end();
}

struct files_target {
    int dir, status;
};

static void files_move_entry(const struct files_entry *e, void *arg)
{
    struct files_target *to = arg;

    if (!S_ISDIR(e->st.st_mode) && renameat(e->dir, e->name, to->dir, e->name) != 0) {
        to->status = err_from_errno(errno);
    }
}

int files_move(const char *dir, const char *to)
{
    struct files_target target = {.dir = -1};

    files_begin();
    if (mkdir(to, 0700) == 0) {
        target.dir = open(to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    }
    if (target.dir >= 0) {
        files_each(AT_FDCWD, dir, files_move_entry, &target);
        (void)close(target.dir);
    } else {
        target.status = err_from_errno(errno);
    }
    files_end();
    return target.status;
}

int files_allocate(const char *path, uint64_t bytes)
{
    int fd, rv;

    files_begin();
    fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    rv = fd >= 0 && posix_fallocate(fd, 0, (off_t)bytes) == 0 ? 0 : Q_ENOSPC;
    if (fd >= 0) {
        (void)close(fd);
    }
    if (rv != 0) {
        (void)unlink(path);
    }
    files_end();
    return rv;
}

int files_save(const char *path, struct slice bytes)
{
    char draft[FILES_PATH_BYTES];
    bool is_saved;
    int fd;

    (void)snprintf(draft, sizeof draft, "%s.new", path);
    files_begin();
    fd = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    is_saved = fd >= 0 && write(fd, bytes.p, bytes.n) == (ssize_t)bytes.n && fdatasync(fd) == 0 &&
               rename(draft, path) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    if (!is_saved) {
        (void)unlink(draft);
    }
    files_end();
    return is_saved ? 0 : Q_EIO;
}
