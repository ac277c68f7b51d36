/* What the requests of one worker thread share: the pipeline's tables, connections, the node's
 * services and counters for draining.
 * Thread: worker. */
#ifndef NODE_PIPELINE_REQUEST_WORKER_H_
#define NODE_PIPELINE_REQUEST_WORKER_H_

#include "base/net/mailbox.h"
#include "base/pool.h"
#include "base/rng.h"
#include "node/gov/gov.h"
#include "node/http/client/fetch.h"
#include "node/pipeline/request/endpoint.h"
#include "node/pipeline/request/filter.h"
#include "node/policy/singleflight/singleflight.h"
#include "node/telemetry/query/cluster_query.h"
#include "node/telemetry/recent/record.h"
#include "node/telemetry/store/records.h"

#define PIPELINE_STEPS_MAX 48

/* The endpoints, the filters and the resulting lists of steps. pipeline_init() fills it; after that
 * it is constant and shared by all workers. */
struct pipeline {
    const struct endpoint *endpoints;
    const struct filter *const *filters;
    size_t n_filters;
    struct req_step request_steps[PIPELINE_STEPS_MAX];
    struct req_step call_steps[PIPELINE_STEPS_MAX];
    struct attempt_step attempt_steps[PIPELINE_STEPS_MAX];
};

/* The memory that large request bodies occupy, summed over all workers. Thread: any. */
struct req_bodies {
    uint64_t bytes_max;
    _Atomic uint64_t bytes;
    _Atomic uint64_t peak_bytes; /* Since the last trim. */
    struct quota_meters *meters; /* Each team's part of it, and its ingestion rates. */
    struct offload *parsers;     /* The threads that parse large bodies. */
};

#define REQ_SPARES_MAX 64

/* Objects that finished requests have left for the next ones. Requests start and end in bursts. */
struct req_spares {
    size_t n;
    void *v[REQ_SPARES_MAX];
};

/* Returns NULL if there is none. */
static inline void *req_spares_take(struct req_spares *s)
{
    return s->n > 0 ? s->v[--s->n] : NULL;
}

/* Returns false if there is no room, and the caller keeps @object. */
static inline bool req_spares_add(struct req_spares *s, void *object)
{
    if (!POOL_REUSES || s->n == REQ_SPARES_MAX) {
        return false;
    }
    s->v[s->n++] = object;
    return true;
}

struct req_worker {
    const struct pipeline *pipeline;
    struct loop *loop;
    struct mailbox *mailbox; /* Other threads deliver their results here. */
    struct gov_worker *gov;
    struct upstream *upstream;
    struct rng rng;

    /* The node's configuration and state. */
    struct slice node, region; /* The node's name and region. */
    const char *admin_url;     /* Where browsers reach the dashboard, without "/ui/". */
    const char *public_url;    /* Where clients reach the gateway, without a trailing slash. */
    uint64_t quiet_ms; /* A stream gets a keep-alive after this much silence; 0 means never. */
    uint64_t body_bytes_max;
    bool records_client_ip;
    struct access_log *access_log; /* May be NULL. */
    bool exports;                  /* It exports spans or metrics. */
    uint8_t prompt_key[32];        /* For base/keys/prompt_hash.h. */
    const _Atomic bool *disk_low, *copying;
    const struct readiness_lease *lease;
    /* Until then requests wait for a starting node to join its cluster. */
    uint64_t join_until_ms;
    bool leaving; /* The node reports that it is not ready. */

    /* Services. Those that the configuration turns off are NULL. */
    struct key_memo *key_memo;
    struct authorizer_pool *authorizers;    /* NULL until a request has needed one. */
    struct oidc *oidc;                      /* Verifies JWTs. */
    struct record_ring records;             /* The most recent requests, in memory. */
    struct records_out rows;                /* Rows on their way to the telemetry store. */
    const struct cluster_query_env *finder; /* Queries the telemetry stores of all nodes. */
    struct cache *cache;                    /* The node's response cache. */
    struct item_store *items;               /* Stored Responses API calls. */
    struct semantic_index *nearby;          /* The index of the semantic cache. */
    struct singleflight_worker flights;     /* Cache lookups at other nodes. */
    struct clean_cache *seen;               /* Texts that have already passed a guardrail. */
    struct prefix_memo *prefixes;           /* What is known about the size of earlier messages. */
    struct misses *misses;                  /* Explains prompt cache misses. */
    struct hs_scratch *scratch;             /* Work space for matching guardrail patterns. */
    struct mcp_host *mcp_host;              /* Runs the work on users' logins at MCP servers. */
    struct req_bodies *bodies;
    /* Passes a management request to the admin API, and responds. */
    void (*relay)(struct exchange *e, struct req_worker *w);
    struct timer trim_timer; /* Returns the memory of large bodies to the system. */

    /* State that model calls share. */
    struct req_spares scans[DIALECT_N_];   /* Request parsers (struct chat_scan). */
    struct req_spares answers[DIALECT_N_]; /* Response parsers (struct chat_answer). */
    uint64_t too_many_us;              /* When "too many budgets" was last logged; 0 if never. */
    uint64_t described_s, n_described; /* Refusals of budgets in that second; see sizing.c. */

    /* Work that a drain waits for. */
    struct list open; /* Requests. */
    size_t n_open, n_drains;
    size_t late_bytes;   /* Of the rows whose content another thread is cutting. */
    size_t watch_bytes;  /* Of the bodies that wait for their fingerprint; see miss_watch.h. */
    size_t n_background; /* Sessions and calls to other threads, which can outlive a request. */
    size_t n_callbacks;  /* Those of them that redeem a code at the identity provider. */
    void (*idle_cb)(void *arg);
    void *idle_arg;
};

void req_worker_init(struct req_worker *w, const struct pipeline *pipeline, struct loop *l,
                     struct gov_worker *gov, struct upstream *u, uint64_t body_bytes_max);
void req_worker_deinit(struct req_worker *w);
/* Calls @idle once no work is left. The caller limits the time with serve_drain(). */
void req_worker_drain(struct req_worker *w, void (*idle)(void *arg), void *arg);
/* Must be called after one of the counters that a drain waits for has been decremented. */
void req_worker_check_idle(struct req_worker *w);

#endif /* NODE_PIPELINE_REQUEST_WORKER_H_ */
