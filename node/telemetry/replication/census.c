#include "node/telemetry/replication/census.h"

#include "base/check.h"
#include "node/telemetry/placement/placement.h"
#include "node/telemetry/replication/replication_i.h"

/* A store that has been replaced since the survey @s does not have what that survey saw. */
static bool census_heard(const struct census *c, uint64_t id, const struct keeper_member_status *s)
{
    for (size_t i = 0; i < c->n_nodes; i++) {
        if (c->nodes[i].call.to == id) {
            return c->nodes[i].responded &&
                   (s == NULL || !s->is_known || s->store_id == c->nodes[i].catalog.store_id);
        }
    }
    return false;
}

/* The last survey counted a member's last copies against the members that it could reach. That
 * holds now only if at most one more member is silent. */
static bool census_is_partial(const struct census *c)
{
    const struct fsm *f = consensus_fsm(c->owner->consensus);
    size_t n_silent = 0, n_new = 0, n_loose = 0;

    for (const struct member *m = fsm_member_next(f, NULL); m != NULL; m = fsm_member_next(f, m)) {
        const struct keeper_member_status *s = replication_member(c->owner, m->raft_id);
        if (m->raft_id == 0 || census_heard(c, m->raft_id, s)) {
            continue;
        }
        if (s == NULL || !s->is_known || s->last_copies > 0) {
            return true;
        }
        n_silent++;
        n_new += s->is_reachable;
        n_loose += s->loose > 0;
    }
    return n_new > 1 || (n_silent > 1 && n_loose > 0);
}

static uint64_t census_weight(const struct census *c, const struct listing *l)
{
    const uint64_t *node = &c->nodes[l->node].call.to;

    return slice_hash(slice_of((const char *)node, sizeof *node), l->entry.id);
}

/* Returns one of the @n copies at @v that is as good as @reader. */
static const struct listing *census_spread(const struct census *c, const struct listing *v,
                                           size_t n, const struct listing *reader)
{
    for (const struct listing *l = v; l < v + n; l++) {
        if (l->entry.flags == reader->entry.flags &&
            !catalog_is_better(&reader->entry, &l->entry) &&
            census_weight(c, l) > census_weight(c, reader)) {
            reader = l;
        }
    }
    return reader;
}

static void census_assign(struct census *c)
{
    struct listing *v;
    size_t n;

    for (size_t i = 0; i < c->n_nodes; i++) {
        catalog_list(&c->listings, c->nodes[i].catalog.entries, i);
    }
    v = catalog_sort(&c->listings, &n);
    for (size_t i = 0, run; i < n; i += run) {
        const struct listing *reader;
        run = catalog_run(v + i, n - i);
        reader = placement_reader(v + i, run);
        if (reader != NULL && reader->entry.rows > 0) {
            v[c->n_segments++] = c->spreads ? *census_spread(c, v + i, run, reader) : *reader;
        }
    }
    c->segments = v;
    c->is_partial = census_is_partial(c);
}

static void census_on_catalog(struct consensus_call *k, int status, struct slice answer)
{
    struct census_node *node = CONTAINER_OF(k, struct census_node, call);
    struct census *c = node->census;
    struct catalog catalog;

    buf_add_slice(&node->bytes, answer);
    node->responded = status == 0 && catalog_read(buf_slice(&node->bytes), &catalog);
    if (node->responded) {
        node->catalog = catalog;
    }
    if (--c->n_waiting == 0) {
        census_assign(c);
        c->done(c);
    }
}

void census_begin(struct census *c, struct replication *n, void (*done)(struct census *c))
{
    uint64_t ids[MEMBERS_MAX + 1];
    struct consensus_status status;

    consensus_status(n->consensus, &status);
    ids[0] = status.raft_id;
    *c = (struct census){.owner = n, .done = done};
    c->n_nodes = c->n_waiting = 1 + consensus_others(n->consensus, ids + 1, MEMBERS_MAX);
    buf_init(&c->listings, 1u << 30);
    for (size_t i = 0; i < c->n_nodes; i++) {
        struct census_node *node = &c->nodes[i];
        node->census = c;
        node->call = (struct consensus_call){
            .to = ids[i], .what = RECORDS_CALL_CATALOG, .body = SLICE(""), .cb = census_on_catalog};
        buf_init(&node->bytes, CATALOG_BYTES_MAX);
        replication_call(n, &node->call);
    }
}

void census_end(struct census *c)
{
    for (size_t i = 0; i < c->n_nodes; i++) {
        buf_deinit(&c->nodes[i].bytes);
    }
    buf_deinit(&c->listings);
}
