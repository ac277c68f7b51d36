/* Leads a request to the account that has issued the ids in it: those of items, responses,
 * containers, threads, conversations, vector stores, prompts, caches and speech.
 *
 * The cluster records the account of the ids in responses (node/gov/lease/owners.h), and that one
 * is tried first. Other ids are searched for: an account that does not find one is skipped without
 * counting as a retry, and the one that does is recorded.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FAILOVER_ISSUER_H_
#define NODE_PIPELINE_ATTEMPT_FAILOVER_ISSUER_H_

#include "node/pipeline/attempt/attempt.h"

#define ISSUER_IDS_MAX 32

/* The first ids of a request, which errors name, and the last, which are likeliest known. */
struct issuer_ids {
    struct slice of[ISSUER_IDS_MAX];
    size_t n;
};

struct issuer {
    struct issuer_ids needed;  /* What only the account can resolve. */
    const struct slice *items; /* The ids of all items, including those that have their content. */
    size_t n_items;
    bool continues;   /* A needed id may be from a response that another node has just relayed. */
    uint32_t account; /* 0 unless it is known, and in the plan. */
    struct slice missing; /* The id that some account has not found. */
};

void issuer_ids_add(struct issuer_ids *ids, struct slice id); /* Thread: any. */
/* Returns call->issuer, which it creates if necessary. */
struct issuer *issuer_of(struct call *call);
/* Whether issuers are recorded, which takes several accounts that serve the API @d. */
bool issuer_is_recorded(const struct view *v, enum dialect d);
/* Identifies the attempt's provider and current credential, on every node alike. */
uint32_t issuer_account(const struct attempt *a);

/* The next three need call->issuer. */

/* Moves the candidates at the provider of @account to the front. */
void issuer_prefer(struct call *call, uint32_t account);
/* Returns the index of the issuer among the credentials of @p, or -1. */
int issuer_credential(const struct call *call, const struct view_provider *p);
/* The provider has accepted the request. */
void attempt_issuer_accepted(const struct attempt *a);

/* The provider has returned the error @body. Returns true if it has not found an id, and the
 * request has been sent again or the attempt has ended. */
bool attempt_issuer_retry(struct attempt *a, struct slice body);

#endif /* NODE_PIPELINE_ATTEMPT_FAILOVER_ISSUER_H_ */
