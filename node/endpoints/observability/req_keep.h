/* Rows that a client sends: it is answered once they are on this disk and with another node. Who
 * waits may leave before. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_REQ_KEEP_H_
#define NODE_ENDPOINTS_OBSERVABILITY_REQ_KEEP_H_

#include "node/pipeline/request/req.h"

struct req_keep {
    struct records_keep keep;
    struct req_worker *worker;
    struct req *req; /* NULL: it has left. */
    enum step_next (*kept)(struct req *r, struct req_keep *k);
    int http;          /* What to answer, */
    struct buf answer; /* and with what. */
    size_t n_refused;
    const char *why;
    bool is_json;
};
struct req_keep *req_keep_new(struct req *r,
                              enum step_next (*kept)(struct req *r, struct req_keep *k));
void req_keep_free(struct req_keep *k);
/* The rows go; @k->kept follows, or a refusal. */
enum step_next req_keep_wait(struct req *r, struct req_keep *k);
/* STEP_ON once the body is whole; else waits, or refuses it. */
enum step_next req_keep_body(struct req *r, size_t max);
void req_body_flat(const struct req *r, struct buf *ret);
/* "I see no traces": the reason is said to the sender, and stands where the traces would be. */
enum step_next req_keep_refuse(struct req *r, int http, const char *why);
void req_keep_tell(struct req *r, const char *why);
void req_row_like(const struct req *r, struct row *ret); /* What all rows of it have. */

#endif /* NODE_ENDPOINTS_OBSERVABILITY_REQ_KEEP_H_ */
