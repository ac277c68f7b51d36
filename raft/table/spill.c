#include "raft/table/spill.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/capacity/memory_count.h"
#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"

/* The file leaves this much of the disk free, which is above the default of `limits.disk_low`. */
#define SPILL_RESERVE_BYTES (96ull << 20)
#define SPILL_NO_SLOT       UINT32_MAX

struct spill {
    uint32_t n, slot;
    uint8_t bytes[]; /* The key, or the value itself if it has no slot. */
};

static struct {
    char path[PATH_MAX];
    void (*on_fatal)(const char *why); /* NULL before spill_open(). */
    int fd;
    uint32_t n_slots;
    struct buf free_slots; /* Of uint32_t. */
    atomic_bool is_failing;
} spill_file = {.fd = -1};
/* There are two, so that freeing never waits for the disk. */
static pthread_mutex_t spill_growth_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t spill_free_lock = PTHREAD_MUTEX_INITIALIZER;

void spill_open(const char *dir, void (*on_fatal)(const char *why))
{
    if (spill_file.fd >= 0) {
        (void)close(spill_file.fd);
    }
    (void)snprintf(spill_file.path, sizeof spill_file.path, "%s/" SPILL_FILE, dir);
    (void)unlink(spill_file.path);
    spill_file.on_fatal = on_fatal;
    spill_file.fd = -1;
    spill_file.n_slots = 0;
    buf_deinit(&spill_file.free_slots);
    buf_init(&spill_file.free_slots, UINT32_MAX);
}

/* --- slots --- */

/* Returns an errno. Most nodes never need the file, so the first slot creates it. */
static int spill_grow(uint32_t *ret_slot)
{
    struct statvfs v;

    if (spill_file.fd < 0) {
        spill_file.fd = open(spill_file.path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    }
    if (spill_file.fd < 0) {
        return errno;
    }
    if (fstatvfs(spill_file.fd, &v) == 0 && v.f_blocks > 0 &&
        (uint64_t)v.f_bavail * v.f_frsize < SPILL_RESERVE_BYTES) {
        return ENOSPC;
    }
    *ret_slot = spill_file.n_slots++;
    return 0;
}

static int spill_take_slot(uint32_t *ret)
{
    struct buf *slots = &spill_file.free_slots;
    int error = 0;

    *ret = SPILL_NO_SLOT;
    (void)pthread_mutex_lock(&spill_free_lock);
    if (slots->n > 0) {
        slots->n -= sizeof *ret;
        memcpy(ret, slots->p + slots->n, sizeof *ret);
    }
    (void)pthread_mutex_unlock(&spill_free_lock);
    if (*ret == SPILL_NO_SLOT) {
        (void)pthread_mutex_lock(&spill_growth_lock);
        error = spill_grow(ret);
        (void)pthread_mutex_unlock(&spill_growth_lock);
    }
    return error;
}

static void spill_return_slot(uint32_t slot)
{
    if (slot != SPILL_NO_SLOT) {
        (void)pthread_mutex_lock(&spill_free_lock);
        buf_add(&spill_file.free_slots, &slot, sizeof slot);
        (void)pthread_mutex_unlock(&spill_free_lock);
    }
}

/* --- values --- */

/* Returns the slot that has @value now, or SPILL_NO_SLOT. */
static uint32_t spill_write(struct slice value, uint8_t ret_key[MASTER_KEY_BYTES])
{
    uint32_t slot;
    int error = spill_take_slot(&slot);

    if (error == 0) {
        struct buf sealed;
        ssize_t n;

        buf_init(&sealed, SPILL_SLOT_BYTES);
        crypto_random(ret_key, MASTER_KEY_BYTES);
        crypto_seal(ret_key, SLICE(""), value, &sealed);
        ASSERT(!sealed.full);
        n = pwrite(spill_file.fd, sealed.p, sealed.n, (off_t)slot * SPILL_SLOT_BYTES);
        error = n < 0 ? errno : (size_t)n < sealed.n ? ENOSPC : 0;
        buf_deinit(&sealed);
    }
    if (error == 0) {
        return slot;
    }
    spill_return_slot(slot);
    if (!atomic_exchange(&spill_file.is_failing, true)) {
        LOG_WARN("users' totals stay in memory while they cannot be written to disk",
                 LOG_STR("file", spill_file.path), LOG_STR("why", strerror(error)));
    }
    return SPILL_NO_SLOT;
}

struct spill *spill_new(struct slice value)
{
    uint8_t key[MASTER_KEY_BYTES];
    const uint32_t slot = spill_file.on_fatal != NULL ? spill_write(value, key) : SPILL_NO_SLOT;
    const struct slice kept = slot != SPILL_NO_SLOT ? slice_of((char *)key, sizeof key) : value;
    struct spill *s = memory_count_in(METRIC_memory_state_bytes, mem_alloc(sizeof *s + kept.n));

    s->n = (uint32_t)value.n;
    s->slot = slot;
    (void)slice_put((char *)s->bytes, kept);
    mem_wipe(key, sizeof key);
    return s;
}

void spill_free(struct spill *s)
{
    if (s != NULL) {
        spill_return_slot(s->slot);
        mem_wipe(s->bytes, s->slot != SPILL_NO_SLOT ? MASTER_KEY_BYTES : 0);
        mem_free(memory_count_out(METRIC_memory_state_bytes, s));
    }
}

void spill_read(const struct spill *s, struct buf *out)
{
    const size_t n = s->n + SEAL_OVERHEAD_BYTES;
    const off_t at = (off_t)s->slot * SPILL_SLOT_BYTES;
    struct errmsg why;
    char *sealed;
    ssize_t n_read;

    ASSERT(buf_reserve(out, n) != NULL);
    if (s->slot == SPILL_NO_SLOT) {
        buf_add(out, s->bytes, s->n);
        return;
    }
    sealed = mem_alloc(n);
    n_read = pread(spill_file.fd, sealed, n, at);
    if (n_read != (ssize_t)n || crypto_open(s->bytes, SLICE(""), slice_of(sealed, n), out) != 0) {
        errmsg_set(&why, "%s, offset %lld: %s. A restart makes this file anew", spill_file.path,
                   (long long)at, n_read < 0 ? strerror(errno) : "it is damaged");
        spill_file.on_fatal(why.text);
    }
    mem_free(sealed);
}
