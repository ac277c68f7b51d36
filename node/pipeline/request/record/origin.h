/* Ties what a request leaves behind, outside the record store, to the erasures of its user, session
 * and trace (node/telemetry/store/erasures.h). Thread: worker, or a borrower. */
#ifndef NODE_PIPELINE_REQUEST_RECORD_ORIGIN_H_
#define NODE_PIPELINE_REQUEST_RECORD_ORIGIN_H_

#include "node/pipeline/request/req.h"

/* Notes that the client has named the user @name. That affects only the record and erasure. */
void origin_add_user(struct req *r, struct slice name);
/* Refuses a request with more names than its record keeps, since the others could not erase it. */
bool origin_check_users(struct req *r);
/* Whether the value of a tag with this name is a user. */
bool origin_is_user_tag(struct slice key);
/* Notes the users in headers and tags, and the owners that the node gives a request of its own. */
void origin_read_headers(struct req *r);
/* Returns the owners for a request that quotes @r. */
struct slice origin_owners_of_copy(const struct req *r, struct arena *a);
/* Returns @text without the names of the request's users, for the node's log. */
const char *origin_without_users(const struct req *r, const char *text);

/* Sets the fields by which an erasure can name the request. */
void origin_fill(const struct req *r, struct row *row);
/* Appends those fields and the request's customer, to go before a stored value. */
void origin_write(const struct req *r, struct buf *out);
/* Returns what follows them in @stored, or "" if it has been erased, or is older than @keep_ms or
 * the team. The caller must check @ret_customer, a part of @stored, with spec_object_is_for(). */
struct slice origin_unless_erased(const struct req *r, struct slice stored, uint64_t keep_ms,
                                  struct slice *ret_customer);
/* Returns a number that changes with each erasure in @team. */
uint64_t origin_last_erasure(const struct req_worker *w, struct slice team);
/* Returns a number that changes with each erasure in the request's team, or in any team, and when
 * its team is created again. It is 0 if neither has happened. */
uint64_t origin_epoch(const struct req *r, bool of_any_team);

#endif /* NODE_PIPELINE_REQUEST_RECORD_ORIGIN_H_ */
