/* New items share one log entry per OWNERS_GROUP_MS. Until it is applied, checks look at the groups
 * too. */
#include "node/gov/lease/owners.h"

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/gov/lease/manager.h"
#include "node/gov/lease/worker.h"
#include "raft/state/fsm.h"

#define OWNERS_GROUP_MS  100
#define OWNERS_SUBMIT_MS 5000 /* A node that stops waits for it. */

static_assert(OWNERS_IDS_MAX <= CMD_PART_ITEMS, "one call fits into a group");

struct owners_ask {
    struct letter letter;
    struct gov *gov;
    struct gov_worker *worker;
    struct owners_ask *next; /* In its group. */
    void (*cb)(void *owner, size_t foreign);
    void *owner;
    size_t foreign, n;
    struct item_key keys[];
};

struct owners_group {
    struct owners_group *older;
    struct gov *gov;
    struct timer timer;
    struct submit submit; /* Has a callback once the group is closed. */
    struct owners_ask *asks;
    struct buf keys;
    struct strmap known; /* Each key, and each key's id alone. */
};

static void owners_deliver_answer(struct letter *l)
{
    struct owners_ask *q = CONTAINER_OF(l, struct owners_ask, letter);
    struct gov_worker *w = q->worker;

    if (q->cb != NULL) {
        q->cb(q->owner, q->foreign);
    }
    mem_free(q);
    w->n_eaches--;
    worker_maybe_closed(w);
}

static void owners_answer(struct owners_ask *q)
{
    q->letter.deliver = owners_deliver_answer;
    mailbox_send(q->worker->mailbox, &q->letter);
}

static struct slice owners_whole(const struct item_key *k)
{
    return slice_of((const char *)k, sizeof *k);
}

static enum item_owner owners_look_up(const struct gov *g, const struct item_key *k)
{
    enum item_owner found = fsm_item_owner(consensus_fsm(g->consensus), k);

    for (const struct owners_group *p = g->owners_groups; p != NULL && found != ITEM_OWN;
         p = p->older) {
        if (strmap_get(&p->known, slice_of(k->id, sizeof k->id)) != NULL) {
            found = strmap_get(&p->known, owners_whole(k)) != NULL ? ITEM_OWN : ITEM_FOREIGN;
        }
    }
    return found;
}

static void owners_deliver_check(struct letter *l)
{
    struct owners_ask *q = CONTAINER_OF(l, struct owners_ask, letter);

    while (q->foreign < q->n && owners_look_up(q->gov, &q->keys[q->foreign]) != ITEM_FOREIGN) {
        q->foreign++;
    }
    owners_answer(q);
}

/* --- recording --- */

static void owners_submitted(struct submit *s)
{
    struct owners_group *p = CONTAINER_OF(s, struct owners_group, submit);
    struct owners_group **at = &p->gov->owners_groups;

    while (*at != p) {
        at = &(*at)->older;
    }
    *at = p->older;
    if (s->result.status != 0) {
        LOG_WARN("the owners of some response items were not recorded",
                 LOG_U64("items", p->keys.n / sizeof(struct item_key)),
                 LOG_STR("why", s->result.err.text));
    }
    while (p->asks != NULL) {
        struct owners_ask *q = p->asks;
        p->asks = q->next;
        owners_answer(q);
    }
    strmap_deinit(&p->known);
    buf_deinit(&p->keys);
    mem_free(p);
}

static void owners_close(struct timer *t)
{
    struct owners_group *p = CONTAINER_OF(t, struct owners_group, timer);
    struct buf bytes;
    int rv;

    timer_stop(t);
    buf_init(&bytes, CMD_BYTES_MAX);
    rv = cmd_encode(&(struct cmd){.type = CMD_ITEMS, .items = buf_slice(&p->keys)}, &bytes);
    ASSERT(rv == 0);
    p->submit = (struct submit){.cmd = buf_slice(&bytes),
                                .deadline_ms = loop_now_ms(p->gov->loop) + OWNERS_SUBMIT_MS,
                                .needs_leader = true,
                                .cb = owners_submitted};
    consensus_submit(p->gov->consensus, &p->submit);
    buf_deinit(&bytes);
}

/* Returns an open group with room for @n keys. */
static struct owners_group *owners_group(struct gov *g, size_t n)
{
    struct owners_group *p = g->owners_groups;

    if (p != NULL && p->submit.cb == NULL) {
        if (p->keys.n / sizeof(struct item_key) + n <= CMD_PART_ITEMS) {
            return p;
        }
        owners_close(&p->timer);
    }
    p = mem_zalloc(sizeof *p);
    p->gov = g;
    p->older = g->owners_groups;
    g->owners_groups = p;
    buf_init(&p->keys, CMD_BYTES_MAX);
    strmap_init(&p->known);
    timer_init(&p->timer, g->loop, owners_close);
    timer_start(&p->timer, OWNERS_GROUP_MS);
    return p;
}

static void owners_deliver_record(struct letter *l)
{
    struct owners_ask *q = CONTAINER_OF(l, struct owners_ask, letter);
    bool records = fsm_level(consensus_fsm(q->gov->consensus)) >= CMD_LEVEL_ITEMS;
    struct owners_group *p = NULL;

    for (size_t i = 0; records && i < q->n; i++) {
        const struct item_key *k = &q->keys[i];
        if (owners_look_up(q->gov, k) != ITEM_OWN) {
            p = p != NULL ? p : owners_group(q->gov, q->n - i);
            buf_add_slice(&p->keys, owners_whole(k));
            (void)strmap_put(&p->known, owners_whole(k), p);
            (void)strmap_put(&p->known, slice_of(k->id, sizeof k->id), p);
        }
    }
    if (p == NULL) {
        owners_answer(q);
        return;
    }
    q->next = p->asks;
    p->asks = q;
}

/* --- on the worker --- */

static struct owners_ask *owners_ask_new(struct gov_worker *w, struct slice team,
                                         const struct slice *ids, size_t n)
{
    struct owners_ask *q = mem_zalloc(sizeof *q + n * sizeof *q->keys);

    ASSERT(n <= OWNERS_IDS_MAX);
    q->gov = w->gov;
    q->worker = w;
    q->n = n;
    for (size_t i = 0; i < n; i++) {
        q->keys[i] = fsm_item_key(ids[i], team);
    }
    w->n_eaches++;
    return q;
}

void owners_record(struct gov_worker *w, struct slice team, const struct slice *ids, size_t n)
{
    struct owners_ask *q = owners_ask_new(w, team, ids, n);

    q->letter.deliver = owners_deliver_record;
    mailbox_send(w->shared->mailbox, &q->letter);
}

struct owners_ask *owners_check(struct gov_worker *w, struct slice team, const struct slice *ids,
                                size_t n, void (*cb)(void *owner, size_t foreign), void *owner)
{
    struct owners_ask *q = owners_ask_new(w, team, ids, n);

    q->cb = cb;
    q->owner = owner;
    q->letter.deliver = owners_deliver_check;
    mailbox_send(w->shared->mailbox, &q->letter);
    return q;
}

void owners_cancel(struct owners_ask *q)
{
    q->cb = NULL;
}
