/* Serves the queries of nodes from before feature level 8, during an upgrade. They join rows for
 * each query, and find the tangled ones by keys that several rows have: the identity of a span, its
 * roles as one with usage and as a parent, and a team's minutes. */
#include "node/telemetry/scan/scan_i.h"

#define LEVEL7_HAS_USAGE 2u
#define LEVEL7_HAS_CHILD 3u
#define LEVEL7_ROLE      3u
#define LEVEL7_KEYS_MAX  3
#define LEVEL7_TAGS      (TANGLE_LINK_TAGS | QUERY_BIT(id) | QUERY_BIT(trace) | QUERY_BIT(parent))

static uint64_t level7_span(const struct row *r, struct slice id)
{
    return slice_hash(id, tangle_trace(r)) & ~(uint64_t)LEVEL7_ROLE;
}

/* Returns the key of a span, or of the span that is a request's parent; otherwise 0. */
static uint64_t level7_identity(const struct row *r)
{
    const struct slice id = r->kind == ROW_REQUEST ? r->parent : r->id;

    return id.n > 0 && tangle_is_record(r->kind) ? level7_span(r, id) : 0;
}

static size_t level7_keys(const struct row *r, uint64_t ret[LEVEL7_KEYS_MAX])
{
    size_t n;

    ret[0] = level7_identity(r);
    n = ret[0] != 0;
    if (r->kind == ROW_REQUEST || !tangle_is_record(r->kind)) {
        return n;
    }
    if ((r->input_tokens | r->output_tokens | r->cached_tokens | row_cost(r)) != 0) {
        ret[n++] = level7_span(r, r->id) | LEVEL7_HAS_USAGE;
    }
    if (r->parent.n > 0) {
        ret[n++] = level7_span(r, r->parent) | LEVEL7_HAS_CHILD;
    }
    return n;
}

void level7_list(struct scan *c)
{
    struct selection *s = &c->selection;
    const struct row *r = &s->entity.item.row;
    uint64_t keys[TANGLE_LINKS_MAX];

    scope_kinds(c, ROW_REQUEST, ROW_TRACE - 1);
    selection_view(s, LEVEL7_TAGS);
    for (size_t k = 0; k < s->n; k++) {
        selection_load(s, s->v[k]);
        for (size_t n = level7_keys(r, keys); n-- > 0;) {
            if (c->request.op == SCAN_KEYS) {
                buf_add_u64le(&c->data, keys[n]);
            } else if (keyset_has(&c->keys, keys[n])) {
                (void)keyset_add(&c->found, keys[n]);
            }
        }
        for (size_t n = c->request.op == SCAN_KEYS ? tangle_end_minutes(r, keys) : 0; n-- > 0;) {
            (void)keyset_add(&c->found, keys[n]);
        }
    }
}

static bool level7_is_tangled(const struct keyset *tangled, const struct row *r)
{
    uint64_t keys[TANGLE_LINKS_MAX];
    bool is = keyset_has(tangled, level7_identity(r));

    for (size_t n = tangle_end_minutes(r, keys); n-- > 0 && !is;) {
        is = keyset_has(tangled, keys[n] | 1);
    }
    return is;
}

static bool level7_keeps_tangled(const void *arg, const struct entity *e)
{
    return level7_is_tangled(arg, &e->item.row);
}

static bool level7_keeps_whole(const void *arg, const struct entity *e)
{
    return !level7_is_tangled(arg, &e->item.row);
}

void level7_keep(struct scan *c, bool is_tangled)
{
    if (c->keys.n > 0) {
        selection_keep(&c->selection, LEVEL7_TAGS,
                       is_tangled ? level7_keeps_tangled : level7_keeps_whole, &c->keys);
    } else if (is_tangled) {
        c->selection.n = 0;
    }
}
