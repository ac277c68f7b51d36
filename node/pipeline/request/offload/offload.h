/* The parser threads, which run the work that would stall a worker. Only pure_job.c submits it.
 *
 * Teams take turns, and one team never occupies more than a quarter of the threads. The threads
 * have a lower priority than the workers and start when they are first needed. */
#ifndef NODE_PIPELINE_REQUEST_OFFLOAD_OFFLOAD_H_
#define NODE_PIPELINE_REQUEST_OFFLOAD_OFFLOAD_H_

#include "base/list.h"
#include "base/net/mailbox.h"
#include "base/slice.h"

#define OFFLOAD_QUEUE_MAX 1024 /* Waiting jobs of one team. */

struct offload_job {
    void (*run)(struct offload_job *j); /* Runs on one of the threads. */
    struct letter done;                 /* Then this goes to @reply. The caller sets deliver(). */
    struct mailbox *reply;

    /* The rest is internal. */
    struct list link;
    struct offload_team *team; /* NULL once the job has left the queue. */
};

struct offload;
struct offload *offload_new(unsigned threads_per_team);
void offload_free(struct offload *o); /* All jobs must be done. NULL is fine. */
/* Returns false if @team has too many jobs waiting. Thread: any. */
bool offload_submit(struct offload *o, struct slice team, struct offload_job *j);
/* Takes back a job that is still waiting. Returns false if it has begun. Thread: any. */
bool offload_withdraw(struct offload *o, struct offload_job *j);
/* Whether the calling thread is one of these. */
bool offload_is_this_thread(void);

#endif /* NODE_PIPELINE_REQUEST_OFFLOAD_OFFLOAD_H_ */
