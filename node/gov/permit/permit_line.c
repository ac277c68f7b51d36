/* The queue of a provider: on each worker a line for each team and limit. Only the line whose turn
 * it is (permit_turn.h) tries. When its first request is short of another limit, that request goes
 * to the line for that one, so that it holds up nobody who could go. */
#include "base/check.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/gov/permit/permit_class.h"
#include "node/gov/permit/permit_hold_i.h"
#include "node/gov/permit/permit_turn.h"

#define LINE_FULL      1024 /* With so many in a worker's lines only short ones grow, */
#define LINE_SHORT     16   /* to this length, */
#define LINE_HOLDS_MAX 2048 /* and with so many none. */
#define LINE_LOOK_MS   250  /* Lines are looked at so often at least. */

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

static uint64_t line_since_us(const struct permit_hold *h)
{
    return h->until_us - h->queue_ms * 1000;
}

/* Of its team, for what it is short of; NULL: none yet. */
static struct permit_line *line_find(const struct permit_hold *h)
{
    LIST_EACH (it, &h->desk->lines) {
        struct permit_line *line = LIST_ENTRY(it, struct permit_line, link);
        if (line->turn.team == h->team && line->turn.permit == h->path.permits[h->short_of]) {
            return line;
        }
    }
    return NULL;
}

bool permit_line_admits(const struct permit_hold *h)
{
    const struct permit *p = h->path.permits[h->short_of];
    const struct permit_line *line;

    if (h->queue_ms == 0 || !line_is_providers(p)) {
        return false;
    }
    if (p->of_class != NULL && permit_class_is_modest(p->of_class, h->amounts[h->short_of])) {
        return true; /* Others cannot fill the queue against a guarantee. */
    }
    line = h->desk->n_lined >= LINE_FULL ? line_find(h) : NULL;
    if (h->desk->n_lined >= LINE_HOLDS_MAX || (line != NULL && line->n >= LINE_SHORT)) {
        return false;
    }
    /* A class may be allotted more at any time, so no wait is certain to be too long. */
    return p->of_class != NULL ||
           permit_hold_next_us(p, permit_hold_now_us(h->desk), h->amounts[h->short_of]) / 1000 <
               h->queue_ms;
}

bool permit_line_is_ahead(struct permit_hold *h)
{
    for (size_t i = 0; h->queue_ms > 0 && i < h->path.n; i++) {
        if (atomic_load(&h->path.permits[i]->turns.n) > 0 && !permit_hold_is_classed(h, i) &&
            line_is_providers(h->path.permits[i])) {
            h->short_of = i;
            return true;
        }
    }
    return false;
}

/* When something may be free for the first of a line. */
static void line_arm(struct permit_desk *d)
{
    uint64_t now_us = permit_hold_now_us(d), ms = LINE_LOOK_MS;

    LIST_EACH (it, &d->lines) {
        const struct permit_line *line = LIST_ENTRY(it, struct permit_line, link);
        const struct permit_hold *h = LIST_FIRST(&line->holds, struct permit_hold, link);
        struct permit *p = permit_class_pool(line->turn.permit);
        int64_t lacks = h->amounts[h->short_of] - atomic_load(&p->free);
        uint64_t next_us = 0;
        if (permit_turn_is_next(&line->turn)) {
            permit_hold_note_size(h);
            next_us = permit_next_us(p, lacks > 0 ? lacks : 1, now_us);
        }
        if (next_us > 0 && next_us / 1000 + 1 < ms) {
            ms = next_us / 1000 + 1;
        }
    }
    if (d->n_lined > 0) {
        timer_start(&d->line_timer, ms);
    }
}

static void line_add(struct permit_hold *h)
{
    h->line = line_find(h);
    if (h->line == NULL) {
        h->line = mem_zalloc(sizeof *h->line);
        list_init(&h->line->holds);
        list_push_back(&h->desk->lines, &h->line->link);
        permit_turn_join(&h->line->turn, h->path.permits[h->short_of], h->team,
                         h->amounts[h->short_of], line_since_us(h));
    }
    list_push_back(&h->line->holds, &h->link);
    h->line->n++;
    permit_hold_count(h);
}

static void line_remove(struct permit_hold *h)
{
    struct permit_line *line = h->line;
    struct permit *p = line->turn.permit; /* On the hold's path, so it outlives the line. */

    list_remove(&h->link);
    h->line = NULL;
    if (--line->n == 0) {
        permit_turn_leave(&line->turn);
        list_remove(&line->link);
        mem_free(line);
    }
    if (atomic_load(&p->turns.n) > 0) {
        permit_hold_wake(h->desk, p); /* The turn may be another worker's now. */
    }
}

void permit_line_leave(struct permit_hold *h)
{
    line_remove(h);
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

void permit_line_enter(struct permit_hold *h)
{
    struct permit_desk *d = h->desk;

    h->step = HOLD_PARKED;
    h->until_us = permit_hold_now_us(d) + h->queue_ms * 1000;
    line_add(h);
    d->n_lined++;
    timer_init(&h->timer, d->loop, line_on_late);
    timer_start(&h->timer, h->queue_ms);
    line_arm(d);
    metric_inc(METRIC_limit_queued_total);
}

/* While a class is in force, its allotment decides what the node gives back. */
static bool line_is_owed(const struct permit_line *line)
{
    const struct permit *p = line->turn.permit;

    if (p->of_class != NULL && permit_classes_of(p->of_class->pool) == NULL) {
        p = p->of_class->pool;
    }
    return atomic_load(&p->owed);
}

static struct permit_line *line_next(struct permit_desk *d, uint64_t turn)
{
    LIST_EACH (it, &d->lines) {
        struct permit_line *line = LIST_ENTRY(it, struct permit_line, link);
        if (line->looked != turn && !line_is_owed(line) && permit_turn_is_next(&line->turn)) {
            return line;
        }
    }
    return NULL;
}

static void line_go(struct permit_line *line, struct permit_hold *h)
{
    const struct permit_hold *next =
        line->n > 1 ? LIST_ENTRY(h->link.next, struct permit_hold, link) : h;

    permit_turn_taken(&line->turn, h->amounts[h->short_of], line_since_us(next));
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
        line_remove(h);
        permit_hold_uncount(h, h->short_of);
        permit_hold_classify(h, use);
        line_add(h);
    }
}

void permit_line_serve(struct permit_desk *d)
{
    uint64_t turn = ++d->turn;
    struct permit_line *line;

    LIST_EACH_SAFE (it, &d->lines) {
        line_classify(LIST_ENTRY(it, struct permit_line, link));
    }
    while ((line = line_next(d, turn)) != NULL) {
        struct permit_hold *h = LIST_FIRST(&line->holds, struct permit_hold, link);
        size_t was = h->short_of;
        if (permit_hold_try(h)) {
            line_go(line, h);
        } else if (h->short_of != was && line_has_enough(h, was)) {
            line_remove(h);
            line_add(h);
            permit_hold_uncount(h, was);
            h->line->looked = turn;
        } else {
            h->short_of = was;
            line->looked = turn;
        }
    }
    line_arm(d);
}

void permit_line_on_timer(struct timer *t)
{
    permit_line_serve(CONTAINER_OF(t, struct permit_desk, line_timer));
}
