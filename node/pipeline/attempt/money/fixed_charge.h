/* Rate limits and budgets for a call whose price is known in advance, such as a tool call. It uses
 * the same permits and reservations as an attempt at a model:
 *
 *   fixed_charge_limit() -> fixed_charge_reserve() -> the call is sent -> fixed_charge_settle()
 *
 * The first two are steps of the request. They refuse by setting r->error, and resume the request
 * after they have waited. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_FIXED_CHARGE_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_FIXED_CHARGE_H_

#include "node/pipeline/attempt/money/reservation.h"
#include "node/pipeline/request/body_memory.h"
#include "node/pipeline/request/req.h"

/* The caller zeroes it and sets the first three lines. */
struct fixed_charge {
    struct req *req;
    struct slice provider, model; /* What budgets and limits match, and usage shows. */
    int64_t pusd;

    bool is_lost; /* The server has failed before its response, so a customer pays nothing. */
    struct permit_hold permits;
    struct body_hold queued; /* Its memory, while it waits in a queue. */
    struct reservation *pending, *open;
};

enum [[nodiscard]] fixed_outcome {
    FIXED_REJECTED,   /* It was not sent, or was refused without any work. It costs nothing. */
    FIXED_CONTINUED,  /* Another request will complete it, and be charged in its place. */
    FIXED_COMPLETE,   /* The price is charged. */
    FIXED_FAILED,     /* The work was done and has failed. The price is charged. */
    FIXED_UNCONFIRMED /* It may have been processed. The price is charged. */
};

enum step_result fixed_charge_limit(struct fixed_charge *c);
enum step_result fixed_charge_reserve(struct fixed_charge *c);
/* Ends whatever is held or awaited. It does nothing the second time, so every path may call it. */
void fixed_charge_settle(struct fixed_charge *c, enum fixed_outcome outcome);

/* --- a call that is sent by an attempt, whose steps then limit, reserve and settle it --- */

/* Makes @pusd the bound of @a. Returns false after attempt_error(). */
bool fixed_charge_bound(struct attempt *a, int64_t pusd);
/* Sets the cost of @a, for which a model would get @charge, and returns how it is charged. */
enum attempt_charge fixed_charge_cost(struct attempt *a, enum attempt_charge charge,
                                      struct gov_actual *ret);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_FIXED_CHARGE_H_ */
