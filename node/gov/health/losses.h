/* Whether a target loses more attempts than is usual there, and whose they are. This is the
 * statistical part of vitals.h, and covers what one node sees.
 *
 * Each question is a CUSUM test (Page, 1954) of "the bad share is the usual p" against "a third of
 * the others are bad too", q = p + (1 - p) / 3. A bad attempt adds log(q / p) to a score, a good
 * one adds log((1 - q) / (1 - p)), which is always log(2/3), and the score never falls below 0.
 * Usual traffic reaches a score of S about once in e^S attempts. The test counts attempts, not
 * seconds, so it works at any rate of traffic.
 *
 *   score      bad attempts            what a high one means
 *   overdue    overdue or failed       probes are worth their cost, and a failed one is no accident
 *   a caller's that caller's lost ones the caller prefers other targets
 *   lost       all lost ones           an incident, if it is high without the worst caller's score
 *
 * Thread: any. */
#ifndef NODE_GOV_HEALTH_LOSSES_H_
#define NODE_GOV_HEALTH_LOSSES_H_

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define LOSSES_CALLERS 16
#define TRIAL_SKIPS    4         /* Requests that a node diverts between two trials, */
#define TRIAL_DELAY_US 240000000 /* unless that takes this much longer. */

enum loss_kind {
    LOSS_WAIT,    /* The client gave up on an overdue attempt. */
    LOSS_FAILURE, /* The model ran, and its response was cut off, empty or timed out. */
    LOSS_ERROR    /* An error that only this caller gets. Others are the circuit breaker's. */
};

enum loss_finding {
    LOSS_IS_USUAL,
    LOSS_OF_CALLER,  /* The caller now prefers other targets. */
    LOSS_OF_TRAFFIC, /* The same, and the caller is new to that, while few attempts end usefully. */
    LOSS_OF_SEVERAL, /* Several callers lose nearly all their attempts. */
    LOSS_OF_SOME     /* Several callers lose some of them. */
};

enum losses_doubt { LOSSES_CALM, LOSSES_SUSPECT, LOSSES_ALARMED };

struct loss_counts {
    int64_t bad, all;
};

/* A trial may cost a client its request. So at low traffic, trials are spaced by requests too. */
static inline bool trial_is_due(uint32_t n_skipped, uint64_t due_us, uint64_t now_us)
{
    return now_us >= due_us + (n_skipped < TRIAL_SKIPS ? TRIAL_DELAY_US : 0);
}

struct loss_caller {
    uint32_t id; /* 0 if the slot is free. */
    int64_t score;
    uint64_t lost_us;
    uint64_t trial_us, pause_us; /* While it is diverted: its next trial, and the pause after it. */
    uint32_t passes, n_skipped;
    bool is_diverted, was_diverted;
};

/* Who did something last, and when anybody else did. */
struct loss_witness {
    _Atomic uint32_t caller;
    _Atomic uint64_t at_us, other_us;
};

struct losses {
    /* While all scores are 0, a useful attempt is only counted, without the lock. */
    _Atomic bool has_scores;
    _Atomic uint32_t n_uncounted, n_diverted;
    _Atomic int doubt; /* enum losses_doubt */
    struct loss_witness served, failed;
    _Atomic uint32_t only_failer; /* The one caller whose errors have opened a breaker, or 0. */

    pthread_mutex_t lock; /* Guards the rest. */
    int64_t overdue, lost;
    struct loss_counts usual_late, usual_lost;
    struct loss_counts run; /* Since @lost was 0. It becomes usual once @lost is 0 again. */
    struct loss_caller callers[LOSSES_CALLERS];
};

void losses_init(struct losses *l);
void losses_deinit(struct losses *l);
/* Clears the scores, because an outage has ended or is a breaker's. What is usual remains. */
void losses_reset(struct losses *l);
/* Forgets callers who have lost nothing for a long time. */
void losses_expire(struct losses *l, uint64_t now_us);

/* @caller is a hash, and never 0. An attempt that @is_late was overdue at some time. */
void losses_on_useful(struct losses *l, uint32_t caller, bool is_late, uint64_t now_us);
/* Counts as @weight overdue attempts. */
enum losses_doubt losses_on_overdue(struct losses *l, int64_t weight);
enum loss_finding losses_on_lost(struct losses *l, uint32_t caller, enum loss_kind kind,
                                 uint64_t now_us);
/* Notes a failure, and returns true if it seems to be the caller's own, because others are served
 * and do not fail. @caller is 0 for a failure that no request can provoke. */
bool losses_on_failure(struct losses *l, uint32_t caller, bool is_breaker_open, uint64_t now_us);

bool losses_diverts(struct losses *l, uint32_t caller);
/* Returns true if this request of a diverted caller should try the target again. */
bool losses_claim_trial(struct losses *l, uint32_t caller, uint64_t now_us);

#endif /* NODE_GOV_HEALTH_LOSSES_H_ */
