/* Coalesces identical requests across the nodes of a region into one provider request. Each key has
 * an owner node, which the others consult first, with a short timeout. It replies:
 *
 *     204  the caller holds the claim; it calls the provider, and others read from it
 *     307  another node holds the claim; the caller streams the response from there
 *     200  the response itself
 *
 * A node that does not reply is skipped for the next in the key's order, and as a last resort each
 * node calls the provider itself. If the filling node dies, its readers start over. Thread:
 * worker. */
#ifndef NODE_POLICY_SINGLEFLIGHT_SINGLEFLIGHT_H_
#define NODE_POLICY_SINGLEFLIGHT_SINGLEFLIGHT_H_

#include "node/gov/gov.h"
#include "node/http/client/fetch.h"
#include "node/http/server/exchange.h"
#include "node/policy/cache/cache.h"
#include "node/policy/singleflight/claims.h"

/* The single-flight state of one worker. */
struct singleflight_worker {
    struct loop *loop;
    struct upstream *upstream;
    struct gov_worker *gov;
    struct cache *cache;
    struct mailbox *mailbox;
    struct claims *claims; /* Shared by the node; NULL disables single-flight. */
    struct slice name, region;
    size_t n;                   /* Lookups in flight. */
    void (*on_idle)(void *arg); /* Called when a lookup ends. */
    void *arg;
    struct {
        uint64_t hash, until_ms;
    } unreachable[8]; /* Nodes that recently failed to reply. */

    /* See unread.h. */
    struct unread_table *unread; /* Shared by the node. */
    uint64_t (*last_erasure)(void *arg, struct slice team);
    struct timer sweep; /* Whoever ends the worker stops it, if it runs. */
};

/* An authenticated request to another node. */
struct singleflight_query {
    const struct view_member *peer;
    const uint8_t *key; /* CACHE_KEY_BYTES */
    const char *query;
    struct fetch_timeouts timeouts;
};
struct fetch *singleflight_fetch(const struct singleflight_worker *w, const struct view *v,
                                 const struct singleflight_query *query,
                                 const struct fetch_ops *ops, void *owner);

struct singleflight;
/* Finds out which node should fill @fill. Returns NULL if it is the caller. Otherwise @decided is
 * called once, never from inside a call. If @mine is false, @fill is being copied from another node
 * and no longer belongs to the caller. */
struct singleflight *singleflight_start(struct singleflight_worker *w, struct view *v,
                                        const uint8_t key[CACHE_KEY_BYTES],
                                        struct cache_entry *fill,
                                        void (*decided)(void *owner, bool mine), void *owner);
void singleflight_cancel(
    struct singleflight *f); /* Cancels an undecided lookup. The caller keeps @fill. */

/* Handles another node's lookup. Returns false if @e is not a single-flight request. */
bool singleflight_serve(struct exchange *e, struct singleflight_worker *w);

#endif /* NODE_POLICY_SINGLEFLIGHT_SINGLEFLIGHT_H_ */
