/* Runs recorded requests through the present and a proposed configuration, and reports the
 * difference. It touches nothing that live traffic uses. Thread: any, one at a time. */
#ifndef NODE_REPLAY_REPLAY_H_
#define NODE_REPLAY_REPLAY_H_

#include "base/json.h"
#include "node/telemetry/store/row.h"
#include "raft/state/fsm.h"

struct replay;
struct replay_cfg { /* All that it points at must outlast the replay. */
    const struct fsm *present, *proposed;
    const struct cmd_resource_op *ops; /* What leads from the first to the second. */
    size_t n_ops;
    uint64_t since_us, until_us;
    bool is_until_now; /* The ledger of `present` is that of the period's end. */
    struct slice team; /* Only its requests are read, at the prices charged; "" for all. */
    /* Passes the requests that started in a period to replay_add(), in batches that follow each
     * other in time. An error ends the replay. */
    int (*read)(void *arg, struct replay *r, uint64_t since_us, uint64_t until_us);
    /* If set, only refusals are of interest, and no earlier records are read. It moves the period's
     * start so that few requests remain. Without any, it returns Q_ENOTFOUND. */
    int (*sample)(void *arg, uint64_t *since_us, uint64_t until_us);
    void *arg;
};

struct replay *replay_new(const struct replay_cfg *cfg);
void replay_free(struct replay *r);
/* Returns what read() has returned, or Q_EBUSY with @err if memory is short. */
int replay_run(struct replay *r, struct errmsg *err);

/* These are for read(). The rows of one batch may come in any order. */
void replay_add(struct replay *r, const struct row *row);
void replay_end_batch(struct replay *r);
void replay_set_partial(struct replay *r);                    /* Some records could not be read. */
void replay_set_covered(struct replay *r, uint64_t since_us); /* Records reach back this far. */

/* Writes the report as an object. Names are left out where @shows returns false. */
typedef bool (*replay_shows_cb)(void *arg, enum kind kind, struct slice name);
void replay_write(const struct replay *r, replay_shows_cb shows, void *arg, struct jsonw *w);

#endif /* NODE_REPLAY_REPLAY_H_ */
