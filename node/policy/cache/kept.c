#include "node/policy/cache/kept.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/crypto.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/policy/cache/places.h"

#define KEPT_MAGIC      0x31736e61u
#define KEPT_FILES      16
#define KEPT_FILE_MIN   (2u << 20) /* Of the longest answer there is room for one at least. */
#define KEPT_WAITING    (16u << 20)
#define KEPT_NO_END     (1u << 24)
#define KEPT_BLOCK      64    /* Answers begin at multiples of it. */
#define KEPT_PER_PLACE  512   /* Bytes of disk that an answer takes at least, or it is forgotten. */
#define KEPT_AGAIN_MS   30000 /* A disk that has failed is written to again. */
#define KEPT_SLOW_MS    10000
#define KEPT_LOOK_S     2
#define KEPT_PACK_LEVEL 1
#define KEPT_WINDOW     (64u << 10)
#define KEPT_PLAIN_MAX  (CACHE_ANSWER_BYTES + 2 * CACHE_NAME_BYTES + 16)

/* Before each answer; what is sealed follows. */
struct kept_head {
    uint32_t magic, n;
    struct sip_id id;
    int64_t until_ms;
};
struct kept_file {
    uint32_t no;
    int fd;
    uint64_t n;
    int64_t until_ms; /* Of the answer that is good for longest. */
};
struct kept_queue {
    struct kept_job *first, **last;
};
struct kept {
    struct kept_cfg cfg;
    uint8_t sip[32];
    struct places *places;
    struct kept_file *files; /* Oldest first. */
    size_t n_files;
    uint32_t next_no;
    int64_t again_ms; /* Until then nothing is written. */
    pthread_t thread;
    pthread_mutex_t mutex; /* For the queues. */
    pthread_cond_t wake;
    struct kept_queue reads, writes;
    uint64_t waiting;
    bool closing;
    _Atomic uint64_t oldest; /* Places below it are gone. */
    _Atomic int64_t slow_until_ms;
    _Atomic bool ready;
    _Atomic uint64_t bytes, written, dropped;
};

static struct sip_id kept_id(const struct kept *k, const uint8_t key[CACHE_KEY_BYTES])
{
    return crypto_sip_id(k->sip, (const uint64_t[]){0, 0},
                         slice_of((const char *)key, CACHE_KEY_BYTES));
}

static uint64_t kept_at(uint32_t no, uint64_t offset)
{
    return (uint64_t)no << 32 | offset / KEPT_BLOCK;
}

static uint64_t kept_round(uint64_t n)
{
    return (n + KEPT_BLOCK - 1) / KEPT_BLOCK * KEPT_BLOCK;
}

/* --- files --- */

static void kept_name(const struct kept *k, uint32_t no, char out[4096])
{
    (void)snprintf(out, 4096, "%s/%08x.answers", k->cfg.dir, no);
}

static void kept_add_bytes(struct kept *k, int64_t n)
{
    atomic_fetch_add(&k->bytes, (uint64_t)n);
    metric_add(METRIC_cache_disk_bytes, n);
}

static void kept_drop_oldest(struct kept *k)
{
    struct kept_file f = k->files[0];
    char name[4096];

    k->n_files--;
    memmove(k->files, k->files + 1, k->n_files * sizeof *k->files);
    atomic_store(&k->oldest, kept_at(f.no + 1, 0));
    kept_name(k, f.no, name);
    (void)close(f.fd);
    (void)unlink(name);
    kept_add_bytes(k, -(int64_t)f.n);
}

static struct kept_file *kept_new_file(struct kept *k)
{
    struct kept_file f = {0};
    char name[4096];

    if (k->next_no == KEPT_NO_END) { /* After some terabytes. */
        while (k->n_files > 0) {
            kept_drop_oldest(k);
        }
        k->next_no = 1;
        atomic_store(&k->oldest, 0);
    }
    f.no = k->next_no;

    kept_name(k, f.no, name);
    f.fd = open(name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (f.fd < 0) {
        return NULL;
    }
    k->next_no++;
    k->files = mem_realloc(k->files, (k->n_files + 1) * sizeof *k->files);
    k->files[k->n_files] = f;
    return &k->files[k->n_files++];
}

/* The newest, with room for @n; NULL: there is none to be had. */
static struct kept_file *kept_room(struct kept *k, uint64_t n)
{
    uint64_t most = k->cfg.bytes_max / KEPT_FILES;
    struct kept_file *f = k->n_files > 0 ? &k->files[k->n_files - 1] : NULL;

    most = most > KEPT_FILE_MIN ? most : KEPT_FILE_MIN;
    while (k->n_files > 0 && atomic_load(&k->bytes) + n > k->cfg.bytes_max) {
        kept_drop_oldest(k);
        f = k->n_files > 0 ? &k->files[k->n_files - 1] : NULL;
    }
    return f != NULL && f->fd >= 0 && f->n + n <= most ? f : kept_new_file(k);
}

/* What nobody may be given any more goes, and all of it when the disk is low. */
static void kept_tidy(struct kept *k, int64_t now_ms)
{
    bool low = k->cfg.disk_low != NULL && atomic_load(k->cfg.disk_low);

    while (k->n_files > 0 && (low || k->files[0].until_ms <= now_ms)) {
        kept_drop_oldest(k);
    }
}

/* --- one answer --- */

static struct slice kept_place_of(const struct kept_job *j, int64_t until_ms,
                                  uint8_t out[CACHE_KEY_BYTES + 8])
{
    memcpy(out, j->key, CACHE_KEY_BYTES);
    memcpy(out + CACHE_KEY_BYTES, &until_ms, 8);
    return slice_of((const char *)out, CACHE_KEY_BYTES + 8);
}

/* "provider\0model\0", when, the text; packed and sealed behind its head. */
static void kept_encode(const struct kept *k, const struct kept_job *j, struct buf *out)
{
    struct kept_head head = {
        .magic = KEPT_MAGIC, .id = kept_id(k, j->key), .until_ms = j->until_ms};
    uint8_t place[CACHE_KEY_BYTES + 8];
    struct buf plain, packed;
    size_t room;

    buf_init(&plain, KEPT_PLAIN_MAX);
    buf_add(&plain, j->source.provider, strlen(j->source.provider) + 1);
    buf_add(&plain, j->source.model, strlen(j->source.model) + 1);
    buf_add_u64le(&plain, (uint64_t)j->source.at_ms);
    buf_add_slice(&plain, buf_slice(&j->text));
    room = ZSTD_compressBound(plain.n);
    buf_init(&packed, room);
    packed.n = ZSTD_compress(buf_reserve(&packed, room), room, plain.p, plain.n, KEPT_PACK_LEVEL);
    ASSERT(!plain.full && ZSTD_isError(packed.n) == 0);
    buf_init(out, sizeof head + packed.n + SEAL_OVERHEAD_BYTES + KEPT_BLOCK);
    head.n = (uint32_t)(packed.n + SEAL_OVERHEAD_BYTES);
    buf_add(out, &head, sizeof head);
    crypto_seal(k->cfg.key, kept_place_of(j, j->until_ms, place), buf_slice(&packed), out);
    while (out->n % KEPT_BLOCK != 0) {
        buf_add_u8(out, 0);
    }
    buf_deinit(&packed);
    buf_deinit(&plain);
}

static bool kept_decode(struct slice plain, struct kept_job *j)
{
    struct slice provider, model;

    if (scan_token(&plain, 0, CACHE_NAME_BYTES - 1, &provider) != 0 ||
        scan_token(&plain, 0, CACHE_NAME_BYTES - 1, &model) != 0 || plain.n < 8) {
        return false;
    }
    (void)slice_copy_str(provider, j->source.provider, sizeof j->source.provider);
    (void)slice_copy_str(model, j->source.model, sizeof j->source.model);
    memcpy(&j->source.at_ms, plain.p, 8);
    buf_add(&j->text, plain.p + 8, plain.n - 8);
    return !j->text.full;
}

static bool kept_unpack(struct slice packed, struct kept_job *j)
{
    unsigned long long n = ZSTD_getFrameContentSize(packed.p, packed.n);
    struct buf plain;
    bool good;

    if (n > KEPT_PLAIN_MAX || n == 0) {
        return false;
    }
    buf_init(&plain, (size_t)n);
    plain.n = ZSTD_decompress(buf_reserve(&plain, (size_t)n), (size_t)n, packed.p, packed.n);
    good = plain.n == n && kept_decode(buf_slice(&plain), j);
    buf_deinit(&plain);
    return good;
}

static const struct kept_file *kept_file(const struct kept *k, uint64_t at)
{
    for (size_t i = 0; i < k->n_files; i++) {
        if (k->files[i].no == at >> 32) {
            return &k->files[i];
        }
    }
    return NULL;
}

static bool kept_load(struct kept *k, struct kept_job *j)
{
    struct sip_id id = kept_id(k, j->key);
    uint8_t place[CACHE_KEY_BYTES + 8];
    const struct kept_file *f;
    struct buf sealed, packed;
    struct kept_head head;
    struct place here;
    uint64_t offset;
    bool good;

    if (!places_find(k->places, id, atomic_load(&k->oldest), clock_wall_ms(clock_system()),
                     &here) ||
        (f = kept_file(k, here.at)) == NULL) {
        return false;
    }
    offset = (here.at & UINT32_MAX) * KEPT_BLOCK;
    if (pread(f->fd, &head, sizeof head, (off_t)offset) != sizeof head ||
        head.magic != KEPT_MAGIC || head.n > ZSTD_COMPRESSBOUND(KEPT_PLAIN_MAX) + 64) {
        places_forget(k->places, id);
        return false;
    }
    buf_init(&sealed, head.n);
    buf_init(&packed, head.n);
    good = pread(f->fd, buf_reserve(&sealed, head.n), head.n, (off_t)(offset + sizeof head)) ==
           (ssize_t)head.n;
    sealed.n = head.n;
    good = good &&
           crypto_open(k->cfg.key, kept_place_of(j, head.until_ms, place), buf_slice(&sealed),
                       &packed) == 0 &&
           kept_unpack(buf_slice(&packed), j);
    j->until_ms = head.until_ms;
    buf_deinit(&sealed);
    buf_deinit(&packed);
    if (!good) {
        places_forget(k->places, id);
    }
    return good;
}

static void kept_failed(struct kept *k, int64_t now_ms)
{
    if (k->again_ms == 0) {
        LOG_WARN("answers are not kept on the disk for now", LOG_STR("why", strerror(errno)),
                 LOG_STR("folder", k->cfg.dir));
    }
    k->again_ms = now_ms + KEPT_AGAIN_MS;
}

static bool kept_store(struct kept *k, const struct kept_job *j)
{
    int64_t now_ms = clock_wall_ms(clock_system());
    struct kept_file *f;
    struct buf out;
    ssize_t n;
    bool good;

    if (now_ms < k->again_ms || (k->cfg.disk_low != NULL && atomic_load(k->cfg.disk_low))) {
        return false;
    }
    kept_encode(k, j, &out);
    if (out.n > k->cfg.bytes_max) {
        buf_deinit(&out);
        return false;
    }
    f = kept_room(k, out.n);
    n = f != NULL ? pwrite(f->fd, out.p, out.n, (off_t)f->n) : -1;
    errno = n >= 0 ? ENOSPC : errno;
    good = n == (ssize_t)out.n;
    if (good) {
        places_set(k->places, kept_id(k, j->key),
                   (struct place){kept_at(f->no, f->n), j->until_ms});
        f->n += out.n;
        f->until_ms = j->until_ms > f->until_ms ? j->until_ms : f->until_ms;
        kept_add_bytes(k, (int64_t)out.n);
        k->again_ms = 0;
    } else {
        if (f != NULL) { /* Half of it may be there. */
            (void)!ftruncate(f->fd, (off_t)f->n);
        }
        kept_failed(k, now_ms);
    }
    buf_deinit(&out);
    return good;
}

/* --- what is there at the start --- */

static int kept_order(const void *a, const void *b)
{
    const struct kept_file *x = a, *y = b;

    return (x->no > y->no) - (x->no < y->no);
}

static void kept_find_files(struct kept *k)
{
    DIR *dir = opendir(k->cfg.dir);
    struct dirent *e;

    while (dir != NULL && (e = readdir(dir)) != NULL) {
        char name[4096], *end;
        struct kept_file f = {.no = (uint32_t)strtoul(e->d_name, &end, 16)};
        if (end != e->d_name + 8 || strcmp(end, ".answers") != 0 || f.no >= KEPT_NO_END) {
            continue;
        }
        kept_name(k, f.no, name);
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
        qsort(k->files, k->n_files, sizeof *k->files, kept_order);
    }
}

/* The heads of a file, one after the other; behind the last good one it is cut off. */
static void kept_scan(struct kept *k, struct kept_file *f, char *window)
{
    int64_t now_ms = clock_wall_ms(clock_system());
    uint64_t from = 0, size;
    ssize_t n = 0;
    struct stat st;

    size = fstat(f->fd, &st) == 0 ? (uint64_t)st.st_size : 0;
    for (;;) {
        struct kept_head head;
        if (f->n < from || f->n + sizeof head > from + (uint64_t)n) {
            from = f->n;
            n = pread(f->fd, window, KEPT_WINDOW, (off_t)from);
            if (n < (ssize_t)sizeof head) {
                break;
            }
        }
        memcpy(&head, window + (f->n - from), sizeof head);
        if (head.magic != KEPT_MAGIC || f->n + sizeof head + head.n > size) {
            break;
        }
        if (head.until_ms > now_ms) {
            places_set(k->places, head.id, (struct place){kept_at(f->no, f->n), head.until_ms});
            f->until_ms = head.until_ms > f->until_ms ? head.until_ms : f->until_ms;
        }
        f->n += kept_round(sizeof head + head.n);
    }
    (void)!ftruncate(f->fd, (off_t)f->n);
    kept_add_bytes(k, (int64_t)f->n);
}

static void kept_open(struct kept *k)
{
    char *window = mem_alloc(KEPT_WINDOW);

    (void)mkdir(k->cfg.dir, 0700);
    kept_find_files(k);
    k->next_no = k->n_files > 0 ? k->files[k->n_files - 1].no + 1 : 1;
    for (size_t i = 0; i < k->n_files; i++) {
        kept_scan(k, &k->files[i], window);
    }
    while (k->n_files > 0 && atomic_load(&k->bytes) > k->cfg.bytes_max) {
        kept_drop_oldest(k);
    }
    mem_free(window);
    atomic_store(&k->ready, true);
}

/* --- the thread --- */

static void queue_init(struct kept_queue *q)
{
    q->first = NULL;
    q->last = &q->first;
}

static void queue_add(struct kept_queue *q, struct kept_job *j)
{
    j->next = NULL;
    *q->last = j;
    q->last = &j->next;
}

static struct kept_job *queue_take(struct kept_queue *q)
{
    struct kept_job *j = q->first;

    if (j != NULL) {
        q->first = j->next;
        q->last = q->first == NULL ? &q->first : q->last;
    }
    return j;
}

/* Locked. NULL: it is over. */
static struct kept_job *kept_next(struct kept *k, bool *reads)
{
    struct kept_job *j;
    struct timespec until;

    for (;;) {
        j = queue_take(&k->reads); /* Somebody waits for it. */
        *reads = j != NULL;
        j = j != NULL ? j : queue_take(&k->writes);
        if (j != NULL || k->closing) {
            return j;
        }
        until = (struct timespec){clock_wall_ms(clock_system()) / 1000 + KEPT_LOOK_S, 0};
        if (pthread_cond_timedwait(&k->wake, &k->mutex, &until) == ETIMEDOUT) {
            (void)pthread_mutex_unlock(&k->mutex);
            kept_tidy(k, clock_wall_ms(clock_system()));
            (void)pthread_mutex_lock(&k->mutex);
        }
    }
}

static void *kept_thread(void *arg)
{
    struct kept *k = arg;
    struct kept_job *j;
    bool reads, good;

    (void)pthread_setname_np(pthread_self(), "answers");
    kept_open(k);
    (void)pthread_mutex_lock(&k->mutex);
    while ((j = kept_next(k, &reads)) != NULL) {
        k->waiting -= reads ? 0 : j->text.n;
        (void)pthread_mutex_unlock(&k->mutex);
        good = reads ? kept_load(k, j) : kept_store(k, j);
        if (!reads) {
            atomic_fetch_add(good ? &k->written : &k->dropped, 1);
        }
        j->done(j, good);
        (void)pthread_mutex_lock(&k->mutex);
    }
    (void)pthread_mutex_unlock(&k->mutex);
    return NULL;
}

struct kept *kept_start(const struct kept_cfg *cfg)
{
    struct kept *k = mem_zalloc(sizeof *k);

    k->cfg = *cfg;
    crypto_derive(cfg->key, "quorate answers places v1", k->sip);
    k->places = places_new(cfg->bytes_max / KEPT_PER_PLACE);
    queue_init(&k->reads);
    queue_init(&k->writes);
    (void)pthread_mutex_init(&k->mutex, NULL);
    (void)pthread_cond_init(&k->wake, NULL);
    ASSERT(pthread_create(&k->thread, NULL, kept_thread, k) == 0);
    return k;
}

void kept_stop(struct kept *k)
{
    if (k == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&k->mutex);
    k->closing = true;
    (void)pthread_cond_signal(&k->wake);
    (void)pthread_mutex_unlock(&k->mutex);
    (void)pthread_join(k->thread, NULL);
    for (size_t i = 0; i < k->n_files; i++) {
        (void)close(k->files[i].fd);
    }
    (void)pthread_cond_destroy(&k->wake);
    (void)pthread_mutex_destroy(&k->mutex);
    places_free(k->places);
    mem_free(k->files);
    mem_free_secret(k, sizeof *k);
}

/* --- for workers --- */

static bool kept_queue(struct kept *k, struct kept_queue *q, struct kept_job *j, uint64_t n)
{
    bool room;

    (void)pthread_mutex_lock(&k->mutex);
    room = k->waiting + n <= KEPT_WAITING;
    if (room) {
        k->waiting += n;
        queue_add(q, j);
        (void)pthread_cond_signal(&k->wake);
    }
    (void)pthread_mutex_unlock(&k->mutex);
    return room;
}

bool kept_write(struct kept *k, struct kept_job *j)
{
    bool room = kept_queue(k, &k->writes, j, j->text.n);

    if (!room) {
        atomic_fetch_add(&k->dropped, 1);
    }
    return room;
}

void kept_read(struct kept *k, struct kept_job *j)
{
    (void)kept_queue(k, &k->reads, j, 0);
}

bool kept_is_slow(const struct kept *k)
{
    int64_t until_ms = atomic_load_explicit(&k->slow_until_ms, memory_order_relaxed);

    return until_ms != 0 && clock_wall_ms(clock_system()) < until_ms;
}

void kept_slow(struct kept *k)
{
    atomic_store(&k->slow_until_ms, clock_wall_ms(clock_system()) + KEPT_SLOW_MS);
}

bool kept_has(const struct kept *k, const uint8_t key[CACHE_KEY_BYTES], int64_t now_ms)
{
    struct place place;

    return atomic_load(&k->ready) &&
           places_find(k->places, kept_id(k, key), atomic_load(&k->oldest), now_ms, &place) &&
           !kept_is_slow(k);
}

struct kept_counts kept_count(const struct kept *k)
{
    return (struct kept_counts){.bytes = atomic_load(&k->bytes),
                                .written = atomic_load(&k->written),
                                .dropped = atomic_load(&k->dropped)};
}
