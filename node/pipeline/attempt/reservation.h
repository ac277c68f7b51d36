/* An attempt's money: the most that it can cost (its bound), the reservation of that amount from
 * budgets, and the settlement of what it did cost.
 *
 *   bound.c -> sizing.c -> reservation.c -> meter.c (while a stream runs) -> settle.c
 *
 * The arithmetic is in node/pricing/quote.h. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_RESERVATION_H_
#define NODE_PIPELINE_ATTEMPT_RESERVATION_H_

#include "node/gov/gov.h"
#include "node/llm/dialect/observe.h"
#include "node/pipeline/call/api.h"
#include "node/pricing/quote.h"

/* Tokens that a provider may still generate after the connection is closed. */
#define CANCEL_MARGIN_TOKENS 64

struct attempt_sizing;
struct hosted_options;
struct prefixes;

enum attempt_charge {
    CHARGE_NOTHING,
    CHARGE_USAGE,    /* The usage that the response reports. */
    CHARGE_OBSERVED, /* An estimate. The provider has stopped, which limits the doubt. */
    CHARGE_BOUND     /* An estimate. The rest of the reservation is in doubt. */
};

/* Whether the provider is sent the output limit of the reservation's facts. */
enum attempt_limit_rule {
    LIMIT_IF_NEEDED, /* Under a hard budget, or if the key has a limit. */
    LIMIT_OMITTED,   /* No: the output is free. */
    LIMIT_FITTED     /* Yes: the target refuses a higher one. */
};

/* The allowance that an attempt reserves in place of a part of its bound. */
struct attempt_allowance {
    enum allowance kind;
    enum allowance others; /* What the budgets that do not allow @kind go by. */
    i128 amount[UNIT_N_];
    const struct view_budget *raised_for; /* Its recent requests have raised it; or NULL. */
    struct bound surplus;                 /* What those budgets reserve in addition. */
};

struct attempt_reservation {
    struct reservation *pending; /* Waiting for credit. */
    struct reservation *open;    /* Granted and not yet settled. */

    bool hard; /* A hard budget counts dollars or tokens, so every cost must have a bound. */
    /* Whoever changes one of these three calls attempt_requote(). */
    struct quote_facts facts;
    const struct bound *margin;          /* Learned for the model; NULL if it has none. */
    struct attempt_allowance *allowance; /* NULL if all of the bound is reserved. */
    struct bound bound;                  /* What is reserved. */

    const char *hosted;    /* A tool that the provider runs; NULL if the request has none. */
    int64_t hidden_tokens; /* The part of the prompt's bound that built-in tools add. */
    int64_t media_bound;   /* Of a prompt with media, if it is known already; otherwise 0. */
    const struct prefixes *measured;       /* Set if another thread has bounded the media. */
    struct attempt_sizing *sizing;         /* NULL unless the bound is large for its budgets. */
    const struct view_budget *lowered_for; /* The output limit was lowered to fit it; or NULL. */
    bool clamps_all;                       /* It may be lowered also for budgets without `clamp`. */
    bool tier_pinned; /* The provider is told to use its standard service tier. */
    enum attempt_limit_rule limit_rule;
    int64_t added_output; /* The limit that is sent although the client has set none; or 0. */

    enum call_billing billing;
    bool names_others;       /* The client lets the provider use other models too. */
    uint64_t assumed_output; /* Output tokens of a passthrough response that reports no usage. */
    bool long_cache;         /* The request asks for prompt caching of an hour or more. */
    bool searches;           /* It asks for a web search, which the usage will not report. */

    const struct hosted_options *tools; /* Read only when a fee depends on them. */

    int64_t metered_durable; /* The part of the metered output that is already on disk. */
    struct chat_observer meter;
};

/* --- bound.c --- */

/* Computes the bounds. Returns false after attempt_error() if a hard budget needs one and there is
 * none. */
bool attempt_bound(struct attempt *a);
/* Must precede that. Returns false if the step has to wait, and is then run again. */
bool attempt_bound_prepare(struct attempt *a);
/* Adds the model's margin and the budgets' allowance to complete facts, and quotes them. */
void attempt_bound_finish(struct attempt *a);
/* Quotes the facts again, and stores the result as the amount to reserve. */
void attempt_requote(struct attempt *a);
struct quote_prices attempt_prices(const struct attempt *a);
/* Returns the price that @model, whose present price is @approved, would have after all approvals.
 * Returns NULL if nothing is held at all, or if the attempt is under no hard budget. */
const struct spec_model *attempt_held_price(const struct attempt *a, struct slice model,
                                            const struct spec_model *approved);
/* Refuses the attempt for lack of a price, and returns false. */
bool attempt_bound_unpriced(struct attempt *a);
/* Whether the output limit must be sent to the provider, because the reservation or the key depends
 * on it. */
bool attempt_is_bounded(const struct attempt *a);
/* Without a hard budget, media in the prompt is measured only when an estimate is needed. This must
 * happen before the request is gone. */
void attempt_bound_late(struct attempt *a);

/* --- allowance.c --- */

/* Returns the policy by which the budget @b is quoted, or the attempt's own bound if it is NULL. */
struct quote_policy attempt_policy(const struct attempt *a, const struct spec_budget *b);
/* Returns what the attempt reserves of @b. */
i128 attempt_need(const struct attempt *a, const struct spec_budget *b);
/* Returns what it would reserve with a prompt of @prompt tokens and the output limit @output. */
i128 attempt_need_for(const struct attempt *a, const struct spec_budget *b, int64_t prompt,
                      int64_t output);
/* Returns the first hard budget that does not allow @kind, or NULL. */
const struct view_budget *attempt_forbids(const struct attempt *a, enum allowance kind);
/* Reserves the allowance for @kind from the budgets that have one, unless that lowers nothing. */
void attempt_allow(struct attempt *a, enum allowance kind);
/* Reserves it for @kind, which has no bound. Returns false if a hard budget forbids that. */
bool attempt_allow_unbounded(struct attempt *a, enum allowance kind);

/* --- margin.c --- */

/* Makes later requests reserve more, if the reported @cost shows that this one had too little. */
void attempt_margin_learn(struct attempt *a, const struct bound *cost);

/* --- bound_terms.c --- */

/* Returns the terms of the bound, or without a hard budget, those of an estimate. */
struct price_terms attempt_terms(const struct attempt *a);
/* Pins the service tier, if the request leaves it open and that lowers its terms. The caller then
 * recomputes the bound. */
bool attempt_pin_tier(struct attempt *a);

/* --- reservation.c, refusal.c --- */

/* Finds the budgets and rate limits for the target, and computes the bound. */
extern const struct attempt_step attempt_bound_step;
extern const struct attempt_step attempt_reserve_step;
/* Sets the attempt's error. @reserved is what requests in flight hold of the budget, or -1. */
void attempt_budget_refused(struct attempt *a, const struct gov_refusal *why, i128 reserved);
/* Notes what the open reservation holds in the request's record. */
void attempt_record_reserved(const struct attempt *a);

/* --- meter.c --- */

/* Decides whether the output is metered, and if so lowers the bound to the first piece. */
void attempt_meter_begin(struct attempt *a);
/* Starts to raise the reservation as output arrives. */
void attempt_meter_observe(struct attempt *a);
/* Returns an upper bound on the output tokens seen so far. */
uint64_t attempt_output_seen(const struct attempt *a);
/* Records the length of a response, to size the first piece of later ones. */
void attempt_meter_learn(struct attempt *a, uint64_t output_tokens);

/* --- settle.c --- */

/* Whether a stream has come to its end with usage, so that reading on would add nothing. */
bool attempt_has_result(const struct attempt *a);
/* What to charge for a response that ended normally. */
enum attempt_charge attempt_end_charge(const struct attempt *a);
/* What to charge for a response that broke off. */
enum attempt_charge attempt_cut_charge(const struct attempt *a);
/* What to charge for a 2xx response that is not a model's response. */
enum attempt_charge attempt_unread_charge(const struct attempt *a);
/* What to charge for an error response. */
enum attempt_charge attempt_error_charge(const struct attempt *a);
/* Returns the fees for the request itself and for @tools, which may be NULL. */
i128 attempt_fees(const struct attempt *a, const struct usage_tools *tools);
/* Keeps what the fees depend on, for a response that outlives its request. */
void attempt_fees_late(struct attempt *a);
/* If the client has asked for it, adds the cost to every usage event that could be the last. */
void attempt_cost_observe(struct attempt *a);
/* Returns the list price of a complete response in picodollars, or 0 if it reported no usage. */
uint64_t attempt_reported_pusd(const struct attempt *a);
/* Charges the budgets and rate limits, and closes the reservation. */
void attempt_settle(struct attempt *a, enum attempt_charge charge, bool error);

#endif /* NODE_PIPELINE_ATTEMPT_RESERVATION_H_ */
