/* The records of requests for more budget, and the bounds on their number. Pure. */
#ifndef RAFT_STATE_APPROVALS_BUDGET_REQUEST_H_
#define RAFT_STATE_APPROVALS_BUDGET_REQUEST_H_

#include "base/json.h"
#include "base/spec/spec.h"
#include "raft/table/table.h"

#define BUDGET_REQUESTS_MAX      2000 /* Beyond it, the oldest that is not pending is forgotten. */
#define BUDGET_REQUESTS_TEAM_MAX 200  /* Pending ones of one team. */
#define BUDGET_REQUESTS_DAY_MAX  10   /* Of one requester within 24 hours. */
#define BUDGET_REQUEST_KEEP_MS   (30 * 86400000ll) /* Since it was made or decided. */

enum budget_request_status : uint32_t { /* The numbers are stored. */
                                        BUDGET_REQUEST_PENDING,
                                        BUDGET_REQUEST_APPROVED,
                                        BUDGET_REQUEST_DECLINED,
                                        BUDGET_REQUEST_WITHDRAWN,
                                        BUDGET_REQUEST_STATUS_N_
};
const char *budget_request_status_name(enum budget_request_status s);

struct budget_request {
    uint64_t id;
    enum budget_request_status status;
    struct slice budget; /* The one to raise: PARENT/VALUE for a budget with `each`. */
    struct slice value;  /* That value, which the name may have only as a hash; otherwise "". */
    struct slice requester, team, reason;
    enum unit unit;
    i128 amount;
    int64_t created_ms;
    /* The decision. */
    struct slice decided_by, comment;
    int64_t decided_ms;
    i128 granted;
    int64_t until_ms; /* When the grant ends; 0 if it does not. */
    bool is_self_approved;
};

int budget_request_bind(void *head, struct slice key, struct slice value);
void budget_request_put(struct table *t, const struct budget_request *r);
/* In order of ids, without those that have expired at @now_ms. The slices are valid until @t
 * changes: for (struct budget_request r = {0}; budget_request_next(t, now_ms, &r);) */
bool budget_request_next(const struct table *t, int64_t now_ms, struct budget_request *at);
bool budget_request_get(const struct table *t, int64_t now_ms, uint64_t id,
                        struct budget_request *ret);

enum budget_request_room {
    BUDGET_REQUEST_FITS,
    BUDGET_REQUEST_REPEATS,   /* The requester has a pending request for that budget. */
    BUDGET_REQUEST_TOO_OFTEN, /* BUDGET_REQUESTS_DAY_MAX */
    BUDGET_REQUEST_TOO_MANY   /* Of the team, or of the cluster. */
};
/* Forgets expired requests, and makes room for the new request @r if it is within the bounds. */
enum budget_request_room budget_request_admit(struct table *t, const struct budget_request *r);

/* Writes the members of @r that the API, events and the audit log have in common. They leave out
 * the id and the budget, which each of those names in its own way. */
void budget_request_write(const struct budget_request *r, struct jsonw *w);

/* The time is set back. Requests that had expired are removed. */
void budget_request_rewind(struct table *t, int64_t from_ms, int64_t to_ms);

#endif /* RAFT_STATE_APPROVALS_BUDGET_REQUEST_H_ */
