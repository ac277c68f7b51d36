/* Request records: what happened to each request and why, one packed write into the worker's
 * ring. Answers `quoratectl explain` and the request log.
 * Thread: the worker that owns the ring; others ask by mail. No prompt, no answer, no secret is
 * ever in a record. */
#ifndef NODE_TELEMETRY_RECENT_RECORD_H_
#define NODE_TELEMETRY_RECENT_RECORD_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/ip/ip.h"
#include "base/limits.h"
#include "base/money.h"
#include "base/slice.h"
#include "node/telemetry/store/marks.h"

#define RECORD_RING      4096 /* Records kept per worker; the oldest is overwritten. */
#define RECORD_ID_BYTES  32
#define RECORD_WHY_BYTES 512

#define RECORD_INTERNAL "internal" /* The name of the row of a request that the node made itself. */
#define RECORD_LATE     "late"     /* That of the row with a cost that came after its request. */
#define RECORD_RACE     "race" /* That of the row with the cost of a call that has lost a race. */

static inline bool record_is_late_cost(struct slice name)
{
    return slice_eq(name, SLICE(RECORD_RACE)) || slice_eq(name, SLICE(RECORD_LATE));
}

struct record_attempt { /* One that another followed. */
    struct record_attempt *next;
    const char *provider, *model, *code;
    uint64_t end_us; /* Since the request began. */
};

/* An attempt that called a provider, and that the request's own row cannot stand for. */
struct record_call {
    struct record_call *next;
    const char *provider, *model, *code, *reason;
    unsigned number;                          /* Among the request's attempts, from 1. */
    int status;                               /* The provider's; 0 if it sent none. */
    bool failed;                              /* The provider is at fault. */
    uint64_t start_us, end_us, first_byte_us; /* Since the request began; the last may be 0. */
    struct buf *held; /* If set, the outcome is not known yet, and the row waits there. */
};

struct record {
    char id[RECORD_ID_BYTES];
    char key[NAME_BYTES_MAX + 1], team[NAME_BYTES_MAX + 1];
    char model_asked[NAME_BYTES_MAX * 2 + 1];                         /* As the client named it. */
    char provider[NAME_BYTES_MAX + 1], model[NAME_BYTES_MAX * 2 + 1]; /* Of the last attempt. */
    char code[40];                 /* The error code sent to the client; "" on success. */
    char why[RECORD_WHY_BYTES];    /* The story in sentences: each attempt, each refusal. */
    char client_ip[IP_TEXT_BYTES]; /* "" if it is not recorded. */
    /* The ring keeps the used part of the texts above (record_texts[]), and all of the rest. */
    int64_t at_ms;       /* Unix, when the head was complete. */
    uint64_t started_us; /* The same moment by loop_now_us(), from which durations count. */
    int status;          /* HTTP. */
    const char *chosen;  /* Why the first attempt went where it did; static, or NULL. */
    struct record_attempt *earlier;  /* In the request's arena: not valid in the ring. */
    struct record_call *calls;       /* Also in that arena, the latest first. */
    struct slice failures, findings; /* JSON arrays or "", also in the request's arena. */
    unsigned attempts;
    bool internal; /* The node made the request itself, as for an experiment. */
    bool stream, client_left;
    bool is_one_call; /* Its first attempt called a provider and went well. */
    bool unpriced;    /* An attempt had no known price, so the cost is not known either. */
    uint64_t input_tokens, output_tokens;
    i128 cost_pusd, discount_pusd, markup_pusd; /* As in struct usage_sums. */
    int64_t reserved_pusd;  /* What the last attempt reserved, as it would be charged. */
    int64_t lowered_output; /* Its output limit, if the gateway has lowered that; otherwise 0. */
    uint64_t total_us, first_byte_us, overhead_us;
    uint64_t wait_us;          /* How long it was deliberately held. */
    const char *wait_reason;   /* Static; NULL if it has not waited. */
    const char *finish_reason; /* Static; NULL unless the client got a model's response. */
    unsigned marks;            /* Of enum row_mark. */
    /* The parts of @cost_pusd and @markup_pusd for calls whose responses were not served. */
    int64_t twice_pusd, twice_markup_pusd;
};

/* A client is only ever told this amount. */
static inline i128 record_charged(const struct record *r)
{
    return r->cost_pusd + r->markup_pusd;
}
/* A rate card may have a price for a model whose cost is not known. */
static inline bool record_has_charge(const struct record *r)
{
    return !r->unpriced || r->markup_pusd > 0;
}

struct record_ring {
    struct record_slot *v; /* RECORD_RING of them. */
    uint64_t n;            /* Written ever. */
};
void record_ring_init(struct record_ring *r);
void record_ring_deinit(struct record_ring *r);
void record_ring_add(struct record_ring *r, const struct record *rec);
bool record_ring_find(const struct record_ring *r, struct slice id, struct record *ret);
/* For the record that was the @number-th, from 1. The first returns false if it is gone. */
bool record_ring_get(const struct record_ring *r, uint64_t number, struct record *ret);
void record_ring_replace(struct record_ring *r, uint64_t number, const struct record *rec);
/* Appends a sentence to why, within its size. */
void record_why(struct record *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* The attempt at r->provider has failed with @code, and another begins. */
void record_retry(struct record *r, struct arena *a, const char *code, uint64_t now_us);
/* Appends the JSON value @entry to @list, which is a record's failures or findings. A full list
 * stays as it is. */
void record_list_add(struct slice *list, struct arena *a, struct slice entry);
/* Removes the entry with which @list has grown from @before to @after bytes. */
void record_list_cut(struct slice *list, struct arena *a, size_t before, size_t after);
/* As JSON, for the admin API. */
void record_json(const struct record *r, struct buf *out);

#endif /* NODE_TELEMETRY_RECENT_RECORD_H_ */
