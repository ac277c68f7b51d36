#include "node/backup/job.h"

#include <sys/resource.h>
#include <unistd.h>

#include "base/threads/thread.h"

#define JOB_NICE 10

struct job_wait {
    struct loop *loop;
    struct backup_piece piece;
};

/* The piece's bytes stay valid, because the stream rests until it is asked for the next. */
static void job_on_piece(void *arg, const struct backup_piece *p)
{
    struct job_wait *w = arg;

    w->piece = *p;
    loop_stop(w->loop);
}

static int job_copy(struct backup_job *j, struct backup_target *t, struct loop *loop,
                    struct mailbox *mailbox)
{
    struct job_wait w = {.loop = loop};
    int rv = t->ops->begin(t, j->name.file, &j->err);

    while (rv == 0 && !w.piece.is_last) {
        if (atomic_load(&j->cancel)) {
            errmsg_set(&j->err, "the backup was cancelled");
            return Q_ECANCELED;
        }
        backup_stream_next(j->stream, mailbox, job_on_piece, &w);
        loop_run(loop);
        if (w.piece.status != 0) {
            errmsg_set(&j->err, "%s", w.piece.why);
            return w.piece.status;
        }
        rv = t->ops->write(t, w.piece.bytes, &j->err);
        j->bytes += w.piece.bytes.n;
    }
    return rv != 0 ? rv : t->ops->commit(t, &j->err);
}

static void job_run(void *arg)
{
    const id_t self = (id_t)gettid();
    struct backup_job *j = arg;
    struct loop *loop = loop_new(clock_system());
    struct mailbox *mailbox = mailbox_new(loop);
    struct backup_target *t = NULL;
    int rv;

    (void)setpriority(PRIO_PROCESS, self, getpriority(PRIO_PROCESS, self) + JOB_NICE);
    rv = j->spec.url.n > 0 ? backup_bucket_open(&j->spec, j->secret, loop, &j->cancel, &t, &j->err)
                           : backup_directory_open(&j->spec, &t, &j->err);
    j->is_stored = rv == 0 && job_copy(j, t, loop, mailbox) == 0;
    backup_stream_free(j->stream);
    if (j->is_stored && !atomic_load(&j->cancel) &&
        retention_apply(t, &j->name, (size_t)j->spec.keep, &j->err) != 0 &&
        !atomic_load(&j->cancel)) {
        errmsg_wrap(&j->err, "the backup was stored, but old ones remain");
    } else if (j->is_stored) {
        j->err.text[0] = 0;
    }
    if (t != NULL) {
        t->ops->close(t);
    }
    mailbox_close(mailbox);
    loop_free(loop);
    mailbox_send(j->reply, &j->done);
}

void backup_job_start(struct backup_job *j)
{
    const int rv = thread_start(&j->thread, "backup", job_run, j);

    ASSERT(rv == 0);
}
