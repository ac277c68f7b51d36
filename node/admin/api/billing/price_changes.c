/* Held price changes, and the preview of an import. Both read a week of usage, which takes too long
 * for a loop, so they run on a thread with clones of the state. */
#include "node/admin/api/billing/price_changes.h"

#include "base/mem.h"
#include "base/threads/thread.h"
#include "node/admin/api/relief.h"
#include "node/prices/effect.h"
#include "node/prices/holds.h"

#define PRICE_CHANGES_THREADS_MAX 8

struct price_changes_job {
    struct call *c;
    struct fsm *now, *after; /* Without `after`, the held changes are listed. */
    pthread_t thread;
    struct letter done;
};

static unsigned price_changes_threads; /* Raft loop. */

static void price_changes_work(void *arg)
{
    struct price_changes_job *j = arg;
    struct jsonw w;

    jsonw_resume(&w, &j->c->out, j->after != NULL);
    if (j->after != NULL) {
        jsonw_key(&w, "price_changes");
        effect_write_preview(j->now, j->after, &w);
    } else {
        jsonw_key(&w, "items");
        holds_write(j->now, &w);
    }
    jsonw_obj_end(&w);
    mailbox_send(j->c->api->cfg.raft_mailbox, &j->done);
}

static void price_changes_free(struct price_changes_job *j)
{
    fsm_free(j->now);
    fsm_free(j->after);
    mem_free(j);
}

static void price_changes_on_done(struct letter *l)
{
    struct price_changes_job *j = CONTAINER_OF(l, struct price_changes_job, done);

    thread_join(j->thread);
    price_changes_threads--;
    call_answer(j->c, 200);
    price_changes_free(j);
}

void price_changes_finish(struct call *c)
{
    struct price_changes_job *j = mem_alloc(sizeof *j);

    *j = (struct price_changes_job){.c = c,
                                    .now = c->change.before,
                                    .after = c->change.after,
                                    .done.deliver = price_changes_on_done};
    if (price_changes_threads < PRICE_CHANGES_THREADS_MAX &&
        thread_start(&j->thread, "prices", price_changes_work, j) == 0) {
        price_changes_threads++;
        return;
    }
    price_changes_free(j);
    call_error(c, 503, "overloaded", "Too many price changes are being evaluated. Retry shortly.");
}

void price_changes_list(struct call *c)
{
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    c->change.before = fsm_clone(consensus_fsm(c->api->cfg.consensus));
    price_changes_finish(c);
}

/* --- decisions --- */

static void price_changes_on_decided(struct call *c)
{
    struct jsonw w;

    jsonw_init_obj(&w, &c->out);
    jsonw_ku64(&w, "revision", c->submit.result.revision);
    jsonw_obj_end(&w);
    call_answer(c, 200);
}

/* Whether the list has at least one item, and only strings. */
static bool price_changes_are_ids(yyjson_val *ids)
{
    yyjson_val *id;
    size_t i, n;

    yyjson_arr_foreach(ids, i, n, id)
    {
        if (json_slice(id).n == 0) {
            return false;
        }
    }
    return n > 0;
}

static void price_changes_decide(struct call *c, enum holds_decision decision)
{
    const struct fsm *f = consensus_fsm(c->api->cfg.consensus);
    struct fsm_result result = {.status = Q_EINVAL};
    struct cmd cmd = {.type = CMD_PRICES};
    yyjson_val *ids = yyjson_obj_get(c->input.body, "ids");
    struct buf body;

    buf_init(&body, CMD_PRICES_BYTES_MAX);
    if (!price_changes_are_ids(ids)) {
        errmsg_set(&result.err, "Expected {\"ids\": [...]}, with IDs from GET price_changes.");
    } else {
        result.status = holds_decide(f, c->wanted, ids, decision, &body, &result.err);
    }
    cmd.prices = buf_slice(&body);
    if (result.status != 0) {
        call_result(c, &result);
    } else if (c->api->cfg.is_disk_low(c->api->cfg.arg)) {
        call_error(c, 503, "disk_low", RELIEF_REFUSAL);
    } else {
        call_commit(c, &cmd, price_changes_on_decided);
    }
    buf_deinit(&body);
}

void price_changes_approve(struct call *c)
{
    price_changes_decide(c, HOLDS_APPROVE);
}

void price_changes_reject(struct call *c)
{
    price_changes_decide(c, HOLDS_REJECT);
}
