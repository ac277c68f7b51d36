#include "raft/state/roster.h"

#include <string.h>

#include "base/check.h"
#include "base/limits.h"

/* The first byte of a key, and what follows it. The value is the member's name. */
#define ROSTER_FORGOTTEN 'f' /* forgotten_at, node */
#define ROSTER_GATEWAY   'g' /* name */
#define ROSTER_NODE      'n' /* node */
#define ROSTER_RAFT_ID   'r' /* raft id */
#define ROSTER_SERVER    's' /* name */

struct roster_key {
    char bytes[NAME_BYTES_MAX + 1];
    size_t n;
};

static struct slice roster_add_number(struct roster_key *k, uint64_t v)
{
    for (size_t i = 0; i < sizeof v; i++) {
        k->bytes[k->n++] = (char)(v >> (56 - 8 * i));
    }
    return slice_of(k->bytes, k->n);
}

static struct slice roster_number(struct roster_key *k, char what, uint64_t v)
{
    k->bytes[0] = what;
    k->n = 1;
    return roster_add_number(k, v);
}

static struct slice roster_forgotten(struct roster_key *k, uint64_t forgotten_at, uint32_t node)
{
    (void)roster_number(k, ROSTER_FORGOTTEN, forgotten_at);
    return roster_add_number(k, node);
}

static struct slice roster_role(struct roster_key *k, bool gateway, struct slice name)
{
    ASSERT(name.n <= NAME_BYTES_MAX);
    k->bytes[0] = gateway ? ROSTER_GATEWAY : ROSTER_SERVER;
    memcpy(k->bytes + 1, name.p, name.n);
    return slice_of(k->bytes, name.n + 1);
}

static void roster_set_key(struct table *index, struct slice key, struct slice name, bool is_there)
{
    if (is_there) {
        table_put(index, key, name);
    } else {
        (void)table_remove(index, key);
    }
}

void roster_set(struct table *index, const struct roster_entry *e, bool is_there)
{
    struct roster_key k;

    roster_set_key(index, roster_number(&k, ROSTER_NODE, e->node), e->name, is_there);
    if (!e->removed) {
        roster_set_key(index, roster_number(&k, ROSTER_RAFT_ID, e->raft_id), e->name, is_there);
        roster_set_key(index, roster_role(&k, e->gateway, e->name), e->name, is_there);
    } else if (e->forgotten_at != 0) {
        roster_set_key(index, roster_forgotten(&k, e->forgotten_at, e->node), e->name, is_there);
    }
}

static struct slice roster_get(const struct table *index, struct slice key)
{
    const struct table_rec *rec = table_get(index, key);

    return rec != NULL ? table_value(rec) : SLICE("");
}

/* The first name after @key in the same part of the index. */
static struct slice roster_after(const struct table *index, struct slice key)
{
    const struct table_rec *rec = table_next(index, key, false);

    return rec != NULL && table_key(rec).p[0] == key.p[0] ? table_value(rec) : SLICE("");
}

struct slice roster_by_node(const struct table *index, uint32_t node)
{
    struct roster_key k;

    return roster_get(index, roster_number(&k, ROSTER_NODE, node));
}

struct slice roster_by_raft_id(const struct table *index, uint64_t raft_id)
{
    struct roster_key k;

    return roster_get(index, roster_number(&k, ROSTER_RAFT_ID, raft_id));
}

struct slice roster_next(const struct table *index, bool gateways, struct slice after)
{
    struct roster_key k;

    return roster_after(index, roster_role(&k, gateways, after));
}

struct slice roster_next_forgotten(const struct table *index, uint64_t forgotten_at, uint32_t node)
{
    struct roster_key k;

    return roster_after(index, roster_forgotten(&k, forgotten_at, node));
}
