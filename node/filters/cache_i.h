/* What the files of the cache filter share. The cache itself is in node/policy/cache. */
#ifndef NODE_FILTERS_CACHE_I_H_
#define NODE_FILTERS_CACHE_I_H_

#include "node/pipeline/attempt/attempt.h"
#include "node/policy/cache/cache.h"
#include "node/policy/cache/semantic_index.h"

/* The filter's state. It is attached by the first attempt of a request whose route has a cache. */
struct cache_state {
    struct attempt *attempt;       /* The attempt that is looking up the cache. */
    const struct spec_cache *spec; /* Owned by the request's view. */
    uint8_t key[CACHE_KEY_BYTES];
    uint64_t guards; /* Identifies the guardrails that @key covers. */
    bool refresh;    /* The client wants a new response, even if one is cached. */
    bool off;        /* The request neither reads nor fills the cache. */

    struct cache_reader *reader; /* A response that is being read, or NULL. */
    struct timer timer;          /* Limits the wait for the disk. */
    struct singleflight *flight; /* A lookup at other nodes, or NULL. */
    /* The entry that this request must fill. NULL while an attempt is filling it. */
    struct cache_entry *fill;

    struct cache_semantic *semantic; /* NULL if no semantic lookup was made. */
    bool semantic_pending, semantic_hit;

    struct req *req;
    const char *status; /* The x-quorate-cache header. */
    int64_t age_s;      /* The Age header. */
};

/* Counts one request and no tokens towards the attempt's rate limits. */
void cache_count_permits(struct attempt *a);

/* --- cache_request.c --- */

/* Whether the client and its team's residency allow this node to keep the response. */
bool cache_request_may_store(const struct req *r);
/* Whether the response depends on nothing but the request, and this node may store it. */
bool cache_request_is_cacheable(const struct call *call);
/* Computes the key of the attempt's request. With @rest, its body without the question, that is the
 * key of those among which a similar one may be served. Returns false if the body is too large or
 * cannot be normalized. */
bool cache_request_key(struct attempt *a, const struct slice *rest, uint8_t key[CACHE_KEY_BYTES]);
/* Computes the key under which the requests in the cache's scope share a call, before guardrails
 * have seen its response. Returns false if this request shares none. */
bool cache_request_call_key(struct call *call, uint8_t key[CACHE_KEY_BYTES]);
/* Appends all that tells two requests of one caller apart, except their bodies. */
void cache_request_context(const struct call *call, struct buf *b);
uint64_t cache_request_target(const struct candidate *c);

/* --- cache_fill.c --- */

/* The filter's send() hook: the attempt takes over the entry that the request must fill. */
void cache_fill_begin(struct attempt *a);

/* --- cache_semantic.c --- */

/* Looks for a cached response to a similar question. Returns NULL if the request has no question to
 * compare. Otherwise @done is called once, never from inside this call. */
struct cache_semantic *cache_semantic_start(struct attempt *a, const struct spec_cache *spec,
                                            const uint8_t key[CACHE_KEY_BYTES],
                                            void (*done)(struct attempt *a, bool found));
void cache_semantic_cancel(struct cache_semantic *s);
/* Returns the key of the response that was found. */
const uint8_t *cache_semantic_key(const struct cache_semantic *s);
/* Copies a finished lookup into the attempt's arena. */
struct cache_semantic *cache_semantic_copy(struct attempt *a, const struct cache_semantic *s);
/* Adds the question to the index, now that its response is cached until @until_ms. */
void cache_semantic_add(struct attempt *a, struct cache_semantic *s, int64_t until_ms);

#endif /* NODE_FILTERS_CACHE_I_H_ */
