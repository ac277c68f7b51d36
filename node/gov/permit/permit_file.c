#include "node/gov/permit/permit_file.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/plant.h"
#include "base/threads/heartbeat.h"
#include "base/threads/thread.h"

#define FILE_SHM        "/dev/shm"
#define FILE_NAME_BYTES 64
#define FILE_PAGE_BYTES 4096
#define FILE_READ_BYTES (8 * FILE_PAGE_BYTES)

struct permit_file {
    int disk, image; /* They are the same descriptor if there is no shared memory. */
    char name[FILE_NAME_BYTES];
    bool is_kept;
    struct heartbeat *heartbeat;
    pthread_t thread;
    sem_t wake;
    _Atomic bool is_due, is_closing;
};

static void file_name(uint64_t token, char ret[FILE_NAME_BYTES])
{
    (void)snprintf(ret, FILE_NAME_BYTES, FILE_SHM "/quorate-permits-%016llx",
                   (unsigned long long)token);
}

/* Writes only the pages that differ, and cuts off what @from does not have. Returns false if that
 * fails. */
static bool file_copy(int from, int to)
{
    char fresh[FILE_READ_BYTES], old[FILE_READ_BYTES];
    struct stat st;
    off_t at = 0;
    ssize_t n;

    if (from == to) {
        return true;
    }
    for (; (n = pread(from, fresh, sizeof fresh, at)) > 0; at += n) {
        const ssize_t n_old = pread(to, old, (size_t)n, at);
        for (ssize_t i = 0; i < n; i += FILE_PAGE_BYTES) {
            const ssize_t size = n - i < FILE_PAGE_BYTES ? n - i : FILE_PAGE_BYTES;
            if ((i + size > n_old || memcmp(fresh + i, old + i, (size_t)size) != 0) &&
                pwrite(to, fresh + i, (size_t)size, at + i) != size) {
                return false;
            }
        }
    }
    return n < 0 || at == 0 || fstat(to, &st) != 0 || st.st_size <= at || ftruncate(to, at) == 0;
}

static void file_thread(void *arg)
{
    struct permit_file *f = arg;

    while (!atomic_load(&f->is_closing)) {
        if (sem_wait(&f->wake) == 0 && atomic_exchange(&f->is_due, false)) {
            heartbeat_begin(f->heartbeat);
            (void)file_copy(f->image, f->disk); /* What fails is tried again the next time. */
            (void)sync_file_range(f->disk, 0, 0, SYNC_FILE_RANGE_WRITE);
            heartbeat_end(f->heartbeat);
        }
    }
}

/* Moves the image of a killed process into the file. Anybody can create files in /dev/shm. */
static void file_recover(struct permit_file *f, uint64_t (*version_of)(int fd))
{
    char name[FILE_NAME_BYTES];
    struct stat st;
    uint64_t token;
    int fd;

    if (pread(f->disk, &token, sizeof token, PERMIT_FILE_TOKEN_AT) != (ssize_t)sizeof token) {
        return;
    }
    file_name(token, name);
    fd = open(name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_uid == geteuid()) {
        if (version_of(fd) >= version_of(f->disk)) {
            (void)file_copy(fd, f->disk);
        }
        (void)unlink(name);
    }
    (void)close(fd);
}

static bool file_begin_image(struct permit_file *f)
{
    uint64_t token;

    static_assert(sizeof token == PERMIT_FILE_TOKEN_BYTES, "the token has its place");
    crypto_random(&token, sizeof token);
    file_name(token, f->name);
    f->image = PLANTED(no_shm) ? -1 : open(FILE_SHM, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
    if (f->image < 0) {
        LOG_INFO("rate limit usage is counted on the disk, because " FILE_SHM " is not writable");
        f->image = f->disk;
    }
    return pwrite(f->disk, &token, sizeof token, PERMIT_FILE_TOKEN_AT) == (ssize_t)sizeof token &&
           file_copy(f->disk, f->image);
}

static void file_free(struct permit_file *f)
{
    const int code = errno;

    if (f->disk >= 0) {
        (void)close(f->disk);
    }
    if (f->image >= 0 && f->image != f->disk) {
        (void)close(f->image);
    }
    mem_free(f);
    errno = code;
}

struct permit_file *permit_file_open(const char *path, uint64_t (*version_of)(int fd))
{
    struct permit_file *f = mem_zalloc(sizeof *f);

    f->image = -1;
    f->disk = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (f->disk >= 0) {
        file_recover(f, version_of);
    }
    if (f->disk < 0 || !file_begin_image(f)) {
        file_free(f);
        return NULL;
    }
    f->heartbeat = heartbeat_new(HEARTBEAT_DISK, clock_system());
    (void)sem_init(&f->wake, 0, 0);
    ASSERT(thread_start(&f->thread, "permits", file_thread, f) == 0);
    return f;
}

int permit_file_image(const struct permit_file *f)
{
    return f->image;
}

void permit_file_keep(struct permit_file *f)
{
    char self[FILE_NAME_BYTES];

    if (f->is_kept || f->image == f->disk) {
        return;
    }
    (void)snprintf(self, sizeof self, "/proc/self/fd/%d", f->image);
    f->is_kept = linkat(AT_FDCWD, self, AT_FDCWD, f->name, AT_SYMLINK_FOLLOW) == 0;
    if (!f->is_kept) {
        LOG_WARN("a crash would lose the last second of rate limit usage", LOG_STR("file", f->name),
                 LOG_STR("why", strerror(errno)));
    }
}

void permit_file_save_soon(struct permit_file *f)
{
    if (!atomic_exchange(&f->is_due, true)) {
        (void)sem_post(&f->wake);
    }
}

void permit_file_close(struct permit_file *f)
{
    atomic_store(&f->is_closing, true);
    (void)sem_post(&f->wake);
    thread_join(f->thread);
    if (file_copy(f->image, f->disk) && fdatasync(f->disk) == 0 && f->is_kept) {
        (void)unlink(f->name);
    }
    (void)sem_destroy(&f->wake);
    heartbeat_free(f->heartbeat);
    file_free(f);
}
