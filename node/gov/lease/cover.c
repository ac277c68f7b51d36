#include "node/gov/lease/cover.h"

#include "base/check.h"
#include "base/mem.h"
#include "raft/state/child/child.h"

#define COVER_RETRY_MS_MAX 256
#define COVER_PARTS        64 /* The leader grants such a part of a bound if no more is left. */

struct cover {
    struct gacct *acct; /* NULL until the budget is hard. */
    struct slot *slot;  /* It has been entered, unless it is NULL. */
    int64_t amount, lacks;
};

static void cover_on_timer(struct timer *t)
{
    cover_look(CONTAINER_OF(t, struct gov_worker, cover_timer));
}

void cover_init(struct gov_worker *w)
{
    list_init(&w->soft_calls);
    list_init(&w->other_calls);
    timer_init(&w->cover_timer, w->loop, cover_on_timer);
}

/* Whether a budget has been created or changed since the view of @r. */
static bool cover_is_older(const struct reservation *r)
{
    return view_budget_revision(r->view) < view_budget_revision(r->worker->view);
}

void cover_watch(struct reservation *r, const struct gov_reserve *q)
{
    struct gov_worker *w = r->worker;

    r->joined_revision = 0;
    r->worst_of = q->worst_of;
    if (q->worst != NULL) {
        r->worst = *q->worst;
    }
    list_push_back(q->worst != NULL ? &w->soft_calls : &w->other_calls, &r->soft_link);
    if (r->view != w->view && w->view != NULL && (q->worst != NULL || cover_is_older(r))) {
        w->joined_revision = q->worst != NULL ? w->joined_revision : 0;
        if (!timer_is_running(&w->cover_timer)) {
            timer_start(&w->cover_timer, 1);
        }
    }
}

/* --- budgets that are newer than a call --- */

/* The ledger carries the calls of a budget whose `each` has changed, and a balance is charged only
 * for what it has admitted. */
static bool cover_is_new(const struct reservation *r, const struct view_budget *b)
{
    bool is_new = b->spec.of.n == 0 && !b->spec.prepaid && !child_is_account(b->name) &&
                  view_budget_again(r->view, b) == NULL;

    for (size_t i = 0; i < r->path.n; i++) {
        is_new = is_new && r->path.budgets[i]->acct != b->acct;
    }
    return is_new;
}

/* A reservation does not keep its session or tags, so it joins no budget that selects by them. */
static void cover_join(struct gov_worker *w, struct reservation *r)
{
    const struct view_facts facts = {.user = r->is_user_inferred ? SLICE("") : slice_str(r->user),
                                     .session = SLICE(""),
                                     .asked = slice_str(r->model),
                                     .listed = SLICE("")};
    struct view_path now;

    r->joined_revision = view_budget_revision(w->view);
    if (!view_path_find(w->view, r->key, &facts, slice_str(r->provider), slice_str(r->model),
                        &now)) {
        return;
    }
    for (size_t i = 0; i < now.n; i++) {
        if (r->path.n < PATH_BUDGETS_MAX && r->n_revived < ARRAY_LEN(r->revived) &&
            cover_is_new(r, now.budgets[i])) {
            ASSERT(r->n_slots == r->path.n);
            r->path.budgets[r->path.n++] = r->revived[r->n_revived++] =
                view_budget_softened(now.budgets[i]);
            r->slots[r->n_slots] = NULL;
            r->amounts[r->n_slots++] = 0;
        }
    }
}

/* Most views change no budget, and then the calls without a soft one need no look. */
static void cover_take_older(struct gov_worker *w)
{
    if (w->joined_revision == view_budget_revision(w->view)) {
        return;
    }
    w->joined_revision = view_budget_revision(w->view);
    LIST_EACH_SAFE (it, &w->other_calls) {
        struct reservation *r = LIST_ENTRY(it, struct reservation, soft_link);

        if (!r->canceled && cover_is_older(r)) {
            r->worst = r->worst_of != NULL ? r->worst_of(r->owner) : r->bound;
            list_remove(it);
            list_push_back(&w->soft_calls, it);
        }
    }
}

/* --- credit --- */

static void cover_set_lack(struct gov_worker *w, struct cover *c, int64_t lacks)
{
    if (lacks > 0 && c->lacks == 0) {
        atomic_fetch_add(&c->acct->uncovered, 1);
    } else if (lacks == 0 && c->lacks > 0) {
        atomic_fetch_sub(&c->acct->uncovered, 1);
        worker_wake_manager(w, c->acct); /* It lets parked requests try again. */
    }
    c->lacks = lacks;
}

/* Returns whether budget @i of @r still lacks credit. A call of an earlier window or incarnation
 * is not charged to the present slot, and so needs none. */
static bool cover_fill(struct gov_worker *w, struct reservation *r, size_t i)
{
    struct cover *c = &r->covers[i];
    struct slot *s = atomic_load_explicit(&c->acct->cur, memory_order_acquire);
    int64_t part;

    if (r->slots[i] == NULL && s != NULL && s->inc == r->inc) {
        slot_enter(r->slots[i] = s);
    }
    if (s != NULL && r->slots[i] != s) {
        cover_set_lack(w, c, 0);
        return false;
    }
    part = s != NULL ? MIN(c->lacks, atomic_load(&s->avail)) : 0;
    if (part > 0 && (c->slot == NULL ? slot_take(s, part) : slot_take_more(s, part))) {
        c->slot = s;
        c->amount += part;
        worker_note_open(w, r);
        cover_set_lack(w, c, c->lacks - part);
    }
    if (c->lacks > 0) {
        part = c->lacks / COVER_PARTS + 1;
        gacct_raise_add(c->acct, c->lacks - part);
        gacct_raise_add(c->acct, part);
        worker_wake_manager(w, c->acct);
    }
    return c->lacks > 0;
}

/* Most open calls have the same budgets, so the last answer is kept. */
struct cover_seen {
    const struct view_budget *budget;
    bool is_hard;
};

static bool cover_is_due(const struct view *v, const struct view_budget *b, struct cover_seen *seen)
{
    if (seen->budget != b) {
        const struct view_budget *is = view_is_stand_in(b) ? NULL : view_budget_again(v, b);

        *seen = (struct cover_seen){b, is != NULL && is->acct == b->acct &&
                                           is->spec.mode == SPEC_MODE_HARD};
    }
    return seen->is_hard;
}

/* Returns whether @r lacks credit. */
static bool cover_call(struct gov_worker *w, struct reservation *r, struct cover_seen *seen)
{
    bool lacks = false;

    if (r->joined_revision != view_budget_revision(w->view) && cover_is_older(r)) {
        cover_join(w, r);
    }
    for (size_t i = 0; i < r->n_slots; i++) {
        const struct view_budget *b = r->path.budgets[i];
        struct cover *c = r->covers != NULL ? &r->covers[i] : NULL;

        if (b->spec.mode == SPEC_MODE_HARD) {
            continue;
        }
        if (!cover_is_due(w->view, b, &seen[i])) {
            if (c != NULL) {
                cover_set_lack(w, c, 0);
            }
            continue;
        }
        if (c == NULL) {
            r->covers = mem_zalloc(PATH_BUDGETS_MAX * sizeof *r->covers);
            c = &r->covers[i];
        }
        c->acct = c->acct != NULL ? c->acct : gacct_ref(view_budget_acct(b));
        cover_set_lack(w, c, i128_to_i64_sat(bound_for_budget(&r->worst, &b->spec)) - c->amount);
        lacks = (c->lacks > 0 && cover_fill(w, r, i)) || lacks;
    }
    return lacks;
}

void cover_look(struct gov_worker *w)
{
    struct cover_seen seen[PATH_BUDGETS_MAX];
    bool lacks = false;

    cover_take_older(w);
    if (list_empty(&w->soft_calls) || w->closing) {
        w->cover_ms = 0;
        return;
    }
    memset(seen, 0, sizeof seen);
    LIST_EACH (it, &w->soft_calls) {
        struct reservation *r = LIST_ENTRY(it, struct reservation, soft_link);

        if (r->view != w->view) { /* One that is parked may yet be admitted by its own view. */
            lacks = r->step == RESERVATION_PARKED || cover_call(w, r, seen) || lacks;
        }
    }
    w->cover_ms = lacks ? MIN(2 * w->cover_ms + 1, COVER_RETRY_MS_MAX) : 0;
    if (lacks) {
        timer_start(&w->cover_timer, w->cover_ms);
    }
}

int64_t cover_held(const struct reservation *r, size_t i)
{
    return r->covers != NULL ? r->covers[i].amount : 0;
}

int64_t cover_take(struct reservation *r, const struct slot *s)
{
    for (struct cover *c = r->covers; c < r->covers + PATH_BUDGETS_MAX; c++) {
        if (c->slot == s) {
            const int64_t amount = c->amount;

            c->amount = 0;
            return amount;
        }
    }
    return 0;
}

void cover_end(struct reservation *r)
{
    for (size_t i = 0; i < PATH_BUDGETS_MAX; i++) {
        struct cover *c = &r->covers[i];

        if (c->slot != NULL) {
            slot_untake(c->slot, c->amount);
        }
        cover_set_lack(r->worker, c, 0);
        gacct_unref(c->acct);
    }
    mem_free(r->covers);
    r->covers = NULL;
}
