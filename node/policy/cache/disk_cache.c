#include "node/policy/cache/disk_cache.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/crypto.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/threads/heartbeat.h"
#include "base/threads/thread.h"
#include "node/policy/cache/disk_entry.h"
#include "node/policy/cache/disk_index.h"

#define DISK_MAGIC          0x31736e61u
#define DISK_FILES          16
#define DISK_FILE_MIN       (2u << 20) /* Large enough for the largest entry. */
#define DISK_QUEUE_BYTES    (16u << 20)
#define DISK_FILE_NO_END    (1u << 24)
#define DISK_BLOCK          64    /* Entries are aligned to this. */
#define DISK_BYTES_PER_SLOT 512   /* The index has one slot for this many bytes of disk. */
#define DISK_RETRY_MS       30000 /* The pause in writing after a failure. */
#define DISK_SLOW_MS        10000
#define DISK_EXPIRY_TICK_S  2
#define DISK_WINDOW         (64u << 10)

/* Precedes each entry's ciphertext. */
struct disk_header {
    uint32_t magic, n;
    struct sip_id id;
    int64_t until_ms;
};
struct disk_file {
    uint32_t no;
    int fd;
    uint64_t n;
    int64_t until_ms; /* The latest expiry of its entries. */
};
struct disk_queue {
    struct disk_cache_job *first, **last;
};
struct disk_cache {
    struct disk_cache_cfg cfg;
    uint8_t sip[32];
    struct disk_index *index;
    ZSTD_CCtx *packer;
    struct disk_file *files; /* Oldest first. */
    size_t n_files;
    uint32_t next_no;
    int64_t retry_ms; /* Nothing is written before this time. */
    pthread_t thread;
    struct heartbeat *heartbeat;
    pthread_mutex_t mutex; /* Protects the queues. */
    pthread_cond_t wake;
    struct disk_queue reads, writes;
    uint64_t waiting;
    bool closing, pausing;
    _Atomic uint64_t oldest; /* Locations below this have been deleted. */
    _Atomic int64_t slow_until_ms;
    _Atomic bool ready;
    _Atomic uint64_t bytes, written, dropped;
};

static struct sip_id disk_id(const struct disk_cache *k, const uint8_t key[CACHE_KEY_BYTES])
{
    return crypto_sip_id(k->sip, (const uint64_t[]){0, 0},
                         slice_of((const char *)key, CACHE_KEY_BYTES));
}

static uint64_t disk_offset(uint32_t no, uint64_t offset)
{
    return (uint64_t)no << 32 | offset / DISK_BLOCK;
}

static uint64_t disk_round(uint64_t n)
{
    return (n + DISK_BLOCK - 1) / DISK_BLOCK * DISK_BLOCK;
}

/* --- files --- */

static void disk_name(const struct disk_cache *k, uint32_t no, char out[4096])
{
    (void)snprintf(out, 4096, "%s/%08x.answers", k->cfg.dir, no);
}

static void disk_add_bytes(struct disk_cache *k, int64_t n)
{
    atomic_fetch_add(&k->bytes, (uint64_t)n);
    metric_add(METRIC_cache_disk_bytes, k->cfg.unmetered ? 0 : n);
}

static void disk_drop_oldest(struct disk_cache *k)
{
    struct disk_file f = k->files[0];
    char name[4096];

    k->n_files--;
    memmove(k->files, k->files + 1, k->n_files * sizeof *k->files);
    atomic_store(&k->oldest, disk_offset(f.no + 1, 0));
    disk_name(k, f.no, name);
    (void)close(f.fd);
    (void)unlink(name);
    disk_add_bytes(k, -(int64_t)f.n);
}

static struct disk_file *disk_new_file(struct disk_cache *k)
{
    struct disk_file f = {0};
    char name[4096];

    if (k->next_no == DISK_FILE_NO_END) { /* File numbers wrap after terabytes of writes. */
        while (k->n_files > 0) {
            disk_drop_oldest(k);
        }
        k->next_no = 1;
        atomic_store(&k->oldest, 0);
    }
    f.no = k->next_no;

    disk_name(k, f.no, name);
    (void)mkdir(k->cfg.dir, 0700); /* It may have been deleted to free space. */
    f.fd = open(name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (f.fd < 0) {
        return NULL;
    }
    k->next_no++;
    k->files = mem_realloc(k->files, (k->n_files + 1) * sizeof *k->files);
    k->files[k->n_files] = f;
    return &k->files[k->n_files++];
}

static uint64_t disk_limit(const struct disk_cache *k)
{
    const uint64_t room = k->cfg.room_bytes != NULL ? atomic_load(k->cfg.room_bytes) : UINT64_MAX;

    return room < k->cfg.bytes_max ? room : k->cfg.bytes_max;
}

/* Returns the newest file with room for @n bytes, or NULL if no file can be created. */
static struct disk_file *disk_file_for(struct disk_cache *k, uint64_t n)
{
    const uint64_t limit = disk_limit(k);
    uint64_t file_max = limit / DISK_FILES;
    struct disk_file *f = k->n_files > 0 ? &k->files[k->n_files - 1] : NULL;

    file_max = file_max > DISK_FILE_MIN ? file_max : DISK_FILE_MIN;
    while (k->n_files > 0 && atomic_load(&k->bytes) + n > limit) {
        disk_drop_oldest(k);
        f = k->n_files > 0 ? &k->files[k->n_files - 1] : NULL;
    }
    return f != NULL && f->fd >= 0 && f->n + n <= file_max ? f : disk_new_file(k);
}

/* Deletes the oldest files once they have expired, or if disk space is short. */
static void disk_expire(struct disk_cache *k, int64_t now_ms)
{
    heartbeat_begin(k->heartbeat);
    while (k->n_files > 0 &&
           (atomic_load(&k->bytes) > disk_limit(k) || k->files[0].until_ms <= now_ms)) {
        disk_drop_oldest(k);
    }
    heartbeat_end(k->heartbeat);
}

/* --- one entry --- */

static struct slice disk_associated_data(const struct disk_cache_job *j, int64_t until_ms,
                                         uint8_t out[CACHE_KEY_BYTES + 8])
{
    memcpy(out, j->key, CACHE_KEY_BYTES);
    memcpy(out + CACHE_KEY_BYTES, &until_ms, 8);
    return slice_of((const char *)out, CACHE_KEY_BYTES + 8);
}

/* Writes a header and the encrypted entry. */
static void disk_encode(const struct disk_cache *k, const struct disk_cache_job *j, struct buf *out)
{
    struct disk_header head = {
        .magic = DISK_MAGIC, .id = disk_id(k, j->key), .until_ms = j->until_ms};
    uint8_t ad[CACHE_KEY_BYTES + 8];
    struct buf compressed;

    disk_entry_pack(k->packer, j, &compressed);
    buf_init(out, sizeof head + compressed.n + SEAL_OVERHEAD_BYTES + DISK_BLOCK);
    head.n = (uint32_t)(compressed.n + SEAL_OVERHEAD_BYTES);
    buf_add(out, &head, sizeof head);
    crypto_seal(k->cfg.key, disk_associated_data(j, j->until_ms, ad), buf_slice(&compressed), out);
    while (out->n % DISK_BLOCK != 0) {
        buf_add_u8(out, 0);
    }
    buf_deinit(&compressed);
}

static const struct disk_file *disk_file(const struct disk_cache *k, uint64_t at)
{
    for (size_t i = 0; i < k->n_files; i++) {
        if (k->files[i].no == at >> 32) {
            return &k->files[i];
        }
    }
    return NULL;
}

static bool disk_load(struct disk_cache *k, struct disk_cache_job *j)
{
    struct sip_id id = disk_id(k, j->key);
    uint8_t ad[CACHE_KEY_BYTES + 8];
    const struct disk_file *f;
    struct buf sealed, compressed;
    struct disk_header head;
    struct disk_location location;
    uint64_t offset;
    bool ok;

    if (!disk_index_find(k->index, id, atomic_load(&k->oldest), clock_cluster_ms(clock_system()),
                         &location) ||
        (f = disk_file(k, location.at)) == NULL) {
        return false;
    }
    offset = (location.at & UINT32_MAX) * DISK_BLOCK;
    if (pread(f->fd, &head, sizeof head, (off_t)offset) != sizeof head ||
        head.magic != DISK_MAGIC || head.n > disk_entry_bytes_max() + SEAL_OVERHEAD_BYTES) {
        disk_index_forget(k->index, id);
        return false;
    }
    buf_init(&sealed, head.n);
    buf_init(&compressed, head.n);
    ok = pread(f->fd, buf_reserve(&sealed, head.n), head.n, (off_t)(offset + sizeof head)) ==
         (ssize_t)head.n;
    sealed.n = head.n;
    ok = ok &&
         crypto_open(k->cfg.key, disk_associated_data(j, head.until_ms, ad), buf_slice(&sealed),
                     &compressed) == 0 &&
         disk_entry_unpack(buf_slice(&compressed), j);
    j->until_ms = head.until_ms;
    buf_deinit(&sealed);
    buf_deinit(&compressed);
    if (!ok) {
        disk_index_forget(k->index, id);
    }
    return ok;
}

static void disk_failed(struct disk_cache *k)
{
    if (k->retry_ms == 0) {
        LOG_WARN("cannot write to the disk cache; pausing writes", LOG_STR("why", strerror(errno)),
                 LOG_STR("folder", k->cfg.dir));
    }
    k->retry_ms = (int64_t)clock_mono_ms(clock_system()) + DISK_RETRY_MS;
}

static bool disk_store(struct disk_cache *k, const struct disk_cache_job *j)
{
    struct disk_file *f;
    struct buf out;
    ssize_t n;
    bool ok;

    if ((int64_t)clock_mono_ms(clock_system()) < k->retry_ms) {
        return false;
    }
    disk_encode(k, j, &out);
    if (out.n > disk_limit(k)) {
        buf_deinit(&out);
        return false;
    }
    f = disk_file_for(k, out.n);
    n = f != NULL ? pwrite(f->fd, out.p, out.n, (off_t)f->n) : -1;
    errno = n >= 0 ? ENOSPC : errno;
    ok = n == (ssize_t)out.n;
    if (ok) {
        disk_index_set(k->index, disk_id(k, j->key),
                       (struct disk_location){disk_offset(f->no, f->n), j->until_ms});
        f->n += out.n;
        f->until_ms = j->until_ms > f->until_ms ? j->until_ms : f->until_ms;
        disk_add_bytes(k, (int64_t)out.n);
        k->retry_ms = 0;
    } else {
        if (f != NULL) { /* Remove a partial write. */
            (void)!ftruncate(f->fd, (off_t)f->n);
        }
        disk_failed(k);
    }
    buf_deinit(&out);
    return ok;
}

/* --- recovery at startup --- */

static int disk_compare_files(const void *a, const void *b)
{
    const struct disk_file *x = a, *y = b;

    return (x->no > y->no) - (x->no < y->no);
}

static void disk_find_files(struct disk_cache *k)
{
    DIR *dir = opendir(k->cfg.dir);
    struct dirent *e;

    while (dir != NULL && (e = readdir(dir)) != NULL) {
        char name[4096], *end;
        struct disk_file f = {.no = (uint32_t)strtoul(e->d_name, &end, 16)};
        if (end != e->d_name + 8 || strcmp(end, ".answers") != 0 || f.no >= DISK_FILE_NO_END) {
            continue;
        }
        disk_name(k, f.no, name);
        f.fd = open(name, O_RDWR | O_CLOEXEC);
        if (f.fd >= 0) {
            k->files = mem_realloc(k->files, (k->n_files + 1) * sizeof *k->files);
            k->files[k->n_files++] = f;
        }
    }
    if (dir != NULL) {
        (void)closedir(dir);
    }
    if (k->n_files > 1) {
        qsort(k->files, k->n_files, sizeof *k->files, disk_compare_files);
    }
}

/* Indexes the entries of a file, and truncates it after the last complete one. */
static void disk_scan(struct disk_cache *k, struct disk_file *f, char *window)
{
    int64_t now_ms = clock_confirmed_ms(clock_system());
    uint64_t from = 0, size;
    ssize_t n = 0;
    struct stat st;

    size = fstat(f->fd, &st) == 0 ? (uint64_t)st.st_size : 0;
    for (;;) {
        struct disk_header head;
        if (f->n < from || f->n + sizeof head > from + (uint64_t)n) {
            from = f->n;
            heartbeat_begin(k->heartbeat);
            n = pread(f->fd, window, DISK_WINDOW, (off_t)from);
            heartbeat_end(k->heartbeat);
            if (n < (ssize_t)sizeof head) {
                break;
            }
        }
        memcpy(&head, window + (f->n - from), sizeof head);
        if (head.magic != DISK_MAGIC || f->n + sizeof head + head.n > size) {
            break;
        }
        if (head.until_ms > now_ms) {
            disk_index_set(k->index, head.id,
                           (struct disk_location){disk_offset(f->no, f->n), head.until_ms});
            f->until_ms = head.until_ms > f->until_ms ? head.until_ms : f->until_ms;
        }
        f->n += disk_round(sizeof head + head.n);
    }
    (void)!ftruncate(f->fd, (off_t)f->n);
    disk_add_bytes(k, (int64_t)f->n);
}

static void disk_open(struct disk_cache *k)
{
    char *window = mem_alloc(DISK_WINDOW);

    (void)mkdir(k->cfg.dir, 0700);
    disk_find_files(k);
    k->next_no = k->n_files > 0 ? k->files[k->n_files - 1].no + 1 : 1;
    for (size_t i = 0; i < k->n_files; i++) {
        disk_scan(k, &k->files[i], window);
    }
    while (k->n_files > 0 && atomic_load(&k->bytes) > k->cfg.bytes_max) {
        disk_drop_oldest(k);
    }
    mem_free(window);
    atomic_store(&k->ready, true);
}

/* --- the disk thread --- */

static void queue_init(struct disk_queue *q)
{
    q->first = NULL;
    q->last = &q->first;
}

static void queue_add(struct disk_queue *q, struct disk_cache_job *j)
{
    j->next = NULL;
    *q->last = j;
    q->last = &j->next;
}

static struct disk_cache_job *queue_take(struct disk_queue *q)
{
    struct disk_cache_job *j = q->first;

    if (j != NULL) {
        q->first = j->next;
        q->last = q->first == NULL ? &q->first : q->last;
    }
    return j;
}

/* Waits for the next job, or returns NULL at shutdown. The lock must be held. */
static struct disk_cache_job *disk_next(struct disk_cache *k, bool *reads)
{
    struct disk_cache_job *j;
    struct timespec until;

    for (;;) {
        j = queue_take(&k->reads); /* Reads go first: a request is waiting. */
        *reads = j != NULL;
        j = j != NULL ? j : queue_take(&k->writes);
        if (j != NULL || k->closing) {
            return j;
        }
        until = (struct timespec){clock_wall_ms(clock_system()) / 1000 + DISK_EXPIRY_TICK_S, 0};
        if (pthread_cond_timedwait(&k->wake, &k->mutex, &until) == ETIMEDOUT) {
            (void)pthread_mutex_unlock(&k->mutex);
            disk_expire(k, clock_confirmed_ms(clock_system()));
            (void)pthread_mutex_lock(&k->mutex);
        }
    }
}

/* Lets writes gather. A read or the shutdown ends the pause. The lock must be held. */
static void disk_pause(struct disk_cache *k)
{
    const int64_t end_ms = clock_wall_ms(clock_system()) + k->cfg.pause_ms;
    const struct timespec until = {end_ms / 1000, end_ms % 1000 * 1000000};

    if (k->cfg.pause_ms > 0 && k->reads.first == NULL && k->writes.first == NULL && !k->closing) {
        k->pausing = true;
        (void)pthread_cond_timedwait(&k->wake, &k->mutex, &until);
        k->pausing = false;
    }
}

static void disk_thread(void *arg)
{
    struct disk_cache *k = arg;
    struct disk_cache_job *j;
    bool reads, ok;

    k->packer = ZSTD_createCCtx();
    ASSERT(k->packer != NULL);
    disk_open(k);
    (void)pthread_mutex_lock(&k->mutex);
    while ((j = disk_next(k, &reads)) != NULL) {
        k->waiting -= reads ? 0 : j->text.n;
        (void)pthread_mutex_unlock(&k->mutex);
        heartbeat_begin(k->heartbeat);
        ok = reads ? disk_load(k, j) : disk_store(k, j);
        heartbeat_end(k->heartbeat);
        if (!reads) {
            atomic_fetch_add(ok ? &k->written : &k->dropped, 1);
        }
        j->done(j, ok);
        if (atomic_load(&k->bytes) > disk_limit(k)) { /* A busy thread never gets to its tick. */
            disk_expire(k, 0);
        }
        (void)pthread_mutex_lock(&k->mutex);
        if (!reads) {
            disk_pause(k);
        }
    }
    (void)pthread_mutex_unlock(&k->mutex);
    (void)ZSTD_freeCCtx(k->packer);
}

struct disk_cache *disk_cache_start(const struct disk_cache_cfg *cfg)
{
    struct disk_cache *k = mem_zalloc(sizeof *k);

    k->cfg = *cfg;
    crypto_derive(cfg->key, "quorate answers places v1", k->sip);
    k->index = disk_index_new(cfg->bytes_max / DISK_BYTES_PER_SLOT);
    k->heartbeat = heartbeat_new(HEARTBEAT_CACHE, clock_system());
    queue_init(&k->reads);
    queue_init(&k->writes);
    (void)pthread_mutex_init(&k->mutex, NULL);
    (void)pthread_cond_init(&k->wake, NULL);
    ASSERT(thread_start(&k->thread, "answers", disk_thread, k) == 0);
    return k;
}

void disk_cache_stop(struct disk_cache *k)
{
    if (k == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&k->mutex);
    k->closing = true;
    (void)pthread_cond_signal(&k->wake);
    (void)pthread_mutex_unlock(&k->mutex);
    thread_join(k->thread);
    for (size_t i = 0; i < k->n_files; i++) {
        (void)close(k->files[i].fd);
    }
    (void)pthread_cond_destroy(&k->wake);
    (void)pthread_mutex_destroy(&k->mutex);
    heartbeat_free(k->heartbeat);
    disk_index_free(k->index);
    mem_free(k->files);
    mem_free_secret(k, sizeof *k);
}

/* --- called by workers --- */

static bool disk_queue(struct disk_cache *k, struct disk_queue *q, struct disk_cache_job *j,
                       uint64_t n)
{
    bool room;

    (void)pthread_mutex_lock(&k->mutex);
    room = k->waiting + n <= DISK_QUEUE_BYTES;
    if (room) {
        k->waiting += n;
        queue_add(q, j);
    }
    if (room && (!k->pausing || q == &k->reads || k->waiting > DISK_QUEUE_BYTES / 16)) {
        (void)pthread_cond_signal(&k->wake);
    }
    (void)pthread_mutex_unlock(&k->mutex);
    return room;
}

bool disk_cache_write(struct disk_cache *k, struct disk_cache_job *j)
{
    bool room = disk_queue(k, &k->writes, j, j->text.n);

    if (!room) {
        atomic_fetch_add(&k->dropped, 1);
    }
    return room;
}

void disk_cache_read(struct disk_cache *k, struct disk_cache_job *j)
{
    (void)disk_queue(k, &k->reads, j, 0);
}

bool disk_cache_is_slow(const struct disk_cache *k)
{
    int64_t until_ms = atomic_load_explicit(&k->slow_until_ms, memory_order_relaxed);

    return (until_ms != 0 && (int64_t)clock_mono_ms(clock_system()) < until_ms) ||
           heartbeat_is_stalled(k->heartbeat);
}

void disk_cache_mark_slow(struct disk_cache *k)
{
    atomic_store(&k->slow_until_ms, (int64_t)clock_mono_ms(clock_system()) + DISK_SLOW_MS);
}

bool disk_cache_has(const struct disk_cache *k, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms)
{
    struct disk_location location;

    return atomic_load(&k->ready) &&
           disk_index_find(k->index, disk_id(k, key), atomic_load(&k->oldest), now_ms, &location) &&
           !disk_cache_is_slow(k);
}

struct disk_cache_counts disk_cache_count(const struct disk_cache *k)
{
    return (struct disk_cache_counts){.bytes = atomic_load(&k->bytes),
                                      .written = atomic_load(&k->written),
                                      .dropped = atomic_load(&k->dropped)};
}
