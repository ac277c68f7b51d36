#include "node/secrets/file_watch.h"

#include <string.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/threads/fileread.h"
#include "base/threads/thread.h"

#define FILE_WATCH_POLL_MS 1000

struct file_stamp { /* All zero for a missing file. */
    char bytes[64];
};

struct watched_file {
    char *path;
    struct file_stamp stamp;
};

struct file_watch {
    pthread_mutex_t mutex; /* Never held while a file is looked at. */
    pthread_cond_t wake;
    struct watched_file *files;
    size_t n;
    uint64_t clears;
    bool is_settling, has_changed, is_freed;
};

static struct file_stamp file_stamp_of(const char *path)
{
    struct file_stamp stamp = {{0}};
    struct buf b;

    buf_init(&b, sizeof stamp.bytes);
    if (fileread_get(FILEREAD_STAMP, path, &b) == 0) {
        memcpy(stamp.bytes, b.p, b.n);
    }
    buf_deinit(&b);
    return stamp;
}

/* The mutex is held before and after. */
static void file_watch_poll(struct file_watch *w)
{
    const uint64_t clears = w->clears;
    bool differs = false;

    for (size_t i = 0; i < w->n; i++) {
        char *path = mem_strdup(w->files[i].path);
        struct file_stamp now;
        (void)pthread_mutex_unlock(&w->mutex);
        now = file_stamp_of(path);
        mem_free(path);
        (void)pthread_mutex_lock(&w->mutex);
        if (w->clears != clears) {
            return;
        }
        differs = differs || memcmp(&now, &w->files[i].stamp, sizeof now) != 0;
        w->files[i].stamp = now;
    }
    w->has_changed = !differs && (w->has_changed || w->is_settling);
    w->is_settling = differs;
}

static void file_watch_run(void *arg)
{
    struct file_watch *w = arg;

    (void)pthread_mutex_lock(&w->mutex);
    while (!w->is_freed) {
        if (w->n == 0) {
            (void)pthread_cond_wait(&w->wake, &w->mutex);
        } else if (!thread_cond_wait_ms(&w->wake, &w->mutex, FILE_WATCH_POLL_MS)) {
            file_watch_poll(w);
        }
    }
    (void)pthread_mutex_unlock(&w->mutex);
    (void)pthread_cond_destroy(&w->wake);
    (void)pthread_mutex_destroy(&w->mutex);
    mem_free(w);
}

struct file_watch *file_watch_new(void)
{
    struct file_watch *w = mem_zalloc(sizeof *w);

    (void)pthread_mutex_init(&w->mutex, NULL);
    (void)pthread_cond_init(&w->wake, NULL);
    ASSERT(thread_run_detached("files", file_watch_run, w) == 0);
    return w;
}

void file_watch_clear(struct file_watch *w)
{
    (void)pthread_mutex_lock(&w->mutex);
    while (w->n > 0) {
        mem_free(w->files[--w->n].path);
    }
    mem_free(w->files);
    w->files = NULL;
    w->clears++;
    w->is_settling = w->has_changed = false;
    (void)pthread_mutex_unlock(&w->mutex);
}

void file_watch_free(struct file_watch *w)
{
    file_watch_clear(w);
    (void)pthread_mutex_lock(&w->mutex);
    w->is_freed = true;
    (void)pthread_cond_signal(&w->wake);
    (void)pthread_mutex_unlock(&w->mutex);
}

/* Only the caller's thread changes the paths, so it reads them without the mutex. */
void file_watch_add(struct file_watch *w, const char *path)
{
    struct watched_file f;

    if (path == NULL) {
        return;
    }
    for (size_t i = 0; i < w->n; i++) {
        if (strcmp(w->files[i].path, path) == 0) {
            return;
        }
    }
    f = (struct watched_file){mem_strdup(path), file_stamp_of(path)};
    (void)pthread_mutex_lock(&w->mutex);
    w->files = mem_realloc(w->files, (w->n + 1) * sizeof *w->files);
    w->files[w->n++] = f;
    if (w->n == 1) {
        (void)pthread_cond_signal(&w->wake);
    }
    (void)pthread_mutex_unlock(&w->mutex);
}

bool file_watch_take_change(struct file_watch *w)
{
    bool has_changed;

    (void)pthread_mutex_lock(&w->mutex);
    has_changed = w->has_changed;
    w->has_changed = false;
    (void)pthread_mutex_unlock(&w->mutex);
    return has_changed;
}

bool file_watch_is_settling(struct file_watch *w)
{
    bool is_settling;

    (void)pthread_mutex_lock(&w->mutex);
    is_settling = w->is_settling;
    (void)pthread_mutex_unlock(&w->mutex);
    return is_settling;
}
