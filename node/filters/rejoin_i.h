/* What the files of the rejoin filter share. node/policy/singleflight/unread.h keeps responses.
 *
 * A kept response is the provider's own, before translation and guardrails. Lines precede its body:
 *
 *     the id of the request that made the call, and bears its cost
 *     its key, user, session and tags
 *     the account of the credential
 *     the form of the response, from rejoin_form()
 *     the status
 *     NAME:VALUE for each header, and then an empty line
 *
 * REJOIN_CUT_OFF follows a generated text that a budget's limit has cut off. */
#ifndef NODE_FILTERS_REJOIN_I_H_
#define NODE_FILTERS_REJOIN_I_H_

#include "node/pipeline/attempt/attempt.h"
#include "node/policy/singleflight/unread.h"

#define REJOIN_CUT_OFF SLICE("\ncut off")

/* Whether the request uses its route's cache in the usual way. */
bool rejoin_is_cached(const struct req *r);

struct rejoin_id {
    struct hint_id hint;
    bool is_shared; /* It is that of all identical requests in the scope of the route's cache. */
};
/* Returns the id that a request shares with its retries. It reads all of the body. */
struct rejoin_id rejoin_request_id(struct call *call);
uint64_t rejoin_target(const struct candidate *c);
/* Only an attempt with the same form can use the response. */
const char *rejoin_form(struct attempt *a);
/* Its slices are valid as long as the request. */
struct unread_owner rejoin_owner(const struct req *r, bool is_shared);

/* The filter's abandon() hook. */
void rejoin_keep(struct attempt *a);

#endif /* NODE_FILTERS_REJOIN_I_H_ */
