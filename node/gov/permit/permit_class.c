/* Which class may take a free permit. The leader's allotments decide between nodes. The rules here
 * cover the moment before the leader has heard of a request, and the time without a leader.
 *
 * A class takes what is assured to it without regard to others. Beyond that, it must leave free
 * what they claim. A class of a better rank claims its unused allotment, or what its waiting
 * requests need if that is more. One of a worse rank claims only what is assured to it and
 * unused. At an equal rank, the allotment is claimed only against a request that exceeds its own
 * class's. Use within a guarantee ranks before all borrowing.
 *
 * The node has 10 free slots. A is allotted and assured 6, and uses 2. B, which only borrows,
 * must leave 4 free, and so may take 6. */
#include "node/gov/permit/permit_class.h"

#include "node/gov/permit/permit_hold.h"

#define CLASS_NOT_NOW (-1)

uint64_t permit_class_id(struct slice share)
{
    return slice_hash(share, 0) | (uint64_t)1 << 63;
}

uint64_t permit_class_id_lowered(int64_t priority)
{
    return (uint64_t)priority;
}

struct permit_classes *permit_classes_of(const struct permit *p)
{
    struct permit_classes *all = atomic_load(&p->classes);

    return all != NULL && atomic_load(&all->is_on) ? all : NULL;
}

struct permit *permit_class_find(const struct permit *p, uint64_t id)
{
    const struct permit_classes *all = permit_classes_of(p);
    const size_t n = all != NULL ? atomic_load(&all->n) : 0;
    struct permit *last_priority = NULL;

    for (size_t i = 0; i < n; i++) {
        const uint64_t has = atomic_load(&all->of[i].id);
        if (has == id) {
            return all->of[i].use;
        }
        if (has == permit_class_id_lowered(SHARE_PRIORITY_LAST)) {
            last_priority = all->of[i].use;
        }
    }
    return last_priority; /* The request's view is so old that its share is forgotten. */
}

bool permit_class_path(const struct permit_path *path, uint64_t id, struct permit_path *ret)
{
    ret->n = 0;
    for (size_t i = 0; i < path->n; i++) {
        struct permit *use = permit_class_find(path->permits[i], id);
        if (ret->n + 1 + (use != NULL) > PERMIT_PATH_MAX) {
            return false;
        }
        if (use != NULL) {
            ret->permits[ret->n++] = use;
        }
        ret->permits[ret->n++] = path->permits[i];
    }
    return true;
}

int64_t permit_class_used(const struct permit_class *c)
{
    const int64_t free = atomic_load(&c->use->free);

    return free < 0 ? -free : 0;
}

bool permit_class_is_modest(const struct permit_class *c, int64_t n)
{
    return permit_class_used(c) + atomic_load(&c->use->need) + n <= atomic_load(&c->guaranteed);
}

/* Whether the class is held to its allotment. Without a leader nobody would ever lift that. */
static bool class_is_held(const struct permit_class *c, bool connected)
{
    return connected && atomic_load(&c->standing) >= PERMIT_DEFERRED;
}

/* The rank of a request that would bring the class's use to @use. Lower ranks come first. */
static int class_rank(const struct permit_class *c, int64_t use)
{
    const bool is_guaranteed =
        use <= atomic_load(&c->assured) ||
        (atomic_load(&c->standing) == PERMIT_ENTITLED && use <= atomic_load(&c->guaranteed));

    return atomic_load(&c->priority) + (is_guaranteed ? 0 : SHARE_PRIORITY_LAST);
}

/* What a request of @rank must leave free for the class @other. */
static int64_t class_claim(const struct permit_class *other, int rank, bool is_allotted,
                           bool connected)
{
    const int64_t used = permit_class_used(other);
    const int other_rank = class_rank(other, used + 1);
    const bool yields = other_rank < rank || (other_rank == rank && !is_allotted);
    const int64_t unused = atomic_load(yields ? &other->allotted : &other->assured) - used;
    const int64_t need =
        other_rank < rank && !class_is_held(other, connected) ? atomic_load(&other->use->need) : 0;

    return unused > need ? unused : need;
}

/* Returns how much must stay free if @c takes @n, or CLASS_NOT_NOW. */
static int64_t class_must_leave(struct permit_classes *all, const struct permit_class *c, int64_t n,
                                uint64_t now_us, bool connected)
{
    const size_t n_classes = atomic_load(&all->n);
    int64_t use, leave = 0;
    bool is_allotted;
    int rank;

    for (size_t i = 0; i < n_classes; i++) {
        if (c->pool->window_us > 0 && permit_class_used(&all->of[i]) > 0) {
            permit_cool_due(all->of[i].use, now_us);
        }
    }
    use = permit_class_used(c) + n;
    if (n == 0 || use <= atomic_load(&c->assured) || !atomic_load(&all->is_on)) {
        return 0;
    }
    is_allotted = use <= atomic_load(&c->allotted);
    if (!is_allotted && class_is_held(c, connected)) {
        return CLASS_NOT_NOW;
    }
    rank = class_rank(c, use);
    for (size_t i = 0; i < n_classes; i++) {
        leave += &all->of[i] != c ? class_claim(&all->of[i], rank, is_allotted, connected) : 0;
    }
    return leave;
}

bool permit_class_take(struct permit_class *c, int64_t n, uint64_t now_us, bool connected)
{
    struct permit_classes *all = atomic_load(&c->pool->classes);
    int64_t leave;
    bool taken;

    (void)pthread_mutex_lock(&all->lock);
    leave = class_must_leave(all, c, n, now_us, connected);
    taken = leave != CLASS_NOT_NOW && permit_take(c->pool, n + leave, now_us, connected);
    if (taken) {
        permit_untake(c->pool, leave);
        permit_untake(c->use, -n);
    }
    (void)pthread_mutex_unlock(&all->lock);
    return taken;
}
