/* How much of a hard budget one call may put at risk. A call that ends without usage counts its
 * worst case, so the rule keeps worst cases small, and lets few of them wait at a target that does
 * not answer. docs/explanations/reservations.md#clamping describes it for users.
 *
 * The functions are pure. Amounts are in the budget's unit. They only size and delay reservations:
 * the guarantee comes from the leases, so it also holds if a figure is out of date. */
#ifndef NODE_GOV_LEASE_SURVEY_RISK_H_
#define NODE_GOV_LEASE_SURVEY_RISK_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/money.h"

#define RISK_AMPLE_TOKENS 32768
#define RISK_WHOLE_PART   20 /* On a healthy day, a worst case within this part is not lowered. */
#define RISK_NO_LOSS      INT64_MAX
#define RISK_WAIT_MS      60000 /* For money or an answer. Most turns of an agent end within it. */

/* The output tokens of a team's recent responses from one model. It starts zeroed. */
struct risk_history {
    uint32_t n;            /* From 100 on, it counts within the present hundred. */
    uint32_t high, before; /* The largest of the present hundred, and of the one before. */
};

/* Worst cases of the call at several output limits. None is above @wanted. */
struct risk_call {
    i128 prompt; /* Without output. */
    i128 least;  /* At the lowest limit that is worth sending. */
    i128 floor;  /* At risk_floor(). */
    i128 ample;  /* At RISK_AMPLE_TOKENS. */
    i128 wanted; /* At its own limit. If that must not change, the three above equal it. */
    bool has_fallback;
    bool is_best;    /* Every fallback is ejected, so none is better than the target. */
    bool is_rescue;  /* A hedge or a trial, which may use all free money. */
    bool takes_all;  /* A lowered limit has cut off the budget's previous response. */
    bool takes_rest; /* It has waited for RISK_WAIT_MS, and its floor is still not free. */
};

struct risk_budget {
    i128 limit, doubt;
    i128 left;       /* The limit less what is spent or in doubt. */
    i128 held;       /* The part of that which open calls have reserved. */
    i128 most;       /* What one call may reserve, such as by max_request_share. */
    int64_t loss_ms; /* The age of its latest lost call, or RISK_NO_LOSS. */
};

/* A budget's calls at one target. Each counts as risk_weight(). */
struct risk_stake {
    int64_t unanswered; /* Open, and sent since the target's last answer or passed probe. */
    int64_t lost;       /* The same, but ended without usage. */
    int64_t n_lost;
    int64_t overdue;   /* Sent earlier, and still without output long after the usual time. */
    int64_t oldest_ms; /* The age of the first unanswered or lost call. */
    int64_t newest_ms; /* The time since the last of them was sent or lost. */
};

struct risk_target {
    int64_t p80_ms, p99_ms; /* Of its times to the first output; 0 without history. */
    bool is_suspect, has_failing_probes;
    bool has_lost_calls; /* Of any budget. A target that only returns errors has none. */
};

struct risk_case {
    struct risk_call call;
    struct risk_budget budget;
    struct risk_stake stake;
    struct risk_target target;
};

enum risk_action {
    RISK_SEND,
    RISK_SHORT, /* The amount is not free. The call waits for money, or is refused. */
    RISK_HOLD,  /* The stake is full. The call waits for the target to answer. */
    RISK_DIVERT /* The same, but a wait is of no use. The call takes the next target. */
};

struct risk_verdict {
    enum risk_action action;
    i128 amount; /* The worst case to which the output limit is lowered, or call.wanted. */
};

struct risk_verdict risk_judge(const struct risk_case *c);
/* Whether a node may act on @v although @c has only its own calls. It then takes so little that
 * several nodes together still hold a small share. */
bool risk_is_local(const struct risk_case *c, struct risk_verdict v);
/* Whether a call that is held or diverted should have its target probed. */
bool risk_wants_probe(const struct risk_case *c, enum risk_action action);
/* Whether a longer response may fit after a call of @amount has reached its limit. If not, a cut is
 * no reason for takes_all, which could then only risk the whole of a raise on one call. */
bool risk_leaves_more(const struct risk_case *c, i128 amount);

/* Returns what a call of @amount adds to a stake. One large call does not keep all others out. */
int64_t risk_weight(i128 amount, i128 left);
void risk_stake_add(struct risk_stake *to, const struct risk_stake *more);
/* Returns the age at which a call without output is overdue. */
int64_t risk_overdue_ms(const struct risk_target *t);

/* Returns the output limit that no consideration of risk goes below. @thinking is the request's
 * thinking budget, or 0. */
int64_t risk_floor(const struct risk_history *h, int64_t thinking);
void risk_history_add(struct risk_history *h, uint32_t tokens);

#endif /* NODE_GOV_LEASE_SURVEY_RISK_H_ */
