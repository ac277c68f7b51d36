#include "node/gov/view/view_ranking.h"

#include "node/gov/view/view_i.h"
#include "raft/state/conditions/fsm_ranking.h"

/* The route may have changed since @s was made. Targets that @s lacks follow in the listed order,
 * and those without weight come last. */
static void ranking_fill(const struct view_route *r, const struct quality_state *s,
                         struct view_ranking *ret)
{
    size_t ranks[ROUTE_TARGETS_MAX] = {0};

    ret->route = r;
    for (size_t i = 0; i < r->spec.targets.n; i++) {
        const struct quality_target *t = quality_find(s, r->targets[i].hash);
        size_t at = i;

        ranks[i] = t != NULL ? (size_t)(t - s->targets) : s->n;
        ret->weight[i] = (uint8_t)(t != NULL && t->weight > 0 ? t->weight : QUALITY_WEIGHT_MIN);
        if (r->targets[i].spec->weight == 0) {
            ranks[i] = SIZE_MAX;
            ret->weight[i] = 0;
        }
        for (; at > 0 && ranks[ret->order[at - 1]] > ranks[i]; at--) {
            ret->order[at] = ret->order[at - 1];
        }
        ret->order[at] = (uint8_t)i;
    }
    ret->verdict =
        ranks[ret->order[0]] < s->n ? s->targets[ranks[ret->order[0]]].verdict : QUALITY_UNDECIDED;
}

struct view_table *view_build_rankings(const struct fsm *f, const struct view_table *routes,
                                       uint64_t stamp)
{
    struct view_table *t = view_table_new(stamp);
    const struct strmap_entry *e;
    struct quality_state state;

    for (size_t i = 0; (e = strmap_next(&routes->map, &i)) != NULL;) {
        const struct view_route *r = e->value;
        if (r->spec.strategy == SPEC_ROUTE_QUALITY) {
            struct view_ranking *ranking = arena_zalloc(&t->arena, sizeof *ranking);
            quality_state_read(&r->spec.quality, fsm_ranking(f, r->name), &state);
            ranking_fill(r, &state, ranking);
            (void)strmap_put(&t->map, r->name, ranking);
        }
    }
    return t;
}

const struct view_ranking *view_ranking_find(const struct view *v, const struct view_route *r)
{
    return strmap_get(&v->rankings->map, r->name);
}

const struct view_route *view_ranking_next(const struct view *v, size_t *at)
{
    const struct strmap_entry *e = strmap_next(&v->rankings->map, at);

    return e != NULL ? ((const struct view_ranking *)e->value)->route : NULL;
}
