#include "node/admin/api/plan.h"

#include <semaphore.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/threads/thread.h"
#include "node/admin/api/adapter/adapter.h"
#include "raft/state/fsm_ahead.h"
#include "raft/state/fsm_reads.h"

#define PLAN_BODY_WORK 8 /* For each byte of a body, which plans copy and parse several times. */
#define PLAN_TRIES_MAX 32
/* For this many attempts, a plan keeps the thread and this node's other plans wait, so only other
 * nodes can disturb it. After them, a plan that deletes nothing tolerates new resources in the
 * ranges that it has walked, as any change tolerates those on their way through the log. */
#define PLAN_TRIES_STRICT 4
#define PLAN_DRAIN_US     10000000 /* A node that shuts down starts no plan that is older. */

struct plan_hash { /* A key's hash that no key had. */
    struct plan_hash *next;
    uint8_t hash[32];
};

struct plan { /* In the call's arena. */
    struct list link;
    struct call *call;
    void (*run)(struct call *c);
    struct slice team; /* call.within, which a running plan may lift for a moment. */
    unsigned tries;
    bool is_urgent; /* It is small, or its call has changed something. These lead the queue. */
    uint64_t queued_us;
    /* The present attempt. */
    void (*then)(struct call *c); /* NULL if it has answered. */
    size_t work, allowance;
    uint64_t cpu_us;
    struct fsm *clone; /* NULL on the Raft loop. */
    struct view *view;
    struct view_secrets secrets;
    struct plan_hash *unused;
    /* The call before that attempt. */
    struct arena arena;
    struct call_change change;
    struct adapter_call adapter;
    struct slice ignored;
};

/* --- what a plan calls --- */

static bool plan_is_off_loop(const struct call *c)
{
    return c->plan != NULL && c->plan->clone != NULL;
}

bool plan_affords(struct call *c, size_t work)
{
    return c->plan == NULL || (c->plan->work += work) <= c->plan->allowance;
}

bool plan_affords_change(struct call *c)
{
    return plan_affords(c, fsm_ahead_work(plan_fsm(c), c->change.ops, c->change.n_ops));
}

bool plan_has_changed(const struct call *c)
{
    return c->revision > 0 || (c->adapter != NULL && c->adapter->has_set_spend);
}

void plan_then(struct call *c, void (*then)(struct call *c))
{
    if (c->plan != NULL) {
        c->plan->then = then;
    } else {
        then(c);
    }
}

const struct fsm *plan_fsm(const struct call *c)
{
    return plan_is_off_loop(c) ? c->plan->clone : consensus_fsm(c->api->cfg.consensus);
}

const struct view *plan_view(const struct call *c)
{
    return plan_is_off_loop(c) ? c->plan->view : gov_newest(c->api->cfg.gov);
}

const struct view_secrets *plan_secrets(const struct call *c)
{
    return plan_is_off_loop(c) ? &c->plan->secrets : gov_secrets(c->api->cfg.gov);
}

struct slice plan_key_of_hash(struct call *c, const uint8_t hash[32], uint8_t ret_mac[32])
{
    const struct view_key *key;

    if (!plan_is_off_loop(c)) {
        return gov_key_of_hash(c->api->cfg.gov, hash, ret_mac);
    }
    gov_key_mac_of_hash(gov_pepper(c->api->cfg.gov), hash, ret_mac);
    key = plan_view(c) != NULL ? view_key_of_hash(plan_view(c), hash, ret_mac) : NULL;
    if (key == NULL) {
        struct plan_hash *h = arena_alloc(&c->arena, sizeof *h);

        h->next = c->plan->unused;
        memcpy(h->hash, hash, sizeof h->hash);
        c->plan->unused = h;
    }
    return key != NULL ? key->id : SLICE("");
}

struct plan_vault_read {
    struct letter letter;
    const struct view_secret_hooks *hooks;
    struct slice reference;
    struct buf *out;
    const char *why;
    sem_t done;
};

static void plan_on_vault_read(struct letter *l)
{
    struct plan_vault_read *r = CONTAINER_OF(l, struct plan_vault_read, letter);

    r->why = r->hooks->vault(r->hooks->arg, r->reference, r->out);
    (void)sem_post(&r->done);
}

/* The Raft loop owns Vault's values. It never waits for this thread, so this may wait for it. */
static const char *plan_read_vault(void *arg, struct slice reference, struct buf *out)
{
    const struct api_cfg *cfg = &((struct call *)arg)->api->cfg;
    struct plan_vault_read r = {.letter.deliver = plan_on_vault_read,
                                .hooks = &gov_secrets(cfg->gov)->hooks,
                                .reference = reference,
                                .out = out};

    (void)sem_init(&r.done, 0, 0);
    mailbox_send(cfg->raft_mailbox, &r.letter);
    while (sem_wait(&r.done) != 0) {
    }
    (void)sem_destroy(&r.done);
    return r.why;
}

/* --- an attempt --- */

/* An attempt has an arena of its own, so that an abandoned one holds no memory. */
static void plan_attempt(struct plan *p, size_t allowance)
{
    struct call *c = p->call;

    p->then = NULL;
    p->unused = NULL;
    p->work = 0;
    p->allowance = allowance;
    p->arena = c->arena;
    p->change = c->change;
    p->adapter = c->adapter != NULL ? *c->adapter : p->adapter;
    p->ignored = c->input.ignored;
    arena_init(&c->arena, NULL);
    c->change.team_set = NULL;
    c->plan = p;
    if (plan_affords(c, PLAN_BODY_WORK * c->body.n)) {
        if (c->change.n_ops > 0) {
            c->change.ops =
                arena_dup(&c->arena, c->change.ops, c->change.n_ops * sizeof *c->change.ops);
        }
        p->run(c);
    }
    c->plan = NULL;
    if (c->change.team_set != NULL) {
        strmap_deinit(c->change.team_set);
    }
    c->change.team_set = p->change.team_set;
}

static void plan_abandon(struct plan *p)
{
    struct call *c = p->call;

    if (c->change.new_secrets != p->change.new_secrets) {
        declare_wipe_secrets(c);
    }
    fsm_free(c->change.before);
    fsm_free(c->change.after);
    arena_deinit(&c->arena);
    c->arena = p->arena;
    c->change = p->change;
    if (c->adapter != NULL) {
        *c->adapter = p->adapter;
    }
    c->input.ignored = p->ignored;
    buf_clear(&c->out);
}

/* The call may be gone after this. */
static void plan_accept(struct plan *p)
{
    struct call *c = p->call;

    arena_adopt(&c->arena, &p->arena);
    if (p->then != NULL) {
        p->then(c);
    } else {
        call_answer(c, c->status);
    }
}

/* --- the thread --- */

static void plan_start_next(struct api *a);

static bool plan_is_current(const struct plan *p)
{
    const struct api_cfg *cfg = &p->call->api->cfg;
    const struct view *view = gov_newest(cfg->gov);
    bool with_new = p->tries < PLAN_TRIES_STRICT;

    for (size_t i = 0; i < p->call->change.n_ops && !with_new; i++) {
        with_new = p->call->change.ops[i].is_delete;
    }
    for (const struct plan_hash *h = p->unused; h != NULL && view != p->view; h = h->next) {
        if (view_key_of_hash(view, h->hash, (uint8_t[32]){0}) != NULL) {
            return false;
        }
    }
    return fsm_reads_hold(p->clone, consensus_fsm(cfg->consensus), with_new);
}

static void plan_queue(struct plan *p)
{
    struct list *const plans = &p->call->api->plans;
    struct list *next = p->is_urgent ? plans->next : plans;

    while (next != plans && LIST_ENTRY(next, struct plan, link)->is_urgent) {
        next = next->next;
    }
    list_push_back(next, &p->link); /* This inserts it before @next. */
}

/* Moves the waiting plans of @team behind all others, unless they are urgent. */
static void plan_end_turn(struct api *a, struct slice team)
{
    struct list own;

    list_init(&own);
    LIST_EACH_SAFE (it, &a->plans) {
        const struct plan *p = LIST_ENTRY(it, struct plan, link);

        if (!p->is_urgent && slice_eq(p->team, team)) {
            list_remove(it);
            list_push_back(&own, it);
        }
    }
    list_splice_back(&a->plans, &own);
}

/* An answer or a preview describes the moment of its clone, so only a change can be outdated. */
static void plan_on_done(struct letter *l)
{
    struct call *c = CONTAINER_OF(l, struct call, letter);
    struct api *a = c->api;
    struct plan *p = a->planning;
    struct fsm *clone = p->clone;
    struct view *view = p->view;
    const bool writes = p->then != NULL && !c->input.dry_run;
    const bool is_revoked = writes && !plan_has_changed(c) && auth_has_ended(c);
    const bool is_outdated = writes && !is_revoked && !plan_is_current(p);
    const bool repeats = is_outdated && ++p->tries < PLAN_TRIES_MAX;

    team_pace_charge(&c->pace, p->cpu_us);
    plan_end_turn(a, c->within);
    if (is_revoked || is_outdated) {
        plan_abandon(p);
    }
    if (repeats && p->tries <= PLAN_TRIES_STRICT) {
        list_push_front(&a->plans, &p->link);
    } else if (repeats) {
        plan_queue(p);
    }
    a->planning = NULL;
    plan_start_next(a);
    if (is_revoked) {
        call_error(c, 401, "unauthorized", "The token or login has ended. Nothing was changed.");
    } else if (!is_outdated) {
        plan_accept(p);
    } else if (!repeats) {
        call_error(c, 409, "conflict", "Other calls keep changing the same resources. Retry.");
    }
    fsm_free(clone);
    view_unref(view);
}

static void plan_work(void *arg)
{
    struct plan *p = arg;
    const uint64_t began_us = team_pace_cpu_us();

    plan_attempt(p, SIZE_MAX);
    p->cpu_us = team_pace_cpu_us() - began_us;
    p->call->letter.deliver = plan_on_done;
    mailbox_send(p->call->api->cfg.raft_mailbox, &p->call->letter);
}

static void plan_start(struct plan *p)
{
    const struct api_cfg *cfg = &p->call->api->cfg;
    const struct view *view = gov_newest(cfg->gov);

    p->call->api->planning = p;
    p->clone = fsm_clone(consensus_fsm(cfg->consensus));
    fsm_reads_begin(p->clone);
    p->view = view != NULL ? view_ref((struct view *)view) : NULL;
    p->secrets = *gov_secrets(cfg->gov);
    p->secrets.hooks = (struct view_secret_hooks){
        .vault = p->secrets.hooks.vault != NULL ? plan_read_vault : NULL, .arg = p->call};
    if (thread_run_detached("planner", plan_work, p) != 0) {
        p->secrets = *gov_secrets(cfg->gov);
        plan_work(p); /* A long turn is better than a revocation that fails. */
    }
}

static void plan_enqueue(struct call *c)
{
    plan_queue(c->queued_plan);
    plan_start_next(c->api);
}

/* A team's calls may all have passed its pace before the first one was charged. A call that has
 * changed something must not be refused for that, or for a shutdown. */
static void plan_start_next(struct api *a)
{
    while (a->planning == NULL && !list_empty(&a->plans)) {
        struct plan *p = LIST_FIRST(&a->plans, struct plan, link);
        struct call *c = p->call;

        list_remove(&p->link);
        c->run = plan_enqueue;
        if (!p->is_urgent && a->cfg.is_draining(a->cfg.arg) &&
            clock_mono_us(clock_system()) > p->queued_us + PLAN_DRAIN_US) {
            call_result(c, &(struct fsm_result){.status = Q_ECANCELED});
        } else if (p->tries > 0 || plan_has_changed(c) || !team_pace_defer(&c->pace)) {
            plan_start(p);
        }
    }
}

/* Whether the running plan has been outdated before, and @c might do that again. */
static bool plan_must_yield(const struct call *c)
{
    const struct plan *other = c->api->planning;

    return other != NULL && other->tries > 0 && other->tries <= PLAN_TRIES_STRICT &&
           c->change.n_ops > 0 && !c->input.dry_run &&
           (c->within.n == 0 || other->team.n == 0 || slice_eq(c->within, other->team));
}

void plan_run(struct call *c, void (*plan)(struct call *c))
{
    struct plan *p = arena_alloc(&c->arena, sizeof *p);

    ASSERT(c->plan == NULL);
    *p = (struct plan){.call = c, .run = plan, .team = c->within};
    plan_attempt(p, FSM_WORK_SMALL);
    if (p->work <= p->allowance && (p->then == NULL || !plan_must_yield(c))) {
        plan_accept(p);
        return;
    }
    plan_abandon(p);
    p->is_urgent = p->work <= p->allowance || plan_has_changed(c);
    p->queued_us = clock_mono_us(clock_system());
    c->queued_plan = p;
    plan_enqueue(c);
}
