#include "base/threads/fileread.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/prompt.h"
#include "base/strmap.h"
#include "base/threads/heartbeat.h"
#include "base/threads/thread.h"

/* The wait is counted in steps, so that a pause of the whole process does not use it up. */
#define FILEREAD_STEP_MS   10
#define FILEREAD_STEPS     10
#define FILEREAD_STATIC_MS 60000
#define FILEREAD_RETRY_MS  1000 /* A file that has replaced a hung one can be read. */
#define FILEREAD_FILE_JOBS 4
#define FILEREAD_JOBS      64

struct known_file {
    char *key; /* A letter for the kind, then the path. */
    enum fileread_kind kind;
    struct buf copy;
    int error; /* The errno of the newest read; 0 if @copy is valid. */
    uint64_t read_ms, started_ms;
    uint64_t started, begun, finished, abandoned; /* Reads are numbered from 1. */
    unsigned jobs, waiters;
    bool is_slow;
};

struct read_job {
    struct list link;
    struct known_file *file;
    uint64_t number;
    struct heartbeat *heartbeat;
};

static struct {
    pthread_mutex_t mutex; /* Never held during a read. */
    pthread_cond_t finished;
    bool is_started;
    struct strmap files;
    struct list jobs;
    unsigned n_jobs;
    _Atomic uint64_t late_changes;
} reads = {.mutex = PTHREAD_MUTEX_INITIALIZER, .finished = PTHREAD_COND_INITIALIZER};
static _Thread_local bool fileread_is_loop;

/* --- the blocking calls; they return an errno --- */

static int fileread_contents(const char *path, struct buf *out)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    char part[16384];
    ssize_t n = 1;
    int error;

    if (fd < 0) {
        return errno;
    }
    while (!out->full && n != 0 && (n > 0 || errno == EINTR)) {
        n = read(fd, part, sizeof part);
        buf_add(out, part, n > 0 ? (size_t)n : 0);
    }
    error = n < 0 ? errno : 0;
    mem_wipe(part, sizeof part);
    (void)close(fd);
    return error;
}

static int fileread_names(const char *path, struct buf *out)
{
    DIR *d = opendir(path);

    if (d == NULL) {
        return errno;
    }
    for (const struct dirent *e; (e = readdir(d)) != NULL;) {
        buf_add(out, e->d_name, strlen(e->d_name) + 1);
    }
    (void)closedir(d);
    return 0;
}

static int fileread_stamp(const char *path, struct buf *out)
{
    struct stat s;

    if (stat(path, &s) != 0) {
        return errno;
    }
    const int64_t stamp[] = {(int64_t)s.st_dev, (int64_t)s.st_ino, s.st_size, s.st_ctim.tv_sec,
                             s.st_ctim.tv_nsec};
    buf_add(out, stamp, sizeof stamp);
    return 0;
}

/* Initializes @ret. */
static int fileread_now(enum fileread_kind kind, const char *path, struct heartbeat *h,
                        struct buf *ret)
{
    int error;

    buf_init(ret, FILEREAD_BYTES_MAX);
    heartbeat_set_file(h, path);
    heartbeat_begin(h);
    if (kind == FILEREAD_NAMES) {
        error = fileread_names(path, ret);
    } else if (kind == FILEREAD_STAMP) {
        error = fileread_stamp(path, ret);
    } else {
        error = fileread_contents(path, ret);
    }
    heartbeat_end(h);
    return error;
}

/* --- copies; the mutex is held --- */

static void fileread_wipe(struct buf *b)
{
    mem_wipe(b->p, b->n);
    buf_deinit(b);
}

static struct known_file *fileread_find(enum fileread_kind kind, const char *path)
{
    const size_t n = strlen(path);
    char *key = mem_alloc(n + 2);
    struct known_file *f;

    key[0] = (char)('a' + kind);
    memcpy(key + 1, path, n + 1);
    f = strmap_get(&reads.files, slice_str(key));
    if (f != NULL) {
        mem_free(key);
        return f;
    }
    f = mem_alloc(sizeof *f);
    *f = (struct known_file){.key = key, .kind = kind, .error = ETIMEDOUT};
    buf_init(&f->copy, FILEREAD_BYTES_MAX);
    (void)strmap_put(&reads.files, slice_str(key), f);
    return f;
}

/* Clients can name any time zone, so only files that exist are remembered. */
static void fileread_release(struct known_file *f)
{
    if (f->error != 0 && f->jobs == 0 && f->waiters == 0) {
        (void)strmap_remove(&reads.files, slice_str(f->key));
        fileread_wipe(&f->copy);
        mem_free(f->key);
        mem_free(f);
    }
}

/* Takes @bytes. */
static void fileread_store(struct known_file *f, int error, const struct buf *bytes)
{
    fileread_wipe(&f->copy);
    f->copy = *bytes;
    f->error = error;
    f->read_ms = clock_mono_ms(clock_system());
}

static void fileread_append(struct buf *out, const struct buf *bytes)
{
    const size_t room = out->cap - out->n;

    buf_add(out, bytes->p, bytes->n < room ? bytes->n : room);
}

/* --- helper threads --- */

static bool fileread_differs(const struct known_file *f, int error, const struct buf *bytes)
{
    if (error != 0 || f->error != 0) {
        return (error == 0) != (f->error == 0);
    }
    return !slice_eq(buf_slice(bytes), buf_slice(&f->copy));
}

/* A read of a file that has since been replaced may never return, but nobody needs it any more. */
static void fileread_end_older_stalls(const struct read_job *newer)
{
    LIST_EACH (it, &reads.jobs) {
        struct read_job *job = LIST_ENTRY(it, struct read_job, link);
        if (job->file == newer->file && job->number < newer->number) {
            heartbeat_end(job->heartbeat);
        }
    }
}

static void fileread_run(void *arg)
{
    struct read_job *job = arg;
    struct known_file *f = job->file;
    struct buf bytes;
    uint64_t began_ms;
    int error;

    prompt_thread();
    (void)pthread_mutex_lock(&reads.mutex);
    f->begun = job->number > f->begun ? job->number : f->begun;
    (void)pthread_mutex_unlock(&reads.mutex);
    began_ms = clock_mono_ms(clock_system());
    error = fileread_now(f->kind, f->key + 1, job->heartbeat, &bytes);
    (void)pthread_mutex_lock(&reads.mutex);
    if (job->number > f->finished) {
        reads.late_changes += f->abandoned > f->finished && fileread_differs(f, error, &bytes);
        f->finished = job->number;
        fileread_store(f, error, &bytes);
        f->is_slow = f->read_ms - began_ms >= FILEREAD_STEPS * FILEREAD_STEP_MS;
    } else {
        fileread_wipe(&bytes);
    }
    fileread_end_older_stalls(job);
    list_remove(&job->link);
    heartbeat_free(job->heartbeat);
    reads.n_jobs--;
    f->jobs--;
    fileread_release(f);
    (void)pthread_cond_broadcast(&reads.finished);
    (void)pthread_mutex_unlock(&reads.mutex);
    mem_free(job);
}

static void fileread_begin(struct known_file *f, uint64_t now_ms)
{
    struct read_job *job;

    if ((f->started > f->finished && now_ms < f->started_ms + FILEREAD_RETRY_MS) ||
        f->jobs == FILEREAD_FILE_JOBS || reads.n_jobs == FILEREAD_JOBS) {
        return;
    }
    job = mem_alloc(sizeof *job);
    *job = (struct read_job){.file = f,
                             .number = f->started + 1,
                             .heartbeat = heartbeat_new(HEARTBEAT_FILES, clock_system())};
    if (thread_run_detached("files", fileread_run, job) != 0) {
        heartbeat_free(job->heartbeat);
        mem_free(job);
        return;
    }
    list_push_back(&reads.jobs, &job->link);
    reads.n_jobs++;
    f->jobs++;
    f->started++;
    f->started_ms = now_ms;
}

static struct slice fileread_directory(const struct known_file *f)
{
    const char *path = f->key + 1, *slash = strrchr(path, '/');

    return slice_of(path, slash != NULL ? (size_t)(slash - path) : 0);
}

static bool fileread_is_worth_waiting(const struct known_file *f)
{
    LIST_EACH (it, &reads.jobs) {
        const struct known_file *other = LIST_ENTRY(it, struct read_job, link)->file;
        if (other->abandoned > other->finished &&
            slice_eq(fileread_directory(other), fileread_directory(f))) {
            return false;
        }
    }
    return !f->is_slow;
}

/* Waiting for the helper to get a CPU is not waiting for a disk, so it does not count. */
static void fileread_wait(struct known_file *f)
{
    const uint64_t wanted = f->started;
    unsigned steps = fileread_is_worth_waiting(f) ? 0 : FILEREAD_STEPS;

    f->waiters++;
    while (f->finished < wanted && steps < FILEREAD_STEPS) {
        const bool has_begun = f->begun >= wanted;
        steps += !thread_cond_wait_ms(&reads.finished, &reads.mutex, FILEREAD_STEP_MS) && has_begun;
    }
    f->waiters--;
    f->abandoned = f->finished < wanted ? wanted : f->abandoned;
}

static bool fileread_has_fresh_copy(const struct known_file *f, uint64_t now_ms)
{
    const bool is_static = f->kind == FILEREAD_STATIC || f->kind == FILEREAD_NAMES;

    /* A secret has a copy only from a late read, until it is fetched. */
    return f->error == 0 &&
           (f->kind == FILEREAD_SECRET || (is_static && now_ms < f->read_ms + FILEREAD_STATIC_MS));
}

static int fileread_by_helper(enum fileread_kind kind, const char *path, struct buf *out)
{
    const uint64_t now_ms = clock_mono_ms(clock_system());
    struct known_file *f;
    int error;

    (void)pthread_mutex_lock(&reads.mutex);
    f = fileread_find(kind, path);
    if (!fileread_has_fresh_copy(f, now_ms)) {
        fileread_begin(f, now_ms);
        fileread_wait(f);
    }
    error = f->error;
    if (error == 0) {
        fileread_append(out, &f->copy);
    }
    if (error == 0 && kind == FILEREAD_SECRET) {
        fileread_wipe(&f->copy);
        f->error = ETIMEDOUT;
    }
    fileread_release(f);
    (void)pthread_mutex_unlock(&reads.mutex);
    return error;
}

static int fileread_directly(enum fileread_kind kind, const char *path, struct buf *out)
{
    struct heartbeat *h = heartbeat_new(HEARTBEAT_FILES, clock_system());
    struct known_file *f;
    struct buf bytes;
    const int error = fileread_now(kind, path, h, &bytes);

    heartbeat_free(h);
    if (error == 0) {
        fileread_append(out, &bytes);
    }
    if (!reads.is_started || kind == FILEREAD_SECRET) {
        fileread_wipe(&bytes);
        return error;
    }
    (void)pthread_mutex_lock(&reads.mutex);
    f = fileread_find(kind, path);
    fileread_store(f, error, &bytes);
    fileread_release(f);
    (void)pthread_mutex_unlock(&reads.mutex);
    return error;
}

int fileread_get(enum fileread_kind kind, const char *path, struct buf *out)
{
    const int error =
        fileread_is_loop ? fileread_by_helper(kind, path, out) : fileread_directly(kind, path, out);

    errno = error;
    return error != 0 ? err_from_errno(error) : 0;
}

void fileread_start(void)
{
    strmap_init(&reads.files);
    list_init(&reads.jobs);
    reads.is_started = true;
}

void fileread_never_block(void)
{
    ASSERT(reads.is_started);
    fileread_is_loop = true;
}

uint64_t fileread_late_changes(void)
{
    return reads.late_changes;
}
