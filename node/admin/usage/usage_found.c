#include "node/admin/usage/usage_found.h"

#include <string.h>

#include "base/mem.h"
#include "base/plant.h"

#define USAGE_FOUND_TEXT_MAX 16384

static const struct table_type usage_found_type = {.name = "found usage"};

static struct buf usage_found_text(struct slice s)
{
    struct buf b;

    buf_init(&b, USAGE_FOUND_TEXT_MAX);
    buf_add_slice(&b, s);
    return b;
}

struct usage_found *usage_found_new(struct slice query, struct slice after)
{
    struct usage_found *f = mem_zalloc(sizeof *f);

    list_init(&f->link);
    f->query = usage_found_text(query);
    f->after = usage_found_text(after);
    f->until = usage_found_text(SLICE(""));
    table_init(&f->groups, &usage_found_type);
    return f;
}

void usage_found_free(struct usage_found *f)
{
    if (f == NULL) {
        return;
    }
    list_remove(&f->link);
    buf_deinit(&f->query);
    buf_deinit(&f->after);
    buf_deinit(&f->until);
    table_deinit(&f->groups);
    mem_free(f);
}

static bool usage_found_in_range(const struct usage_found *f, struct slice key)
{
    return (f->after.n == 0 || slice_cmp(key, buf_slice(&f->after)) > 0) &&
           (f->until.n == 0 || slice_cmp(key, buf_slice(&f->until)) < 0);
}

/* Bounds memory by ignoring the upper half of the groups from now on. */
static void usage_found_halve(struct usage_found *f)
{
    const struct table_rec *rec = table_next(&f->groups, SLICE(""), true);
    const size_t n_kept = f->n / 2;

    for (f->n = 0; f->n < n_kept; f->n++) {
        rec = table_next(&f->groups, table_key(rec), false);
    }
    buf_clear(&f->until);
    buf_add_slice(&f->until, table_key(rec));
}

static void usage_group_add(struct usage_group *g, const struct usage_group *more)
{
    usage_sums_add(&g->sums, &more->sums);
    g->bound_pusd += more->bound_pusd;
    g->unpriced += more->unpriced;
    g->flat_pusd += more->flat_pusd;
    g->traced_pusd += more->traced_pusd;
    g->cost_corrections_pusd += more->cost_corrections_pusd;
    g->charged_corrections_pusd += more->charged_corrections_pusd;
    g->has_use = g->has_use || more->has_use;
}

static void usage_found_enter(struct usage_found *f, struct slice key,
                              const struct usage_group *more)
{
    struct usage_group g = {.unpriced = 0};
    const struct table_rec *rec;
    struct table_place place;

    usage_group_add(&f->total, more);
    if (!usage_found_in_range(f, key)) {
        return;
    }
    rec = table_find(&f->groups, key, &place);
    if (rec != NULL) {
        memcpy(&g, table_value(rec).p, sizeof g);
    }
    usage_group_add(&g, more);
    if (!g.has_use && g.cost_corrections_pusd == 0 && g.charged_corrections_pusd == 0) {
        (void)table_remove(&f->groups, key);
        f->n -= rec != NULL;
        return;
    }
    table_put_at(&f->groups, &place, key, slice_of((const char *)&g, sizeof g));
    f->n += rec == NULL;
    if (f->n == (PLANTED(groups_few) ? 1024 : USAGE_FOUND_MAX)) {
        usage_found_halve(f);
    }
}

void usage_found_add(struct usage_found *f, struct slice key, const struct usage_row *r)
{
    const struct slice mark = usage_dims_tag(r->dims.at[USAGE_TAGS], SLICE(USAGE_MARK));
    struct usage_group g = {.sums = r->sums, .has_use = true};

    if (slice_eq(mark, SLICE(USAGE_MARK_BOUND)) || slice_eq(r->node, SLICE("recovered"))) {
        g.bound_pusd = r->sums.cost_pusd;
    }
    g.unpriced = slice_eq(mark, SLICE(USAGE_MARK_UNPRICED)) ? r->sums.requests : 0;
    g.flat_pusd = slice_eq(mark, SLICE(USAGE_MARK_FLAT)) ? r->sums.cost_pusd : 0;
    f->amounts_differ = f->amounts_differ || r->sums.discount_pusd != 0 || r->sums.markup_pusd != 0;
    usage_found_enter(f, key, &g);
}

void usage_found_add_traced(struct usage_found *f, struct slice key, i128 pusd)
{
    f->has_traced = true;
    usage_found_enter(f, key, &(struct usage_group){.traced_pusd = pusd, .has_use = true});
}

void usage_found_add_correction(struct usage_found *f, struct slice key, const struct usage_sums *s)
{
    const struct usage_group g = {.cost_corrections_pusd = s->cost_pusd,
                                  .charged_corrections_pusd = usage_sums_charged(s)};

    f->has_corrections = true;
    f->amounts_differ = f->amounts_differ || s->markup_pusd != 0;
    usage_found_enter(f, key, &g);
}

bool usage_found_next(const struct usage_found *f, struct slice key, struct slice *ret_key,
                      struct usage_group *ret, bool *ret_end)
{
    const struct table_rec *rec = table_next(&f->groups, key, key.n == 0);
    bool is_here = rec != NULL && usage_found_in_range(f, table_key(rec));

    *ret_end = !is_here && f->until.n == 0;
    if (is_here) {
        *ret_key = table_key(rec);
        memcpy(ret, table_value(rec).p, sizeof *ret);
    }
    return is_here;
}

/* --- the cache of results --- */

static void usage_cache_drop(struct usage_cache *k, struct usage_found *f)
{
    usage_found_free(f);
    k->n--;
}

static void usage_cache_on_timer(struct timer *t)
{
    usage_cache_deinit(CONTAINER_OF(t, struct usage_cache, timer));
}

void usage_cache_init(struct usage_cache *k, struct loop *loop)
{
    list_init(&k->all);
    k->n = 0;
    timer_init(&k->timer, loop, usage_cache_on_timer);
}

void usage_cache_deinit(struct usage_cache *k)
{
    timer_stop(&k->timer);
    while (!list_empty(&k->all)) {
        usage_cache_drop(k, LIST_FIRST(&k->all, struct usage_found, link));
    }
}

void usage_cache_put(struct usage_cache *k, struct usage_found *f)
{
    LIST_EACH_SAFE (it, &k->all) {
        struct usage_found *old = LIST_ENTRY(it, struct usage_found, link);
        if (slice_eq(buf_slice(&old->query), buf_slice(&f->query))) {
            usage_cache_drop(k, old);
        }
    }
    if (k->n == USAGE_CACHE_MAX) {
        usage_cache_drop(k, LIST_ENTRY(k->all.prev, struct usage_found, link));
    }
    list_push_front(&k->all, &f->link);
    f->made_ms = loop_now_ms(k->timer.loop);
    k->n++;
    timer_start(&k->timer, USAGE_FOUND_MS);
}

const struct usage_found *usage_cache_find(const struct usage_cache *k, struct slice query,
                                           struct slice after, size_t n)
{
    LIST_EACH (it, &k->all) {
        const struct usage_found *f = LIST_ENTRY(it, struct usage_found, link);
        struct slice key = after;
        struct usage_group g;
        bool end = false;
        if (!slice_eq(buf_slice(&f->query), query) ||
            f->made_ms + USAGE_FOUND_MS < loop_now_ms(k->timer.loop) ||
            slice_cmp(after, buf_slice(&f->after)) < 0) {
            continue;
        }
        for (size_t i = 0; i <= n && usage_found_next(f, key, &key, &g, &end); i++) {
            if (i == n) {
                return f;
            }
        }
        return end ? f : NULL;
    }
    return NULL;
}
