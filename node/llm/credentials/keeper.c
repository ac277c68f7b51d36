#include "node/llm/credentials/keeper.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/rng.h"

#define KEEPER_LOOK_MS     200 /* Between two looks at what is due. */
#define KEEPER_EARLY_MS    300000
#define KEEPER_JITTER_MS   60000
#define KEEPER_FILE_MS     60000 /* What is read from files and variables is read again. */
#define KEEPER_BACKOFF_MAX 6     /* 2^6 s is over a minute. */
#define KEEPER_SKEW_MS     30000 /* Less is how long answers take, and rounding. */
#define KEEPER_STEPS_MAX   4

struct kept {
    struct list link;
    struct keeper *keeper;
    struct pass *pass;
    int64_t due_ms;
    int64_t urgent_ms; /* From then on it waits for no turn; 0: there is no token to live on. */
    unsigned failures;
    bool asking, corrected; /* By the other side's clock. */
    struct arena arena;     /* Of the talk. */
    struct cred cred;
    struct cred_talk talk;
};

struct keeper {
    struct loop *loop;
    struct poster *poster;
    struct mailbox *worker;
    struct list list;
    struct timer timer;
    struct rng rng;
    size_t asking;
    keeper_turn_cb turn;
    void *turn_arg;
    bool stopped;
};

int64_t keeper_due_ms(int64_t now_ms, int64_t ends_ms, uint64_t dice)
{
    int64_t life_ms = ends_ms - now_ms;
    int64_t early_ms = KEEPER_EARLY_MS + (int64_t)(dice % KEEPER_JITTER_MS);

    if (ends_ms == 0) {
        return now_ms + KEEPER_FILE_MS;
    }
    return life_ms > 2 * early_ms ? ends_ms - early_ms : now_ms + (life_ms > 0 ? life_ms / 2 : 0);
}

static void keeper_ask(struct kept *e);

static void kept_end_talk(struct kept *e)
{
    arena_deinit(&e->arena);
    arena_init(&e->arena, NULL);
    e->cred = (struct cred){.kind = CRED_KEY};
    e->asking = false;
    e->keeper->asking--;
}

static void kept_failed(struct kept *e, const char *why)
{
    int64_t now_ms = loop_wall_ms(e->keeper->loop);

    if (e->failures == 0) {
        LOG_WARN("a credential cannot be renewed", LOG_STR("credential", e->pass->from),
                 LOG_STR("why", why));
    }
    pass_fail(e->pass, why);
    e->due_ms = now_ms + (1000ll << e->failures);
    e->failures += e->failures < KEEPER_BACKOFF_MAX;
    kept_end_talk(e);
}

static void kept_given(struct kept *e, struct cred_grant *g)
{
    int64_t now_ms = loop_wall_ms(e->keeper->loop);

    if (g->ends_ms != 0) {
        g->ends_ms -= atomic_load(&e->pass->skew_ms);
    }
    if (e->failures > 0) {
        LOG_INFO("a credential is renewed again", LOG_STR("credential", e->pass->from));
    }
    e->failures = 0;
    e->due_ms = keeper_due_ms(now_ms, g->ends_ms, rng_u64(&e->keeper->rng));
    e->due_ms = e->due_ms > now_ms + 1000 ? e->due_ms : now_ms + 1000;
    e->urgent_ms = g->ends_ms != 0 ? g->ends_ms - (g->ends_ms - e->due_ms) / 3 : 0;
    atomic_store(&e->pass->stale, false);
    pass_give(e->pass, g);
    kept_end_talk(e);
}

/* What time it is over there. True: it is another one than we thought. */
static bool keeper_sets_clock(struct kept *e, const struct post *p)
{
    int64_t skew_ms = p->date_ms - loop_wall_ms(e->keeper->loop), before_ms;

    if (p->date_ms == 0) {
        return false;
    }
    skew_ms = llabs(skew_ms) < KEEPER_SKEW_MS ? 0 : skew_ms;
    before_ms = atomic_exchange(&e->pass->skew_ms, skew_ms);
    return llabs(skew_ms - before_ms) >= KEEPER_SKEW_MS;
}

static void keeper_heard(struct post *p)
{
    struct kept *e = p->owner;
    struct errmsg err = {{0}};
    struct cred_grant grant;
    bool was_late = keeper_sets_clock(e, p);
    int rv;

    if (p->status == 0) {
        errmsg_set(&err, "its identity service cannot be reached: %s", p->why);
        rv = Q_EREFUSED;
    } else {
        rv = cred_hear(&e->cred, &e->talk, p->status, buf_slice(&p->answer),
                       loop_wall_ms(e->keeper->loop) + atomic_load(&e->pass->skew_ms), &e->arena,
                       &grant, &err);
    }
    post_free(p);
    if (!e->keeper->stopped && ((rv == Q_EAGAIN && e->talk.step < KEEPER_STEPS_MAX) ||
                                (rv == Q_EPERM && was_late && !e->corrected))) {
        e->corrected = e->corrected || rv == Q_EPERM; /* Once more, by that clock. */
        keeper_ask(e);
    } else if (rv == 0) {
        kept_given(e, &grant);
    } else {
        kept_failed(e, err.text);
    }
}

static void keeper_ask(struct kept *e)
{
    struct keeper *k = e->keeper;
    struct errmsg err = {{0}};
    struct cred_ask ask;
    struct post *p;

    if (cred_ask(&e->cred, &e->talk, loop_wall_ms(k->loop) + atomic_load(&e->pass->skew_ms),
                 &e->arena, &ask, &err) != 0) {
        kept_failed(e, err.text);
        return;
    }
    p = post_new(k->poster, keeper_heard, e);
    p->method = ask.method;
    p->rest = arena_strdup(&p->arena, slice_str(ask.rest));
    p->url = ask.url;
    /* Metadata services have private addresses, which a node's owner named, or a cloud. */
    p->allow_private = e->pass->cloud != CRED_CLOUD_NONE;
    p->keeps = true;
    p->body = arena_slice(&p->arena, ask.body);
    for (size_t i = 0; i < ask.headers.n; i++) {
        headers_add(&p->headers, ask.headers.v[i].name, ask.headers.v[i].value);
    }
    post_send(p, k->worker);
}

/* What needs no question is there at once. */
static void keeper_begin(struct kept *e)
{
    struct errmsg err = {{0}};

    e->asking = true;
    e->corrected = false;
    e->keeper->asking++;
    e->talk = (struct cred_talk){.step = 0};
    if (pass_read(e->pass, &e->arena, &e->cred, &err) != 0) {
        kept_failed(e, err.text);
    } else if (cred_is_ready(&e->cred)) {
        kept_given(e, &(struct cred_grant){.aws = e->cred.aws, .token = e->cred.text});
    } else if (e->keeper->poster == NULL) {
        kept_end_talk(e); /* keeper_start() */
    } else {
        keeper_ask(e);
    }
}

static void kept_free(struct kept *e)
{
    list_remove(&e->link);
    arena_deinit(&e->arena);
    pass_unref(e->pass);
    mem_free(e);
}

static void keeper_look(struct timer *t)
{
    struct keeper *k = CONTAINER_OF(t, struct keeper, timer);
    int64_t now_ms = loop_wall_ms(k->loop);
    bool waits = false;

    LIST_EACH_SAFE (it, &k->list) {
        struct kept *e = LIST_ENTRY(it, struct kept, link);
        if (e->asking) {
            continue;
        }
        if (atomic_load(&e->pass->refs) == 1) {
            kept_free(e);
        } else if (e->failures == 0 && atomic_exchange(&e->pass->stale, false)) {
            e->urgent_ms = 0;
            keeper_begin(e);
        } else if (e->due_ms <= now_ms && (e->urgent_ms <= now_ms || k->turn(k->turn_arg, true))) {
            keeper_begin(e);
        } else {
            waits = waits || e->due_ms <= now_ms;
        }
    }
    if (!waits && k->asking == 0) {
        (void)k->turn(k->turn_arg, false);
    }
    if (!list_empty(&k->list)) {
        timer_start(&k->timer, KEEPER_LOOK_MS);
    }
}

struct keeper *keeper_new(struct loop *l, keeper_turn_cb turn, void *arg)
{
    struct keeper *k = mem_zalloc(sizeof *k);

    rng_init_system(&k->rng);
    k->loop = l;
    k->turn = turn;
    k->turn_arg = arg;
    list_init(&k->list);
    timer_init(&k->timer, l, keeper_look);
    return k;
}

void keeper_start(struct keeper *k, struct poster *poster, struct mailbox *worker)
{
    k->poster = poster;
    k->worker = worker;
    keeper_look(&k->timer);
}

void keeper_add(void *keeper, struct pass *p)
{
    struct keeper *k = keeper;
    struct kept *e;

    LIST_EACH (it, &k->list) {
        if (LIST_ENTRY(it, struct kept, link)->pass == p) {
            return;
        }
    }
    e = mem_zalloc(sizeof *e);
    e->keeper = k;
    e->pass = pass_ref(p);
    arena_init(&e->arena, NULL);
    list_push_back(&k->list, &e->link);
    if (!k->stopped) {
        keeper_begin(e);
        timer_start(&k->timer, KEEPER_LOOK_MS);
    }
}

void keeper_stop(struct keeper *k)
{
    k->stopped = true;
    timer_stop(&k->timer);
}

void keeper_free(struct keeper *k)
{
    if (k == NULL) {
        return;
    }
    ASSERT(k->asking == 0);
    timer_stop(&k->timer);
    while (!list_empty(&k->list)) {
        kept_free(LIST_FIRST(&k->list, struct kept, link));
    }
    mem_free(k);
}
