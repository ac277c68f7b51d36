/* The responses of calls whose clients have left, kept for those clients' retries.
 *
 *     pending ---> complete ---> taken by one retry
 *        '------------'--------> dropped: it has failed, expired, been erased, or has no room
 *
 * A response stays in the memory of the node that made the call. That node announces it with a
 * hint, and passes it to another node over the connection that the cache uses for its own sharing.
 * One retry at a time claims a call, and gives it back if it leaves too. A retry that finds nothing
 * makes its own call. Thread: worker; all workers of a node share one table. */
#ifndef NODE_POLICY_SINGLEFLIGHT_UNREAD_H_
#define NODE_POLICY_SINGLEFLIGHT_UNREAD_H_

#include "node/gov/health/hints.h"
#include "node/policy/singleflight/singleflight.h"

#define UNREAD_KEEP_MS   300000 /* At most, after its last client has left or it is complete. */
#define UNREAD_BYTES_MAX (32u << 20)
#define UNREAD_POLL_MS   50 /* A claim asks so often, which spares the threads a protocol. */

struct unread_table *unread_table_new(uint64_t bytes_max);
void unread_table_free(struct unread_table *t); /* Accepts NULL. */

/* Identical requests have the same key, and each of them gets one response. */
struct unread_key {
    struct hint_id request;
    uint64_t target; /* From unread_target(). */
};

/* A hint's value is the target, and has this bit if the response is complete. */
#define UNREAD_IS_COMPLETE 1u
static inline uint64_t unread_target(uint64_t hash)
{
    return (hash | 2) & ~(uint64_t)UNREAD_IS_COMPLETE;
}

/* Returns the id of the hint by which @node announces responses to @request. */
struct hint_id unread_hint_id(struct hint_id request, struct slice node);

/* --- keeping a response --- */

struct unread_owner {
    struct slice team;
    uint64_t erasure;          /* The team's latest when the client left. The next one drops it. */
    uint64_t keep_ms;          /* For how long it is kept once it is complete. */
    struct quota_meter *meter; /* The team's, or NULL. */
    uint64_t bytes_max;        /* It is dropped if the team would hold more memory than this. */
};

/* Returns NULL if there is no room. Otherwise unread_end() must follow. */
struct unread *unread_begin(struct singleflight_worker *w, struct unread_key key,
                            const struct unread_owner *owner, uint64_t sent_us);
/* Returns false if the response has been dropped. */
bool unread_add(struct singleflight_worker *w, struct unread *u, struct slice more);
bool unread_is_claimed(struct singleflight_worker *w, const struct unread *u);
void unread_end(struct singleflight_worker *w, struct unread *u, bool is_complete);

/* --- claiming one on this node --- */

/* Returns NULL if there is none. Sets *@ret_sent_us to when its call was sent. */
struct unread *unread_claim(struct singleflight_worker *w, struct unread_key key,
                            bool complete_only, uint64_t *ret_sent_us);
enum unread_status { UNREAD_PENDING, UNREAD_COMPLETE, UNREAD_DROPPED };
/* Unless the response is pending, this ends the claim. A complete one is moved to @ret. */
enum unread_status unread_poll(struct singleflight_worker *w, struct unread *u, struct buf *ret);
/* Ends the claim, and leaves the response to another retry. */
void unread_release(struct singleflight_worker *w, struct unread *u);

/* --- waiting for one on any node (unread_wait.c) --- */

/* The owner zeroes it, and sets the first group of members. */
struct unread_wait {
    struct singleflight_worker *worker;
    const struct view *view;
    struct unread_key key;
    bool complete_only;
    void (*on_joined)(struct unread_wait *w, uint64_t sent_us); /* It must not cancel the wait. */
    /* @response is empty if none has come. Otherwise the callee frees it. */
    void (*done)(struct unread_wait *w, struct buf response);

    struct timer timer;
    struct unread *claim;           /* On this node. */
    const struct view_member *peer; /* The latest other node that was asked. */
    struct fetch *fetch;
    bool is_joined;
    struct buf sealed;
};

/* Returns the value of a hint for @request from any node, or 0. */
uint64_t unread_find(const struct singleflight_worker *w, const struct view *v,
                     struct hint_id request);
/* Returns false if no node has announced such a response. Otherwise w->done follows once, never
 * from inside this call. */
bool unread_wait_start(struct unread_wait *w);
void unread_wait_cancel(struct unread_wait *w);
/* Serves the authenticated request of another node's wait. */
void unread_serve(struct exchange *e, struct singleflight_worker *w,
                  const uint8_t key[CACHE_KEY_BYTES]);

#endif /* NODE_POLICY_SINGLEFLIGHT_UNREAD_H_ */
