/* Takes standard error off the threads that log. Their lines go into a queue, and the `log` thread
 * writes them. While standard error does not keep up, the oldest lines are dropped and counted, so
 * the last ones before an exit are always kept. Thread: any. */
#ifndef BASE_THREADS_LOG_QUEUE_H_
#define BASE_THREADS_LOG_QUEUE_H_

#include "base/buf.h"
#include "base/log.h"

/* Call it once, before other threads start. Until then, lines are written directly. */
void log_queue_start(void);

/* These are in log.c, which must link without the queue. */
struct log_sink {
    void (*add)(struct slice line);
    void (*flush)(void);
};
void log_set_sink(const struct log_sink *sink);
/* Initializes @ret with the line that log_write() would log. */
void log_format(struct buf *ret, enum log_level level, const char *msg,
                const struct log_field *fields);
/* Logs plain text instead of JSON, and adds the newline. */
void log_plain(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Waits for the queued lines, but for no more than two seconds. exit() does it too; call it before
 * _exit(), exec and abort(). */
void log_flush(void);

#endif /* BASE_THREADS_LOG_QUEUE_H_ */
