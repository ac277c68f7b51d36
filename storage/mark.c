#include "storage/mark.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/crypto.h"

#define MARK_BYTES 64
#define MARK_SLOT  4096
#define MARK_MAGIC 0x00314b52414d51ull /* "QMARK1" */

static void mark_put(uint8_t *p, uint64_t v, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        p[i] = (uint8_t)(v >> (8 * i));
    }
}

static uint64_t mark_get(const uint8_t *p, unsigned n)
{
    uint64_t v = 0;

    for (unsigned i = 0; i < n; i++) {
        v |= (uint64_t)p[i] << (8 * i);
    }
    return v;
}

static void mark_path(const char *dir, char path[4096])
{
    (void)snprintf(path, 4096, "%s/MARK", dir);
}

static bool mark_decode(const uint8_t *p, struct mark *m)
{
    if (mark_get(p, 8) != MARK_MAGIC || mark_get(p + 48, 4) != crypto_crc32c(0, p, 48)) {
        return false;
    }
    m->count = mark_get(p + 8, 8);
    m->seq = mark_get(p + 16, 8);
    m->manifest = mark_get(p + 24, 8);
    m->manifest_bytes = mark_get(p + 32, 8);
    m->note = mark_get(p + 40, 8);
    m->oldest_log = mark_get(p + 60, 4) == crypto_crc32c(0, p, 60) ? mark_get(p + 52, 8) : 0;
    return true;
}

int mark_read(const char *dir, struct mark *ret, struct errmsg *err)
{
    struct mark best = {.fd = -1}, m = {.fd = -1};
    uint8_t slot[MARK_BYTES];
    bool found = false;
    char path[4096];
    int fd;

    mark_path(dir, path);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        int code = errno;
        errmsg_set(err, "%s: %s", path, strerror(code));
        return code == ENOENT ? Q_ENOTFOUND : err_from_errno(code);
    }
    for (unsigned i = 0; i < 2; i++) {
        if (pread(fd, slot, sizeof slot, i * MARK_SLOT) == (ssize_t)sizeof slot &&
            mark_decode(slot, &m) && (!found || m.count > best.count)) {
            best = m;
            found = true;
        }
    }
    (void)close(fd);
    if (!found) {
        errmsg_set(err, "file %s cannot be read: neither of its two copies matches its checksum",
                   path);
        return Q_ECORRUPT;
    }
    *ret = best;
    return 0;
}

/* Both slots have blocks on the disk: a page that has none cannot be mapped and written. */
static int mark_map(struct mark *m)
{
    uint8_t bytes[2 * MARK_SLOT] = {0};
    ssize_t n = pread(m->fd, bytes, sizeof bytes, 0);

    if (n < 0 || pwrite(m->fd, bytes, sizeof bytes, 0) != (ssize_t)sizeof bytes) {
        return n < 0 ? err_from_errno(errno) : Q_EIO;
    }
    m->slots = mmap(NULL, sizeof bytes, PROT_READ | PROT_WRITE, MAP_SHARED, m->fd, 0);
    if (m->slots == MAP_FAILED) {
        m->slots = NULL;
        return err_from_errno(errno);
    }
    return 0;
}

int mark_open(const char *dir, struct mark *m, struct errmsg *err)
{
    char path[4096];
    int rv = 0, folder;

    mark_path(dir, path);
    m->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    folder = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (m->fd < 0 || folder < 0 || fsync(folder) != 0) {
        rv = err_from_errno(errno);
        errmsg_set(err, "%s: %s", path, strerror(errno));
    }
    if (folder >= 0) {
        (void)close(folder);
    }
    if (rv == 0 && (rv = mark_map(m)) != 0) {
        errmsg_set(err, "%s: %s", path, err_str(rv));
    }
    return rv;
}

void mark_write(struct mark *m)
{
    uint8_t slot[MARK_BYTES];

    m->count++;
    mark_put(slot, MARK_MAGIC, 8);
    mark_put(slot + 8, m->count, 8);
    mark_put(slot + 16, m->seq, 8);
    mark_put(slot + 24, m->manifest, 8);
    mark_put(slot + 32, m->manifest_bytes, 8);
    mark_put(slot + 40, m->note, 8);
    mark_put(slot + 48, crypto_crc32c(0, slot, 48), 4);
    mark_put(slot + 52, m->oldest_log, 8);
    mark_put(slot + 60, crypto_crc32c(0, slot, 60), 4);
    memcpy(m->slots + m->count % 2 * MARK_SLOT, slot, sizeof slot);
}

int mark_sync(struct mark *m)
{
    return fdatasync(m->fd) == 0 ? 0 : err_from_errno(errno);
}

void mark_close(struct mark *m)
{
    if (m->slots != NULL) {
        (void)munmap(m->slots, 2 * MARK_SLOT);
        m->slots = NULL;
    }
    if (m->fd >= 0) {
        (void)close(m->fd);
        m->fd = -1;
    }
}
