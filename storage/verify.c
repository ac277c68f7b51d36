#include "storage/verify.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "storage/edit.h"

#define VERIFY_BLOCK    32768
#define VERIFY_HEAD     7
#define VERIFY_LOGS     4096
#define WAL_HEAD_BYTES  12
#define VERIFY_EDIT_MAX (64u << 20)

enum { VERIFY_WHOLE = 1, VERIFY_FIRST, VERIFY_MIDDLE, VERIFY_LAST };

struct verify_log { /* One file, mapped. */
    char path[4096];
    const uint8_t *p;
    size_t n;
    size_t at;   /* Of the next record. */
    size_t good; /* End of the last whole record. */
};

static uint64_t verify_le(const uint8_t *p, unsigned n)
{
    uint64_t v = 0;

    for (unsigned i = 0; i < n; i++) {
        v |= (uint64_t)p[i] << (8 * i);
    }
    return v;
}

static int verify_map(struct verify_log *l, struct errmsg *err)
{
    struct stat st;
    int fd = open(l->path, O_RDONLY | O_CLOEXEC);

    if (fd < 0 || fstat(fd, &st) != 0) {
        errmsg_set(err, "file %s cannot be read", l->path);
        return Q_ECORRUPT;
    }
    l->n = (size_t)st.st_size;
    l->p = l->n > 0 ? mmap(NULL, l->n, PROT_READ, MAP_PRIVATE, fd, 0) : NULL;
    (void)close(fd);
    if (l->p == MAP_FAILED) {
        l->n = 0;
        errmsg_set(err, "file %s cannot be read", l->path);
        return Q_EIO;
    }
    return 0;
}

static void verify_unmap(struct verify_log *l)
{
    if (l->n > 0) {
        (void)munmap((void *)(uintptr_t)l->p, l->n);
    }
}

/* The fragment at @at: its length with head, or 0 when there is none that is whole. */
static size_t verify_fragment(const struct verify_log *l, size_t at)
{
    uint32_t crc, masked;
    size_t len;

    if (l->n - at < VERIFY_HEAD) {
        return 0;
    }
    len = verify_le(l->p + at + 4, 2);
    if (len > l->n - at - VERIFY_HEAD || at % VERIFY_BLOCK + VERIFY_HEAD + len > VERIFY_BLOCK ||
        l->p[at + 6] < VERIFY_WHOLE || l->p[at + 6] > VERIFY_LAST) {
        return 0;
    }
    crc = crypto_crc32c(0, l->p + at + 6, len + 1);
    masked = (crc >> 15 | crc << 17) + 0xa282ead8u;
    return masked == (uint32_t)verify_le(l->p + at, 4) ? len + VERIFY_HEAD : 0;
}

/* Moves over the next record; as much of it as @out takes goes there. Its first fragment may be
 * empty: a block's last 7 bytes hold a head and nothing else. False: the end, or damage. */
static bool verify_next(struct verify_log *l, struct buf *out)
{
    bool inside = false;

    for (;;) {
        size_t left = VERIFY_BLOCK - l->at % VERIFY_BLOCK, n, room;
        uint8_t type;
        if (left < VERIFY_HEAD) {
            l->at += left;
        }
        n = l->at < l->n ? verify_fragment(l, l->at) : 0;
        if (n == 0) {
            return false;
        }
        type = l->p[l->at + 6];
        if (inside != (type == VERIFY_MIDDLE || type == VERIFY_LAST)) {
            return false;
        }
        if (!inside) {
            inside = true;
            buf_clear(out);
        }
        room = out->cap - out->n;
        buf_add(out, l->p + l->at + VERIFY_HEAD, n - VERIFY_HEAD < room ? n - VERIFY_HEAD : room);
        l->at += n;
        if (type == VERIFY_WHOLE || type == VERIFY_LAST) {
            l->good = l->at;
            return true;
        }
    }
}

/* Does a record begin in a later block? Then what stopped us is no torn end. Later parts of the
 * torn record itself may be there, where it was written over zeros: a disk writes in any order. */
static bool verify_goes_on(const struct verify_log *l, bool over_zeros)
{
    for (size_t at = (l->good / VERIFY_BLOCK + 1) * VERIFY_BLOCK; at < l->n; at += VERIFY_BLOCK) {
        size_t n = verify_fragment(l, at);
        if (n > 0 && over_zeros && l->p[at + 6] == VERIFY_LAST) {
            n = at + n < l->n ? verify_fragment(l, at + n) : 0;
        } else if (n > 0 && over_zeros && l->p[at + 6] == VERIFY_MIDDLE) {
            n = 0;
        }
        if (n > 0) {
            return true;
        }
    }
    return false;
}

/* --- the MANIFEST --- */

static bool verify_current(const char *dir, char name[64], uint64_t *ret_number)
{
    char path[4096], *end;
    FILE *f;
    bool ok;

    (void)snprintf(path, sizeof path, "%s/CURRENT", dir);
    f = fopen(path, "re");
    if (f == NULL) {
        return false;
    }
    ok = fgets(name, 64, f) != NULL && strncmp(name, "MANIFEST-", 9) == 0;
    (void)fclose(f);
    if (!ok) {
        return false;
    }
    name[strcspn(name, "\n")] = 0;
    *ret_number = strtoull(name + 9, &end, 10);
    return *end == 0;
}

bool verify_manifest_now(const char *dir, uint64_t *ret_number, uint64_t *ret_bytes)
{
    char name[64], path[4096];
    struct stat st;

    if (!verify_current(dir, name, ret_number)) {
        return false;
    }
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    if (stat(path, &st) != 0) {
        return false;
    }
    *ret_bytes = (uint64_t)st.st_size;
    return true;
}

static int verify_manifest(const char *dir, const struct mark *m, struct edits *ret,
                           struct errmsg *err)
{
    struct verify_log l = {.n = 0};
    uint64_t number, need = 0;
    struct buf whole;
    char name[64];
    int rv;

    if (!verify_current(dir, name, &number)) {
        errmsg_set(err, "file %s/CURRENT does not name a MANIFEST", dir);
        return Q_ECORRUPT;
    }
    if (m != NULL && number < m->manifest) {
        errmsg_set(err,
                   "file %s/CURRENT is an old copy: it names %s, but MANIFEST-%06llu was in use",
                   dir, name, (unsigned long long)m->manifest);
        return Q_ECORRUPT;
    }
    (void)snprintf(l.path, sizeof l.path, "%s/%s", dir, name);
    rv = verify_map(&l, err);
    if (rv != 0) {
        return rv;
    }
    buf_init(&whole, VERIFY_EDIT_MAX);
    while (verify_next(&l, &whole)) {
        edit_read(ret, buf_slice(&whole));
    }
    buf_deinit(&whole);
    if (m != NULL && number == m->manifest) {
        need = m->manifest_bytes;
    }
    if (l.good < need || (l.good < l.n && verify_goes_on(&l, false))) {
        errmsg_set(err, "file %s is damaged at offset %zu (it held %llu bytes)", l.path, l.good,
                   (unsigned long long)(need > l.n ? need : l.n));
        rv = Q_ECORRUPT;
    }
    verify_unmap(&l);
    return rv;
}

/* --- the write-ahead logs --- */

struct verify_wal { /* Over all files that are needed. */
    uint64_t next;  /* Number of the next operation; 0: not known. */
    char end[4200]; /* Of the records of the file before. */
};

static int verify_records(struct verify_wal *w, struct verify_log *l, struct errmsg *err)
{
    struct buf head;
    size_t from = 0;
    int rv = 0;

    buf_init(&head, WAL_HEAD_BYTES);
    while (rv == 0 && verify_next(l, &head)) {
        const uint8_t *p = (const uint8_t *)head.p;
        uint64_t seq = head.n == WAL_HEAD_BYTES ? verify_le(p, 8) : 0;
        if (seq == 0 || (w->next != 0 && seq != w->next)) {
            if (from > 0) {
                (void)snprintf(w->end, sizeof w->end, "file %s, offset %zu", l->path, from);
            }
            errmsg_set(err, "%s: operations from %llu are missing", w->end,
                       (unsigned long long)w->next);
            rv = Q_ECORRUPT;
            break;
        }
        w->next = seq + verify_le(p + 8, 4);
        from = l->at;
    }
    buf_deinit(&head);
    return rv;
}

static int verify_one_log(struct verify_wal *w, struct verify_log *l, bool is_newest,
                          struct errmsg *err)
{
    int rv = verify_records(w, l, err);

    if (rv == 0 && l->good < l->n && verify_goes_on(l, true)) {
        errmsg_set(err, "file %s, offset %zu: a record is damaged, and others follow it", l->path,
                   l->good);
        rv = Q_ECORRUPT;
    }
    if (rv == 0 && w->next == 0 && !is_newest) { /* What comes first of what is needed is empty. */
        errmsg_set(err, "file %s, offset %zu: its records are missing", l->path, l->good);
        rv = Q_ECORRUPT;
    }
    (void)snprintf(w->end, sizeof w->end, "file %s, offset %zu", l->path, l->good);
    return rv;
}

static int verify_order(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return x < y ? -1 : x > y;
}

static size_t verify_list(const char *dir, uint64_t *numbers)
{
    DIR *d = opendir(dir);
    struct dirent *e;
    size_t n = 0;

    while (d != NULL && (e = readdir(d)) != NULL) {
        char *end;
        uint64_t number = strtoull(e->d_name, &end, 10);
        if (end != e->d_name && strcmp(end, ".log") == 0 && n < VERIFY_LOGS) {
            numbers[n++] = number;
        }
    }
    if (d != NULL) {
        (void)closedir(d);
    }
    qsort(numbers, n, sizeof *numbers, verify_order);
    return n;
}

uint64_t verify_newest_log(const char *dir)
{
    uint64_t *numbers = mem_alloc(VERIFY_LOGS * sizeof *numbers);
    size_t n = verify_list(dir, numbers);
    uint64_t newest = n > 0 ? numbers[n - 1] : 0;

    mem_free(numbers);
    return newest;
}

uint64_t verify_first_log(const char *dir, uint64_t from)
{
    uint64_t *numbers = mem_alloc(VERIFY_LOGS * sizeof *numbers);
    uint64_t first = 0;

    for (size_t i = verify_list(dir, numbers); i > 0 && numbers[i - 1] >= from; i--) {
        first = numbers[i - 1];
    }
    mem_free(numbers);
    return first;
}

static void verify_log_path(struct verify_log *l, const char *dir, uint64_t number)
{
    (void)snprintf(l->path, sizeof l->path, "%s/%06llu.log", dir, (unsigned long long)number);
}

static int verify_cut(const char *dir, uint64_t number, size_t at, struct errmsg *err)
{
    struct verify_log l = {.n = 0};
    struct stat st;

    verify_log_path(&l, dir, number);
    if (stat(l.path, &st) != 0 || ((size_t)st.st_size > at && truncate(l.path, (off_t)at) != 0)) {
        errmsg_set(err, "file %s cannot be cut at offset %zu: %s", l.path, at, strerror(errno));
        return Q_EIO;
    }
    return 0;
}

static int verify_wals(const char *dir, const struct mark *m, uint64_t needed, struct errmsg *err)
{
    uint64_t *numbers = mem_alloc(VERIFY_LOGS * sizeof *numbers);
    size_t *good = mem_alloc(VERIFY_LOGS * sizeof *good);
    size_t n = verify_list(dir, numbers);
    struct verify_wal w = {.next = 0};
    int rv = 0;

    for (size_t i = 0; i < n && rv == 0; i++) {
        struct verify_log l = {.n = 0};
        good[i] = SIZE_MAX;
        if (numbers[i] < needed) {
            continue; /* All of it is in tables; it only has not been deleted yet. */
        }
        verify_log_path(&l, dir, numbers[i]);
        rv = verify_map(&l, err);
        rv = rv != 0 ? rv : verify_one_log(&w, &l, i + 1 == n, err);
        good[i] = l.good;
        verify_unmap(&l);
    }
    if (rv == 0 && m != NULL && w.next != 0 && w.next <= m->seq) {
        errmsg_set(err, "%s: operations from %llu to %llu were acknowledged and are missing", w.end,
                   (unsigned long long)w.next, (unsigned long long)m->seq);
        rv = Q_ECORRUPT;
    }
    for (size_t i = 0; i < n && rv == 0 && m != NULL; i++) {
        rv = verify_cut(dir, numbers[i], good[i], err);
    }
    mem_free(good);
    mem_free(numbers);
    return rv;
}

/* The loss of any other log leaves a gap in the operations. RocksDB itself tracks only the logs
 * that it has closed, which excludes the last one of each earlier process. */
static int verify_oldest_log(const char *dir, const struct mark *m, const struct edits *e,
                             struct errmsg *err)
{
    if (m == NULL || e->unknown || m->oldest_log < e->keep_log ||
        m->oldest_log < edits_oldest_log(e) || m->oldest_log == 0 ||
        verify_first_log(dir, m->oldest_log) == m->oldest_log) {
        return 0;
    }
    errmsg_set(err, "file %s/%06llu.log is missing", dir, (unsigned long long)m->oldest_log);
    return Q_ECORRUPT;
}

int verify_files(const char *dir, const struct mark *m, struct errmsg *err)
{
    struct edits edits = {.n = 0};
    int rv = verify_manifest(dir, m, &edits, err);

    rv = rv != 0 ? rv : verify_oldest_log(dir, m, &edits, err);
    return rv != 0 ? rv : verify_wals(dir, m, edits_oldest_log(&edits), err);
}
