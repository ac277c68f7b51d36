#include "node/telemetry/formats/groups.h"

static struct slice groups_key(const struct row *r, size_t by, enum row_kind kind)
{
    const struct slice *key = (const void *)((const char *)r + by);

    return kind == GROUPS_ANY || r->kind == (uint64_t)kind ? *key : SLICE("");
}

void groups_init(struct groups *g, const struct row *rows, size_t n, size_t by, enum row_kind kind)
{
    arena_init(&g->arena, NULL);
    strmap_init(&g->index);
    g->v = arena_zalloc(&g->arena, (n + 1) * sizeof *g->v);
    g->n = 0;
    for (size_t i = 0; i < n; i++) {
        struct slice key = groups_key(&rows[i], by, kind);
        struct group *to;

        if (key.n == 0) {
            continue;
        }
        to = strmap_get(&g->index, key);
        if (to == NULL) {
            to = &g->v[g->n++];
            to->key = key;
            (void)strmap_put(&g->index, key, to);
        }
        to->n++;
    }
    for (size_t i = 0; i < g->n; i++) {
        g->v[i].rows = arena_alloc(&g->arena, g->v[i].n * sizeof *rows);
        g->v[i].n = 0;
    }
    for (size_t i = 0; i < n; i++) {
        struct slice key = groups_key(&rows[i], by, kind);
        if (key.n > 0) {
            struct group *to = strmap_get(&g->index, key);
            to->rows[to->n++] = rows[i];
        }
    }
}

void groups_deinit(struct groups *g)
{
    strmap_deinit(&g->index);
    arena_deinit(&g->arena);
}

struct group groups_get(const struct groups *g, struct slice key)
{
    const struct group *found = key.n > 0 ? strmap_get(&g->index, key) : NULL;

    return found != NULL ? *found : (struct group){.key = key};
}
