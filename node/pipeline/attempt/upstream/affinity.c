#include "node/pipeline/attempt/upstream/affinity.h"

#include "node/gov/health/placement.h"
#include "node/policy/routing/route_affinity.h"

static struct placements *affinity_table(const struct attempt *a)
{
    return gov_health(a->worker->gov)->placements;
}

/* Returns 0 if the provider's credentials take turns. */
static uint64_t affinity_credential_key(const struct attempt *a)
{
    const struct route_affinity *f = &a->call->plan.affinity;
    uint64_t key = f->is_repeated ? 0 : f->cached;

    key = f->sticky != 0 ? f->sticky : key;
    return key != 0 ? slice_hash(a->candidate.provider->name, key) | 1 : 0;
}

/* It does not depend on the position in the list, so that a new key moves few conversations. */
static uint64_t affinity_account(const struct credential *c, uint64_t key)
{
    return slice_hash(slice_str(c->account), key) | 1;
}

/* Rendezvous hashing, in which the account @moved wins. */
static int affinity_best(const struct view_provider *p, uint64_t key, uint64_t moved,
                         uint32_t excluded)
{
    uint64_t highest = 0;
    int best = -1;

    for (size_t i = 0; i < p->n_passes; i++) {
        const uint64_t account = affinity_account(p->passes[i], key);
        const uint64_t score = account == moved ? UINT64_MAX : account;
        if ((excluded >> i & 1) == 0 && score > highest) {
            highest = score;
            best = (int)i;
        }
    }
    return best;
}

int attempt_affinity_credential(struct attempt *a, uint32_t excluded)
{
    uint64_t key;

    call_identify(a->call);
    key = affinity_credential_key(a);
    if (key == 0) {
        return -1;
    }
    if (a->credential.tried == 0) {
        a->credential.moved =
            placements_get(affinity_table(a), key, loop_now_ms(a->worker->loop)).place;
    }
    return affinity_best(a->candidate.provider, key, a->credential.moved, excluded);
}

/* Returns true if there is news for the other nodes. */
static bool affinity_remember_credential(const struct attempt *a, uint64_t now_ms)
{
    const struct view_provider *p = a->candidate.provider;
    const struct credential *used = a->credential.current;
    const uint64_t key = p->n_passes > 1 && used != NULL ? affinity_credential_key(a) : 0;
    bool has_moved;

    if (key == 0) {
        return false;
    }
    has_moved = p->passes[affinity_best(p, key, a->credential.moved, 0)] != used;
    return (has_moved || a->credential.moved != 0) &&
           placements_put(affinity_table(a),
                          (struct placement){key, affinity_account(used, key), 0, now_ms},
                          has_moved ? PLACEMENT_MOVED : PLACEMENT_STAYED);
}

void attempt_affinity_remember(struct attempt *a)
{
    const uint64_t now_ms = loop_now_ms(a->worker->loop);
    bool has_news;

    if (attempt_is_free(a)) {
        return; /* A token count writes no cache. */
    }
    has_news = route_remember(&a->call->plan, &a->candidate, gov_health(a->worker->gov),
                              a->call->facts->body_bytes, now_ms);
    if (affinity_remember_credential(a, now_ms) || has_news) {
        gov_health_news(a->worker->gov);
    }
}
