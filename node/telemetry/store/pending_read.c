#include "node/telemetry/store/pending_read.h"

#include "base/check.h"
#include "base/mem.h"
#include "node/telemetry/store/records_i.h"

struct read_failure {
    struct letter letter;
    void (*done)(void *arg, int status, struct slice response);
    void *arg;
};

static void pending_read_on_failure(struct letter *l)
{
    struct read_failure *f = CONTAINER_OF(l, struct read_failure, letter);

    f->done(f->arg, Q_EIO, SLICE(""));
    mem_free(f);
}

static void pending_read_fail(const struct pending_read *p)
{
    struct read_failure *f = mem_alloc(sizeof *f);

    *f = (struct read_failure){{.deliver = pending_read_on_failure}, p->done, p->arg};
    mailbox_send(p->reply, &f->letter);
}

bool pending_read_begin(struct records *r, struct pending_read *p)
{
    if (records_is_stalled(r)) {
        pending_read_fail(p);
        return false;
    }
    pthread_mutex_lock(&r->reads_lock);
    list_push_back(&r->reads, &p->link);
    pthread_mutex_unlock(&r->reads_lock);
    return true;
}

bool pending_read_end(struct records *r, struct pending_read *p)
{
    bool is_pending;

    pthread_mutex_lock(&r->reads_lock);
    is_pending = !list_empty(&p->link);
    list_remove(&p->link);
    pthread_mutex_unlock(&r->reads_lock);
    return is_pending;
}

void pending_read_watch(struct records *r)
{
    if (!records_is_stalled(r)) {
        return;
    }
    pthread_mutex_lock(&r->reads_lock);
    LIST_EACH_SAFE (it, &r->reads) {
        list_remove(it);
        pending_read_fail(LIST_ENTRY(it, struct pending_read, link));
    }
    pthread_mutex_unlock(&r->reads_lock);
}
