/* Preloaded into a node by slow-disk.mjs. While the link $SLOW_DISK exists, it says what is wrong
 * with the disk: "slow" delays each sync by two seconds, "syncs" blocks them, and "writes" blocks
 * writes to files, as a frozen file system does. */
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_set(const char *fault)
{
    char target[16];
    const char *path = getenv("SLOW_DISK");
    const ssize_t n = path != NULL ? readlink(path, target, sizeof target) : -1;

    return n == (ssize_t)strlen(fault) && memcmp(target, fault, (size_t)n) == 0;
}

static void wait_while(const char *fault, long max_ms)
{
    for (long ms = 0; ms != max_ms && is_set(fault); ms += 50) {
        (void)poll(NULL, 0, 50);
    }
}

static int sync_file(long call, int fd)
{
    wait_while("slow", 2000);
    wait_while("syncs", -1);
    return (int)syscall(call, fd);
}

static void before_write(int fd)
{
    struct stat st;

    if (fd > STDERR_FILENO && fstat(fd, &st) == 0 && S_ISREG(st.st_mode)) {
        wait_while("writes", -1);
    }
}

int fsync(int fd)
{
    return sync_file(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    return sync_file(SYS_fdatasync, fd);
}

ssize_t write(int fd, const void *p, size_t n)
{
    before_write(fd);
    return syscall(SYS_write, fd, p, n);
}

ssize_t pwrite(int fd, const void *p, size_t n, off_t at)
{
    before_write(fd);
    return syscall(SYS_pwrite64, fd, p, n, at);
}
