#include "base/log.h"

#include <errno.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/json.h"
#include "base/text/controls.h"
#include "base/text/mask.h"
#include "base/threads/log_queue.h"

static const char *const log_names[] = {"debug", "info", "warn", "error"};
static _Atomic int log_level = LOG_LEVEL_INFO;
static char log_node[64];
static pthread_mutex_t log_mutex = PTHREAD_MUTEX_INITIALIZER;
static const struct log_sink *log_sink; /* NULL: lines are written directly. */

void log_setup(enum log_level level, const char *node)
{
    log_set_level(level);
    (void)slice_copy_str(slice_str(node != NULL ? node : ""), log_node, sizeof log_node);
}

void log_set_level(enum log_level level)
{
    atomic_store(&log_level, (int)level);
}

bool log_enabled(enum log_level level)
{
    return (int)level >= atomic_load_explicit(&log_level, memory_order_relaxed);
}

static void log_time(char *out, size_t cap)
{
    struct civil c;

    civil_from_ms(clock_wall_ms(clock_system()), &c);
    (void)snprintf(out, cap, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", c.year, c.month, c.day, c.hour,
                   c.minute, c.second, c.ms);
}

static void log_one_field(struct jsonw *w, const struct log_field *f)
{
    struct arena masked;

    jsonw_key(w, f->name);
    switch (f->kind) {
    case LOG_FIELD_STR:
        arena_init(&masked, NULL);
        jsonw_slice(w, mask_copy(slice_of(f->str.p, f->str.n < 2048 ? f->str.n : 2048), &masked));
        arena_deinit(&masked);
        break;
    case LOG_FIELD_I64:
        jsonw_i64(w, f->i64);
        break;
    case LOG_FIELD_U64:
        jsonw_u64(w, f->u64);
        break;
    case LOG_FIELD_BOOL:
        jsonw_bool(w, f->i64 != 0);
        break;
    }
}

void log_format(struct buf *ret, enum log_level level, const char *msg,
                const struct log_field *fields)
{
    char time[64];
    struct jsonw w;

    log_time(time, sizeof time);
    buf_init(ret, LOG_LINE_BYTES_MAX);
    jsonw_init(&w, ret);
    jsonw_obj(&w);
    jsonw_kstr(&w, "ts", time);
    jsonw_kstr(&w, "level", log_names[level]);
    if (log_node[0] != 0) {
        jsonw_kstr(&w, "node", log_node);
    }
    jsonw_kstr(&w, "msg", msg);
    for (; fields->name != NULL; fields++) {
        size_t before = ret->n;
        uint64_t items = w.has_item;
        log_one_field(&w, fields);
        controls_escape_from(ret, before);                  /* The log may go to a terminal. */
        if (ret->full || ret->n + 2 > LOG_LINE_BYTES_MAX) { /* The field does not fit: left out. */
            ret->n = before;
            ret->full = false;
            w.has_item = items;
        }
    }
    jsonw_obj_end(&w);
    buf_add_str(ret, "\n");
}

static void log_emit(struct slice line)
{
    if (log_sink != NULL) {
        log_sink->add(line);
        return;
    }
    (void)pthread_mutex_lock(&log_mutex);
    for (size_t at = 0; at < line.n;) {
        ssize_t n = write(STDERR_FILENO, line.p + at, line.n - at);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n <= 0) {
            break; /* Nobody to tell. */
        }
        at += (size_t)n;
    }
    (void)pthread_mutex_unlock(&log_mutex);
}

void log_write(enum log_level level, const char *msg, const struct log_field *fields)
{
    struct buf line;

    log_format(&line, level, msg, fields);
    log_emit(buf_slice(&line));
    buf_deinit(&line);
}

/* It allocates nothing, because it also reports that memory has run out. */
void log_plain(const char *format, ...)
{
    char text[LOG_LINE_BYTES_MAX] = "";
    va_list ap;
    size_t n;

    va_start(ap, format);
    (void)vsnprintf(text, sizeof text, format, ap);
    va_end(ap);
    n = strlen(text);
    text[n] = '\n';
    log_emit(slice_of(text, n + 1));
}

void log_set_sink(const struct log_sink *sink)
{
    log_sink = sink;
}

void log_flush(void)
{
    if (log_sink != NULL) {
        log_sink->flush();
    }
}
