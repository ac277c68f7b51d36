#include "base/threads/log_queue.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/prompt.h"
#include "base/threads/heartbeat.h"
#include "base/threads/thread.h"

#define QUEUE_BYTES    (1u << 20)
#define QUEUE_FLUSH_MS 2000

static char queue_ring[QUEUE_BYTES]; /* Whole lines. */
static struct {
    pthread_mutex_t mutex; /* Never held during a write. */
    pthread_cond_t has_lines, is_empty;
    size_t first, n;
    uint64_t dropped; /* Not reported yet. */
    bool is_writing;
    /* The log thread's. */
    struct heartbeat *heartbeat;
    bool is_torn; /* A write has failed in the middle of a line. */
} queue = {.mutex = PTHREAD_MUTEX_INITIALIZER,
           .has_lines = PTHREAD_COND_INITIALIZER,
           .is_empty = PTHREAD_COND_INITIALIZER};

static size_t queue_first_line_bytes(void)
{
    size_t n = 1;

    while (n < queue.n && queue_ring[(queue.first + n - 1) % QUEUE_BYTES] != '\n') {
        n++;
    }
    return n;
}

/* An empty ring starts again at its beginning, so that most of its pages are never touched. */
static void queue_remove(size_t n)
{
    queue.n -= n;
    queue.first = queue.n > 0 ? (queue.first + n) % QUEUE_BYTES : 0;
}

static void queue_add(struct slice line)
{
    int64_t dropped = 0;
    size_t at, part;

    (void)pthread_mutex_lock(&queue.mutex);
    for (; queue.n + line.n > QUEUE_BYTES; dropped++) {
        queue_remove(queue_first_line_bytes());
    }
    at = (queue.first + queue.n) % QUEUE_BYTES;
    part = line.n < QUEUE_BYTES - at ? line.n : QUEUE_BYTES - at;
    memcpy(queue_ring + at, line.p, part);
    memcpy(queue_ring, line.p + part, line.n - part);
    queue.n += line.n;
    queue.dropped += (uint64_t)dropped;
    (void)pthread_mutex_unlock(&queue.mutex);
    (void)pthread_cond_signal(&queue.has_lines);
    if (dropped > 0) {
        metric_add(METRIC_log_dropped_total, dropped);
    }
}

/* Takes as many lines as a pipe accepts in one piece, because other processes may share it. */
static struct slice queue_take(char out[LOG_LINE_BYTES_MAX])
{
    size_t n = 0, more;

    while (queue.n > 0 && n + (more = queue_first_line_bytes()) <= LOG_LINE_BYTES_MAX) {
        for (size_t i = 0; i < more; i++) {
            out[n++] = queue_ring[(queue.first + i) % QUEUE_BYTES];
        }
        queue_remove(more);
    }
    return slice_of(out, n);
}

/* Returns the number of lines that could not be written. */
static uint64_t queue_write(struct slice text)
{
    uint64_t lost = 0;
    size_t at = 0;

    heartbeat_begin(queue.heartbeat);
    while (at < text.n) {
        const ssize_t n = write(STDERR_FILENO, text.p + at, text.n - at);
        if (n > 0) {
            at += (size_t)n;
            queue.is_torn = text.p[at - 1] != '\n';
        } else if (n < 0 && errno == EAGAIN) { /* Another process has set O_NONBLOCK. */
            (void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
        } else if (n == 0 || errno != EINTR) {
            break;
        }
    }
    heartbeat_end(queue.heartbeat);
    for (; at < text.n; at++) {
        lost += text.p[at] == '\n';
    }
    return lost;
}

static bool queue_report(uint64_t dropped)
{
    struct buf line;
    bool ok;

    log_format(&line, LOG_LEVEL_WARN, "log lines were dropped: standard error did not accept them",
               (const struct log_field[]){LOG_U64("lines", dropped), {0}});
    ok = (!queue.is_torn || queue_write(SLICE("\n")) == 0) && queue_write(buf_slice(&line)) == 0;
    buf_deinit(&line);
    return ok;
}

static void queue_run(void *arg)
{
    char space[LOG_LINE_BYTES_MAX];

    (void)arg;
    prompt_thread();
    (void)pthread_mutex_lock(&queue.mutex);
    for (;;) {
        uint64_t dropped, lost;
        struct slice text;
        while (queue.n == 0) {
            queue.is_writing = false;
            (void)pthread_cond_broadcast(&queue.is_empty);
            (void)pthread_cond_wait(&queue.has_lines, &queue.mutex);
        }
        queue.is_writing = true;
        text = queue_take(space);
        dropped = queue.dropped;
        queue.dropped = 0;
        (void)pthread_mutex_unlock(&queue.mutex);
        if (dropped > 0 && queue_report(dropped)) {
            dropped = 0;
        }
        lost = queue_write(text);
        metric_add(METRIC_log_dropped_total, (int64_t)lost);
        (void)pthread_mutex_lock(&queue.mutex);
        queue.dropped += dropped + lost;
    }
}

static void queue_flush(void)
{
    uint64_t now_ms = clock_mono_ms(clock_system());
    const uint64_t until_ms = now_ms + QUEUE_FLUSH_MS;

    (void)pthread_mutex_lock(&queue.mutex);
    while ((queue.n > 0 || queue.is_writing) && now_ms < until_ms) {
        (void)thread_cond_wait_ms(&queue.is_empty, &queue.mutex, (unsigned)(until_ms - now_ms));
        now_ms = clock_mono_ms(clock_system());
    }
    (void)pthread_mutex_unlock(&queue.mutex);
}

void log_queue_start(void)
{
    static const struct log_sink sink = {queue_add, queue_flush};

    queue.heartbeat = heartbeat_new(HEARTBEAT_LOG, clock_system());
    ASSERT(thread_run_detached("log", queue_run, NULL) == 0);
    log_set_sink(&sink);
    (void)atexit(queue_flush);
}
