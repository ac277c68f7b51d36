/* The queue: on each worker a line for each team and limit. Only the line whose turn it is
 * (permit_turn.h) tries. When its first request is short of another limit, that request goes to the
 * line for that one, so that it holds up nobody who could go. Callers bound the lines by memory. */
#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/permit/permit_class.h"
#include "node/gov/permit/permit_hold_i.h"
#include "node/gov/permit/permit_turn.h"

#define LINE_LOOK_MS 250 /* Lines are looked at so often at least. */

struct permit_line { /* Never empty. */
    struct list link, holds;
    size_t n;
    struct permit_turn turn;
    uint64_t looked; /* The desk's turn in which there was nothing for it. */
};

static bool line_is_providers(const struct permit *p)
{
    struct slice name;

    return p->of_class != NULL || permit_owner(p, &name) != KIND_LIMIT;
}

/* How long @h may wait in all for its permit @i; 0: that has no queue for it. */
static uint64_t line_queue_ms(const struct permit_hold *h, size_t i)
{
    const struct permit *p = h->path.permits[i], *pool = permit_class_pool(p);
    const uint64_t own_ms =
        h->queues >= (atomic_load(&pool->is_of_target) ? QUEUES_ALL : QUEUES_OF_CALLER)
            ? atomic_load(&pool->queue_ms)
            : 0;

    return h->queue_ms > own_ms && line_is_providers(p) ? h->queue_ms : own_ms;
}

bool permit_hold_may_queue(const struct permit_hold *h)
{
    bool may = false;

    for (size_t i = 0; i < h->path.n && !may; i++) {
        may = line_queue_ms(h, i) > 0;
    }
    return may;
}

bool permit_hold_is_guaranteed(const struct permit_hold *h)
{
    const struct permit_class *c = h->path.permits[h->short_of]->of_class;

    return c != NULL && permit_class_is_modest(c, 0);
}

/* Whether what it is short of may come in the time that is left of @queue_ms. */
static bool line_is_in_time(const struct permit_hold *h, uint64_t queue_ms)
{
    const struct permit *p = h->path.permits[h->short_of];
    const uint64_t now_us = permit_hold_now_us(h->desk);
    /* A class may be allotted more at any time, so no wait is certain to be too long. */
    const uint64_t next_us =
        p->of_class != NULL ? 0 : permit_hold_next_us(p, now_us, h->amounts[h->short_of]);

    return now_us + next_us < (h->since_us != 0 ? h->since_us : now_us) + queue_ms * 1000 &&
           (h->leaves_us == 0 || now_us + next_us < h->leaves_us);
}

bool permit_line_admits(const struct permit_hold *h)
{
    const uint64_t queue_ms = line_queue_ms(h, h->short_of);

    return queue_ms > 0 && line_is_in_time(h, queue_ms);
}

bool permit_line_is_ahead(struct permit_hold *h)
{
    for (size_t i = 0; i < h->path.n; i++) {
        if (atomic_load(&h->path.permits[i]->turns.n) > 0 && !permit_hold_is_classed(h, i) &&
            line_queue_ms(h, i) > 0) {
            h->short_of = i;
            return true;
        }
    }
    return false;
}

/* Looks again when something may be free for the first of @line, unless that happens sooner. */
static void line_arm(struct permit_desk *d, const struct permit_line *line)
{
    const struct permit_hold *h = LIST_FIRST(&line->holds, struct permit_hold, link);
    struct permit *p = permit_class_pool(line->turn.permit);
    const int64_t lacks = h->amounts[h->short_of] - atomic_load(&p->free);
    uint64_t next_us = 0, ms = LINE_LOOK_MS;

    if (permit_turn_is_next(&line->turn)) {
        permit_hold_note_size(h);
        next_us = permit_next_us(p, lacks > 0 ? lacks : 1, permit_hold_now_us(d));
    }
    if (next_us > 0 && next_us / 1000 + 1 < ms) {
        ms = next_us / 1000 + 1;
    }
    if (!timer_is_running(&d->line_timer) || loop_now_ms(d->loop) + ms < d->line_timer.at_ms) {
        timer_start(&d->line_timer, ms);
    }
}

static struct permit_line *line_of(struct permit_turn *t)
{
    return t != NULL ? CONTAINER_OF(t, struct permit_line, turn) : NULL;
}

/* A line's place among those of its team is that of its first request. */
static void line_note_first(struct permit_line *line)
{
    permit_turn_set_since(&line->turn,
                          LIST_FIRST(&line->holds, struct permit_hold, link)->since_us);
}

static void line_add(struct permit_hold *h)
{
    struct permit *p = h->path.permits[h->short_of];
    struct permit_line *line = line_of(permit_turn_find(p, h->desk, h->team));
    struct list *before;

    if (line == NULL) {
        line = mem_zalloc(sizeof *line);
        list_init(&line->holds);
        list_push_back(&h->desk->lines, &line->link);
        line->turn.desk = h->desk;
        permit_turn_join(&line->turn, p, h->team, h->amounts[h->short_of], h->since_us);
    }
    /* One that comes back, as after a provider's 429, does not start at the end again. */
    before = &line->holds;
    if (line->n > 0 && h->since_us < LIST_FIRST(before, struct permit_hold, link)->since_us) {
        before = before->next;
    }
    list_push_back(before, &h->link);
    h->line = line;
    line->n++;
    line_note_first(line);
    permit_team_wait(p, h->team, h->amounts[h->short_of]);
    permit_hold_count(h);
}

/* @was: the index of its line's permit. */
static void line_remove(struct permit_hold *h, size_t was)
{
    struct permit_line *line = h->line;
    struct permit *p = line->turn.permit; /* On the hold's path, so it outlives the line. */

    list_remove(&h->link);
    h->line = NULL;
    permit_team_wait(p, h->team, -h->amounts[was]);
    if (--line->n == 0) {
        permit_turn_leave(&line->turn);
        list_remove(&line->link);
        mem_free(line);
    } else {
        line_note_first(line);
    }
    if (atomic_load(&p->turns.n) > 0) {
        permit_hold_wake(h->desk, p); /* The turn may be another worker's now. */
    }
}

void permit_line_leave(struct permit_hold *h)
{
    line_remove(h, h->short_of);
    timer_stop(&h->timer);
    if (--h->desk->n_lined == 0) {
        timer_stop(&h->desk->line_timer);
    }
}

/* It has waited for as long as it may. */
static void line_on_late(struct timer *t)
{
    struct permit_hold *h = CONTAINER_OF(t, struct permit_hold, timer);
    struct permit_refusal why;

    permit_line_leave(h);
    permit_hold_uncount(h, h->short_of);
    if (atomic_load(&h->desk->contact->lost) ||
        atomic_load(&h->desk->contact->heard_us) < h->short_us) {
        permit_hold_give_up(h, &why);
    } else {
        permit_hold_refusal(h, &why);
    }
    h->step = HOLD_NONE;
    h->cb(h->owner, &why);
}

static void line_wait_until(struct permit_hold *h, uint64_t until_us)
{
    const uint64_t now_us = permit_hold_now_us(h->desk);

    h->until_us = h->leaves_us != 0 ? MIN(until_us, h->leaves_us) : until_us;
    timer_start(&h->timer, h->until_us > now_us ? (h->until_us - now_us + 999) / 1000 : 0);
}

void permit_hold_leave_by(struct permit_hold *h, uint64_t us)
{
    h->leaves_us = MAX(us, 1u);
    if (h->step == HOLD_PARKED && h->line != NULL) {
        line_wait_until(h, h->until_us);
    }
}

void permit_line_enter(struct permit_hold *h)
{
    struct permit_desk *d = h->desk;

    h->step = HOLD_PARKED;
    h->since_us = h->since_us != 0 ? h->since_us : permit_hold_now_us(d);
    h->lined_ms = line_queue_ms(h, h->short_of);
    line_add(h);
    d->n_lined++;
    timer_init(&h->timer, d->loop, line_on_late);
    line_wait_until(h, h->since_us + h->lined_ms * 1000);
    line_arm(d, h->line);
    metric_inc(METRIC_limit_queued_total);
}

/* @h is short of another limit now. Without a queue there, it keeps its time if that limit is the
 * caller's and may have room by then. Otherwise it waits only for the leader to lend. */
static void line_change(struct permit_hold *h, size_t was)
{
    const struct permit *p = h->path.permits[h->short_of];
    const uint64_t queue_ms = line_queue_ms(h, h->short_of);
    const bool is_callers = !line_is_providers(p) && !atomic_load(&p->is_of_target);

    line_remove(h, was);
    line_add(h);
    permit_hold_uncount(h, was);
    h->lined_ms = queue_ms > 0 ? queue_ms : h->lined_ms;
    line_wait_until(h, (queue_ms > 0 || is_callers) && line_is_in_time(h, h->lined_ms)
                           ? h->since_us + h->lined_ms * 1000
                           : permit_hold_now_us(h->desk) + (uint64_t)PERMIT_PARK_MS * 1000);
}

/* While a class is in force, its allotment decides what the node gives back. Without a leader,
 * nobody would lift the hold on a team. */
static bool line_is_owed(const struct permit_line *line)
{
    const struct permit *p = line->turn.permit;

    if (p->of_class != NULL && permit_classes_of(p->of_class->pool) == NULL) {
        p = p->of_class->pool;
    } else if (p->of_class != NULL &&
               permit_hold_is_connected(line->turn.desk, permit_hold_now_us(line->turn.desk))) {
        return permit_team_is_held(p->of_class, line->turn.team);
    }
    return atomic_load(&p->owed);
}

static void line_go(struct permit_line *line, struct permit_hold *h)
{
    const struct permit_hold *next =
        line->n > 1 ? LIST_ENTRY(h->link.next, struct permit_hold, link) : h;

    permit_turn_taken(&line->turn, h->amounts[h->short_of], next->since_us);
    permit_line_leave(h);
    permit_hold_uncount(h, h->short_of);
    h->cb(h->owner, NULL);
}

/* Without a leader a part of what is free is not ours to take; only an attempt shows that. */
static bool line_has_enough(struct permit_hold *h, size_t i)
{
    uint64_t now_us = permit_hold_now_us(h->desk);
    struct permit *p = h->path.permits[i];
    bool has =
        permit_hold_take_one(h, i, now_us, now_us < atomic_load(&h->desk->contact->until_us));

    if (has) {
        permit_untake(p, h->amounts[i]);
    }
    if (has && p->of_class != NULL) {
        permit_untake(p->of_class->pool, h->amounts[i]);
    }
    return has;
}

/* The leader allots a divided limit only to classes. So requests that came before the provider had
 * shares join the class of the usual priority. @line may be gone afterwards. */
static void line_classify(struct permit_line *line)
{
    struct permit *use =
        permit_class_find(line->turn.permit, permit_class_id_lowered(SHARE_PRIORITY_USUAL));

    for (size_t n = use != NULL ? line->n : 0; n > 0; n--) {
        struct permit_hold *h = LIST_FIRST(&line->holds, struct permit_hold, link);
        if (h->path.n == PERMIT_PATH_MAX) {
            return;
        }
        line_remove(h, h->short_of);
        permit_hold_uncount(h, h->short_of);
        permit_hold_classify(h, use);
        line_add(h);
    }
}

/* Serves the lines at @p for as long as one of this worker is next. */
static void line_serve_permit(struct permit_desk *d, struct permit *p, uint64_t turn)
{
    struct permit_line *line;

    while ((line = line_of(permit_turn_next(p, d))) != NULL && line->looked != turn &&
           !line_is_owed(line)) {
        struct permit_hold *h = LIST_FIRST(&line->holds, struct permit_hold, link);
        const size_t was = h->short_of;
        if (permit_hold_try(h)) {
            line_go(line, h);
        } else if (h->short_of != was &&
                   (line_has_enough(h, was) ||
                    (line_queue_ms(h, was) == 0 && line_queue_ms(h, h->short_of) > 0))) {
            line_change(h, was);
            h->line->looked = turn;
        } else {
            h->short_of = was;
            line->looked = turn;
        }
    }
}

void permit_line_serve(struct permit_desk *d)
{
    const uint64_t turn = ++d->turn;
    struct list all;

    LIST_EACH_SAFE (it, &d->lines) {
        line_classify(LIST_ENTRY(it, struct permit_line, link));
    }
    list_init(&all);
    list_splice_back(&all, &d->lines);
    while (!list_empty(&all)) { /* A callback may end any line, or begin one. */
        struct permit_line *line = LIST_FIRST(&all, struct permit_line, link);
        struct permit *p = permit_ref(line->turn.permit);

        list_remove(&line->link);
        list_push_back(&d->lines, &line->link);
        line_serve_permit(d, p, turn);
        permit_unref(p);
    }
    LIST_EACH (it, &d->lines) {
        line_arm(d, LIST_ENTRY(it, struct permit_line, link));
    }
}

void permit_line_on_timer(struct timer *t)
{
    permit_line_serve(CONTAINER_OF(t, struct permit_desk, line_timer));
}
