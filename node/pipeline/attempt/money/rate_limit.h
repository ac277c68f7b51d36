/* Rate limits of an attempt. Permits are taken before any budget is reserved, and every attempt
 * counts, so a retry counts again. The state is attempt->permits. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_RATE_LIMIT_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_RATE_LIMIT_H_

#include "node/gov/permit/permit_hold.h"
#include "node/pipeline/attempt/money/reservation.h"
#include "node/pipeline/request/budget_cure.h"
#include "node/pipeline/request/req.h"

extern const struct attempt_step attempt_limits_step;

/* Sets call->last_error for a limit that has been reached. */
void attempt_limits_refuse(struct attempt *a, const struct permit_refusal *why);
/* Ends any wait for permits. */
void attempt_limits_cancel(struct attempt *a);
/* The attempt waits for money, so others may use its permits. */
void attempt_limits_return(struct attempt *a);
/* Takes them again, if permits.is_returned. After STEP_WAIT the current step runs again. */
enum step_result attempt_limits_retake(struct attempt *a);
/* After a wait, in which the permits may have expired. Returns STEP_NEXT or STEP_REFUSED. */
enum step_result attempt_limits_renew(struct attempt *a);
/* Corrects what the attempt took to @cost, which is only an upper bound unless it is the usage. */
void attempt_limits_end(struct attempt *a, enum attempt_charge charge, const struct bound *cost);
/* Has the instances of limits made again that have ended since @r found them. Their permits are the
 * same, so a hold that waits for them gets the first share. Returns false if none has ended. */
bool attempt_limits_reopen(struct req *r, struct permit_hold *h);
/* Returns in whose line the request waits. */
uint64_t attempt_limits_team(const struct req *r);
/* Call it whenever @h has stopped waiting. */
void attempt_limits_unpark(struct permit_hold *h);
/* Learns the provider's own limits from the headers of a successful response. */
void attempt_limits_learn(struct attempt *a);

/* --- the errors of budgets and rate limits, which all kinds of calls share --- */

/* What a model call adds to the error of an exceeded budget. */
struct refusal_advice {
    const char *clause;      /* It continues the sentence; "" if there is none. */
    const char *sentences;   /* They follow it, each after a space. */
    int64_t output_tokens;   /* How many would fit; 0 or less if none would. */
    i128 reserved;           /* By requests in flight; -1 if that is not known. */
    struct budget_cure cure; /* Zero if only more money helps. */
    bool is_rerouted; /* A cheaper route takes the request, so the budget is not refusing any. */
};

/* Returns the request's budget that @why is about, or NULL. */
const struct view_budget *refusal_budget(const struct req *r, const struct gov_refusal *why);
/* Returns the end of a sentence that says how @b gets an allowance. */
const char *refusal_allowance_step(struct req *r, const struct view_budget *b);
struct req_error refusal_of_budget(struct req *r, const struct gov_refusal *why,
                                   struct refusal_advice advice);
struct req_error attempt_limits_error(struct req *r, const struct permit_refusal *why);
/* Makes one of these errors the attempt's. */
void refusal_set(struct attempt *a, const struct req_error *e);
/* Returns an error with a copy of the message. */
struct req_error refusal_error(struct req *r, int http, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_RATE_LIMIT_H_ */
