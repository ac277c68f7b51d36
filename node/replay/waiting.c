/* Takes a call through both sides. As on a worker, it waits for what others have reserved, and
 * smaller requests overtake it. So a side may decide it after later calls. */
#include "base/capacity/memory_budget.h"
#include "base/check.h"
#include "base/mem.h"
#include "node/replay/replay_i.h"

#define WAITING_MAX (memory_scaled(1024) + 128) /* Further requests are refused at once. */

struct waiting_call {
    const struct replay_call *call;
    struct arena arena;
    struct replay_outcome outcomes[2];
    struct waiting_place {
        struct list link;
        struct waiting_call *of;
        struct replay_outcome *outcome; /* The refusal, while it waits. */
    } places[2];
    unsigned n_open;
};

static struct waiting_place *waiting_place(struct list *link)
{
    return LIST_ENTRY(link, struct waiting_place, link);
}

static void waiting_release(struct replay *r, struct waiting_call *w)
{
    if (--w->n_open > 0) {
        return;
    }
    if (w->call->at_us >= r->cfg.since_us) {
        replay_compare(w->call, w->outcomes);
        replay_tally(r, w->call, w->outcomes, &w->arena);
    }
    arena_deinit(&w->arena);
    mem_free(w);
}

static void waiting_decide(struct replay_side *s, struct waiting_place *p)
{
    struct list *next = s->waiting.next;

    *p->outcome = replay_decide(s, p->of->call, &p->of->arena);
    if (p->outcome->awaited == NULL || s->n_waiting >= WAITING_MAX) {
        return;
    }
    while (next != &s->waiting && waiting_place(next)->outcome->need <= p->outcome->need) {
        next = next->next;
    }
    list_push_back(next, &p->link);
    p->outcome->awaited->n_flights++; /* This keeps the account. */
    p->of->n_open++;
    s->n_waiting++;
}

/* Ends the waits that are over by @now_us or, with @retries, whose requests fit now. */
static void waiting_sweep(struct replay_side *s, uint64_t now_us, bool retries)
{
    LIST_EACH_SAFE (it, &s->waiting) {
        struct waiting_place *p = waiting_place(it);
        struct replay_account *a = p->outcome->awaited;

        if (retries ? p->outcome->need <= a->rule.of->spec.limit - a->spent - a->held
                    : now_us > p->of->call->at_us + (uint64_t)PARK_MS * 1000) {
            list_remove(it);
            a->n_flights--;
            s->n_waiting--;
            if (retries) {
                waiting_decide(s, p);
            }
            waiting_release(s->replay, p->of);
        }
    }
}

void replay_wake(struct replay_side *s, uint64_t until_us)
{
    while (s->n_waiting > 0) {
        const uint64_t next_us = replay_next_end_us(s);

        waiting_sweep(s, next_us < until_us ? next_us : until_us, false);
        if (s->n_waiting == 0 || next_us > until_us) {
            return;
        }
        replay_advance(s, next_us);
        waiting_sweep(s, next_us, true);
    }
}

void replay_submit(struct replay *r, struct replay_call *c)
{
    struct waiting_call *w = mem_alloc(sizeof *w);

    w->call = c;
    w->n_open = 1;
    arena_init(&w->arena, &r->pool);
    if (!replay_recall(r, c, &w->arena)) {
        replay_skip(r, c->at_us, REPLAY_NOTE_failed_requests);
        arena_deinit(&w->arena);
        mem_free(w);
        return;
    }
    for (size_t i = 0; i < ARRAY_LEN(r->sides); i++) {
        struct replay_side *s = &r->sides[i];
        /* The waits of the previous batch may have ended after this call began. */
        const uint64_t now_us = c->at_us > s->now_us ? c->at_us : s->now_us;

        replay_wake(s, now_us);
        replay_advance(s, now_us);
        w->places[i] = (struct waiting_place){.of = w, .outcome = &w->outcomes[i]};
        list_init(&w->places[i].link);
        waiting_decide(s, &w->places[i]);
    }
    waiting_release(r, w);
}
