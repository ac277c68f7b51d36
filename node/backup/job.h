/* Stores one backup and applies retention, on a thread of its own. */
#ifndef NODE_BACKUP_JOB_H_
#define NODE_BACKUP_JOB_H_

#include <pthread.h>

#include "node/backup/retention.h"
#include "node/backup/stream.h"

struct backup_job {
    /* The caller sets these. */
    struct spec_backup spec;
    struct slice secret;
    struct backup_name name;
    struct backup_stream *stream; /* The job frees it. */
    struct mailbox *reply;
    struct letter done; /* Goes to `reply`. Its receiver joins `thread`. */
    _Atomic bool cancel;

    /* The outcome. A stored backup may still have an error, from retention. */
    bool is_stored;
    uint64_t bytes;
    struct errmsg err;

    pthread_t thread;
};
void backup_job_start(struct backup_job *j);

#endif /* NODE_BACKUP_JOB_H_ */
