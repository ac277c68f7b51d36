/* What providers say of their own limits becomes state that all nodes know: pools of a model.
 *
 * A worker compares with its view, so that the usual answer costs a look. What is new goes to the
 * raft loop and from there into the log, at most once a minute for each pool: where answers differ
 * (other keys, other regions) the state does not follow each of them. */
#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/gov/permit/permit_manager.h"
#include "raft/cluster/propose.h"

#define TOLD_AGAIN_US  60000000
#define TOLD_BUSY_MAX  16
#define TOLD_KNOWN_MAX 4096

struct told { /* A command under way. */
    struct submit submit;
    struct permit_manager *manager;
};
struct told_letter {
    struct letter letter;
    struct permit_manager *manager;
    int64_t limit;
    char key_bytes[PERMIT_KEY_BYTES];
    size_t key_n;
};

static void told_done(struct submit *s)
{
    struct told *t = CONTAINER_OF(s, struct told, submit);

    t->manager->n_telling--;
    mem_free(t);
}

static void told_submit(struct permit_manager *m, struct slice key, int64_t limit)
{
    struct permit_op op = {.what = PERMIT_LEARN, .pool = key, .g = limit};
    struct cmd c = {.type = CMD_PERMITS, .permits = {&op, 1}};
    struct told *t = mem_zalloc(sizeof *t);

    t->manager = m;
    t->submit.cb = told_done;
    m->n_telling++;
    propose(m->consensus, &t->submit, &c, PROPOSE_ANONYMOUS);
}

static void told_deliver(struct letter *l)
{
    struct told_letter *t = CONTAINER_OF(l, struct told_letter, letter);
    struct slice key = slice_of(t->key_bytes, t->key_n);
    struct permit_manager *m = t->manager;
    uint64_t now_us = loop_now_us(m->loop), *said = strmap_get(&m->told, key);
    bool ends = false;

    if (m->ops->life(m->arg, &ends) != 0 && !ends && m->n_telling < TOLD_BUSY_MAX &&
        (said != NULL ? now_us - *said >= TOLD_AGAIN_US : m->told.n_live < TOLD_KNOWN_MAX)) {
        if (said == NULL) {
            said = mem_alloc(sizeof *said);
            (void)strmap_put(&m->told, key, said);
        }
        *said = now_us;
        LOG_INFO(
            "a provider reported a rate limit", LOG_SLICE("model", slice_of(key.p + 2, key.n - 3)),
            LOG_STR("rate", permit_meter_name((enum meter)key.p[1])), LOG_I64("limit", t->limit));
        told_submit(m, key, t->limit);
    }
    mem_free(t);
}

/* Thread: worker. */
void permit_told(struct permit_desk *d, struct slice pool, int64_t limit)
{
    struct told_letter *t = mem_zalloc(sizeof *t);

    ASSERT(pool.n <= sizeof t->key_bytes);
    t->manager = d->manager;
    t->limit = limit;
    memcpy(t->key_bytes, pool.p, pool.n);
    t->key_n = pool.n;
    t->letter.deliver = told_deliver;
    mailbox_send(d->mailbox, &t->letter);
}

void permit_told_init(struct permit_manager *m)
{
    strmap_init(&m->told);
}

void permit_told_deinit(struct permit_manager *m)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&m->told, &i)) != NULL;) {
        mem_free(e->value);
    }
    strmap_deinit(&m->told);
}
