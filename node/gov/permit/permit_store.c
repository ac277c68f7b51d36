/* PERMITS in the data folder, in this machine's byte order:
 *
 *   0     two anchors, 512 bytes each; of those that have their checksum the younger one holds
 *   1024  the name of the image in memory (permit_file.h)
 *   4096  slots of 1 KiB: a permit's key with its checksum, and at 512 its ring
 *
 * The rings' time goes on while no process runs, also when the machine starts again: an anchor says
 * what it was at which time of both clocks, and since then as much has passed as the clock says
 * that tells less. So what was used may cool too late where a clock was set, never too early.
 *
 * When it does not go well: without its file, or beyond SLOTS_MAX, a permit counts in memory, and
 * what this incarnation held of it is free a window after its end (raft/policy/permit_policy.c). */
#include "node/gov/permit/permit_store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "base/strmap.h"
#include "node/gov/permit/permit_estimate.h"
#include "node/gov/permit/permit_file.h"

#define STORE_MAGIC   0x0031544d52455051ull /* "QPERMT1" */
#define STORE_ANCHORS 4096
#define CHUNK_SLOTS   64
#define SLOTS_MAX     65536
/* Values of `each` get no slot beyond these, so that they leave room for other limits. */
#define SLOTS_OF_VALUES (SLOTS_MAX / 2)
#define TIDY_CHUNKS     16 /* That one call searches, and that it unmaps. */
#define SLOT_MAP_BYTES  96 /* About what an entry of `slots` takes, with its key. */

struct store_anchor {
    uint64_t magic, count;
    uint64_t time_us; /* Of the rings, */
    uint64_t mono_us; /* when the clocks were read. */
    int64_t wall_ms;
    uint32_t from, inc; /* Incarnations whose use is counted here. */
    uint32_t crc;
};
struct store_slot {
    uint32_t crc;
    uint32_t key_n; /* 0: nobody's. */
    char key[PERMIT_KEY_BYTES];
    _Atomic uint64_t debt; /* Older versions have padding here, which is zero. */
    alignas(512) _Atomic uint64_t ring[PERMIT_RING];
};
static_assert(sizeof(struct store_slot) == 1024, "slots lie on pages");
#define CHUNK_BYTES         (CHUNK_SLOTS * sizeof(struct store_slot))
#define CHUNK_COUNTED_BYTES ((int64_t)CHUNK_BYTES + CHUNK_SLOTS * SLOT_MAP_BYTES)

struct store_chunk {
    struct store_slot *slots;
    uint64_t used;      /* A bit for each slot that has a key, */
    uint64_t inherited; /* and for those of an earlier process that no permit is on. */
};
static_assert(CHUNK_SLOTS == 64, "a word has a bit for each slot");

struct permit_store {
    struct clock *clock;
    struct permit_file *file; /* NULL: in memory alone. */
    int fd;                   /* Of its image, or -1. */
    char *anchors;
    struct store_chunk *chunks;
    size_t n_chunks;
    size_t tidy_at;      /* The chunk that permit_store_tidy() searches next. */
    size_t n_unsaved;    /* Permits that have found no slot. */
    struct strmap slots; /* key -> the number of its slot, plus one */
    struct store_anchor last;
    uint64_t ahead_us;
};

/* --- the file --- */

/* So many bytes at @at, which are zeros if the file ends before. A page that is not allocated
 * cannot be written when the file system is full, so all are. */
static void *store_map(struct permit_store *s, size_t at, size_t n)
{
    void *p;

    if (s->fd >= 0 && posix_fallocate(s->fd, (off_t)at, (off_t)n) != 0) {
        return NULL;
    }
    p = mmap(NULL, n, PROT_READ | PROT_WRITE, s->fd >= 0 ? MAP_SHARED : MAP_PRIVATE | MAP_ANONYMOUS,
             s->fd, s->fd >= 0 ? (off_t)at : 0);
    return p == MAP_FAILED ? NULL : p;
}

static bool store_add_chunk(struct permit_store *s)
{
    void *p = s->n_chunks < SLOTS_MAX / CHUNK_SLOTS
                  ? store_map(s, STORE_ANCHORS + s->n_chunks * CHUNK_BYTES, CHUNK_BYTES)
                  : NULL;

    if (p == NULL) {
        return false;
    }
    s->chunks = mem_realloc(s->chunks, (s->n_chunks + 1) * sizeof *s->chunks);
    s->chunks[s->n_chunks++] = (struct store_chunk){.slots = p};
    metric_add(METRIC_memory_permits_bytes, CHUNK_COUNTED_BYTES);
    if (s->file != NULL) {
        permit_file_keep(s->file);
    }
    return true;
}

static void store_drop_chunk(struct permit_store *s)
{
    (void)munmap(s->chunks[--s->n_chunks].slots, CHUNK_BYTES);
    metric_add(METRIC_memory_permits_bytes, -CHUNK_COUNTED_BYTES);
}

static struct store_slot *store_slot(const struct permit_store *s, size_t i)
{
    return &s->chunks[i / CHUNK_SLOTS].slots[i % CHUNK_SLOTS];
}

static uint64_t store_bit(size_t i)
{
    return (uint64_t)1 << i % CHUNK_SLOTS;
}

/* --- time --- */

static uint32_t store_anchor_crc(const struct store_anchor *a)
{
    return crypto_crc32c(0, a, offsetof(struct store_anchor, crc));
}

static void store_anchor_put(struct permit_store *s)
{
    struct store_anchor a = s->last;

    a.magic = STORE_MAGIC;
    a.count++;
    a.mono_us = clock_mono_us(s->clock);
    a.wall_ms = clock_wall_ms(s->clock);
    a.time_us = a.mono_us + s->ahead_us;
    a.crc = store_anchor_crc(&a);
    memcpy(s->anchors + a.count % 2 * 512, &a, sizeof a);
    s->last = a;
    if (s->file != NULL) {
        permit_file_save_soon(s->file);
    }
}

static bool store_anchor_is_valid(const struct store_anchor *a)
{
    return a->magic == STORE_MAGIC && a->crc == store_anchor_crc(a);
}

static uint64_t store_version_of(int fd)
{
    uint64_t count = 0;

    for (off_t i = 0; i < 2; i++) {
        struct store_anchor a;
        if (pread(fd, &a, sizeof a, i * 512) == (ssize_t)sizeof a && store_anchor_is_valid(&a) &&
            a.count > count) {
            count = a.count;
        }
    }
    return count;
}

static void store_anchor_read(struct permit_store *s)
{
    uint64_t mono_us = clock_mono_us(s->clock);
    int64_t passed_us, wall_us;

    for (size_t i = 0; i < 2; i++) {
        struct store_anchor a;
        memcpy(&a, s->anchors + i * 512, sizeof a);
        if (store_anchor_is_valid(&a) && a.count >= s->last.count) {
            s->last = a;
        }
    }
    if (s->last.count == 0) {
        return;
    }
    passed_us = (int64_t)(mono_us - s->last.mono_us);
    wall_us = (clock_wall_ms(s->clock) - s->last.wall_ms) * 1000;
    passed_us = passed_us < 0 || wall_us < passed_us ? wall_us : passed_us;
    s->ahead_us = s->last.time_us + (uint64_t)(passed_us > 0 ? passed_us : 0) - mono_us;
}

/* --- slots --- */

static uint32_t store_slot_crc(const struct store_slot *t)
{
    return crypto_crc32c(t->key_n, t->key, t->key_n);
}

static void store_attach_to(struct permit_store *s, struct store_slot *t, struct permit *p)
{
    const struct permit_ring ring = {t->ring, s->ahead_us, clock_mono_us(s->clock)};

    permit_debt_restore(p, &t->debt);
    permit_attach(p, &ring);
}

static void store_slot_enter(struct permit_store *s, size_t i)
{
    const struct store_slot *t = store_slot(s, i);

    s->chunks[i / CHUNK_SLOTS].used |= store_bit(i);
    (void)strmap_put(&s->slots, slice_of(t->key, t->key_n), (void *)(uintptr_t)(i + 1));
}

static void store_slot_clear(struct permit_store *s, size_t i)
{
    struct store_slot *t = store_slot(s, i);

    (void)strmap_remove(&s->slots, slice_of(t->key, t->key_n));
    memset(t, 0, sizeof *t);
    s->chunks[i / CHUNK_SLOTS].used &= ~store_bit(i);
    s->chunks[i / CHUNK_SLOTS].inherited &= ~store_bit(i);
}

static bool store_slot_is_valid(const struct store_slot *t)
{
    enum kind owner;
    enum meter meter;
    struct slice name;

    return t->key_n > 0 && t->key_n <= sizeof t->key && t->crc == store_slot_crc(t) &&
           permit_key_parts(slice_of(t->key, t->key_n), &owner, &meter, &name) == 0 &&
           meter != METER_CONCURRENCY;
}

/* Whether anything still cools in a valid slot that no permit is on. */
static bool store_slot_is_hot(struct permit_store *s, struct store_slot *t)
{
    struct permit *p =
        permit_new_bare(slice_of(t->key, t->key_n), (enum meter)t->key[1], 0, SPEC_LOSS_STATIC);
    bool is_hot;

    store_attach_to(s, t, p);
    (void)permit_cool(p, clock_mono_us(s->clock));
    is_hot = atomic_load(&p->free) < 0;
    permit_unref(p);
    return is_hot;
}

static void store_read(struct permit_store *s)
{
    struct stat st;
    size_t n = 0;

    if (s->fd >= 0 && fstat(s->fd, &st) == 0 && st.st_size > STORE_ANCHORS) {
        n = ((size_t)st.st_size - STORE_ANCHORS) / CHUNK_BYTES;
    }
    while (s->n_chunks < n && store_add_chunk(s)) {
    }
    for (size_t i = 0; i < s->n_chunks * CHUNK_SLOTS; i++) {
        struct store_slot *t = store_slot(s, i);
        if (s->last.count > 0 && store_slot_is_valid(t) &&
            strmap_get(&s->slots, slice_of(t->key, t->key_n)) == NULL && store_slot_is_hot(s, t)) {
            store_slot_enter(s, i);
            s->chunks[i / CHUNK_SLOTS].inherited |= store_bit(i);
        } else if (t->key_n != 0) {
            memset(t, 0, sizeof *t);
        }
    }
}

static size_t store_slots_for(struct slice key)
{
    return permit_key_is_instance(key) ? SLOTS_OF_VALUES : SLOTS_MAX;
}

bool permit_store_may_miss(const struct permit_store *s, struct slice key)
{
    return s->n_chunks * CHUNK_SLOTS >= store_slots_for(key);
}

/* The first that is nobody's, so that the last chunks become empty; NULL: there is none. */
static struct store_slot *store_slot_new(struct permit_store *s, struct slice key)
{
    struct store_slot *t;
    size_t chunk = 0, i;

    while (chunk < s->n_chunks && s->chunks[chunk].used == UINT64_MAX) {
        chunk++;
    }
    if (chunk * CHUNK_SLOTS >= store_slots_for(key) ||
        (chunk == s->n_chunks && !store_add_chunk(s))) {
        return NULL;
    }
    i = chunk * CHUNK_SLOTS + (size_t)__builtin_ctzll(~s->chunks[chunk].used);
    t = store_slot(s, i);
    memcpy(t->key, key.p, key.n);
    t->key_n = (uint32_t)key.n;
    t->crc = store_slot_crc(t);
    store_slot_enter(s, i);
    return t;
}

void permit_store_attach(struct permit_store *s, struct permit *p)
{
    const size_t found = (uintptr_t)strmap_get(&s->slots, permit_key_of(p));
    struct store_slot *t =
        found > 0 ? store_slot(s, found - 1) : store_slot_new(s, permit_key_of(p));

    if (found > 0) {
        s->chunks[(found - 1) / CHUNK_SLOTS].inherited &= ~store_bit(found - 1);
    }
    if (t != NULL) {
        store_attach_to(s, t, p);
    } else {
        s->n_unsaved++;
        permit_attach(p, NULL);
    }
}

bool permit_store_has(const struct permit_store *s, struct slice key)
{
    return strmap_get(&s->slots, key) != NULL;
}

void permit_store_forget(struct permit_store *s, struct slice key)
{
    const size_t found = (uintptr_t)strmap_get(&s->slots, key);

    if (found > 0) {
        store_slot_clear(s, found - 1);
    } else if (s->n_unsaved > 0) {
        s->n_unsaved--;
    }
}

static void store_tidy_chunk(struct permit_store *s, size_t chunk)
{
    for (uint64_t left = s->chunks[chunk].inherited; left != 0; left &= left - 1) {
        const size_t i = chunk * CHUNK_SLOTS + (size_t)__builtin_ctzll(left);
        if (!store_slot_is_hot(s, store_slot(s, i))) {
            store_slot_clear(s, i);
        }
    }
}

/* One empty chunk stays, so that the file does not grow and shrink all the time. Its size tells
 * the next process that use may be missing, so it stays while that is so. */
static void store_shrink(struct permit_store *s)
{
    const size_t before = s->n_chunks;

    while (s->n_unsaved == 0 && s->n_chunks > 1 && before - s->n_chunks < TIDY_CHUNKS &&
           (s->chunks[s->n_chunks - 1].used | s->chunks[s->n_chunks - 2].used) == 0) {
        store_drop_chunk(s);
    }
    if (s->n_chunks == before) {
        return;
    }
    if (before * CHUNK_SLOTS >= SLOTS_OF_VALUES) {
        permit_store_distrust(s); /* Earlier incarnations may have had permits without a slot. */
    }
    if (s->fd >= 0 && ftruncate(s->fd, (off_t)(STORE_ANCHORS + s->n_chunks * CHUNK_BYTES)) == 0) {
        permit_store_save(s);
    }
}

void permit_store_tidy(struct permit_store *s)
{
    for (size_t i = 0; i < TIDY_CHUNKS && i < s->n_chunks; i++) {
        s->tidy_at = (s->tidy_at + 1) % s->n_chunks;
        store_tidy_chunk(s, s->tidy_at);
    }
    store_shrink(s);
    if (s->slots.n_live == 0) { /* A map does not shrink by itself. */
        strmap_deinit(&s->slots);
        strmap_init(&s->slots);
    }
}

/* --- incarnations --- */

void permit_store_begin(struct permit_store *s, uint32_t inc)
{
    /* After an incarnation that was not counted here, the earlier ones are unknown too. */
    if (inc != s->last.inc && inc != s->last.inc + 1) {
        s->last.from = inc;
    }
    s->last.inc = inc;
    store_anchor_put(s);
}

uint32_t permit_store_since(const struct permit_store *s)
{
    return s->last.from;
}

void permit_store_distrust(struct permit_store *s)
{
    s->last.from = s->last.inc;
    store_anchor_put(s);
}

void permit_store_save(struct permit_store *s)
{
    store_anchor_put(s);
}

struct permit_store *permit_store_new(const char *dir, struct clock *clock)
{
    struct permit_store *s = mem_zalloc(sizeof *s);
    char path[4096];

    s->clock = clock;
    s->fd = -1;
    strmap_init(&s->slots);
    if (dir != NULL) {
        (void)snprintf(path, sizeof path, "%s/PERMITS", dir);
        s->file = permit_file_open(path, store_version_of);
        s->fd = s->file != NULL ? permit_file_image(s->file) : -1;
        s->anchors = s->fd >= 0 ? store_map(s, 0, STORE_ANCHORS) : NULL;
        if (s->anchors == NULL) {
            LOG_WARN("rate limit usage cannot be saved and will be lost at the next start",
                     LOG_STR("file", path), LOG_STR("why", strerror(errno)));
            if (s->file != NULL) {
                permit_file_close(s->file);
                s->file = NULL;
                s->fd = -1;
            }
        }
    }
    if (s->anchors == NULL) {
        s->anchors = store_map(s, 0, STORE_ANCHORS);
        ASSERT(s->anchors != NULL);
    }
    store_anchor_read(s);
    store_read(s);
    return s;
}

void permit_store_free(struct permit_store *s)
{
    if (s == NULL) {
        return;
    }
    store_anchor_put(s);
    if (s->file != NULL) {
        permit_file_close(s->file);
    }
    while (s->n_chunks > 0) {
        store_drop_chunk(s);
    }
    (void)munmap(s->anchors, STORE_ANCHORS);
    mem_free(s->chunks);
    strmap_deinit(&s->slots);
    mem_free(s);
}
