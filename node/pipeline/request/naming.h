/* Names the user and tags under which budgets, limits, usage and the log count a request. Whatever
 * reads a header or a body offers what it finds, and naming_resolve() chooses.
 *
 * The result only counts and restricts. Balances, ownership, access, rate cards, routing and
 * `require` go by the attribution itself. Thread: worker, or a borrower. */
#ifndef NODE_PIPELINE_REQUEST_NAMING_H_
#define NODE_PIPELINE_REQUEST_NAMING_H_

#include "node/pipeline/request/req.h"

/* In order of precedence. The credential's user comes before all of them. */
enum naming_source {
    NAMING_OWN_HEADER,
    NAMING_GATEWAY_HEADER,
    NAMING_APPLICATION_HEADER,
    NAMING_BODY_USER,
    NAMING_BODY_SAFETY_IDENTIFIER,
    NAMING_BODY_METADATA,
    NAMING_NONE
};

/* Returns a client's @text with its secrets masked, which include the caller's own credential. */
struct slice naming_mask(const struct req *r, struct slice text);
/* The same, in UTF-8, for a name that may come from a header. */
struct slice naming_of_header(const struct req *r, struct slice text);
/* Whether to refuse @text as a name. */
bool naming_is_secret(const struct req *r, struct slice text);
/* Returns x-quorate-user after naming_of_header(), which scans each value only once. */
struct slice naming_own_user(struct req *r);

/* These copy their texts. A filter must offer a user before it sets x-quorate-user itself. */
void naming_offer_user(struct req *r, enum naming_source source, struct slice name);
void naming_offer_tag(struct req *r, struct slice key, struct slice value);
/* Offers what a JSON body names. */
void naming_read_body(struct req *r);

/* Sets r->caller.attribution.counted, from the attribution and the offers. */
void naming_resolve(struct req *r);
/* Returns the user for the usage of an attempt under r->budgets. */
struct slice naming_usage_user(const struct req *r);
/* Whether the request counts under its key's owner, because it names no end user. */
static inline bool naming_is_owner_alone(const struct req *r)
{
    return req_counted(r)->source == VIEW_USER_OWNER && req_bound_user(r).n == 0;
}
/* Whether the request counts under a user that the client has sent, but not as its attribution. */
static inline bool naming_is_user_inferred(const struct req *r)
{
    return req_counted(r)->source == VIEW_USER_SENT && r->caller.attribution.user.n == 0;
}
/* Sets the user of a request's @row, and the flags that say where it comes from. */
void naming_fill(const struct req *r, struct row *row);

/* These two make a subrequest count under the names of the request that has caused it. */
void naming_pass_on(const struct req *r, struct arena *a, struct headers *h);
void naming_inherit(struct req *r);

#endif /* NODE_PIPELINE_REQUEST_NAMING_H_ */
